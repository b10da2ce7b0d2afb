//! Requests from web pages of other origins, and compression.

use std::io::Read;

use flate2::read::GzDecoder;

use super::*;

const PAGE_ORIGIN: &str = "https://app.example";

fn gateway_with_cors(fake: &FakeServer) -> Router {
    router(fake.builder(), Config { cors_origins: vec![PAGE_ORIGIN.to_owned()], ..Config::default() })
}

/// Headers of this API, and those that libraries of pages add.
const PAGE_HEADERS: &str = "authorization,cache-control,if-match,pragma,quorate-tenant,x-requested-with";

fn preflight(origin: &str) -> Builder {
    let sent = request("OPTIONS", "/v1/znodes/a").header("host", "localhost").header("origin", origin);
    sent.header("access-control-request-method", "PUT").header("access-control-request-headers", PAGE_HEADERS)
}

#[tokio::test]
async fn allowed_origin_passes_preflight_and_request() {
    let fake = znode_server();
    let gateway = gateway_with_cors(&fake);
    let allowed = send(&gateway, preflight(PAGE_ORIGIN), "").await;
    assert_eq!((allowed.status, allowed.body.len()), (StatusCode::NO_CONTENT, 0));
    assert_eq!(allowed.header("access-control-allow-origin"), PAGE_ORIGIN);
    assert_eq!(allowed.header("access-control-allow-methods"), "GET, HEAD, PUT, POST, DELETE");
    assert_eq!(allowed.header("access-control-allow-headers"), PAGE_HEADERS);
    assert_eq!(fake.take_operations(), []);
    let called = request("GET", "/v1/znodes/a").header("host", "localhost").header("origin", PAGE_ORIGIN);
    let called = send(&gateway, called, "").await;
    assert_eq!((called.status, called.header("access-control-allow-origin")), (StatusCode::OK, PAGE_ORIGIN));
    let vary: Vec<_> = called.headers.get_all("vary").iter().map(|line| line.to_str().unwrap()).collect();
    assert!(vary.contains(&"origin"), "{vary:?}");
    // Pages can read errors too.
    let missing = request("GET", "/v1/nothing").header("host", "localhost").header("origin", PAGE_ORIGIN);
    let missing = send(&gateway, missing, "").await;
    assert_eq!((missing.status_and_code().0, missing.header("access-control-allow-origin")), (404, PAGE_ORIGIN));
}

#[tokio::test]
async fn allowed_pages_can_read_all_headers_of_the_api() {
    // The limit of 0 streams makes the last request fail.
    let config = Config {
        cors_origins: vec![PAGE_ORIGIN.to_owned()],
        subscribers: quorate_net::subscribers::Subscribers::new(0, None),
        ..Config::default()
    };
    let gateway = router(znode_server().builder(), config);
    for (method, uri, status, expected) in [
        ("GET", "/v1/znodes/a", 200, "etag"),
        ("PATCH", "/v1/znodes/a", 405, "allow"),
        ("GET", "/v1/watch?path=/a", 429, "ratelimit"),
    ] {
        let called = request(method, uri).header("host", "localhost").header("origin", PAGE_ORIGIN);
        let called = send(&gateway, called, "").await;
        assert_eq!((called.status.as_u16(), called.headers.contains_key(expected)), (status, true), "{called:?}");
        let exposed: Vec<&str> = called.header("access-control-expose-headers").split(", ").collect();
        for header in called.headers.keys().map(|name| name.as_str()) {
            let is_general = ["content-type", "cache-control", "vary", "content-length"].contains(&header);
            let is_of_api = !is_general && !header.starts_with("access-control") && header != "x-content-type-options";
            assert!(!is_of_api || exposed.contains(&header), "{header} is not exposed to pages: {exposed:?}");
        }
    }
}

#[tokio::test]
async fn other_origins_are_rejected() {
    let refused = (403, "ORIGIN_REFUSED".to_owned());
    for gateway in [gateway_with_cors(&znode_server()), gateway(&znode_server())] {
        for response in [
            send(&gateway, preflight("https://evil.example"), "").await,
            send(&gateway, request("GET", "/v1/znodes/a").header("origin", "https://evil.example"), "").await,
        ] {
            assert_eq!(response.status_and_code(), refused);
            assert_eq!(response.header("access-control-allow-origin"), "");
        }
    }
    // Without `cors_origins`, a page of the same machine may only send requests that need no preflight.
    let local = send(&gateway(&znode_server()), preflight("http://localhost:3000"), "").await;
    assert_eq!(local.status_and_code(), refused);
    assert!(local.json()["detail"].as_str().unwrap().contains("--cors-origins"), "{local:?}");
    // Without a list of origins there are no CORS headers.
    let plain = get(&gateway(&znode_server()), "/v1/znodes/a").await;
    assert_eq!((plain.header("vary"), plain.header("access-control-expose-headers")), ("accept", ""));
}

