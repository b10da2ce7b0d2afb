//! `quorate dev-cluster`: several servers with one command.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use quorate_client::{Client, Consistency, Role};
use quorate_tests::harness::{WAIT_MAX, is_running, quorate_command, send_signal, wait, wait_for_exit};
use serde_json::Value;

/// The running command. When dropped, the command and its servers end.
struct DevCluster {
    child: Child,
    servers: Vec<Value>,
}

impl DevCluster {
    fn start(dir: &std::path::Path, arguments: &[&str]) -> DevCluster {
        let mut command = dev_cluster(dir);
        command.args(["--base-port", "0", "--print-addresses", "json"]).args(arguments);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let servers = serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error} in {line:?}"));
        DevCluster { child, servers }
    }

    fn client(&self, servers: impl IntoIterator<Item = usize>) -> Client {
        let address = |index: usize| self.servers[index]["grpc"].as_str().unwrap().to_owned();
        Client::builder().addresses(servers.into_iter().map(address)).request_timeout(WAIT_MAX).build()
    }

    fn pid(&self, index: usize) -> u32 {
        self.servers[index]["pid"].as_u64().unwrap() as u32
    }

    /// Stops the command, and waits for its end.
    fn stop(mut self) {
        send_signal(self.child.id(), "INT");
        assert!(wait_for_exit(&mut self.child).success());
    }
}

impl Drop for DevCluster {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn dev_cluster(data_dir: &std::path::Path) -> Command {
    let mut command = quorate_command();
    command.args(["dev-cluster", "--data-dir"]).arg(data_dir);
    command
}

#[tokio::test]
async fn cluster_survives_a_killed_leader_and_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = DevCluster::start(dir.path(), &["--servers", "3", "--observers", "1"]);
    assert_eq!(cluster.servers.len(), 4);
    let ids: Vec<_> = cluster.servers.iter().map(|server| server["server_id"].as_u64().unwrap()).collect();
    assert_eq!(ids, [1, 2, 3, 4]);

    cluster.client([0]).create("/greeting", "hello").await.unwrap();
    let observer = cluster.client([3]);
    let read = observer.get("/greeting").consistency(Consistency::Linearizable).await.unwrap();
    assert_eq!(read.data.as_deref(), Some(&b"hello"[..]));
    let status = observer.status().await.unwrap();
    assert_eq!(status.header.role, Role::Observing);

    let leader = status.leader_id as usize - 1;
    send_signal(cluster.pid(leader), "KILL");
    let others = || (0..3).filter(|index| *index != leader);
    cluster.client(others()).set("/greeting", "hello again").await.unwrap();
    wait::until_blocking("the end of the killed server", || !is_running(cluster.pid(leader)));
    send_signal(cluster.child.id(), "USR1");
    let read = cluster.client([leader]).get("/greeting").consistency(Consistency::Linearizable);
    assert_eq!(read.await.unwrap().data.as_deref(), Some(&b"hello again"[..]));

    let pids = [0, 1, 2, 3].map(|index| cluster.pid(index));
    cluster.stop();
    assert!(!pids.into_iter().any(is_running), "a server outlives the command");

    let restarted = DevCluster::start(dir.path(), &["--servers", "3", "--observers", "1"]);
    let client = restarted.client([leader]);
    let read = client.get("/greeting").consistency(Consistency::Linearizable).await.unwrap();
    assert_eq!(read.data.as_deref(), Some(&b"hello again"[..]));
}

#[test]
fn servers_end_when_the_command_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = DevCluster::start(dir.path(), &["--servers", "1"]);
    let pid = cluster.pid(0);
    assert!(is_running(pid));
    cluster.child.kill().unwrap();
    cluster.child.wait().unwrap();
    wait::until_blocking("the end of the server", || !is_running(pid));
}

#[test]
fn data_of_a_different_number_of_servers_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("1")).unwrap();
    let output = dev_cluster(dir.path()).output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && error.contains("the data of 1 server, and not of 3"), "{error}");
}
