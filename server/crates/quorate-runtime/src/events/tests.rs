//! Floods of events hide neither an election nor another tenant, and each viewer sees only its own.

use quorate_proto::peer::v1::events_question::Sessions;
use quorate_proto::peer::v1::{AllSessions, TenantSessions};
use quorate_replica::decision::Ephemeral;
use quorate_tree::LockRole;
use quorate_types::{ServerId, SessionId, TenantId, TenantName};
use quorate_zab::{Input, LeaveCause};

use super::observation::{LinkObserver, PauseDetector};
use super::*;

const LEADER: ServerId = ServerId(3);

fn at(monotonic_ms: u64) -> Now {
    Now { monotonic_ms, wall_ms: monotonic_ms.cast_signed() }
}

fn new_events() -> Events {
    Events::new(&Metrics::default())
}

fn everything() -> EventsQuestion {
    let sessions = Some(Sessions::All(AllSessions { with_paths_in_tenants: true }));
    EventsQuestion { within_ms: u64::MAX, with_ensemble: true, sessions, ..EventsQuestion::default() }
}

fn of_tenant(name: &str, id: u64) -> EventsQuestion {
    let sessions = Some(Sessions::OfTenant(TenantSessions { name: name.to_owned(), id }));
    EventsQuestion { sessions, with_ensemble: false, ..everything() }
}

fn leave(events: &Events, leader: ServerId, now: Now) {
    let cause = LeaveCause::LeaderSilent { silence_ms: 503, timeout_ms: 500 };
    events.record(Decision::Agreement(AgreementDecision::LeftLeader { leader, had_joined: true, cause }), now);
}

fn join(events: &Events, epoch: u32, now: Now) {
    let joined = AgreementDecision::JoinedLeader { leader: LEADER, epoch: Epoch(epoch), leaderless_ms: Some(60) };
    events.record(Decision::Agreement(joined), now);
}

fn expire(events: &Events, number: u64, tenant: (&str, u64)) {
    end(events, number, tenant, EndCause::ExpiredSilent, LockRole::Holder);
}

/// Ends the session `number`, which contends for the lock `/jobs` of its tenant.
fn end(events: &Events, number: u64, (tenant, id): (&str, u64), cause: EndCause, role: LockRole) {
    let path = format!("/tenants/{tenant}/jobs/lock-{number:010}");
    let session = EndedSession {
        id: SessionId(number),
        zxid: Zxid(number),
        time_ms: number.cast_signed(),
        cause,
        timeout_ms: 4_000,
        tenant: Some((TenantId(Zxid(id)), TenantName::new(tenant).unwrap())),
        client: None,
        ephemeral_count: 1,
        ephemerals: vec![Ephemeral { path, role: Some(role), is_in_tenant: true }],
    };
    events.record(Decision::SessionEnded(Box::new(session)), at(number));
}

fn texts(events: &Events, question: &EventsQuestion) -> Vec<String> {
    events.list(question, at(u64::MAX)).events.into_iter().map(|event| event.text).collect()
}

#[test]
fn flapping_link_is_folded_and_hides_no_election() {
    for interval_ms in [1_000, 3_600_000] {
        let events = new_events();
        events.observe(&Observation::ProcessPaused { ms: 3_000 }, at(1));
        leave(&events, LEADER, at(2));
        join(&events, 2, at(3));
        for flap in 1..=10_000 {
            let now = at(flap * interval_ms);
            events.observe(&Observation::ProcessPaused { ms: 300 }, now);
            leave(&events, LEADER, now);
            join(&events, 2, now);
        }
        let listed = events.list(&everything(), at(u64::MAX)).events;
        assert!(listed.len() <= 3 * 16, "{}", listed.len());
        assert!(listed[0].text.starts_with("did not run for 3.0 s"), "{:?}", listed[0]);
        assert_eq!((listed[1].cause.as_str(), listed[1].time_ms), ("leader_silent", 2));
        let is_burst = interval_ms == 1_000;
        assert_eq!(listed.last().unwrap().count, if is_burst { 9_999 } else { 1 });
        assert_eq!(events.last_election(at(10)), Some(Election { epoch: 2, age_ms: 7 }), "rejoining is no election");
    }
}

#[test]
fn mass_expiry_is_counted_and_hides_no_other_tenant() {
    let events = new_events();
    expire(&events, 1, ("bank", 7));
    for number in 2..100_002 {
        expire(&events, number, ("shop", 8));
    }
    let listed = events.list(&everything(), at(u64::MAX)).events;
    assert_eq!(listed.len(), 12);
    assert_eq!(listed.iter().map(|event| event.count).sum::<u64>(), 100_001);
    assert!(listed.iter().any(|event| event.zxid == 1), "{listed:?}");
    assert_eq!(texts(&events, &of_tenant("bank", 7)).len(), 1);
    let of_lock = events.list(&EventsQuestion { path: "/jobs".to_owned(), ..of_tenant("shop", 8) }, at(u64::MAX));
    assert_eq!((of_lock.events.len(), of_lock.complete_since_ms), (100, Some(99_901)));
    assert!(!events.ended_no_session(Zxid(2), None), "an evicted end may have had this zxid");
    assert!(events.ended_no_session(Zxid(2), Some(&TenantName::new("bank").unwrap())), "but none of this tenant");
    assert!(!events.ended_no_session(Zxid(100_001), None) && events.ended_no_session(Zxid(100_002), None));
}

