//! `quorate apply`, as its user and the subscribers of the subtree see it.

mod checkouts;
mod simultaneous;

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex, mpsc};
use std::{fs, thread};

use futures_util::StreamExt as _;
use quorate_client::{Client, CreateMode, WatchEvent, WatchKind};
use quorate_tests::harness::{Server, WAIT_MAX, remove_settings};
use serde_json::{Value, json};

use super::{Cli, CommandOutput, RunningCommand, run_to_end};
use crate::security::auth_files::AuthFiles;

/// The value whose transaction a relay holds back.
const HELD: &str = "from git";

struct Project {
    dir: tempfile::TempDir,
    cli: Cli,
    client: Client,
    server: Server,
}

impl Project {
    fn new() -> Project {
        Project::of(Server::start())
    }

    fn of(server: Server) -> Project {
        let client = Client::builder().addresses([server.address("grpc")]).build();
        Project { dir: tempfile::tempdir().unwrap(), cli: Cli::of(&server), client, server }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, data: impl AsRef<[u8]>) -> &Project {
        fs::create_dir_all(self.file(name).parent().unwrap()).unwrap();
        fs::write(self.file(name), data).unwrap();
        self
    }

    /// Applies the directory, by default to `/app`, and checks the exit code and a part of standard error.
    #[track_caller]
    fn apply(&self, options: &str, code: i32, message: &str) -> String {
        let to = if options.contains("--to") { "" } else { "--to /app" };
        self.run(&format!("apply . {to} {options}"), code, message)
    }

    #[track_caller]
    fn run(&self, words: &str, code: i32, message: &str) -> String {
        check(run_to_end(self.command(words), b""), code, message)
    }

    fn command(&self, words: &str) -> Command {
        let mut command = self.cli.command(&Vec::from_iter(words.split_whitespace()));
        command.current_dir(self.dir.path());
        // The settings of git on this machine must not count.
        command.env("HOME", self.file("home")).env_remove("XDG_CONFIG_HOME").env_remove("GIT_CONFIG_GLOBAL");
        command.env("GIT_CONFIG_SYSTEM", "/dev/null");
        command
    }

    /// Returns an address of the server, at which the first request with [`HELD`] waits for `meanwhile`.
    fn relay(&self, meanwhile: impl FnOnce() + Send + 'static) -> String {
        let mut meanwhile = Some(meanwhile);
        self.relay_each(move || meanwhile.take().into_iter().for_each(|due| due()))
    }

    /// The same for each request with [`HELD`].
    fn relay_each(&self, meanwhile: impl FnMut() + Send + 'static) -> String {
        let relay = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = relay.local_addr().unwrap().to_string();
        let target = self.server.address("grpc").to_owned();
        let meanwhile = Arc::new(Mutex::new(meanwhile));
        thread::spawn(move || {
            for mut client in relay.incoming().flatten() {
                let mut server = TcpStream::connect(&target).unwrap();
                client.set_nodelay(true).and(server.set_nodelay(true)).unwrap();
                let mut replies = server.try_clone().unwrap();
                let mut to_client = client.try_clone().unwrap();
                let meanwhile = meanwhile.clone();
                let mut bytes = [0; 4096];
                thread::spawn(move || io::copy(&mut replies, &mut to_client));
                thread::spawn(move || {
                    while let Ok(count @ 1..) = client.read(&mut bytes) {
                        if String::from_utf8_lossy(&bytes[..count]).contains(HELD) {
                            meanwhile.lock().unwrap()();
                        }
                        let _ = server.write_all(&bytes[..count]);
                    }
                });
            }
        });
        address
    }

    async fn zxid(&self) -> u64 {
        self.client.sync().await.unwrap().zxid
    }
}

#[track_caller]
fn check(output: CommandOutput, code: i32, message: &str) -> String {
    assert!(output.code == code && output.stderr.contains(message), "{}: {}", output.code, output.stderr);
    output.stdout
}

