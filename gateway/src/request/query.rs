//! Query parameters. Unknown parameters are rejected, because a mistyped `?recursive` must not be ignored.

use axum_extra::extract::Query;
use http::Uri;
use serde::de::DeserializeOwned;

use crate::problem::Problem;

/// Parameters that people know from Consul and etcd, and what takes their place.
const FOREIGN_PARAMETERS: [(&str, &str); 6] = [
    ("recurse", "GET /v1/tree/PATH?with=data reads a subtree, and a DELETE or a watch takes recursive=true"),
    ("keys", "GET /v1/children/PATH lists the names"),
    ("raw", "GET /v1/znodes/PATH returns the raw data"),
    ("cas", "POST writes only a new znode, and a PUT or a DELETE takes the ETag of a read in If-Match"),
    ("prevExist", "POST writes only a new znode, and a PUT with `If-Match: *` only an existing one"),
    ("index", "GET /v1/watch?path=PATH&wait=30s waits for a change"),
];

/// Parses the query of `uri`. Without a query all parameters are absent.
pub(crate) fn parse<T: DeserializeOwned + Default>(uri: &Uri) -> Result<T, Problem> {
    let Some(text) = uri.query() else { return Ok(T::default()) };
    // The parser treats an empty value as absent, so `?version=` would be a write without a condition.
    let is_bare = |pair: &&str| !pair.is_empty() && pair.split_once('=').is_none_or(|(_, value)| value.is_empty());
    if let Some(bare) = text.split('&').find(is_bare) {
        return Err(foreign_parameter(text).unwrap_or_else(|| without_value::<T>(bare.trim_end_matches('='))));
    }
    deserialize(uri).map_err(|problem| foreign_parameter(text).unwrap_or(problem))
}

fn deserialize<T: DeserializeOwned>(uri: &Uri) -> Result<T, Problem> {
    match Query::try_from_uri(uri) {
        Ok(Query(parameters)) => Ok(parameters),
        Err(rejection) => Err(Problem::bad_arguments(format!("invalid query: {}", rejection.body_text()))),
    }
}

/// The problem of a parameter without a value. Whether it is a flag shows by parsing it as one.
fn without_value<T: DeserializeOwned>(name: &str) -> Problem {
    let accepts = |value| format!("/?{name}={value}").parse().is_ok_and(|uri| deserialize::<T>(&uri).is_ok());
    let advice = if accepts("true") && !accepts("text") { format!(": write {name}=true") } else { String::new() };
    Problem::bad_arguments(format!("the parameter {name} has no value{advice}"))
}

/// The problem of a query that has one of the [`FOREIGN_PARAMETERS`].
fn foreign_parameter(query: &str) -> Option<Problem> {
    let has_parameter = |name: &str| query.split('&').any(|pair| pair.split('=').next() == Some(name));
    let (name, advice) = FOREIGN_PARAMETERS.iter().find(|(name, _)| has_parameter(name))?;
    Some(Problem::bad_arguments(format!("there is no parameter {name}: {advice}")))
}

/// Returns the value of the parameter `limit`. The servers check its maximum.
pub(crate) fn limit(parameter: Option<u32>, default: u32) -> Result<u32, Problem> {
    match parameter {
        Some(0) => Err(Problem::bad_arguments("limit must be at least 1")),
        limit => Ok(limit.unwrap_or(default)),
    }
}
