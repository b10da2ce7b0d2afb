//! Execution of calls: options, request ids, retries and tracing.

use std::future::Future;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either};
use quorate_proto::v1;
use tokio::time::{Instant, sleep, timeout_at};

use crate::core::backoff::Backoff;
use crate::core::request_ids::RequestIdGuard;
use crate::core::{Core, TIMEOUT_MAX};
use crate::dispatch::channel::{Channel, may_wait_for_room};
use crate::dispatch::operation::{self, WireOperation};
use crate::dispatch::request::{FailedAttempt, Request, Response, after_doubt, no_reply_error, stall_error};
use crate::dispatch::{Dispatch, unary};
use crate::session::clock;
use crate::{CallOptions, Client, Error, Reason, Span};

/// Minimum remaining time for another attempt at a write. With less, the reply may arrive too late, and the outcome of
/// a write that was certainly not applied would become unknown.
const LAST_ATTEMPT_MIN: Duration = Duration::from_millis(200);

/// The same for a read. Timers round up to whole milliseconds, and an attempt that begins at the deadline would only
/// replace the server's error by a timeout.
const LAST_READ_MIN: Duration = Duration::from_millis(3);

/// After a pause of all servers, one of them can take this much longer than another to answer.
const THAW_TIME: Duration = Duration::from_millis(500);

/// [`Error::reason_name`] of a call above a rate limit of the caller's tenant. For an overloaded server, the name is
/// `THROTTLED`.
const TENANT_THROTTLED: &str = "TENANT_THROTTLED";

/// Returns the time to wait after this number of failures. `None` if too little time is left for another attempt, or if
/// a gateway's call exceeds a rate limit of its caller's tenant: waiting calls would pile up in the gateway.
pub(crate) fn wait_before_retry(
    core: &Core,
    error: &Error,
    failures: u32,
    is_write: bool,
    deadline: Instant,
) -> Option<Duration> {
    if core.credentials.is_forwarding && error.reason_name() == TENANT_THROTTLED {
        return None;
    }
    let wait = Backoff::RETRY.random_wait(failures).max(error.retry_after().unwrap_or_default());
    let min_remaining = if is_write { LAST_ATTEMPT_MIN } else { LAST_READ_MIN };
    let remaining = deadline.saturating_duration_since(Instant::now());
    // A server or proxy can request any wait.
    (wait.saturating_add(min_remaining) < remaining).then_some(wait)
}

impl Client {
    /// Executes a call. Retries it where that is harmless and can succeed.
    pub(crate) fn execute(
        &self,
        operation: WireOperation,
        options: CallOptions,
    ) -> impl Future<Output = Result<Response, Error>> + Send {
        match options.trace.as_ref().and_then(Span::begin) {
            None => Either::Left(self.execute_untraced(operation, &options)),
            Some(span) => Either::Right(self.execute_traced(span, operation, options)),
        }
    }

