//! Sessions of clients that are connected to a follower, and the list of sessions.

use quorate_types::{ClientStream, ListedSession, LocalOp, Precondition, SessionId, SessionQuery, SessionSecret};

use super::*;
use crate::decision::{Decision, EndCause};

const SECRET: SessionSecret = SessionSecret([7; 16]);

#[test]
fn forwarded_write_extends_the_deadline_of_its_session() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let opened = world.request(follower, Update::OpenSession { timeout_ms: 1_000, secret: SECRET });
    let Some(Ok(Reply::Session { id, .. })) = opened else { panic!("{opened:?}") };
    for tag in (1_000..1_010).map(Tag) {
        world.advance(200);
        let path = Path::root();
        let precondition = Precondition::None;
        let write = Update::Write(WriteOp::SetData { path, data: None, precondition, create: None });
        let request = Request { session: Some((id, SECRET)), ..Request::new(write, Arc::new(Caller::anonymous())) };
        world.step(follower, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
        world.settle();
        assert!(world.take_answer(follower, tag).is_some_and(|response| response.is_ok()), "{tag:?}");
    }
    assert_eq!(world.servers[&follower].replica.sessions.remaining_ms(id), 1_000);
}

#[test]
fn only_a_confirmed_leader_refuses_a_write_for_an_unknown_session() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let close_unknown_session = |world: &mut World, tag| {
        let request = Request::new(Update::CloseSession, Arc::new(Caller::anonymous()));
        let request = Request { session: Some((SessionId(7), SECRET)), ..request };
        world.step(leader, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
        world.advance(2_000);
        code(world.take_answer(leader, tag))
    };
    assert_eq!(close_unknown_session(&mut world, Tag(1_000)), Some(Code::SessionExpired));
    // For all that this server knows, another leader has opened the session.
    world.disconnected.insert(leader);
    assert_eq!(close_unknown_session(&mut world, Tag(1_001)), Some(Code::Unavailable));
}

/// Opens a session, which a client at this port keeps alive through `server`.
fn open_session(world: &mut World, server: ServerId, port: u16) -> SessionId {
    let opened = world.request(server, Update::OpenSession { timeout_ms: 60_000, secret: SECRET });
    let Some(Ok(Reply::Session { id, .. })) = opened else { panic!("{opened:?}") };
    touch(world, server, id, port);
    id
}

fn touch(world: &mut World, server: ServerId, id: SessionId, port: u16) {
    let origin = quorate_types::Origin::new("grpc", Some(([10, 0, 0, 1], port).into()));
    let request = Request::new(LocalOp::Touch, Arc::new(Caller::anonymous()));
    let request = Request { session: Some((id, SECRET)), origin: Some(Arc::new(origin)), ..request };
    world.last_tag += 1;
    world.step(server, Input::Client(ClientInput::Request { outbox: OUTBOX, tag: Tag(world.last_tag), request }));
    world.advance(500);
}

fn list(world: &mut World, server: ServerId, query: SessionQuery) -> Vec<ListedSession> {
    match world.request(server, LeaderOp::Sessions(query)) {
        Some(Ok(Reply::SessionPage(page))) => page.sessions,
        other => panic!("{other:?}"),
    }
}

/// The server and the address of a session's client, as `server` lists them.
fn client_of(world: &mut World, server: ServerId, id: SessionId) -> Option<(ServerId, String)> {
    list(world, server, SessionQuery::One(id)).pop().unwrap().client.map(|client| (client.server, client.address))
}

#[test]
fn each_leader_knows_the_last_client_of_a_session() {
    let mut world = World::new(&[]);
    world.let_lead(ONE);
    let id = open_session(&mut world, THREE, 1);
    assert_eq!(client_of(&mut world, TWO, id), Some((THREE, "10.0.0.1:1".into())));
    touch(&mut world, TWO, id, 2);
    // Server 3 reports its former client to each new leader, and knows it as a leader.
    for leader in [TWO, THREE, ONE] {
        world.let_lead(leader);
        assert_eq!(client_of(&mut world, ONE, id), Some((TWO, "10.0.0.1:2".into())), "leader {leader}");
    }
}

