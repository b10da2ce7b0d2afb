//! Reads of the applied state, with their ACL checks.

use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::contender::Contender;
use quorate_types::limits::{CHILD_NAMES_BYTES_MAX, CHILDREN_PAGE_MAX, PAGE_BYTES_MAX};
use quorate_types::reply::Child;
use quorate_types::{Caller, Code, Error, NodeKind, Path, Perms, ReadOp, Reply, Response, SessionId, Stat};

use crate::scope_check::usable_permissions;
use crate::znode::ZnodeId;
use crate::{Tree, acl};

const STAT_BYTES: usize = quorate_types::codec::STAT_BYTES;

/// Maximum number of znodes that a count visits within a read. [`Tree::begin_count`] counts larger subtrees.
const COUNT_AT_ONCE_MAX: usize = CHILDREN_PAGE_MAX as usize;

/// Maximum number of children that a read searches for a blocker: a few milliseconds of work.
const CONTENDERS_MAX: u32 = 32 * 1024;

/// The requested part of a list of children.
#[derive(Clone, Copy, Default)]
struct Page<'a> {
    after: &'a str,
    limit: u32,
    with_stat: bool,
    with_data: bool,
}

impl Tree {
    /// Answers a read from the state at [`Tree::applied`], in bounded time. `session` owns the ephemerals that
    /// [`ReadOp::Ephemerals`] lists.
    pub fn read(&self, op: &ReadOp, caller: &Caller, session: SessionId) -> Response {
        if let Some(path) = op.path() {
            self.check_tenant(path.as_str(), caller)?;
        }
        match op {
            ReadOp::Get { path } => {
                let id = self.readable(path, caller, Perms::READ)?;
                Ok(Reply::Data { data: self.shown_data(id), stat: self.shown_stat(id) })
            }
            ReadOp::Exists { path } => {
                if self.lookup(path.as_str()).is_none() {
                    return Ok(Reply::Exists(None));
                }
                let id = self.readable(path, caller, Perms::READ)?;
                Ok(Reply::Exists(Some(self.shown_stat(id))))
            }
            ReadOp::Children { path, after, limit, with_stat, with_data } => {
                let id = self.readable(path, caller, Perms::READ)?;
                let page = Page { after, limit: *limit, with_stat: *with_stat, with_data: *with_data };
                Ok(self.read_children(id, page, caller))
            }
            ReadOp::ChildNames { path } => {
                let id = self.readable(path, caller, Perms::READ)?;
                let names = self.child_names(id).ok_or_else(|| {
                    let detail =
                        format!("the names of the children exceed {CHILD_NAMES_BYTES_MAX} bytes: list them in pages");
                    Error::at(Code::TooLarge, path.as_str(), detail)
                })?;
                Ok(Reply::ChildNames { names, stat: self.shown_stat(id) })
            }
            ReadOp::Blocker { path, contender } => {
                let id = self.readable(path, caller, Perms::READ)?;
                Ok(self.read_blocker(id, contender).unwrap_or_else(|| self.read_children(id, Page::default(), caller)))
            }
            ReadOp::GetAcl { path } => {
                let id = self.readable(path, caller, Perms::READ.union(Perms::ADMIN))?;
                Ok(Reply::Acl { acl: acl::masked_entries(self.acl_of(id), caller), stat: self.shown_stat(id) })
            }
            ReadOp::Access { path } => {
                // Needs no permission, because the errors of other operations reveal the same.
                let id = self.existing(path)?;
                let (granted, entries) = acl::granted_permissions(self.acl_of(id), caller);
                let is_directory = self.slab[id].kind() == NodeKind::DIRECTORY;
                Ok(Reply::Access { perms: granted.intersection(usable_permissions(caller)), entries, is_directory })
            }
            ReadOp::Ephemerals { prefix } => self.read_ephemerals(prefix, session),
            ReadOp::CountDescendants { path } => {
                let id = self.readable(path, caller, Perms::READ)?;
                let found = self.count_up_to(id, caller, COUNT_AT_ONCE_MAX);
                found.map(Reply::Count).ok_or_else(|| {
                    let detail = "too many descendants to count in a multi-read: send the count as a separate request";
                    Error::at(Code::TooLarge, path.as_str(), detail)
                })
            }
        }
    }

    /// The znode, if the caller has at least one of the permissions `wanted`.
    pub(crate) fn readable(&self, path: &Path, caller: &Caller, wanted: Perms) -> Result<ZnodeId, Error> {
        let id = self.existing(path)?;
        if acl::permits(self.acl_of(id), caller, wanted) {
            return Ok(id);
        }
        let needed = if wanted == Perms::READ { "READ" } else { "READ or ADMIN" };
        Err(Error::at(Code::NoAuth, path.as_str(), format!("the ACL of {path} does not grant you {needed}")))
    }

