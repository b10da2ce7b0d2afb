//! Server starts that could lose data or fail: a standalone server becomes a member of an ensemble, a server id is
//! wrong, founders are missing, an address is in use, the data directory was renamed, or a signal arrives.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, read_to_string};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use quorate_tests::harness::{
    Faults, FileKinds, RestClient, Server, ServerOptions, SmallDisk, free_address, quorate_command, send_signal, wait,
    wait_for_exit,
};
use serde_json::Value;
use tempfile::TempDir;

use crate::apis::http_session::HttpSession;

/// The configuration of three servers of one ensemble, each with its own data directory.
pub(crate) struct Configuration {
    /// The data directories that are mount points, by their names.
    volumes: BTreeMap<&'static str, SmallDisk>,
    home: TempDir,
    addresses: [String; 3],
}

impl Configuration {
    pub(crate) fn new() -> Configuration {
        let addresses = [(); 3].map(|()| free_address().to_string());
        Configuration { volumes: BTreeMap::new(), home: tempfile::tempdir().unwrap(), addresses }
    }

    /// The data directories `1`, `2` and `3` are mount points, as in production.
    pub(crate) fn on_mount_points() -> Configuration {
        let mut configuration = Configuration::new();
        for name in ["1", "2", "3"] {
            let dir = configuration.data_dir(name);
            std::fs::create_dir(&dir).unwrap();
            configuration.volumes.insert(name, SmallDisk::mount_on(&dir, 64 << 20));
        }
        configuration
    }

    pub(crate) fn data_dir(&self, name: &str) -> PathBuf {
        self.volumes.get(name).map_or_else(|| self.home.path().join(name), |volume| volume.path().to_owned())
    }

    /// Starts server `id` with its data in the directory of that name.
    pub(crate) fn start(&self, id: usize) -> Server {
        self.start_member(id, &id.to_string(), &[])
    }

    /// The output of server `id`, which must end by itself with the data in the directory `name`.
    pub(crate) fn refusal(&self, id: usize, name: &str) -> String {
        let options = self.options(id, name, &[]);
        let arguments: Vec<&str> = options.arguments.iter().map(String::as_str).collect();
        String::from_utf8(run_failing_server(&self.data_dir(name), &arguments).stderr).unwrap()
    }

    /// Starts server `id` with its data in the directory `name`.
    pub(crate) fn start_member(&self, id: usize, name: &str, more_arguments: &[&str]) -> Server {
        Server::start_with(self.options(id, name, more_arguments))
    }

    pub(crate) fn options(&self, id: usize, name: &str, more_arguments: &[&str]) -> ServerOptions {
        let members = self.addresses.iter().enumerate().map(|(at, address)| format!("{}={address}", at + 1));
        let members = members.collect::<Vec<_>>().join(",");
        let id = id.to_string();
        let arguments = [&["--server-id", &id, "--member", &members], more_arguments].concat();
        let arguments = arguments.into_iter().map(str::to_owned).collect();
        ServerOptions { data_dir: Some(self.data_dir(name)), arguments, ..ServerOptions::default() }
    }

    pub(crate) fn start_standalone(&self, name: &str) -> Server {
        Server::start_with(ServerOptions { data_dir: Some(self.data_dir(name)), ..ServerOptions::default() })
    }
}

/// Repeats a request until the response is as expected. Returns its body.
pub(crate) async fn wait_for_response(
    rest: &RestClient,
    target: &str,
    is_expected: impl Fn(u16, &str) -> bool,
) -> String {
    wait::until(target, async || {
        let response = rest.get(target).await.unwrap();
        let body = String::from_utf8_lossy(&response.body).into_owned();
        if is_expected(response.status.as_u16(), &body) { Ok(body) } else { Err(response) }
    })
    .await
}

pub(crate) async fn put(server: &Server, path: &str, data: &'static str) {
    let response = server.rest().put(&format!("/v1/znodes{path}"), data).await.unwrap();
    assert!(response.status.is_success(), "{path}: {}", response.reason());
}

pub(crate) fn count_voters(body: &str) -> usize {
    let document: Value = serde_json::from_str(body).unwrap_or_default();
    let is_voter = |member: &&Value| member["membership"] == "participant";
    document["members"].as_array().map_or(0, |members| members.iter().filter(is_voter).count())
}

/// A server whose start is the subject of a test. Killed when dropped.
struct StartingServer(Child);

