//! ConfigSafety, AdminTruth: a change of the members or of the leader is reported as done only after it has taken
//! effect, and as refused only if it never takes effect. `history` checks the records of reconfigurations.

use std::collections::BTreeSet;

use bytes::{Buf, Bytes};
use quorate_types::{
    Code, Ensemble, Error, LeaderOp, Member, Members, MembersChange, Op, OutboxId, Reconfigure, Reply, Response,
    ServerId, Tag, Zxid,
};

use super::history::EnsembleHistory;

/// A request in flight.
pub(crate) struct AdminRequest {
    pub(crate) tag: Tag,
    pub(crate) op: Op,
    pub(crate) since_us: u64,
    /// Version of the final configuration when the request was sent.
    pub(crate) version: Zxid,
}

impl AdminRequest {
    pub(crate) fn new(tag: Tag, op: Op, since_us: u64, history: &EnsembleHistory) -> AdminRequest {
        AdminRequest { tag, op, since_us, version: history.final_members().version }
    }
}

/// The outcome that a response reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdminOutcome {
    Done,
    Refused,
    /// The request may take effect, or not.
    Unknown,
}

#[derive(Default)]
pub(crate) struct Administration {
    /// Requests whose change was refused.
    refused: BTreeSet<(ServerId, OutboxId, Tag)>,
    /// Servers that have led.
    led: BTreeSet<ServerId>,
    /// Number of successful requests that have changed the members.
    pub(crate) changed: u64,
    /// Number of successful transfers of leadership.
    pub(crate) transferred: u64,
}

impl Administration {
    pub(crate) fn on_lead(&mut self, server: ServerId) {
        self.led.insert(server);
    }

    pub(crate) fn check_response(
        &mut self,
        request: &AdminRequest,
        server: ServerId,
        outbox: OutboxId,
        response: &Response,
        history: &EnsembleHistory,
    ) -> AdminOutcome {
        match (&request.op, response) {
            (Op::Leader(LeaderOp::Members), Ok(Reply::Ensemble(ensemble))) => check_ensemble(ensemble, history),
            (Op::Reconfigure(Reconfigure { change, .. }), Ok(Reply::Reconfigured(members))) => {
                self.changed += u64::from(members.version > request.version);
                check_members(change, members, history);
            }
            (Op::Leader(LeaderOp::TransferLeadership { target }), Ok(Reply::LeadershipTransferred { leader })) => {
                self.transferred += u64::from(*leader != server);
                assert!(self.led.contains(leader), "AdminTruth: {leader:?} has never led");
                let is_target = target.is_none_or(|target| target == *leader);
                assert!(is_target, "AdminTruth: {leader:?} leads instead of {target:?}");
            }
            (Op::Leader(LeaderOp::Sessions(_)), Ok(Reply::SessionPage(page))) => {
                let is_whole = page.more || page.sessions.len() as u64 == page.total;
                assert!(is_whole && page.sessions.is_sorted_by(|a, b| a.id < b.id), "AdminTruth: {page:?}");
            }
            (_, Err(error)) => return self.check_refusal(request, (server, outbox), error, history),
            (op, reply) => panic!("AdminTruth: the reply to {op:?} is {reply:?}"),
        }
        AdminOutcome::Done
    }

    fn check_refusal(
        &mut self,
        request: &AdminRequest,
        (server, outbox): (ServerId, OutboxId),
        error: &Error,
        history: &EnsembleHistory,
    ) -> AdminOutcome {
        match error.code() {
            Code::Unavailable | Code::DeadlineExceeded => return AdminOutcome::Unknown,
            Code::BadVersion => {
                let Op::Reconfigure(Reconfigure { if_version: Some(expected), .. }) = request.op else {
                    panic!("AdminTruth: {:?} is refused with {error:?}", request.op)
                };
                let was_expected = request.version == expected && history.newest_version() == expected;
                assert!(!was_expected, "AdminTruth: BAD_VERSION, but the version was always {expected:?}");
            }
            Code::ReconfigInProgress
            | Code::ServersNotReady
            | Code::NoServer
            | Code::BadArguments
            | Code::DiskFull
            | Code::Throttled => {}
            other => panic!("AdminTruth: {:?} is refused with {other:?}", request.op),
        }
        self.refused.insert((server, outbox, request.tag));
        AdminOutcome::Refused
    }

    /// Checks at the end of a run that refused changes were not committed.
    pub(crate) fn check(&self, history: &EnsembleHistory) {
        for frame in history.reconfigs() {
            let (_, mut context) = Members::decode_reconfig(frame.payload()).expect("an applied record can be decoded");
            let request = request_key(&mut context);
            assert!(!self.refused.contains(&request), "AdminTruth: {:?} was refused, but committed", frame.zxid());
        }
    }
}

/// The request that has caused a reconfiguration, from the context in its record.
fn request_key(context: &mut Bytes) -> (ServerId, OutboxId, Tag) {
    (ServerId(context.get_u8()), OutboxId(context.get_u64_le()), Tag(context.get_u64_le()))
}

/// Checks that the reported members are those of the reported version.
fn check_ensemble(ensemble: &Ensemble, history: &EnsembleHistory) {
    if ensemble.reported_by != ensemble.leader {
        // A server that does not lead reports its own configuration, which may be outdated.
        return;
    }
    let newest = ensemble.pending.unwrap_or(ensemble.version);
    let known = history.members_of(newest).unwrap_or_else(|| panic!("ConfigSafety: no server has logged {newest:?}"));
    for member in &ensemble.members {
        let role = known.servers.get(&member.server).map(|member| member.role);
        // During a change, the members of both configurations are reported.
        let is_expected = role == member.role || (role.is_none() && ensemble.pending.is_some());
        assert!(is_expected, "ConfigSafety: reported {member:?}, but the role is {role:?} in {newest:?}");
    }
}

/// Checks that the reported members are final, and as requested.
fn check_members(change: &MembersChange, members: &Members, history: &EnsembleHistory) {
    assert!(history.is_final(members.version), "ConfigSafety: {:?} is reported, but not final", members.version);
    assert_eq!(history.members_of(members.version), Some(members), "ConfigSafety: members of the reported version");
    let has = |server: &ServerId, role| members.servers.get(server).is_some_and(|member: &Member| member.role == role);
    let (add, lacks_removed) = match change {
        MembersChange::Replace(all) => (all, members.servers.len() == all.len()),
        MembersChange::Incremental { add, remove } => {
            (add, remove.iter().all(|server| !members.servers.contains_key(server)))
        }
    };
    let is_done = lacks_removed && add.iter().all(|(server, member)| has(server, member.role));
    assert!(is_done, "AdminTruth: {change:?} is reported as done, but the members are {members:?}");
}
