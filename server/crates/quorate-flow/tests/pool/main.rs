//! A seeded simulation of the pool. `world` checks its limits and each eviction in every run, and each test adds the
//! promise of one situation. `QUORATE_TEST_SCALE` multiplies the seeds, and a failure prints its seed.

mod client;
mod world;

use std::cell::Cell;
use std::panic::{RefUnwindSafe, catch_unwind};

use quorate_flow::{EvictionCause, Pool, STALL_MS, Tenant, Traffic, UNMETERED_BYTES, WAIT_MS_MAX};
use quorate_types::TenantName;

use crate::client::{Client, FAST, Kind, Plan};
use crate::world::{MESSAGE_BYTES_MAX, SLOW_RATE_MIN, SWEEP_MS, World};

const SEEDS: u64 = 25;

/// By this time, a holder without progress is closed in a shortage.
const RELIEF_MS: u64 = STALL_MS + 3 * SWEEP_MS;

fn for_each_seed(run: impl Fn(World) + RefUnwindSafe) {
    let scale = std::env::var("QUORATE_TEST_SCALE").map_or(1, |text| text.parse().expect("the scale is a number"));
    for seed in 0..SEEDS * scale {
        assert!(catch_unwind(|| run(World::new(seed))).is_ok(), "seed {seed}");
    }
}

fn tenant(number: u8) -> Tenant {
    (number > 0).then(|| TenantName::new(&format!("t{number}")).expect("the name is valid"))
}

fn plan(kind: Kind, rate: usize, sizes: &[usize]) -> Plan {
    Plan { kind, rate, sizes: sizes.to_vec(), ..Plan::default() }
}

fn request_or_reply(world: &mut World) -> Kind {
    if world.rng.bool() { Kind::Request } else { Kind::Reply }
}

#[test]
fn each_client_that_makes_progress_finishes() {
    for_each_seed(|mut world| {
        let count = world.rng.usize(10..200);
        let tenants = world.rng.u8(1..5);
        world.add(count, |rng| {
            let kind = [Kind::Request, Kind::Reply, Kind::Shared, Kind::Overwritten, Kind::Events][rng.usize(..5)];
            let rate = [0, 1_000, SLOW_RATE_MIN, rng.usize(SLOW_RATE_MIN..200_000), FAST][rng.usize(..5)];
            let sizes = (0..rng.u8(1..4)).map(|_| {
                let bytes_max = [UNMETERED_BYTES, 100_000, MESSAGE_BYTES_MAX][rng.usize(..3)];
                rng.usize(1..=bytes_max)
            });
            Plan {
                sizes: sizes.collect(),
                tenant: tenant(rng.u8(..tenants)),
                begins_ms: rng.u64(..5_000),
                vanishes_ms: (rate < SLOW_RATE_MIN || rng.u8(..10) == 0).then(|| rng.u64(..60_000)),
                quits_ms: (rng.u8(..10) == 0).then(|| rng.u64(..60_000)),
                ..plan(kind, rate, &[])
            }
        });
        world.finish_within(3_600_000);
    });
}

#[test]
fn no_reader_is_evicted_without_a_shortage() {
    for_each_seed(|mut world| {
        world.add(20, |rng| {
            let kind = [Kind::Shared, Kind::Events][rng.usize(..2)];
            let bytes = if kind == Kind::Shared { rng.usize(1..4 << 20) } else { rng.usize(1..50_000) };
            Plan { step_bytes: 1 << 20, ..plan(kind, rng.usize(1_000..40_000), &[bytes; 2]) }
        });
        world.add(5, |_| Plan { quits_ms: Some(3_600_000), ..plan(Kind::Reply, 0, &[30_000]) });
        world.finish_within(10_000_000);
        assert!(world.clients.iter().all(|client| client.closed.is_none()));
    });
}

#[test]
fn request_that_stops_arriving_ends_without_a_shortage() {
    for_each_seed(|mut world| {
        world.add(1, |_| plan(Kind::Request, 0, &[100_000]));
        world.run_for(world.read_timeout_ms - SWEEP_MS);
        assert_eq!(world.clients[0].closed, None);
        world.run_for(4 * SWEEP_MS);
        assert_eq!(world.clients[0].closed, Some(EvictionCause::Dead));
    });
}

#[test]
fn refusal_evicts_only_readers_that_have_paused_for_the_read_timeout() {
    for_each_seed(|mut world| {
        let old = world.add(1, |_| plan(Kind::Shared, 0, &[MESSAGE_BYTES_MAX]));
        world.add(1, |_| plan(Kind::Shared, 1_000, &[MESSAGE_BYTES_MAX]));
        world.run_for(2 * world.read_timeout_ms);
        world.add(1, |_| plan(Kind::Shared, 0, &[MESSAGE_BYTES_MAX]));
        world.run_for(RELIEF_MS);
        world.report_refusal();
        world.run_for(2 * world.read_timeout_ms);
        let closed = (0..world.clients.len()).filter(|index| world.clients[*index].closed.is_some());
        assert_eq!(closed.collect::<Vec<_>>(), [old]);
    });
}

