//! Partitions in which some servers still reach each other: a server that reaches a majority leads, writes resume at
//! all servers that reach it, and elections stop. With `QUORATE_TEST_SCALE` above 1, all shapes are tried, each with
//! several assignments of ids.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_simulation::report;
use quorate_tests::harness::{
    ContinuousWriter, Ensemble, EnsembleOptions, Link, WAIT_MAX, Wan, enter_own_network, longest_gap, strict, wait,
};

use super::{RESUMPTION_MAX, options_on};

/// The letters of the servers. L leads before the partition.
const LETTERS: &str = "LABCD";

/// Pause between two writes at a server, and between two looks at the servers.
const WRITE_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
struct Shape {
    servers: u8,
    /// The links that remain. `AB` works in both directions, `A>B` in one. `A~B` loses packets above 1,400 bytes.
    links: &'static str,
    /// Letters of the servers that are killed.
    killed: &'static str,
    /// Letters of the servers that miss some writes before the partition.
    behind: &'static str,
}

const fn shape(servers: u8, links: &'static str) -> Shape {
    Shape { servers, links, killed: "", behind: "" }
}

/// The first few are tried in every run.
const SHAPES: [Shape; 18] = [
    shape(3, "AB L~A L~B"),
    Shape { killed: "D", ..shape(5, "AB AC BC LA") },
    Shape { behind: "A", ..shape(5, "AB AC AD") },
    shape(5, "LD AB AC BC DA"),
    shape(5, "AL AB AC AD"),
    shape(5, "AB AC AD"),
    Shape { behind: "A", ..shape(5, "AL AB AC AD") },
    Shape { behind: "AB", ..shape(5, "AB AC BC LD") },
    Shape { killed: "L", behind: "A", ..shape(5, "AB AC") },
    shape(5, "AB AC AD BC BD CD L~A L~B L~C L~D"),
    // The leader alone, a chain, and a leader that only sends or only receives.
    shape(3, "AB"),
    shape(3, "LA AB"),
    shape(3, "AB L>A L>B"),
    shape(3, "AB A>L B>L"),
    // Halves, a bridge, a ring and a chain.
    shape(5, "LD AB AC BC"),
    shape(5, "LD LA DA AB AC BC"),
    shape(5, "LA AB BC CD DL"),
    shape(5, "LA AB BC CD"),
];

#[derive(Clone, Debug)]
struct Case {
    shape: Shape,
    /// The ids of the servers, in the order of [`LETTERS`].
    ids: Vec<u8>,
}

impl Case {
    fn id(&self, letter: char) -> u8 {
        self.ids[LETTERS.find(letter).expect("the letter of a server")]
    }

    fn ids_of(&self, letters: &str) -> Vec<u8> {
        letters.chars().map(|letter| self.id(letter)).collect()
    }

    fn link(&self, from: u8, to: u8) -> Option<Link> {
        self.shape.links.split(' ').find_map(|text| {
            let ends = self.ids_of(&text.replace(['>', '~'], ""));
            let mtu = if text.contains('~') { 1_400 } else { Link::LAN.mtu };
            (ends == [from, to] || (ends == [to, from] && !text.contains('>'))).then_some(Link { mtu, ..Link::LAN })
        })
    }

    /// The server, and the running servers with which it can exchange all packets.
    fn reached_by(&self, server: u8) -> Vec<u8> {
        let works = |from, to| self.link(from, to).is_some_and(|link| link.mtu == Link::LAN.mtu);
        let is_reached = |id: &u8| *id == server || (works(server, *id) && works(*id, server));
        self.ids.iter().copied().filter(is_reached).collect()
    }
}

fn cases() -> Vec<Case> {
    // Ids break ties in elections. L and A each get the highest, the lowest and a middle one.
    let orders = [[5, 1, 2, 3, 4], [1, 5, 4, 3, 2], [3, 2, 5, 1, 4], [2, 3, 1, 4, 5]];
    let (shapes, orders) = if report::scale() > 1 { (&SHAPES[..], &orders[..]) } else { (&SHAPES[..3], &orders[..1]) };
    let case = |shape: Shape, order: &[u8; 5]| {
        let order = &order[..shape.servers.into()];
        Case { shape, ids: order.iter().map(|id| order.iter().filter(|other| *other <= id).count() as u8).collect() }
    };
    shapes.iter().flat_map(|shape| orders.iter().map(|order| case(*shape, order))).collect()
}

