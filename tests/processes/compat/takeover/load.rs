//! `Load`: programs with kazoo and Curator that write all the time, and the check of what they have seen.
//!
//! The programs check sessions, locks and watches themselves, and print a line for each write, with times by the
//! monotonic clock of the machine in ns:
//!
//! ```text
//! set CLIENT START END PATH VALUE EXPECTED_VERSION (VERSION ZXID | bad-version | lost)
//! log CLIENT START END NAME (PATH | lost)
//! ```
//!
//! After a lost connection, a lock can have two znodes and wait for its own first one, as `hanging_lock` shows. So the
//! programs delete that znode.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_client::Consistency;
use quorate_simulation::linearizability::{self, Action, Answer, Operation, Outcome};
use quorate_tests::harness::wait;
use rustix::time::{ClockId, clock_gettime};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::task::JoinHandle;

use super::fleet::{Fleet, installation};
use crate::compat::clients::{java, source};

/// Number of writing sessions of each program.
const CLIENTS: usize = 3;

/// Maximum steps of the search for an order of the writes of one register.
const STEPS_MAX: u64 = 50_000_000;

pub(super) struct Load {
    addresses: String,
    version: Option<&'static str>,
    /// Each with the task that reads its output.
    programs: Vec<(Child, JoinHandle<()>)>,
    writes: Arc<Mutex<Vec<Write>>>,
}

struct Write {
    client: usize,
    start_ns: u64,
    end_ns: u64,
    is_answered: bool,
    /// The line without the client and the times.
    words: Vec<String>,
}

impl Load {
    /// Starts the programs, and waits until all clients write. `version` is that of ZooKeeper's servers.
    pub(super) async fn start(addresses: &str, version: Option<&'static str>) -> Load {
        let mut load = Load { addresses: addresses.to_owned(), version, programs: Vec::new(), writes: Arc::default() };
        // Curator needs ZooKeeper 3.5, and its newer cache 3.6.
        if version != Some("3.4.14") {
            let mut curator = java(&installation(None));
            let has_old_cache = version.is_some_and(|version| version < "3.6");
            curator.arg(format!("-Dcurator-cache-bridge-force-tree-cache={has_old_cache}"));
            load.spawn(curator.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/takeover/Load.java")));
            load.wait_for_writes(0).await;
        }
        load.add_clients().await;
        load
    }

    /// Starts another program with kazoo.
    pub(super) async fn add_clients(&mut self) {
        let mut kazoo = Command::new(source("../kazoo/run"));
        self.spawn(kazoo.arg("python").arg(source("../takeover/load.py")));
        self.wait_for_writes(now_ns()).await;
    }

    fn spawn(&mut self, command: &mut Command) {
        let first_client = self.programs.len() * CLIENTS;
        command.arg(&self.addresses).arg(first_client.to_string()).arg(CLIENTS.to_string());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let writes = Arc::clone(&self.writes);
        let reading = tokio::spawn(async move {
            while let Some(line) = lines.next_line().await.unwrap() {
                writes.lock().unwrap().push(Write::parse(&line));
            }
        });
        self.programs.push((child, reading));
    }

    /// Runs `event`, and waits until all clients write again. Returns the longest time that one of them was without an
    /// answer to a write.
    pub(super) async fn gap_during(&mut self, event: impl Future<Output = ()>) -> Duration {
        let began_ns = now_ns();
        event.await;
        self.wait_for_writes(now_ns()).await;
        // A failure may reach clients a little later than the test, for example by a connection that is reset.
        tokio::time::sleep(Duration::from_millis(300)).await;
        self.wait_for_writes(now_ns()).await;
        let mut last_ns = BTreeMap::new();
        let mut longest_ns = 0;
        for write in self.writes.lock().unwrap().iter().filter(|write| write.is_answered) {
            if let Some(before_ns) = last_ns.insert(write.client, write.end_ns).filter(|_| write.end_ns > began_ns) {
                longest_ns = longest_ns.max(write.end_ns - before_ns);
            }
        }
        Duration::from_nanos(longest_ns)
    }

    /// Waits until each client has got an answer to a write that it began after `since_ns`.
    async fn wait_for_writes(&mut self, since_ns: u64) {
        wait::until("writes of all clients", async || {
            for (program, _) in &mut self.programs {
                assert_eq!(program.try_wait().unwrap(), None, "a program has failed with ZooKeeper {:?}", self.version);
            }
            let writes = self.writes.lock().unwrap();
            let answered = writes.iter().filter(|write| write.is_answered && write.start_ns > since_ns);
            let writing: BTreeSet<usize> = answered.map(|write| write.client).collect();
            if writing.len() == self.programs.len() * CLIENTS { Ok(()) } else { Err(writing) }
        })
        .await;
    }

    /// Ends the programs, which then check their sessions, locks and watches.
    pub(super) async fn stop(&mut self) {
        self.programs.iter_mut().for_each(|(program, _)| drop(program.stdin.take()));
        for (mut program, reading) in self.programs.drain(..) {
            let status = wait::on("the end of a program", program.wait()).await.unwrap();
            assert!(status.success(), "a program has found an error: see its output");
            reading.await.unwrap();
        }
    }

    /// Ends the programs, and checks their writes against the state in Quorate. Returns the number of writes.
    pub(super) async fn finish(mut self, fleet: &Fleet) -> usize {
        self.stop().await;
        let writes = std::mem::take(&mut *self.writes.lock().unwrap());
        let (sets, logged): (Vec<&Write>, Vec<&Write>) = writes.iter().partition(|write| write.words[0] == "set");
        check_zxids(&sets);
        check_registers(&sets, fleet).await;
        check_log(&logged, &fleet.output(&["ls", "/log"]).await);
        fleet.quorate.wait_until_converged().await;
        writes.len()
    }
}

impl Write {
    fn parse(line: &str) -> Write {
        let mut words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let [client, start_ns, end_ns] = [(); 3].map(|()| words.remove(1).parse::<u64>().expect(line));
        Write { client: client as usize, start_ns, end_ns, is_answered: !line.ends_with(" lost"), words }
    }

