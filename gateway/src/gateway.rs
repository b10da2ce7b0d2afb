//! `Gateway`: the state that all routes share, and the client for the calls of one request.

use std::borrow::Cow;
use std::hash::{BuildHasher as _, RandomState};
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use axum::extract::FromRequestParts;
use bytes::{BufMut as _, Bytes};
use http::Version;
use http::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use http::request::Parts;
use prometheus_client::registry::Registry;
use quorate_client::{Builder, Client};
use quorate_net::connections::connection::Connection;
use quorate_net::memory::{Category, Charge, PROCESS};
use quorate_net::subscribers::Subscriber;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::auth_file::AuthFile;
use crate::caller::authorization::Authorization;
use crate::caller::chosen_tenant;
use crate::caller::clients::CallerClients;
use crate::caller::permits::{CallerPermit, CallerPermits};
use crate::caller::tenant::CallerTenant;
use crate::config::Config;
use crate::header::{self, write_decimal};
use crate::metrics::exposition::Exposition;
use crate::middleware::cors::Cors;
use crate::openapi;
use crate::openapi::docs;
use crate::problem::{Limit, Problem, Rejection};
use crate::receive_limiter::ReceiveLimiter;
use crate::request::options;
use crate::response::ReadValues;

/// Estimated memory of a subscriber, and what its credentials and each of its paths add.
const SUBSCRIBER_BYTES: usize = 11 * 1024;
const CALLER_BYTES: usize = 2 * 1024;
const PATH_BYTES: usize = 512;
/// Estimated memory of a request that waits for a lock.
const WAIT_BYTES: usize = 16 * 1024;
/// Estimated memory of a tree or a snapshot that is streamed: a decoded message, and its text.
const TREE_BYTES: usize = 512 * 1024;

/// Counts a stream or a wait, and its memory.
pub(crate) type StreamPermit = (OwnedSemaphorePermit, Charge);

/// A handle to the state that all routes share, with a client.
#[derive(Clone)]
pub(crate) struct Gateway {
    /// Sends calls with the credentials and the chosen tenant of the request's caller, if the gateway passes them on.
    pub(crate) client: Client,
    pub(crate) tenant: CallerTenant,
    /// The address and the protocol of the request's connection, in the gateway from [`ForCaller`].
    pub(crate) peer: Option<(SocketAddr, Version)>,
    state: Arc<GatewayState>,
}

/// The permits are those of the whole process, even if each thread has a state of its own.
pub(crate) struct GatewayState {
    pub(crate) config: Config,
    /// `None` if the gateway ignores the credentials of its callers.
    caller_clients: Option<CallerClients>,
    /// One permit for each concurrent request.
    pub(crate) request_permits: Arc<Semaphore>,
    caller_permits: CallerPermits,
    /// One permit for each open tree stream or snapshot.
    stream_permits: Arc<Semaphore>,
    /// One permit for each request that waits for a lock.
    wait_permits: Arc<Semaphore>,
    pub(crate) read_values: ReadValues,
    /// Source of `/metrics`.
    pub(crate) exposition: Exposition,
    pub(crate) cors: Cors,
    /// The OpenAPI document, as JSON.
    pub(crate) openapi: Bytes,
    /// The OpenAPI document as a page, rendered on the first request.
    docs: OnceLock<Bytes>,
    request_ids: RequestIds,
}

impl Gateway {
    pub(crate) fn new(servers: Builder, config: Config) -> Gateway {
        let mut servers = servers.independent_calls();
        // A gateway in a server gets the values of the tree itself, and no copies.
        if !config.is_in_server {
            servers = servers.receive_limiter(Arc::new(ReceiveLimiter::new(&config.flow)));
        }
        let client = servers.build();
        if matches!(config.auth_file, AuthFile::Optional(_)) {
            let fresh = config.auth_file.clone().keep_fresh(client.clone());
            tokio::spawn(config.shutdown.clone().run_until_cancelled_owned(fresh));
        }
        let state = GatewayState {
            caller_clients: (config.passes_tokens || config.passes_passwords)
                .then(|| CallerClients::new(client.clone())),
            request_permits: Arc::new(Semaphore::new(config.requests_max.min(Semaphore::MAX_PERMITS))),
            caller_permits: CallerPermits::default(),
            stream_permits: Arc::new(Semaphore::new(config.open_streams_max.min(Semaphore::MAX_PERMITS))),
            wait_permits: Arc::new(Semaphore::new(config.open_streams_max.min(Semaphore::MAX_PERMITS))),
            exposition: config.exposition.clone().unwrap_or_else(|| {
                let mut registry = Registry::with_prefix("quorate");
                config.metrics.register(&mut registry);
                Exposition::of(registry)
            }),
            read_values: ReadValues::default(),
            cors: Cors::new(config.cors_origins.clone()),
            openapi: openapi::json(),
            docs: OnceLock::new(),
            request_ids: RequestIds::new(),
            config,
        };
        Gateway { client, tenant: CallerTenant::default(), peer: None, state: Arc::new(state) }
    }

