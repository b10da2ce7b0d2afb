//! Slow is not dead: with default settings, servers keep their leader on long and thin links, and find each other while
//! DNS is slow or gone. With `QUORATE_TEST_SCALE` above 1, there are more cases and more data.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_client::Consistency;
use quorate_simulation::report;
use quorate_tests::harness::{
    CertificateAuthority, Ensemble, EnsembleOptions, Link, Lookups, NameServer, WAIT_MAX, Wan, enter_own_network,
    strict,
};

use super::{RESUMPTION_MAX, options_on, purge_log};

const WRITE_BYTES: usize = 1_000_000;

/// TCP begins with this many bytes in a round trip, and doubles them in each.
const INITIAL_WINDOW_BYTES: usize = 14_000;

/// Round trips in which a server connects, finds the leader, and is synchronized, apart from the data.
const JOINING_ROUND_TRIPS: u32 = 20;

/// The six cells of 2 Mbit/s wait for minutes. The others need the processor, and pass them two at a time.
const CELLS_AT_ONCE: usize = 8;

#[derive(Clone, Copy, Debug)]
struct Cell {
    link: Link,
    has_tls: bool,
}

impl Cell {
    /// The time that TCP needs for these bytes, on a connection that has been idle.
    fn time_for(&self, bytes: usize) -> Duration {
        self.link.time_to_send(bytes) + self.link.round_trip * ((bytes / INITIAL_WINDOW_BYTES).ilog2() + 2)
    }
}

fn cells() -> Vec<Cell> {
    let cell = |round_trip_ms, mbit, has_tls| Cell { link: Link::new(round_trip_ms, mbit), has_tls };
    if report::scale() == 1 {
        return vec![cell(150, 1_000, true), cell(1, 20, false)];
    }
    let mut cells = vec![Cell { link: Link { loss: 0.001, ..Link::new(50, 20) }, has_tls: true }];
    for mbit in [2, 20, 1_000] {
        for round_trip_ms in [1, 150, 400] {
            cells.extend([false, true].map(|has_tls| cell(round_trip_ms, mbit, has_tls)));
        }
    }
    cells
}

fn start(cell: Cell, authority: &CertificateAuthority) -> Ensemble {
    let tls_arguments = |id: u8| {
        let files = authority.issue(&Wan::address(id).to_string());
        let files = [("ca", authority.ca()), ("cert", files.cert), ("key", files.key)];
        (id, files.map(|(name, path)| format!("--peer-tls-{name}={}", path.display())).to_vec())
    };
    let own_arguments = (1..=3).filter(|_| cell.has_tls).map(tls_arguments).collect();
    Ensemble::start_with(EnsembleOptions {
        own_arguments,
        is_impatient: strict::is_on(),
        ..options_on(&Arc::new(Wan::new(3, cell.link)))
    })
}

/// Data that does not shrink if it is compressed.
fn noise(seed: usize) -> Vec<u8> {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(seed as u64), next).take(WRITE_BYTES).map(|state| (state >> 56) as u8).collect()
}

/// How often these servers have searched for a leader. The epoch would not tell: the readmission of an empty server
/// begins a new one without an election.
async fn elections(ensemble: &Ensemble, servers: &[u8]) -> Vec<u64> {
    let mut counts = Vec::new();
    for id in servers {
        counts.push(ensemble.server(*id).rest().metric("quorate_elections_total").await);
    }
    counts
}

