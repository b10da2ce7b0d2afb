//! Tests of the room that the uses of memory leave each other.

use std::future::poll_fn;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::connections::connection::Connection;

fn with_limit(mib: u64) -> &'static Memory {
    let memory = Box::leak(Box::new(Memory::new()));
    tokio::spawn(memory.start(mib << 20, 0));
    memory
}

#[tokio::test]
async fn subscribers_leave_room_and_yield_to_znodes() {
    let memory = with_limit(1024);
    let mut subscribers: Vec<_> = std::iter::from_fn(|| memory.admit(Use::Subscribers, MIB).ok()).collect();
    let others = [Use::Waits, Use::Connections, Use::Streams, Use::Requests];
    assert!(others.iter().all(|kind| memory.has_room(*kind)) && !memory.has_too_many_subscribers());
    for znodes_mib in [500, 2_000] {
        memory.set(Use::Znodes, znodes_mib * MIB);
        assert!(!memory.has_room(Use::Connections));
        subscribers.retain(|_| !memory.has_too_many_subscribers());
        assert!(!subscribers.is_empty() && others.iter().all(|kind| memory.has_room(*kind)));
    }
}

#[tokio::test]
async fn full_server_receives_one_request_of_any_length_at_a_time() {
    let memory = with_limit(256);
    memory.set(Use::Znodes, 300 * MIB);
    let longest = memory.charge(Use::Requests, 28 * MIB);
    assert!(memory.may_grow_request(longest.bytes()) && !memory.may_grow_request(0));
}

#[tokio::test(start_paused = true)]
async fn reader_that_keeps_others_waiting_is_disconnected() {
    let memory = with_limit(64);
    let [slow, other] = [(); 2].map(|()| Connection::new(None, &CancellationToken::new()));
    let _within_share = memory.until_sent(vec![0; MIB].into(), &slow);
    tokio::time::sleep(2 * PATIENCE).await;
    assert!(!slow.token().is_cancelled(), "no other client needs the memory");

    let (unsent, began) = (memory.until_sent(vec![0; memory.share()].into(), &other), Instant::now());
    tokio::spawn(async move {
        other.token().cancelled().await;
        drop(unsent);
    });
    let mut place = None;
    poll_fn(|cx| memory.poll_room_to_send(&mut place, false, cx)).await;
    assert!(slow.token().is_cancelled() && (PATIENCE..2 * PATIENCE).contains(&began.elapsed()));
}
