//! Translates paths between the tree and the view of a tenant, whose root is `/`.

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::String;

use crate::path::PathError;
use crate::{
    Error, ExplanationQuery, HistoryQuery, LocalOp, Op, Path, PreviousWatches, ReadOp, Reply, Response, SizeQuery,
    StreamTree, StreamWatch, TenantName, Update, WatchOp, WriteOp,
};

impl TenantName {
    /// Translates the paths of an operation into paths of the tree.
    ///
    /// # Errors
    /// [`PathError::TooLong`].
    pub fn enter(&self, op: &mut Op) -> Result<(), PathError> {
        match op {
            Op::Update(Update::Write(write)) => self.enter_write(write),
            Op::Update(Update::Multi(writes)) => writes.iter_mut().try_for_each(|write| self.enter_write(write)),
            Op::Update(Update::DeleteTree { path, .. })
            | Op::Local(LocalOp::Watch(WatchOp::Create(StreamWatch { path, .. })))
            | Op::Local(LocalOp::History(HistoryQuery { path, .. }))
            | Op::Local(LocalOp::Explain(ExplanationQuery { path, .. }))
            | Op::Local(LocalOp::Size(SizeQuery { path, .. }))
            | Op::Local(LocalOp::StreamTree(StreamTree { path, .. })) => self.enter_path(path),
            Op::Local(LocalOp::Read { op, .. }) => self.enter_read(op),
            Op::Local(LocalOp::MultiRead(read)) => read.ops.iter_mut().try_for_each(|op| self.enter_read(op)),
            Op::Local(LocalOp::Watch(WatchOp::AddPersistent { path, .. } | WatchOp::RemoveWatches { path, .. })) => {
                self.enter_path(path)
            }
            Op::Local(LocalOp::Watch(WatchOp::Restore(watches))) => {
                let PreviousWatches { data, exists, children, persistent, recursive, .. } = &mut **watches;
                let mut paths = [data, exists, children, persistent, recursive].into_iter().flatten();
                paths.try_for_each(|path| self.enter_path(path))
            }
            Op::Update(
                Update::OpenSession { .. }
                | Update::BindSession
                | Update::CloseSession
                | Update::Restore(_)
                | Update::Tenant(_)
                | Update::Takeover(_),
            )
            | Op::Reconfigure(_)
            | Op::EndSession(_)
            | Op::Leader(_)
            | Op::Local(
                LocalOp::Sync
                | LocalOp::AttachSession { .. }
                | LocalOp::Touch
                | LocalOp::Watch(WatchOp::Cancel(_) | WatchOp::UpdateCaller)
                | LocalOp::Snapshot
                | LocalOp::Status
                | LocalOp::Inspect(_)
                | LocalOp::Tenants(_),
            ) => Ok(()),
        }
    }

    fn enter_write(&self, write: &mut WriteOp) -> Result<(), PathError> {
        match write {
            WriteOp::Create { path, mode, .. } if mode.is_sequential() => {
                // The digits follow this prefix. If it is `/`, the slash stays: the new znode has to be below the root,
                // not beside it.
                *path = Path::new_sequential_prefix(format!("{}{path}", self.root()))?;
                Ok(())
            }
            WriteOp::Create { path, .. }
            | WriteOp::Delete { path, .. }
            | WriteOp::SetData { path, .. }
            | WriteOp::SetAcl { path, .. }
            | WriteOp::Check { path, .. } => self.enter_path(path),
        }
    }

    fn enter_path(&self, path: &mut Path) -> Result<(), PathError> {
        *path = path.within(self.root())?;
        Ok(())
    }

    fn enter_read(&self, op: &mut ReadOp) -> Result<(), PathError> {
        match op {
            ReadOp::Get { path }
            | ReadOp::Exists { path }
            | ReadOp::Children { path, .. }
            | ReadOp::ChildNames { path }
            | ReadOp::GetAcl { path }
            | ReadOp::Blocker { path, .. }
            | ReadOp::Access { path }
            | ReadOp::CountDescendants { path } => self.enter_path(path),
            ReadOp::Ephemerals { prefix } => {
                // A blank prefix matches all paths. In any other prefix, spaces are compared like letters.
                let inside = if prefix.trim_ascii().is_empty() { "" } else { prefix.as_str() };
                *prefix = format!("{}{inside}", self.root());
                Ok(())
            }
        }
    }

