//! `StreamPermit`: admits a call that stays open, and counts it in the limits of its tenant and of the process until it
//! ends. Which limits apply depends on the purpose of the call, which its first messages may only reveal later.

use std::sync::Arc;
use std::task::Context;

use quorate_net::connections::connection::{Connection, Pinned};
use quorate_net::flow::{Flow, StreamKind};
use quorate_net::memory::{Category, Charge, PROCESS};
use quorate_net::subscribers::{Subscriber, Subscribers};
use quorate_runtime::inbox::tenant_traffic::{OpenStream, TenantTraffic};
use quorate_types::{Code, Error};

use crate::route::Router;

/// The estimated memory of an open stream that is idle: its task, and its empty queue of replies.
const STREAM_BYTES: usize = 7 * 1024;

/// The estimated memory of a call that waits for a lock.
const LOCK_WAIT_BYTES: usize = 14 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// No special purpose, or none that the messages of the stream have revealed so far.
    Other,
    /// The client can do without the stream, for example by sending unary calls instead.
    Optional,
    Session,
    Lock,
    Subscription,
}

pub(super) struct StreamPermit {
    is_subscriber: bool,
    /// `None` if the caller has no tenant.
    tenant: Option<OpenStream>,
    /// `None` if the caller is the gateway inside this process. That gateway has admitted its own client already, so
    /// the stream must not count a second time.
    process: Option<Box<ProcessPermit>>,
}

struct ProcessPermit {
    connection: Connection,
    subscribers: Subscribers,
    flow: Flow,
    memory: Charge,
    subscriber: Option<Subscriber>,
    /// Keeps the connection from being closed to rebalance subscribers, because it also carries a session or a lock.
    pinned: Option<Pinned>,
}

impl StreamPermit {
    /// Admits a call, or refuses it if a limit is reached. `traffic` has the counters of the caller's tenant, if it has
    /// one.
    pub(super) fn acquire(
        router: &Router,
        traffic: Option<&Arc<TenantTraffic>>,
        purpose: Purpose,
    ) -> Result<StreamPermit, Error> {
        let tenant = traffic.map(TenantTraffic::open_stream).transpose()?;
        let mut permit = StreamPermit { is_subscriber: false, tenant, process: None };
        if router.connection.peer().is_some() {
            permit.process = Some(Box::new(ProcessPermit::acquire(router, purpose)?));
        }
        permit.use_for(purpose)?;
        Ok(permit)
    }

    /// Applies the limits of a purpose that a message of the stream has revealed. A stream that has once been a
    /// subscriber, or has once carried a session or a lock, counts as such until it ends.
    pub(super) fn use_for(&mut self, purpose: Purpose) -> Result<(), Error> {
        match purpose {
            Purpose::Other => {}
            Purpose::Session | Purpose::Lock => {
                if let Some(process) = &mut self.process {
                    process.pinned = Some(process.connection.pin());
                }
            }
            Purpose::Optional => self.count_for_tenant_as(StreamKind::Optional)?,
            Purpose::Subscription => self.become_subscriber()?,
        }
        Ok(())
    }

    /// The kind of place that the stream holds in the limit of its tenant, if it has one.
    pub(super) fn place(&self) -> Option<StreamKind> {
        self.tenant.as_ref().map(OpenStream::kind)
    }

    pub(super) fn traffic(&self) -> Option<&Arc<TenantTraffic>> {
        self.tenant.as_ref().map(OpenStream::traffic)
    }

    /// Whether this stream is a subscriber that has to end now, because it has reached its maximum age or memory is
    /// short.
    pub(super) fn poll_leave(&mut self, cx: &mut Context<'_>) -> bool {
        let subscriber = self.process.as_mut().and_then(|process| process.subscriber.as_mut());
        subscriber.is_some_and(|subscriber| subscriber.poll_leave(cx))
    }

    fn become_subscriber(&mut self) -> Result<(), Error> {
        // A stream that waits for a lock is exempt from the limits of subscribers. A refusal would end the whole
        // stream, and with it the wait for the lock.
        let is_exempt = self.process.as_ref().is_some_and(|process| process.pinned.is_some());
        if self.is_subscriber || is_exempt {
            return Ok(());
        }
        self.count_for_tenant_as(StreamKind::Subscriber)?;
        if let Some(process) = &mut self.process {
            // The memory of the stream moves to the category of subscribers.
            process.memory.set(0);
            let admitted = process.subscribers.admit(Some(&process.connection), STREAM_BYTES);
            if admitted.is_err() {
                process.flow.report_refusal();
            }
            process.subscriber = Some(admitted?);
        }
        self.is_subscriber = true;
        Ok(())
    }

    fn count_for_tenant_as(&mut self, kind: StreamKind) -> Result<(), Error> {
        if let Some(stream) = &mut self.tenant {
            stream.change_to(kind)?;
        }
        Ok(())
    }
}

impl ProcessPermit {
    fn acquire(router: &Router, purpose: Purpose) -> Result<ProcessPermit, Error> {
        let memory = if purpose == Purpose::Lock {
            PROCESS.admit(Category::LockWaits, LOCK_WAIT_BYTES)?
        } else {
            PROCESS.admit(Category::OtherStreams, STREAM_BYTES)?
        };
        Ok(ProcessPermit {
            connection: router.connection.clone(),
            subscribers: router.subscribers.clone(),
            flow: router.handles.flow.clone(),
            memory,
            subscriber: None,
            pinned: None,
        })
    }
}

/// The error with which a subscription ends after [`StreamPermit::poll_leave`] has returned `true`. Clients retry it.
pub(super) fn left() -> Error {
    Error::new(Code::Unavailable, "the server spreads its subscribers over the ensemble; resume on a new connection")
}
