//! `ClusterService.Snapshot`: requests a snapshot from the replica, and sends its file in pieces, as fast as the client
//! reads them.

mod download_slots;

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use quorate_proto::v1;
use quorate_proto::v1::snapshot_response::Part;
use quorate_runtime::inbox::Inbox;
use quorate_runtime::published::Published;
use quorate_storage::{Disk, RealDisk, SnapshotCopy, SnapshotDir, SnapshotError};
use quorate_tree::strip_timeline;
use quorate_types::{Code, Error, LocalOp, Reply, Zxid};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_stream::Stream;
use tonic::Status;

use self::download_slots::{DownloadSlots, Need, Slot};
use super::convert::{self, ParsedRequest};
use super::error::{self, Idempotency};
use super::options::Call;
use super::route;

/// Interval at which a download checks whether the disk needs the space of its file.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The count in the footer of a backup that has its label. It is 0 in a backup without a label.
pub(super) const LABEL_COUNT: usize = 1;

type SnapshotFile = SnapshotCopy<<RealDisk as Disk>::File>;

/// Snapshots on this server's disk, and the permits for backups and restores.
pub(super) struct SnapshotFiles {
    dir: SnapshotDir<RealDisk>,
    /// See [`crate::Config::backup_label`].
    pub(super) label: u64,
    downloads: DownloadSlots<SnapshotFile>,
    restore_permit: Arc<Semaphore>,
}

/// A download in progress.
struct SnapshotSender {
    slot: Arc<Slot<SnapshotFile>>,
    sent_bytes: u64,
    inbox: Inbox,
}

/// The next part of a response stream.
enum Next {
    Head(v1::SnapshotHead, SnapshotSender),
    Piece(SnapshotSender),
    End,
}

impl SnapshotFiles {
    pub(super) fn new(dir: SnapshotDir<RealDisk>, label: u64, read_timeout: Duration) -> SnapshotFiles {
        SnapshotFiles {
            dir,
            label,
            downloads: DownloadSlots::new(read_timeout),
            restore_permit: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns the permit to restore a backup. A server runs one restore at a time, and so does the ensemble.
    pub(super) fn acquire_restore_permit(&self) -> Result<OwnedSemaphorePermit, Status> {
        Arc::clone(&self.restore_permit).try_acquire_owned().map_err(|_| {
            let detail = "this server is already restoring a backup; try again after that restore";
            error::plain(&Error::new(Code::RestoreInProgress, detail))
        })
    }

    /// Requests a snapshot from the replica, and returns the parts of its file.
    pub(super) async fn send(
        &self,
        inbox: &Inbox,
        published: &Arc<Published>,
        call: &Call,
        request: v1::SnapshotRequest,
    ) -> Result<impl Stream<Item = Result<v1::SnapshotResponse, Status>> + Send + use<>, Status> {
        let slot = self.downloads.acquire().map_err(|refused| error::plain(&refused))?;
        let parsed = ParsedRequest::new(LocalOp::Snapshot, request.options);
        let with_timeline = request.with_timeline;
        let request =
            call.build_request(parsed).map_err(|refusal| error::refused_with_options(&refusal, published.header()))?;
        let answer = inbox.call(request).await;
        let zxid = match answer.response {
            Ok(Reply::SnapshotTaken { zxid }) => zxid,
            Ok(_) => return Err(error::plain(&convert::unexpected_reply())),
            Err(failed) => return Err(error::status(&failed, answer.zxid, published.header(), Idempotency::Read)),
        };
        let dir = self.dir.clone();
        let open = move || if with_timeline { dir.copy(zxid) } else { dir.copy_changed(zxid, strip_timeline) };
        let mut copy = run_blocking(inbox, zxid, open).await?;
        copy.counts_mut()[LABEL_COUNT] = self.label;
        let digest = Bytes::copy_from_slice(&copy.footer().digest.to_be_bytes());
        let bytes = copy.file_bytes();
        let znodes = copy.footer().counts[0];
        let header = Some(route::reply_header(&published.header()));
        let head = v1::SnapshotHead { header, zxid: zxid.0, bytes, digest, znodes };
        slot.park(copy);
        tokio::spawn(yield_disk_space(Arc::downgrade(&slot), self.dir.clone(), zxid, Arc::clone(published)));
        let sender = SnapshotSender { slot, sent_bytes: 0, inbox: inbox.clone() };
        Ok(stream::try_unfold(Next::Head(head, sender), async |next| match next {
            Next::Head(head, sender) => Ok(Some((response(Part::Head(head)), Next::Piece(sender)))),
            Next::Piece(sender) => sender.next().await.map(Some),
            Next::End => Ok(None),
        }))
    }
}

impl SnapshotSender {
    async fn next(mut self) -> Result<(v1::SnapshotResponse, Next), Status> {
        let mut copy = self.slot.resume().map_err(|evicted| error::plain(&evicted))?;
        let zxid = copy.header().position.zxid;
        let read = move || copy.next_piece().map(|piece| (piece, copy));
        let (piece, copy) = run_blocking(&self.inbox, zxid, read).await?;
        self.slot.park(copy);
        Ok(match piece {
            Some(piece) => {
                self.sent_bytes += piece.len() as u64;
                (response(Part::Piece(piece)), Next::Piece(self))
            }
            None => (response(Part::End(v1::SnapshotEnd { bytes: self.sent_bytes })), Next::End),
        })
    }
}

/// Evicts a paused download if the disk is nearly full, and only this download keeps its snapshot on the disk.
async fn yield_disk_space(
    slot: Weak<Slot<SnapshotFile>>,
    dir: SnapshotDir<RealDisk>,
    zxid: Zxid,
    published: Arc<Published>,
) {
    while slot.upgrade().is_some_and(|slot| !slot.is_evicted()) {
        tokio::time::sleep(DISK_CHECK_INTERVAL).await;
        if !published.is_disk_low() {
            continue;
        }
        let dir = dir.clone();
        let is_purged = move || matches!(dir.read(zxid), Err(SnapshotError::NotFound(_)));
        if tokio::task::spawn_blocking(is_purged).await.unwrap_or(false)
            && let Some(slot) = slot.upgrade()
        {
            slot.evict_if_paused(Need::DiskSpace);
        }
    }
}

fn response(part: Part) -> v1::SnapshotResponse {
    v1::SnapshotResponse { part: Some(part) }
}

/// Runs `read`, which reads the snapshot at `zxid`, on a thread that may block.
async fn run_blocking<T: Send + 'static>(
    inbox: &Inbox,
    zxid: Zxid,
    read: impl FnOnce() -> Result<T, SnapshotError> + Send + 'static,
) -> Result<T, Status> {
    let failed = match tokio::task::spawn_blocking(read).await {
        Ok(Ok(done)) => return Ok(done),
        Ok(Err(failed)) => failed.to_string(),
        Err(failed) => failed.to_string(),
    };
    tracing::warn!(zxid = %zxid, error = failed, "cannot read snapshot for a backup");
    inbox.report_unreadable_snapshot();
    let detail = "the snapshot is damaged, or was deleted; try again, and the server sends a new one";
    Err(error::plain(&Error::new(Code::Unavailable, detail)))
}
