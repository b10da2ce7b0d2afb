//! Tests of the state machine of a watch.

use super::*;
use crate::chroot::Chroot;

fn created(zxid: u64) -> Item {
    Item::Created(v1::WatchCreated { zxid, ..Default::default() })
}

fn events(positions: &[(u64, u32)]) -> Item {
    let event = |(zxid, index): &(u64, u32)| v1::Event { zxid: *zxid, index: *index, ..Default::default() };
    Item::Events(v1::WatchEvents { events: positions.iter().map(event).collect() })
}

fn canceled(reason: v1::ErrorReason, resume_zxid: u64) -> Item {
    let error = v1::Error { reason: reason as i32, ..Default::default() };
    Item::Canceled(v1::WatchCanceled { error: Some(error), resume_zxid, compacted_zxid: None })
}

fn event_positions(action: Action) -> Vec<(u64, u32)> {
    match action {
        Action::Emit(WatchEvent::Events(events)) => events.into_iter().map(|e| (e.zxid, e.index)).collect(),
        Action::Ignore => Vec::new(),
        other => panic!("{other:?}"),
    }
}

/// Returns the start of the watch in its next request: zxid, index, and whether the initial state comes first.
fn start(state: &WatchState) -> (Option<u64>, Option<u32>, bool) {
    let request = state.request(1, Some(7), None);
    (request.start_zxid, request.start_index, request.send_initial)
}

fn new_watch(request: v1::WatchCreate) -> WatchState {
    WatchState::new(request, Chroot::default(), false)
}

/// Returns a watch that restarts with the present state if it cannot resume.
fn new_restarting_watch(request: v1::WatchCreate) -> WatchState {
    WatchState::new(request, Chroot::default(), true)
}

#[test]
fn watch_resumes_after_the_last_position() {
    let mut state = new_watch(v1::WatchCreate::default());
    assert_eq!(start(&state), (None, None, false));
    assert_eq!(state.on_item(created(5)), Action::Emit(WatchEvent::Created { zxid: 5 }));
    assert_eq!(start(&state), (Some(5), None, false));
    assert_eq!(event_positions(state.on_item(events(&[(6, 0), (6, 2)]))), [(6, 0), (6, 2)]);
    assert_eq!(start(&state), (Some(6), Some(2), false));
    assert_eq!(state.on_item(created(6)), Action::Ignore, "the start is announced once");
    assert_eq!(start(&state), (Some(6), Some(2), false));
    let progress = |zxid| Item::Progress(v1::WatchProgress { zxid });
    assert_eq!(state.on_item(progress(6)), Action::Emit(WatchEvent::Progress { zxid: 6 }));
    assert_eq!(state.on_item(progress(6)), Action::Ignore);
    assert_eq!(start(&state), (Some(6), None, false));
    assert_eq!(state.on_break(), None);
}

#[test]
fn repeated_events_are_dropped() {
    let mut state = new_watch(v1::WatchCreate { start_zxid: Some(5), start_index: Some(1), ..Default::default() });
    assert_eq!(start(&state), (Some(5), Some(1), false));
    state.on_item(created(5));
    assert_eq!(event_positions(state.on_item(events(&[(5, 0), (5, 1), (5, 2)]))), [(5, 2)]);
    assert_eq!(event_positions(state.on_item(events(&[(4, 9), (5, 2)]))), []);
    assert_eq!(event_positions(state.on_item(events(&[(6, 0)]))), [(6, 0)]);
}

#[test]
fn incomplete_initial_state_restarts() {
    let mut state = new_watch(v1::WatchCreate { send_initial: true, ..Default::default() });
    state.on_item(created(5));
    assert_eq!(state.on_break(), None, "no part of the initial state was returned");
    assert_eq!(start(&state), (None, None, true));
    state.on_item(created(6));
    assert_eq!(
        event_positions(state.on_item(events(&[(6, 0), (6, 0)]))).len(),
        2,
        "events of the initial state have no order"
    );
    assert_eq!(state.on_break(), Some(WatchEvent::Reset));
    assert_eq!(start(&state), (None, None, true));
    state.on_item(created(7));
    let synced = Item::Synced(v1::WatchSynced { zxid: 7 });
    assert_eq!(state.on_item(synced), Action::Emit(WatchEvent::Synced { zxid: 7 }));
    assert_eq!(state.on_break(), None);
    assert_eq!(start(&state), (Some(7), None, false));
    assert_eq!(event_positions(state.on_item(events(&[(7, 0)]))), [], "the change was part of the initial state");
}

#[test]
fn lagging_watch_resumes_at_the_later_position() {
    let mut state = new_watch(v1::WatchCreate::default());
    state.on_item(created(5));
    state.on_item(events(&[(8, 3)]));
    assert_eq!(state.on_item(canceled(v1::ErrorReason::Lagged, 7)), Action::Restart(None));
    assert_eq!(start(&state), (Some(8), Some(3), false));
    assert_eq!(state.on_item(canceled(v1::ErrorReason::Lagged, 9)), Action::Restart(None));
    assert_eq!(start(&state), (Some(9), None, false));
}

