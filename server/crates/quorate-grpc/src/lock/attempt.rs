//! `Attempt`: one contender for a lock, from joining the queue to leaving it.
//!
//! Copies of a call can run at several servers at once, and can arrive arbitrarily late. Two rules make that safe:
//! - The attempt's request id is spent once: by the creation of its znode, or by a release that comes first.
//! - A call that gives up deletes the znode only while a blocker exists, when no copy can have answered "held".

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_runtime::inbox::tenant_traffic::TenantTraffic;
use quorate_types::contender::{self, Contender, LockMode};
use quorate_types::{
    Acl, AclEntry, Child, Code, Consistency, CreateMode, Error, LocalOp, Path, Perms, Precondition, ReadOp, Reply,
    Request, RequestId, Response, Scopes, SessionId, SubtreeEntry, TimelineClaim, Update, WatchScope, WriteOp, Zxid,
    path,
};
use tokio::time::{Instant, timeout_at};

use super::Failure;
use super::directory::{Directory, child_of, ignoring_acls, names_in};
use crate::convert::unexpected_reply;
use crate::options::{Call, Credential};
use crate::route::Router;

/// What a contender needs on the directory. Without DELETE, it could join the queue but not leave it.
const NEEDED: Perms = Perms::CREATE.union(Perms::READ).union(Perms::DELETE);

/// Maximum number of tries to join. A try fails if the directory is created or deleted at that very moment.
const JOINS_MAX: usize = 8;

/// Number of keep-alives within the timeout of a waiting contender's session.
const TOUCHES_PER_TIMEOUT: u32 = 3;

/// What a caller asks for.
pub(super) struct Wish {
    pub(super) mode: LockMode,
    pub(super) data: Option<Bytes>,
    /// Of the directory, if it has to be created.
    pub(super) acl: Option<Vec<AclEntry>>,
    pub(super) wait_until: Instant,
    pub(super) keeps_place: bool,
    pub(super) has_own_keep_alives: bool,
    pub(super) min_zxid: Zxid,
    pub(super) timeline: TimelineClaim,
    /// Of the caller's tenant, which pays for the written bytes.
    pub(super) traffic: Option<Arc<TenantTraffic>>,
}

impl Wish {
    /// The creation of the contender. The readers of the directory may read it. No caller may change it, because the
    /// holder's check compares its mzxid.
    fn create(&self, directory: &Path, prefix: &str, acl: &[AclEntry]) -> Result<WriteOp, Error> {
        let path = Path::new_sequential_prefix(path::join(directory.as_str(), prefix) + contender::marker(self.mode));
        let path = path.map_err(|_| Error::new(Code::InvalidPath, "path: too long for the names of contenders"))?;
        let read_only = |entry: &AclEntry| AclEntry { perms: entry.perms.intersection(Perms::READ), ..entry.clone() };
        // With the entry of a protected subtree, no caller could delete the contender.
        let entries = acl.iter().filter(|entry| entry.scheme != SubtreeEntry::SCHEME);
        // The directory may be new, or may have become private since it was read.
        let inherit = SubtreeEntry::Default.with(Perms::READ);
        let entries = entries.chain([&inherit]);
        let acl = entries.map(read_only).collect();
        let mode = CreateMode::EphemeralSequential;
        Ok(WriteOp::Create { path, data: self.data.clone(), acl, mode, parents: false })
    }
}

pub(super) struct Held {
    pub(super) znode: Path,
    pub(super) token: Zxid,
    /// The session lives at least until then.
    pub(super) valid_until: Instant,
}

/// The place of the contender in the state `zxid`.
struct Place {
    zxid: Zxid,
    mode: LockMode,
    /// The nearest contender that it has to wait for.
    blocker: Option<Path>,
    session_timeout: Duration,
    /// Counts only without a blocker.
    held: Held,
}

