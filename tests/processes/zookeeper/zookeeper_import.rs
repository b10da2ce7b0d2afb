//! Imports of real ZooKeeper data: all znodes, stats and sessions are the same as in ZooKeeper. The program in `record`
//! has created the data, and recorded the state that ZooKeeper returned.

mod ensembles;
mod files;
mod recorded_state;
#[path = "zookeeper_import/record/session.rs"]
mod session;

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_client::{Client, CreateMode, Reason, SessionCredential};
use quorate_jute::Request;
use quorate_tests::harness::{Server, ServerOptions, quorate_command};
use quorate_tree::Tree;
use quorate_types::{AclEntry, NodeKind, Path as ZnodePath, Perms, SessionId, Stat, Zxid};
use serde_json::Value;

use self::files::{ZooKeeperFiles, adler32, read_recording, versions};
use self::recorded_state::{RecordedSession, RecordedState, RecordedZnode};
use self::session::Session;
use crate::disks::snapshots::decode_snapshot;

/// The permission to read. Znodes that all clients can read are also compared through gRPC.
const READ: u32 = 1;

/// A znode that ZooKeeper has since version 3.5.
const CONFIG: &str = "/zookeeper/config";

/// Number of records after the last change, from the session that read the znodes.
const READER_RECORDS: usize = 2;

fn run_import(from: &Path, to: &Path, options: &[&str]) -> Output {
    let mut command = quorate_command();
    command.arg("import-zookeeper").arg(from).arg("--data-dir").arg(to).args(options);
    command.args(["--output", "json"]).output().unwrap()
}

fn import(from: &Path, to: &Path, options: &[&str]) -> Value {
    let output = run_import(from, to, options);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Runs an import that must fail and write nothing. Returns the error message.
fn run_failing_import(from: &Path, options: &[&str]) -> String {
    let target = tempfile::tempdir().unwrap();
    let output = run_import(from, target.path(), options);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stdout));
    assert!(!target.path().join("meta").exists());
    let error: Value = serde_json::from_slice(&output.stderr).unwrap();
    error["error"]["message"].as_str().unwrap().to_owned()
}

/// Reads the state in a new data directory.
fn read_state(data_dir: &Path) -> Tree {
    let files = fs::read_dir(data_dir.join("gen-0000000001")).unwrap().map(|entry| entry.unwrap().path());
    let snapshot = files.into_iter().find(|path| path.extension().is_some_and(|name| name == "qsnap")).unwrap();
    decode_snapshot([fs::read(snapshot).unwrap()])
}

fn expected_stat(recorded: &RecordedZnode) -> Stat {
    Stat {
        czxid: Zxid(recorded.czxid),
        mzxid: Zxid(recorded.mzxid),
        pzxid: Zxid(recorded.pzxid),
        ctime_ms: recorded.ctime_ms,
        mtime_ms: recorded.mtime_ms,
        version: recorded.version,
        cversion: recorded.cversion,
        aversion: recorded.aversion,
        ephemeral_owner: SessionId(recorded.owner),
        data_length: expected_data(recorded).map_or(0, |data| data.len() as u32),
        num_children: recorded.children,
    }
}

fn expected_data(recorded: &RecordedZnode) -> Option<Vec<u8>> {
    recorded.data.as_ref().map(|data| STANDARD.decode(data).unwrap())
}

