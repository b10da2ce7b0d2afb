//! Cross-origin requests from browsers (the CORS protocol of the Fetch standard).
//!
//! Pages of other origins may call the gateway only if the configuration names their origin. The response never has
//! `Access-Control-Allow-Credentials`, because cookies have no meaning here: a page itself sets the headers with its
//! token, session id and secret.
//!
//! `tower-http`'s `CorsLayer` does not fit: it answers every `OPTIONS` request itself, with 200, before `Host` and
//! `Origin` are checked. Here, these checks come first: see [`crate::middleware::origin_check`].

use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, ALLOW, CONTENT_DISPOSITION, ETAG, HeaderMap, HeaderName, HeaderValue, LOCATION,
    ORIGIN, RETRY_AFTER, VARY, WWW_AUTHENTICATE,
};
use http::{Method, StatusCode};

use axum::body::Body;
use axum::response::Response;

use crate::header;
use crate::problem::{self, Problem, Rejection};

const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, PUT, POST, DELETE");
/// How long a browser may cache the answer to a preflight, in seconds.
const MAX_AGE: HeaderValue = HeaderValue::from_static("600");
const VARY_ORIGIN: HeaderValue = HeaderValue::from_static("origin");

/// Response headers that pages may read, besides those that are safelisted for all origins.
const RESPONSE_HEADERS: [HeaderName; 13] = [
    ALLOW,
    CONTENT_DISPOSITION,
    ETAG,
    LOCATION,
    RETRY_AFTER,
    WWW_AUTHENTICATE,
    header::DATA_NULL,
    header::DELETED,
    header::PREFERENCE_APPLIED,
    header::REQUEST_ID,
    header::ZXID,
    problem::RATE_LIMIT,
    problem::RATE_LIMIT_POLICY,
];

/// The allowed origins and the headers for their pages.
#[derive(Clone, Debug)]
pub(crate) struct Cors {
    origins: Vec<String>,
    response_headers: HeaderValue,
}

impl Cors {
    /// Allows these origins, each `scheme://host` or `scheme://host:port`.
    pub(crate) fn new(origins: Vec<String>) -> Cors {
        let stat = header::STAT.into_iter().map(|(name, _)| name);
        Cors { origins, response_headers: join_names(RESPONSE_HEADERS.into_iter().chain(stat)) }
    }

    /// Returns the request's origin if it is allowed.
    pub(crate) fn allowed_origin(&self, headers: &HeaderMap) -> Option<HeaderValue> {
        if self.origins.is_empty() {
            return None;
        }
        let origin = headers.get(ORIGIN)?;
        let is_named = |allowed: &String| origin.as_bytes().eq_ignore_ascii_case(allowed.as_bytes());
        self.origins.iter().any(is_named).then(|| origin.clone())
    }

    /// Answers a preflight request from an allowed origin; `None` for requests that are not preflights.
    ///
    /// # Errors
    /// If the configuration does not name the origin. The earlier check of `Origin` also accepts pages on other ports
    /// of the gateway's host. After this error, browsers let these pages send only simple requests, and hide the
    /// responses.
    pub(crate) fn preflight(&self, method: &Method, headers: &HeaderMap) -> Result<Option<Response>, Problem> {
        if *method != Method::OPTIONS || !headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD) {
            return Ok(None);
        }
        let Some(origin) = headers.get(ORIGIN) else { return Ok(None) };
        if self.allowed_origin(headers).is_none() {
            let detail = format!("pages of {origin:?} may not call this API; --cors-origins can allow them");
            return Err(Problem::rejection(Rejection::OriginRefused, detail));
        }
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        let allowed = response.headers_mut();
        allowed.insert(ACCESS_CONTROL_ALLOW_METHODS, METHODS);
        // A page of an allowed origin may send any header, like any other client. Its libraries add their own, such as
        // `X-Requested-With`. The value `*` would not cover `Authorization`.
        for names in headers.get_all(ACCESS_CONTROL_REQUEST_HEADERS) {
            allowed.append(ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
        }
        allowed.insert(ACCESS_CONTROL_MAX_AGE, MAX_AGE);
        Ok(Some(response))
    }

    /// Adds the headers that let pages of `origin` read a response.
    pub(crate) fn add_headers(&self, origin: Option<HeaderValue>, headers: &mut HeaderMap) {
        if self.origins.is_empty() {
            return;
        }
        // Caches must not reuse the response for another origin.
        headers.append(VARY, VARY_ORIGIN);
        if let Some(origin) = origin {
            headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, self.response_headers.clone());
        }
    }
}

fn join_names(names: impl IntoIterator<Item = HeaderName>) -> HeaderValue {
    let names: Vec<String> = names.into_iter().map(|name| name.as_str().to_owned()).collect();
    HeaderValue::try_from(names.join(", ")).expect("names of headers are visible ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(lines: &[(HeaderName, &'static str)]) -> HeaderMap {
        lines.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value))).collect()
    }

    #[test]
    fn only_configured_origins_are_allowed() {
        let cors = Cors::new(vec!["https://app.example".to_owned(), "http://localhost:3000".to_owned()]);
        for origin in ["https://app.example", "HTTPS://App.Example", "http://localhost:3000"] {
            assert!(cors.allowed_origin(&headers(&[(ORIGIN, origin)])).is_some(), "{origin}");
        }
        for origin in ["https://app.example:8443", "http://app.example", "https://app.example.evil", "null", "", "*"] {
            assert!(cors.allowed_origin(&headers(&[(ORIGIN, origin)])).is_none(), "{origin}");
        }
        assert!(cors.allowed_origin(&HeaderMap::new()).is_none());
        assert!(Cors::new(Vec::new()).allowed_origin(&headers(&[(ORIGIN, "https://app.example")])).is_none());
    }

    #[test]
    fn no_cors_headers_without_origins() {
        let mut headers = HeaderMap::new();
        Cors::new(Vec::new()).add_headers(None, &mut headers);
        assert!(headers.is_empty());
    }
}
