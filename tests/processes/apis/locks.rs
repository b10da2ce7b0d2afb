//! `LockService`, through the generated stubs.

mod access;
mod events;
mod queue;
mod retries;

use std::time::Instant;

use quorate_client::{Client, Consistency};
use quorate_proto::v1;
use quorate_proto::v1::lock_service_client::LockServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_tests::harness::{Server, WAIT_MAX, wait};
use tokio::task::JoinHandle;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};
use tonic_types::StatusExt as _;

pub(crate) const LOCK: &str = "/locks/report";

/// The longest wait that servers accept.
const LONGEST_WAIT_MS: u32 = 60_000;

type Acquired = Result<v1::AcquireResponse, Status>;

/// A caller at one server.
#[derive(Clone)]
pub(crate) struct Caller {
    connection: Channel,
    authorization: Option<String>,
    /// For the other services.
    client: Client,
}

impl Caller {
    pub(crate) fn at(server: &Server) -> Caller {
        let address = server.address("grpc");
        let connection = Channel::from_shared(format!("http://{address}")).unwrap().connect_lazy();
        Caller {
            connection,
            authorization: None,
            client: Client::builder().addresses([address]).request_timeout(WAIT_MAX).build().unary(),
        }
    }

    fn with_token(server: &Server, token: &str) -> Caller {
        let client = Client::builder()
            .addresses([server.address("grpc")])
            .token(token)
            .request_timeout(WAIT_MAX)
            .build()
            .unary();
        Caller { authorization: Some(format!("Bearer {token}")), client, ..Caller::at(server) }
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(authorization) = &self.authorization {
            request.metadata_mut().insert("authorization", authorization.parse().unwrap());
        }
        request
    }

    fn locks(&self) -> LockServiceClient<Channel> {
        LockServiceClient::new(self.connection.clone())
    }

    fn sessions(&self) -> SessionServiceClient<Channel> {
        SessionServiceClient::new(self.connection.clone())
    }

    /// Opens a session, and names its first attempt.
    pub(crate) async fn new_hold(&self) -> v1::Hold {
        let opened = self.sessions().open(self.request(v1::OpenRequest { timeout_ms: 300_000 })).await.unwrap();
        let v1::OpenResponse { session_id, secret, .. } = opened.into_inner();
        let session = Some(v1::SessionCredential { session_id, secret });
        v1::Hold { path: LOCK.into(), session, sequence: 1, owns_session: false }
    }

    pub(crate) async fn acquire(&self, request: v1::AcquireRequest) -> Acquired {
        self.locks().acquire(self.request(request)).await.map(Response::into_inner)
    }

    /// Takes the free lock, without a session.
    async fn take(&self) -> v1::Hold {
        self.acquire(one_call()).await.unwrap().hold.unwrap()
    }

    /// Begins a call that waits, and returns when the queue has `length` contenders.
    async fn enqueue(&self, request: v1::AcquireRequest, length: usize) -> JoinHandle<Acquired> {
        let caller = self.clone();
        let request = v1::AcquireRequest { wait_ms: LONGEST_WAIT_MS, ..request };
        let call = tokio::spawn(async move {
            let began = Instant::now();
            let acquired = wait::on("the end of the call", caller.acquire(request)).await;
            assert!(began.elapsed().as_millis() < u128::from(LONGEST_WAIT_MS), "the wait ran out: {acquired:?}");
            acquired
        });
        self.wait_for_length(length).await;
        call
    }

    async fn renew(&self, hold: &v1::Hold) -> Result<u32, Status> {
        Ok(self.locks().renew(self.request(v1::RenewRequest { hold: Some(hold.clone()) })).await?.get_ref().valid_ms)
    }

    pub(crate) async fn release(&self, hold: &v1::Hold) -> Result<(), Status> {
        self.locks().release(self.request(v1::ReleaseRequest { hold: Some(hold.clone()) })).await.map(drop)
    }

    async fn observe(&self) -> Result<Streaming<v1::ObserveResponse>, Status> {
        let mut request = self.request(v1::ObserveRequest { path: LOCK.into(), options: None });
        request.set_timeout(WAIT_MAX);
        self.locks().observe(request).await.map(Response::into_inner)
    }

    async fn holders(&self) -> Result<v1::ObserveResponse, Status> {
        Ok(self.observe().await?.message().await?.unwrap())
    }

    /// The names of all children of the lock.
    async fn queue(&self) -> Vec<String> {
        match self.client.children(LOCK).consistency(Consistency::Linearizable).await {
            Err(error) if error.reason() == quorate_client::Reason::NoNode => Vec::new(),
            listed => listed.unwrap().children.into_iter().map(|child| child.name).collect(),
        }
    }

    pub(crate) async fn wait_for_length(&self, length: usize) {
        wait::until(&format!("{length} contenders"), async || {
            let queue = self.queue().await;
            if queue.len() == length { Ok(()) } else { Err(queue) }
        })
        .await;
    }
}

/// A request without a session that does not wait.
pub(crate) fn one_call() -> v1::AcquireRequest {
    v1::AcquireRequest { path: LOCK.into(), timeout_ms: 300_000, ..Default::default() }
}

/// The request for an attempt, which does not wait.
pub(crate) fn attempt(hold: &v1::Hold) -> v1::AcquireRequest {
    let request_id = Some(v1::RequestId { sequence: hold.sequence, ..Default::default() });
    let options = Some(v1::RequestOptions { session: hold.session.clone(), request_id, ..Default::default() });
    v1::AcquireRequest { path: hold.path.clone(), options, ..Default::default() }
}

fn keeping_place(hold: &v1::Hold) -> v1::AcquireRequest {
    v1::AcquireRequest { keep_place: true, ..attempt(hold) }
}

/// The name of the error, or else its reason.
#[track_caller]
pub(crate) fn failure<T: std::fmt::Debug>(result: Result<T, Status>) -> String {
    let status = result.unwrap_err();
    let mut info = status.get_details_error_info().unwrap_or_else(|| panic!("{status:?}"));
    info.metadata.remove("name").unwrap_or(info.reason)
}
