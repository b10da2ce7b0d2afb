//! Encoded events, decoded as browsers decode them.

use bytes::Bytes;
use quorate_client::Stat;
use serde_json::{Value, json};

use super::*;

fn watch(path: &str, kind: WatchKind) -> TrackedWatch {
    TrackedWatch {
        path: path.to_owned(),
        kind,
        with_data: false,
        position: None,
        is_in_initial_state: false,
        doubt: None,
    }
}

fn event_stream_encoder(watches: Vec<TrackedWatch>) -> EventEncoder {
    let mut encoder = EventEncoder::new(watches, EventFormat::EventStream, &Config::default());
    assert_eq!(encoder.take().map(Message::into_bytes).as_deref(), Some(&b"retry: 1000\n\n"[..]));
    encoder
}

fn event(zxid: u64, index: u32, kind: EventKind, path: &str) -> Event {
    let stat = Stat { mzxid: zxid, ..Stat::default() };
    Event { zxid, index, kind, path: path.to_owned(), stat, data: None, previous_data: None }
}

/// Parses server-sent events (WHATWG HTML, section 9.2.6): name, id, data. Unlike in a browser, an event without an id
/// does not get that of the event before.
fn parse_events(piece: Option<Bytes>) -> Vec<(String, Option<String>, Value)> {
    let text = String::from_utf8(piece.unwrap_or_default().to_vec()).unwrap();
    let mut events = Vec::new();
    let mut name = String::new();
    let mut id = None;
    let mut data = String::new();
    for line in text.lines() {
        if line.is_empty() {
            if !data.is_empty() {
                events.push((std::mem::take(&mut name), id.take(), serde_json::from_str(&data).unwrap()));
            }
            data.clear();
            continue;
        }
        match line.split_once(": ").unwrap() {
            ("event", value) => name = value.to_owned(),
            ("id", value) => id = Some(value.to_owned()),
            ("data", value) => data.push_str(value),
            (field, _) => assert!(field.is_empty(), "{line}"),
        }
    }
    assert!(text.is_empty() || text.ends_with("\n\n"), "{text:?}");
    events
}

fn names_and_ids(encoder: &mut EventEncoder) -> Vec<(String, String)> {
    parse_events(encoder.take().map(Message::into_bytes))
        .into_iter()
        .map(|(name, id, _)| (name, id.unwrap_or_default()))
        .collect()
}

/// Converts expected names and ids for a comparison with `names_and_ids`.
fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(name, id)| ((*name).to_owned(), (*id).to_owned())).collect()
}

#[test]
fn bookmark_precedes_changes() {
    let mut encoder = event_stream_encoder(vec![watch("/a", WatchKind::Recursive)]);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.push(
        0,
        WatchEvent::Events(vec![event(0x11, 0, EventKind::Created, "/a"), event(0x11, 1, EventKind::Changed, "/a/b")]),
    );
    encoder.push(0, WatchEvent::Events(vec![event(0x12, 0, EventKind::Deleted, "/a/b")]));
    encoder.push(0, WatchEvent::Progress { zxid: 0x20 });
    let expected = [
        ("bookmark", "0x10"),
        ("created", "0x11.0"),
        ("changed", "0x11.1"),
        ("deleted", "0x12.0"),
        ("bookmark", "0x20"),
    ];
    assert_eq!(names_and_ids(&mut encoder), pairs(&expected));
    assert_eq!(encoder.take().map(Message::into_bytes), None);
}

#[test]
fn initial_state_has_no_position_until_complete() {
    let mut encoder =
        event_stream_encoder(vec![TrackedWatch { is_in_initial_state: true, ..watch("/a", WatchKind::Recursive) }]);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.push(0, WatchEvent::Events(vec![event(0x10, 0, EventKind::Created, "/a")]));
    encoder.push(0, WatchEvent::Synced { zxid: 0x10 });
    encoder.push(0, WatchEvent::Events(vec![event(0x11, 0, EventKind::Changed, "/a")]));
    let events = parse_events(encoder.take().map(Message::into_bytes));
    assert_eq!(events[0].2["initial"], json!(true));
    assert_eq!(events[2].2.get("initial"), None);
    let ids: Vec<_> = events.iter().map(|(name, id, _)| (name.as_str(), id.as_deref())).collect();
    assert_eq!(ids, [("created", Some(WITHIN_STATE)), ("bookmark", Some("0x10")), ("changed", Some("0x11.0"))]);
}

#[test]
fn reset_restarts_initial_state() {
    let mut encoder = event_stream_encoder(vec![TrackedWatch {
        position: Some(WatchPosition::after(1)),
        ..watch("/a", WatchKind::Node)
    }]);
    encoder.push(0, WatchEvent::Reset);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.push(0, WatchEvent::Events(vec![event(0x10, 0, EventKind::Created, "/a")]));
    encoder.push(0, WatchEvent::Synced { zxid: 0x10 });
    assert_eq!(
        names_and_ids(&mut encoder),
        pairs(&[("reset", WITHIN_STATE), ("created", WITHIN_STATE), ("bookmark", "0x10")])
    );
}

