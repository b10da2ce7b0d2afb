//! A sample of the watches, for operators. It changes nothing, and its work does not grow with the number of watches.

use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::{Caller, OutboxId, TenantName};

use super::Watches;
use super::streams::WatchProgress;

/// Maximum size of a sample: about a millisecond of work.
const SAMPLED_MAX: usize = 4_096;

/// Maximum number of watches of an outbox that are passed over before its part of the sample. Clients of one program
/// watch the same paths in the same order, so the sample must not take the first ones of each.
const SKIPPED_MAX: usize = 256;

/// Watches of an outbox at one path.
#[derive(Clone, Debug)]
pub struct SampledWatch {
    pub outbox: OutboxId,
    pub caller: Arc<Caller>,
    pub path: Arc<str>,
    /// Number of watches that this entry stands for.
    pub weight: usize,
}

impl Watches {
    /// Returns the watches of a tenant or of all callers, and whether these are only a sample. Streaming watches count
    /// once they have caught up.
    pub(crate) fn sample(&self, tenant: Option<&TenantName>) -> (Vec<SampledWatch>, bool) {
        let is_wanted = |of: Option<&TenantName>| tenant.is_none() || of == tenant;
        let tables = self.zookeeper.tables();
        let connections = || {
            let all =
                tables.watched().filter_map(|(outbox, paths)| Some((outbox, self.zookeeper.caller(outbox)?, paths)));
            all.filter(|(_, caller, _)| is_wanted(caller.tenant.as_ref()))
        };
        let streams = || self.streams.values().filter(|streams| is_wanted(streams.tenant.as_ref()));
        let lengths =
            connections().map(|(_, _, paths)| paths.len()).chain(streams().map(|streams| streams.watches.len()));
        let stride = lengths.sum::<usize>().div_ceil(SAMPLED_MAX).max(1);
        let mut sample = Vec::new();
        let mut passed = 0_usize;
        // Returns how many of the next `length` watches to skip, and how many to take: one for each `stride`.
        let mut choose = |length: usize| {
            let before = passed;
            passed += length;
            let taken = passed.div_ceil(stride) - before.div_ceil(stride);
            (before / stride % ((length - taken).min(SKIPPED_MAX) + 1), taken)
        };
        for (outbox, caller, paths) in connections() {
            let (skipped, taken) = choose(paths.len());
            sample.extend(paths.keys().skip(skipped).take(taken).map(|path| SampledWatch {
                outbox,
                caller: Arc::clone(caller),
                path: Arc::clone(path),
                weight: stride * tables.count_at(outbox, path),
            }));
        }
        for streams in streams() {
            let (skipped, taken) = choose(streams.watches.len());
            for progress in streams.watches.values().skip(skipped).take(taken) {
                let WatchProgress::Live(member) = progress else { continue };
                let key = self.live.key(member.group);
                let caller = Arc::clone(&key.caller);
                let path = Arc::clone(&key.path);
                sample.push(SampledWatch { outbox: key.outbox, caller, path, weight: stride });
            }
        }
        (sample, stride > 1)
    }
}