/// Checks that the imported tree has the recorded znodes and sessions.
fn check_state(tree: &mut Tree, recorded: &RecordedState) {
    // Quorate adds the znode of the configuration, which versions before 3.5 do not have.
    let added = u32::from(recorded.znodes.iter().all(|znode| znode.path != CONFIG));
    // The cversion in a stat is twice the number of children ever created, minus the number of existing children.
    // The added znode counts only as an existing child.
    for znode in &recorded.znodes {
        let path = &znode.path;
        let mut stat = expected_stat(znode);
        if path == "/zookeeper" {
            stat.num_children += added;
            stat.cversion -= added as i32;
        }
        assert_eq!(tree.stat(path), Some(stat), "{path}");
        assert_eq!(
            tree.data(&ZnodePath::new(path.as_str()).unwrap()).unwrap().map(Vec::from),
            expected_data(znode),
            "{path}"
        );
        let entry = |(perms, scheme, id): &(u32, String, String)| AclEntry {
            perms: Perms(*perms),
            scheme: scheme.clone(),
            id: id.clone(),
        };
        assert_eq!(tree.acl(path).unwrap().entries(), znode.acl.iter().map(entry).collect::<Vec<_>>(), "{path}");
    }
    assert_eq!(tree.znode_count(), recorded.znodes.len() + added as usize);
    let sessions: Vec<_> =
        tree.sessions().map(|session| (session.id.0, session.timeout_ms, session.secret.0)).collect();
    let expected = recorded.sessions.iter().map(|session| {
        let password = STANDARD.decode(&session.password).unwrap();
        (session.id, session.timeout_ms, password.try_into().unwrap())
    });
    assert_eq!(sessions, expected.collect::<Vec<_>>());

    let view = tree.open_view();
    let mut walk = tree.walk(view, "/").unwrap();
    let kinds = std::iter::from_fn(|| tree.walk_next(&mut walk)).filter(|item| !item.kind.owner().is_some());
    let kinds: Vec<_> =
        kinds.filter(|item| item.kind != NodeKind::Persistent).map(|item| (item.path, item.kind)).collect();
    let expected = [
        ("/container", NodeKind::Container),
        ("/container-unused", NodeKind::Container),
        ("/ttl", NodeKind::Ttl { ttl_ms: 3_600_000 }),
    ];
    let is_recorded = |(path, _): &(&str, NodeKind)| recorded.znodes.iter().any(|znode| znode.path == *path);
    assert_eq!(
        kinds,
        expected.into_iter().filter(is_recorded).map(|(path, kind)| (path.to_owned(), kind)).collect::<Vec<_>>()
    );
    tree.close_view(view);
}

#[test]
fn imported_state_matches_zookeeper_in_all_snapshot_formats() {
    for version in versions() {
        let (dir, recorded) = read_recording(&version);
        // The compressed snapshots have no log beside them.
        let logs = ZooKeeperFiles::of(&version);
        let mut digests = Vec::new();
        for data_dir in ["plain", "gz", "snappy"].map(|format| dir.join(format)).iter().filter(|dir| dir.exists()) {
            let home = tempfile::tempdir().unwrap();
            let options = ["--log-dir", logs.home.path().to_str().unwrap()];
            let summary = import(data_dir, &home.path().join("new/data"), &options);
            assert_eq!(summary["zxid"], format!("{:#x}", recorded.zxid));
            assert_eq!(
                (&summary["doubts"], &summary["refused"]),
                (&Value::from(Vec::<Value>::new()), &Value::from(Vec::<Value>::new()))
            );
            let mut tree = read_state(&home.path().join("new/data"));
            check_state(&mut tree, &recorded);
            assert_eq!(summary["digest"], format!("{:032x}", tree.digest()));
            digests.push(tree.digest());
        }
        assert!(digests.windows(2).all(|pair| pair[0] == pair[1]), "{version}");
    }
}

