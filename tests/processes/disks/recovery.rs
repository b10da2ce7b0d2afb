//! Data directories that a server cannot use any more: damaged, without a part of their files, of another server, or of
//! a member whose ensemble is gone. Each error names the command that helps, and the tests run it as printed,
//! on a mount point.

use std::path::{Path, PathBuf};
use std::process::Output;

use quorate_tests::harness::{Server, ServerOptions, free_address, quorate_command, wait};
use serde_json::Value;

use crate::apis::http_session::HttpSession;
use crate::ensemble::{client_of, purge_log};
use crate::operations::advice::{command, run, set_aside_as_advised, wait_for_status};
use crate::operations::startup::{Configuration, count_voters, put, run_failing_server, wait_for_response};

pub(super) fn quorate(arguments: &[&str]) -> Output {
    quorate_command().args(arguments).output().unwrap()
}

/// Runs `quorate recover` with the arguments that a message of the server names.
pub(super) fn recover_as_advised(message: &str, data_dir: &Path) -> Value {
    let command = message.split('`').find_map(|text| text.strip_prefix("quorate recover "));
    assert_eq!(command, data_dir.to_str(), "{message}");
    let before = files(data_dir);
    let preview = quorate(&["--output", "json", "recover", command.unwrap(), "--dry-run"]);
    assert!(preview.status.success() && files(data_dir) == before, "{preview:?}");
    let output = quorate(&["--output", "json", "recover", command.unwrap(), "--yes"]);
    assert!(output.status.success(), "{output:?}");
    let [preview, recovered] =
        [&preview, &output].map(|output| serde_json::from_slice::<Value>(&output.stdout).unwrap());
    assert_eq!((&preview["zxid"], &preview["znodes"]), (&recovered["zxid"], &recovered["znodes"]));
    assert!(!files(Path::new(recovered["old_data"].as_str().unwrap())).is_empty(), "the old data is not kept");
    recovered
}

pub(super) fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> =
        entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    files.sort_unstable();
    files
}

pub(super) fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

pub(super) async fn status_of(server: &Server, path: &str) -> u16 {
    server.rest().get(&format!("/v1/znodes{path}")).await.unwrap().status.as_u16()
}

/// Changes four bytes of the record that creates this znode.
fn damage_record(data_dir: &Path, path: &str) {
    let segments = files(data_dir).into_iter().filter(|file| file.extension().is_some_and(|name| name == "qlog"));
    let mut damaged = 0;
    for segment in segments {
        let mut content = std::fs::read(&segment).unwrap();
        if let Some(at) = content.windows(path.len()).position(|window| window == path.as_bytes()) {
            content[at..at + 4].iter_mut().for_each(|byte| *byte ^= 0x55);
            std::fs::write(&segment, content).unwrap();
            damaged += 1;
        }
    }
    assert!(damaged > 0, "{path} is not in the log");
}

#[tokio::test]
async fn damaged_log_of_a_single_server_is_recovered_up_to_the_damage() {
    let configuration = Configuration::on_mount_points();
    let mut server = configuration.start_standalone("1");
    for path in ["/n1", "/n2", "/n3", "/n4", "/n5", "/n6", "/n7", "/n8"] {
        put(&server, path, "data").await;
    }
    let last = server.rest().get("/v1/stats/n3").await.unwrap();
    let last: Value = serde_json::from_slice(&last.body).unwrap();
    let last = last["czxid"].as_str().or(last["stat"]["czxid"].as_str()).expect("a stat has a czxid").to_owned();
    server.kill();
    drop(server);
    let data_dir = configuration.data_dir("1");
    damage_record(&data_dir, "/n4");

    let error = stderr(&run_failing_server(&data_dir, &[]));
    let log = data_dir.to_str().unwrap();
    let out = configuration.data_dir("before.snapshot");
    let replay = ["snapshot", "replay", "--log", log, "--out", out.to_str().unwrap()];
    let refused = stderr(&quorate(&replay));
    assert!(refused.contains(&format!("`--to {last}`")), "{refused}");
    let replayed = quorate(&[&replay[..], &["--to", &last]].concat());
    assert!(replayed.status.success(), "{replayed:?}");

    let recovered = recover_as_advised(&error, &data_dir);
    assert!(recovered["damage"].is_string() && recovered["lost_to"].is_string(), "{recovered}");
    let server = configuration.start_standalone("1");
    for (path, expected) in [("/n1", 200), ("/n3", 200), ("/n4", 404), ("/n8", 404)] {
        assert_eq!(status_of(&server, path).await, expected, "{path}");
    }
    put(&server, "/later", "works").await;
}

#[tokio::test]
async fn second_server_is_refused_without_the_lock_file() {
    let server = Server::start();
    std::fs::remove_file(server.data_dir().join("LOCK")).unwrap();
    let error = stderr(&run_failing_server(&server.data_dir(), &[]));
    assert!(error.contains("in use by another process"), "{error}");
}

