//! Tests of the order of replies.

use std::sync::Arc;
use std::vec::Vec;

use quorate_types::{Caller, Consistency, Reply, TenantName, Update};

use super::*;

const OUTBOX: OutboxId = OutboxId(7);

fn pipeline(order: Order) -> Pipeline {
    let mut pipeline = Pipeline::new(0);
    pipeline.open(OUTBOX, order);
    pipeline
}

/// Completes a request, and returns the tags of the replies that are emitted.
fn complete(pipeline: &mut Pipeline, tag: u64) -> Vec<u64> {
    let mut out = Effects::default();
    pipeline.complete(OUTBOX, Tag(tag), Zxid(tag), Ok(Reply::Synced), &mut out);
    let tags = out.outbox.iter().map(|(_, delivery)| match delivery {
        Delivery::Reply { tag, .. } => tag.0,
        other => panic!("{other:?}"),
    });
    tags.collect()
}

fn sync() -> Request<LocalOp> {
    Request::new(LocalOp::Sync, Arc::new(Caller::anonymous())).with(LocalOp::Sync)
}

#[test]
fn fifo_replies_are_emitted_in_request_order() {
    let mut pipeline = pipeline(Order::Fifo);
    (1..=3).for_each(|tag| pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(tag)));
    pipeline.enqueue(OUTBOX, Tag(4), sync(), Arrival::in_turn(9), None);
    pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(5));
    assert_eq!(complete(&mut pipeline, 2), []);
    assert_eq!(complete(&mut pipeline, 5), []);
    assert_eq!(complete(&mut pipeline, 1), [1, 2]);
    assert!(pipeline.next_local().is_none());
    assert_eq!(complete(&mut pipeline, 3), [3]);
    assert_eq!(pipeline.next_local().map(|(_, tag, _, arrival)| (tag, arrival.turn)), Some((Tag(4), 9)));
    assert!(pipeline.next_local().is_none());
    assert_eq!(complete(&mut pipeline, 4), [4, 5]);
    assert!(pipeline.get_mut(OUTBOX).unwrap().is_idle());
    assert_eq!(pipeline.waiting_bytes(), 0);
}

#[test]
fn local_requests_wait_once_the_budget_is_spent() {
    let mut pipeline = pipeline(Order::Fifo);
    pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(1));
    pipeline.enqueue(OUTBOX, Tag(2), sync(), Arrival::in_turn(1), None);
    complete(&mut pipeline, 1);
    pipeline.budget.charge_znodes(1 << 20);
    assert!(pipeline.next_local().is_none() && pipeline.has_ready());
    pipeline.budget = WorkBudget::default();
    assert!(pipeline.next_local().is_some() && !pipeline.has_ready());
}

#[test]
fn suspended_requests_wait_until_they_are_resumed() {
    let mut pipeline = pipeline(Order::Fifo);
    pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(1));
    for tag in 2..=3 {
        pipeline.enqueue(OUTBOX, Tag(tag), sync(), Arrival::in_turn(1), None);
    }
    complete(&mut pipeline, 1);
    pipeline.suspend([].into());
    assert!(pipeline.has_ready());
    pipeline.suspend([OUTBOX].into());
    assert!(pipeline.next_local().is_none() && !pipeline.has_ready());
    for tag in 2..=3 {
        pipeline.resume(OUTBOX);
        assert_eq!(pipeline.next_local().map(|(_, tag, ..)| tag), Some(Tag(tag)));
        assert!(pipeline.next_local().is_none());
        assert_eq!(complete(&mut pipeline, tag), [tag]);
        pipeline.suspend(pipeline.ready().collect());
    }
    pipeline.resume(OUTBOX);
    assert!(pipeline.next_local().is_none());
}

#[test]
fn local_reads_expect_no_fresh_state() {
    let mut pipeline = pipeline(Order::Fifo);
    let mut expects_after = |op: LocalOp, consistency| {
        let request = Request { consistency, ..Request::new(op, Arc::new(Caller::anonymous())) };
        pipeline.get_mut(OUTBOX).unwrap().track_consistency(&request);
        !pipeline.expecting_fresh_state().is_empty()
    };
    assert!(!expects_after(LocalOp::AttachSession { exclusive: true }, Consistency::Session));
    assert!(!expects_after(LocalOp::Status, Consistency::Local));
    assert!(expects_after(LocalOp::Status, Consistency::Session));
    assert!(expects_after(LocalOp::Status, Consistency::Local));
}

#[test]
fn unordered_replies_are_emitted_immediately() {
    let mut pipeline = pipeline(Order::None);
    (1..=2).for_each(|tag| pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(tag)));
    assert_eq!(complete(&mut pipeline, 2), [2]);
    assert_eq!(complete(&mut pipeline, 1), [1]);
}

