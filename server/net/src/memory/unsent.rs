//! `Unsent`: the encoded messages that wait for their connections, and the streams that wait for room among them.
//!
//! An event is in memory once until each stream encodes it for itself. So streams take turns at encoding when their
//! clients read slowly, and a client that keeps the others waiting for long is disconnected.

use std::collections::BTreeMap;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::{Charge, Memory, SMALL_BYTES, Use};
use crate::connections::connection::Connection;

/// Time for which a client may leave data unread while others wait for the memory.
pub const PATIENCE: Duration = Duration::from_secs(5);

/// Streams that are woken at a time, and the pause after that. The room is not known before they have used it.
const WOKEN_MAX: usize = 64;
const PAUSE: Duration = Duration::from_millis(1);

/// The place of a stream among those that wait.
#[derive(Clone, Copy, Debug)]
pub struct Place(u64);

#[derive(Debug)]
pub(super) struct Unsent {
    state: Mutex<State>,
    has_waiters: Notify,
}

/// Both maps have the oldest entry first, except that urgent streams precede the others.
#[derive(Debug)]
struct State {
    last_key: u64,
    messages: BTreeMap<u64, (Instant, Connection)>,
    waiting: BTreeMap<u64, Waker>,
}

struct Message {
    bytes: Bytes,
    key: u64,
    unsent: &'static Unsent,
    _charge: Charge,
}

impl Unsent {
    pub(super) const fn new() -> Unsent {
        let state = State { last_key: 0, messages: BTreeMap::new(), waiting: BTreeMap::new() };
        Unsent { state: Mutex::new(state), has_waiters: Notify::const_new() }
    }
}

impl State {
    fn next_key(&mut self) -> u64 {
        self.last_key += 1;
        self.last_key
    }
}

impl Memory {
    /// Returns the same bytes, which count until their last part is dropped.
    pub fn until_sent(&'static self, bytes: Bytes, connection: &Connection) -> Bytes {
        // A connection buffers several messages of a stream.
        if bytes.len() <= SMALL_BYTES / 4 {
            return bytes;
        }
        let mut state = self.unsent.state.lock();
        let key = state.next_key();
        state.messages.insert(key, (Instant::now(), connection.clone()));
        Bytes::from_owner(Message { _charge: self.charge(Use::Unsent, bytes.len()), bytes, key, unsent: &self.unsent })
    }

    /// Waits until a stream may encode a large message. No other stream depends on whether the caller polls again.
    pub fn poll_room_to_send(&self, place: &mut Option<Place>, is_urgent: bool, cx: &Context<'_>) -> Poll<()> {
        let mut state = self.unsent.state.lock();
        let is_next = place.map_or(state.waiting.is_empty(), |Place(key)| !state.waiting.contains_key(&key));
        if is_urgent && self.has_room(Use::Unsent) || is_next && self.has_room_for_events() {
            *place = None;
            return Poll::Ready(());
        }
        let Place(key) = *place.get_or_insert_with(|| Place(u64::from(!is_urgent) << 63 | state.next_key()));
        let replaced = state.waiting.insert(key, cx.waker().clone());
        // A waker can be the last owner of a message.
        drop((state, replaced));
        self.unsent.has_waiters.notify_one();
        Poll::Pending
    }

    /// Wakes the streams for which there is room, and disconnects the clients that are in their way. Never returns.
    pub(super) async fn make_room(&self) {
        let Unsent { state, has_waiters } = &self.unsent;
        loop {
            if self.has_room_for_events() {
                let woken: Vec<_> = std::iter::from_fn(|| state.lock().waiting.pop_first()).take(WOKEN_MAX).collect();
                if woken.is_empty() {
                    // Calls with a single reply are refused instead of waiting, so they do not wake this task.
                    let _ = timeout(PATIENCE, has_waiters.notified()).await;
                }
                woken.into_iter().for_each(|(_, stream)| stream.wake());
            } else if let Some(connection) = self.take_overdue() {
                let peer = connection.peer().map(tracing::field::display);
                tracing::info!(peer, "connection closed: the client reads slowly, and others wait for the memory");
                connection.abort();
            }
            sleep(PAUSE).await;
        }
    }

    /// Events leave half of the share to replies.
    fn has_room_for_events(&self) -> bool {
        self.used(Use::Unsent) < self.share() / 2
    }

    fn take_overdue(&self) -> Option<Connection> {
        let mut state = self.unsent.state.lock();
        let overdue = || Some(state.messages.first_entry().filter(|it| it.get().0.elapsed() > PATIENCE)?.remove().1);
        std::iter::from_fn(overdue).find(|connection| !connection.token().is_cancelled())
    }
}

impl AsRef<[u8]> for Message {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Message {
    fn drop(&mut self) {
        let _dropped_without_lock = self.unsent.state.lock().messages.remove(&self.key);
    }
}
