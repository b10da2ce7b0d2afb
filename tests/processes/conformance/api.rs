//! `Api`: one of the server's APIs. Steps and results have the same form for all of them.

use std::time::Duration;

use crate::harness::{Server, wait};
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use serde_json::{Map, Value};

use super::channel::ChannelApi;
use super::messages::{self, SessionHandle};
use super::rest::RestApi;
use super::unary::UnaryApi;

/// Why an operation failed.
#[derive(Debug)]
pub(super) struct Failure {
    /// The name of the error in the vectors, such as `NO_NODE`.
    pub(super) reason: String,
    pub(super) path: Option<String>,
}

pub(super) enum Api {
    Unary(Box<UnaryApi>),
    Channel(Box<ChannelApi>),
    Rest(Box<RestApi>),
}

/// The request of a step, before it is converted for an API.
pub(super) struct StepRequest<'a> {
    pub(super) op: &'a str,
    pub(super) arguments: &'a Map<String, Value>,
    pub(super) session: Option<&'a SessionHandle>,
}

impl Api {
    /// Connects to the API with this name.
    pub(super) async fn open(name: &str, server: &Server) -> Api {
        match name {
            "unary" => Api::Unary(Box::new(UnaryApi::open(server).await)),
            "channel" => Api::Channel(Box::new(ChannelApi::open(server).await)),
            "rest" => Api::Rest(Box::new(RestApi::open(server))),
            other => panic!("unknown API {other}"),
        }
    }

    pub(super) async fn perform(&mut self, request: &StepRequest<'_>) -> Result<Value, Failure> {
        match self {
            Api::Unary(api) => api.perform(request.operation(api.cluster_id()), request.timeout()).await,
            Api::Channel(api) => api.perform(request.operation(api.cluster_id()), request.timeout()).await,
            Api::Rest(api) => api.perform(request).await,
        }
    }

    pub(super) async fn read_tree(&mut self, request: &StepRequest<'_>) -> Result<Value, Failure> {
        match self {
            Api::Unary(api) => api.read_tree(request).await,
            Api::Rest(api) => api.read_tree(request).await,
            Api::Channel(_) => panic!("`tree` is only for the APIs `unary` and `rest`"),
        }
    }

    pub(super) async fn open_session(&mut self, timeout_ms: u32) -> Result<(SessionHandle, Value), Failure> {
        match self {
            Api::Unary(api) => api.open_session(timeout_ms).await,
            Api::Channel(api) => api.open_session(timeout_ms).await,
            Api::Rest(api) => api.open_session(timeout_ms).await,
        }
    }

    pub(super) async fn keep_alive(&mut self, session: &SessionHandle) -> Result<Value, Failure> {
        match self {
            Api::Unary(api) => api.keep_alive(session).await,
            Api::Channel(api) => {
                let request = v1::KeepAliveRequest { session: Some(session.credential()), token: None };
                api.perform(Operation::KeepAlive(request), None).await
            }
            Api::Rest(api) => api.keep_alive(session).await,
        }
    }

    pub(super) async fn close_session(&mut self, session: &SessionHandle) -> Result<Value, Failure> {
        match self {
            Api::Unary(api) => api.close_session(session).await,
            Api::Channel(api) => {
                let request = v1::CloseRequest { session: Some(session.credential()) };
                api.perform(Operation::Close(request), None).await
            }
            Api::Rest(api) => api.close_session(session).await,
        }
    }

    pub(super) async fn watch(&mut self, request: &StepRequest<'_>, id: u64) {
        match self {
            Api::Unary(api) => api.watch(request.watch_create(id, api.cluster_id())).await,
            Api::Channel(api) => api.watch(request.watch_create(id, api.cluster_id())).await,
            Api::Rest(api) => api.watch(request, id).await,
        }
    }

    pub(super) async fn cancel(&mut self, id: u64) {
        match self {
            Api::Unary(api) => api.cancel(id).await,
            Api::Channel(api) => api.cancel(id).await,
            Api::Rest(_) => panic!("`cancel` is only for the APIs `unary` and `channel`"),
        }
    }

    /// Returns the next event of a watch. The first one is `started` or `canceled`.
    pub(super) async fn next_event(&mut self, id: u64) -> Value {
        let event = async {
            match self {
                Api::Unary(api) => api.next_event(id).await,
                Api::Channel(api) => api.next_event(id).await,
                Api::Rest(api) => api.next_event(id).await,
            }
        };
        wait::on(&format!("an event of watch {id}"), event).await
    }
}

impl StepRequest<'_> {
    fn operation(&self, cluster_id: u64) -> Operation {
        messages::operation(self.op, self.arguments, self.options(cluster_id))
    }

    pub(super) fn options(&self, cluster_id: u64) -> Option<v1::RequestOptions> {
        messages::options(self.arguments, self.session, cluster_id)
    }

    fn watch_create(&self, id: u64, cluster_id: u64) -> v1::WatchCreate {
        messages::watch_create(self.arguments, id, self.options(cluster_id))
    }

    pub(super) fn timeout(&self) -> Option<Duration> {
        messages::number(self.arguments, "deadline_ms").map(Duration::from_millis)
    }
}

impl Failure {
    pub(super) fn of(error: v1::Error) -> Failure {
        Failure { reason: messages::reason(&error), path: error.path }
    }
}
