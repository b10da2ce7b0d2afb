//! The current server reads the files of all releases. `tests/released` has them, and the script that recorded them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use flate2::read::GzDecoder;
use http::{Method, StatusCode};
use quorate_jute::ConnectRequest;
use quorate_storage::{Options, RealDisk, Storage};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Faults, RestClient, Server, ServerOptions, free_address, quorate_command,
};
use quorate_types::{Frame, FrameKind, LogHints};
use serde::Deserialize;
use serde_json::{Value, json};

use super::startup::Configuration;
use crate::ensemble::restore::take_backup;
use crate::ensemble::{client_of, purge_log, read};

/// The commits of the releases. The second has added tenants, the third takeovers, the fourth protected subtrees, the
/// lock calls and labels of backups, the fifth the mark on the directory of a lock, the sixth founding ids and
/// copies, the seventh authors and overruled recoveries, and the eighth the archive and checkpoints of revocations.
const RELEASES: [&str; 8] =
    [FIRST_RELEASE, "15481274", "eccdc6f0", "1bb3f034", "8d3bf350", "eadb1449", "fd90544b", "bc24766b"];

const FIRST_RELEASE: &str = "9f11184";

/// The recorded content of a data directory.
#[derive(Deserialize)]
struct Recorded {
    /// Every readable znode, as in `/v1/tree`.
    tree: Value,
    /// Counts and the digest, as in `/v1/cluster`.
    state: Value,
    /// Sessions, idempotency keys and counters that clients depend on, for each of several subtrees.
    #[serde(rename = "held")]
    client_state: Vec<ClientState>,
    /// Of `/app`. Missing for the first release.
    entity_tag: Option<String>,
    #[serde(flatten)]
    access: Option<Access>,
    /// A session that ZooKeeper has opened before a takeover.
    zookeeper_session: Option<ZooKeeperSession>,
    /// The answers to the requests for the locks `TOP/lock`, by the top of their protected subtree.
    #[serde(default)]
    locks: BTreeMap<String, Value>,
    /// A txn that only the archive has, after which `/app` had the value `first`.
    archived_zxid: Option<String>,
}

#[derive(Deserialize)]
struct ZooKeeperSession {
    id: u64,
    password: [u8; 16],
}

/// The tenants and the tokens of a server with an auth file.
#[derive(Deserialize)]
struct Access {
    /// The output of `tenant list`.
    tenants: Vec<Value>,
    tokens: BTreeMap<String, String>,
    /// When the files were written, in seconds since the Unix epoch. The tokens expire an hour later.
    time: u64,
}

#[derive(Deserialize)]
struct ClientState {
    /// The root of the subtree.
    top: String,
    session: Session,
    idempotency_key: String,
    /// The path created with that key.
    keyed: String,
    /// The path of the next sequential znode.
    next: String,
}

#[derive(Deserialize)]
struct Session {
    session_id: String,
    secret: String,
}

fn recorded_file(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../released").join(release).join(name)
}

fn read_recorded(release: &str, name: &str) -> Recorded {
    let file = File::open(recorded_file(release, "recorded.json")).unwrap();
    let mut all: Value = serde_json::from_reader(file).unwrap();
    serde_json::from_value(all[name].take()).unwrap()
}

/// Unpacks a recorded data directory. Returns the temporary directory that contains it as `data`.
fn unpack(release: &str, name: &str) -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    let archive = File::open(recorded_file(release, &format!("{name}.tar.gz"))).unwrap();
    tar::Archive::new(GzDecoder::new(archive)).unpack(home.path()).unwrap();
    home
}

fn serve(home: &tempfile::TempDir) -> Server {
    Server::start_with(ServerOptions { data_dir: Some(home.path().join("data")), ..ServerOptions::default() })
}

