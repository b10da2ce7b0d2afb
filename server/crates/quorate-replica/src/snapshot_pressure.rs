//! `SnapshotPressure`: keeps the old versions of znodes that a snapshot pins within their share of the memory.
//!
//! Under pressure a snapshot is written without pauses, and the writes that would pin much wait for it. They wait at
//! the server of their client and before they begin, because there they delay no other client. So a follower reports
//! its pressure to the leader, and the leader announces the highest one to all learners.
//!
//! That is no guarantee: a write waits only as long as its client would, and servers of older releases let none wait.
//! So once the share of a voter is used up, the leader refuses these writes. A learner for which the leader does not do
//! that acts as if its disk were slow.

use alloc::collections::BTreeMap;

use quorate_tree::Tree;
use quorate_types::{Features, Op, OutboxId, Request, Role, ServerId, Tag, Update, WriteOp};

use crate::context::Context;
use crate::limits::{SMALL_VALUE_BYTES_MAX, TICK_MS, WAITING_BYTES_MAX};
use crate::messages::{ToLeader, ToLearner};
use crate::pipeline::unpooled_bytes;

/// Maximum wait of a write. The libraries leave a server that is silent for much longer.
const WAIT_MS_MAX: u64 = 2_000;

/// A write waits at most for its session's timeout divided by this, because pings stand behind it.
const SESSION_DIVISOR: u64 = 4;

/// Time for which the report of another server counts. It is repeated in each tick, and so needs no withdrawal.
const REPORT_MS: u64 = 5 * TICK_MS;

/// A follower stops reporting after this time, so that its broken disk does not slow down the ensemble for good.
const REPORTING_MS_MAX: u64 = 20_000;

/// Which writes wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    /// Those that change znodes with large values, or whole subtrees.
    Low,
    /// Also those that change any persistent znode. Locks need none of them.
    High,
    /// The same writes wait, and the leader refuses them.
    Full,
}

impl Pressure {
    /// The lowest pressure under which an update waits.
    pub(crate) fn stopping(update: &Update, tree: &Tree) -> Option<Pressure> {
        let of_write = |write: &WriteOp| {
            let has_old_version = !matches!(write, WriteOp::Create { .. } | WriteOp::Check { .. });
            let stat = tree.stat(write.path().as_str()).filter(|_| has_old_version)?;
            match stat.data_length as usize > SMALL_VALUE_BYTES_MAX {
                true => Some(Pressure::Low),
                false => (!stat.ephemeral_owner.is_some()).then_some(Pressure::High),
            }
        };
        match update {
            Update::Write(write) => of_write(write),
            Update::Multi(writes) => writes.iter().filter_map(of_write).min(),
            other => matches!(other, Update::DeleteTree { .. }).then_some(Pressure::Low),
        }
    }
}

type WaitingWrite = (OutboxId, Tag, Request);

#[derive(Debug, Default)]
pub(crate) struct SnapshotPressure {
    /// That of this server's snapshot, and since when it has any.
    own: Option<(Pressure, u64)>,
    /// By [`Pressure`]: until when the last such report counts.
    reported_until_ms: [u64; 3],
    /// What this server has told others in this tick.
    told: Option<Pressure>,
    /// Until when the deferred writes of ordered outboxes wait.
    ordered: BTreeMap<OutboxId, u64>,
    /// The writes of unordered outboxes, by the pressure that stops them, the end of their wait, and their arrival.
    /// As with deferred requests, their [`unpooled_bytes`] count towards [`WAITING_BYTES_MAX`].
    unordered: [BTreeMap<(u64, u64), WaitingWrite>; 2],
    unordered_bytes: usize,
    arrivals: u64,
}

impl SnapshotPressure {
    /// Whether this server's own snapshot is under pressure.
    pub(crate) fn is_own(&self) -> bool {
        self.own.is_some()
    }

    /// Half of the share is left for the writes that are under way, and for those that can wait no longer.
    pub(crate) fn measure(&mut self, pinned_bytes: usize, share_bytes: usize, cx: &mut Context) {
        let thresholds = [(Pressure::Full, 1), (Pressure::High, 2), (Pressure::Low, 4)];
        let exceeded = thresholds.into_iter().find(|(_, divisor)| pinned_bytes > share_bytes / divisor);
        let since_ms = self.own.map_or(cx.now_ms(), |(_, since_ms)| since_ms);
        self.own = exceeded.map(|(pressure, _)| (pressure, since_ms));
        self.tell_others(cx);
    }

    pub(crate) fn on_reported(&mut self, pressure: Pressure, cx: &Context) {
        self.reported_until_ms[pressure as usize] = cx.now_ms() + REPORT_MS;
    }

    fn current(&self, cx: &Context) -> Option<Pressure> {
        let is_reported = |pressure: &Pressure| cx.now_ms() < self.reported_until_ms[*pressure as usize];
        let reported = [Pressure::Full, Pressure::High, Pressure::Low].into_iter().find(is_reported);
        reported.max(self.own.map(|(pressure, _)| pressure))
    }

