//! Liveness, readiness, metrics, the description of the API, the status of the ensemble.

use serde_json::json;

use super::*;
use crate::{Exposition, router_for_each_thread};

#[tokio::test]
async fn readiness_requires_quorum_and_liveness_does_not() {
    let ready = gateway(&znode_server());
    assert_eq!(get(&ready, "/livez").await.body, "ok\n");
    assert_eq!(get(&ready, "/readyz").await.body, "ready\n");
    let unready = gateway(&FakeServer::unready());
    assert_eq!(get(&unready, "/livez").await.status, StatusCode::OK);
    let response = get(&unready, "/readyz").await;
    assert_eq!(response.status_and_code(), (503, "UNAVAILABLE".to_owned()));
    assert!(!response.header("retry-after").is_empty());
}

#[tokio::test]
async fn cluster_status_is_returned() {
    let response = get(&gateway(&znode_server()), "/v1/cluster").await;
    assert_eq!(response.header("cache-control"), "no-store");
    let cluster = response.json();
    assert_eq!((&cluster["cluster_id"], &cluster["epoch"]), (&json!("0x5eed"), &json!(1)));
    assert_eq!((&cluster["leader_id"], &cluster["serving"]), (&json!(1), &json!(true)));
    let roles: Vec<&Value> = cluster["members"].as_array().unwrap().iter().map(|member| &member["role"]).collect();
    assert_eq!(roles, ["leading", "unreachable"]);
    assert_eq!((&cluster["state"]["znodes"], &cluster["uptime_ms"]), (&json!(7), &json!(1_500)));
    assert_eq!(cluster["state"]["digest"], "ab".repeat(16));
    assert_eq!(cluster["storage"]["snapshot_zxid"], Value::Null);
    assert_eq!(cluster["enforces_quotas"], true);
    assert_eq!(cluster["cut_links"], json!([{ "from_id": 1, "to_id": 3 }]));
    let unready = get(&gateway(&FakeServer::unready()), "/v1/cluster").await.json();
    assert_eq!((&unready["leader_id"], unready.get("enforces_quotas")), (&Value::Null, None));
}

#[tokio::test]
async fn only_faults_of_the_servers_count_as_failures() {
    use quorate_proto::v1::ErrorReason;
    for (reason, failures) in [(ErrorReason::QuotaExceeded, 0), (ErrorReason::DiskFull, 1)] {
        let gateway = gateway(&FakeServer::rejecting(reason));
        assert_eq!(get(&gateway, "/v1/znodes/a").await.status, 507);
        let text = String::from_utf8(get(&gateway, "/metrics").await.body.to_vec()).unwrap();
        assert!(text.contains(&format!("quorate_gateway_failures_total {failures}\n")), "{text}");
    }
}

#[tokio::test]
async fn exposition_replaces_gateway_metrics() {
    let gateway = gateway(&znode_server());
    get(&gateway, "/v1/znodes/a").await;
    let response = get(&gateway, "/metrics").await;
    assert!(response.header("content-type").starts_with("application/openmetrics-text"));
    let text = String::from_utf8(response.body.to_vec()).unwrap();
    assert!(text.contains("quorate_gateway_requests_total{resource=\"znodes\",status=\"2xx\"} 1\n"), "{text}");
    let exposition = Some(Exposition::new(async |_| Ok("all_1 1\n# EOF\n".to_owned())));
    let server = router(znode_server().builder(), Config { exposition, ..Config::default() });
    assert_eq!(get(&server, "/metrics").await.body, "all_1 1\n# EOF\n");
}

#[tokio::test]
async fn accept_selects_the_format_of_metrics() {
    let gateway = gateway(&znode_server());
    for (accept, open_metrics) in [
        ("*/*", true),
        ("application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.1", true),
        ("text/plain;version=0.0.4", false),
        ("text/plain;version=0.0.4;q=1,*/*;q=0.1", false),
    ] {
        let response = send(&gateway, request("GET", "/metrics").header("accept", accept), "").await;
        let (media_type, counter) = match open_metrics {
            true => ("application/openmetrics-text", "# TYPE quorate_gateway_events counter\n"),
            false => ("text/plain; version=0.0.4", "# TYPE quorate_gateway_events_total counter\n"),
        };
        assert!(response.header("content-type").starts_with(media_type), "{accept}");
        let text = String::from_utf8(response.body.to_vec()).unwrap();
        assert!(text.contains(counter) && text.ends_with("# EOF\n") == open_metrics, "{accept}: {text}");
    }
}

