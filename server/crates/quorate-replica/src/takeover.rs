//! `TakeoverControl`: the leader moves the ensemble through the [phases](Phase) of taking over a ZooKeeper ensemble.
//!
//! The runtime follows ZooKeeper and relays clients. It reads the replicated [`Takeover`], and requests steps:
//!
//! | a switch | who |
//! | --- | --- |
//! | `Begin(Closing)` | the leader, for an operator |
//! | `CloseRelays` | each relaying server, once its relays are closed |
//! | a sentinel through ZooKeeper's quorum, and `Follow` for all txns up to it | the leader's connection with ZooKeeper |
//! | `Begin(Leading)`, or `Begin(Following)` to abort | the leader |
//!
//! Every write that a client knows of was committed before its relay closed, hence before the sentinel. A leader that
//! finds the phase `Closing` without having begun it aborts.

mod readiness;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;

use quorate_tree::Tree;
use quorate_types::takeover::{Comparison, Phase, SourceState, Switch};
use quorate_types::{
    Caller, Code, Epoch, Error, LeaderOp, LocalOp, OutboxId, Reply, Request, Restore, SessionId, Tag, Takeover,
    TakeoverRequest, TakeoverStatus, TakeoverStep, TenantChange, TenantState, Update,
};

use self::readiness::{Readiness, list};
use crate::agreement::Serving;
use crate::context::Context;
use crate::limits::SWITCH_MS;
use crate::restores::BACKUP_EPOCH_MAX;
use crate::unanswered::Requester;

/// The way back begins in an epoch that is this much later. ZooKeeper continues after the epoch of the export, which it
/// cannot reach by elections if it is started with its old data or an earlier export.
const RETURN_EPOCHS: u32 = 1_000;

#[derive(Debug, Default)]
pub(crate) struct TakeoverControl {
    readiness: Readiness,
    command: Option<Command>,
}

/// The request of an operator that is in progress.
#[derive(Debug)]
struct Command {
    requester: Requester,
    began_ms: u64,
    goal: Goal,
}

#[derive(Debug)]
enum Goal {
    /// From `Following`, through `Closing`.
    Switch(Switch, Progress),
    /// A phase that needs one txn, in a later epoch than this one.
    Begin(Phase, Epoch),
}

#[derive(Debug, PartialEq, Eq)]
enum Progress {
    Requested,
    Closing,
    SentinelReturned,
    /// With the reason.
    Aborted(String),
}

impl TakeoverControl {
    // ---- Requests --------------------------------------------------------------------------------------------------

    /// Forwards a local request to the leader. Returns the request and its caller if this server follows none.
    pub(crate) fn forward(
        outbox: OutboxId,
        tag: Tag,
        request: Request<Box<TakeoverRequest>>,
        cx: &mut Context,
    ) -> Option<(TakeoverRequest, Arc<Caller>)> {
        let (op, request) = request.split();
        if !cx.agreement.is_following() {
            return Some((*op, request.caller));
        }
        if cx.ask_leader(outbox, tag, &request.with(LeaderOp::Takeover(op))) {
            cx.forwarded.insert((outbox, tag), 0);
        } else {
            cx.answer(outbox, tag, Err(cx.no_leader()));
        }
        None
    }

    pub(crate) fn handle(&mut self, requester: Requester, request: TakeoverRequest, caller: &Caller, cx: &mut Context) {
        if let Some(response) = self.try_handle(requester, request, caller, cx).transpose() {
            cx.answer_requester(requester, cx.tree.applied(), response);
        }
        self.advance(cx);
    }

    /// Returns `None` if the answer follows later.
    fn try_handle(
        &mut self,
        requester: Requester,
        request: TakeoverRequest,
        caller: &Caller,
        cx: &Context,
    ) -> Result<Option<Reply>, Error> {
        if !matches!(cx.agreement.serving(), Serving::Leading(_)) {
            return Err(cx.no_leader());
        }
        let takeover = cx.tree.takeover().ok_or_else(|| not_begun(cx))?;
        let goal = match request {
            TakeoverRequest::Status => return Ok(Some(self.status(takeover, 0, cx))),
            TakeoverRequest::Switch(switch) => self.plan_switch(switch, takeover, cx),
            TakeoverRequest::Back => self.plan_return(takeover, cx),
            TakeoverRequest::End { is_forced } => self.plan_end(is_forced, takeover, cx),
            report => {
                self.on_report(requester, report, takeover, cx);
                return Ok(Some(Reply::Checked));
            }
        };
        cx.tree.check_full_access(caller)?;
        if self.command.is_some() {
            return Err(Error::new(Code::ServersNotReady, "another step of the takeover is in progress; try again"));
        }
        self.command = Some(Command { requester, began_ms: cx.now_ms(), goal: goal? });
        Ok(None)
    }

