//! `ClusterService.Restore`: verifies a received snapshot file, and sends its content to the leader in steps. Each step
//! waits for the reply to the previous one, so the client can send no faster than the ensemble commits. In a restore
//! into a tenant, the last step is repeated for each part of the tenant's znodes.

mod open_restore;
mod widened_subtrees;

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quorate_proto::v1;
use quorate_proto::v1::restore_request::Part;
use quorate_runtime::handles::Handles;
use quorate_runtime::inbox::Answer;
use quorate_storage::{SnapshotFooter, SnapshotHeader, SnapshotParser, SnapshotPart};
use quorate_tree::strip_timeline;
use quorate_types::limits::RESTORE_CHUNK_BYTES_MAX;
use quorate_types::{
    Caller, Code, Error, Inspection, LocalOp, Origin, Path, Reply, Request, Restore, RestoreTarget, TenantName, Update,
    Zxid,
};
use tonic::Status;

use self::open_restore::OpenRestore;
use self::widened_subtrees::WidenedSubtrees;
use super::convert::{self, Refusal};
use super::error::{self, Idempotency};
use super::options::Call;
use super::requests::Requests;
use super::route;
use super::snapshot::LABEL_COUNT;

/// Maximum time without data from the client. The leader has the same timeout.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);

/// State of one restore.
struct RestoreUpload {
    handles: Arc<Handles>,
    caller: Arc<Caller>,
    origin: Option<Arc<Origin>>,
    deadline_ms: u64,
    force_cluster: bool,
    allows_wider_access: bool,
    /// See [`crate::Config::backup_label`].
    label: u64,
    /// `None` to restore the whole state.
    target: Option<RestoreTarget>,
    parser: SnapshotParser,
    /// Zxid of the backed-up state, from the header of the file.
    backup_zxid: Zxid,
    /// Set while the restore is in progress at the leader.
    open: Option<OpenRestore>,
    /// Number of chunks that the leader has accepted.
    chunks: u32,
    /// Whether the beginning of the content was sent.
    has_sent_content: bool,
    /// Whether a part of the tenant's znodes may have been replaced.
    is_replacing: bool,
    /// Content that has not been sent to the leader.
    content: BytesMut,
    footer: Option<SnapshotFooter>,
    /// Digest of the backup's timeline. The timeline is not restored, so its digest is subtracted from the digest in
    /// the footer.
    timeline_digest: u128,
}

pub(super) async fn restore(
    handles: Arc<Handles>,
    label: u64,
    call: Call,
    mut requests: Requests,
) -> Result<v1::RestoreResponse, Status> {
    let mut upload = RestoreUpload {
        handles,
        // A caller that has entered a tenant must not replace the whole state by mistake.
        target: call.caller.tenant.clone().map(target_of),
        caller: call.caller,
        origin: call.origin.audited(),
        deadline_ms: call.deadline_ms,
        force_cluster: false,
        allows_wider_access: false,
        label,
        parser: SnapshotParser::default(),
        backup_zxid: Zxid::ZERO,
        open: None,
        chunks: 0,
        has_sent_content: false,
        is_replacing: false,
        content: BytesMut::new(),
        footer: None,
        timeline_digest: 0,
    };
    let restored = upload.run(&mut requests).await;
    if let Some(open) = upload.open {
        // Before the error is sent, so that the client can begin again at once.
        open.abort().await;
    }
    restored
}

impl RestoreUpload {
    async fn run(&mut self, requests: &mut Requests) -> Result<v1::RestoreResponse, Status> {
        let mut is_first = true;
        while let Some(request) = next_part(requests).await? {
            match request.part {
                Some(Part::Head(head)) if is_first => self.take_head(&head)?,
                Some(Part::Piece(piece)) => self.take_piece(&piece).await?,
                Some(Part::Head(_)) => return Err(refused("head", "must be the first part, and occur once")),
                None => return Err(refused("part", "missing, or unknown to this server")),
            }
            is_first = false;
        }
        self.parser.finish().map_err(damaged)?;
        let (Some(id), Some(footer)) = (self.id(), self.footer.take()) else { return Err(refused("part", "missing")) };
        let labels = [footer.counts[LABEL_COUNT], self.label];
        if labels[0] != labels[1] && !labels.contains(&0) && !self.force_cluster {
            let detail = "the backup is from an ensemble with another backup_label, such as another release of the Helm \
                          chart; set `force_cluster` (--force-cluster) to restore it anyway";
            return Err(refused("piece", detail));
        }
        self.send_rest().await?;
        let widened = self.find_wider_access(id).await?;
        if !widened.is_empty() && !self.allows_wider_access {
            return Err(refused("piece", widened.refusal()));
        }
        let digest = footer.digest.wrapping_sub(self.timeline_digest);
        let zxid = self.finish(id, digest).await?;
        if let Some(open) = self.open.take() {
            open.on_finished();
        }
        let header = Some(route::reply_header(&self.handles.published.header()));
        Ok(v1::RestoreResponse {
            header,
            zxid: zxid.0,
            backup_zxid: self.backup_zxid.0,
            warnings: widened.into_warnings(),
        })
    }

