//! `ObservedState`: the newest state that a reply has shown to this client. Reads from other servers require at least
//! that state, so they never go back in time.
//!
//! A new client has seen nothing, and its server may lack a write that another process has just made. So its reads are
//! linearizable until it is *synced*: until a write or a linearizable read of its own has succeeded.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_proto::v1;
use quorate_sync::Mutex;
use tokio::time::Instant;

use crate::dispatch::operation::raise_min_zxid;
use crate::{Header, Timeline, ZxidBound};

/// Maximum time for which servers that are behind still send the previous timeline after a restore of a backup. If the
/// replies lack the known timeline for longer, the ensemble's data was replaced by that of a new ensemble with the same
/// cluster id.
const OLD_TIMELINE_MAX: Duration = Duration::from_secs(6);

#[derive(Debug, Default)]
pub(crate) struct ObservedState {
    state: Mutex<State>,
    is_synced: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    last_header: Option<(Header, Option<Timeline>)>,
    newest: Option<ZxidBound>,
    /// Timeline of `newest`; `None` if the server sent none.
    timeline: Option<Timeline>,
    /// Time of the first reply with another timeline after the last reply with `timeline`.
    replaced_since: Option<Instant>,
}

impl ObservedState {
    /// Records the header of a reply or of an error.
    pub(crate) fn record(&self, header: Header, timeline: Option<Timeline>) {
        let state = &mut *self.state.lock();
        // The header of an error does not describe the server.
        if header.server_id != 0 {
            state.last_header = Some((header, timeline));
        }
        let is_other_timeline = state.timeline.zip(timeline).is_some_and(|(known, sent)| known.id != sent.id);
        match &mut state.newest {
            Some(newest) if newest.cluster_id == header.cluster_id && is_other_timeline => {
                let since = *state.replaced_since.get_or_insert_with(Instant::now);
                if header.zxid >= newest.zxid || since.elapsed() > OLD_TIMELINE_MAX {
                    *newest = header.bound();
                    state.timeline = timeline;
                    state.replaced_since = None;
                }
            }
            Some(newest) if newest.cluster_id == header.cluster_id => {
                newest.zxid = newest.zxid.max(header.zxid);
                state.timeline = state.timeline.or(timeline);
                state.replaced_since = None;
            }
            Some(newest) => {
                // Requests with the old cluster id would be rejected by the new ensemble.
                tracing::warn!(old = newest.cluster_id, new = header.cluster_id, "cluster id changed");
                *newest = header.bound();
                state.timeline = timeline;
                state.replaced_since = None;
            }
            None => {
                state.newest = Some(header.bound());
                state.timeline = timeline;
            }
        }
    }

    /// Call this after the header of the reply was recorded.
    pub(crate) fn mark_synced(&self) {
        self.is_synced.store(true, Ordering::Release);
    }

    /// Makes a read linearizable if it names neither a consistency nor a zxid, and this client is not synced.
    pub(crate) fn choose_consistency(&self, options: &mut Option<v1::RequestOptions>) {
        if self.is_synced.load(Ordering::Acquire) {
            return;
        }
        let options = options.get_or_insert_default();
        if options.consistency() == v1::Consistency::Unspecified && options.min_zxid.is_none() {
            options.set_consistency(v1::Consistency::Linearizable);
        }
    }

    /// Completes the options of a read that has a stream of its own.
    pub(crate) fn require(&self, options: &mut Option<v1::RequestOptions>) {
        self.choose_consistency(options);
        raise_min_zxid(options, self.min_zxid());
    }

    pub(crate) fn last_header(&self) -> Option<Header> {
        self.state.lock().last_header.map(|(header, _)| header)
    }

    /// Timeline of the last reply.
    pub(crate) fn timeline(&self) -> Option<Timeline> {
        self.state.lock().last_header.and_then(|(_, timeline)| timeline)
    }

    /// Returns the `min_zxid` of a read on a new stream. It is needed even if the connection has returned this zxid: a
    /// proxy can pass each stream to another server.
    pub(crate) fn min_zxid(&self) -> Option<v1::ZxidBound> {
        self.newer_than(0)
    }

    /// Whether replies have another timeline than the newest state, which is not yet given up.
    pub(crate) fn may_be_replaced(&self) -> bool {
        self.state.lock().replaced_since.is_some()
    }

    /// Returns the newest state if its zxid is above `zxid`.
    pub(crate) fn newer_than(&self, zxid: u64) -> Option<v1::ZxidBound> {
        self.state.lock().newest.filter(|newest| newest.zxid > zxid).map(ZxidBound::to_wire)
    }

    /// Id of the ensemble; `None` before the first reply.
    pub(crate) fn cluster_id(&self) -> Option<u64> {
        self.state.lock().newest.map(|newest| newest.cluster_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(cluster_id: u64, zxid: u64) -> Header {
        Header { cluster_id, server_id: 1, zxid, ..Header::default() }
    }

    #[test]
    fn min_zxid_is_the_newest_observed_zxid() {
        let observed = ObservedState::default();
        assert_eq!(observed.newer_than(0), None);
        observed.record(header(1, 7), None);
        observed.record(header(1, 5), None);
        assert_eq!(observed.last_header(), Some(header(1, 5)));
        assert_eq!(observed.newer_than(6), Some(v1::ZxidBound { cluster_id: 1, zxid: 7 }));
        assert_eq!(observed.newer_than(7), None);
    }

    #[test]
    fn new_cluster_id_resets_the_observed_zxid() {
        let observed = ObservedState::default();
        observed.record(header(1, 7), None);
        observed.record(header(2, 3), None);
        assert_eq!(observed.newer_than(0), Some(v1::ZxidBound { cluster_id: 2, zxid: 3 }));
        assert_eq!(observed.cluster_id(), Some(2));
    }

    #[tokio::test(start_paused = true)]
    async fn new_ensemble_does_not_inherit_a_replaced_timeline() {
        let observed = ObservedState::default();
        let timeline = |id| Some(Timeline { id, unnamed_zxid: 0 });
        observed.record(header(1, 7), timeline(1));
        observed.record(header(1, 3), timeline(2));
        tokio::time::sleep(OLD_TIMELINE_MAX * 2).await;
        observed.record(header(2, 9), timeline(3));
        observed.record(header(2, 5), timeline(4));
        let newest = Some(v1::ZxidBound { cluster_id: 2, zxid: 9 });
        assert_eq!(observed.newer_than(0), newest, "timeline 3 was not replaced for long enough");
    }

    #[tokio::test(start_paused = true)]
    async fn replaced_data_resets_the_observed_zxid() {
        let observed = ObservedState::default();
        let timeline = |id| Some(Timeline { id, unnamed_zxid: 0 });
        let bound = |zxid| Some(v1::ZxidBound { cluster_id: 1, zxid });
        observed.record(header(1, 7), timeline(1));
        // A backup was restored; one server is still behind.
        observed.record(header(1, 9), timeline(2));
        for _ in 0..9 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            observed.record(header(1, 8), timeline(1));
            assert_eq!(observed.timeline(), timeline(1));
            observed.record(header(1, 9), timeline(2));
            assert_eq!(observed.newer_than(0), bound(9));
        }
        // The data was replaced by that of a new ensemble.
        observed.record(header(1, 3), timeline(3));
        assert_eq!(observed.newer_than(0), bound(9));
        tokio::time::sleep(OLD_TIMELINE_MAX * 2).await;
        observed.record(header(1, 4), timeline(3));
        assert_eq!(observed.newer_than(0), bound(4));
    }
}
