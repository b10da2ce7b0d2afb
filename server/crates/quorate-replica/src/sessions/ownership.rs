//! The outboxes of a session. Many can be attached to it, but it has at most one owner in the ensemble: the last outbox
//! that was attached to it with `LocalOp::AttachSession { exclusive: true }`. The previous owner is disconnected.
//!
//! The leader grants ownership only after it has confirmed that it still leads, as for a linearizable read. So a former
//! leader cannot take a session from a client that has since reconnected to another server. Every grant is greater than
//! all earlier ones. A new leader has no record of earlier grants, so every server reports those of its outboxes, and
//! the greatest grant of a session counts. An outbox with a lesser grant belongs to a connection that the client has
//! left (`org.apache.zookeeper.server.quorum.LearnerHandler` revalidates sessions for the same reason).

use quorate_types::{
    Code, Error, LocalOp, OutboxId, Reply, Request, Response, ServerId, SessionId, Tag, TokenEnd, Zxid,
};
use quorate_zab::ConnectionId;

use super::table::{Grant, SessionOwner};
use super::{Sessions, sustains};
use crate::agreement::Serving;
use crate::context::Context;
use crate::effect::{Delivery, SessionEnd};
use crate::errors::{session_expired, session_moved, session_required};
use crate::messages::{ToLeader, ToLearner};
use crate::takeover;
use crate::unanswered::{Awaits, LocalRequest, Requester, Waiting};

/// The owner of a session, and the owner's server, as the leader knows them.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwnerLocation {
    server: ServerId,
    /// The connection to that server; `None` if it is the leader.
    connection: Option<ConnectionId>,
    owner: SessionOwner,
}

impl Sessions {
    /// Attaches an outbox to a session: the outbox's requests use the session, and the outbox is notified when the
    /// session ends.
    pub(crate) fn attach(&mut self, outbox: OutboxId, id: SessionId, cx: &mut Context) -> Response {
        let Some(timeout_ms) = cx.tree.session(id).map(|session| session.timeout_ms) else {
            return Err(if id.is_some() { session_expired() } else { session_required() });
        };
        if let Some(lane) = cx.pipeline.get_mut(outbox) {
            let before = core::mem::replace(&mut lane.session, id);
            self.table.detach(before, outbox);
        }
        self.table.add_listener(id, outbox);
        self.directory.on_attached(id);
        Ok(Reply::Session { id, timeout_ms })
    }

    pub(crate) fn on_token_ended(&mut self, session: SessionId, end: TokenEnd) {
        self.directory.on_token_ended(session, end);
    }

    pub(crate) fn detach(&mut self, session: SessionId, outbox: OutboxId, cx: &Context) {
        self.table.detach(session, outbox);
        if !self.table.is_attached(session) {
            self.directory.on_disconnected(session, cx);
        }
    }

    pub(crate) fn is_owner(&self, session: SessionId, outbox: OutboxId) -> bool {
        self.table.owner(session) == Some(outbox)
    }

    /// Requests ownership of a session for a local client. The client is answered once ownership is granted.
    pub(crate) fn claim(&mut self, outbox: OutboxId, tag: Tag, request: Request<LocalOp>, cx: &mut Context) {
        let session = request.session.map_or(SessionId::NONE, |(id, _)| id);
        match cx.agreement.serving() {
            Serving::Following(_) => {
                cx.forwarded.insert((outbox, tag), 0);
                // The client counts the timeout of its session from this request, as from a keep-alive.
                if cx.tree.session(session).is_some_and(|session| sustains(&session, &request.caller)) {
                    cx.agreement.send_to_leader(&ToLeader::Touched(alloc::vec![session]));
                }
                cx.agreement.send_to_leader(&ToLeader::Claim { outbox, tag, session });
            }
            Serving::Leading(_) => self.on_claim(Requester::Local(outbox, tag), session, cx),
            Serving::No => {
                let arrival = cx.arrival();
                let local = LocalRequest {
                    has_read_index: true,
                    ..LocalRequest::new(outbox, tag, request, arrival, cx.now_ms())
                };
                cx.wait(Awaits::ReadIndex(arrival.turn), Waiting::Local(local));
            }
        }
    }

    /// On a leader: handles a request for ownership.
    pub(crate) fn on_claim(&mut self, requester: Requester, session: SessionId, cx: &mut Context) {
        if !self.table.claim(session) {
            let detail = "the session is about to expire, because its client has not authenticated again";
            cx.answer_requester(requester, cx.tree.applied(), Err(Error::new(Code::Unavailable, detail)));
        } else if cx.agreement.is_standalone && requester.local().is_some() {
            // No other server can lead, so no read index is needed.
            self.grant(requester, session, cx.agreement.zab.commit(), cx);
        } else {
            self.grant_after_read_index(requester, session, cx);
        }
    }

    /// On a leader: grants ownership after a read index has confirmed that this server still leads.
    fn grant_after_read_index(&mut self, requester: Requester, session: SessionId, cx: &mut Context) {
        cx.wait(Awaits::ReadIndex(cx.pipeline.turn), Waiting::Claim { requester, session });
    }

