//! `Gate`: whether a client of the ZooKeeper API is served, relayed to ZooKeeper, or has to wait. Its `GateKeeper`
//! opens and closes the relays of this server as the takeover demands.
//!
//! Invariant: this server confirms that its relays are closed only when none can pass another byte.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate_replica::limits::RELAY_REPORT_MS;
use quorate_runtime::inbox::Inbox;
use quorate_runtime::published::Published;
use quorate_runtime::takeover_view::TakeoverView;
use quorate_types::takeover::{Findings, Phase};
use quorate_types::{LocalOp, ServerId, TakeoverRequest, TakeoverStep, Update};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

use super::call;
use super::metrics::TakeoverMetrics;
use super::relay::{OpenRelays, Relay, Targets};
use super::relay_check::RelayCheck;
use crate::TakeoverConfig;

/// Pause after a request has failed, usually for the lack of a leader.
const RETRY: Duration = Duration::from_millis(20);

/// Clones share their state.
#[derive(Clone)]
pub struct Gate(watch::Receiver<Position>);

/// The listener that has accepted a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    Plain,
    Encrypted,
}

pub enum Admission {
    Serve {
        /// Whether a new session needs ZooKeeper's password, for the way back.
        may_return: bool,
    },
    Relay(Relay),
    /// With the reason, for the log.
    Refuse(&'static str),
}

#[derive(Clone)]
enum Position {
    Serve {
        may_return: bool,
    },
    Relay(Arc<OpenRelays>),
    Wait,
    /// The server follows ZooKeeper without relays.
    Refuse,
}

pub(super) struct GateKeeper {
    position: watch::Sender<Position>,
    targets: Arc<Targets>,
    /// `None` if no client can arrive that would be relayed.
    check: Option<RelayCheck>,
    published: Arc<Published>,
    inbox: Inbox,
    views: watch::Receiver<TakeoverView>,
    server: ServerId,
    metrics: TakeoverMetrics,
    /// Whether this server has caught up with a leader since its start.
    has_caught_up: bool,
}

/// What a view demands of this server.
#[derive(Clone, Debug, PartialEq)]
enum Duty {
    Serve {
        may_return: bool,
    },
    Relay,
    Refuse,
    /// In the others, clients wait.
    CatchUp,
    Request(TakeoverStep),
    Wait,
}

impl Gate {
    pub(super) fn new(
        config: &TakeoverConfig,
        inbox: Inbox,
        published: Arc<Published>,
        permits: Arc<Semaphore>,
        metrics: TakeoverMetrics,
    ) -> (Gate, GateKeeper) {
        let (position, gate) = watch::channel(Position::Wait);
        let targets = Arc::new(Targets::new(config, permits, metrics.relays.clone()));
        let server = published.header().server;
        let views = published.takeover();
        let check = RelayCheck::of(config);
        let has_caught_up = false;
        (Gate(gate), GateKeeper { position, targets, check, published, inbox, views, server, metrics, has_caught_up })
    }

    /// A gate that lets all clients be served.
    pub fn open() -> Gate {
        Gate(watch::channel(Position::Serve { may_return: false }).1)
    }

    /// Waits until it is decided who serves a client.
    pub async fn admit(&self, port: Port) -> Admission {
        let mut position = self.0.clone();
        loop {
            match &*position.borrow_and_update() {
                Position::Serve { may_return } => return Admission::Serve { may_return: *may_return },
                Position::Relay(relays) => {
                    if let Some(admission) = relays.admit(port) {
                        return admission;
                    }
                }
                Position::Refuse => {
                    return Admission::Refuse("this server follows ZooKeeper, and lacks relay_zookeeper");
                }
                Position::Wait => {}
            }
            if position.changed().await.is_err() {
                return Admission::Refuse("the server is shutting down");
            }
        }
    }
}

impl GateKeeper {
    pub(super) async fn run(mut self) {
        let mut views = self.views.clone();
        loop {
            let view = views.borrow_and_update().clone();
            let phase = view.phase();
            let duty = self.duty(&view);
            let number = phase.map_or(0, |phase| phase as i64);
            if self.metrics.phase.set(number) != number {
                tracing::info!(phase = phase.map(Phase::name), "takeover of ZooKeeper");
            }
            let relays = self.move_gate(&duty).await;
            let is_over = |view: &TakeoverView| view.phase() != phase || self.duty(view) != duty;
            let has_caught_up = tokio::select! {
                _ = views.wait_for(is_over) => false,
                has_caught_up = self.fulfil(&duty, relays) => has_caught_up,
            };
            self.has_caught_up |= has_caught_up;
            self.published.set_failing_relays(false);
        }
    }

