//! `Client`: access to an ensemble. The calls are in [`crate::ops`].

use std::sync::Arc;

use crate::chroot::Chroot;
use crate::core::Core;
use crate::core::request_ids::RequestIds;
use crate::credentials::Credentials;
use crate::dispatch::Dispatch;
use crate::{Error, Header, Reason, Timeline};

/// Access to an ensemble. Cheap to clone; clones share everything.
///
/// The client connects on first use, to any server that it can reach, and connects again when a connection breaks. It
/// never returns an older state than before, except with [`crate::Consistency::Local`].
///
/// Concurrent calls take effect in any order. Where the order matters, await each call, use a multi, or use a
/// [`crate::Session`], which keeps the order.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) core: Arc<Core>,
    pub(crate) dispatch: Dispatch,
    pub(crate) root: Chroot,
    /// Set by [`Client::of_timeline`]. `None` for the ensemble's present timeline.
    pub(crate) timeline_id: Option<u64>,
    /// Set by [`Client::forwarded_for`].
    pub(crate) forwarded_for: Option<quorate_proto::v1::IpAddress>,
    /// Set by [`Client::in_doubt_for`], by the clock of sessions.
    pub(crate) in_doubt_since: Option<tokio::time::Instant>,
    /// Set by [`Client::with_consistency`].
    pub(crate) consistency: Option<crate::Consistency>,
}

impl Client {
    /// Returns a client whose root is the znode at `path`: paths in its calls and replies are relative to that znode.
    /// The new client shares the connections and settings of this one. Sessions opened on it have the same root.
    ///
    /// The znode does not have to exist yet. Until it exists, creating a znode below it needs [`crate::Call::parents`].
    ///
    /// # Errors
    /// [`crate::Reason::InvalidPath`].
    /// ```
    /// let client = quorate_client::Client::builder().build();
    /// let app = client.chroot("/apps/red")?;
    /// let color = app.get("/color"); // of /apps/red/color
    /// # Ok::<(), quorate_client::Error>(())
    /// ```
    pub fn chroot(&self, path: &str) -> Result<Client, Error> {
        Ok(Client { root: self.root.join(path)?, ..self.clone() })
    }

    /// Returns a client without the chroot, and the absolute path of `path`. For operations outside of the chroot, such
    /// as setting quotas, and for messages to people who do not know the chroot.
    #[must_use]
    pub fn outside_chroot(&self, path: &str) -> (Client, String) {
        (Client { root: Chroot::default(), ..self.clone() }, self.root.to_server(path.to_owned()))
    }

    /// Returns a client for calls that pass on earlier zxids, for example as the start of a watch or as the expected
    /// mzxid of a write. `id` is that of the [`Timeline`] in which the servers sent these zxids. The calls fail with
    /// [`crate::Reason::ZxidUnknown`] if the ensemble's data was replaced since. Use 0 for zxids from servers that send
    /// no timeline id. Everything else is shared with this client.
    #[must_use]
    pub fn of_timeline(&self, id: u64) -> Client {
        Client { timeline_id: Some(id), ..self.clone() }
    }

    /// Makes the servers count the load of this client's calls for another address, as a gateway does for its callers.
    /// The audit log has the address, too. It grants no rights. Everything else stays as it is.
    #[must_use]
    pub fn forwarded_for(mut self, address: std::net::IpAddr) -> Client {
        if self.core.credentials.is_forwarding {
            *self.core.credentials.last_sender.lock() = Some(address.to_canonical());
        }
        let bits = match address {
            std::net::IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
            std::net::IpAddr::V6(address) => address.to_bits(),
        };
        self.forwarded_for = Some(quorate_proto::v1::IpAddress { high: (bits >> 64) as u64, low: bits as u64 });
        self
    }

    /// For a write that you repeat with a [request id of your own](crate::CallOptions::request_id): says how long ago
    /// its first attempt was sent. If the servers may have deleted the result of that attempt, the write fails with
    /// [`crate::Reason::RequestIdForgotten`] and is not applied again.
    #[must_use]
    pub fn in_doubt_for(self, elapsed_ms: u32) -> Client {
        let since = crate::session::clock::now() - std::time::Duration::from_millis(elapsed_ms.into());
        Client { in_doubt_since: Some(since), ..self }
    }

    /// Returns a client whose reads have this consistency unless they name one. With [`crate::Consistency::Local`], its
    /// watches [may start stale](crate::WatchBuilder::allow_stale_start). Do not use such a client for locks.
    #[must_use]
    pub fn with_consistency(&self, consistency: crate::Consistency) -> Client {
        Client { consistency: Some(consistency), ..self.clone() }
    }

    /// Returns the options of a call for the server, with this client's own; `None` if all have their defaults.
    pub(crate) fn wire_options(&self, options: &crate::CallOptions) -> Option<quorate_proto::v1::RequestOptions> {
        let mut wire = if options.consistency.is_none() && self.consistency.is_some() {
            crate::CallOptions { consistency: self.consistency, ..options.clone() }.to_wire()
        } else {
            options.to_wire()
        };
        if self.timeline_id.is_some() || self.forwarded_for.is_some() {
            let wire = wire.get_or_insert_default();
            wire.timeline_id = self.timeline_id;
            wire.forwarded_for = self.forwarded_for;
        }
        wire
    }