#[tokio::test]
async fn only_the_difference_is_written_and_subscribers_get_it_at_once() {
    let it = Project::new();
    it.write("db/host", "a")
        .write("db/password", "old")
        .write("db/%data", "x")
        .write("%%data", [0xff])
        .write("old/a", "");
    it.write(".git/HEAD", "ref").write("text", "1\n2\n").apply("", 0, "8 created");
    assert_eq!(it.client.get("/app/%data").await.unwrap().data.unwrap(), [0xff][..]);
    let zxid = it.zxid().await;
    let mut watch = it.client.watch("/app").kind(WatchKind::Recursive).start();
    watch.next().await.unwrap().unwrap();
    assert_eq!(it.apply("--prune", 0, "0 deleted, 8 unchanged") + &it.apply("-n --exit-code", 0, ""), "");

    fs::remove_dir_all(it.file("old")).and(fs::remove_file(it.file("db/%data"))).unwrap();
    it.apply("-n --exit-code", 0, "");
    it.apply("-n --prune", 0, "1 to update, 2 to delete");
    it.write("db/password", "new").write("text", "1\n\x1b\n");
    assert_eq!(it.apply("-n --exit-code", 9, "differs"), "update /app/db/password\nupdate /app/text\n");
    assert!(!it.apply("-n --output json", 0, "").contains("new"));
    let shown = it.apply("-n --show-values", 0, "");
    assert!(shown.contains("  -\"old\"\n  +\"new\"\n") && shown.ends_with("   1\n  -2\n  +\\u{1b}\n"), "{shown}");
    assert_eq!(it.zxid().await, zxid);

    it.write("port", "1").apply("--prune", 0, "1 created, 3 updated, 2 deleted");
    let Some(Ok(WatchEvent::Events(events))) = watch.next().await else { panic!("no events") };
    // The seventh event is that of the top.
    assert_eq!(Vec::from_iter(events.iter().map(|event| event.zxid)), [zxid + 1; 7]);
    it.apply("--to /a/b/c/ --prune", 0, "9 created");
    it.apply("--to / --chroot /new -n", 0, "7 to create");
    assert_eq!(it.cli.run_ok(&["ls"]), "a\napp\nzookeeper\n");
}

#[tokio::test]
async fn one_refusal_changes_nothing_and_the_dry_run_says_so() {
    let it = Project::new();
    it.write("host", "a").write("password", "a").apply("", 0, "");
    it.write("host", "b").write("password", "b");
    // A comparison needs only the right to read.
    for (acl, comparison) in [("world:anyone:ra", 9), ("world:anyone:wa", 5)] {
        it.cli.run_ok(&["setAcl", "/app/password", acl]);
        let zxid = it.zxid().await;
        it.apply("-n --exit-code", comparison, "/app/password");
        it.apply("-n", 5, "/app/password");
        it.apply("", 5, "/app/password");
        assert_eq!(it.zxid().await, zxid);
    }
    it.cli.run_lines(&["setAcl /app/password world:anyone:rwa", "setquota -N 3 /app"]);
    it.apply("", 0, "2 updated");
    assert_eq!(it.client.acl("/app/password").await.unwrap().acl.0[0].to_string(), "world:anyone:rwa");
    it.write("more", "").apply("-n", 1, "quota");
    fs::remove_file(it.file("host")).unwrap();
    it.apply("--prune", 0, "1 created, 0 updated, 1 deleted");
    it.cli.run_ok(&["create", "/private", "x", "ip:127.0.0.1:cdrwa"]);
    it.apply("--to /private/app", 0, "created");
    assert_eq!(it.cli.run_ok(&["getAcl", "/private/app/more"]), "ip:127.0.0.1:cdrwa\n");
}

