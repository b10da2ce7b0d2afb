//! `Observer`: while this server leads, keeps the replicated state a copy of ZooKeeper's.
//!
//! Once this ensemble decides, the observer only checks whether ZooKeeper still runs and commits writes. On the way
//! back, it waits for a ZooKeeper that runs with the export.

use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate_jute::disk::LogRecord;
use quorate_replica::{Delivery, Order};
use quorate_runtime::clock::Clock;
use quorate_runtime::inbox::Inbox;
use quorate_runtime::takeover_view::TakeoverView;
use quorate_types::takeover::{Phase, Source, SourceState};
use quorate_types::{Caller, Code, Error, LocalOp, Request, SessionId, Tag, Takeover, TakeoverRequest, Update, Zxid};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::call;
use super::leader_link::{Failure, LeaderLink};
use super::load::load;
use super::metrics::TakeoverMetrics;
use super::problem::Problem;
use super::translation::{is_write_of_client, new_configuration, translate};
use crate::TakeoverConfig;
use crate::protocol::{Backlog, ObservedTxn, Protocol, Wanted};
use crate::state::State;

/// Maximum txns and bytes that are proposed together. The next ones wait until these are committed.
const BATCH_TXNS_MAX: usize = 2_048;
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Interval of reports to the replica, if only the lag changes.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);

/// Time after the sentinel in which ZooKeeper may commit requests that the relays passed on before they closed. Their
/// clients got no reply.
const IN_FLIGHT_GRACE: Duration = Duration::from_secs(2);

/// Maximum number of sessions whose first late write is logged.
const LATE_WRITERS_MAX: usize = 10_000;

pub(super) struct Observer {
    config: TakeoverConfig,
    inbox: Inbox,
    views: watch::Receiver<TakeoverView>,
    clock: Clock,
    metrics: TakeoverMetrics,
    /// What the replica is told, except for the lag.
    source: watch::Sender<Source>,
    /// When the oldest txn that is being stored was received.
    oldest: Cell<Option<Instant>>,
    /// How long the last attempt took until ZooKeeper's state was stored or refused.
    loading: Cell<Duration>,
    /// Whether the txns after the followed one are of no use.
    needs_reload: Cell<bool>,
    /// Different digests lead to one reload: they may also be a fault of ZooKeeper, which no reload mends.
    has_compared_in_vain: Cell<bool>,
    /// The sessions whose late writes were logged.
    late_writers: RefCell<HashSet<SessionId>>,
}

