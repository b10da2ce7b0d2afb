//! `Builder`: the settings of a client.

mod gateway;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::rpc::transport::Transport;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::chroot::Chroot;
use crate::connection::connection_pool::ConnectionPool;
use crate::connection::receive_limiter::ReceiveLimiter;
use crate::connection::{ConnectionManager, Connector, Dialer, is_exposed};
use crate::core::observed_state::ObservedState;
use crate::core::request_ids::RequestIds;
use crate::core::{self, Core, backoff};
use crate::credentials::Credentials;
use crate::dispatch::Dispatch;
use crate::watch::StartRules;
use crate::{Client, Tls};

/// How a client's calls travel to a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Access {
    /// Bidirectional gRPC streams with many operations in a message: one for reads, one for writes, and one for reads
    /// with [`Consistency::Local`](crate::Consistency::Local) if there are any. This is the fast path; reads never wait
    /// behind writes. Behind a proxy that does not pass these streams on, the client makes unary calls by itself.
    #[default]
    Channel,
    /// One gRPC call for each operation. Calls make progress only while they are polled, and a write waits while 256
    /// others are unfinished.
    Unary,
}

/// Upper bound of [`Builder::outstanding_max`]. It exceeds every useful value: a server has at most 10,000 unanswered
/// operations of a Channel, and more calls in flight only wait in buffers.
const OUTSTANDING_MAX: usize = 65_536;

/// Settings of a new [`Client`].
#[derive(Clone, Debug)]
pub struct Builder {
    addresses: Vec<String>,
    in_order: bool,
    connector: Connector,
    in_process: Option<Arc<dyn Transport>>,
    receive_limiter: Option<Arc<dyn ReceiveLimiter>>,
    has_independent_calls: bool,
    tls: Option<Tls>,
    credentials: Credentials,
    access: Access,
    connect_timeout: Duration,
    request_timeout: Duration,
    outstanding_max: usize,
    idempotent_writes: bool,
    fail_fast: bool,
    cache_start: StartRules,
}

impl Default for Builder {
    fn default() -> Builder {
        Builder {
            addresses: vec!["127.0.0.1:7181".to_owned()],
            in_order: false,
            connector: Connector::Tcp,
            in_process: None,
            receive_limiter: None,
            has_independent_calls: false,
            tls: None,
            credentials: Credentials::default(),
            access: Access::Channel,
            connect_timeout: Duration::from_secs(2),
            request_timeout: core::REQUEST_TIMEOUT,
            outstanding_max: 1024,
            idempotent_writes: true,
            fail_fast: false,
            cache_start: StartRules { allows_stale: false, requires_access: true },
        }
    }
}

impl Builder {
    /// Addresses of the ensemble's servers, as `host:port`. Default: `127.0.0.1:7181`. `https://` before an address
    /// turns TLS on and `http://` turns it off; without either, TLS is on if [`Builder::tls`] was called.
    ///
    /// Each client tries the addresses in a random order, so that clients spread over all servers. See
    /// [`Builder::in_order`].
    ///
    /// If a host has several IP addresses, the client tries each of them. If a server with TLS cannot be reached
    /// directly, the client connects through the HTTP proxy in the environment variable `HTTPS_PROXY` or `ALL_PROXY`,
    /// unless `NO_PROXY` lists the host.
    #[must_use]
    pub fn addresses<A: Into<String>>(mut self, addresses: impl IntoIterator<Item = A>) -> Builder {
        self.addresses = addresses.into_iter().map(Into::into).collect();
        self
    }

    /// Tries the addresses in the given order, each only when the one before it has failed.
    #[must_use]
    pub fn in_order(mut self) -> Builder {
        self.in_order = true;
        self
    }

    /// TLS settings. Default: servers with `https://` addresses need a certificate that this system trusts.
    #[must_use]
    pub fn tls(mut self, tls: Tls) -> Builder {
        self.tls = Some(tls);
        self
    }

    /// Sends this bearer token with each call, to authenticate the caller. Default: none.
    ///
    /// The token is sent only over TLS, or to an address on loopback. To any other server, calls fail with
    /// [`crate::Reason::AuthFailed`], unless [`Builder::allow_token_without_tls`] is set.
    #[must_use]
    pub fn token(mut self, token: impl Into<String>) -> Builder {
        self.credentials = self.credentials.with_token(&token.into());
        self
    }

