//! Real data: HTTP clients create znodes from the files of this repository and its dependencies, and change them, while
//! the server is killed several times. In the end all znodes exist, and two watches have received every change exactly
//! once.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path as FilePath, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::future::join_all;
use http::Method;
use quorate_proto::v1;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_simulation::report;
use quorate_tests::harness::{RestClient, Server, SseEvent, cargo, escape, wait};
use quorate_types::{Path, limits};
use tonic::transport::Channel;

use crate::random::Random;

const FILES: usize = 2_000;
const WORKERS: usize = 8;
const KILLS: usize = 3;

/// Delay between attempts to reach a stopped server.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// The parent of all znodes.
const TOP: &str = "/import";

/// The last znode that is created. Once a watch has reported this znode, it has reported all changes.
const LAST: &str = "/import/~last";

/// An event of a watch.
#[derive(Clone, Debug, PartialEq)]
struct WatchedEvent {
    zxid: u64,
    index: u64,
    kind: String,
    path: String,
    data: Option<Bytes>,
}

enum Change {
    Create(Bytes),
    Set(Bytes),
    Delete,
}

/// The znodes of one worker, each with its changes.
type Work = Vec<(String, Vec<Change>)>;

#[tokio::test]
async fn watches_report_every_change_once_despite_kills() {
    let mut random = Random::new("import");
    let began = Instant::now();
    let mut server = Server::start();
    let root = server.rest().put(&format!("/v1/znodes{TOP}"), "").await.unwrap();
    let start_zxid = zxid_in(root.header("quorate-zxid"));
    let sse_events = tokio::spawn(watch_sse(server.rest(), start_zxid));
    let grpc_events = tokio::spawn(watch_grpc(server.grpc().await, start_zxid));

    let (plan, expected, changes) = plan_changes(&mut random);
    let completed = Arc::new(AtomicUsize::new(0));
    let workers: Vec<_> = plan
        .into_iter()
        .enumerate()
        .map(|(number, work)| tokio::spawn(run_worker(number, work, server.rest(), Arc::clone(&completed))))
        .collect();
    for kill in 1..=KILLS {
        while let before = completed.load(Ordering::SeqCst)
            && before < changes * kill / (KILLS + 1)
        {
            wait::until("the next change", async || completed.load(Ordering::SeqCst) > before).await;
        }
        server.kill();
        server.restart();
    }
    for worker in workers {
        worker.await.unwrap();
    }
    server.rest().put(&format!("/v1/znodes{LAST}"), "").await.unwrap();
    let watching = async { (sse_events.await.unwrap(), grpc_events.await.unwrap()) };
    let (sse_events, grpc_events) = wait::on("the last znode in both watches", watching).await;

    compare_tree(&server, &expected).await;
    check_history("server-sent events", &sse_events, &expected, changes);
    check_history("gRPC", &grpc_events, &expected, changes);
    let differs = sse_events.iter().zip(&grpc_events).find(|(a, b)| a != b);
    assert!(sse_events.len() == grpc_events.len() && differs.is_none(), "the two histories differ: {differs:?}");
    report::note(&format!(
        "import: {} files of {} bytes by {changes} changes in {} ms through {KILLS} kills; {} events in each watch, \
         once each; server: {}",
        expected.values().filter(|data| data.is_some()).count(),
        expected.values().flatten().map(Bytes::len).sum::<usize>(),
        began.elapsed().as_millis(),
        sse_events.len(),
        server.stats()
    ));
}