    fn operation(&self) -> Operation {
        let value = self.words[2].parse().unwrap();
        let expected = self.words[3].parse().unwrap();
        let seen = |outcome| Answer::Seen { at: self.end_ns, outcome };
        Operation {
            client: self.client,
            path: self.words[1].clone(),
            action: Action::Set { value, version: Some(expected).filter(|version| *version != -1) },
            called: self.start_ns,
            answer: match self.words[4].as_str() {
                "lost" => Answer::Lost { until: None },
                "bad-version" => seen(Outcome::BadVersion),
                version => seen(Outcome::Written { version: version.parse().unwrap() }),
            },
        }
    }
}

/// Each client has seen ascending zxids.
fn check_zxids(sets: &[&Write]) {
    let mut last = BTreeMap::new();
    for (write, zxid) in sets.iter().filter_map(|write| Some((write, write.words.get(5)?.parse::<u64>().unwrap()))) {
        let before = last.insert(write.client, zxid);
        assert!(before < Some(zxid), "client {}: zxid {zxid:#x} after {before:#x?}", write.client);
    }
}

/// The writes of each register have an order that ends with its present state.
async fn check_registers(sets: &[&Write], fleet: &Fleet) {
    let mut operations: Vec<Operation> = sets.iter().map(|write| write.operation()).collect();
    let paths: BTreeSet<String> = operations.iter().map(|operation| operation.path.clone()).collect();
    let client = fleet.quorate.client(&[1, 2, 3]).build();
    for path in paths {
        let found = client.get(&path).consistency(Consistency::Linearizable).await.unwrap();
        let value = String::from_utf8_lossy(found.data.as_deref().unwrap()).parse().unwrap();
        let operation = |action, called, outcome| Operation {
            client: usize::MAX,
            path: path.clone(),
            action,
            called,
            answer: Answer::Seen { at: called + 1, outcome },
        };
        operations.push(operation(Action::Create { value: 0 }, 0, Outcome::Written { version: 0 }));
        operations.push(operation(Action::Get, now_ns(), Outcome::Found { value, version: found.stat.version }));
    }
    linearizability::check(&operations, STEPS_MAX).unwrap_or_else(|history| panic!("not linearizable: {history}"));
}

/// Each acknowledged entry is in the log, and no entry is there twice. `children` has a name in each line.
fn check_log(logged: &[&Write], children: &str) {
    let mut entries = BTreeMap::new();
    for child in children.lines() {
        let (name, _number) = child.rsplit_once('-').expect(child);
        assert_eq!(entries.insert(name, child), None, "{name} was created twice");
    }
    for write in logged.iter().filter(|write| write.is_answered) {
        assert_eq!(entries.get(write.words[1].as_str()).copied(), write.words[2].strip_prefix("/log/"));
    }
}

fn now_ns() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec as u64 * 1_000_000_000 + now.tv_nsec as u64
}
