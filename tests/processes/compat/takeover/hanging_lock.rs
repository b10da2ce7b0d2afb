//! The locks of Curator and kazoo can hang after a lost connection with ZooKeeper alone, until the extra znode is gone.
//!
//! Both look for the znode of an unanswered create with a plain `getChildren`: Curator in
//! `CreateBuilderImpl.findProtectedNodeInForeground`, and kazoo in `Lock._find_node`. A follower of ZooKeeper resumes
//! the session and answers this read while the create is proposed, but not committed. So they create a second znode.

use std::fs;
use std::process::Stdio;

use quorate_tests::harness::zookeeper::create_flags::PERSISTENT;
use quorate_tests::harness::zookeeper::{ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{send_signal, wait};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::Command;

use super::fleet::{installation, join};
use super::session::{Session, create, delete};
use crate::compat::clients::{java, source};
use crate::compat::proxy::BreakableProxy;

#[tokio::test]
#[ignore = "needs four servers of ZooKeeper: tests/run --long takeovers"]
async fn locks_wait_for_their_own_znodes_without_quorate() {
    let installation = installation(None);
    let home = tempfile::tempdir().unwrap();
    let settings = ["syncLimit=60", "preAllocSize=64", "4lw.commands.whitelist=*"].map(str::to_owned).into();
    let options = ZooKeeperOptions { settings, ..ZooKeeperOptions::default() };
    // Of four servers, two can serve the client while the other two delay each commit, as slow disks would.
    let mut servers = ZooKeeper::start_ensemble(&installation, home.path(), 4, &options).await;
    wait::until("the leader in the first place", async || {
        servers.rotate_left(1);
        servers[0].leads().await
    })
    .await;
    let leader = &servers[0];
    let follower = &servers[1];
    let slow = &servers[2..];
    let proxies = [BreakableProxy::to(leader.address()).await, BreakableProxy::to(follower.address()).await];
    Session::open(leader.address()).await.call(create("/lock", None, PERSISTENT)).await;

    let mut curator = java(&installation);
    let mut kazoo = Command::new(source("../kazoo/run"));
    curator.arg(source("../takeover/Contender.java"));
    kazoo.arg("python").arg(source("../takeover/contender.py"));
    for (mut program, marker) in [(curator, "-lock-"), (kazoo, "__lock__")] {
        program.arg(join(proxies.iter().map(|proxy| proxy.address)));
        let mut contender = program.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        wait::on("a session", contender.stdout.as_mut().unwrap().read_u8()).await.unwrap();
        // The contender has to move to the follower later: the leader knows of the create, and would delay the read.
        TcpStream::connect(proxies[1].breaker).await.unwrap().read_to_end(&mut Vec::new()).await.unwrap();
        wait::until("the contender at the leader", async || ask(leader, "cons").await.contains("sid=")).await;

        slow.iter().for_each(|server| send_signal(server.pid(), "STOP"));
        wait::until("stopped servers", async || slow.iter().all(is_stopped)).await;
        drop(contender.stdin.take());
        wait::until("the first create", async || proposals(leader, marker) == 1).await;
        TcpStream::connect(proxies[0].breaker).await.unwrap();
        wait::until("the second create", async || proposals(leader, marker) == 2).await;
        slow.iter().for_each(|server| send_signal(server.pid(), "CONT"));

        let awaited = wait::until("the only contender to watch its own first znode", async || {
            let watches = ask(follower, "wchp").await;
            watches.lines().find(|path| path.contains(marker)).map(str::to_owned)
        })
        .await;
        assert_eq!(contender.try_wait().unwrap(), None);
        Session::open(leader.address()).await.call(delete(&awaited)).await;
        assert!(wait::on("the lock", contender.wait()).await.unwrap().success());
    }
}

/// On a busy machine, some threads run on for a while after the signal.
fn is_stopped(server: &ZooKeeper) -> bool {
    let mut threads = fs::read_dir(format!("/proc/{}/task", server.pid())).unwrap().flatten();
    threads.all(|thread| fs::read_to_string(thread.path().join("stat")).is_ok_and(|stat| stat.contains(") T ")))
}

/// Counts a text in the server's log, which also has the txns that are not committed yet.
fn proposals(server: &ZooKeeper, text: &str) -> usize {
    let files = fs::read_dir(server.data_dir().join("version-2")).unwrap().map(|entry| entry.unwrap().path());
    let logs = files.filter(|file| file.file_stem().is_some_and(|stem| stem == "log"));
    logs.map(|log| String::from_utf8_lossy(&fs::read(log).unwrap()).matches(text).count()).sum()
}

async fn ask(server: &ZooKeeper, word: &str) -> String {
    let mut stream = TcpStream::connect(server.address()).await.unwrap();
    let mut answer = String::new();
    stream.write_all(word.as_bytes()).await.unwrap();
    stream.read_to_string(&mut answer).await.unwrap();
    answer
}
