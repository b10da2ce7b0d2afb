//! Tests of calls and streams on a server with an auth file.

mod tenants;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_auth::{Authenticator, Digests, Logins, TokenRequest, generate_key, mint};
use quorate_net::connections::connection::Connection;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::watch_request::Action;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_replica::{Delivery, WatchItem};
use quorate_types::{Identity, Reply, Stat, WatchId, Zxid};
use tempfile::TempDir;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status, Streaming};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use tonic_types::StatusExt;

use super::check_status;
use super::mock_driver::{self, Client, MockDriver, Requests, requests};
use crate::{Api, Config};

const HOUR: Duration = Duration::from_secs(3_600);

/// Names and values.
type Headers<'a> = &'a [(&'static str, &'a str)];

/// A server with an auth file, and the key of its issuer.
struct Fixture {
    driver: MockDriver,
    api: Api,
    authenticator: Authenticator,
    key: PathBuf,
    dir: TempDir,
}

impl Fixture {
    /// `anonymous` is the setting in the auth file.
    fn new(anonymous: &[&str]) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let key = generate_key(&dir.path().join("local")).unwrap().private;
        let authenticator = Authenticator::load(&write_auth_file(&dir, anonymous, "local.pub")).unwrap();
        let (driver, api) = MockDriver::new(Config::default());
        let api = api.with_authenticator(authenticator.clone());
        Fixture { driver, api, authenticator, key, dir }
    }

    /// Returns the value of `authorization` with a token of this subject.
    fn bearer(&self, subject: &str, scopes: &[&str], lifetime: Duration) -> String {
        format!("Bearer {}", self.token(subject, scopes, lifetime))
    }

    fn token(&self, subject: &str, scopes: &[&str], lifetime: Duration) -> String {
        let request = TokenRequest {
            subject: subject.to_owned(),
            scopes: scopes.iter().map(|scope| (*scope).to_owned()).collect(),
            roles: Vec::new(),
            tenant: None,
            issuer: None,
            audience: None,
            lifetime,
        };
        mint(&self.key, &request).unwrap()
    }

    /// Connects a client without a certificate.
    async fn connect(&self) -> Client {
        self.connect_as(Vec::new()).await
    }

    async fn connect_as(&self, identities: Vec<Identity>) -> Client {
        let connection = Connection::new(Some("192.0.2.7:5".parse().unwrap()), &CancellationToken::new());
        mock_driver::connect_as(&self.api, connection, identities).await
    }

    /// Opens a Channel, which ends when its requests are dropped.
    async fn open_channel(
        &mut self,
        client: &Client,
        headers: Headers<'_>,
    ) -> (Requests<v1::ChannelRequest>, Streaming<v1::ChannelResponse>) {
        let (requests, stream) = requests();
        let mut sessions = SessionServiceClient::new(client.clone());
        let call = sessions.channel(with_headers(stream, headers));
        let (responses, _) = tokio::join!(call, self.driver.opened());
        (requests, responses.unwrap().into_inner())
    }
}

/// Writes an auth file with these settings, and returns its path.
fn write_auth_file(dir: &TempDir, anonymous: &[&str], keys: &str) -> PathBuf {
    let file = dir.path().join("auth.toml");
    let grant = "[[grant]]\nto = 'x509:CN=gateway'\nscopes = ['znode:read', 'znode:write']";
    std::fs::write(&file, format!("anonymous = {anonymous:?}\n[issuer.local]\nkeys = {keys:?}\n{grant}\n")).unwrap();
    file
}

fn with_headers<M>(message: M, headers: Headers<'_>) -> tonic::Request<M> {
    let mut request = tonic::Request::new(message);
    for (name, value) in headers {
        request.metadata_mut().append(*name, value.parse().unwrap());
    }
    request
}

/// Returns the caller's identities, in the form of ACLs, its scopes, and whether its token has an expiry.
async fn who_am_i(client: Client, headers: Headers<'_>) -> Result<(Vec<String>, Vec<String>, bool), Status> {
    let response = ClusterServiceClient::new(client).who_am_i(with_headers(v1::WhoAmIRequest {}, headers)).await?;
    let v1::WhoAmIResponse { identities, scopes, token_expires_ms, .. } = response.into_inner();
    let names = identities.into_iter().map(|v1::Identity { scheme, id }| format!("{scheme}:{id}")).collect();
    Ok((names, scopes, token_expires_ms.is_some()))
}

