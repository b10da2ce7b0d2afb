//! `LocalTransport`: carries the calls of the gateway in this process, as a function call with typed messages.
//!
//! The task that reads a response does the work of the call, so nothing is buffered on the way. The calls pass the
//! same router as those from the network.

use std::fmt;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use quorate_net::connections::connection::Connection;
use quorate_net::threads::{self, THREADS_MAX};
use quorate_proto::rpc;
use quorate_proto::rpc::transport::{self, Call, HealthCheck, Outcome, Transport};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::deadline::Deadline;
use super::incoming_call::Inbound;
use super::responses::{Outbound, Responses};
use super::route::Router;
use super::{Api, health};

pub struct LocalTransport {
    api: Api,
    /// One for each thread, so that the threads share no reference counts.
    routers: Vec<OnceLock<Arc<Router>>>,
}

impl LocalTransport {
    pub fn new(api: Api) -> LocalTransport {
        LocalTransport { api, routers: vec![OnceLock::new(); 1 + THREADS_MAX] }
    }

    fn router(&self) -> &Arc<Router> {
        let new = || self.api.router(Connection::new(None, &CancellationToken::new()), Vec::new());
        self.routers[threads::current()].get_or_init(new)
    }
}

impl Transport for LocalTransport {
    fn call(&self, call: Call) -> Outcome<Box<dyn transport::Responses>> {
        let router = Arc::clone(self.router());
        Box::pin(async move {
            let Call { method, metadata, timeout, requests } = call;
            let answering = router.start(method, metadata, timeout, Inbound::Local(requests));
            let mut deadline = timeout.map(|timeout| Deadline::new(timeout, Some(method)));
            let responses = match &mut deadline {
                Some(deadline) => deadline.limit(answering).await??,
                None => answering.await?,
            };
            Ok(Box::new(LocalResponses { responses: Some(responses), deadline }) as Box<dyn transport::Responses>)
        })
    }

    fn check_health(&self, check: HealthCheck) -> Outcome<bool> {
        Box::pin(ready(Ok(health::serves(&self.router().handles, check))))
    }
}

impl fmt::Debug for LocalTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LocalTransport").finish_non_exhaustive()
    }
}

struct LocalResponses {
    /// `None` after the end, so that the call frees its outbox and its permits at once.
    responses: Option<Responses>,
    deadline: Option<Deadline>,
}

impl transport::Responses for LocalResponses {
    fn poll_response(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<rpc::Response>, Status>> {
        let Some(responses) = &mut self.responses else { return Poll::Ready(Ok(None)) };
        // The deadline comes first, because a response may always be ready.
        let next = match self.deadline.as_mut().map(|deadline| deadline.poll_passed(cx)) {
            Some(Poll::Ready(status)) => Some(Err(status)),
            Some(Poll::Pending) | None => ready!(responses.poll_next(cx)),
        };
        let end = match next {
            Some(Ok(Outbound::Local(response))) => return Poll::Ready(Ok(Some(response))),
            Some(Ok(Outbound::Network(_))) => unreachable!("the link of a local call does not encode its responses"),
            Some(Err(status)) => Err(status),
            None => Ok(None),
        };
        self.responses = None;
        Poll::Ready(end)
    }

    fn progress(&self) -> Option<usize> {
        // A response arrives whole.
        Some(0)
    }
}
