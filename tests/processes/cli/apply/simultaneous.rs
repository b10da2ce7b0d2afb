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
        let mut command = self.command(held);
        let other = self.command(other);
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
        let owner = " --to /app --password-file owner";
        let guest = " --to /app";
        let nested = "/db --to /app/db";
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

#[tokio::test]
async fn runs_that_may_write_no_data_notice_each_other() {
    let it = Project::new();
    it.cli.run_lines(&["create -p /app/gone", "delete /app/gone", "setAcl /app world:anyone:cdra"]);
    let zxid = it.write("a/one", HELD).write("b/two", "x").zxid().await;
    let plan = check(it.interleave("apply a --to /app --prune", "apply b --to /app --prune"), 0, "");
    assert_eq!((plan.as_str(), it.zxid().await), ("create /app/one\ndelete /app/two\n", zxid + 2));
    assert!(it.equals("a"));
    it.run("setquota -N 2 /app", 0, "");
    it.run("apply b --to /app --prune", 0, "no room for all checks");
}

#[test]
fn run_that_has_missed_a_write_corrects_its_result() {
    let it = Project::new();
    it.write("a/one", HELD).run("create /app", 0, "");
    check(it.interleave("apply a --to /app --prune", "create /app/two"), 0, "a further transaction");
    assert!(it.equals("a"));
}

#[test]
fn program_that_keeps_writing_a_directory_does_not_stop_a_run() {
    let it = Project::with_commits(0);
    for directory in ["/app/db", "/app"] {
        let cli = Cli::of(&it.server);
        let mut command = it.command("apply a --to /app");
        command.env("QUORATE_SERVER", it.relay_each(move || drop(cli.run_ok(&["set", directory, "alive"]))));
        assert_eq!(check(run_to_end(command, b""), 0, ""), "update /app/db/host\n");
        assert_eq!(it.cli.run_ok(&["get", directory]).trim(), "alive");
        it.run("set /app/db/host old", 0, "");
    }
}

#[tokio::test]
async fn transaction_without_room_for_the_checks_still_marks_the_top() {
    let it = Project::new();
    // This leaves 800 bytes of the txn for paths and stats, and each check takes one.
    it.write("%data", vec![0; (4 << 20) - 4 * 900_000 - 800]);
    (0..1_000).fold(&it, |it, number| it.write(&number.to_string(), "x")).apply("", 0, "");
    (0..4).fold(&it, |it, number| it.write(&number.to_string(), vec![1; 900_000]));
    it.apply("", 0, "no room for all checks");
    assert_eq!(it.client.get("/app").await.unwrap().stat.version, 1);
}

#[test]
fn transaction_without_room_for_the_data_of_the_top_still_checks_it() {
    let it = Project::new();
    for commit in ["a", "b"] {
        it.write(&format!("{commit}/%data"), vec![0; 1_000_000]);
    }
    it.run("apply b --to /app", 0, "");
    (0..4).fold(&it, |it, number| it.write(&format!("a/large{number}"), vec![1; 900_000]));
    let mut other = Some(it.write("b/two", "x").command("apply b --to /app"));
    let mut sent = 0;
    // The other run comes after the full version check was refused.
    let relay = it.relay_each(move || {
        sent += 1;
        other.take_if(|_| sent == 3).into_iter().for_each(|other| drop(run_to_end(other, b"")));
    });
    let mut command = it.write("a/host", HELD).command("apply a --to /app --prune");
    command.env("QUORATE_SERVER", relay);
    assert!(check(run_to_end(command, b""), 0, "no room for all checks").ends_with("delete /app/two\n"));
}

#[test]
fn run_that_stops_before_its_write_blocks_no_other() {
    let it = Project::with_commits(0);
    let (arrived, arrival) = mpsc::channel();
    let (_release, released) = mpsc::channel::<()>();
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