    /// Translates a path of the tree into the tenant's view. Paths outside of the tenant stay as they are.
    #[must_use]
    pub fn leave<'a>(&self, path: &'a str) -> &'a str {
        match path.strip_prefix(self.root()) {
            Some("") => "/",
            Some(inside) if inside.starts_with('/') => inside,
            Some(_) | None => path,
        }
    }

    /// Translates the paths of a response into the tenant's view.
    ///
    /// # Errors
    /// The error of the response.
    pub fn leave_response(&self, response: Response) -> Response {
        let mut reply = response.map_err(|error| self.leave_error(error))?;
        match &mut reply {
            Reply::Created { path, .. } => self.leave_path(path),
            Reply::Ephemerals(paths) => {
                for path in paths.iter_mut() {
                    self.leave_path(path);
                }
            }
            Reply::History(page) => {
                for change in &mut page.changes {
                    self.leave_path(&mut change.event.path);
                }
            }
            Reply::Size(size) => {
                for child in &mut size.biggest {
                    for path in child.mostly_in.iter_mut().chain([&mut child.path]) {
                        self.leave_path(path);
                    }
                }
            }
            Reply::Verdicts(verdicts) => {
                for verdict in verdicts.iter_mut() {
                    match &mut verdict.outcome {
                        Ok(permit) => self.leave_path(&mut permit.path),
                        Err(error) => *error = self.leave_error(error.clone()),
                    };
                }
            }
            Reply::SessionPage(page) => {
                let paths = page.sessions.iter_mut().flat_map(|session| &mut session.ephemerals);
                for path in paths {
                    self.leave_path(path);
                }
            }
            Reply::Multi(responses) | Reply::MultiRead(responses) => {
                for response in responses {
                    let translated = core::mem::replace(response, Ok(Reply::Checked));
                    *response = self.leave_response(translated);
                }
            }
            // Children have names only. The other replies have no paths that a tenant may see.
            _ => {}
        }
        Ok(reply)
    }

    /// Translates the path of an error, and the paths in its text, into the tenant's view. The errors of a tenant's
    /// callers name only znodes of the tenant.
    #[must_use]
    pub fn leave_error(&self, error: Error) -> Error {
        let translate = |mut path: String| {
            self.leave_path(&mut path);
            path
        };
        error.map_texts(translate, |detail| self.leave_text(&detail))
    }

    fn leave_text(&self, text: &str) -> String {
        let mut translated = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, after)) = rest.split_once(self.root()) {
            translated.push_str(before);
            // The tenant can have znodes whose paths contain the root again. Only the beginning of a path is replaced:
            // the text begins with the path, or has a space before it.
            if translated.is_empty() || translated.ends_with(' ') {
                translated.push('/');
                rest = after.strip_prefix('/').unwrap_or(after);
            } else {
                translated.push_str(self.root());
                rest = after;
            }
        }
        translated.push_str(rest);
        translated
    }

    fn leave_path(&self, path: &mut String) {
        let inside = self.leave(path);
        if inside.len() < path.len() {
            *path = inside.to_owned();
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::{Code, CreateMode, Precondition, Stat};

    fn shop() -> TenantName {
        TenantName::new("shop").unwrap()
    }

    #[test]
    fn operations_are_moved_below_the_root_of_the_tenant() {
        let path = |path: &str| Path::new(path).unwrap();
        let delete = |at: &str| WriteOp::Delete { path: path(at), precondition: Precondition::None };
        let read = |op: ReadOp| Op::from(LocalOp::Read { op, watch: false });
        let ephemerals = |prefix: &str| read(ReadOp::Ephemerals { prefix: prefix.to_owned() });
        for (mut op, expected) in [
            (read(ReadOp::Get { path: path("/") }), read(ReadOp::Get { path: path("/tenants/shop") })),
            (read(ReadOp::Get { path: path("/a/b") }), read(ReadOp::Get { path: path("/tenants/shop/a/b") })),
            (ephemerals(" "), ephemerals("/tenants/shop")),
            (ephemerals("/a"), ephemerals("/tenants/shop/a")),
            (ephemerals("/a "), ephemerals("/tenants/shop/a ")),
            (Update::Multi(vec![delete("/a")]).into(), Update::Multi(vec![delete("/tenants/shop/a")]).into()),
            (LocalOp::Sync.into(), LocalOp::Sync.into()),
        ] {
            shop().enter(&mut op).unwrap();
            assert_eq!(op, expected);
        }
        let longest = path(&format!("/{}", "x".repeat(crate::limits::PATH_BYTES_MAX - 1)));
        assert!(matches!(shop().enter(&mut read(ReadOp::Get { path: longest })), Err(PathError::TooLong { .. })));
    }

    #[test]
    fn sequential_paths_in_a_tenant_leave_space_for_their_suffix() {
        let enter = |path: &str| {
            let path = Path::new_sequential_prefix(path).unwrap();
            let mode = CreateMode::PersistentSequential;
            let create = WriteOp::Create { path, data: None, acl: vec![], mode, parents: false };
            let mut op = Op::from(create);
            shop().enter(&mut op).map(|()| op)
        };
        for (path, expected) in [("/", "/tenants/shop/"), ("/a", "/tenants/shop/a"), ("/a/", "/tenants/shop/a/")] {
            let Ok(Op::Update(Update::Write(create))) = enter(path) else { panic!("{path}") };
            assert_eq!(create.path().as_str(), expected);
        }
        let longest = format!("/{}", "x".repeat(crate::limits::PATH_BYTES_MAX - "/tenants/shop/0123456789".len()));
        assert!(enter(&longest).is_ok());
        assert!(matches!(enter(&(longest + "x")), Err(PathError::TooLong { .. })));
    }

    #[test]
    fn responses_show_paths_of_the_tenant() {
        let created = |path: &str| Reply::Created { path: path.to_owned(), stat: Stat::default() };
        let failed = |path: &str| Error::at(Code::NoNode, path, format!("its parent {path} does not exist"));
        let response = Ok(Reply::Multi(vec![Ok(created("/tenants/shop/a")), Err(failed("/tenants/shop"))]));
        let expected = Ok(Reply::Multi(vec![Ok(created("/a")), Err(failed("/"))]));
        assert_eq!(shop().leave_response(response), expected);
        assert_eq!(shop().leave("/tenants/shops/a"), "/tenants/shops/a");
    }

    #[test]
    fn errors_keep_the_root_inside_paths() {
        let check = |detail: &str, expected: &str| {
            assert_eq!(shop().leave_error(Error::new(Code::NoNode, detail)).detail(), expected);
        };
        check("no /tenants/shop/tenants/shop/a", "no /tenants/shop/a");
        check("no /tenants/shop/a/tenants/shop in /tenants/shop", "no /a/tenants/shop in /");
        check("/tenants/shop/a-/tenants/shop/tenants/shop is gone", "/a-/tenants/shop/tenants/shop is gone");
    }
}
