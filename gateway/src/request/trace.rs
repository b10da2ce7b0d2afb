//! The trace context of a request: `traceparent` (W3C Trace Context), for the logs of the gateway and the servers.

use http::header::{HeaderMap, HeaderName, HeaderValue};
use quorate_client::TraceContext;

pub(crate) const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// Parses `traceparent`. Invalid values are ignored, as the standard requires.
pub(crate) fn parse(headers: &HeaderMap) -> Option<TraceContext> {
    let mut lines = headers.get_all(TRACEPARENT).iter();
    let (text, None) = (lines.next()?.to_str().ok()?, lines.next()) else { return None };
    text.parse().ok()
}

/// Replaces `traceparent` by `context`.
pub(crate) fn replace(headers: &mut HeaderMap, context: &TraceContext) {
    let text = HeaderValue::try_from(context.to_string()).expect("digits and hyphens are visible ASCII");
    headers.insert(TRACEPARENT, text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_traceparent_is_ignored() {
        let line = HeaderValue::from_static("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01");
        let mut headers = HeaderMap::from_iter([(TRACEPARENT, line.clone())]);
        assert!(parse(&headers).is_some());
        headers.append(TRACEPARENT, line);
        assert_eq!(parse(&headers), None, "two headers are invalid");
        assert_eq!(parse(&HeaderMap::from_iter([(TRACEPARENT, HeaderValue::from_static("mine"))])), None);
    }
}
