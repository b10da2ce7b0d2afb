//! The learner's side of a snapshot transfer.
//!
//! Invariant: only the holder of the [`ReceivePermit`] uses the file of [`IncomingSnapshot`].

use std::sync::Arc;

use quorate_proto::peer::v1;
use quorate_storage::RealDisk;
use quorate_storage::snapshot::CHUNK_BYTES_MAX;
use quorate_sync::Mutex;
use quorate_types::LogPosition;
use quorate_zab::Input;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;

use super::{MESSAGE_BYTES_MAX, Part, ReceivePermit, Received, Start, TransferError, decode_part};
use crate::call::Call;
use crate::codec::{self, DecodeError, PiecesMut};
use crate::dial::{self, Purpose};
use crate::session::PeerSession;
use crate::shared::Shared;
use crate::{ReceivedSnapshot, SnapshotReceiver, limits};

/// What an interrupted transfer leaves to the next one.
#[derive(Default)]
pub(crate) struct IncomingSnapshot {
    file: Mutex<Option<File>>,
    transfer_began: Notify,
}

enum File {
    /// The beginning of the leader's file with this checksum.
    Partial(SnapshotReceiver<RealDisk>, u32),
    Complete(ReceivedSnapshot),
}

/// Receives the snapshot at `base` from the leader, and reports the progress and the result.
pub(crate) async fn receive(shared: Arc<Shared>, session: Arc<PeerSession>, base: LogPosition) {
    shared.incoming_snapshot.transfer_began.notify_waiters();
    let next_transfer = shared.incoming_snapshot.transfer_began.notified();
    let id = session.id;
    let peer = session.peer;
    let zxid = base.zxid;
    match session.ended.run_until_cancelled(receive_file(&shared, &session, base)).await {
        None => {}
        Some(Ok(received)) => {
            let bytes = received.snapshot.info.file_bytes;
            tracing::info!(peer = %peer, zxid = %zxid, bytes, "snapshot received");
            return session.report(|| shared.sink.received(id, received));
        }
        Some(Err(error)) => {
            tracing::warn!(peer = %peer, zxid = %zxid, error = %error, "cannot receive snapshot");
            // This delays the next transfer, which agreement starts as soon as it gets the report.
            session.ended.run_until_cancelled(tokio::time::sleep(limits::SNAPSHOT_RETRY)).await;
            session.report(|| shared.sink.push(Input::SnapshotFailed(id)));
        }
    }
    tokio::select! {
        biased;
        () = shared.stop.cancelled() => {}
        () = next_transfer => {}
        () = discard_later(&shared) => {}
    }
}

/// Removes what an interrupted transfer has left: the next leader may send txns instead.
async fn discard_later(shared: &Shared) {
    tokio::time::sleep(limits::SNAPSHOT_KEPT).await;
    let permit = Arc::clone(&shared.receive_permit).acquire_owned().await;
    let file = shared.incoming_snapshot.file.lock().take();
    shared.tasks.spawn_blocking_on(move || drop((file, permit)), &shared.runtime);
}

async fn receive_file(
    shared: &Arc<Shared>,
    session: &Arc<PeerSession>,
    base: LogPosition,
) -> Result<Received, TransferError> {
    let permit = Arc::clone(&shared.receive_permit).acquire_owned().await.map_err(|_closed| TransferError::Thread)?;
    let mut permit = ReceivePermit(permit);
    let is_wanted = |file: &mut File| matches!(file, File::Complete(snapshot) if snapshot.base.position == base);
    loop {
        let complete = shared.incoming_snapshot.file.lock().take_if(is_wanted);
        if let Some(File::Complete(snapshot)) = complete {
            return Ok(Received { snapshot, permit });
        }
        permit = download(shared, session, base, permit).await?;
    }
}

