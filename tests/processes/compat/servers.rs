//! `Servers`: a ZooKeeper and a Quorate with equivalent settings and empty trees.

use std::net::SocketAddr;
use std::path::Path;

use quorate_tests::harness::zookeeper::{Installation, ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{Server, ServerOptions};

pub(super) struct Servers {
    pub(super) installation: Installation,
    zookeeper: ZooKeeper,
    subject: Subject,
    _home: tempfile::TempDir,
}

/// The server that is compared with ZooKeeper.
enum Subject {
    Quorate(Server),
    /// Another ZooKeeper: every difference is then an error of the test.
    ZooKeeper(ZooKeeper),
}

impl Servers {
    pub(super) async fn start() -> Servers {
        let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
        let home = tempfile::Builder::new().prefix("quorate-compat-").tempdir().unwrap();
        let options = ZooKeeperOptions {
            // As in Quorate by default, TTLs are allowed and quotas are enforced. Durability does not matter here, so
            // syncs are off. Containers are not deleted during a run.
            java_arguments: split(
                "-Xmx512m -XX:+UseSerialGC -Dzookeeper.extendedTypesEnabled=true -Dzookeeper.enforceQuota=true \
                 -Dzookeeper.forceSync=no -Dznode.container.checkIntervalMs=1000000000",
            ),
            // The shortest session outlasts a stall, and ends well before Quorate deletes an empty container.
            settings: split("tickTime=500 minSessionTimeout=3000 maxSessionTimeout=40000 4lw.commands.whitelist=*"),
        };
        let zookeeper = ZooKeeper::start(&installation, &home.path().join("zookeeper"), &options).await;
        let subject = if std::env::var("QUORATE_COMPAT_SUBJECT").is_ok_and(|subject| subject == "zookeeper") {
            Subject::ZooKeeper(ZooKeeper::start(&installation, &home.path().join("subject"), &options).await)
        } else {
            let arguments = split(
                "--zookeeper-tick-ms 500 --zookeeper-session-timeout-ms-max 40000 --zookeeper-words * \
                 --zookeeper-session-timeout-ms-min 3000 --zookeeper-connections-per-address 0",
            );
            Subject::Quorate(Server::start_with(ServerOptions { arguments, ..ServerOptions::default() }))
        };
        Servers { installation, zookeeper, subject, _home: home }
    }

    pub(super) fn zookeeper(&self) -> SocketAddr {
        self.zookeeper.address()
    }

    /// Returns the address of the server that is compared with ZooKeeper.
    pub(super) fn quorate(&self) -> SocketAddr {
        match &self.subject {
            Subject::Quorate(server) => server.address("zookeeper").parse().unwrap(),
            Subject::ZooKeeper(server) => server.address(),
        }
    }
}

fn split(text: &str) -> Vec<String> {
    text.split_whitespace().map(ToOwned::to_owned).collect()
}
