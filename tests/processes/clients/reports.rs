//! `Reports`: the lines that the clients have written, and the checks of these lines.

use std::collections::BTreeMap;
use std::fmt;

use quorate_tests::harness::wait;
use serde_json::Value;
use tokio::sync::mpsc::UnboundedReceiver;

/// The index of a client, and a line that it has written; null after the last one.
pub(super) type Line = (usize, Value);

/// The lines of one client.
#[derive(Default)]
pub(super) struct ClientReport {
    pub(super) title: String,
    /// Events of the followed znode.
    pub(super) events: Vec<Value>,
    /// Successful turns.
    pub(super) turns: Vec<Value>,
    /// Failures of turns.
    failures: Vec<Value>,
    /// Whether a turn has succeeded after the last failure.
    pub(super) has_recovered: bool,
    /// Whether the output of the client has ended.
    has_ended: bool,
}

pub(super) struct Reports {
    incoming: UnboundedReceiver<Line>,
    clients: Vec<ClientReport>,
}

impl Reports {
    pub(super) fn new(incoming: UnboundedReceiver<Line>) -> Reports {
        Reports { incoming, clients: Vec::new() }
    }

    /// Adds a client, and returns its index.
    pub(super) fn add(&mut self, title: String) -> usize {
        self.clients.push(ClientReport { title, ..ClientReport::default() });
        self.clients.len() - 1
    }

    /// Receives lines until a condition holds for all clients.
    pub(super) async fn wait_until(&mut self, what: &str, is_met: impl Fn(&ClientReport) -> bool) {
        while let Some(client) = self.clients.iter().find(|client| !is_met(client)) {
            assert!(!client.has_ended, "{} ended while the test waited for {what}: {self}", client.title);
            let what = format!("{what}: {self}");
            let line = wait::on(&what, self.incoming.recv()).await;
            self.record(line.expect("the test has a sender"));
        }
    }

    fn record(&mut self, (index, line): Line) {
        let client = &mut self.clients[index];
        if line.is_null() {
            client.has_ended = true;
        } else if line["event"].is_string() {
            client.events.push(line);
        } else if line["error"].is_string() {
            client.failures.push(line);
            client.has_recovered = false;
        } else {
            assert!(line["turn"].is_u64(), "{} has written {line}", client.title);
            client.turns.push(line);
            client.has_recovered = !client.failures.is_empty();
        }
    }

    /// The title of the client and the line of each failure.
    pub(super) fn failures(&self) -> Vec<(&str, &Value)> {
        let clients = self.clients.iter();
        clients.flat_map(|client| client.failures.iter().map(move |line| (client.title.as_str(), line))).collect()
    }

    /// Checks that each client has reported the initial state and each write once, in order. The data is the number of
    /// the write.
    pub(super) fn check_events(&self) {
        for ClientReport { title, events, .. } in &self.clients {
            for (number, event) in events.iter().enumerate() {
                let kind = if number == 0 { "created" } else { "changed" };
                let data = number.to_string();
                let is_expected = event["event"] == kind && event["data"].as_str() == Some(data.as_str());
                assert!(is_expected, "{title} has reported {event} instead of write {number}");
            }
            let zxids: Vec<Option<u64>> = events.iter().map(|event| event["zxid"].as_u64()).collect();
            assert!(zxids.is_sorted_by(|earlier, later| earlier < later), "{title} has reported the zxids {zxids:?}");
        }
    }

    /// Checks that each value of the counter was written in one turn, and that later turns have greater tokens.
    /// `counter` is the final value.
    pub(super) fn check_turns(&self, counter: u64) {
        // The fencing token of the turn that wrote each value.
        let mut tokens = BTreeMap::new();
        for ClientReport { title, turns, .. } in &self.clients {
            for (number, turn) in (1_u64..).zip(turns) {
                assert_eq!(turn["turn"], number, "{title} has reported {turn}");
                let value = turn["value"].as_u64().unwrap();
                let token = turn["token"].as_u64().unwrap();
                assert_eq!(tokens.insert(value, token), None, "{title} has written the value {value} of another turn");
            }
        }
        assert!(tokens.values().is_sorted_by(|earlier, later| earlier < later), "tokens do not grow: {tokens:?}");
        assert!(tokens.keys().all(|value| *value <= counter), "the counter is only {counter}: {tokens:?}");
        // When a session ends, its client may not know whether the last transaction was applied.
        let lines = self.failures().into_iter().map(|(_, line)| line);
        let in_doubt: Vec<u64> =
            lines.filter(|line| line["maybe_applied"] == true).filter_map(|line| line["value"].as_u64()).collect();
        for value in 1..=counter {
            let is_reported = tokens.contains_key(&value) || in_doubt.contains(&value);
            assert!(is_reported, "no client has reported that it wrote {value}: {in_doubt:?}, {tokens:?}");
        }
    }
}

/// Shows the number of turns, failures and events of each client.
impl fmt::Display for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, ClientReport { title, events, turns, failures, .. }) in self.clients.iter().enumerate() {
            let separator = if index == 0 { "" } else { "; " };
            let turns = turns.len();
            let failures = failures.len();
            let events = events.len();
            write!(f, "{separator}{title}: {turns} turns, {failures} failures, {events} events")?;
        }
        Ok(())
    }
}
