//! `Reload`: decides when a server whose memory is corrupt may drop it, and load the state from its files. A reload
//! takes the server out of service, so a majority must never reload at the same time.

use quorate_zab::Configs;

use super::checksum::{self, Checksums};
use crate::context::Context;
use crate::effect::SnapshotOp;

/// If a server with corrupt memory reaches no other one, it cannot know whether they are about to restart from their
/// files, too. Such servers restart in the order of their ids, this far apart, which is enough time for one start and
/// an election.
const STAGGER_MS: u64 = 10_000;

/// The shortest time between two checks of all files that a reload needs. Such a check reads the disk at full speed.
const FILE_CHECK_PAUSE_MS: u64 = 20_000;

/// The scrubber resets this state whenever a scan finds the memory valid.
#[derive(Debug, Default)]
pub(super) struct Reload {
    /// A vote has shown so many corrupt servers that the rest is no quorum. That forbids reloads until a later vote
    /// shows a quorum of valid servers.
    is_failure_common: bool,
    /// The earliest time at which this server may drop its corrupt memory and restart from its files. It is set only
    /// while the server cannot get the checksum of any other member.
    pub(super) not_before_ms: Option<u64>,
    next_file_check_ms: u64,
}

impl Reload {
    pub(super) fn on_vote(&mut self, checksums: &Checksums, configs: &Configs, cx: &Context) {
        if checksum::has_valid_quorum(checksums, configs) {
            self.is_failure_common = false;
        }
        if checksum::is_common_failure(checksums, configs) {
            self.is_failure_common = true;
        }

        let me = cx.config.server;
        let members = configs.servers();
        let is_isolated = members.len() > 1 && checksums.keys().all(|server| *server == me);
        if is_isolated {
            let rank = members.range(..=me).count() as u64;
            self.not_before_ms.get_or_insert(cx.now_ms() + rank * STAGGER_MS);
        } else {
            self.not_before_ms = None;
        }
    }

    /// Whether this server may reload now, because the other servers are unlikely to do so at the same time.
    pub(super) fn is_allowed(&self, now_ms: u64) -> bool {
        !self.is_failure_common && self.not_before_ms.is_none_or(|not_before_ms| now_ms >= not_before_ms)
    }

    /// Has the files verified from which this server would reload. Without a valid quorum, the corrupt memory may be
    /// the best copy that is left, so it is dropped only if these files are intact.
    pub(super) fn check_files(&mut self, cx: &mut Context) {
        if cx.now_ms() >= self.next_file_check_ms {
            self.next_file_check_ms = cx.now_ms() + FILE_CHECK_PAUSE_MS;
            cx.effects.snapshot.push(SnapshotOp::CheckStart);
        }
    }
}
