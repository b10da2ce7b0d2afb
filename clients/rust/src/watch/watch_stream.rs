//! `WatchStream`: one or more watches on one gRPC stream, which is opened again when it breaks.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_channel::mpsc;
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_proto::v1;
use tokio::time::Instant;

use super::event::WatchEvent;
use super::state::{Action, WatchState};
use crate::connection::responses::Responses;
use crate::connection::{Connection, ConnectionManager};
use crate::core::Core;
use crate::core::backoff::Backoff;
use crate::credentials::token::Token;
use crate::dispatch::request::stall_error;
use crate::health::Upkeep;
use crate::{Error, Reason, Timeline};

/// An item of one of the watches.
#[derive(Debug)]
pub(super) struct IndexedEvent {
    /// Index of the watch.
    pub(super) watch: usize,
    /// The event, or the error that ended the watch.
    pub(super) event: Result<WatchEvent, Error>,
    /// Timeline of the zxids in the event.
    pub(super) timeline: Option<Timeline>,
    pub(super) doubt: Option<Reason>,
    pub(super) caller_id: Option<u64>,
}

#[derive(Debug)]
pub(super) struct WatchStream {
    core: Arc<Core>,
    connections: Arc<ConnectionManager>,
    /// Present if `connections` are those with wide windows.
    wide_window: Option<Box<dyn Debug + Send + Sync>>,
    watches: Vec<WatchState>,
    /// Id of each watch on the present stream.
    ids: Vec<u64>,
    stream: Option<OpenStream>,
    events: VecDeque<IndexedEvent>,
    /// Timeline of the last message.
    timeline: Option<Timeline>,
    /// Number of streams that broke since the last item of a watch.
    failures: u32,
    /// Time without a message after which the client connects to another server.
    stall_timeout: Duration,
    upkeep: Arc<Upkeep>,
    /// Whether a recipe confirms the upkeep after an initial state.
    has_owner: bool,
    /// A recipe that resumes while it is stale stays so until it has taken the changes up to this txn.
    replay_end: Option<u64>,
}

#[derive(Debug)]
struct OpenStream {
    connection: Arc<Connection>,
    /// Boxed, because even an empty queue has the memory of one element.
    requests: mpsc::Sender<Box<v1::WatchRequest>>,
    items: Responses<v1::WatchResponse>,
    next_id: u64,
    /// Token of the RPC.
    first_token: Option<Token>,
    /// Last token that was sent on the stream.
    newest_token: Option<Token>,
}

impl OpenStream {
    /// Sends a newer token, so that the stream continues when the previous one expires.
    fn renew_token(&mut self, token: Token) {
        let action = v1::watch_request::Action::Token(token.text().to_owned());
        // If the connection takes no requests, the watches continue on another stream after the expiry.
        let _ = self.requests.try_send(Box::new(v1::WatchRequest { action: Some(action) }));
        self.newest_token = Some(token);
    }
}

impl WatchStream {
    pub(super) fn new(
        core: Arc<Core>,
        watches: Vec<WatchState>,
        stall_timeout: Duration,
        upkeep: Arc<Upkeep>,
        has_owner: bool,
    ) -> WatchStream {
        WatchStream {
            connections: core.watch_connections.lease(),
            wide_window: None,
            core,
            ids: vec![0; watches.len()],
            watches,
            stream: None,
            events: VecDeque::new(),
            timeline: None,
            failures: 0,
            stall_timeout,
            upkeep,
            has_owner,
            replay_end: None,
        }
    }

    /// Returns the next event of any watch; `None` after the last watch has ended.
    pub(super) async fn next(&mut self) -> Option<IndexedEvent> {
        loop {
            if let Some(item) = self.events.pop_front() {
                return Some(item);
            }
            if self.watches.iter().all(WatchState::has_ended) {
                return None;
            }
            self.confirm_after_replay();
            let upkeep = Arc::clone(&self.upkeep);
            // A large event on a thin link may still arrive after this time, so the client stays for a little longer.
            upkeep.expect(self.stall_timeout / 4 * 3);
            let advanced = upkeep.supervise(pin!(self.advance().map(Ok))).await;
            if let Err(error) = advanced {
                self.end_all(&error);
            }
        }
    }

