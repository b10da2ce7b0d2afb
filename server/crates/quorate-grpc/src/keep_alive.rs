//! `SessionService.KeepAlive`: the handler of a stream that keeps a session alive.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use quorate_proto::v1;
use quorate_replica::{Delivery, SessionEnd};
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Published;
use quorate_types::{Code, Error, LocalOp, Reply, Tag, TenantName};

use super::convert::{self, ParsedRequest};
use super::error::{self, Idempotency};
use super::exchange::{Flow, StreamHandler};
use super::link::Link;
use super::options::{self, Call};
use super::responses::Outbound;
use super::session;
use super::stream_permit::Purpose;

/// Tag of the request that attaches the stream to its session.
const ATTACH: Tag = Tag(0);
/// Tag of all other requests.
const TOUCH: Tag = Tag(1);

pub(super) struct KeepAlive {
    call: Call,
    is_attached: bool,
    /// Number of touches without a reply.
    pending_touches: u64,
    /// Unsent states, each with the granted timeout in milliseconds; 0 after the end of the session.
    states: VecDeque<(v1::SessionState, u32)>,
}

impl KeepAlive {
    pub(super) fn new(call: Call) -> KeepAlive {
        KeepAlive { call, is_attached: false, pending_touches: 0, states: VecDeque::new() }
    }

    /// Attaches the stream to the session in the first message or in the metadata.
    fn attach(&mut self, message: &v1::KeepAliveRequest, outgoing: &mut Outgoing) -> Result<(), Error> {
        if let Some(session) = &message.session {
            self.call.session = Some(options::credential(session).map_err(|refusal| refusal.within("session"))?);
        }
        if self.call.session.is_none() {
            return Err(Error::new(Code::SessionRequired, "the first message or the metadata must name a session"));
        }
        let attach = ParsedRequest::new(LocalOp::AttachSession { exclusive: false }, None);
        outgoing.push((ATTACH, self.call.build_request(attach)?));
        self.is_attached = true;
        Ok(())
    }

    fn touch(&mut self, message: v1::KeepAliveRequest, outgoing: &mut Outgoing) -> Result<(), Error> {
        if !self.is_attached {
            self.attach(&message, outgoing)?;
        }
        let touch = self.call.build_request(session::touch(message)?)?;
        if touch.session != self.call.session {
            return Err(Error::new(
                Code::BadArguments,
                "session: differs from the session of this stream; open a stream for each session",
            ));
        }
        outgoing.push((TOUCH, touch));
        self.pending_touches += 1;
        Ok(())
    }

    fn end(&mut self, state: v1::SessionState) -> Flow {
        self.states.push_back((state, 0));
        ControlFlow::Break(Ok(()))
    }
}

impl StreamHandler for KeepAlive {
    type In = v1::KeepAliveRequest;
    type Out = v1::KeepAliveResponse;

    const CARRIES_CALLS: bool = true;

    const PURPOSE: Purpose = Purpose::Session;

    fn take_token(message: &mut v1::KeepAliveRequest) -> Option<String> {
        message.token.take()
    }

    fn tenant(&self) -> Option<&TenantName> {
        self.call.caller.tenant.as_ref()
    }

    fn on_request(&mut self, message: v1::KeepAliveRequest, _: &Published, outgoing: &mut Outgoing) -> Flow {
        match self.touch(message, outgoing) {
            Ok(()) => ControlFlow::Continue(()),
            Err(failed) => ControlFlow::Break(Err(error::plain(&failed))),
        }
    }

    /// Requests are read only after all states are sent. Otherwise unsent states could fill the memory: many touches
    /// can get their replies at once, and each needs a response of its own.
    fn is_ready(&self) -> bool {
        self.states.is_empty()
    }

    fn on_delivery(&mut self, delivery: Delivery, published: &Published, _: &mut Outgoing) -> Flow {
        match delivery {
            Delivery::Reply { tag: ATTACH, response: Ok(_), .. } => {}
            Delivery::Reply { response: Ok(Reply::Touched { timeout_ms }), .. } => {
                self.pending_touches -= 1;
                self.states.push_back((v1::SessionState::Alive, timeout_ms));
            }
            Delivery::Reply { tag, zxid, response: Err(failed) } => {
                return match failed.code() {
                    // If the attachment fails, the session may never have existed: the client gets the error itself.
                    Code::SessionExpired if tag != ATTACH => self.end(v1::SessionState::Expired),
                    Code::SessionMoved => self.end(v1::SessionState::Moved),
                    _ => ControlFlow::Break(Err(error::status(&failed, zxid, published.header(), Idempotency::Read))),
                };
            }
            Delivery::Session { id: _, end } => return self.end(final_state(end)),
            Delivery::Close(failed) => return ControlFlow::Break(Err(error::plain(&failed))),
            Delivery::Reply { .. } | Delivery::Watch { .. } | Delivery::Notify { .. } | Delivery::Tree { .. } => {
                return ControlFlow::Break(Err(error::plain(&convert::unexpected_reply())));
            }
        }
        ControlFlow::Continue(())
    }

    fn prepare(response: v1::KeepAliveResponse, link: &mut Link) -> Outbound {
        link.prepare(response)
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<v1::KeepAliveResponse> {
        let (state, timeout_ms) = self.states.pop_front()?;
        Some(v1::KeepAliveResponse { header: Some(header()), state: state.into(), timeout_ms })
    }

    fn is_finished(&self) -> bool {
        self.pending_touches == 0
    }
}

pub(super) fn final_state(end: SessionEnd) -> v1::SessionState {
    match end {
        SessionEnd::Expired => v1::SessionState::Expired,
        SessionEnd::Closed => v1::SessionState::Closed,
        SessionEnd::Moved => v1::SessionState::Moved,
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{ClusterId, ServerId, Zxid};

    use super::*;

    #[test]
    fn reads_no_requests_while_states_are_unsent() {
        let published = Published::new(ClusterId(1), ServerId(1));
        let mut keep_alive = KeepAlive { pending_touches: 2, ..KeepAlive::new(Call::anonymous()) };
        for _ in 0..2 {
            let response = Ok(Reply::Touched { timeout_ms: 9_000 });
            let touched = Delivery::Reply { tag: TOUCH, zxid: Zxid(1), response };
            assert!(keep_alive.on_delivery(touched, &published, &mut Outgoing::new()).is_continue());
        }
        for _ in 0..2 {
            assert!(!keep_alive.is_ready());
            assert!(keep_alive.next_response(v1::ReplyHeader::default).is_some());
        }
        assert!(keep_alive.is_ready());
    }
}
