//! The methods of the gRPC API, and the operations of the Channel.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;
use quorate_proto::v1;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::reconfigure_request::Change;
use quorate_proto::v1::{ErrorReason, channel_item, watch_item};
use quorate_tests::harness::Server;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::access::{Access, Answer, CLUSTER_ADMIN, CLUSTER_READ, Caller, Callers, Outcome, ZNODE_READ, ZNODE_WRITE};
use super::raw_grpc::{Field, STANDARD, described_files, described_methods, encode_field, send};
use super::request_metrics;
use super::tenant_access::{SHOP, TenantCallers};

const CHANNEL: &str = "SessionService/Channel";

/// Number of the field `operations` in a `ChannelRequest`.
const OPERATIONS_FIELD: i32 = 2;

/// A method, or an operation of the Channel.
struct Row {
    /// Service and method, or the type of the operation.
    name: &'static str,
    access: Access,
    /// A request that the server can parse.
    request: Vec<u8>,
}

/// Returns all rows. The requests are for the znode at `path`.
fn rows(path: &str) -> Vec<Row> {
    // Requests for one znode begin with its path, so one encoding is valid for all of them.
    let znode = v1::GetRequest { path: path.into(), options: None }.encode_to_vec();
    let acl = v1::SetAclRequest { path: path.into(), acl: Some(v1::Acl::default()), ..Default::default() };
    let search = v1::SearchRequest { path: path.into(), text: "x".into(), ..Default::default() };
    let session = Some(v1::SessionCredential { session_id: 1, secret: vec![0; 16].into() });
    // The session does not exist, so these calls end after their first read. `apis::locks::access` has the others.
    let request_id = Some(v1::RequestId { sequence: 1, ..Default::default() });
    let options = Some(v1::RequestOptions { session: session.clone(), request_id, ..Default::default() });
    let acquire = v1::AcquireRequest { path: "/lock".into(), options, ..Default::default() };
    let hold = Some(v1::Hold { path: "/lock".into(), session: session.clone(), sequence: 1, owns_session: false });
    let hold = v1::RenewRequest { hold }.encode_to_vec();
    let session = v1::CloseRequest { session }.encode_to_vec();
    let watch = v1::WatchCreate { path: path.into(), ..Default::default() };
    let watches = v1::SubscribeRequest { watches: vec![watch.clone()] }.encode_to_vec();
    let members = v1::ReconfigureRequest { change: Some(Change::Members(v1::MemberList::default())), version: None };
    // Requests for one tenant begin with its name.
    let tenant = v1::GetTenantRequest { name: "temporary".into() }.encode_to_vec();
    let revocation = v1::RevokeTokensRequest { subject: "test/other".into(), ..Default::default() };
    let rows = [
        ("ZnodeService/Create", ZNODE_WRITE, znode.clone()),
        ("ZnodeService/Get", ZNODE_READ, znode.clone()),
        ("ZnodeService/Exists", ZNODE_READ, znode.clone()),
        ("ZnodeService/SetData", ZNODE_WRITE, znode.clone()),
        ("ZnodeService/Delete", ZNODE_WRITE, znode.clone()),
        ("ZnodeService/ListChildren", ZNODE_READ, znode.clone()),
        ("ZnodeService/StreamTree", ZNODE_READ, znode.clone()),
        ("ZnodeService/Search", ZNODE_READ, search.encode_to_vec()),
        ("ZnodeService/GetSize", ZNODE_READ, znode.clone()),
        ("ZnodeService/ListChanges", ZNODE_READ, znode.clone()),
        ("ZnodeService/StreamChanges", ZNODE_READ, znode.clone()),
        ("ZnodeService/GetAcl", ZNODE_READ, znode.clone()),
        ("ZnodeService/SetAcl", ZNODE_WRITE, acl.encode_to_vec()),
        ("ZnodeService/Multi", ZNODE_WRITE, vec![]),
        ("ZnodeService/MultiRead", ZNODE_READ, vec![]),
        ("ZnodeService/Sync", ZNODE_READ, vec![]),
        ("ZnodeService/GetEphemerals", ZNODE_READ, vec![]),
        ("ZnodeService/CheckAccess", ZNODE_READ, znode.clone()),
        // It explains the boundary of a tenant instead of failing at it.
        (
            "ZnodeService/ExplainAccess",
            Access::Token,
            v1::ExplainAccessRequest { path: "/".into(), ..Default::default() }.encode_to_vec(),
        ),
        ("ZnodeService/CountDescendants", ZNODE_READ, znode.clone()),
        ("LockService/Acquire", ZNODE_READ, acquire.encode_to_vec()),
        ("LockService/Renew", ZNODE_READ, hold.clone()),
        ("LockService/Release", ZNODE_READ, hold),
        ("LockService/Observe", ZNODE_READ, znode),
        ("SessionService/Touch", ZNODE_READ, session.clone()),
        ("SessionService/Open", ZNODE_READ, vec![]),
        ("SessionService/KeepAlive", ZNODE_READ, session.clone()),
        ("SessionService/Close", ZNODE_READ, session),
        ("SessionService/ListSessions", CLUSTER_READ, vec![]),
        ("SessionService/EndSession", CLUSTER_ADMIN, v1::EndSessionRequest { session_id: 1 }.encode_to_vec()),
        // Each operation needs its own scope.
        (CHANNEL, Access::Token, vec![]),
        // With one watch, the requests of both methods have the same encoding.
        ("WatchService/Watch", ZNODE_READ, watches.clone()),
        ("WatchService/Subscribe", ZNODE_READ, watches),
        ("ClusterService/Status", CLUSTER_READ, vec![]),
        ("ClusterService/Members", CLUSTER_READ, vec![]),
        ("ClusterService/Reconfigure", CLUSTER_ADMIN, members.encode_to_vec()),
        ("ClusterService/TransferLeadership", CLUSTER_ADMIN, vec![]),
        ("ClusterService/WhoAmI", Access::Token, vec![]),
        ("ClusterService/ListProviders", Access::Open, vec![]),
        ("ClusterService/Digest", CLUSTER_READ, vec![]),
        ("ClusterService/Snapshot", CLUSTER_ADMIN, vec![]),
        ("ClusterService/ReportBackup", CLUSTER_ADMIN, vec![]),
        ("ClusterService/Restore", CLUSTER_ADMIN, vec![]),
        ("MonitorService/ListServers", CLUSTER_READ, vec![]),
        ("MonitorService/GetLoad", CLUSTER_READ, vec![]),
        ("MonitorService/ListEvents", CLUSTER_READ, vec![]),
        ("TakeoverService/GetTakeover", CLUSTER_READ, vec![]),
        ("TakeoverService/TakeOver", CLUSTER_ADMIN, vec![]),
        ("TakeoverService/ReturnToZooKeeper", CLUSTER_ADMIN, vec![]),
        ("TakeoverService/EndTakeover", CLUSTER_ADMIN, vec![]),
        ("TenantService/CreateTenant", CLUSTER_ADMIN, tenant.clone()),
        ("TenantService/GetTenant", CLUSTER_READ, tenant.clone()),
        // The caller's own tenant.
        ("TenantService/GetTenant", ZNODE_READ, vec![]),
        ("TenantService/ListTenants", CLUSTER_READ, vec![]),
        ("TenantService/UpdateTenant", CLUSTER_ADMIN, tenant.clone()),
        ("TenantService/DeleteTenant", CLUSTER_ADMIN, tenant),
        ("TenantService/RevokeTokens", CLUSTER_ADMIN, revocation.encode_to_vec()),
        ("TenantService/RevokeLeakedToken", CLUSTER_ADMIN, vec![]),
        ("TenantService/ListRevocations", CLUSTER_ADMIN, vec![]),
        ("grpc.health.v1.Health/Check", Access::Open, vec![]),
        ("grpc.reflection.v1.ServerReflection/ServerReflectionInfo", Access::Open, vec![]),
        ("grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", Access::Open, vec![]),
        // Operations that have no method of their own.
        ("WatchCreate", ZNODE_READ, watch.encode_to_vec()),
        ("WatchCancel", ZNODE_READ, vec![]),
    ];
    rows.map(|(name, access, request)| Row { name, access, request }).into()
}