#[tokio::test]
async fn server_continues_from_imported_data() {
    let (dir, recorded) = read_recording(versions().last().unwrap());
    let home = tempfile::tempdir().unwrap();
    let data_dir = home.path().join("data");
    import(&dir.join("plain"), &data_dir, &[]);
    let options = ServerOptions { data_dir: Some(data_dir), ..ServerOptions::default() };
    let mut server = Server::start_with(options);
    let client = Client::builder().addresses([server.address("grpc").to_owned()]).build();
    let is_open =
        |znode: &&RecordedZnode| znode.acl.iter().any(|(perms, scheme, _)| perms & READ != 0 && scheme == "world");
    // The TTL znode expires as soon as a server leads, which changes the stat of its parent.
    let is_unchanged = |znode: &&RecordedZnode| znode.path != "/ttl" && znode.path != "/";
    for znode in recorded.znodes.iter().filter(is_open).filter(is_unchanged) {
        let found = client.get(&znode.path).await.unwrap();
        let stat = expected_stat(znode);
        let found_stat = found.stat;
        assert_eq!(found.data.map(Vec::from), expected_data(znode), "{}", znode.path);
        assert_eq!((found_stat.czxid, found_stat.mzxid, found_stat.pzxid), (stat.czxid.0, stat.mzxid.0, stat.pzxid.0));
        assert_eq!((found_stat.ctime_ms, found_stat.mtime_ms), (stat.ctime_ms, stat.mtime_ms));
        let versions = (found_stat.version, found_stat.cversion, found_stat.aversion);
        assert_eq!(versions, (stat.version, stat.cversion, stat.aversion), "{}", znode.path);
        assert_eq!((found_stat.ephemeral_owner, found_stat.num_children), (znode.owner, znode.children));
    }
    // Sequence numbers continue, and new zxids are greater than all that ZooKeeper's clients have seen.
    let created = client.create("/queue/job-", "").mode(CreateMode::PersistentSequential).await.unwrap();
    assert_eq!(created.path, "/queue/job-0000000005");
    assert!(created.stat.czxid > recorded.zxid);

    // Sessions can be used with the password from ZooKeeper.
    let [one, other] = &recorded.sessions[..] else { panic!("{:?}", recorded.sessions) };
    let credential = |session: &RecordedSession, password: &str| SessionCredential {
        session_id: session.id,
        secret: STANDARD.decode(password).unwrap().into(),
    };
    client.keep_alive_once(&credential(one, &one.password)).await.unwrap();
    let refused = client.keep_alive_once(&credential(one, &other.password)).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::AuthFailed);
    client.close_raw(&credential(other, &other.password)).await.unwrap();
    server.stop();
    server.restart();
    let client = Client::builder().addresses([server.address("grpc").to_owned()]).build();
    assert!(client.exists("/members/one").await.unwrap().stat.is_some());
    assert!(client.exists("/members/other").await.unwrap().stat.is_none());
}

#[test]
fn zookeeper_client_reconnects_to_its_session() {
    let (dir, recorded) = read_recording(versions().last().unwrap());
    let home = tempfile::tempdir().unwrap();
    import(&dir.join("plain"), home.path(), &[]);
    let data_dir = Some(home.path().to_owned());
    let server = Server::start_with(ServerOptions { data_dir, ..ServerOptions::default() });
    let address = server.address("zookeeper").parse().unwrap();
    let known = &recorded.sessions[0];
    let mut session = Session::open(address, Some((known, recorded.zxid))).unwrap();
    assert_eq!(session.recorded(), *known);
    let is_owned = |znode: &&RecordedZnode| znode.owner == known.id;
    for znode in recorded.znodes.iter().filter(is_owned) {
        assert_eq!(session.read(&znode.path).unwrap().0, *znode);
    }
    let set = Request::SetData { path: "/members/one".into(), data: Some(b"still here"), version: 0 };
    session.write(&set).unwrap();
    let other = RecordedSession { password: recorded.sessions[1].password.clone(), ..known.clone() };
    assert!(Session::open(address, Some((&other, recorded.zxid))).is_err());
    assert!(session.close().unwrap() > recorded.zxid);
    let (_, members) = Session::open(address, None).unwrap().read("/members").unwrap();
    assert_eq!(members, ["other"]);
}

#[test]
fn incomplete_last_record_is_ignored() {
    let files = ZooKeeperFiles::new();
    let (log, offsets) = files.record_offsets();
    files.change(&log, |content| content.truncate(offsets[offsets.len() - 1 - READER_RECORDS] - 5));
    let target = tempfile::tempdir().unwrap();
    let summary = import(files.home.path(), target.path(), &[]);
    assert!(summary["notes"][0].as_str().unwrap().contains("incomplete record"), "{summary}");
    let tree = read_state(target.path());
    assert_eq!(tree.data(&ZnodePath::new("/last").unwrap()).unwrap().as_deref(), Some(&b"1"[..]));
    assert_eq!(tree.stat("/last").unwrap().version, 0);
}

