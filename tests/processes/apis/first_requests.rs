//! What a new user sends over HTTP: each refusal names a cure, and that cure works.

use http::Method;
use quorate_tests::harness::{RestClient, Server, ServerOptions};
use serde_json::{Value, json};

use super::curl::expect;

async fn detail_of(rest: &RestClient, request: &str, status: u16) -> String {
    expect(rest, request, &[], status).await["detail"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn refusals_name_their_cures() {
    let arguments = ["--health", "127.0.0.1:0"].map(str::to_owned).into();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let rest = server.rest();
    for (request, status, advice, cure, success) in [
        ("PUT /v1/znodes/a/b", 409, "?parents=true", "PUT /v1/znodes/a/b?parents=true", 201),
        ("POST /v1/znodes/c/d", 409, "?parents=true", "POST /v1/znodes/c/d?parents=true", 201),
        ("PUT /v1/znodes/e/f?parents", 400, "write parents=true", "PUT /v1/znodes/e/f?parents=true", 201),
        ("GET /v1/znodes/a?recurse", 400, "/v1/tree/PATH?with=data", "GET /v1/tree/a?with=data", 200),
        ("DELETE /v1/znodes/a", 409, "?recursive=true", "DELETE /v1/znodes/a?recursive=true", 204),
        ("DELETE /v1/znodes/c?recurse", 400, "recursive=true", "DELETE /v1/znodes/c?recursive=true", 204),
        ("DELETE /v1/znodes/e?recurse=true", 400, "recursive=true", "DELETE /v1/znodes/e?recursive=true", 204),
        ("PUT /v1/kv/g", 404, "/v1/znodes/PATH", "PUT /v1/znodes/g", 201),
    ] {
        let detail = detail_of(&rest, request, status).await;
        assert!(detail.contains(advice), "{request}: {detail}");
        expect(&rest, cure, &[], success).await;
    }
    assert_eq!(detail_of(&rest, "PUT /v1/znodes/g?version=", 400).await, "the parameter version has no value");
    for api in ["http", "health"] {
        let rest = RestClient::new(server.address(api));
        for path in ["/health", "/healthz"] {
            let response = rest.get(path).await.unwrap();
            assert!(response.status == 404 && String::from_utf8_lossy(&response.body).contains("/readyz"), "{api}");
        }
        assert_eq!(rest.get("/readyz").await.unwrap().status, 200);
    }

    let multi = async |body: String| rest.send(Method::POST, "/v1/multi", &[], body).await.unwrap();
    rest.put("/v1/znodes/a", "").await.unwrap();
    let refused = multi(json!([{"op": "set", "path": "/a", "data": "1"}]).to_string()).await.json();
    let (cause, form) = refused["detail"].as_str().unwrap().split_once("the body has the form ").unwrap();
    assert!(cause.starts_with("the body is an array"), "{cause}");
    assert_eq!(multi(form.to_owned()).await.status, 200);
    let refused = multi(json!({"operations": [{"op": "create", "path": "/x/y"}]}).to_string()).await.json();
    assert!(refused["detail"].as_str().unwrap().contains(r#""parents": true"#), "{refused}");
}

#[tokio::test]
async fn subscriber_gets_the_previous_data_from_a_decimal_zxid() {
    let server = Server::start();
    let rest = server.rest();
    let created = rest.put("/v1/znodes/a", "first").await.unwrap();
    let zxid = u64::from_str_radix(&created.header("quorate-stat-mzxid")[2..], 16).unwrap();
    let check = json!({"operations": [{"op": "check", "path": "/a", "mzxid": zxid.to_string()}]});
    assert_eq!(rest.send(Method::POST, "/v1/multi", &[], check.to_string()).await.unwrap().status, 200);

    // Streams share the text of short events, and large data takes another way into the response.
    let large = "x".repeat(200_000);
    let mut streams = Vec::new();
    for parameters in ["previous=true", "previous=false", "previous=true&data=true", "data=true"] {
        streams.push((
            parameters,
            rest.events(&format!("/v1/watch?path=/a&from={zxid}&{parameters}"), None).await.unwrap(),
        ));
    }
    rest.put("/v1/znodes/a", large.clone()).await.unwrap();
    rest.put("/v1/znodes/a", vec![0xff_u8]).await.unwrap();
    expect(&rest, "DELETE /v1/znodes/a", &[], 204).await;
    let expected = [("first", "utf8"), (&large, "utf8"), ("/w==", "base64")];
    let expected = expected.map(|(data, encoding)| json!({"data": data, "encoding": encoding}));
    for (parameters, mut stream) in streams {
        let mut previous = Vec::new();
        while previous.len() < expected.len() {
            let event = stream.next().await.unwrap().unwrap().json();
            if event["type"].is_string() {
                previous.push(event["previous"].clone());
            }
        }
        let is_requested = parameters.contains("previous=true");
        assert!(previous == if is_requested { expected.clone() } else { [const { Value::Null }; 3] }, "{parameters}");
    }
    let poll = expect(&rest, &format!("GET /v1/watch?path=/a&from={zxid}&previous=true&wait=1s"), &[], 200).await;
    assert_eq!(poll["events"][0]["previous"], expected[0]);
}