fn certificate() -> Vec<Identity> {
    vec![Identity { scheme: "x509".to_owned(), id: "CN=gateway".to_owned() }]
}

fn get() -> v1::GetRequest {
    v1::GetRequest { path: "/a".into(), options: None }
}

fn operation(operation: Operation) -> v1::ChannelRequest {
    let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(operation) }];
    v1::ChannelRequest { attach: None, operations, token: None }
}

/// Returns a value in the metadata of the error.
fn metadata(status: &Status, key: &str) -> Option<String> {
    status.get_error_details().error_info().unwrap().metadata.get(key).cloned()
}

/// Returns the status with which the stream ends, after its responses.
async fn end_of<M>(responses: &mut Streaming<M>) -> Status {
    loop {
        match responses.message().await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("the stream has ended without an error"),
            Err(status) => return status,
        }
    }
}

#[tokio::test]
async fn token_replaces_the_identities_of_the_connection() {
    let server = Fixture::new(&[]);
    let client = server.connect_as(certificate()).await;
    let bearer = server.bearer("me", &["znode:read"], HOUR);
    let caller = who_am_i(client.clone(), &[("authorization", bearer.as_str())]).await.unwrap();
    assert_eq!(caller, (vec!["jwt:local/me".to_owned()], vec!["znode:read".to_owned()], true));

    let (identities, scopes, expires) = who_am_i(client, &[]).await.unwrap();
    assert_eq!(identities, ["ip:192.0.2.7", "x509:CN=gateway"]);
    assert_eq!((scopes, expires), (vec!["znode:read".to_owned(), "znode:write".to_owned()], false));
    let metrics = server.driver.metrics();
    for proof in ["token", "certificate"] {
        assert!(metrics.contains(&format!("quorate_callers_total{{proof=\"{proof}\"}} 1\n")), "{metrics}");
    }
}

#[tokio::test]
async fn refused_credentials_have_a_clear_error() {
    let server = Fixture::new(&[]);
    let client = server.connect().await;
    let bearer = server.bearer("me", &[], HOUR);
    for (headers, part) in [
        (&[][..], "`authorization: Bearer TOKEN`"),
        (&[("authorization", "Basic c2VjcmV0")][..], "`Bearer TOKEN`"),
        (&[("authorization", "Bearer")][..], "`Bearer TOKEN`"),
        (&[("authorization", "Bearer c2VjcmV0")][..], "invalid"),
        (&[("authorization", bearer.as_str()), ("authorization", bearer.as_str())][..], "send one"),
    ] {
        let status = who_am_i(client.clone(), headers).await.unwrap_err();
        check_status(&status, Code::Unauthenticated, "AUTH_FAILED");
        assert!(status.message().contains(part) && !status.message().contains("c2VjcmV0"), "{status:?}");
    }
    let lower_case = bearer.replace("Bearer", "bearer");
    assert!(who_am_i(client.clone(), &[("authorization", lower_case.as_str())]).await.is_ok());
    let metrics = server.driver.metrics();
    for (reason, count) in [("missing", 1), ("malformed", 3), ("invalid", 1)] {
        let line = format!("quorate_credentials_refused_total{{reason=\"{reason}\"}} {count}\n");
        assert!(metrics.contains(&line), "{line} is missing in\n{metrics}");
    }
    // Load balancers have no credentials.
    HealthClient::new(client).check(HealthCheckRequest::default()).await.unwrap();
}

#[tokio::test]
async fn forwarded_call_lacks_the_identities_of_the_gateway() {
    let server = Fixture::new(&["znode:read"]);
    let client = server.connect_as(certificate()).await;
    let forwarded = ("quorate-forwarded", "1");
    let caller = who_am_i(client.clone(), &[forwarded]).await.unwrap();
    assert_eq!(caller, (vec![], vec!["znode:read".to_owned()], false));
    let bearer = server.bearer("me", &[], HOUR);
    let (identities, ..) = who_am_i(client, &[forwarded, ("authorization", bearer.as_str())]).await.unwrap();
    assert_eq!(identities, ["jwt:local/me"]);
}

