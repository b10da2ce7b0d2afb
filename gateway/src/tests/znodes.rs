//! `/v1/znodes`, `/v1/children` and `/v1/stats`.

use serde_json::json;

use super::*;

const ENVELOPE: &str = "application/vnd.quorate+json";

fn stat_json() -> Value {
    json!({
        "czxid": "0x100000002", "mzxid": "0x100000007", "pzxid": "0x100000009",
        "ctime": "2026-11-21T09:08:35.120Z", "ctime_ms": 1_795_252_115_120_i64,
        "mtime": "2026-11-21T09:10:02.007Z", "mtime_ms": 1_795_252_202_007_i64,
        "version": 3, "cversion": 4, "aversion": 5,
        "ephemeral_owner": null, "data_length": 5, "num_children": 2,
    })
}

/// Returns the only operation since the last call.
fn take_only_operation(fake: &FakeServer) -> Operation {
    let mut sent = fake.take_operations();
    assert_eq!(sent.len(), 1, "{sent:?}");
    sent.remove(0)
}

#[tokio::test]
async fn read_returns_data_and_headers() {
    let fake = znode_server();
    let response = get(&gateway(&fake), "/v1/znodes/app/a%20b").await;
    assert_eq!((response.status.as_u16(), &response.body[..]), (200, &b"hello"[..]));
    for (name, value) in [
        ("content-type", "application/octet-stream"),
        ("etag", "\"0x100000007\""),
        ("quorate-zxid", "0x5eed:0x10000000a"),
        ("quorate-stat-czxid", "0x100000002"),
        ("quorate-stat-mzxid", "0x100000007"),
        ("quorate-stat-pzxid", "0x100000009"),
        ("quorate-stat-ctime-ms", "1795252115120"),
        ("quorate-stat-mtime-ms", "1795252202007"),
        ("quorate-stat-version", "3"),
        ("quorate-stat-cversion", "4"),
        ("quorate-stat-aversion", "5"),
        ("quorate-stat-ephemeral-owner", ""),
        ("quorate-stat-data-length", "5"),
        ("quorate-stat-num-children", "2"),
        ("x-content-type-options", "nosniff"),
        ("vary", "accept"),
        ("quorate-data-null", ""),
    ] {
        assert_eq!(response.header(name), value, "{name}");
    }
    assert!(!response.header("x-request-id").is_empty());
    let Operation::Get(sent) = take_only_operation(&fake) else { panic!("not a get") };
    assert_eq!(sent.path, "/app/a b");
}

#[tokio::test]
async fn each_read_is_linearizable_unless_its_caller_names_a_consistency_or_a_zxid() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let zxid = get(&gateway, "/v1/znodes/a").await.header("quorate-zxid").to_owned();
    take_only_operation(&fake);
    for (sent, expected) in [
        (request("GET", "/v1/znodes/a"), v1::Consistency::Linearizable),
        (request("GET", "/v1/znodes/a?consistency=session"), v1::Consistency::Session),
        (request("GET", "/v1/znodes/a").header("quorate-min-zxid", &zxid), v1::Consistency::Session),
    ] {
        send(&gateway, sent, "").await;
        let Operation::Get(sent) = take_only_operation(&fake) else { panic!("not a get") };
        assert_eq!(sent.options.unwrap().consistency(), expected);
    }
}

#[tokio::test]
async fn null_data_differs_from_empty_data() {
    let fake = FakeServer::with_replies(|_| {
        let stat = v1::Stat { ephemeral_owner: 0x1f, ..STAT };
        Reply::Get(v1::GetResponse { data: None, stat: Some(stat), header: None })
    });
    let gateway = gateway(&fake);
    let raw = get(&gateway, "/v1/znodes/").await;
    assert_eq!((raw.status.as_u16(), raw.body.len(), raw.header("quorate-data-null")), (200, 0, "true"));
    assert_eq!(raw.header("quorate-stat-ephemeral-owner"), "0x1f");
    let envelope = send(&gateway, request("GET", "/v1/znodes/").header("accept", ENVELOPE), "").await.json();
    assert_eq!((&envelope["data"], &envelope["path"]), (&Value::Null, &json!("/")));
    assert_eq!(envelope["stat"]["ephemeral_owner"], "0x1f");
}

