//! `SnapshotPressure`: slows writes down so that a snapshot in progress stays within its share of the memory.
//!
//! **The problem.** A snapshot shows the state at one zxid while writes go on, so the server keeps the old version of
//! each znode that changes before the snapshot is finished. If clients overwrite large values faster than the disk
//! writes the snapshot, these old versions can double the memory of the state.
//!
//! **The mechanism** is *backpressure* on writers, like the write stalls of RocksDB. A write is *throttled* at the
//! server of its client, before it is proposed, because there it delays no other client. So each follower reports its
//! pressure to the leader, and the leader announces the highest pressure to all learners.
//!
//! **The rule.** Under any pressure, the snapshot is written without pauses. The [`Pressure`] says which writes wait.
//!
//! Waiting is no guarantee, because a write waits only as long as its client would. So once the share of a voter is
//! used up, the leader refuses these writes. A learner for which the leader does not do that withholds its
//! acknowledgements, as if its disk were slow.
//!
//! **An example.** The share is 40 MiB, and clients overwrite values of 1 MiB. Once ten different znodes are
//! overwritten, their old versions exceed a quarter of the share, and further such writes wait for up to 2 s. Creates,
//! sessions and locks go on. Above 20 MiB, changes of small persistent znodes wait, too. Above 40 MiB, the leader
//! refuses both kinds until the snapshot is written.
//!
//! **The rejected alternative** is the *fuzzy* snapshot of ZooKeeper, which needs no old versions because it mixes the
//! states of many zxids. Such a snapshot cannot be verified against the digest of one state, and is no backup without
//! the log.

use alloc::collections::BTreeMap;

use quorate_tree::Tree;
use quorate_types::{Op, OutboxId, Request, Role, Tag, Update, WriteOp};

use crate::context::Context;
use crate::limits::{SMALL_VALUE_BYTES_MAX, TICK_MS, WAITING_BYTES_MAX};
use crate::messages::{ToLeader, ToLearner};
use crate::pipeline::unpooled_bytes;

/// The longest time for which a write is throttled. After a much longer wait without a reply, the client libraries
/// would take the server for stalled, and connect to another one.
const WAIT_MS_MAX: u64 = 2_000;

/// A write is throttled for at most its session's timeout divided by this. The client's pings are queued behind the
/// write, so a longer wait could make the client give up its session.
const SESSION_DIVISOR: u64 = 4;

/// For how long the pressure that another server has reported stays in force. A server repeats its report in each tick,
/// so it needs no message to say that its pressure has ended.
const REPORT_MS: u64 = 5 * TICK_MS;

/// A follower whose snapshot is short of memory asks the leader to throttle writes for at most this long. If its disk
/// is broken, its snapshot never ends, and it must not slow down the whole ensemble for good.
const REPORTING_MS_MAX: u64 = 20_000;

/// How much of its share of the memory a snapshot has used for old versions of znodes, and so which writes have to
/// wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    /// The old versions of znodes take more than a quarter of the memory that a snapshot may use for them. Writes wait
    /// if they replace or delete a large value, or delete a whole subtree.
    Low,
    /// The old versions of znodes take more than half of the memory that a snapshot may use for them. Any write that
    /// changes or deletes an existing persistent znode would add another one, so it waits. Locks go on, because they
    /// only create znodes and delete ephemeral ones.
    High,
    /// The old versions of znodes have used up the memory that a snapshot may use for them. The leader refuses all
    /// writes that change or delete a persistent znode or a large value.
    Full,
}

impl Pressure {
    /// The lowest pressure under which this update has to wait. `None` if it never waits, because it leaves no old
    /// version behind, or only that of a small ephemeral znode.
    pub(crate) fn threshold_for(update: &Update, tree: &Tree) -> Option<Pressure> {
        match update {
            Update::Write(write) => Pressure::threshold_for_write(write, tree),
            Update::Multi(writes) => writes.iter().filter_map(|write| Pressure::threshold_for_write(write, tree)).min(),
            Update::DeleteTree { .. } => Some(Pressure::Low),
            Update::OpenSession { .. }
            | Update::BindSession
            | Update::CloseSession
            | Update::Restore(_)
            | Update::Tenant(_)
            | Update::Takeover(_) => None,
        }
    }

    fn threshold_for_write(write: &WriteOp, tree: &Tree) -> Option<Pressure> {
        if matches!(write, WriteOp::Create { .. } | WriteOp::Check { .. }) {
            return None;
        }
        let stat = tree.stat(write.path().as_str())?;
        if stat.data_length as usize > SMALL_VALUE_BYTES_MAX {
            Some(Pressure::Low)
        } else if stat.ephemeral_owner.is_some() {
            None
        } else {
            Some(Pressure::High)
        }
    }
}

