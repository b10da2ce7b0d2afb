//! The symptoms of `docs/operating/trouble.md` are brought about. `quorate status` names each in its first line, and the remedy
//! ends it.

use quorate_tests::harness::{
    Ensemble, EnsembleOptions, FileKinds, Server, ServerOptions, SmallDisk, free_address, wait,
};

use super::Cli;

impl Cli {
    /// Waits until the first line of the status has all `parts`.
    fn wait_for_first_line(&self, parts: &[&str]) {
        wait::until_blocking(&format!("{parts:?} in the first line"), || {
            let status = self.run(&["status"]).stdout;
            let line = status.lines().next().unwrap_or_default();
            if parts.iter().all(|part| line.contains(part)) { Ok(()) } else { Err(status) }
        });
    }

    fn wait_until_well(&self) {
        self.wait_for_first_line(&[" server  ", "version"]);
    }
}

async fn start(options: EnsembleOptions) -> (Ensemble, u8, [u8; 2]) {
    let ensemble = Ensemble::start_with(EnsembleOptions { allows_faults: true, ..options });
    let leader = ensemble.leader().await;
    let followers = ensemble.others(leader).try_into().unwrap();
    Cli::of(ensemble.server(leader)).wait_until_well();
    (ensemble, leader, followers)
}

#[tokio::test]
async fn missing_servers_are_named_before_and_after_the_quorum_is_lost() {
    let (mut ensemble, leader, [one, other]) = start(EnsembleOptions::default()).await;
    let cli = Cli::of(ensemble.server(leader));
    ensemble.kill(one);
    cli.wait_for_first_line(&[&format!("server {one} is not connected ("), "one more failure", "start it"]);
    ensemble.kill(other);
    cli.wait_for_first_line(&["there is no quorum", "start the missing servers", "quorate recover"]);
    [one, other].into_iter().for_each(|id| ensemble.restart(id));
    cli.wait_until_well();
}

#[tokio::test]
async fn running_servers_that_cannot_reach_each_other_need_no_start_and_no_recovery() {
    let (ensemble, leader, [one, other]) =
        start(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() }).await;
    let cli = Cli::of(ensemble.server(one));
    ensemble.network().split(&[one], &[other]);
    cli.wait_for_first_line(&[" runs, but server ", "cannot reach it", "check the network between them"]);
    let link = serde_json::json!({ "from_id": one, "to_id": other });
    let is_listed = async || cli.json(&["status"])["cut_links"].as_array().unwrap().contains(&link);
    wait::until("the cut link to be listed", is_listed).await;
    ensemble.network().split(&[one], &[leader]);
    cli.wait_for_first_line(&["there is no quorum", "check whether the missing servers run"]);
    let status = cli.run(&["status"]).stdout;
    assert!(status.contains(&format!("server {one} cannot reach it")), "{status}");
    assert!(!status.contains("recover") && !status.contains("start"), "{status}");
    ensemble.network().heal();
    cli.wait_until_well();
}

#[tokio::test]
async fn lagging_follower_leads_to_its_disk() {
    let (ensemble, leader, [slow, _]) = start(EnsembleOptions::default()).await;
    let cli = Cli::of(ensemble.server(leader));
    ensemble.server(slow).faults().hang(FileKinds::LOG);
    cli.run_ok(&["create", "/a"]);
    cli.wait_for_first_line(&[&format!("the disk of server {slow} takes"), "iostat"]);
    let lag = format!("server {slow} lags by 1 txn");
    wait::until("the lag to be named", async || cli.run(&["status"]).stdout.contains(&lag)).await;
    ensemble.server(slow).faults().repair_disk();
    // The slow sync is still reported for a while.
    wait::until("the lag to end", async || !cli.run(&["status"]).stdout.contains("lags")).await;
}

