//! `Runtime`: what one process does for a takeover besides its replica. It acts late, as a task or a thread may.

use quorate_types::takeover::{Phase, Source, SourceState};
use quorate_types::{Caller, LocalOp, Op, Reply, Restore, Takeover, TakeoverRequest, TakeoverStep, Update, Zxid};

use super::call::Call;
use super::zookeeper::ZooKeeper;
use crate::sim::server::Id;
use crate::sim::world::World;

/// Interval of the reports about the connection with ZooKeeper.
const REPORT_US: u64 = 200_000;

/// Maximum number of txns that are proposed together.
const BATCH_MAX: usize = 20;

#[derive(Default)]
pub(super) struct Runtime {
    /// The process that this belongs to.
    pub(super) incarnation: u64,
    pub(super) relays_are_open: bool,
    has_caught_up: bool,
    gate_call: Option<Call>,
    follower_call: Option<Call>,
    report_call: Option<Call>,
    next_report_us: u64,
    /// While a state is loaded: the steps after its beginning.
    load: Option<(Vec<bytes::Bytes>, u128)>,
    /// The last sentinel, and the beginning of the phase for which it was sent.
    sentinel: Option<(Zxid, Zxid)>,
}

impl Runtime {
    pub(super) fn new(incarnation: u64) -> Runtime {
        Runtime { incarnation, ..Runtime::default() }
    }

    /// Opens and closes the relays.
    pub(super) fn keep_gate(&mut self, world: &mut World, id: Id, takeover: &Takeover) {
        if let Some(response) = self.gate_call.as_mut().and_then(|call| call.poll(world)) {
            self.has_caught_up |= response.is_ok();
            self.gate_call = None;
        }
        self.relays_are_open = self.has_caught_up && takeover.permits_relays(id.server_id());
        let op = match takeover.owed_step(id.server_id(), true) {
            Some(step) => Some(Update::Takeover(step).into()),
            None => (!self.has_caught_up).then(|| LocalOp::Sync.into()),
        };
        if self.gate_call.is_none() {
            self.gate_call = op.map(|op: Op| Call::new(world, id, Caller::server(), [op]));
        }
    }

    /// On a server that takes itself for the leader: follows ZooKeeper, if that runs.
    pub(super) fn follow(&mut self, world: &mut World, id: Id, takeover: &Takeover, zookeeper: Option<&mut ZooKeeper>) {
        self.report(world, id, takeover, zookeeper.as_deref());
        let response = match self.follower_call.as_mut().map(|call| call.poll(world)) {
            Some(None) => return,
            response => response.flatten(),
        };
        let ops = match (self.load.take(), response, zookeeper) {
            (Some((chunks, digest)), Some(Ok(Reply::RestoreStep { zxid: id })), _) => {
                let chunks = (0..).zip(chunks).map(|(index, bytes)| Restore::Chunk { id, index, bytes });
                chunks.chain([Restore::Finish { id, digest }]).map(|step| Update::Restore(step).into()).collect()
            }
            (_, _, Some(zookeeper)) if takeover.phase.follows() => self.next_steps(takeover, zookeeper),
            _ => Vec::new(),
        };
        self.follower_call = (!ops.is_empty()).then(|| Call::new(world, id, Caller::server(), ops));
    }

    fn next_steps(&mut self, takeover: &Takeover, zookeeper: &mut ZooKeeper) -> Vec<Op> {
        if takeover.awaits_sentinel() && self.sentinel.is_none_or(|(_, closing)| closing != takeover.since) {
            self.sentinel = Some((zookeeper.fail(), takeover.since));
        }
        let sentinel = self.sentinel.filter(|(_, closing)| takeover.awaits_sentinel() && *closing == takeover.since);
        match (takeover.followed.and_then(|followed| zookeeper.txns_after(followed)), sentinel) {
            (None, _) => {
                self.load = Some(zookeeper.snapshot());
                vec![Update::Restore(Restore::Begin { backup: zookeeper.last() }).into()]
            }
            (_, Some((zxid, closing))) if takeover.followed >= Some(zxid) => {
                vec![TakeoverRequest::Sentinel { closing }.into()]
            }
            (Some(txns), _) => {
                let txns =
                    txns.iter().take(BATCH_MAX).take_while(|txn| sentinel.is_none_or(|(zxid, _)| txn.zxid <= zxid));
                txns.map(|txn| Update::Takeover(TakeoverStep::Follow(Box::new(txn.clone()))).into()).collect()
            }
        }
    }

    /// Also reports a ZooKeeper with old data, which the replica must not return to.
    fn report(&mut self, world: &mut World, id: Id, takeover: &Takeover, zookeeper: Option<&ZooKeeper>) {
        self.report_call.take_if(|call| call.poll(world).is_some());
        if self.report_call.is_some() || world.now_us < self.next_report_us {
            return;
        }
        let state = if takeover.is_loading() || takeover.phase == Phase::Returning {
            SourceState::Loading
        } else {
            SourceState::Live
        };
        let source = zookeeper.map(|zookeeper| Source { state, epoch: zookeeper.epoch, ..Source::default() });
        let report = TakeoverRequest::Source(source.unwrap_or_else(|| Source::absent(String::new()))).into();
        self.report_call = Some(Call::new(world, id, Caller::server(), [report]));
        self.next_report_us = world.now_us + REPORT_US;
    }
}
