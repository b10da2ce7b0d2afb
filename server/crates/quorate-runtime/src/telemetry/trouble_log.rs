//! `TroubleLog`: logs the trouble with data that the status of this server shows, once when it begins, with what to do.

use quorate_types::{FailedJoins, RecoveredMember, Status, Zxid};

pub(crate) struct TroubleLog {
    /// The status at the end of the last turn.
    before: Status,
    /// The command that sets the data of this server aside.
    set_aside: String,
}

impl TroubleLog {
    pub(crate) fn new(set_aside: String) -> TroubleLog {
        TroubleLog { before: Status::default(), set_aside }
    }

    pub(crate) fn update(&mut self, status: Status) {
        self.log_foreign_members(&status);
        self.log_unknown_peers(&status);
        self.log_memory(&status);
        self.log_files(&status);
        self.log_failed_joins(&status);
        self.before = status;
    }

    fn log_foreign_members(&self, status: &Status) {
        let TroubleLog { before, set_aside } = self;
        for server in status.foreign_members.iter().filter(|server| !before.foreign_members.contains(server)) {
            if status.old_members.iter().any(|old| old.server == *server) {
                tracing::error!(
                    %server,
                    "this server was recovered, and a member still has the data from before: see `quorate status`. To \
                     keep that old data and drop all writes since the recovery, first start a majority of the old \
                     voters. Then stop this server, run {set_aside}, and start it again"
                );
            } else {
                tracing::error!(
                    %server,
                    "a member has data from another founding than this server, and does not count: see `quorate status`"
                );
            }
        }
        if let Some(RecoveredMember { server, zxid }) = status.defers_to
            && status.defers_to != before.defers_to
        {
            let loss = describe_unrecovered(zxid, status.logged);
            tracing::error!(
                "server {server} was recovered at zxid {zxid}, and this server has the data from before: it waits for \
                 your choice. To keep the recovered data, stop this server, run {set_aside}, and start it again; \
                 {loss}. To keep the old data and drop all writes since the recovery, see `quorate status`: that \
                 needs a majority of the old voters"
            );
        }
    }

    fn log_unknown_peers(&self, status: &Status) {
        for server in status.unknown_peers.iter().filter(|server| !self.before.unknown_peers.contains(server)) {
            tracing::warn!(
                %server,
                "a server that is missing in `member` tries to connect, and may have data, so this server founds no new \
                 ensemble. If it finds no leader, list all servers in `member`, and restart it"
            );
        }
    }

    fn log_memory(&self, status: &Status) {
        if status.is_corrupt && !self.before.is_corrupt {
            tracing::error!("the state in memory does not have its digest: if no repair follows, see `quorate status`");
        }
        if let (None, Some(zxid)) = (self.before.differs_since, status.differs_since) {
            tracing::error!(%zxid, "the state differs from the leader's: `quorate status` shows which one is wrong");
        }
        if let Some(zxid) = status.damaged_record
            && status.damaged_record != self.before.damaged_record
        {
            tracing::error!(%zxid, "a txn in memory is damaged, so other servers get it from the log. Check the memory");
        }
    }

    fn log_files(&self, status: &Status) {
        match (self.before.has_unrepaired_files, status.has_unrepaired_files) {
            (false, true) => tracing::error!(
                "the damaged files are not repaired yet: do not restart this server. If that lasts, take a backup with \
                 `quorate backup FILE` or else `quorate export /`, and make room on the disk"
            ),
            (true, false) => tracing::info!("the damaged files are repaired"),
            (false, false) | (true, true) => {}
        }
    }

    /// Logs the first report, and then one whenever the number of attempts has doubled.
    fn log_failed_joins(&self, status: &Status) {
        let Some(FailedJoins { leader, attempts, cause }) = status.failed_joins else { return };
        let is_due = self.before.failed_joins.is_none_or(|before| before.attempts.ilog2() != attempts.ilog2());
        if is_due {
            tracing::warn!(%leader, attempts, "cannot join the leader: {cause}");
        }
    }
}

/// Says what an old member, whose log ends at `last`, has beyond the data that was recovered at `recovered_at`.
#[must_use]
pub fn describe_unrecovered(recovered_at: Zxid, last: Zxid) -> String {
    match last > recovered_at {
        true => format!("the recovered data lacks this server's txns after zxid {recovered_at} up to {last}"),
        false => "the recovered data has all of this server's writes".to_owned(),
    }
}
