//! `Keepalive`: the pings of a link, which measure the round trip, and notice that the other server is gone. Sessions
//! have no such pings, because the leader sends [`quorate_zab::Message::Ping`].

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use h2::{Ping, PingPong};
use tokio::time::{Instant, Sleep};

use super::call::CallError;
use super::link::Direction;
use super::route::Route;
use super::shared::Shared;

/// The end that has accepted a link pings this many times less often, and has the longest limit. It reports no failure,
/// and only has to free the connection some time.
const INCOMING_INTERVALS: u32 = 4;

pub(super) struct Keepalive<'a> {
    shared: &'a Shared,
    route: &'a Route,
    direction: Direction,
    pings: PingPong,
    timer: Pin<Box<Sleep>>,
    interval: Duration,
    unanswered: Option<Unanswered>,
    /// The time that the previous answer took.
    last_sample: Option<Duration>,
}

/// A ping that is under way. Its times are sums of intervals, so a pause of this process counts as one at most.
struct Unanswered {
    sent: Instant,
    waited: Duration,
    /// The part of `waited` since bytes last arrived in a session with the same server.
    silence: Duration,
    /// [`Route::arrivals`] when `silence` began.
    arrivals: u64,
}

impl<'a> Keepalive<'a> {
    /// `hello` is the time that the reply to this server's hello took.
    pub(super) fn new(
        shared: &'a Shared,
        route: &'a Route,
        direction: Direction,
        pings: PingPong,
        hello: Option<Duration>,
    ) -> Keepalive<'a> {
        let interval = match direction {
            Direction::Outgoing => shared.timing.keepalive,
            Direction::Incoming => shared.timing.keepalive * INCOMING_INTERVALS,
        };
        let timer = Box::pin(tokio::time::sleep(Duration::ZERO));
        Keepalive { shared, route, direction, pings, timer, interval, unanswered: None, last_sample: hello }
    }

    /// To be called after receiving, since the answer may have arrived.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Result<(), CallError> {
        loop {
            if self.unanswered.is_some()
                && let Poll::Ready(answer) = self.pings.poll_pong(cx)
            {
                answer?;
                self.on_answer(Instant::now());
            }
            if self.timer.as_mut().poll(cx).is_pending() {
                return Ok(());
            }
            let now = Instant::now();
            self.timer.as_mut().reset(now + self.interval);
            self.on_interval(now)?;
        }
    }

    fn on_answer(&mut self, now: Instant) {
        let Some(Unanswered { sent, waited, .. }) = self.unanswered.take() else { return };
        // One late answer is a lost packet or a pause, and says nothing about the distance.
        let sample = now - sent;
        // So the next ping follows at once, before it can meet another stall.
        if self.last_sample.is_some_and(|last| sample > 2 * last + self.interval / 50) {
            self.timer.as_mut().reset(now);
        }
        if let Some(last) = self.last_sample.replace(sample)
            && let Some(input) = self.route.set_round_trip(last.min(sample))
        {
            self.shared.sink.push(input);
            // If two stalls have caused the change, the next answer takes it back.
            self.timer.as_mut().reset(now);
        }
        if self.direction == Direction::Outgoing && !waited.is_zero() {
            self.route.on_silence_ended(sample.min(waited + self.interval), now);
        }
    }

    fn on_interval(&mut self, now: Instant) -> Result<(), CallError> {
        let arrivals = self.route.arrivals();
        let Some(ping) = &mut self.unanswered else {
            self.unanswered = Some(Unanswered { sent: now, waited: Duration::ZERO, silence: Duration::ZERO, arrivals });
            return Ok(self.pings.send_ping(Ping::opaque())?);
        };
        ping.waited += self.interval;
        // On a full link, a ping can be lost several times, while the packets of a session get through.
        let has_arrivals = std::mem::replace(&mut ping.arrivals, arrivals) != arrivals;
        ping.silence = if has_arrivals { Duration::ZERO } else { ping.silence + self.interval };
        // To the nearest interval, so that the round trip of a LAN does not add a whole one.
        let is_silent = ping.silence + self.interval / 2 >= self.route.ping_limit(now);
        if self.direction == Direction::Outgoing && is_silent {
            self.route.on_link_silent(ping.sent);
            return Err(CallError::Silent);
        }
        if ping.waited >= self.route.ping_limit_max() { Err(CallError::Silent) } else { Ok(()) }
    }
}