#[tokio::test]
async fn strict_large_writes_and_catching_up_take_the_time_of_the_link_and_no_election() {
    let Some(cell) = enter_own_network(cells(), CELLS_AT_ONCE) else { return };
    let writes = if report::scale() > 1 { 10 } else { 2 };
    let joining = cell.link.round_trip * JOINING_ROUND_TRIPS;
    let catching_up = joining + cell.time_for(writes * WRITE_BYTES);
    let authority = CertificateAuthority::new();
    let mut times = Vec::new();
    // TCP loses packets while it searches for the rate of a link, and then sends less than the link could carry.
    let mut record = |step: &str, began: Instant, needed: Duration| {
        times.push(format!("{step} {:.1} s", began.elapsed().as_secs_f64()));
        strict::at_most(step, began.elapsed(), 2 * needed + Duration::from_secs(2));
    };

    let mut ensemble = start(cell, &authority);
    let began = Instant::now();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    record("formed", began, joining);
    let leader = ensemble.leader().await;
    let [steady, lagging] = ensemble.others(leader)[..] else { panic!("three servers") };
    let at_first = elections(&ensemble, &[leader, steady, lagging]).await;
    let [at_leader, at_follower] = [leader, steady].map(|id| ensemble.client(&[id]).request_timeout(WAIT_MAX).build());
    for (step, client, hops) in [("1 MB at the leader", &at_leader, 1), ("through a follower", &at_follower, 2)] {
        let data = noise(hops as usize);
        let began = Instant::now();
        client.set("/0", data).upsert().await.unwrap_or_else(|error| panic!("{step}: {error}"));
        record(step, began, cell.time_for(WRITE_BYTES) * hops);
        ensemble.wait_until_converged().await;
        assert_eq!(elections(&ensemble, &[leader, steady, lagging]).await, at_first, "{step}");
    }

    ensemble.kill(lagging);
    for number in 0..writes {
        at_leader.set(format!("/{number}"), noise(number)).upsert().await.unwrap();
    }
    for (step, is_empty, needs_snapshot) in [("behind", false, false), ("empty", true, false), ("snapshot", true, true)]
    {
        if is_empty && !needs_snapshot && report::scale() == 1 {
            continue;
        }
        if is_empty {
            ensemble.wipe(lagging);
        }
        if needs_snapshot {
            purge_log(&at_leader).await;
        }
        ensemble.restart(lagging);
        let began = Instant::now();
        ensemble.wait_until_converged().await;
        // The log also has the first two writes.
        let earlier = cell.link.time_to_send(if is_empty && !needs_snapshot { 2 * WRITE_BYTES } else { 0 });
        record(step, began, catching_up + earlier);
        assert_eq!(ensemble.server(lagging).log().contains("snapshot received"), needs_snapshot, "{step}");
        assert_eq!(elections(&ensemble, &[leader, steady]).await, at_first[..2], "{step}");
        let read = ensemble.client(&[lagging]).build().get("/1").consistency(Consistency::Local).await.unwrap();
        assert!(read.data.unwrap() == noise(1), "{step}: the data differs");
    }
    let Link { round_trip, kbit_per_second, loss, .. } = cell.link;
    let tls = if cell.has_tls { ", TLS" } else { "" };
    let loss = if loss > 0.0 { ", lossy" } else { "" };
    let times = times.join(", ");
    report::note(&format!("slow links, {round_trip:?}, {kbit_per_second} kbit/s{tls}{loss}, {writes} MB: {times}"));
}

#[tokio::test]
async fn strict_killed_leader_is_replaced_while_dns_is_slow_or_gone() {
    let slow = Lookups::AnsweredAfter(Duration::from_secs(1));
    let quick = Lookups::AnsweredAfter(Duration::ZERO);
    let mut cases = vec![(quick, Lookups::Unanswered)];
    if report::scale() > 1 {
        cases.extend([(quick, slow), (slow, slow), (quick, Lookups::Denied)]);
    }
    let Some((at_first, later)) = enter_own_network(cases, 4) else { return };
    let wan = Arc::new(Wan::new(3, Link::LAN));
    let name_server = NameServer::start(&wan, at_first);
    let mut ensemble = Ensemble::start_with(EnsembleOptions { uses_names: true, ..options_on(&wan) });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let others = ensemble.others(leader);

    name_server.set(later);
    ensemble.kill(leader);
    let began = Instant::now();
    for id in others {
        ensemble.client(&[id]).request_timeout(WAIT_MAX).build().set("/value", "").upsert().await.unwrap();
    }
    let took = began.elapsed();
    report::note(&format!("lookups {at_first:?}, then {later:?}: writes {took:.1?} after the leader was killed"));
    strict::at_most("time without writes", took, RESUMPTION_MAX);
}

#[tokio::test]
async fn strict_repeated_standstills_soon_cause_no_more_elections() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let standstill = Duration::from_millis(600);
    let count = if report::scale() > 1 { 20 } else { 4 };
    let wan = Arc::new(Wan::new(3, Link::LAN));
    let ensemble = Ensemble::start_with(options_on(&wan));
    let clients = [1, 2, 3].map(|id| ensemble.client(&[id]).request_timeout(WAIT_MAX).build());
    let write_everywhere = async || {
        for client in &clients {
            client.set("/value", "").upsert().await.unwrap();
        }
        ensemble.fetch_status(ensemble.leader().await).await.header.epoch
    };
    let mut epoch = write_everywhere().await;
    let mut with_election = Vec::new();
    for number in 1..=count {
        wan.stand_still(standstill);
        let before = std::mem::replace(&mut epoch, write_everywhere().await);
        with_election.extend((epoch != before).then_some(number));
    }
    report::note(&format!("{count} standstills of {standstill:?}: elections in {with_election:?}"));
    strict::at_most("standstills with an election", with_election.len(), 2);
}

#[tokio::test]
async fn strict_leader_with_a_low_bandwidth_link_gives_way() {
    let Some(queue) = enter_own_network([100, 1_000].map(Duration::from_millis).into(), 2) else { return };
    let wan = Arc::new(Wan::new(3, Link::LAN));
    let ensemble = Ensemble::start_with(options_on(&wan));
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let others = ensemble.others(leader);
    let thin = Link { kbit_per_second: 128, queue, ..Link::LAN };
    wan.set_links(|from, _| Some(if from == leader { thin } else { Link::LAN }));
    let client = ensemble.client(&others).request_timeout(WAIT_MAX).build();
    let began = Instant::now();
    client.create("/large", noise(0)[..500_000].to_vec()).await.unwrap();
    strict::at_most("500 kB while the leader can send 256 kbit/s", began.elapsed(), Duration::from_secs(15));
    assert_ne!(ensemble.leader_among(&others).await, leader);
}
