//! Large requests: how many are answered in one turn, and that all are answered in the end.

use std::format;
use std::string::String;

use quorate_types::limits::{CHILDREN_PAGE_MAX, MULTI_OPS_MAX};

use super::*;

/// Znodes below `/large`: two full pages of children.
const LARGE: usize = 2 * CHILDREN_PAGE_MAX as usize;

/// Returns a server with outboxes 1 and 2, and with the znode `/large`, which has [`LARGE`] children.
fn server_with_large_directory() -> Server {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(2, Order::Fifo);
    server.send(1, 0, create("/large", CreateMode::Persistent));
    let paths: Vec<String> = (0..LARGE).map(|i| format!("/large/{i:05}")).collect();
    for chunk in paths.chunks(MULTI_OPS_MAX) {
        let writes = chunk.iter().map(|at| match create(at, CreateMode::Persistent) {
            Update::Write(write) => write,
            other => panic!("{other:?}"),
        });
        server.send(1, 0, Update::Multi(writes.collect()));
        server.sync_all();
    }
    assert!(server.take_replies().into_iter().all(|reply| reply == (0, None)));
    server
}

impl Server {
    /// Sends a request without ending the turn.
    pub(super) fn send_in_turn(&mut self, outbox: u64, tag: u64, op: impl Into<Op>) {
        let input = ClientInput::Request { outbox: OutboxId(outbox), tag: Tag(tag), request: request(op) };
        self.replica.step(Input::Client(input), self.now);
    }
}

fn list(at: &str) -> ReadOp {
    ReadOp::Children { path: path(at), after: String::new(), limit: 0, with_stat: false, with_data: false }
}

fn count(at: &str) -> LocalOp {
    LocalOp::Read { op: ReadOp::CountDescendants { path: path(at) }, watch: false }
}

#[test]
fn multi_read_stops_at_the_budget_of_one_turn() {
    let mut server = server_with_large_directory();
    server.send(1, 1, LocalOp::MultiRead([list("/large"), ReadOp::Get { path: path("/large") }].to_vec().into()));
    let responses = |server: &mut Server| match server.take_deliveries().pop() {
        Some(Delivery::Reply { response: Ok(Reply::MultiRead(responses)), .. }) => responses,
        other => panic!("{other:?}"),
    };
    assert!(responses(&mut server).iter().all(Result::is_ok), "another read fits besides a page");
    for op in [list("/large"), ReadOp::CountDescendants { path: path("/large") }] {
        let ops: Vec<_> = core::iter::repeat_n(op, MULTI_OPS_MAX).collect();
        server.send(1, 2, LocalOp::MultiRead(ops.into()));
        let responses = responses(&mut server);
        assert_eq!(responses.len(), MULTI_OPS_MAX);
        let answered = responses.iter().take_while(|response| response.is_ok()).count();
        // A child is charged with at least 160 bytes.
        let page_bytes = CHILDREN_PAGE_MAX as usize * 160;
        assert!(
            answered <= limits::WORK_BUDGET_BYTES.div_ceil(page_bytes),
            "{answered} answers exceed the budget of one turn"
        );
        let is_full = |response: &Response| response.as_ref().err().map(Error::code) == Some(Code::TooLarge);
        assert!(responses[answered..].iter().all(is_full));
    }
}

#[test]
fn flush_is_due_once_the_budget_is_spent() {
    let mut server = server_with_large_directory();
    let mut check = |op: LocalOp, answers_max: usize| {
        let answered = (1..).find(|_| {
            server.send_in_turn(1, 1, op.clone());
            server.replica.workload().is_flush_due()
        });
        assert!(answered.unwrap() <= answers_max, "{op:?} {answered:?} times in one turn");
        server.flush();
        assert!(!server.replica.workload().is_flush_due());
    };
    check(LocalOp::Read { op: list("/large"), watch: false }, 3);
    check(LocalOp::Read { op: ReadOp::ChildNames { path: path("/large") }, watch: false }, 4);
    check(count("/"), 20_000);
    check(get("/large"), 20_000);
    let reads: Vec<_> = core::iter::repeat_n(ReadOp::Exists { path: path("/none") }, MULTI_OPS_MAX).collect();
    check(LocalOp::MultiRead(reads.into()), 10);
    let [data, exists, children, persistent, recursive] = [(); 5].map(|()| std::vec![path("/large"); 200]);
    let since = Zxid::ZERO;
    let watches = quorate_types::PreviousWatches { since, data, exists, children, persistent, recursive };
    check(LocalOp::Watch(WatchOp::Restore(watches.into())), 5);
}

#[test]
fn waiting_reads_are_answered_over_several_turns() {
    let mut server = server_with_large_directory();
    let last = 20;
    server.send(1, 1, create("/a", CreateMode::Persistent));
    (2..last).for_each(|tag| server.send(1, tag, LocalOp::Read { op: list("/large"), watch: false }));
    server.send(1, last, get("/a"));
    assert_eq!(server.take_replies(), []);
    server.sync_all();
    let mut answered = Vec::new();
    let mut turns = 0;
    loop {
        let (others, replies): (Vec<_>, Vec<_>) = server.take_replies().into_iter().partition(|(tag, _)| *tag == 100);
        assert!((1..=8).contains(&replies.len()), "{replies:?} in turn {turns}");
        assert_eq!(others.len(), usize::from(turns > 0), "requests of other clients are answered in between");
        answered.extend(replies);
        turns += 1;
        if !server.replica.workload().has_work() {
            break;
        }
        server.send(2, 100, get("/a"));
    }
    assert_eq!(answered, (1..=last).map(|tag| (tag, None)).collect::<Vec<_>>());
    assert!(turns > 2, "{turns} turns for {last} large pages");
}

