//! `Context`: what all components share: the time, agreement, the replicated state, and the delivery of answers.
//!
//! A component owns its state, and gets the context as an argument. [`crate::Replica`] composes the components.

use alloc::format;

use quorate_tree::{Pending, Prepared, Tree};
use quorate_types::{Code, Error, LeaderOp, Now, OutboxId, Proposal, Reply, Request, Response, Tag, Zxid};

use crate::agreement::{Agreement, Serving};
use crate::config::Config;
use crate::effect::Effects;
use crate::forwarded::Forwarded;
use crate::membership::no_leader::no_leader;
use crate::messages::{ToLearner, encode_request};
use crate::pipeline::Pipeline;
use crate::unanswered::{Arrival, Awaits, HeldWrite, Requester, Unanswered, Waiting};

/// The state at `zxid` contains everything that was acknowledged before the end of `turn`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConfirmedReadIndex {
    pub(crate) turn: u64,
    pub(crate) zxid: Zxid,
}

#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) config: Config,
    /// The time of the current input.
    pub(crate) now: Now,
    pub(crate) agreement: Agreement,
    pub(crate) tree: Tree,
    /// On a leader: the txns that are proposed and not applied yet, and the state after them.
    pub(crate) pending: Pending,
    pub(crate) pipeline: Pipeline,
    pub(crate) unanswered: Unanswered,
    /// The newest one.
    pub(crate) read_index: ConfirmedReadIndex,
    /// The last turn in which a read index was requested.
    pub(crate) last_asking_turn: u64,
    pub(crate) forwarded: Forwarded,
    /// Outboxes that [`crate::Replica`] closes next, with the reason.
    pub(crate) closing: alloc::vec::Vec<(OutboxId, Error)>,
    pub(crate) effects: Effects,
}