#[test]
fn orderly_closes_hide_no_expiry_of_the_same_lock() {
    let events = new_events();
    expire(&events, 1, ("shop", 8));
    for number in 2..2_000 {
        let role = if number % 2 == 0 { LockRole::Waiter } else { LockRole::Holder };
        end(&events, number, ("shop", 8), EndCause::ClosedByOwner, role);
    }
    let listed = texts(&events, &EventsQuestion { path: "/jobs".to_owned(), ..of_tenant("shop", 8) });
    assert!(listed[0].contains("expired") && listed.iter().all(|text| text.contains("held the lock")), "{listed:?}");
}

#[test]
fn many_busy_tenants_share_the_memory_fairly() {
    let events = new_events();
    expire(&events, 1, ("bank", 1));
    for number in 2..100_000 {
        let tenant = 2 + number % 100;
        expire(&events, number, (&format!("tenant-{tenant}"), tenant));
    }
    assert_eq!(texts(&events, &of_tenant("bank", 1)).len(), 1);
    let is_kept =
        |session_id: &u64| !texts(&events, &EventsQuestion { session_id: *session_id, ..everything() }).is_empty();
    assert_eq!([70_000, 95_000].iter().map(is_kept).collect::<Vec<_>>(), [false, true]);
}

#[test]
fn each_viewer_sees_its_own_paths() {
    let events = new_events();
    expire(&events, 1, ("shop", 8));
    let end = "session 0x1 (tenant shop) expired after its timeout of 4.0 s; its connection was open, but silent";
    assert_eq!(texts(&events, &everything()), [format!("{end}. It held the lock /tenants/shop/jobs")]);
    assert_eq!(texts(&events, &of_tenant("shop", 8)), [format!("{end}. It held the lock /jobs")]);
    let operator = EventsQuestion { sessions: Some(Sessions::All(AllSessions::default())), ..everything() };
    assert_eq!(texts(&events, &operator), [format!("{end}. It had 1 ephemeral znode")]);
    for (blind, why) in [
        (EventsQuestion { path: "/tenants/shop".to_owned(), ..operator }, "a filter confirms no hidden path"),
        (of_tenant("shop", 9), "a later tenant of the same name"),
        (of_tenant("bank", 8), "a tenant with the same id, from another ensemble's backup"),
        (EventsQuestion { sessions: None, ..everything() }, "no right to list sessions"),
    ] {
        assert_eq!(texts(&events, &blind), [""; 0], "{why}");
    }
}

#[test]
fn only_links_that_were_up_are_news() {
    let mut links = LinkObserver::default();
    let refusing = Input::Refusing { peer: LEADER, is_refusing: true };
    for input in [refusing.clone(), Input::LinkDown(LEADER), Input::LinkUp(LEADER)] {
        assert_eq!(links.on_input(&input, 0), None, "{input:?}");
    }
    assert_eq!(links.on_input(&Input::LinkDown(LEADER), 10), Some(Observation::LinkLost { peer: LEADER }));
    assert_eq!(links.on_input(&refusing, 11), Some(Observation::PeerNotRunning { peer: LEADER }));
    assert_eq!(links.on_input(&Input::LinkUp(LEADER), 50), Some(Observation::LinkBack { peer: LEADER, down_ms: 40 }));
}

#[test]
fn long_wait_is_a_pause_unless_the_thread_has_worked() {
    let mut pauses = PauseDetector::default();
    assert_eq!([1_000, 1_050, 1_299].map(|now_ms| pauses.on_turn(now_ms)), [None; 3]);
    assert_eq!(pauses.on_turn(4_299), Some(Observation::ProcessPaused { ms: 3_000 }));
    let began_ms = observation::thread_cpu_ms();
    while observation::thread_cpu_ms() < began_ms + 150 {}
    assert_eq!(pauses.on_turn(4_549), Some(Observation::ProcessBusy { ms: 250 }));
}

#[test]
fn manual_has_each_cause_once() {
    let manual = include_str!("../../../../../docs/operating/trouble.md");
    let (_, section) = manual.split_once("## Causes").unwrap();
    let rows = section.lines().take_while(|line| !line.starts_with("## ")).filter_map(|line| line.strip_prefix("| `"));
    let cells = rows.map(|row| row.split_once("` |").unwrap().0);
    let mut documented: Vec<&str> = cells.flat_map(|cell| cell.split("`, `")).collect();
    documented.sort_unstable();
    // These are only found when an operator asks.
    let mut all: Vec<&str> = causes().chain(["released", "expired", "znode_deleted", "unknown"]).collect();
    all.sort_unstable();
    assert_eq!(documented, all);
}