    /// Sends this name and password with each call, instead of a token. They prove the same as `addauth digest` of
    /// ZooKeeper's clients: an identity that ACLs of the scheme `digest` can name.
    ///
    /// Like a token, they are sent only over TLS or on loopback: see [`Builder::token`].
    #[must_use]
    pub fn password(mut self, name: &str, password: &str) -> Builder {
        self.credentials = self.credentials.with_password(name, password);
        self
    }

    /// Does the same as [`Builder::token`], with the token in this file. The client reads the file again every minute,
    /// and when a server rejects the token. So calls, sessions and watches continue if another program replaces the
    /// token before it expires.
    #[must_use]
    pub fn token_file(mut self, path: impl Into<PathBuf>) -> Builder {
        self.credentials = self.credentials.with_token_file(path.into());
        self
    }

    /// Sends the token to all servers, even without TLS. Others on the network can then read the token, and use it.
    #[must_use]
    pub fn allow_token_without_tls(mut self) -> Builder {
        self.credentials.allows_token_without_tls = true;
        self
    }

    /// Chooses the tenant whose znodes the calls use, with `/` as its root. Only callers with a token for several
    /// tenants, or with the scope `super`, can choose one. Default: the tenant in the token, if there is one.
    #[must_use]
    pub fn tenant(mut self, name: impl Into<String>) -> Builder {
        self.credentials = self.credentials.with_tenant(&name.into());
        self
    }

    /// Returns the addresses of servers on other hosts that have no TLS. Others on the network can read the connections
    /// to them, so no token is sent there without [`Builder::allow_token_without_tls`].
    #[must_use]
    pub fn addresses_without_tls(&self) -> Vec<&str> {
        let addresses = self.addresses.iter().map(String::as_str);
        addresses.filter(|address| is_exposed(address, self.tls.is_some())).collect()
    }

    /// Marks all calls as calls that this program makes for its own callers, as a gateway does. The servers then ignore
    /// the address and the certificate of this program: they know only the token of each call. See
    /// [`Client::with_token`]. Servers without authentication reject such calls.
    ///
    /// A call above a rate limit of its caller's tenant fails at once, and [`crate::Error::retry_after`] is the time to
    /// wait. Without this setting, the client waits and sends the call again.
    #[must_use]
    pub fn forwards_tokens(mut self) -> Builder {
        self.credentials.is_forwarding = true;
        self
    }

