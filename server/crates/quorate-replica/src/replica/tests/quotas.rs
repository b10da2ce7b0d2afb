//! Writes while quotas change, and without enforcement.

use super::*;

/// Creates a quota for the znode `top` and its descendants.
fn create_quota(top: &str, limits: &'static str) -> Update {
    let path = path(&std::format!("/zookeeper/quota{top}/zookeeper_limits"));
    let data = Some(Bytes::from_static(limits.as_bytes()));
    let acl = quorate_types::Acl::OPEN.entries();
    Update::Write(WriteOp::Create { path, data, acl, mode: CreateMode::Persistent, parents: true })
}

#[test]
fn writes_after_a_new_quota_wait_until_it_is_applied() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(2, Order::None);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, create_quota("/a", "countHardLimit=2"));
    server.send(1, 3, create("/a/b", CreateMode::Persistent));
    server.send(2, 4, create("/a/c", CreateMode::Persistent));
    server.send(1, 5, delete("/a/b"));
    server.sync(1);
    assert_eq!(server.take_replies(), [(1, None)]);
    assert_eq!(server.submitted.len(), 1, "the later writes are not decided yet");
    server.sync_all();
    let mut replies = server.take_replies();
    replies.sort_unstable_by_key(|(tag, _)| *tag);
    assert_eq!(replies, [(2, None), (3, None), (4, Some(Code::QuotaExceeded)), (5, None)]);
}

#[test]
fn write_that_times_out_behind_a_new_quota_names_it() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create_quota("/a", "countHardLimit=2"));
    let error = server.time_out(create("/a", CreateMode::Persistent));
    assert_eq!(error.code(), Code::Unavailable);
    assert!(error.detail().contains("waits for a change of a quota"), "{error}");
}

#[test]
fn exceeded_quota_is_allowed_without_enforcement() {
    let config = Config { enforce_quotas: false, ..config() };
    let mut server = Server::start(config, Vec::new(), Promise::default(), Zxid::ZERO);
    server.sync_all();
    server.open(1, Order::Fifo);
    server.send(1, 1, create_quota("/a", "countHardLimit=0"));
    server.send(1, 2, create("/a", CreateMode::Persistent));
    server.sync_all();
    assert_eq!(server.take_replies(), [(1, None), (2, None)]);
    assert!(server.replica.tree().quotas().map(|(_, quota)| quota.is_exceeded()).eq([true]));
}