#[tokio::test]
async fn envelope_has_data_and_stat() {
    let response = send(&gateway(&znode_server()), request("GET", "/v1/znodes/a").header("accept", ENVELOPE), "").await;
    assert_eq!(response.header("content-type"), ENVELOPE);
    assert_eq!(response.header("etag"), "\"0x100000007-0x100000009-5\"");
    assert_eq!(response.json(), json!({ "path": "/a", "data": "hello", "encoding": "utf8", "stat": stat_json() }));
}

#[tokio::test]
async fn reads_support_conditions() {
    let gateway = gateway(&znode_server());
    let check = async |method: &str, name: &str, value: &str, accept: &str, expected: u16| {
        let builder = request(method, "/v1/znodes/a").header(name, value).header("accept", accept);
        let response = send(&gateway, builder, "").await;
        assert_eq!(response.status.as_u16(), expected, "{method} {name}: {value} ({accept})");
        if expected == 304 {
            assert!(response.body.is_empty() && !response.header("etag").is_empty());
        }
    };
    for method in ["GET", "HEAD"] {
        check(method, "if-none-match", "\"0x100000007\"", "*/*", 304).await;
        check(method, "if-none-match", "\"0x100000007-0x100000009-5\"", ENVELOPE, 304).await;
        check(method, "if-none-match", "\"0x100000007\"", ENVELOPE, 200).await;
        check(method, "if-none-match", "\"0x100000006\"", "*/*", 200).await;
        check(method, "if-none-match", "*", "*/*", 304).await;
        check(method, "if-match", "\"0x100000007\"", "*/*", 200).await;
        check(method, "if-match", "\"0x100000006\"", "*/*", 412).await;
    }
    let stats = request("GET", "/v1/stats/a").header("if-none-match", "\"0x100000007-0x100000009-5\"");
    assert_eq!(send(&gateway, stats, "").await.status, StatusCode::NOT_MODIFIED);
}

#[tokio::test]
async fn head_checks_existence() {
    let fake = znode_server();
    let response = send(&gateway(&fake), request("HEAD", "/v1/znodes/a"), "").await;
    assert_eq!((response.status.as_u16(), response.body.len()), (200, 0));
    assert_eq!((response.header("content-length"), response.header("etag")), ("5", "\"0x100000007\""));
    assert!(matches!(take_only_operation(&fake), Operation::Exists(_)));
    // Here, some headers depend on the data. They are still those of a GET.
    for (accept, data) in [(ENVELOPE, "hello"), ("text/html", "{}"), ("*/*", "")] {
        let fake = FakeServer::with_replies(move |operation| {
            let stat = Some(v1::Stat { data_length: data.len() as u32, ..STAT });
            match operation {
                Operation::Get(_) => Reply::Get(v1::GetResponse { data: Some(data.into()), stat, header: None }),
                _ => Reply::Exists(v1::ExistsResponse { stat, header: None }),
            }
        });
        let gateway = gateway(&fake);
        let [get, head] =
            ["GET", "HEAD"].map(|method| send(&gateway, request(method, "/v1/znodes/a").header("accept", accept), ""));
        let get = get.await;
        let head = head.await;
        assert_eq!(head.header("content-length"), get.body.len().to_string(), "{accept}");
        let names = ["content-type", "etag", "vary", "quorate-data-null"];
        assert_eq!(names.map(|name| head.header(name)), names.map(|name| get.header(name)), "{accept}");
    }
    let missing = FakeServer::with_replies(|_| Reply::Exists(v1::ExistsResponse::default()));
    let response = send(&gateway(&missing), request("HEAD", "/v1/znodes/a"), "").await;
    assert_eq!((response.status.as_u16(), response.body.len()), (404, 0));
    assert!(response.header("content-length").parse::<usize>().unwrap() > 100, "{response:?}");
    assert_eq!(get(&gateway(&missing), "/v1/stats/a").await.status_and_code(), (404, "NO_NODE".to_owned()));
}

