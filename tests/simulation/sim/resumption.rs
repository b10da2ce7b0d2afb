//! WatchOrder for watches that resume from any past position, at servers that restart and have a short history: such a
//! watch gets exactly what a live one has got, or it is told that it cannot resume.

use std::sync::Arc;

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order, WatchItem};
use quorate_simulation::report;
use quorate_storage::sim::Rng;
use quorate_types::{
    Acl, Caller, ChangeFilter, ChangeKind, Code, CreateMode, LocalOp, Op, Path, Precondition, Request, Resume, Role,
    StreamWatch, Tag, Update, WatchId, WatchOp, WatchScope, WriteOp, Zxid, path,
};

use super::clients::Connection;
use super::number_from_env;
use super::server::Id;
use super::world::World;

const SEEDS: u64 = 30;
const ROUNDS: usize = 12;

type Seen = (Resume, ChangeKind, String);

/// Some paths are far more frequent than others, and some are deeper than the levels that servers tell apart.
fn random_path(rng: &mut Rng) -> String {
    let top = if rng.below(4) == 0 { "/watched/1/2/3/4/5" } else { "/watched" };
    (0..=rng.below(3)).fold(top.to_owned(), |path, _| format!("{path}/n{}", (rng.below(31) + 1).trailing_zeros()))
}

fn random_write(rng: &mut Rng) -> WriteOp {
    let path = Path::new(random_path(rng)).unwrap();
    let precondition = Precondition::None;
    match rng.below(4) {
        0 => WriteOp::Delete { path, precondition },
        1 => WriteOp::SetData { path, data: Some(vec![0; 1 << rng.below(12)].into()), precondition, create: None },
        _ => {
            WriteOp::Create { path, data: None, acl: Acl::OPEN.entries(), mode: CreateMode::Persistent, parents: true }
        }
    }
}

struct Watcher {
    connection: Connection,
    seen: Vec<Seen>,
    progress: Zxid,
    has_reply: bool,
    is_compacted: bool,
    tag: Tag,
}

impl Watcher {
    fn start(world: &mut World, server: Id, path: &str, scope: WatchScope, start: Option<Resume>) -> Watcher {
        let connection = world.open_outbox(server, Order::Fifo, OutboxLimits::default());
        let mut watcher = Watcher {
            connection,
            seen: vec![],
            progress: Zxid::ZERO,
            has_reply: false,
            is_compacted: false,
            tag: Tag(0),
        };
        let watch = StreamWatch {
            id: WatchId(1),
            path: Path::new(path).unwrap(),
            scope,
            start,
            send_initial: false,
            with_data: false,
            with_previous_data: false,
            exclude: ChangeFilter::default(),
            progress_ms: 100,
            access: None,
        };
        watcher.call(world, LocalOp::Sync);
        watcher.call(world, LocalOp::Watch(WatchOp::Create(watch)));
        watcher
    }

    fn call(&mut self, world: &mut World, op: impl Into<Op>) {
        self.has_reply = false;
        self.tag = Tag(self.tag.0 + 1);
        world.deliver_to_server(self.connection, self.tag, Request::new(op, Arc::new(Caller::anonymous())));
        self.read_until(world, |watcher| watcher.has_reply);
    }

    fn read_until(&mut self, world: &mut World, holds: impl Fn(&Watcher) -> bool) {
        let Connection { server, outbox, .. } = self.connection;
        let until_us = world.now_us + 5_000_000;
        while !holds(self) {
            assert!(world.now_us < until_us, "Liveness: a watcher waits at {server:?}");
            world.advance_by(500);
            for delivery in world.receive(server, outbox, 1 << 20).expect("the connection stays") {
                match delivery {
                    Delivery::Watch { item: WatchItem::Events(events), .. } => self.seen.extend(
                        events.iter().map(|it| (Resume { zxid: it.zxid, index: it.index }, it.kind, it.path.clone())),
                    ),
                    Delivery::Watch { item: WatchItem::Progress(zxid), .. } => self.progress = zxid,
                    Delivery::Watch { item: WatchItem::Canceled { error: Some(error), .. }, .. } => {
                        assert!(matches!(error.code(), Code::Compacted | Code::Lagged), "{error}");
                        self.is_compacted = true;
                    }
                    other => self.has_reply |= matches!(other, Delivery::Reply { .. }),
                }
            }
        }
    }
}

