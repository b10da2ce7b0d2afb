//! An operator recovers server 1, which then meets the old members. All data directories are mount points, and the
//! tests run the commands that the messages print.

use quorate_client::Role;
use quorate_tests::harness::Server;

use super::{client_of, read};
use crate::operations::advice::{
    command, commands_of_page, expect_ensemble_with, lose_disk, run, set_aside_as_advised, wait_for_status,
};
use crate::operations::startup::Configuration;

async fn set(server: &Server, value: &'static str) {
    client_of(server).set("/key", value).upsert().await.unwrap();
}

async fn found() -> (Configuration, [Server; 3]) {
    let configuration = Configuration::on_mount_points();
    let servers = [1, 2, 3].map(|id| configuration.start(id));
    set(&servers[0], "common").await;
    expect_ensemble_with(&servers, "common").await;
    (configuration, servers)
}

fn recover(server: &Server) -> String {
    run("quorate recover DATA_DIR --yes", &server.data_dir())
}

/// Leaves all servers stopped, the recovered one with the value `recovered`, and the others with `old`.
async fn recover_during_outage() -> (Configuration, [Server; 3]) {
    let (configuration, mut servers) = found().await;
    servers[0].stop();
    set(&servers[1], "old").await;
    servers[1].kill();
    servers[2].kill();
    let output = recover(&servers[0]);
    assert!(output.contains("that only other servers have are not in this state"), "{output}");
    servers[0].restart();
    set(&servers[0], "recovered").await;
    servers[0].kill();
    (configuration, servers)
}

/// Returns the advice of `quorate status`.
async fn expect_deferral(servers: &[Server; 3]) -> String {
    for old in &servers[1..] {
        old.wait_for_log("it waits for your choice").await;
        let refusal = old.rest().put("/v1/znodes/key", "rolled back").await.unwrap();
        assert!(String::from_utf8_lossy(&refusal.body).contains("server 1 was recovered"), "{refusal:?}");
        assert_eq!(client_of(old).status().await.unwrap().header.role, Role::Looking);
    }
    assert_eq!(read(&client_of(&servers[0]), "/key").await.unwrap(), "recovered");
    let choice = "set the data of servers 2, 3 aside, which drops their txns after 0x";
    wait_for_status(&servers[0], choice);
    let status = wait_for_status(&servers[1], choice);
    assert!(status.contains("set the data of server 1 aside, which drops all writes since the recovery"), "{status}");
    status
}

fn restart_as_advised(server: &mut Server, message: &str) {
    server.stop();
    set_aside_as_advised(message, &server.data_dir());
    server.restart();
}

#[tokio::test]
async fn old_members_wait_and_the_operator_keeps_the_recovered_data() {
    for order in [[0, 1, 2], [2, 0, 1]] {
        let (_configuration, mut servers) = recover_during_outage().await;
        for index in order {
            servers[index].restart();
        }
        let status = expect_deferral(&servers).await;
        let advice = if order[0] == 0 { status } else { servers[1].log() };
        restart_as_advised(&mut servers[1], &advice);

        assert!(!servers[2].wait_for_exit().success());
        let log = servers[2].log();
        let (_, last_words) = log.split_once("to join without the data of this server").unwrap();
        assert!(last_words.contains("the recovered data lacks this server's txns after zxid"), "{log}");
        set_aside_as_advised(last_words, &servers[2].data_dir());
        servers[2].restart();
        expect_ensemble_with(&servers, "recovered").await;
        let dropped = run("quorate export /key --log DATA_DIR/set-aside-1", &servers[2].data_dir());
        assert!(dropped.contains("\"old\""), "{dropped}");
    }
}

#[tokio::test]
async fn old_members_wait_and_the_operator_keeps_the_old_data() {
    for order in [[0, 2, 1], [1, 0, 2]] {
        let (_configuration, mut servers) = recover_during_outage().await;
        for index in order {
            servers[index].restart();
        }
        let status = expect_deferral(&servers).await;
        let advice = if order[0] == 0 { status } else { servers[0].log() };
        restart_as_advised(&mut servers[0], &advice);
        expect_ensemble_with(&servers, "old").await;
    }
}

#[tokio::test]
async fn old_members_wait_if_all_servers_meet_at_the_same_moment() {
    let (_configuration, mut servers) = recover_during_outage().await;
    for server in &mut servers {
        server.restart();
        server.pause();
    }
    for server in servers.iter().rev() {
        server.resume();
    }
    expect_deferral(&servers).await;
}

