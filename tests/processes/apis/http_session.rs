//! `HttpSession`: a session of the HTTP API.

use http::{Method, StatusCode};
use quorate_tests::harness::{HttpResponse, RestClient};

/// The id and the secret of a session. Its requests have them as headers.
pub(crate) struct HttpSession {
    pub(crate) id: String,
    secret: String,
}

impl HttpSession {
    /// Opens a session that lasts longer than any test, unless it is closed.
    pub(crate) async fn open(rest: &RestClient) -> HttpSession {
        // The type that `curl -d` sends.
        let form = [("content-type", "application/x-www-form-urlencoded")];
        let opened = rest.send(Method::POST, "/v1/sessions", &form, "{\"timeout_ms\":300000}").await.unwrap();
        assert_eq!(opened.status, StatusCode::CREATED, "{opened:?}");
        let text = |name: &str| opened.json()[name].as_str().unwrap().to_owned();
        HttpSession { id: text("session_id"), secret: text("secret") }
    }

    /// Sends a request without a body.
    pub(crate) async fn send(&self, rest: &RestClient, method: Method, target: &str) -> HttpResponse {
        let headers = [("quorate-session", self.id.as_str()), ("quorate-session-secret", self.secret.as_str())];
        rest.send(method, target, &headers, "").await.unwrap()
    }

    pub(crate) async fn create_ephemeral(&self, rest: &RestClient, path: &str) {
        let created = self.send(rest, Method::POST, &format!("/v1/znodes{path}?mode=ephemeral")).await;
        assert_eq!(created.status, StatusCode::CREATED, "{created:?}");
    }

    pub(crate) async fn close(self, rest: &RestClient) {
        let closed = self.send(rest, Method::DELETE, &format!("/v1/sessions/{}", self.id)).await;
        assert_eq!(closed.status, StatusCode::NO_CONTENT, "{closed:?}");
    }
}
