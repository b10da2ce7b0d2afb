//! Rolling updates while clients work: servers of a released and the current version form one ensemble. Before and
//! after each update, a server of each version leads, and is killed. Also what released programs do with updated
//! servers. Only `tests/run --long` runs these tests, which may have to build the released programs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use http::StatusCode;
use quorate_client::{Author, Timeline};
use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Gateway, Server, ServerOptions, quorate_command, released_binary, remove_settings,
    server_binary, wait,
};
use tokio::runtime::Handle;

use super::rolling::{PAUSE, check, run_blocking};
use super::{Counts, Storm};
use crate::apis::locks::{Caller, attempt, failure, one_call};
use crate::ensemble::restore::take_backup;
use crate::ensemble::{client, purge_log, read};
use crate::operations::startup::{Configuration, put, wait_for_response};
use crate::security::auth_files::AuthFiles;

/// Its servers support neither timelines nor tenants.
const FIRST_RELEASE: &str = "9f11184";

const SECOND_RELEASE: &str = "15481274";

const THIRD_RELEASE: &str = "eccdc6f0";

/// The first release with the lock calls, and with figures in the status.
const FOURTH_RELEASE: &str = "1bb3f034";

const FIFTH_RELEASE: &str = "8d3bf350";

const SIXTH_RELEASE: &str = "eadb1449";

const SEVENTH_RELEASE: &str = "fd90544b";

const EIGHTH_RELEASE: &str = "bc24766b";

const RELEASES: [&str; 8] = [
    FIRST_RELEASE,
    SECOND_RELEASE,
    THIRD_RELEASE,
    FOURTH_RELEASE,
    FIFTH_RELEASE,
    SIXTH_RELEASE,
    SEVENTH_RELEASE,
    EIGHTH_RELEASE,
];