#[tokio::test]
async fn openapi_document_is_served() {
    let document = get(&gateway(&znode_server()), "/openapi.json").await.json();
    assert!(document["paths"]["/v1/znodes/{path}"]["put"].is_object());
}

#[tokio::test]
async fn additional_routes_pass_the_middleware() {
    let others = Router::new().route("/admin/ping", axum::routing::get(async || "pong"));
    let gateway = router_for_each_thread(znode_server().builder(), Config::default(), |_| others)();
    let response = get(&gateway, "/admin/ping").await;
    assert_eq!(response.body, "pong");
    assert!(!response.header("x-request-id").is_empty());
    let foreign = send(&gateway, request("GET", "/admin/ping").header("host", "evil.example"), "").await;
    assert_eq!(foreign.status_and_code(), (421, "HOST_REFUSED".to_owned()));
    assert_eq!(send(&gateway, request("POST", "/admin/ping"), "").await.status_and_code().0, 405);
}

#[tokio::test]
async fn root_leads_browsers_to_the_console_or_the_docs() {
    for (has_console, target, status) in [(true, "console/", 200), (false, "docs", 404)] {
        let gateway = router(znode_server().builder(), Config { has_console, ..Config::default() });
        let page = send(&gateway, request("GET", "/").header("accept", "text/html,*/*;q=0.8"), "").await;
        assert_eq!((page.status, page.header("location")), (StatusCode::FOUND, target));
        assert_eq!(get(&gateway, "/console/main.js").await.status, status);
    }
    let program = get(&gateway(&znode_server()), "/").await;
    assert_eq!(program.status_and_code(), (404, "NO_ROUTE".to_owned()));
    assert!(program.json()["detail"].as_str().unwrap().contains("/docs"));
}

#[tokio::test]
async fn console_has_a_policy_and_its_files_are_revalidated() {
    let gateway = gateway(&znode_server());
    let page = get(&gateway, "/console/").await;
    assert!(page.header("content-security-policy").starts_with("default-src 'none'; script-src 'self';"));
    let script = get(&gateway, "/console/main.js").await;
    assert_eq!(script.header("content-type"), "text/javascript; charset=utf-8");
    let again = request("GET", "/console/main.js").header("if-none-match", script.header("etag"));
    assert_eq!(send(&gateway, again, "").await.status, StatusCode::NOT_MODIFIED);
    for missing in ["/console/tsconfig.json", "/console/../Cargo.toml"] {
        assert_eq!(get(&gateway, missing).await.status_and_code(), (404, "NO_ROUTE".to_owned()));
    }
}

#[tokio::test]
async fn grpc_call_learns_the_right_port() {
    let config = Config { grpc_port: Some(7281), ..Config::default() };
    let gateway = router(znode_server().builder(), config);
    // Other requests with this `Host` are rejected. The client ends the body only after the response.
    let call = request("POST", "/quorate.v1.SessionService/Channel").header("host", "db.example");
    let body = Body::from_stream(futures_util::stream::pending::<Result<Bytes, std::io::Error>>());
    let response = send(&gateway, call.header("content-type", "application/grpc"), body).await;
    assert_eq!((response.status, response.header("grpc-status")), (StatusCode::OK, "12"));
    assert!(response.header("grpc-message").ends_with("7281"), "{response:?}");
}

#[tokio::test]
async fn docs_page_loads_no_resources() {
    let page = get(&gateway(&znode_server()), "/docs").await;
    assert_eq!((page.status, page.header("content-type")), (StatusCode::OK, "text/html; charset=utf-8"));
    assert!(page.header("content-security-policy").starts_with("default-src 'none'"));
    let text = String::from_utf8(page.body.to_vec()).unwrap();
    assert!(text.contains("<code>/v1/znodes/{path}</code>") && text.ends_with("</html>\n"), "{text}");
}
