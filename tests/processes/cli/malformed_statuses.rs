//! A server or a proxy whose gRPC statuses have details that are not base64. The Rust client reports the error without
//! them, and so do the programs that use it.

use http::{HeaderMap, HeaderValue, Response};
use quorate_client::{Client, Reason};
use quorate_tests::harness::{Gateway, WAIT_MAX};
use tokio::net::{TcpListener, TcpStream};

use super::Cli;

const MESSAGE: &str = "not today";

/// Refuses every call, with the status in the headers or in the trailers.
async fn refuse_calls(socket: TcpStream, uses_trailers: bool) -> Result<(), h2::Error> {
    let mut status = HeaderMap::new();
    status.insert("grpc-status", HeaderValue::from_static("7"));
    status.insert("grpc-message", HeaderValue::from_static(MESSAGE));
    status.insert("grpc-status-details-bin", HeaderValue::from_static("!"));
    let mut connection = h2::server::handshake(socket).await?;
    // Dropping a request would reset its stream.
    let mut requests = Vec::new();
    while let Some((request, mut respond)) = connection.accept().await.transpose()? {
        requests.push(request);
        let mut head = Response::builder().header("content-type", "application/grpc").body(()).unwrap();
        if uses_trailers {
            respond.send_response(head, false)?.send_trailers(status.clone())?;
        } else {
            head.headers_mut().extend(status.clone());
            respond.send_response(head, true)?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn error_is_reported_without_malformed_details() {
    for uses_trailers in [false, true] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(refuse_calls(socket, uses_trailers));
            }
        });

        let cli = Cli::at(&address);
        let output = tokio::task::spawn_blocking(move || cli.run(&["get", "/a"])).await.unwrap();
        assert!(output.code == 5 && output.stderr.contains(MESSAGE), "{output:?}");

        let gateway = Gateway::start(&[&address], &[]);
        assert_eq!(gateway.rest().get("/v1/znodes/a").await.unwrap().reason(), "NO_AUTH");

        // The health check has a path of its own through the client.
        let client = Client::builder().addresses([&*address]).request_timeout(WAIT_MAX).build();
        let error = client.is_serving().await.unwrap_err();
        assert_eq!((error.reason(), error.message()), (Reason::NoAuth, MESSAGE));
    }
}
