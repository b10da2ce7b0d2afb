//! `Mode`: the role of a server, by ZooKeeper's names.

use quorate_types::{Role, ServerId, Status};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Standalone,
    Leader,
    Follower,
    Observer,
    /// No quorum; serves reads to clients that accept read-only servers.
    ReadOnly,
}

impl Mode {
    /// Returns `None` if the server serves no clients. With a full disk, a server that has a leader still serves reads.
    pub(super) fn of(status: &Status, is_standalone: bool, serves_read_only: bool) -> Option<Mode> {
        let serves_reads = status.serving || status.disk_full && status.leader != ServerId::default();
        match status.role {
            Role::Looking => serves_read_only.then_some(Mode::ReadOnly),
            _ if !serves_reads => None,
            Role::Leading if is_standalone => Some(Mode::Standalone),
            Role::Leading => Some(Mode::Leader),
            Role::Following => Some(Mode::Follower),
            Role::Observing => Some(Mode::Observer),
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Mode::Standalone => "standalone",
            Mode::Leader => "leader",
            Mode::Follower => "follower",
            Mode::Observer => "observer",
            Mode::ReadOnly => "read-only",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_match_zookeeper() {
        let serving = |role| Status { role, serving: true, ..Status::default() };
        let disk_full = |role, leader| Status { role, leader: ServerId(leader), disk_full: true, ..Status::default() };
        let not_serving = |role| Status { role, ..Status::default() };
        let standalone = |status: Status| Mode::of(&status, true, false);
        let member = |status: Status| Mode::of(&status, false, false);
        let member_with_read_only = |status: Status| Mode::of(&status, false, true);
        assert_eq!(standalone(serving(Role::Leading)), Some(Mode::Standalone));
        assert_eq!(member(serving(Role::Leading)), Some(Mode::Leader));
        assert_eq!(member_with_read_only(serving(Role::Following)), Some(Mode::Follower));
        assert_eq!(member(disk_full(Role::Observing, 1)), Some(Mode::Observer));
        assert_eq!(member(disk_full(Role::Leading, 0)), None);
        assert_eq!(member_with_read_only(not_serving(Role::Following)), None);
        assert_eq!(member(disk_full(Role::Looking, 0)), None);
        assert_eq!(member_with_read_only(not_serving(Role::Looking)), Some(Mode::ReadOnly));
    }
}
