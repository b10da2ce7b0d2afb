//! `Peers`: the interface of the transport to the driver.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::task::Waker;

use quorate_net::connections::listener_set::{CurrentAddress, ListenerSet};
use quorate_net::tls::FileStatus;
use quorate_storage::{RealDisk, SnapshotDir};
use quorate_types::{LogPosition, Members, ServerId, Zxid};
use quorate_zab::{ConnectionId, Member, Notification, PeerOutput};
use tokio::net::TcpListener;

use super::hello::Identity;
use super::link::{self, Link};
use super::outsiders::OwnData;
use super::query::{Answerer, Queries};
use super::shared::Shared;
use super::sink::Sink;
use super::tls::Tls;
use super::{Config, LastFeatures, LastMembers, accept, session, snapshot};
use crate::server_lines;

pub struct Peers {
    pub(super) shared: Arc<Shared>,
    pub(super) listeners: Arc<ListenerSet>,
    last_members: LastMembers,
    pub last_features: LastFeatures,
}

impl Peers {
    /// Starts to accept connections. Must be called within a Tokio runtime.
    ///
    /// # Panics
    /// If the snapshots belong to another ensemble.
    pub fn start(
        config: Config,
        identity: Identity,
        listener: TcpListener,
        snapshots: SnapshotDir<RealDisk>,
        sink: Arc<dyn Sink>,
    ) -> Peers {
        assert_eq!(identity.cluster, snapshots.cluster_id(), "the snapshots belong to another ensemble");
        let last_members = config.last_members.clone();
        let last_features = config.last_features.clone();
        let shared = Arc::new(Shared::new(identity, config, snapshots, sink));
        if let Some(tls) = shared.tls.clone() {
            shared.tasks.spawn_on(tls.keep_fresh(shared.stop.clone().cancelled_owned()), &shared.runtime);
        }
        let current = CurrentAddress::new(listener.local_addr().expect("a listening socket has an address"));
        let serve = {
            let shared = Arc::clone(&shared);
            move |listener| {
                let closed = shared.stop.child_token();
                shared.tasks.spawn_on(accept::run(Arc::clone(&shared), listener, closed.clone()), &shared.runtime);
                closed
            }
        };
        Peers { shared, listeners: Arc::new(ListenerSet::new(listener, current, serve)), last_members, last_features }
    }

    /// Returns the status of the certificate for connections between servers.
    pub fn file_status(&self) -> Option<FileStatus> {
        self.shared.tls.as_ref().map(Tls::file_status)
    }

    pub fn set_own_data(&self, data: OwnData) {
        self.shared.outsiders.lock().own = data;
    }

    /// Sets what answers the queries of other servers, and returns the means to ask them.
    ///
    /// # Panics
    /// At the second call.
    pub fn queries(&self, answerer: Answerer) -> Queries {
        assert!(self.shared.answerer.set(answerer).is_ok(), "a server has one answerer");
        Queries(Arc::downgrade(&self.shared))
    }

    /// Executes the outputs of agreement in order, and leaves `outputs` empty. Never blocks. Messages for the same
    /// connection are sent together.
    pub fn carry_out(&self, outputs: &mut Vec<PeerOutput>) {
        // Woken at the end, so that a task finds all messages of the batch.
        let mut tasks: Vec<Waker> = Vec::new();
        for output in outputs.drain(..) {
            match output {
                PeerOutput::Send { connection, message } => {
                    tasks.extend(self.shared.session(connection).and_then(|session| session.send(message)));
                }
                PeerOutput::Notify { to, notification } => tasks.extend(self.notify(to, *notification)),
                PeerOutput::Close { connection } => {
                    tasks.extend(self.shared.session(connection).and_then(|session| session.close()));
                }
                PeerOutput::Dial { to } => {
                    let shared = Arc::clone(&self.shared);
                    self.spawn(async move { session::dial(&shared, to).await });
                }
                PeerOutput::MembersChanged(members) => self.set_members(&members),
                PeerOutput::SendSnapshot { connection, to, zxid } => self.offer_snapshot(connection, to, zxid),
                PeerOutput::ReceiveSnapshot { connection, from, base } => self.receive_snapshot(connection, from, base),
            }
        }
        for waker in tasks {
            waker.wake();
        }
    }

    /// Formats the members for ZooKeeper's clients. `published` is the content of `/zookeeper/config`, which may have
    /// addresses that are no longer in this server's settings.
    pub fn format_members(&self, members: &Members, published: &[u8]) -> String {
        let mut address_book = self.shared.address_book.lock();
        if members.servers.iter().any(|(server, member)| address_book.address(*server, member).is_none()) {
            address_book.add_missing(server_lines::parse_addresses(published));
        }
        server_lines::format_members(members, |server, member| address_book.address(server, member))
    }

    /// Stops the transport. Queued messages are sent, and nothing more is reported.
    pub async fn stop(self) {
        self.shared.stop.cancel();
        let tasks: Vec<Waker> = self.shared.sessions().iter().filter_map(|session| session.close()).collect();
        for waker in tasks {
            waker.wake();
        }
        self.shared.tasks.close();
        self.shared.tasks.wait().await;
    }

    /// Sends a notification on the outgoing link to a server. A server that is not a member has only an incoming link.
    fn notify(&self, to: ServerId, notification: Notification) -> Option<Waker> {
        let link = self.shared.links.lock().get(&to).cloned();
        match link {
            Some(link) => link.outbound.replace(notification),
            None => {
                let incoming = self.shared.incoming_links.lock().get(&to).cloned();
                incoming.and_then(|incoming| incoming.outbound.replace(notification))
            }
        }
    }

    fn set_members(&self, members: &BTreeMap<ServerId, Member>) {
        let (wanted, names, own) = {
            let mut address_book = self.shared.address_book.lock();
            let before = address_book.own().cloned();
            address_book.set_members(members);
            (
                address_book.others().collect::<Vec<ServerId>>(),
                address_book.others().flat_map(|server| address_book.candidates(server)).collect::<Vec<String>>(),
                address_book.own().cloned().filter(|own| Some(own) != before.as_ref()),
            )
        };
        let addresses = self.shared.address_book.lock().peer_addresses();
        self.last_members.send_replace(addresses);
        self.shared.names.retain(&names);
        if let Some(own) = own {
            self.listen_as_configured(own);
        }
        let mut links = self.shared.links.lock();
        links.retain(|server, link| {
            let is_wanted = wanted.contains(server);
            if !is_wanted {
                link.removed.cancel();
            }
            is_wanted
        });
        for server in wanted {
            if let Entry::Vacant(missing) = links.entry(server) {
                let shared = Arc::clone(&self.shared);
                let link = Arc::new(Link::default());
                missing.insert(Arc::clone(&link));
                self.spawn(async move { link::maintain(&shared, server, &link).await });
            }
        }
    }

    fn offer_snapshot(&self, connection: ConnectionId, to: ServerId, zxid: Zxid) {
        if let Some(session) = self.shared.session(connection) {
            assert_eq!(session.peer, to, "{connection:?} leads to another server");
            *session.offered.lock() = Some(zxid);
        }
    }

    fn receive_snapshot(&self, connection: ConnectionId, from: ServerId, base: LogPosition) {
        if let Some(session) = self.shared.session(connection) {
            assert_eq!(session.peer, from, "{connection:?} leads to another server");
            self.spawn(snapshot::receive(Arc::clone(&self.shared), session, base));
        }
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.shared.tasks.spawn_on(task, &self.shared.runtime);
    }
}
