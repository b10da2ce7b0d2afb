//! `Comparison`: finds out whether a message of the leader takes so long because of the leader's own link. If all links
//! are thin, another leader would be no better.

use std::task::Context;
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, join_all};
use quorate_proto::peer::v1::query_request::Question;
use quorate_types::ServerId;

use super::limits::FILLER_BYTES_MAX;
use super::query::ask;
use super::shared::Shared;

/// Time for which a message has to be arriving.
const SLOW_MESSAGE: Duration = Duration::from_secs(3);

/// Minimum time between two comparisons, which burden the links.
const INTERVAL: Duration = Duration::from_secs(10);

/// A link is faster if it carries in one second what the leader's has in this many.
const RATIO: f64 = 8.0;

/// A link that carries less in a second is thin itself, however many packets the leader's has just lost.
const FILLER_BYTES_MIN: u32 = 512 * 1024;

pub(super) struct Comparison<'a> {
    shared: &'a Shared,
    leader: ServerId,
    /// When the last whole message arrived, and how many bytes had by then.
    pub(super) last_message: (Instant, u64),
    next_at: Instant,
    running: Option<BoxFuture<'a, ()>>,
}

impl<'a> Comparison<'a> {
    pub(super) fn new(shared: &'a Shared, leader: ServerId, start: (Instant, u64)) -> Comparison<'a> {
        Comparison { shared, leader, last_message: start, next_at: start.0, running: None }
    }

    /// More bytes have arrived, but no whole message.
    pub(super) fn on_arriving(&mut self, (now, bytes): (Instant, u64)) {
        let time = now - self.last_message.0;
        let bytes = bytes - self.last_message.1;
        let filler_bytes = FILLER_BYTES_MIN.max((RATIO * bytes as f64 / time.as_secs_f64()) as u32);
        if time >= SLOW_MESSAGE && now >= self.next_at && filler_bytes <= FILLER_BYTES_MAX {
            self.next_at = now + INTERVAL;
            self.running = Some(Box::pin(compare(self.shared, self.leader, Question::FillerBytes(filler_bytes))));
        }
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) {
        self.running.take_if(|running| running.as_mut().poll(cx).is_ready());
    }
}

async fn compare(shared: &Shared, leader: ServerId, question: Question) {
    let mut links = shared.links.lock().clone();
    links.retain(|server, link| *server != leader && *link.is_up.borrow());
    let mut questions = Vec::new();
    for (server, link) in &links {
        questions.push(ask(shared, *server, link, &question, Duration::from_secs(1)));
    }
    let answers = join_all(questions).await;
    let faster: Vec<ServerId> =
        links.keys().zip(answers).filter_map(|(server, answer)| answer.ok().map(|_| *server)).collect();
    if !faster.is_empty() {
        tracing::warn!(%leader, ?faster, "the leader's data arrive much slower than those of others: check its network");
        shared.sink.found_faster_links(faster);
    }
}