/// Starts a server whose clock shows `time`, in seconds since the Unix epoch.
fn serve_at(home: &tempfile::TempDir, time: u64, auth_file: &Path, more_arguments: &[&str]) -> Server {
    let faults = Faults::new(home.path().join(format!("faults-{time}")));
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    faults.set_wall_clock((time as i64 - now as i64) * 1_000);
    let environment = faults.environment().map(|(name, value)| (name.to_owned(), value.display().to_string()));
    let auth = format!("--auth={}", auth_file.display());
    Server::start_with(ServerOptions {
        data_dir: Some(home.path().join("data")),
        arguments: more_arguments.iter().map(|argument| (*argument).to_owned()).chain([auth]).collect(),
        environment: environment.into(),
        ..ServerOptions::default()
    })
}

/// The digest of the state in a data directory, after a replay of its log.
fn replay_digest(data_dir: &Path) -> String {
    let out = tempfile::tempdir().unwrap();
    let mut command = quorate_command();
    command.args(["snapshot", "replay", "--log"]).arg(data_dir).arg("--out").arg(out.path().join("backup"));
    let output = command.output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let digest = text.lines().find_map(|line| line.strip_prefix("digest"));
    digest.unwrap_or_else(|| panic!("{text}{}", String::from_utf8_lossy(&output.stderr))).trim().to_owned()
}

fn run_cli(server: &Server, arguments: &[&str]) -> Vec<u8> {
    let mut command = quorate_command();
    command.args(["--server", server.address("grpc")]).args(arguments).stdin(Stdio::null());
    let output = command.output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    output.stdout
}

async fn get(rest: &RestClient, target: &str) -> Value {
    let response = rest.get(target).await.unwrap();
    assert!(response.status.is_success(), "{target}: {response:?}");
    response.json()
}

/// The znodes of a `/v1/tree` document, by their paths.
fn znodes(tree: &Value) -> impl Iterator<Item = (&str, &Value)> {
    tree["znodes"].as_array().unwrap().iter().map(|znode| (znode["path"].as_str().unwrap(), znode))
}

/// Checks that `tree` has exactly the recorded znodes, with the same value in every recorded field.
fn assert_same(tree: &Value, recorded: &Value) {
    let paths = |tree| znodes(tree).map(|(path, _)| path.to_owned()).collect::<Vec<_>>();
    assert_eq!(paths(tree), paths(recorded));
    for ((path, znode), (_, recorded)) in znodes(tree).zip(znodes(recorded)) {
        for (field, value) in recorded.as_object().unwrap() {
            match value.as_object() {
                // Later releases may have more fields.
                Some(stat) => {
                    stat.iter().for_each(|(name, value)| assert_eq!(&znode[field][name], value, "{path} {name}"))
                }
                None => assert_eq!(&znode[field], value, "{path} {field}"),
            }
        }
    }
}

/// Checks that sessions, idempotency keys, counters and ACLs still work.
async fn assert_client_state(rest: &RestClient, client_state: &ClientState) {
    let ClientState { top, session: Session { session_id, secret }, idempotency_key, keyed, next } = client_state;
    let create = async |parent: &str, headers: &[(&str, &str)]| {
        let target = format!("/v1/znodes{parent}?mode=sequential&parents=true");
        rest.send(Method::POST, &target, headers, "once").await.unwrap().json()
    };
    let repeated = create(&format!("{top}/keyed/k-"), &[("Idempotency-Key", idempotency_key)]).await;
    assert_eq!(repeated["path"], **keyed, "a repeated write was applied twice");
    let without_key = create(&format!("{top}/keyed/k-"), &[]).await;
    assert_ne!(without_key["path"], **keyed);
    assert_eq!(create(&format!("{top}/numbered/n-"), &[]).await["path"], **next, "the counter is lost");

    let secret = [("Quorate-Session-Secret", secret.as_str())];
    let session = format!("/v1/sessions/{session_id}");
    let found = rest.send(Method::GET, &session, &secret, "").await.unwrap();
    assert!(found.status.is_success(), "the session is lost: {found:?}");
    assert!(rest.get(&format!("/v1/stats{top}/members/here")).await.unwrap().status.is_success());
    let closed = rest.send(Method::DELETE, &session, &secret, "").await.unwrap();
    assert!(closed.status.is_success(), "{closed:?}");
    assert_eq!(
        get(rest, &format!("/v1/children{top}/members")).await["children"],
        json!([]),
        "ephemerals remain after the end of their session"
    );

    let hidden = rest.get(&format!("/v1/znodes/bob{top}/hidden")).await.unwrap();
    assert_eq!(hidden.reason(), "NO_AUTH", "{hidden:?}");
    let readable = rest.put(&format!("/v1/znodes/bob{top}/readable"), "mine").await.unwrap();
    assert_eq!(readable.reason(), "NO_AUTH", "{readable:?}");
}