    /// Replaces TCP with another byte stream: for example [`tokio::io::duplex`], for a server in the same process.
    #[must_use]
    pub fn connector<F, R, T>(mut self, connect: F) -> Builder
    where
        F: Fn(&str) -> R + Send + Sync + 'static,
        R: Future<Output = io::Result<T>> + Send + 'static,
        T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        self.connector = Connector::new(connect);
        self
    }

    /// How calls travel to a server. Default: [`Access::Channel`].
    #[must_use]
    pub fn access(mut self, access: Access) -> Builder {
        self.access = access;
        self
    }

    /// Time limit of a connection attempt to one IP address. Default: 2 s. After 250 ms, the next one is tried, too,
    /// except with [`Builder::in_order`].
    #[must_use]
    pub fn connect_timeout(mut self, timeout: Duration) -> Builder {
        self.connect_timeout = timeout;
        self
    }

    /// Time limit of calls that set none. Default: 10 s. With [`Duration::MAX`], calls have no time limit.
    ///
    /// If a server owes a reply and sends nothing for the stall timeout, the client connects to another server. The
    /// stall timeout is the request timeout (without a limit, 10 s) divided by the number of addresses, but at least
    /// 1 s. While a write that cannot be sent again is in flight, it is the full request timeout. While a write above
    /// 256 KiB is sent again, it is four times as long. For a session, it is at most a third of the session's timeout.
    #[must_use]
    pub fn request_timeout(mut self, timeout: Duration) -> Builder {
        self.request_timeout = timeout;
        self
    }

    /// Maximum number of calls in flight on each stream; further calls wait. Default: 1,024. At most 256 writes with
    /// request ids are in flight, since the ensemble stores the results of that many writes of a client.
    #[must_use]
    pub fn outstanding_max(mut self, outstanding: usize) -> Builder {
        self.outstanding_max = outstanding.clamp(1, OUTSTANDING_MAX);
        self
    }

    /// Whether writes get a request id, so that a write can be sent again after a broken connection without taking
    /// effect twice. A request id costs the servers some memory, and about 40 bytes of log for each write. Without a
    /// request id, a write whose reply was lost fails with [`crate::Error::maybe_applied`]. Default: true.
    ///
    /// The servers recognize a repeated write by its stored result. All clients without a session share space for
    /// 100,000 results (at most 32 MiB): at full load, the results of less than a second. A write that is sent again
    /// later fails with [`crate::Reason::RequestIdForgotten`], and stays in doubt. For the writes of a
    /// [`crate::Session`], the last 256 results are stored until the session ends.
    #[must_use]
    pub fn idempotent_writes(mut self, idempotent: bool) -> Builder {
        self.idempotent_writes = idempotent;
        self
    }

    /// Whether calls fail as soon as all addresses were tried without success, instead of at their deadline. Default:
    /// false.
    #[must_use]
    pub fn fail_fast(mut self, fail_fast: bool) -> Builder {
        self.fail_fast = fail_fast;
        self
    }

    /// Lets caches and lists of instances start without a quorum, from the state of one server, which may be old. They
    /// are [stale](crate::Health) until there is a quorum. Default: they wait.
    #[must_use]
    pub fn allow_stale_start(mut self) -> Builder {
        self.cache_start.allows_stale = true;
        self
    }

    /// Lets a cache or a list of instances start although you may not read its znode. It is [stale](crate::Health)
    /// until you may.
    #[must_use]
    pub fn wait_for_access(mut self) -> Builder {
        self.cache_start.requires_access = false;
        self
    }

    /// Lets such a start fail with [`crate::Reason::NoAuth`]. This is the default.
    #[must_use]
    pub fn require_access(mut self) -> Builder {
        self.cache_start.requires_access = true;
        self
    }

    /// Creates the client. It connects on first use.
    #[must_use]
    pub fn build(mut self) -> Client {
        if !self.in_order {
            backoff::shuffle(&mut self.addresses);
        }
        let request_timeout = self.request_timeout.min(core::TIMEOUT_MAX);
        let stall_timeout = core::stall_timeout(request_timeout, self.addresses.len());
        let observed = Arc::new(ObservedState::default());
        let dialer = Dialer::new(self.addresses, self.connector, self.tls, self.connect_timeout)
            .in_order(self.in_order)
            .with_in_process(self.in_process)
            .with_receive_limiter(self.receive_limiter);
        let new_pool = |dialer| {
            let first = ConnectionManager::new(Arc::new(dialer), Arc::clone(&observed), stall_timeout);
            Arc::new(ConnectionPool::new(Arc::new(first)))
        };
        let core = Arc::new(Core {
            watch_connections: new_pool(dialer.for_watches()),
            wide_watch_connections: new_pool(dialer.clone()),
            channel_connections: new_pool(dialer),
            observed: Arc::clone(&observed),
            keep_alive_latency: Arc::default(),
            credentials: self.credentials,
            ids: self.idempotent_writes.then(RequestIds::for_client).flatten(),
            request_timeout,
            stall_timeout,
            outstanding_max: self.outstanding_max,
            idempotent_writes: self.idempotent_writes,
            fail_fast: self.fail_fast,
            has_independent_calls: self.has_independent_calls,
            cache_start: self.cache_start,
        });
        let dispatch = match self.access {
            Access::Unary => Dispatch::Unary,
            Access::Channel => Dispatch::Channels(Arc::default()),
        };
        Client {
            core,
            dispatch,
            root: Chroot::default(),
            timeline_id: None,
            forwarded_for: None,
            in_doubt_since: None,
            consistency: None,
        }
    }
}

impl Client {
    /// Returns the default settings of a client.
    #[must_use]
    pub fn builder() -> Builder {
        Builder::default()
    }
}
