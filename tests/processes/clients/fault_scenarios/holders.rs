//! In all libraries, a healthy holder keeps its lock, a dead one loses it, and a handover is cheap.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use quorate_client::{Client, CreateMode};
use quorate_simulation::report;
use quorate_tests::harness::{
    CertificateAuthority, Ensemble, EnsembleOptions, Link, Proxy, Server, ServerOptions, Wan, enter_own_network,
    is_in_own_network, strict, wait,
};
use tokio::time::{Instant, sleep};

use super::front::{Front, Mode};
use super::stage::Stage;
use super::workers::Workers;
use super::{CURRENT, within};

async fn start_behind_front(address: &str) -> (Front, Workers) {
    let front = Front::start().await;
    front.mode.send_replace(Mode::PassTo(address.to_owned()));
    let workers = Workers::start(&[&front.address], Some(&front.authority.ca())).await;
    (front, workers)
}

async fn wait_for_children(client: &Client, path: &str, count: usize) {
    let has_count = async || client.get(path).await.map_or(0, |znode| znode.stat.num_children) as usize == count;
    wait::until(&format!("{count} children of {path}"), has_count).await;
}

#[tokio::test]
async fn strict_handover_is_cheap_and_holder_notices_its_deletion_and_value_of_lock_stays() {
    let server = Server::start();
    let operator = Client::builder().addresses([server.address("grpc")]).build();
    let mut workers = Workers::start(&[server.address("grpc")], None).await;
    // More than a library watches unasked.
    for number in 0..34 * Workers::SOURCES {
        workers.add(number % Workers::SOURCES, "worker", &format!("/300/{number}"));
        workers.all_get_their_locks().await;
    }
    // In Go and TypeScript, each lock has a watch.
    for source in (0..Workers::SOURCES).filter(|at| !matches!(Stage::PROGRAMS.get(*at), Some(&("go" | "typescript")))) {
        workers.add(source, "idler", &format!("/300/idle-{source}"));
    }
    workers.all_get_their_locks().await;
    for worker in &workers.beliefs.all {
        operator.set(&worker.path, "value").await.unwrap();
        let znode = operator.children(&worker.path).await.unwrap().children.remove(0).name;
        operator.delete(format!("{}/{znode}", worker.path)).await.unwrap();
    }
    within("the loss is noticed", CURRENT, workers.beliefs.wait("the loss", |it| it.has_ended)).await;
    for idler in workers.beliefs.all.iter().filter(|it| it.kind == "idler") {
        let what = format!("{} first asks 7 s after the deletion, and still has its lock", idler.owner);
        strict::at_most(&what, idler.shows == "held", false);
    }
    let held = operator.acquire_lock("/new/lock").await.unwrap();
    operator.set("/new", "value").await.unwrap();
    operator.release_lock(&held.hold).await.unwrap();

    // The sessions of the others would add to the traffic.
    drop(workers);
    let (front, mut workers) = start_behind_front(server.address("grpc")).await;
    for source in 0..Workers::SOURCES {
        let path = format!("/299/{source}");
        let name = format!("{path}/_c_6ba7b810-9dad-11d1-80b4-00c04fd430c8-lock-");
        let contender = || operator.create(&name, "").mode(CreateMode::PersistentSequential);
        let first = contender().parents().await.unwrap().path;
        let owner = workers.add(source, "worker", &path);
        wait_for_children(&operator, &path, 2).await;
        (2..1_000).fold(operator.multi(), |multi, _| multi.add(contender())).await.unwrap().into_result().unwrap();
        sleep(Duration::from_millis(300)).await;
        front.traffic.bytes.store(0, Relaxed);
        operator.delete(first).await.unwrap();
        workers.all_get_their_locks().await;
        // The holder begins to watch its own znode.
        sleep(Duration::from_millis(300)).await;
        let bytes = front.traffic.bytes.load(Relaxed);
        // On a busy machine, the count may include what a slow contender reads when it joins.
        strict::at_most(&format!("bytes of a handover among 1,000 contenders in {owner}"), bytes, 5_000);
    }

    // This container is the last to become empty.
    wait_for_children(&operator, "/new", 0).await;
    operator.create("/own/container", "value").mode(CreateMode::Container).parents().await.unwrap();
    operator.create("/own/container/child", "").await.unwrap();
    operator.delete("/own/container/child").await.unwrap();
    wait_for_children(&operator, "/own", 0).await;
    for path in (0..Workers::SOURCES).map(|source| format!("/300/{source}")).chain(["/new".to_owned()]) {
        assert_eq!(operator.get(path).await.unwrap().data.unwrap(), "value");
    }
}

