//! Limits of the transport.

use std::time::Duration;

use quorate_types::frame::FRAME_BYTES_MAX;

/// Maximum size of the records in one append. A larger record is sent alone. Equal to the default of
/// [`quorate_zab::config::Limits::append_bytes_max`].
pub const APPEND_BYTES_MAX: usize = 1024 * 1024;

/// Maximum bytes of records in flight in a session, besides the last append. Equal to the default of
/// [`quorate_zab::config::Limits::window_bytes`].
pub const WINDOW_BYTES: usize = 4 * 1024 * 1024;

/// Maximum size of a received message: twice that of a sent one, so that a later version can send larger batches.
pub const MESSAGE_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;

/// Maximum size of a hello, which limits the memory of unauthenticated connections.
pub const HELLO_BYTES_MAX: usize = 1_024;

/// Maximum size of a notification. 255 members with the longest addresses would not fit, but no ensemble has those.
pub const NOTIFICATION_BYTES_MAX: usize = 256 * 1024;

/// Maximum size of the answer to a query. An hour of figures has 20 kB, and the load of a server rarely more.
pub(super) const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum size of the filler by which a server measures a link. It suffices to compare with a leader of 1 Mbit/s.
pub const FILLER_BYTES_MAX: u32 = 1024 * 1024;

/// Maximum concurrent queries to one server. Further ones wait.
pub(super) const QUERIES_MAX: usize = 4;

/// Maximum unsent bytes of a session, beyond which the peer is disconnected. [`WINDOW_BYTES`] and the writes that a
/// learner may forward are far less, so only a peer that does not read exceeds the limit.
pub const SEND_BYTES_MAX: usize = 48 * 1024 * 1024;

/// Maximum total size of messages that are sent together. A larger message is sent alone, so that it does not delay
/// earlier messages.
pub(super) const COMBINED_BYTES: usize = 64 * 1024;

/// Maximum size of an HTTP/2 DATA frame. An append of [`APPEND_BYTES_MAX`] fits, so that it arrives in one piece.
pub(super) const DATA_BYTES_MAX: u32 = (APPEND_BYTES_MAX + 256 * 1024) as u32;

/// Flow-control window of a session. More than the bytes in flight, so that HTTP/2 never delays a message.
pub(super) const SESSION_WINDOW_BYTES: u32 = (2 * WINDOW_BYTES + FRAME_BYTES_MAX) as u32;

/// Flow-control window of a link, and of a query.
pub(super) const LINK_WINDOW_BYTES: u32 = 256 * 1024;

/// Flow-control window of a snapshot transfer. The sender waits while this much is unread.
pub(super) const SNAPSHOT_WINDOW_BYTES: u32 = 2 * 1024 * 1024;

/// The next part of a snapshot is sent only while at most this many bytes are unsent.
pub(super) const SNAPSHOT_UNSENT_BYTES: usize = 1024 * 1024;

/// Maximum chunks in the queue between the task of the connection and the thread that reads or writes the file. With a
/// queue, both work at the same time.
pub(super) const SNAPSHOT_CHUNKS: usize = 2;

/// Interval between progress reports of a snapshot.
pub(super) const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Delay before a failed snapshot transfer is repeated.
pub(super) const SNAPSHOT_RETRY: Duration = Duration::from_millis(500);

/// Time for which a learner keeps the file of an interrupted snapshot transfer, in case no other transfer follows.
pub(super) const SNAPSHOT_KEPT: Duration = Duration::from_secs(600);

/// Minimum number of bytes that show that a message is under way. HTTP/2's own frames, which the other server sends
/// even while its agreement is stuck, have fewer.
pub(super) const ARRIVING_BYTES_MIN: u64 = 128;

/// Maximum number of times that the limit of a handshake begins anew because bytes have arrived.
pub(super) const HANDSHAKE_STEPS_MAX: usize = 8;

/// Maximum number of addresses of one name that are tried.
pub(super) const ADDRESSES_MAX: usize = 8;

/// Minimum delay before a failed link is dialed again. Each failure doubles the delay.
pub(super) const REDIAL_MIN: Duration = Duration::from_millis(50);
/// Maximum delay before a failed link is dialed again.
pub(super) const REDIAL_MAX: Duration = Duration::from_secs(1);

/// Maximum incoming connections: a link, a session and a snapshot for each of 255 servers, and some dead connections
/// that were not detected yet.
pub(super) const CONNECTIONS_MAX: usize = 1_024;

const _: () = {
    // A received message may be twice as large as a sent one, and an HTTP/2 frame holds a whole append.
    assert!(MESSAGE_BYTES_MAX >= 2 * APPEND_BYTES_MAX && MESSAGE_BYTES_MAX >= 2 * FRAME_BYTES_MAX);
    assert!(DATA_BYTES_MAX as usize > APPEND_BYTES_MAX);
    assert!(SESSION_WINDOW_BYTES as usize >= WINDOW_BYTES + FRAME_BYTES_MAX);
    assert!(SEND_BYTES_MAX >= 2 * (WINDOW_BYTES + FRAME_BYTES_MAX));
    assert!(SEND_BYTES_MAX >= 2 * (quorate_replica::limits::FORWARDED_BYTES_MAX + FRAME_BYTES_MAX));
};