#[test]
fn waiting_bytes_are_released_when_an_outbox_closes() {
    let mut pipeline = pipeline(Order::Fifo);
    (1..=2).for_each(|tag| pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(tag)));
    pipeline.enqueue(OUTBOX, Tag(3), sync(), Arrival::in_turn(1), None);
    let data = Reply::Data { data: Some(bytes::Bytes::from_static(&[0; 1000])), stat: quorate_types::Stat::default() };
    pipeline.complete(OUTBOX, Tag(2), Zxid(1), Ok(data), &mut Effects::default());
    assert_eq!(pipeline.waiting_bytes(), 1000 + sync().memory_bytes());
    pipeline.close(OUTBOX);
    assert_eq!(pipeline.waiting_bytes(), 0);
}

#[test]
fn writes_of_tenants_are_counted_until_their_replies() {
    let shop = TenantName::new("shop").unwrap();
    let caller = Arc::new(Caller { tenant: Some(shop.clone()), ..Caller::anonymous() });
    let write = Request::new(Update::CloseSession, caller).with(Update::CloseSession);
    for order in [Order::Fifo, Order::None] {
        let mut pipeline = pipeline(order);
        let mut last = 0;
        while !pipeline.load.has_used_share(&shop, 100) {
            last += 1;
            let (lane, load) = pipeline.lane_and_load(OUTBOX).unwrap();
            lane.add_write(Tag(last), load.add_write(&write));
        }
        // Not the first write of the lane, so its reply waits.
        complete(&mut pipeline, last);
        assert!(!pipeline.load.has_used_share(&shop, 100), "{order:?}");
        let (lane, load) = pipeline.lane_and_load(OUTBOX).unwrap();
        lane.add_write(Tag(last + 1), load.add_write(&write));
        assert!(pipeline.load.has_used_share(&shop, 100));
        pipeline.close(OUTBOX);
        // A tenant is forgotten once it has no load, and has got no replies since the last tick.
        for now_ms in [50, 100] {
            pipeline.load.now_ms = now_ms;
            pipeline.load.tick();
        }
        // With this number of voters, the share is 0 bytes, so only a forgotten tenant has not used it up.
        assert!(!pipeline.load.has_used_share(&shop, usize::MAX / 2), "writes are still counted");
    }
}

#[test]
fn latency_of_a_write_is_not_that_of_an_earlier_one_without_a_reply() {
    let write = Request::new(Update::CloseSession, Arc::new(Caller::anonymous())).with(Update::CloseSession);
    for order in [Order::Fifo, Order::None] {
        let mut pipeline = pipeline(order);
        for tag in 1..=2 {
            let (lane, load) = pipeline.lane_and_load(OUTBOX).unwrap();
            lane.add_write(Tag(tag), load.add_write(&write));
            if tag == 1 {
                // The client gets an error, because the leader is lost. The next leader applies the write.
                complete(&mut pipeline, tag);
            }
        }
        pipeline.on_write_applied(OUTBOX, Tag(1), &[]);
        assert!(pipeline.load.is_measuring(), "{order:?}");
        pipeline.on_write_applied(OUTBOX, Tag(2), &[]);
        assert!(!pipeline.load.is_measuring(), "{order:?}");
    }
}

#[test]
fn waiting_local_requests_of_tenants_are_interleaved() {
    let mut pipeline = Pipeline::new(0);
    for (outbox, tenant) in [(1, "a"), (2, "a"), (3, "b")] {
        let tenant = Some(TenantName::new(tenant).unwrap());
        let caller = Arc::new(Caller { tenant, ..Caller::anonymous() });
        pipeline.open(OutboxId(outbox), Order::Fifo);
        pipeline.enqueue(OutboxId(outbox), Tag(1), Request { caller, ..sync() }, Arrival::in_turn(1), None);
        pipeline.ready.push_back(OutboxId(outbox));
    }
    pipeline.interleave_tenants();
    let order: Vec<u64> = core::iter::from_fn(|| pipeline.next_local()).map(|(outbox, ..)| outbox.0).collect();
    assert_eq!(order, [1, 3, 2]);
    assert_eq!(pipeline.waiting_bytes(), 0);
}

#[test]
fn closed_outbox_gets_no_replies() {
    let mut pipeline = pipeline(Order::Fifo);
    pipeline.get_mut(OUTBOX).unwrap().add_request(Tag(1));
    assert_eq!(pipeline.close(OUTBOX), Some(SessionId::NONE));
    assert_eq!(complete(&mut pipeline, 1), []);
}