/// Completes the file of [`IncomingSnapshot`].
async fn download(
    shared: &Arc<Shared>,
    session: &Arc<PeerSession>,
    base: LogPosition,
    permit: ReceivePermit,
) -> Result<ReceivePermit, TransferError> {
    let (offset, checksum) = match &*shared.incoming_snapshot.file.lock() {
        Some(File::Partial(receiver, checksum)) if receiver.position() == base => (receiver.bytes(), *checksum),
        Some(File::Partial(..) | File::Complete(_)) | None => (0, 0),
    };
    let purpose = Purpose::Snapshot { session_token: session.token, zxid: base.zxid.0, offset, checksum };
    let (mut call, _) = dial::dial(shared, session.peer, purpose).await?;
    call.set_message_bytes_max(MESSAGE_BYTES_MAX);
    let Part::Start(start) = next_part(shared, &mut call).await? else { return Err(TransferError::WrongSnapshot) };
    let continues = (start.offset, start.checksum) == (offset, checksum);
    if start.header.position != base || start.offset != 0 && !continues {
        return Err(TransferError::WrongSnapshot);
    }
    let bytes = start.file_bytes;
    let offset = start.offset;
    tracing::info!(peer = %session.peer, zxid = %base.zxid, bytes, offset, "receiving snapshot");
    let (to_writer, parts) = mpsc::channel(limits::SNAPSHOT_CHUNKS);
    let writer = {
        let progress = Progress::new(Arc::clone(shared), Arc::clone(session));
        let shared = Arc::clone(shared);
        move || write_parts(&shared, start, parts, progress).map(|()| permit)
    };
    let thread = shared.tasks.spawn_blocking_on(writer, &shared.runtime);
    let mut progress = Progress::new(Arc::clone(shared), Arc::clone(session));
    let mut out = PiecesMut::default();
    loop {
        let part = next_part(shared, &mut call).await?;
        let is_last = matches!(part, Part::Footer(_));
        // If the thread has ended, joining it returns the error.
        if to_writer.send(part).await.is_err() || is_last {
            break;
        }
        codec::put(&v1::SnapshotRequest::default(), &mut out);
        call.send(&mut out)?;
        progress.report();
    }
    drop(to_writer);
    thread.await.map_err(|_panic| TransferError::Thread)?
}

async fn next_part(shared: &Shared, call: &mut Call) -> Result<Part, TransferError> {
    let bytes = call.next().await?.ok_or(TransferError::Closed)?;
    Ok(decode_part(shared.identity.cluster, bytes)?)
}

/// Writes the parts, and leaves the file in [`IncomingSnapshot`] if it is complete, or can be continued.
fn write_parts(
    shared: &Shared,
    start: Start,
    mut parts: mpsc::Receiver<Part>,
    mut progress: Progress,
) -> Result<(), TransferError> {
    let file = &shared.incoming_snapshot.file;
    let mut earlier = file.lock().take();
    if start.offset == 0 {
        earlier = None;
    }
    let mut receiver = match earlier {
        Some(File::Partial(receiver, _)) => receiver,
        Some(File::Complete(_)) | None => SnapshotReceiver::begin(&shared.snapshots, start.header)?,
    };
    let mut pieces = Vec::new();
    while let Some(part) = parts.blocking_recv() {
        match part {
            Part::Piece(bytes) | Part::Chunk(bytes) if pieces.len() + bytes.len() > CHUNK_BYTES_MAX => {
                return Err(DecodeError::Invalid("chunk of a snapshot: too large").into());
            }
            Part::Piece(piece) => pieces.extend_from_slice(&piece),
            Part::Chunk(chunk) if pieces.is_empty() => receiver.chunk(&chunk)?,
            Part::Chunk(end) => {
                pieces.extend_from_slice(&end);
                receiver.chunk(&std::mem::take(&mut pieces).into())?;
            }
            Part::Footer(_) if start.checksum != receiver.checksum() => {
                return Err(TransferError::Checksum);
            }
            Part::Footer(footer) => {
                let snapshot = receiver.finish(&footer, || progress.report())?;
                *file.lock() = Some(File::Complete(snapshot));
                return Ok(());
            }
            Part::Start(_) => return Err(TransferError::WrongSnapshot),
        }
    }
    *file.lock() = Some(File::Partial(receiver, start.checksum));
    Err(TransferError::Closed)
}

/// Reports the progress of a snapshot, at most once in each interval.
struct Progress {
    shared: Arc<Shared>,
    session: Arc<PeerSession>,
    last_report: Instant,
}

impl Progress {
    fn new(shared: Arc<Shared>, session: Arc<PeerSession>) -> Progress {
        Progress { shared, session, last_report: Instant::now() }
    }

    fn report(&mut self) {
        if self.last_report.elapsed() >= limits::PROGRESS_INTERVAL {
            self.last_report = Instant::now();
            self.session.report(|| self.shared.sink.push(Input::SnapshotProgress(self.session.id)));
        }
    }
}