/// Returns the number of watches that have resumed from before the history.
fn run(seed: u64) -> usize {
    let world = &mut World::serving(seed, 3, |swarm| {
        swarm.observers = 1;
        swarm.history_bytes = 2_000 << (seed % 5);
        swarm.clients.count = swarm.clients.count.min(1);
    });
    let status = |world: &World, id: Id| world.servers[id.0].process.as_ref().map(|process| process.replica.status());
    let rng = &mut Rng::new(seed.rotate_left(8));
    let mut shortcuts = 0;
    let mut live = Watcher::start(world, Id(0), "/watched", WatchScope::Recursive, None);
    for _ in 0..ROUNDS {
        let server = Id(1 + rng.below(3) as usize);
        if rng.coin() && status(world, server).is_some_and(|status| status.role != Role::Leading) {
            world.crash(server);
            world.start(server);
        }
        for _ in 0..40 {
            live.call(world, random_write(rng));
            live.call(world, Update::Multi((0..=rng.below(2)).map(|_| random_write(rng)).collect()));
        }
        assert!(world.advance_until(60_000, |world| status(world, server).is_some_and(|status| status.serving)));
        for _ in 0..30 {
            let (position, _, changed) = &live.seen[live.seen.len() - 1 - rng.below(60) as usize % live.seen.len()];
            let start = Resume { index: if rng.coin() { u32::MAX } else { position.index }, ..*position };
            let watched = if rng.coin() { changed.clone() } else { random_path(rng) };
            let scope = [WatchScope::Node, WatchScope::Children, WatchScope::Recursive][rng.below(3) as usize];
            let concerns = |(_, kind, at): &&Seen| match scope {
                WatchScope::Node => *at == watched,
                WatchScope::Children => {
                    *kind != ChangeKind::DataChanged && (*at == watched || path::parent(at) == Some(&watched))
                }
                WatchScope::Recursive => path::is_at_or_below(at, &watched),
            };
            let missed: Vec<_> = live.seen.iter().filter(|seen| seen.0 > start).filter(concerns).cloned().collect();
            let mut resumed = Watcher::start(world, server, &watched, scope, Some(start));
            resumed.read_until(world, |it| it.is_compacted || it.progress >= live.seen.last().unwrap().0.zxid);
            if !resumed.is_compacted {
                assert_eq!(resumed.seen, missed, "WatchOrder: {scope:?} {watched} after {start:?}");
                shortcuts += usize::from(start.zxid < status(world, server).unwrap().history);
                resumed.call(world, LocalOp::Watch(WatchOp::Cancel(WatchId(1))));
            }
        }
    }
    shortcuts
}

#[cfg(quorate_mutations)]
pub(super) fn failure(seed: u64) -> Option<String> {
    std::panic::catch_unwind(|| run(seed)).err().map(|panic| super::failure_summary(&*panic))
}

#[test]
fn resumed_watches_miss_nothing() {
    let seeds =
        number_from_env("QUORATE_PROGRESS_SEED").map_or(0..SEEDS * report::scale() as u64, |seed| seed..seed + 1);
    let shortcuts: usize = seeds.clone().inspect(|seed| println!("QUORATE_PROGRESS_SEED={seed}")).map(run).sum();
    assert!(shortcuts > 20 * seeds.count(), "only {shortcuts} watches have resumed from before the history");
    report::note(&format!("watches that resumed from before the history: {shortcuts}"));
}
