//! Each client library runs the conformance vectors for unary calls: directly, and through proxies.

use quorate_simulation::report;
use quorate_tests::conformance::ClientProgram;
use quorate_tests::harness::{Proxy, Server};

/// Kinds of [`Proxy`], and whether they pass a Channel on.
const PROXY_KINDS: [(&str, bool); 4] =
    [("nginx-unary", false), ("nginx", true), ("envoy", true), ("envoy-buffering", false)];

#[tokio::test]
async fn python_client_passes_all_vectors() {
    check("python", &[]).await;
}

#[tokio::test]
async fn asyncio_client_passes_all_vectors() {
    check("python", &["--asyncio"]).await;
}

#[tokio::test]
async fn go_client_passes_all_vectors() {
    check("go", &[]).await;
}

#[tokio::test]
async fn typescript_client_passes_all_vectors() {
    check("typescript", &[]).await;
}

#[tokio::test]
async fn java_client_passes_all_vectors() {
    check("java", &[]).await;
}

/// Runs all cases for unary calls through the program in `clients/NAME`.
async fn check(name: &str, options: &[&str]) {
    let title = [&[name][..], options].concat().join(" ");
    ClientProgram::run_cases(name, options, Server::start().address("grpc"), &format!("`{title}`")).await;
    // With the first kind, the vectors have run both on a Channel and as unary calls.
    for (kind, passes_channels) in PROXY_KINDS.into_iter().take(report::scale()) {
        let server = Server::start();
        let proxy = Proxy::start(kind, &[server.address("grpc")]);
        let step_count =
            ClientProgram::run_cases(name, options, proxy.address(), &format!("`{title}` and {kind}")).await;
        let unary_count = server.rest().metric("quorate_call_duration_seconds_count").await;
        report::note(&format!("conformance: {unary_count} unary calls by `{title}` through {kind}"));
        // Some calls are always unary, and others are while the first probe is late.
        assert_eq!(unary_count < step_count as u64 / 2, passes_channels, "{kind}: {unary_count} unary calls");
    }
}
