//! Traces: the spans of gateway, client and server belong to the trace in the `traceparent` of an HTTP request. The
//! spans do not contain the request's token.

use quorate_tests::harness::{CertificateAuthority, Collector, Gateway, Server, ServerOptions, Span, wait};

use crate::security::auth_files::AuthFiles;

/// The trace id and the parent span id in the `traceparent` of all requests.
const TRACE_ID: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT_SPAN_ID: &str = "00f067aa0ba902b7";

fn hex(id: &[u8]) -> String {
    id.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Starts a server with the auth file, and a gateway for it. Both send their spans to the collector.
async fn start(files: &AuthFiles) -> (Collector, Server, Gateway) {
    let collector = Collector::start().await;
    let endpoint = collector.endpoint();
    let server = ServerOptions {
        arguments: [files.server_arguments(), vec!["--otlp-endpoint".to_owned(), endpoint.clone()]].concat(),
        // Spans are sent after 20 ms.
        environment: vec![("OTEL_BSP_SCHEDULE_DELAY".to_owned(), "20".to_owned())],
        ..ServerOptions::default()
    };
    let server = Server::start_with(server);
    let gateway = Gateway::start(&[server.address("grpc")], &["--tokens", "--otlp-endpoint", &endpoint]);
    (collector, server, gateway)
}

/// Waits until the collector has `count` spans.
async fn wait_for_spans(collector: &Collector, count: usize) -> Vec<Span> {
    wait::until(&format!("{count} spans"), async || Some(collector.spans()).filter(|spans| spans.len() >= count)).await
}

/// Writes a znode, with these trace flags: `01` if the trace is sampled, or `00`.
async fn put(address: &str, token: &str, path: &str, flags: &str) {
    let url = format!("http://{address}/v1/znodes/{path}");
    let traceparent = format!("traceparent: 00-{TRACE_ID}-{PARENT_SPAN_ID}-{flags}");
    let authorization = format!("authorization: Bearer {token}");
    let arguments = ["--silent", "--fail", "--noproxy", "*", "-X", "PUT", "-d", "x", "-H", &traceparent, &url];
    let mut curl = tokio::process::Command::new("curl");
    let status = curl.args(arguments).args(["-H", &authorization]).stdout(std::process::Stdio::null()).status();
    assert!(status.await.unwrap().success());
}

#[tokio::test]
async fn trace_of_an_http_request_includes_the_commit() {
    let files = AuthFiles::create();
    let token = files.mint("--subject me --scope znode:write,cluster:read");
    let (collector, mut server, mut gateway) = start(&files).await;
    put(gateway.address(), &token, "unseen", "00").await;
    put(gateway.address(), &token, "seen", "01").await;
    // Processes send their last spans when they stop. Another thread stops them, so that the collector can run.
    let stop = move || {
        gateway.stop();
        server.stop();
    };
    tokio::task::spawn_blocking(stop).await.unwrap();
    let spans = wait_for_spans(&collector, 3).await;
    assert_eq!(spans.len(), 3, "the request without the sampled flag has spans: {spans:?}");
    assert!(spans.iter().all(|span| hex(&span.trace_id) == TRACE_ID), "{spans:?}");
    let child = |parent: &str| {
        let mut children = spans.iter().filter(|span| hex(&span.parent_span_id) == parent);
        let child = children.next().unwrap_or_else(|| panic!("no child of {parent}: {spans:?}"));
        assert!(children.next().is_none(), "{spans:?}");
        child
    };
    let http = child(PARENT_SPAN_ID);
    let call = child(&hex(&http.span_id));
    let served = child(&hex(&call.span_id));
    assert_eq!([&*http.name, &*call.name, &*served.name], ["PUT znodes", "SetData", "set_data"]);
    for (outer, inner) in [(http, call), (call, served)] {
        assert!(
            outer.start_ns <= inner.start_ns && inner.start_ns <= inner.end_ns && inner.end_ns <= outer.end_ns,
            "{outer:?} {inner:?}"
        );
    }
    assert_eq!(http.attributes()["http.response.status_code"], "201");
    assert_eq!(http.attributes()["http.route"], "/v1/znodes/{*path}");
    assert_eq!(call.attributes()["rpc.method"], "quorate.v1.ZnodeService/SetData");
    assert_eq!(served.attributes()["rpc.system.name"], "grpc");
    assert_eq!(served.attributes()["rpc.status_code"], "OK");
    assert_eq!(served.attributes()["zxid"], "0x100000003");
    let stages: Vec<&str> = served.events.iter().map(|event| &*event.name).collect();
    assert_eq!(stages, ["proposed", "durable", "committed", "applied"]);
    assert!(served.events.is_sorted_by_key(|event| event.time_ns), "{served:?}");
    let duration_ns = served.start_ns..=served.end_ns;
    assert!(served.events.iter().all(|event| duration_ns.contains(&event.time_ns)), "{served:?}");
}

#[tokio::test]
async fn missing_znode_is_no_error_of_the_server() {
    let files = AuthFiles::create();
    let (collector, server, _gateway) = start(&files).await;
    let request = reqwest::Client::new().get(format!("http://{}/v1/znodes/missing", server.address("http")));
    let request = request.header("traceparent", format!("00-{TRACE_ID}-{PARENT_SPAN_ID}-01"));
    assert_eq!(
        request.bearer_auth(files.mint("--subject me --scope znode:read,cluster:read")).send().await.unwrap().status(),
        404
    );
    let spans = wait_for_spans(&collector, 3).await;
    let served = spans.iter().find(|span| span.name == "get").unwrap();
    assert_eq!(served.error(), None);
    assert_eq!(served.attributes()["rpc.status_code"], "NOT_FOUND");
    assert_eq!(served.attributes()["reason"], "NO_NODE");
    let call = spans.iter().find(|span| span.name == "Get").unwrap();
    assert_eq!(call.error(), Some("NO_NODE"));
}

#[tokio::test]
async fn standard_variables_choose_the_collector_its_tls_and_compression() {
    let authority = CertificateAuthority::new();
    let collector = Collector::start_with_tls(&authority.issue("127.0.0.1")).await;
    let general = Collector::start().await;
    for (count, has_general) in [(1, false), (2, true)] {
        let variables = [
            ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", collector.endpoint()),
            ("OTEL_EXPORTER_OTLP_CERTIFICATE", authority.ca().display().to_string()),
            ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip".to_owned()),
            ("OTEL_BSP_SCHEDULE_DELAY", "20".to_owned()),
        ];
        let variables =
            variables.into_iter().chain(has_general.then(|| ("OTEL_EXPORTER_OTLP_ENDPOINT", general.endpoint())));
        let environment = variables.map(|(name, value)| (name.to_owned(), value)).collect();
        let server = Server::start_with(ServerOptions { environment, ..ServerOptions::default() });
        put(server.address("http"), "ignored", "seen", "01").await;
        wait_for_spans(&collector, 3 * count).await;
    }
    assert!(general.spans().is_empty());
}
