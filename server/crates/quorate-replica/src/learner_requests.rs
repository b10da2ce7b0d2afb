//! `LearnerRequests`: on a leader, the requests that learners have forwarded, and that wait for the budget of a turn.
//!
//! The driver passes on all messages of other servers at once, and a short request can be much work, such as the end of
//! a session. A request that waits here is as if it were still on its way, except that it has extended its session.

use alloc::collections::VecDeque;

use quorate_types::codec::request::Forwarded;
use quorate_types::{OutboxId, Request, ServerId, Tag};
use quorate_zab::ConnectionId;

use crate::limits::{WAITING_BYTES_MAX, WAITING_REQUESTS_MAX};
use crate::work_budget::WorkBudget;

#[derive(Debug)]
pub(crate) struct LearnerRequest {
    pub(crate) connection: ConnectionId,
    pub(crate) server: ServerId,
    pub(crate) outbox: OutboxId,
    pub(crate) tag: Tag,
    /// Whether the learner takes the outbox for the owner of the request's session.
    pub(crate) owns_session: bool,
    pub(crate) request: Request<Forwarded>,
    /// Length of the message.
    pub(crate) bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct LearnerRequests {
    waiting: VecDeque<LearnerRequest>,
    bytes: usize,
    /// The work for the requests of learners since the last flush.
    pub(crate) budget: WorkBudget,
}

impl LearnerRequests {
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn add(&mut self, request: LearnerRequest) {
        self.bytes += request.bytes;
        self.waiting.push_back(request);
    }

    /// Takes the oldest request, unless `budget_bytes` are spent. If too many wait, the turn takes longer instead,
    /// which slows down the learners.
    pub(crate) fn next(&mut self, budget_bytes: usize) -> Option<LearnerRequest> {
        let is_full = self.waiting.len() > WAITING_REQUESTS_MAX || self.bytes > WAITING_BYTES_MAX;
        if !is_full && self.budget.has_spent(budget_bytes) {
            return None;
        }
        let request = self.waiting.pop_front()?;
        self.bytes -= request.bytes;
        Some(request)
    }
}