    /// Returns a gateway with the same limits and metrics, and with connections of its own.
    pub(crate) fn for_another_thread(&self) -> Gateway {
        let client = self.client.with_own_connections();
        let state = GatewayState {
            // Event streams poll the token for each event, which takes its lock.
            config: Config { shutdown: self.config.shutdown.child_token(), ..self.config.clone() },
            caller_clients: self.caller_clients.as_ref().map(|clients| clients.for_another_thread(client.clone())),
            request_permits: Arc::clone(&self.request_permits),
            caller_permits: self.caller_permits.clone(),
            stream_permits: Arc::clone(&self.stream_permits),
            wait_permits: Arc::clone(&self.wait_permits),
            exposition: self.exposition.clone(),
            read_values: self.read_values.clone(),
            cors: Cors::new(self.config.cors_origins.clone()),
            openapi: self.openapi.clone(),
            docs: OnceLock::new(),
            request_ids: RequestIds::new(),
        };
        Gateway { client, tenant: CallerTenant::default(), peer: None, state: Arc::new(state) }
    }

    /// Returns the gateway with a client for the caller of a request with these headers, and the caller's permit for
    /// the request. Returns `None` if the calls for this request have the gateway's own credentials. The request must
    /// have one of `request_permits`.
    ///
    /// # Errors
    /// If the headers have credentials that the gateway cannot pass on, or choose a tenant that it cannot pass on; or
    /// if the caller has too many requests in progress.
    pub(crate) fn for_caller(&self, headers: &HeaderMap) -> Result<Option<(Gateway, CallerPermit)>, Problem> {
        let config = &self.state.config;
        // The servers may have got an auth file a moment ago, so a token is passed on in any case, if that is safe.
        let has_token = || matches!(Authorization::read(headers, false), Ok(Some(_)));
        let reads_tokens = config.uses_tokens() || config.passes_tokens && config.passes_passwords && has_token();
        if !reads_tokens {
            chosen_tenant::reject(headers)?;
        }
        let Some(clients) = &self.state.caller_clients else { return Ok(None) };
        let (authorization, tenant) = if reads_tokens {
            (Authorization::read(headers, config.passes_passwords)?, chosen_tenant::read(headers)?)
        } else {
            // Other credentials may be for a proxy in front of the gateway.
            let Some(password) = Authorization::read_password(headers) else { return Ok(None) };
            (Some(password), None)
        };
        // Any client can invent passwords, so all callers with a password or without credentials count as one caller.
        let token = authorization.filter(|authorization| matches!(authorization, Authorization::Token(_)));
        let key = token.map(Authorization::key);
        // Without tokens, this one caller has no limit: a proxy may send all requests with the same password.
        let free = if config.uses_tokens() { self.state.request_permits.available_permits() } else { usize::MAX };
        let permit = self.state.caller_permits.acquire(key.as_deref(), tenant, free).ok_or_else(|| {
            let quota = config.requests_max.div_ceil(2);
            let limit = Limit { name: "caller-requests", quota, unit: "concurrent-requests" };
            Problem::at_limit(limit, "a caller gets at most half of the free concurrent requests; retry later")
        })?;
        let (client, tenant) = clients.get(authorization, tenant);
        let gateway = Gateway { client, tenant, peer: None, state: Arc::clone(&self.state) };
        Ok(Some((gateway, permit)))
    }

    /// Forgets the client for a caller that the servers have refused. The values are those of the headers that selected
    /// the client.
    pub(crate) fn forget_caller(&self, authorization: Option<&HeaderValue>, tenant: Option<&HeaderValue>) {
        if let Some(clients) = &self.state.caller_clients {
            let authorization = authorization.and_then(Authorization::parse);
            clients.forget(authorization, tenant.and_then(|tenant| tenant.to_str().ok()));
        }
    }

    /// Returns the OpenAPI document as a page.
    pub(crate) fn docs(&self) -> Bytes {
        let render = || {
            let document = serde_json::from_slice(&self.state.openapi).expect("the serialized document is JSON");
            docs::render_page(&document).into()
        };
        self.state.docs.get_or_init(render).clone()
    }

