//! A caller with a valid token loses no lock and no watch, and never gets more than the token says: each identity
//! provider in each situation, with unary calls, a lock, a watch, and a client of ZooKeeper.

use std::fmt::Debug;
use std::fs;
use std::future::Future;
use std::sync::Mutex;

use futures_util::future::join_all;
use http::{Method, StatusCode};
use quorate_jute::{Create, OpCode, Request};
use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{RestClient, Server, ServerOptions, wait};
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::get;
use super::providers::{Kind, Mode, NEWER, OLDER, Provider};
use super::streams::RawWatch;
use super::zookeeper::{authenticate, call};
use crate::security::auth_files::server_arguments;

/// Session timeout of the locks, longer than a restart of the server.
const SESSION_MS: u32 = 300_000;

const SCOPES: &str = "znode:read znode:write";

/// What is wrong in a cell of the table.
type Outcome = Result<(), String>;

/// Turns a wrong result into the text of a cell.
fn expect<T: PartialEq + Debug>(what: &str, found: T, right: T) -> Outcome {
    if found == right { Ok(()) } else { Err(format!("{what}: {found:?} instead of {right:?}")) }
}

/// A server that accepts the tokens of all providers.
struct Setup {
    server: Server,
    providers: Vec<Provider>,
    _dir: TempDir,
}

impl Setup {
    async fn start(has_firewall: bool) -> Setup {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("kubernetes"), "token-of-the-pod").unwrap();
        let providers = join_all(Kind::ALL.map(|kind| Provider::start(kind, has_firewall))).await;
        let sections = providers.iter().map(|provider| provider.settings("kubernetes"));
        let auth_file = dir.path().join("auth.toml");
        fs::write(&auth_file, sections.collect::<String>()).unwrap();
        let mut arguments = server_arguments(&auth_file);
        arguments.extend(["--zookeeper-connections-per-address", "0"].map(str::to_owned));
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        Setup { server, providers, _dir: dir }
    }

    /// Waits until the server has stored the keys of all providers.
    async fn wait_for_kept_keys(&self) {
        let is_kept = |kind: &Kind| self.server.data_dir().join(format!("issuer-keys.{}.json", kind.name())).exists();
        wait::until("the stored keys", async || Kind::ALL.iter().all(is_kept)).await;
    }

    /// Runs a situation for all providers at once, and reports every cell of the table that is wrong.
    async fn check<'a, F: Future<Output = Outcome>>(&'a self, situation: impl Fn(&'a Server, &'a Provider) -> F) {
        let outcomes = join_all(self.providers.iter().map(|provider| situation(&self.server, provider))).await;
        let wrong =
            self.providers.iter().zip(outcomes).filter_map(|(provider, outcome)| {
                outcome.err().map(|reason| format!("{:?}: {reason}\n", provider.kind))
            });
        let wrong: String = wrong.collect();
        assert!(wrong.is_empty(), "{wrong}");
    }
}

/// A session with an ephemeral znode, on a Channel.
struct Lock {
    session: v1::SessionCredential,
    path: String,
    requests: mpsc::Sender<v1::ChannelRequest>,
    responses: Streaming<v1::ChannelResponse>,
}

fn with_token<T>(message: T, token: &str) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
    request
}

impl Lock {
    async fn acquire(server: &Server, path: &str, token: &str) -> Result<Lock, String> {
        let mut sessions = SessionServiceClient::new(server.grpc().await);
        let opened = sessions.open(with_token(v1::OpenRequest { timeout_ms: SESSION_MS }, token)).await;
        let v1::OpenResponse { session_id, secret, .. } = opened.map_err(|error| error.to_string())?.into_inner();
        let session = v1::SessionCredential { session_id, secret };
        let mut lock = Lock::attach(server, path, token, session).await?;
        let mode = v1::CreateMode::Ephemeral.into();
        lock.run(Operation::Create(v1::CreateRequest { path: path.into(), mode, ..Default::default() }), None).await?;
        Ok(lock)
    }

    /// Opens a Channel for the session.
    async fn attach(server: &Server, path: &str, token: &str, session: v1::SessionCredential) -> Result<Lock, String> {
        let (requests, receiver) = mpsc::channel(2);
        let attach = v1::ChannelRequest { attach: Some(session.clone()), ..Default::default() };
        requests.send(attach).await.map_err(|error| error.to_string())?;
        let call = with_token(ReceiverStream::new(receiver), token);
        let responses = SessionServiceClient::new(server.grpc().await).channel(call).await;
        let responses = responses.map_err(|error| error.to_string())?.into_inner();
        Ok(Lock { session, path: path.to_owned(), requests, responses })
    }

