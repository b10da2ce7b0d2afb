//! Tests of the translation of paths between the tree and the view of a tenant, and of `TenantService`.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use quorate_net::connections::connection::Connection;
use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Outcome;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::tenant_service_client::TenantServiceClient;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_replica::{Delivery, WatchItem};
use quorate_types::limits::PATH_BYTES_MAX;
use quorate_types::{
    Acl, Caller, ChangeKind, Code, Error, Event, LocalOp, NodeKind, Op, ReadOp, Reply, Scopes, Stat, Tenant,
    TenantChange, TenantLimits, TenantName, TenantOverhead, TenantQuery, TenantState, TenantUsage, TreeNode, Update,
    WatchId, WatchOp, Zxid,
};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic_types::StatusExt;

use super::check_status;
use super::mock_driver::{Client, MockDriver, requests};
use crate::Config;
use crate::network_call::IncomingBody;
use crate::route::Router;

fn shop() -> TenantName {
    TenantName::new("shop").unwrap()
}

/// A client in the tenant `shop`. It calls the router directly, so it needs no token.
#[derive(Clone)]
struct ShopClient(Router);

impl ShopClient {
    fn connected() -> (MockDriver, ShopClient) {
        let (driver, api) = MockDriver::new(Config::default());
        let router = api.router(Connection::new(None, &CancellationToken::new()), Vec::new());
        let caller = Arc::new(Caller { tenant: Some(shop()), ..Caller::anonymous() });
        (driver, ShopClient(Router { caller, ..Router::clone(&router) }))
    }
}

impl tower::Service<http::Request<Body>> for ShopClient {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<http::Response<Body>, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let router = self.0.clone();
        Box::pin(async move { Ok(crate::network_call::call(&router, request.map(IncomingBody::Boxed)).await) })
    }
}

fn get(path: &str) -> v1::GetRequest {
    v1::GetRequest { path: path.into(), options: None }
}

fn watch_root() -> v1::WatchCreate {
    v1::WatchCreate { watch_id: 7, path: "/".into(), ..Default::default() }
}

fn watch_delivery(item: WatchItem) -> Delivery {
    Delivery::Watch { watches: [WatchId(7)].into_iter().collect(), item }
}

fn created(path: &str) -> WatchItem {
    let event = Event {
        kind: ChangeKind::Created,
        zxid: Zxid(6),
        index: 0,
        path: path.into(),
        stat: Stat::default(),
        data: None,
        previous_data: None,
    };
    WatchItem::Events([event].into())
}

fn canceled(path: &str) -> WatchItem {
    let error = Some(Error::at(Code::NoAuth, path, ""));
    WatchItem::Canceled { error, resume: Zxid(6), compacted: None }
}