pub(super) struct Attempt {
    directory: Directory,
    session: SessionId,
    id: RequestId,
    /// Of the name of its znode.
    prefix: String,
    /// Set once this call no longer extends the session: its timeout, and until when it was last extended.
    last_touch: Option<(Duration, Instant)>,
}

impl Attempt {
    pub(super) fn new(router: &Router, call: &Call, path: Path, session: Credential, id: RequestId) -> Attempt {
        let directory = Directory::open(router, Call { session: Some(session), ..call.clone() }, path);
        Attempt {
            directory,
            session: session.0,
            id,
            prefix: contender::prefix(session.0, id.sequence),
            last_touch: None,
        }
    }

    pub(super) fn directory(&mut self) -> &mut Directory {
        &mut self.directory
    }

    pub(super) async fn acquire(&mut self, wish: &Wish) -> Result<Held, Failure> {
        Box::pin(self.join(wish)).await?;
        let session = self.directory.call.session;
        let acquired = self.wait_for_turn(wish).await;
        if self.last_touch.is_some() && matches!(acquired, Err(Failure::Lost(_))) {
            // The end of the session is the better explanation.
            self.directory.call.session = session;
            Box::pin(self.directory.call(LocalOp::Sync)).await?;
        }
        acquired
    }

    async fn wait_for_turn(&mut self, wish: &Wish) -> Result<Held, Failure> {
        loop {
            let place = Box::pin(self.find_place()).await?;
            if place.mode != wish.mode {
                let detail = "this request id names an attempt with another mode: use a new one";
                return Err(self.error(Code::RequestIdReused, detail).into());
            }
            let Some(blocker) = &place.blocker else { return Ok(place.held) };
            if wish.has_own_keep_alives && Instant::now() < wish.wait_until {
                // Any request in the session would extend it, although the caller may have vanished.
                self.directory.call.session = None;
                self.last_touch = Some((place.session_timeout, place.held.valid_until));
            }
            let failure = match self.wait(&place, blocker, wish.wait_until).await {
                Ok(true) => continue,
                Ok(false) => self.held_by_another(),
                // The tenant has too many watches.
                Err(error) if error.code() == Code::QuotaExceeded => error.into(),
                Err(error) => return Err(error.into()),
            };
            if wish.keeps_place {
                return Err(failure);
            }
            // The caller has listed the blocker, so it need not be allowed to read it.
            match Box::pin(self.write_with_free_end(vec![delete(place.held.znode), check(blocker.clone())], None)).await
            {
                Ok(()) => return Err(failure),
                Err(error) if error.code() == Code::NoNode => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    pub(super) async fn renew(&mut self) -> Result<Held, Failure> {
        let place = Box::pin(self.find_place()).await?;
        if place.blocker.is_none() { Ok(place.held) } else { Err(self.held_by_another()) }
    }

    pub(super) async fn release(&mut self) -> Result<(), Error> {
        if !self.delete_znode().await? {
            self.spend_id().await?;
            // An Acquire may have spent it first.
            self.delete_znode().await?;
        }
        Ok(())
    }

    /// Creates the znode, unless the request id is spent.
    async fn join(&mut self, wish: &Wish) -> Result<(), Error> {
        // A repeated call only reads, so it keeps its place even while writes are refused.
        let consistency = Consistency::Linearizable;
        let Wish { min_zxid, timeline, .. } = wish;
        let read = Request { consistency, min_zxid: *min_zxid, timeline: *timeline, ..self.read_znode()? };
        let [znode] = self.directory.call_all([read]).await?;
        if self.znode_in(znode.response)?.is_some() {
            return Ok(());
        }
        for _ in 0..JOINS_MAX {
            let ops = self.plan_joining(wish).await?;
            let multi = self.multi(ops, Some(self.id))?;
            if let Some(traffic) = &wish.traffic {
                traffic.charge_bytes(&multi.op);
            }
            match self.write(multi).await? {
                Some((_, error)) if matches!(error.code(), Code::NoParent | Code::NoNode | Code::NodeExists) => {}
                Some((_, error)) => return Err(error),
                None => return Ok(()),
            }
        }
        Err(self.error(Code::Throttled, "another client keeps deleting the lock's directory; try again"))
    }

    /// Returns the operations of one txn, so that a failure leaves nothing behind.
    async fn plan_joining(&mut self, wish: &Wish) -> Result<Vec<WriteOp>, Error> {
        let path = self.directory.path.clone();
        let mut ops = Vec::new();
        let (acl, is_permitted) = match self.read_directory().await {
            Ok((perms, acl, is_value)) => {
                if is_value && perms.intersects(Perms::READ) {
                    let detail = "this znode has a value, so it is no lock: choose a path of its own for the lock";
                    return Err(self.error(Code::BadArguments, detail));
                }
                (acl, perms.intersection(NEEDED) == NEEDED)
            }
            Err(error) if error.code() == Code::NoNode => {
                let acl = wish.acl.clone().unwrap_or_else(Acl::default_entries);
                let (parents, perms) = self.missing_parents().await?;
                // In a protected subtree, the parents inherit their ACL, as those of any create do.
                let inheriting = [acl.as_slice(), &[SubtreeEntry::Inherit.with(Perms::ALL)]].concat();
                let parents = parents.into_iter().rev();
                ops.extend(parents.map(|parent| create(parent, CreateMode::Persistent, inheriting.clone())));
                ops.push(create(path.clone(), CreateMode::DIRECTORY, acl.clone()));
                // The directory is open, or has the ACL of the znode that exists above it.
                (acl, wish.acl.is_none() && perms.intersection(NEEDED) == NEEDED)
            }
            Err(error) => return Err(error),
        };
        if !is_permitted {
            // These need all three permissions. So the leader names the missing one, and the audit log has the denial.
            ops.push(check(path.clone()));
            ops.extend(self.pass_through(path.as_str())?);
        }
        ops.push(wish.create(&path, &self.prefix, &acl)?);
        Ok(ops)
    }

    /// Returns the caller's permissions on the directory, its ACL, and whether it has a value and was not made for a lock.
    async fn read_directory(&mut self) -> Result<(Perms, Vec<AclEntry>, bool), Error> {
        let path = self.directory.path.clone();
        let access = self.directory.read(ReadOp::Access { path: path.clone() })?;
        let [access] = self.directory.call_all([access]).await?;
        let Reply::Access { perms, is_directory, .. } = access.response? else { return Err(unexpected_reply()) };
        // For the caller, digests would be masked. They only get into the contender's ACL, where they are masked for all.
        let [acl] = self.directory.call_all([ignoring_acls(self.directory.read(ReadOp::GetAcl { path })?)]).await?;
        let Reply::Acl { acl, stat } = acl.response? else { return Err(unexpected_reply()) };
        Ok((perms, acl, stat.data_length > 0 && !is_directory))
    }

    /// Returns the missing parents, the nearest one first, and the caller's permissions on the znode above them.
    async fn missing_parents(&mut self) -> Result<(Vec<Path>, Perms), Error> {
        let mut missing = Vec::new();
        while let Some(parent) = missing.last().unwrap_or(&self.directory.path).parent() {
            let path = Path::new(parent).expect("the parent of a valid path is valid");
            let [found] =
                self.directory.call_all([self.directory.read(ReadOp::Access { path: path.clone() })?]).await?;
            match found.response {
                Ok(Reply::Access { perms, .. }) => return Ok((missing, perms)),
                Ok(_) => return Err(unexpected_reply()),
                Err(error) if error.code() == Code::NoNode => missing.push(path),
                Err(error) => return Err(error),
            }
        }
        Ok((missing, Perms::ALL))
    }

    /// Keeps the session alive, and finds the contender in a state that the leader has confirmed.
    async fn find_place(&mut self) -> Result<Place, Failure> {
        let sent = Instant::now();
        let first = if self.last_touch.is_some() { LocalOp::Sync } else { LocalOp::Touch };
        let requests = [self.directory.request(first)?, self.read_znode()?];
        let [touched, znode] = self.directory.call_all(requests).await?;
        let (session_timeout, valid_until) = match touched.response? {
            Reply::Touched { timeout_ms } => {
                let timeout = Duration::from_millis(timeout_ms.into());
                (timeout, sent + timeout)
            }
            _ => self.last_touch.ok_or_else(unexpected_reply)?,
        };
        let Some(Child { name, stat, .. }) = self.znode_in(znode.response)? else { return Err(self.lost()) };
        let (zxid, names) = self.names_up_to(&name).await?;
        let stat = stat.ok_or_else(|| self.error(Code::NoAuth, "you may no longer read the znode of this attempt"))?;
        let is_in_queue = stat.ephemeral_owner == self.session && names.contains(&name);
        if !is_in_queue {
            return Err(self.lost());
        }
        let own = Contender::parse(&name).ok_or_else(|| self.lost())?;
        let blocker = names.iter().filter_map(|it| Contender::parse(it)).filter(|other| other.blocks(&own)).max();
        Ok(Place {
            zxid,
            mode: own.mode,
            blocker: blocker.map(|blocker| self.directory.child(blocker.name)).transpose()?,
            session_timeout,
            held: Held { znode: self.directory.child(&name)?, token: stat.czxid, valid_until },
        })
    }

    /// Returns names among which are the contender and its blocker, and their state. If each of thousands of contenders
    /// listed the whole queue, the lists would fill the memory.
    async fn names_up_to(&mut self, contender: &str) -> Result<(Zxid, Vec<String>), Error> {
        let blocker = ReadOp::Blocker { path: self.directory.path.clone(), contender: contender.to_owned() };
        let [found] = self.directory.call_all([self.directory.read(blocker)?]).await?;
        if let Ok(Reply::Children { children, more: false, .. }) = found.response {
            return Ok((found.zxid, children.into_iter().map(|child| child.name).collect()));
        }
        let [listed] = self.directory.call_all([self.directory.list()?]).await?;
        Ok((listed.zxid, names_in(listed.response)?.iter().map(str::to_owned).collect()))
    }

    /// Waits until the blocker or the contender itself may be gone. Returns `false` if the time is up.
    async fn wait(&mut self, place: &Place, blocker: &Path, until: Instant) -> Result<bool, Error> {
        if Instant::now() >= until {
            return Ok(false);
        }
        self.directory.watch(&[blocker, &place.held.znode], WatchScope::Node, place.zxid).await?;
        loop {
            let touch_at = Instant::now() + place.session_timeout / TOUCHES_PER_TIMEOUT;
            match timeout_at(touch_at.min(until), self.directory.changed()).await {
                Ok(changed) => return changed.map(|()| true),
                Err(_) if touch_at >= until => return Ok(false),
                Err(_) if self.last_touch.is_some() => {}
                Err(_) => _ = Box::pin(self.directory.call(LocalOp::Touch)).await?,
            }
        }
    }

    /// Returns whether this server knew the znode.
    async fn delete_znode(&mut self) -> Result<bool, Error> {
        let read = self.read_znode()?;
        let [znode] = self.directory.call_all([read.clone()]).await?;
        let znode = match self.znode_in(znode.response) {
            // A contender that an ACL has locked out has to leave, too. It learns only of its own znode.
            Err(refusal) if refusal.code() == Code::NoAuth && read.caller.scopes.contains(Scopes::ZNODE_READ) => {
                let [znode] = self.directory.call_all([ignoring_acls(read)]).await?;
                Some(self.znode_in(znode.response)?.ok_or(refusal)?)
            }
            found => found?,
        };
        let Some(znode) = znode else { return Ok(false) };
        match self.directory.call(delete(self.directory.child(&znode.name)?)).await {
            Err(error) if error.code() != Code::NoNode => Err(error),
            Ok(_) | Err(_) => Ok(true),
        }
    }

    /// Only a txn spends a request id. This one is made below the znode that an Acquire would create its first child in.
    async fn spend_id(&mut self) -> Result<(), Error> {
        let directory = self.directory.path.clone();
        let mut parent = directory.as_str();
        loop {
            // The caller may create the znode, so it need not be allowed to delete others.
            let Err(error) = self.write_with_free_end(self.pass_through(parent)?.into(), Some(self.id)).await else {
                return Ok(());
            };
            let has_no_children = matches!(error.code(), Code::NoParent | Code::NoChildrenForEphemerals);
            if !has_no_children {
                return Err(error);
            }
            parent = path::parent(parent).ok_or(error)?;
        }
    }

    /// Creates and deletes a child that is no contender.
    fn pass_through(&self, parent: &str) -> Result<[WriteOp; 2], Error> {
        let path = child_of(parent, &self.prefix)?;
        Ok([create(path.clone(), CreateMode::Ephemeral, Acl::default_entries()), delete(path)])
    }

    /// The request for [`Attempt::znode_in`].
    fn read_znode(&self) -> Result<Request, Error> {
        let path = self.directory.path.clone();
        let after = self.prefix.clone();
        self.directory.read(ReadOp::Children { path, after, limit: 1, with_stat: true, with_data: false })
    }

    fn znode_in(&self, response: Response) -> Result<Option<Child>, Error> {
        match response {
            Ok(Reply::Children { mut children, .. }) => {
                Ok(children.pop().filter(|it| it.name.starts_with(&self.prefix)))
            }
            Ok(_) => Err(unexpected_reply()),
            Err(error) if error.code() == Code::NoNode => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn multi(&self, ops: Vec<WriteOp>, request_id: Option<RequestId>) -> Result<Request, Error> {
        Ok(Request { request_id, ..self.directory.request(Update::Multi(ops))? })
    }

    /// Returns the operation of a multi that has failed, by its index. A request id that was spent before is no failure.
    async fn write(&mut self, multi: Request) -> Result<Option<(usize, Error)>, Error> {
        let [answer] = self.directory.call_all([multi]).await?;
        match answer.response {
            Ok(Reply::Multi(results)) => {
                let mut errors = results.into_iter().enumerate().filter_map(|(at, result)| Some((at, result.err()?)));
                Ok(errors.find(|(_, error)| error.code() != Code::NotApplied))
            }
            Ok(_) => Err(unexpected_reply()),
            Err(error) if matches!(error.code(), Code::RequestIdReused | Code::RequestIdForgotten) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes a multi whose last operation needs no permission once the caller has been allowed the others.
    async fn write_with_free_end(&mut self, ops: Vec<WriteOp>, id: Option<RequestId>) -> Result<(), Error> {
        let last = ops.len() - 1;
        let multi = self.multi(ops, id)?;
        let failed = match self.write(multi.clone()).await? {
            Some((at, error)) if at == last && error.code() == Code::NoAuth => self.write(ignoring_acls(multi)).await?,
            failed => failed,
        };
        failed.map_or(Ok(()), |(_, error)| Err(error))
    }

    fn held_by_another(&self) -> Failure {
        Failure::Held(self.error(Code::NodeExists, "another contender holds the lock, or is ahead of you"))
    }

    fn lost(&self) -> Failure {
        let detail = "this attempt is not in the lock's queue: it was released or given up, its znode was deleted, or its \
                      request id was used for something else; make a new attempt";
        Failure::Lost(self.error(Code::NoNode, detail))
    }

    fn error(&self, code: Code, detail: &str) -> Error {
        Error::at(code, self.directory.path.as_str(), detail)
    }
}

fn create(path: Path, mode: CreateMode, acl: Vec<AclEntry>) -> WriteOp {
    WriteOp::Create { path, data: None, acl, mode, parents: false }
}

fn delete(path: Path) -> WriteOp {
    WriteOp::Delete { path, precondition: Precondition::None }
}

fn check(path: Path) -> WriteOp {
    WriteOp::Check { path, precondition: Precondition::None }
}