/// Returns the rows of all operations of the Channel, each with a request that has only this operation.
fn channel_requests(rows: &[Row]) -> Vec<(&Row, Vec<u8>)> {
    let files = described_files();
    let methods = described_methods(&files);
    let mut types = files.iter().flat_map(|file| &file.types);
    let operation = types.find(|described| described.name == "ChannelOperation").unwrap();
    let to_request = |field: &Field| {
        let method = methods.iter().find(|(_, input_type)| *input_type == field.type_name);
        let type_name = field.type_name.rsplit('.').next().unwrap();
        let name = method.map_or(type_name, |(name, _)| name.as_str());
        let row = rows.iter().find(|row| row.name == name);
        let row = row.unwrap_or_else(|| panic!("the operation {name} has no row"));
        (row, encode_field(OPERATIONS_FIELD, &encode_field(field.number, &row.request)))
    };
    operation.fields.iter().filter(|field| field.oneof_index.is_some()).map(to_request).collect()
}

/// Sends one request, and returns the first response; an empty one if the call ends without any.
async fn first_response(connection: &Channel, name: &str, caller: &Caller, request: &[u8]) -> Result<Bytes, Status> {
    let mut responses = send(connection, name, &caller.headers(), request).await?;
    Ok(responses.message().await?.unwrap_or_default())
}

