//! `backup` and `snapshot inspect`: a backup is the exact state at one zxid, and damaged files are detected.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_client::Client;
use quorate_tests::harness::{Server, ServerOptions, remove_settings, server_binary, wait};
use quorate_tree::Tree;

use super::{Cli, RunningCommand, parse_zxid};
use crate::disks::snapshots::decode_snapshot;

fn read_state(file: &Path) -> Tree {
    decode_snapshot([std::fs::read(file).unwrap()])
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

fn list_files(dir: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// Increments `/count`, and creates a znode for each count in the same txn, until `stop` is set. Returns the counts by
/// the zxids of their txns.
async fn count_until_stopped(address: String, stop: Arc<AtomicBool>) -> BTreeMap<u64, u64> {
    let client = Client::builder().addresses([address]).build();
    client.create("/count", "0").await.unwrap();
    let mut counts = BTreeMap::new();
    for count in 1.. {
        let multi = client.multi().add(client.set("/count", count.to_string()));
        multi.add(client.create(format!("/n{count}"), "")).await.unwrap().into_result().unwrap();
        counts.insert(client.exists("/count").await.unwrap().stat.unwrap().mzxid, count);
        if stop.load(Ordering::Relaxed) {
            return counts;
        }
    }
    unreachable!("`stop` is set earlier")
}

#[test]
fn backup_during_writes_is_the_exact_state_at_one_zxid() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let counting = count_until_stopped(server.address("grpc").to_owned(), Arc::clone(&stop));
    let counting = std::thread::spawn(|| runtime().block_on(counting));
    let mut states = Vec::new();
    for number in 0..3 {
        let file = dir.path().join(format!("{number}.snapshot"));
        let printed = cli.json(&["backup", file.to_str().unwrap()]);
        let state = read_state(&file);
        assert_eq!(parse_zxid(&printed["zxid"]), state.applied().0);
        assert_eq!(printed["digest"], format!("{:032x}", state.digest()));
        assert_eq!(printed["znodes"], state.znode_count());
        let inspected = cli.json(&["snapshot", "inspect", file.to_str().unwrap()]);
        assert_eq!(printed, inspected, "`snapshot inspect` and `backup` print different results");
        states.push(state);
        wait::until_blocking("a later write", || cli.json(&["status"])["zxid"] != printed["zxid"]);
    }
    assert_eq!(list_files(dir.path()).len(), 3, "a partial file remains");
    stop.store(true, Ordering::Relaxed);
    let counts = counting.join().unwrap();
    for state in &states {
        let expected = counts.range(..=state.applied().0).next_back().map_or(0, |(_, count)| *count);
        let root = state.stat("/").unwrap();
        let data = state.data(&quorate_types::Path::new("/count").unwrap());
        let count: u64 = data.map_or(0, |data| std::str::from_utf8(&data.unwrap()).unwrap().parse().unwrap());
        // The root has a child for each count, `/zookeeper`, and `/count` once it was created.
        let children = expected + 1 + u64::from(state.stat("/count").is_some());
        assert_eq!((count, u64::from(root.num_children)), (expected, children), "at {}", state.applied());
    }
    assert!(states.last().unwrap().applied() > states[0].applied(), "no write between the backups");
    // Without writes, a backup has the digest of the server.
    let file = dir.path().join("last");
    cli.run_ok(&["backup", file.to_str().unwrap()]);
    let state = read_state(&file);
    assert_eq!(cli.json(&["status"])["digest"], format!("{:032x}", state.digest()));
    // A backup through the HTTP API lacks the id of the timeline.
    let by_http = runtime().block_on(server.rest().get("/v1/cluster/snapshot")).unwrap();
    let by_http = decode_snapshot([by_http.body]);
    assert_eq!((by_http.timeline(), by_http.applied()), (None, state.applied()));
    assert_eq!(by_http.znode_count(), state.znode_count());
}

#[test]
fn backup_needs_force_to_replace_a_file_and_is_readable_by_its_owner_only() {
    use std::os::unix::fs::PermissionsExt as _;
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("b");
    let file = file.to_str().unwrap();
    std::fs::write(file, "precious").unwrap();
    cli.run_failing(&["backup", file], 1, &format!("quorate: {file} exists; --force replaces it\n"));
    assert_eq!(std::fs::read_to_string(file).unwrap(), "precious");
    let printed = cli.run_ok(&["backup", file, "--force"]);
    assert!(printed.starts_with(&format!("file     {file} (")), "{printed}");
    assert_eq!(std::fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o600);
    let piped = cli.command(&["backup", "-"]).output().unwrap();
    assert_eq!(piped.stdout, std::fs::read(file).unwrap());
    assert!(String::from_utf8(piped.stderr).unwrap().contains("zxid     0x1"));
}

#[test]
fn restore_without_a_terminal_needs_yes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("b");
    let file = file.to_str().unwrap();
    cli.run_ok(&["backup", file]);
    let refused = cli.run(&["restore", file]);
    let error = "\nquorate: replacing the whole state of the ensemble with the state above needs --yes: standard input \
                 is not a terminal\n";
    assert!(refused.code == 2 && refused.stderr.ends_with(error), "{refused:?}");
}