#[test]
fn monitor_compares_with_a_token_that_only_reads() {
    let files = AuthFiles::create();
    let it = Project::of(files.start_server());
    let mut create_tenant = it.command("tenant create shop");
    create_tenant.env("QUORATE_TOKEN", files.mint("--subject olga --scope cluster:admin,cluster:read"));
    check(run_to_end(create_tenant, b""), 0, "");
    let run = |scope: &str, options: &str, code, message| {
        let mut command = it.command(&format!("apply . --to /app {options}"));
        command.env("QUORATE_TOKEN", files.mint(&format!("--subject monitor --tenant shop --scope {scope}")));
        check(run_to_end(command, b""), code, message)
    };
    it.write("host", "a").write("old", "a");
    run("znode:read,znode:write", "", 0, "3 created");
    run("znode:read", "--prune -n --exit-code", 0, "3 unchanged");
    fs::rename(it.write("host", "b").file("old"), it.file("new")).unwrap();
    let plan = run("znode:read", "--prune -n --exit-code", 9, "you may not write the difference");
    assert_eq!(plan, "update /app/host\ncreate /app/new\ndelete /app/old\n");
    run("znode:read", "--prune -n", 5, "znode:write");
}

#[tokio::test]
async fn prune_leaves_and_names_what_is_not_configuration() {
    let it = Project::new();
    it.cli.run_lines(&["create -p /a/b/old", "create -c /c", "create /c/job", "create -t 10m /t", "create /tenants"]);
    it.cli.run_lines(&["create /u", "create /u/secret x world:anyone:a"]);
    it.cli.run_lines(&["create /p x ip:127.0.0.1:cdrwa,subtree:protected:", "create /p/q"]);
    let session = it.client.open_session(WAIT_MAX).await.unwrap();
    session.create("/a/b/e", "").mode(CreateMode::Ephemeral).await.unwrap();
    it.write(".git/HEAD", "").write(".github/ci.yml", "").apply("--to / --prune", 1, "is empty");
    check(it.cli.run(&["apply", "missing", "--to", "/", "--prune"]), 1, "cannot read missing");
    check(it.cli.run(&["apply", "missing", "--to", "", "--prune"]), 2, "begins with `/`");

    it.write("p/new", "").apply("--to /", 0, "0 deleted");
    let plan: Value = serde_json::from_str(&it.apply("--to / --prune -n --output json", 0, "")).unwrap();
    assert_eq!(plan["changes"], json!([{"action": "delete", "path": "/a/b/old"}]));
    let kept = plan["kept"].as_array().unwrap().iter().map(|it| format!("{} {}", it["path"], it["reason"]));
    let expected = "/a parent, /a/b parent, /a/b/e ephemeral, /c container, /p protected, /t ttl, /tenants reserved, \
                    /u parent, /u/secret unreadable, /zookeeper reserved";
    assert_eq!(Vec::from_iter(kept).join(", ").replace('"', ""), expected);
    it.apply("--to / --prune", 0, "1 deleted");
    it.apply("--to / --prune -n --exit-code", 0, "");
    it.apply("--to /u/secret", 5, "/u/secret");
    it.write("a/b/e", "").apply("--to /", 1, "it is ephemeral");
}

#[tokio::test]
async fn large_change_needs_steps() {
    for (files, bytes) in [(4_200, 1), (5, 900_000), (12, 1_000_000)] {
        let it = Project::new();
        it.write("z", "a").apply("", 0, "");
        it.cli.run_ok(&["setAcl", "/app/z", "world:anyone:ra"]);
        let zxid = it.zxid().await;
        (0..files).fold(&it, |it, number| it.write(&format!("d/{}/{number}", number % 3), vec![b'x'; bytes]));
        it.apply("", 1, "--allow-steps");
        it.apply("-n", 1, "--allow-steps");
        it.apply("-n --allow-steps", 0, "");
        it.write("z", "b").apply("--allow-steps", 5, "nothing was changed");
        assert_eq!(it.zxid().await, zxid);
        it.write("z", "a").apply("--allow-steps", 0, &format!("{} created", files + 4));
        fs::remove_dir_all(it.file("d")).unwrap();
        it.apply("--allow-steps --prune", 0, &format!("{} deleted", files + 4));
    }
}