#[test]
fn client_is_disconnected_until_it_returns() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let outbox = OutboxId(8);
    let id = open_session(&mut world, follower, 1);
    let is_disconnected = |world: &mut World| {
        world.advance(500);
        list(world, follower, SessionQuery::One(id)).pop().unwrap().client.unwrap().stream == ClientStream::Closed
    };
    let attach = Request::new(LocalOp::AttachSession { exclusive: false }, Arc::new(Caller::anonymous()));
    let request = Request { session: Some((id, SECRET)), ..attach };
    world.step(follower, Input::Client(ClientInput::Open { outbox, order: Order::None }));
    world.step(follower, Input::Client(ClientInput::Request { outbox, tag: Tag(1_000), request }));
    assert!(!is_disconnected(&mut world));
    world.step(follower, Input::Client(ClientInput::Closed { outbox }));
    assert!(is_disconnected(&mut world));
    touch(&mut world, follower, id, 1);
    assert!(!is_disconnected(&mut world));
}

#[test]
fn sessions_are_listed_in_pages_until_an_operator_ends_them() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let ids = [1, 2, 3].map(|port| open_session(&mut world, follower, port));
    let mut page = |after, limit| list(&mut world, follower, SessionQuery::Page { after, limit });
    let first = page(SessionId::NONE, 2);
    let rest = page(ids[1], 2);
    assert!(first.iter().chain(&rest).map(|listed| listed.id).eq(ids));
    assert_eq!((first[0].age_ms, first[0].is_age_exact), (1_500, true));
    assert!(first[0].remaining_ms.unwrap() < rest[0].remaining_ms.unwrap());

    for id in ids {
        assert_eq!(code(world.request(follower, Op::EndSession(id))), None);
    }
    assert_eq!(code(world.request(follower, Op::EndSession(ids[0]))), Some(Code::SessionExpired));
    world.advance(500);
    assert_eq!(list(&mut world, follower, SessionQuery::Page { after: SessionId::NONE, limit: 9 }), []);
    assert!(world.servers.values().all(|server| !server.replica.has_ended_sessions()));
}

/// Sends a keep-alive, and lets all messages arrive. Returns whether it is answered.
fn is_confirmed_at_once(world: &mut World, server: ServerId, id: SessionId) -> bool {
    let request =
        Request { session: Some((id, SECRET)), ..Request::new(LocalOp::Touch, Arc::new(Caller::anonymous())) };
    world.last_tag += 1;
    let tag = Tag(world.last_tag);
    world.step(server, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
    world.settle();
    world.take_answer(server, tag).is_some_and(|response| response.is_ok())
}

#[test]
fn keep_alives_wait_for_their_batch_unless_a_session_runs_out() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let old = open_session(&mut world, follower, 1);
    world.advance(30_000);
    let fresh = open_session(&mut world, follower, 2);
    assert!(is_confirmed_at_once(&mut world, follower, fresh), "the last batch was long ago");
    assert!(!is_confirmed_at_once(&mut world, follower, fresh));
    let waiting = Tag(world.last_tag);
    assert!(is_confirmed_at_once(&mut world, follower, old));
    assert_eq!(code(world.take_answer(follower, waiting)), None);
}