#[tokio::test]
async fn members_come_from_the_leader_if_any_given_server_reaches_it() {
    let (ensemble, leader, [cut_off, _]) =
        start(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() }).await;
    ensemble.network().isolate(cut_off);
    Cli::of(ensemble.server(cut_off)).wait_for_first_line(&["there is no quorum"]);
    let alone = Cli::of(ensemble.server(cut_off));
    let series = tempfile::tempdir().unwrap();
    assert!(alone.run(&["members"]).stderr.contains("other servers may know more"));
    let backup = alone.run(&["--timeout", "1s", "backup", "--keep", "1", series.path().to_str().unwrap()]);
    assert_ne!(backup.code, 0, "an old state becomes part of a series");
    let file = series.path().join("backup");
    let backup = ["--timeout", "1s", "backup", file.to_str().unwrap()];
    let refused = alone.run(&backup);
    assert_eq!((refused.code, refused.stderr.contains("--consistency local")), (6, true), "{refused:?}");
    assert!(alone.run_ok(&[&backup[..], &["--consistency", "local"]].concat()).contains("verified"));
    for read in ["getAcl /", "du /", "search x /", "history /", "getAllChildrenNumber /"] {
        alone.run_ok(&read.split(' ').chain(["--consistency", "local"]).collect::<Vec<_>>());
    }
    let cli = Cli::at(&[cut_off, leader].map(|id| ensemble.server(id).address("grpc")).join(","));
    for _ in 0..8 {
        assert_ne!(cli.json(&["members"])["told_by_id"], cut_off);
    }
}

#[tokio::test]
async fn full_disk_of_a_follower_is_shown_by_all_servers() {
    let disk = SmallDisk::mount(64 << 20);
    let home = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(disk.path(), home.path().join("server-1")).unwrap();
    let (ensemble, ..) =
        start(EnsembleOptions { dir: Some(home.path().to_owned()), ..EnsembleOptions::default() }).await;
    let full = Cli::of(ensemble.server(1));
    let other = Cli::of(ensemble.server(2));
    other.run_ok(&["transfer-leadership", "3"]);
    // Joining a new leader needs space.
    other.run_ok(&["create", "/joined"]);
    full.run_ok(&["sync"]);
    let ballast = disk.path().join("ballast");
    std::fs::write(&ballast, vec![0; 64 << 20]).unwrap_err();
    full.wait_for_first_line(&["server 1 is ", " of 64 MiB free)", "remove other files"]);
    assert!(!full.run_ok(&["status"]).contains("disk      ok"));

    // The log has reserved its next segment, so the server still follows.
    other.run_ok(&["create", "/a"]);
    other.wait_for_first_line(&["server 1 is low on disk space (", " of 64 MiB free)", "remove other files"]);
    // The status has measured the volume. The list of members has the report of the log, which may come later.
    let is_noted = async || other.run_ok(&["members"]).contains("following, disk low");
    wait::until("the low disk to be noted", is_noted).await;
    std::fs::remove_file(ballast).unwrap();
    full.wait_until_well();
    other.wait_until_well();
}

#[test]
fn wrong_clock_is_named_with_its_difference() {
    let server = Server::start_with(ServerOptions { allows_faults: true, ..ServerOptions::default() });
    for (offset_ms, expected) in [(7_230_000, "is 2 h 0 min ahead of this host's"), (-3_630_000, "1 h 0 min behind")] {
        server.faults().set_wall_clock(offset_ms);
        Cli::of(&server).wait_for_first_line(&["the clock of server 1", expected, "timedatectl"]);
    }
    server.faults().set_wall_clock(0);
    Cli::of(&server).wait_until_well();
}

#[test]
fn server_of_another_ensemble_is_named_as_the_reason() {
    let members = format!("1={},2={}", free_address(), free_address());
    let start = |id: &str, name: &str| {
        let arguments = ["--server-id", id, "--member", &members, "--cluster-name", name].map(str::to_owned).to_vec();
        Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
    };
    let server = start("1", "production");
    let _other = start("2", "staging");
    Cli::of(&server).wait_for_first_line(&["and of server 2 do not fit", "correct `cluster_name`"]);
}
