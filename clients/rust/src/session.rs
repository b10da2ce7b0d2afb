//! `Session`: a session that keeps itself alive across connections and servers.

pub(crate) mod clock;
mod connection_state;
mod handle;
pub(crate) mod held_locks;
mod queue_bypass;
mod roll_call;
pub(crate) mod session_state;
pub(crate) mod silence;
mod single_address;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

pub use self::connection_state::{ConnectionState, ConnectionStates};
pub(crate) use self::handle::SessionHandle;
use self::queue_bypass::QueueBypass;
use self::silence::Silence;
use crate::core::backoff::Backoff;
use crate::core::request_ids::RequestIds;
use crate::dispatch::channel::Attachment;
use crate::dispatch::operation::{WireOperation, WireReply};
use crate::dispatch::request::Response;
use crate::dispatch::{Dispatch, SessionChannel};
use crate::{CallOptions, Client, Error, Reason, SessionCredential, SessionState};

/// Maximum number of calls in flight in a session. The servers store the results of its last 256 writes. With more
/// writes in flight, the result of a repeated write could be lost.
const OUTSTANDING_MAX: usize = 256;

/// Time limit for closing a session. A healthy ensemble replies much sooner, and without a reply the session expires.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A session that the caller keeps alive: see [`Client::open_raw`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawSession {
    /// Id and secret of the session.
    pub credential: SessionCredential,
    /// Granted timeout: the session expires when the ensemble receives no request from it for this time.
    pub timeout: Duration,
    /// Txn that opened the session.
    pub zxid: u64,
}

/// Result of [`Client::keep_alive_once`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeptAlive {
    /// The session stays alive at least for this time, counted from the start of the call.
    pub timeout: Duration,
    /// Zxid of the server's state.
    pub zxid: u64,
}