#[test]
fn claims_without_rights_keep_no_session_unless_the_leader_is_older() {
    let accepted = None;
    let refused = Some(Code::Unavailable);
    let expired = Some(Code::SessionExpired);
    for (pause_ms, expected) in [
        (1_500, [accepted, accepted, accepted, refused]),
        (2_000, [accepted, accepted, refused, refused]),
        (4_000, [accepted, accepted, refused, expired]),
    ] {
        let mut world = World::new(&[]);
        world.let_lead(ONE);
        let opened = world.request(ONE, Update::OpenSession { timeout_ms: 5_000, secret: SECRET });
        let Some(Ok(Reply::Session { id, .. })) = opened else { panic!("{opened:?}") };
        let caller = Arc::new(Caller { scopes: quorate_types::Scopes::NONE, ..Caller::anonymous() });
        let answers = [(THREE, 1_000), (ONE, 1_001), (THREE, 1_002), (ONE, 1_003)].map(|(server, number)| {
            world.advance(pause_ms);
            let claim = Request::new(LocalOp::AttachSession { exclusive: true }, Arc::clone(&caller));
            let outbox = OutboxId(number);
            let tag = Tag(number);
            let request = Request { session: Some((id, SECRET)), ..claim };
            world.step(server, Input::Client(ClientInput::Open { outbox, order: Order::None }));
            world.step(server, Input::Client(ClientInput::Request { outbox, tag, request }));
            world.settle();
            world.step(server, Input::Client(ClientInput::Closed { outbox }));
            code(world.take_answer(server, tag))
        });
        assert_eq!(answers, expected);
    }
}

/// The causes with which the leader has reported the ends of sessions.
fn end_causes(world: &mut World) -> Vec<EndCause> {
    let leader = world.leader();
    let cause = |decision| if let Decision::SessionEnded(session) = decision { Some(session.cause) } else { None };
    core::mem::take(&mut world.servers.get_mut(&leader).unwrap().decisions).into_iter().filter_map(cause).collect()
}

#[test]
fn client_that_was_reported_before_it_was_attached_has_a_stream() {
    for attachment in [None, Some(false), Some(true)] {
        let cause = if attachment.is_some() { EndCause::ExpiredSilent } else { EndCause::ExpiredUnrenewed };
        let mut world = World::new(&[]);
        let follower = world.follower();
        let id = open_session(&mut world, follower, 1);
        if let Some(exclusive) = attachment {
            let attach = Request::new(LocalOp::AttachSession { exclusive }, Arc::new(Caller::anonymous()));
            let request = Request { session: Some((id, SECRET)), ..attach };
            world.step(follower, Input::Client(ClientInput::Request { outbox: OUTBOX, tag: Tag(1_000), request }));
        }
        world.advance(62_000);
        assert_eq!(end_causes(&mut world), [cause]);
    }
}

#[test]
fn client_whose_former_stream_closes_during_its_claim_has_a_stream() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let id = open_session(&mut world, follower, 1);
    let claim = |world: &mut World, outbox| {
        let claim = Request::new(LocalOp::AttachSession { exclusive: true }, Arc::new(Caller::anonymous()));
        let request = Request { session: Some((id, SECRET)), ..claim };
        world.step(follower, Input::Client(ClientInput::Open { outbox, order: Order::None }));
        world.step(follower, Input::Client(ClientInput::Request { outbox, tag: Tag(1_000), request }));
    };
    claim(&mut world, OutboxId(1_000));
    world.settle();
    claim(&mut world, OutboxId(1_001));
    world.step(follower, Input::Client(ClientInput::Closed { outbox: OutboxId(1_000) }));
    world.advance(62_000);
    assert_eq!(end_causes(&mut world), [EndCause::ExpiredSilent]);
}

#[test]
fn learner_says_who_has_closed_a_session() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let session = Some((open_session(&mut world, follower, 1), SECRET));
    let request = Request { session, ..Request::new(Update::CloseSession, Arc::new(Caller::anonymous())) };
    world.step(follower, Input::Client(ClientInput::Request { outbox: OUTBOX, tag: Tag(1_000), request }));
    world.settle();
    let id = open_session(&mut world, follower, 1);
    world.request(follower, Op::EndSession(id));
    let causes = end_causes(&mut world);
    assert!(matches!(causes[..], [EndCause::ClosedByOwner, EndCause::EndedByOperator(_)]), "{causes:?}");
}
