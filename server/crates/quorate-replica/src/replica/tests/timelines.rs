//! Requests with zxids from another timeline, after the data was replaced.

use quorate_types::{LocalOp, Resume, Timeline, TimelineClaim, TimelineId, Update};

use super::*;

const OLD: TimelineId = TimelineId(5);
const CURRENT: TimelineId = TimelineId(7);

/// A server whose timeline has an id, with a znode and outbox 1.
fn server() -> Server {
    let mut server = Server::new();
    server.set_timeline_id(CURRENT);
    server.open(1, Order::None);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.sync_all();
    assert_eq!(server.take_replies(), [(1, None)]);
    server
}

fn watch_after(zxid: Zxid) -> LocalOp {
    LocalOp::Watch(WatchOp::Create(StreamWatch {
        id: WatchId(1),
        path: path("/a"),
        scope: WatchScope::Node,
        start: Some(Resume { zxid, index: u32::MAX }),
        send_initial: false,
        with_data: false,
        with_previous_data: false,
        exclude: Default::default(),
        progress_ms: 0,
        access: None,
    }))
}

#[test]
fn timeline_gets_its_id_only_once() {
    let mut server = Server::new();
    assert!(server.replica.lacks_timeline_id());
    server.replica.step(Input::NameTimeline(CURRENT), server.now);
    assert!(!server.replica.lacks_timeline_id(), "an id is proposed");
    server.replica.step(Input::NameTimeline(OLD), server.now);
    server.flush();
    server.sync_all();
    assert!(!server.replica.lacks_timeline_id());
    // This ensemble has issued no zxids without a timeline id, so none are valid.
    let expected = Some(Timeline { id: CURRENT, last_zxid_without_id: Zxid::ZERO });
    assert_eq!(server.replica.tree().timeline(), expected);
}

#[test]
fn watch_does_not_resume_on_another_timeline() {
    let mut server = server();
    let applied = server.replica.tree().applied();
    for (index, (timeline, zxid, expected)) in [
        (TimelineClaim::Id(CURRENT), applied, None),
        (TimelineClaim::AssumedCurrent, applied, None),
        (TimelineClaim::Id(OLD), applied, Some(Code::ZxidUnknown)),
        // The watch does not wait for a later zxid of another timeline either.
        (TimelineClaim::Id(OLD), Zxid(applied.0 << 8), Some(Code::ZxidUnknown)),
        (TimelineClaim::WithoutId, applied, Some(Code::ZxidUnknown)),
    ]
    .into_iter()
    .enumerate()
    {
        let outbox = 10 + index as u64;
        server.open(outbox, Order::None);
        server.request(outbox, 1, Request { timeline, ..request(watch_after(zxid)) });
        let rejection = server.take_replies().into_iter().find_map(|(_, code)| code);
        assert_eq!(rejection, expected, "{timeline:?} {zxid}");
    }
}

#[test]
fn linearizable_read_is_answered_without_a_timeline_id() {
    let mut server = server();
    // The leader makes the read wait for a zxid, the read index. The timeline that the client states does not apply to
    // that zxid, so the read must not be rejected. A standalone leader would answer without a read index.
    server.replica.cx.agreement.is_standalone = false;
    let timeline = TimelineClaim::WithoutId;
    let consistency = Consistency::Linearizable;
    server.request(1, 2, Request { timeline, consistency, ..request(get("/a")) });
    assert_eq!(server.take_replies(), [(2, None)]);
}

#[test]
fn write_with_an_mzxid_of_another_timeline_is_rejected() {
    let mut server = server();
    let mzxid = server.replica.tree().applied();
    let set = WriteOp::SetData { path: path("/a"), data: None, precondition: Precondition::Mzxid(mzxid), create: None };
    server.request(1, 2, Request { timeline: TimelineClaim::Id(OLD), ..request(set.clone()) });
    server.request(1, 3, Request { timeline: TimelineClaim::WithoutId, ..request(set.clone()) });
    let multi = Update::Multi([set.clone()].into());
    server.request(1, 4, Request { timeline: TimelineClaim::WithoutId, ..request(multi) });
    server.request(1, 5, Request { timeline: TimelineClaim::Id(CURRENT), ..request(set) });
    server.sync_all();
    let rejected = |tag: u64| (tag, Some(Code::ZxidUnknown));
    assert_eq!(server.take_replies(), [rejected(2), rejected(3), rejected(4), (5, None)]);
}
