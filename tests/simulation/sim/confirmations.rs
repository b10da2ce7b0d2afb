//! The thread that writes the confirmations of a server, and the time from which the manual promises their effect.

use std::time::Duration;

use quorate_runtime::durable::{Confirmation, NextConfirmation};
use quorate_storage::SimDisk;

use super::driver::FULL_RETRY_US;
use super::server::Id;
use super::world::{Event, World};

/// Time after the last batch from which `docs/operating/disks.md` promises that all damage is detected, on a fast disk.
const PROMISED_US: u64 = 100_000;

#[derive(Default)]
pub(crate) struct Confirmations {
    /// When the log thread asks for the next confirmation.
    asks_at_us: u64,
    /// The confirmation that is being written, and when that ends.
    writing: Option<(Confirmation<SimDisk>, u64)>,
    /// The last time at which the log thread has had operations, or a confirmation has found no space.
    pub(crate) busy_at_us: u64,
}

impl World {
    /// Whether the server has been idle for so long that it has to detect any damage to its log. Does not look at
    /// what the server has confirmed.
    pub(crate) fn is_idle(&self, id: Id) -> bool {
        let server = &self.servers[id.0];
        let Some(process) = server.process.as_ref().filter(|process| !process.is_log_due) else { return false };
        let since_us = process.confirmations.busy_at_us.max(server.paused_until_us);
        self.now_us > since_us + PROMISED_US + self.confirmation_us(id)
    }

    /// Duration of the write of a confirmation.
    fn confirmation_us(&self, id: Id) -> u64 {
        self.sync_us(id) + self.servers[id.0].disk_us
    }

    /// The log thread asks whether a confirmation is due, unless it is writing a batch.
    pub(crate) fn ask_for_confirmation(&mut self, id: Id) {
        let now_us = self.now_us;
        let takes_us = self.confirmation_us(id);
        let Some(process) = self.servers[id.0].process.as_mut().filter(|process| !process.is_log_due) else { return };
        let Confirmations { asks_at_us, writing, .. } = &mut process.confirmations;
        let at_us = match process.log.next_confirmation(Duration::from_micros(now_us)) {
            NextConfirmation::Nothing => return,
            NextConfirmation::After(_) if *asks_at_us > now_us => return,
            NextConfirmation::After(time) => {
                *asks_at_us = now_us + time.as_micros() as u64;
                *asks_at_us
            }
            NextConfirmation::Due(confirmation) => {
                let at_us = writing.take().map_or(now_us + takes_us, |(_, at_us)| at_us);
                *writing = Some((confirmation, at_us));
                at_us
            }
        };
        self.schedule(at_us.saturating_sub(now_us), Some(id), Event::IdleLogWork(id));
    }

    /// Writes the confirmation whose time has come, if there is one.
    pub(crate) fn finish_confirmation(&mut self, id: Id) {
        let now_us = self.now_us;
        let Some(process) = &mut self.servers[id.0].process else { return };
        let Confirmations { writing, busy_at_us, .. } = &mut process.confirmations;
        let Some((confirmation, _)) = writing.take_if(|(_, at_us)| *at_us <= now_us) else { return };
        let written = confirmation.write();
        if matches!(written, Ok(false)) {
            *busy_at_us = now_us + FULL_RETRY_US;
            *writing = Some((confirmation, *busy_at_us));
            self.schedule(FULL_RETRY_US, Some(id), Event::IdleLogWork(id));
        }
        if self.is_stopped(id) {
            self.count("crashes during a confirmation");
        }
        if written.is_err() || self.is_stopped(id) {
            self.crash_by_disk(id);
        }
    }
}