    fn take_head(&mut self, head: &v1::RestoreHead) -> Result<(), Status> {
        let v1::RestoreHead { force_cluster, tenant, from, allow_wider_access } = head;
        self.allows_wider_access = *allow_wider_access;
        self.force_cluster = *force_cluster;
        if !tenant.is_empty() {
            let tenant = TenantName::new(tenant).map_err(|error| refused("tenant", error.detail()))?;
            self.target = Some(target_of(tenant));
        }
        if !from.is_empty() {
            let Some(target) = &mut self.target else { return Err(refused("from", "only allowed with a `tenant`")) };
            target.from = Path::new(from.as_str()).map_err(|error| refused("from", error.to_string()))?;
        }
        Ok(())
    }

    async fn take_piece(&mut self, piece: &[u8]) -> Result<(), Status> {
        self.parser.push(piece);
        while let Some(part) = self.parser.next().map_err(damaged)? {
            match part {
                SnapshotPart::Header(header) => self.begin(&header).await?,
                SnapshotPart::Chunk(chunk) => {
                    self.content.extend_from_slice(&chunk);
                    while self.content.len() >= RESTORE_CHUNK_BYTES_MAX {
                        let content = self.content.split_to(RESTORE_CHUNK_BYTES_MAX).freeze();
                        self.send_content(content).await?;
                    }
                }
                SnapshotPart::Footer(footer) => self.footer = Some(footer),
            }
        }
        Ok(())
    }

    async fn begin(&mut self, header: &SnapshotHeader) -> Result<(), Status> {
        let source = header.cluster_id;
        let target = self.handles.published.header().cluster;
        if source != target && !self.force_cluster {
            let detail = format!(
                "the backup is from ensemble {source}, but this is {target}; set `force_cluster` (--force-cluster) to \
                 restore it anyway"
            );
            return Err(refused("piece", detail));
        }
        self.backup_zxid = header.position.zxid;
        let target = self.target.as_ref().map(RestoreTarget::encode);
        let backup = if target.is_some() { Zxid::ZERO } else { self.backup_zxid };
        let begun = OpenRestore::begin(&self.handles, self.request_for(Restore::Begin { backup })).await;
        self.open = Some(begun.map_err(|(error, zxid)| self.failure(error, zxid, false))?);
        // Only now is this server's state known to be current.
        if !self.force_cluster {
            self.inspect(Inspection::BackupOrigin(header.config.clone())).await?;
        }
        match target {
            // The first chunk of a restore into a tenant is the target, not content.
            Some(target) => self.send_chunk(target).await,
            None => Ok(()),
        }
    }

    async fn send_rest(&mut self) -> Result<(), Status> {
        match self.content.is_empty() {
            true => Ok(()),
            false => {
                let content = self.content.split().freeze();
                self.send_content(content).await
            }
        }
    }

    async fn send_content(&mut self, bytes: Bytes) -> Result<(), Status> {
        let is_first = !std::mem::replace(&mut self.has_sent_content, true);
        let (bytes, timeline_digest) = if is_first { strip_timeline(bytes) } else { (bytes, 0) };
        self.timeline_digest += timeline_digest;
        self.send_chunk(bytes).await
    }

    async fn send_chunk(&mut self, bytes: Bytes) -> Result<(), Status> {
        let id = self.id().ok_or_else(|| error::plain(&convert::unexpected_reply()))?;
        self.send_step(Restore::Chunk { id, index: self.chunks, bytes }).await?;
        self.chunks += 1;
        Ok(())
    }