#[tokio::test]
async fn gateway_may_pass_on_more_unknown_tokens() {
    let server = Fixture::new(&[]);
    let client = server.connect().await;
    // Without `quorate-forwarded`, the server verifies at most 100 unknown tokens a second.
    for _ in 0..150 {
        let headers = [("quorate-forwarded", "1"), ("authorization", "Bearer nonsense")];
        let status = who_am_i(client.clone(), &headers).await.unwrap_err();
        check_status(&status, Code::Unauthenticated, "AUTH_FAILED");
    }
}

#[tokio::test]
async fn server_without_auth_file_ignores_tokens_and_refuses_forwarded_calls() {
    let (driver, client) = MockDriver::connected().await;
    let (identities, scopes, expires) = who_am_i(client.clone(), &[("authorization", "Bearer x")]).await.unwrap();
    assert_eq!((identities.len(), scopes.len(), expires), (0, 4, false));
    let status = who_am_i(client, &[("quorate-forwarded", "1")]).await.unwrap_err();
    check_status(&status, Code::FailedPrecondition, "BAD_ARGUMENTS");
    assert!(!driver.metrics().contains("quorate_caller"));
}

#[tokio::test]
async fn password_proves_a_digest_but_gives_no_rights() {
    // `a:b` in Base64.
    let password = ("authorization", "Basic YTpi");
    let (_driver, client) = MockDriver::connected().await;
    let (identities, scopes, _) = who_am_i(client, &[password]).await.unwrap();
    assert_eq!((identities, scopes.len()), (vec!["digest:a".to_owned()], 4));

    let server = Fixture::new(&["znode:read"]);
    let client = server.connect().await;
    let (identities, scopes, _) = who_am_i(client.clone(), &[password]).await.unwrap();
    assert_eq!((identities.join(" "), scopes.join(" ")), ("ip:192.0.2.7 digest:a".into(), "znode:read".into()));
    let (identities, ..) = who_am_i(client, &[password, ("quorate-forwarded", "1")]).await.unwrap();
    assert_eq!(identities, ["digest:a"]);

    let status = who_am_i(Fixture::new(&[]).connect().await, &[password]).await.unwrap_err();
    check_status(&status, Code::Unauthenticated, "AUTH_FAILED");
}

#[tokio::test]
async fn password_of_the_super_user_needs_no_scope() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("auth.toml");
    std::fs::write(&file, "anonymous = []").unwrap();
    let digests = Digests { super_digest: Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".into()), ..Digests::default() };
    let (_driver, api) = MockDriver::new(Config { digests, ..Config::default() });
    let api = api.with_authenticator(Authenticator::load(&file).unwrap());
    let client = mock_driver::connect(&api, Connection::new(None, &CancellationToken::new())).await;
    // `super:test` in Base64.
    let caller = who_am_i(client, &[("authorization", "Basic c3VwZXI6dGVzdA==")]).await.unwrap();
    assert_eq!(caller, (vec!["super:".to_owned(), "digest:super".to_owned()], vec![], false));
}

#[tokio::test]
async fn callers_without_a_required_scheme_can_only_read_the_ensemble() {
    let logins = Logins { required_schemes: vec!["sasl".to_owned()], ..Logins::default() };
    let (_driver, api) = MockDriver::new(Config { logins, ..Config::default() });
    let client = mock_driver::connect(&api, Connection::new(None, &CancellationToken::new())).await;
    let (_, scopes, _) = who_am_i(client, &[]).await.unwrap();
    assert_eq!(scopes, ["cluster:read"]);
}

