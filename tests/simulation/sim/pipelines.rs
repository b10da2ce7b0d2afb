//! SessionFifo: a client sends requests without waiting, and gets what it would get if it had waited for each. A client
//! that does not read delays only itself.

use std::collections::VecDeque;
use std::sync::Arc;

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_simulation::report;
use quorate_storage::sim::Rng;
use quorate_types::{
    Acl, Caller, Code, Consistency, LocalOp, Op, Path, Precondition, ReadOp, Reply, Request, SessionId, SessionSecret,
    Tag, Update, WriteOp,
};

use super::clients::Connection;
use super::number_from_env;
use super::server::Id;
use super::world::World;

/// Each seed has this many rounds, each with two pipelines at each of four servers.
const ROUNDS: usize = 25;
const SEEDS: u64 = 50;

const LARGE: &str = "/large";
const LARGE_BYTES: usize = 500_000;

/// All senders write it.
const CONTESTED: &str = "/contested";

/// The part of a delivery that depends on the order.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Done,
    Read {
        version: i32,
    },
    Written {
        version: i32,
    },
    Refused(Code),
    Notified,
    Any,
    /// The second of two reads around a write that expects this version. If both show it, the write was not refused.
    AfterGuess {
        version: i32,
    },
}

/// The only writer of a znode.
struct Sender {
    connection: Connection,
    path: String,
    session: Option<(SessionId, SessionSecret)>,
    tag: Tag,
    /// The state after all requests so far.
    version: i32,
    is_watching: bool,
    unsent: VecDeque<(Op, Consistency)>,
    expected: VecDeque<Outcome>,
    latest: [Outcome; 3],
}

fn set(path: &str, bytes: usize, precondition: Precondition) -> Op {
    let create = (precondition == Precondition::None).then(|| Acl::OPEN.entries());
    WriteOp::SetData { path: Path::new(path).unwrap(), data: Some(vec![0; bytes].into()), precondition, create }.into()
}

fn get(path: &str, watch: bool) -> Op {
    Op::Local(LocalOp::Read { op: ReadOp::Get { path: Path::new(path).unwrap() }, watch })
}

impl Sender {
    fn connect(world: &mut World, index: usize) -> Sender {
        let connection = world.open_outbox(Id(index / 2), Order::Fifo, OutboxLimits::default());
        let path = format!("/pipeline-{index}");

        let mut sender = Sender {
            connection,
            path,
            session: None,
            tag: Tag(0),
            version: 0,
            is_watching: false,
            unsent: VecDeque::new(),
            expected: VecDeque::new(),
            latest: [Outcome::Done; 3],
        };
        let secret = SessionSecret::default();
        sender.add(Op::Update(Update::OpenSession { timeout_ms: 30_000, secret }), Outcome::Done);
        sender.add(set(&sender.path, 0, Precondition::None), Outcome::Written { version: 0 });
        sender
    }

    fn add(&mut self, op: Op, outcome: Outcome) {
        self.unsent.push_back((op, Consistency::Local));
        self.expected.push_back(outcome);
    }

    fn add_random(&mut self, contested_version: i32, rng: &mut Rng) {
        let version = self.version;
        match rng.below(22) {
            20.. => {
                let version = contested_version + rng.below(3) as i32;
                self.add(get(CONTESTED, false), Outcome::Any);
                self.add(set(CONTESTED, 10, Precondition::Version(version)), Outcome::Any);
                self.add(get(CONTESTED, false), Outcome::AfterGuess { version });
            }
            0..6 => {
                self.expected.extend(std::mem::take(&mut self.is_watching).then_some(Outcome::Notified));
                self.version += 1;
                let precondition = if rng.coin() { Precondition::Version(version) } else { Precondition::None };
                self.add(set(&self.path, 10, precondition), Outcome::Written { version: version + 1 });
            }
            6..8 => {
                self.add(set(&self.path, 10, Precondition::Version(version + 1)), Outcome::Refused(Code::BadVersion))
            }
            8..10 => self.add(Op::Local(LocalOp::Sync), Outcome::Done),
            10..12 => self.add(Op::Local(LocalOp::Touch), Outcome::Done),
            12 => (0..1 << rng.below(7)).for_each(|_| self.add(get(LARGE, false), Outcome::Read { version: 0 })),
            kind => {
                let watch = rng.coin();
                let consistency = if kind < 15 { Consistency::Linearizable } else { Consistency::Local };
                self.is_watching |= watch;
                self.unsent.push_back((get(&self.path, watch), consistency));
                self.expected.push_back(Outcome::Read { version });
            }
        }
    }