    /// Records the call as a span of a trace.
    /// The future is boxed, since otherwise it would enlarge the future of every call.
    fn execute_traced(
        &self,
        span: Span,
        operation: WireOperation,
        options: CallOptions,
    ) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let rpc = operation::method(&operation).path().trim_start_matches('/');
            let name = rpc.rsplit('/').next();
            let options = CallOptions { trace: Some(span.context), ..options };
            let response = self.execute_untraced(operation, &options).await;
            let failed = response.as_ref().err().map(|error| error.reason().as_str());
            tracing::trace!(
                target: "quorate::span",
                span = name, kind = "client", parent = %span.parent, span_id = span.context.span_id,
                began_ns = span.began_ns, failed, rpc.system.name = "grpc", rpc.method = rpc,
            );
            response
        })
    }

    /// Executes a call without recording a span. This and the functions below it are `async` only where they have to
    /// be: each level of `async` keeps the request once more in the future, and copies it.
    fn execute_untraced(
        &self,
        mut operation: WireOperation,
        options: &CallOptions,
    ) -> impl Future<Output = Result<Response, Error>> + Send + use<'_> {
        let deadline = self.core.deadline(options.timeout);
        let is_write = operation::method(&operation).is_write();
        let has_own_request_id = options.request_id.is_some();
        self.root.add_to_request(&mut operation);
        let needs_request_id = is_write && !has_own_request_id && options.session.is_none();
        let mut syncs = is_write;
        let (request_id, is_repeatable) = match operation::options_mut(&mut operation) {
            Some(slot) => {
                *slot = self.wire_options(options);
                if !is_write {
                    self.core.observed.choose_consistency(slot);
                    syncs = slot.as_ref().is_some_and(|sent| sent.consistency() == v1::Consistency::Linearizable);
                }
                let new_guard =
                    if self.core.has_independent_calls { RequestIdGuard::with_spares } else { RequestIdGuard::new };
                let request_id = if needs_request_id { self.request_ids().map(new_guard) } else { None };
                let is_repeatable = !is_write || has_own_request_id || request_id.is_some();
                (request_id, is_repeatable)
            }
            // Session operations are repeatable. Opening a session twice leaves an unused one, which expires.
            // Closing a session or keeping it alive twice is harmless.
            None => (None, true),
        };
        let earlier_attempt = if has_own_request_id { self.in_doubt_since } else { None };
        operation::state_doubt(&mut operation, earlier_attempt, true);
        let began = is_write.then(|| earlier_attempt.unwrap_or_else(clock::now));
        let request = Request { operation, is_write, is_repeatable, deadline, began, request_id };
        self.retry(request).map(move |outcome| match outcome {
            Ok(mut response) => {
                if syncs {
                    self.core.observed.mark_synced();
                }
                self.root.remove_from_reply(&mut response.reply);
                Ok(response)
            }
            Err(error) => {
                let error = self.root.remove_from_error(error);
                Err(if has_own_request_id { error } else { error.without_unsafe_retry_delay() })
            }
        })
    }

    /// Sends the request until it succeeds, fails permanently or reaches its deadline.
    async fn retry(&self, mut request: Request) -> Result<Response, Error> {
        let Request { is_write, is_repeatable, deadline, began, .. } = request;
        let mut failures = 0;
        let mut in_doubt = false;
        // Whether all zxids in the request are added by the client.
        let is_plain_read = !is_write && !operation::names_zxids(&mut request.operation);
        let mut may_forget_zxid = is_plain_read;
        loop {
            let FailedAttempt { error, operation, call_number, request_id } =
                match self.attempt(request, failures, in_doubt).await {
                    Ok(Response { zxid, reply }) if in_doubt => {
                        return after_doubt(Ok((zxid, reply))).map(|(zxid, reply)| Response { zxid, reply });
                    }
                    Ok(response) => return Ok(response),
                    Err(failed) => failed,
                };
            let not_applied = error.states_not_applied() || error.is_refused_by_busy_server();
            let error = if in_doubt { error.in_doubt() } else { error };
            in_doubt = error.maybe_applied();
            let can_retry = match error.reason() {
                Reason::Unreachable => !self.core.fail_fast,
                // The data may have been replaced. The error's header then makes the client give up its zxid: at once,
                // or when more errors have shown the same.
                Reason::ZxidUnknown if is_plain_read => {
                    std::mem::replace(&mut may_forget_zxid, self.core.observed.may_be_replaced())
                }
                reason => reason.allows_another_attempt() && (is_repeatable || not_applied),
            };
            if !can_retry {
                return Err(error);
            }
            let Some(mut operation) = operation else { return Err(error) };
            if is_plain_read {
                operation::remove_min_zxid(&mut operation);
            }
            failures += 1;
            let wait = wait_before_retry(&self.core, &error, failures, is_write, deadline);
            let Some(wait) = wait else { return Err(error) };
            tracing::debug!(%error, ?wait, "retrying call");
            tokio::time::sleep(wait).await;
            // A session's writes take effect in order, so a write is not sent again once later calls were made.
            if let Dispatch::Session(session) = &self.dispatch
                && is_write
                && session.channel.last_call_number() != call_number
            {
                return Err(error);
            }
            operation::state_doubt(&mut operation, began, in_doubt);
            request = Request { operation, is_write, is_repeatable, deadline, began, request_id };
        }
    }

    fn attempt(
        &self,
        mut request: Request,
        failures: u32,
        in_doubt: bool,
    ) -> impl Future<Output = Result<Response, FailedAttempt>> {
        match self.channel_for(&mut request, failures) {
            Some(channel) => Either::Left(channel.call(request)),
            None => Either::Right(self.attempt_unary_boxed(request, in_doubt)),
        }
    }

    /// Returns `None` for a request that needs a call of its own.
    fn channel_for(&self, request: &mut Request, failures: u32) -> Option<&Channel> {
        match &self.dispatch {
            Dispatch::Unary => None,
            Dispatch::Channels(_) if self.core.has_independent_calls && !self.may_share_channel(request, failures) => {
                None
            }
            Dispatch::Channels(channels) => {
                let channels = channels.get_or_init(|| self.core.new_channels());
                Some(if request.is_write {
                    &channels.writes
                } else if matches!(request.operation, WireOperation::KeepAlive(_)) {
                    channels.keep_alives.get_or_init(|| self.core.new_channel())
                } else if operation::is_answered_at_once(&mut request.operation) {
                    channels.local_reads.get_or_init(|| self.core.new_channel())
                } else {
                    &channels.reads
                })
            }
            Dispatch::Session(session) => Some(&session.channel),
        }
    }

    /// Whether a client with independent calls, such as a gateway, may put this attempt on a Channel. None of its
    /// requests may fail because of another. But an error can end a whole Channel, and a request that waits at the
    /// server holds up those behind it. So a Channel gets only first attempts that can be repeated and need not wait.
    /// If it ends, each request is repeated as a call of its own, where an error hits only the request that causes it.
    fn may_share_channel(&self, request: &mut Request, failures: u32) -> bool {
        let operation = &mut request.operation;
        // Keep-alives have a Channel to themselves. Each call of its own would count as a stream of the caller's
        // tenant.
        if matches!(operation, WireOperation::KeepAlive(_)) {
            return true;
        }
        let is_ahead = |wanted: v1::ZxidBound| self.core.observed.min_zxid().is_none_or(|seen| seen.zxid < wanted.zxid);
        let may_wait = may_wait_for_room(operation)
            || operation::min_zxid(operation).is_some_and(is_ahead)
            || matches!(operation, WireOperation::CountDescendants(_));
        failures == 0 && request.is_repeatable && !may_wait
    }

    /// A boxed future does not enlarge the future of every call, and is not compiled again with each crate that calls.
    fn attempt_unary_boxed(&self, request: Request, in_doubt: bool) -> BoxFuture<'_, Result<Response, FailedAttempt>> {
        Box::pin(self.attempt_unary(request, in_doubt))
    }

    async fn attempt_unary(&self, request: Request, in_doubt: bool) -> Result<Response, FailedAttempt> {
        let Request { mut operation, is_write, is_repeatable, deadline, began, mut request_id } = request;
        if let Some(request_id) = &mut request_id
            && timeout_at(deadline, request_id.add_to(&mut operation)).await.is_err()
        {
            return Err(FailedAttempt::permanent(self.core.unsent_error()));
        }
        let connection = match timeout_at(deadline, self.core.call_connections().get()).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) => {
                return Err(FailedAttempt { error, operation: Some(operation), call_number: 0, request_id });
            }
            Err(_) => return Err(FailedAttempt::permanent(self.core.unsent_error())),
        };
        if !is_write {
            operation::require_min_zxid(&mut operation, self.core.observed.min_zxid());
        }
        let stall_timeout = if !is_repeatable {
            TIMEOUT_MAX
        } else if in_doubt && operation::is_large(&operation) {
            self.core.large_write_stall_timeout()
        } else {
            self.core.stall_timeout
        };
        // Such a write has no stall timeout. A gateway's other calls show whether the server hangs while others serve.
        let ends_with_connection = !is_repeatable && self.core.has_independent_calls;
        let _unrepeatable = (!is_repeatable).then(|| connection.begin_unrepeatable());
        let sent_at = Instant::now();
        let call = |transport| {
            let remaining = deadline.saturating_duration_since(Instant::now());
            let connection = &connection;
            let connections = self.core.call_connections();
            let mut operation = operation.clone();
            operation::state_doubt(&mut operation, began, in_doubt);
            let call = unary::call(connections, connection, transport, operation, remaining);
            async move {
                connection.record_call(self.core.stall_timeout);
                let replying = timeout_at(deadline, connection.unless_stalled(Instant::now(), stall_timeout, call));
                let given_up = async {
                    connection.superseded().await;
                    sleep(THAW_TIME).await;
                };
                let outcome = tokio::select! {
                    biased;
                    outcome = replying => outcome,
                    () = given_up, if ends_with_connection => return Err(stall_error()),
                };
                match outcome {
                    Ok(Some(outcome)) => outcome.map_err(Error::from),
                    Ok(None) if Instant::now() < deadline => Err(stall_error()),
                    Ok(None) | Err(_) => Err(no_reply_error()),
                }
            }
        };
        let error = match self.core.call_with_token(deadline, &connection, call).await {
            Ok((zxid, reply)) => return Ok(Response { zxid, reply }),
            Err(error) => connection.mark_if_unapplied(error),
        };
        self.core.on_failure(&connection, sent_at, &error).await;
        let error = if is_write { error.of_sent_write() } else { error };
        Err(FailedAttempt { error, operation: Some(operation), call_number: 0, request_id })
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use tonic_types::{RetryInfo, pb};

    use super::*;
    use crate::fake::FakeEnsemble;

    #[tokio::test(start_paused = true)]
    async fn wait_beyond_the_deadline_prevents_a_retry() {
        let client = FakeEnsemble::default().client();
        let deadline = Instant::now() + Duration::from_secs(10);
        // The last delay is out of range, and ignored.
        for (seconds, expected, can_retry) in [(5, Some(5), true), (11, Some(11), false), (i64::MAX, None, true)] {
            let mut retry = pb::RetryInfo::default();
            retry.retry_delay.get_or_insert_default().seconds = seconds;
            let mut status = pb::Status::default();
            status.details.resize_with(1, Default::default);
            status.details[0].type_url = RetryInfo::TYPE_URL.to_owned();
            status.details[0].value = retry.encode_to_vec();
            let details = status.encode_to_vec().into();
            let error = Error::from(tonic::Status::with_details(tonic::Code::Unavailable, "busy", details));
            assert_eq!(error.retry_after().map(|wait| wait.as_secs()), expected);
            assert_eq!(wait_before_retry(&client.core, &error, 1, true, deadline).is_some(), can_retry, "{seconds}");
        }
    }
}
