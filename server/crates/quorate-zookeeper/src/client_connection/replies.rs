//! What a connection sends to its client: replies in the order of the requests, and notifications.

use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use quorate_jute::response::NOTIFICATION_XID;
use quorate_jute::{Notification, OpCode, ReplyHeader, Response, frame};
use quorate_replica::{Delivery, SessionEnd, ZkEvent};
use quorate_types::{Caller, ChangeKind, Code, Tag, Zxid};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{AwaitedReply, ClientConnection, Disconnected, Outcome, PendingRequest};
use crate::api::API;
use crate::buffers::Buffers;
use crate::connection_stats::LastReply;
use crate::output::Output;
use crate::reconfiguration::Next;
use crate::response::{closes_connection, put_reply};

/// Target size of a write.
const WRITE_BYTES: usize = 64 * 1024;

impl<I: AsyncRead + AsyncWrite + Unpin> ClientConnection<I> {
    /// Sends the known replies at the front of the queue.
    pub(super) fn send_known_replies(&mut self, output: &mut Output) {
        while let Some(PendingRequest { reply: AwaitedReply::Known(_), .. }) = self.pending.front() {
            let Some(PendingRequest { xid, opcode, received_ms, reply: AwaitedReply::Known(reply) }) =
                self.pending.pop_front()
            else {
                break;
            };
            self.first_tag += 1;
            // Replies to authentications have no zxid.
            let has_zxid = !matches!(opcode, Some(OpCode::Auth | OpCode::Sasl));
            let zxid = if has_zxid { self.zxid } else { Zxid::ZERO };
            let bytes = output.put_frame(|Output { encoded: out, .. }| {
                ReplyHeader { xid, zxid, error: reply.error }.encode(out);
                out.extend_from_slice(&reply.body);
                // After an error, too, Java's clients expect a token.
                if opcode == Some(OpCode::Sasl) && reply.body.is_empty() {
                    Response::Token(None).encode(out);
                }
            });
            self.record_reply(xid, opcode, received_ms, bytes);
        }
    }

    /// Processes one batch of deliveries. Returns `Pending` if there are none.
    pub(super) fn poll_deliveries(&mut self, buffers: &mut Buffers, cx: &mut Context<'_>) -> Poll<()> {
        let received = ready!(self.receiver.poll_next(cx, &mut buffers.deliveries, WRITE_BYTES));
        let mut outcome = received.ok_or(Disconnected);
        for delivery in buffers.deliveries.drain(..) {
            if outcome.is_ok() {
                outcome = self.deliver(delivery, &mut buffers.output);
            }
        }
        if outcome.is_err() {
            // Earlier replies are still sent.
            self.is_closing = true;
            self.pending.clear();
            self.received.clear();
        }
        Poll::Ready(())
    }

    fn deliver(&mut self, delivery: Delivery, output: &mut Output) -> Outcome {
        match delivery {
            Delivery::Reply { tag, zxid, response } => self.on_reply(tag, zxid, response, output),
            Delivery::Notify { event, path, zxid } => {
                // ZooKeeper's notifications have the zxid -1 if the change happened while the client was disconnected.
                let zxid = if zxid == Zxid::ZERO { Zxid(u64::MAX) } else { zxid };
                let bytes = output.put_frame(|Output { encoded: out, .. }| {
                    ReplyHeader { xid: NOTIFICATION_XID, zxid, error: 0 }.encode(out);
                    Notification { kind: notification_kind(event), path: path.as_str().into() }.encode(out);
                });
                self.stats.sent += 1;
                self.stats.notification_bytes += bytes as u64;
                Ok(())
            }
            // A client that has closed its session already has the reply. Other clients notice the end when they
            // reconnect.
            Delivery::Session { end: SessionEnd::Closed | SessionEnd::Expired | SessionEnd::Moved, .. } => {
                Err(Disconnected)
            }
            Delivery::Close(reason) => {
                self.log_disconnection(&reason);
                Err(Disconnected)
            }
            Delivery::Watch { .. } | Delivery::Tree { .. } => unreachable!("this API opens no streams"),
        }
    }