async fn check_data_dir(release: &str, name: &str) {
    let recorded = read_recorded(release, name);
    let home = unpack(release, name);
    assert_eq!(recorded.state["digest"], replay_digest(&home.path().join("data")), "{release}");
    let mut server = serve(&home);
    let rest = server.rest();
    assert_same_state(&rest, &recorded, release).await;
    // An entity tag of the released gateway is still valid.
    if let Some(tag) = &recorded.entity_tag {
        let response = rest.send(Method::GET, "/v1/znodes/app", &[("If-None-Match", tag)], "").await.unwrap();
        assert_eq!(response.status, StatusCode::NOT_MODIFIED, "{release} {tag}");
    }
    for client_state in &recorded.client_state {
        assert_client_state(&rest, client_state).await;
    }
    // After a restart, the current server reads what it has written to the released files.
    let before = get(&rest, "/v1/tree/?with=data,acl").await;
    server.kill();
    server.restart();
    assert_same(&get(&server.rest(), "/v1/tree/?with=data,acl").await, &before);
}

async fn assert_same_state(rest: &RestClient, recorded: &Recorded, release: &str) {
    assert_same(&get(rest, "/v1/tree/?with=data,acl").await, &recorded.tree);
    let state = get(rest, "/v1/cluster").await["state"].take();
    // The digest of the first release has changed, since the current server has added a timeline id to the state.
    let is_comparable = |field: &str| field != "digest" || release != FIRST_RELEASE;
    for (field, value) in recorded.state.as_object().unwrap().iter().filter(|(field, _)| is_comparable(field)) {
        assert_eq!(&state[field], value, "{field}");
    }
}

#[tokio::test]
async fn released_data_directories_are_read_completely() {
    for release in RELEASES {
        check_data_dir(release, "data").await;
    }
}

#[tokio::test]
async fn released_logs_with_a_restore_are_read_completely() {
    for release in RELEASES {
        check_data_dir(release, "restored").await;
    }
}

/// The last release without founding ids.
pub(crate) const WITHOUT_FOUNDING_IDS: &str = "8d3bf350";

/// Gives these servers their disks of a recorded ensemble, in which `/key` is `old`.
pub(crate) fn copy_disks(release: &str, ids: &[usize], configuration: &Configuration) {
    let home = unpack(release, "ensemble");
    for id in ids {
        let disk = home.path().join(format!("data/server-{id}/."));
        assert!(
            Command::new("cp")
                .arg("-R")
                .arg(disk)
                .arg(configuration.data_dir(&id.to_string()))
                .status()
                .unwrap()
                .success()
        );
    }
}

/// The other releases have ensembles with a takeover.
#[tokio::test]
async fn released_ensembles_go_on_after_a_full_stop() {
    for release in [FIRST_RELEASE, "15481274", WITHOUT_FOUNDING_IDS, "bc24766b"] {
        let configuration = Configuration::new();
        copy_disks(release, &[1, 2, 3], &configuration);
        let recorded = read_recorded(release, "ensemble");
        // The third server comes when the others have added to the state what the release lacks.
        let mut servers = Vec::from([1, 2].map(|id| configuration.start(id)));
        client_of(&servers[0]).set("/key", "new").await.unwrap();
        servers.push(configuration.start(3));
        for server in &servers {
            assert_eq!(read(&client_of(server), "/key").await.unwrap(), "new", "{release}");
            assert_same(&get(&server.rest(), "/v1/tree/app?with=data,acl").await, &recorded.tree);
            assert!(!server.log().contains("damaged"), "{release}: {}", server.log());
        }
        assert_client_state(&servers[2].rest(), &recorded.client_state[0]).await;
    }
}

