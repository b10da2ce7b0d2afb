//! The steps that the changelog has for the upgrade from 0.1.7. Each test takes them with that release, and then upgrades
//! one server after another while its callers work. A caller for whom nobody has taken the step is refused afterwards.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use http::StatusCode;
use quorate_client::{Builder, Client, CreateMode, Reason, Tls};
use quorate_jute::{Create, OpCode, Request};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{
    CertificateAuthority, Gateway, Server, ServerOptions, WAIT_MAX, free_address, released_binary, wait,
};
use serde_json::json;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::issuer::Issuer;
use super::shell;
use super::zookeeper::call;

/// Three servers of the release, with TLS between them.
struct Rollout {
    release: PathBuf,
    /// Its directory is that of the commands.
    authority: CertificateAuthority,
    members: String,
    servers: Vec<Server>,
    /// Empty, or `https://`.
    scheme: &'static str,
}

impl Rollout {
    /// `settings` returns further arguments of the servers.
    async fn start(scheme: &'static str, settings: impl Fn(&CertificateAuthority) -> Vec<String>) -> Rollout {
        let members = [1, 2, 3].map(|id| format!("{id}={}", free_address())).join(",");
        let authority = CertificateAuthority::new();
        let arguments = settings(&authority);
        let mut rollout = Rollout { release: released_binary(), authority, members, servers: vec![], scheme };
        for id in 1..=3 {
            let server = rollout.start_server(id, Some(rollout.release.clone()), &rollout.members, &arguments);
            rollout.servers.push(server);
        }
        rollout.wait_until_ready();
        rollout
    }

    fn start_server(&self, id: u8, program: Option<PathBuf>, members: &str, more: &[String]) -> Server {
        let own = self.authority.issue("127.0.0.1");
        let files = [("cert", own.cert), ("key", own.key), ("ca", self.authority.ca())];
        let mut arguments = Vec::from(files.map(|(name, file)| format!("--peer-tls-{name}={}", file.display())));
        arguments.extend([format!("--server-id={id}"), format!("--member={members}")]);
        arguments.extend(["--grpc".to_owned(), free_address().to_string()]);
        arguments.extend_from_slice(more);
        Server::start_with(ServerOptions { program, arguments, ..ServerOptions::default() })
    }

    fn addresses(&self) -> Vec<String> {
        self.servers.iter().map(|server| format!("{}{}", self.scheme, server.address("grpc"))).collect()
    }

    fn wait_until_ready(&self) {
        for server in &self.servers {
            let url = format!("{}{}/readyz", self.scheme, server.address("http"));
            let probe = format!("curl -sf --cacert {} {url}", self.authority.ca().display());
            wait::until_blocking(&url, || shell(self.authority.dir(), &probe).output().unwrap().status.success());
        }
    }

    /// Runs commands that must succeed, against one server. `old` is the command line of the release.
    #[track_caller]
    fn run(&self, index: usize, commands: &str) -> String {
        let script = format!("exec 2>&1\nold() {{ {} \"$@\"; }}\n{commands}", self.release.display());
        let mut shell = shell(self.authority.dir(), &script);
        shell.env("QUORATE_SERVER", &self.addresses()[index]);
        if !self.scheme.is_empty() {
            shell.env("QUORATE_CA", self.authority.ca());
        }
        let output = shell.output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{commands}: {text}");
        text
    }

    /// Runs `check` with the index of each server: before the upgrade, and after that of each server.
    async fn upgrade(&mut self, check: impl AsyncFn(&Rollout, usize)) {
        for upgraded in 0..=3 {
            if let Some(server) = self.servers[..upgraded].last_mut() {
                server.stop();
                server.use_program(None);
                server.restart();
                self.wait_until_ready();
            }
            for index in 0..3 {
                check(self, index).await;
            }
        }
    }
}

/// Clients that each hold an ephemeral znode and keep writing to it. They have threads of their own, because the test
/// blocks while a server restarts.
#[derive(Default)]
struct Load {
    stop: CancellationToken,
    threads: Vec<JoinHandle<()>>,
}

