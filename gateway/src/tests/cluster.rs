//! Members of the ensemble, reconfiguration, leadership, backup and restore.

use quorate_proto::v1;
use serde_json::json;

use super::fake_server::CONFIG_VERSION;
use super::*;

const MEMBERS: &str = "/v1/cluster/members";

fn spec(server_id: u32, membership: v1::Membership, address: Option<v1::MemberAddress>) -> v1::MemberSpec {
    v1::MemberSpec { server_id, membership: membership.into(), address }
}

fn json_request(method: &str, uri: &str) -> http::request::Builder {
    request(method, uri).header("content-type", "application/json")
}

#[tokio::test]
async fn members_are_listed_with_details() {
    let response = get(&gateway(&znode_server()), MEMBERS).await;
    assert_eq!((response.header("etag"), response.header("cache-control")), ("\"0x100000003\"", "no-store"));
    let document = response.json();
    assert_eq!((&document["version"], &document["pending_version"]), (&json!("0x100000003"), &Value::Null));
    assert_eq!(
        (&document["quorum"], &document["leader_id"], &document["told_by_id"]),
        (&json!(2), &json!(1), &json!(1))
    );
    let leader = json!({
        "server_id": 1, "role": "leading", "membership": "participant", "zxid": "0x100000010", "behind": 0,
        "lag_ms": 0, "latency_ms": null, "synchronizing": false, "amnesiac": false, "addresses": null,
    });
    let unreachable = json!({
        "server_id": 4, "role": "unreachable", "membership": "observer", "zxid": null, "behind": null, "lag_ms": null,
        "latency_ms": null, "synchronizing": false, "amnesiac": false,
        "addresses": { "peer": "s4:7182", "grpc": "s4:7181", "http": null, "zookeeper": null },
    });
    assert_eq!(document["members"], json!([leader, unreachable]));
    assert_eq!(get(&gateway(&FakeServer::unready()), MEMBERS).await.json()["leader_id"], Value::Null);
}

#[tokio::test]
async fn member_changes_are_forwarded() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let body = r#"{"add":[{"server_id":4,"membership":"observer","addresses":{"peer":"s4:7182"}},{"server_id":2}],
        "remove":[3],"version":"0x100000003"}"#;
    let response = send(&gateway, json_request("POST", MEMBERS), body).await;
    assert_eq!((response.status.as_u16(), response.header("etag")), (200, "\"0x100000008\""));
    let addresses = json!({ "peer": "s4:7182", "grpc": "s4:7181", "http": null, "zookeeper": null });
    assert_eq!(
        response.json(),
        json!({ "version": "0x100000008", "members": [
            { "server_id": 1, "membership": "participant", "addresses": null },
            { "server_id": 4, "membership": "observer", "addresses": addresses },
        ]}),
    );
    let peer = v1::MemberAddress { peer: "s4:7182".to_owned(), ..Default::default() };
    let add = vec![spec(4, v1::Membership::Observer, Some(peer)), spec(2, v1::Membership::Participant, None)];
    let change = v1::reconfigure_request::Change::Steps(v1::MemberSteps { add, remove_ids: vec![3] });
    assert_eq!(
        fake.take_reconfigurations(),
        [v1::ReconfigureRequest { change: Some(change), version: Some(CONFIG_VERSION) }]
    );
}

#[tokio::test]
async fn members_are_replaced_under_if_match() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let body = r#"{"members":[{"server_id":1}]}"#;
    let whole = v1::MemberList { members: vec![spec(1, v1::Membership::Participant, None)] };
    let change = v1::reconfigure_request::Change::Members(whole);
    for (tag, status, version) in [
        ("\"0x100000003\"", 200, Some(CONFIG_VERSION)),
        ("*", 200, None),
        ("\"0x1\"", 412, Some(1)),
        ("\"0x100000003-gzip\"", 200, Some(CONFIG_VERSION)),
        ("\"0x100000003\", \"0x100000009\"", 200, Some(CONFIG_VERSION)),
    ] {
        let response = send(&gateway, json_request("PUT", MEMBERS).header("if-match", tag), body).await;
        assert_eq!(response.status.as_u16(), status, "{tag}");
        assert_eq!(
            fake.take_reconfigurations(),
            [v1::ReconfigureRequest { change: Some(change.clone()), version }],
            "{tag}"
        );
    }
}

