//! Panic containment: a bug that one client's request runs into costs that request, and not the process.
//!
//! A panic in the driver, the storage or the peers has to abort: their state is shared, and a restart recovers it from
//! the log. But a client can send the same request to each server in turn, so if a panic in a parser aborted too, one
//! bug in any library would take down a whole ensemble.
//!
//! The rule is that **every panic aborts, except inside [`contain`] while no [shared lock](quorate_sync) is held**. A
//! contained panic unwinds, which frees memory and permits just as a cancelled request does. The scope is one call or
//! one poll. It is not the thread, which clients may share with the driver, and no spawned task inherits it.
//!
//! For example, a REST request runs in a contained task, and adds a call to a Channel that it shares with other
//! requests. A panic in the Channel's task aborts. That task runs the server's gRPC handler, which is contained again,
//! and so is each operation that it parses or answers: a panic there fails that operation alone, with `INTERNAL`.
//!
//! The alternative is Tokio's default, which catches the panic of any task. Then a background task could die unnoticed.

mod fail_points;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::cell::Cell;
use std::fmt;
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use quorate_types::{Code, Error};

pub use self::fail_points::fail_point;
use crate::internal_errors;

static COUNT: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// Whether a panic may unwind. The hook resets it, so that a second panic during the unwinding aborts.
    static MAY_UNWIND: Cell<bool> = const { Cell::new(false) };
    /// What the hook leaves for [`contain`] to log. The hook cannot log, because the logger may be what has panicked.
    static REPORT: Cell<Option<Report>> = const { Cell::new(None) };
}

/// The work for a client has panicked, which is logged and counted already.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("internal error: the request has run into a bug, which is in the log; please report it")]
pub struct Panicked;

/// A handler can panic after its write was applied.
impl From<Panicked> for Error {
    fn from(panicked: Panicked) -> Error {
        Error::new(Code::Internal, panicked.to_string()).with_maybe_applied(true)
    }
}

/// Makes each panic of this process abort it, unless the panic is [contained](contain).
pub fn install_hook() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if MAY_UNWIND.replace(false) && !quorate_sync::is_lock_held() {
            // If a drop panics while an earlier panic unwinds, the earlier one shows the bug.
            REPORT.set(REPORT.take().or_else(|| Some(Report::new(info))));
        } else {
            print(info);
            std::process::abort();
        }
    }));
}

/// Runs work that serves one client. After a panic, the caller must only drop the state that `work` was changing.
///
/// Without [the hook](install_hook), as in unit tests, a panic is passed on.
///
/// # Errors
/// If `work` has panicked.
pub fn contain<T>(work: impl FnOnce() -> T) -> Result<T, Panicked> {
    let outer = MAY_UNWIND.replace(true);
    let outcome = panic::catch_unwind(AssertUnwindSafe(work));
    let has_hook_run = !MAY_UNWIND.replace(outer);
    // Also if a library has caught the panic by itself.
    if has_hook_run {
        report();
    }
    outcome.map_err(|payload| if has_hook_run { Panicked } else { panic::resume_unwind(payload) })
}

#[cold]
fn report() {
    if let Some(Report { cause, backtrace }) = REPORT.take() {
        internal_errors::log_panic(&cause, (backtrace.status() == BacktraceStatus::Captured).then_some(&backtrace));
    }
    COUNT.fetch_add(1, Ordering::Relaxed);
}

/// A future whose polls and whose drop are [contained](contain).
pub struct Contained<F>(Option<F>);

impl<F: Future + Unpin> Contained<F> {
    pub fn new(future: F) -> Contained<F> {
        Contained(Some(future))
    }
}

impl<F: Future + Unpin> Future for Contained<F> {
    type Output = Result<F::Output, Panicked>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let future = self.0.as_mut().expect("the future is there until the drop");
        contain(|| Pin::new(future).poll(cx))?.map(Ok)
    }
}

impl<F> Drop for Contained<F> {
    fn drop(&mut self) {
        let _ = contain(|| self.0 = None);
    }
}

struct Report {
    cause: String,
    /// Captured if `RUST_BACKTRACE` is set.
    backtrace: Backtrace,
}

impl Report {
    fn new(info: &PanicHookInfo<'_>) -> Report {
        let place = info.location().map(ToString::to_string).unwrap_or_default();
        let message = without_quotations(info.payload_as_str().unwrap_or_default());
        Report { cause: format!("panicked at {place}: {message}"), backtrace: Backtrace::capture() }
    }
}

/// Cuts a message at its first quotation, which may be a client's token or data. `expect` quotes an error in this way,
/// and a bad string slice quotes the string.
fn without_quotations(message: &str) -> &str {
    message.split(['"', '\'', '`', '[', '\n']).next().unwrap_or_default()
}

/// Reports the number of contained panics in this process.
#[derive(Debug)]
pub struct PanicCount;

impl Collector for PanicCount {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Panics that have cost one request or connection; each is a bug";
        let metric = encoder.encode_descriptor("panics", help, None, MetricType::Counter)?;
        ConstCounter::new(COUNT.load(Ordering::Relaxed)).encode(metric)
    }
}
