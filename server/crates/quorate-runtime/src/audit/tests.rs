//! Tests of the queue and of the file.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::pin::pin;
use std::time::SystemTime;

use quorate_replica::Delivery;
use quorate_types::{ClusterId, Identity, LeaderOp, OutboxId, Reply, Request, Restore, Tag, Update, Zxid};
use serde_json::Value;

use super::queue::{DENIAL_INTERVAL, EVENTS_MAX};
use super::writer::AuditFile;
use super::*;
use crate::handles::{Handles, Options};
use crate::mock_driver::MockDriver;

/// Longer than any step of the tests.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Takes all events. Returns the action of each, and the number of events that it stands for.
fn take(queue: &Queue) -> Vec<(&'static str, u64)> {
    let mut events = Vec::new();
    assert!(queue.take(&mut events));
    events.iter().map(|event| (event.action, event.omitted)).collect()
}

fn user(name: &str) -> Arc<Caller> {
    let identity = |scheme: &str, id: String| Identity { scheme: scheme.to_owned(), id };
    Arc::new(Caller::new(vec![identity("ip", "192.0.2.7".to_owned()), identity("digest", format!("{name}:HASH"))]))
}

fn denial(name: &str) -> Event {
    Event { caller: Some(user(name)), ..Event::new("get") }
}

fn lines(file: &Path) -> Vec<Value> {
    fs::read_to_string(file).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test]
async fn full_queue_keeps_only_events_that_must_not_be_lost() {
    let lost = Counter::default();
    let queue = Queue::new(lost.clone());
    (0..EVENTS_MAX + 2).for_each(|_| queue.push(Event::new("create"), false));
    queue.push(Event::new("set_acl"), true);
    assert_eq!(take(&queue)[EVENTS_MAX..], [("gap", 2), ("set_acl", 0)]);
    assert_eq!(lost.get(), 2);
    // The events still count while they are written.
    let mut capacity = std::future::poll_fn(|cx| queue.poll_capacity(cx));
    assert!(tokio::time::timeout(Duration::from_millis(20), &mut capacity).await.is_err());
    queue.finish();
    capacity.await;
}

#[tokio::test]
async fn call_has_a_deadline_while_it_waits_for_capacity() {
    let queue = Arc::new(Queue::new(Counter::default()));
    (0..EVENTS_MAX).for_each(|_| queue.push(Event::new("create"), false));
    let audit = AuditLog { queue, covers_writes: false };
    let inbox = &Handles::new(Options { audit: Some(audit), ..MockDriver::options(ClusterId(1)) }).inbox;
    let transfer = LeaderOp::TransferLeadership { target: None };
    let mut call = pin!(inbox.call(Request { deadline_ms: 5, ..Request::new(transfer, user("alice")) }));
    assert!(futures_util::poll!(call.as_mut()).is_pending());
    inbox.shared().expire_calls(&[], 5);
    let answer = tokio::time::timeout(TIMEOUT, call).await.expect("the call waits longer than its deadline");
    let error = answer.response.unwrap_err();
    assert_eq!((error.code(), error.maybe_applied()), (Code::DeadlineExceeded, false));
}

#[test]
fn repeated_denials_share_a_line() {
    // In the future, so that no denial is due earlier in a slow test.
    let queue = Queue::new(Counter::default());
    let now = Instant::now() + 100 * TIMEOUT;
    for name in ["alice", "alice", "bob", "alice", "alice"] {
        queue.push_denial(denial(name), now);
    }
    assert_eq!(take(&queue), [("get", 0), ("get", 0)], "the first denial of each caller");
    queue.push_denial(denial("alice"), now + DENIAL_INTERVAL);
    assert_eq!(take(&queue), [("get", 3)]);
}

#[test]
fn closed_queue_returns_remaining_denials() {
    let queue = Queue::new(Counter::default());
    let now = Instant::now();
    (0..3).for_each(|_| queue.push_denial(denial("alice"), now));
    queue.close();
    assert_eq!(take(&queue), [("get", 0), ("get", 1)]);
    assert!(!queue.take(&mut Vec::new()));
}

