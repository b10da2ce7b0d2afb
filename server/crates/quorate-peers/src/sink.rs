//! `Sink`: receives the events of the transport.

use quorate_proto::v1::ConnectionFailure;
use quorate_types::ServerId;
use quorate_zab::{ConnectionId, Input};

use super::Received;

/// Receives events from the tasks of the transport. The events of each connection arrive in order. Implementations must
/// not block, and must not call the transport.
pub trait Sink: Send + Sync + 'static {
    /// An input for agreement.
    fn push(&self, input: Input);

    /// A snapshot was received, verified and stored beside the current data. Called instead of [`Sink::push`] with
    /// [`Input::SnapshotReceived`].
    fn received(&self, connection: ConnectionId, snapshot: Received);

    /// See [`quorate_replica::Input::FasterLinks`].
    fn found_faster_links(&self, servers: Vec<ServerId>);

    /// The outcome of a connection to another server, for operators.
    fn dialed(&self, server: ServerId, failure: Option<ConnectionFailure>);

    /// The result of a [`quorate_replica::AddressCheck`]. `refusal` continues the sentence "server N .."; `None` if the
    /// server can use the address.
    fn address_checked(&self, number: u64, refusal: Option<String>);
}
