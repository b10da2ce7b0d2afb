//! `Restorer`: a client that takes backups from any server and restores them later, step by step, through any server.
//! It may abandon a restore.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_storage::sim::Rng;
use quorate_types::limits::RESTORE_CHUNK_BYTES_MAX;
use quorate_types::{Caller, Code, LocalOp, Op, OutboxId, Reply, Request, Response, Restore, Tag, Update, Zxid};

use super::backup::Backup;
use super::clients::Connection;
use super::invariants::restores::StepOutcome;
use super::invariants::shared_znodes::OperationId;
use super::server::Id;
use super::world::{Event, World};

/// Time without a response after which the restorer opens a new connection.
const RESPONSE_TIMEOUT_US: u64 = 4_000_000;

/// Maximum delay before a response is read.
const READ_DELAY_MAX_US: u64 = 1_000;

/// Maximum number of backups. Above this number, a new backup replaces a random one.
const BACKUPS_MAX: usize = 3;

/// Maximum number of restored bytes until faults stop. Every server logs them, and all simulated disks are in memory.
const SENT_BYTES_MAX: usize = 3 << 20;

/// Pause between two steps after faults have stopped.
const QUIESCENT_PAUSE_US: u64 = 10_000;

pub(crate) struct Restorer {
    rng: Rng,
    pub(crate) connection: Option<Connection>,
    is_read_due: bool,
    next_tag: u64,
    pending: Option<PendingStep>,
    /// Tags of requests whose outcome was reported as unknown. Without FIFO order, a second response may follow.
    unresolved: BTreeSet<Tag>,
    backups: Vec<Rc<Backup>>,
    restoring: Option<RestoreProgress>,
    sent_bytes: usize,
    /// Faults have stopped, and a restore still has to succeed.
    pub(crate) must_restore: bool,
}

/// A request in flight.
struct PendingStep {
    tag: Tag,
    op: Op,
    since_us: u64,
    /// The last zxid that the server had applied when the request was sent.
    applied: Zxid,
    /// If the request replaces the state: the resulting operations on shared znodes, for the linearizability check.
    operation_ids: Vec<OperationId>,
}

/// A restore in progress.
struct RestoreProgress {
    backup: Rc<Backup>,
    /// Id of the restore, once it has begun.
    id: Option<Zxid>,
    /// Number of accepted chunks.
    chunks: u32,
    /// Size of each chunk except the last.
    chunk_bytes: usize,
    /// All chunks sent so far were undamaged.
    is_valid: bool,
    /// The restore can only be aborted.
    is_abandoned: bool,
}

impl Restorer {
    pub(crate) fn new(rng: Rng) -> Restorer {
        Restorer {
            rng,
            connection: None,
            is_read_due: false,
            next_tag: 1,
            pending: None,
            unresolved: BTreeSet::new(),
            backups: Vec::new(),
            restoring: None,
            sent_bytes: 0,
            must_restore: false,
        }
    }

    pub(crate) fn on_crash(&mut self, id: Id) {
        if self.connection.take_if(|connection| connection.server == id).is_some() {
            self.abandon_pending();
        }
    }

    /// Drops the request in flight. Its outcome is unknown, so the restore cannot continue.
    fn abandon_pending(&mut self) {
        if self.pending.take().is_some()
            && let Some(restoring) = &mut self.restoring
        {
            restoring.is_abandoned = true;
        }
    }

    fn keep(&mut self, backup: Rc<Backup>) {
        if self.backups.len() == BACKUPS_MAX {
            self.backups.swap_remove(self.rng.below(BACKUPS_MAX as u64) as usize);
        }
        self.backups.push(backup);
    }

    /// The next step of the restore. `None` if the restore is abandoned without an abort. `is_saturated`: a shared
    /// znode has too many unanswered operations. The restore is then aborted: its end would be one more operation.
    fn next_step(&mut self, is_saturated: bool) -> Option<Restore> {
        let rng = &mut self.rng;
        let must_restore = self.must_restore;
        let restoring = self.restoring.as_mut()?;
        let Some(id) = restoring.id else {
            // Without its id, a restore cannot be continued or aborted.
            return (!restoring.is_abandoned).then_some(Restore::Begin { backup: restoring.backup.zxid });
        };
        if restoring.is_abandoned || (!must_restore && rng.below(30) == 0) {
            return (rng.below(4) > 0).then_some(Restore::Abort { id });
        }
        let from = restoring.chunks as usize * restoring.chunk_bytes;
        if from >= restoring.backup.content.len() {
            let digest = restoring.backup.restored_digest;
            return Some(if is_saturated { Restore::Abort { id } } else { Restore::Finish { id, digest } });
        }
        let upto = (from + restoring.chunk_bytes).min(restoring.backup.content.len());
        let mut bytes = restoring.backup.content.slice(from..upto);
        self.sent_bytes += upto - from;
        if !must_restore && rng.below(60) == 0 {
            restoring.is_valid = false;
            let mut damaged = bytes.to_vec();
            damaged[rng.below((upto - from) as u64) as usize] ^= 1 << rng.below(8);
            bytes = Bytes::from(damaged);
        }
        Some(Restore::Chunk { id, index: restoring.chunks, bytes })
    }
}

