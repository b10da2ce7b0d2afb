//! `StageTimes`: the times at which txns have reached each stage on this server, for spans.
//!
//! A *mark* has the last zxid of each stage at the end of a turn of the driver, so the times are accurate to one turn.
//! Marks are added only while spans are recorded.

use std::collections::VecDeque;
use std::time::SystemTime;

use quorate_sync::Mutex;
use quorate_types::{Status, Zxid};
use tracing::Level;

/// Maximum number of marks: enough for a few tenths of a second under full load.
const MARKS_MAX: usize = 4_096;

/// Stages of a txn: logged, durable, committed, applied.
const STAGES: usize = 4;

#[derive(Debug, Default)]
pub struct StageTimes {
    marks: Mutex<VecDeque<Mark>>,
}

/// The last zxid of each stage at the end of a turn.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Mark {
    at: SystemTime,
    reached: [Zxid; STAGES],
}

impl StageTimes {
    /// Adds a mark if a txn has reached a stage in the turn that ends now.
    pub(crate) fn update(&self, status: &Status) {
        if are_spans_recorded() {
            self.mark(SystemTime::now(), [status.logged, status.durable, status.committed, status.applied]);
        }
    }

    fn mark(&self, at: SystemTime, reached: [Zxid; STAGES]) {
        let mut marks = self.marks.lock();
        if marks.back().is_none_or(|last| last.reached != reached) {
            if marks.len() == MARKS_MAX {
                marks.pop_front();
            }
            marks.push_back(Mark { at, reached });
        }
    }

    /// Returns when `zxid` reached each stage. `None` for a stage that it has not reached, or reached before `since`,
    /// or for which there is no mark.
    pub(crate) fn of_txn(&self, since: SystemTime, zxid: Zxid) -> [Option<SystemTime>; STAGES] {
        let marks = self.marks.lock();
        std::array::from_fn(|stage| {
            let before = marks.partition_point(|mark| mark.reached[stage] < zxid);
            // A zxid below the first mark has reached the stage at an unknown earlier time.
            let first = if before > 0 { marks.get(before) } else { None };
            first.map(|mark| mark.at).filter(|at| *at >= since)
        })
    }
}

/// Whether spans are written to the log or sent to a collector.
pub(crate) fn are_spans_recorded() -> bool {
    tracing::event_enabled!(target: "quorate::span", Level::TRACE)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn returns_times_of_all_stages() {
        let times = StageTimes::default();
        let start = SystemTime::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mark = |ms, reached: [u64; STAGES]| times.mark(at(ms), reached.map(Zxid));
        mark(0, [4, 4, 4, 4]);
        mark(1, [7, 4, 4, 4]);
        mark(2, [9, 7, 4, 4]);
        mark(3, [9, 7, 4, 4]);
        mark(5, [9, 9, 7, 7]);
        assert_eq!(times.of_txn(start, Zxid(6)), [at(1), at(2), at(5), at(5)].map(Some));
        assert_eq!(times.of_txn(start, Zxid(8)), [Some(at(2)), Some(at(5)), None, None]);
        assert_eq!(times.of_txn(at(2), Zxid(6)), [None, Some(at(2)), Some(at(5)), Some(at(5))]);
        assert_eq!(times.of_txn(start, Zxid(4)), [None; STAGES], "the time is unknown");
        (10..10 + MARKS_MAX as u64).for_each(|zxid| mark(zxid, [zxid; STAGES]));
        assert_eq!(times.marks.lock().len(), MARKS_MAX);
    }
}
