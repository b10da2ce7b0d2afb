//! `Zab`: the protocol as a `stateright::Model`, with its initial states, actions and properties.

use quorate_types::ServerId;
use stateright::{Model, Property};

use super::ensemble::{Budget, Ensemble};
use super::properties;
use super::rules::Rules;
use super::server::{Role, SERVERS};

/// The protocol with these rules, within these bounds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Zab {
    pub(crate) rules: Rules,
    pub(crate) bounds: Bounds,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// The latest epoch that a server may propose.
    pub(crate) epochs: u8,
    pub(crate) budget: Budget,
}

/// The method of `Ensemble` with the same name has the conditions and effects of an action.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Action {
    ProposeEpoch { server: ServerId, epoch: u8 },
    Join { server: ServerId, leader: ServerId, is_received: bool },
    Promise { server: ServerId, is_received: bool },
    PlanRecords(ServerId),
    PlanSnapshot { server: ServerId, len: usize },
    RecoverLog { server: ServerId, source: ServerId, len: usize },
    Propose(ServerId),
    Append(ServerId),
    Sync(ServerId),
    Readmit(ServerId),
    Cut(ServerId),
    Isolate(ServerId),
    StepDown(ServerId),
    Crash { server: ServerId, kept: usize },
    Wipe(ServerId),
}

impl Model for Zab {
    type State = Ensemble;
    type Action = Action;

    fn init_states(&self) -> Vec<Ensemble> {
        vec![Ensemble::new(self.bounds.budget)]
    }

    /// Adds all actions that fit the role of each server. If such an action is impossible, `next_state` returns `None`.
    fn actions(&self, ensemble: &Ensemble, actions: &mut Vec<Action>) {
        for server in SERVERS {
            let server_state = ensemble.server(server);
            match server_state.role {
                Role::Looking => {
                    actions.extend((1..=self.bounds.epochs).map(|epoch| Action::ProposeEpoch { server, epoch }));
                    for is_received in [true, false] {
                        actions.extend(SERVERS.map(|leader| Action::Join { server, leader, is_received }));
                    }
                    if ensemble.budget.log_recoveries > 0 {
                        for source in SERVERS {
                            let lens = 0..=ensemble.server(source).log.len();
                            actions.extend(lens.map(|len| Action::RecoverLog { server, source, len }));
                        }
                    }
                }
                Role::Following(_) => {
                    actions.extend([true, false].map(|is_received| Action::Promise { server, is_received }));
                    actions.push(Action::PlanRecords(server));
                    let lens = 1..=ensemble.history.committed.len();
                    actions.extend(lens.map(|len| Action::PlanSnapshot { server, len }));
                    actions.extend([Action::Append(server), Action::Readmit(server), Action::Cut(server)]);
                }
                Role::Leading(_) => {
                    actions.extend((1..=self.bounds.epochs).map(|epoch| Action::ProposeEpoch { server, epoch }));
                    actions.extend([Action::Propose(server), Action::Isolate(server), Action::StepDown(server)]);
                }
            }
            actions.extend([Action::Sync(server), Action::Wipe(server)]);
            let lens = usize::from(server_state.durable)..=server_state.log.len();
            actions.extend(lens.map(|kept| Action::Crash { server, kept }));
        }
    }

    fn next_state(&self, ensemble: &Ensemble, action: Action) -> Option<Ensemble> {
        let mut next = *ensemble;
        next.history.event = None;
        match action {
            Action::ProposeEpoch { server, epoch } => next.propose_epoch(server, epoch, self.rules),
            Action::Join { server, leader, is_received } => next.join(server, leader, is_received, self.rules),
            Action::Promise { server, is_received } => next.promise(server, is_received, self.rules),
            Action::PlanRecords(server) => next.plan_records(server, self.rules),
            Action::PlanSnapshot { server, len } => next.plan_snapshot(server, len, self.rules),
            Action::RecoverLog { server, source, len } => next.recover_log(server, source, len, self.rules),
            Action::Propose(server) => next.propose(server, self.rules),
            Action::Append(server) => next.append(server, self.rules),
            Action::Sync(server) => next.sync(server, self.rules),
            Action::Readmit(server) => next.readmit(server, self.rules),
            Action::Cut(server) => next.cut(server),
            Action::Isolate(server) => next.isolate(server),
            Action::StepDown(server) => next.step_down(server),
            Action::Crash { server, kept } => next.crash(server, kept),
            Action::Wipe(server) => next.wipe(server),
        }
    }

    fn properties(&self) -> Vec<Property<Zab>> {
        properties::all()
    }
}