#[test]
fn deep_archive_is_applied_in_little_time() {
    let it = Project::new();
    let write_archive = |directory: String| {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_size(4);
        archive.append_data(&mut header, format!("{directory}file"), &b"deep"[..]).unwrap();
        it.write("deep.tar", archive.into_inner().unwrap());
    };
    write_archive("d/".repeat(1_000));
    // A limit of CPU time holds on a busy machine, too.
    let apply = it.command("apply deep.tar --to /app --exclude *.bak");
    let mut limited = Command::new("prlimit");
    limited.arg("--cpu=20").arg(apply.get_program()).args(apply.get_args()).args(["--server", &it.cli.servers]);
    remove_settings(limited.current_dir(it.dir.path()));
    check(run_to_end(limited, b""), 0, "");
    assert_eq!(it.cli.run_ok(&["get", &format!("/app/{}file", "d/".repeat(1_000))]), "deep");

    write_archive("d/".repeat(9_998) + "cache/d/");
    it.run("apply deep.tar --to /app", 1, "d/.. has 10001 levels, more than a znode can have");
    it.run("apply deep.tar --to /other --exclude d", 0, "");
    it.run("apply deep.tar --to /other --exclude file", 0, "");
    it.run("apply deep.tar --to /other --exclude cache", 0, "");
}

#[test]
fn config_map_is_read_and_no_link_leads_out() {
    let it = Project::new();
    it.write("..2026_01/db/host", "a").write("..2026_02/db/host", "b");
    symlink("..2026_02", it.file("..data")).and(symlink("..data/db", it.file("db"))).unwrap();
    assert_eq!(it.apply("--show-values", 0, ""), "create /app\ncreate /app/db\ncreate /app/db/host\n  +\"b\"\n");
    it.write(".git/config", "");
    for (target, code, message) in [
        ("../../..", 1, "out of the directory"),
        ("../../.git/config", 1, "into .git"),
        ("..", 1, "in a circle"),
        ("missing", 1, "nowhere"),
        ("host", 0, "1 created"),
    ] {
        symlink(target, it.file("db/link")).unwrap();
        it.apply("--prune", code, message);
        fs::remove_file(it.file("db/link")).unwrap();
    }
    it.write("db/a\nb", "").apply("", 2, "/app/db/a\\nb");
    it.write("db/large", vec![0; 2 << 20]).apply("", 1, "large: it has 2097152 bytes");
}

#[test]
fn export_is_applied_with_its_acls_and_protection() {
    let Project { cli, server: _server, .. } = Project::new();
    cli.run_lines(&["create -p /a/b/c x", "setAcl /a/b world:anyone:r", "create /open"]);
    cli.run_lines(&["create /p x ip:127.0.0.1:cdrwa,subtree:protected:", "create /p/q"]);
    let apply = |from: &str, to: &str, option: &str| {
        cli.run_with(&["apply", "-", "--to", to, option], cli.run_ok(&["export", from]).as_bytes())
    };
    for (from, to, child) in [("/a", "/a2", "/b"), ("/p", "/p2", "")] {
        check(apply(from, to, "-n"), 0, "");
        check(apply(from, to, "--prune"), 0, "0 unchanged");
        assert_eq!(check(apply(from, to, "--prune"), 0, ""), "");
        let [original, copy] = [from, to].map(|top| cli.run_ok(&["getAcl", &format!("{top}{child}")]));
        assert_eq!(original, copy);
    }
    check(apply("/p", "/open", "-n"), 1, "exists without protection");
    check(apply("/a", "/p/a", "--prune"), 0, "grant more");
    assert_eq!(cli.run_ok(&["getAcl", "/p/a/b/c"]), cli.run_ok(&["getAcl", "/a/b"]));
    check(apply("/a", "/open", "--inherit-acl"), 1, "could become open");
    check(apply("/p/q", "/a/b/c", "-n"), 0, "open to all");
    assert!(!cli.run_with(&["apply", "-", "--to", "/a"], b"\"hunter2\"").stderr.contains("hunter2"));
}