    /// Compares the current ACLs with those of the backup, which this server has collected.
    async fn find_wider_access(&self, id: Zxid) -> Result<WidenedSubtrees, Status> {
        let mut widened = WidenedSubtrees::default();
        let mut next = Some(0);
        while let Some(from) = next {
            let Reply::WiderAccess(found) = self.inspect(Inspection::WiderAccess { id, from }).await? else {
                return Err(error::plain(&convert::unexpected_reply()));
            };
            next = found.next;
            widened.extend(found.subtrees);
        }
        Ok(widened)
    }

    /// Asks with the rights of the server, because the caller was admitted to the restore.
    async fn inspect(&self, inspection: Inspection) -> Result<Reply, Status> {
        let request = Request::new(LocalOp::Inspect(inspection), Arc::new(Caller::server()));
        let Answer { zxid, response } =
            self.handles.inbox.call(Request { deadline_ms: self.deadline_ms, ..request }).await;
        response.map_err(|error| self.failure(error, zxid, false))
    }

    /// Sends the last step, for a tenant once for each part of its znodes. Returns the zxid of the last txn.
    async fn finish(&mut self, id: Zxid, digest: u128) -> Result<Zxid, Status> {
        loop {
            match self.request(Restore::Finish { id, digest }).await? {
                Reply::RestoreStep { zxid } => return Ok(zxid),
                // The leader has replaced a part of the tenant's znodes. The next step replaces another part.
                _ if self.target.is_some() => self.is_replacing = true,
                _ => return Err(error::plain(&convert::unexpected_reply())),
            }
        }
    }

    async fn send_step(&mut self, step: Restore) -> Result<Zxid, Status> {
        match self.request(step).await? {
            Reply::RestoreStep { zxid } => Ok(zxid),
            _ => Err(error::plain(&convert::unexpected_reply())),
        }
    }

    async fn request(&mut self, step: Restore) -> Result<Reply, Status> {
        // The steps before the last one do not change the state.
        let changes_state = matches!(step, Restore::Finish { .. });
        let Answer { zxid, response } = self.handles.inbox.call(self.request_for(step)).await;
        response.map_err(|error| self.failure(error, zxid, changes_state))
    }

    fn request_for(&self, step: Restore) -> Request {
        let request = Request::new(Update::Restore(step), Arc::clone(&self.caller));
        Request { deadline_ms: self.deadline_ms, origin: self.origin.clone(), ..request }
    }

    /// The status for a step that has failed in the state at `zxid`.
    fn failure(&self, error: Error, zxid: Zxid, changes_state: bool) -> Status {
        let maybe_applied = error.maybe_applied() && changes_state;
        let error = if self.is_replacing { incomplete(&error) } else { error.with_maybe_applied(maybe_applied) };
        error::status(&error, zxid, self.handles.published.header(), Idempotency::Write)
    }

    fn id(&self) -> Option<Zxid> {
        self.open.as_ref().map(|open| open.id)
    }
}

/// The target of a restore that replaces a tenant's znodes by those of the same tenant in the backup.
fn target_of(tenant: TenantName) -> RestoreTarget {
    let from = Path::new(tenant.root()).expect("the root of a tenant has a valid path");
    RestoreTarget { tenant, from }
}

/// The error for a restore that has replaced only a part of a tenant's znodes.
fn incomplete(failed: &Error) -> Error {
    let detail = format!("{}; the tenant has a part of its znodes: restore the backup again", failed.detail());
    Error::new(failed.code(), detail).with_maybe_applied(true)
}

/// Receives the next part.
async fn next_part(requests: &mut Requests) -> Result<Option<v1::RestoreRequest>, Status> {
    match tokio::time::timeout(RECEIVE_TIMEOUT, requests.message()).await {
        Ok(received) => received,
        Err(_) => {
            let detail = format!("received no part of the backup for {RECEIVE_TIMEOUT:?}; start the restore again");
            Err(error::unanswered(&Error::new(Code::DeadlineExceeded, detail), Idempotency::Write))
        }
    }
}

fn damaged(damage: quorate_storage::Damage) -> Status {
    refused("piece", format!("invalid backup: {damage}"))
}

fn refused(field: &'static str, detail: impl Into<String>) -> Status {
    error::refused(&Refusal::bad(field, detail.into()))
}
