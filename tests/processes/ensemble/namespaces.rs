//! Failover on a real network: each server has a network namespace with its own address, its clients, and a virtual
//! cable that can be pulled.

use std::process::{Command, Output};
use std::time::{Duration, Instant};

use quorate_simulation::report;
use quorate_tests::harness::{
    Link, Server, ServerOptions, WAIT_MAX, Wan, enter_own_network, remove_settings, server_binary, wait,
};
use serde_json::Value;

const SERVERS: [u8; 3] = [1, 2, 3];
const PEER_PORT: u16 = 7182;

/// A server and its namespace.
struct Host {
    wrapper: Vec<String>,
    server: Server,
}

impl Host {
    fn start(wan: &Wan, server: u8) -> Host {
        Host::start_at(wan, server, &Wan::address(server).to_string())
    }

    /// `own` is the address of this server in its own list of members.
    fn start_at(wan: &Wan, server: u8, own: &str) -> Host {
        let host = |member: u8| if member == server { own.to_owned() } else { Wan::address(member).to_string() };
        let member = |member: &u8| format!("{member}={}:{PEER_PORT}", host(*member));
        let members: Vec<String> = SERVERS.iter().map(member).collect();
        let id = server.to_string();
        let arguments = ["--server-id", &id, "--member", &members.join(","), "--insecure"];
        let wrapper = wan.wrapper(server);
        let options = ServerOptions {
            arguments: arguments.map(str::to_owned).to_vec(),
            wrapper: wrapper.clone(),
            is_impatient: true,
            ..ServerOptions::default()
        };
        Host { server: Server::start_with(options), wrapper }
    }

    /// Runs a client command in the server's namespace.
    fn run_client(&self, timeout: Duration, command: &[&str]) -> Output {
        let timeout = format!("{}s", timeout.as_secs());
        let mut client = Command::new(&self.wrapper[0]);
        remove_settings(&mut client);
        client.args(&self.wrapper[1..]).arg(server_binary());
        client.args(["--server", self.server.address("grpc"), "--timeout", &timeout]).args(command);
        client.output().expect("the client runs")
    }

    fn status(&self) -> Value {
        let output = self.run_client(WAIT_MAX, &["--output", "json", "status"]);
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    /// Reads the text of a znode.
    fn get(&self, path: &str) -> String {
        String::from_utf8_lossy(&self.run_client(WAIT_MAX, &["get", path]).stdout).trim().to_owned()
    }
}

/// Waits until the server of this host serves, and returns the id of its leader.
fn wait_for_leader(host: &Host) -> u8 {
    wait::until_blocking("a leader", || {
        let status = host.status();
        let leader = status["leader_id"].as_u64().filter(|leader| *leader != 0 && status["serving"] == true);
        leader.map(|leader| leader as u8).ok_or(status)
    })
}

#[test]
fn leader_with_a_pulled_cable_is_replaced_and_rejoins() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let wan = Wan::new(3, Link::LAN);
    let hosts = SERVERS.map(|server| Host::start(&wan, server));
    let host = |server: u8| &hosts[usize::from(server) - 1];
    let leader = wait_for_leader(host(1));
    assert!(host(leader).run_client(WAIT_MAX, &["create", "/value", "before"]).status.success());

    wan.set_links(|from, to| (from != leader && to != leader).then_some(Link::LAN));
    let pulled = Instant::now();
    let others: Vec<u8> = SERVERS.into_iter().filter(|server| *server != leader).collect();
    let written = host(others[0]).run_client(WAIT_MAX, &["set", "/value", "after"]);
    assert!(written.status.success(), "{written:?}");
    let took = pulled.elapsed();
    assert_ne!(wait_for_leader(host(others[0])), leader);
    assert!(
        !host(leader).run_client(Duration::from_secs(1), &["set", "/value", "lost"]).status.success(),
        "a write succeeds without a quorum"
    );

    wan.set_links(|_, _| Some(Link::LAN));
    wait_for_leader(host(leader));
    for server in SERVERS {
        assert!(host(server).run_client(WAIT_MAX, &["sync"]).status.success());
        assert_eq!(host(server).get("/value"), "after", "server {server}");
    }
    report::note(&format!("namespaces: a write {} ms after the leader's cable was pulled", took.as_millis()));
}

/// Debian's `/etc/hosts` has this address for the host's own name.
#[test]
fn own_address_on_loopback_is_the_first_problem() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let wan = Wan::new(3, Link::LAN);
    let host = Host::start_at(&wan, 1, "127.0.1.1");
    wait::until_blocking("the problem", || {
        let problem = host.status()["problems"][0].to_string();
        problem.contains("at 127.0.1.1:7182") && problem.contains("quorumListenOnAllIPs=true")
    });
    assert!(host.server.log().contains("correct this host's name in /etc/hosts"));
}
