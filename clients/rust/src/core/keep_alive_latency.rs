//! `KeepAliveLatency`: how long single keep-alives take at present, which tells a late reply from a slow ensemble.

use std::time::Duration;

use quorate_sync::Mutex;
use tokio::time::Instant;

/// How much longer than its predecessor a reply may take. After one of 4 s, a session of 10 s still has time for a copy.
const MARGIN: Duration = Duration::from_secs(1);

/// Has the sample of the keep-alive that was sent last. One that was overtaken has met a slow server or connection, and
/// says little about the next one.
#[derive(Debug, Default)]
pub(crate) struct KeepAliveLatency(Mutex<Option<Sample>>);

#[derive(Clone, Copy, Debug)]
struct Sample {
    sent_at: Instant,
    latency: Duration,
}

impl KeepAliveLatency {
    /// Records that a keep-alive has its reply now.
    pub(crate) fn record(&self, sent_at: Instant) {
        let mut newest = self.0.lock();
        if newest.is_none_or(|newest| newest.sent_at <= sent_at) {
            *newest = Some(Sample { sent_at, latency: sent_at.elapsed() });
        }
    }

    /// Whether a keep-alive has waited clearly longer than the newest one did.
    pub(crate) fn is_late(&self, sent_at: Instant) -> bool {
        self.0.lock().is_none_or(|newest| sent_at.elapsed() > newest.latency + MARGIN)
    }
}