    /// Whether a leader refuses an update. It cannot wait there, because all later writes would wait behind it.
    pub(crate) fn refuses(&self, update: &Update, cx: &Context) -> bool {
        self.current(cx) == Some(Pressure::Full) && Pressure::stopping(update, &cx.tree).is_some()
    }

    /// Whether this server has to withhold its acknowledgements, as the only way to make its leader send less.
    pub(crate) fn withholds(&self, cx: &Context) -> bool {
        matches!(self.own, Some((Pressure::Full, _)))
            && matches!(cx.agreement.zab.role(), Role::Following | Role::Observing)
            && self.for_leader(cx).is_none()
    }

    /// An observer reports nothing, because no write needs its acknowledgement.
    fn for_leader(&self, cx: &Context) -> Option<Pressure> {
        let (own, since_ms) = self.own?;
        let is_heard = cx.agreement.zab.role() == Role::Following && knows(cx.agreement.leader(), cx);
        (is_heard && cx.now_ms() < since_ms + REPORTING_MS_MAX).then_some(own)
    }

    fn tell_others(&mut self, cx: &mut Context) {
        let Some(current) = self.current(cx).filter(|current| Some(*current) > self.told) else { return };
        self.told = Some(current);
        if cx.agreement.is_established_leader() {
            for server in cx.agreement.zab.members().into_keys() {
                if let Some(connection) = cx.agreement.zab.connection_with(server).filter(|_| knows(server, cx)) {
                    cx.agreement.send_to_learner(connection, &ToLearner::Pressure(current));
                }
            }
        } else if let Some(own) = self.for_leader(cx) {
            cx.agreement.send_to_leader(&ToLeader::Pressure(own));
        }
    }

    /// If a request has to wait: the lowest pressure under which it does.
    pub(crate) fn stops(&self, request: &Request, cx: &Context) -> Option<Pressure> {
        let Op::Update(update) = &request.op else { return None };
        let current = self.current(cx)?;
        Pressure::stopping(update, &cx.tree).filter(|stopping| *stopping <= current)
    }

    /// Whether the first deferred request of an ordered outbox has to wait. The requests behind it share its wait, so
    /// that their waits do not add up.
    pub(crate) fn holds_deferred(&mut self, outbox: OutboxId, request: &Request, cx: &Context) -> bool {
        self.stops(request, cx).is_some()
            && cx.now_ms() < *self.ordered.entry(outbox).or_insert_with(|| end_of_wait_ms(outbox, request, cx))
    }

    /// Lets a request wait, before which its outbox has deferred none.
    pub(crate) fn hold(&mut self, stopping: Pressure, outbox: OutboxId, tag: Tag, request: Request, cx: &mut Context) {
        let until_ms = end_of_wait_ms(outbox, &request, cx);
        if cx.pipeline.is_ordered(outbox) {
            self.ordered.insert(outbox, until_ms);
            return cx.pipeline.defer(outbox, tag, request);
        }
        cx.pipeline.load.add_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
        self.unordered_bytes += request.memory_bytes();
        self.arrivals += 1;
        self.unordered[stopping as usize].insert((until_ms, self.arrivals), (outbox, tag, request));
    }

    /// Takes a write of an unordered outbox whose wait is over. It ends early if more wait than the pool's `share_bytes`
    /// admit: a canceled call gives up its room, but leaves its write here.
    pub(crate) fn next_released(&mut self, share_bytes: usize, cx: &mut Context) -> Option<WaitingWrite> {
        let is_full = self.unordered_bytes > share_bytes.max(WAITING_BYTES_MAX);
        let current = self.current(cx);
        let (outbox, tag, request) = [Pressure::High, Pressure::Low].into_iter().find_map(|stopping| {
            let first = self.unordered[stopping as usize].first_entry()?;
            (is_full || Some(stopping) > current || first.key().0 <= cx.now_ms()).then(|| first.remove())
        })?;
        cx.pipeline.load.remove_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
        self.unordered_bytes -= request.memory_bytes();
        Some((outbox, tag, request))
    }

    /// Lets the ordered outboxes try again, and makes the next report due.
    pub(crate) fn tick(&mut self, cx: &mut Context) {
        self.told = None;
        let has_pressure = self.current(cx).is_some();
        self.ordered.retain(|outbox, _| {
            let is_waiting = cx.pipeline.get(*outbox).is_some_and(|lane| lane.first_deferred().is_some());
            if is_waiting {
                cx.pipeline.continue_later(*outbox);
            }
            is_waiting && has_pressure
        });
    }
}

fn knows(server: ServerId, cx: &Context) -> bool {
    cx.agreement.zab.features_of(server).contains(Features::SNAPSHOT_PRESSURE)
}

fn end_of_wait_ms(outbox: OutboxId, request: &Request, cx: &Context) -> u64 {
    let session = cx.tree.session(request.session.map_or_else(|| cx.pipeline.session(outbox), |(id, _)| id));
    let for_session_ms = session.map_or(u64::MAX, |session| u64::from(session.timeout_ms) / SESSION_DIVISOR);
    cx.now_ms() + WAIT_MS_MAX.min(for_session_ms).min(request.deadline_ms.saturating_sub(cx.now_ms()) / 2)
}