    fn duty(&self, view: &TakeoverView) -> Duty {
        let wants_relays = !self.targets.is_empty();
        if view.decides {
            // A state that was never ZooKeeper's is not for the clients that this server should relay.
            return if view.takeover.is_some() || !wants_relays {
                Duty::Serve { may_return: view.phase() == Some(Phase::Leading) }
            } else {
                Duty::Wait
            };
        }
        let Some(takeover) = &view.takeover else { return Duty::Wait };
        match (takeover.owed_step(self.server, wants_relays), takeover.phase) {
            (Some(step), _) => Duty::Request(step),
            (None, Phase::Following) if !wants_relays => Duty::Refuse,
            (None, Phase::Following) if !self.has_caught_up => Duty::CatchUp,
            (None, _) if takeover.permits_relays(self.server) => Duty::Relay,
            (None, _) => Duty::Wait,
        }
    }

    /// Returns the open relays. If there are to be none, returns when the last one has closed.
    async fn move_gate(&self, duty: &Duty) -> Option<Arc<OpenRelays>> {
        let open = match &*self.position.borrow() {
            Position::Relay(relays) => Some(Arc::clone(relays)),
            Position::Serve { .. } | Position::Wait | Position::Refuse => None,
        };
        if *duty == Duty::Relay {
            let relays = open.unwrap_or_else(|| Arc::new(OpenRelays::new(Arc::clone(&self.targets))));
            self.position.send_replace(Position::Relay(Arc::clone(&relays)));
            return Some(relays);
        }
        if let Some(relays) = open {
            relays.close().await;
        }
        self.position.send_replace(match duty {
            Duty::Serve { may_return } => Position::Serve { may_return: *may_return },
            Duty::Refuse => Position::Refuse,
            Duty::Relay | Duty::CatchUp | Duty::Request(_) | Duty::Wait => Position::Wait,
        });
        None
    }

    /// Makes the requests that a duty needs. Returns whether this server has caught up by that.
    async fn fulfil(&self, duty: &Duty, relays: Option<Arc<OpenRelays>>) -> bool {
        let response = match (duty, relays) {
            (Duty::CatchUp, _) => call(&self.inbox, LocalOp::Sync).await,
            (Duty::Request(step), _) => call(&self.inbox, Update::Takeover(step.clone())).await,
            (_, Some(relays)) => match self.report(&relays).await {},
            (_, None) => std::future::pending().await,
        };
        if response.is_err() {
            sleep(RETRY).await;
        }
        // The reply to a step comes when this server has applied it, and so everything before it.
        response.is_ok()
    }

    /// Tells the leader about the open relays, and what their check has found.
    async fn report(&self, relays: &OpenRelays) -> Infallible {
        let Some(check) = &self.check else { return std::future::pending().await };
        let (sender, mut findings) = watch::channel(Findings::default());
        let checking = check.repeat(relays, |found| {
            self.published.set_failing_relays(found.problem.is_some());
            sender.send_replace(found);
        });
        let reporting = async {
            // Relays that are listed have been checked.
            let _ = findings.changed().await;
            loop {
                let report = relays.report(self.server, findings.borrow_and_update().clone());
                // The next report has the open sessions again.
                let _ = call(&self.inbox, TakeoverRequest::Relays(report)).await;
                let _ = timeout(Duration::from_millis(RELAY_REPORT_MS), findings.changed()).await;
            }
        };
        tokio::select! {
            never = checking => never,
            never = reporting => never,
        }
    }
}
