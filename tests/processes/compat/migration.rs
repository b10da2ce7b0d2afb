//! Migration while a client is connected: ZooKeeper is stopped, its data is imported, and Quorate serves at the same
//! address. The client keeps its session, its ephemeral znodes, its lock and its watches.

use std::path::Path;
use std::process::Stdio;

use quorate_tests::harness::zookeeper::{Installation, ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{Server, ServerOptions, quorate_command, wait};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;

use super::clients::{run, source};

#[tokio::test]
async fn client_session_survives_the_migration_from_zookeeper() {
    let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let home = tempfile::tempdir().unwrap();
    let zookeeper_dir = home.path().join("zookeeper");
    let quorate_dir = home.path().join("quorate");
    let zookeeper = ZooKeeper::start(&installation, &zookeeper_dir, &ZooKeeperOptions::default()).await;
    let address = zookeeper.address().to_string();

    let mut client = Command::new(source("../kazoo/run"));
    client.arg("python").arg(source("migration.py")).arg(&address).kill_on_drop(true);
    let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut output = BufReader::new(client.stdout.take().unwrap()).lines();
    let ready = wait::on("the session of the client", output.next_line()).await;
    assert_eq!(ready.unwrap().as_deref(), Some("ready"));

    drop(zookeeper);
    let mut import = Command::from(quorate_command());
    import.arg("import-zookeeper").arg(zookeeper_dir.join("data")).arg("--data-dir").arg(&quorate_dir);
    run(&mut import, Stdio::null()).await;
    let arguments = vec!["--zookeeper".to_owned(), address];
    let _server =
        Server::start_with(ServerOptions { data_dir: Some(quorate_dir), arguments, ..ServerOptions::default() });
    client.stdin.take().unwrap().write_all(b"\n").await.unwrap();
    let status = wait::on("the end of the client", client.wait()).await.unwrap();
    assert!(status.success(), "the client failed after the migration: {status}");
}
