//! `BalancedChannel`: spreads the calls of a tonic client over the instances of a service.
//!
//! tonic's own balancer gives calls to instances that refuse connections, and lets calls wait for ever if there is none.

mod pool;

use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body::Frame;
use quorate_sync::Mutex;
use tokio::sync::watch;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::transport::{self, Endpoint};
use tower::{Service, ServiceExt as _};

use self::pool::Pool;
use super::task::Task;
use crate::Client;

/// Connections that one call may find broken before it fails.
const ATTEMPTS_MAX: usize = 32;

/// A channel for a generated client of tonic. It calls the instances below a path in turn, and passes over those that it
/// cannot reach. It needs the feature `balance`.
///
/// The data of an instance is `HOST:PORT`, or Curator's JSON. The last list stays while Quorate cannot be reached.
/// ```no_run
/// # async fn example(client: quorate_client::Client) {
/// # use tonic_health::pb::health_client::HealthClient as SearchClient;
/// let search = SearchClient::new(quorate_client::recipes::BalancedChannel::start(&client, "/services/search"));
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct BalancedChannel(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    pool: watch::Sender<Pool>,
    turns: AtomicUsize,
    _task: Task,
}

impl BalancedChannel {
    /// Connects to the instances without TLS, until the last clone is dropped.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn start(client: &Client, path: impl Into<String>) -> BalancedChannel {
        BalancedChannel::start_with(client, path, |address| Endpoint::from_shared(format!("http://{address}")))
    }

    /// Does the same with your settings for each `HOST:PORT`, such as TLS.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn start_with(
        client: &Client,
        path: impl Into<String>,
        endpoint: impl Fn(&str) -> Result<Endpoint, transport::Error> + Send + 'static,
    ) -> BalancedChannel {
        let pool = watch::Sender::default();
        let task = Task::spawn(pool::follow(client.clone(), path.into(), endpoint, pool.clone()));
        BalancedChannel(Arc::new(Shared { pool, turns: AtomicUsize::new(0), _task: task }))
    }

    async fn send(self, request: Request<Body>) -> Result<Response<Body>, Status> {
        let (head, mut body) = request.into_parts();
        for _ in 0..ATTEMPTS_MAX {
            let (address, channel) = pool::pick(&self.0.pool, self.0.turns.fetch_add(1, Ordering::Relaxed)).await?;
            let unread = Arc::new(Mutex::new(Some(body)));
            let lent = Body::new(LentBody { unread: Arc::clone(&unread), taken: None });
            let error = match channel.oneshot(Request::from_parts(head.clone(), lent)).await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            // Another attempt would have the caller's whole time limit again.
            let is_late = root_cause(&error).is::<tonic::TimeoutExpired>();
            body = match unread.lock().take() {
                Some(body) if !is_late => body,
                _ => return Err(Status::from_error(error.into())),
            };
            self.0.pool.send_if_modified(|pool| pool.reconnect(&address));
        }
        Err(Status::unavailable("the instances accept connections, but no calls"))
    }
}

impl Service<Request<Body>> for BalancedChannel {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Response<Body>, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.clone().send(request))
    }
}

/// The error itself says only "transport error".
fn root_cause(error: &transport::Error) -> &(dyn Error + 'static) {
    std::iter::successors(error.source(), |&cause| cause.source()).last().unwrap_or(error)
}

/// Until a connection begins to read the body, no instance has seen the call, so another one may get it.
struct LentBody {
    unread: Arc<Mutex<Option<Body>>>,
    taken: Option<Body>,
}

impl http_body::Body for LentBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let LentBody { unread, taken } = self.get_mut();
        *taken = taken.take().or_else(|| unread.lock().take());
        match taken {
            Some(body) => Pin::new(body).poll_frame(context),
            None => Poll::Ready(Some(Err(Status::cancelled("another instance has got the call")))),
        }
    }
}
