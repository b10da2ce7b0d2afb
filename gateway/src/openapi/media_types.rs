//! Leaves one media type in each request and response.
//!
//! If a body has several, generators of clients take its schema from one of them and send the name of another. So the
//! others move to an extension, which generators ignore and `/docs` shows.

use std::collections::BTreeMap;

use utoipa::openapi::RefOr;
use utoipa::openapi::content::Content;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::path::Operation;

use crate::representation::ENVELOPE;

/// The extension. It has the same form as `content`.
pub(super) const OTHER_CONTENT: &str = "x-other-content";

/// The types that generated clients can decode. The first one that a body has stays.
const PREFERRED: [&str; 3] = [ENVELOPE, "application/json", "text/plain"];

type Contents = BTreeMap<String, RefOr<Content>>;

pub(super) fn leave_one(path: &str, operation: &mut Operation) {
    if let Some(RefOr::T(body)) = &mut operation.request_body {
        let mut others = std::mem::take(&mut body.content);
        body.content.extend(take_preferred(&mut others));
        add_others(others, &mut body.extensions);
    }
    for (status, response) in &mut operation.responses.responses {
        let RefOr::T(response) = response else { continue };
        let mut others = response.content.drain(..).collect();
        // If an operation has a JSON type, even that of its errors, generated clients ask only for that type. They
        // would get the metrics as OpenMetrics, which they cannot decode.
        if path != "/metrics" || status == "200" {
            response.content.extend(take_preferred(&mut others));
        }
        add_others(others, &mut response.extensions);
    }
}

fn take_preferred(contents: &mut Contents) -> Option<(String, RefOr<Content>)> {
    PREFERRED.iter().find_map(|name| contents.remove_entry(*name)).or_else(|| contents.pop_first())
}

fn add_others(others: Contents, extensions: &mut Option<Extensions>) {
    if !others.is_empty() {
        let others = serde_json::to_value(others).expect("the document can be serialized");
        extensions.get_or_insert_default().insert(OTHER_CONTENT.to_owned(), others);
    }
}