    fn existing(&self, path: &Path) -> Result<ZnodeId, Error> {
        self.lookup(path.as_str()).ok_or_else(|| Error::at(Code::NoNode, path.as_str(), "there is no such znode"))
    }

    fn read_blocker(&self, id: ZnodeId, contender: &str) -> Option<Reply> {
        let own = Contender::parse(contender)?;
        let list = self.slab[id].children().filter(|list| list.len() <= CONTENDERS_MAX)?;
        let queue = list.iter().filter_map(|child| Contender::parse(self.slab[child].name_str()));
        let blocker = queue.filter(|other| other.blocks(&own)).max().map(|blocker| blocker.name);
        let exists = list.iter().any(|child| self.slab[child].name() == contender.as_bytes());
        let mut names = [blocker, exists.then_some(contender)];
        names.sort_unstable();
        let children = names.into_iter().flatten().map(|name| Child { name: name.into(), stat: None, data: None });
        Some(Reply::Children { children: children.collect(), stat: self.shown_stat(id), more: false })
    }

    fn read_children(&self, id: ZnodeId, page: Page<'_>, caller: &Caller) -> Reply {
        let stat = self.shown_stat(id);
        let Some(list) = self.slab[id].children() else {
            return Reply::Children { children: Vec::new(), stat, more: false };
        };
        let limit = match page.limit {
            0 => CHILDREN_PAGE_MAX,
            limit => limit.min(CHILDREN_PAGE_MAX),
        } as usize;
        // Callers that cannot use the znodes of tenants see the names of the tenants' roots, but no stat and no data.
        let hides_roots = self.parent_of_hidden_tenants(caller) == Some(id);
        let mut position = list.after(page.after.as_bytes(), |id| self.slab[id].name());
        let mut children = Vec::with_capacity(limit.min(list.len() as usize));
        let mut bytes = 0;
        let mut more = false;
        while let Some(id) = list.next(&mut position) {
            let page = match hides_roots && self.is_tenant_root(&self.slab[id]) {
                true => Page { with_stat: false, with_data: false, ..page },
                false => page,
            };
            let child = self.child(id, page, caller);
            bytes += child.name.len() + child.stat.map_or(0, |_| STAT_BYTES);
            bytes += child.data.iter().flatten().map(|data| data.len()).sum::<usize>();
            more = children.len() == limit || (bytes > PAGE_BYTES_MAX && !children.is_empty());
            if more {
                break;
            }
            children.push(child);
        }
        Reply::Children { children, stat, more }
    }

    /// The name needs only `READ` on the parent, which was checked. Stat and data need `READ` on the child.
    fn child(&self, id: ZnodeId, page: Page<'_>, caller: &Caller) -> Child {
        let znode = &self.slab[id];
        // Data is returned only together with the stat.
        let wants_stat = page.with_stat || page.with_data;
        let shows_stat = wants_stat && acl::permits(self.acls.acl(znode.acl), caller, Perms::READ);
        Child {
            name: znode.name_str().into(),
            stat: shows_stat.then(|| self.shown_stat(id)),
            data: (shows_stat && page.with_data).then(|| self.shown_data(id)),
        }
    }

    /// The data that reads return: for the `zookeeper_stats` of a quota, the usage.
    fn shown_data(&self, id: ZnodeId) -> Option<Bytes> {
        self.shown_usage(id).or_else(|| self.slab[id].read_data())
    }

    /// The stat, with the length of the shown data.
    fn shown_stat(&self, id: ZnodeId) -> Stat {
        let stat = self.slab[id].stat();
        match self.shown_usage(id) {
            Some(usage) => Stat { data_length: usage.len() as u32, ..stat },
            None => stat,
        }
    }

    fn read_ephemerals(&self, prefix: &str, session: SessionId) -> Response {
        if !session.is_some() {
            return Err(Error::new(Code::SessionRequired, "a list of ephemerals needs a session; open one first"));
        }
        if self.session(session).is_none() {
            let detail = format!("session {session} has expired, was closed or never existed");
            return Err(Error::new(Code::SessionExpired, detail));
        }
        // A blank prefix matches all paths.
        let prefix = if prefix.trim_ascii().is_empty() { "" } else { prefix };
        let mut paths = Vec::new();
        let mut bytes = 0;
        for id in self.sessions.ephemerals(session) {
            let path = self.path_of(id);
            if path.starts_with(prefix) {
                bytes += path.len();
                if bytes > PAGE_BYTES_MAX {
                    let detail = format!(
                        "the paths of the session's ephemerals exceed {PAGE_BYTES_MAX} bytes: use a longer prefix"
                    );
                    return Err(Error::new(Code::TooLarge, detail));
                }
                paths.push(path);
            }
        }
        paths.sort_unstable();
        Ok(Reply::Ephemerals(paths))
    }
}