async fn released_program(release: &'static str) -> PathBuf {
    tokio::task::spawn_blocking(move || released_binary(release)).await.unwrap()
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_first_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from 9f11184", FIRST_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_from_first_release).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_second_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from 15481274", SECOND_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_third_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from eccdc6f0", THIRD_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_fourth_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from 1bb3f034", FOURTH_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_fifth_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from 8d3bf350", FIFTH_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_sixth_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from eadb1449", SIXTH_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_seventh_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from fd90544b", SEVENTH_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_from_the_eighth_release_works_with_leaders_of_both_versions() {
    let storm = updating_storm("rolling update from bc24766b", EIGHTH_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_timeline).await;
    check(&storm.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_all_servers_go_back_to_the_eighth_release_and_are_updated_again() {
    let storm = updating_storm("rolling return to bc24766b", EIGHTH_RELEASE).await;
    let update = async |ensemble, _| run_blocking(ensemble, update_all_twice).await;
    check(&storm.run("all servers updated twice", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn strict_rolling_upgrade_with_authors_records_them_after_the_last_server() {
    let storm = updating_storm("rolling update with authors", SIXTH_RELEASE).await;
    // Released programs ignore a variable that they do not know.
    let environment = vec![("QUORATE_RECORD_AUTHORS".to_owned(), "true".to_owned())];
    let update = async |ensemble, _| run_blocking(ensemble, update_all_with_authors).await;
    check(&Storm { environment, ..storm }.run("all servers updated", update).await);
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn released_server_does_not_pass_off_the_present_as_the_past() {
    let program = Some(released_program(SIXTH_RELEASE).await);
    let server = Server::start_with(ServerOptions { program, ..ServerOptions::default() });
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    put(&server, "/app", "present").await;
    for path in ["/app", "/missing"] {
        let refused = gateway.rest().get(&format!("/v1/tree{path}?at=0x100000002")).await.unwrap();
        assert_eq!(refused.reason(), "UNIMPLEMENTED");
        for command in ["tree", "export", "undo"] {
            let arguments = ["--server", server.address("grpc"), command, path, "--at", "0x100000002"];
            let output = quorate_command().args(arguments).output().unwrap();
            let is_refused = String::from_utf8_lossy(&output.stderr).contains("update the servers");
            assert!(is_refused && output.stdout.is_empty(), "{command} {path}: {output:?}");
        }
    }
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn released_programs_import_the_export_of_a_tenant() {
    let files = AuthFiles::create();
    let source = files.start_server();
    assert!(create_tenant(&source, &files.mint("--subject operator --scope cluster:admin")).status.success());
    let token = files.mint("--subject ann --tenant shop");
    let export = files.dir().join("export");
    for arguments in [["create", "/app", "--", "blue"], ["export", "/app", "--file", export.to_str().unwrap()]] {
        let mut command = quorate_command();
        command.env("QUORATE_TOKEN", &token).args(["--server", source.address("grpc")]).args(arguments);
        assert!(command.status().unwrap().success());
    }
    for release in RELEASES {
        let server = Server::start();
        let mut import = Command::new(released_program(release).await);
        remove_settings(&mut import);
        let output = import.args(["--server", server.address("grpc"), "import"]).arg(&export).output().unwrap();
        assert!(output.status.success(), "{release}: {output:?}");
        assert_eq!(server.rest().get("/v1/znodes/app").await.unwrap().body, "blue");
    }
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn member_that_missed_the_upgrade_and_a_restore_joins() {
    let program = Some(released_program(FIFTH_RELEASE).await);
    for join in [Ensemble::update, Ensemble::restart] {
        let mut ensemble = Ensemble::start_with(EnsembleOptions { program: program.clone(), ..Default::default() });
        let writer = client(&ensemble, &[1, 2]);
        writer.create("/key", "restored").await.unwrap();
        let backup = take_backup(&writer).await;
        writer.set("/key", "replaced").await.unwrap();
        ensemble.wait_until_converged().await;
        ensemble.stop(3);
        (1..=2).for_each(|id| ensemble.update(id));
        ensemble.wait_until_serving(&[1, 2]).await;
        let writer = client(&ensemble, &[1, 2]);
        writer.restore(futures_util::stream::iter(backup)).await.unwrap();
        purge_log(&writer).await;
        join(&mut ensemble, 3);
        ensemble.wait_until_converged().await;
        assert_eq!(read(&client(&ensemble, &[3]), "/key").await.unwrap(), "restored");
    }
}

async fn updating_storm(name: &'static str, release: &'static str) -> Storm {
    let program = Some(released_program(release).await);
    Storm { program, ..Storm::maintenance(name) }
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn upgraded_server_rolls_back_to_its_release_with_the_same_data() {
    for release in RELEASES {
        let program = Some(released_program(release).await);
        let configuration = Configuration::new();
        let start_released = |id: usize| {
            let options = configuration.options(id, &id.to_string(), &[]);
            Server::start_with(ServerOptions { program: program.clone(), ..options })
        };
        let wait_until_ready =
            async |server: &Server| wait_for_response(&server.rest(), "/readyz", |status, _| status == 200).await;
        let mut servers = [1, 2, 3].map(start_released);
        wait_until_ready(&servers[0]).await;
        servers[0].stop();
        servers[0] = configuration.start_member(1, "1", &[]);
        wait_until_ready(&servers[0]).await;
        put(&servers[0], "/updated", "written").await;
        servers[0].stop();
        servers[0] = start_released(1);
        wait_for_response(&servers[0].rest(), "/v1/znodes/updated", |_, body| body == "written").await;
        assert!(!servers[0].log().contains("damaged"), "{release}: {}", servers[0].log());
    }
}

#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn locks_and_status_of_an_updated_server_work_with_a_released_leader() {
    for release in [THIRD_RELEASE, SECOND_RELEASE, FIRST_RELEASE] {
        let program = Some(released_program(release).await);
        let mut ensemble = Ensemble::start_with(EnsembleOptions { program, ..EnsembleOptions::default() });
        ensemble.wait_until_serving(&[1, 2, 3]).await;
        let leader = ensemble.leader().await;
        let follower = ensemble.others(leader)[0];
        ensemble.update(follower);
        ensemble.wait_until_serving(&[follower]).await;
        let [old, new] = [leader, follower].map(|id| Caller::at(ensemble.server(id)));
        assert_eq!(old.acquire(one_call()).await.unwrap_err().code(), tonic::Code::Unimplemented, "{release}");
        let held = new.acquire(one_call()).await.unwrap();
        let hold = new.new_hold().await;
        assert_eq!(failure(new.acquire(attempt(&hold)).await), "LOCK_HELD", "{release}");
        new.release(&held.hold.unwrap()).await.unwrap();
        assert_eq!(failure(new.acquire(attempt(&hold)).await), "LOCK_LOST", "{release}");
        assert!(new.acquire(one_call()).await.unwrap().token > held.token, "{release}");

        // A released member reports no figures, which is no fault, whichever server is asked.
        for asked in [leader, follower] {
            let arguments = ["--server", ensemble.server(asked).address("grpc"), "--output", "json", "status"];
            let is_well = async || {
                let output = quorate_tests::harness::quorate_command().args(arguments).output().unwrap();
                let status: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
                let reason = &status["servers"][usize::from(leader) - 1]["absence"]["reason"];
                (reason == "older_release" && status["problems"][0].is_null()).then_some(())
            };
            wait::until("the released leader to be reported as such", is_well).await;
        }
    }
}

/// A backup by a released program contains nothing that this program cannot read, so its servers can restore it.
#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn released_programs_back_up_updated_servers() {
    let server = Server::start();
    let run = |program: &Path, address: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        remove_settings(&mut command);
        let output = command.args(["--server", address]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{program:?} {arguments:?}: {output:?}");
        output.stdout
    };
    run(server_binary(), server.address("grpc"), &["create", "-p", "/app/color", "blue"]);
    for release in RELEASES {
        let program = released_program(release).await;
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("backup");
        let file = file.to_str().unwrap();
        run(&program, server.address("grpc"), &["backup", file]);
        assert_eq!(run(&program, server.address("grpc"), &["backup", "-"]), fs::read(file).unwrap());
        run(&program, server.address("grpc"), &["snapshot", "inspect", file]);
        let released = Server::start_with(ServerOptions { program: Some(program.clone()), ..ServerOptions::default() });
        run(&program, released.address("grpc"), &["restore", file, "--yes", "--force-cluster"]);
        assert_eq!(run(&program, released.address("grpc"), &["get", "/app/color"]).trim_ascii_end(), b"blue");
    }
}

/// Servers of the first release ignore tokens, so all clients of the gateway would have the gateway's rights.
#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn gateway_with_tokens_does_not_use_released_servers() {
    let program = Some(released_program(FIRST_RELEASE).await);
    let server = Server::start_with(ServerOptions { program, ..ServerOptions::default() });
    let servers = [server.address("grpc")];
    let without_tokens = Gateway::start(&servers, &[]);
    assert_eq!(without_tokens.rest().get("/v1/znodes/").await.unwrap().status, StatusCode::OK);
    let with_tokens = Gateway::start(&servers, &["--tokens", "--timeout", "1s"]);
    let refused = with_tokens.rest().get("/v1/znodes/").await.unwrap();
    let detail = refused.json()["detail"].to_string();
    assert!(refused.status == StatusCode::SERVICE_UNAVAILABLE && detail.contains("ignores tokens"), "{refused:?}");
}

/// Servers of the first release would serve the callers of a tenant like callers without a tenant.
#[tokio::test]
#[ignore = "needs the released programs: tests/run --long updates"]
async fn tenants_need_the_last_server_to_be_updated() {
    let program = released_program(FIRST_RELEASE).await;
    let files = AuthFiles::create();
    let config = files.dir().join("quorate.toml");
    fs::write(&config, "log = \"info\"\n").unwrap();
    let arguments = vec!["--config".to_owned(), config.display().to_string()];
    let program = Some(program);
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, program, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    // Set only now, since released servers do not start with a setting that they do not know.
    fs::write(&config, format!("auth = {:?}\n", files.dir().join("auth.toml"))).unwrap();

    let token = files.mint("--subject operator --scope cluster:admin");
    for id in [1, 2] {
        update(&mut ensemble, id).await;
        let refused = create_tenant(ensemble.server(id), &token);
        let error = String::from_utf8_lossy(&refused.stderr);
        let text = "not all servers support tenants: update them first";
        assert!(refused.status.code() == Some(1) && error.contains(text), "{refused:?}");
    }
    update(&mut ensemble, 3).await;
    let try_create = async || create_tenant(ensemble.server(1), &token).status.success();
    wait::until("a new tenant", try_create).await;
}

/// Updates a server, and waits until it is ready.
async fn update(ensemble: &mut Ensemble, id: u8) {
    ensemble.update(id);
    let rest = ensemble.server(id).rest();
    let is_ready = async || rest.get("/readyz").await.ok().filter(|response| response.status == StatusCode::OK);
    wait::until(&format!("server {id} to be ready"), is_ready).await;
}

fn create_tenant(server: &Server, token: &str) -> Output {
    let mut command = quorate_command();
    command.args(["--server", server.address("grpc"), "tenant", "create", "shop"]).env("QUORATE_TOKEN", token);
    command.output().unwrap()
}

fn update_all_from_first_release(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let counts = update_all(ensemble, runtime, None);
    let timeline = runtime.block_on(common_timeline(ensemble));
    assert!(timeline.unnamed_zxid > 0, "the timeline rejects zxids from before the update");
    counts
}

fn update_all_with_timeline(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let timeline = runtime.block_on(common_timeline(ensemble));
    let counts = update_all(ensemble, runtime, Some(timeline));
    assert_eq!(runtime.block_on(common_timeline(ensemble)), timeline);
    counts
}

fn update_all_with_authors(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let counts = update_all_with_timeline(ensemble, runtime);
    let client = client(ensemble, &[1, 2, 3]);
    let history = runtime.block_on(async { client.history("/").recursive(true).limit(1).await }).unwrap();
    assert_eq!(history.authors[0], Some(Author::Anonymous));
    counts
}

/// `timeline` is that of the released servers, which must not change until the last server is updated: servers of the
/// first release cannot read the id of a timeline.
fn update_all(ensemble: &mut Ensemble, runtime: &Handle, timeline: Option<Timeline>) -> Counts {
    let all: Vec<u8> = ensemble.ids().collect();
    let mut counts = Counts::new();
    for next in &all {
        kill_leaders(ensemble, runtime, &mut counts);
        assert_eq!(runtime.block_on(timelines(ensemble)), [timeline; 3]);
        ensemble.update(*next);
        runtime.block_on(ensemble.wait_until_serving(&all));
        *counts.entry("updated").or_default() += 1;
    }
    kill_leaders(ensemble, runtime, &mut counts);
    counts
}

/// Updates all servers, takes them back, and updates them again. All have the id of the founding in their snapshots
/// when they go back. Then server 1 loses the id in a snapshot of the release.
fn update_all_twice(ensemble: &mut Ensemble, runtime: &Handle) -> Counts {
    let all: Vec<u8> = ensemble.ids().collect();
    let mut counts = Counts::new();
    let mut roll = |change: fn(&mut Ensemble, u8), with_snapshots: &[u8]| {
        for id in &all {
            change(ensemble, *id);
            runtime.block_on(ensemble.wait_until_serving(&all));
            std::thread::sleep(PAUSE);
        }
        for id in with_snapshots {
            // An id begins with a new epoch.
            runtime.block_on(transfer_leadership(ensemble, *id));
        }
        for id in with_snapshots {
            runtime.block_on(async { take_backup(&client(ensemble, &[*id])).await });
        }
        kill_leaders(ensemble, runtime, &mut counts);
    };
    roll(Ensemble::update, &all);
    roll(Ensemble::roll_back, &[1]);
    roll(Ensemble::update, &all);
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