#[tokio::test]
async fn calls_with_the_same_token_share_their_caller() {
    let mut server = Fixture::new(&[]);
    let mut znodes = ZnodeServiceClient::new(server.connect().await);
    let bearer = server.bearer("me", &[], HOUR);
    let mut callers = Vec::new();
    for _ in 0..2 {
        let call = znodes.get(with_headers(get(), &[("authorization", bearer.as_str())]));
        let replica = async {
            let (tag, request) = server.driver.call().await;
            server.driver.reply(tag, Zxid(6), Ok(Reply::Data { data: None, stat: Stat::default() }));
            request.caller
        };
        let (response, caller) = tokio::join!(call, replica);
        response.unwrap();
        callers.push(caller);
    }
    assert!(Arc::ptr_eq(&callers[0], &callers[1]));
    assert_eq!(callers[0].identities.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn channel_ends_when_its_token_expires() {
    let mut server = Fixture::new(&[]);
    let mut sessions = SessionServiceClient::new(server.connect().await);
    let (requests, stream) = requests();
    let bearer = server.bearer("me", &[], Duration::from_secs(600));
    let call = sessions.channel(with_headers(stream, &[("authorization", bearer.as_str())]));
    let (responses, (outbox, _)) = tokio::join!(call, server.driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let opened = Instant::now();
    assert!(server.driver.metrics().contains("quorate_caller_streams{proof=\"token\"} 1\n"));

    requests.send(operation(Operation::Get(get())));
    let tag = server.driver.batch().await[0].0;
    requests.send(operation(Operation::SetData(v1::SetDataRequest { path: "/a".into(), ..Default::default() })));
    server.driver.batch().await;
    // The server accepts the token for 30 s after its expiry, so the first reply arrives. The second never does.
    outbox.reply(tag, Zxid(5), Ok(Reply::Data { data: None, stat: Stat::default() }));
    tokio::time::advance(Duration::from_secs(600)).await;
    assert_eq!(responses.message().await.unwrap().unwrap().items.len(), 1);
    let status = responses.message().await.unwrap_err();
    check_status(&status, Code::Unauthenticated, "AUTH_FAILED");
    assert_eq!(metadata(&status, "name").as_deref(), Some("TOKEN_EXPIRED"));
    assert_eq!(metadata(&status, "maybe_applied").as_deref(), Some("true"));
    // The lifetime of the token, and 30 s for the difference of clocks.
    assert!((620..=631).contains(&opened.elapsed().as_secs()), "{:?}", opened.elapsed());
    assert_eq!(server.driver.closed().await, outbox.id());
    assert!(server.driver.metrics().contains("quorate_caller_streams{proof=\"token\"} 0\n"));
}

#[tokio::test(start_paused = true)]
async fn newer_token_extends_a_stream() {
    let mut server = Fixture::new(&[]);
    let mut sessions = SessionServiceClient::new(server.connect().await);
    let (requests, stream) = requests();
    let bearer = server.bearer("me", &[], Duration::from_secs(60));
    let call = sessions.channel(with_headers(stream, &[("authorization", bearer.as_str())]));
    let (responses, (outbox, _)) = tokio::join!(call, server.driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let token = Some(server.token("me", &[], Duration::from_secs(600)));
    requests.send(v1::ChannelRequest { token, ..operation(Operation::Get(get())) });
    let renewed = Instant::now();
    let tag = server.driver.batch().await[0].0;
    outbox.reply(tag, Zxid(5), Ok(Reply::Data { data: None, stat: Stat::default() }));
    // A token that expires earlier does not shorten the stream.
    let token = Some(server.token("me", &[], Duration::from_secs(60)));
    requests.send(v1::ChannelRequest { token, ..Default::default() });
    let status = end_of(&mut responses).await;
    assert_eq!(metadata(&status, "name").as_deref(), Some("TOKEN_EXPIRED"));
    assert_eq!(metadata(&status, "maybe_applied"), None);
    assert!((620..=631).contains(&renewed.elapsed().as_secs()), "{:?}", renewed.elapsed());
}

#[tokio::test]
async fn token_with_other_rights_ends_a_stream() {
    let mut server = Fixture::new(&[]);
    let client = server.connect().await;
    let bearer = server.bearer("me", &[], HOUR);
    for (subject, scopes, code, reason) in [
        ("other", &[][..], Code::Unauthenticated, "AUTH_FAILED"),
        ("me", &["znode:read"][..], Code::Unavailable, "UNAVAILABLE"),
    ] {
        let token = server.token(subject, scopes, HOUR);
        let headers = [("authorization", bearer.as_str())];

        let (sender, stream) = requests();
        sender.send(v1::ChannelRequest { token: Some(token.clone()), ..operation(Operation::Get(get())) });
        let mut sessions = SessionServiceClient::new(client.clone());
        let call = sessions.channel(with_headers(stream, &headers));
        let (responses, _) = tokio::join!(call, server.driver.opened());
        check_status(&end_of(&mut responses.unwrap().into_inner()).await, code, reason);
        // The operation that was sent with the token is not executed.
        server.driver.closed().await;

        let (sender, stream) = requests();
        sender.send(v1::KeepAliveRequest { session: None, token: Some(token.clone()) });
        let call = sessions.keep_alive(with_headers(stream, &headers));
        let (responses, _) = tokio::join!(call, server.driver.opened());
        check_status(&end_of(&mut responses.unwrap().into_inner()).await, code, reason);
        server.driver.closed().await;

        let (sender, stream) = requests();
        sender.send(v1::WatchRequest { action: Some(Action::Token(token)) });
        let mut watches = WatchServiceClient::new(client.clone());
        let call = watches.watch(with_headers(stream, &headers));
        let (responses, _) = tokio::join!(call, server.driver.opened());
        check_status(&end_of(&mut responses.unwrap().into_inner()).await, code, reason);
        server.driver.closed().await;
    }
}

#[tokio::test(start_paused = true)]
async fn open_streams_follow_a_changed_auth_file() {
    let mut server = Fixture::new(&["znode:read"]);
    tokio::spawn(server.authenticator.clone().keep_fresh(std::future::pending()));
    let client = server.connect().await;
    let bearer = server.bearer("me", &[], HOUR);
    let (requests, mut responses) = server.open_channel(&client, &[("authorization", bearer.as_str())]).await;

    for (anonymous, code, reason) in [
        (&["znode:read", "cluster:read"][..], Code::Unavailable, "UNAVAILABLE"),
        (&[][..], Code::Unauthenticated, "AUTH_FAILED"),
    ] {
        let (_requests, mut without_token) = server.open_channel(&client, &[]).await;
        write_auth_file(&server.dir, anonymous, "local.pub");
        check_status(&end_of(&mut without_token).await, code, reason);
        server.driver.closed().await;
        // The rights of the token are the same.
        requests.send(operation(Operation::Get(get())));
        server.driver.batch().await;
    }
    let metrics = server.driver.metrics();
    assert!(metrics.contains("quorate_credentials_refused_total{reason=\"missing\"} 1\n"), "{metrics}");

    generate_key(&server.dir.path().join("successor")).unwrap();
    write_auth_file(&server.dir, &[], "successor.pub");
    check_status(&end_of(&mut responses).await, Code::Unauthenticated, "AUTH_FAILED");
}

#[tokio::test(start_paused = true)]
async fn subscription_ends_with_its_token_but_tree_stream_finishes() {
    let mut server = Fixture::new(&[]);
    let client = server.connect().await;
    let bearer = server.bearer("me", &[], Duration::from_secs(60));
    let headers = [("authorization", bearer.as_str())];
    let mut znodes = ZnodeServiceClient::new(client.clone());
    let request = v1::StreamTreeRequest { path: "/a".into(), ..Default::default() };
    let call = znodes.stream_tree(with_headers(request, &headers));
    let (tree, (tree_outbox, _)) = tokio::join!(call, server.driver.opened());
    let tag = server.driver.batch().await[0].0;

    let mut watches = WatchServiceClient::new(client);
    let watch = v1::WatchCreate { watch_id: 1, path: "/a".into(), ..Default::default() };
    let call = watches.subscribe(with_headers(v1::SubscribeRequest { watches: vec![watch] }, &headers));
    let (events, (outbox, _)) = tokio::join!(call, server.driver.opened());
    let item = WatchItem::Created(Zxid(5), None);
    outbox.deliver([Delivery::Watch { watches: [WatchId(1)].into_iter().collect(), item }]);
    let status = end_of(&mut events.unwrap().into_inner()).await;
    assert_eq!(metadata(&status, "name").as_deref(), Some("TOKEN_EXPIRED"));

    tree_outbox.reply(tag, Zxid(5), Ok(Reply::TreeStreamed { zxid: Zxid(5), unreadable: 0 }));
    assert!(tree.unwrap().into_inner().message().await.unwrap().is_none());
}