#[tokio::test]
async fn invalid_member_change_is_not_forwarded() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (method, body, if_match) in [
        ("POST", "", None),
        ("POST", "null", None),
        ("POST", r#"{"added":[]}"#, None),
        ("POST", r#"{"add":[{"server_id":1,"membership":"leader"}]}"#, None),
        ("POST", r#"{"add":[{"server_id":1,"addresses":{}}]}"#, None),
        ("POST", r#"{"version":"3"}"#, None),
        ("POST", r#"{"version":"0x3"}"#, Some("\"0x4\"")),
        ("POST", "{}", Some("0x4")),
        ("PUT", "{}", None),
        ("PUT", r#"{"members":[{"server_id":-1}]}"#, None),
    ] {
        let request = json_request(method, MEMBERS);
        let request = if_match.map_or(json_request(method, MEMBERS), |tag| request.header("if-match", tag));
        assert_eq!(
            send(&gateway, request, body).await.status_and_code(),
            (400, "BAD_ARGUMENTS".to_owned()),
            "{method} {body}"
        );
    }
    let text = send(&gateway, request("PUT", MEMBERS).header("content-type", "text/plain"), r#"{"members":[]}"#).await;
    assert_eq!(text.status_and_code(), (415, "UNSUPPORTED_MEDIA_TYPE".to_owned()));
    assert_eq!(fake.take_reconfigurations(), []);
}

#[tokio::test]
async fn reconfiguration_without_quorum_is_maybe_applied() {
    let gateway = gateway(&FakeServer::unready());
    let response = send(&gateway, json_request("POST", MEMBERS), r#"{"remove":[3]}"#).await;
    assert_eq!(response.status_and_code(), (503, "UNAVAILABLE".to_owned()));
    assert_eq!(response.json()["maybe_applied"], true);
}

#[tokio::test]
async fn leadership_is_transferred() {
    let gateway = gateway(&znode_server());
    for (body, leader) in [("", 2), ("{}", 2), (r#"{"server_id":3}"#, 3)] {
        let response = send(&gateway, json_request("POST", "/v1/cluster/leader"), body).await;
        assert_eq!((response.status.as_u16(), response.json()), (200, json!({ "leader_id": leader })), "{body}");
    }
    let refused = send(&gateway, json_request("POST", "/v1/cluster/leader"), r#"{"server_id":9}"#).await;
    assert_eq!(refused.status_and_code(), (404, "NO_SERVER".to_owned()));
}

#[tokio::test]
async fn only_complete_snapshot_ends_without_error() {
    let uri = "/v1/cluster/snapshot";
    let response = get(&gateway(&znode_server()), uri).await;
    assert_eq!((response.status.as_u16(), &response.body[..]), (200, &b"snapshots"[..]));
    for (name, value) in [
        ("content-type", "application/octet-stream"),
        ("content-length", "9"),
        ("content-disposition", "attachment; filename=\"quorate-0x2a.snapshot\""),
        ("cache-control", "no-store"),
        ("quorate-zxid", "0x5eed:0x2a"),
    ] {
        assert_eq!(response.header(name), value, "{name}");
    }
    // Without a quorum, the fake server reports a full disk.
    assert_eq!(get(&gateway(&FakeServer::unready()), uri).await.status_and_code(), (507, "DISK_FULL".to_owned()));
    // The fake server truncates the snapshot if the request has a session.
    let truncated = request("GET", uri)
        .header("quorate-session", "0x1")
        .header("quorate-session-secret", "AAECAwQFBgcICQoLDA0ODw")
        .body(Body::empty());
    let response = gateway(&znode_server()).oneshot(truncated.unwrap()).await.unwrap();
    assert!(response.into_body().collect().await.is_err(), "the body ended without an error");
}

#[tokio::test]
async fn restore_requires_complete_body() {
    let uri = "/v1/cluster/snapshot";
    let gateway = gateway(&znode_server());
    let response = send(&gateway, request("PUT", uri), "snapshots").await;
    assert_eq!((response.status.as_u16(), response.header("quorate-zxid")), (200, "0x5eed:0x10000000a"));
    assert_eq!(response.json(), json!({ "zxid": "0x10000000a", "backup_zxid": "0x7" }));
    let refused = (400, "BAD_ARGUMENTS".to_owned());
    assert_eq!(send(&gateway, request("PUT", uri), "snap").await.status_and_code(), refused);
    // For the fake server, a backup that begins with `x` is from another ensemble.
    assert_eq!(send(&gateway, request("PUT", uri), "xnapshots").await.status_and_code(), refused);
    let forced = send(&gateway, request("PUT", &format!("{uri}?force_cluster=true")), "xnapshots").await;
    assert_eq!(forced.status.as_u16(), 200);
    let interrupted = futures_util::stream::iter([Ok("snap"), Err(std::io::Error::other("connection closed"))]);
    let response = send(&gateway, request("PUT", uri), Body::from_stream(interrupted)).await;
    assert_eq!(response.status_and_code(), refused);
    assert!(response.json()["detail"].as_str().unwrap().contains("ended early"));
    let condition = request("PUT", uri).header("if-none-match", "*");
    assert_eq!(send(&gateway, condition, "snapshots").await.status_and_code(), refused);
}

#[tokio::test]
async fn one_tenant_is_restored() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (query, from) in [("tenant=shop", ""), ("tenant=shop&from=/apps/shop", "/apps/shop")] {
        let uri = format!("/v1/cluster/snapshot?{query}");
        assert_eq!(send(&gateway, request("PUT", &uri), "snapshots").await.status.as_u16(), 200, "{query}");
        let head = v1::RestoreHead { tenant: "shop".to_owned(), from: from.to_owned(), ..Default::default() };
        assert_eq!(fake.take_restores(), [head], "{query}");
    }
    // An empty variable in a script must not replace the whole state.
    let empty = send(&gateway, request("PUT", "/v1/cluster/snapshot?tenant="), "snapshots").await;
    assert_eq!((empty.status_and_code(), fake.take_restores()), ((400, "BAD_ARGUMENTS".to_owned()), Vec::new()));
}

#[tokio::test]
async fn incomplete_restore_is_not_applied() {
    let gateway = gateway(&znode_server());
    // The fake server rejects a backup that begins with `l` as if the restore had timed out.
    let late = || futures_util::stream::iter([Ok::<_, std::io::Error>("late")]);
    let endless = futures_util::StreamExt::chain(late(), futures_util::stream::pending());
    for (body, maybe_applied) in [(Body::from_stream(endless), Value::Null), (Body::from_stream(late()), json!(true))] {
        let response = send(&gateway, request("PUT", "/v1/cluster/snapshot"), body).await;
        assert_eq!(response.status_and_code(), (504, "DEADLINE_EXCEEDED".to_owned()));
        assert_eq!(response.json()["maybe_applied"], maybe_applied);
    }
}

#[tokio::test(start_paused = true)]
async fn unread_snapshot_is_dropped_when_its_permit_is_needed() {
    let config = Config { flow: impatient_flow(), open_streams_max: 1, ..Config::default() };
    let gateway = router(znode_server().builder(), config);
    let uri = "/v1/cluster/snapshot";
    let response = gateway.clone().oneshot(request("GET", uri).body(Body::empty()).unwrap()).await.unwrap();
    assert_eq!(get(&gateway, uri).await.status_and_code(), (429, "THROTTLED".to_owned()));
    let released = async {
        while get(&gateway, uri).await.status != StatusCode::OK {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(10), released).await.expect("the permit is released");
    assert!(response.into_body().collect().await.is_err(), "the body ended without an error");
}

#[tokio::test]
async fn head_of_snapshot_is_not_allowed() {
    let response = send(&gateway(&znode_server()), request("HEAD", "/v1/cluster/snapshot"), "").await;
    assert_eq!((response.status.as_u16(), response.header("allow")), (405, "GET, PUT"));
}

#[tokio::test]
async fn whoami_returns_identity_of_gateway() {
    let response = get(&gateway(&znode_server()), "/v1/whoami").await;
    assert_eq!(response.header("cache-control"), "no-store");
    assert_eq!(response.json(), json!({ "identities": [{ "scheme": "x509", "id": "CN=gateway" }] }));
}