    /// Returns a client for another caller, whom this bearer token authenticates. The new client uses the connections
    /// and settings of this client. It has [Channels of its own](Client::with_own_channels), and no session. If the
    /// text cannot be a token, the calls of the new client fail with [`crate::Reason::AuthFailed`].
    ///
    /// If calls of one caller fail, the calls of the others continue on the same connection, unless its server cannot
    /// serve.
    ///
    /// For programs that make calls for their own callers: see [`crate::Builder::forwards_tokens`].
    #[must_use]
    pub fn with_token(&self, token: &str) -> Client {
        self.with_credentials(self.core.credentials.with_token(token))
    }

    /// Returns a client for another caller, whom this name and password authenticate for ACLs of the scheme `digest`:
    /// see [`crate::Builder::password`]. Apart from that, it is as independent of this client as one of
    /// [`Client::with_token`].
    #[must_use]
    pub fn with_password(&self, name: &str, password: &str) -> Client {
        self.with_credentials(self.core.credentials.with_password(name, password))
    }

    /// As [`Client::with_password`], for a password that is worth no more than the data of the calls. It is also sent
    /// without TLS.
    #[must_use]
    pub fn with_throwaway_password(&self, name: &str, password: &str) -> Client {
        let mut credentials = self.core.credentials.with_password(name, password);
        credentials.allows_token_without_tls = true;
        self.with_credentials(credentials)
    }

    /// Returns a client for the same caller in this tenant: see [`crate::Builder::tenant`]. Apart from that, it is as
    /// independent of this client as one of [`Client::with_token`]. The new client has connections of its own if this
    /// one was built without a tenant and without [`crate::Builder::forwards_tokens`]. If the text cannot be a name,
    /// the calls of the new client fail with [`crate::Reason::BadArguments`].
    #[must_use]
    pub fn with_tenant(&self, name: &str) -> Client {
        self.with_credentials(self.core.credentials.with_tenant(name))
    }

    fn with_credentials(&self, credentials: Credentials) -> Client {
        Client { core: Arc::new(self.core.with_credentials(credentials)), ..self.with_own_channels() }
    }

    /// Returns a client with gRPC streams of its own (see [`crate::Access::Channel`]), which are closed when the client
    /// and its clones are dropped. It shares everything else with this client, but has no session. If this client
    /// belongs to a [`crate::Session`], the new client is [unary](Client::unary) and has no streams.
    #[must_use]
    pub fn with_own_channels(&self) -> Client {
        let dispatch = match self.dispatch {
            Dispatch::Channels(_) => Dispatch::Channels(Arc::default()),
            Dispatch::Unary | Dispatch::Session(_) => Dispatch::Unary,
        };
        Client { dispatch, ..self.clone() }
    }

    /// Returns a client with connections and [Channels](Client::with_own_channels) of its own, for a program with one
    /// runtime on each thread: a connection is served by the runtime that first uses it. Neither client returns an older
    /// state than the other one has returned.
    #[must_use]
    pub fn with_own_connections(&self) -> Client {
        Client { core: Arc::new(self.core.with_own_connections()), ..self.with_own_channels() }
    }

    /// Returns a client for each of this client's addresses, which connects only to that one. That is for questions
    /// that servers answer differently, such as how far back their history goes.
    #[must_use]
    pub fn at_each_address(&self) -> Vec<Client> {
        let at = |core| Client { core: Arc::new(core), ..self.unary() };
        self.core.at_each_address().map(at).collect()
    }

    /// Returns a client that makes one gRPC call for each operation, as with [`crate::Access::Unary`]. It shares
    /// everything else with this client, but has no session. For clients that make few calls: they open no Channels.
    #[must_use]
    pub fn unary(&self) -> Client {
        Client { dispatch: Dispatch::Unary, ..self.clone() }
    }

    /// Header of the last reply to any call or watch: the server that sent it, and its state.
    #[must_use]
    pub fn last_header(&self) -> Option<Header> {
        self.core.observed.last_header()
    }

    /// The newest zxid in any reply; 0 before the first. The [last reply](Client::last_header) can have an older one, if
    /// it came on another stream.
    #[must_use]
    pub fn newest_zxid(&self) -> u64 {
        self.core.observed.newer_than(0).map_or(0, |newest| newest.zxid)
    }

    /// Timeline of the last reply; `None` while the ensemble has not named it yet.
    #[must_use]
    pub fn timeline(&self) -> Option<Timeline> {
        self.core.observed.timeline()
    }

    /// Generator of request ids for this client's writes; `None` if its writes have none.
    pub(crate) fn request_ids(&self) -> Option<&Arc<RequestIds>> {
        match &self.dispatch {
            Dispatch::Unary | Dispatch::Channels(_) => self.core.ids.as_ref(),
            Dispatch::Session(session) => session.ids.as_ref(),
        }
    }

    /// Returns a connection for the generated clients in [`crate::proto`], for calls that this crate does not offer.
    /// When the connection breaks, call this method again. States that are read through the connection are unknown to
    /// this client, which may return older ones afterwards. Calls on the connection have neither token nor tenant: add
    /// the metadata `authorization`, with `Bearer` and the token, and `quorate-tenant`, with the name of the tenant.
    ///
    /// # Errors
    /// [`crate::Reason::Unreachable`].
    pub async fn grpc(&self) -> Result<tonic::transport::Channel, Error> {
        let connection = self.core.call_connections().get().await?;
        let in_process = || Error::new(Reason::Unreachable, "a server in this process has no connection");
        connection.grpc_channel.clone().ok_or_else(in_process)
    }
}