    fn plan_switch(&self, switch: Switch, takeover: &Takeover, cx: &Context) -> Result<Goal, Error> {
        match takeover.phase {
            Phase::Following => match self.readiness.obstacles(&switch, takeover, cx) {
                obstacles if obstacles.is_empty() => Ok(Goal::Switch(switch, Progress::Requested)),
                obstacles => Err(Error::new(Code::ServersNotReady, obstacles.join("; "))),
            },
            // No relay was open since this ensemble last decided.
            Phase::Leading | Phase::Returning if !switch.rehearses => Ok(Goal::Begin(Phase::Leading, Epoch(0))),
            phase => Err(wrong_phase(phase)),
        }
    }

    fn plan_return(&self, takeover: &Takeover, cx: &Context) -> Result<Goal, Error> {
        let source = self.readiness.source(cx);
        let epoch = cx.agreement.zab.epoch();
        let refusal = match takeover.phase {
            Phase::Returning => return Ok(Goal::Begin(Phase::Returning, Epoch(0))),
            Phase::Following | Phase::Closing | Phase::Ended => return Err(wrong_phase(takeover.phase)),
            Phase::Leading if !cx.config.follows_zookeeper => readiness::not_configured(cx),
            Phase::Leading if source.state == SourceState::Disconnected => {
                format!("{}: stop it, and try again", readiness::may_still_run(&source.problem))
            }
            Phase::Leading if source.state != SourceState::Absent => {
                format!("ZooKeeper still runs with its old data, at {}: stop it first", source.address)
            }
            Phase::Leading if cx.tree.tenants().iter().any(|tenant| tenant.state != TenantState::Deleted) => {
                "ZooKeeper cannot keep tenants apart: delete them first".into()
            }
            Phase::Leading if epoch > BACKUP_EPOCH_MAX => format!("epoch {} leaves too few later ones", epoch.0),
            Phase::Leading => return Ok(Goal::Begin(Phase::Returning, Epoch(epoch.0 + RETURN_EPOCHS))),
        };
        Err(Error::new(Code::ServersNotReady, refusal))
    }

    fn plan_end(&self, is_forced: bool, takeover: &Takeover, cx: &Context) -> Result<Goal, Error> {
        let warnings = match takeover.phase {
            Phase::Following | Phase::Closing | Phase::Returning => return Err(wrong_phase(takeover.phase)),
            Phase::Leading if !is_forced => self.readiness.warnings(cx),
            Phase::Leading | Phase::Ended => return Ok(Goal::Begin(Phase::Ended, Epoch(0))),
        };
        if warnings.is_empty() {
            return Ok(Goal::Begin(Phase::Ended, Epoch(0)));
        }
        let refusal = format!("{}. `--force` ends the takeover anyway, and for good", warnings.join("; "));
        Err(Error::new(Code::ServersNotReady, refusal))
    }

    fn on_report(&mut self, requester: Requester, report: TakeoverRequest, takeover: &Takeover, cx: &Context) {
        match (report, &mut self.command) {
            (TakeoverRequest::Relays(report), _) => self.readiness.on_relays(report, cx),
            // A former leader may report until it has closed its connection.
            (TakeoverRequest::Source(source), _) if requester.local().is_some() => self.readiness.on_source(source, cx),
            (TakeoverRequest::Sentinel { closing }, Some(Command { goal: Goal::Switch(_, progress), .. }))
                if *progress == Progress::Closing && takeover.awaits_sentinel() && takeover.since == closing =>
            {
                *progress = Progress::SentinelReturned;
            }
            _ => {}
        }
    }

    fn status(&self, takeover: &Takeover, paused_ms: u64, cx: &Context) -> Reply {
        // The reply may travel to another server, and must not turn into a difference on the way.
        let compared = takeover.compared.map(|compared| Comparison { needs_ascii: false, ..compared });
        let status = self.readiness.status(&Takeover { compared, ..takeover.clone() }, cx);
        Reply::Takeover(Box::new(TakeoverStatus { paused_ms, ..status }))
    }

    // ---- Phases ----------------------------------------------------------------------------------------------------