    /// Runs an operation on the Channel, and sends a newer token with it.
    async fn run(&mut self, operation: Operation, token: Option<&str>) -> Outcome {
        let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(operation) }];
        let request = v1::ChannelRequest { attach: None, operations, token: token.map(str::to_owned) };
        self.requests.send(request).await.map_err(|_| "the Channel has ended".to_owned())?;
        loop {
            let response = wait::on("a reply", self.responses.message()).await;
            let items = response.map_err(|error| error.to_string())?.ok_or("the Channel has ended")?.items;
            for item in items {
                match item.item {
                    Some(Item::Reply(v1::ChannelReply {
                        result: Some(v1::channel_reply::Result::Error(error)),
                        ..
                    })) => {
                        return Err(error.message);
                    }
                    Some(Item::Reply(_)) => return Ok(()),
                    _ => {}
                }
            }
        }
    }

    /// Checks that the session still holds the lock.
    async fn check(&mut self, token: Option<&str>) -> Outcome {
        let request = v1::GetRequest { path: self.path.clone(), options: None };
        self.run(Operation::Get(request), token).await.map_err(|error| format!("lock: {error}"))
    }
}

/// What an application does while its identity provider changes.
struct Application {
    rest: RestClient,
    lock: Lock,
    watch: RawWatch,
    /// Path of the znode that is watched, and its version.
    watched: (String, i32),
    zookeeper: ZooKeeperLock,
}

/// An ephemeral znode of a ZooKeeper client.
struct ZooKeeperLock {
    connection: Connection,
    session: (u64, Vec<u8>),
    path: String,
}

impl ZooKeeperLock {
    /// Connects with the session of an earlier connection, or with a new one. The client sends all its tokens, the
    /// newest first.
    async fn connect(
        server: &Server,
        path: &str,
        (session_id, password): (u64, Vec<u8>),
        tokens: &[&str],
    ) -> Result<ZooKeeperLock, String> {
        let address = server.address("zookeeper").parse().unwrap();
        let request = quorate_jute::ConnectRequest {
            session_id,
            password: Some(&password),
            ..Connection::new_session(SESSION_MS.try_into().unwrap())
        };
        let (mut connection, response) = Connection::connect(address, &request).await.unwrap();
        let response = response.ok_or("ZooKeeper: no session")?;
        for token in tokens {
            expect("addauth", authenticate(&mut connection, token).await, Some(0))?;
        }
        let session = (response.session_id, response.password.to_vec());
        Ok(ZooKeeperLock { connection, session, path: path.to_owned() })
    }

    async fn acquire(server: &Server, path: &str, token: &str) -> Result<ZooKeeperLock, String> {
        let mut lock = ZooKeeperLock::connect(server, path, (0, vec![0; 16]), &[token]).await?;
        let opcode = OpCode::Create;
        let acl = Some(vec![OPEN_ACL]);
        let flags = create_flags::EPHEMERAL;
        let create = Create { opcode, path: path.into(), data: None, acl, flags, ttl_ms: 0 };
        expect("create", call(&mut lock.connection, 1, &Request::Create(create)).await, Some(0))?;
        Ok(lock)
    }

    async fn check(&mut self, token: Option<&str>) -> Outcome {
        if let Some(token) = token {
            expect("addauth of a newer token", authenticate(&mut self.connection, token).await, Some(0))?;
        }
        let request = Request::GetData { path: self.path.as_str().into(), watch: false };
        expect("ZooKeeper's lock", call(&mut self.connection, 1, &request).await, Some(0))
    }
}

impl Application {
    async fn start(server: &Server, provider: &Provider, token: &str) -> Result<Application, String> {
        let rest = server.rest();
        let name = provider.kind.name();
        wait_until_accepted(&rest, token).await?;
        let path = |kind: &str| format!("/{name}-{kind}");
        let created = send(&rest, Method::PUT, &path("watched"), token).await;
        expect("PUT", created, StatusCode::CREATED)?;
        Ok(Application {
            rest,
            lock: Lock::acquire(server, &path("lock"), token).await?,
            watch: RawWatch::start(server, &path("watched"), token).await,
            watched: (path("watched"), 0),
            zookeeper: ZooKeeperLock::acquire(server, &path("zookeeper"), token).await?,
        })
    }

