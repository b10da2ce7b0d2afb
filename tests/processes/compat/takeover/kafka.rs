//! A Kafka broker that keeps its metadata in ZooKeeper notices a reconnection, and nothing else.

use std::fs::File;
use std::path::Path;
use std::process::Stdio;

use quorate_tests::harness::free_address;
use quorate_tests::harness::zookeeper::Installation;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;

use super::PATIENCE;
use super::fleet::{Fleet, FleetOptions};
use crate::compat::clients::{java, source};

#[tokio::test]
#[ignore = "needs minutes: tests/run --long takeovers"]
async fn kafka_only_reconnects() {
    let installation = Installation::of_kafka(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let mut fleet = Fleet::start(FleetOptions::default()).await;
    let home = tempfile::tempdir().unwrap();
    let address = free_address();
    let settings = home.path().join("server.properties");
    let log = home.path().join("log");
    let text = format!(
        "broker.id=1\nlisteners=PLAINTEXT://{address}\nlog.dirs={}\nzookeeper.connect={}/kafka\n\
         zookeeper.session.timeout.ms=40000\noffsets.topic.replication.factor=1\n",
        home.path().join("topics").display(),
        fleet.relay_addresses()
    );
    std::fs::write(&settings, text).unwrap();
    let mut broker = Command::new("java");
    broker.args(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"]).arg(installation.class_path());
    broker.arg("kafka.Kafka").arg(&settings).stderr(File::create(&log).unwrap());
    let _broker = broker.kill_on_drop(true).spawn().unwrap();

    let mut user = java(&installation);
    user.arg(source("../takeover/KafkaUser.java"))
        .arg(address.to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut user = user.kill_on_drop(true).spawn().unwrap();
    let mut input = user.stdin.take().unwrap();
    let mut output = BufReader::new(user.stdout.take().unwrap()).lines();
    // The controller creates a topic only if its watch fires.
    let mut use_topic = async |name: &str| {
        input.write_all(format!("{name}\n").as_bytes()).await.unwrap();
        assert_eq!(
            output.next_line().await.unwrap().as_deref(),
            Some(name),
            "{}",
            std::fs::read_to_string(&log).unwrap()
        );
    };
    // A broker that loses its session registers again, and elects a controller in another epoch.
    let identity = async |fleet: &Fleet| {
        fleet.output(&["sync"]).await;
        let mut stats = Vec::new();
        for path in ["/kafka/brokers/ids/1", "/kafka/controller", "/kafka/controller_epoch"] {
            stats.push(fleet.output(&["get", "-s", path]).await);
        }
        stats
    };

    use_topic("relayed").await;
    fleet.wait_until_ready().await;
    let before = identity(&fleet).await;
    fleet.takeover(&[PATIENCE]).await;
    fleet.stop_zookeeper().await;
    use_topic("taken-over").await;
    assert_eq!(identity(&fleet).await, before);
    fleet.go_back().await;
    use_topic("given-back").await;
    fleet.wait_until_ready().await;
    assert_eq!(identity(&fleet).await, before);
    drop(input);
    assert!(user.wait().await.unwrap().success(), "the producer or the consumer has failed");

    let log = std::fs::read_to_string(&log).unwrap();
    assert!(log.matches("Session establishment complete").count() >= 3, "{log}");
    let is_trouble = |line: &&str| line.contains("] ERROR ") || line.contains("Session expired");
    assert_eq!(log.lines().filter(is_trouble).collect::<Vec<_>>(), [""; 0]);
}