impl StartingServer {
    fn spawn(command: &mut Command) -> StartingServer {
        StartingServer(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    fn output(mut self) -> Output {
        let status = wait_for_exit(&mut self.0);
        let stdout = read_to_string(self.0.stdout.take().unwrap()).unwrap().into_bytes();
        let stderr = read_to_string(self.0.stderr.take().unwrap()).unwrap().into_bytes();
        Output { status, stdout, stderr }
    }
}

impl Drop for StartingServer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs a server that must fail to start.
pub(crate) fn run_failing_server(data_dir: &Path, arguments: &[&str]) -> Output {
    let mut command = quorate_command();
    command.arg("serve").arg("--data-dir").arg(data_dir);
    let ports = ["--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0", "--zookeeper", "127.0.0.1:0"];
    let output = StartingServer::spawn(command.args(ports).args(arguments)).output();
    assert!(!output.status.success(), "{output:?}");
    output
}

#[tokio::test]
async fn standalone_server_becomes_member_of_an_ensemble() {
    let configuration = Configuration::new();
    let mut standalone = configuration.start_standalone("old");
    put(&standalone, "/greeting", "hello").await;
    HttpSession::open(&standalone.rest()).await.create_ephemeral(&standalone.rest(), "/ephemeral").await;
    standalone.stop();
    drop(standalone);

    // The new servers start first, and must not found an empty ensemble.
    let first = configuration.start_member(1, "new-1", &[]);
    let third = configuration.start_member(3, "new-3", &[]);
    let lacks_only_second =
        |status: u16, body: &str| status == 503 && body.contains("server 2 (") && !body.contains("server 3");
    wait_for_response(&first.rest(), "/readyz", lacks_only_second).await;
    let mut second = configuration.start_member(2, "old", &[]);
    let has_three_voters = |_: u16, body: &str| count_voters(body) == 3;
    wait_for_response(&second.rest(), "/v1/cluster/members", has_three_voters).await;
    put(&second, "/later", "written by three").await;

    second.kill();
    for rest in [first.rest(), third.rest()] {
        wait_for_response(&rest, "/readyz", |status, _| status == 200).await;
        for (path, expected) in [("greeting", "hello"), ("later", "written by three"), ("ephemeral", "")] {
            let found = wait_for_response(&rest, &format!("/v1/znodes/{path}"), |status, _| status == 200).await;
            assert_eq!(found, expected, "{path}");
        }
    }
    put(&third, "/greeting", "two go on").await;
}

#[tokio::test]
async fn servers_with_different_data_do_not_form_an_ensemble() {
    let configuration = Configuration::new();
    for name in ["one", "two"] {
        let mut standalone = configuration.start_standalone(name);
        put(&standalone, "/owner", name).await;
        standalone.stop();
    }
    // With the data of a standalone server, a member serves alone at first.
    let one = configuration.start_member(1, "one", &[]);
    wait_for_response(&one.rest(), "/readyz", |status, _| status == 200).await;
    let options = configuration.options(2, "two", &[]);
    let arguments: Vec<&str> = options.arguments.iter().map(String::as_str).collect();
    let refused = run_failing_server(&configuration.data_dir("two"), &arguments);
    let error = String::from_utf8_lossy(&refused.stderr);
    let command = format!("`quorate set-aside {}`", configuration.data_dir("two").display());
    assert!(error.contains("server 1") && error.contains("server 2") && error.contains(&command), "{error}");
    // `zkServer.sh start` would report the addresses as a successful start.
    assert!(refused.stdout.is_empty(), "{refused:?}");
    assert_eq!(wait_for_response(&one.rest(), "/v1/znodes/owner", |status, _| status == 200).await, "one");
}

#[tokio::test]
async fn server_id_can_change_until_the_first_write() {
    let configuration = Configuration::new();
    let mut wrong = configuration.start_member(3, "data", &[]);
    wrong.stop();
    let right = configuration.start_member(1, "data", &[]);
    let second = configuration.start_member(2, "second", &[]);
    let third = configuration.start_member(3, "third", &[]);
    wait_for_response(&right.rest(), "/readyz", |status, _| status == 200).await;
    put(&right, "/a", "1").await;
    [right, second, third].iter_mut().for_each(Server::stop);
    let error = configuration.refusal(3, "data");
    assert!(error.contains("belongs to server 1") && error.contains("server 3"), "{error}");
}

#[tokio::test]
async fn missing_founder_is_reported_and_initialize_starts_without_it() {
    let configuration = Configuration::new();
    let mut first = configuration.start_member(1, "1", &[]);
    let mut second = configuration.start_member(2, "2", &[]);
    let missing = format!("server 3 ({})", configuration.addresses[2]);
    let is_named = |status: u16, body: &str| status == 503 && body.contains(&missing) && !body.contains("server 2");
    let reason = wait_for_response(&first.rest(), "/readyz", is_named).await;
    assert!(reason.contains("this server has no data yet") && reason.contains("--initialize"), "{reason}");
    let refused = first.rest().put("/v1/znodes/a", "1").await.unwrap();
    let body = String::from_utf8_lossy(&refused.body);
    assert!(refused.status == 503 && body.contains(&missing), "{body}");
    let grpc = first.address("grpc");
    // A command whose timeout passes before the first refusal cannot know the reason.
    wait::until_blocking("the reason in the error of a command", || {
        let output = quorate_command().args(["--server", grpc, "--timeout", "2s", "set", "/a", "1"]).output();
        let error = String::from_utf8(output.unwrap().stderr).unwrap();
        if error.contains(&missing) && error.contains("--initialize") { Ok(()) } else { Err(error) }
    });

    first.stop();
    second.stop();
    let first = configuration.start_member(1, "1", &["--initialize"]);
    let _second = configuration.start_member(2, "2", &["--initialize"]);
    wait_for_response(&first.rest(), "/readyz", |status, _| status == 200).await;
    put(&first, "/a", "1").await;
    let third = configuration.start_member(3, "3", &[]);
    wait_for_response(&third.rest(), "/v1/znodes/a", |status, body| status == 200 && body == "1").await;
}

#[test]
fn unavailable_addresses_are_retried() {
    let address = free_address().to_string();
    let home = tempfile::tempdir().unwrap();
    let in_use = TcpListener::bind(&address).unwrap();
    let mut command = quorate_command();
    command.args(["serve", "--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0", "--zookeeper", &address]);
    command.args(["--bind-retries", "120", "--print-addresses", "json", "--data-dir"]).arg(home.path().join("data"));
    let mut server = StartingServer::spawn(&mut command);
    let mut log = BufReader::new(server.0.stderr.take().unwrap()).lines();
    assert!(log.any(|line| line.unwrap().contains("trying again")));
    drop(in_use);
    let addresses = BufReader::new(server.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    assert!(addresses.contains(&format!("\"{address}\"")), "{addresses}");

    let home = tempfile::tempdir().unwrap();
    let began = Instant::now();
    let member = ["--server-id", "1", "--member", "1=own-name.invalid:7182,2=127.0.0.1:1", "--insecure"];
    let refused = run_failing_server(home.path(), &[&member[..], &["--bind-retries", "2"]].concat());
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(error.contains("own-name.invalid") && error.contains("trying again"), "{error}");
    assert!(began.elapsed() >= Duration::from_secs(1), "there was no second attempt");
}

#[tokio::test]
async fn renamed_data_directory_is_reported() {
    let home = tempfile::tempdir().unwrap();
    let [data, renamed] = ["data", "data.old"].map(|name| home.path().join(name));
    let options = || ServerOptions { data_dir: Some(data.clone()), ..ServerOptions::default() };
    let mut server = Server::start_with(options());
    put(&server, "/a", "1").await;
    server.stop();
    std::fs::rename(&data, &renamed).unwrap();
    let refused = run_failing_server(&data, &[]);
    let error = String::from_utf8_lossy(&refused.stderr);
    let names_both = [&data, &renamed].iter().all(|dir| error.contains(dir.to_str().unwrap()));
    assert!(names_both && error.contains("--initialize"), "{error}");
    let restarted = Server::start_with(ServerOptions { arguments: vec!["--initialize".to_owned()], ..options() });
    assert_eq!(restarted.rest().get("/v1/znodes/a").await.unwrap().status, 404);
}

#[test]
fn server_does_not_start_without_the_volume_of_its_data() {
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("data");
    // The server writes this record beside the mount point when the volume is mounted.
    std::fs::write(home.path().join(".data.quorate-data-dir"), format!("{}\n", data.display())).unwrap();
    let refused = run_failing_server(&data, &[]);
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(refused.status.code() == Some(70) && error.contains("is not mounted"), "{refused:?}");
}

#[test]
fn signal_stops_a_server_during_the_recovery() {
    let home = tempfile::tempdir().unwrap();
    let faults = Faults::new(home.path().join("faults"));
    faults.hang(FileKinds::ALL);
    let mut command = quorate_command();
    command.args(["serve", "--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0", "--zookeeper", "127.0.0.1:0"]);
    command.arg("--data-dir").arg(home.path().join("data")).envs(faults.environment());
    let server = StartingServer::spawn(&mut command);
    wait::until_blocking("the recovery to hang", || faults.counts().hung > 0);
    send_signal(server.0.id(), "TERM");
    let output = server.output();
    assert!(output.status.success(), "{output:?}");
}