impl Context {
    pub(crate) fn new(config: Config, agreement: Agreement, tree: Tree) -> Context {
        let seed = config.hash_seed;
        Context {
            now: Now { monotonic_ms: 0, wall_ms: 0 },
            agreement,
            tree,
            pending: Pending::new(seed)
                .with_quota_enforcement(config.enforce_quotas)
                .with_limits(config.write_limits)
                .with_authors(config.record_authors),
            pipeline: Pipeline::new(seed),
            unanswered: Unanswered::default(),
            read_index: ConfirmedReadIndex::default(),
            last_asking_turn: 0,
            forwarded: Forwarded::new(seed),
            closing: alloc::vec::Vec::new(),
            effects: Effects::default(),
            config,
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.now.monotonic_ms
    }

    /// Answers a client of this server from the current state.
    pub(crate) fn answer(&mut self, outbox: OutboxId, tag: Tag, response: Response) {
        self.answer_at(self.tree.applied(), outbox, tag, response);
    }

    /// Answers a client of this server from the state at `zxid`.
    pub(crate) fn answer_at(&mut self, zxid: Zxid, outbox: OutboxId, tag: Tag, response: Response) {
        self.pipeline.complete(outbox, tag, zxid, response, &mut self.effects);
    }

    /// Answers the write of a client of this server whose record was applied at `zxid`. A request gets only one reply:
    /// if this server has lost its leader meanwhile, the client has already been told that the outcome is unknown.
    pub(crate) fn answer_applied(&mut self, zxid: Zxid, outbox: OutboxId, tag: Tag, reply: Reply) {
        self.forwarded.remove(&(outbox, tag));
        if self.pipeline.awaits_write(outbox, tag) {
            self.answer_at(zxid, outbox, tag, Ok(reply));
        }
    }

    /// Answers with an error that says nothing about znodes, and so has no place in the order of txns.
    pub(crate) fn refuse(&mut self, requester: Requester, error: Error) {
        self.answer_requester(requester, Zxid::ZERO, Err(error));
    }

    /// Answers a client of this server or of a learner. The answer is valid once everything up to `zxid` is applied,
    /// which is already the case on this server.
    pub(crate) fn answer_requester(&mut self, requester: Requester, zxid: Zxid, response: Response) {
        match requester {
            Requester::Local(outbox, tag) => self.answer(outbox, tag, response),
            Requester::Remote { connection, outbox, tag, .. } => {
                self.agreement.send_to_learner(connection, &ToLearner::Answer { outbox, tag, barrier: zxid, response });
            }
        }
    }

    /// Forwards a local client's request to the leader. Returns `false` if this server follows none.
    pub(crate) fn ask_leader(&mut self, outbox: OutboxId, tag: Tag, request: &Request<LeaderOp>) -> bool {
        // The leader checks neither the deadline nor the session of these requests.
        let remaining_ms = u64::MAX;
        let owns_session = false;
        let message = encode_request(outbox, tag, remaining_ms, owns_session, request);
        self.agreement.is_following() && self.agreement.forward(message).is_ok()
    }

    /// The arrival of a request in this step.
    pub(crate) fn arrival(&self) -> Arrival {
        Arrival { turn: self.pipeline.turn, commit: self.agreement.zab.commit(), is_unheard: false }
    }

    /// A read index that covers a request, if there is one already. The only member needs no confirmation, but it may
    /// have applied less than a server that is about to join.
    pub(crate) fn read_index_for(&self, arrival: Arrival) -> Option<Zxid> {
        match self.agreement.is_standalone_leader() {
            true => Some(arrival.commit),
            false => (arrival.turn <= self.read_index.turn).then_some(self.read_index.zxid),
        }
    }

    /// On a leader: answers a write that results in no txn. The answer may depend on pending txns, so it is valid only
    /// once they are committed. Unless this server is the only member, it also has to confirm that it still leads.
    pub(crate) fn answer_without_txn(&mut self, requester: Requester, response: Response) {
        let barrier = self.agreement.zab.history().last();
        if let Some((outbox, tag)) = requester.local() {
            self.pipeline.on_decided(outbox, tag, barrier);
        }
        if self.agreement.is_standalone && self.tree.applied() >= barrier {
            return self.answer_requester(requester, barrier, response);
        }
        let awaits = match self.agreement.is_standalone {
            true => Awaits::Applied(barrier),
            false => Awaits::ReadIndex(self.pipeline.turn),
        };
        self.wait(awaits, Waiting::Answer { requester, barrier, response });
    }

    /// Lets a request or an answer wait. If too many requests wait already, this one gets an error.
    pub(crate) fn wait(&mut self, awaits: Awaits, waiting: Waiting) {
        let requester = waiting.requester();
        let must_ask = matches!(awaits, Awaits::ReadIndex(_)) && !self.unanswered.has(awaits);
        let is_write = matches!(waiting, Waiting::Write(_));
        match (self.unanswered.add(awaits, waiting), requester) {
            (Ok(()), _) => {
                if is_write && let Some((outbox, _)) = requester.and_then(Requester::local) {
                    self.pipeline.count_held(outbox, 1);
                }
                if let Awaits::ReadIndex(turn) = awaits
                    && must_ask
                {
                    self.last_asking_turn = turn;
                    // Fails without a leader. The next leader is asked again.
                    let _ = self.agreement.zab.read_index(turn);
                }
            }
            (Err(error), Some(requester)) => self.refuse(requester, error),
            (Err(_), None) => {}
        }
    }

    /// Lets a write wait until a leader can decide it.
    pub(crate) fn hold(&mut self, requester: Requester, request: Request<Proposal>) {
        self.wait(Awaits::Leader, Waiting::Write(HeldWrite::new(requester, request, self.now_ms())));
    }

    /// Proposes a txn that no client has requested. `prepare` returns no txn if it would be invalid after the pending
    /// ones. Returns `false` if nothing can be proposed now.
    pub(crate) fn propose_internal<P: Into<Option<Prepared>>>(
        &mut self,
        prepare: impl FnOnce(&mut Pending, &Tree, Zxid) -> P,
    ) -> bool {
        if self.pending.is_blocked() {
            return false;
        }
        let Ok(zxid) = self.agreement.next_zxid() else { return false };
        let prepared: Option<Prepared> = prepare(&mut self.pending, &self.tree, zxid).into();
        if let Some(Prepared::Txn(txn)) = prepared {
            self.agreement.propose(zxid, &txn);
        }
        true
    }

    /// The error for requests that need a leader, with the reason for its absence.
    pub(crate) fn no_leader(&self) -> Error {
        no_leader(&self.agreement.zab, &self.config.addresses)
    }

    /// The error for requests that were not decided in time: there is no leader, or this server leads and has to wait.
    pub(crate) fn undecided(&self) -> Error {
        if !matches!(self.agreement.serving(), Serving::Leading(_)) {
            return self.no_leader();
        }
        let awaited = if self.agreement.zab.is_transferring() {
            "a transfer of leadership"
        } else if !self.agreement.is_established_leader() {
            "a new epoch"
        } else {
            self.pending.awaited_change().unwrap_or("earlier txns")
        };
        let detail = format!("the leader cannot decide the request yet, because it waits for {awaited}; try again");
        Error::new(Code::Unavailable, detail)
    }
}
