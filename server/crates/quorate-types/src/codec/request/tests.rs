//! Tests of the binary format of requests: requests roundtrip, and invalid bytes never panic.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::{
    Caller, Identity, MemberRole, MembersChange, NewMember, Perms, Scopes, ServerId, TenantChange, TenantLimits,
    TenantName,
};

fn any_path() -> impl Strategy<Value = Path> {
    "(/[a-z]{1,6}){1,3}".prop_map(|path| Path::new(path).unwrap())
}

fn any_acl() -> impl Strategy<Value = Vec<AclEntry>> {
    let entry = (any::<u32>(), "[a-z]{0,6}", ".{0,6}");
    prop::collection::vec(entry.prop_map(|(perms, scheme, id)| AclEntry { perms: Perms(perms), scheme, id }), 0..4)
}

fn any_data() -> impl Strategy<Value = Option<Bytes>> {
    prop::option::of(prop::collection::vec(any::<u8>(), 0..40).prop_map(Bytes::from))
}

fn any_mode() -> impl Strategy<Value = CreateMode> {
    prop_oneof![
        Just(CreateMode::Persistent),
        Just(CreateMode::PersistentSequential),
        Just(CreateMode::Ephemeral),
        Just(CreateMode::EphemeralSequential),
        Just(CreateMode::Container),
        any::<u64>().prop_map(|ttl_ms| CreateMode::Ttl { ttl_ms }),
        any::<u64>().prop_map(|ttl_ms| CreateMode::TtlSequential { ttl_ms }),
    ]
}

fn any_precondition() -> impl Strategy<Value = Precondition> {
    prop_oneof![
        Just(Precondition::None),
        any::<i32>().prop_map(Precondition::Version),
        any::<u64>().prop_map(|zxid| Precondition::Mzxid(Zxid(zxid))),
        Just(Precondition::NotExists),
    ]
}

fn any_write() -> impl Strategy<Value = WriteOp> {
    prop_oneof![
        (any_path(), any_data(), any_acl(), any_mode(), any::<bool>())
            .prop_map(|(path, data, acl, mode, parents)| WriteOp::Create { path, data, acl, mode, parents }),
        (any_path(), any_precondition()).prop_map(|(path, precondition)| WriteOp::Delete { path, precondition }),
        (any_path(), any_data(), any_precondition(), prop::option::of(any_acl()))
            .prop_map(|(path, data, precondition, create)| WriteOp::SetData { path, data, precondition, create }),
        (any_path(), any_acl(), any_precondition()).prop_map(|(path, acl, precondition)| WriteOp::SetAcl {
            path,
            acl,
            precondition
        }),
        (any_path(), any_precondition()).prop_map(|(path, precondition)| WriteOp::Check { path, precondition }),
    ]
}

fn any_server() -> impl Strategy<Value = ServerId> {
    (1..=254u8).prop_map(ServerId)
}

fn any_new_members() -> impl Strategy<Value = BTreeMap<ServerId, NewMember>> {
    let role = prop_oneof![Just(MemberRole::Participant), Just(MemberRole::Observer)];
    let member = (role, prop::option::of(prop::collection::vec(any::<u8>(), 0..20)))
        .prop_map(|(role, address)| NewMember { role, address: address.map(Bytes::from) });
    prop::collection::btree_map(any_server(), member, 0..4)
}

fn any_change() -> impl Strategy<Value = MembersChange> {
    prop_oneof![
        any_new_members().prop_map(MembersChange::Replace),
        (any_new_members(), prop::collection::btree_set(any_server(), 0..4))
            .prop_map(|(add, remove)| MembersChange::Incremental { add, remove }),
    ]
}

fn any_tenant() -> impl Strategy<Value = TenantName> {
    "[a-z0-9]{1,8}".prop_map(|name| TenantName::new(&name).unwrap())
}

fn any_tenant_change() -> impl Strategy<Value = TenantChange> {
    let limits = || {
        any::<[Option<u64>; 7]>().prop_map(|[znodes, bytes, sessions, watches, streams, request_rate, write_rate]| {
            Box::new(TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate })
        })
    };
    prop_oneof![
        (any_tenant(), limits(), any::<bool>()).prop_map(|(name, limits, adopt)| TenantChange::Create {
            name,
            limits,
            adopt
        }),
        (any_tenant(), prop::option::of(limits()), any::<Option<bool>>(), any::<Option<u64>>()).prop_map(
            |(name, limits, suspended, mzxid)| {
                TenantChange::Update { name, limits, suspended, if_mzxid: mzxid.map(Zxid) }
            }
        ),
        any_tenant().prop_map(|name| TenantChange::Delete { name }),
        (prop::option::of(any_tenant()), prop::option::of(".{1,8}"), any::<Option<u64>>())
            .prop_map(|(tenant, subject, issued_s)| TenantChange::Revoke { tenant, subject, issued_s }),
    ]
}

/// A caller as the leader receives it: only the scope that concerns the tenant is forwarded.
fn any_caller() -> impl Strategy<Value = Caller> {
    let identity = ("[a-z]{1,4}", ".{0,8}").prop_map(|(scheme, id)| Identity { scheme, id });
    let identities = prop::collection::vec(identity, 0..4);
    (identities, prop::option::of((any_tenant(), any::<bool>()))).prop_map(|(identities, tenant)| {
        let mut caller = Caller::new(identities);
        if let Some((tenant, is_admin)) = tenant {
            caller.tenant = Some(tenant);
            caller.scopes = caller.scopes.union(if is_admin { Scopes::TENANT_ADMIN } else { Scopes::NONE });
        }
        caller
    })
}