#[tokio::test]
async fn released_disk_that_has_missed_a_restore_joins() {
    let configuration = Configuration::new();
    copy_disks(WITHOUT_FOUNDING_IDS, &[1, 2, 3], &configuration);
    // The recorded ACLs would restrict the caller.
    let majority = [1, 2].map(|id| configuration.start_member(id, &id.to_string(), &["--insecure"]));
    let writer = client_of(&majority[0]);
    writer.set("/key", "restored").await.unwrap();
    let backup = take_backup(&writer).await;
    writer.set("/key", "replaced").await.unwrap();
    writer.restore(futures_util::stream::iter(backup)).await.unwrap();
    purge_log(&writer).await;
    let late = configuration.start(3);
    assert_eq!(read(&client_of(&late), "/key").await.unwrap(), "restored");
}

#[tokio::test]
async fn released_ensembles_that_have_taken_over_zookeeper_go_on() {
    for phase in ["leading", "ended"] {
        for release in &RELEASES[2..] {
            check_takeover(release, phase).await;
        }
    }
}

async fn check_takeover(release: &str, phase: &str) {
    let home = unpack(release, phase);
    let mut recorded = read_recorded(release, phase);
    let dir = home.path().join("data");
    assert_eq!(recorded.state["digest"], replay_digest(&dir.join("server-1")), "{phase}");
    let mut arguments = vec!["--cluster-name".to_owned(), "released".to_owned()];
    if phase == "leading" {
        // ZooKeeper is stopped, and the settings are still there.
        for option in ["--follow-zookeeper", "--relay-zookeeper"] {
            arguments.extend([option.to_owned(), free_address().to_string()]);
        }
    }
    let ensemble =
        Ensemble::start_with(EnsembleOptions { arguments, dir: Some(dir.clone()), ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble.wait_until_converged().await;
    keep_only_app(&mut recorded.tree);
    for id in 1..=3 {
        assert_same(&get(&ensemble.server(id).rest(), "/v1/tree/app?with=data,acl").await, &recorded.tree);
        assert!(!ensemble.server(id).log().contains("damaged"), "{}", ensemble.server(id).log());
    }
    let server = ensemble.server(1);
    let status: Value = serde_json::from_slice(&run_cli(server, &["--output", "json", "takeover", "status"])).unwrap();
    assert_eq!(status["phase"], phase);
    let ZooKeeperSession { id, password } = recorded.zookeeper_session.as_ref().unwrap();
    let resume = ConnectRequest { session_id: *id, password: Some(password), ..Connection::new_session(40_000) };
    let (_, granted) = Connection::connect(server.address("zookeeper").parse().unwrap(), &resume).await.unwrap();
    assert_eq!(granted.map(|granted| granted.session_id), Some(*id), "{phase}: ZooKeeper's session is lost");
    for client_state in &recorded.client_state {
        assert_client_state(&server.rest(), client_state).await;
    }
}

#[tokio::test]
async fn released_tenants_and_tokens_stay_as_they_are() {
    for release in &RELEASES[1..] {
        check_tenants(release).await;
    }
}

async fn check_tenants(release: &str) {
    let home = unpack(release, "tenants");
    let recorded = read_recorded(release, "tenants");
    let access = recorded.access.as_ref().unwrap();
    assert_eq!(recorded.state["digest"], replay_digest(&home.path().join("data")));
    // The tokens of the earlier releases name no scope, so they need the step in the changelog.
    let step = if RELEASES[4..].contains(&release) { "" } else { "scope_required = false\n" };
    let auth_file = home.path().join("auth.toml");
    fs::write(&auth_file, fs::read_to_string(recorded_file(release, "auth/auth.toml")).unwrap() + step).unwrap();
    fs::copy(recorded_file(release, "auth/local.pub"), home.path().join("local.pub")).unwrap();
    // At the time of the recording, the tokens are valid.
    let mut server = serve_at(&home, access.time, &auth_file, &[]);
    let as_caller = |server: &Server, name: &str| server.rest().with_token(&access.tokens[name]);
    assert_same_state(&as_caller(&server, "operator"), &recorded, release).await;
    for client_state in &recorded.client_state {
        assert_client_state(&as_caller(&server, "member"), client_state).await;
    }
    for _ in 0..2 {
        for (name, status, detail) in [
            ("member", StatusCode::OK, "null"),
            ("suspended", StatusCode::FORBIDDEN, "TENANT_SUSPENDED"),
            ("deleted", StatusCode::FORBIDDEN, "there is no tenant gone"),
            ("revoked", StatusCode::UNAUTHORIZED, "revoked"),
            ("revoked in the tenant", StatusCode::UNAUTHORIZED, "revoked"),
        ] {
            let response = as_caller(&server, name).get("/v1/children/").await.unwrap();
            let text = response.json().to_string();
            assert!(response.status == status && (text.contains(detail) || detail == "null"), "{name}: {text}");
        }
        for tenant in &access.tenants {
            let name = tenant["name"].as_str().unwrap();
            let mut command = quorate_command();
            command.args(["--server", server.address("grpc"), "--output", "json", "tenant", "show", name]);
            let output = command.env("QUORATE_TOKEN", &access.tokens["operator"]).output().unwrap();
            let found: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
            for field in ["state", "limits", "mzxid"] {
                assert_eq!(found[field], tenant[field], "{name} {field}");
            }
        }
        server.kill();
        server.restart();
    }
}

/// With the auth file of the release's `quorate init`, and tokens that the release has signed.
#[tokio::test]
async fn released_archive_is_read_and_long_lived_tokens_keep_their_fate() {
    const DAY_S: u64 = 24 * 60 * 60;
    for release in &RELEASES[7..] {
        let home = unpack(release, "archive");
        let recorded = read_recorded(release, "archive");
        let Access { tokens, time, .. } = recorded.access.as_ref().unwrap();
        let auth_file = recorded_file(release, "init/auth.toml");
        let mut server = serve_at(&home, *time, &auth_file, &["--log-retention=3d"]);
        let operator = server.rest().with_token(&tokens["operator"]);
        assert_same_state(&operator, &recorded, release).await;
        let past = format!("/v1/tree/app?with=data&from_disk=true&at={}", recorded.archived_zxid.as_ref().unwrap());
        assert_eq!(get(&operator, &past).await["znodes"][0]["data"], "first");
        server.kill();

        // Without the checkpoint, the server could not know that it has forgotten no revocation.
        let server = serve_at(&home, time + 30 * DAY_S, &auth_file, &[]);
        for (name, status) in [("billing", StatusCode::CREATED), ("leaked", StatusCode::UNAUTHORIZED)] {
            let response = server.rest().with_token(&tokens[name]).put("/v1/znodes/a", "x").await.unwrap();
            assert_eq!(response.status, status, "{name}: {response:?}");
        }
    }
}

#[test]
fn released_auth_files_load() {
    // The first release has no auth file.
    let files = RELEASES[1..].iter().map(|release| recorded_file(release, "auth/auth.toml"));
    let home = tempfile::tempdir().unwrap();
    for file in files.chain(RELEASES[3..].iter().map(|release| recorded_file(release, "auth/all-keys.toml"))) {
        let output =
            quorate_command().args(["serve", "--check", "--auth"]).arg(&file).current_dir(&home).output().unwrap();
        assert!(output.status.success(), "{file:?}: {output:?}");
    }
}

#[tokio::test]
async fn released_subtrees_stay_protected_and_their_locks_held() {
    for release in &RELEASES[3..] {
        check_protected(release).await;
    }
}

/// Where a release marks the directory of a lock, the directory has a value. Without the mark, no new holder gets it.
async fn check_protected(release: &str) {
    let home = unpack(release, "protected");
    let recorded = read_recorded(release, "protected");
    let server = serve(&home);
    let rest = server.rest();
    assert_same_state(&rest, &recorded, release).await;
    for top in ["/before", "/after"] {
        assert_protected(&server, top);
        let lock = format!("/v1/locks{top}/lock");
        let held = &recorded.locks[top];
        assert_eq!(get(&rest, &lock).await["holders"][0]["token"], held["token"]);
        let hold = [("Quorate-Hold", held["hold"].as_str().unwrap())];
        for (method, headers, status) in [
            (Method::POST, &[][..], StatusCode::CONFLICT),
            (Method::PUT, &hold, StatusCode::OK),
            (Method::DELETE, &hold, StatusCode::NO_CONTENT),
            (Method::POST, &[], StatusCode::CREATED),
        ] {
            let response = rest.send(method, &lock, headers, "").await.unwrap();
            assert_eq!(response.status, status, "{response:?}");
        }
    }
}

#[tokio::test]
async fn released_copies_of_a_queue_number_new_jobs_above_the_copied_ones() {
    for release in &RELEASES[5..] {
        let home = unpack(release, "copies");
        let recorded = read_recorded(release, "copies");
        assert_eq!(recorded.state["digest"], replay_digest(&home.path().join("data")), "{release}");
        let server = serve(&home);
        assert_same_state(&server.rest(), &recorded, release).await;
        for copy in ["/before", "/after"] {
            let target = format!("/v1/znodes{copy}/job-?mode=sequential");
            let created = server.rest().send(Method::POST, &target, &[], "").await.unwrap();
            assert_eq!(created.json()["path"], format!("{copy}/job-0000000005"), "{release}");
        }
    }
}

#[tokio::test]
async fn released_majority_keeps_its_authors_and_its_verdict_on_a_recovery() {
    for release in &RELEASES[6..] {
        let home = unpack(release, "overruled");
        let mut recorded = read_recorded(release, "overruled");
        let dir = home.path().join("data");
        assert_eq!(recorded.state["digest"], replay_digest(&dir.join("server-2")), "{release}");
        // The recovered server starts first. Without their verdict, the others would wait for the operator's choice.
        let arguments = vec!["--cluster-name".to_owned(), "released".to_owned()];
        let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, dir: Some(dir), ..Default::default() });
        ensemble.wait_until_serving(&[2, 3]).await;
        assert!(!ensemble.wait_for_exit(1).success());

        let rest = ensemble.server(2).rest();
        keep_only_app(&mut recorded.tree);
        assert_same(&get(&rest, "/v1/tree/app?with=data,acl&consistency=linearizable").await, &recorded.tree);
        let history = get(&rest, "/v1/history/app?recursive=true").await;
        let authors: Vec<&Value> = history["changes"].as_array().unwrap().iter().map(|it| &it["author"]).collect();
        let anonymous = json!({"kind": "anonymous"});
        let ann = json!({"kind": "unverified", "identity": "digest:ann"});
        assert_eq!(authors, [&anonymous, &json!({"kind": "expiry"}), &anonymous, &ann, &anonymous], "{history}");

        let tenants = unpack(release, "tenants");
        let dump = quorate_command().args(["log", "dump"]).arg(tenants.path().join("data")).output().unwrap();
        assert!(String::from_utf8_lossy(&dump.stdout).contains("jwt:local/alice"), "{dump:?}");
    }
}

