//! Rolling updates while clients work: servers of the previous release and of this one form an ensemble. Before and
//! after each update, a server of each version leads, and is killed. Also what the programs of that release do with
//! updated servers. Only `tests/run --long` runs these tests, which may have to build the released program.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_client::Timeline;
use quorate_tests::harness::{Ensemble, Server, ServerOptions, released_binary, remove_settings, server_binary, wait};
use tokio::runtime::Handle;

use super::rolling::{PAUSE, check, run_blocking};
use super::{Counts, Storm};
use crate::ensemble::client;
use crate::ensemble::restore::take_backup;

async fn released_program() -> PathBuf {
    tokio::task::spawn_blocking(released_binary).await.unwrap()
}

async fn updating_storm(name: &'static str) -> Storm {
    Storm { program: Some(released_program().await), ..Storm::maintenance(name) }
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn strict_rolling_upgrade_works_with_leaders_of_both_versions() {
    let environment = vec![("QUORATE_RECORD_AUTHORS".to_owned(), "true".to_owned())];
    let storm = Storm { environment, ..updating_storm("rolling update").await };
    let update = async |ensemble, _| run_blocking(ensemble, update_all).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn strict_all_servers_go_back_and_are_updated_again() {
    let storm = updating_storm("rolling return").await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_twice).await;
    check(&storm.run("all servers updated twice", update).await);
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn released_program_reads_the_backups_and_exports_of_an_updated_server() {
    let program = released_program().await;
    let run = |program: &Path, server: &Server, arguments: &[&str]| {
        let mut command = Command::new(program);
        remove_settings(&mut command);
        let output = command.args(["--server", server.address("grpc")]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{program:?} {arguments:?}: {output:?}");
        output.stdout
    };
    let updated = Server::start();
    run(server_binary(), &updated, &["create", "-p", "/app/color", "blue"]);
    let dir = tempfile::tempdir().unwrap();
    let [backup, export] = ["backup", "export"].map(|name| dir.path().join(name).display().to_string());
    run(&program, &updated, &["backup", &backup]);
    assert_eq!(run(&program, &updated, &["backup", "-"]), fs::read(&backup).unwrap());
    run(&program, &updated, &["snapshot", "inspect", &backup]);
    run(server_binary(), &updated, &["export", "/app", "--file", &export]);
    for command in [&["restore", &backup, "--yes", "--force-cluster"][..], &["import", &export]] {
        let released = Server::start_with(ServerOptions { program: Some(program.clone()), ..ServerOptions::default() });
        run(&program, &released, command);
        assert_eq!(run(&program, &released, &["get", "/app/color"]).trim_ascii_end(), b"blue");
    }
}

fn update_all(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let timeline = runtime.block_on(common_timeline(ensemble));
    let all: Vec<u8> = ensemble.ids().collect();
    let mut counts = Counts::new();
    for next in &all {
        kill_leaders(ensemble, runtime, &mut counts);
        ensemble.update(*next);
        runtime.block_on(ensemble.wait_until_serving(&all));
        *counts.entry("updated").or_default() += 1;
    }
    kill_leaders(ensemble, runtime, &mut counts);
    assert_eq!(runtime.block_on(common_timeline(ensemble)), timeline);
    counts
}

/// Updates all servers, takes them back, and updates them again. Each time, they have snapshots of the other version.
fn update_all_twice(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let all: Vec<u8> = ensemble.ids().collect();
    let mut counts = Counts::new();
    for change in [Ensemble::update, Ensemble::roll_back, Ensemble::update] {
        for id in &all {
            change(ensemble, *id);
            runtime.block_on(ensemble.wait_until_serving(&all));
            std::thread::sleep(PAUSE);
        }
        for id in &all {
            runtime.block_on(async { take_backup(&client(ensemble, &[*id])).await });
        }
        kill_leaders(ensemble, runtime, &mut counts);
    }
    for log in all.iter().map(|id| ensemble.server(*id).log()) {
        assert!(!["damaged", "differs", "another founding"].iter().any(|word| log.contains(word)), "{log}");
    }
    counts
}

/// Waits until all servers have the same timeline.
async fn common_timeline(ensemble: &Ensemble) -> Timeline {
    let common = async || {
        let [first, others @ ..] = timelines(ensemble).await;
        first.filter(|_| others == [first; 2])
    };
    wait::until("one timeline", common).await
}

/// The timeline of each server.
async fn timelines(ensemble: &Ensemble) -> [Option<Timeline>; 3] {
    let mut found = [None; 3];
    for (id, found) in ensemble.ids().zip(&mut found) {
        let client = ensemble.client(&[id]).build();
        client.exists("/").await.unwrap();
        *found = client.timeline();
    }
    found
}

/// Transfers the leadership to a server of each version in the ensemble, and kills that server.
fn kill_leaders(ensemble: &mut Ensemble, runtime: &Handle, counts: &mut Counts) {
    let all: Vec<u8> = ensemble.ids().collect();
    for (is_current, description) in [(false, "released leaders killed"), (true, "current leaders killed")] {
        let Some(leader) = all.iter().copied().find(|id| ensemble.server(*id).uses_current_program() == is_current)
        else {
            continue;
        };
        runtime.block_on(transfer_leadership(ensemble, leader));
        std::thread::sleep(PAUSE);
        ensemble.kill(leader);
        std::thread::sleep(PAUSE);
        ensemble.restart(leader);
        runtime.block_on(ensemble.wait_until_serving(&all));
        *counts.entry(description).or_default() += 1;
    }
}

/// Transfers the leadership to this server. Retries until it succeeds.
async fn transfer_leadership(ensemble: &Ensemble, leader: u8) {
    let all: Vec<u8> = ensemble.ids().collect();
    let client = ensemble.client(&all).build();
    let leads = async || {
        let _ = client.transfer_leadership().to(leader.into()).await;
        ensemble.current_leader(&all).await.filter(|now| *now == leader)
    };
    wait::until(&format!("server {leader} to lead"), leads).await;
}