impl World {
    pub(crate) fn schedule_restore(&mut self) {
        let swarm = &self.swarm.restores;
        if swarm.every_ms == 0 {
            return;
        }
        let pause_us = match (&self.restorer.restoring, self.faults_stopped) {
            (None, _) => swarm.every_ms * 1000,
            (Some(_), false) => swarm.pause_us,
            (Some(_), true) => QUIESCENT_PAUSE_US,
        };
        let in_us = 1 + self.restorer.rng.below(2 * pause_us);
        self.schedule(in_us, None, Event::Restore);
    }

    /// Sends the next request: a step of the restore, or a request for a backup.
    pub(crate) fn restore(&mut self) {
        if !self.faults_stopped || self.restorer.must_restore {
            self.continue_restore();
        }
        self.schedule_restore();
    }

    fn continue_restore(&mut self) {
        match &self.restorer.pending {
            Some(pending) if self.now_us < pending.since_us + RESPONSE_TIMEOUT_US => return,
            Some(_) => self.disconnect_restorer(),
            None if self.restorer.rng.below(20) == 0 => self.disconnect_restorer(),
            None => {}
        }
        if let Some(op) = self.choose_restore_op() {
            self.send_restorer_request(op);
        }
    }

    /// The next request: a snapshot, from which a backup is made, or a step of a restore. `None` if no request is
    /// possible, or a restore is abandoned.
    fn choose_restore_op(&mut self) -> Option<Op> {
        if self.restorer.restoring.is_none() {
            let rng = &mut self.restorer.rng;
            let has_backup = !self.restorer.backups.is_empty();
            if rng.chance(self.swarm.restores.foreign) {
                let backup = Rc::new(Backup::of_later_epoch(self.checker.history.last(), rng));
                self.keep_backup(backup);
            } else if !has_backup || (!self.restorer.must_restore && rng.below(3) == 0) {
                return Some(Op::Local(LocalOp::Snapshot));
            }
            if self.checker.shared_znodes.is_any_saturated() {
                return None;
            }
            let Restorer { rng, backups, sent_bytes, .. } = &mut self.restorer;
            let backup = Rc::clone(&backups[rng.below(backups.len() as u64) as usize]);
            if !self.faults_stopped && *sent_bytes + backup.content.len() > SENT_BYTES_MAX {
                return None;
            }
            let chunk_count = 1 + rng.below(5) as usize;
            let chunk_bytes = backup.content.len().div_ceil(chunk_count).min(RESTORE_CHUNK_BYTES_MAX);
            let id = None;
            let chunks = 0;
            let is_valid = true;
            let is_abandoned = false;
            self.restorer.restoring = Some(RestoreProgress { backup, id, chunks, chunk_bytes, is_valid, is_abandoned });
        }
        let step = self.restorer.next_step(self.checker.shared_znodes.is_any_saturated());
        if matches!(step, None | Some(Restore::Abort { .. })) {
            let restoring = self.restorer.restoring.take();
            if step.is_none() && restoring.is_some_and(|restoring| restoring.id.is_some()) {
                self.count("restores abandoned");
            }
        }
        step.map(|step| Update::Restore(step).into())
    }

    fn keep_backup(&mut self, backup: Rc<Backup>) {
        self.checker.restores.add_backup(&backup);
        self.restorer.keep(backup);
    }

    /// Sends a request over the current connection, or over a new connection to a random server.
    fn send_restorer_request(&mut self, op: Op) {
        if self.restorer.connection.is_none() && !self.connect_restorer() {
            return;
        }
        let Some(Connection { server, outbox, .. }) = self.restorer.connection else { return };
        let tag = Tag(self.restorer.next_tag);
        self.restorer.next_tag += 1;
        self.print(|| format!("restorer -> {}: {tag:?} {}", server.server_id(), describe(&op)));
        let operation_ids = match (&op, &self.restorer.restoring) {
            (Op::Update(Update::Restore(Restore::Finish { .. })), Some(restoring)) => {
                self.checker.shared_znodes.start_restore(&restoring.backup)
            }
            _ => Vec::new(),
        };
        let mut request = Request::new(op.clone(), Arc::new(Caller::anonymous()));
        if self.restorer.rng.below(4) == 0 {
            request.deadline_ms = self.now_of(server).monotonic_ms + 1 + self.restorer.rng.below(10_000);
        }
        let Some(process) = &mut self.servers[server.0].process else { return };
        let applied = process.replica.tree().applied();
        self.restorer.pending = Some(PendingStep { tag, op, since_us: self.now_us, applied, operation_ids });
        process.api.send(outbox, tag, request);
        self.wake(server);
    }