#[tokio::test]
async fn strict_silent_client_loses_its_lock_while_it_waits_for_another() {
    let server = Server::start();
    let operator = Client::builder().addresses([server.address("grpc")]).build();
    operator.create("/busy/lock-", "").mode(CreateMode::PersistentSequential).parents().await.unwrap();
    let (front, mut workers) = start_behind_front(server.address("grpc")).await;
    workers.hold(Workers::SOURCES, "reader", 6).await;
    workers.all_keep_their_locks(7, "a wait").await;
    wait_for_children(&operator, "/busy", 1 + Workers::SOURCES).await;
    front.mode.send_replace(Mode::Silent);
    let began = Instant::now();
    for worker in &workers.beliefs.all {
        wait_for_children(&operator, &worker.path, 0).await;
    }
    strict::at_most(
        "silent waiters with sessions of 6 s lose their locks",
        began.elapsed(),
        Duration::from_secs(6 + 1),
    );
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn holders_keep_their_connection_to_a_proxy_that_lacks_a_server() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    let proxy = Proxy::start("envoy-no-retries", &[1, 2, 3].map(|id| ensemble.server(id).address("grpc")));
    let (front, mut workers) = start_behind_front(proxy.address()).await;
    workers.hold(30, "worker", 10).await;
    front.traffic.connections.store(0, Relaxed);
    ensemble.kill(leader);
    workers.all_keep_their_locks(30, "the end of a server").await;
    let connections = front.traffic.connections.load(Relaxed);
    report::note(&format!("30 holders behind a proxy without retries: {connections} new connections in 30 s"));
    assert!(connections <= 2 * Workers::SOURCES);
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn sessions_are_not_suspended_when_a_proxy_asks_for_a_new_connection() {
    let server = Server::start();
    let proxy = Proxy::start("envoy-draining", &[server.address("grpc")]);
    let mut workers = Workers::start(&[proxy.address()], None).await;
    workers.hold(Workers::SOURCES, "worker", 10).await;
    workers.all_keep_their_locks(20, "GOAWAY").await;
    workers.beliefs.assert("no alarm", |it| !it.was_alarmed);
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn holders_on_hosts_keep_their_locks_behind_each_file_for_proxies() {
    let files = vec!["nginx.conf", "envoy.yaml", "haproxy.cfg"];
    if !is_in_own_network() {
        Proxy::download();
    }
    let Some(file) = enter_own_network(files, 3) else { return };
    let wan = Wan::new(3, Link::LAN);
    let authority = CertificateAuthority::new();
    let [own, internal] = ["127.0.0.1", "quorate.internal"].map(|host| authority.issue(host));
    fs::write(authority.dir().join("proxy.pem"), [own.cert, own.key].map(|file| fs::read(file).unwrap()).concat())
        .unwrap();
    let members = [1, 2, 3].map(|id| format!("{id}={}:7182", Wan::address(id))).join(",");
    let mut servers = [1, 2, 3].map(|id| {
        let host = Wan::address(id);
        let cert = internal.cert.display();
        let key = internal.key.display();
        let addresses = format!("--server-id={id} --member={members} --http {host}:7180 --grpc {host}:7181 --insecure");
        let arguments =
            addresses.split(' ').map(str::to_owned).chain([format!("--tls-cert={cert}"), format!("--tls-key={key}")]);
        Server::start_with(ServerOptions {
            arguments: arguments.collect(),
            wrapper: wan.wrapper(id),
            is_impatient: true,
            ..Default::default()
        })
    });
    let addresses = [1, 2, 3].map(|id| [7180, 7181].map(|port| format!("{}:{port}", Wan::address(id))));
    let proxy = Proxy::start_in(authority.dir(), file, addresses.as_flattened());
    let mut workers = Workers::start(&[proxy.address()], Some(&authority.ca())).await;
    workers.hold(30, "worker", 10).await;
    for (id, server) in (1..).zip(&mut servers) {
        wan.set_vanished(id, true);
        workers.all_keep_their_locks(15, &format!("the silence of host {id}")).await;
        wan.set_vanished(id, false);
        workers.all_keep_their_locks(12, &format!("the return of host {id}")).await;
        server.kill();
        workers.all_keep_their_locks(11, &format!("the end of server {id}")).await;
        server.restart();
        workers.all_keep_their_locks(12, &format!("the start of server {id}")).await;
    }
    for worker in &workers.beliefs.all {
        wait_for_children(&workers.rust, &worker.path, 1).await;
    }
    servers[..2].iter_mut().for_each(Server::kill);
    sleep(Duration::from_secs(10)).await;
    let old = workers.rust.get("/10").consistency(quorate_client::Consistency::Local).await;
    assert_eq!(old.expect("the last server can be reached").stat.num_children, 30);
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn strict_holders_on_hosts_keep_their_locks_when_the_leader_falls_silent_after_stalls() {
    let Some((has_large_write, vanishes)) = enter_own_network(vec![(false, false), (true, false), (true, true)], 1)
    else {
        return;
    };
    // The large write takes 70 ms.
    let link = Link::new(1, 100);
    let wan = Arc::new(Wan::new(3, link));
    let ensemble =
        Ensemble::start_with(EnsembleOptions { wan: Some(Arc::clone(&wan)), is_impatient: true, ..Default::default() });
    let mut workers = Workers::start(&[1, 2, 3].map(|id| ensemble.server(id).address("grpc")), None).await;
    workers.hold(18, "worker", 6).await;
    for stall in [700, 1_400, 1_500, 2_500].map(Duration::from_millis) {
        wan.stand_still(stall);
        sleep(stall).await;
        ensemble.wait_until_converged().await;
        // Without time to reach a majority in between, two stalls would be one outage that no session of 6 s outlasts.
        workers.all_keep_their_locks(1, &format!("a stall of {stall:?}")).await;
    }
    let leader = ensemble.leader().await;
    let [at_leader, at_others] = [vec![leader], ensemble.others(leader)].map(|ids| ensemble.client(&ids).build());
    at_leader.create("/value", "").await.unwrap();
    if has_large_write {
        tokio::spawn(at_leader.set("/value", vec![1; 900_000]).into_future());
        sleep(Duration::from_millis(50)).await;
    }
    match vanishes {
        true => wan.set_vanished(leader, true),
        false => wan.set_links(|from, to| (from != leader && to != leader).then_some(link)),
    }
    let began = Instant::now();
    at_others.set("/value", "").await.unwrap();
    let what = format!("a write with a silent leader after stalls, large write: {has_large_write}");
    strict::at_most(&what, began.elapsed(), Duration::from_secs(2));
    workers.all_keep_their_locks(10, "the silence of the leader").await;
}
