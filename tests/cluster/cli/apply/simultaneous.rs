//! Two runs at once leave one of their sources.

use quorate_tests::harness::strict;

use super::*;

/// More unchanged files than a transaction checks.
const MANY: usize = 1_100;

/// Lets only the owner write the data of a directory.
const OWNED: &str = "auth::cdrwa,world:anyone:cdr";

impl Project {
    /// Writes the checkouts `base`, `a` and `b`, and applies the first. `a` has a new host, and `b` a new password.
    fn with_commits(unchanged: usize) -> Project {
        let it = Project::new();
        for (commit, host, password) in [("base", "old", "old"), ("a", HELD, "old"), ("b", "old", "new")] {
            (0..unchanged).fold(&it, |it, number| it.write(&format!("{commit}/db/{number}"), "x"));
            it.write(&format!("{commit}/db/host"), host).write(&format!("{commit}/db/password"), password);
        }
        it.write("owner", "owner:secret").write("guest", "guest:secret");
        it.run("apply base --to /app --allow-steps", 0, "");
        it
    }

    fn restrict(&self, path: &str, acl: &str) {
        self.run(&format!("setAcl {path} {acl} --password-file owner"), 0, "");
    }

    /// Runs `other` after `held` has read the tree, and before it writes.
    fn interleave(&self, held: &str, other: &str) -> CommandOutput {
        let (mut command, other) = (self.command(held), self.command(other));
        command.env("QUORATE_SERVER", self.relay(move || drop(check(run_to_end(other, b""), 0, ""))));
        run_to_end(command, b"")
    }

    fn equals(&self, commit: &str) -> bool {
        run_to_end(self.command(&format!("apply {commit} --to /app --prune -n --exit-code")), b"").code == 0
    }
}

#[tokio::test]
async fn overtaken_run_starts_again_before_it_writes() {
    for unchanged in [0, MANY] {
        let it = Project::with_commits(unchanged);
        it.restrict("/app", OWNED);
        let overtake = async |held: &str, other: &str| {
            let zxid = it.zxid().await;
            let output = it.interleave(&format!("apply a{held} --prune"), &format!("apply b{other} --prune"));
            assert_eq!(check(output, 0, ""), "update /app/db/host\nupdate /app/db/password\n", "{held}, {other}");
            assert_eq!(it.zxid().await, zxid + 2);
            it.client.set("/app/db/host", "old").await.unwrap();
        };
        let (owner, guest, nested) = (" --to /app --password-file owner", " --to /app", "/db --to /app/db");
        overtake(owner, nested).await;
        it.restrict("/app/db", OWNED);
        for (held, other) in [(owner, owner), (owner, guest), (guest, owner), (guest, guest), (nested, owner)] {
            overtake(held, other).await;
        }
    }
}

#[test]
fn change_of_another_client_is_not_overwritten() {
    let it = Project::new();
    it.write("host", "a").write("port", "1").apply("", 0, "");
    it.write("host", HELD).write("port", "2");
    check(it.interleave("apply . --to /app", "set /app/port 3"), 4, "/app/port has changed meanwhile");
    fs::remove_file(it.file("port")).unwrap();
    check(it.interleave("apply . --to /app --prune", "set /app/port 4"), 4, "/app/port has changed meanwhile");
    assert_eq!(it.cli.run_ok(&["get", "/app/host"]).trim(), "a");
}

#[test]
fn only_one_run_creates_the_top() {
    let it = Project::with_commits(0);
    it.run("deleteall --yes /app", 0, "");
    check(it.interleave("apply a --to /app", "apply b --to /app"), 4, "/app has changed meanwhile");
    assert!(it.equals("b"));
}

#[test]
fn run_that_may_write_no_data_corrects_its_result() {
    let it = Project::new();
    it.cli.run_ok(&["create", "/app", "", "world:anyone:cdr"]);
    it.write("a/one", HELD).write("b/two", "x");
    check(it.interleave("apply a --to /app --prune", "apply b --to /app --prune"), 0, "a further transaction");
    assert!(it.equals("a"));
}

#[test]
fn run_that_stops_before_its_write_blocks_no_other() {
    let it = Project::with_commits(0);
    let ((arrived, arrival), (_release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let relay = it.relay(move || {
        arrived.send(()).unwrap();
        released.recv().unwrap_err();
    });
    let killed = RunningCommand::start(it.command("apply a --to /app").env("QUORATE_SERVER", relay));
    arrival.recv_timeout(WAIT_MAX).unwrap();
    drop(killed);
    it.run("apply b --to /app", 0, "1 updated");
    assert!(it.equals("b"));
}

#[test]
fn strict_simultaneous_runs_never_mix() {
    let (rounds, sizes) = if strict::is_on() { (200, &[0, 10_000][..]) } else { (8, &[0][..]) };
    for unchanged in sizes {
        let it = Project::with_commits(*unchanged);
        it.restrict("/app", OWNED);
        it.restrict("/app/db", OWNED);
        for round in 0..rounds {
            let runs = [("a", round % 2), ("b", round / 2 % 2)].map(|(commit, user)| {
                let words = format!("apply {commit} --to /app --prune --password-file {}", ["owner", "guest"][user]);
                RunningCommand::start(&mut it.command(&words))
            });
            for output in runs.map(RunningCommand::wait) {
                assert!(output.code == 0 && !output.stderr.contains("further"), "round {round}: {output:?}");
            }
            let values = ["/app/db/host", "/app/db/password"].map(|path| it.cli.run_ok(&["get", path]));
            assert!([[HELD, "old"], ["old", "new"]].contains(&values.each_ref().map(|it| it.trim())), "{values:?}");
            it.cli.run_lines(&["set /app/db/host old", "set /app/db/password old"]);
        }
        assert!(it.equals("base"));
    }
}
