//! Query parameters. Unknown parameters are rejected, because a mistyped `?recursive` must not be ignored.

use axum_extra::extract::Query;
use http::Uri;
use serde::de::DeserializeOwned;

use crate::problem::Problem;

/// Parses the query of `uri`. Without a query all parameters are absent.
pub(crate) fn parse<T: DeserializeOwned + Default>(uri: &Uri) -> Result<T, Problem> {
    let Some(text) = uri.query() else { return Ok(T::default()) };
    // The parser treats an empty value as absent, so `?version=` would be a write without a condition.
    let is_bare = |pair: &&str| !pair.is_empty() && pair.split_once('=').is_none_or(|(_, value)| value.is_empty());
    if let Some(bare) = text.split('&').find(is_bare) {
        let name = bare.trim_end_matches('=');
        return Err(Problem::bad_arguments(format!("the parameter {name} has no value")));
    }
    match Query::try_from_uri(uri) {
        Ok(Query(parameters)) => Ok(parameters),
        Err(rejection) => Err(Problem::bad_arguments(format!("invalid query: {}", rejection.body_text()))),
    }
}

/// Returns the value of the parameter `limit`. The servers check its maximum.
pub(crate) fn limit(parameter: Option<u32>, default: u32) -> Result<u32, Problem> {
    match parameter {
        Some(0) => Err(Problem::bad_arguments("limit must be at least 1")),
        limit => Ok(limit.unwrap_or(default)),
    }
}
