//! Tests of the memory that the categories leave each other.

use super::*;
use crate::connections::connection::{HTTP2_BYTES, PLAIN_BYTES, TLS_BYTES};
use crate::flow::{DEAD_AFTER, Flow, TRANSFER_BYTES};

fn with_limit(mib: u64) -> &'static Memory {
    let memory = Box::leak(Box::new(Memory::new()));
    memory.set_limit(mib << 20, 4);
    memory
}

#[test]
fn subscribers_leave_room_and_yield_to_znodes() {
    let memory = with_limit(1024);
    let mut subscribers: Vec<_> = std::iter::from_fn(|| memory.admit(Category::Subscribers, MIB).ok()).collect();
    let others = [Category::LockWaits, Category::Connections, Category::OtherStreams, Category::Requests];
    assert!(others.iter().all(|kind| memory.can_admit(*kind)) && !memory.has_too_many_subscribers());
    for znodes_mib in [500, 2_000] {
        memory.set(Category::Znodes, znodes_mib * MIB);
        assert!(!memory.can_admit(Category::Connections));
        subscribers.retain(|_| !memory.has_too_many_subscribers());
        assert!(!subscribers.is_empty() && others.iter().all(|kind| memory.can_admit(*kind)));
    }
}

#[test]
fn measurements_and_charges_add_up() {
    let memory = with_limit(256);
    let charge = memory.charge(Category::UnsentReplies, 1);
    memory.set(Category::UnsentReplies, 50);
    memory.set(Category::UnsentReplies, 20);
    assert_eq!(memory.used(Category::UnsentReplies), 21);
    drop(charge);
    assert_eq!(memory.used(Category::UnsentReplies), 20);
}

#[test]
fn small_server_has_room_for_many_transfers() {
    for (znodes_mib, readers) in [(1, 1_000), (170, 100)] {
        let memory = with_limit(256);
        memory.set(Category::Znodes, znodes_mib * MIB);
        memory.set(Category::Connections, readers * (PLAIN_BYTES + HTTP2_BYTES + TLS_BYTES));
        memory.set(Category::Subscribers, readers * 16 * 1024);
        let flow = Flow::with_size(memory.share(), DEAD_AFTER);
        let reserve = |_| flow.open(None, drop).reserve_transfer(TRANSFER_BYTES + 1024);
        let _reservations: Vec<_> = (0..readers).map(reserve).collect();
        assert_eq!(flow.report().tenants[&None].waiters, 0, "of {readers}");
    }
}