    /// All but the wait for a message is boxed, so that a stream that waits is small.
    async fn advance(&mut self) {
        let Some(open) = &mut self.stream else { return Box::pin(self.open_stream()).await };
        if self.watches.iter().any(WatchState::is_local) && self.watches.iter().all(|it| it.is_live() || it.has_ended())
        {
            return self
                .on_break(&Error::new(Reason::Unavailable, "it has started from a state that may be old"))
                .await;
        }
        tokio::select! {
            biased;
            received = next_message(&mut open.items, &open.connection, self.stall_timeout, &self.upkeep) => match received {
                Ok(message) => Box::pin(self.on_message(message)).await,
                Err(error) => Box::pin(self.on_stream_end(&error)).await,
            },
            token = self.core.credentials.next_token(open.newest_token.as_ref()) => open.renew_token(token),
        }
    }

    /// Opens a stream and starts all watches that have not ended.
    async fn open_stream(&mut self) {
        tokio::time::sleep(Backoff::RETRY.random_wait(self.failures)).await;
        let connection = match self.connections.get().await {
            Ok(connection) => connection,
            Err(error) => {
                self.upkeep.interrupt(&error);
                let has_started = self.watches.iter().any(WatchState::has_started);
                if error.reason() != Reason::Unreachable || (self.core.fail_fast && !has_started) {
                    self.end_all(&error);
                }
                return;
            }
        };
        if self.wide_window.is_none()
            && let Some(reservation) = connection.reserve_wide_window()
        {
            self.wide_window = Some(reservation);
            self.connections = self.core.wide_watch_connections.lease();
            return;
        }
        let transport = match connection.authorize(&self.core.credentials).await {
            Ok(transport) => transport,
            Err(error) => {
                self.end_all(&error);
                return;
            }
        };
        let token = transport.token().cloned();
        // Space for a first request and a restart of each watch, and for a newer token.
        let (mut requests, outgoing) = mpsc::channel(2 * self.watches.len() + 1);
        let mut next_id = 1;
        for (watch, id) in self.watches.iter().zip(&mut self.ids).filter(|(watch, _)| !watch.has_ended()) {
            *id = next_id;
            next_id += 1;
            let min_zxid = self.core.observed.min_zxid();
            let create = watch.request(*id, self.core.observed.cluster_id(), min_zxid);
            // Cannot fail: the queue has space for the requests of all watches.
            let _ = requests.try_send(create_request(create));
        }
        let opening = transport.open(None, outgoing.map(|request| *request));
        match connection.unless_stalled(Instant::now(), self.core.stall_timeout, opening).await {
            Some(Ok(items)) => {
                let first_token = token.clone();
                let newest_token = token;
                self.stream = Some(OpenStream { connection, requests, items, next_id, first_token, newest_token });
            }
            Some(Err(status)) => {
                let error = Error::from(status);
                let has_newer_token = self.core.credentials.try_replace(token.as_ref(), &error).await;
                self.on_failed_stream(&connection, &error, has_newer_token).await;
            }
            None => {
                let text = format!("the server did not start the watch within {:?}", self.core.stall_timeout);
                self.change_stream(&connection, &Error::new(Reason::Timeout, text)).await;
            }
        }
    }

    async fn on_message(&mut self, message: v1::WatchResponse) {
        let Some(open) = &mut self.stream else { return };
        self.connections.record_header(&open.connection, message.header.as_ref());
        self.timeline = message.header.as_ref().and_then(Timeline::of);
        let server_zxid = message.header.map_or(0, |header| header.zxid);
        for item in message.items {
            let Some(content) = item.item else { continue };
            let is_receiver = |id: &u64| item.watch_ids.contains(id);
            let receivers: Vec<usize> =
                self.ids.iter().enumerate().filter(|(_, id)| is_receiver(id)).map(|(index, _)| index).collect();
            let Some((last, others)) = receivers.split_last() else { continue };
            self.follow_replay(&content, server_zxid);
            for index in others {
                self.on_item(*index, content.clone()).await;
            }
            self.on_item(*last, content).await;
        }
    }

