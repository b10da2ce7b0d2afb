//! Tests of the shares and windows of tenants.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::iter;

use quorate_types::{Caller, Update};

use super::*;

fn tenant(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

fn write_of(name: &str) -> Request<Update> {
    let caller = Caller { tenant: Some(tenant(name)), ..Caller::anonymous() };
    Request::new(Update::CloseSession, Arc::new(caller)).with(Update::CloseSession)
}

/// Ticks `elapsed_ms` after the windows were last computed.
fn tick_after(load: &mut Load, elapsed_ms: u64) {
    load.now_ms = load.windows_ms + elapsed_ms;
    load.tick();
}

#[test]
fn tenant_waits_for_replies_once_its_writes_fill_its_window() {
    let mut load = Load::default();
    let write = write_of("a");
    let mut writes = Vec::new();
    while !load.has_full_window(&tenant("a")) {
        writes.push(load.add_write(&write));
    }
    assert!((1..=8).contains(&writes.len()) && !load.has_full_window(&tenant("b")), "{}", writes.len());
    load.remove_write(writes.pop().unwrap());
    assert!(!load.has_full_window(&tenant("a")));
    writes.into_iter().for_each(|write| load.remove_write(write));
    tick_after(&mut load, 50);
    tick_after(&mut load, 50);
    assert!(load.tenants.is_empty());
}

#[test]
fn tenant_may_have_as_many_writes_in_flight_as_are_answered_in_some_milliseconds() {
    let mut load = Load::default();
    let write = write_of("a");
    let mut fill_after = |answered: usize| {
        for _ in 0..answered {
            let write = load.add_write(&write);
            load.remove_write(write);
        }
        tick_after(&mut load, 50);
        let mut writes = Vec::new();
        while !load.has_full_window(&tenant("a")) {
            writes.push(load.add_write(&write));
        }
        let count = writes.len();
        writes.into_iter().for_each(|write| load.remove_write(write));
        tick_after(&mut load, 1_000_000);
        count
    };
    assert_eq!([fill_after(1_000), fill_after(2_000)], [200, 400]);
    assert!(fill_after(10) <= 8);
}

#[test]
fn tenant_has_fewer_writes_in_flight_while_others_use_the_server() {
    let mut load = Load::default();
    let mut window_after = |is_shared| {
        load.is_shared = is_shared;
        for _ in 0..1_000 {
            let write = load.add_write(&write_of("a"));
            load.remove_write(write);
        }
        tick_after(&mut load, 50);
        load.tenants[&tenant("a")].window.unwrap()
    };
    let alone = window_after(false);
    let shared = window_after(true);
    assert_eq!(alone * 3, shared * 10);
    assert_eq!(window_after(false), alone);
}

#[test]
fn window_grows_even_if_writes_are_slow() {
    let mut load = Load::default();
    let write = write_of("a");
    let mut count = 0;
    for _ in 0..100 {
        let mut writes = Vec::new();
        while !load.has_full_window(&tenant("a")) && !load.has_used_share(&tenant("a"), 3) {
            writes.push(load.add_write(&write));
        }
        count = writes.len();
        load.now_ms += 100;
        for write in writes {
            load.on_write_applied(&write, iter::empty());
            load.remove_write(write);
        }
        load.tick();
    }
    assert!(count >= 1_000, "only {count} writes in flight");
}

#[test]
fn writes_that_cause_many_events_have_a_smaller_minimum_window() {
    let mut load = Load::default();
    let write = write_of("a");
    let mut fill_after = |(is_shared, event_bytes): (bool, usize)| {
        load.is_shared = is_shared;
        let answered = load.add_write(&write);
        load.on_write_applied(&answered, iter::once(event_bytes));
        load.remove_write(answered);
        tick_after(&mut load, 50);
        let mut writes = Vec::new();
        while !load.has_full_window(&tenant("a")) {
            writes.push(load.add_write(&write));
        }
        let count = writes.len();
        tick_after(&mut load, 50);
        assert!(load.has_full_window(&tenant("a")), "the window has grown without an answer");
        writes.into_iter().for_each(|write| load.remove_write(write));
        tick_after(&mut load, 50);
        count
    };
    assert_eq!([0, 400, 7_000, 72_000, 1 << 40].map(|bytes| fill_after((true, bytes))), [8, 8, 4, 1, 1]);
    assert_eq!(fill_after((false, 72_000)), 8);
}

#[test]
fn time_behind_other_writes_does_not_enlarge_the_window() {
    let mut load = Load::default();
    let write = write_of("a");
    for latency_ms in iter::once(1).chain([100; 90]) {
        let [first, second] = [load.add_write(&write), load.add_write(&write)];
        load.now_ms += latency_ms;
        for write in [first, second] {
            load.on_write_applied(&write, iter::empty());
            load.remove_write(write);
        }
    }
    assert_eq!(load.queue_ms(), QUEUE_MS_MIN);
}

#[test]
fn writes_without_tenant_have_a_common_share() {
    let mut load = Load::default();
    let write = Request::new(Update::CloseSession, Arc::new(Caller::anonymous())).with(Update::CloseSession);
    let mut writes = Vec::new();
    while !load.is_common_share_used(3) {
        writes.push(load.add_write(&write));
    }
    assert!(!load.is_common_share_used(1) && load.tenants.is_empty());
    writes.into_iter().for_each(|write| load.remove_write(write));
    assert_eq!(load.common_write_bytes, 0);
}

#[test]
fn each_tenant_gets_half_of_the_waiting_bytes_that_are_left() {
    let mut load = Load::default();
    load.add_waiting(Some(&tenant("a")), limits::WAITING_BYTES_MAX / 2);
    assert!(load.has_used_share(&tenant("a"), 1) && !load.has_used_share(&tenant("b"), 1));
    load.add_waiting(Some(&tenant("b")), limits::WAITING_BYTES_MAX / 4);
    assert!(load.has_used_share(&tenant("b"), 1) && !load.has_used_share(&tenant("c"), 1));
    load.remove_waiting(Some(&tenant("a")), limits::WAITING_BYTES_MAX / 2);
    assert!(!load.has_used_share(&tenant("b"), 1));
}

#[test]
fn latency_counts_for_one_to_two_periods() {
    let mut min = RecentMin::default();
    assert_eq!(min.get(), 0);
    min.add(5, LATENCY_PERIOD_MS);
    min.add(7, LATENCY_PERIOD_MS + 1);
    assert_eq!(min.get(), 5);
    min.add(8, 2 * LATENCY_PERIOD_MS);
    assert_eq!(min.get(), 5);
    min.add(9, 3 * LATENCY_PERIOD_MS);
    assert_eq!(min.get(), 8);
}
