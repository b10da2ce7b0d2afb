//! Converts what the history knows about a change besides its event.

use bytes::Bytes;
use quorate_proto::v1;
use quorate_types::{Author, ListedChange};

use super::wire_mode;

pub(super) fn author(change: &ListedChange) -> v1::Author {
    let Some(author) = &change.author else { return v1::Author::default() };
    let kind = match author {
        Author::Verified(_) => v1::AuthorKind::Verified,
        Author::Unverified(_) => v1::AuthorKind::Unverified,
        Author::Anonymous => v1::AuthorKind::Anonymous,
        Author::Expiry => v1::AuthorKind::Expiry,
        Author::Server => v1::AuthorKind::Server,
    };
    v1::Author { kind: kind.into(), identity: author.identity().unwrap_or_default().to_owned() }
}

pub(super) fn mode(change: &ListedChange) -> v1::CreateMode {
    let Some(kind) = change.kind else { return v1::CreateMode::Unspecified };
    let is_data = |data: &Option<Bytes>| data.as_ref().is_some_and(|data| !data.is_empty());
    let has_data = is_data(&change.event.data) || is_data(&change.event.previous_data);
    wire_mode(kind.effective(has_data)).0
}