type ThrottledWrite = (OutboxId, Tag, Request);

#[derive(Clone, Copy, Debug)]
struct OwnPressure {
    level: Pressure,
    /// When the snapshot first came under any pressure.
    since_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct SnapshotPressure {
    /// How short of memory this server's own snapshot is for the old versions of znodes. `None` if it has enough, or if
    /// no snapshot is being written.
    own: Option<OwnPressure>,
    /// For each [`Pressure`], the time until which another server's report of it stays in force.
    reported_until_ms: [u64; 3],
    /// The highest shortage of memory for snapshots that this server has reported to others since the last tick. Only a
    /// higher one is sent before the next tick.
    announced: Option<Pressure>,
    /// For each client that expects its replies in order and has a throttled write, the time at which the wait ends.
    /// The write itself stays in the client's queue of requests, so that later ones cannot overtake it.
    ordered: BTreeMap<OutboxId, u64>,
    /// The throttled writes of clients that accept their replies in any order. There is one queue for the writes that
    /// wait from [`Pressure::Low`] on, and one for those that wait from [`Pressure::High`] on. Each is sorted by the
    /// end of the wait, and then by the number of the arrival.
    unordered: [BTreeMap<(u64, u64), ThrottledWrite>; 2],
    unordered_bytes: usize,
    arrivals: u64,
}

impl SnapshotPressure {
    /// Whether the snapshot that this server is writing is short of memory. Writes may also be throttled for the
    /// snapshot of another server, which does not count here.
    pub(crate) fn is_own(&self) -> bool {
        self.own.is_some()
    }

    /// Updates the level of throttling from the `pinned_bytes` of old znode versions that this server's snapshot keeps,
    /// of which it may have `share_bytes`. All writes that could add to them wait from half of that on. The other half
    /// is for the writes that are proposed already, and for those whose wait has run out.
    pub(crate) fn measure(&mut self, pinned_bytes: usize, share_bytes: usize, cx: &mut Context) {
        let level = if pinned_bytes > share_bytes {
            Some(Pressure::Full)
        } else if pinned_bytes > share_bytes / 2 {
            Some(Pressure::High)
        } else if pinned_bytes > share_bytes / 4 {
            Some(Pressure::Low)
        } else {
            None
        };
        let since_ms = self.own.map_or(cx.now_ms(), |own| own.since_ms);
        self.own = level.map(|level| OwnPressure { level, since_ms });
        self.announce(cx);
    }

    pub(crate) fn on_reported(&mut self, pressure: Pressure, cx: &Context) {
        self.reported_until_ms[pressure as usize] = cx.now_ms() + REPORT_MS;
    }

    /// Whether the leader has to refuse an update. It cannot let the update wait instead, because all later writes of
    /// all clients would wait behind it.
    pub(crate) fn refuses(&self, update: &Update, cx: &Context) -> bool {
        self.current(cx) == Some(Pressure::Full) && Pressure::threshold_for(update, &cx.tree).is_some()
    }

    /// Whether this learner has to withhold its acknowledgements. It does so if its snapshot has no memory left for old
    /// versions of znodes, and the leader does not throttle writes for it. Looking like a slow disk is then the only
    /// way to make the leader send less.
    pub(crate) fn withholds_acks(&self, cx: &Context) -> bool {
        let is_full = self.own.is_some_and(|own| own.level == Pressure::Full);
        let is_learner = matches!(cx.agreement.zab.role(), Role::Following | Role::Observing);
        is_full && is_learner && self.report_for_leader(cx).is_none()
    }

    /// Returns `None` if a request may begin under the present pressure. Otherwise returns the lowest pressure under
    /// which the request has to wait, so that it can go on when the pressure falls below that.
    pub(crate) fn throttles(&self, request: &Request, cx: &Context) -> Option<Pressure> {
        let Op::Update(update) = &request.op else { return None };
        let current = self.current(cx)?;
        Pressure::threshold_for(update, &cx.tree).filter(|threshold| *threshold <= current)
    }

    /// Whether a client's next write still has to wait, because a snapshot in progress is short of memory for the
    /// values that writes replace. All queued requests of the client share one deadline, so that ten pipelined writes
    /// do not wait ten times as long.
    pub(crate) fn holds_deferred(&mut self, outbox: OutboxId, request: &Request, cx: &Context) -> bool {
        if self.throttles(request, cx).is_none() {
            return false;
        }
        let until_ms = *self.ordered.entry(outbox).or_insert_with(|| end_of_wait_ms(outbox, request, cx));
        cx.now_ms() < until_ms
    }