    fn on_reply(&mut self, tag: Tag, zxid: Zxid, response: quorate_types::Response, output: &mut Output) -> Outcome {
        let opcode = self.pending.front().and_then(|request| request.opcode);
        if let Err(reason) = &response
            && closes_connection(opcode, &response)
        {
            self.log_disconnection(reason);
            return Err(Disconnected);
        }
        // The client receives only the code of bad arguments.
        if let Err(error) = &response
            && error.code() == Code::TooLarge
            && self.allow_log(error.detail())
        {
            tracing::warn!(peer = %self.registration.peer(), %error, "request exceeds a limit");
        }
        assert_eq!(tag.0, self.first_tag, "replies have the order of the requests");
        self.first_tag += 1;
        self.zxid = self.zxid.max(zxid);
        let (xid, opcode, received_ms, format, logged_op) = match self.pending.pop_front() {
            Some(PendingRequest { xid, opcode, received_ms, reply: AwaitedReply::Replica(format, logged_op) }) => {
                (xid, opcode, received_ms, format, logged_op)
            }
            Some(PendingRequest {
                xid,
                opcode,
                received_ms,
                reply: AwaitedReply::Reconfiguration(mut reconfiguration),
            }) => {
                let reply = match reconfiguration.next(&response) {
                    Next::Send(op) => self.send_to_replica(op, |_| AwaitedReply::Reconfiguration(reconfiguration)),
                    Next::SendAsServer(op) => {
                        self.send_for(Arc::new(Caller::server()), op);
                        AwaitedReply::Reconfiguration(reconfiguration)
                    }
                    Next::Reply(reply) => AwaitedReply::Known(reply),
                    Next::Reject(error) => {
                        // The client receives only the error code.
                        if self.allow_log(&error.to_string()) {
                            tracing::info!(peer = %self.registration.peer(), %error, "reconfig rejected");
                        }
                        // The replica has only reported the client's permissions, so it has recorded no denial.
                        if response.is_ok()
                            && error.code() == Code::NoAuth
                            && let Some(audit) = &self.api.handles.audit
                        {
                            let path = Some(quorate_tree::CONFIG);
                            audit.record_denied("reconfigure", path, &self.caller, self.origin.audited());
                        }
                        AwaitedReply::Known(error.code().into())
                    }
                };
                self.pending.push_back(PendingRequest { xid, opcode, received_ms, reply });
                self.send_known_replies(output);
                return Ok(());
            }
            Some(PendingRequest { xid, opcode, received_ms, reply: AwaitedReply::Binding(reply) }) => {
                let reply = self.on_bound(&response, reply)?;
                self.pending.push_back(PendingRequest { xid, opcode, received_ms, reply });
                self.send_known_replies(output);
                return Ok(());
            }
            Some(PendingRequest { xid, opcode, received_ms, reply: AwaitedReply::Authenticated(reply) }) => {
                let reply = AwaitedReply::Known(reply);
                self.pending.push_back(PendingRequest { xid, opcode, received_ms, reply });
                self.send_known_replies(output);
                return Ok(());
            }
            _ => unreachable!("the reply with {tag:?} is out of order"),
        };
        let took_ms = self.api.handles.published.now_ms().saturating_sub(received_ms);
        if took_ms >= self.api.handles.slow_ms {
            logged_op.log_slow(API, Duration::from_millis(took_ms), zxid, &response);
        }
        let bytes = output.put_frame(|output| put_reply(xid, self.zxid, response, &format, output));
        self.record_reply(xid, opcode, received_ms, bytes);
        self.send_known_replies(output);
        Ok(())
    }

    /// Logs why the server closes the connection: ZooKeeper's protocol has no message for that.
    pub(super) fn log_disconnection(&self, reason: &quorate_types::Error) {
        let code = reason.code().reason();
        let detail = reason.detail();
        if self.api.log_limiter.allow(format!("{code} {detail}"), Instant::now()) {
            let peer = self.registration.peer();
            tracing::info!(%peer, code, detail, "connection closed: the client has to connect again");
        }
    }

    /// Records a reply in the statistics.
    fn record_reply(&mut self, xid: i32, opcode: Option<OpCode>, received_ms: u64, bytes: usize) {
        let at_ms = self.api.handles.published.now_ms();
        let latency_ms = at_ms.saturating_sub(received_ms);
        if opcode.is_some() {
            let bytes = (bytes - frame::LENGTH_BYTES) as u64;
            self.stats.record_reply(LastReply { opcode, xid, zxid: self.zxid, at_ms, latency_ms, bytes });
        } else {
            self.stats.sent += 1;
        }
    }
}

fn notification_kind(event: ZkEvent) -> i32 {
    match event {
        ZkEvent::Node(ChangeKind::Created) => Notification::CREATED,
        ZkEvent::Node(ChangeKind::Deleted) => Notification::DELETED,
        ZkEvent::Node(ChangeKind::DataChanged) => Notification::DATA_CHANGED,
        ZkEvent::ChildrenChanged => Notification::CHILDREN_CHANGED,
    }
}