    fn follow_replay(&mut self, item: &v1::watch_item::Item, server_zxid: u64) {
        match item {
            v1::watch_item::Item::Created(_) => {
                let resumes_copy = self.has_owner && self.watches.iter().all(WatchState::is_live);
                let is_stale = self.upkeep.health().stale().is_some();
                self.replay_end = (resumes_copy && is_stale).then_some(server_zxid);
            }
            // A server ends each replay with this item.
            v1::watch_item::Item::Progress(progress) => {
                self.replay_end = self.replay_end.map(|end| end.min(progress.zxid));
            }
            v1::watch_item::Item::Events(_) | v1::watch_item::Item::Synced(_) | v1::watch_item::Item::Canceled(_) => {}
        }
    }

    /// Called when the recipe has applied all events so far.
    fn confirm_after_replay(&mut self) {
        let is_reached = |end: &mut u64| self.watches.iter().all(|watch| watch.has_reached(*end));
        if self.stream.is_some() && self.replay_end.take_if(is_reached).is_some() {
            self.upkeep.confirm();
        }
    }

    async fn on_item(&mut self, index: usize, item: v1::watch_item::Item) {
        let is_canceled = matches!(item, v1::watch_item::Item::Canceled(_));
        let created = if let v1::watch_item::Item::Created(created) = item { Some(created) } else { None };
        let confirms = !self.has_owner || self.watches[index].is_live() && self.events.is_empty();
        let action = self.watches[index].on_item(item);
        if let Some(created) = created {
            let doubt = self.watches.iter().filter(|watch| !watch.has_ended()).find_map(WatchState::doubt);
            self.upkeep.on_start(doubt.cloned(), !created.denied && created.caller_id != 0);
        }
        if !is_canceled {
            self.watches[index].on_timeline(self.timeline);
            if confirms && self.replay_end.is_none() {
                self.upkeep.confirm();
            }
        }
        if !matches!(action, Action::ChangeServer(_)) {
            self.failures = 0;
        }
        match action {
            Action::Ignore => {}
            Action::Emit(event) => self.emit(index, Ok(event)),
            Action::Restart(event) => {
                if let Some(event) = event {
                    self.emit(index, Ok(event));
                }
                self.restart_watch(index).await;
            }
            Action::ChangeServer(error) => {
                let text = format!("the server canceled a watch: {error}");
                self.on_break(&Error::new(Reason::Unavailable, text)).await;
            }
            Action::End(Some(error)) => self.emit(index, Err(error)),
            Action::End(None) => {}
        }
    }

    fn emit(&mut self, watch: usize, event: Result<WatchEvent, Error>) {
        if let Err(error) = &event
            && self.watches.iter().all(WatchState::has_ended)
        {
            self.upkeep.interrupt(error);
        }
        let doubt = self.watches[watch].doubt().map(Error::reason);
        let caller_id = self.watches[watch].caller_id();
        self.events.push_back(IndexedEvent { watch, event, timeline: self.timeline, doubt, caller_id });
    }

    /// Restarts a watch on the same stream, under a new id: items for the old id are ignored.
    async fn restart_watch(&mut self, index: usize) {
        // Without a stream, this watch and all others start on the next stream.
        let Some(open) = &mut self.stream else { return };
        self.ids[index] = open.next_id;
        open.next_id += 1;
        let create = self.watches[index].request(self.ids[index], self.core.observed.cluster_id(), None);
        if open.requests.try_send(create_request(create)).is_err() {
            // The connection takes no requests from the queue, so the stream is broken.
            self.on_break(&Error::new(Reason::ConnectionLost, "the stream accepts no requests")).await;
        }
    }

