//! Gateways are stateless: after the loss of a gateway, clients continue through another gateway, with the same
//! session and position in an event stream, and see no older state than before.

use http::{Method, StatusCode};
use quorate_tests::harness::{Ensemble, Gateway, HttpResponse, RestClient, Server, SseEvent, SseReader, wait};
use tokio::net::{TcpListener, TcpStream};

use crate::apis::http_session::HttpSession;

/// Watches `/app` and its descendants, after the event with this id.
async fn watch(rest: &RestClient, after: Option<&str>) -> SseReader {
    rest.events("/v1/watch?path=/app&recursive=true&data=true", after).await.unwrap()
}

/// Returns the next changes up to the change that sets the data to `last`, and the id of the event of that change.
async fn read_changes(reader: &mut SseReader, last: &str) -> (Vec<String>, String) {
    let mut changes = Vec::new();
    let reading = async {
        loop {
            let event: SseEvent = reader.next().await.unwrap().expect("the stream continues");
            if !matches!(event.event.as_str(), "created" | "changed" | "deleted") {
                continue;
            }
            let document = event.json();
            let text = |name: &str| document[name].as_str().unwrap_or("-").to_owned();
            changes.push(format!("{} {} {}", event.event, text("path"), text("data")));
            if document["data"] == last {
                return event.id;
            }
        }
    };
    let id = wait::on("the events", reading).await;
    (changes, id)
}

async fn put(rest: &RestClient, path: &str, data: &str) -> HttpResponse {
    let response = rest.put(&format!("/v1/znodes{path}"), data.to_owned()).await.unwrap();
    assert!(response.status.is_success(), "{path}: {response:?}");
    response
}

#[tokio::test]
async fn clients_continue_through_another_gateway() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let servers: Vec<String> = [1, 2, 3].map(|id| ensemble.server(id).address("grpc").to_owned()).to_vec();
    let servers: Vec<&str> = servers.iter().map(String::as_str).collect();
    let mut first = Gateway::start(&servers, &[]);
    let mut second = Gateway::start(&servers, &[]);
    let first_rest = first.rest();
    let second_rest = second.rest();

    put(&first_rest, "/app", "begin").await;
    let session = HttpSession::open(&first_rest).await;
    let mut reader = watch(&first_rest, None).await;
    session.create_ephemeral(&first_rest, "/app/lease").await;
    put(&second_rest, "/app", "seen").await;
    let (seen, last_id) = read_changes(&mut reader, "seen").await;
    assert_eq!(seen, ["created /app/lease ", "changed /app seen"]);

    first.kill();
    // No reader is connected during this change.
    let missed = put(&second_rest, "/app/config", "missed").await;
    let zxid = missed.header("quorate-zxid").to_owned();
    let read =
        second_rest.send(Method::GET, "/v1/znodes/app/config", &[("quorate-min-zxid", &zxid)], "").await.unwrap();
    assert_eq!(&read.body[..], b"missed");
    let kept = session.send(&second_rest, Method::POST, &format!("/v1/sessions/{}/keepalive", session.id)).await;
    assert_eq!(kept.status, StatusCode::OK, "{kept:?}");
    let lease = second_rest.get("/v1/stats/app/lease").await.unwrap().json();
    assert_eq!(lease["stat"]["ephemeral_owner"], session.id);
    let mut reader = watch(&second_rest, Some(&last_id)).await;
    assert_eq!(read_changes(&mut reader, "missed").await.0, ["created /app/config missed"]);

    // The gateway and the event stream survive the loss of a server.
    ensemble.kill(leader);
    put(&second_rest, "/app", "and on").await;
    assert_eq!(read_changes(&mut reader, "and on").await.0, ["changed /app and on"]);
    session.close(&second_rest).await;
    assert_eq!(second_rest.get("/v1/stats/app/lease").await.unwrap().reason(), "NO_NODE");
    second.stop();
}

/// Forwards each connection to `server`.
async fn forward(listener: TcpListener, server: String) {
    while let Ok((mut client, _)) = listener.accept().await {
        let mut server = TcpStream::connect(&server).await.unwrap();
        tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
    }
}

#[tokio::test]
async fn gateway_without_servers_is_not_ready_until_a_server_starts() {
    // Connections to this port are not accepted yet.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let gateway = Gateway::start(&[&listener.local_addr().unwrap().to_string()], &["--timeout", "300ms"]);
    let rest = gateway.rest();
    assert_eq!(rest.get("/livez").await.unwrap().status, StatusCode::OK);
    assert_eq!(rest.get("/readyz").await.unwrap().status, StatusCode::SERVICE_UNAVAILABLE);
    let refused = rest.get("/v1/znodes/app").await.unwrap();
    assert_eq!((refused.status.as_u16(), refused.header("retry-after")), (503, "1"), "{refused:?}");
    let server = Server::start();
    tokio::spawn(forward(listener, server.address("grpc").to_owned()));
    wait::until("readiness", async || rest.get("/readyz").await.unwrap().status == StatusCode::OK).await;
    // The gateway's short timeout also applies to this write.
    wait::until("a write", async || rest.put("/v1/znodes/app", "found").await.unwrap().status.is_success()).await;
}