    /// On a leader: proposes the next step, or answers the operator. Call it at each tick, and after each step.
    pub(crate) fn advance(&mut self, cx: &mut Context) {
        // While a new phase is pending, the state does not show it.
        if !cx.agreement.is_established_leader() || cx.pending.is_blocked() {
            return;
        }
        let Some(takeover) = cx.tree.takeover().cloned() else {
            if cx.config.follows_zookeeper {
                propose(TakeoverStep::Begin(Phase::Following), cx);
            }
            return;
        };
        if takeover.phase != Phase::Following {
            self.readiness.on_relays_closed(cx);
        }
        let Some(Command { requester, began_ms, goal }) = &mut self.command else {
            let has_returned = || self.readiness.source(cx).epoch > takeover.since.epoch();
            if takeover.phase == Phase::Closing || takeover.phase == Phase::Returning && has_returned() {
                propose(TakeoverStep::Begin(Phase::Following), cx);
            }
            return;
        };
        let requester = *requester;
        let elapsed_ms = cx.now_ms() - *began_ms;
        let outcome = match goal {
            Goal::Switch(switch, progress) => advance_switch(switch, progress, elapsed_ms, &takeover, cx),
            Goal::Begin(phase, _) if *phase == takeover.phase => Some(Ok(())),
            Goal::Begin(phase, _) if !phase.may_follow(Some(takeover.phase)) => Some(Err(wrong_phase(takeover.phase))),
            Goal::Begin(_, above) if cx.agreement.zab.epoch() <= *above => {
                cx.agreement.begin_epoch_above(*above);
                None
            }
            Goal::Begin(phase, _) => {
                propose(TakeoverStep::Begin(*phase), cx);
                None
            }
        };
        if let Some(outcome) = outcome {
            self.command = None;
            let response = outcome.map(|()| self.status(&takeover, elapsed_ms, cx));
            cx.answer_requester(requester, cx.tree.applied(), response);
        }
    }

    /// Notes a session that ZooKeeper has opened or closed.
    pub(crate) fn on_session_changed(&mut self, id: SessionId, cx: &Context) {
        if cx.agreement.is_established_leader() {
            self.readiness.on_session_changed(id, cx);
        }
    }

    /// Forgets the sessions that ZooKeeper's state did not have when it was loaded again.
    pub(crate) fn on_state_loaded(&mut self, tree: &Tree) {
        self.readiness.on_state_loaded(tree);
    }

    /// Forgets all reports, because this server no longer leads.
    pub(crate) fn on_leader_lost(&mut self, cx: &mut Context) {
        let command = core::mem::take(self).command;
        if let Some((outbox, tag)) = command.and_then(|command| command.requester.local()) {
            let detail = "the leader has changed during this step of the takeover; its status shows the outcome";
            cx.answer(outbox, tag, Err(Error::new(Code::Unavailable, detail).with_maybe_applied(true)));
        }
    }
}

/// Proposes the next step of a switch. Returns the outcome once the phase `Closing` is over.
fn advance_switch(
    switch: &mut Switch,
    progress: &mut Progress,
    elapsed_ms: u64,
    takeover: &Takeover,
    cx: &mut Context,
) -> Option<Result<(), Error>> {
    if *progress == Progress::Requested {
        if propose(TakeoverStep::Begin(Phase::Closing), cx) {
            *progress = Progress::Closing;
        }
        return None;
    }
    if takeover.phase != Phase::Closing {
        let Progress::Aborted(reason) = progress else { return Some(Ok(())) };
        return Some(Err(Error::new(Code::ServersNotReady, format!("aborted, and ZooKeeper continues: {reason}"))));
    }
    let closing = takeover.since;
    // A server that has started meanwhile confirms by itself. One that connects from now on catches up with `Closing`.
    switch.stopped.retain(|server| cx.agreement.zab.connection_with(*server).is_none());
    switch.stopped.retain(|server| !propose(TakeoverStep::CloseRelays { server: *server, closing }, cx));
    let limit_ms = if switch.abort_after_ms == 0 { SWITCH_MS } else { switch.abort_after_ms.into() };
    let is_complete =
        *progress == Progress::SentinelReturned || switch.is_without_zookeeper && takeover.awaits_sentinel();
    let abort_reason = match progress {
        Progress::Aborted(reason) => Some(core::mem::take(reason)),
        _ if is_complete => readiness::flaw_of_copy(switch, takeover),
        _ if elapsed_ms < limit_ms => return None,
        _ if takeover.awaits_sentinel() => Some(format!(
            "ZooKeeper has not committed the sentinel within {limit_ms} ms; try again, or allow more time"
        )),
        _ => Some(format!(
            "the relays of server {} were not closed within {limit_ms} ms; try again, or allow more time",
            list(takeover.relaying.iter())
        )),
    };
    let phase = if abort_reason.is_some() || switch.rehearses { Phase::Following } else { Phase::Leading };
    if let Some(reason) = abort_reason {
        *progress = Progress::Aborted(reason);
    }
    propose(TakeoverStep::Begin(phase), cx);
    None
}

