//! `Fleet`: a ZooKeeper ensemble, a Quorate ensemble that follows it, and the commands of their operator.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Output;

use quorate_tests::harness::zookeeper::{Installation, ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{Ensemble, EnsembleOptions, free_address, quorate_command, wait};
use serde_json::Value;
use tokio::process::Command;

/// A small memory and a fast start. Durability does not matter here, but syncs make ZooKeeper as slow as usual.
const JAVA_OPTIONS: [&str; 3] = [
    "-Dzookeeper.extendedTypesEnabled=true",
    "-Dzookeeper.jmx.log4j.disable=true",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
];

#[derive(Default)]
pub(super) struct FleetOptions {
    /// `None` for the latest one.
    pub(super) version: Option<&'static str>,
    pub(super) zookeeper: ZooKeeperOptions,
    /// Further arguments of Quorate's servers.
    pub(super) arguments: Vec<String>,
}

pub(super) struct Fleet {
    pub(super) installation: Installation,
    pub(super) zookeeper: Vec<ZooKeeper>,
    pub(super) quorate: Ensemble,
    /// If set, commands go to this server alone, with its operator's password.
    pub(super) operates_at: Option<u8>,
    version: Option<&'static str>,
    /// Quorate's addresses for ZooKeeper's clients, which stay the same in restarts.
    relay_addresses: Vec<SocketAddr>,
    _home: tempfile::TempDir,
}

/// ZooKeeper before Quorate is started.
pub(super) struct Unfollowed {
    installation: Installation,
    pub(super) zookeeper: Vec<ZooKeeper>,
    version: Option<&'static str>,
    home: tempfile::TempDir,
}

pub(super) fn installation(version: Option<&str>) -> Installation {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR"));
    version.map_or_else(|| Installation::prepare(dir), |version| Installation::of_version(dir, version)).unwrap()
}

pub(super) fn join(addresses: impl IntoIterator<Item = SocketAddr>) -> String {
    addresses.into_iter().map(|address| address.to_string()).collect::<Vec<_>>().join(",")
}

impl Unfollowed {
    pub(super) async fn start(version: Option<&'static str>, mut options: ZooKeeperOptions) -> Unfollowed {
        let installation = installation(version);
        let home = tempfile::tempdir().unwrap();
        options.java_arguments.splice(0..0, JAVA_OPTIONS.map(str::to_owned));
        let zookeeper = ZooKeeper::start_ensemble(&installation, home.path(), 3, &options).await;
        Unfollowed { installation, zookeeper, version, home }
    }

    pub(super) fn addresses(&self) -> String {
        join(self.zookeeper.iter().map(ZooKeeper::address))
    }

    /// The arguments with which a server of Quorate follows.
    pub(super) fn follow_arguments(&self) -> Vec<String> {
        vec!["--follow-zookeeper".to_owned(), join(self.zookeeper.iter().map(ZooKeeper::quorum_address))]
    }

    /// Starts Quorate. As on the same hosts, each of its servers relays to one of ZooKeeper's.
    pub(super) fn follow(self, mut arguments: Vec<String>) -> Fleet {
        arguments.extend(self.follow_arguments());
        // ZooKeeper 3.4 answers four-letter words by default.
        arguments.extend(["--zookeeper-connections-per-address=0", "--zookeeper-words=*"].map(str::to_owned));
        let Unfollowed { installation, zookeeper, version, home } = self;
        let relay_addresses: Vec<SocketAddr> = zookeeper.iter().map(|_| free_address()).collect();
        let relay = |(own, target): (&SocketAddr, &ZooKeeper)| {
            ["--zookeeper", &own.to_string(), "--relay-zookeeper", &target.address().to_string()]
                .map(str::to_owned)
                .into()
        };
        let own_arguments = (1..).zip(relay_addresses.iter().zip(&zookeeper).map(relay)).collect();
        let quorate = Ensemble::start_with(EnsembleOptions { arguments, own_arguments, ..EnsembleOptions::default() });
        Fleet { installation, zookeeper, quorate, operates_at: None, version, relay_addresses, _home: home }
    }
}

impl Fleet {
    /// Starts both ensembles, and waits until Quorate could take over.
    pub(super) async fn start(FleetOptions { version, zookeeper, arguments }: FleetOptions) -> Fleet {
        let fleet = Unfollowed::start(version, zookeeper).await.follow(arguments);
        fleet.wait_until_ready().await;
        fleet
    }

    pub(super) fn relay_addresses(&self) -> String {
        join(self.relay_addresses.iter().copied())
    }

    pub(super) fn relay_address(&self, index: usize) -> SocketAddr {
        self.relay_addresses[index]
    }

    pub(super) fn has_digests(&self) -> bool {
        self.version.is_none_or(|version| version >= "3.6")
    }

    /// The index of ZooKeeper's leader.
    pub(super) async fn zookeeper_leader(&self) -> usize {
        let find = async || {
            for (index, server) in self.zookeeper.iter().enumerate() {
                if server.leads().await {
                    return Some(index);
                }
            }
            None
        };
        wait::until("a leader of ZooKeeper", find).await
    }

    // ---- Commands ---------------------------------------------------------------------------------------------------

    /// The program, as a client of all servers.
    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let ids = self.quorate.ids().filter(|id| self.operates_at.is_none_or(|only| only == *id));
        let servers: Vec<&str> = ids.map(|id| self.quorate.server(id).address("grpc")).collect();
        let mut command = Command::from(quorate_command());
        if let Some(id) = self.operates_at {
            command.env("QUORATE_PASSWORD_FILE", self.quorate.server(id).data_dir().join("operator.password"));
        }
        command.arg("--server").arg(servers.join(",")).args(arguments).kill_on_drop(true);
        command
    }

    /// Runs a command that has to succeed, and returns its output.
    pub(super) async fn output(&self, arguments: &[&str]) -> String {
        let Output { status, stdout, stderr } = self.command(arguments).output().await.unwrap();
        assert!(status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    /// Runs a command that has to fail, and returns its message.
    pub(super) async fn refusal(&self, arguments: &[&str]) -> String {
        let Output { status, stdout, stderr } = self.command(arguments).output().await.unwrap();
        assert!(!status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&stdout));
        String::from_utf8(stderr).unwrap()
    }

    pub(super) async fn takeover(&self, options: &[&str]) -> Value {
        serde_json::from_str(&self.output(&[&["--output", "json", "takeover"], options].concat()).await).unwrap()
    }

    /// Waits until the status of the takeover is as `expected`, and returns it.
    pub(super) async fn wait_for_status(&self, what: &str, expected: impl Fn(&Value) -> bool) -> Value {
        let poll = async || {
            let output = self.command(&["--output", "json", "takeover", "status"]).output().await.unwrap();
            serde_json::from_slice::<Value>(&output.stdout).ok().filter(&expected).ok_or(output)
        };
        wait::until(what, poll).await
    }

    /// Waits until all servers relay, and nothing stands in the way of a takeover.
    pub(super) async fn wait_until_ready(&self) -> Value {
        let is_ready = |status: &Value| {
            status["phase"] == "following"
                && status["obstacles"].as_array().is_some_and(Vec::is_empty)
                && status["relaying_servers"].as_array().is_some_and(|servers| servers.len() == 3)
        };
        self.wait_for_status("Quorate to be ready for a takeover", is_ready).await
    }

    // ---- The way back -----------------------------------------------------------------------------------------------

    pub(super) async fn stop_zookeeper(&mut self) {
        self.zookeeper.iter_mut().for_each(ZooKeeper::kill);
        let is_absent = |status: &Value| {
            status["problem"].as_str().is_some_and(|problem| problem.matches("does not listen").count() == 3)
        };
        self.wait_for_status("the end of ZooKeeper", is_absent).await;
    }

    pub(super) async fn go_back(&mut self) {
        assert_eq!(self.takeover(&["--back"]).await["phase"], "returning");
        self.export().await;
        self.start_zookeeper().await;
    }

    /// Replaces the data of each of ZooKeeper's servers by an export.
    pub(super) async fn export(&self) {
        let lifetimes = if self.version == Some("3.4.14") { "--drop-lifetimes" } else { "--keep-lifetimes" };
        for dir in self.zookeeper.iter().map(ZooKeeper::data_dir) {
            std::fs::remove_dir_all(dir.join("version-2")).unwrap();
            self.output(&["export-zookeeper", dir.to_str().unwrap(), lifetimes]).await;
        }
    }

    pub(super) async fn start_zookeeper(&mut self) {
        self.zookeeper.iter_mut().for_each(ZooKeeper::restart);
        for server in &mut self.zookeeper {
            server.wait_until_serving().await;
        }
    }
}