/// The other znodes of an ensemble include `/zookeeper/config`, with the addresses of the current run.
fn keep_only_app(tree: &mut Value) {
    tree["znodes"].as_array_mut().unwrap().retain(|znode| znode["path"].as_str().unwrap().starts_with("/app"));
}

fn assert_protected(server: &Server, top: &str) {
    let new = format!("{top}/config/new");
    run_cli(server, &["create", &new]);
    assert_eq!(run_cli(server, &["getAcl", &new]), b"ip:127.0.0.1:cdrwa\nworld:anyone:cdr\n");
}

#[test]
fn released_backup_keeps_its_label_and_its_protection() {
    RELEASES[3..].iter().copied().for_each(check_labelled_backup);
}

fn check_labelled_backup(release: &str) {
    // With this data, the server has the cluster id of the backup, so only the label decides.
    let home = unpack(release, "protected");
    let backup = recorded_file(release, "protected.qsnap");
    for (label, is_accepted) in [("other", false), ("released", true)] {
        let data_dir = Some(home.path().join("data"));
        let arguments = vec![format!("--backup-label={label}")];
        let server = Server::start_with(ServerOptions { data_dir, arguments, ..ServerOptions::default() });
        let restore = ["--server", server.address("grpc"), "restore", "--yes", "--allow-wider-access"];
        let output = quorate_command().args(restore).arg(&backup).output().unwrap();
        let names_label = String::from_utf8_lossy(&output.stderr).contains("backup_label");
        assert_eq!((output.status.success(), names_label), (is_accepted, !is_accepted), "{output:?}");
        assert_protected(&server, "/before");
    }
}

