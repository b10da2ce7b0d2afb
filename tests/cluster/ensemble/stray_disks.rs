//! A server with the disk of an earlier ensemble of the same name. In each order of starts, the two others serve their
//! own data, and the stray server keeps its data and says what to do.

use std::process::Command;

use quorate_tests::harness::{Server, quorate_command, wait};

use super::{client_of, problems, purge_log, read, wait_for_problem};
use crate::cluster::startup::Configuration;

const STRAY: usize = 3;

fn start(configuration: &Configuration, id: usize, arguments: &[&str]) -> Server {
    configuration.start_member(id, &id.to_string(), &[&["--segment-bytes", "1MiB"], arguments].concat())
}

/// Leaves `/key = new` on servers 1 and 2. The stray server has `old`, higher zxids, and not the start of its log.
async fn found_twice() -> Configuration {
    let configuration = Configuration::new();
    let mut old = [1, 2, STRAY].map(|id| start(&configuration, id, &[]));
    let client = client_of(&old[2]);
    client.create("/key", "old").await.unwrap();
    for id in [1, 2, 3] {
        wait::until("a new epoch", async || client.transfer_leadership().to(id).await).await;
        client.set("/filler", "x".repeat(600_000)).upsert().await.unwrap();
    }
    purge_log(&client).await;
    old.iter_mut().for_each(Server::stop);
    old[..2].iter().for_each(Server::wipe);
    let mut new = [1, 2].map(|id| start(&configuration, id, &["--initialize"]));
    client_of(&new[0]).create("/key", "new").await.unwrap();
    new.iter_mut().for_each(Server::kill);
    configuration
}

async fn check(order: [usize; 3]) {
    let configuration = found_twice().await;
    let mut servers = Vec::from([order[0], order[1]].map(|id| start(&configuration, id, &[])));
    for server in &servers {
        if order[2] == STRAY {
            client_of(server).sync().await.unwrap();
        } else {
            wait_for_problem(server, "have data from different foundings").await;
            let status = quorate_command().args(["--server", server.address("grpc"), "status"]).output().unwrap();
            let status = String::from_utf8(status.stdout).unwrap();
            assert!(!["recover", "amnesiac", "lack data"].iter().any(|word| status.contains(word)), "{status}");
        }
    }
    servers.push(start(&configuration, order[2], &[]));
    let mut stray = servers.remove(order.iter().position(|id| *id == STRAY).unwrap());
    assert!(!stray.wait_for_exit().success());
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

    let log = stray.log();
    let (_, advice) = log.split_once("to join without the data of this server, run `").unwrap();
    assert!(advice.contains("another founding"), "{advice}");
    assert!(Command::new("sh").args(["-c", advice.split_once('`').unwrap().0]).status().unwrap().success());
    stray.restart();
    assert_eq!(read(&client_of(&stray), "/key").await.unwrap(), "new");
    let is_forgotten = async || !problems(&stray).await.contains("founding");
    wait::until("the end of the problem", is_forgotten).await;

    let recovered = quorate_command().args(["recover", "--yes"]).arg(configuration.data_dir("3.old")).output().unwrap();
    assert!(recovered.status.success(), "{recovered:?}");
    let kept = configuration.start_standalone("3.old");
    assert_eq!(read(&client_of(&kept), "/key").await.unwrap(), "old");
}

#[tokio::test]
async fn stray_server_that_starts_first_is_refused() {
    check([STRAY, 2, 1]).await;
    check([STRAY, 1, 2]).await;
}

#[tokio::test]
async fn stray_server_that_starts_second_is_refused() {
    check([1, STRAY, 2]).await;
    check([2, STRAY, 1]).await;
}

#[tokio::test]
async fn stray_server_that_starts_last_is_refused() {
    check([1, 2, STRAY]).await;
    check([2, 1, STRAY]).await;
}
