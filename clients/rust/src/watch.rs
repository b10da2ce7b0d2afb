//! Watches: streams of events, which continue without gaps or repetitions when a connection or a server fails.

mod event;
mod state;
mod watch_stream;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _};
use quorate_proto::v1;

use self::state::WatchState;
use self::watch_stream::{IndexedEvent, WatchStream};
use crate::core::Core;
use crate::health::{Upkeep, WhenStale};
use crate::{CallOptions, Client, Consistency, Error, Health, Reason, Timeline};

pub use self::event::{Event, EventKind, WatchEvent, WatchKind};

/// Default interval of progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// After this number of progress intervals without a message, the client connects to another server.
const MISSED_INTERVALS_MAX: u32 = 3;

impl Client {
    /// Watches a znode, its children or all its descendants, on a stream of its own.
    pub fn watch(&self, path: impl Into<String>) -> WatchBuilder {
        WatchBuilder::new(self, path.into())
    }

    /// Runs several watches on one stream, for a task that reads many watches. Once the watches have caught up, their
    /// events arrive in the order of the txns. The watches share a buffer, so a slow reader delays all of them. Each
    /// item has the index of its watch.
    pub fn watch_many(&self, watches: impl IntoIterator<Item = WatchBuilder>) -> Watches {
        Watches::start(&self.core, watches.into_iter().collect())
    }
}

/// With what a watch may start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StartRules {
    pub(crate) allows_stale: bool,
    pub(crate) requires_access: bool,
}

/// Builder of a watch. See [`Client::watch`].
#[must_use = "a watch starts when the stream from `start` is polled"]
#[derive(Clone, Debug)]
pub struct WatchBuilder {
    client: Client,
    request: v1::WatchCreate,
    options: CallOptions,
    restart_when_compacted: bool,
    stall_timeout: Option<Duration>,
    fail_when_stale: bool,
    compares_caller: bool,
    rules: StartRules,
    owner: Option<Arc<Upkeep>>,
}

impl WatchBuilder {
    fn new(client: &Client, path: String) -> WatchBuilder {
        // A watch that stayed local would never notice that its server is cut off.
        let allows_stale = client.consistency == Some(Consistency::Local);
        WatchBuilder {
            client: Client { consistency: if allows_stale { None } else { client.consistency }, ..client.clone() },
            rules: StartRules { allows_stale, requires_access: false },
            request: v1::WatchCreate { path, ..Default::default() },
            options: CallOptions::default(),
            restart_when_compacted: false,
            stall_timeout: None,
            fail_when_stale: false,
            compares_caller: false,
            owner: None,
        }
    }

    /// Sets the scope of the watch. Default: the znode itself.
    pub fn kind(mut self, kind: WatchKind) -> Self {
        self.request.set_kind(kind.to_wire());
        self
    }

    /// Starts after a known txn; or, with an index, after the change with this index in the txn. Default: starts with
    /// the next change.
    pub fn from(mut self, zxid: u64, index: Option<u32>) -> Self {
        self.request.start_zxid = Some(zxid);
        self.request.start_index = index;
        self
    }

    /// Says that the position in `from` is of a watch that [lacked access](Watches::doubt). If you have access now, that
    /// counts as [`Reason::Compacted`], because you have missed changes.
    pub fn after_denial(mut self) -> Self {
        self.request.access.get_or_insert_default().was_denied = true;
        self
    }

    /// Makes a change of your names or roles count as [`Reason::Compacted`], as it does for a watch that restarts. `id`
    /// is the [`Watches::caller_id`] at the position in `from`, if you know it.
    pub fn same_caller(mut self, id: Option<u64>) -> Self {
        self.request.access.get_or_insert_default().caller_id = id.unwrap_or(0);
        self.compares_caller = true;
        self
    }

    /// Returns the present state first, then [`WatchEvent::Synced`], then changes. Not together with `from`.
    pub fn send_initial(mut self) -> Self {
        self.request.send_initial = true;
        self
    }