/// Returns the path in an event or in the error of a canceled watch.
fn path_of(item: &v1::WatchItem) -> &str {
    use v1::watch_item::Item;
    match item.item.as_ref().unwrap() {
        Item::Events(events) => &events.events[0].path,
        Item::Canceled(end) => end.error.as_ref().unwrap().path.as_deref().unwrap(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn channels_with_a_probe_leave_the_streams_of_the_tenant_to_others() {
    let (_driver, client) = ShopClient::connected();
    let open = async || {
        let (requests, stream) = requests();
        let responses = SessionServiceClient::new(client.clone()).channel(stream).await;
        (requests, responses.expect("other streams are not refused").into_inner())
    };
    let probe = || v1::ChannelRequest { operations: vec![v1::ChannelOperation::default()], ..Default::default() };
    let mut channels = Vec::new();
    for _ in 0..TenantLimits::default().streams.unwrap() {
        let (requests, mut responses) = open().await;
        requests.send(probe());
        responses.message().await.unwrap().unwrap();
        channels.push((requests, responses));
    }
    let (requests, mut responses) = open().await;
    requests.send(probe());
    check_status(&responses.message().await.unwrap_err(), tonic::Code::ResourceExhausted, "QUOTA_EXCEEDED");
}

#[tokio::test]
async fn paths_of_creates_are_translated_in_both_directions() {
    let (mut driver, client) = ShopClient::connected();
    let mut znodes = ZnodeServiceClient::new(client);
    for (path, tree_path) in [("/q/", "/tenants/shop/q/"), ("/", "/tenants/shop/"), ("/q-", "/tenants/shop/q-")] {
        let mode = v1::CreateMode::PersistentSequential.into();
        let create = v1::CreateRequest { path: path.into(), mode, ..Default::default() };
        let replica = async {
            let (tag, request) = driver.call().await;
            let Op::Update(Update::Write(write)) = &request.op else { panic!("{:?}", request.op) };
            assert_eq!(write.path().as_str(), tree_path);
            let created = Reply::Created { path: format!("{tree_path}0000000001"), stat: Stat::default() };
            driver.reply(tag, Zxid(6), Ok(created));
        };
        let (response, ()) = tokio::join!(znodes.create(create), replica);
        assert_eq!(response.unwrap().into_inner().path, format!("{path}0000000001"));
    }
}

#[tokio::test]
async fn reads_and_their_errors_have_the_paths_of_the_tenant() {
    let (mut driver, client) = ShopClient::connected();
    let mut znodes = ZnodeServiceClient::new(client);
    let replica = async {
        let (tag, request) = driver.call().await;
        let prefix = "/tenants/shop/a".to_owned();
        assert_eq!(request.op, LocalOp::Read { op: ReadOp::Ephemerals { prefix }, watch: false }.into());
        driver.reply(tag, Zxid(6), Ok(Reply::Ephemerals(vec!["/tenants/shop/a/1".into()])));
    };
    let request = v1::GetEphemeralsRequest { prefix: "/a".into(), options: None };
    let (response, ()) = tokio::join!(znodes.get_ephemerals(request), replica);
    assert_eq!(response.unwrap().into_inner().paths, ["/a/1"]);

    let replica = async {
        let (tag, _) = driver.call().await;
        driver.reply(tag, Zxid(6), Err(Error::at(Code::NoNode, "/tenants/shop/a", "")));
    };
    let (response, ()) = tokio::join!(znodes.get(get("/a")), replica);
    let status = response.unwrap_err();
    assert_eq!(status.message(), "NO_NODE /a");
    assert_eq!(status.get_error_details().error_info().unwrap().metadata["path"], "/a");
}

#[tokio::test]
async fn tenant_has_a_lower_maximum_length_of_paths() {
    let (_driver, client) = ShopClient::connected();
    let path = format!("/{}", "x".repeat(PATH_BYTES_MAX - 1));
    let status = ZnodeServiceClient::new(client).get(get(&path)).await.unwrap_err();
    check_status(&status, tonic::Code::InvalidArgument, "INVALID_PATH");
    assert!(status.message().contains("maximum of 4083 bytes"), "{status:?}");
}

#[tokio::test]
async fn replies_and_events_on_a_channel_have_the_paths_of_the_tenant() {
    let (mut driver, client) = ShopClient::connected();
    let (requests, stream) = requests();
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(sessions.channel(stream), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let operation = |operation| v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(operation) };
    let operations = vec![operation(Operation::Get(get("/a"))), operation(Operation::Watch(watch_root()))];
    requests.send(v1::ChannelRequest { attach: None, operations, token: None });
    let replica = async {
        let batch = driver.batch().await;
        let Op::Local(LocalOp::Watch(WatchOp::Create(watch))) = &batch[1].1.op else { panic!("{batch:?}") };
        assert_eq!(watch.path.as_str(), "/tenants/shop");
        let response = Err(Error::at(Code::NoNode, "/tenants/shop/a", ""));
        outbox.deliver([
            Delivery::Reply { tag: batch[0].0, zxid: Zxid(5), response },
            watch_delivery(created("/tenants/shop/b")),
            // The tenant sees this znode as `/tenants/shop`: the prefix is removed only once.
            watch_delivery(canceled("/tenants/shop/tenants/shop")),
        ]);
    };
    let (message, ()) = tokio::join!(responses.message(), replica);
    let items = message.unwrap().unwrap().items.into_iter().map(|item| item.item.unwrap());
    let paths = items.map(|item| match item {
        Item::Reply(v1::ChannelReply { result: Some(Outcome::Error(error)), .. }) => error.path.unwrap(),
        Item::Watch(item) => path_of(&item).to_owned(),
        other => panic!("{other:?}"),
    });
    assert_eq!(paths.collect::<Vec<_>>(), ["/a", "/b", "/tenants/shop"]);
}

#[tokio::test]
async fn events_of_a_subscription_have_the_paths_of_the_tenant() {
    let (mut driver, client) = ShopClient::connected();
    let mut watches = WatchServiceClient::new(client);
    let request = v1::SubscribeRequest { watches: vec![watch_root()] };
    let (responses, (outbox, _)) = tokio::join!(watches.subscribe(request), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    outbox.deliver(["/tenants/shop/a", "/tenants/shop"].map(|path| watch_delivery(created(path))));
    let items = responses.message().await.unwrap().unwrap().items;
    assert_eq!(items.iter().map(path_of).collect::<Vec<_>>(), ["/a", "/"]);
}

#[tokio::test]
async fn streamed_znodes_have_the_paths_of_the_tenant() {
    let (mut driver, client) = ShopClient::connected();
    let mut znodes = ZnodeServiceClient::new(client);
    let request = v1::StreamTreeRequest { path: "/".into(), ..Default::default() };
    let (responses, (outbox, _)) = tokio::join!(znodes.stream_tree(request), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let node = |path: &str| TreeNode {
        path: path.into(),
        stat: Stat::default(),
        data: None,
        acl: Acl::OPEN,
        kind: NodeKind::Persistent,
    };
    let replica = async {
        let (tag, request) = driver.batch().await.remove(0);
        let Op::Local(LocalOp::StreamTree(tree)) = &request.op else { panic!("{:?}", request.op) };
        assert_eq!(tree.path.as_str(), "/tenants/shop");
        let nodes = vec![node("/tenants/shop"), node("/tenants/shop/a")];
        outbox.deliver([Delivery::Tree { tag, zxid: Zxid(5), nodes }]);
    };
    let (message, ()) = tokio::join!(responses.message(), replica);
    let paths: Vec<String> = message.unwrap().unwrap().nodes.into_iter().map(|node| node.path).collect();
    assert_eq!(paths, ["/", "/a"]);
}

#[tokio::test]
async fn who_am_i_returns_the_tenant() {
    let (_driver, client) = ShopClient::connected();
    let response = ClusterServiceClient::new(client).who_am_i(v1::WhoAmIRequest {}).await.unwrap();
    assert_eq!(response.into_inner().tenant, "shop");
}

async fn connected_operator() -> (MockDriver, TenantServiceClient<Client>) {
    let (driver, client) = MockDriver::connected_with_auth_file(&["cluster:admin"]).await;
    (driver, TenantServiceClient::new(client))
}

fn tenant() -> Tenant {
    Tenant {
        name: shop(),
        state: TenantState::Suspended,
        limits: TenantLimits { znodes: Some(5), bytes: None, ..TenantLimits::default() },
        usage: TenantUsage { znodes: 1, bytes: 2, sessions: 3 },
        overhead: TenantOverhead { bytes: 4, limit: Some(6) },
        mzxid: Zxid(8),
    }
}

#[tokio::test]
async fn changed_tenant_is_read_at_the_zxid_of_the_change() {
    let (mut driver, mut tenants) = connected_operator().await;
    let limits = Some(v1::TenantLimits { znodes: Some(5), ..Default::default() });
    let request = v1::CreateTenantRequest { name: "shop".into(), limits, adopt: true };
    let replica = async {
        let (tag, request) = driver.call().await;
        let [bytes, sessions, watches, streams, request_rate, write_rate] = [None; 6];
        let limits = TenantLimits { znodes: Some(5), bytes, sessions, watches, streams, request_rate, write_rate };
        let change = TenantChange::Create { name: shop(), limits: limits.into(), adopt: true };
        assert_eq!(request.op, Update::Tenant(change).into());
        driver.reply(tag, Zxid(8), Ok(Reply::Checked));
        let (tag, request) = driver.call().await;
        assert_eq!((request.op, request.min_zxid), (LocalOp::Tenants(TenantQuery::One(shop())).into(), Zxid(8)));
        assert!(request.caller.scopes.contains(Scopes::CLUSTER_READ));
        driver.reply(tag, Zxid(9), Ok(Reply::Tenants { tenants: vec![tenant()], more: false }));
    };
    let (response, ()) = tokio::join!(tenants.create_tenant(request), replica);
    let response = response.unwrap().into_inner();
    let tenant = response.tenant.unwrap();
    assert!(response.header.is_some());
    assert_eq!((tenant.name.as_str(), tenant.state(), tenant.mzxid), ("shop", v1::TenantState::Suspended, 8));
    let limits = tenant.limits.unwrap();
    assert_eq!((limits.znodes, limits.bytes, limits.sessions, limits.request_rate), (Some(5), None, Some(1_000), None));
    assert_eq!(tenant.usage.unwrap(), v1::TenantUsage { znodes: 1, bytes: 2, sessions: 3 });
    assert_eq!(tenant.overhead.unwrap(), v1::TenantOverhead { bytes: 4, limit: Some(6) });
}

#[tokio::test]
async fn change_may_be_applied_although_the_tenant_cannot_be_read() {
    let (mut driver, mut tenants) = connected_operator().await;
    let request = v1::UpdateTenantRequest { name: "shop".into(), suspended: Some(true), ..Default::default() };
    let replica = async {
        let (tag, request) = driver.call().await;
        let change = TenantChange::Update { name: shop(), limits: None, suspended: Some(true), if_mzxid: None };
        assert_eq!(request.op, Update::Tenant(change).into());
        driver.reply(tag, Zxid(8), Ok(Reply::Checked));
        let (tag, _) = driver.call().await;
        driver.reply(tag, Zxid(8), Err(Error::new(Code::Unavailable, "no quorum")));
    };
    let (response, ()) = tokio::join!(tenants.update_tenant(request), replica);
    let details = response.unwrap_err().get_error_details();
    assert_eq!(details.error_info().unwrap().metadata["maybe_applied"], "true");
    assert!(details.retry_info().is_none());
}

#[tokio::test]
async fn lists_and_deletes_tenants() {
    let (mut driver, mut tenants) = connected_operator().await;
    let replica = async {
        let (tag, request) = driver.call().await;
        let query = TenantQuery::All { after: "bank".into(), limit: 1 };
        assert_eq!(request.op, LocalOp::Tenants(query).into());
        driver.reply(tag, Zxid(8), Ok(Reply::Tenants { tenants: vec![tenant()], more: true }));
        let (tag, request) = driver.call().await;
        assert_eq!(request.op, Update::Tenant(TenantChange::Delete { name: shop() }).into());
        driver.reply(tag, Zxid(9), Ok(Reply::Checked));
    };
    let client = async {
        let listed = tenants.list_tenants(v1::ListTenantsRequest { after: "bank".into(), limit: 1 }).await;
        let listed = listed.unwrap().into_inner();
        assert_eq!((listed.tenants[0].name.as_str(), listed.more), ("shop", true));
        tenants.delete_tenant(v1::DeleteTenantRequest { name: "shop".into() }).await.unwrap();
    };
    tokio::join!(client, replica);
}

#[tokio::test]
async fn server_without_auth_file_has_no_tenants() {
    let (_driver, client) = MockDriver::connected().await;
    let refused = TenantServiceClient::new(client.clone()).get_tenant(v1::GetTenantRequest::default()).await;
    let mut request = tonic::Request::new(get("/a"));
    request.metadata_mut().insert("quorate-tenant", "shop".parse().unwrap());
    let chosen = ZnodeServiceClient::new(client).get(request).await;
    for status in [refused.unwrap_err(), chosen.unwrap_err()] {
        check_status(&status, tonic::Code::Unimplemented, "UNIMPLEMENTED");
        assert!(status.message().contains("start the servers with `auth`"), "{status:?}");
    }
}
