//! `quorate export` from a backup or a data directory, and its pipe into `quorate apply`.

use std::fs;
use std::process::Command;

use quorate_client::recipes::{CachedTree, Lock};
use quorate_client::{Acl, TreeNode};
use quorate_tests::harness::{Server, WAIT_MAX};
use tokio::time::timeout;

use super::terminal::{Terminal, check, client_of, read};
use super::{Cli, run_to_end};
use crate::security::auth_files::AuthFiles;

impl Terminal {
    /// Checks that an export fails without any output, and that `apply` refuses the pipe.
    #[track_caller]
    fn check_refused(&self, arguments: &str, code: i32, message: &str) {
        let [export, apply] = self.pipe(&format!("export {arguments}"), "apply - --to /app --prune");
        check(export, code, message);
        check(apply, 1, "it is empty");
    }
}

#[tokio::test]
async fn export_without_a_server_equals_that_of_the_server() {
    let mut server = Server::start();
    let it = Terminal::of(&server);
    let client = client_of(&server);
    it.ok("backup old");
    it.cli.run_lines(&[
        "create -p /app/zookeeper/empty ''",
        "create /apple",
        "create -c /app/jobs",
        "create -s /app/jobs/job- first",
        "create -s /app/jobs/job- second",
        "delete /app/jobs/job-0000000001",
        "create -t 10m /app/lease",
        "create /app/team x ip:127.0.0.1:cdrwa,digest:bob:c2VjcmV0:r,subtree:protected:",
        "create /app/team/key secret",
    ]);
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let _held = Lock::new(&session, "/app/lock").acquire().await.unwrap();
    it.ok("set /app/lock value");
    let last = &it.cli.json(&["create", "/app/last"])["stat"];
    it.ok("backup saved");
    let cases = ["/", "/app -e --format json", "/app --format tar", "/ --chroot /app", "/team --chroot /app", "/apple"];
    let online = cases.map(|case| it.ok(&format!("export {case}")));
    let mistake = client.set("/app/last", "wrong").await.unwrap().stat.mzxid;
    server.kill();

    for (case, online) in cases.iter().zip(&online) {
        assert_eq!(&it.ok(&format!("export {case} --backup saved")), online, "{case}");
    }
    let [zxid, time] = ["czxid", "ctime"].map(|key| last[key].as_str().unwrap());
    for limit in [format!("--before {mistake:#x}"), format!("--to {zxid}"), format!("--to-time {time}")] {
        let output = it.run(&format!("export --backup old --log data {limit}"));
        assert_eq!(check(output, 0, &format!("without  {mistake:#x}")), online[0], "{limit}");
    }
    let backup = fs::read(it.dir.path().join("saved")).unwrap();
    check(run_to_end(it.command("export --backup - -f out --password-file missing"), &backup), 0, "exported to out");
    assert_eq!(fs::read_to_string(it.dir.path().join("out")).unwrap(), online[0]);
}

#[tokio::test]
async fn deleted_subtree_comes_back_in_one_transaction_and_all_else_stays() {
    let server = Server::start();
    let it = Terminal::of(&server);
    let client = client_of(&server);
    let acl =
        |number: usize| format!("ip:127.0.0.1:cdrwa,digest:user{}:c2VjcmV0:r", number % 7).parse::<Acl>().unwrap();
    let creates = (0..1_500).map(|number| {
        let path = if number < 30 { format!("/app/{number}") } else { format!("/app/{}/{number}", number % 30) };
        client.create(path, number.to_string()).acl(acl(number))
    });
    it.ok("create /app");
    creates.fold(client.multi(), |multi, create| multi.add(create)).await.unwrap().into_result().unwrap();
    let before = read(&client, "/app").await;
    let cache = CachedTree::start(&client, "/app");
    cache.ready().await.unwrap();
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let held = Lock::new(&session, "/other/lock").acquire().await.unwrap();
    let mistake = client.sync().await.unwrap().zxid + 1;
    it.ok("deleteall /app --yes");
    let zxid = client.create("/other/later", "stays").await.unwrap().stat.czxid;
    let others = read(&client, "/other").await;

    let export = format!("export /app --log data --before {mistake:#x}");
    for (options, summary, txns) in [("--dry-run", "1501 to create", 0), ("", "1501 created", 1)] {
        let [exported, applied] = it.pipe(&export, &format!("apply - --to /app --prune {options}"));
        check(exported, 0, "");
        check(applied, 0, summary);
        assert_eq!(client.sync().await.unwrap().zxid, zxid + txns);
    }
    let content = |nodes: Vec<TreeNode>| Vec::from_iter(nodes.into_iter().map(|it| (it.path, it.data, it.acl)));
    assert_eq!(content(read(&client, "/app").await), content(before));
    timeout(WAIT_MAX, cache.up_to(zxid + 1)).await.unwrap().unwrap();
    assert_eq!(Vec::from_iter(cache.all().iter().map(|znode| znode.stat.czxid)), [zxid + 1; 1_501]);
    assert_eq!(read(&client, "/other").await, others);
    assert!(held.is_held());
}