/// A release that cannot read the records of a later one says so, and changes nothing.
#[test]
fn server_names_the_record_of_a_later_release() {
    let mut server = Server::start();
    server.stop();
    let data = server.data_dir();
    let (mut storage, found) = Storage::open(RealDisk::open(&data).unwrap(), &Options::default()).unwrap();
    let zxid = found.last.zxid.next();
    // The first byte of a txn is its format, which is 1.
    let later = Frame::encode(FrameKind::Txn, zxid, found.last.chain, &[2]);
    storage.log.append(&[later], &LogHints::default()).unwrap();
    drop(storage);
    let output = quorate_command()
        .args(["serve", "--grpc", "127.0.0.1:0", "--http", "127.0.0.1:0", "--zookeeper", "127.0.0.1:0", "--data-dir"])
        .arg(&data)
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    let message = format!("quorate: a later release of Quorate has written txn {zxid}, ");
    assert!(output.status.code() == Some(70) && error.contains(&message) && !error.contains("panic"), "{output:?}");
}

#[tokio::test]
async fn released_backups_are_restored_completely() {
    for release in RELEASES {
        check_backup(release, "data", "backup.qsnap").await;
    }
    for release in &RELEASES[2..] {
        check_backup(release, "ended", "ended.qsnap").await;
    }
}