#[test]
fn older_snapshot_with_more_of_the_log_has_the_same_state() {
    let files = ZooKeeperFiles::new();
    let target = tempfile::tempdir().unwrap();
    let expected = import(files.home.path(), target.path(), &["--dry-run"]);
    let snapshots = files.newest_first("snapshot.");
    for (damaged, snapshot) in snapshots.iter().enumerate() {
        let summary = import(files.home.path(), target.path(), &["--dry-run"]);
        assert_eq!((&summary["digest"], &summary["doubts"]), (&expected["digest"], &Value::from(Vec::<Value>::new())));
        assert_eq!(
            (summary["files"][0].as_str(), summary["notes"].as_array().unwrap().len()),
            (Some(&**snapshot), damaged)
        );
        match damaged % 3 {
            0 => files.change(snapshot, |content| content[200] ^= 1),
            1 => files.change(snapshot, |content| content.truncate(content.len() / 2)),
            _ => files.change(snapshot, Vec::clear),
        }
    }
    // Without a snapshot, the log is sufficient: it starts with the first txn.
    let summary = import(files.home.path(), target.path(), &["--dry-run"]);
    assert_eq!(
        (&summary["digest"], summary["notes"].as_array().unwrap().len()),
        (&expected["digest"], snapshots.len())
    );
    assert_eq!(fs::read_dir(target.path()).unwrap().count(), 0, "a dry run has written files");
    files.remove(files.newest_first("log.").last().unwrap());
    let message = run_failing_import(files.home.path(), &["--force"]);
    assert!(message.contains("does not start with the first txn; snapshot."), "{message}");
}

#[test]
fn log_directory_alone_is_refused_with_a_hint() {
    let files = ZooKeeperFiles::new();
    files.newest_first("snapshot.").iter().for_each(|name| files.remove(name));
    files.remove(files.newest_first("log.").last().unwrap());
    let message = run_failing_import(files.home.path(), &[]);
    assert!(message.contains("does not start with the first txn. If zoo.cfg sets `dataLogDir`"), "{message}");
}

#[test]
fn missing_and_damaged_files_are_detected_and_force_imports_the_rest() {
    // Without `--force`, the import fails with this message. With `--force`, a server can use the imported data.
    let check = |files: &ZooKeeperFiles, expected: &str| {
        let message = run_failing_import(files.home.path(), &[]);
        assert!(message.contains(expected) && message.contains("--force"), "{message}");
        let target = tempfile::tempdir().unwrap();
        let summary = import(files.home.path(), target.path(), &["--force"]);
        assert!(summary["doubts"].to_string().contains(expected), "{summary}");
        let mut server =
            Server::start_with(ServerOptions { data_dir: Some(target.path().to_owned()), ..ServerOptions::default() });
        server.stop();
    };
    // A missing log file after the only remaining snapshot.
    let files = ZooKeeperFiles::new();
    files.newest_first("snapshot.").iter().rev().skip(1).for_each(|snapshot| files.remove(snapshot));
    files.remove(&files.newest_first("log.")[1]);
    check(&files, "records between them are missing");

    // A snapshot that ZooKeeper began to write after the last change, without the log.
    let files = ZooKeeperFiles::new();
    files.newest_first("log.").iter().for_each(|name| files.remove(name));
    fs::rename(files.path(&files.newest_first("snapshot.")[0]), files.path("snapshot.100")).unwrap();
    check(&files, "there is no log");

    // A snapshot that ZooKeeper began to write at the first txn, without the log of the changes since then.
    for version in versions() {
        let files = ZooKeeperFiles::of(&version);
        let snapshots = files.newest_first("snapshot.");
        [&snapshots[1..], &files.newest_first("log.")].concat().iter().for_each(|name| files.remove(name));
        fs::rename(files.path(&snapshots[0]), files.path("snapshot.1")).unwrap();
        check(&files, "the snapshot contains changes up to");
    }

    // Only the log of the last epoch.
    let files = ZooKeeperFiles::new();
    files.create(0x3_0000_0001, "/later", b"");
    let (log, offsets) = files.record_offsets();
    files.change(&log, |content| drop(content.drain(offsets[0]..offsets[offsets.len() - 2])));
    let others = [files.newest_first("snapshot."), files.newest_first("log.").split_off(1)].concat();
    others.iter().for_each(|name| files.remove(name));
    fs::rename(files.path(&log), files.path("log.300000001")).unwrap();
    check(&files, "txns of earlier epochs may be missing");

    // A changed byte in a record.
    let files = ZooKeeperFiles::new();
    let (log, offsets) = files.record_offsets();
    files.change(&log, |content| content[offsets[offsets.len() - 2] + 20] ^= 1);
    check(&files, "does not match its checksum");

    // A changed byte with a matching checksum.
    let files = ZooKeeperFiles::new();
    let (log, offsets) = files.record_offsets();
    files.change(&log, |content| {
        let last = offsets.len() - 1 - READER_RECORDS;
        let entry = offsets[last - 1] + 12..offsets[last] - 1;
        // A byte of the time of the last change.
        content[entry.start + 27] ^= 1;
        let sum = adler32(&content[entry.clone()]);
        // The lower half of the checksum. The 4 bytes before the entry are its length.
        content[entry.start - 8..entry.start - 4].copy_from_slice(&sum.to_be_bytes());
    });
    check(&files, "the imported znodes do not match ZooKeeper's digest");
}

