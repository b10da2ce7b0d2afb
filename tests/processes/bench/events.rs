//! What an event stream on a connection of its own costs, beside etcd's JSON gateway and beside bare writes to sockets.

use std::io::{Read as _, Write as _};
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use http::Method;
use quorate_tests::harness::{Crowd, EventStreams, ProcessStats, RestClient};
use serde_json::json;

use super::Plan;
use super::comparison::median;
use super::etcd::Etcd;
use super::table::Table;

/// For the bare writes, this process has both ends of each connection.
const SUBSCRIBERS: usize = 9_000;

/// Each reaches all subscribers before the next one is made.
const CHANGES: usize = 20;

/// Length of an event with 100 bytes of data.
const EVENT_BYTES: usize = 480;

pub(crate) async fn measure(plan: &Plan, etcd: Option<&Path>, table: &mut Table) {
    super::raise_descriptor_limit();
    let mut rounds = Vec::new();
    for round in 0..plan.rounds {
        let server = super::start(plan, &format!("events-{round}"), &[]);
        let rest = server.rest();
        let set = async || assert!(rest.put("/v1/znodes/a", "x".repeat(100)).await.unwrap().status.is_success());
        let (kib, micros) =
            run(server.pid(), streams(server.address("http"), "/v1/watch?path=/a&data=true"), set).await;
        drop(server);
        let bare = bare_write_micros().await;
        rounds.push([kib, micros, bare, micros / bare]);
    }
    let [kib, micros, bare, ratio] = std::array::from_fn(|at| median(rounds.iter().map(|it| it[at]).collect()));
    table.add_at_most("event stream: memory", 24.0, kib, "KiB", "");
    let note = format!("{micros:.1} µs, bare {bare:.1} µs");
    table.add_at_most("event stream: CPU time for an event", 2.0, ratio, "times a bare write", &note);

    let Some(etcd) = etcd else { return };
    let etcd = Etcd::start(etcd, &plan.dir.join("etcd-events"), None);
    let address = &etcd.http_address;
    let rest = RestClient::new(address);
    let put = json!({"key": "YQ==", "value": "eHh4".repeat(33)}).to_string();
    let set =
        async || assert!(rest.send(Method::POST, "/v3/kv/put", &[], put.clone()).await.unwrap().status.is_success());
    let body = json!({"create_request": {"key": "YQ=="}}).to_string();
    let (kib, micros) = run(etcd.pid(), EventStreams { body, ..streams(address, "/v3/watch") }, set).await;
    table.add_without_target("the same at etcd", &format!("{kib:.0} KiB, {micros:.1} µs"), "");
}

pub(crate) fn streams(address: &str, target: &str) -> EventStreams {
    EventStreams { addresses: vec![address.to_owned()], target: target.to_owned(), ..EventStreams::default() }
}

/// Returns the memory for a subscriber in KiB, and the CPU time for an event in microseconds.
async fn run(pid: u32, streams: EventStreams, change: impl AsyncFn()) -> (f64, f64) {
    change().await;
    let mut crowd = Crowd::default();
    let empty = ProcessStats::of(pid);
    for _ in 0..SUBSCRIBERS / 100 {
        crowd.add_streams(100, streams.clone());
        crowd.until_started().await;
    }
    let before = ProcessStats::of(pid);
    for count in 1..=CHANGES {
        change().await;
        crowd.until_events(count).await;
    }
    let after = ProcessStats::of(pid);
    let bytes = after.resident_bytes.saturating_sub(empty.resident_bytes);
    (
        bytes as f64 / 1024.0 / SUBSCRIBERS as f64,
        (after.cpu_micros - before.cpu_micros) as f64 / (SUBSCRIBERS * CHANGES) as f64,
    )
}

/// The same subscribers, at a thread that does nothing but write.
async fn bare_write_micros() -> f64 {
    // The earlier subscribers close their sockets.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (change, changes) = mpsc::channel();
    let writer = std::thread::spawn(move || {
        let accept = |socket: std::io::Result<std::net::TcpStream>| {
            let mut socket = socket.unwrap();
            socket.set_nodelay(true).unwrap();
            assert!(socket.read(&mut [0; 1024]).unwrap() > 0);
            socket.write_all(b"HTTP/1.1 200 OK\r\n\r\nid: 1\n").unwrap();
            socket
        };
        let mut sockets: Vec<_> = listener.incoming().take(SUBSCRIBERS).map(accept).collect();
        let nanos = || {
            let times = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
            times.split(' ').next().unwrap().parse::<f64>().unwrap()
        };
        let event = format!("{:EVENT_BYTES$}\n", "event: changed\ndata:");
        let before = nanos();
        // The first change is made before there are subscribers.
        for () in changes.iter().skip(1).take(CHANGES) {
            sockets.iter_mut().for_each(|socket| socket.write_all(event.as_bytes()).unwrap());
        }
        (nanos() - before) / 1_000.0 / (SUBSCRIBERS * CHANGES) as f64
    });
    run(std::process::id(), streams(&address, "/"), async || change.send(()).unwrap()).await;
    writer.join().unwrap()
}
