//! Describes the routes of [`crate::routes::json`], as copies of those whose handlers they use.

use utoipa::openapi::RefOr;
use utoipa::openapi::path::{Operation, Paths};

use super::{ZNODES, operations};
use crate::routes::json;

const JSON: &str = "application/json";

const READ: &str = "Returns the data and the stat. `encoding` says whether `data` is text, or bytes in Base64.";
const POLL: &str = "A long poll: it returns as soon as there is an event, or after `wait`, which is 30 s by default. \
    `next` is the `from` of the next request, so that no event is lost. `/v1/watch` describes the events.";

/// The copies get the ids, from which generators make the names of methods.
pub(super) fn add(paths: &mut Paths) {
    for (path, description_of_get) in [(ZNODES, READ), ("/v1/watch", POLL)] {
        let item = paths.paths.get_mut(path).expect("the route exists");
        let mut copy = item.clone();
        for (_, operation) in operations(item) {
            operation.operation_id.get_or_insert_default().push_str("Negotiated");
        }
        for (_, operation) in operations(&mut copy) {
            leave_json(operation);
        }
        copy.get.get_or_insert_default().description = Some(description_of_get.to_owned());
        paths.paths.insert(path.replacen("/v1/", json::PREFIX, 1), copy);
    }
}

fn leave_json(operation: &mut Operation) {
    if let Some(RefOr::T(body)) = &mut operation.request_body {
        body.content = std::mem::take(&mut body.content).into_values().map(|it| (JSON.to_owned(), it)).collect();
        body.description = None;
        body.extensions = None;
    }
    for (_, response) in operation.responses.responses.iter_mut().filter(|(status, _)| status.starts_with('2')) {
        let RefOr::T(response) = response else { continue };
        response.content = response.content.drain(..).map(|(_, it)| (JSON.to_owned(), it)).collect();
        response.headers.remove("Quorate-Data-Null");
        // Its description names the other types.
        if response.extensions.take().is_some() {
            response.description = "OK".to_owned();
        }
    }
}