/// Starts an ensemble in which L leads, and only the servers that the shape names are behind.
async fn prepare(case: &Case, wan: &Arc<Wan>) -> Ensemble {
    let options = EnsembleOptions { voters: case.shape.servers, ..options_on(wan) };
    let ensemble = Ensemble::start_with(options);
    let leader = case.id('L');
    let client = ensemble.client(&[leader]).request_timeout(WAIT_MAX).build();
    let leads = async || {
        ensemble.wait_until_converged().await;
        let leads = ensemble.leader().await == leader;
        if !leads {
            // It is tried again if it fails.
            let _ = client.transfer_leadership().to(leader.into()).await;
        }
        leads.then_some(())
    };
    wait::until("L to lead", leads).await;
    let behind = case.ids_of(case.shape.behind);
    wan.set_links(|from, to| (!behind.contains(&from) && !behind.contains(&to)).then_some(Link::LAN));
    client.create("/acknowledged", "before").await.unwrap();
    ensemble
}

#[tokio::test]
async fn strict_writes_resume_and_elections_stop_if_a_server_reaches_a_majority() {
    let Some(case) = enter_own_network(cases(), 4) else { return };
    // With all cases, it outlasts `init_limit_ms`, after which servers try something else.
    let calm = Duration::from_secs(if report::scale() > 1 { 12 } else { 1 });
    let wan = Arc::new(Wan::new(case.shape.servers, Link::LAN));
    let mut ensemble = prepare(&case, &wan).await;

    wan.set_links(|from, to| case.link(from, to));
    let began = Instant::now();
    let killed = case.ids_of(case.shape.killed);
    killed.iter().for_each(|id| ensemble.kill(*id));
    let running: Vec<u8> = ensemble.ids().filter(|id| !killed.contains(id)).collect();
    if case.shape.links.contains('~') {
        // L has the longest log then. The write may succeed or not.
        let client = ensemble.client(&[case.id('L')]).request_timeout(WAIT_MAX).build();
        tokio::spawn(async move { client.create("/large", vec![b'x'; 2_000]).await });
    }
    let start_writer =
        |id: &u8| ContinuousWriter::with_pause(ensemble.server(*id).address("grpc"), "/pulse", WRITE_PAUSE);
    let writers: Vec<ContinuousWriter> = running.iter().map(start_writer).collect();
    let mut last_term = None;
    let mut since = began;
    let calm_leader = async || {
        tokio::time::sleep(WRITE_PAUSE).await;
        let mut term = None;
        if let Some(leader) = ensemble.current_leader(&running).await {
            let reached = case.reached_by(leader);
            let mut all_serve = reached.len() > case.ids.len() / 2;
            for id in &reached {
                all_serve &= ensemble.fetch_status(*id).await.serving;
            }
            term = all_serve.then_some((leader, ensemble.fetch_status(leader).await.header.epoch));
        }
        if std::mem::replace(&mut last_term, term) != term {
            since = Instant::now();
        }
        term.filter(|_| since.elapsed() > calm).map(|(leader, _)| leader)
    };
    let leader = wait::until("a leader that reaches a majority, and stays", calm_leader).await;

    let ended = Instant::now();
    let mut gap = Duration::ZERO;
    for (id, writer) in running.iter().zip(writers) {
        if case.reached_by(leader).contains(id) {
            gap = gap.max(longest_gap(&writer.stop().await, began, ended));
        }
    }
    let Shape { links, killed, behind, .. } = case.shape;
    let ids = &case.ids;
    report::note(&format!(
        "partition {links}, killed {killed:?}, behind {behind:?}, ids {ids:?}: {leader} leads after {:.1?}, \
         {gap:.1?} without writes",
        since - began
    ));
    strict::at_most("time without writes", gap, RESUMPTION_MAX);
    let client = ensemble.client(&[leader]).request_timeout(WAIT_MAX).build();
    client.create("/larger", vec![b'x'; 4_000]).await.unwrap();
    assert_eq!(super::read(&client, "/acknowledged").await.unwrap(), "before");
}