    /// Includes the data in events.
    pub fn with_data(mut self) -> Self {
        self.request.with_data = true;
        self
    }

    /// Includes the previous data in events, if the server still has it.
    pub fn with_previous_data(mut self) -> Self {
        self.request.with_previous_data = true;
        self
    }

    /// Leaves out events of this kind.
    pub fn exclude(mut self, kind: EventKind) -> Self {
        self.request.exclude.push(kind.to_wire() as i32);
        self
    }

    /// Sets the interval of progress messages, which the server sends while no event matches: 100 ms to 10 min.
    /// Default: 10 s. After three intervals without a message the client connects to another server.
    pub fn progress_interval(mut self, interval: Duration) -> Self {
        self.request.progress_interval_ms = u32::try_from(interval.as_millis()).unwrap_or(u32::MAX);
        self
    }

    /// Sets the time without a message after which the client connects to another server. It has to be longer than the
    /// progress interval. Default: three such intervals.
    pub fn stall_timeout(mut self, timeout: Duration) -> Self {
        self.stall_timeout = Some(timeout);
        self
    }

    /// If the servers' history no longer includes the last event, the watch returns [`WatchEvent::Reset`] and the
    /// present state, and continues from there. Without this setting it ends with [`crate::Reason::Compacted`].
    pub fn restart_when_compacted(mut self) -> Self {
        self.restart_when_compacted = true;
        self
    }

    /// Once the watch has started, it ends with [`crate::Reason::Unavailable`] when it becomes [stale](Health), and so do
    /// the other watches of its stream. This is for a program that passes events on to others, who can go elsewhere.
    pub fn fail_when_stale(mut self) -> Self {
        self.fail_when_stale = true;
        self
    }

    /// If the first attempt fails, the watch starts from the state of one server, which needs no quorum and may be old.
    /// It is [stale](Health) until a server with a quorum continues it.
    pub fn allow_stale_start(mut self) -> Self {
        self.rules.allows_stale = true;
        self
    }

    /// Adds to the rules for the start.
    pub(crate) fn with_rules(mut self, rules: StartRules) -> Self {
        self.rules.allows_stale |= rules.allows_stale;
        self.rules.requires_access |= rules.requires_access;
        self
    }

    /// Reports to the upkeep of a recipe, which has to confirm it when it has applied an initial state.
    pub(crate) fn owned_by(mut self, upkeep: Arc<Upkeep>) -> Self {
        self.rules = upkeep.restrict(self.rules);
        self.owner = Some(upkeep);
        self
    }

    /// Sets all options. The watch starts on a server that has applied `min_zxid`. A session in the options has to be
    /// alive when the watch starts on a server. But a running watch continues when the session ends.
    pub fn options(mut self, options: CallOptions) -> Self {
        self.options = options;
        self
    }

    /// Creates the stream. The watch starts when the stream is polled.
    pub fn start(self) -> Watch {
        let core = Arc::clone(&self.client.core);
        let (events, health) = event_stream(&core, vec![self]);
        Watch { events: events.map(|item| item.event).boxed(), health }
    }

    fn interval(&self) -> Duration {
        match self.request.progress_interval_ms {
            0 => PROGRESS_INTERVAL,
            ms => Duration::from_millis(ms.into()),
        }
    }

    fn into_state(self) -> WatchState {
        // A linearizable start would wait for a quorum.
        let default = self.rules.allows_stale.then_some(Consistency::Session);
        let consistency = self.options.consistency.or(self.client.consistency).or(default);
        let mut options = self.client.wire_options(&CallOptions { consistency, ..self.options });
        self.client.core.observed.choose_consistency(&mut options);
        let root = self.client.root;
        let path = root.to_server(self.request.path);
        let access =
            Some(v1::WatchAccess { required: self.rules.requires_access, ..self.request.access.unwrap_or_default() });
        let request = v1::WatchCreate { path, options, access, ..self.request };
        WatchState::new(request, root, self.restart_when_compacted)
            .allowing_stale_start(self.rules.allows_stale)
            .comparing_caller(self.compares_caller)
    }
}

