//! Counters, caches, memberships, services and configurations, shared by several clients.

use futures_util::future::join_all;
use quorate_client::Client;
use quorate_client::recipes::{CachedChildren, CachedNode, CachedTree, Configuration, Counter, Membership, Services};
use quorate_tests::harness::wait;

use super::{TIMEOUT, client, start_ensemble, start_server};

#[tokio::test]
async fn counter_loses_no_increment_and_caches_follow() {
    let (mut ensemble, leader) = start_ensemble().await;
    let clients = [0, 1, 2].map(|number| client(&ensemble, number));
    let tree = CachedTree::start(&clients[0], "/counters");
    let node = CachedNode::start(&clients[1], "/counters/a");
    let counting = clients.iter().map(|client| async move {
        let counter = Counter::new(client, "/counters/a");
        for _ in 0..25 {
            counter.add(1).await.unwrap();
        }
    });
    let killing = async {
        let counter = Counter::new(&clients[0], "/counters/a");
        wait::until("some increments", async || counter.get().await.unwrap() >= 25).await;
        ensemble.kill(leader);
    };
    let all = async { tokio::join!(join_all(counting), killing) };
    wait::on("all increments", all).await;
    let counter = Counter::new(&clients[2], "/counters/a");
    clients[2].sync().await.unwrap();
    assert_eq!(counter.get().await.unwrap(), 75);
    let last = clients[2].set("/counters/a", "-1").await.unwrap();
    tree.up_to(last.zxid).await.unwrap();
    node.up_to(last.zxid).await.unwrap();
    for seen in [tree.get("/counters/a"), node.get()] {
        let seen = seen.unwrap();
        assert_eq!((seen.data.as_deref(), seen.stat.mzxid), (Some(b"-1".as_slice()), last.stat.mzxid));
    }
    assert_eq!(counter.add(3).await.unwrap(), 2);
    // A counter of kazoo, the ZooKeeper client for Python, is an empty znode until its first change.
    clients[2].set("/counters/a", "").await.unwrap();
    assert_eq!(counter.get().await.unwrap(), 0);
    assert_eq!(counter.add(3).await.unwrap(), 3);
    let children = CachedChildren::start(&clients[2], "/counters");
    children.ready().await.unwrap();
    clients[0].create("/counters/b/c", "").parents().await.unwrap();
    let created = clients[0].create("/counters/d", "last").await.unwrap();
    children.up_to(created.zxid).await.unwrap();
    let paths: Vec<_> = children.all().iter().map(|child| child.path.clone()).collect();
    assert_eq!(paths, ["/counters/a", "/counters/b", "/counters/d"]);
    assert_eq!(children.get("d").unwrap().data.as_deref(), Some(b"last".as_slice()));
}

#[tokio::test]
async fn members_and_services_are_registered_again_until_they_leave() {
    let (mut ensemble, leader) = start_ensemble().await;
    let clients = [0, 1].map(|number| client(&ensemble, number));
    let group =
        ["a", "b"].map(|name| Membership::join(&clients[usize::from(name == "b")], "/group", name, name, TIMEOUT));
    for member in &group {
        member.joined().await.unwrap();
    }
    let names = |member: &Membership| {
        let members = member.members();
        members.iter().map(|member| member.path.trim_start_matches("/group/").to_owned()).collect::<Vec<_>>()
    };
    let have_both = async || group.iter().all(|member| names(member) == ["a", "b"]);
    wait::until("both members to list each other", have_both).await;
    // A deleted znode is created again.
    let deleted = clients[0].delete("/group/b").await.unwrap();
    let is_created_again = async || {
        let members = group[0].members();
        members.iter().any(|member| member.path == "/group/b" && member.stat.czxid > deleted.zxid)
    };
    wait::until("the znode to be created again", is_created_again).await;
    ensemble.kill(leader);
    group[1].set("busy");
    let has_new_data = async || {
        let members = group[0].members();
        members.iter().any(|member| member.data.as_deref() == Some(b"busy"))
    };
    wait::until("the new data", has_new_data).await;
    let [stays, leaves] = group;
    leaves.leave().await;
    wait::until("the member to leave", async || names(&stays) == ["a"]).await;

    let services = Services::new(&clients[0], "/services");
    let instances = services.follow("search");
    instances.ready().await.unwrap();
    assert!(instances.random().is_none() && instances.round_robin().is_none());
    let offered = ["x", "y"].map(|name| services.register("search", name, name, TIMEOUT));
    wait::until("both instances", async || instances.all().len() == 2).await;
    let picked: Vec<_> = (0..4).map(|_| instances.round_robin().unwrap().data.clone().unwrap()).collect();
    assert!(picked[0] != picked[1] && picked[..2] == picked[2..]);
    assert!(instances.random().is_some());
    assert_eq!(services.names().await.unwrap(), ["search"]);
    drop(offered);
    wait::until("both instances to leave", async || instances.all().is_empty()).await;
}

#[tokio::test]
async fn configuration_keeps_the_last_valid_value() {
    let (server, client) = start_server();
    let clients = [client, Client::builder().addresses([server.address("grpc")]).build()];
    let configuration = Configuration::<i64>::start(&clients[0], "/config/limit");
    let mut settings = configuration.settings();
    assert_eq!(configuration.ready().await.unwrap().value, None);
    let other = Configuration::<i64>::start(&clients[1], "/config/limit");
    other.set(&7).await.unwrap();
    settings.wait_for(|setting| setting.as_ref().is_some_and(|known| known.value.is_some())).await.unwrap();
    assert_eq!(configuration.get().as_deref(), Some(&7));
    clients[1].set("/config/limit", "many").await.unwrap();
    settings.wait_for(|setting| setting.as_ref().is_some_and(|known| known.problem.is_some())).await.unwrap();
    assert_eq!(configuration.get().as_deref(), Some(&7), "an invalid value is used");
    clients[1].delete("/config/limit").await.unwrap();
    settings.wait_for(|setting| setting.as_ref().is_some_and(|known| known.value.is_none())).await.unwrap();
    assert!(settings.borrow().as_ref().unwrap().problem.is_none());
}