#[tokio::test]
async fn put_creates_or_updates() {
    let set = |created| {
        FakeServer::with_replies(move |_| {
            Reply::SetData(v1::SetDataResponse { stat: Some(STAT), created, header: None })
        })
    };
    let fake = set(false);
    let response = send(&gateway(&fake), request("PUT", "/v1/znodes/a/b"), "data").await;
    assert_eq!((response.status.as_u16(), response.header("location")), (200, ""));
    assert_eq!(response.json(), json!({ "path": "/a/b", "stat": stat_json() }));
    assert_eq!(response.header("etag"), "\"0x100000007\"");
    let Operation::SetData(sent) = take_only_operation(&fake) else { panic!("not a set") };
    assert_eq!((sent.path.as_str(), sent.data.as_deref()), ("/a/b", Some(&b"data"[..])));
    assert_eq!((sent.upsert, sent.precondition), (true, None));

    let response = send(&gateway(&set(true)), request("PUT", "/v1/znodes/a/ü%20b"), "").await;
    assert_eq!((response.status.as_u16(), response.header("location")), (201, "/v1/znodes/a/%C3%BC%20b"));
}

#[tokio::test]
async fn head_needs_no_permission_to_read_the_data() {
    let fake = FakeServer::with_replies(|operation| match operation {
        Operation::Exists(_) => Reply::Exists(v1::ExistsResponse { stat: Some(STAT), header: None }),
        _ => fake_server::rejection(v1::ErrorReason::NoAuth),
    });
    let response = send(&gateway(&fake), request("HEAD", "/v1/znodes/a").header("accept", ENVELOPE), "").await;
    assert_eq!((response.status, response.header("content-type")), (StatusCode::OK, ENVELOPE));
    // The size of the envelope is unknown.
    assert_eq!((response.header("content-length"), response.header("quorate-stat-version")), ("", "3"));
}