#[test]
fn protected_subtree_of_a_tenant_comes_back() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let terminal = |caller| Terminal::with_token(&server, &files, caller);
    let [operator, owner, other] =
        ["olga --scope cluster:admin,cluster:read", "owner --tenant shop", "other --tenant shop"].map(terminal);
    operator.ok("tenant create shop");
    for line in ["protect /team", "create -p /team/db/key secret", "create /team/host a"] {
        owner.ok(line);
    }
    operator.ok(&format!("backup {}/saved", owner.dir.path().display()));
    for case in ["/", "/team", "/db --chroot /team"] {
        assert_eq!(
            owner.ok(&format!("export {case} --backup saved --tenant shop")),
            owner.ok(&format!("export {case}"))
        );
    }
    owner.check_refused("/team --backup saved", 3, "/team does not exist");
    owner.check_refused("/ --backup saved --tenant shop/team", 2, "tenant");

    let acl = owner.ok("getAcl /team");
    let mistakes: [(&[&str], _); 2] = [
        (&["deleteall /team --yes"], "4 created"),
        (&["delete /team/db/key", "set /team/host b", "create /team/new"], "1 created, 1 updated, 1 deleted"),
    ];
    for (lines, summary) in mistakes {
        owner.all_ok(lines);
        let [_, applied] = owner.pipe("export /team --backup saved --tenant shop", "apply - --to /team --prune");
        check(applied, 0, summary);
        assert_eq!((owner.ok("get /team/db/key").trim(), &owner.ok("getAcl /team")), ("secret", &acl));
        check(other.run("get /team/db/key"), 5, "");
    }
}

#[test]
fn wrong_or_damaged_source_changes_nothing() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.cli.run_lines(&["create -p /app/a 1", "create /other elsewhere"]);
    it.ok("backup saved");
    it.cli.run_lines(&["set /app/a 2", "create /app/b"]);
    let before = it.ok("export");
    it.check_refused("/ap --backup saved", 3, "/ap does not exist in the state at 0x");
    it.check_refused("app --backup saved", 2, "`app` is not a path");
    it.check_refused("/app --backup missing", 1, "cannot read missing");
    it.check_refused("/app --log data --before 0x100000099", 1, "the log ends with");
    it.check_refused("/app --log data --before 0x5", 1, "txn 0x5 is not in the log");
    it.check_refused("/app --log data --to-time 2001-01-01T00:00:00Z", 3, "/app does not exist");
    it.check_refused("/app --log data --to-time 2201-01-01T00:00:00Z", 1, "the log ends before that time");
    it.check_refused("/app --backup saved --before 0x100000003", 2, "--log");
    it.check_refused("/app --backup saved --consistency local", 2, "not for --backup");

    // Most of these files have the whole subtree intact.
    let backup = fs::read(it.dir.path().join("saved")).unwrap();
    let cut = [0, backup.len() / 2, backup.len() - 1].map(|length| backup[..length].to_vec());
    for bad in cut.into_iter().chain([damage(backup.clone(), b"elsewhere")]) {
        fs::write(it.dir.path().join("bad"), bad).unwrap();
        it.check_refused("/app --backup bad", 1, "quorate: bad: ");
    }
    check(it.run("export /app --backup bad --file saved"), 1, "quorate: bad: ");
    assert_eq!(fs::read(it.dir.path().join("saved")).unwrap(), backup);
    assert_eq!(it.ok("export"), before);
}

#[test]
fn damaged_or_cut_log_changes_nothing() {
    let mut source = Server::start();
    let server = Server::start();
    Cli::of(&source).run_lines(&["create -p /app/a 1", "create /app/b marked", "create /app/c", "create /app/d"]);
    source.stop();
    let it = Terminal { cli: Cli::of(&server), ..Terminal::of(&source) };
    it.ok("create -p /app/d");
    let before = it.ok("export");
    let found = Command::new("grep").args(["-rl", "marked"]).arg(source.data_dir()).output().unwrap();
    let segment = String::from_utf8(found.stdout).unwrap();
    let log = fs::read(segment.trim()).unwrap();
    for bad in [log[..position(&log, b"marked")].to_vec(), damage(log, b"marked")] {
        fs::write(segment.trim(), bad).unwrap();
        it.check_refused("/app --log data", 1, "For the state before the damage");
        it.check_refused("/app --log data --before 0x100000005", 1, "For the state before the damage");
    }
    assert_eq!(it.ok("export"), before);
}

#[test]
fn cut_pipe_changes_nothing() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.cli.run_lines(&["create -p /app/a 1", "create /app/b 2"]);
    it.ok("backup saved");
    for format in ["ndjson", "json", "tar"] {
        it.ok("set /app/a wrong");
        let before = it.ok("export");
        let export = it.ok(&format!("export /app --backup saved --format {format}"));
        let apply = |length| run_to_end(it.command("apply - --to /app --prune"), &export.as_bytes()[..length]);
        // A cut between two entries is the hardest to notice.
        let is_boundary =
            |at: &usize| if format == "tar" { at.is_multiple_of(512) } else { export[..*at].ends_with('\n') };
        let end = export.trim_end_matches(['\0', '\n']).len();
        for length in (1..end).filter(is_boundary).chain([end / 2, end - 1]) {
            let output = apply(length);
            assert_eq!(output.code, 1, "{format}, {length} bytes: {output:?}");
        }
        assert_eq!(it.ok("export"), before);
        check(apply(export.len()), 0, "1 updated");
    }
}

fn position(file: &[u8], text: &[u8]) -> usize {
    file.windows(text.len()).position(|window| window == text).unwrap()
}

fn damage(mut file: Vec<u8>, text: &[u8]) -> Vec<u8> {
    let at = position(&file, text);
    file[at] ^= 1;
    file
}
