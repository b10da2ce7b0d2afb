//! `Operator`: manages one tenant, and sometimes changes a znode in it. Its responses belong to no view.

use bytes::Bytes;
use quorate_replica::{Delivery, Order};
use quorate_storage::sim::Rng;
use quorate_types::tenant::TENANTS;
use quorate_types::{
    Acl, Caller, OutboxId, Path, Precondition, Request, Tag, TenantChange, TenantLimits, TenantName, Update, WriteOp,
};

use super::standalone::StandaloneServer;

pub(super) struct Operator {
    tenant: TenantName,
    /// The operator creates and deletes the tenant again and again.
    is_short_lived: bool,
    is_suspended: bool,
    rng: Rng,
    outbox: OutboxId,
    last_tag: u64,
}

impl Operator {
    pub(super) fn new(tenant: TenantName, is_short_lived: bool, rng: Rng, outbox: OutboxId) -> Operator {
        Operator { tenant, is_short_lived, is_suspended: false, rng, outbox, last_tag: 0 }
    }

    pub(super) fn create_tenant(&mut self, server: &mut StandaloneServer) {
        let adopt = false;
        self.send(Caller::server(), Update::Tenant(self.creation(adopt)), server);
        server.settle();
        let replies = server.read(self.outbox);
        let is_created = matches!(replies[..], [Delivery::Reply { response: Ok(_), .. }]);
        assert!(is_created, "the tenant {} cannot be created: {replies:?}", self.tenant);
    }

    pub(super) fn act(&mut self, server: &mut StandaloneServer) {
        let update = if std::mem::take(&mut self.is_suspended) {
            Update::Tenant(self.suspension(false))
        } else {
            match self.rng.below(10) {
                0..3 => Update::Tenant(self.new_limits()),
                3 => {
                    self.is_suspended = true;
                    Update::Tenant(self.suspension(true))
                }
                4 => {
                    let tenant = Some(self.tenant.clone());
                    let subject = Some("local/alice".to_owned());
                    Update::Tenant(TenantChange::Revoke { tenant, subject, issued_s: None })
                }
                5 | 6 if self.is_short_lived => {
                    let adopt = self.rng.coin();
                    Update::Tenant(self.creation(adopt))
                }
                7 if self.is_short_lived => Update::Tenant(TenantChange::Delete { name: self.tenant.clone() }),
                // Refused, because there are tenants below.
                8 if self.is_short_lived => Update::DeleteTree { path: Path::new(TENANTS).unwrap(), max: 1_000 },
                _ => return self.change_znode(server),
            }
        };
        self.send(Caller::server(), update, server);
    }

    /// `adopt`: the root of the tenant may already exist.
    fn creation(&self, adopt: bool) -> TenantChange {
        TenantChange::Create { name: self.tenant.clone(), limits: TenantLimits::default().into(), adopt }
    }

    fn suspension(&self, is_suspended: bool) -> TenantChange {
        let name = self.tenant.clone();
        let suspended = Some(is_suspended);
        TenantChange::Update { name, limits: None, suspended, if_mzxid: None }
    }

    fn new_limits(&mut self) -> TenantChange {
        let mut limit = |max| if self.rng.coin() { Some(1 + self.rng.below(max)) } else { None };
        let znodes = limit(30);
        let bytes = limit(200);
        let sessions = limit(4);
        let watches = limit(8);
        let limits = TenantLimits { znodes, bytes, sessions, watches, ..TenantLimits::default() };
        TenantChange::Update { name: self.tenant.clone(), limits: Some(limits.into()), suspended: None, if_mzxid: None }
    }

    /// A caller with the scope `super` enters the tenant, and changes a znode.
    fn change_znode(&mut self, server: &mut StandaloneServer) {
        let caller = Caller { tenant: Some(self.tenant.clone()), ..Caller::server() };
        let path = Path::new("/a").unwrap().within(self.tenant.root()).unwrap();
        let data = Some(Bytes::from_static(b"operator"));
        let create = Some(Acl::OPEN.entries());
        let write = WriteOp::SetData { path, data, precondition: Precondition::None, create };
        self.send(caller, Update::Write(write), server);
    }

    fn send(&mut self, caller: Caller, update: Update, server: &mut StandaloneServer) {
        if self.last_tag == 0 {
            server.open(self.outbox, Order::None);
        }
        self.last_tag += 1;
        server.send(self.outbox, Tag(self.last_tag), Request::new(update, caller.into()));
    }
}