/// Returns the error in the first response of a stream: that of an operation, or that of a watch.
fn error_in(name: &str, response: Bytes) -> Option<v1::Error> {
    let watch_error = |item: v1::WatchItem| match item.item {
        Some(watch_item::Item::Canceled(canceled)) => canceled.error,
        _ => None,
    };
    let channel_error = |item: v1::ChannelItem| match item.item {
        Some(channel_item::Item::Reply(v1::ChannelReply { result: Some(Reply::Error(error)), .. })) => Some(error),
        Some(channel_item::Item::Watch(item)) => watch_error(item),
        _ => None,
    };
    if name == CHANNEL {
        return v1::ChannelResponse::decode(response).unwrap().items.into_iter().find_map(channel_error);
    }
    // The responses of both methods have the same fields.
    let watches = name.starts_with("WatchService/").then(|| v1::WatchResponse::decode(response).unwrap());
    watches?.items.into_iter().find_map(watch_error)
}

async fn call(connection: &Channel, name: &str, caller: &Caller, request: &[u8]) -> Answer {
    match first_response(connection, name, caller, request).await {
        Ok(response) => match error_in(name, response) {
            Some(error) if error.reason() == ErrorReason::NoAuth => (Outcome::Denied, format!("{error:?}")),
            _ => (Outcome::Admitted, String::new()),
        },
        Err(status) => {
            let outcome = match status.code() {
                Code::Unauthenticated => Outcome::Unauthenticated,
                Code::PermissionDenied => Outcome::Denied,
                _ => Outcome::Admitted,
            };
            (outcome, format!("{status:?}"))
        }
    }
}

/// Requests each method, and each operation of the Channel.
pub(super) async fn check(callers: &Callers, server: &Server) {
    let rows = rows("/");
    let connection = server.grpc().await;
    for Row { name, access, request } in rows.iter().filter(|row| row.name.contains('/')) {
        callers.check(name, *access, async |caller| call(&connection, name, &caller, request).await).await;
    }
    // A new connection, since a server verifies at most 100 unknown tokens per connection and second.
    let connection = server.grpc().await;
    for (Row { name, access, .. }, request) in channel_requests(&rows) {
        let name = format!("{name} on a Channel");
        callers.check(&name, *access, async |caller| call(&connection, CHANNEL, &caller, &request).await).await;
    }
}

#[test]
fn each_method_has_a_row() {
    let rows = rows("/");
    let files = described_files();
    let is_own = |name: &&str| name.contains('/') && !name.starts_with(STANDARD);
    let names: BTreeSet<&str> = rows.iter().map(|row| row.name).filter(is_own).collect();
    let methods = described_methods(&files);
    assert_eq!(names, methods.iter().map(|(name, _)| name.as_str()).collect());
    let operations: Vec<&str> = channel_requests(&rows).into_iter().map(|(row, _)| row.name).collect();
    assert!(rows.iter().all(|row| row.name.contains('/') || operations.contains(&row.name)));
}

#[tokio::test]
async fn each_method_needs_its_scope() {
    let callers = Callers::new();
    let server = callers.issuer.start_server(&[]);
    check(&callers, &server).await;
    request_metrics(&server, &callers.issuer).await;
}

#[tokio::test]
async fn each_method_checks_the_tenant() {
    let tenants = TenantCallers::start(&[]).await;
    let connection = tenants.server.grpc().await;
    let [inside, outside] = ["/", SHOP].map(rows);
    for (row, outside) in inside.iter().zip(&outside).filter(|(row, _)| row.name.contains('/')) {
        let requests = [&row.request[..], &outside.request[..]];
        let send = async |caller: Caller, request: &[u8]| call(&connection, row.name, &caller, request).await;
        tenants.check(row.name, row.access, requests, send).await;
    }
    for ((row, inside), (_, outside)) in channel_requests(&inside).into_iter().zip(channel_requests(&outside)) {
        let name = format!("{} on a Channel", row.name);
        let requests = [&inside[..], &outside[..]];
        let send = async |caller: Caller, request: &[u8]| call(&connection, CHANNEL, &caller, request).await;
        tenants.check(&name, row.access, requests, send).await;
    }
    request_metrics(&tenants.server, &tenants.callers.issuer).await;
}