fn event_stream(core: &Arc<Core>, watches: Vec<WatchBuilder>) -> (BoxStream<'static, IndexedEvent>, Health) {
    let timeout_of = |watch: &WatchBuilder| watch.stall_timeout.unwrap_or(watch.interval() * MISSED_INTERVALS_MAX);
    let stall_timeout = watches.iter().map(timeout_of).max().unwrap_or_default();
    let owner = watches.iter().find_map(|watch| watch.owner.clone());
    let has_owner = owner.is_some();
    let upkeep = owner.unwrap_or_else(|| match watches.first() {
        Some(first) if !watches.iter().any(|watch| watch.fail_when_stale) => {
            Upkeep::new(WhenStale::Warn(format!("the watch of {}", first.request.path)))
        }
        Some(_) | None => Upkeep::new(WhenStale::Fail),
    });
    let watches = watches.into_iter().map(WatchBuilder::into_state).collect();
    let health = upkeep.health();
    let watch_stream = WatchStream::new(Arc::clone(core), watches, stall_timeout, upkeep, has_owner);
    let events = stream::unfold(watch_stream, async |mut stream| stream.next().await.map(|item| (item, stream)));
    (events.fuse().boxed(), health)
}

/// A watch: a stream of events.
///
/// When a connection breaks, the watch continues on another connection, after the last event that it returned. It ends
/// with an error when it cannot continue, for example with [`crate::Reason::Compacted`].
///
/// The watch reads from its connection only when it is polled, so a slow reader delays only this watch. If the server
/// cancels the watch because it is read too slowly, the watch continues from the server's history.
pub struct Watch {
    events: BoxStream<'static, Result<WatchEvent, Error>>,
    health: Health,
}

impl Watch {
    /// Whether the watch is current, while it is polled.
    #[must_use]
    pub fn health(&self) -> Health {
        self.health.clone()
    }
}

impl Stream for Watch {
    type Item = Result<WatchEvent, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.events.poll_next_unpin(context)
    }
}

impl fmt::Debug for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Watch")
    }
}

/// Several watches on one stream: see [`Client::watch_many`]. Each item has the index of its watch.
pub struct Watches {
    events: BoxStream<'static, IndexedEvent>,
    timeline: Option<Timeline>,
    doubt: Option<Reason>,
    caller_id: Option<u64>,
    health: Health,
}

impl Watches {
    fn start(core: &Arc<Core>, watches: Vec<WatchBuilder>) -> Watches {
        let (events, health) = event_stream(core, watches);
        Watches { events, timeline: None, doubt: None, caller_id: None, health }
    }

    /// Whether the watches are current, while they are polled.
    #[must_use]
    pub fn health(&self) -> Health {
        self.health.clone()
    }

    /// Why the watch of the last item may not show the truth: [`Reason::Unavailable`] after a
    /// [stale start](WatchBuilder::allow_stale_start), or [`Reason::NoAuth`] if you may not read the watched znode.
    #[must_use]
    pub fn doubt(&self) -> Option<Reason> {
        self.doubt
    }

    /// A hash of the names and roles for which the server has sent the last item, if its watch
    /// [compares them](WatchBuilder::same_caller).
    #[must_use]
    pub fn caller_id(&self) -> Option<u64> {
        self.caller_id
    }

    /// Timeline of the zxids in the last item; `None` if the server sent none.
    #[must_use]
    pub fn timeline(&self) -> Option<Timeline> {
        self.timeline
    }
}

impl Stream for Watches {
    type Item = (usize, Result<WatchEvent, Error>);

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(IndexedEvent { watch, event, timeline, doubt, caller_id }) =
            ready!(self.events.poll_next_unpin(context))
        else {
            return Poll::Ready(None);
        };
        self.timeline = timeline;
        self.doubt = doubt;
        self.caller_id = caller_id;
        Poll::Ready(Some((watch, event)))
    }
}

impl fmt::Debug for Watches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Watches")
    }
}
