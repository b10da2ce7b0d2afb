//! The routes below `/v1/json/` answer alike with any headers.

use http::Method;
use quorate_tests::harness::Server;

#[tokio::test]
async fn bodies_are_json_with_any_headers() {
    let server = Server::start();
    let rest = server.rest();
    for (number, media_type) in ["*/*", "application/json", "text/event-stream", "text/plain"].into_iter().enumerate() {
        let send = async |method, target: &str, body: &'static str| {
            let headers = [("accept", media_type), ("content-type", media_type)];
            let response = rest.send(method, &format!("/v1/json/{target}"), &headers, body).await.unwrap();
            assert_eq!(response.header("content-type"), "application/json", "{response:?}");
            response.json()
        };
        let znode = format!("znodes/v1/json/{number}");
        send(Method::POST, &format!("{znode}?parents=true"), r#"{"data":"blue"}"#).await;
        assert_eq!(rest.get(&format!("/v1/{znode}")).await.unwrap().body, "blue");
        send(Method::PUT, &znode, r#"{"data":"/w==","encoding":"base64"}"#).await;
        assert_eq!(send(Method::GET, &znode, "").await["data"], "/w==");
        assert_eq!(send(Method::GET, "znodes/", "").await["path"], "/");
        assert_eq!(send(Method::GET, "watch?path%5B%5D=/v1&initial=true", "").await["events"][0]["path"], "/v1");
    }
    assert_eq!(rest.put("/v1/json/znodes/a", "raw").await.unwrap().status, 400);
}
