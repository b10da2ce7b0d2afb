//! `Deployment`: servers and gateways in this process, with a few znodes, a session and tenants.
//!
//! All run on the thread of the target, so that an input causes about the same coverage each time. The servers are
//! standalone, so no input can make them connect to an address that it names.

use std::cell::RefCell;
use std::fs;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quorate_auth::{TokenRequest, generate_key, mint};
use quorate_client::{Builder, Client, Session};
use quorate_gateway::{Exposition, Origins, Routers};
use quorate_net::internal_errors;
use quorate_server::admin;
use quorate_server::config::{Settings, Size, ZooKeeperSettings};
use quorate_server::server::Server;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::choices::Choices;
use crate::vocabulary::{Vocabulary, ZNODES};

/// Time limit for what a correct server does at once.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// Inputs delete the znodes, close the session and revoke the tokens. After this many, a new deployment takes over.
const INPUTS_MAX: u32 = 400;

const ORIGIN: &str = "https://page.example";
const SCOPES: [&str; 6] = ["znode:read", "znode:write", "tenant:admin", "cluster:read", "cluster:admin", "super"];

thread_local! {
    static CURRENT: RefCell<Option<(Deployment, Runtime)>> = const { RefCell::new(None) };
}

pub(crate) struct Deployment {
    /// Has no auth file.
    pub(crate) open: Site,
    /// Has an auth file, which lets callers without a token read.
    pub(crate) secured: Site,
    inputs: u32,
}

/// A server with a separate gateway.
pub(crate) struct Site {
    pub(crate) server: Server,
    /// The HTTP API of the server, and that of the gateway.
    pub(crate) http: [SocketAddr; 2],
    pub(crate) operator: Client,
    pub(crate) vocabulary: Vocabulary,
    pub(crate) dir: TempDir,
    _session: Session,
    _gateways: DropGuard,
}

/// Who sends a request, and to which site.
pub(crate) struct Caller<'a> {
    pub(crate) site: &'a Site,
    pub(crate) token: Option<&'a str>,
}

/// Runs `send` with the deployment of this thread.
///
/// # Panics
/// If a server has failed afterwards, or has had an internal error.
pub(crate) fn with_deployment(send: impl AsyncFnOnce(&Deployment)) {
    if CURRENT.with_borrow(|current| current.as_ref().is_some_and(|(deployment, _)| deployment.inputs >= INPUTS_MAX)) {
        stop_deployment();
    }
    CURRENT.with_borrow_mut(|current| {
        let (deployment, runtime) = current.get_or_insert_with(|| {
            let runtime = new_runtime();
            (runtime.block_on(Deployment::start()), runtime)
        });
        deployment.inputs += 1;
        runtime.block_on(async {
            send(deployment).await;
            // Lets the servers see the end of the connection, which belongs to the coverage of this input.
            tokio::task::yield_now().await;
        });
        assert!(!deployment.open.server.has_failed() && !deployment.secured.server.has_failed(), "a server has failed");
        assert_eq!(internal_errors::count(), 0, "a server has had an internal error");
    });
}

/// Stops the deployment of this thread, if it has one. The next input gets a new one.
pub(crate) fn stop_deployment() {
    if let Some((deployment, runtime)) = CURRENT.take() {
        runtime.block_on(deployment.stop());
    }
}

/// A directory that only `close` deletes. The last server still runs when the fuzzer exits and drops its thread-local
/// state, and a server that loses its files ends the process with an error.
pub(crate) fn new_server_dir() -> TempDir {
    tempfile::Builder::new().disable_cleanup(true).tempdir().expect("a temporary directory can be created")
}

pub(crate) fn new_runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("the runtime starts")
}

impl Deployment {
    /// Number of the callers among which [`Deployment::choose_caller`] chooses.
    pub(crate) const CALLERS: u8 = 4;

    async fn start() -> Deployment {
        Deployment { open: Site::start(false).await, secured: Site::start(true).await, inputs: 0 }
    }

    async fn stop(self) {
        for site in [self.open, self.secured] {
            site.server.stop().await;
            site.dir.close().expect("the directory can be deleted");
        }
    }

