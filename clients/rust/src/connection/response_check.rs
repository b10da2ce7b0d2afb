//! `ResponseCheck`: recognizes responses that are not from the gRPC API, but from a proxy or another API.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use quorate_proto::rpc::framing::status_in;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::{CONTENT_TYPE, SERVER};
use tonic::codegen::http::{Response, StatusCode};

use crate::Error;

/// Header of the responses with which a server's HTTP API refuses gRPC calls.
const REFUSAL: &str = "quorate-grpc-refused";

/// Checks the responses on a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResponseCheck {
    /// Set when a response shows that the address is not that of the gRPC API: a message for users.
    wrong_address: Arc<OnceLock<String>>,
    /// Number of calls that a proxy has failed by itself, and that no caller has asked about.
    proxy_failures: Arc<AtomicUsize>,
}

impl ResponseCheck {
    /// Why the server at this address cannot be used: a message for users. `None` unless a response has shown that.
    pub(crate) fn wrong_address(&self) -> Option<&str> {
        self.wrong_address.get().map(String::as_str)
    }

    /// Whether a call failed with this error because another API replied to it. Then the call applied no write. This
    /// is not known of other failed calls on the same connection: a proxy may have forwarded them to the gRPC API.
    pub(crate) fn is_error_of_other_api(&self, error: &Error) -> bool {
        self.wrong_address() == Some(error.message())
    }

    /// Whether the failure of a call is explained by the answer of a proxy that could not reach a server.
    pub(crate) fn take_proxy_failure(&self) -> bool {
        self.proxy_failures.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |count| count.checked_sub(1)).is_ok()
    }

    /// Returns a response of the gRPC API unchanged. Replaces any other response by the gRPC status of a failed call.
    pub(crate) fn convert(&self, response: Response<Body>) -> Response<Body> {
        let headers = response.headers();
        let code = response.status();
        let sent_status = status_in(headers);
        let is_bare = |status: &Status| status.code() == tonic::Code::Unavailable && status.details().is_empty();
        if headers.contains_key(SERVER) && sent_status.as_ref().map_or(code.is_server_error(), is_bare) {
            self.proxy_failures.fetch_add(1, Ordering::Relaxed);
        }
        let wrong_address = match sent_status {
            Some(status) if headers.contains_key(REFUSAL) => status.message().to_owned(),
            Some(_) => return response,
            None => {
                let is_grpc = match headers.get(CONTENT_TYPE) {
                    Some(content_type) => content_type.as_bytes().starts_with(b"application/grpc"),
                    None => code == StatusCode::OK,
                };
                if is_grpc {
                    return response;
                }
                if let Some(status) = status_of_proxy(code) {
                    return status.into_http();
                }
                format!("the reply is not from the gRPC API, which has the port 7181 by default (HTTP status {code})")
            }
        };
        Status::unavailable(self.wrong_address.get_or_init(|| wrong_address)).into_http()
    }
}

/// Returns the gRPC status for an HTTP status with which a proxy refuses a call; `None` for other HTTP statuses.
fn status_of_proxy(code: StatusCode) -> Option<Status> {
    let message = format!("a proxy refused the call with the HTTP status {code}");
    match code {
        StatusCode::UNAUTHORIZED => Some(Status::unauthenticated(message)),
        StatusCode::FORBIDDEN => Some(Status::permission_denied(message)),
        StatusCode::TOO_MANY_REQUESTS => Some(Status::unavailable(message)),
        _ if code.is_server_error() => Some(Status::unavailable(message)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;
    use crate::Reason;

    fn convert(code: u16, headers: &[(&'static str, &'static str)]) -> (Option<Status>, Option<String>) {
        let mut response = Response::builder().status(code);
        for (name, value) in headers {
            response = response.header(*name, *value);
        }
        let check = ResponseCheck::default();
        let converted = check.convert(response.body(Body::empty()).unwrap());
        (status_in(converted.headers()), check.wrong_address().map(str::to_owned))
    }

    #[test]
    fn grpc_responses_stay_unchanged() {
        let grpc = ("content-type", "application/grpc+proto");
        assert!(matches!(convert(200, &[grpc]), (None, None)));
        assert!(matches!(convert(200, &[]), (None, None)));
        let (status, wrong_address) = convert(200, &[grpc, ("grpc-status", "12"), ("grpc-message", "unknown")]);
        assert_eq!((status.unwrap().message(), wrong_address), ("unknown", None));
    }

    #[test]
    fn refusals_of_proxies_become_grpc_statuses() {
        for (code, expected) in [
            (401, Code::Unauthenticated),
            (403, Code::PermissionDenied),
            (429, Code::Unavailable),
            (502, Code::Unavailable),
            (503, Code::Unavailable),
        ] {
            let (status, wrong_address) = convert(code, &[("content-type", "text/html")]);
            let status = status.unwrap();
            assert_eq!((status.code(), wrong_address), (expected, None));
            assert!(status.message().contains(&code.to_string()), "{status}");
        }
    }

    #[test]
    fn responses_of_other_apis_show_a_wrong_address() {
        let html = ("content-type", "text/html");
        let advice = "this is the port of the HTTP API: the gRPC API of this server has the port 7281";
        let refusal = [("content-type", "application/grpc"), ("grpc-status", "12"), ("grpc-message", advice)];
        for (code, headers, expected) in [
            (200, &[html][..], "7181"),
            (404, &[html], "404 Not Found"),
            (405, &[], "405"),
            (200, &[refusal[0], refusal[1], refusal[2], (REFUSAL, "true")], advice),
        ] {
            let (status, wrong_address) = convert(code, headers);
            let status = status.unwrap();
            let wrong_address = wrong_address.unwrap();
            assert_eq!((status.code(), status.message()), (Code::Unavailable, &*wrong_address));
            assert!(wrong_address.contains(expected), "{wrong_address}");
        }
    }

    #[test]
    fn errors_of_calls_to_other_apis_are_recognized() {
        let check = ResponseCheck::default();
        for code in [404_u16, 405] {
            let response = Response::builder().status(code).body(Body::empty()).unwrap();
            let status = status_in(check.convert(response).headers()).unwrap();
            assert!(check.is_error_of_other_api(&Error::from(status)), "{code}");
        }
        assert!(!check.is_error_of_other_api(&Error::new(Reason::ConnectionLost, "the connection broke")));
    }
}
