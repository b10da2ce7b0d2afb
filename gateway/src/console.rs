//! `/console/`: serves the files of the web console, which are part of the program. The console itself is in the
//! directory `console` of this crate, and uses only the public HTTP API.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::{Router, routing};
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, LOCATION, REFERRER_POLICY,
};
use http::{HeaderValue, StatusCode, Uri};
use xxhash_rust::xxh3::xxh3_64;

use crate::gateway::Gateway;
use crate::problem::{Problem, Rejection};
use crate::routes::gateway_info;

/// The path of each file below the console's directory, and its content. `build.rs` writes the list.
const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/console_files.rs"));

const PREFIX: &str = "/console/";
const PAGE: &str = "index.html";

/// The page may load its own files and call its own origin. No text can become markup or a script.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; base-uri 'none'; \
                      form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; connect-src 'self'";

pub(crate) fn routes() -> Router<Arc<Gateway>> {
    // Like all URLs of the console, the target is relative: a proxy may serve the gateway below another path.
    let redirect = routing::get(async || (StatusCode::FOUND, [(LOCATION, "console/")]));
    let files = Router::new().route(PREFIX, routing::get(get)).route("/console/{*name}", routing::get(get));
    files.route("/console", redirect)
}

/// Whether this is the path of a script, a style sheet or an image of the console.
pub(crate) fn is_asset(path: &str) -> bool {
    path.strip_prefix(PREFIX).is_some_and(|name| name != PAGE && FILES.iter().any(|(known, _)| *known == name))
}

async fn get(State(gateway): State<Arc<Gateway>>, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let name = parts.uri.path().strip_prefix(PREFIX).filter(|name| !name.is_empty()).unwrap_or(PAGE);
    let Some((_, content)) = FILES.iter().find(|(known, _)| *known == name) else {
        return Err(Problem::rejection(Rejection::NoRoute, format!("the console has no file {name}")));
    };
    let mut response = ([(CONTENT_TYPE, media_type(name))], *content).into_response();
    let headers = response.headers_mut();
    if name == PAGE {
        // The policy changes with the auth file.
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        headers.insert(CONTENT_SECURITY_POLICY, policy(&gateway).await);
        headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
        return Ok(response);
    }
    let hash = format!("{:016x}", xxh3_64(content));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    headers.insert(ETAG, HeaderValue::try_from(format!("W/\"{hash}\"")).expect("a hash is visible ASCII"));
    if parts.headers.get(IF_NONE_MATCH).and_then(|tags| tags.to_str().ok()).is_some_and(|tags| tags.contains(&hash)) {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
    }
    Ok(response)
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    }
}

/// Returns the policy, which also lets the page get tokens from the providers. The page is served even if no server
/// answers: it then shows that.
async fn policy(gateway: &Gateway) -> HeaderValue {
    let providers = gateway_info::providers(gateway, gateway.config.ready_timeout).await.unwrap_or_default();
    let origins = providers.iter().filter_map(|provider| origin_of(&provider.token_endpoint));
    let policy = origins.fold(POLICY.to_owned(), |policy, origin| format!("{policy} {origin}"));
    HeaderValue::try_from(policy).expect("origins are visible ASCII")
}

/// `None` unless the origin has only characters that mean nothing in a policy.
fn origin_of(url: &str) -> Option<String> {
    let url: Uri = url.parse().ok()?;
    let origin = format!("{}://{}", url.scheme()?, url.authority()?);
    origin.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-:/".contains(&byte)).then_some(origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_have_at_most_400_kb() {
        let bytes: usize = FILES.iter().map(|(_, content)| content.len()).sum();
        assert!((1..=400_000).contains(&bytes), "{bytes} bytes");
    }

    #[test]
    fn a_provider_cannot_add_rules_to_the_policy() {
        assert_eq!(origin_of("https://a.example:8443/token?x").as_deref(), Some("https://a.example:8443"));
        assert_eq!(
            [origin_of("https://a.example;script-src/"), origin_of("https://*/"), origin_of("")],
            [None, None, None]
        );
    }
}