#[test]
fn backup_and_restore_need_all_permissions_on_the_root() {
    // In a trusted network, no other ACL counts.
    let server = Server::start_with(ServerOptions { arguments: vec!["--insecure".to_owned()], ..Default::default() });
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("all.snapshot");
    let backup = || cli.run(&["backup", "--force", file.to_str().unwrap()]);
    let by_http = || runtime().block_on(server.rest().get("/v1/cluster/snapshot")).unwrap();
    assert_eq!((backup().code, by_http().status.as_u16()), (0, 200));
    // ACL entries with the scheme `ip` do not apply to clients of a server's HTTP API.
    assert_eq!(cli.run(&["setAcl", "/", "world:anyone:ra,ip:127.0.0.1:cdrwa"]).code, 0);
    assert_eq!((backup().code, by_http().reason().as_str()), (0, "NO_AUTH"));
    assert_eq!(cli.run(&["setAcl", "/", "world:anyone:ra"]).code, 0);
    for refused in [backup(), cli.run(&["restore", "--yes", file.to_str().unwrap()])] {
        assert!(refused.code != 0 && refused.stderr.contains("the ACL of /"), "{refused:?}");
    }
}

#[test]
fn inspect_reports_the_offset_of_the_damage() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    cli.run_ok(&["create", "/a", "some data"]);
    let file = dir.path().join("b");
    let file = file.to_str().unwrap();
    cli.run_ok(&["backup", file]);
    let backup = std::fs::read(file).unwrap();
    let check = |bytes: &[u8], message: &str| {
        std::fs::write(file, bytes).unwrap();
        cli.run_failing(&["snapshot", "inspect", file], 1, &format!("quorate: {file}: damaged at offset {message}\n"));
    };
    let mut changed = backup.clone();
    changed[backup.len() - 100] ^= 1;
    let chunk_offset = backup.windows(4).position(|tag| tag == b"CHNK").unwrap();
    check(&changed, &format!("{chunk_offset}: the chunk does not match its checksum"));
    check(&backup[..backup.len() - 1], &format!("{}: unexpected end of data", backup.len() - 1));
    check(b"short", "5: unexpected end of data");
    check(&[b'x'; 100], "0: no snapshot of a known format begins here");
    let undamaged = cli.run_with(&["snapshot", "inspect", "-", "--output", "json"], &backup);
    assert_eq!(undamaged.code, 0, "{undamaged:?}");
}

#[test]
fn backup_that_is_cut_off_leaves_no_file() {
    let server = Server::start();
    let dir = tempfile::tempdir().unwrap();
    for path in ["/a", "/b", "/c"] {
        assert_eq!(Cli::of(&server).run_with(&["create", path, "-"], &vec![b'x'; 1_000_000]).code, 0);
    }
    let relay = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.address("grpc").to_owned();
    let cli = Cli::at(&relay.local_addr().unwrap().to_string());
    std::thread::spawn(move || {
        for near in relay.incoming().flatten() {
            let far = TcpStream::connect(&address).unwrap();
            let mut requests = near.try_clone().unwrap();
            let mut to_server = far.try_clone().unwrap();
            std::thread::spawn(move || io::copy(&mut requests, &mut to_server));
            std::thread::spawn(move || {
                io::copy(&mut far.take(2_000_000), &mut &near).and(near.shutdown(Shutdown::Both))
            });
        }
    });
    let output = cli.run(&["backup", dir.path().join("b").to_str().unwrap()]);
    assert!(output.code != 0 && list_files(dir.path()).is_empty(), "{output:?}");
}

