//! The leader's side of a snapshot transfer.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use quorate_proto::peer::v1;
use quorate_proto::peer::v1::snapshot_response::Body;
use quorate_storage::{RealDisk, SnapshotDir, SnapshotError};
use quorate_types::{ServerId, Zxid};
use quorate_zab::{ConnectionId, Input, Origin};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::window::Window;
use super::{Part, Start, TransferError, put_part};
use crate::call::{Call, CallError};
use crate::codec::{self, DecodeError, PiecesMut};
use crate::session::PeerSession;
use crate::shared::Shared;
use crate::{hello, limits};

/// Returns the session in which the requested snapshot was offered. An offer is valid once.
pub(crate) fn take_offer(shared: &Shared, from: ServerId, request: &v1::SnapshotRequest) -> Option<Arc<PeerSession>> {
    let session = shared.session(ConnectionId(request.session_token))?;
    let is_from_learner = session.peer == from && session.origin == Origin::Accepted;
    let is_offered = is_from_learner && session.offered.lock().take_if(|zxid| zxid.0 == request.zxid).is_some();
    is_offered.then_some(session)
}

/// Sends the requested snapshot, which was offered in `session`. The end of the session ends the transfer.
pub(crate) async fn send(
    shared: &Shared,
    call: Call,
    session: &PeerSession,
    request: v1::SnapshotRequest,
) -> Result<(), CallError> {
    let peer = session.peer;
    let zxid = Zxid(request.zxid);
    let rate_limiter = RateLimiter { bytes_per_second: shared.snapshot_bytes_per_second, due: Instant::now() };
    let mut sender = Sender { call, out: PiecesMut::default(), window: Window::new(), rate_limiter, bytes: 0 };
    let sent = async {
        match sender.send_file(shared, request).await {
            Ok(()) => tracing::info!(peer = %peer, zxid = %zxid, bytes = sender.bytes, "snapshot sent"),
            // The call has also failed at the learner, which reports the failure to agreement.
            Err(TransferError::Call(error)) => return Err(error),
            Err(error) => {
                tracing::warn!(peer = %peer, zxid = %zxid, error = %error, "cannot send snapshot");
                session.report(|| shared.sink.push(Input::SnapshotFailed(session.id)));
                // The learner waits until the replica has a snapshot that it can read, and ends the session.
                sender.wait_for_end().await;
            }
        }
        Ok(())
    };
    session.ended.run_until_cancelled(sent).await.unwrap_or(Ok(()))
}

struct Sender {
    call: Call,
    out: PiecesMut,
    window: Window,
    rate_limiter: RateLimiter,
    /// All that was sent.
    bytes: u64,
}

impl Sender {
    async fn send_file(&mut self, shared: &Shared, request: v1::SnapshotRequest) -> Result<(), TransferError> {
        let (to_sender, mut parts) = mpsc::channel(limits::SNAPSHOT_CHUNKS);
        let dir = shared.snapshots.clone();
        shared.tasks.spawn_blocking_on(move || read_parts(&dir, &request, &to_sender), &shared.runtime);
        let body = Some(Body::HelloReply(hello::reply(shared.identity, hello::NO_SESSION, None)));
        codec::put(&v1::SnapshotResponse { body }, &mut self.out);
        // Sent without waiting for the first part, because reading it may take longer than the learner's timeout.
        self.call.send(&mut self.out)?;
        loop {
            match self.wait(|_, cx| parts.poll_recv(cx)).await?.ok_or(TransferError::Thread)?? {
                Part::Chunk(chunk) => self.send_chunk(chunk).await?,
                footer @ Part::Footer(_) => {
                    self.send(&footer)?;
                    // The learner closes the call when it has written everything, however long that takes.
                    self.wait_for_end().await;
                    return Ok(());
                }
                other => self.send(&other)?,
            }
        }
    }