#[test]
fn znodes_above_the_limits_are_listed_and_can_be_left_out() {
    let files = ZooKeeperFiles::new();
    let (_, recorded) = read_recording(versions().last().unwrap());
    let [long, too_long] = [5_000, 66_000].map(|length| format!("/long/{}", "x".repeat(length)));
    let znodes = [
        ("/large", vec![0; 16 << 20]),
        ("/large/below", vec![]),
        ("/long", vec![]),
        (&long, vec![0; 2_000_000]),
        (&too_long, vec![]),
        ("/\u{1f600}", vec![]),
    ];
    for (number, (path, data)) in znodes.iter().enumerate() {
        files.create(recorded.zxid + 1 + number as u64, path, data);
    }
    let message = run_failing_import(files.home.path(), &[]);
    for expected in ["/large: the data has 16777216 bytes", "/long/x", "66006 bytes", "/\u{1f600}: ", "--leave-out"] {
        assert!(message.contains(expected), "{message}");
    }
    let target = tempfile::tempdir().unwrap();
    let summary = import(files.home.path(), target.path(), &["--leave-out"]);
    assert_eq!((summary["refused"].as_array().unwrap().len(), &summary["below_refused"]), (3, &Value::from(1)));
    let tree = read_state(target.path());
    let exists = znodes.iter().map(|(path, _)| tree.stat(path).is_some());
    assert_eq!(exists.collect::<Vec<_>>(), [false, false, true, true, false, false]);
    // The parent's pzxid is as if the left-out znodes had been deleted.
    assert_eq!(tree.stat("/").unwrap().pzxid, Zxid(recorded.zxid + znodes.len() as u64));
}

#[test]
fn files_in_use_are_refused() {
    let files = ZooKeeperFiles::new();
    let newest = files.path(&files.newest_first("log.")[0]);
    let mut open_log = fs::File::options().append(true).open(newest).unwrap();
    open_log.write_all(&[0]).unwrap();
    let message = run_failing_import(files.home.path(), &[]);
    assert!(message.contains(&format!("process {}", std::process::id())), "{message}");
    import(files.home.path(), Path::new("nowhere"), &["--dry-run"]);
    drop(open_log);

    // A ZooKeeper server without an open log file is detected by the `dataDir` in its configuration.
    let configuration = files.home.path().join("zoo.cfg");
    fs::write(&configuration, format!("clientPort=2181\ndataDir = {}\n", files.home.path().display())).unwrap();
    let program = ["-c", "read forever; true", "org.apache.zookeeper.server.quorum.QuorumPeerMain"];
    let mut idle = Command::new("sh").args(program).arg(configuration).stdin(Stdio::piped()).spawn().unwrap();
    let message = run_failing_import(files.home.path(), &[]);
    assert!(message.contains(&format!("process {}", idle.id())), "{message}");
    drop(idle.stdin.take());
    idle.wait().unwrap();

    let target = tempfile::tempdir().unwrap();
    import(files.home.path(), target.path(), &[]);
    let output = run_import(files.home.path(), target.path(), &[]);
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(error.contains("a server already") && error.contains("--data-dir"), "{error}");

    let empty = tempfile::tempdir().unwrap();
    assert!(run_failing_import(empty.path(), &[]).contains("zoo.cfg"));
    fs::create_dir(empty.path().join("version-2")).unwrap();
    assert!(run_failing_import(empty.path(), &[]).contains("neither snapshots nor logs"));
}
