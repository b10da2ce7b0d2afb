//! `ConnectionStats`: statistics of one connection, or of several.

use quorate_jute::OpCode;
use quorate_runtime::telemetry::summary::Summary;
use quorate_types::Zxid;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ConnectionStats {
    /// Received messages.
    pub(super) received: u64,
    pub(super) received_bytes: u64,
    /// Sent messages.
    pub(super) sent: u64,
    /// Sizes of replies.
    pub(super) reply_bytes: Summary,
    /// Total size of notifications.
    pub(super) notification_bytes: u64,
    /// Latencies of updates, in milliseconds.
    pub(super) updates_ms: Summary,
    /// Latencies of other requests, in milliseconds.
    pub(super) reads_ms: Summary,
    /// Failed authentications.
    pub(super) failed_auths: u64,
    pub(super) last: Option<LastReply>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LastReply {
    /// `None` for the reply to the handshake.
    pub(super) opcode: Option<OpCode>,
    /// The client's number for the request. After a request with a negative number, such as a ping, the previous number
    /// stays.
    pub(super) xid: i32,
    /// Zxid in the header of the reply.
    pub(super) zxid: Zxid,
    /// Time of the reply on the server's monotonic clock, in milliseconds.
    pub(super) at_ms: u64,
    pub(super) latency_ms: u64,
    pub(super) bytes: u64,
}

impl ConnectionStats {
    /// Records a reply.
    pub(super) fn record_reply(&mut self, last: LastReply) {
        self.sent += 1;
        self.reply_bytes.add(last.bytes);
        let latencies = if last.is_update() { &mut self.updates_ms } else { &mut self.reads_ms };
        latencies.add(last.latency_ms);
        self.set_last(last);
    }

    /// Adds other statistics.
    pub(super) fn add(&mut self, other: &ConnectionStats) {
        self.received += other.received;
        self.received_bytes += other.received_bytes;
        self.sent += other.sent;
        self.reply_bytes.merge(&other.reply_bytes);
        self.notification_bytes += other.notification_bytes;
        self.updates_ms.merge(&other.updates_ms);
        self.reads_ms.merge(&other.reads_ms);
        self.failed_auths += other.failed_auths;
        if let Some(last) = other.last {
            self.set_last(last);
        }
    }

    /// Latencies of all requests, in milliseconds.
    pub(super) fn latency_ms(&self) -> Summary {
        let mut latency_ms = self.updates_ms;
        latency_ms.merge(&self.reads_ms);
        latency_ms
    }

    fn set_last(&mut self, last: LastReply) {
        let xid = match self.last {
            Some(before) if before.at_ms > last.at_ms => return,
            Some(before) if last.xid < 0 => before.xid,
            _ => last.xid,
        };
        self.last = Some(LastReply { xid, ..last });
    }
}

impl LastReply {
    fn is_update(&self) -> bool {
        use OpCode::*;
        match self.opcode {
            None => true,
            Some(
                Create | Create2 | CreateContainer | CreateTtl | Delete | SetData | SetAcl | Multi | Reconfig
                | CloseSession,
            ) => true,
            Some(
                Exists | GetData | GetAcl | GetChildren | GetChildren2 | MultiRead | GetEphemerals
                | GetAllChildrenNumber | Sync | Ping | Check | CheckWatches | RemoveWatches | SetWatches | SetWatches2
                | AddWatch | Auth | Sasl | WhoAmI,
            ) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAST: LastReply = LastReply { opcode: None, xid: 0, zxid: Zxid(7), at_ms: 9, latency_ms: 4, bytes: 37 };

    #[test]
    fn keeps_latest_reply_and_last_xid() {
        let mut stats = ConnectionStats::default();
        stats.record_reply(LastReply { opcode: Some(OpCode::GetData), xid: 5, ..LAST });
        let ping = LastReply { opcode: Some(OpCode::Ping), xid: -2, at_ms: 10, latency_ms: 1, bytes: 16, ..LAST };
        stats.record_reply(ping);
        assert_eq!(stats.last, Some(LastReply { xid: 5, ..ping }));
        let mut earlier = ConnectionStats::default();
        earlier.record_reply(LAST);
        stats.add(&earlier);
        assert_eq!(stats.last, Some(LastReply { xid: 5, ..ping }));
        assert_eq!((stats.reads_ms.count, stats.updates_ms.count, stats.sent), (2, 1, 3));
        assert_eq!(stats.latency_ms(), Summary { count: 3, sum: 9, min: 1, max: 4 });
        assert_eq!((stats.reply_bytes.min, stats.reply_bytes.max), (16, 37));
    }
}
