//! `Links`: the links to other servers, the connections with them, and what each server has last reported.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use quorate_types::{Epoch, Features, Role, ServerId, Zxid};

use crate::input::Origin;
use crate::message::{ConnectionId, Notification, VotingStatus};
use crate::provenance::Provenance;
use crate::roll_call::RollCall;

/// The content of [`crate::Message::FollowerInfo`], the first message of a connection.
#[derive(Clone, Debug)]
pub(crate) struct FollowerInfo {
    pub(crate) accepted_epoch: Epoch,
    pub(crate) config_version: Zxid,
    pub(crate) voting_status: VotingStatus,
    pub(crate) provenance: Provenance,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    peers: BTreeMap<ServerId, Peer>,
    connections: BTreeMap<ConnectionId, Connection>,
}

#[derive(Clone, Debug, Default)]
struct Peer {
    is_up: bool,
    /// The transport has reported the link as up or down. Until then, its first attempt is under way.
    is_reported: bool,
    /// Its host answers, but the server does not run there.
    is_refusing: bool,
    notification: Option<Notification>,
    /// From the last notification, even if that is out of date otherwise.
    unreachable: Vec<ServerId>,
    /// Announced when the last connection was opened.
    features: Option<Features>,
    /// From the last notification or connection.
    provenance: Option<Provenance>,
    /// From the last notification, even that of a foreign server.
    roll_call: Option<RollCall>,
    /// The last notification has named a leader's epoch, and the link has not failed since. Unlike `notification`, this
    /// is also known of a foreign server.
    has_leader: bool,
    /// When the server was sent the oldest notification that it has not answered.
    asked_ms: Option<u64>,
    /// The time of the last heartbeat, if a connection was ended because of the server's silence, and it has not been
    /// heard since.
    given_up_ms: Option<u64>,
}

#[derive(Clone, Debug)]
struct Connection {
    peer: ServerId,
    origin: Origin,
    /// The first message of a learner that waits until this server leads, and the time at which the message arrived.
    parked: Option<(FollowerInfo, u64)>,
}

impl Links {
    pub(crate) fn set_link(&mut self, peer: ServerId, is_up: bool) {
        let peer = self.peers.entry(peer).or_default();
        peer.is_up = is_up;
        peer.is_reported = true;
        peer.asked_ms = None;
        if !is_up {
            peer.has_leader = false;
        }
    }

    pub(crate) fn set_refusing(&mut self, peer: ServerId, is_refusing: bool) {
        self.peers.entry(peer).or_default().is_refusing = is_refusing;
    }

    pub(crate) fn is_refusing(&self, peer: ServerId) -> bool {
        self.peers.get(&peer).is_some_and(|peer| peer.is_refusing)
    }

    pub(crate) fn set_asked(&mut self, peer: ServerId, now_ms: u64) {
        if let Some(peer) = self.peers.get_mut(&peer).filter(|peer| peer.is_up) {
            peer.asked_ms.get_or_insert(now_ms);
        }
    }

    pub(crate) fn clear_asked(&mut self, peer: ServerId) {
        self.peers.entry(peer).or_default().asked_ms = None;
    }

    pub(crate) fn asked_ms(&self, peer: ServerId) -> Option<u64> {
        self.peers.get(&peer)?.asked_ms
    }

    pub(crate) fn given_up_ms(&self, peer: ServerId) -> Option<u64> {
        self.peers.get(&peer)?.given_up_ms
    }

    pub(crate) fn set_given_up(&mut self, peer: ServerId, last_contact_ms: u64) {
        self.peers.entry(peer).or_default().given_up_ms = Some(last_contact_ms);
    }

    pub(crate) fn is_up(&self, peer: ServerId) -> bool {
        self.peers.get(&peer).is_some_and(|peer| peer.is_up)
    }

    pub(crate) fn is_known_down(&self, peer: ServerId) -> bool {
        self.peers.get(&peer).is_some_and(|peer| peer.is_reported && !peer.is_up)
    }

    /// Stores a notification. Returns since when this server has waited for a sign of the sender, if it has.
    pub(crate) fn set_notification(&mut self, from: ServerId, notification: Notification) -> Option<u64> {
        let peer = self.peers.entry(from).or_default();
        peer.unreachable.clone_from(&notification.unreachable);
        peer.notification = Some(notification);
        peer.given_up_ms.take().or(peer.asked_ms.take())
    }