#[test]
fn wait_of_a_tenant_does_not_grow_with_the_crowd_of_another() {
    for crowd in [30, 600] {
        for_each_seed(|mut world| {
            let kind = request_or_reply(&mut world);
            world.add(crowd, |rng| plan(kind, [0, 1_000, 300_000][rng.usize(..3)], &[rng.usize(300_000..900_000); 9]));
            world.run_for(1_000);
            let alone = world.add(1, |_| Plan { tenant: tenant(1), ..plan(kind, FAST, &[MESSAGE_BYTES_MAX; 5]) });
            world.run_for(1_000);
            assert!(world.clients[alone].is_done() && world.clients[alone].longest_wait_ms == 0);

            world.add(1, |_| Plan { tenant: tenant(1), ..plan(kind, SLOW_RATE_MIN, &[100_000]) });
            let several = world.add(3, |_| Plan { tenant: tenant(1), ..plan(kind, FAST, &[100_000]) });
            world.run_for(100);
            assert!(world.clients[several..].iter().all(|it| it.message.is_some() || it.is_done()), "refused");
            world.run_for(RELIEF_MS);
            assert!(world.clients[several..].iter().all(Client::is_done));
        });
    }
}

#[test]
fn reply_does_not_wait_for_requests() {
    for_each_seed(|mut world| {
        world.add(50, |_| plan(Kind::Request, SLOW_RATE_MIN, &[MESSAGE_BYTES_MAX]));
        let reader = world.add(1, |_| plan(Kind::Reply, FAST, &[MESSAGE_BYTES_MAX]));
        world.run_for(SWEEP_MS);
        assert!(world.clients[reader].is_done());
    });
}

#[test]
fn retries_do_not_sustain_an_overload() {
    for_each_seed(|mut world| {
        // Together, the slow clients need the whole pool for 20 s, and each of them is in it for longer than a stall.
        let kind = request_or_reply(&mut world);
        let slow = 4 * world.size_bytes / 500_000;
        world.add(300, |_| Plan { quits_ms: Some(2 * WAIT_MS_MAX), ..plan(kind, 0, &[MESSAGE_BYTES_MAX]) });
        world.add(slow, |_| plan(kind, 100_000, &[500_000]));
        world.add(50, |rng| plan(kind, FAST, &[rng.usize(1..MESSAGE_BYTES_MAX)]));
        world.run_for(2 * WAIT_MS_MAX);
        assert!(world.pool.refused() > 0);
        world.finish_within(30_000);
    });
}

#[test]
fn only_the_largest_stalled_holder_goes_if_that_suffices() {
    for_each_seed(|mut world| {
        let kind = request_or_reply(&mut world);
        world.add(world.size_bytes / 8 * 7 / 100_000 - 3, |_| plan(kind, 0, &[100_000]));
        let largest = world.add(1, |_| plan(kind, 1_000, &[500_000]));
        world.run_for(RELIEF_MS);
        let waiter = world.add(1, |_| plan(kind, FAST, &[100_000]));
        world.run_for(2 * SWEEP_MS);
        assert!(world.clients[waiter].is_done());
        assert_eq!(world.clients.iter().position(|client| client.closed.is_some()), Some(largest));
    });
}

#[test]
fn outboxes_that_fill_the_pool_are_sent() {
    for_each_seed(|mut world| {
        world.add(world.size_bytes / 40_000, |_| plan(Kind::Events, 100_000, &[80_000]));
        world.finish_within(2_000);
    });
}

#[test]
fn small_messages_of_a_stalled_crowd_are_a_shortage() {
    for_each_seed(|mut world| {
        world.add(world.size_bytes / UNMETERED_BYTES + 1, |_| plan(Kind::Reply, 0, &[UNMETERED_BYTES]));
        world.run_for(RELIEF_MS);
        assert!(world.clients.iter().any(|client| client.closed == Some(EvictionCause::Stalled)));
    });
}

#[test]
fn last_resort_ends_slow_readers_of_overwritten_values() {
    for_each_seed(|mut world| {
        world.add(2, |rng| Plan { begins_ms: rng.u64(..150), ..plan(Kind::Shared, FAST, &[MESSAGE_BYTES_MAX; 9]) });
        world.add(50, |rng| plan(Kind::Overwritten, 20_000, &[rng.usize(500_000..900_000)]));
        world.run_for(3 * SWEEP_MS);
        assert!((world.size_bytes..=2 * world.size_bytes).contains(&world.kept_bytes()));
        world.finish_within(50_000);
    });
}

#[test]
fn idle_crowd_is_rarely_looked_at() {
    let mut pool = Pool::new(MESSAGE_BYTES_MAX, 30_000);
    let looks = Cell::new(0);
    (0..50_000).for_each(|_| _ = pool.open(()));
    for _ in 0..2_000 / SWEEP_MS {
        pool.sweep(SWEEP_MS, 0, |(), _| {
            looks.set(looks.get() + 1);
            Traffic::default()
        });
    }
    assert_eq!(looks.get(), 2 * 50_000, "once in each direction");
}