    fn connect_restorer(&mut self) -> bool {
        let running = self.running_ids();
        if running.is_empty() {
            return false;
        }
        let rng = &mut self.restorer.rng;
        let id = running[rng.below(running.len() as u64) as usize];
        let order = [Order::Fifo, Order::None][rng.below(2) as usize];
        let connection = self.open_outbox(id, order, OutboxLimits::default());
        self.restorer.connection = Some(connection);
        true
    }

    fn disconnect_restorer(&mut self) {
        self.restorer.abandon_pending();
        if let Some(Connection { server, outbox, .. }) = self.restorer.connection.take() {
            let in_us = self.restorer.rng.below(2_000);
            self.schedule(in_us, Some(server), Event::ClientDisconnected(server, outbox));
        }
    }

    pub(crate) fn schedule_restorer_read(&mut self) {
        if !std::mem::replace(&mut self.restorer.is_read_due, true) {
            let in_us = 20 + self.restorer.rng.below(READ_DELAY_MAX_US);
            self.schedule(in_us, None, Event::ReadRestorerDeliveries);
        }
    }

    pub(crate) fn read_restorer_deliveries(&mut self) {
        self.restorer.is_read_due = false;
        let Some(Connection { server, outbox, .. }) = self.restorer.connection else { return };
        let Some(batch) = self.receive(server, outbox, usize::MAX) else { return };
        for delivery in batch {
            self.print(|| format!("restorer <- {delivery:?}"));
            match delivery {
                Delivery::Reply { tag, response, .. } => self.handle_restorer_response(server, outbox, tag, &response),
                Delivery::Close(_) => return self.disconnect_restorer(),
                other => panic!("unexpected delivery: {other:?}"),
            }
        }
    }

    fn handle_restorer_response(&mut self, server: Id, outbox: OutboxId, tag: Tag, response: &Response) {
        let Some(PendingStep { op, applied, operation_ids, .. }) =
            self.restorer.pending.take_if(|pending| pending.tag == tag)
        else {
            assert!(self.restorer.unresolved.remove(&tag), "RestoreTruth: a second response to {tag:?}: {response:?}");
            return;
        };
        let Op::Update(Update::Restore(step)) = op else {
            return self.handle_snapshot_response(server, applied, response);
        };
        let is_valid = self.restorer.restoring.as_ref().is_some_and(|restoring| restoring.is_valid);
        let outcome =
            self.checker.restores.check_response((server.server_id(), outbox, tag), &step, is_valid, response);
        if outcome == StepOutcome::Unknown {
            self.restorer.unresolved.insert(tag);
        }
        self.checker.shared_znodes.on_restore_response(&operation_ids, outcome);
        let Some(restoring) = &mut self.restorer.restoring else { return };
        match (step, outcome) {
            (Restore::Begin { .. }, StepOutcome::Done(zxid)) => restoring.id = Some(zxid),
            (Restore::Chunk { .. }, StepOutcome::Done(_)) => restoring.chunks += 1,
            (Restore::Finish { .. }, StepOutcome::Done(_)) => {
                self.restorer.restoring = None;
                self.restorer.must_restore = false;
            }
            _ => restoring.is_abandoned = true,
        }
    }

    /// Keeps the snapshot that a server has taken.
    fn handle_snapshot_response(&mut self, id: Id, applied: Zxid, response: &Response) {
        let zxid = match response {
            Ok(Reply::SnapshotTaken { zxid }) => *zxid,
            Ok(other) => panic!("SnapshotTruth: the reply to a snapshot request is {other:?}"),
            Err(error) => {
                let is_expected = matches!(
                    error.code(),
                    Code::Unavailable
                        | Code::DeadlineExceeded
                        | Code::DiskFull
                        | Code::Throttled
                        | Code::RestoreInProgress
                );
                return assert!(is_expected, "SnapshotTruth: a snapshot request fails with {error:?}");
            }
        };
        assert!(zxid >= applied, "SnapshotTruth: the snapshot at {zxid:?} lacks {applied:?}");
        let Some(process) = &self.servers[id.0].process else { return };
        // A newer snapshot may have replaced this one, or the disk may have stopped.
        let Ok(backup) = process.snapshots.dir().copy(zxid).and_then(Backup::from_file) else { return };
        self.checker.history.check_digest(backup.zxid, backup.state_digest);
        self.count("backups");
        self.keep_backup(Rc::new(backup));
    }

    /// Abandons the current restore, and sets whether a new one has to succeed.
    pub(crate) fn set_must_restore(&mut self, must_restore: bool) {
        self.disconnect_restorer();
        self.restorer.restoring = None;
        self.restorer.must_restore = must_restore;
    }
}

/// Formats an operation without the bytes of a chunk.
fn describe(op: &Op) -> String {
    match op {
        Op::Update(Update::Restore(Restore::Chunk { id, index, bytes })) => {
            format!("chunk {index} of {id:?}, {} bytes", bytes.len())
        }
        other => format!("{other:?}"),
    }
}