impl Client {
    /// Opens a session that keeps itself alive until it is closed or dropped. The ensemble grants a timeout of 1 s to
    /// 300 s.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn open_session(&self, timeout: Duration) -> Result<Session, Error> {
        self.open_session_at(Pace::USUAL, timeout).await
    }

    /// Does the same as [`Client::open_session`], but sends keep-alives more often, and leaves a silent server sooner.
    /// So a failed server or an election takes less of [`Session::remaining`]. For work that needs time to stop.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn open_eager_session(&self, timeout: Duration) -> Result<Session, Error> {
        self.open_session_at(Pace::EAGER, timeout).await
    }

    async fn open_session_at(&self, pace: Pace, timeout: Duration) -> Result<Session, Error> {
        loop {
            let requested_at = clock::now();
            let raw = self.open_raw(timeout).await?;
            if clock::now() - requested_at < raw.timeout / 3 {
                return Ok(Session::start(self, raw, requested_at, pace));
            }
            // The call took long, so the remaining time of the session is uncertain.
            let requested_at = clock::now();
            match self.keep_alive_once(&raw.credential).await {
                Ok(_) if clock::now() - requested_at < raw.timeout => {
                    return Ok(Session::start(self, raw, requested_at, pace));
                }
                Err(error) if error.reason() != Reason::SessionExpired => return Err(error),
                // The session may have expired: open another one.
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// Opens a session without keeping it alive. The caller has to call [`Client::keep_alive_once`] at intervals that
    /// are shorter than the session's timeout.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn open_raw(&self, timeout: Duration) -> Result<RawSession, Error> {
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let open = WireOperation::Open(v1::OpenRequest { timeout_ms });
        let Response { zxid, reply } = self.without_session().execute(open, CallOptions::default()).await?;
        let WireReply::Open(opened) = reply else { return Err(Error::unexpected_reply()) };
        Ok(RawSession {
            credential: SessionCredential { session_id: opened.session_id, secret: opened.secret },
            timeout: Duration::from_millis(opened.timeout_ms.into()),
            zxid,
        })
    }

    /// Restarts the timeout of a session.
    ///
    /// # Errors
    /// [`Reason::SessionExpired`] if the session has ended; see also [`Error`].
    pub async fn keep_alive_once(&self, session: &SessionCredential) -> Result<KeptAlive, Error> {
        let request = v1::KeepAliveRequest { session: Some(session.to_wire()), token: None };
        let keep_alive = WireOperation::KeepAlive(request);
        let client = self.without_session();
        let sent_at = Instant::now();
        let Response { zxid, reply } = tokio::select! {
            biased;
            response = client.execute(keep_alive, CallOptions::default()) => response?,
            kept = Box::pin(single_address::avoid_faulty_server(&self.core, session, sent_at)) => return Ok(kept),
        };
        self.core.keep_alive_latency.record(sent_at);
        let WireReply::KeepAlive(kept) = reply else { return Err(Error::unexpected_reply()) };
        match SessionState::from_wire(kept.state()) {
            SessionState::Connected => Ok(KeptAlive { timeout: Duration::from_millis(kept.timeout_ms.into()), zxid }),
            ended => Err(ended.error().unwrap_or_else(Error::unexpected_reply)),
        }
    }

    /// Returns this client without its session, if it has one. Operations on other sessions then also work after that
    /// session has ended.
    fn without_session(&self) -> Client {
        let dispatch = if let Dispatch::Session(_) = self.dispatch { Dispatch::Unary } else { self.dispatch.clone() };
        Client { dispatch, ..self.clone() }
    }

    /// Closes a session and deletes its ephemeral znodes in the same txn. Returns the zxid of that txn, or of a later
    /// one if the reply was lost and another attempt found the session closed.
    ///
    /// # Errors
    /// [`Reason::SessionExpired`] if the session has already ended; see also [`Error`].
    pub async fn close_raw(&self, session: &SessionCredential) -> Result<u64, Error> {
        self.without_session().send_close(session).await
    }

    /// Does the same as [`Client::close_raw`], but within the session of this client, if any. So a session closes
    /// itself after its earlier calls.
    async fn send_close(&self, session: &SessionCredential) -> Result<u64, Error> {
        let close = WireOperation::Close(v1::CloseRequest { session: Some(session.to_wire()) });
        match self.execute(close, CallOptions::default()).await {
            Ok(Response { zxid, reply: WireReply::Close(_) }) => Ok(zxid),
            Ok(_) => Err(Error::unexpected_reply()),
            // An earlier attempt closed the session, or it expired. Either way it has ended.
            Err(error) if error.maybe_applied() && error.reason() == Reason::SessionExpired => {
                Ok(error.zxid().unwrap_or_else(|| self.newest_zxid()))
            }
            Err(error) => Err(error),
        }
    }
}

/// A session. It is a [`Client`] whose calls belong to the session. Ephemeral znodes that are created on it exist as
/// long as the session. Its calls take effect and get their replies in the order in which they were first polled.
///
/// The session keeps itself alive in the background. When a connection breaks, it continues on a connection to any
/// server. It ends when it is closed or dropped.
#[derive(Debug)]
pub struct Session {
    handle: SessionHandle,
    raw: RawSession,
    /// Makes the background task close the session and send the result. Dropping this closes the session, too.
    end: Option<oneshot::Sender<oneshot::Sender<Result<(), Error>>>>,
}

impl Session {
    /// Starts to keep the session alive. `requested_at` is the time of the request that opened it or kept it alive: the
    /// session lives at least for its timeout after that.
    fn start(opener: &Client, raw: RawSession, requested_at: Instant, pace: Pace) -> Session {
        let (sender, state) = watch::channel(SessionState::Connected);
        let (alive_until_sender, alive_until) = watch::channel(requested_at + raw.timeout);
        let attachment = Attachment { credential: raw.credential.to_wire(), state: sender };
        let core = &opener.core;
        let outstanding_max = OUTSTANDING_MAX.min(core.outstanding_max);
        let channel = core.new_session_channel(attachment, outstanding_max, raw.timeout / pace.stalls);
        channel.start();
        let ids = core.idempotent_writes.then(RequestIds::for_session);
        let credential = raw.credential.clone();
        let silence = Arc::new(Silence::new(credential.session_id, requested_at, raw.timeout));
        let session_channel = Arc::new(SessionChannel { channel, ids, credential, state, alive_until, silence });
        let client = Client { dispatch: Dispatch::Session(Arc::clone(&session_channel)), ..opener.clone() };
        let (end, ended) = oneshot::channel();
        let handle = SessionHandle::new(client, &session_channel);
        // The task ends with the session: when `end` is used or dropped, or when the server reports the end of the
        // session.
        tokio::spawn(keep_alive(
            handle.clone(),
            raw.clone(),
            raw.timeout / pace.keep_alives,
            alive_until_sender,
            ended,
        ));
        Session { handle, raw, end: Some(end) }
    }

    /// Id of the session. It is the `ephemeral_owner` in the stat of its ephemeral znodes.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.raw.credential.session_id
    }

    /// Id and secret of the session. Any client that has both can take over the session.
    #[must_use]
    pub fn credential(&self) -> &SessionCredential {
        &self.raw.credential
    }

    /// Granted timeout.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.raw.timeout
    }

    /// Time for which the session cannot expire, even if no server is reached any more. Zero once it has ended.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        if self.handle.has_ended() { Duration::ZERO } else { *self.handle.alive_until.borrow() - clock::now() }
    }

    /// Says why [`Session::remaining`] is short: this process did not run, no server answered, or a server refused the
    /// keep-alives, and for how long. For people.
    #[must_use]
    pub fn explain_silence(&self) -> String {
        self.handle.silence.explain()
    }

    /// Present state of the session.
    #[must_use]
    pub fn state(&self) -> SessionState {
        *self.handle.state.borrow()
    }

    /// State of the session, as a watch channel.
    #[must_use]
    pub fn states(&self) -> watch::Receiver<SessionState> {
        self.handle.state.clone()
    }

    /// Returns the connection states from the present one to the end of the session. They have the same meaning as in
    /// Curator: the state is `Lost` also when the ensemble was not reached for the session's timeout.
    /// ```no_run
    /// # async fn example(session: &quorate_client::Session) {
    /// use futures_util::StreamExt as _;
    /// use quorate_client::ConnectionState;
    ///
    /// let mut states = session.connection_states();
    /// while let Some(state) = states.next().await {
    ///     match state {
    ///         ConnectionState::Connected | ConnectionState::Reconnected => println!("continue work"),
    ///         ConnectionState::Suspended => println!("pause work"),
    ///         ConnectionState::Lost => println!("stop work"),
    ///     }
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn connection_states(&self) -> ConnectionStates {
        ConnectionStates::follow(self.handle.state.clone(), self.handle.alive_until.clone())
    }

    /// Returns when the session has ended, or when the ensemble was not reached for the session's timeout. The error is
    /// the reason.
    pub async fn lost(&self) -> Error {
        self.handle.lost().await
    }

    /// Returns a handle for recipes that hold znodes of the session.
    pub(crate) fn handle(&self) -> SessionHandle {
        self.handle.clone()
    }

    /// Closes the session. Its ephemeral znodes are deleted when this returns.
    ///
    /// # Errors
    /// See [`Error`]. The session then expires after its timeout. But with [`Reason::SessionMoved`], the session
    /// continues on another connection.
    pub async fn close(mut self) -> Result<(), Error> {
        let (done, outcome) = oneshot::channel();
        let is_requested = self.end.take().is_some_and(|end| end.send(done).is_ok());
        if is_requested && let Ok(outcome) = outcome.await {
            return outcome;
        }
        match self.state() {
            SessionState::Expired | SessionState::Closed => Ok(()),
            // Returns the error of this state.
            SessionState::Moved => self.handle.ensure_alive(),
            // The background task ended with its runtime.
            SessionState::Connected | SessionState::Suspended => {
                self.send_close(&self.raw.credential).await.map(|_| ())
            }
        }
    }
}

