//! `DiskHistory`: runs the [replays](Replay) that read the past from the log, and keeps the archive within its limits.
//!
//! A replay takes seconds, and any tenant can ask for one. So only one runs at a time, on a thread with a low priority,
//! in counted memory. Each tenant has at most one in the queue for that turn, so tenants take turns. A replay ends when
//! its caller leaves, and gives up its turn if its caller reads too slowly while others wait.

mod slewed_clock;

use std::collections::HashMap;
use std::io::ErrorKind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use quorate_net::memory::{Category, Charge, PROCESS};
use quorate_net::panics;
use quorate_replica::{Delivery, Question, Replay};
use quorate_storage::{RealDisk, Retention};
use quorate_sync::Mutex;
use quorate_tree::Tenants;
use quorate_types::{Caller, Code, Error, Tag, TenantName, Zxid};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use self::slewed_clock::SlewedClock;
use crate::durable::{LogReader, Progress, Reach, Span};
use crate::handles::Handles;

/// Interval at which the archive is pruned, and its reach measured.
const PRUNE_INTERVAL: Duration = Duration::from_secs(5);

/// Interval between two reports to the caller: well below the time after which clients leave a silent server.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);

/// Maximum time that a replay waits for its turn.
const QUEUED_MAX: Duration = Duration::from_secs(600);

/// Maximum time that a replay waits for this server's log to have all txns that are applied.
const DURABLE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The time that a replay may spend waiting for its caller, in all, before it gives way to other replays.
const SLOW_READER_MAX: Duration = Duration::from_secs(10);

/// Maximum memory of the subtree in a replay: about 300,000 small znodes.
const SUBTREE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A replay asks the process for memory in steps of this size.
const MEMORY_STEP_BYTES: usize = 4 * 1024 * 1024;

/// How much nicer the thread of a replay is than the others. On a busy core, it gets a tenth of the time.
const NICENESS: i32 = 10;

#[derive(Default)]
pub struct DiskHistory {
    /// `None` if the retention is off.
    log: OnceLock<Option<(LogReader<RealDisk>, Retention)>>,
    reach: Mutex<Reach>,
    turn: tokio::sync::Mutex<()>,
    /// For each tenant that has replays, the right to queue for the turn.
    tickets: Mutex<HashMap<Option<TenantName>, Weak<tokio::sync::Mutex<()>>>>,
    /// Number of the replays that run or wait.
    replays: AtomicUsize,
}

/// What the caller of a replay gets. The last one is a reply that ends a tree or a list, or has an error.
#[derive(Debug)]
pub enum Report {
    /// Other replays come first.
    Queued,
    Percent(u32),
    Delivery(Delivery),
}

impl DiskHistory {
    /// Makes the log available for replays. The returned task prunes the archive. `last_txn_ms` is 0 without data.
    pub fn start(
        handles: Arc<Handles>,
        reader: LogReader<RealDisk>,
        retention: Retention,
        last_txn_ms: i64,
    ) -> impl Future<Output = ()> + Send {
        let is_on = retention.duration_ms > 0;
        handles.disk_history.log.get_or_init(|| is_on.then(|| (reader.clone(), retention)));
        let mut clock = SlewedClock::new((last_txn_ms != 0).then_some(last_txn_ms), handles.clock.now());
        async move {
            let mut has_failed = false;
            loop {
                let reader = reader.clone();
                let timeline = handles.published.header().timeline;
                let tenants = handles.published.tenants();
                let now = handles.clock.now();
                let slewed_ms = clock.read(now);
                let prune = move || reader.prune(&retention, timeline, tenants.as_deref(), slewed_ms);
                match tokio::task::spawn_blocking(prune).await {
                    Ok(Ok(reach)) => {
                        let horizon_ms = retention.horizon_ms(now.wall_ms);
                        let since_ms = if is_on { reach.since_ms.map(|ms| ms.max(horizon_ms)) } else { None };
                        *handles.disk_history.reach.lock() = Reach { since_ms, ..reach };
                        handles.metrics.volume.archive.set(reach.archive_bytes);
                        has_failed = false;
                    }
                    // A file may just have been purged.
                    Ok(Err(error)) if has_failed || error.source.kind() == ErrorKind::NotFound => {
                        tracing::debug!(%error, "archive not pruned");
                    }
                    Ok(Err(error)) => {
                        tracing::warn!(%error, "archive not pruned; if an archived file stays unreadable, delete it");
                        has_failed = true;
                    }
                    Err(_) => return,
                }
                sleep(PRUNE_INTERVAL).await;
            }
        }
    }

