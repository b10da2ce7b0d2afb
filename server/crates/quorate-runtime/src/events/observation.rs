//! `Observation`: an event that the deterministic replica cannot know, and the detectors that make them.

use std::collections::BTreeMap;
use std::fmt;

use quorate_types::{Elapsed, ServerId};
use quorate_zab::Input;
use rustix::time::{ClockId, clock_gettime};
use strum::{IntoStaticStr, VariantNames};

/// Minimum time without a turn that counts as a pause: half of the shortest default timeout between servers.
const PAUSE_MS_MIN: u64 = 250;

/// Minimum interval between readings of the CPU time, which are system calls.
const CPU_INTERVAL_MS: u64 = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum Observation {
    StartedEmpty,
    StartedAfterShutdown,
    StartedAfterCrash,
    /// The process has started the server again, because its state in memory was wrong.
    StartedAfterRepair,
    /// The driver has had no turn, and has used little CPU time meanwhile.
    ProcessPaused {
        ms: u64,
    },
    /// The driver has had no turn, because its thread was at work.
    ProcessBusy {
        ms: u64,
    },
    /// The disk is full, or too many files are open.
    WritesStopped,
    WritesResumed {
        stopped_ms: u64,
    },
    LinkLost {
        peer: ServerId,
    },
    /// The host of a peer whose link was up before refuses connections.
    PeerNotRunning {
        peer: ServerId,
    },
    LinkBack {
        peer: ServerId,
        down_ms: u64,
    },
}

impl Observation {
    pub(super) fn kind(self) -> &'static str {
        match self {
            Observation::StartedEmpty
            | Observation::StartedAfterShutdown
            | Observation::StartedAfterCrash
            | Observation::StartedAfterRepair => "started",
            Observation::ProcessPaused { .. } | Observation::ProcessBusy { .. } => "stalled",
            Observation::WritesStopped | Observation::WritesResumed { .. } => "disk",
            Observation::LinkLost { .. } | Observation::PeerNotRunning { .. } | Observation::LinkBack { .. } => "link",
        }
    }

    pub(super) fn peer(self) -> Option<ServerId> {
        match self {
            Observation::LinkLost { peer }
            | Observation::PeerNotRunning { peer }
            | Observation::LinkBack { peer, .. } => Some(peer),
            _ => None,
        }
    }

    /// Whether the recovery or the transport logs this, with more details.
    pub(super) fn has_own_log_line(self) -> bool {
        matches!(
            self,
            Observation::StartedEmpty
                | Observation::StartedAfterShutdown
                | Observation::StartedAfterRepair
                | Observation::WritesStopped
                | Observation::LinkLost { .. }
                | Observation::PeerNotRunning { .. }
        )
    }
}

impl fmt::Display for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Observation::StartedEmpty => f.write_str("started without data"),
            Observation::StartedAfterShutdown => f.write_str("started after an orderly shutdown"),
            Observation::StartedAfterCrash => {
                f.write_str("started after a crash: its last process was killed, or its machine went down")
            }
            Observation::StartedAfterRepair => f.write_str("restarted itself to repair its state in memory"),
            Observation::ProcessPaused { ms } => {
                write!(f, "did not run for {}: its process or machine was paused, or got no CPU time", Elapsed(ms))
            }
            Observation::ProcessBusy { ms } => write!(f, "was too busy to answer for {}", Elapsed(ms)),
            Observation::WritesStopped => {
                f.write_str("stopped accepting writes: its disk is full, or it has too many open files")
            }
            Observation::WritesResumed { stopped_ms } => {
                write!(f, "has room for writes again, after {}", Elapsed(stopped_ms))
            }
            Observation::LinkLost { peer } => write!(f, "lost its link to server {peer}"),
            Observation::PeerNotRunning { peer } => {
                write!(f, "found that server {peer} is not running: its host refuses connections")
            }
            Observation::LinkBack { peer, down_ms } => {
                write!(f, "reaches server {peer} again, after {}", Elapsed(down_ms))
            }
        }
    }
}

/// Detects that the driver, which has a turn at each tick, has had none for long.
#[derive(Default)]
pub(crate) struct PauseDetector {
    last_turn_ms: Option<u64>,
    /// When the CPU time of the driver's thread was last read, and its value.
    cpu: (u64, u64),
}

impl PauseDetector {
    /// Call it at the beginning of each turn, so that a pause comes before the decisions that it causes.
    pub(crate) fn on_turn(&mut self, now_ms: u64) -> Option<Observation> {
        let ms = now_ms - self.last_turn_ms.replace(now_ms).unwrap_or(now_ms);
        let (read_ms, cpu_before_ms) = self.cpu;
        if now_ms < read_ms + CPU_INTERVAL_MS {
            return None;
        }
        let cpu_ms = thread_cpu_ms();
        self.cpu = (now_ms, cpu_ms);
        if ms < PAUSE_MS_MIN {
            return None;
        }
        let was_busy = 2 * cpu_ms.saturating_sub(cpu_before_ms) >= ms;
        Some(if was_busy { Observation::ProcessBusy { ms } } else { Observation::ProcessPaused { ms } })
    }
}

pub(super) fn thread_cpu_ms() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec.cast_unsigned() * 1_000 + time.tv_nsec.cast_unsigned() / 1_000_000
}

/// Follows whether the disk is full.
#[derive(Default)]
pub(crate) struct DiskObserver {
    full_since_ms: Option<u64>,
}

impl DiskObserver {
    pub(crate) fn on_status(&mut self, is_full: bool, now_ms: u64) -> Option<Observation> {
        match (self.full_since_ms, is_full) {
            (None, true) => {
                self.full_since_ms = Some(now_ms);
                Some(Observation::WritesStopped)
            }
            (Some(since_ms), false) => {
                self.full_since_ms = None;
                Some(Observation::WritesResumed { stopped_ms: now_ms - since_ms })
            }
            (None, false) | (Some(_), true) => None,
        }
    }
}

/// Follows the links that have been up. Peers that start later than this server are no news.
#[derive(Default)]
pub(crate) struct LinkObserver {
    /// Since when each link is down; `None` while it is up.
    down_since_ms: BTreeMap<ServerId, Option<u64>>,
}

impl LinkObserver {
    pub(crate) fn on_input(&mut self, input: &Input, now_ms: u64) -> Option<Observation> {
        match *input {
            Input::LinkUp(peer) => {
                let since_ms = self.down_since_ms.insert(peer, None)??;
                Some(Observation::LinkBack { peer, down_ms: now_ms - since_ms })
            }
            Input::LinkDown(peer) => {
                let since_ms = self.down_since_ms.get_mut(&peer).filter(|since_ms| since_ms.is_none())?;
                *since_ms = Some(now_ms);
                Some(Observation::LinkLost { peer })
            }
            Input::Refusing { peer, is_refusing: true } if self.down_since_ms.contains_key(&peer) => {
                Some(Observation::PeerNotRunning { peer })
            }
            _ => None,
        }
    }
}