    /// Checks that nothing is lost, and passes a newer token on, if there is one. `valid` is the token for unary calls.
    async fn check(&mut self, valid: &str, newer: Option<&str>) -> Outcome {
        self.lock.check(newer).await?;
        if let Some(newer) = newer {
            self.watch.renew(newer).await;
        }
        self.zookeeper.check(newer).await?;
        let (path, version) = &mut self.watched;
        expect("PUT", send(&self.rest, Method::PUT, path, valid).await, StatusCode::OK)?;
        *version += 1;
        let event = self.watch.versions_until(*version).await.map_err(|error| format!("watch: {error}"))?;
        expect("watch", event, vec![*version])
    }

    /// Connects again after a restart, with all tokens of the application.
    async fn reconnect(self, server: &Server, [newer, older]: [&str; 2]) -> Result<Application, String> {
        let lock = &self.lock;
        let zookeeper = &self.zookeeper;
        let tokens = [newer, older];
        Ok(Application {
            rest: server.rest(),
            lock: Lock::attach(server, &lock.path, older, lock.session.clone()).await?,
            watch: RawWatch::start(server, &self.watched.0, older).await,
            zookeeper: ZooKeeperLock::connect(server, &zookeeper.path, zookeeper.session.clone(), &tokens).await?,
            watched: self.watched,
        })
    }
}

async fn send(rest: &RestClient, method: Method, path: &str, token: &str) -> StatusCode {
    let authorization = format!("Bearer {token}");
    let target = format!("/v1/znodes{path}");
    rest.send(method, &target, &[("authorization", &authorization)], "").await.unwrap().status
}

/// Repeats a call until the token is accepted. Until then, the server may only ask for a retry.
async fn wait_until_accepted(rest: &RestClient, token: &str) -> Outcome {
    let response = wait::until("a decision on a token", async || {
        let response = get(rest, "/v1/whoami", Some(token)).await;
        if response.status == StatusCode::SERVICE_UNAVAILABLE { Err(response) } else { Ok(response) }
    })
    .await;
    expect(&format!("a valid token gets {response:?}"), response.status, StatusCode::OK)
}

/// Checks that a token for `znode:read` cannot write, if the provider has such tokens.
async fn check_rights(server: &Server, provider: &Provider) -> Outcome {
    if !provider.kind.has_scopes() {
        return Ok(());
    }
    let rest = server.rest();
    let token = provider.token(&OLDER, "znode:read");
    wait_until_accepted(&rest, &token).await?;
    let path = format!("/{}-watched", provider.kind.name());
    expect("GET with znode:read", send(&rest, Method::GET, &path, &token).await, StatusCode::OK)?;
    expect("PUT with znode:read", send(&rest, Method::PUT, &path, &token).await, StatusCode::FORBIDDEN)
}

/// A stranger's token makes the server fetch the keys. Just after that, the provider publishes a new key, and the
/// application gets a token with it.
#[tokio::test]
async fn new_key_is_published() {
    let setup = Setup::start(false).await;
    let situation = async |server, provider: &Provider| {
        let older = provider.token(&OLDER, SCOPES);
        let newer = provider.token(&NEWER, SCOPES);
        let mut application = Application::start(server, provider, &older).await?;
        check_rights(server, provider).await?;
        let stranger = get(&application.rest, "/v1/whoami", Some(&provider.strange_token("stranger"))).await;
        expect("a stranger's token", stranger.status, StatusCode::UNAUTHORIZED)?;
        provider.publish(&[&OLDER, &NEWER]);
        application.check(&older, Some(&newer)).await?;
        wait_until_accepted(&application.rest, &newer).await?;
        application.check(&newer, None).await
    };
    setup.check(situation).await;
}