    /// How far back a replay can reach.
    pub fn reach(&self) -> Reach {
        *self.reach.lock()
    }

    /// Answers a question as of the applied txn `present`. Dropping the receiver ends the replay.
    pub fn ask(
        handles: Arc<Handles>,
        question: Question,
        caller: Arc<Caller>,
        present: Zxid,
    ) -> mpsc::Receiver<Report> {
        let (reports, receiver) = mpsc::channel(1);
        tokio::spawn(async move {
            let history = &handles.disk_history;
            history.replays.fetch_add(1, Ordering::Relaxed);
            let outcome = history.run(question, caller, present, &reports, &handles).await;
            history.replays.fetch_sub(1, Ordering::Relaxed);
            if let Err(error) = outcome {
                let failure = Delivery::Reply { tag: Tag(0), zxid: present, response: Err(error) };
                // The caller may have left.
                let _ = reports.send(Report::Delivery(failure)).await;
            }
        });
        receiver
    }

    async fn run(
        &self,
        question: Question,
        caller: Arc<Caller>,
        present: Zxid,
        reports: &mpsc::Sender<Report>,
        handles: &Handles,
    ) -> Result<(), Error> {
        let tenants = handles.published.tenants();
        let log = self.log.get().ok_or_else(|| Error::new(Code::Unavailable, "this server has no log"))?;
        let Some((reader, retention)) = log.clone() else {
            let detail = "this is older than the history in memory, and the setting `log_retention` is off";
            return Err(Error::at(Code::Compacted, question.top(), detail));
        };
        let span = Span { horizon_ms: retention.horizon_ms(handles.clock.now().wall_ms), present };
        let ticket = self.ticket_of(caller.tenant.as_ref());
        let _ = reports.try_send(Report::Percent(0));
        let _turn = tokio::select! {
            turn = async { (ticket.lock().await, self.turn.lock().await) } => turn,
            error = report_waiting(reports) => return Err(error),
        };
        wait_until_durable(&reader, present, reports).await?;

        let (sender, mut from_thread) = mpsc::channel(1);
        let (alive, mut ended) = mpsc::channel::<()>(1);
        let work = move || {
            let _alive = alive;
            lower_priority();
            let outcome = panics::contain(|| replay(&reader, &question, &caller, tenants, span, &sender));
            let panicked = |_| Err(Error::new(Code::Internal, "the log does not fit the snapshot: ask another server"));
            if let Err(error) = outcome.unwrap_or_else(panicked) {
                let _ = sender.blocking_send(Err(error));
            }
        };
        let no_thread = |error| Error::new(Code::Throttled, format!("cannot start a thread: {error}"));
        std::thread::Builder::new().name("replay".to_owned()).spawn(work).map_err(no_thread)?;
        let outcome = self.forward(&mut from_thread, reports, handles.flow.read_timeout()).await;
        // The turn lasts until the thread has freed its memory.
        drop(from_thread);
        ended.recv().await;
        outcome
    }

    fn ticket_of(&self, tenant: Option<&TenantName>) -> Arc<tokio::sync::Mutex<()>> {
        let mut tickets = self.tickets.lock();
        tickets.retain(|_, ticket| ticket.strong_count() > 0);
        let slot = tickets.entry(tenant.cloned()).or_default();
        let ticket = slot.upgrade().unwrap_or_default();
        *slot = Arc::downgrade(&ticket);
        ticket
    }