#[tokio::test]
async fn recovered_server_that_comes_too_late_names_its_writes() {
    for order in [[1, 2], [2, 1]] {
        let (configuration, mut servers) = recover_during_outage().await;
        for index in order {
            servers[index].restart();
        }
        set(&servers[1], "serving").await;
        let refusal = configuration.refusal(1, "1");
        let (_, last_words) = refusal.split_once("to join without the data of this server").unwrap();
        assert!(last_words.contains("this server was recovered at zxid"), "{refusal}");
        assert!(last_words.contains("1 write since the recovery, which no other disk has"), "{refusal}");
        let data_dir = servers[0].data_dir();
        let listed = run(command(last_words, "quorate log dump"), &data_dir);
        assert!(listed.contains("/key") && listed.contains(", recovered at 0x"), "{listed}");
        assert!(run(command(last_words, "quorate export"), &data_dir).contains("\"recovered\""));
        set_aside_as_advised(last_words, &data_dir);
        servers[0].restart();
        expect_ensemble_with(&servers, "serving").await;
    }
}

#[tokio::test]
async fn recovery_by_mistake_stops_no_majority_in_any_order_of_later_starts() {
    let (configuration, mut servers) = found().await;
    servers[0].stop();
    recover(&servers[0]);
    set(&servers[1], "serving").await;
    let refusal = configuration.refusal(1, "1");
    assert!(refusal.contains("It has accepted no writes since the recovery"), "{refusal}");
    let status = wait_for_status(&servers[1], "server 1 has data from another founding");
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [2, 0, 1], [1, 2, 0], [2, 1, 0]] {
        set(&servers[1], "serving").await;
        servers[1].kill();
        servers[2].kill();
        for index in order {
            if index == 0 && order[0] != 0 {
                assert!(configuration.refusal(1, "1").contains("but a majority of the servers goes on"));
            } else {
                servers[index].restart();
            }
        }
        servers[0].wait_for_exit();
        assert_eq!(read(&client_of(&servers[2]), "/key").await.unwrap(), "serving");
    }
    set_aside_as_advised(&status, &servers[0].data_dir());
    servers[0].restart();
    expect_ensemble_with(&servers, "serving").await;
}

#[tokio::test]
async fn recovery_is_undone_as_the_manual_says() {
    let (_configuration, mut servers) = recover_during_outage().await;
    run(&commands_of_page("lost-disks.md", "To undo"), &servers[0].data_dir());
    servers[0].restart();
    servers[1].restart();
    assert_eq!(read(&client_of(&servers[0]), "/key").await.unwrap(), "old");
}

#[tokio::test]
async fn advice_for_two_lost_disks_works() {
    let (_configuration, mut servers) = found().await;
    for server in &mut servers[1..] {
        server.kill();
    }
    for server in &servers[1..] {
        lose_disk(server);
    }
    for server in &mut servers[1..] {
        server.restart();
    }
    let status = wait_for_status(&servers[0], "`quorate recover DATA_DIR` on the host of server 1");
    assert!(status.contains("Writes that only the lost disks had are lost"), "{status}");
    for server in &mut servers {
        server.stop();
    }
    let output = recover(&servers[0]);
    set_aside_as_advised(&status, &servers[1].data_dir());
    set_aside_as_advised(&output, &servers[2].data_dir());
    for server in &mut servers {
        server.restart();
    }
    expect_ensemble_with(&servers, "common").await;
}

#[tokio::test]
async fn advice_for_three_damaged_disks_works() {
    let (configuration, mut servers) = found().await;
    let backup = configuration.data_dir("backup").display().to_string();
    run(&format!("quorate --server {} backup {backup}", servers[0].address("grpc")), &servers[0].data_dir());
    for server in &mut servers {
        server.stop();
    }
    for server in &mut servers {
        run("rm -r DATA_DIR/gen-*", &server.data_dir());
        server.restart();
    }
    let status = wait_for_status(&servers[0], "start them once with --initialize");
    assert!(status.contains("The writes after that backup are lost"), "{status}");
    for server in &mut servers {
        server.stop();
        set_aside_as_advised(&status, &server.data_dir());
    }
    let servers = [1, 2, 3].map(|id| configuration.start_member(id, &id.to_string(), &["--initialize"]));
    client_of(&servers[0]).sync().await.unwrap();
    let restore = command(&status, "quorate restore").replace("FILE", &backup);
    run(&format!("{restore} --yes --server {}", servers[0].address("grpc")), &servers[0].data_dir());
    expect_ensemble_with(&servers, "common").await;
}