impl Deref for Session {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.handle.client
    }
}

/// How many intervals of keep-alives, and how many waits for a silent server, fit into the timeout of a session.
#[derive(Clone, Copy)]
struct Pace {
    keep_alives: u32,
    stalls: u32,
}

impl Pace {
    /// If a server stops replying, the last third of the timeout remains for the next one.
    const USUAL: Pace = Pace { keep_alives: 3, stalls: 3 };
    const EAGER: Pace = Pace { keep_alives: 10, stalls: 4 };
}

/// Records that the session lives at least for its timeout after `sent_at`. The reply to a later keep-alive may have
/// come first, on another connection.
fn confirm(session: &SessionChannel, alive_until: &watch::Sender<Instant>, sent_at: Instant, timeout: Duration) {
    // After a suspension of the machine, the reply can come before any timer has noticed the loss.
    if *alive_until.borrow() <= clock::now() {
        session.silence.verdict();
    }
    alive_until.send_modify(|known| *known = (sent_at + timeout).max(*known));
    session.silence.on_confirmed(sent_at);
}

/// Keeps a session alive until it ends, or closes it on request.
async fn keep_alive(
    handle: SessionHandle,
    raw: RawSession,
    interval: Duration,
    alive_until: watch::Sender<Instant>,
    mut end: oneshot::Receiver<oneshot::Sender<Result<(), Error>>>,
) {
    let SessionHandle { client, silence, .. } = &handle;
    let Dispatch::Session(session_channel) = &client.dispatch else { return };
    let keep_alive_loop = async {
        let bypass = QueueBypass {
            core: Arc::clone(&client.core),
            session: Arc::clone(session_channel),
            timeout: raw.timeout,
            alive_until: alive_until.clone(),
        };
        let mut touches = JoinSet::new();
        let mut failures = 0;
        loop {
            let requested_at = clock::now();
            let keep_alive = || WireOperation::KeepAlive(v1::KeepAliveRequest::default());
            // A reply counts even if slow writes have delayed it. The Channel leaves a server that sends nothing.
            let options = CallOptions { timeout: Some(raw.timeout), ..CallOptions::default() };
            let mut next_at = requested_at + interval;
            // While the reply waits behind slow writes, further keep-alives extend the session by their arrival.
            let repeat = async {
                let mut at = requested_at;
                loop {
                    at += interval;
                    silence.sleep_with_checks(at, interval / 4).await;
                    let options = CallOptions { timeout: Some(interval), ..CallOptions::default() };
                    if let Err(error) = client.execute(keep_alive(), options).await {
                        silence.on_failure(&error);
                    }
                }
            };
            let response = tokio::select! {
                biased;
                response = client.execute(keep_alive(), options) => response,
                never = repeat => never,
                never = bypass.run(interval, &mut touches) => match never {},
            };
            match response.map(|response| response.reply) {
                Ok(WireReply::KeepAlive(kept)) => {
                    failures = 0;
                    match SessionState::from_wire(kept.state()) {
                        // The leader heard of the request after `requested_at`. Replies to other calls prove nothing.
                        SessionState::Connected => confirm(session_channel, &alive_until, requested_at, raw.timeout),
                        state => session_channel.on_state(state),
                    }
                }
                Ok(_) => {}
                Err(error) => {
                    silence.on_failure(&error);
                    if let Some(state) = SessionState::from_error(error.reason()) {
                        session_channel.on_state(state);
                    }
                    failures += 1;
                    let is_urgent = error.is_retryable() || clock::now() < *alive_until.borrow();
                    let wait = if is_urgent {
                        Backoff::RETRY.random_wait(failures).min(interval)
                    } else {
                        Backoff::REFUSED.random_wait(failures)
                    };
                    next_at = clock::now() + wait;
                }
            }
            // If the request took the whole interval, the next one follows at once. After a suspension of the machine,
            // the next one follows soon, because the session may be about to expire.
            silence.sleep_with_checks(next_at, interval / 4).await;
        }
    };
    let close_request = tokio::select! {
        () = keep_alive_loop => None,
        // An error means that the `Session` was dropped. Close the session in this case, too.
        request = &mut end => request.ok(),
        () = handle.log_losses() => return,
    };
    let closing = client.send_close(&raw.credential);
    let outcome = match tokio::time::timeout(CLOSE_TIMEOUT, closing).await {
        Ok(closed) => closed.map(|_| ()),
        Err(_) => Err(Error::new(Reason::Timeout, "the close request timed out; the session will expire")),
    };
    session_channel.on_state(SessionState::Closed);
    if let Some(result) = close_request {
        // Fails if the caller no longer waits.
        let _ = result.send(outcome);
    }
}