/// Returns the changes of each worker, the expected znodes (directories have no data), and the number of changes
/// without the creation of directories.
fn plan_changes(random: &mut Random) -> (Vec<Work>, BTreeMap<String, Option<Bytes>>, usize) {
    let mut plan: Vec<Work> = (0..WORKERS).map(|_| Vec::new()).collect();
    let mut expected = BTreeMap::new();
    let mut changes = 0;
    let files = find_files(FILES * report::scale());
    assert!(files.len() >= FILES, "only {} files were found", files.len());
    for (number, (path, file)) in files.into_iter().enumerate() {
        let data = Bytes::from(fs::read(file).unwrap());
        let mut steps = vec![Change::Create(data.clone())];
        let mut last = Some(data.clone());
        for _ in 0..random.between(0, 3) {
            let changed = Bytes::from([&data[..data.len().min(2_000)], &random.bytes(16)].concat());
            steps.push(Change::Set(changed.clone()));
            last = Some(changed);
        }
        if random.between(0, 10) == 0 {
            steps.push(Change::Delete);
            last = None;
            if random.between(0, 2) == 0 {
                steps.push(Change::Create(data.clone()));
                last = Some(data);
            }
        }
        changes += steps.len();
        let mut dir = quorate_types::path::parent(&path);
        while let Some(path) = dir.filter(|path| *path != TOP) {
            expected.insert(path.to_owned(), None);
            dir = quorate_types::path::parent(path);
        }
        if let Some(data) = last {
            expected.insert(path.clone(), Some(data));
        }
        plan[number % WORKERS].push((path, steps));
    }
    (plan, expected, changes)
}

