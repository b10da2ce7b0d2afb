//! Converts a page of the history.

use bytes::Bytes;
use quorate_proto::v1;
use quorate_types::{Author, HistoryPage, ListedChange};

use super::{watch, wire_mode};

/// Returns the page without a header. Its paths are already those of the caller's tenant.
pub(crate) fn page(page: &HistoryPage) -> v1::ListChangesResponse {
    v1::ListChangesResponse {
        header: None,
        changes: page.changes.iter().map(|change| watch::event(None, &change.event)).collect(),
        since_zxid: page.since.0,
        since_time_ms: Some(page.since_time_ms),
        may_continue_on_disk: page.is_cut_short,
        next_before_zxid: page.next_before.map(|(zxid, _)| zxid.0),
        next_before_index: page.next_before.map_or(0, |(_, index)| index),
        recursive: page.recursive,
        times_ms: page.changes.iter().map(|change| change.time_ms).collect(),
        reaches_outside: page.changes.iter().map(|change| change.reaches_outside).collect(),
        authors: page.changes.iter().map(author).collect(),
        modes: page.changes.iter().map(|change| mode(change).into()).collect(),
    }
}

fn author(change: &ListedChange) -> v1::Author {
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

fn mode(change: &ListedChange) -> v1::CreateMode {
    let Some(kind) = change.kind else { return v1::CreateMode::Unspecified };
    let is_data = |data: &Option<Bytes>| data.as_ref().is_some_and(|data| !data.is_empty());
    let has_data = is_data(&change.event.data) || is_data(&change.event.previous_data);
    wire_mode(kind.effective(has_data)).0
}