#[tokio::test]
async fn key_is_removed() {
    let setup = Setup::start(false).await;
    let situation = async |server, provider: &Provider| {
        let older = provider.token(&OLDER, SCOPES);
        let newer = provider.token(&NEWER, SCOPES);
        let mut application = Application::start(server, provider, &older).await?;
        let path = format!("/{}-lock", provider.kind.name());
        let mut withdrawn = RawWatch::start(server, &path, &older).await;
        let mut zookeeper = ZooKeeperLock::connect(server, &path, (0, vec![0; 16]), &[&older]).await?;
        provider.publish(&[&OLDER, &NEWER]);
        application.check(&older, Some(&newer)).await?;
        wait_until_accepted(&application.rest, &newer).await?;
        provider.publish(&[&NEWER]);
        // Unknown keys make the server fetch the keys.
        let mut strangers = 0;
        wait::until("the removal of the key", async || {
            strangers += 1;
            get(&application.rest, "/v1/whoami", Some(&provider.strange_token(&format!("stranger {strangers}")))).await;
            get(&application.rest, "/v1/whoami", Some(&older)).await.status != StatusCode::OK
        })
        .await;
        let refused = get(&application.rest, "/v1/whoami", Some(&older)).await;
        expect("the token of a removed key", refused.status, StatusCode::UNAUTHORIZED)?;
        application.check(&newer, None).await?;
        expect("its watch ends", withdrawn.versions_until(1).await.is_err(), true)?;
        let request = Request::Exists { path: "/".into(), watch: false };
        wait::until("a refusal", async || call(&mut zookeeper.connection, 1, &request).await != Some(0)).await;
        Ok(())
    };
    setup.check(situation).await;
}

#[tokio::test]
async fn provider_is_down() {
    let setup = Setup::start(false).await;
    let situation = async |server, provider: &Provider| {
        let older = provider.token(&OLDER, SCOPES);
        let newer = provider.token(&NEWER, SCOPES);
        let mut application = Application::start(server, provider, &older).await?;
        provider.publish(&[&OLDER, &NEWER]);
        provider.set_mode(Mode::Down);
        application.check(&older, Some(&newer)).await?;
        let early = get(&application.rest, "/v1/whoami", Some(&newer)).await;
        expect("an unknown key", early.status, StatusCode::SERVICE_UNAVAILABLE)?;
        application.check(&older, None).await?;
        provider.set_mode(Mode::Up);
        wait_until_accepted(&application.rest, &newer).await?;
        application.check(&newer, None).await
    };
    setup.check(situation).await;
}

#[tokio::test]
async fn provider_is_slow() {
    let setup = Setup::start(false).await;
    let situation = async |server, provider: &Provider| {
        let older = provider.token(&OLDER, SCOPES);
        let newer = provider.token(&NEWER, SCOPES);
        let mut application = Application::start(server, provider, &older).await?;
        provider.publish(&[&OLDER, &NEWER]);
        provider.set_mode(Mode::Slow);
        application.check(&older, Some(&newer)).await?;
        provider.set_mode(Mode::Up);
        wait_until_accepted(&application.rest, &newer).await?;
        application.check(&newer, None).await
    };
    setup.check(situation).await;
}

/// The firewall answers 403 without a `User-Agent`.
#[tokio::test]
async fn provider_is_behind_a_firewall() {
    let setup = Setup::start(true).await;
    let situation = async |server, provider: &Provider| {
        let older = provider.token(&OLDER, SCOPES);
        let newer = provider.token(&NEWER, SCOPES);
        let mut application = Application::start(server, provider, &older).await?;
        provider.publish(&[&OLDER, &NEWER]);
        application.check(&older, Some(&newer)).await?;
        wait_until_accepted(&application.rest, &newer).await?;
        application.check(&newer, None).await
    };
    setup.check(situation).await;
}

/// The server restarts while the providers are down, and applications already have a token with a new key.
#[tokio::test]
async fn server_is_restarted() {
    let mut setup = Setup::start(false).await;
    let tokens = |provider: &Provider| (provider.token(&OLDER, SCOPES), provider.token(&NEWER, SCOPES));
    let applications = join_all(setup.providers.iter().map(async |provider| {
        let application = Application::start(&setup.server, provider, &tokens(provider).0).await.unwrap();
        provider.set_mode(Mode::Down);
        provider.publish(&[&OLDER, &NEWER]);
        application
    }));
    let applications: Vec<Mutex<Option<Application>>> =
        applications.await.into_iter().map(|application| Mutex::new(Some(application))).collect();
    setup.wait_for_kept_keys().await;
    setup.server.kill();
    setup.server.restart();
    let situation = async |server, provider: &Provider| {
        let (older, newer) = tokens(provider);
        let application = applications[provider.kind as usize].lock().unwrap().take().unwrap();
        let mut application = application.reconnect(server, [&newer, &older]).await?;
        application.check(&older, None).await?;
        provider.set_mode(Mode::Up);
        wait_until_accepted(&application.rest, &newer).await?;
        application.check(&newer, Some(&newer)).await
    };
    setup.check(situation).await;
}