#[tokio::test]
async fn deleted_meta_record_is_written_again_or_recovered_from_the_log() {
    let configuration = Configuration::on_mount_points();
    let mut server = configuration.start_standalone("1");
    put(&server, "/a", "1").await;
    let meta = server.data_dir().join("meta");
    std::fs::remove_file(&meta).unwrap();
    wait::until("a new meta record", async || meta.exists()).await;
    server.kill();
    server.restart();
    assert_eq!(status_of(&server, "/a").await, 200);

    server.kill();
    std::fs::remove_file(&meta).unwrap();
    let error = stderr(&run_failing_server(&server.data_dir(), &[]));
    recover_as_advised(&error, &server.data_dir());
    server.restart();
    assert_eq!(status_of(&server, "/a").await, 200);
}

#[tokio::test]
async fn servers_that_were_started_alone_without_writes_form_an_ensemble() {
    let configuration = Configuration::new();
    for name in ["1", "2", "3"] {
        let mut alone = configuration.start_standalone(name);
        // A client that only looks.
        HttpSession::open(&alone.rest()).await;
        alone.stop();
        alone.restart();
        alone.stop();
    }
    let servers = [1, 2, 3].map(|id| configuration.start_member(id, &id.to_string(), &[]));
    for server in &servers {
        wait_for_response(&server.rest(), "/readyz", |status, _| status == 200).await;
    }
    put(&servers[0], "/a", "1").await;
    wait_for_response(&servers[2].rest(), "/v1/znodes/a", |status, body| status == 200 && body == "1").await;
}

#[tokio::test]
async fn server_with_an_empty_tree_that_had_writes_keeps_its_history() {
    let configuration = Configuration::new();
    let mut alone = configuration.start_standalone("1");
    put(&alone, "/a", "1").await;
    let deleted = alone.rest().send(http::Method::DELETE, "/v1/znodes/a", &[], "").await.unwrap();
    assert!(deleted.status.is_success(), "{}", deleted.reason());
    alone.stop();
    // A new ensemble would wait for all three servers.
    let server = configuration.start_member(1, "1", &[]);
    wait_for_response(&server.rest(), "/readyz", |status, _| status == 200).await;
}

/// Three servers with a znode, which then stop.
async fn stopped_ensemble() -> Configuration {
    let configuration = Configuration::on_mount_points();
    let mut servers = [1, 2, 3].map(|id| configuration.start_member(id, &id.to_string(), &[]));
    for server in &servers {
        wait_for_response(&server.rest(), "/readyz", |status, _| status == 200).await;
    }
    put(&servers[0], "/a", "1").await;
    for server in &servers {
        wait_for_response(&server.rest(), "/v1/znodes/a", |status, _| status == 200).await;
    }
    servers.iter_mut().for_each(Server::stop);
    configuration
}

#[tokio::test]
async fn member_continues_alone_after_recovery() {
    let configuration = stopped_ensemble().await;
    let error = stderr(&run_failing_server(&configuration.data_dir("2"), &[]));
    let recovered = recover_as_advised(&error, &configuration.data_dir("2"));
    assert_eq!(recovered["members"], serde_json::json!([1, 2, 3]));
    let server = configuration.start_standalone("2");
    assert_eq!(status_of(&server, "/a").await, 200);
    put(&server, "/b", "2").await;
}

#[tokio::test]
async fn data_gets_another_server_id_after_recovery() {
    let configuration = stopped_ensemble().await;
    let error = configuration.refusal(2, "1");
    recover_as_advised(&error, &configuration.data_dir("1"));
    let servers = [(2, "1"), (1, "new-1"), (3, "new-3")].map(|(id, name)| configuration.start_member(id, name, &[]));
    wait_for_response(&servers[0].rest(), "/v1/cluster/members", |_, body| count_voters(body) == 3).await;
    wait_for_response(&servers[2].rest(), "/v1/znodes/a", |status, body| status == 200 && body == "1").await;
}

#[tokio::test]
async fn server_with_the_data_of_another_member_joins_without_it() {
    let configuration = stopped_ensemble().await;
    let data_dir = configuration.data_dir("2");
    run(&format!("rm -r DATA_DIR/*; cp -r {}/* DATA_DIR", configuration.data_dir("1").display()), &data_dir);
    set_aside_as_advised(&configuration.refusal(2, "2"), &data_dir);
    let servers = [1, 2, 3].map(|id| configuration.start(id));
    wait_for_response(&servers[1].rest(), "/v1/znodes/a", |status, body| status == 200 && body == "1").await;
    let refused = quorate(&["set-aside", data_dir.to_str().unwrap()]);
    assert!(!refused.status.success() && stderr(&refused).contains("in use"), "{refused:?}");
}