#[tokio::test]
async fn json_is_labelled_for_browsers_and_on_request() {
    let fake = FakeServer::with_replies(|_| {
        let data = Some(Bytes::from_static(br#"{"limit":5}"#));
        Reply::Get(v1::GetResponse { data, stat: Some(STAT), header: None })
    });
    let gateway = gateway(&fake);
    for (accept, content_type) in [
        ("*/*", "application/octet-stream"),
        ("application/json", "application/json"),
        ("text/html,application/xhtml+xml,*/*;q=0.8", "application/json"),
    ] {
        let response = send(&gateway, request("GET", "/v1/znodes/a").header("accept", accept), "").await;
        assert_eq!((response.header("content-type"), &response.body[..]), (content_type, &br#"{"limit":5}"#[..]));
    }
}

#[tokio::test]
async fn put_creates_missing_ancestors_on_request() {
    let fake = FakeServer::with_replies(|operation| match operation {
        Operation::Create(create) => {
            Reply::Create(v1::CreateResponse { path: create.path.clone(), stat: Some(STAT), header: None })
        }
        _ => fake_server::rejection(v1::ErrorReason::NoParent),
    });
    let gateway = gateway(&fake);
    let response = send(&gateway, request("PUT", "/v1/znodes/a/b?parents=true"), "x").await;
    assert_eq!((response.status.as_u16(), response.header("location")), (201, "/v1/znodes/a/b"));
    let sent = fake.take_operations();
    assert!(
        matches!(&sent[..], [Operation::SetData(_), Operation::Create(create)] if create.create_parents),
        "{sent:?}"
    );
    let absent = request("PUT", "/v1/znodes/a/b?parents=true").header("if-none-match", "*");
    assert_eq!(send(&gateway, absent, "x").await.status.as_u16(), 201);
    assert!(matches!(take_only_operation(&fake), Operation::Create(create) if create.create_parents));
    let response = send(&gateway, request("PUT", "/v1/znodes/a/b"), "x").await;
    assert_eq!(response.status_and_code(), (409, "NO_PARENT".to_owned()));
}

#[tokio::test]
async fn one_of_several_tags_in_if_match_is_forwarded() {
    use v1::set_data_request::Precondition;
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (tags, mzxid) in
        [(r#""0x100000007", "0x100000099""#, 0x1_0000_0007), (r#""0x100000003", "0x100000002""#, 0x1_0000_0003)]
    {
        let response = send(&gateway, request("PUT", "/v1/znodes/a").header("if-match", tags), "x").await;
        assert_eq!(response.status.as_u16(), 200, "{tags}");
        let sent = fake.take_operations();
        let [Operation::Exists(_), Operation::SetData(set)] = &sent[..] else { panic!("{sent:?}") };
        assert_eq!(set.precondition, Some(Precondition::Mzxid(mzxid)), "{tags}");
    }
}

#[tokio::test]
async fn write_conditions_are_forwarded() {
    use v1::set_data_request::Precondition;
    let fake = znode_server();
    let gateway = gateway(&fake);
    let check = async |uri: &str, name: &str, value: &str, expected: (bool, Option<Precondition>)| {
        let response = send(&gateway, request("PUT", uri).header(name, value), "x").await;
        assert_eq!(response.status.as_u16(), 200);
        let Operation::SetData(sent) = take_only_operation(&fake) else { panic!("not a set") };
        assert_eq!((sent.upsert, sent.precondition), expected, "{uri} {name}: {value}");
    };
    check("/v1/znodes/a", "x", "", (true, None)).await;
    check("/v1/znodes/a", "if-match", "\"0x100000007\"", (false, Some(Precondition::Mzxid(0x1_0000_0007)))).await;
    check("/v1/znodes/a", "if-match", "\"0x7-0x9-0\"", (false, Some(Precondition::Mzxid(7)))).await;
    check("/v1/znodes/a", "if-match", "*", (false, None)).await;
    check("/v1/znodes/a?version=3", "x", "", (false, Some(Precondition::Version(3)))).await;

    let response = send(&gateway, request("PUT", "/v1/znodes/a").header("if-none-match", "*"), "x").await;
    assert_eq!((response.status.as_u16(), response.header("location")), (201, "/v1/znodes/a"));
    assert!(matches!(take_only_operation(&fake), Operation::Create(_)));
    let never = send(&gateway, request("PUT", "/v1/znodes/a").header("if-match", "\"foreign\""), "x").await;
    assert_eq!(never.status_and_code(), (412, "BAD_VERSION".to_owned()));
    assert_eq!(fake.take_operations().len(), 0);
}

#[tokio::test]
async fn failed_condition_is_412() {
    use v1::ErrorReason::{BadVersion, NoNode, NodeExists};
    let check =
        async |method: &str, uri: &str, condition: (&str, &str), reason: v1::ErrorReason, expected: (u16, &str)| {
            let builder = request(method, uri).header(condition.0, condition.1);
            let (status, code) = send(&gateway(&FakeServer::rejecting(reason)), builder, "x").await.status_and_code();
            assert_eq!((status, code.as_str()), expected, "{method} {uri} {condition:?}");
        };
    let tag = ("if-match", "\"0x7\"");
    let none = ("x-none", "");
    check("PUT", "/v1/znodes/a", tag, BadVersion, (412, "BAD_VERSION")).await;
    check("PUT", "/v1/znodes/a", tag, NoNode, (412, "NO_NODE")).await;
    check("PUT", "/v1/znodes/a", ("if-match", "*"), NoNode, (412, "NO_NODE")).await;
    check("PUT", "/v1/znodes/a", ("if-none-match", "*"), NodeExists, (412, "NODE_EXISTS")).await;
    check("PUT", "/v1/znodes/a?version=1", none, BadVersion, (412, "BAD_VERSION")).await;
    check("PUT", "/v1/znodes/a?version=1", none, NoNode, (404, "NO_NODE")).await;
    check("POST", "/v1/znodes/a", none, NodeExists, (409, "NODE_EXISTS")).await;
    check("POST", "/v1/znodes/a", ("if-none-match", "*"), NodeExists, (412, "NODE_EXISTS")).await;
    check("DELETE", "/v1/znodes/a", tag, NoNode, (412, "NO_NODE")).await;
    check("DELETE", "/v1/znodes/a", none, NoNode, (404, "NO_NODE")).await;
}

#[tokio::test]
async fn envelope_data_is_decoded_before_write() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let written = async |content_type: &str, body: &'static str| {
        let response = send(&gateway, request("PUT", "/v1/znodes/a").header("content-type", content_type), body).await;
        assert_eq!(response.status.as_u16(), 200, "{body}: {response:?}");
        let Operation::SetData(sent) = take_only_operation(&fake) else { panic!("not a set") };
        sent.data
    };
    let data = |bytes: &'static [u8]| Some(Bytes::from_static(bytes));
    assert_eq!(written(ENVELOPE, r#"{"data":"hü"}"#).await, data("hü".as_bytes()));
    assert_eq!(written(ENVELOPE, r#"{"data":"AP8=","encoding":"base64"}"#).await, data(b"\x00\xff"));
    assert_eq!(written(ENVELOPE, r#"{"data":null}"#).await, None);
    assert_eq!(written(ENVELOPE, "\u{feff}{\"data\":[1]}").await, data(b"[1]"));
    assert_eq!(written("application/json", r#"{"data":null}"#).await, data(br#"{"data":null}"#));
    assert_eq!(written("application/json", "").await, data(b""));
}

#[tokio::test]
async fn write_response_follows_prefer() {
    let gateway = gateway(&znode_server());
    let put = async |prefer: &str, accept: &str| {
        let builder = request("PUT", "/v1/znodes/a").header("prefer", prefer).header("accept", accept);
        send(&gateway, builder, "sent").await
    };
    let minimal = put("return=minimal", "*/*").await;
    assert_eq!((minimal.status.as_u16(), minimal.body.len()), (204, 0));
    assert_eq!((minimal.header("preference-applied"), minimal.header("etag")), ("return=minimal", "\"0x100000007\""));
    let raw = put("return=representation", "*/*").await;
    assert_eq!((raw.status.as_u16(), &raw.body[..]), (200, &b"sent"[..]));
    assert_eq!(raw.header("content-type"), "application/octet-stream");
    let envelope = put("return=representation", ENVELOPE).await;
    assert_eq!((&envelope.json()["data"], envelope.header("content-type")), (&json!("sent"), ENVELOPE));
    let created = request("POST", "/v1/znodes/a").header("prefer", "return=minimal");
    let created = send(&gateway, created, "x").await;
    assert_eq!((created.status.as_u16(), created.body.len(), created.header("location")), (201, 0, "/v1/znodes/a"));
}

#[tokio::test]
async fn create_modes_are_forwarded() {
    use v1::CreateMode as Mode;
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (query, mode, ttl_ms, parents) in [
        ("", Mode::Persistent, 0, false),
        ("?mode=persistent&parents=true", Mode::Persistent, 0, true),
        ("?mode=sequential", Mode::PersistentSequential, 0, false),
        ("?mode=ephemeral", Mode::Ephemeral, 0, false),
        ("?mode=ephemeral-sequential", Mode::EphemeralSequential, 0, false),
        ("?mode=container", Mode::Container, 0, false),
        ("?mode=ttl&ttl_ms=5000", Mode::Ttl, 5_000, false),
        ("?ttl_ms=1&mode=ttl-sequential", Mode::TtlSequential, 1, false),
    ] {
        let response = send(&gateway, request("POST", &format!("/v1/znodes/q{query}")), "d").await;
        assert_eq!(response.status.as_u16(), 201, "{query}");
        let Operation::Create(sent) = take_only_operation(&fake) else { panic!("not a create") };
        assert_eq!((sent.mode(), sent.ttl_ms, sent.create_parents), (mode, ttl_ms, parents), "{query}");
    }
    for query in ["?mode=ttl", "?ttl_ms=5", "?mode=weird", "?mode=ttl&ttl_ms=-1", "?mode=ttl&ttl_ms=x", "?modus=ttl"] {
        let response = send(&gateway, request("POST", &format!("/v1/znodes/q{query}")), "d").await;
        assert_eq!(response.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()), "{query}");
    }
}

#[tokio::test]
async fn sequential_create_returns_new_name() {
    let fake = FakeServer::with_replies(|_| {
        Reply::Create(v1::CreateResponse { path: "/q/0000000007".to_owned(), stat: Some(STAT), header: None })
    });
    let gateway = gateway(&fake);
    let response = send(&gateway, request("POST", "/v1/znodes/q/?mode=sequential"), "").await;
    assert_eq!((response.status.as_u16(), response.header("location")), (201, "/v1/znodes/q/0000000007"));
    assert_eq!(response.json()["path"], "/q/0000000007");
    let Operation::Create(sent) = take_only_operation(&fake) else { panic!("not a create") };
    assert_eq!(sent.path, "/q/");
    let response = send(&gateway, request("POST", "/v1/znodes/q/"), "").await;
    assert_eq!(response.status_and_code(), (400, "INVALID_PATH".to_owned()));
}

#[tokio::test]
async fn delete_returns_count() {
    use v1::delete_request::Precondition;
    let fake = FakeServer::with_replies(|_| Reply::Delete(v1::DeleteResponse { deleted: 7, header: None }));
    let gateway = gateway(&fake);
    let check = async |query: &str, tag: &str, expected: (Option<Precondition>, bool, u32)| {
        let mut builder = request("DELETE", &format!("/v1/znodes/a{query}"));
        if !tag.is_empty() {
            builder = builder.header("if-match", tag);
        }
        let response = send(&gateway, builder, "").await;
        assert_eq!((response.status.as_u16(), response.header("quorate-deleted")), (204, "7"));
        assert_eq!(response.header("quorate-zxid"), "0x5eed:0x10000000a");
        let Operation::Delete(sent) = take_only_operation(&fake) else { panic!("not a delete") };
        assert_eq!((sent.precondition, sent.recursive, sent.recursive_max), expected, "{query} {tag}");
    };
    check("", "", (None, false, 0)).await;
    check("", "*", (None, false, 0)).await;
    check("", "\"0x7\"", (Some(Precondition::Mzxid(7)), false, 0)).await;
    check("?version=2", "", (Some(Precondition::Version(2)), false, 0)).await;
    check("?recursive=true", "", (None, true, 0)).await;
    check("?recursive=true&max=50", "", (None, true, 50)).await;
    for query in
        ["?max=5", "?recursive=true&max=0", "?recursive=yes", "?recusive=true", "?recursive=true&recursive=true"]
    {
        let response = send(&gateway, request("DELETE", &format!("/v1/znodes/a{query}")), "").await;
        assert_eq!(response.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()), "{query}");
    }
}

#[tokio::test]
async fn children_are_paged() {
    let fake = FakeServer::with_replies(|operation| {
        let Operation::ListChildren(sent) = operation else { panic!("{operation:?}") };
        let names = ["a", "b", "c"].into_iter().filter(|name| *name > sent.after.as_str());
        let children: Vec<_> = names
            .map(|name| v1::Child {
                name: name.to_owned(),
                // The caller may not read `b`.
                stat: (sent.with_stat || (sent.with_data && name != "b")).then_some(STAT),
                data: (sent.with_data && name == "a").then(|| Bytes::from_static(b"\xff")),
            })
            .collect();
        let more = children.len() > 2;
        let children = children.into_iter().take(2).collect();
        Reply::ListChildren(v1::ListChildrenResponse { children, stat: Some(STAT), more, header: None })
    });
    let gateway = gateway(&fake);
    let first = get(&gateway, "/v1/children/q?limit=2").await.json();
    assert_eq!(first["children"], json!([{ "name": "a" }, { "name": "b" }]));
    assert_eq!((&first["path"], &first["zxid"], &first["stat"]), (&json!("/q"), &json!("0x10000000a"), &stat_json()));
    let token = first["next_page_token"].as_str().unwrap();
    let Operation::ListChildren(sent) = take_only_operation(&fake) else { panic!("not a listing") };
    assert_eq!((sent.limit, sent.after.as_str(), sent.with_stat, sent.with_data), (2, "", false, false));

    let second = get(&gateway, &format!("/v1/children/q?page_token={token}")).await.json();
    assert_eq!((&second["children"], &second["next_page_token"]), (&json!([{ "name": "c" }]), &Value::Null));
    let other = get(&gateway, &format!("/v1/children/other?page_token={token}")).await;
    assert_eq!(other.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()));

    let with_data = get(&gateway, "/v1/children/?with=data").await.json();
    let a = json!({ "name": "a", "stat": stat_json(), "data": "/w==", "encoding": "base64" });
    assert_eq!(with_data["children"], json!([a, { "name": "b" }]));
    let both = get(&gateway, "/v1/children/?with=stat,data&consistency=local").await.json();
    assert_eq!(both["children"][1]["data"], Value::Null);
    for query in
        ["limit=0", "limit=10001", "limit=x", "with=acl", "with=", "page_token=AAAA", "after=a", "limit=1&limit=2"]
    {
        let response = get(&gateway, &format!("/v1/children/q?{query}")).await;
        assert_eq!(response.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()), "{query}");
    }
}

#[tokio::test]
async fn stat_has_own_resource() {
    let response = get(&gateway(&znode_server()), "/v1/stats/a").await;
    assert_eq!(response.json(), json!({ "path": "/a", "zxid": "0x10000000a", "stat": stat_json() }));
    assert_eq!(response.header("etag"), "\"0x100000007-0x100000009-5\"");
}

#[tokio::test]
async fn request_options_are_forwarded() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let session = [("quorate-session", "0x1f"), ("quorate-session-secret", "AAECAwQFBgcICQoLDA0ODw")];
    let span = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    let mut read = request("GET", "/v1/znodes/a?consistency=linearizable")
        .header("quorate-min-zxid", "0x5eed:0x100000003")
        .header("traceparent", span);
    let mut write = request("PUT", "/v1/znodes/a").header("idempotency-key", "7");
    for (name, value) in session {
        read = read.header(name, value);
        write = write.header(name, value);
    }
    send(&gateway, read, "").await;
    let Operation::Get(sent) = take_only_operation(&fake) else { panic!("not a get") };
    let options = sent.options.unwrap();
    assert_eq!(options.consistency(), v1::Consistency::Linearizable);
    assert_eq!(options.min_zxid, Some(v1::ZxidBound { cluster_id: 0x5eed, zxid: 0x1_0000_0003 }));
    assert_eq!(options.traceparent, span);
    let credential = options.session.unwrap();
    assert_eq!((credential.session_id, credential.secret.to_vec()), (0x1f, (0..16).collect::<Vec<u8>>()));

    send(&gateway, write, "").await;
    let Operation::SetData(sent) = take_only_operation(&fake) else { panic!("not a set") };
    let id = sent.options.unwrap().request_id.unwrap();
    assert_eq!((id.client_id.len(), id.sequence, id.acknowledged_through), (0, 7, 0));
    for builder in [request("POST", "/v1/znodes/a"), request("DELETE", "/v1/znodes/a")] {
        send(&gateway, builder.header("idempotency-key", "0b6f1d5e-8a2e-4c39"), "").await;
        let options = match take_only_operation(&fake) {
            Operation::Create(sent) => sent.options,
            Operation::Delete(sent) => sent.options,
            other => panic!("{other:?}"),
        };
        let id = options.unwrap().request_id.unwrap();
        assert_eq!((id.client_id.len(), id.sequence), (16, 1));
    }
}
