//! An ensemble is started again with an empty data directory. Zxids start again, too, but entity tags and event ids of
//! the old data must not match the new data.

use http::{Method, StatusCode};
use quorate_tests::harness::{Gateway, RestClient, Server, ServerOptions, free_address, wait};

async fn put(rest: &RestClient, data: &'static str, headers: &[(&str, &str)]) -> StatusCode {
    rest.send(Method::PUT, "/v1/znodes/a", headers, data).await.unwrap().status
}

/// Waits until entity tags end with the id of a timeline, which distinguishes equal zxids of the old and the new data.
async fn wait_for_timeline(rest: &RestClient) {
    let has_timeline = async || {
        let root = rest.get("/v1/stats/").await.unwrap();
        root.header("etag").trim_matches('"').rsplit('-').next().is_some_and(|id| id.len() == 16)
    };
    wait::until("the id of a timeline", has_timeline).await;
}

/// The entity tags and ids that a client has stored.
struct StoredTags {
    tag: String,
    acl_tag: String,
    mzxid: String,
    event_id: String,
}

impl StoredTags {
    async fn of(rest: &RestClient) -> StoredTags {
        let znode = rest.get("/v1/znodes/a").await.unwrap();
        let acl = rest.get("/v1/acls/a").await.unwrap();
        let mut events = rest.events("/v1/watch?path=/a&initial=true", None).await.unwrap();
        let event_id = loop {
            let event = events.next().await.unwrap().unwrap();
            if event.event == "bookmark" {
                break event.id;
            }
        };
        let [tag, mzxid] = ["etag", "quorate-stat-mzxid"].map(|name| znode.header(name).to_owned());
        StoredTags { tag, acl_tag: acl.header("etag").to_owned(), mzxid, event_id }
    }
}

async fn get_if_none_match(rest: &RestClient, target: &str, tag: &str) -> StatusCode {
    rest.send(Method::GET, target, &[("if-none-match", tag)], "").await.unwrap().status
}

/// Resumes an event stream. Returns the type of the first event.
async fn resume(rest: &RestClient, id: &str) -> String {
    let mut events = rest.events("/v1/watch?path=/a", Some(id)).await.unwrap();
    events.next().await.unwrap().unwrap().event
}

#[tokio::test]
async fn tags_of_replaced_data_do_not_match() {
    check_tags(&[]).await;
}

#[tokio::test]
async fn tags_of_replaced_data_do_not_match_with_the_same_cluster_name() {
    // The cluster id of an ensemble depends only on its name; that of a standalone server is random.
    let member = format!("1={}", free_address());
    check_tags(&["--server-id", "1", "--member", &member, "--initialize"]).await;
}

async fn check_tags(arguments: &[&str]) {
    let arguments = arguments.iter().map(ToString::to_string).collect();
    let mut server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    wait_for_timeline(&server.rest()).await;
    put(&server.rest(), "old", &[]).await;
    let old = StoredTags::of(&server.rest()).await;
    assert_eq!(get_if_none_match(&gateway.rest(), "/v1/znodes/a", &old.tag).await, StatusCode::NOT_MODIFIED);
    assert_eq!(get_if_none_match(&gateway.rest(), "/v1/acls/a", &old.acl_tag).await, StatusCode::NOT_MODIFIED);
    assert_eq!(resume(&gateway.rest(), &old.event_id).await, "bookmark");

    server.kill();
    server.wipe();
    server.restart();
    wait_for_timeline(&server.rest()).await;
    put(&server.rest(), "new", &[]).await;
    let new = StoredTags::of(&server.rest()).await;
    assert_eq!(new.mzxid, old.mzxid, "the old and the new zxid differ, so the test checks nothing");
    // The gateway in the server has been restarted. The separate gateway has seen the old data.
    // For some seconds, it assumes that the new ensemble lags behind.
    wait::until("the new data", async || gateway.rest().get("/v1/znodes/a").await.unwrap().status.is_success()).await;
    for rest in [server.rest(), gateway.rest()] {
        assert_eq!(get_if_none_match(&rest, "/v1/znodes/a", &old.tag).await, StatusCode::OK);
        assert_eq!(get_if_none_match(&rest, "/v1/znodes/a", &new.tag).await, StatusCode::NOT_MODIFIED);
        assert_eq!(
            get_if_none_match(&rest, "/v1/znodes/a", &format!("\"{}\"", old.mzxid)).await,
            StatusCode::OK,
            "a tag without the timeline matches"
        );
        assert_eq!(get_if_none_match(&rest, "/v1/acls/a", &old.acl_tag).await, StatusCode::OK);
        assert_eq!(put(&rest, "blind", &[("if-match", &old.tag)]).await, StatusCode::PRECONDITION_FAILED);
        assert_eq!(resume(&rest, &old.event_id).await, "reset");
        assert_eq!(resume(&rest, &new.event_id).await, "bookmark");
        assert_eq!(resume(&rest, &new.mzxid).await, "reset", "an id without the timeline matches");
        let from = async |id: &str| rest.get(&format!("/v1/watch?path=/a&wait=1ms&from={id}")).await.unwrap();
        assert_eq!(from(&old.event_id).await.reason(), "COMPACTED");
        assert_eq!(from(&new.event_id).await.status, StatusCode::OK);
        assert_eq!(from(&new.mzxid).await.status, StatusCode::OK, "a zxid is not accepted as a position");
    }
    // `If-Match` accepts an entity tag that a client has built from the mzxid in a stat.
    let built = format!("\"{}\"", new.mzxid);
    assert_eq!(put(&server.rest(), "seen", &[("if-match", &built)]).await, StatusCode::OK);
    assert_eq!(put(&gateway.rest(), "late", &[("if-match", &new.tag)]).await, StatusCode::PRECONDITION_FAILED);
}