#[test]
fn resumed_watch_keeps_start_position() {
    let from = WatchPosition { zxid: 0x5, index: Some(2), caller: None };
    let mut encoder = event_stream_encoder(vec![TrackedWatch { position: Some(from), ..watch("/a", WatchKind::Node) }]);
    encoder.push(0, WatchEvent::Created { zxid: 0x5 });
    assert_eq!(names_and_ids(&mut encoder), pairs(&[("bookmark", "0x5.2")]));
}

#[test]
fn id_has_position_of_every_watch() {
    let mut encoder = event_stream_encoder(vec![watch("/a", WatchKind::Node), watch("/b", WatchKind::Node)]);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.push(0, WatchEvent::Events(vec![event(0x11, 0, EventKind::Changed, "/a")]));
    encoder.push(1, WatchEvent::Created { zxid: 0x10 });
    encoder.push(1, WatchEvent::Events(vec![event(0x11, 3, EventKind::Changed, "/b")]));
    let events = parse_events(encoder.take().map(Message::into_bytes));
    let ids: Vec<_> = events.iter().map(|(name, id, _)| (name.as_str(), id.as_deref())).collect();
    let expected = [("changed", None), ("bookmark", Some("0x11.0,0x10")), ("changed", Some("0x11.0,0x11.3"))];
    assert_eq!(ids, expected);
    assert_eq!((&events[0].2["watch"], &events[2].2["watch"]), (&json!("/a"), &json!("/b")));
    // No client can resume until the new initial state of `/b` is complete.
    encoder.push(1, WatchEvent::Reset);
    encoder.push(0, WatchEvent::Events(vec![event(0x12, 0, EventKind::Changed, "/a")]));
    assert_eq!(names_and_ids(&mut encoder), pairs(&[("reset", WITHIN_STATE), ("changed", WITHIN_STATE)]));
}

#[test]
fn child_events_are_named_children() {
    let mut encoder = event_stream_encoder(vec![TrackedWatch {
        position: Some(WatchPosition::after(1)),
        ..watch("/a", WatchKind::Children)
    }]);
    encoder.push(
        0,
        WatchEvent::Events(vec![event(2, 0, EventKind::Created, "/a/b"), event(2, 1, EventKind::Deleted, "/a")]),
    );
    let events = parse_events(encoder.take().map(Message::into_bytes));
    assert_eq!(
        (events[0].0.as_str(), &events[0].2["type"], &events[0].2["path"]),
        ("children", &json!("created"), &json!("/a/b"))
    );
    assert_eq!((events[1].0.as_str(), &events[1].2["type"]), ("deleted", &json!("deleted")));
}

#[test]
fn event_is_one_line_of_json() {
    let unusual_path = "/a\u{2028}b";
    let mut encoder = event_stream_encoder(vec![TrackedWatch {
        with_data: true,
        position: Some(WatchPosition::after(1)),
        ..watch(unusual_path, WatchKind::Node)
    }]);
    let data = Bytes::from_static(b"one\ntwo\r\nthree\rfour\n\nevent: forged\nid: 0x1\n\n");
    let changed = Event { data: Some(data.clone()), ..event(2, 0, EventKind::Changed, unusual_path) };
    let binary = Event { data: Some(Bytes::from_static(b"\xff\n")), ..event(3, 0, EventKind::Changed, unusual_path) };
    let null = event(4, 0, EventKind::Changed, unusual_path);
    encoder.push(0, WatchEvent::Events(vec![changed, binary, null, event(5, 0, EventKind::Deleted, unusual_path)]));
    let events = parse_events(encoder.take().map(Message::into_bytes));
    assert_eq!(events.len(), 4);
    assert_eq!(events[0].2["data"].as_str().unwrap().as_bytes(), data);
    assert_eq!((&events[0].2["encoding"], &events[0].2["path"]), (&json!("utf8"), &json!(unusual_path)));
    assert_eq!((&events[1].2["encoding"], &events[1].2["data"]), (&json!("base64"), &json!("/wo=")));
    assert_eq!(events[2].2.get("data"), Some(&Value::Null));
    assert_eq!(events[3].2.get("data"), None);
}

#[test]
fn data_is_absent_unless_requested() {
    let mut encoder = event_stream_encoder(vec![TrackedWatch {
        position: Some(WatchPosition::after(1)),
        ..watch("/a", WatchKind::Node)
    }]);
    encoder.push(0, WatchEvent::Events(vec![event(2, 0, EventKind::Changed, "/a")]));
    let (_, _, document) = parse_events(encoder.take().map(Message::into_bytes)).remove(0);
    let fields: Vec<_> = document.as_object().unwrap().keys().cloned().collect();
    assert_eq!(fields, ["index", "path", "stat", "type", "zxid"]);
}