impl Load {
    async fn add(&mut self, client: Builder) {
        let stop = self.stop.clone();
        let (started, has_started) = oneshot::channel();
        let write = async move {
            let session = client.build().open_session(WAIT_MAX).await.unwrap();
            let path = session.create("/load-", "").mode(CreateMode::EphemeralSequential).await.unwrap().path;
            started.send(()).unwrap();
            let mut is_last = false;
            while !is_last {
                is_last = stop.is_cancelled();
                session.set(&path, "written").await.unwrap();
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        self.threads.push(thread::spawn(move || runtime.block_on(write)));
        has_started.await.unwrap();
    }

    /// Panics if a request has failed.
    fn stop(self) {
        self.stop.cancel();
        for thread in self.threads {
            thread.join().unwrap();
        }
    }
}

const ISSUERS: &str = "
[issuer.test]
keys = 'test.pub'
[issuer.corp]
keys = 'test.pub'
";

/// Continues the section of `corp`.
const STEPS: &str = r"
scope_required = false
tenant_required = false
[[grant]]
to = 'jwt:test/web'
scopes = ['znode:read', 'znode:write']
[[grant]]
to = 'jwt:test/platform'
scopes = ['znode:read', 'znode:write', 'cluster:admin']
[[grant]]
to = 'x509:CN=job,O=Example\, Inc.'
scopes = ['znode:read', 'znode:write']
[[grant]]
to = 'x509:CN=gateway,O=Example\, Inc.'
scopes = ['znode:read', 'znode:write']
";

fn flags<const N: usize>(files: [(&str, &Path); N]) -> [String; N] {
    files.map(|(name, file)| format!("--{name}={}", file.display()))
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn callers_with_tokens_and_certificates_keep_their_rights() {
    let issuer = Issuer::new(&[]);
    fs::write(issuer.auth_file(), ISSUERS).unwrap();
    let mut rollout = Rollout::start("https://", |authority| {
        let own = authority.issue("127.0.0.1");
        let files = [("tls-cert", &*own.cert), ("tls-key", &own.key), ("tls-client-ca", &authority.ca())];
        [&flags(files)[..], &flags([("auth", &issuer.auth_file())]), &["--tls-client-auth=optional".to_owned()]]
            .concat()
    })
    .await;
    let ca = rollout.authority.ca();
    let addresses = rollout.addresses();
    let builder = || Client::builder().addresses(&addresses).request_timeout(WAIT_MAX).tls(Tls::new().ca_file(&ca));
    let token = |issuer_name, subject| issuer.token_with(&json!({"iss": issuer_name, "sub": subject, "scope": null}));
    let certified = |name| {
        let files = rollout.authority.issue(name);
        let tls = Tls::new().ca_file(&ca).identity_pem(fs::read(files.cert).unwrap(), fs::read(files.key).unwrap());
        builder().tls(tls)
    };
    let [granted, of_open_issuer, forgotten] = [("test", "web"), ("corp", "any"), ("test", "forgotten")]
        .map(|(issuer_name, subject)| builder().token(token(issuer_name, subject)));
    let [job, forgotten_job] = ["job", "forgotten"].map(certified);
    let mut load = Load::default();
    for client in [granted, of_open_issuer, job] {
        load.add(client).await;
    }
    let forgotten = [forgotten, forgotten_job].map(Builder::build);
    for client in &forgotten {
        client.set("/", "").await.unwrap();
    }

    fs::write(issuer.auth_file(), format!("{ISSUERS}tenant_claim = '/tenant'{STEPS}")).unwrap();
    let as_platform = format!("export QUORATE_TOKEN={}", token("test", "platform"));
    for index in 0..3 {
        let whoami = format!("{as_platform}\nold whoami");
        wait::until_blocking("the new auth file", || rollout.run(index, &whoami).contains("cluster:admin"));
    }
    let own = rollout.authority.issue("gateway");
    let tls = flags([("ca", &ca), ("cert", &own.cert), ("key", &own.key)]);
    let arguments = [&tls.each_ref().map(String::as_str)[..], &["--lend-identity"]].concat();
    let gateway = Gateway::start(&Vec::from_iter(addresses.iter().map(String::as_str)), &arguments);

    let check = async |rollout: &Rollout, index| {
        rollout.run(index, &format!("{as_platform}\nold setAcl / world:anyone:cdrwa"));
        assert!(gateway.rest().put("/v1/znodes/by-gateway", "x").await.unwrap().status.is_success());
    };
    rollout.upgrade(check).await;
    load.stop();
    for client in forgotten {
        assert_eq!(client.get("/").await.unwrap_err().reason(), Reason::NoAuth);
    }
}

/// Gives all servers the same operator's password, which is also in the file `operator`.
fn share_password(rollout: &Rollout) {
    let files = rollout.servers.iter().map(|server| server.data_dir().join("operator.password"));
    for file in files.chain([rollout.authority.dir().join("operator")]) {
        fs::write(file, "operator:shared-by-all\n").unwrap();
    }
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn operators_and_programs_without_an_auth_file_go_on() {
    let mut rollout = Rollout::start("", |_| Vec::new()).await;
    let mut load = Load::default();
    load.add(Client::builder().addresses(rollout.addresses()).request_timeout(WAIT_MAX)).await;
    let as_owner = "export QUORATE_PASSWORD_FILE=owner";
    let private = "old create /private '' auth::cdrwa; old protect /protected auth::cdrwa,world:anyone:c";
    rollout
        .run(0, &format!("echo owner:own > owner; {as_owner}; {private}; unset QUORATE_PASSWORD_FILE; old sessions"));
    share_password(&rollout);

    let check = async |rollout: &Rollout, index| {
        rollout.run(index, "export QUORATE_PASSWORD_FILE=operator; old backup - > backup; old sessions");
        let created = rollout.run(index, &format!("{as_owner}; old create -s /private/for-all- x world:anyone:cdrwa"));
        rollout.run(index, &format!("old get {}", created.lines().last().unwrap()));

        let address = rollout.servers[index].address("zookeeper").parse().unwrap();
        let (mut zookeeper, _) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
        let acl = Some(vec![quorate_jute::Acl { perms: 15, ..OPEN_ACL }]);
        let path = "/protected/for-all".into();
        let create =
            Create { opcode: OpCode::Create, path, data: None, acl, flags: create_flags::PERSISTENT, ttl_ms: 0 };
        assert_eq!(call(&mut zookeeper, 1, &Request::Create(create)).await, Some(0));
        rollout.run(index, &format!("old get /protected/for-all; {as_owner}; old delete /protected/for-all"));

        let unprotect = "quorate protect /ended; quorate setAcl /ended world:anyone:cdrwa --unprotect";
        rollout.run(index, &format!("{as_owner}; {unprotect}; quorate export /ended --file export; chmod 644 export"));
    };
    rollout.upgrade(check).await;

    let fourth = format!("4={}", free_address());
    let reconfig = "export QUORATE_PASSWORD_FILE=operator; old reconfig --add";
    rollout.run(0, &format!("{reconfig} {fourth}:observer"));
    let new = rollout.start_server(4, None, &format!("{},{fourth}:observer", rollout.members), &[]);
    super::wait_for_status(&new.rest(), "/v1/znodes/ended", None, StatusCode::OK).await;
    rollout.run(0, &format!("for attempt in $(seq 100); do {reconfig} 4=participant && exit; sleep 1; done; exit 1"));
    load.stop();
    assert!(rollout.run(0, "! old backup - > backup").contains("operator.password"));
}

/// Without a load, because a restore ends all sessions.
#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn scripts_that_restore_go_on() {
    let staging = Rollout::start("", |_| Vec::new()).await;
    staging.run(0, "old create /app staging; old backup staging");
    let of_staging = staging.authority.dir().join("staging");
    let mut rollout = Rollout::start("", |_| Vec::new()).await;
    share_password(&rollout);
    let as_operator = "export QUORATE_PASSWORD_FILE=operator";
    let protect = "quorate protect /app world:anyone:ra";
    let check = async |rollout: &Rollout, index| {
        let restore = format!("quorate restore {} --yes --force-cluster", of_staging.display());
        let widen = format!("quorate backup - > open; {protect}; quorate restore open --yes --allow-wider-access");
        rollout.run(index, &format!("{as_operator}; {restore}; {widen}"));
    };
    rollout.upgrade(check).await;
    let refused = rollout.run(0, &format!("{as_operator}; ! old restore {} --yes", of_staging.display()));
    assert!(refused.contains("--force-cluster"), "{refused}");
    let refused = rollout.run(0, &format!("{as_operator}; {protect}; ! old restore open --yes"));
    assert!(refused.contains("--allow-wider-access"), "{refused}");
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn check_names_the_keys_to_remove_from_a_zoo_cfg() {
    let keys = ["ssl.truststore.location", "ssl.quorum.client.keyStore.location"];
    let mut rollout = Rollout::start("", |authority| {
        let file = authority.dir().join("zoo.cfg");
        fs::write(&file, format!("dataDir=data\nclientPort=2181\n{}=a\n{}=b\n", keys[0], keys[1])).unwrap();
        flags([("config", &file)]).to_vec()
    })
    .await;
    let mut load = Load::default();
    load.add(Client::builder().addresses(rollout.addresses()).request_timeout(WAIT_MAX)).await;
    for key in keys {
        let refusal = rollout.run(0, "! quorate serve --check --config zoo.cfg");
        assert!(refusal.contains(key), "{refusal}");
        rollout.run(0, &format!("sed -i '/^{key}=/d' zoo.cfg"));
    }
    rollout.upgrade(async |rollout, index| drop(rollout.run(index, "old sessions"))).await;
    load.stop();
}
