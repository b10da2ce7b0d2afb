//! `SessionService`: sessions, and the Channel.

use quorate_proto::rpc::SessionMethod;
use quorate_proto::v1;
use quorate_replica::Order;
use quorate_types::{Code, Error, LocalOp, SessionSecret, Update};

use super::channel::Channel;
use super::convert::{self, ParsedRequest, Refusal, response};
use super::incoming_call::IncomingCall;
use super::keep_alive::KeepAlive;
use super::responses::Answer;

/// Default session timeout.
const TIMEOUT_MS_DEFAULT: u32 = 30_000;

pub(super) async fn serve(method: SessionMethod, call: IncomingCall<'_>) -> Answer {
    match method {
        SessionMethod::Open => call.request(open, response::open).await,
        SessionMethod::Close => call.request(close, response::close).await,
        SessionMethod::Touch => call.request(touch_once, response::touch).await,
        SessionMethod::ListSessions => call.request(convert::list_sessions, convert::list_sessions_response).await,
        SessionMethod::EndSession => call.request(convert::end_session, convert::end_session_response).await,
        SessionMethod::KeepAlive => call.exchange(Order::Fifo, KeepAlive::new),
        SessionMethod::Channel => {
            let handles = &call.router.handles;
            let order = if call.headers.contains_key("quorate-unordered") { Order::None } else { Order::Fifo };
            call.exchange(order, |call| Channel::new(call, order, handles))
        }
    }
}

pub(super) fn open(request: v1::OpenRequest) -> Result<ParsedRequest, Refusal> {
    let timeout_ms = if request.timeout_ms == 0 { TIMEOUT_MS_DEFAULT } else { request.timeout_ms };
    let mut secret = SessionSecret::default();
    getrandom::fill(&mut secret.0).map_err(|failed| {
        Refusal::of_request(Error::new(Code::Unavailable, format!("cannot generate the session secret: {failed}")))
    })?;
    Ok(ParsedRequest::new(Update::OpenSession { timeout_ms, secret }, None))
}

pub(super) fn close(request: v1::CloseRequest) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(Update::CloseSession, session_options(request.session)))
}

pub(super) fn touch(request: v1::KeepAliveRequest) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(LocalOp::Touch, session_options(request.session)))
}

fn touch_once(request: v1::TouchRequest) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(LocalOp::Touch, session_options(request.session)))
}

/// Returns options that only set the session.
fn session_options(session: Option<v1::SessionCredential>) -> Option<v1::RequestOptions> {
    session.map(|session| v1::RequestOptions { session: Some(session), ..v1::RequestOptions::default() })
}