    fn send(&mut self, count: usize, world: &mut World) {
        for (op, consistency) in self.unsent.drain(..count.min(self.unsent.len())) {
            self.tag.0 += 1;
            let request =
                Request { session: self.session, consistency, ..Request::new(op, Arc::new(Caller::anonymous())) };
            world.deliver_to_server(self.connection, self.tag, request);
        }
    }

    fn read(&mut self, world: &mut World) {
        let Connection { server, outbox, .. } = self.connection;
        for delivery in world.receive(server, outbox, 4 << 20).expect("the connection stays") {
            let outcome = match delivery {
                Delivery::Notify { .. } => Outcome::Notified,
                Delivery::Reply { response, .. } => match response {
                    Ok(Reply::Data { stat, .. }) => Outcome::Read { version: stat.version },
                    Ok(Reply::Changed { stat } | Reply::Created { stat, .. }) => {
                        Outcome::Written { version: stat.version }
                    }
                    Ok(Reply::Session { id, .. }) => {
                        self.session = Some((id, SessionSecret::default()));
                        Outcome::Done
                    }
                    Ok(_) => Outcome::Done,
                    Err(error) => Outcome::Refused(error.code()),
                },
                other => panic!("SessionFifo: {} gets {other:?}", self.path),
            };
            self.latest = [self.latest[1], self.latest[2], outcome];
            match self.expected.pop_front() {
                Some(Outcome::Any) => {}
                Some(Outcome::AfterGuess { version }) => {
                    let read = Outcome::Read { version };
                    assert_ne!(
                        self.latest,
                        [read, Outcome::Refused(Code::BadVersion), read],
                        "SessionFifo: {server:?}"
                    );
                }
                expected => assert_eq!(Some(outcome), expected, "SessionFifo: {} at {server:?}", self.path),
            }
        }
    }
}

/// Runs until the senders have all their outcomes.
fn finish(senders: &mut [Sender], world: &mut World, rng: &mut Rng) {
    let until_us = world.now_us + 3_000_000;
    while let Some(waiting) = senders.iter().find(|sender| !sender.expected.is_empty()) {
        assert!(world.now_us < until_us, "Liveness: {} waits for {:?}", waiting.path, waiting.expected.front());
        for sender in senders.iter_mut() {
            sender.send(1 << rng.below(8), world);
            sender.read(world);
        }
        world.advance_by(50 + rng.below(1_000));
    }
}

fn run(seed: u64) {
    let mut world = World::serving(seed, 3, |swarm| {
        swarm.observers = 1;
        swarm.snapshot_records = 100_000;
        swarm.segment_bytes = 1 << 20;
        swarm.work_us = seed % 3 * 5;
        swarm.network.latency_us.1 <<= seed % 4;
    });
    let rng = &mut Rng::new(seed.rotate_left(8));
    let mut senders: Vec<Sender> = (0..8).map(|index| Sender::connect(&mut world, index)).collect();
    senders[0].add(set(LARGE, LARGE_BYTES, Precondition::None), Outcome::Written { version: 0 });
    senders[0].add(set(CONTESTED, 0, Precondition::None), Outcome::Written { version: 0 });
    finish(&mut senders, &mut world, rng);
    senders.iter_mut().for_each(|sender| sender.add(Op::Local(LocalOp::Sync), Outcome::Done));
    for _ in 0..ROUNDS {
        let tree = world.servers[0].process.as_ref().expect("all run").replica.tree();
        let contested_version = tree.stat(CONTESTED).expect("its creator uses this server").version;
        for sender in &mut senders {
            (0..2 + rng.below(20)).for_each(|_| sender.add_random(contested_version, rng));
        }
        // The first one reads only when all others are done.
        senders.rotate_left(1);
        senders[0].send(usize::MAX, &mut world);
        finish(&mut senders[1..], &mut world, rng);
        finish(&mut senders[..1], &mut world, rng);
    }
}

#[test]
fn pipelined_requests_take_effect_in_order() {
    let seeds =
        number_from_env("QUORATE_PROGRESS_SEED").map_or(0..SEEDS * report::scale() as u64, |seed| seed..seed + 1);
    for seed in seeds.clone() {
        println!("QUORATE_PROGRESS_SEED={seed}");
        run(seed);
    }
    report::note(&format!("pipelines: {}", seeds.count() * ROUNDS * 8));
}
