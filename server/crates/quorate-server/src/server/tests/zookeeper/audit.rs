//! Tests of the audit log.

use serde_json::Value;

use super::*;

#[tokio::test]
async fn audit_log_names_clients_but_no_passwords() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("audit.log");
    let server = TestServer::start_with(Settings { audit_log: Some(file.clone()), ..Settings::default() }).await;
    let mut alice = server.connect().await;
    let mut other = server.connect().await;
    let auth =
        |scheme: &'static str| Request::Auth { kind: 0, scheme: scheme.into(), credentials: Some(b"alice:secret") };
    assert_eq!(alice.call(auth("digest")).await, "Empty");
    assert_eq!(alice.call(create("/a", 0)).await, "Path(\"/a\")");
    // `auth` stands for the identities that the client has proven: here, its digest.
    let acl = Some(vec![Acl { perms: 31, scheme: "auth".into(), id: "".into() }]);
    assert_eq!(alice.call(Request::SetAcl { path: "/a".into(), acl, version: -1 }).await, "version 0 children 0");
    assert_eq!(other.call(get("/a", false)).await, "error -102");
    assert_eq!(other.call(auth("nonsense")).await, "error -115");
    server.stop().await;

    let text = std::fs::read_to_string(&file).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let field = |line: &Value, name: &str| line[name].as_str().unwrap_or_default().to_owned();
    let summaries: Vec<_> =
        lines.iter().map(|line| ["caller", "action", "path", "result"].map(|name| field(line, name))).collect();
    // The create has no line, because `audit_writes` is not set.
    let expected = [
        ["digest:alice:x", "set_acl", "/a", "OK"],
        ["ip:127.0.0.1", "get", "/a", "NO_AUTH"],
        ["", "authenticate", "", "AUTH_FAILED"],
    ];
    assert_eq!(summaries, expected);
    for line in &lines {
        assert_eq!(field(line, "api"), "zookeeper");
        assert!(field(line, "client").starts_with("127.0.0.1:"), "{line}");
    }
    let digest = quorate_tree::acl::digest_identity("alice:secret").id;
    assert!(!text.contains("secret") && !text.contains(digest.trim_start_matches("alice:")), "{text}");
}
