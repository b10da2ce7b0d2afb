//! `Reload`: decides when a server whose memory is unsound may drop it, and load the state from its files.

use quorate_zab::Configs;

use super::reading::{self, Readings};
use crate::context::Context;
use crate::effect::SnapshotOp;

/// Time between the turns of servers that cannot poll each other: enough for an election, or for a start.
const TURN_MS: u64 = 10_000;

/// Pause between two checks of the files at full speed.
const FILES_PAUSE_MS: u64 = 20_000;

/// A sound reading resets it.
#[derive(Debug, Default)]
pub(super) struct Reload {
    /// A poll has shown a common failure, and none has shown a sound quorum since.
    is_failure_common: bool,
    /// When it is this server's turn, while its polls reach none of the other members.
    pub(super) turn_ms: Option<u64>,
    next_files_ms: u64,
}

impl Reload {
    pub(super) fn on_poll(&mut self, readings: &Readings, configs: &Configs, cx: &Context) {
        self.is_failure_common &= !reading::has_sound_quorum(readings, configs);
        self.is_failure_common |= reading::is_common_failure(readings, configs);
        let (me, members) = (cx.config.server, configs.servers());
        let is_lone = members.len() > 1 && readings.keys().all(|server| *server == me);
        let place = members.range(..=me).count() as u64;
        self.turn_ms = is_lone.then(|| self.turn_ms.unwrap_or(cx.now_ms() + place * TURN_MS));
    }

    /// Whether the other servers are unlikely to reload at the same time.
    pub(super) fn is_allowed(&self, now_ms: u64) -> bool {
        !self.is_failure_common && self.turn_ms.is_none_or(|turn_ms| now_ms >= turn_ms)
    }

    pub(super) fn check_files(&mut self, cx: &mut Context) {
        if cx.now_ms() >= self.next_files_ms {
            self.next_files_ms = cx.now_ms() + FILES_PAUSE_MS;
            cx.effects.snapshot.push(SnapshotOp::CheckStart);
        }
    }
}
