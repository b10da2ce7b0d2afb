//! `Client`: a connection with at most one session, and everything that later requests depend on.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_replica::{Delivery, Order, WatchItem};
use quorate_types::{
    Caller, Code, Error, Event, Identity, LeaderOp, Op, OutboxId, Path, Reply, Request, Response, Resume, Scopes,
    SessionId, SessionQuery, SessionSecret, Tag, TenantName, TreeNode, Update, Zxid,
};

use super::requests::Draft;
use super::standalone::StandaloneServer;
use super::view::{self, Position, View};

/// The secret of all sessions: knowing it must not help the clients of other tenants.
pub(super) const SECRET: SessionSecret = SessionSecret([7; 16]);

/// How a client names znodes.
pub(super) enum Naming {
    /// The client has no tenant, and uses the paths of the tree.
    Tree,
    /// The gRPC API: the root of the tenant is `/`.
    Tenant(TenantName),
    /// The ZooKeeper API: the client has a tenant, and uses the paths of the tree.
    ZooKeeper(TenantName),
}

pub(super) struct Client {
    /// Distinguishes the clients of a group.
    pub(super) index: u64,
    pub(super) naming: Naming,
    caller: Arc<Caller>,
    order: Order,
    /// The outbox of the current connection, or of the last one.
    outbox: OutboxId,
    is_connected: bool,
    last_tag: u64,
    /// Tags of the requests with the session of another tenant.
    intrusions: BTreeSet<Tag>,
    pub(super) session: Option<SessionId>,
    /// A ZooKeeper client has requested that its session belongs to its tenant.
    pub(super) has_bound_session: bool,
    /// The greatest zxid in a reply.
    pub(super) seen: Zxid,
    /// The last znode that the client has created, and its mzxid.
    pub(super) created: Option<(Path, Zxid)>,
    pub(super) last_event: Option<Resume>,
    pub(super) last_sequence: u64,
    /// The last request with a request id.
    pub(super) repeatable: Option<Draft>,
}

