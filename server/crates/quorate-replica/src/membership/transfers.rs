//! `Transfers`: requests to transfer leadership. Any server accepts them, and the leader decides. The server that
//! received a request answers it, if necessary after the next election.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::{Code, Error, Member, MemberRole, OutboxId, Reply, Response, ServerId, Tag, Zxid};
use quorate_zab::{HandoverCause, NotTransferred};

use crate::context::Context;
use crate::limits;
use crate::unanswered::Requester;

#[derive(Debug)]
struct Transfer {
    requester: Requester,
    target: Option<ServerId>,
    /// The leader at the time of the request.
    old_leader: ServerId,
    wait_until_ms: u64,
}

/// The transfer requests that wait for a new leader.
#[derive(Debug, Default)]
pub(super) struct Transfers {
    waiting: Vec<Transfer>,
}

impl Transfers {
    /// Begins a transfer, or answers immediately.
    pub(super) fn begin(&mut self, requester: Requester, target: Option<ServerId>, cx: &mut Context) {
        match try_transfer(target, cx) {
            Some(response) => cx.answer_requester(requester, Zxid::ZERO, response),
            None => self.add(requester, target, cx.config.server, cx),
        }
    }

    /// Adds a request that waits for a leader other than `old_leader`.
    pub(super) fn add(&mut self, requester: Requester, target: Option<ServerId>, old_leader: ServerId, cx: &Context) {
        let wait_until_ms = cx.now_ms() + limits::TRANSFER_WAIT_MS;
        self.waiting.push(Transfer { requester, target, old_leader, wait_until_ms });
    }

    /// Removes a forwarded request that the leader has answered. Returns `false` if there is no such request.
    pub(super) fn finish_forwarded(&mut self, outbox: OutboxId, tag: Tag) -> bool {
        let before = self.waiting.len();
        self.waiting.retain(|transfer| transfer.requester != Requester::Local(outbox, tag));
        self.waiting.len() < before
    }

    pub(super) fn on_leader_found(&mut self, cx: &mut Context) {
        let leader = cx.agreement.leader();
        let me = cx.config.server;
        // If the old leader leads again, other servers wait, because the transfer may still succeed. The old leader
        // itself knows that the transfer has failed.
        for Transfer { requester, target, old_leader, .. } in
            self.waiting.extract_if(.., |transfer| transfer.old_leader != leader || leader == me)
        {
            let response = if leader != old_leader && target.is_none_or(|target| target == leader) {
                Ok(Reply::LeadershipTransferred { leader })
            } else {
                let detail =
                    format!("leadership was not transferred as requested: server {leader} leads now; try again");
                Err(Error::new(Code::ServersNotReady, detail))
            };
            cx.answer_requester(requester, Zxid::ZERO, response);
        }
    }

    /// Keeps only the requests of local clients when the leader is lost: learners answer their own clients. The next
    /// leader shows whether the transfer has succeeded.
    pub(super) fn on_leader_lost(&mut self) {
        self.waiting.retain(|transfer| matches!(transfer.requester, Requester::Local(..)));
    }

    /// Answers requests whose transfer was aborted, or that have timed out.
    pub(super) fn answer_timed_out(&mut self, cx: &mut Context) {
        if cx.agreement.is_established_leader() && !cx.agreement.zab.is_transferring() {
            for Transfer { requester, .. } in self.waiting.drain(..) {
                let me = cx.config.server;
                let detail = format!("no other server took over in time, so server {me} still leads; try again");
                cx.answer_requester(requester, Zxid::ZERO, Err(Error::new(Code::ServersNotReady, detail)));
            }
        }
        let now_ms = cx.now_ms();
        for Transfer { requester, .. } in self.waiting.extract_if(.., |transfer| transfer.wait_until_ms <= now_ms) {
            let detail = "there is no new leader yet; the transfer may still complete: check the members";
            cx.answer_requester(requester, Zxid::ZERO, Err(Error::new(Code::Unavailable, detail)));
        }
    }
}

/// Begins a transfer. Returns the answer if the transfer cannot begin, or is not needed.
fn try_transfer(target: Option<ServerId>, cx: &mut Context) -> Option<Response> {
    if !cx.agreement.is_established_leader() {
        return Some(Err(cx.undecided()));
    }
    if target == Some(cx.config.server) {
        return Some(Ok(Reply::LeadershipTransferred { leader: cx.config.server }));
    }
    if let Some(Err(error)) = target.map(|target| check_target(target, cx)) {
        return Some(Err(error));
    }
    match cx.agreement.zab.transfer(target, HandoverCause::Requested) {
        Ok(_) => None,
        Err(NotTransferred::NotLeading | NotTransferred::Later) => Some(Err(cx.undecided())),
        Err(NotTransferred::NoTarget) => {
            let detail = match target {
                Some(target) => format!("server {target} is disconnected or not up to date; choose another one"),
                None => String::from("no other voter is connected and up to date"),
            };
            Some(Err(Error::new(Code::ServersNotReady, detail)))
        }
    }
}

fn check_target(target: ServerId, cx: &Context) -> Result<(), Error> {
    let configs = cx.agreement.zab.history().configs();
    match configs.and_then(|configs| configs.newest()?.servers.get(&target)) {
        None => Err(Error::new(Code::NoServer, format!("the ensemble has no server {target}"))),
        Some(Member { role: MemberRole::Observer, .. }) => {
            let detail = format!("server {target} is an observer, and only a voter can lead; choose a voter");
            Err(Error::new(Code::BadArguments, detail))
        }
        Some(Member { role: MemberRole::Participant, .. }) => Ok(()),
    }
}
