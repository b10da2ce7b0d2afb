//! A server with the disk of an earlier ensemble of the same name. In each order of starts, the two others serve their
//! own data, and the foreign server keeps its data and says what to do. All data directories are mount points.

use quorate_tests::harness::{Server, ServerOptions, released_binary, wait};

use super::{client_of, problems, purge_log, read, wait_for_problem};
use crate::operations::advice::{
    command, commands_of_page, expect_ensemble_with, lose_disk, run, set_aside_as_advised, wait_for_status,
};
use crate::operations::released::{WITHOUT_FOUNDING_IDS, copy_disks};
use crate::operations::startup::Configuration;

const STRAY: usize = 3;

/// Leaves `/key = new` on servers 1 and 2. The foreign server has `old`, higher zxids, and not the start of its log.
async fn found_twice() -> Configuration {
    let configuration = Configuration::on_mount_points();
    let mut old = [1, 2, STRAY].map(|id| configuration.start_member(id, &id.to_string(), &["--segment-bytes", "1MiB"]));
    let client = client_of(&old[2]);
    client.create("/key", "old").await.unwrap();
    for id in [1, 2, 3] {
        wait::until("a new epoch", async || client.transfer_leadership().to(id).await).await;
        client.set("/filler", "x".repeat(600_000)).upsert().await.unwrap();
    }
    purge_log(&client).await;
    for server in &mut old {
        server.stop();
    }
    for server in &old[..2] {
        lose_disk(server);
    }
    found_without_the_stray(&configuration).await;
    configuration
}

async fn found_without_the_stray(configuration: &Configuration) {
    let mut new = [1, 2].map(|id| configuration.start_member(id, &id.to_string(), &["--initialize"]));
    client_of(&new[0]).create("/key", "new").await.unwrap();
    for server in &mut new {
        server.kill();
    }
}

async fn check(order: [usize; 3]) {
    check_starts(&found_twice().await, order).await;
}

async fn check_starts(configuration: &Configuration, order: [usize; 3]) {
    let mut servers = Vec::from([order[0], order[1]].map(|id| configuration.start(id)));
    for server in &servers {
        if order[2] == STRAY {
            client_of(server).sync().await.unwrap();
        } else {
            let status = wait_for_status(server, &format!("start server {}, so that a majority decides", order[2]));
            assert!(!["recover", "amnesiac", "lack data"].iter().any(|word| status.contains(word)), "{status}");
        }
    }
    servers.push(configuration.start(order[2]));
    let mut foreign = servers.remove(order.iter().position(|id| *id == STRAY).unwrap());
    assert!(!foreign.wait_for_exit().success());
    for server in &servers {
        assert_eq!(read(&client_of(server), "/key").await.unwrap(), "new");
        client_of(server).set("/later", "written").upsert().await.unwrap();
        // A server that ends at once may not have been heard.
        let cause = if order[2] == STRAY { "server 3 " } else { "server 3 has data from another founding" };
        wait_for_problem(server, cause).await;
    }
    if order[2] != STRAY {
        servers[0].wait_for_log("a member has data from another founding").await;
        assert_eq!(servers[0].rest().metric("quorate_foreign_members").await, 1);
    }

    let log = foreign.log();
    let (_, advice) = log.split_once("to join without the data of this server").unwrap();
    assert!(advice.contains("another founding"), "{advice}");
    set_aside_as_advised(advice, &foreign.data_dir());
    foreign.restart();
    assert_eq!(read(&client_of(&foreign), "/key").await.unwrap(), "new");
    let is_forgotten = async || !problems(&foreign).await.contains("founding");
    wait::until("the end of the problem", is_forgotten).await;

    let old_data = foreign.data_dir().join("set-aside-1");
    run("quorate recover --yes DATA_DIR", &old_data);
    let kept = Server::start_with(ServerOptions { data_dir: Some(old_data), ..ServerOptions::default() });
    assert_eq!(read(&client_of(&kept), "/key").await.unwrap(), "old");
}

#[tokio::test]
async fn foreign_server_that_starts_first_is_refused() {
    check([STRAY, 2, 1]).await;
    check([STRAY, 1, 2]).await;
}

#[tokio::test]
async fn foreign_server_that_starts_second_is_refused() {
    check([1, STRAY, 2]).await;
    check([2, STRAY, 1]).await;
}

#[tokio::test]
async fn foreign_server_that_starts_last_is_refused() {
    check([1, 2, STRAY]).await;
    check([2, 1, STRAY]).await;
}

#[tokio::test]
async fn operator_chooses_by_the_founding_if_a_further_disk_is_lost() {
    let configuration = found_twice().await;
    run("rm -r DATA_DIR/*", &configuration.data_dir("2"));
    let mut servers = [1, 2, STRAY].map(|id| configuration.start(id));
    let statuses = servers.each_ref().map(|server| wait_for_status(server, "no founding has a majority"));
    assert!(!statuses.iter().any(|status| status.contains("start server")), "{statuses:?}");
    let status = wait_for_status(&servers[0], "; server 3: founding 0x");
    for server in &mut servers {
        server.stop();
    }

    let foundings = [1, STRAY].map(|id| {
        let (_, after) = status.split_once(&format!("server {id}: founding ")).unwrap();
        let founding = format!("founding {}", after.split_once(',').unwrap().0);
        for look in ["quorate recover DATA_DIR --dry-run", "quorate log dump DATA_DIR"] {
            let output = run(look, &servers[id - 1].data_dir());
            assert!(output.contains(&founding), "{founding}: {output}");
        }
        founding
    });
    assert_ne!(foundings[0], foundings[1]);
    run(&format!("{} --yes", command(&status, "quorate recover")), &servers[0].data_dir());
    for other in &servers[1..] {
        set_aside_as_advised(&status, &other.data_dir());
    }
    for server in &mut servers {
        server.restart();
    }
    expect_ensemble_with(&servers, "new").await;
}

#[tokio::test]
async fn disk_without_a_founding_id_is_refused() {
    for order in [[STRAY, 2, 1], [1, STRAY, 2], [1, 2, STRAY]] {
        let configuration = Configuration::on_mount_points();
        copy_disks(WITHOUT_FOUNDING_IDS, &[STRAY], &configuration);
        found_without_the_stray(&configuration).await;
        check_starts(&configuration, order).await;
    }
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn way_back_to_a_release_leaves_no_foreign_disk() {
    let earlier = released_binary();
    let configuration = Configuration::on_mount_points();
    let mut servers = [1, 2, 3].map(|id| configuration.start(id));
    client_of(&servers[0]).create("/key", "kept").await.unwrap();
    let follow = |step: &str, server: &Server| {
        let commands = commands_of_page("updates.md", step).replace("EARLIER", earlier.to_str().unwrap());
        let home = configuration.data_dir("");
        let setup = format!("cd {}; export QUORATE_SERVER={}", home.display(), server.address("grpc"));
        run(&format!("{setup}{}", commands.replace(" restore ", " restore --yes ")), &server.data_dir());
    };
    follow("If you still want to roll back", &servers[0]);
    for server in &mut servers {
        server.stop();
        follow("Stop all servers", server);
    }
    let options = |id: usize| configuration.options(id, &id.to_string(), &["--initialize"]);
    let servers =
        [1, 2, 3].map(|id| Server::start_with(ServerOptions { program: Some(earlier.clone()), ..options(id) }));
    client_of(&servers[0]).sync().await.unwrap();
    follow("once with `--initialize`", &servers[0]);
    expect_ensemble_with(&servers, "kept").await;
}