impl Observer {
    /// Starts a thread, because decoding a large state would stall the driver. It holds `running` until `stop`.
    pub(super) fn start(
        config: TakeoverConfig,
        inbox: Inbox,
        views: watch::Receiver<TakeoverView>,
        clock: Clock,
        metrics: TakeoverMetrics,
        running: TaskTrackerToken,
        stop: CancellationToken,
    ) -> std::io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let run = move || {
            let observer = Observer {
                config,
                inbox,
                views,
                clock,
                metrics,
                source: watch::Sender::default(),
                oldest: Cell::default(),
                loading: Cell::default(),
                needs_reload: Cell::default(),
                has_compared_in_vain: Cell::default(),
                late_writers: RefCell::default(),
            };
            runtime.block_on(stop.run_until_cancelled(observer.run()));
            // The conversion of a large state is not waited for.
            runtime.shutdown_background();
            drop(running);
        };
        std::thread::Builder::new().name("takeover".to_owned()).spawn(run).map(drop)
    }

    async fn run(&self) {
        let is_needed = |view: &TakeoverView| view.leads && view.phase().is_some_and(|phase| phase != Phase::Ended);
        loop {
            self.wait_for(is_needed).await;
            tokio::select! {
                _ = self.wait_for(|view| !is_needed(view)) => {}
                never = self.follow() => match never {},
                never = self.report() => match never {},
            }
            self.source.send_replace(Source::default());
            self.needs_reload.set(false);
            self.oldest.set(None);
            self.metrics.lag.set(0.0);
        }
    }

    /// Tells the replica about the connection with ZooKeeper.
    async fn report(&self) -> Infallible {
        let mut source = self.source.subscribe();
        let mut last_live = Instant::now();
        // Those of earlier takeovers and terms.
        let mut earlier_writes = self.metrics.late_writes.get();
        loop {
            if self.takeover().phase != Phase::Leading {
                earlier_writes = self.metrics.late_writes.get();
                self.late_writers.take();
            }
            let lag = self.oldest.get().map_or(Duration::ZERO, |received| received.elapsed());
            let lag_ms = lag.as_millis() as u64;
            let late_writes = self.metrics.late_writes.get() - earlier_writes;
            let report = Source { lag_ms, late_writes, ..source.borrow_and_update().clone() };
            if report.state == SourceState::Live || !self.takeover().phase.follows() {
                last_live = Instant::now();
            }
            self.metrics.lag.set(lag.max(last_live.elapsed()).as_secs_f64());
            // Fails only if this server no longer leads.
            let _ = call(&self.inbox, TakeoverRequest::Source(report)).await;
            let _ = tokio::time::timeout(REPORT_INTERVAL, source.changed()).await;
        }
    }

    async fn follow(&self) -> Infallible {
        let mut logged = String::new();
        loop {
            self.loading.take();
            let Err(problem) = self.follow_leader().await;
            self.oldest.set(None);
            self.needs_reload.set(self.needs_reload.get() || problem.needs_reload());
            let text = problem.to_string();
            match &problem {
                Problem::Lost(_) | Problem::OtherPhase => tracing::info!(reason = text, "disconnected from ZooKeeper"),
                _ if text != logged => tracing::error!(error = text, "cannot follow ZooKeeper"),
                _ => {}
            }
            logged.clone_from(&text);
            self.source.send_replace(match problem {
                Problem::EarlierEpoch { .. } => Source::absent(text),
                _ => Source { problem: text, ..Source::default() },
            });
            sleep(problem.pause(self.loading.get())).await;
        }
    }

    /// Connects to ZooKeeper's leader, and follows it until something goes wrong.
    async fn follow_leader(&self) -> Result<Infallible, Problem> {
        // A new leader may not have applied all committed txns yet.
        call(&self.inbox, LocalOp::Sync).await.map_err(Problem::NotStored)?;
        let link = self.find_leader().await;
        let wanted = self.choose_wanted(&link)?;
        let began = Instant::now();
        let address = link.address.clone();
        let epoch = link.epoch;
        tracing::info!(address, epoch = epoch.0, "connected to ZooKeeper's leader");
        self.source.send_replace(Source { state: SourceState::Loading, address, epoch, ..Source::default() });
        let backlog = Backlog::default();
        let (protocol, state) = Protocol::synchronize(link, wanted, &backlog).await?;
        self.note_configuration(&protocol.configuration);
        let observing = async {
            let Err(problem) = protocol.run(&backlog, self.views.clone()).await;
            // What was received is committed, so it is stored first.
            backlog.close();
            Ok(problem)
        };
        let storing = async {
            if let Some((state, zxid)) = state {
                let loaded = self.load(state, zxid).await;
                self.loading.set(began.elapsed());
                loaded?;
            }
            self.source.send_modify(|source| source.state = SourceState::Live);
            self.store(&backlog, matches!(wanted, Wanted::NewTxns(_))).await
        };
        let (problem, ()) = tokio::try_join!(observing, storing)?;
        Err(problem)
    }

    async fn find_leader(&self) -> LeaderLink {
        let failures = std::cell::RefCell::new(vec![None; self.config.follow.len()]);
        let on_failure = |index: usize, failure: Failure| {
            let mut failures = failures.borrow_mut();
            if failures[index].replace(failure) == failures[index] {
                return;
            }
            // Those that do not lead fail at once, before the leader has answered.
            if let Some(failures) = failures.iter().cloned().collect::<Option<Vec<_>>>() {
                let texts: Vec<&str> = failures.iter().map(|failure| failure.text.as_str()).collect();
                let problem = format!("no leader of ZooKeeper answers: {}", texts.join(", "));
                if self.takeover().phase.follows() {
                    tracing::warn!(error = problem, "cannot follow ZooKeeper");
                }
                self.source.send_replace(match failures.iter().any(|failure| failure.answers) {
                    true => Source { problem, ..Source::default() },
                    false => Source::absent(problem),
                });
            }
        };
        LeaderLink::find(&self.config, on_failure).await
    }

    /// A line `server.N` has an address for clients after a semicolon.
    fn note_configuration(&self, lines: &[u8]) {
        self.source.send_modify(|source| source.announces_addresses = lines.contains(&b';'));
    }

    fn choose_wanted(&self, link: &LeaderLink) -> Result<Wanted, Problem> {
        let Takeover { phase, since, followed, .. } = self.takeover();
        match (phase, followed) {
            (Phase::Leading | Phase::Ended, _) => Ok(Wanted::NewTxns(followed.unwrap_or_default())),
            (Phase::Returning, _) if link.epoch <= since.epoch() => Err(Problem::NotExported(link.address.clone())),
            (Phase::Returning, _) | (_, None) => Ok(Wanted::State),
            (_, Some(followed)) if link.epoch < followed.epoch() => {
                Err(Problem::EarlierEpoch { found: link.epoch, followed: followed.epoch() })
            }
            (_, Some(_)) if self.needs_reload.get() => Ok(Wanted::State),
            (_, Some(followed)) => Ok(Wanted::TxnsAfter(followed)),
        }
    }

    async fn load(&self, state: State, zxid: Zxid) -> Result<(), Problem> {
        // The replica ends these phases by itself: it aborts a switch, and has been told that ZooKeeper has returned.
        if self.wait_for(|view| !matches!(view.phase(), Some(Phase::Closing | Phase::Returning))).await.decides {
            return Err(Problem::OtherPhase);
        }
        let znodes = load(&self.inbox, state, zxid, self.clock.now().wall_ms).await?;
        self.needs_reload.set(false);
        tracing::info!(%zxid, znodes, "loaded ZooKeeper's state");
        Ok(())
    }

    /// Handles the txns in the `backlog` until it is closed.
    async fn store(&self, backlog: &Backlog, only_observes: bool) -> Result<(), Problem> {
        // Set once this ensemble decides: from when on ZooKeeper's writes are late.
        let mut late_from = only_observes.then(Instant::now);
        while let Some(txns) = backlog.take(BATCH_TXNS_MAX, BATCH_BYTES_MAX).await {
            let phase = self.takeover().phase;
            match late_from {
                Some(late_from) if phase == Phase::Leading => self.count_late_writes(&txns, late_from)?,
                None if phase.follows() => {
                    self.oldest.set(txns.first().map(|txn| txn.received));
                    self.propose(&txns).await?;
                    self.oldest.set(None);
                    if let Some(closing) = txns.last().and_then(|txn| txn.sentinel_of) {
                        late_from = self.report_sentinel(closing).await?.then(|| Instant::now() + IN_FLIGHT_GRACE);
                    }
                }
                _ => return Err(Problem::OtherPhase),
            }
        }
        Ok(())
    }

    /// Proposes the txns, and checks the state after them.
    async fn propose(&self, txns: &[ObservedTxn]) -> Result<(), Problem> {
        let caller = Arc::new(Caller::server());
        let mut last = Zxid::ZERO;
        let mut requests = Vec::with_capacity(txns.len());
        for (tag, txn) in (0..).zip(txns) {
            let record = LogRecord::decode(&txn.record)?;
            let step = translate(&record, txn.after)?;
            if let Some(lines) = new_configuration(&record) {
                self.note_configuration(lines);
            }
            requests.push((Tag(tag), Request::new(Update::Takeover(step), Arc::clone(&caller))));
            last = record.zxid;
        }
        self.call_in_order(requests).await.map_err(Problem::NotStored)?;
        let takeover = self.takeover();
        if takeover.followed < Some(last) {
            return Err(Problem::Discontinuous(takeover.followed.unwrap_or(txns[0].after)));
        }
        match takeover.differs() && !self.has_compared_in_vain.replace(true) {
            true => Err(Problem::Differs(last)),
            false => Ok(()),
        }
    }

    async fn call_in_order(&self, requests: Vec<(Tag, Request)>) -> Result<(), Error> {
        let closed = || Error::new(Code::Unavailable, "the server is shutting down");
        let mut unanswered = requests.len();
        let (sender, mut receiver) = self.inbox.open(Order::Fifo);
        sender.send(requests).await.map_err(|_| closed())?;
        let mut deliveries = Vec::new();
        while unanswered > 0 {
            receiver.next(&mut deliveries, usize::MAX).await.ok_or_else(closed)?;
            for delivery in deliveries.drain(..) {
                match delivery {
                    Delivery::Reply { response: Err(error), .. } | Delivery::Close(error) => return Err(error),
                    _ => unanswered -= 1,
                }
            }
        }
        Ok(())
    }

    /// Reports that the state contains the sentinel, and waits for the next phase. Returns whether this ensemble decides.
    async fn report_sentinel(&self, closing: Zxid) -> Result<bool, Problem> {
        call(&self.inbox, TakeoverRequest::Sentinel { closing }).await.map_err(Problem::NotStored)?;
        let has_next_phase =
            |view: &TakeoverView| view.takeover.as_ref().is_none_or(|takeover| takeover.since != closing);
        Ok(self.wait_for(has_next_phase).await.decides)
    }

    fn count_late_writes(&self, txns: &[ObservedTxn], late_from: Instant) -> Result<(), Problem> {
        for txn in txns.iter().filter(|txn| txn.received >= late_from) {
            let record = LogRecord::decode(&txn.record)?;
            if !is_write_of_client(&record) {
                continue;
            }
            let mut writers = self.late_writers.borrow_mut();
            let is_new_writer = writers.len() < LATE_WRITERS_MAX && writers.insert(record.session);
            if (self.metrics.late_writes.inc() + 1).is_power_of_two() || is_new_writer {
                tracing::error!(
                    session = %record.session,
                    zxid = %record.zxid,
                    count = self.metrics.late_writes.get(),
                    "ZooKeeper has committed a write after the takeover, which Quorate does not have: stop ZooKeeper"
                );
            }
        }
        Ok(())
    }

    fn takeover(&self) -> Takeover {
        self.views.borrow().takeover.clone().expect("the state of a takeover is never removed")
    }

    async fn wait_for(&self, is_reached: impl FnMut(&TakeoverView) -> bool) -> TakeoverView {
        self.views.clone().wait_for(is_reached).await.expect("the inbox keeps the sender").clone()
    }
}