#[test]
fn watch_ends_only_on_permanent_errors() {
    let mut state = new_watch(v1::WatchCreate::default());
    state.on_item(created(5));
    assert!(matches!(state.on_item(canceled(v1::ErrorReason::Unavailable, 5)), Action::ChangeServer(_)));
    assert!(!state.has_ended());
    let Action::End(Some(error)) = state.on_item(canceled(v1::ErrorReason::NoAuth, 5)) else { panic!("not ended") };
    assert_eq!(error.reason(), Reason::NoAuth);
    assert!(state.has_ended());
    assert_eq!(event_positions(state.on_item(events(&[(6, 0)]))), []);
}

#[test]
fn compacted_history_ends_or_restarts_the_watch() {
    let request = v1::WatchCreate { start_zxid: Some(5), start_index: Some(1), ..Default::default() };
    let mut ending = new_watch(request.clone());
    let end = ending.on_item(canceled(v1::ErrorReason::Compacted, 0));
    assert!(matches!(end, Action::End(Some(error)) if error.reason() == Reason::Compacted));
    let mut restarting = new_restarting_watch(request);
    assert_eq!(restarting.on_item(canceled(v1::ErrorReason::Compacted, 0)), Action::Restart(Some(WatchEvent::Reset)));
    assert_eq!(start(&restarting), (None, None, true));
}

#[test]
fn resumed_watch_requires_the_last_position() {
    let mut state = new_watch(v1::WatchCreate::default());
    let bound = |zxid| v1::ZxidBound { cluster_id: 7, zxid };
    let required = |state: &WatchState, min_zxid| {
        state.request(1, Some(7), min_zxid).options.and_then(|options| options.min_zxid).map(|bound| bound.zxid)
    };
    assert_eq!(required(&state, None), None);
    assert_eq!(required(&state, Some(bound(3))), Some(3));
    state.on_item(created(5));
    assert_eq!(required(&state, Some(bound(3))), Some(5));
    assert_eq!(required(&state, Some(bound(9))), Some(9));
    assert_eq!(state.request(1, None, None).options, None, "a zxid needs a cluster id");
}

#[test]
fn watch_with_unknown_min_zxid_ends() {
    let unknown = || canceled(v1::ErrorReason::ZxidUnknown, 0);
    let ends = |watch: &mut WatchState| {
        let end = watch.on_item(unknown());
        matches!(end, Action::End(Some(error)) if error.reason() == Reason::ZxidUnknown) && watch.has_ended()
    };
    assert!(ends(&mut new_restarting_watch(v1::WatchCreate::default())));
    // The server may not know `start_zxid`, so the watch restarts without it. If that fails, too, the server does not
    // know `min_zxid`.
    let request = v1::WatchCreate { start_zxid: Some(5), ..Default::default() };
    let mut resumed = new_restarting_watch(request);
    assert_eq!(resumed.on_item(unknown()), Action::Restart(Some(WatchEvent::Reset)));
    assert!(ends(&mut resumed));
}

#[test]
fn started_watch_restarts_whenever_its_zxid_is_unknown() {
    let unknown = || canceled(v1::ErrorReason::ZxidUnknown, 0);
    let min_zxid = Some(v1::ZxidBound { cluster_id: 7, zxid: 3 });
    let options = Some(v1::RequestOptions { min_zxid, ..Default::default() });
    let mut state = new_restarting_watch(v1::WatchCreate { send_initial: true, options, ..Default::default() });
    state.on_item(created(5));
    assert_eq!(state.on_item(unknown()), Action::Restart(Some(WatchEvent::Reset)));
    // Each new stream requires the highest zxid that the client has seen. If the ensemble was replaced by a new one,
    // the servers do not know this zxid.
    assert_eq!(state.on_break(), None);
    assert_eq!(state.on_item(unknown()), Action::Restart(Some(WatchEvent::Reset)));
    let restarted = state.request(1, Some(7), None);
    assert_eq!((start(&state), restarted.options.and_then(|options| options.min_zxid)), ((None, None, true), None));
}

#[test]
fn watch_resumes_on_its_own_timeline() {
    let timeline = Timeline { id: 5, unnamed_zxid: 0 }; // All zxids since 0 belong to timeline 5.
    let timeline_id =
        |state: &WatchState| state.request(1, Some(7), None).options.and_then(|options| options.timeline_id);
    let mut state = new_restarting_watch(v1::WatchCreate::default());
    state.on_timeline(Some(timeline));
    state.on_item(created(6));
    assert_eq!((start(&state), timeline_id(&state)), ((Some(6), None, false), Some(5)));
    let unknown = canceled(v1::ErrorReason::ZxidUnknown, 0);
    assert_eq!(state.on_item(unknown), Action::Restart(Some(WatchEvent::Reset)));
    assert_eq!((start(&state), timeline_id(&state)), ((None, None, true), None));
}