    /// Returns the client for a call whose zxids belong to `timeline`. `None` means the current timeline.
    pub(crate) fn client_for_timeline(&self, timeline: Option<u64>) -> Cow<'_, Client> {
        timeline.map_or(Cow::Borrowed(&self.client), |id| Cow::Owned(self.client.of_timeline(id)))
    }

    /// Rejects a change if the gateway is read-only.
    pub(crate) fn check_writable(&self) -> Result<(), Problem> {
        let detail = "`http_read_only` is set: make changes with the command line, or through another gateway";
        if self.state.config.is_read_only { Err(Problem::rejection(Rejection::ReadOnly, detail)) } else { Ok(()) }
    }

    /// Admits the stream of a tree or a snapshot.
    pub(crate) fn acquire_stream_permit(&self) -> Result<StreamPermit, Problem> {
        let permit = self.acquire_one_of(&self.stream_permits).inspect_err(|_| self.config.flow.report_refusal())?;
        Ok((permit, PROCESS.admit(Category::Downloads, TREE_BYTES)?))
    }

    /// Admits a wait for a lock.
    pub(crate) fn acquire_wait_permit(&self) -> Result<StreamPermit, Problem> {
        Ok((self.acquire_one_of(&self.wait_permits)?, PROCESS.admit(Category::LockWaits, WAIT_BYTES)?))
    }

    fn acquire_one_of(&self, permits: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Problem> {
        let max = self.config.open_streams_max;
        let detail = || format!("the limit of {max} open streams is reached; retry later");
        Arc::clone(permits).try_acquire_owned().map_err(|_| too_many_streams(max, detail()))
    }

    /// Admits an event stream or a long poll for this number of paths.
    pub(crate) fn admit_subscriber(&self, request: &Parts, paths: usize) -> Result<Subscriber, Problem> {
        let subscribers = &self.config.subscribers;
        // The token and the paths are kept in several places.
        let token_bytes = request.headers.get(AUTHORIZATION).map_or(0, |token| CALLER_BYTES + 3 * token.len());
        let bytes = SUBSCRIBER_BYTES + token_bytes + paths * PATH_BYTES + 3 * request.uri.query().map_or(0, str::len);
        let admitted =
            subscribers.admit(request.extensions.get(), bytes).inspect_err(|_| self.config.flow.report_refusal());
        admitted.map_err(|refusal| too_many_streams(subscribers.max(), refusal.detail().to_owned()))
    }

    /// Returns a new id, for a request whose caller sent none.
    pub(crate) fn next_request_id(&self) -> HeaderValue {
        self.state.request_ids.next()
    }
}

fn too_many_streams(quota: usize, detail: String) -> Problem {
    Problem::at_limit(Limit { name: "streams", quota, unit: "concurrent-requests" }, detail)
}

impl Deref for Gateway {
    type Target = GatewayState;

    fn deref(&self) -> &GatewayState {
        &self.state
    }
}

/// Extracts the gateway with the client for the request's caller, which the middleware has chosen. Routes that call the
/// servers use it instead of `State`, whose client sends no credentials of callers.
pub(crate) struct ForCaller(pub(crate) Gateway);

impl FromRequestParts<Arc<Gateway>> for ForCaller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> Result<ForCaller, Problem> {
        let mut gateway = Gateway::clone(parts.extensions.get::<Arc<Gateway>>().unwrap_or(gateway));
        if let Some(address) = parts.extensions.get().and_then(Connection::peer) {
            gateway.client = gateway.client.forwarded_for(address.ip());
            gateway.peer = Some((address, parts.version));
        }
        if let Some(elapsed_ms) = options::parse_in_doubt_ms(&parts.headers)? {
            gateway.client = gateway.client.in_doubt_for(elapsed_ms);
        }
        Ok(ForCaller(gateway))
    }
}

/// Generates request ids that are unique across processes and threads: a random number, and a counter.
struct RequestIds {
    prefix: String,
    next_count: AtomicU64,
}

impl RequestIds {
    fn new() -> RequestIds {
        RequestIds { prefix: format!("{:016x}-", RandomState::new().hash_one(())), next_count: AtomicU64::new(1) }
    }

    fn next(&self) -> HeaderValue {
        header::short_value(|id| {
            id.put_slice(self.prefix.as_bytes());
            write_decimal(self.next_count.fetch_add(1, Ordering::Relaxed), id);
        })
    }
}