#[tokio::test]
async fn last_gap_is_written_before_the_end() {
    let queue = Queue::new(Counter::default());
    (0..EVENTS_MAX).for_each(|_| queue.push(Event::new("create"), false));
    assert_eq!(take(&queue).len(), EVENTS_MAX);
    // Dropped, because all events are still being written.
    queue.push(Event::new("create"), false);
    queue.close();
    queue.finish();
    let mut written = pin!(queue.wait_until_written());
    assert!(futures_util::poll!(written.as_mut()).is_pending());
    assert_eq!(take(&queue), [("gap", 1)]);
    queue.finish();
    written.await;
}

#[test]
fn finish_of_restore_into_a_tenant_has_one_line() {
    let queue = Arc::new(Queue::new(Counter::default()));
    let mut requests = RequestTracker::new(AuditLog { queue: Arc::clone(&queue), covers_writes: false });
    let outbox = OutboxId(1);
    let zxid = Zxid(5);
    for (tag, reply) in (1..).map(Tag).zip([Reply::Checked, Reply::Checked, Reply::RestoreStep { zxid }]) {
        let finish = Update::Restore(Restore::Finish { id: zxid, digest: 0 });
        requests.on_request(outbox, tag, &Request::new(finish, user("alice")));
        requests.on_delivery(outbox, &Delivery::Reply { tag, zxid, response: Ok(reply) });
    }
    assert_eq!(take(&queue), [("restore_finish", 0)]);
}

#[test]
fn file_is_created_again_and_counts_lost_lines() {
    let dir = tempfile::tempdir().unwrap();
    let [path, moved] = ["sub/audit.log", "sub/audit.log.1"].map(|name| dir.path().join(name));
    let lost = Counter::default();
    let mut file = AuditFile::new(&path, lost.clone());
    let mut write = |actions: &[&'static str]| {
        let events: Vec<Event> = actions.iter().copied().map(Event::new).collect();
        file.write(&events, ServerId(3));
    };
    let actions = |file: &Path| -> Vec<String> {
        lines(file).iter().map(|line| line["action"].as_str().unwrap().to_owned()).collect()
    };
    write(&["a", "b"]);
    assert_eq!(lost.get(), 2, "the directory is missing");
    fs::create_dir(dir.path().join("sub")).unwrap();
    write(&["c"]);
    assert_eq!(actions(&path), ["gap", "c"]);
    assert_eq!((&lines(&path)[0]["omitted"], &lines(&path)[1]["server"]), (&Value::from(2), &Value::from(3)));
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

    fs::rename(&path, &moved).unwrap();
    write(&["d"]);
    assert_eq!((actions(&moved).len(), actions(&path)), (2, vec!["d".to_owned()]));
}

#[test]
fn gap_counts_the_denials_that_a_lost_line_stands_for() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("sub/audit.log");
    let lost = Counter::default();
    let mut file = AuditFile::new(&path, lost.clone());
    file.write(&[Event { omitted: 4, ..denial("alice") }], ServerId(3));
    fs::create_dir(dir.path().join("sub")).unwrap();
    file.write(&[], ServerId(3));
    assert_eq!((lost.get(), &lines(&path)[0]["omitted"]), (5, &Value::from(5)));
}

#[test]
fn time_always_has_milliseconds() {
    for (ms, expected) in [(0, "1970-01-01T00:00:00.000Z"), (1_050, "1970-01-01T00:00:01.050Z")] {
        let time = SystemTime::UNIX_EPOCH + Duration::from_micros(1_000 * ms + 999);
        let mut text = Vec::new();
        Event { time, ..Event::new("get") }.line(ServerId(3)).append_to(&mut text);
        assert_eq!(serde_json::from_slice::<Value>(&text).unwrap()["time"], expected);
    }
}