/// Returns up to `count` files of this repository and its dependencies, each with the path of its znode.
fn find_files(count: usize) -> Vec<(String, PathBuf)> {
    let repository = FilePath::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_owned();
    let mut sources = vec![("repository".to_owned(), repository.clone())];
    let version = Command::new("rustc").arg("-vV").output().unwrap();
    let version = String::from_utf8(version.stdout).unwrap();
    let host = version.lines().find_map(|line| line.strip_prefix("host: ")).unwrap();
    // Dependencies for other platforms may not be downloaded.
    let output =
        cargo().args(["metadata", "--format-version", "1", "--offline", "--filter-platform", host]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    for package in metadata["packages"].as_array().unwrap().iter().filter(|package| !package["source"].is_null()) {
        let dir = FilePath::new(package["manifest_path"].as_str().unwrap()).parent().unwrap().to_owned();
        sources.push((dir.file_name().unwrap().to_string_lossy().into_owned(), dir));
    }
    let mut found = Vec::new();
    for (name, dir) in sources {
        let mut dirs = vec![dir.clone()];
        while let Some(subdir) = dirs.pop() {
            let mut entries: Vec<PathBuf> = fs::read_dir(&subdir).unwrap().map(|entry| entry.unwrap().path()).collect();
            entries.sort();
            for entry in entries {
                let is_hidden = entry.file_name().unwrap().to_string_lossy().starts_with('.');
                if entry.is_dir() {
                    if !is_hidden && !entry.ends_with("target") {
                        dirs.push(entry);
                    }
                    continue;
                }
                let path = format!("{TOP}/{name}/{}", entry.strip_prefix(&dir).unwrap().to_string_lossy());
                let size = entry.metadata().map_or(u64::MAX, |metadata| metadata.len());
                if entry.is_file() && size <= limits::DATA_BYTES_MAX as u64 && Path::new(path.as_str()).is_ok() {
                    found.push((path, entry));
                }
                if found.len() == count {
                    return found;
                }
            }
        }
    }
    found
}

/// Makes the changes of one worker, in order. A request without a response is sent again with the same idempotency key,
/// so the server applies it once.
async fn run_worker(number: usize, work: Work, rest: RestClient, completed: Arc<AtomicUsize>) {
    let client = RetryingClient(rest);
    for (path, changes) in work {
        for (step, change) in changes.into_iter().enumerate() {
            let key = format!("{number}-{step}-{path}");
            let target = format!("/v1/znodes{}", escape(&path));
            match change {
                Change::Create(data) => client.send(Method::POST, &format!("{target}?parents=true"), &key, data).await,
                Change::Set(data) => client.send(Method::PUT, &target, &key, data).await,
                Change::Delete => client.send(Method::DELETE, &target, &key, Bytes::new()).await,
            }
            completed.fetch_add(1, Ordering::SeqCst);
        }
    }
}

/// An HTTP client that retries until the request succeeds.
struct RetryingClient(RestClient);

impl RetryingClient {
    async fn send(&self, method: Method, target: &str, key: &str, body: Bytes) {
        // Idempotency keys have at most 255 bytes, paths can be longer.
        let key = if key.len() > 200 { format!("{}{:x}", &key[..8], fnv_hash(key)) } else { escape(key) };
        loop {
            let headers = [("idempotency-key", key.as_str())];
            match self.0.send(method.clone(), target, &headers, body.clone()).await {
                Ok(response) if response.status.is_success() => return,
                Ok(response) => assert_eq!(response.status, 503, "{method} {target}: {:?}", response.body),
                Err(_) => {}
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

fn fnv_hash(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

/// Watches through server-sent events until the event of `LAST`. After an interruption, reconnects as a browser does.
async fn watch_sse(rest: RestClient, start_zxid: u64) -> Vec<WatchedEvent> {
    let mut history = Vec::new();
    let mut id = String::new();
    loop {
        let target = format!("/v1/watch?path={}&recursive=true&data=true&from={start_zxid:#x}", escape(TOP));
        let Ok(mut events) = rest.events(&target, Some(&id)).await else {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        };
        while let Ok(Some(event)) = events.next().await {
            assert_ne!(event.event, "reset", "the history does not reach back to {id}");
            if !event.id.is_empty() {
                id.clone_from(&event.id);
            }
            history.extend(WatchedEvent::of_sse(&event));
            if history.last().is_some_and(|event| event.path == LAST) {
                return history;
            }
        }
    }
}

/// Watches through gRPC until the event of `LAST`. After an interruption, resumes after the last received event.
async fn watch_grpc(channel: Channel, start_zxid: u64) -> Vec<WatchedEvent> {
    let mut history: Vec<WatchedEvent> = Vec::new();
    let mut position = (start_zxid, None);
    loop {
        let mut watches = WatchServiceClient::new(channel.clone()).max_decoding_message_size(64 << 20);
        let watch = v1::WatchCreate {
            watch_id: 1,
            path: TOP.to_owned(),
            kind: v1::WatchKind::Recursive.into(),
            start_zxid: Some(position.0),
            start_index: position.1,
            with_data: true,
            ..v1::WatchCreate::default()
        };
        let Ok(stream) = watches.subscribe(v1::SubscribeRequest { watches: vec![watch] }).await else {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        };
        let mut stream = stream.into_inner();
        while let Ok(Some(response)) = stream.message().await {
            for item in response.items {
                match item.item.unwrap() {
                    v1::watch_item::Item::Events(events) => {
                        let last = events.events.last().expect("the server sends no empty list of events");
                        position = (last.zxid, Some(last.index));
                        history.extend(events.events.into_iter().map(WatchedEvent::of_grpc));
                    }
                    v1::watch_item::Item::Progress(progress) => position = (progress.zxid, None),
                    v1::watch_item::Item::Canceled(canceled) => {
                        let reason = canceled.error.as_ref().map(|error| error.reason());
                        // A watch that is read too slowly is canceled with the zxid to resume from.
                        assert_eq!(reason, Some(v1::ErrorReason::Lagged), "{canceled:?}");
                        position = (canceled.resume_zxid, None);
                    }
                    v1::watch_item::Item::Created(_) | v1::watch_item::Item::Synced(_) => {}
                }
            }
            if history.last().is_some_and(|event| event.path == LAST) {
                return history;
            }
        }
    }
}

impl WatchedEvent {
    fn of_sse(event: &SseEvent) -> Option<WatchedEvent> {
        if !["created", "changed", "deleted"].contains(&event.event.as_str()) {
            return None;
        }
        let document = event.json();
        let data = document["data"].as_str().map(|text| match document["encoding"].as_str() {
            Some("base64") => Bytes::from(STANDARD.decode(text).unwrap()),
            _ => Bytes::copy_from_slice(text.as_bytes()),
        });
        Some(WatchedEvent {
            zxid: zxid_in(document["zxid"].as_str().unwrap()),
            index: document["index"].as_u64().unwrap(),
            kind: event.event.clone(),
            path: document["path"].as_str().unwrap().to_owned(),
            data,
        })
    }

    fn of_grpc(event: v1::Event) -> WatchedEvent {
        let kind = event.r#type().as_str_name().trim_start_matches("EVENT_TYPE_").to_lowercase();
        WatchedEvent { zxid: event.zxid, index: u64::from(event.index), kind, path: event.path, data: event.data }
    }
}

/// Returns the zxid at the end of a text, for example of `0x<cluster id>:0x<zxid>`.
fn zxid_in(text: &str) -> u64 {
    let digits = text.rsplit("0x").next().unwrap_or_default();
    u64::from_str_radix(digits, 16).unwrap_or_else(|_| panic!("{text:?} has no zxid"))
}

async fn compare_tree(server: &Server, expected: &BTreeMap<String, Option<Bytes>>) {
    let mut znodes = ZnodeServiceClient::new(server.grpc().await).max_decoding_message_size(64 << 20);
    let request = v1::StreamTreeRequest { path: TOP.to_owned(), with_data: true, ..v1::StreamTreeRequest::default() };
    let mut stream = znodes.stream_tree(request).await.unwrap().into_inner();
    let mut present = BTreeMap::new();
    while let Some(part) = stream.message().await.unwrap() {
        for node in part.nodes.into_iter().filter(|node| node.path != TOP && node.path != LAST) {
            present.insert(node.path, node.data.filter(|data| !data.is_empty()));
        }
    }
    compare("the tree", &present, expected);
    let rest = server.rest();
    let sample: Vec<_> = expected.iter().filter(|(_, data)| data.is_some()).step_by(97).collect();
    let bodies = join_all(sample.iter().map(|(path, _)| async {
        let response = rest.get(&format!("/v1/znodes{}", escape(path))).await;
        response.unwrap().body
    }));
    for ((path, data), body) in sample.iter().zip(bodies.await) {
        assert!(data.as_ref() == Some(&body), "{path} has other data through HTTP");
    }
}

/// Checks that the events are in order, without duplicates, and lead to the expected znodes.
fn check_history(name: &str, history: &[WatchedEvent], expected: &BTreeMap<String, Option<Bytes>>, changes: usize) {
    for pair in history.windows(2) {
        let is_in_order = (pair[0].zxid, pair[0].index) < (pair[1].zxid, pair[1].index);
        let paths = [&pair[0].path, &pair[1].path];
        assert!(is_in_order, "{name}: duplicate or out of order: {paths:?}");
    }
    let mut state: BTreeMap<String, Option<Bytes>> = BTreeMap::new();
    for event in history.iter().filter(|event| event.path != LAST) {
        let data = event.data.clone().filter(|data| !data.is_empty());
        let before = match event.kind.as_str() {
            "deleted" => state.remove(&event.path),
            _ => state.insert(event.path.clone(), data),
        };
        let is_consistent = before.is_none() == (event.kind == "created");
        assert!(is_consistent, "{name}: {} is {}, but was {before:?}", event.path, event.kind);
    }
    compare(name, &state, expected);
    // Besides the changes, there is one event for each directory, and one for the last znode.
    let directories = expected.values().filter(|data| data.is_none()).count();
    assert_eq!(history.len(), changes + directories + 1, "{name}: wrong number of events");
}

fn compare(name: &str, actual: &BTreeMap<String, Option<Bytes>>, expected: &BTreeMap<String, Option<Bytes>>) {
    for (path, data) in expected {
        let found = actual.get(path).unwrap_or_else(|| panic!("{name}: {path} is missing"));
        let is_equal = found == data || data.as_ref().is_some_and(|data| data.is_empty() && found.is_none());
        assert!(is_equal, "{name}: {path} differs");
    }
    let unexpected: Vec<_> = actual.keys().filter(|path| !expected.contains_key(*path)).take(5).collect();
    assert!(unexpected.is_empty(), "{name}: unexpected {unexpected:?}");
}