#[test]
fn large_count_is_exact_at_one_zxid_and_delays_no_other_client() {
    let mut server = server_with_large_directory();
    (3..=4).for_each(|outbox| server.open(outbox, Order::Fifo));
    for outbox in 1..=3 {
        server.send_in_turn(outbox, 10 * outbox, count("/large"));
        server.send_in_turn(outbox, 10 * outbox + 1, count("/"));
    }
    let began = server.replica.tree().applied();
    server.send_in_turn(4, 40, delete("/large/00000"));
    server.step(Input::Client(ClientInput::Closed { outbox: OutboxId(3) }));
    server.sync_all();
    assert_eq!(server.take_replies(), [(40, None)], "the other clients' replies wait for their own counts");
    assert!(server.replica.workload().has_work());
    let mut counts = Vec::new();
    while server.replica.workload().has_work() {
        assert!(server.replica.tree().view_count() <= 1);
        server.flush();
        for delivery in server.take_deliveries() {
            match delivery {
                Delivery::Reply { tag, zxid, response: Ok(Reply::Count(found)) } => counts.push((tag.0, zxid, found)),
                other => panic!("{other:?}"),
            }
        }
    }
    // Besides the children of `/large`, the root has this znode and three reserved ones as descendants.
    let large = LARGE as u64;
    let all = LARGE as u64 + 4;
    let ended = server.replica.tree().applied();
    assert_eq!(counts, [(10, began, large), (11, ended, all - 1), (20, ended, large - 1), (21, ended, all - 1)]);
    assert_eq!(server.replica.tree().view_count(), 0);
}

#[test]
fn large_count_stops_at_its_deadline() {
    let mut server = server_with_large_directory();
    let deadline_ms = server.now.monotonic_ms + 10;
    for tag in 1..=2 {
        server.request(tag, tag, Request { deadline_ms, ..request(count("/large")) });
    }
    assert_eq!(server.take_replies(), []);
    server.now.monotonic_ms += 10;
    while server.replica.workload().has_work() {
        server.flush();
    }
    assert_eq!(server.take_replies(), [(1, Some(Code::DeadlineExceeded)), (2, Some(Code::DeadlineExceeded))]);
    assert_eq!(server.replica.tree().view_count(), 0);
}

#[test]
fn count_restarts_when_the_state_is_replaced() {
    let mut server = server_with_large_directory();
    server.open(3, Order::None);
    server.take_replies();
    let send = ClientInput::Request { outbox: OutboxId(3), tag: Tag(7), request: request(count("/large")) };
    server.replica.step(Input::Client(send), server.now);
    server.replica.run(server.now, |replica| replica.counts.work(&mut replica.cx));
    assert_eq!(server.take_replies(), [], "the count takes more than two slices");
    let position = server.replica.cx.agreement.zab.history().snapshot_base().position;
    server.begin_installation(position);
    assert_eq!(server.take_replies(), [], "nothing is counted in the stand-in");
    server.finish_installation(position);
    let counted = |delivery| match delivery {
        Delivery::Reply { tag: Tag(7), response, .. } => Some(response),
        _ => None,
    };
    let counted: Vec<_> = server.take_deliveries().into_iter().filter_map(counted).collect();
    let codes = counted.iter().map(|response| response.as_ref().err().map(Error::code)).collect::<Vec<_>>();
    assert_eq!(codes, [Some(Code::NoNode)], "in the new state there is nothing to count");
}

#[test]
fn read_does_not_show_a_later_write_of_its_client_although_another_client_has_spent_the_budget() {
    let mut server = server_with_large_directory();
    server.send_in_turn(2, 20, create("/b", CreateMode::Persistent));
    (21..40).for_each(|tag| server.send_in_turn(2, tag, LocalOp::Read { op: list("/large"), watch: false }));
    server.send_in_turn(1, 1, create("/a", CreateMode::Persistent));
    (2..=3).for_each(|tag| server.send_in_turn(1, tag, get("/a")));
    server.send(1, 4, delete("/a"));
    server.sync_all();
    let mut replies = server.take_replies();
    assert!(replies.iter().all(|(tag, _)| *tag != 39), "the other client's reads still wait");
    while server.replica.workload().has_work() {
        server.flush();
        replies.extend(server.take_replies());
    }
    replies.retain(|(tag, _)| *tag < 20);
    assert_eq!(replies, [(1, None), (2, None), (3, None), (4, None)]);
}

#[test]
fn write_behind_many_large_reads_does_not_get_them_answered_in_one_turn() {
    let mut server = server_with_large_directory();
    server.send_in_turn(1, 1, create("/a", CreateMode::Persistent));
    (2..40).for_each(|tag| server.send_in_turn(1, tag, LocalOp::Read { op: list("/large"), watch: false }));
    server.send(1, 40, delete("/a"));
    server.sync_all();
    let replies = server.take_replies();
    assert!(replies.len() <= 12 && server.replica.tree().stat("/a").is_some(), "{replies:?}");
    while server.replica.workload().has_work() {
        server.flush();
    }
    server.sync_all();
    assert_eq!(server.take_replies().last(), Some(&(40, None)));
}