#[test]
fn failed_or_interrupted_backup_leaves_no_file() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("b");
    let start = |mut command: Command| {
        let backup = RunningCommand::start(&mut command);
        wait::until_blocking("the partial file", || !list_files(dir.path()).is_empty());
        backup
    };
    let arguments = ["backup", file.to_str().unwrap()];
    // A paused server sends no data, so the backup cannot finish early.
    server.pause();
    let backup = start(cli.command(&arguments));
    server.kill();
    let output = backup.wait();
    assert_eq!(output.code, 6, "{output:?}");
    assert!(list_files(dir.path()).is_empty(), "{output:?}");

    server.restart();
    server.pause();
    for signal in ["TERM", "HUP"] {
        let backup = start(cli.command(&arguments));
        backup.signal(signal);
        let output = backup.wait();
        assert_eq!((output.code, output.stderr.as_str()), (1, "quorate: interrupted: nothing was written\n"));
        assert!(list_files(dir.path()).is_empty(), "SIG{signal}");
    }
    let mut nohup = Command::new("nohup");
    remove_settings(&mut nohup);
    nohup.arg(server_binary()).args(["--server", server.address("grpc")]).args(arguments);
    let backup = start(nohup);
    backup.signal("HUP");
    server.resume();
    let output = backup.wait();
    assert_eq!(output.code, 0, "{output:?}");
    assert_eq!(list_files(dir.path()), [file]);
}

#[test]
fn series_keeps_the_latest_backups_and_other_files() {
    let mut server = Server::start();
    let dir = tempfile::tempdir().unwrap();
    let cli = Cli::of(&server);
    let series = dir.path().to_str().unwrap();
    let last_backup = || runtime().block_on(server.rest().metric("quorate_backup_timestamp_seconds"));
    let [oldest, old, of_wrong_clock, abandoned, other] = [
        "20200101T000000Z.qsnap",
        "20210101T000000Z.qsnap",
        "29990101T000000Z.qsnap",
        "20200102T000000Z.qsnap.7.partial",
        "before-update.qsnap",
    ]
    .map(|name| dir.path().join(format!("quorate-{name}")));
    for file in [&oldest, &old, &of_wrong_clock, &abandoned, &other] {
        std::fs::File::create(file).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    let sorted_files = || list_files(dir.path()).into_iter().collect::<std::collections::BTreeSet<_>>();
    let back_up = |keep| PathBuf::from(cli.json(&["backup", "--keep", keep, series])["file"].as_str().unwrap());
    assert_eq!(last_backup(), 0);
    let first = back_up("3");
    assert_eq!(sorted_files(), [old, first, of_wrong_clock, other.clone()].into());
    assert!(last_backup() > 1_700_000_000);
    cli.run_ok(&["create", "/later"]);
    // A directory with the name of a backup cannot be deleted as a file.
    let undeletable = dir.path().join("quorate-20220101T000000Z.qsnap");
    std::fs::create_dir(&undeletable).unwrap();
    let backed_up = cli.run(&["--output", "json", "backup", "--keep", "1", series]);
    assert!(backed_up.code == 0 && backed_up.stderr.contains("cannot delete old backups"), "{backed_up:?}");
    std::fs::remove_dir(undeletable).unwrap();
    assert_eq!(sorted_files().len(), 2);
    let second = back_up("1");
    assert!(read_state(&second).stat("/later").is_some());

    cli.run_ok(&["setAcl", "/", "world:anyone:r"]);
    let report = async { Client::builder().addresses([server.address("grpc")]).build().report_backup().await };
    assert_eq!(runtime().block_on(report).unwrap_err().reason(), quorate_client::Reason::NoAuth);

    server.kill();
    assert_eq!(cli.run(&["backup", "--keep", "1", series]).code, 6);
    assert_eq!(sorted_files(), [second, other].into(), "a failed backup deletes nothing");
    cli.run_failing(&["backup", "--keep", "1", "-"], 2, "quorate: --keep needs a directory, and - is none\n");
}

#[test]
fn export_for_zookeeper_has_only_schemes_that_it_knows() {
    let server = Server::start();
    let dir = tempfile::tempdir().unwrap();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/private", "x", "ip:127.0.0.1:cdrwa,subtree:protected:"]);
    let summary = cli.json(&["export-zookeeper", dir.path().to_str().unwrap()]);
    let file = std::fs::read(summary["file"].as_str().unwrap()).unwrap();
    let text = String::from_utf8_lossy(&file);
    assert!(summary["protected_subtrees"] == 1 && text.contains("127.0.0.1") && !text.contains("subtree"), "{text:?}");
}
