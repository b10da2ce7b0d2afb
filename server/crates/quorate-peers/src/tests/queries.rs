//! Tests of queries: which members are asked, and for how long.

use bytes::Bytes;
use quorate_fixtures::authority::Authority;
use quorate_proto::peer::v1::FiguresQuestion;
use quorate_proto::peer::v1::query_request::Question;

use super::*;
use crate::{Queries, Unanswered};

const QUESTION: Question = Question::Figures(FiguresQuestion { history_ms: 1 });

/// Links server 1 with the others, and returns its means to ask them.
async fn link(first: &TestServer, others: &[(u8, String)]) -> Queries {
    first.carry_out([PeerOutput::MembersChanged(members(others))]);
    for _ in others {
        first.sink.until(|input| matches!(input, Input::LinkUp(_)).then_some(())).await;
    }
    first.peers.queries(Box::new(|_| Box::pin(async { None })))
}

#[tokio::test]
async fn distant_member_answers() {
    let authority = Authority::new();
    let setup = || Setup { tls: Some(tls::files(&authority, "127.0.0.1", &authority)), ..Setup::default() };
    let timing = Timing { keepalive: TIMEOUT, ..Timing::default() };
    let first = TestServer::start_with(1, Setup { timing, ..setup() }).await;
    let distant = TestServer::start_with(2, setup()).await;
    let answer = |_| Box::pin(async { Some(Bytes::from_static(b"figures")) }) as _;
    let _answering = distant.peers.queries(Box::new(answer));
    let (address, _delay) = distance::proxy(distant.address, 200).await;
    let queries = link(&first, &[(2, address)]).await;
    let expected = [(ServerId(2), Ok(Bytes::from_static(b"figures")))];
    assert_eq!(queries.ask_all(&QUESTION, TIMEOUT).await, expected);
}

#[tokio::test]
async fn wait_for_a_silent_member_ends_with_the_timeout_or_with_the_link() {
    let first = TestServer::start(1).await;
    let silent = TestServer::start(2).await;
    silent.peers.queries(Box::new(|_| Box::pin(std::future::pending())));
    let queries = link(&first, &[(2, silent.address.to_string())]).await;
    let timed_out = Unanswered::Failed("no answer within 0.1 s".to_owned());
    assert_eq!(queries.ask_all(&QUESTION, Duration::from_millis(100)).await, [(ServerId(2), Err(timed_out))]);
    let lose_link = async { first.peers.shared.links.lock()[&silent.id].is_up.send_replace(false) };
    let (answers, _) = tokio::join!(biased; queries.ask_all(&QUESTION, TIMEOUT), lose_link);
    assert_eq!(answers, [(ServerId(2), Err(Unanswered::Unlinked))]);
}