    pub(crate) fn choose_caller(&self, choices: &mut Choices<'_>) -> Caller<'_> {
        let [operator, in_tenant] = &self.secured.vocabulary.tokens;
        match choices.below(Deployment::CALLERS.into()) {
            0 => Caller { site: &self.open, token: None },
            1 => Caller { site: &self.secured, token: Some(operator) },
            2 => Caller { site: &self.secured, token: Some(in_tenant) },
            _ => Caller { site: &self.secured, token: None },
        }
    }
}

impl Site {
    async fn start(has_auth_file: bool) -> Site {
        let dir = new_server_dir();
        let tokens = write_auth_file(&dir);
        let auth = has_auth_file.then(|| dir.path().join("auth.toml"));
        let server = start_server(Settings { auth, ..settings(&dir) }).await;
        let client = || Client::builder().addresses([server.grpc_address().to_string()]).request_timeout(TIMEOUT);

        let shutdown = CancellationToken::new();
        let in_process = client().in_process(Arc::new(server.local_transport()));
        let http = [
            start_gateway(&server, in_process, true, &shutdown).await,
            start_gateway(&server, client(), false, &shutdown).await,
        ];

        let operator = if has_auth_file {
            client().token(&tokens[0]).build()
        } else {
            let credentials = fs::read_to_string(dir.path().join("data/operator.password")).expect("it has a password");
            let (name, password) = credentials.trim().split_once(':').expect("a password has a name");
            client().build().with_password(name, password)
        };
        let mut clients = vec![operator.clone()];
        if has_auth_file {
            operator.create_tenant("shop").await.expect("a tenant can be created");
            clients.push(client().token(&tokens[1]).build());
        }
        for client in clients {
            for path in ZNODES {
                client.create(path, if path == "/lock" { "" } else { "data" }).await.expect("a znode can be created");
            }
        }
        let session = operator.open_session(Duration::from_secs(30)).await.expect("a session can be opened");
        let vocabulary = Vocabulary {
            cluster_id: server.handles().published.header().cluster.0,
            session_id: session.id(),
            secret: session.credential().secret.to_vec(),
            tokens,
        };
        Site { server, http, operator, vocabulary, dir, _session: session, _gateways: shutdown.drop_guard() }
    }
}

/// The settings of a server with its data in `dir`.
pub(crate) fn settings(dir: &TempDir) -> Settings {
    let any_port = || Some("127.0.0.1:0".to_owned());
    Settings {
        data_dir: Some(dir.path().join("data")),
        http: any_port(),
        grpc: any_port(),
        threads: Some(0),
        segment_bytes: Some(Size(1 << 20)),
        cors_origins: Some(vec![ORIGIN.to_owned()]),
        zookeeper: ZooKeeperSettings { zookeeper: any_port(), ..ZooKeeperSettings::default() },
        ..Settings::default()
    }
}

pub(crate) async fn start_server(settings: Settings) -> Server {
    let config = settings.resolve(std::iter::empty()).expect("the settings are valid");
    let server = Server::start(&config).await.expect("the server starts");
    server.wait_until_serving(TIMEOUT).await;
    server
}

/// Returns the tokens of an operator, and of a caller in the tenant `shop`.
fn write_auth_file(dir: &TempDir) -> [String; 2] {
    let key = generate_key(&dir.path().join("local")).expect("a key can be written").private;
    let text = format!(
        "anonymous = ['znode:read', 'cluster:read']\n\
         [issuer.local]\nkeys = 'local.pub'\ntenant_claim = '/tenant'\ntenant_required = false\nscopes = {SCOPES:?}\n"
    );
    fs::write(dir.path().join("auth.toml"), text).expect("the auth file can be written");
    [("olga", &SCOPES[..], None), ("tom", &SCOPES[..3], Some("shop"))].map(|(subject, scopes, tenant)| {
        let request = TokenRequest {
            subject: subject.to_owned(),
            scopes: scopes.iter().map(|scope| (*scope).to_owned()).collect(),
            roles: Vec::new(),
            tenant: tenant.map(str::to_owned),
            issuer: None,
            audience: None,
            lifetime: Duration::from_secs(3_600),
        };
        mint(&key, &request).expect("a token can be signed")
    })
}

async fn start_gateway(
    server: &Server,
    client: Builder,
    is_in_server: bool,
    shutdown: &CancellationToken,
) -> SocketAddr {
    let handles = Arc::clone(server.handles());
    let config = quorate_gateway::Config {
        is_in_server,
        passes_tokens: server.authenticator().is_enabled(),
        passes_passwords: true,
        origins: if server.authenticator().is_enabled() { Origins::Any } else { Origins::loopback() },
        cors_origins: vec![ORIGIN.to_owned()],
        flow: handles.flow.clone(),
        exposition: Some(Exposition::new(move |format| {
            admin::metrics(handles.inbox.clone(), handles.metrics.clone(), format)
        })),
        shutdown: shutdown.clone(),
        ..quorate_gateway::Config::default()
    };
    let client = if config.passes_tokens { client.forwards_tokens() } else { client };
    let api = server.zookeeper().clone();
    let for_operators = |metrics| admin::routes(api, metrics);
    let routers = Routers::new(quorate_gateway::router_for_each_thread(client, config.clone(), for_operators));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = listener.local_addr().expect("a listener has an address");
    tokio::spawn(async move { quorate_gateway::serve(listener, routers, &config).await });
    address
}