fn any_forwarded() -> impl Strategy<Value = Forwarded> {
    let update = prop_oneof![
        any_write().prop_map(Update::Write),
        prop::collection::vec(any_write(), 0..5).prop_map(Update::Multi),
        (any_path(), any::<u32>()).prop_map(|(path, max)| Update::DeleteTree { path, max }),
        (any::<u32>(), any::<[u8; 16]>())
            .prop_map(|(timeout_ms, secret)| Update::OpenSession { timeout_ms, secret: SessionSecret(secret) }),
        Just(Update::BindSession),
        Just(Update::CloseSession),
        crate::restore::tests::any_restore().prop_map(Update::Restore),
        any_tenant_change().prop_map(Update::Tenant),
    ];
    let reconfigure = (any_change(), prop::option::of(any::<u64>()))
        .prop_map(|(change, version)| Proposal::Reconfigure(Reconfigure { change, if_version: version.map(Zxid) }));
    prop_oneof![
        6 => update.prop_map(|update| Forwarded::Propose(Proposal::Update(update))),
        1 => reconfigure.prop_map(Forwarded::Propose),
        1 => Just(Forwarded::Leader(LeaderOp::Members)),
        1 => prop::option::of(any_server())
            .prop_map(|target| Forwarded::Leader(LeaderOp::TransferLeadership { target })),
    ]
}

fn any_request() -> impl Strategy<Value = Request<Forwarded>> {
    let session = (any::<u64>(), any::<[u8; 16]>()).prop_map(|(id, secret)| (SessionId(id), SessionSecret(secret)));
    let id = (any::<u128>(), any::<u64>(), any::<u64>())
        .prop_map(|(client, sequence, acknowledged_through)| RequestId { client, sequence, acknowledged_through });
    (any_forwarded(), any_caller(), prop::option::of(session), prop::option::of(id), -1..2_i64).prop_map(
        |(op, caller, session, request_id, since_ms)| Request {
            session,
            request_id,
            in_doubt_since_ms: request_id.and(core::num::NonZeroI64::new(since_ms)),
            // `Request::new` accepts no `Forwarded`, so `op` replaces another operation.
            ..Request::new(LeaderOp::Members, Arc::new(caller)).with(op)
        },
    )
}

proptest! {
    #[test]
    fn requests_roundtrip(request in any_request(), cut in any::<prop::sample::Index>()) {
        let mut bytes = Vec::new();
        put_request(&mut bytes, &request);
        let mut reader = Reader::new(Bytes::from(bytes.clone()));
        prop_assert_eq!(read_request(&mut reader), Ok(request));
        prop_assert_eq!(reader.finish(), Ok(()));
        bytes.truncate(cut.index(bytes.len()));
        let mut reader = Reader::new(Bytes::from(bytes));
        prop_assert!(read_request(&mut reader).is_err());
    }

    #[test]
    fn random_bytes_never_panic(bytes in prop::collection::vec(prop_oneof![0..4u8, any::<u8>()], 0..200)) {
        let _ = read_request(&mut Reader::new(Bytes::from(bytes)));
    }
}

#[test]
fn sequential_create_keeps_its_trailing_slash() {
    let path = Path::new_sequential_prefix("/queue/").unwrap();
    let op =
        WriteOp::Create { path, data: None, acl: Vec::new(), mode: CreateMode::PersistentSequential, parents: false };
    let op = Forwarded::Propose(Proposal::Update(Update::Write(op)));
    let request = Request::new(LeaderOp::Members, Arc::new(Caller::anonymous())).with(op);
    let mut bytes = Vec::new();
    put_request(&mut bytes, &request);
    assert_eq!(read_request(&mut Reader::new(Bytes::from(bytes))), Ok(request));
}

#[test]
fn invalid_server_ids_and_addresses_are_rejected() {
    // The zeros mean: no identities (4 bytes), no session, no request id. The operation follows.
    let context = [0; 6];
    let transfer = |target: u8| [&context[..], &[TRANSFER_LEADERSHIP, target]].concat();
    let decode = |bytes: Vec<u8>| read_request(&mut Reader::new(Bytes::from(bytes))).map(|request| request.op);
    assert_eq!(decode(transfer(0)), Ok(Forwarded::Leader(LeaderOp::TransferLeadership { target: None })));
    let target = Some(ServerId(255));
    assert_eq!(decode(transfer(255)), Ok(Forwarded::Leader(LeaderOp::TransferLeadership { target })));

    let change = |change: &[u8]| [&context[..], &[RECONFIGURE], change, &[0]].concat();
    // Incremental changes that add no server.
    let removes_server_0 = [2, 0, 0, 0, 0, 1, 0, 0, 0, 0];
    assert_eq!(decode(change(&removes_server_0)), Err(DecodeError::Invalid("server id")));
    let removes_server_7_twice = [2, 0, 0, 0, 0, 2, 0, 0, 0, 7, 7];
    let duplicate = Err(DecodeError::Invalid("member list: duplicate server id"));
    assert_eq!(decode(change(&removes_server_7_twice)), duplicate);
    // Replaces all members by server 7, whose address has 4,097 bytes.
    let too_long = [&[1, 1, 0, 0, 0, 7, 1, 1, 1, 0x10, 0, 0][..], &[0; 4_097]].concat();
    assert_eq!(decode(change(&too_long)), Err(DecodeError::Invalid("length of an address")));
}
