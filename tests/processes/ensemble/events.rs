//! `quorate events` says why there was an election, and why a program has lost its lock.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_client::CreateMode;
use quorate_client::recipes::{Lock, Semaphore};
use quorate_tests::harness::{Ensemble, Link, Server, WAIT_MAX, Wan, enter_own_network, quorate_command, wait};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::{client, client_of, options_on, start_impatient};

fn run(server: &Server, arguments: &[&str]) -> String {
    let output = quorate_command().args(["--server", server.address("grpc")]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Waits for an event that `server_id` reports with this cause, or for one of the history if that is `None`.
async fn wait_for_event(asked: &Server, query: &str, server_id: Option<u8>, cause: &str) -> Value {
    let find = async || {
        let all = asked.rest().get(&format!("/v1/cluster/events{query}")).await.unwrap().json();
        let is_wanted = |event: &&Value| event["cause"] == cause && event["server_id"] == Value::from(server_id);
        all["events"].as_array().unwrap().iter().rfind(is_wanted).cloned().ok_or(all.to_string())
    };
    wait::until(&format!("the event {cause} of {server_id:?}"), find).await
}

async fn wait_for_all_links(server: &Server) {
    wait::until("an answer from all servers", async || !run(server, &["events"]).contains("has not answered")).await;
}

#[tokio::test]
async fn crash_of_the_leader_is_explained_also_without_a_quorum() {
    let mut ensemble = Ensemble::start();
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let [first, second] = ensemble.others(leader)[..] else { panic!("three servers") };
    for id in ensemble.ids() {
        wait_for_all_links(ensemble.server(id)).await;
    }
    assert!(ensemble.server(leader).log().contains("clean=true"), "a first start is no crash");
    ensemble.kill(leader);
    let left = wait_for_event(ensemble.server(first), "", Some(second), "leader_disconnected").await;
    assert_eq!(left["text"], format!("left leader {leader}: the connection closed"));
    wait_for_event(ensemble.server(first), "", Some(second), "link_lost").await;
    ensemble.wait_until_serving(&[first, second]).await;
    ensemble.server(second).wait_for_log(&format!("left leader {leader}: the connection closed")).await;
    let rest = ensemble.server(second).rest();
    assert!(rest.metric("quorate_events_total{cause=\"link_lost\"}").await >= 1);
    assert_eq!(rest.metric("quorate_events_total{cause=\"bad_record\"}").await, 0);

    ensemble.restart(leader);
    wait_for_event(ensemble.server(first), "", Some(leader), "started_after_crash").await;
    wait_for_event(ensemble.server(first), "", Some(first), "link_back").await;
    ensemble.wait_until_converged().await;
    let is_no_problem = async || {
        let status = run(ensemble.server(leader), &["status"]);
        let is_healthy = !status.contains("problem");
        (is_healthy && status.contains("ago: `quorate events` says why")).then_some(()).ok_or(status)
    };
    wait::until("a healthy status that points to the election", is_no_problem).await;

    ensemble.kill(leader);
    ensemble.kill(second);
    let timeline = run(ensemble.server(first), &["events", "--since", "10m"]);
    assert!(timeline.contains(&format!("server {first}  left leader {leader}: ")), "{timeline}");
    assert!(timeline.contains(&format!("note: server {second} has not answered")), "{timeline}");
    assert!(timeline.contains(&format!("note: server {first} started ")), "{timeline}");
}

/// The other tests have proxies between the servers, which accept every connection.
#[tokio::test]
async fn dead_server_is_told_from_a_broken_link() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut ensemble = Ensemble::start_with(options_on(&Arc::new(Wan::new(3, Link::LAN))));
    ensemble.wait_until_converged().await;
    wait_for_all_links(ensemble.server(1)).await;
    ensemble.kill(2);
    assert_eq!(wait_for_event(ensemble.server(1), "", Some(1), "peer_not_running").await["peer_id"], 2);
}

#[tokio::test]
async fn paused_leader_says_that_it_did_not_run() {
    let ensemble = start_impatient();
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let others = ensemble.others(leader);
    ensemble.server(leader).pause();
    ensemble.leader_among(&others).await;
    ensemble.server(leader).resume();
    let paused = wait_for_event(ensemble.server(others[0]), "", Some(leader), "process_paused").await;
    assert!(paused["text"].as_str().unwrap().starts_with("did not run for "), "{paused}");
    let timeline = run(ensemble.server(others[0]), &["events"]);
    assert!(timeline.contains(&format!("left leader {leader}: nothing heard for ")), "{timeline}");
}

#[tokio::test]
async fn handovers_say_who_wanted_them() {
    let mut ensemble = Ensemble::start();
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let [target, asked] = ensemble.others(leader)[..] else { panic!("three servers") };
    client(&ensemble, &[asked]).transfer_leadership().to(target.into()).await.unwrap();
    let request = wait_for_event(ensemble.server(asked), "", Some(asked), "transfer_leadership").await;
    let expected =
        format!("was asked by an anonymous operator at 127.0.0.1 to transfer the leadership to server {target}");
    assert_eq!(request["text"], expected);
    assert_eq!(wait_for_event(ensemble.server(asked), "", Some(leader), "requested").await["peer_id"], target);
    ensemble.wait_until_converged().await;
    ensemble.stop(target);
    assert!(ensemble.server(target).log().contains("because it is shutting down"));
    ensemble.restart(target);
    wait_for_event(ensemble.server(asked), "", Some(target), "started_after_shutdown").await;
}

/// `quorate lock`, which is killed when this is dropped.
struct Holder(Child);

impl Holder {
    fn start(server: &Server, lock: &str) -> Holder {
        let mut command = quorate_command();
        command.args(["--server", server.address("grpc"), "lock", lock, "--session-timeout", "4s"]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut contender = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut contender).unwrap();
        assert!(contender.starts_with(lock), "{contender}");
        Holder(child)
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).unwrap();
    }

    /// Waits until it exits.
    fn messages(&mut self) -> String {
        std::io::read_to_string(self.0.stderr.take().unwrap()).unwrap()
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn lost_locks_are_told_apart() {
    let mut ensemble = Ensemble::start();
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let [follower, doomed] = ensemble.others(leader)[..] else { panic!("three servers") };
    let operator = client(&ensemble, &[follower]);
    let [mut paused, killed, _ended, released] =
        ["/paused", "/killed", "/ended", "/released"].map(|lock| Holder::start(ensemble.server(follower), lock));
    let mut stranded = Holder::start(ensemble.server(doomed), "/stranded");
    let unrenewed = operator.open_raw(Duration::from_secs(4)).await.unwrap().credential;
    operator.create("/unrenewed", "").mode(CreateMode::Ephemeral).session(unrenewed.clone()).await.unwrap();
    let all_known = async || {
        let listed = operator.sessions().await.unwrap().sessions;
        (listed.iter().filter(|session| session.client.is_some()).count() == 6).then_some(listed)
    };
    let listed = wait::until("the leader to know all clients", all_known).await;
    let to_end = listed.iter().find(|session| session.ephemerals[0].starts_with("/ended")).unwrap().id;

    paused.signal(Signal::STOP);
    killed.signal(Signal::KILL);
    released.signal(Signal::TERM);
    operator.end_session(to_end).await.unwrap();
    ensemble.kill(doomed);
    let asked = ensemble.server(follower);
    for (lock, cause, text) in [
        ("/paused", "expired_silent", "expired after its timeout of 4.0 s; its connection was open, but silent"),
        ("/killed", "expired_disconnected", "its connection had closed"),
        ("/ended", "ended_by_operator", "was ended by an anonymous operator at 127.0.0.1"),
        ("/stranded", "expired_server_lost", "the leader had lost the client's server"),
    ] {
        let end = wait_for_event(asked, &format!("?path={lock}"), Some(leader), cause).await;
        assert_eq!(end["session"]["held_locks"][0], lock);
        assert!(end["text"].as_str().unwrap().contains(text), "{end}");
        ensemble.server(leader).wait_for_log(end["text"].as_str().unwrap()).await;
        assert_eq!(run(asked, &["events", "--path", lock]).matches("session 0x").count(), 1, "{lock}");
    }
    wait_for_event(asked, &format!("?session_id={:#x}", unrenewed.session_id), Some(leader), "expired_unrenewed").await;
    let is_freed = async || {
        let listed = run(asked, &["events", "--path", "/released"]);
        // The command closes its session while it deletes its znode.
        listed.contains("the lock /released was released or deleted")
            || listed.contains("closed by its owner. It held the lock")
    };
    wait::until("the release", is_freed).await;
    assert!(!ensemble.server(leader).log().contains("closed by its owner"));
    paused.signal(Signal::CONT);
    assert!(paused.messages().contains("this process did not run for "));
    let messages = stranded.messages();
    assert!(messages.contains("no server answered for "), "{messages}");

    // A follower still knows who held the lock.
    ensemble.kill(leader);
    let end = wait_for_event(ensemble.server(follower), "?path=/killed", Some(follower), "unknown").await;
    assert_eq!(end["session"]["client"]["disconnected"], true);
}

#[tokio::test]
async fn waiter_that_gives_up_frees_no_lock() {
    let server = Server::start();
    let client = client_of(&server);
    let holder = client.open_session(WAIT_MAX).await.unwrap();
    let waiter = client.open_session(WAIT_MAX).await.unwrap();
    let guard = Lock::new(&holder, "/lock").acquire().await.unwrap();
    let contend = || waiter.create("/lock/lock-", "").mode(CreateMode::EphemeralSequential);
    waiter.delete(contend().await.unwrap().path).await.unwrap();
    assert!(run(&server, &["events", "--path", "/lock"]).starts_with("no events"));
    contend().await.unwrap();
    let waiter_id = format!("{:#x}", waiter.id());
    waiter.close().await.unwrap();
    guard.release().await.unwrap();
    let listed = run(&server, &["events", "--path", "/lock"]);
    let [_, released, _] = listed.lines().collect::<Vec<_>>()[..] else { panic!("{listed}") };
    assert!(
        released
            .ends_with(&format!("a request by an anonymous caller removed the znode of session {:#x}", holder.id())),
        "{listed}"
    );
    assert!(run(&server, &["events", "--session", &waiter_id]).contains("by its owner. It waited for the lock /lock"));
}

#[tokio::test]
async fn waiters_of_a_semaphore_hold_no_lock() {
    let server = Server::start();
    let client = client_of(&server);
    let holder = client.open_session(WAIT_MAX).await.unwrap();
    let waiter = client.open_session(WAIT_MAX).await.unwrap();
    // An ordinary lock with the same name as the queue of a semaphore.
    Lock::new(&holder, "/app/locks").acquire().await.unwrap().release().await.unwrap();
    let _permit = Semaphore::new(&holder, "/app/slots", 1).acquire().await.unwrap();
    let semaphore = Semaphore::new(&waiter, "/app/slots", 1);
    let _waiting = tokio::spawn(async move { semaphore.acquire().await });
    let has_lease = async || client.exists("/app/slots/leases").await.unwrap().stat.unwrap().num_children == 2;
    wait::until("the waiter's lease", has_lease).await;
    // This is how kazoo waits for a semaphore.
    waiter.create("/app/pool-__lock__", "").await.unwrap();
    let contend = || waiter.create("/app/pool-__lock__/1f__lock__", "").mode(CreateMode::EphemeralSequential);
    waiter.delete(contend().await.unwrap().path).await.unwrap();
    contend().await.unwrap();

    client.end_session(waiter.id()).await.unwrap();
    client.end_session(holder.id()).await.unwrap();
    let listed = run(&server, &["events", "--path", "/app"]);
    let [_, released, waited, held, _] = listed.lines().collect::<Vec<_>>()[..] else { panic!("{listed}") };
    assert!(released.contains("the lock /app/locks was released"), "{listed}");
    assert!(
        waited.ends_with("It waited for the semaphore /app/pool, and waited for the semaphore /app/slots"),
        "{listed}"
    );
    assert!(held.ends_with("It held a permit of the semaphore /app/slots"), "{listed}");
}

#[tokio::test]
async fn only_those_with_a_permit_hold_a_lock_with_a_limit() {
    let server = Server::start();
    let client = client_of(&server);
    let lock = |option: &[&str]| {
        let mut command = quorate_command();
        command.args(["--server", server.address("grpc"), "lock", "/slots", "--limit", "1"]).args(option);
        Holder(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap())
    };
    let wait_for_children = async |path: &str, count| {
        let has_them = async || client.exists(path).await.unwrap().stat.is_some_and(|stat| stat.num_children == count);
        wait::until("the next contender", has_them).await;
    };
    let mut holder = lock(&[]);
    wait_for_children("/slots/leases", 1).await;
    wait_for_children("/slots/locks", 0).await;
    let held = client.sessions().await.unwrap().sessions.remove(0);
    lock(&["--wait", "300ms"]).messages();
    let _first = lock(&[]);
    wait_for_children("/slots/leases", 2).await;
    let _second = lock(&[]);
    wait_for_children("/slots/locks", 2).await;
    for waiter in client.sessions().await.unwrap().sessions.iter().rev().filter(|session| session.id != held.id) {
        client.end_session(waiter.id).await.unwrap();
    }
    let listed = run(&server, &["events", "--path", "/slots"]);
    assert_eq!(
        listed.matches("It waited for the lock /slots, and waited for the semaphore /slots\n").count(),
        2,
        "{listed}"
    );
    // The waiter that gave up may have left the semaphore's inner lock by a request, just before it closed its session.
    let mut others = listed.lines().filter(|line| !line.contains("the lock /slots/locks was released"));
    assert!(others.all(|line| !line.contains("held") && !line.contains("released")), "{listed}");
    assert!(!listed.contains(&format!("{:#x}", held.id)), "{listed}");

    client.delete(held.ephemerals.iter().find(|path| path.contains("/leases/")).unwrap()).await.unwrap();
    holder.messages();
    let listed = run(&server, &["events", "--path", "/slots"]);
    assert!(
        listed.contains(&format!(
            "to get one, ended: a request by an anonymous caller removed the znode of session {:#x}",
            held.id
        )),
        "{listed}"
    );
}

#[tokio::test]
async fn holders_stay_listed_after_their_lock_was_deleted_and_created_again() {
    let server = Server::start();
    let session = client_of(&server).open_session(WAIT_MAX).await.unwrap();
    let contend = || session.create("/lock/lock-", "").mode(CreateMode::EphemeralSequential);
    for _ in 0..2 {
        session.create("/lock", "").await.unwrap();
        session.delete(contend().await.unwrap().path).await.unwrap();
        // A holder and a waiter, which are deleted together with the lock.
        contend().await.unwrap();
        contend().await.unwrap();
        run(&server, &["deleteall", "/lock", "--yes"]);
    }
    session.create("/lock", "").await.unwrap();
    contend().await.unwrap();
    let listed = run(&server, &["events", "--path", "/lock"]);
    assert_eq!(listed.matches("was released or deleted").count(), 4, "{listed}");
}

#[tokio::test]
async fn mass_expiry_floods_neither_the_log_nor_the_timeline() {
    const SESSIONS: u64 = 3_000;
    let server = Server::start();
    let client = client_of(&server);
    let open = |_| client.open_raw(Duration::from_secs(1));
    let mut sessions = stream::iter(0..SESSIONS).map(open).buffer_unordered(100);
    while let Some(opened) = sessions.next().await {
        opened.unwrap();
    }
    wait::until("all sessions to expire", async || client.sessions().await.unwrap().total == 0).await;
    let summary = wait_for_event(&server, "", Some(1), "expired_unheard").await;
    let timeline = run(&server, &["events"]);
    assert!(timeline.contains(&format!("[{} times since ", SESSIONS - 10)), "{summary} {timeline}");
    assert!(timeline.contains("leads epoch 1") && timeline.lines().count() < 30, "{timeline}");
    let logged = server.log().matches("expired after its timeout").count();
    assert!((1..200).contains(&logged), "{logged}");
}
