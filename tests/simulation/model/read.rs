//! `Model::read`.

use quorate_types::{Caller, Child, Code, Perms, ReadOp, Reply, Response, SessionId, limits};

use super::{Model, access, error};

impl Model {
    /// Executes a read.
    ///
    /// # Errors
    /// The error that a server has to return.
    pub fn read(&self, op: &ReadOp, caller: &Caller, session: SessionId) -> Response {
        match op {
            ReadOp::Get { path } => {
                self.check_readable(path.as_str(), caller)?;
                Ok(Reply::Data { data: self.readable_data(path.as_str()), stat: self.readable_stat(path.as_str()) })
            }
            ReadOp::Exists { path } => match self.check_readable(path.as_str(), caller) {
                Ok(()) => Ok(Reply::Exists(Some(self.readable_stat(path.as_str())))),
                Err(error) if error.code() == Code::NoNode => Ok(Reply::Exists(None)),
                Err(error) => Err(error),
            },
            ReadOp::Children { path, after, limit, with_stat, with_data } => {
                self.check_readable(path.as_str(), caller)?;
                let to_child = |name: &String| self.child(path.as_str(), name, caller, *with_stat, *with_data);
                let names = self.children(path.as_str()).into_iter().filter(|name| name > after);
                let names: Vec<String> = names.collect();
                let limit = if *limit == 0 { limits::CHILDREN_PAGE_MAX } else { *limit };
                let page_len = names.len().min(limit.min(limits::CHILDREN_PAGE_MAX) as usize);
                let children = names[..page_len].iter().map(to_child).collect();
                Ok(Reply::Children { children, stat: self.readable_stat(path.as_str()), more: page_len < names.len() })
            }
            ReadOp::ChildNames { path } => {
                self.check_readable(path.as_str(), caller)?;
                let names = self.children(path.as_str());
                Ok(Reply::ChildNames {
                    names: names.iter().map(String::as_str).collect(),
                    stat: self.readable_stat(path.as_str()),
                })
            }
            ReadOp::Blocker { .. } => unreachable!("no step reads the queue of a lock"),
            ReadOp::GetAcl { path } => {
                let znode = self.znodes.get(path.as_str()).ok_or_else(|| error(Code::NoNode))?;
                self.check_permission(path.as_str(), caller, Perms::READ.union(Perms::ADMIN))?;
                let is_admin = self.permits(path.as_str(), caller, Perms::ADMIN);
                let acl = if is_admin { znode.acl.clone() } else { access::mask(&znode.acl) };
                Ok(Reply::Acl { acl, stat: self.readable_stat(path.as_str()) })
            }
            ReadOp::Access { path } => {
                let znode = self.znodes.get(path.as_str()).ok_or_else(|| error(Code::NoNode))?;
                let (perms, entries) = access::granted(&znode.acl, caller);
                Ok(Reply::Access { perms, entries, is_directory: false })
            }
            ReadOp::Ephemerals { prefix } => {
                self.require_session(session)?;
                let owned = self.ephemerals(session);
                Ok(Reply::Ephemerals(owned.into_iter().filter(|path| path.starts_with(prefix)).collect()))
            }
            ReadOp::CountDescendants { path } => {
                self.check_readable(path.as_str(), caller)?;
                Ok(Reply::Count(self.subtree(path.as_str()).len() as u64 - 1))
            }
        }
    }

    /// Stat of the znode at `path`, which must exist.
    #[must_use]
    pub fn stat(&self, path: &str) -> quorate_types::Stat {
        self.znodes[path].stat(self.children(path).len())
    }

    fn readable_stat(&self, path: &str) -> quorate_types::Stat {
        let data_length = self.readable_data(path).map_or(0, |data| data.len() as u32);
        quorate_types::Stat { data_length, ..self.stat(path) }
    }

    fn check_readable(&self, path: &str, caller: &Caller) -> Result<(), quorate_types::Error> {
        if !self.znodes.contains_key(path) {
            return Err(error(Code::NoNode));
        }
        self.check_permission(path, caller, Perms::READ)
    }

    fn child(&self, parent: &str, name: &str, caller: &Caller, with_stat: bool, with_data: bool) -> Child {
        let path = quorate_types::path::join(parent, name);
        // READ on the parent shows the names of its children. Their data and stats need READ on the child.
        let is_readable = self.permits(&path, caller, Perms::READ);
        Child {
            name: name.to_owned(),
            stat: (is_readable && (with_stat || with_data)).then(|| self.readable_stat(&path)),
            data: (is_readable && with_data).then(|| self.readable_data(&path)),
        }
    }
}