#[test]
fn end_of_event_stream_is_a_comment() {
    let mut encoder = event_stream_encoder(vec![watch("/a", WatchKind::Node)]);
    encoder.end(Some(&Problem::bad_arguments("two\nlines")));
    assert_eq!(encoder.take().map(Message::into_bytes).as_deref(), Some(&b": BAD_ARGUMENTS\n\n"[..]));
}

/// An encoder for watches of `/a` and `/b`.
fn encoder_with(format: EventFormat, is_in_initial_state: bool) -> EventEncoder {
    let watch = |path| TrackedWatch { is_in_initial_state, ..watch(path, WatchKind::Children) };
    EventEncoder::new(vec![watch("/a"), watch("/b")], format, &Config::default())
}

#[test]
fn streams_that_share_an_event_have_their_own_ids() {
    let change = event(0x1_0000_0007, 0, EventKind::Changed, "/0x");
    for format in [EventFormat::EventStream, EventFormat::Lines] {
        let encode = |timeline| {
            let mut encoder = EventEncoder::new(vec![watch("/0x", WatchKind::Node)], format, &Config::default());
            encoder.timeline = timeline;
            encoder.push_event(0, &change, true);
            encoder.take().map(Message::into_bytes)
        };
        // Each thread keeps its own recent events.
        let unshared = std::thread::scope(|scope| scope.spawn(|| encode(Some(7))).join().unwrap());
        assert_ne!(encode(None), unshared);
        assert_eq!(encode(Some(7)), unshared);
    }
}

#[test]
fn json_lines_have_type_and_id() {
    let mut encoder = encoder_with(EventFormat::Lines, false);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.push(1, WatchEvent::Created { zxid: 0x10 });
    encoder.push(1, WatchEvent::Events(vec![event(0x11, 2, EventKind::Created, "/b/c")]));
    encoder.push(0, WatchEvent::Reset);
    encoder.push(0, WatchEvent::Events(vec![event(0x12, 0, EventKind::Created, "/a")]));
    encoder.push(0, WatchEvent::Synced { zxid: 0x12 });
    encoder.end(Some(&Problem::bad_arguments("no more")));
    let text = String::from_utf8(encoder.take().map(Message::into_bytes).unwrap().to_vec()).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let shown: Vec<Value> = lines.iter().map(|line| json!([line["type"], line["id"], line["watch"]])).collect();
    assert_eq!(
        shown,
        [
            json!(["bookmark", "0x10,0x10", "/b"]),
            json!(["created", "0x10,0x11.2", "/b"]),
            json!(["reset", WITHIN_STATE, "/a"]),
            json!(["created", WITHIN_STATE, "/a"]),
            json!(["bookmark", "0x12,0x11.2", "/a"]),
            json!(["end", null, null]),
        ]
    );
    assert_eq!((&lines[4]["zxid"], &lines[5]["code"]), (&json!("0x12"), &json!("BAD_ARGUMENTS")));
}

#[test]
fn long_poll_document_has_events_and_next_position() {
    let mut encoder = encoder_with(EventFormat::Document, true);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.push(0, WatchEvent::Events(vec![event(0x10, 0, EventKind::Created, "/a")]));
    encoder.push(0, WatchEvent::Synced { zxid: 0x10 });
    encoder.push(1, WatchEvent::Created { zxid: 0x11 });
    assert!(!encoder.is_resumable());
    encoder.push(1, WatchEvent::Events(vec![event(0x11, 0, EventKind::Created, "/b")]));
    encoder.push(1, WatchEvent::Synced { zxid: 0x11 });
    assert!(encoder.is_resumable() && encoder.item_count() == 2);
    let mut body = encoder.take().map(Message::into_bytes).unwrap().to_vec();
    body.extend_from_slice(EventFormat::Document.keep_alive());
    encoder.push(1, WatchEvent::Events(vec![event(0x12, 3, EventKind::Changed, "/b")]));
    encoder.end(None);
    body.extend_from_slice(&encoder.take().map(Message::into_bytes).unwrap());
    let document: Value = serde_json::from_slice(&body).unwrap();
    let paths: Vec<&Value> = document["events"].as_array().unwrap().iter().map(|event| &event["path"]).collect();
    assert_eq!(paths, ["/a", "/b", "/b"]);
    assert_eq!(document["next"], "0x10,0x12.3");
}

#[test]
fn incomplete_initial_state_has_no_next_position() {
    let mut encoder = encoder_with(EventFormat::Document, true);
    encoder.push(0, WatchEvent::Created { zxid: 0x10 });
    encoder.end(Some(&Problem::bad_arguments("")));
    let document: Value = serde_json::from_slice(&encoder.take().map(Message::into_bytes).unwrap()).unwrap();
    assert_eq!(document, json!({"events": [], "next": null, "code": "BAD_ARGUMENTS"}));
}
