//! The znodes that a search has found.

use std::borrow::Cow;

use quorate_client::Match;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Encoding, StatDocument, data_text};

/// A znode that contains the text of a search.
#[derive(Serialize, ToSchema)]
#[schema(as = Match)]
pub struct MatchDocument<'a> {
    /// The full path.
    #[schema(example = "/app/config")]
    path: &'a str,
    /// The metadata.
    stat: StatDocument,
    /// Whether the name contains the text.
    in_name: bool,
    /// Null unless the data contains the text.
    #[schema(required)]
    excerpt: Option<ExcerptDocument<'a>>,
}

/// The first occurrence of the text in the data, with up to 40 bytes before and after it.
#[derive(Serialize, ToSchema)]
#[schema(as = Excerpt)]
struct ExcerptDocument<'a> {
    /// Offset of the excerpt in the data, in bytes.
    #[schema(example = 0)]
    offset: u32,
    /// The excerpt, in the given `encoding`.
    #[schema(value_type = String, example = "host=db-7.example")]
    data: Option<Cow<'a, str>>,
    /// Encoding of `data`.
    encoding: Encoding,
}

impl<'a> From<&'a Match> for MatchDocument<'a> {
    fn from(found: &'a Match) -> MatchDocument<'a> {
        let excerpt = found.excerpt.as_ref().map(|excerpt| {
            let (data, encoding) = data_text(Some(excerpt), |_| true);
            ExcerptDocument { offset: found.excerpt_offset, data, encoding }
        });
        MatchDocument { path: &found.path, stat: StatDocument::from(&found.stat), in_name: found.is_in_name, excerpt }
    }
}
