//! Kills the commands that work in steps after each of their writes. A read changes nothing, so these are all moments.
//!
//! In the examples, `~` is the top of the subtree, and `@NAME` is the identity of the password `NAME:test`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use quorate_client::recipes::CachedTree;
use quorate_client::{Acl, Client, Perms, Reason};
use quorate_tests::harness::{Server, ServerOptions, remove_settings, server_binary, wait};
use quorate_tree::acl::digest_identity;
use tempfile::TempDir;

use super::write_gate::WriteGate;
use super::{Cli, program};

const USERS: [&str; 5] = ["me", "old", "new", "both", "stranger"];
const PATHS: [&str; 5] = ["", "/a", "/a/x", "/a/y", "/b"];
const OPEN: &str = "world:anyone:cdrwa";
const OLD: &str = "@me:cdrwa,@old:rw,@both:r";
const NEW: &str = "@me:cdrwa,@new:rw,@both:r";

/// By the path below the top.
type State = BTreeMap<String, (Acl, Option<Bytes>)>;

fn digest(user: &str) -> String {
    digest_identity(&format!("{user}:test")).id
}

fn expand(text: &str) -> String {
    USERS
        .iter()
        .fold(text.to_owned(), |text, user| text.replace(&format!("@{user}"), &format!("digest:{}", digest(user))))
}

fn perms(state: &State, user: &str, path: &str) -> u32 {
    let entries = state.get(path).into_iter().flat_map(|(acl, _)| &acl.0);
    // All users have the same address.
    entries
        .filter(|it| ["world", "ip"].contains(&&*it.scheme) || it.id == digest(user))
        .fold(0, |perms, it| perms | it.perms.0)
}

/// What a user's copy of a subtree has; `None` if it is stale.
fn view(state: &State, user: &str, top: &str) -> Option<Vec<&'static str>> {
    let reads = |path: &str| Perms(perms(state, user, path)).contains(Perms::READ);
    reads(top).then(|| PATHS.into_iter().filter(|path| path.starts_with(top) && reads(path)).collect())
}

#[derive(Clone, Copy, Default)]
struct Example<'a> {
    /// Of all znodes at the start; `None` if the command creates them.
    before: Option<&'a str>,
    /// Of `~/a/x` in the end.
    after: &'a str,
    line: &'a str,
    /// What the manual adds to the line to continue.
    to_continue: &'a str,
    is_anonymous: bool,
}

struct Stage {
    server: Server,
    root: Client,
    dir: TempDir,
}

impl Stage {
    fn start() -> Stage {
        let arguments = vec!["--zookeeper-super-digest".to_owned(), digest("super")];
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let root =
            Client::builder().addresses([server.address("grpc")]).password("super", "test").wait_for_access().build();
        let dir = tempfile::tempdir().unwrap();
        ["me", "new", "stranger", "super"]
            .iter()
            .for_each(|user| fs::write(dir.path().join(user), format!("{user}:test")).unwrap());
        Stage { server, root, dir }
    }

    /// Returns the top of a new subtree, which exists if it has an ACL.
    async fn subtree(&self, acl: Option<&str>) -> String {
        let top = format!("/{}", self.root.set("/", "").await.unwrap().zxid);
        if let Some(acl) = acl {
            let create = |multi: quorate_client::Call<quorate_client::ops::Multi>, path: &&str| {
                let acl = if path.is_empty() { acl } else { acl.trim_end_matches(",subtree:protected:") };
                multi.add(self.root.create(format!("{top}{path}"), "data").acl(expand(acl).parse().unwrap()))
            };
            PATHS.iter().fold(self.root.multi(), create).await.unwrap().into_result().unwrap();
        }
        top
    }

    async fn state(&self, top: &str) -> State {
        let tree = match self.root.stream_tree(top).with_acl().with_data().await {
            Err(error) if error.reason() == Reason::NoNode => return State::new(),
            tree => tree.unwrap(),
        };
        tree.map_ok(|it| (it.path[top.len()..].to_owned(), (it.acl.unwrap(), it.data))).try_collect().await.unwrap()
    }

    /// Returns the exit code, or `None` if the command has tried more writes than these, and was killed.
    async fn run(&self, user: Option<&str>, line: &str, top: &str, writes: usize) -> Option<i32> {
        let (line, api) = line.strip_prefix("zkCli.sh ").map_or((line, "grpc"), |line| (line, "zookeeper"));
        let gate = WriteGate::start(&self.server, api, writes).await;
        let mut command = program(&["--server", &gate.address]);
        if api == "zookeeper" {
            command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../bin/zkCli.sh"));
            remove_settings(&mut command);
            command.env("QUORATE_BIN", server_binary()).args(["-server", &gate.address]);
        }
        command.args(expand(line).replace('~', top).split_whitespace()).current_dir(&self.dir);
        command.env("HOME", self.dir.path());
        command.envs(user.map(|user| ("QUORATE_PASSWORD_FILE", user))).stdin(Stdio::null()).stdout(Stdio::null());
        let mut child = tokio::process::Command::from(command).kill_on_drop(true).spawn().unwrap();
        tokio::select! {
            status = wait::on("the end of the command", child.wait()) => Some(status.unwrap().code().unwrap()),
            () = gate.closed.notified() => None,
        }
    }