impl Client {
    /// Clients with the same index have the same identity in each group.
    pub(super) fn new(group: u64, index: u64, tenant: Option<&TenantName>) -> Client {
        let (subject, order, is_zookeeper) = match index {
            0 => ("alice", Order::Fifo, false),
            1 => ("bob", Order::None, false),
            2 => ("alice", Order::Fifo, true),
            _ => ("carol", Order::None, false),
        };
        let naming = match tenant {
            None => Naming::Tree,
            Some(tenant) if is_zookeeper => Naming::ZooKeeper(tenant.clone()),
            Some(tenant) => Naming::Tenant(tenant.clone()),
        };
        let scopes = Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE);
        let scopes = if subject == "carol" { scopes.union(Scopes::TENANT_ADMIN) } else { scopes };
        let identities = vec![Identity { scheme: "jwt".into(), id: format!("local/{subject}") }];
        Client {
            index,
            naming,
            caller: Arc::new(Caller { identities, scopes, tenant: tenant.cloned() }),
            order,
            outbox: OutboxId((10 * group + index) << 32),
            is_connected: false,
            last_tag: 0,
            intrusions: BTreeSet::new(),
            session: None,
            has_bound_session: false,
            seen: Zxid::ZERO,
            created: None,
            last_event: None,
            last_sequence: 0,
            repeatable: None,
        }
    }

    /// Sends a request, on a new connection if there is none.
    pub(super) fn send(&mut self, draft: Draft, server: &mut StandaloneServer, view: &mut View) {
        if !self.is_connected {
            self.is_connected = true;
            self.outbox.0 += 1;
            server.open(self.outbox, self.order);
        }
        self.last_tag += 1;
        let tag = Tag(self.last_tag);
        match &draft.op {
            // The id of the foreign session differs between the runs.
            Op::EndSession(_) | Op::Leader(LeaderOp::Sessions(SessionQuery::One(_))) => {
                view.add(format!("client {} asks about a foreign session in {}", self.index, tag.0));
            }
            op => view.add(format!("client {} sends {}: {op:?}", self.index, tag.0)),
        }
        if draft.is_intrusion {
            self.intrusions.insert(tag);
        }
        if draft.request_id.is_some() {
            self.repeatable = Some(draft.clone());
        }
        let Draft { mut op, session, request_id, .. } = draft;
        let mut caller = Arc::clone(&self.caller);
        match &self.naming {
            Naming::Tree => {}
            Naming::Tenant(tenant) => tenant.enter(&mut op).expect("all paths are short"),
            // A ZooKeeper client opens its session before it authenticates.
            Naming::ZooKeeper(_) if matches!(op, Op::Update(Update::OpenSession { .. })) => {
                caller = Arc::new(Caller::anonymous());
            }
            Naming::ZooKeeper(_) => {
                let is_binding = matches!(op, Op::Update(Update::BindSession));
                self.has_bound_session |= is_binding && session == self.session;
            }
        }
        let session = session.map(|id| (id, SECRET));
        server.send(self.outbox, tag, Request { session, request_id, min_zxid: self.seen, ..Request::new(op, caller) });
    }

    /// Reads all deliveries. Disconnects if the session has ended.
    pub(super) fn read(&mut self, server: &mut StandaloneServer, view: &mut View) {
        if !self.is_connected {
            return;
        }
        let mut lines = Vec::new();
        for delivery in server.read(self.outbox) {
            view.count(&delivery);
            if let Some(tag) = self.refused_intrusion(&delivery) {
                lines.push((Position::Request(tag), format!("reply to {}: refused", tag.0)));
                continue;
            }
            let delivery = self.translate(delivery);
            self.learn(&delivery);
            lines.extend(view::describe(&delivery));
        }
        lines.sort_by_key(|(position, _)| *position);
        lines.into_iter().for_each(|(_, line)| view.add(format!("client {}: {line}", self.index)));
        if !self.is_connected {
            server.close(self.outbox);
        }
    }

    /// The tag of a request with the session of another tenant, if this delivery refuses it. The view gets no code,
    /// because the code depends on whether that session exists.
    fn refused_intrusion(&self, delivery: &Delivery) -> Option<Tag> {
        let Delivery::Reply { tag, response: Err(error), .. } = delivery else { return None };
        let is_refused = matches!(error.code(), Code::AuthFailed | Code::SessionExpired);
        (is_refused && self.intrusions.contains(tag)).then_some(*tag)
    }

    fn learn(&mut self, delivery: &Delivery) {
        match delivery {
            Delivery::Reply { zxid, response, .. } => {
                self.seen = self.seen.max(*zxid);
                match response {
                    Ok(Reply::Session { id, .. }) => {
                        self.has_bound_session &= self.session == Some(*id);
                        self.session = Some(*id);
                    }
                    Ok(Reply::Created { path, stat }) => {
                        self.created = Path::new(path.as_str()).ok().map(|path| (path, stat.mzxid));
                    }
                    Ok(Reply::SessionClosed) => self.start_over(),
                    Err(error) if matches!(error.code(), Code::AuthFailed | Code::SessionExpired) => self.start_over(),
                    _ => {}
                }
            }
            Delivery::Watch { item: WatchItem::Events(events), .. } => {
                let last = events.iter().map(|event| Resume { zxid: event.zxid, index: event.index }).max();
                self.last_event = self.last_event.max(last);
            }
            Delivery::Session { .. } | Delivery::Close(_) => self.start_over(),
            Delivery::Watch { .. } | Delivery::Notify { .. } | Delivery::Tree { .. } => {}
        }
    }

    /// The next request needs a new connection, and a new session.
    fn start_over(&mut self) {
        self.is_connected = false;
        self.session = None;
        self.has_bound_session = false;
    }

    /// Translates a delivery as the client's API does.
    fn translate(&self, delivery: Delivery) -> Delivery {
        let tenant = match &self.naming {
            Naming::Tree => return delivery,
            Naming::Tenant(tenant) => tenant,
            Naming::ZooKeeper(_) => return without_error_texts(delivery),
        };
        let leave = |path: &str| tenant.leave(path).to_owned();
        match delivery {
            Delivery::Reply { tag, zxid, response } => {
                Delivery::Reply { tag, zxid, response: tenant.leave_response(response) }
            }
            Delivery::Watch { watches, item: WatchItem::Events(events) } => {
                let events = events.iter().map(|event| Event { path: leave(&event.path), ..event.clone() }).collect();
                Delivery::Watch { watches, item: WatchItem::Events(events) }
            }
            Delivery::Watch { watches, item: WatchItem::Canceled { error, resume, compacted } } => {
                let error = error.map(|error| tenant.leave_error(error));
                Delivery::Watch { watches, item: WatchItem::Canceled { error, resume, compacted } }
            }
            Delivery::Notify { event, path, zxid } => Delivery::Notify { event, path: leave(&path), zxid },
            Delivery::Tree { tag, zxid, nodes } => {
                let leave_node = |node: TreeNode| TreeNode { path: leave(&node.path), ..node };
                Delivery::Tree { tag, zxid, nodes: nodes.into_iter().map(leave_node).collect() }
            }
            Delivery::Close(error) => Delivery::Close(tenant.leave_error(error)),
            other @ (Delivery::Watch { .. } | Delivery::Session { .. }) => other,
        }
    }
}

/// The ZooKeeper API sends only the codes of errors.
fn without_error_texts(delivery: Delivery) -> Delivery {
    match delivery {
        Delivery::Reply { tag, zxid, response } => Delivery::Reply { tag, zxid, response: only_codes(response) },
        other => other,
    }
}

fn only_codes(response: Response) -> Response {
    match response {
        Err(error) => Err(Error::new(error.code(), "")),
        Ok(Reply::Multi(responses)) => Ok(Reply::Multi(responses.into_iter().map(only_codes).collect())),
        Ok(Reply::MultiRead(responses)) => Ok(Reply::MultiRead(responses.into_iter().map(only_codes).collect())),
        Ok(reply) => Ok(reply),
    }
}