#[tokio::test]
async fn data_moves_to_a_new_volume_as_advised() {
    let configuration = Configuration::on_mount_points();
    let mut server = configuration.start_standalone("1");
    put(&server, "/a", "1").await;
    server.stop();
    run("mkdir DATA_DIR.old; mv DATA_DIR/* DATA_DIR.old", &server.data_dir());
    let error = stderr(&run_failing_server(&server.data_dir(), &[]));
    run(command(&error, "mkdir"), &server.data_dir());
    server.restart();
    assert_eq!(status_of(&server, "/a").await, 200);
}

#[tokio::test]
async fn server_with_a_zoo_cfg_starts_after_its_data_was_set_aside() {
    let configuration = Configuration::on_mount_points();
    let [zookeeper_dir, zoo_cfg] = ["2", "zoo.cfg"].map(|name| configuration.data_dir(name));
    std::fs::write(&zoo_cfg, format!("dataDir={}\nclientPort={}\n", zookeeper_dir.display(), free_address().port()))
        .unwrap();
    let arguments = vec!["--config".to_owned(), zoo_cfg.display().to_string()];
    let data_dir = Some(configuration.data_dir("1"));
    let mut server = Server::start_with(ServerOptions { data_dir, arguments, ..ServerOptions::default() });
    put(&server, "/a", "1").await;
    server.stop();
    // An import leaves ZooKeeper's files in place.
    run(
        "mkdir DATA_DIR/version-2; echo old | tee DATA_DIR/version-2/log.1 DATA_DIR/version-2/snapshot.1",
        &zookeeper_dir,
    );
    run("quorate set-aside DATA_DIR", &server.data_dir());
    server.restart();
    assert_eq!(status_of(&server, "/a").await, 404);
}

/// A running server whose disk is full, and whose snapshots are all damaged. Also returns the backup that it advises.
async fn damage_snapshots_on_full_disk(configuration: &Configuration) -> (Server, String) {
    let mut server = configuration.start_standalone("1");
    let data_dir = server.data_dir();
    let client = client_of(&server);
    for number in 0..12 {
        client.create(format!("/{number}"), "x".repeat(600_000)).await.unwrap();
    }
    drop(client.snapshot().await.unwrap());
    purge_log(&client).await;
    server.stop();
    // Nothing is left that the server could delete to make room for a snapshot.
    run("cd DATA_DIR; rm -f gen-*/archive-* gen-*/reserve.tmp $(ls gen-*/snap-*.qsnap | head -n -1)", &data_dir);
    run("cat /dev/zero > DATA_DIR/ballast || truncate --size=-1M DATA_DIR/ballast", &data_dir);
    server.restart();
    run("printf damage | dd of=$(ls DATA_DIR/gen-*/*.qsnap) bs=1 seek=5000 conv=notrunc", &data_dir);

    server.wait_for_log("not repaired yet: do not restart").await;
    let status = wait_for_status(&server, "not repaired yet: do not restart");
    let backup = configuration.data_dir("backup").display().to_string();
    let take = command(&status, "quorate backup").replace("FILE", &backup);
    run(&format!("{take} --server {}", server.address("grpc")), &data_dir);
    assert_eq!(server.rest().metric("quorate_files_unrepaired").await, 1);
    assert!(!server.log().contains("are repaired"), "{}", server.log());
    (server, backup)
}

#[tokio::test]
async fn repair_on_a_full_disk_is_reported_when_it_is_done() {
    let configuration = Configuration::on_mount_points();
    let (mut server, _) = damage_snapshots_on_full_disk(&configuration).await;
    run("rm DATA_DIR/ballast", &server.data_dir());
    server.wait_for_log("the damaged files are repaired").await;
    wait_for_status(&server, "has replaced the damaged data");
    server.kill();
    server.restart();
    assert_eq!(status_of(&server, "/0").await, 200);
}

#[tokio::test]
async fn backup_saves_a_server_that_ends_before_its_repair() {
    let configuration = Configuration::on_mount_points();
    let (mut server, backup) = damage_snapshots_on_full_disk(&configuration).await;
    let data_dir = server.data_dir();
    server.kill();
    run("rm DATA_DIR/ballast", &data_dir);
    let error = stderr(&run_failing_server(&data_dir, &[]));
    let advice = run(&format!("! {} --yes", command(&error, "quorate recover")), &data_dir);
    set_aside_as_advised(&advice, &data_dir);
    server.restart();
    let restore = command(&advice, "quorate restore").replace("FILE", &backup);
    run(&format!("{restore} --yes --server {}", server.address("grpc")), &data_dir);
    for number in 0..12 {
        assert_eq!(status_of(&server, &format!("/{number}")).await, 200);
    }
}