async fn check_backup(release: &str, name: &str, file: &str) {
    let recorded = read_recorded(release, name);
    let server = Server::start();
    let backup = recorded_file(release, file);
    run_cli(&server, &["restore", backup.to_str().unwrap(), "--yes", "--force-cluster"]);
    let restored = get(&server.rest(), "/v1/tree/app?with=data,acl").await;
    // Sessions are not restored, so their ephemerals are not restored, either.
    let mut expected = Vec::new();
    for (path, znode) in znodes(&recorded.tree).filter(|(path, _)| path.starts_with("/app")) {
        let has_lost_children = path.ends_with("/members");
        if znode["stat"]["ephemeral_owner"].is_null() {
            expected.push((path, znode, has_lost_children));
        }
    }
    assert_eq!(znodes(&restored).count(), expected.len());
    for ((path, now), (old_path, old, has_lost_children)) in znodes(&restored).zip(expected) {
        assert_eq!(path, old_path);
        for field in ["data", "encoding", "acl", "mode", "ttl_ms"] {
            assert_eq!(now[field], old[field], "{path} {field}");
        }
        for (field, value) in old["stat"].as_object().unwrap() {
            let is_lost = has_lost_children && ["pzxid", "cversion", "num_children"].contains(&field.as_str());
            assert!(is_lost || now["stat"][field] == *value, "{path} {field}: {} was {value}", now["stat"][field]);
        }
    }
}

#[tokio::test]
async fn released_exports_are_imported_completely() {
    for (release, form) in RELEASES.iter().flat_map(|release| ["json", "ndjson", "tar"].map(|form| (release, form))) {
        let recorded = read_recorded(release, "data");
        let server = Server::start();
        let export = recorded_file(release, &format!("export.{form}"));
        run_cli(&server, &["import", export.to_str().unwrap()]);
        let imported = get(&server.rest(), "/v1/tree/app?with=data,acl").await;
        let is_imported =
            |path: &str, znode: &Value| path.starts_with("/app") && znode["stat"]["ephemeral_owner"].is_null();
        let expected: Vec<_> = znodes(&recorded.tree).filter(|(path, znode)| is_imported(path, znode)).collect();
        assert_eq!(znodes(&imported).count(), expected.len(), "{form}");
        for ((path, now), (old_path, old)) in znodes(&imported).zip(expected) {
            assert_eq!(path, old_path);
            for field in ["data", "encoding", "acl", "mode", "ttl_ms"] {
                assert_eq!(now[field], old[field], "{form}: {path} {field}");
            }
        }
    }
}