    async fn check(&self, example: Example<'_>) {
        let line = example.line;
        let user = (!example.is_anonymous).then_some("me");
        let top = self.subtree(example.before).await;
        let before = self.state(&top).await;
        assert_eq!(self.run(user, line, &top, usize::MAX).await, Some(0), "{line}");
        let after = self.state(&top).await;
        assert_eq!((after.len(), after["/a/x"].0.to_string()), (PATHS.len(), expand(example.after)), "{line}");
        let is_creation = before.is_empty();
        let is_handover = view(&after, "me", "").is_none();
        let mut moments = 0;
        for writes in 1.. {
            let top = self.subtree(example.before).await;
            let cache = CachedTree::start(&self.root.with_password("old", "test"), &top);
            cache.ready().await.unwrap();
            let code = self.run(user, line, &top, writes).await;
            let now = self.state(&top).await;
            let acls: Vec<_> = now.iter().map(|(path, (acl, _))| format!("~{path} {acl}")).collect();
            let moment = format!("`{line}` after {writes} writes: {acls:#?}");
            if let Some(code) = code {
                assert!(code == 0 && now == after, "exit code {code} of {moment}");
                break;
            }
            if now == before {
                continue;
            }
            moments += 1;
            // The caller has the file already, or needs access until the last step.
            for user in USERS.into_iter().filter(|user| *user != "me" || !is_creation && !is_handover) {
                for path in PATHS {
                    let [now_has, had, will_have] = [&now, &before, &after].map(|state| perms(state, user, path));
                    assert_eq!(now_has & !(had | will_have), 0, "{user} has more at ~{path}, {moment}");
                    assert_eq!(had & will_have & !now_has, 0, "{user} has less at ~{path}, {moment}");
                    let mut whole = view(&after, user, path);
                    whole.iter_mut().for_each(|paths| paths.retain(|path| now.contains_key(*path)));
                    let is_honest = [None, view(&before, user, path), whole].contains(&view(&now, user, path));
                    assert!(is_honest, "{user} has a part of ~{path}, {moment}");
                }
            }
            if view(&before, "old", "").is_some() && view(&now, "old", "").is_none() {
                wait::until("a stale cache", async || cache.health().stale().is_some()).await;
                assert_eq!(cache.all().len(), PATHS.len(), "{moment}");
            }
            for other in ["new", "stranger"].into_iter().filter(|_| line.starts_with("import")) {
                let code = self.run(Some(other), &format!("{line} {}", example.to_continue), &top, usize::MAX).await;
                assert!(code != Some(0) && self.state(&top).await == now, "{other} has continued {moment}");
            }
            let next = if is_creation { user } else { Some("me") };
            let code = self.run(next, &format!("{line} {}", example.to_continue), &top, usize::MAX).await;
            // A caller cannot vouch for the znodes that it has handed over.
            assert!(code == Some(0) || is_handover && !is_creation, "exit code {code:?} of the repeated {moment}");
            assert!(self.state(&top).await == after, "another result of the repeated {moment}");
        }
        assert!(moments >= 2, "`{line}` has too few steps");
    }

    async fn check_replacement(&self, command: &str) {
        for (before, after, is_anonymous) in [(OLD, NEW, false), (OPEN, NEW, true), (OPEN, "@new:cdrwa", false)] {
            let line = &format!("{command} ~ {after}");
            self.check(Example { before: Some(before), after, line, is_anonymous, ..Example::default() }).await;
        }
    }
}

#[tokio::test]
async fn set_acl_can_stop_anywhere() {
    Stage::start().check_replacement("setAcl -R").await;
}

#[tokio::test]
async fn set_acl_of_zookeepers_shell_can_stop_anywhere() {
    Stage::start().check_replacement("zkCli.sh setAcl -R").await;
}

#[tokio::test]
async fn protect_can_stop_anywhere() {
    Stage::start().check_replacement("protect").await;
}

