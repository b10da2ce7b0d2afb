//! Queries: one server asks the other members for their figures, load or events, on behalf of an operator.
//!
//! A query has a connection of its own, and does not involve the driver or a leader. Only members whose link is up are
//! asked, and the wait ends when the link does. So a dead server delays no query.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use prost::Message as _;
use quorate_proto::peer::v1;
use quorate_proto::peer::v1::query_request::Question;
use quorate_proto::peer::v1::query_response::Body;
use quorate_types::ServerId;
use tokio::time::timeout;

use super::call::{Call, CallError};
use super::codec::{self, DecodeError, PiecesMut};
use super::dial::{self, Purpose};
use super::link::Link;
use super::shared::Shared;
use super::{hello, limits};

/// Answers the questions of other servers, or returns `None`. Its future runs on the driver's thread, and must not block.
pub type Answerer = Box<dyn Fn(Question) -> BoxFuture<'static, Option<Bytes>> + Send + Sync>;

/// Why a member has not answered.
#[derive(Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// The link to the member is down.
    Unlinked,
    Failed(String),
}

/// Asks the other members. It does not keep the transport alive.
pub struct Queries(pub(super) Weak<Shared>);

impl Queries {
    /// Returns the servers that call this one with the data of another incarnation, and are no members.
    pub fn foreign_outsiders(&self) -> Vec<ServerId> {
        let Some(shared) = self.0.upgrade() else { return Vec::new() };
        let linked: Vec<ServerId> = shared.incoming_links.lock().keys().copied().collect();
        shared.outsiders.lock().foreign(&linked, Instant::now())
    }

    /// Asks all other members at once, for at most `patience`.
    pub async fn ask_all(&self, question: &Question, patience: Duration) -> Vec<(ServerId, Result<Bytes, Unanswered>)> {
        let Some(shared) = &self.0.upgrade() else { return Vec::new() };
        let links: Vec<_> = shared.links.lock().iter().map(|(server, link)| (*server, Arc::clone(link))).collect();
        join_all(
            links.into_iter().map(|(to, link)| async move { (to, ask(shared, to, &link, question, patience).await) }),
        )
        .await
    }
}

pub(super) async fn ask(
    shared: &Shared,
    to: ServerId,
    link: &Link,
    question: &Question,
    patience: Duration,
) -> Result<Bytes, Unanswered> {
    let mut is_up = link.is_up.subscribe();
    if !*is_up.borrow() {
        return Err(Unanswered::Unlinked);
    }
    let limit = shared.route(to).query_limit().min(patience);
    let exchange = async {
        let _permit = link.queries.acquire().await?;
        let (mut call, _) = dial::dial_quietly(shared, to, Purpose::Query(question)).await?;
        call.set_message_bytes_max(limits::ANSWER_BYTES_MAX);
        match v1::QueryResponse::decode(call.next().await?.ok_or(CallError::Ended)?)?.body {
            Some(Body::Answer(answer)) => Ok(answer),
            _ => Err::<_, Box<dyn std::error::Error + Send + Sync>>(DecodeError::Unexpected.into()),
        }
    };
    tokio::select! {
        answer = timeout(limit, exchange) => match answer {
            Ok(answer) => answer.map_err(|error| Unanswered::Failed(error.to_string())),
            Err(_) => Err(Unanswered::Failed(format!("no answer within {:.1} s", limit.as_secs_f64()))),
        },
        _ = is_up.wait_for(|is_up| !is_up) => Err(Unanswered::Unlinked),
    }
}

/// Answers an authenticated call. `question` is `None` if only a later release knows it.
pub(super) async fn answer(
    shared: &Shared,
    mut call: Call,
    from: ServerId,
    question: Option<Question>,
) -> Result<(), CallError> {
    let send = |call: &mut Call, body| {
        let mut out = PiecesMut::default();
        codec::put(&v1::QueryResponse { body: Some(body) }, &mut out);
        call.send(&mut out)
    };
    send(&mut call, Body::HelloReply(hello::reply(shared.identity, hello::NO_SESSION, None)))?;
    let limit = shared.route(from).query_limit();
    if let Some((answerer, question)) = shared.answerer.get().zip(question) {
        let answer = tokio::select! {
            answer = timeout(limit, answerer(question)) => answer,
            // This sends the reply to the hello. It ends if the caller gives up.
            _ = call.next() => return Ok(()),
            () = shared.stop.cancelled() => return Ok(()),
        };
        answer.ok().flatten().map_or(Ok(()), |answer| send(&mut call, Body::Answer(answer)))?;
    }
    shared.stop.run_until_cancelled(call.finish(limit)).await;
    Ok(())
}