    /// On a leader: grants ownership if the session is open. `zxid` is the confirmed read index.
    pub(crate) fn grant(&mut self, requester: Requester, session: SessionId, zxid: Zxid, cx: &mut Context) {
        if !takeover::decides(cx) {
            return cx.answer_requester(requester, zxid, Err(takeover::undecided(cx)));
        }
        if self.table.is_expiring(session) {
            return cx.answer_without_txn(requester, Err(session_expired()));
        }
        if cx.tree.session(session).is_none() {
            // A leader with a slow disk may be behind the learner whose client has opened the session.
            return match cx.tree.applied() < zxid {
                true => self.grant_after_read_index(requester, session, cx),
                false => cx.answer_requester(requester, zxid, Err(session_expired())),
            };
        }
        self.last_grant += 1;
        let grant = Grant { epoch: cx.agreement.zab.epoch(), number: self.last_grant };
        match requester {
            Requester::Local(outbox, tag) => {
                self.set_local_owner(session, SessionOwner { outbox, grant }, cx);
                self.on_granted(outbox, tag, session, grant, cx);
            }
            Requester::Remote { connection, server, outbox, tag } => {
                self.set_remote_owner(session, server, connection, SessionOwner { outbox, grant }, cx);
                cx.agreement.send_to_learner(connection, &ToLearner::Granted { outbox, tag, session, grant });
            }
        }
    }

    fn set_local_owner(&mut self, session: SessionId, owner: SessionOwner, cx: &mut Context) {
        self.set_owner(session, OwnerLocation { server: cx.config.server, connection: None, owner }, cx);
    }

    pub(crate) fn set_remote_owner(
        &mut self,
        session: SessionId,
        server: ServerId,
        connection: ConnectionId,
        owner: SessionOwner,
        cx: &mut Context,
    ) {
        self.set_owner(session, OwnerLocation { server, connection: Some(connection), owner }, cx);
    }

    /// On a leader: sets the owner of a session, unless another outbox has a greater grant. The outbox with the lesser
    /// grant loses the session.
    fn set_owner(&mut self, session: SessionId, location: OwnerLocation, cx: &mut Context) {
        if cx.tree.session(session).is_none() && cx.tree.applied() >= cx.agreement.zab.commit() {
            // This server has applied everything that is committed, so the session has ended.
            return;
        }
        let outbox_of = |location: &OwnerLocation| (location.server, location.owner.outbox);
        match self.owners.get(&session).copied() {
            Some(current) if current.owner.grant > location.owner.grant => self.revoke(session, location, cx),
            current => {
                self.owners.insert(session, location);
                if let Some(current) = current.filter(|current| outbox_of(current) != outbox_of(&location)) {
                    self.revoke(session, current, cx);
                }
            }
        }
    }

    fn revoke(&mut self, session: SessionId, OwnerLocation { connection, owner, .. }: OwnerLocation, cx: &mut Context) {
        match connection {
            None => self.revoke_here(session, owner.outbox, cx),
            Some(connection) => {
                cx.agreement.send_to_learner(connection, &ToLearner::Moved { session, outbox: owner.outbox });
            }
        }
    }

    /// Makes a local outbox the owner of a session, and answers the outbox's request for the ownership.
    pub(crate) fn on_granted(
        &mut self,
        outbox: OutboxId,
        tag: Tag,
        session: SessionId,
        grant: Grant,
        cx: &mut Context,
    ) {
        // A closed outbox must not own the session, because it would never release the session.
        let Some(lane) = cx.pipeline.get_mut(outbox) else { return };
        let Some(timeout_ms) = cx.tree.session(session).map(|session| session.timeout_ms) else {
            return cx.answer(outbox, tag, Err(session_expired()));
        };
        let before = core::mem::replace(&mut lane.session, session);
        self.table.detach(before, outbox);
        if let Some(previous) = self.table.set_owner(session, SessionOwner { outbox, grant }) {
            fence(session, previous, cx);
        }
        self.directory.on_attached(session);
        cx.answer(outbox, tag, Ok(Reply::Session { id: session, timeout_ms }));
    }

    /// Closes a local outbox that no longer owns the session.
    pub(crate) fn revoke_here(&mut self, session: SessionId, outbox: OutboxId, cx: &mut Context) {
        if self.table.revoke_owner(session, outbox) {
            fence(session, outbox, cx);
        }
    }

    /// On a leader: whether another outbox owns the session.
    pub(crate) fn is_owned_elsewhere(&self, session: SessionId, server: ServerId, outbox: OutboxId) -> bool {
        let is_other = |location: &OwnerLocation| (location.server, location.owner.outbox) != (server, outbox);
        self.owners.get(&session).is_some_and(is_other)
    }

    /// Disconnects the owners of sessions that the leader may expire soon, because it has not heard from this server for
    /// `isolated_ms`. ZooKeeper's clients take every reply for a sign that their session is alive, and reads are still
    /// answered. They send something every third of their timeout, so their session outlives the contact by two thirds.
    pub(crate) fn disconnect_endangered(&self, isolated_ms: u64, cx: &mut Context) {
        for outbox in self.table.owners_up_to(2 * isolated_ms) {
            cx.closing.push((outbox, cx.no_leader()));
        }
    }

    /// Tells a new leader the grants of the outboxes here.
    pub(super) fn report_owners(&self, cx: &mut Context) {
        let owned = self.table.owned();
        if !owned.is_empty() {
            cx.agreement.send_to_leader(&ToLeader::Owns(owned));
        }
    }

    pub(crate) fn begin_to_lead(&mut self, cx: &mut Context) {
        for (session, owner) in self.table.owned() {
            self.set_local_owner(session, owner, cx);
        }
    }
}

/// Notifies and closes an outbox that no longer owns its session.
fn fence(id: SessionId, outbox: OutboxId, cx: &mut Context) {
    cx.effects.outbox.push((outbox, Delivery::Session { id, end: SessionEnd::Moved }));
    cx.closing.push((outbox, session_moved()));
}