    pub(crate) fn notification(&self, from: ServerId) -> Option<&Notification> {
        self.peers.get(&from)?.notification.as_ref()
    }

    /// The servers that a reachable server cannot reach.
    pub(crate) fn unreachable_from(&self, from: ServerId) -> Vec<ServerId> {
        self.peers.get(&from).filter(|peer| peer.is_up).map(|peer| peer.unreachable.clone()).unwrap_or_default()
    }

    pub(crate) fn set_features(&mut self, peer: ServerId, features: Features) {
        self.peers.entry(peer).or_default().features = Some(features);
    }

    /// The features that a server has announced; `None` if it has not been connected since this process started.
    pub(crate) fn features(&self, peer: ServerId) -> Option<Features> {
        self.peers.get(&peer)?.features
    }

    pub(crate) fn set_provenance(&mut self, peer: ServerId, provenance: &Provenance) {
        self.peers.entry(peer).or_default().provenance = Some(provenance.clone());
    }

    /// `None` if the server has announced nothing since this process started.
    pub(crate) fn provenance(&self, peer: ServerId) -> Option<&Provenance> {
        self.peers.get(&peer)?.provenance.as_ref()
    }

    pub(crate) fn set_roll_call(&mut self, peer: ServerId, roll_call: RollCall) {
        self.peers.entry(peer).or_default().roll_call = Some(roll_call);
    }

    pub(crate) fn roll_call(&self, peer: ServerId) -> Option<&RollCall> {
        self.peers.get(&peer)?.roll_call.as_ref()
    }

    pub(crate) fn set_has_leader(&mut self, peer: ServerId, has_leader: bool) {
        self.peers.entry(peer).or_default().has_leader = has_leader;
    }

    pub(crate) fn has_leader(&self, peer: ServerId) -> bool {
        self.peers.get(&peer).is_some_and(|peer| peer.has_leader)
    }

    /// Discards all notifications, which are out of date.
    pub(crate) fn clear_notifications(&mut self) {
        for peer in self.peers.values_mut() {
            peer.notification = None;
            peer.asked_ms = None;
        }
    }

    /// The servers whose links are up, and those that look for a leader: they may have links only of their own.
    pub(crate) fn listeners(&self) -> impl Iterator<Item = ServerId> + '_ {
        let is_looking = |peer: &Peer| peer.notification.as_ref().is_some_and(|last| last.role == Role::Looking);
        self.peers.iter().filter(move |(_, peer)| peer.is_up || is_looking(peer)).map(|(server, _)| *server)
    }

    pub(crate) fn add_connection(&mut self, connection: ConnectionId, peer: ServerId, origin: Origin) {
        self.clear_asked(peer);
        self.connections.insert(connection, Connection { peer, origin, parked: None });
    }

    /// Removes a connection. Returns `false` if it was removed before, so that its end is handled only once.
    pub(crate) fn remove_connection(&mut self, connection: ConnectionId) -> bool {
        self.connections.remove(&connection).is_some()
    }

    pub(crate) fn is_open(&self, connection: ConnectionId) -> bool {
        self.connections.contains_key(&connection)
    }

    /// The server at the other end of a connection, and which end opened it.
    pub(crate) fn peer_and_origin(&self, connection: ConnectionId) -> Option<(ServerId, Origin)> {
        self.connections.get(&connection).map(|open| (open.peer, open.origin))
    }

    /// Makes a learner wait, because this server does not lead yet.
    pub(crate) fn park(&mut self, connection: ConnectionId, info: FollowerInfo, now_ms: u64) {
        if let Some(open) = self.connections.get_mut(&connection) {
            open.parked = Some((info, now_ms));
        }
    }

    /// Removes and returns the learners that were parked at `until_ms` or earlier.
    pub(crate) fn take_parked(&mut self, until_ms: u64) -> Vec<(ConnectionId, ServerId, FollowerInfo)> {
        let take_due =
            |open: &mut Connection| open.parked.take_if(|(_, since_ms)| *since_ms <= until_ms).map(|(info, _)| info);
        let connections = self.connections.iter_mut();
        connections.filter_map(|(connection, open)| take_due(open).map(|info| (*connection, open.peer, info))).collect()
    }

    /// When the learner that has waited longest was parked.
    pub(crate) fn learner_parked_since_ms(&self) -> Option<u64> {
        self.connections.values().filter_map(|open| open.parked.as_ref().map(|(_, since_ms)| *since_ms)).min()
    }
}