/// Returns `false` if nothing can be proposed now.
fn propose(step: TakeoverStep, cx: &mut Context) -> bool {
    let op = Update::Takeover(step);
    let wall_ms = cx.now.wall_ms;
    cx.propose_internal(|pending, tree, zxid| pending.prepare_internal(tree, &op, SessionId::NONE, zxid, wall_ms))
}

// ---- What clients may do --------------------------------------------------------------------------------------------

/// Whether this ensemble accepts writes, keeps sessions alive, and lets sessions and znodes expire.
pub(crate) fn decides(cx: &Context) -> bool {
    match cx.tree.takeover() {
        Some(takeover) => takeover.phase.decides(),
        None => !cx.config.follows_zookeeper || !cx.tree.is_unused(),
    }
}

/// On a leader: rejects the writes of clients unless this ensemble [`decides`].
pub(crate) fn check_write(op: &Update, caller: &Caller, cx: &Context) -> Result<(), Error> {
    match op {
        Update::Takeover(_) => Ok(()),
        // The server loads ZooKeeper's state.
        Update::Restore(_) if phase(cx) == Some(Phase::Following) && *caller == Caller::server() => Ok(()),
        // Revocations are no part of ZooKeeper's state.
        Update::Tenant(TenantChange::Revoke { .. }) if phase(cx).is_some() => Ok(()),
        _ if !decides(cx) => Err(undecided(cx)),
        Update::Tenant(TenantChange::Create { .. }) if phase(cx) == Some(Phase::Leading) => {
            let detail = "while there is a way back to ZooKeeper, the passwords of sessions can be guessed: run \
                          `quorate takeover --end` first";
            Err(Error::new(Code::ServersNotReady, detail))
        }
        // A load that began in an earlier phase has ended with it. A new one must not become the restore of a backup.
        Update::Restore(Restore::Begin { .. }) if phase(cx).is_some() && *caller == Caller::server() => {
            Err(Error::new(Code::Unavailable, "this ensemble no longer follows ZooKeeper"))
        }
        _ => Ok(()),
    }
}

/// Rejects a request with a session that this ensemble cannot keep alive, and reads of a state that is not loaded yet.
pub(crate) fn check_local(request: &Request<LocalOp>, cx: &Context) -> Result<(), Error> {
    if decides(cx) {
        return Ok(());
    }
    let reads_znodes = matches!(
        request.op,
        LocalOp::Read { .. }
            | LocalOp::MultiRead(_)
            | LocalOp::StreamTree(_)
            | LocalOp::Size(_)
            | LocalOp::Explain(_)
            | LocalOp::Watch(_)
    );
    if request.session.is_some() {
        Err(undecided(cx))
    } else if reads_znodes && cx.tree.takeover().is_none_or(Takeover::is_loading) {
        let detail = "ZooKeeper's state is not loaded yet; `quorate takeover status` shows the progress";
        Err(Error::new(Code::Unavailable, detail))
    } else {
        Ok(())
    }
}

/// The error for requests that need an ensemble that [`decides`].
pub(crate) fn undecided(cx: &Context) -> Error {
    let detail = match phase(cx) {
        Some(Phase::Returning) => {
            "this ensemble returns to ZooKeeper, and is read-only unless `quorate takeover` is run"
        }
        _ => "this ensemble follows ZooKeeper, and is read-only until `quorate takeover` is run: write to ZooKeeper",
    };
    Error::new(Code::Unavailable, detail)
}

fn phase(cx: &Context) -> Option<Phase> {
    cx.tree.takeover().map(|takeover| takeover.phase)
}

fn not_begun(cx: &Context) -> Error {
    let detail = if !cx.config.follows_zookeeper {
        "this ensemble does not follow ZooKeeper: start a new one with the setting follow_zookeeper"
    } else if !cx.tree.is_unused() {
        "this ensemble has znodes or sessions of its own: follow_zookeeper needs empty data directories"
    } else {
        "following ZooKeeper begins once all servers have connected, with a release that supports it"
    };
    Error::new(Code::ServersNotReady, detail)
}

fn wrong_phase(phase: Phase) -> Error {
    let detail = match phase {
        Phase::Following => "ZooKeeper still decides: this ensemble has not taken over",
        Phase::Closing => "another step of the takeover is in progress; try again",
        Phase::Leading => "this ensemble has taken over already",
        Phase::Returning => "this ensemble returns to ZooKeeper: start ZooKeeper with an export, or take over again",
        Phase::Ended => "the takeover has ended, and there is no way back",
    };
    Error::new(Code::ServersNotReady, detail)
}