#[tokio::test]
async fn access_can_stop_anywhere() {
    let stage = Stage::start();
    for (before, line, after) in [
        ("@me:cdrwa", "access add ~ @new:r", "@me:cdrwa,@new:r"),
        ("@me:cdrwa,@old:r,subtree:protected:", "access remove ~ @old", "@me:cdrwa"),
        ("@me:cdrwa,@both:r", "access remove ~ @me --successor @new", "@both:r,@new:cdrwa"),
        ("world:anyone:rwa,@me:r", "access remove ~ world:anyone --successor @new", "@me:r,@new:rwa"),
    ] {
        stage.check(Example { before: Some(before), after, line, ..Example::default() }).await;
    }
}

#[tokio::test]
async fn import_can_stop_anywhere() {
    let stage = Stage::start();
    for (after, line, to_continue, is_anonymous) in [
        ("@me:cdrwa", "import file --to ~", "--existing skip", false),
        ("@new:r", "import file --to ~", "--existing skip", true),
        ("@me:r", "import file --to ~ --existing overwrite", "", false),
        ("@new:r", "import file --to ~ --existing overwrite", "", true),
    ] {
        let source = stage.subtree(Some(&format!("{after},subtree:protected:"))).await;
        assert_eq!(stage.run(Some("super"), "export ~ --file file", &source, 0).await, Some(0));
        stage.check(Example { before: None, after, line, to_continue, is_anonymous }).await;
    }
}

#[tokio::test]
async fn import_does_not_take_the_locked_znodes_of_others_for_its_own() {
    let stage = Stage::start();
    let [source, top] = [stage.subtree(Some("@new:r")).await, stage.subtree(Some(OPEN)).await];
    assert_eq!(stage.run(Some("super"), "export ~ --file file", &source, 0).await, Some(0));
    stage.root.delete(format!("{top}/a")).recursive(9).await.unwrap();
    for (acl, code) in [("@old:cdrwa", 5), ("@old:cdrwa", 5), ("world:anyone:w", 0)] {
        stage.root.set_acl(format!("{top}/b"), expand(acl).parse().unwrap()).await.unwrap();
        assert_eq!(stage.run(None, "import file --to ~ --existing overwrite", &top, usize::MAX).await, Some(code));
    }
    let passwords = fs::read_dir(stage.dir.path().join(".local/state/quorate/imports")).unwrap();
    assert_eq!(passwords.count(), 0);
}

#[tokio::test]
async fn super_user_finishes_the_import_of_another_caller() {
    let stage = Stage::start();
    let [source, top] = [stage.subtree(Some("@new:r")).await, stage.subtree(None).await];
    assert_eq!(stage.run(Some("super"), "export ~ --file file", &source, 0).await, Some(0));
    assert_eq!(stage.run(Some("me"), "import file --to ~", &top, 4).await, None);
    assert_eq!(stage.run(Some("super"), "import file --to ~ --existing skip", &top, usize::MAX).await, Some(0));
    assert_eq!(stage.state(&top).await, stage.state(&source).await);
    assert_eq!(stage.run(Some("me"), "import file --to ~ --existing skip", &top, usize::MAX).await, Some(0));
}

#[tokio::test]
async fn apply_can_stop_anywhere() {
    let stage = Stage::start();
    let source = stage.subtree(Some(&format!("{NEW},subtree:protected:"))).await;
    // Two such values do not fit into one step.
    for path in ["a/x", "a/y", "b"] {
        stage.root.set(format!("{source}/{path}"), "x".repeat(530_000)).await.unwrap();
    }
    assert_eq!(stage.run(Some("me"), "export ~ --file file", &source, 0).await, Some(0));
    stage.check(Example { after: NEW, line: "apply file --to ~ --allow-steps", ..Example::default() }).await;
}

#[tokio::test]
async fn hidden_folder_fails_protect_at_each_size_unless_it_is_protected() {
    let stage = Stage::start();
    for (folder, code) in [("@old:cdrwa", 1), ("@old:cdrwa,subtree:protected:", 0)] {
        let [small, large] = [stage.subtree(Some(OPEN)).await, stage.subtree(Some(OPEN)).await];
        for top in [&small, &large] {
            stage.root.set_acl(format!("{top}/a"), expand(folder).parse().unwrap()).await.unwrap();
        }
        let password = stage.dir.path().join("me");
        let in_one_txn =
            Cli::of(&stage.server).run(&["--password-file", password.to_str().unwrap(), "protect", &small]);
        assert_eq!((in_one_txn.code, stage.run(Some("me"), "protect ~", &large, usize::MAX).await), (code, Some(code)));
        for (line, code) in [("setAcl -R ~ @me:ra --unprotect", code), ("zkCli.sh setAcl -R ~ @me:ra", 1)] {
            assert_eq!(stage.run(Some("me"), line, &large, usize::MAX).await, Some(code), "{line}");
        }
    }
}