    /// Lets a write wait until a snapshot's shortage of memory falls below `threshold`, or the write's time is up. No
    /// earlier request of the same client may still be waiting to begin.
    pub(crate) fn hold(&mut self, threshold: Pressure, outbox: OutboxId, tag: Tag, request: Request, cx: &mut Context) {
        let until_ms = end_of_wait_ms(outbox, &request, cx);
        if cx.pipeline.is_ordered(outbox) {
            self.ordered.insert(outbox, until_ms);
            cx.pipeline.defer(outbox, tag, request);
            return;
        }
        cx.pipeline.load.add_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
        self.unordered_bytes += request.memory_bytes();
        self.arrivals += 1;
        self.unordered[threshold as usize].insert((until_ms, self.arrivals), (outbox, tag, request));
    }

    /// Takes the next throttled write that may begin now, among those of clients that accept their replies in any
    /// order.
    ///
    /// Writes are also released early if together they take more than `share_bytes`. Flow control alone does not bound
    /// them: a canceled call frees its reservation, but its write stays in this queue.
    pub(crate) fn next_released(&mut self, share_bytes: usize, cx: &mut Context) -> Option<ThrottledWrite> {
        let is_full = self.unordered_bytes > share_bytes.max(WAITING_BYTES_MAX);
        let current = self.current(cx);
        for threshold in [Pressure::High, Pressure::Low] {
            let Some(first) = self.unordered[threshold as usize].first_entry() else { continue };
            let (until_ms, _) = *first.key();
            if is_full || current < Some(threshold) || until_ms <= cx.now_ms() {
                let (outbox, tag, request) = first.remove();
                cx.pipeline.load.remove_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
                self.unordered_bytes -= request.memory_bytes();
                return Some((outbox, tag, request));
            }
        }
        None
    }

    /// Lets each client with a throttled write check whether its wait is over. Also allows this server to report the
    /// present level of throttling to the others again.
    pub(crate) fn tick(&mut self, cx: &mut Context) {
        self.announced = None;
        self.ordered.retain(|outbox, _| cx.pipeline.get(*outbox).is_some_and(|lane| lane.first_deferred().is_some()));
        for outbox in self.ordered.keys() {
            cx.pipeline.continue_later(*outbox);
        }
        if self.current(cx).is_none() {
            self.ordered.clear();
        }
    }

    /// The highest pressure of this server's own snapshot, and of those that other servers have reported recently.
    fn current(&self, cx: &Context) -> Option<Pressure> {
        let is_reported = |pressure: &Pressure| cx.now_ms() < self.reported_until_ms[*pressure as usize];
        let reported = [Pressure::Full, Pressure::High, Pressure::Low].into_iter().find(is_reported);
        reported.max(self.own.map(|own| own.level))
    }

    /// The pressure that this server asks its leader to apply to the whole ensemble. An observer asks for none: no
    /// write needs its acknowledgement, so it can simply fall behind.
    fn report_for_leader(&self, cx: &Context) -> Option<Pressure> {
        let own = self.own?;
        let can_report = cx.agreement.zab.role() == Role::Following;
        (can_report && cx.now_ms() < own.since_ms + REPORTING_MS_MAX).then_some(own.level)
    }

    fn announce(&mut self, cx: &mut Context) {
        let Some(current) = self.current(cx) else { return };
        if Some(current) <= self.announced {
            return;
        }
        self.announced = Some(current);
        if cx.agreement.is_established_leader() {
            for server in cx.agreement.zab.members().into_keys() {
                if let Some(connection) = cx.agreement.zab.connection_with(server) {
                    cx.agreement.send_to_learner(connection, &ToLearner::Pressure(current));
                }
            }
        } else if let Some(own) = self.report_for_leader(cx) {
            cx.agreement.send_to_leader(&ToLeader::Pressure(own));
        }
    }
}

/// The time at which a throttled write goes on despite the pressure. The wait leaves the write half of the time to its
/// deadline, and is too short to endanger its session.
fn end_of_wait_ms(outbox: OutboxId, request: &Request, cx: &Context) -> u64 {
    let session_id = request.session.map_or_else(|| cx.pipeline.session(outbox), |(id, _)| id);
    let session = cx.tree.session(session_id);
    let for_session_ms = session.map_or(u64::MAX, |session| u64::from(session.timeout_ms) / SESSION_DIVISOR);
    let for_deadline_ms = request.deadline_ms.saturating_sub(cx.now_ms()) / 2;
    cx.now_ms() + WAIT_MS_MAX.min(for_session_ms).min(for_deadline_ms)
}