    async fn send_chunk(&mut self, mut rest: Bytes) -> Result<(), TransferError> {
        loop {
            self.wait(|sender, _| if sender.has_room() { Poll::Ready(()) } else { Poll::Pending }).await?;
            let bytes = self.window.message_bytes_max().min(rest.len());
            let content = rest.split_to(bytes);
            self.send(&if rest.is_empty() { Part::Chunk(content) } else { Part::Piece(content) })?;
            self.window.on_sent(bytes, Instant::now());
            if let Some(pause) = self.rate_limiter.pause_after(bytes as u64, Instant::now()) {
                let mut pause = pin!(tokio::time::sleep(pause));
                self.wait(|_, cx| pause.as_mut().poll(cx)).await?;
            }
            if rest.is_empty() {
                return Ok(());
            }
        }
    }

    fn send(&mut self, part: &Part) -> Result<(), CallError> {
        put_part(part, &mut self.out);
        self.bytes += self.out.len() as u64;
        self.call.send(&mut self.out)
    }

    fn has_room(&self) -> bool {
        self.call.unsent().bytes() <= limits::SNAPSHOT_UNSENT_BYTES && self.window.has_room()
    }

    /// Sends what is queued and takes acknowledgements, until `poll` is ready.
    async fn wait<T>(
        &mut self,
        mut poll: impl FnMut(&Sender, &mut Context<'_>) -> Poll<T>,
    ) -> Result<T, TransferError> {
        poll_fn(|cx| {
            while let Poll::Ready(message) = self.call.poll_next(cx)? {
                message.ok_or(CallError::Ended)?;
                if !self.window.on_acknowledged(Instant::now()) {
                    return Poll::Ready(Err(DecodeError::Unexpected.into()));
                }
            }
            poll(self, cx).map(Ok)
        })
        .await
    }

    async fn wait_for_end(&mut self) {
        while let Ok(Some(_acknowledgement)) = self.call.next().await {}
    }
}

struct RateLimiter {
    bytes_per_second: u64,
    /// Earliest time for the next bytes.
    due: Instant,
}

impl RateLimiter {
    /// Returns the pause after sending `bytes`. Short pauses are added to a later one, because timers are coarse.
    fn pause_after(&mut self, bytes: u64, now: Instant) -> Option<Duration> {
        const PAUSE_MIN: Duration = Duration::from_millis(10);
        self.due = self.due.max(now) + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        let pause = self.due - now;
        (pause >= PAUSE_MIN).then_some(pause)
    }
}

fn read_parts(
    dir: &SnapshotDir<RealDisk>,
    request: &v1::SnapshotRequest,
    parts: &mpsc::Sender<Result<Part, SnapshotError>>,
) {
    let read = || {
        let mut reader = dir.read(Zxid(request.zxid))?;
        // Another server's snapshot at the same zxid may have other bytes.
        let checksum = reader.checksum()?;
        let continues = request.checksum == checksum && reader.skip_to(request.offset)?;
        let start = Start {
            header: reader.header().clone(),
            file_bytes: reader.file_bytes(),
            checksum,
            offset: if continues { request.offset } else { 0 },
        };
        // Sending fails once the transfer has ended.
        let mut is_wanted = parts.blocking_send(Ok(Part::Start(start))).is_ok();
        while is_wanted && let Some(chunk) = reader.next_chunk()? {
            is_wanted = parts.blocking_send(Ok(Part::Chunk(chunk))).is_ok();
        }
        if is_wanted && let Some(footer) = reader.footer() {
            let _ = parts.blocking_send(Ok(Part::Footer(footer.clone())));
        }
        Ok(())
    };
    if let Err(error) = read() {
        let _ = parts.blocking_send(Err(error));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_does_not_depend_on_chunk_size_or_idle_time() {
        let began = Instant::now();
        let check = |chunk: u64| {
            let mut rate_limiter = RateLimiter { bytes_per_second: 1_000_000, due: began };
            let mut now = began;
            for _ in 0..1_000_000 / chunk {
                now += rate_limiter.pause_after(chunk, now).unwrap_or_default();
            }
            let took = now - began;
            assert!((0.98..1.001).contains(&took.as_secs_f64()), "chunks of {chunk}: {took:?}");
            // An idle time does not allow a burst.
            now += Duration::from_secs(10);
            assert_eq!(rate_limiter.pause_after(500_000, now), Some(Duration::from_millis(500)));
        };
        check(100);
        check(10_000);
        check(250_000);
    }
}
