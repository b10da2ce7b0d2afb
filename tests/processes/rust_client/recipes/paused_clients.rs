//! Clients that hold a lock while they are paused for longer than their session timeout. `client.rs` is their program.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, send_signal, strict, wait};

use super::start_ensemble;

/// A client process. Killed when dropped. Clients are identified by their index.
struct Process(Child);

impl Process {
    fn start(client: usize, ensemble: &Ensemble, mode: &str, lines: Sender<(usize, String)>) -> Process {
        let addresses: Vec<_> = ensemble.ids().map(|id| ensemble.server(id).address("grpc").to_owned()).collect();
        let mut command = Command::new(env!("CARGO_BIN_EXE_recipes-client"));
        command.args([&addresses.join(","), "/resource", mode]).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        // The thread ends with the process.
        thread::spawn(move || out.lines().map_while(Result::ok).try_for_each(|line| lines.send((client, line))));
        Process(child)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// A resource protected by the lock. It refuses changes whose fencing token is smaller than that of the last accepted
/// change.
#[derive(Default)]
struct Resource {
    /// The client and the fencing token of each accepted change.
    accepted: Vec<(usize, u64)>,
    /// The same for each refused change.
    refused: Vec<(usize, u64)>,
    /// Clients that have reported the loss of the lock. They then acquire it again.
    lost: Vec<usize>,
}

impl Resource {
    fn handle(&mut self, client: usize, line: &str) {
        match line.split_once(' ') {
            Some(("change", token)) => {
                let token = token.parse().unwrap();
                if self.accepted.last().is_some_and(|(_, newest)| *newest > token) {
                    self.refused.push((client, token));
                } else {
                    self.accepted.push((client, token));
                }
            }
            Some(("lost", _)) => self.lost.push(client),
            _ => panic!("{line}"),
        }
    }

    /// Handles lines until a condition holds.
    fn wait_until(&mut self, lines: &Receiver<(usize, String)>, what: &str, check: impl Fn(&Resource) -> bool) {
        wait::until_blocking(what, || {
            lines.try_iter().for_each(|(client, line)| self.handle(client, &line));
            check(self)
        });
    }

    fn holder(&self) -> usize {
        self.accepted.last().unwrap().0
    }

    /// Pauses the holder until another client has the lock.
    fn pause_holder(&mut self, lines: &Receiver<(usize, String)>, clients: &[Process]) {
        let holder = self.holder();
        send_signal(clients[holder].0.id(), "STOP");
        self.wait_until(lines, "another holder", |resource| resource.holder() != holder);
        send_signal(clients[holder].0.id(), "CONT");
    }
}

#[tokio::test]
async fn strict_paused_client_cannot_change_a_resource_locked_by_another_client() {
    let (mut ensemble, leader) = start_ensemble().await;
    let (sender, lines) = channel();
    let careful = 0;
    let careless = 1;
    let other = 2;
    let modes = ["careful", "careless", "careful"];
    let start = |(client, mode): (usize, &&str)| Process::start(client, &ensemble, mode, sender.clone());
    let mut clients: Vec<Process> = modes.iter().enumerate().map(start).collect();
    let mut resource = Resource::default();

    resource.wait_until(&lines, "a holder", |resource| !resource.accepted.is_empty());
    let paused = Instant::now();
    resource.pause_holder(&lines, &clients);
    // The session timeout is 1 s, and the holder has just made a request.
    strict::at_least("a paused client keeps its lock for", paused.elapsed(), Duration::from_millis(900));
    wait::until_blocking("a refused change and a detected loss", || {
        resource.pause_holder(&lines, &clients);
        resource.refused.iter().any(|(client, _)| *client == careless) && resource.lost.contains(&careful)
    });
    // The careful client checks the lock before each change. Only a change in progress can be refused.
    let late: Vec<_> = resource.refused.iter().filter(|(client, _)| *client == careful).collect();
    assert!(late.windows(2).all(|pair| pair[0] != pair[1]), "{late:?}");

    ensemble.kill(leader);
    let before = resource.accepted.len();
    wait::until_blocking("each client to get the lock without the leader", || {
        resource.pause_holder(&lines, &clients);
        [careful, careless, other]
            .iter()
            .all(|client| resource.accepted[before..].iter().any(|(holder, _)| holder == client))
    });
    // Each token belongs to one holder, and tokens increase.
    for pair in resource.accepted.windows(2) {
        let [(holder, token), (next_holder, next_token)] = [pair[0], pair[1]];
        assert!(token < next_token || (token == next_token && holder == next_holder), "{pair:?}");
    }
    // A client ends when it cannot print, so no client outlives a killed test. Dropping `lines` closes the pipes to
    // which the clients print.
    drop(lines);
    wait::until_blocking("a client to end", || clients.iter_mut().any(|client| client.0.try_wait().unwrap().is_some()));
    let accepted = resource.accepted.len();
    let refused = resource.refused.len();
    report::note(&format!("recipes: {accepted} changes under a lock, {refused} refused for their tokens"));
}
