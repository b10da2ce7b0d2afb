//! Locks shared by clients of gRPC and of ZooKeeper's protocol: the lock recipe of quorate-client excludes those of
//! kazoo and of Curator. Curator ignores kazoo's locks, so these two use different ones. The table in
//! `docs/using/locks.md` says for each kind of lock which holders it waits for.

use std::any::Any;
use std::cell::Cell;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::recipes::{LeaderLatch, Lock, RwLock};
use quorate_client::{Client, CreateMode, Session};
use quorate_tests::harness::zookeeper::Installation;
use quorate_tests::harness::{Server, WAIT_MAX, wait};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::Mutex;

use super::clients::{curator, java, run, source};

/// Number of increments by the client of the other library.
const INCREMENTS: usize = 20;

/// A lock of the Rust client that is in the queue for this time counts as waiting.
const WAITING_AFTER: Duration = Duration::from_millis(500);

#[tokio::test]
async fn lock_is_exclusive_across_client_libraries() {
    let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let server = Server::start();
    let client = Client::builder().addresses([server.address("grpc")]).build();
    client.create("/count", "0").await.unwrap();
    let address = server.address("zookeeper").to_owned();
    let increments_by_program = INCREMENTS.to_string();
    let mut kazoo = Command::new(source("../kazoo/run"));
    kazoo.arg("python").arg(source("shared_lock.py"));
    for (lock, program) in [("/kazoo", &mut kazoo), ("/curator", &mut curator(&installation))] {
        client.set("/count", "0").await.unwrap();
        let sessions = [client.open_session(WAIT_MAX).await.unwrap(), client.open_session(WAIT_MAX).await.unwrap()];
        let has_ended = Cell::new(false);
        let increments = join_all(sessions.iter().map(|session| increment_under_lock(session, lock, &has_ended)));
        let program = async {
            run(program.args([&address, lock, &increments_by_program]), Stdio::null()).await;
            has_ended.set(true);
        };
        let (increments, ()) = tokio::join!(increments, program);
        let expected = increments.iter().sum::<usize>() + INCREMENTS;
        let count = client.get("/count").await.unwrap().data.unwrap();
        assert_eq!(count.as_ref(), expected.to_string().as_bytes(), "{lock}: increments were lost");
    }
}

/// Increments `/count` until the client of the other library has ended. Returns the number of increments. `/inside`
/// exists only while the lock is held, so a second holder of the lock fails to create it.
async fn increment_under_lock(session: &Session, lock: &str, has_ended: &Cell<bool>) -> usize {
    let mut increments = 0;
    while !has_ended.get() {
        let guard = Lock::new(session, lock).acquire().await.unwrap();
        session.create("/inside", "").mode(CreateMode::Ephemeral).await.unwrap();
        let count = session.get("/count").await.unwrap().data.unwrap();
        let count: usize = String::from_utf8(count.to_vec()).unwrap().parse().unwrap();
        session.set("/count", (count + 1).to_string()).await.unwrap();
        session.delete("/inside").await.unwrap();
        guard.release().await.unwrap();
        increments += 1;
    }
    increments
}

/// A row of the table in `docs/using/locks.md`.
struct Kind<'a> {
    library: &'a str,
    name: &'a str,
    marker: &'a str,
    waits_for: &'a str,
}

impl<'a> Kind<'a> {
    fn parse(row: &'a str) -> Option<Kind<'a>> {
        let ["", library, names, marker, waits_for, ""] = row.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Kind { library, name: names.split('`').nth(1)?, marker, waits_for })
    }

    fn waits_for(&self, holder: &Kind<'_>) -> bool {
        self.waits_for.starts_with("all") != self.waits_for.contains(holder.marker)
    }
}

struct Libraries {
    session: Session,
    curator: Mutex<Child>,
    kazoo: Mutex<Child>,
}

impl Libraries {
    /// Returns what keeps the lock; `None` if the lock is not held.
    async fn ask(&self, kind: &Kind<'_>, path: &str, should_wait: bool) -> Option<Box<dyn Any>> {
        let mut program = match kind.library {
            "Curator" => self.curator.lock().await,
            "kazoo" => self.kazoo.lock().await,
            _ if should_wait => {
                return tokio::select! {
                    held = self.acquire(kind.name, path) => Some(held),
                    () = self.let_asker_wait(path) => None,
                };
            }
            _ => return Some(wait::on(kind.name, self.acquire(kind.name, path)).await),
        };
        program.stdin.as_mut().unwrap().write_all(format!("{} {path}\n", kind.name).as_bytes()).await.unwrap();
        let answer = BufReader::new(program.stdout.as_mut().unwrap()).lines().next_line().await.unwrap();
        answer.expect("the program runs").parse::<bool>().unwrap().then(|| Box::new(()) as Box<dyn Any>)
    }

    async fn let_asker_wait(&self, path: &str) {
        wait::until("the asker in the queue", async || self.session.get(path).await.unwrap().stat.num_children == 2)
            .await;
        tokio::time::sleep(WAITING_AFTER).await;
    }

    async fn acquire(&self, name: &str, path: &str) -> Box<dyn Any> {
        match name {
            "Lock" => Box::new(Lock::new(&self.session, path).acquire().await.unwrap()),
            "RwLock::read" => Box::new(RwLock::new(&self.session, path).read().await.unwrap()),
            "RwLock::write" => Box::new(RwLock::new(&self.session, path).write().await.unwrap()),
            _ => {
                let latch = LeaderLatch::start(&self.session, path, "");
                latch.wait().await.unwrap();
                Box::new(latch)
            }
        }
    }
}

#[tokio::test]
async fn locks_wait_for_the_holders_that_the_manual_names() {
    let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let server = Server::start();
    let start = |program: &mut Command| {
        program.arg(server.address("zookeeper")).stdin(Stdio::piped()).stdout(Stdio::piped());
        Mutex::new(program.kill_on_drop(true).spawn().unwrap())
    };
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let libraries = &Libraries {
        session: client.open_session(WAIT_MAX).await.unwrap(),
        curator: start(java(&installation).arg(source("TryLock.java"))),
        kazoo: start(Command::new(source("../kazoo/run")).arg("python").arg(source("try_lock.py"))),
    };
    let page = include_str!("../../../docs/using/locks.md");
    let table = page.lines().skip_while(|line| !line.starts_with("| library |")).take_while(|line| !line.is_empty());
    let kinds: Vec<Kind<'_>> = table.filter_map(Kind::parse).collect();
    assert_eq!(kinds.len(), 11);
    let pairs = kinds.iter().flat_map(|holder| kinds.iter().map(move |asker| (holder, asker)));
    let checks = pairs.enumerate().map(async |(number, (holder, asker))| {
        let path = format!("/{number}");
        let waits = asker.waits_for(holder);
        let _held = libraries.ask(holder, &path, false).await.expect("the lock is free");
        let asked = libraries.ask(asker, &path, waits).await;
        let asker = (asker.library, asker.name);
        let holder = (holder.library, holder.name);
        assert_eq!(asked.is_none(), waits, "whether {asker:?} waits for {holder:?}");
    });
    join_all(checks).await;
}