    /// Passes the reports of the thread on, until it is done or the caller has left.
    async fn forward(
        &self,
        from_thread: &mut mpsc::Receiver<Result<Report, Error>>,
        reports: &mpsc::Sender<Report>,
        read_timeout: Duration,
    ) -> Result<(), Error> {
        let mut waited = Duration::ZERO;
        while let Some(report) = from_thread.recv().await.transpose()? {
            let began = Instant::now();
            let slot = loop {
                let is_in_the_way =
                    waited + began.elapsed() > SLOW_READER_MAX && self.replays.load(Ordering::Relaxed) > 1;
                if is_in_the_way || began.elapsed() > read_timeout {
                    let detail = "the answer from the log was read too slowly; ask for less, or write it to a file";
                    return Err(Error::new(Code::Throttled, detail));
                }
                if let Ok(slot) = timeout(REPORT_INTERVAL, reports.reserve()).await {
                    break slot;
                }
            };
            waited += began.elapsed();
            let Ok(slot) = slot else { break };
            slot.send(report);
        }
        Ok(())
    }
}

/// Tells the caller again and again that it waits. Returns once it has left, or has waited for too long.
async fn report_waiting(reports: &mpsc::Sender<Report>) -> Error {
    let began = Instant::now();
    while began.elapsed() < QUEUED_MAX && timeout(REPORT_INTERVAL, reports.closed()).await.is_err() {
        let _ = reports.try_send(Report::Queued);
    }
    Error::new(Code::Throttled, "too many callers read the log of this server; retry later, or use another server")
}

/// A server applies a txn once a majority has it on disk, which need not include this server.
async fn wait_until_durable(
    reader: &LogReader<RealDisk>,
    present: Zxid,
    reports: &mpsc::Sender<Report>,
) -> Result<(), Error> {
    let began = Instant::now();
    while reader.last() < present {
        if began.elapsed() > DURABLE_WAIT_MAX {
            return Err(Error::new(Code::Unavailable, "the disk of this server is behind: ask another server"));
        }
        sleep(REPORT_INTERVAL / 10).await;
        let _ = reports.try_send(Report::Percent(0));
    }
    Ok(())
}

/// Only on Linux is the priority that of one thread. Elsewhere it would be that of the whole server.
fn lower_priority() {
    if cfg!(target_os = "linux") {
        // Without the permission, the replay only competes with requests.
        let _ = rustix::process::nice(NICENESS);
    }
}

/// The work of the thread.
fn replay(
    reader: &LogReader<RealDisk>,
    question: &Question,
    caller: &Arc<Caller>,
    tenants: Option<Arc<Tenants>>,
    span: Span,
    reports: &mpsc::Sender<Result<Report, Error>>,
) -> Result<(), Error> {
    let mut charges: Vec<Charge> = Vec::new();
    let mut reported = Instant::now();
    let on_progress = |Progress { percent, subtree_bytes, history_bytes }| {
        if subtree_bytes > SUBTREE_BYTES_MAX {
            let detail = "this subtree is too large to read its past from the log: ask for its parts";
            return Err(Error::at(Code::TooLarge, question.top(), detail));
        }
        while charges.len() * MEMORY_STEP_BYTES < subtree_bytes + history_bytes {
            charges.push(PROCESS.admit(Category::Downloads, MEMORY_STEP_BYTES)?);
        }
        if reported.elapsed() >= REPORT_INTERVAL {
            reported = Instant::now();
            if let Err(mpsc::error::TrySendError::Closed(_)) = reports.try_send(Ok(Report::Percent(percent))) {
                return Err(Error::new(Code::Unavailable, "the caller has left"));
            }
        }
        Ok(())
    };
    let replay: Replay = reader.replay(question, caller, tenants, span, on_progress)?;
    let _ = reports.blocking_send(Ok(Report::Percent(100)));
    replay.answer(|delivery| reports.blocking_send(Ok(Report::Delivery(delivery))).is_ok());
    Ok(())
}
