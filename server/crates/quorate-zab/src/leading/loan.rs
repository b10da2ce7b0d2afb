//! Loans of a log. The only server that reaches a quorum may have a log that is behind. It has to lead nevertheless, so
//! it fetches the latest log among the promises of a quorum first, as the leader in the paper does.
//!
//! A loan needs no messages of its own. The *borrower* hands the leadership to the *lender*, and follows it. The lender
//! synchronizes the borrower without waiting for a quorum, by records or by a snapshot, and hands the leadership back.
//!
//! The borrower may have to remove records. That is safe without a quorum, because the lender's log ends later: its last
//! epoch began with every record that an earlier leader has committed, or could still commit.

use alloc::vec::Vec;
use quorate_types::{Features, Zxid};

use super::learner::{Learner, Stage as LearnerStage};
use super::{Leader, Stage};
use crate::local::Local;
use crate::message::{ConnectionId, Message};
use crate::output::Output;
use crate::zab::Transition;

impl Leader {
    /// If voters with later logs have promised the epoch, and the others are no quorum: borrows the latest log, or steps
    /// down. `has_waited`: voters that have not promised the epoch are no longer expected.
    pub(super) fn borrow_if_behind(
        &self,
        has_waited: bool,
        local: &Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let Stage::CollectingPromises { promised, ahead } = &self.stage else { return None };
        let lender = *ahead.iter().max_by_key(|(_, last)| **last)?.0;
        let may_promise = |server| !ahead.contains_key(&server) && self.may_join(server, local);
        if self.borrower.is_some() || !has_waited && local.configs.is_quorum(may_promise) {
            return None;
        }
        if !local.configs.is_quorum(|server| promised.contains(&server) || ahead.contains_key(&server)) {
            return None;
        }
        let lends = local.links.features(lender).is_some_and(|features| features.contains(Features::LOG_LOANS));
        let Some(connection) = self.connection_with(lender).filter(|_| lends) else { return Some(Transition::Look) };
        self.send(connection, local, out, |epoch| Message::Handoff { epoch, target: lender });
        Some(Transition::Follow(lender))
    }

    /// Begins the loan if `connection` is the borrower's, which has promised the epoch.
    pub(super) fn lend(
        &mut self,
        connection: ConnectionId,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let learner = self.learners.get(&connection).filter(|learner| Some(learner.server) == self.borrower)?;
        let LearnerStage::Promised(ack) = &learner.stage else { return None };
        // The borrower may have followed another leader since it asked.
        let common = local.history.common_prefix(&ack.epochs).unwrap_or(Zxid::ZERO);
        if ack.last.zxid > local.history.last() || common < ack.delivered {
            return Some(Transition::Look);
        }
        self.plan(connection, local, out);
        None
    }

    /// Hands the leadership back once the borrower has the whole log.
    pub(super) fn complete_loan(&self, local: &Local, out: &mut Vec<Output>) -> Option<Transition> {
        let borrower = self.borrower?;
        let connection = self.connection_with(borrower)?;
        let Learner { stage, matched, .. } = self.learners.get(&connection)?;
        let has_all = matches!(stage, LearnerStage::Streaming { .. }) && *matched == local.history.last();
        has_all.then(|| self.hand_off(borrower, local, out))
    }

    /// Whether the borrower is connected. The loan then goes on without a quorum, for as long as it makes progress.
    pub(super) fn is_lending(&self) -> bool {
        self.borrower.is_some_and(|borrower| self.connection_with(borrower).is_some())
    }
}