/// Creates a server on which every znode has `bytes` bytes of data, which can be compressed well.
fn server_with_data(bytes: usize) -> FakeServer {
    znode_server_with(vec![b'x'; bytes].into())
}

async fn get_gzip(gateway: &Router, uri: &str, accept: &str) -> TestResponse {
    send(gateway, request("GET", uri).header("accept", accept).header("accept-encoding", "br, gzip"), "").await
}

fn unzip(response: &TestResponse) -> Vec<u8> {
    let mut bytes = Vec::new();
    GzDecoder::new(&response.body[..]).read_to_end(&mut bytes).unwrap();
    bytes
}

#[tokio::test]
async fn long_response_is_compressed_on_request() {
    const ENVELOPE: &str = "application/vnd.quorate+json";
    let gateway = gateway(&server_with_data(5_000));
    let whole = send(&gateway, request("GET", "/v1/znodes/a").header("accept", ENVELOPE), "").await;
    assert_eq!((whole.header("content-encoding"), whole.body.len() > 5_000), ("", true));
    let compressed = get_gzip(&gateway, "/v1/znodes/a", ENVELOPE).await;
    assert_eq!(compressed.header("content-encoding"), "gzip");
    assert!(compressed.body.len() < 1_000, "{}", compressed.body.len());
    assert_eq!(unzip(&compressed), whole.body);
    assert_ne!(compressed.header("etag"), whole.header("etag"));
    for response in [&whole, &compressed] {
        let vary: Vec<_> = response.headers.get_all("vary").iter().map(|line| line.to_str().unwrap()).collect();
        assert_eq!(vary, ["accept", "accept-encoding"]);
        // Both entity tags match the same representation.
        let again = request("GET", "/v1/znodes/a").header("accept", ENVELOPE);
        let again = send(&gateway, again.header("if-none-match", response.header("etag")), "").await;
        assert_eq!(again.status, StatusCode::NOT_MODIFIED);
        assert_eq!(again.header("etag"), whole.header("etag"));
    }
    // A 304 has the headers of the response without `if-none-match`, except those that describe the content.
    for method in ["GET", "HEAD"] {
        let again = request(method, "/v1/znodes/a").header("accept", ENVELOPE).header("accept-encoding", "gzip");
        let again = send(&gateway, again.header("if-none-match", whole.header("etag")), "").await;
        assert_eq!((again.status, again.body.len()), (StatusCode::NOT_MODIFIED, 0), "{method}");
        assert_eq!(again.header("etag"), compressed.header("etag"), "{method}");
        assert!(again.headers.get_all("vary").iter().any(|line| line == "accept-encoding"), "{method}: {again:?}");
        assert_eq!((again.header("content-length"), again.header("content-encoding")), ("", ""), "{method}");
    }
}

#[tokio::test]
async fn raw_data_short_responses_and_watches_are_not_compressed() {
    let raw = get_gzip(&gateway(&server_with_data(5_000)), "/v1/znodes/a", "*/*").await;
    assert_eq!((raw.header("content-encoding"), raw.body.len()), ("", 5_000));
    let short = get_gzip(&gateway(&server_with_data(5)), "/v1/znodes/a", "application/vnd.quorate+json").await;
    assert_eq!(short.header("content-encoding"), "");
    let fake = FakeServer::with_watch_items(|_| {
        vec![v1::watch_item::Item::Created(v1::WatchCreated { zxid: 0x10, ..Default::default() })]
    });
    let polled = get_gzip(&gateway(&fake), "/v1/watch?path=/a&wait=1ms", "*/*").await;
    assert_eq!((polled.status, polled.header("content-encoding")), (StatusCode::OK, ""));
    let off = router(server_with_data(5_000).builder(), Config { compression: false, ..Config::default() });
    assert_eq!(get_gzip(&off, "/v1/znodes/a", "application/vnd.quorate+json").await.header("content-encoding"), "");
}

#[tokio::test]
async fn tree_stream_is_compressed() {
    let gateway = gateway(&znode_server());
    for accept in ["application/json", "application/x-ndjson"] {
        let whole = send(&gateway, request("GET", "/v1/tree/t").header("accept", accept), "").await;
        let compressed = get_gzip(&gateway, "/v1/tree/t", accept).await;
        assert_eq!(compressed.header("content-encoding"), "gzip");
        assert_eq!(unzip(&compressed), whole.body);
    }
    // A truncated body must end with an error.
    let broken = request("GET", "/v1/tree/broken").header("accept-encoding", "gzip").body(Body::empty()).unwrap();
    let response = gateway.clone().oneshot(broken).await.unwrap();
    assert_eq!(response.headers()["content-encoding"], "gzip");
    response.into_body().collect().await.expect_err("the body must break");
}
