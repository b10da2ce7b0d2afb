//! `/v1/sessions`.

use serde_json::json;

use super::*;

const SECRET: &str = "AAECAwQFBgcICQoLDA0ODw";

fn session_server(state: v1::SessionState) -> FakeServer {
    FakeServer::with_replies(move |operation| match operation {
        Operation::Open(open) => Reply::Open(v1::OpenResponse {
            session_id: 0x1f,
            secret: (0..16).collect::<Vec<u8>>().into(),
            timeout_ms: open.timeout_ms.max(1_000),
            header: None,
        }),
        Operation::KeepAlive(_) => {
            Reply::KeepAlive(v1::KeepAliveResponse { state: state.into(), timeout_ms: 4_000, header: None })
        }
        Operation::Close(_) => Reply::Close(v1::CloseResponse::default()),
        other => panic!("{other:?}"),
    })
}

/// Returns a request with the secret of the session.
fn owner_request(method: &str, uri: &str) -> Builder {
    request(method, uri).header("quorate-session-secret", SECRET)
}

#[tokio::test]
async fn session_has_default_timeout() {
    let fake = session_server(v1::SessionState::Alive);
    let gateway = gateway(&fake);
    assert_eq!(send(&gateway, request("POST", "/v1/sessions"), "").await.json()["timeout_ms"], 30_000);
    for body in ["", "null", "{}", r#"{"timeout_ms":null}"#] {
        let builder = request("POST", "/v1/sessions").header("content-type", "application/json");
        let opened = send(&gateway, builder, body).await;
        assert_eq!((opened.status.as_u16(), &opened.json()["timeout_ms"]), (201, &json!(30_000)), "{body}");
    }
}

#[tokio::test]
async fn session_is_opened_kept_alive_and_closed() {
    let fake = session_server(v1::SessionState::Alive);
    let gateway = gateway(&fake);
    let builder = request("POST", "/v1/sessions").header("content-type", "application/json");
    let opened = send(&gateway, builder, r#"{"timeout_ms":5000}"#).await;
    assert_eq!((opened.status.as_u16(), opened.header("location")), (201, "/v1/sessions/0x1f"));
    let compressed = request("POST", "/v1/sessions").header("content-type", "application/json");
    assert_eq!(send(&gateway, compressed.header("content-encoding", "gzip"), "compressed").await.status, 415);
    assert_eq!(opened.json(), json!({ "session_id": "0x1f", "secret": SECRET, "timeout_ms": 5_000 }));
    assert_eq!(opened.header("cache-control"), "no-store");

    let alive = json!({ "session_id": "0x1f", "timeout_ms": 4_000 });
    let kept = send(&gateway, owner_request("POST", "/v1/sessions/0x1f/keepalive"), "").await;
    assert_eq!((kept.status.as_u16(), kept.json()), (200, alive.clone()));
    let read = send(&gateway, owner_request("GET", "/v1/sessions/0x1f"), "").await;
    assert_eq!((read.status.as_u16(), read.json()), (200, alive));
    let closed = send(&gateway, owner_request("DELETE", "/v1/sessions/0x1f"), "").await;
    assert_eq!((closed.status.as_u16(), closed.body.len()), (204, 0));

    let sent = fake.take_operations();
    assert!(matches!(&sent[0], Operation::Open(open) if open.timeout_ms == 5_000));
    let secret = (0..16).collect::<Vec<u8>>();
    for operation in &sent[1..] {
        let session = match operation {
            Operation::KeepAlive(request) => request.session.as_ref(),
            Operation::Close(request) => request.session.as_ref(),
            other => panic!("{other:?}"),
        };
        assert_eq!(session.map(|session| (session.session_id, session.secret.to_vec())), Some((0x1f, secret.clone())));
    }
}

#[tokio::test]
async fn ended_session_is_a_problem() {
    for (state, code) in [(v1::SessionState::Expired, "SESSION_EXPIRED"), (v1::SessionState::Moved, "SESSION_MOVED")] {
        let response = send(&gateway(&session_server(state)), owner_request("GET", "/v1/sessions/0x1f"), "").await;
        assert_eq!(response.status_and_code(), (409, code.to_owned()));
    }
}

#[tokio::test]
async fn invalid_session_request_is_rejected() {
    let fake = session_server(v1::SessionState::Alive);
    let gateway = gateway(&fake);
    let bad = (400, "BAD_ARGUMENTS".to_owned());
    assert_eq!(send(&gateway, request("GET", "/v1/sessions/0x1f"), "").await.status_and_code(), bad);
    for id in ["31", "0x", "x", "0x0", "%ff", "0x1f%2Fkeepalive"] {
        assert_eq!(
            send(&gateway, owner_request("GET", &format!("/v1/sessions/{id}")), "").await.status_and_code(),
            bad,
            "{id}"
        );
    }
    let other = owner_request("DELETE", "/v1/sessions/0x1f").header("quorate-session", "0x2f");
    assert_eq!(send(&gateway, other, "").await.status_and_code(), bad);
    let open = |content_type: &str| request("POST", "/v1/sessions").header("content-type", content_type);
    let form = || open("application/x-www-form-urlencoded");
    assert_eq!(send(&gateway, form(), "timeout_ms=1").await.status_and_code(), bad);
    let from_page = send(&gateway, form().header("origin", "http://localhost:8080"), "{}").await;
    assert_eq!(from_page.status_and_code(), (415, "UNSUPPORTED_MEDIA_TYPE".to_owned()));
    for body in ["{", "[]", r#"{"timeout":1}"#, r#"{"timeout_ms":-1}"#, r#"{"timeout_ms":0}"#, r#"{"timeout_ms":"1"}"#]
    {
        assert_eq!(send(&gateway, open("application/json"), body).await.status_and_code(), bad, "{body}");
    }
    assert_eq!(fake.take_operations().len(), 0);
}
