//! Locks that were released, as events. They come from the history, so the caller sees what it could read there.

use quorate_proto::v1::{ClusterEvent, Consistency, ListEventsRequest, ListEventsResponse, RequestOptions};
use quorate_runtime::handles::Handles;
use quorate_runtime::monitor;
use quorate_types::contender::Contender;
use quorate_types::limits::HISTORY_PAGE_MAX;
use quorate_types::{
    Author, ChangeKind, Event, HistoryQuery, ListedChange, LocalOp, Op, Path, ReadOp, Reply, Zxid, path, semaphore,
};
use tonic::{Code, Status};

use crate::convert::ParsedRequest;
use crate::options::Call;
use crate::route::replica_reply;

/// Maximum number of deleted contenders whose queue is read, to find out whether they held their lock.
const READS_MAX: usize = 32;

/// What the deletion of a znode has freed, with the path of the lock or the semaphore.
#[derive(Clone, Copy)]
enum Freed<'a> {
    Lock(&'a str),
    /// An attempt without waiting leaves the same traces whether it gets a permit or not.
    Permit(&'a str),
}

/// The deletion of a contender.
struct Deletion<'a> {
    change: &'a ListedChange,
    lock: &'a str,
    contender: Contender<'a>,
}

impl<'a> Deletion<'a> {
    fn of(change: &'a ListedChange) -> Option<Deletion<'a>> {
        let Event { kind, path, stat, .. } = &change.event;
        if *kind != ChangeKind::Deleted || !stat.ephemeral_owner.is_some() {
            return None;
        }
        Some(Deletion { change, lock: path::parent(path)?, contender: Contender::parse(path::name(path))? })
    }

    /// Whether this contender was ahead of `other` when that was deleted. The numbers alone do not tell: they begin
    /// anew when the znode of an idle lock is deleted and created again.
    fn blocked(&self, other: &Deletion<'_>) -> bool {
        let own = &self.change.event;
        let deleted_at = other.change.event.zxid;
        let existed = own.stat.czxid < deleted_at && deleted_at <= own.zxid;
        existed && self.lock == other.lock && self.contender.blocks(&other.contender)
    }

    /// Whether the session has taken the lock only on its way to a permit of a semaphore.
    fn is_for_permit(&self, changes: &[ListedChange]) -> bool {
        let owner = self.change.event.stat.ephemeral_owner;
        let shows_semaphore = |ListedChange { event, .. }: &ListedChange| {
            let of_lease = semaphore::of_lease(&event.path);
            let of_contender = path::parent(&event.path).and_then(semaphore::of_inner_lock);
            event.stat.ephemeral_owner == owner
                && (of_lease.or(of_contender) == Some(self.lock)
                    || of_lease.is_some() && of_lease == semaphore::of_inner_lock(self.lock))
        };
        semaphore::of_kazoo_lock(self.lock).is_some() || changes.iter().any(shows_semaphore)
    }

    /// Whether this is a contender for the inner lock with which the session was still waiting when `lease` was
    /// deleted.
    fn waited_with(&self, lease: &Event) -> bool {
        let own = &self.change.event;
        own.stat.ephemeral_owner == lease.stat.ephemeral_owner
            && (own.stat.czxid..=own.zxid).contains(&lease.stat.czxid)
            && semaphore::of_inner_lock(self.lock) == semaphore::of_lease(&lease.path)
            && own.zxid >= lease.zxid
    }
}

/// Adds the last releases of the locks at or below `top`.
pub(super) async fn add(
    response: &mut ListEventsResponse,
    top: Path,
    request: &ListEventsRequest,
    handles: &Handles,
    call: &Call,
) -> Result<(), Status> {
    let query = HistoryQuery { path: top, recursive: true, before: (Zxid(u64::MAX), 0), limit: HISTORY_PAGE_MAX };
    let Some(Reply::History(page)) = read(LocalOp::History(query), handles, call).await? else {
        response.history_hidden = true;
        return Ok(());
    };
    let since_ms = match request.within_ms {
        0 => i64::MIN,
        within_ms => handles.clock.now().wall_ms.saturating_sub_unsigned(within_ms),
    };
    let mut complete_since_ms = page.next_before.and(page.changes.last()).map(|oldest| oldest.time_ms);
    let deletions: Vec<Deletion<'_>> = page.changes.iter().filter_map(Deletion::of).collect();
    let mut reads = 0;
    for change in page.changes.iter().take_while(|change| change.time_ms >= since_ms) {
        let Event { kind, zxid, path, stat, .. } = &change.event;
        let is_wanted = request.session_id == 0 || request.session_id == stat.ephemeral_owner.0;
        let is_explained = response.events.iter().any(|end| end.session.is_some() && end.zxid == zxid.0);
        if *kind != ChangeKind::Deleted || !stat.ephemeral_owner.is_some() || is_explained || !is_wanted {
            continue;
        }
        let deletion = Deletion::of(change);
        let freed = match (&deletion, semaphore::of_lease(path)) {
            (Some(own), _)
                if !deletions.iter().any(|other| other.blocked(own)) && !own.is_for_permit(&page.changes) =>
            {
                Freed::Lock(own.lock)
            }
            (None, Some(semaphore)) if !deletions.iter().any(|other| other.waited_with(&change.event)) => {
                Freed::Permit(semaphore)
            }
            _ => continue,
        };
        reads += 1;
        if reads > READS_MAX {
            complete_since_ms = Some(change.time_ms);
            break;
        }
        if let Some(deletion) = &deletion
            && has_living_blocker(deletion, handles, call).await?
        {
            continue;
        }
        // To say that no session has ended is as much as to say that one has.
        let is_release = !response.sessions_hidden
            && change.author != Some(Author::Server)
            && monitor::ended_no_session(handles, &call.caller, *zxid, change.time_ms);
        response.events.push(event(change, freed, is_release));
    }
    response.complete_since_ms =
        response.complete_since_ms.max(complete_since_ms.filter(|time_ms| *time_ms >= since_ms));
    response.events.sort_by_key(|event| (event.time_ms, event.zxid));
    Ok(())
}

/// Returns `None` if the caller may not read, or the znode does not exist.
async fn read(op: impl Into<Op>, handles: &Handles, call: &Call) -> Result<Option<Reply>, Status> {
    // Events need no leader.
    let options = RequestOptions { consistency: Consistency::Local.into(), ..RequestOptions::default() };
    match replica_reply(handles, call, Ok(ParsedRequest::new(op, Some(options)))).await {
        Ok((reply, ..)) => Ok(Some(reply)),
        Err(refused) if matches!(refused.code(), Code::PermissionDenied | Code::NotFound) => Ok(None),
        Err(failed) => Err(failed),
    }
}

/// Whether a contender that was ahead of the deleted one still exists.
async fn has_living_blocker(deletion: &Deletion<'_>, handles: &Handles, call: &Call) -> Result<bool, Status> {
    let Ok(lock) = Path::new_long(deletion.lock) else { return Ok(false) };
    let op = ReadOp::Blocker { path: lock, contender: deletion.contender.name.to_owned() };
    let Some(Reply::Children { children, stat, .. }) = read(LocalOp::Read { op, watch: false }, handles, call).await?
    else {
        return Ok(false);
    };
    let is_same_lock = stat.czxid < deletion.change.event.zxid;
    let mut contenders = children.iter().filter_map(|child| Contender::parse(&child.name));
    Ok(is_same_lock && contenders.any(|other| other.blocks(&deletion.contender)))
}

fn event(change: &ListedChange, freed: Freed<'_>, is_release: bool) -> ClusterEvent {
    let holder = change.event.stat.ephemeral_owner;
    let by = match &change.author {
        Some(Author::Verified(identity) | Author::Unverified(identity)) => format!(" by {}", identity.escape_debug()),
        Some(Author::Anonymous) => " by an anonymous caller".to_owned(),
        Some(Author::Server) => " by the servers, as when its tenant is deleted".to_owned(),
        Some(Author::Expiry) | None => String::new(),
    };
    let (lock, what) = match (freed, is_release) {
        (Freed::Lock(lock), true) => (lock, format!("the lock {lock} was released or deleted")),
        (Freed::Lock(lock), false) => (lock, format!("the lock {lock} was freed")),
        (Freed::Permit(path), _) => {
            (path, format!("a permit of the semaphore {path}, or an attempt to get one, ended"))
        }
    };
    let (cause, text) = match is_release {
        true => ("released", format!("{what}: a request{by} removed the znode of session {holder}")),
        false if change.author == Some(Author::Expiry) => ("expired", format!("{what}: session {holder} expired")),
        false => ("znode_deleted", format!("{what}: the znode of session {holder} was deleted{by}")),
    };
    ClusterEvent {
        time_ms: change.time_ms,
        first_time_ms: change.time_ms,
        count: 1,
        kind: "lock_freed".to_owned(),
        cause: cause.to_owned(),
        text,
        zxid: change.event.zxid.0,
        lock: lock.to_owned(),
        ..ClusterEvent::default()
    }
}