    /// Handles an error that the present stream has returned.
    async fn on_stream_end(&mut self, error: &Error) {
        let Some(open) = self.stream.take() else { return };
        let has_newer_token = self.core.credentials.try_replace(open.first_token.as_ref(), error).await;
        self.on_failed_stream(&open.connection, error, has_newer_token).await;
    }

    /// Leaves the present stream because of a retryable error.
    async fn on_break(&mut self, error: &Error) {
        if let Some(open) = self.stream.take() {
            Box::pin(self.change_stream(&open.connection, error)).await;
        }
    }

    /// Continues the watches on another stream if that can succeed, otherwise ends them. `has_newer_token`: the server
    /// may have rejected a token, and the next stream begins with a newer one.
    async fn on_failed_stream(&mut self, connection: &Arc<Connection>, error: &Error, has_newer_token: bool) {
        // Every server has this service, so a proxy has lost its route.
        let lacks_route = error.reason() == Reason::Unimplemented && self.watches.iter().any(WatchState::has_started);
        if error.is_retryable() || has_newer_token || lacks_route {
            self.change_stream(connection, error).await;
            if lacks_route {
                tokio::time::sleep(Backoff::REFUSED.random_wait(self.failures)).await;
            }
        } else {
            self.end_all(error);
        }
    }

    /// Continues the watches on another stream.
    async fn change_stream(&mut self, connection: &Arc<Connection>, error: &Error) {
        tracing::debug!(%error, "watch stream ended");
        // A rejected token that has a successor is no refusal.
        let is_retryable = error.is_retryable();
        self.upkeep.interrupt(&if is_retryable {
            error.clone()
        } else {
            Error::new(Reason::ConnectionLost, error.message())
        });
        self.ids.fill(0);
        self.failures = self.failures.saturating_add(1);
        // The client tries a busy server again, but leaves an unavailable server at once: that server has already
        // waited for its leader before it replied.
        let is_unavailable = matches!(error.reason(), Reason::ConnectionLost | Reason::Timeout | Reason::Unavailable);
        let may_be_broken = is_unavailable || self.failures > 1;
        // The connection has only watches. Quiet ones show that their servers serve only once in a progress interval.
        let has_other_server = connection.has_other_server(self.core.stall_timeout.max(self.stall_timeout));
        // After the first failure, the next stream shows whether the connection works.
        let is_replaced_alone = has_other_server && (self.failures == 1 || !error.may_be_of_connection());
        if may_be_broken && !is_replaced_alone && !self.connections.check_health_for_other_callers(connection).await {
            self.connections.retire_unless_proxy_works(connection, error);
        }
        for index in 0..self.watches.len() {
            if let Some(event) = self.watches[index].on_break() {
                self.emit(index, Ok(event));
            }
        }
    }

    fn end_all(&mut self, error: &Error) {
        for index in 0..self.watches.len() {
            if !self.watches[index].has_ended() {
                self.watches[index].end();
                self.emit(index, Err(error.clone()));
            }
        }
    }
}

fn create_request(create: v1::WatchCreate) -> Box<v1::WatchRequest> {
    Box::new(v1::WatchRequest { action: Some(v1::watch_request::Action::Create(create)) })
}

async fn next_message(
    items: &mut Responses<v1::WatchResponse>,
    connection: &Connection,
    stall_timeout: Duration,
    upkeep: &Upkeep,
) -> Result<v1::WatchResponse, Error> {
    loop {
        let before = items.progress();
        let receiving = poll_fn(|context| {
            let before = items.progress();
            let polled = items.poll_message(context);
            if polled.is_pending() && items.is_arriving_since(before) {
                upkeep.postpone_failure(stall_timeout);
            }
            polled
        });
        return match connection.unless_stalled(Instant::now(), stall_timeout, receiving).await {
            Some(Ok(Some(message))) => Ok(message),
            Some(Ok(None)) => Err(Error::new(Reason::ConnectionLost, "the server ended the stream")),
            Some(Err(status)) => Err(status.into()),
            // The server had to wait for the gateway's memory.
            None if items.is_arriving_since(before) => continue,
            None => Err(stall_error()),
        };
    }
}
