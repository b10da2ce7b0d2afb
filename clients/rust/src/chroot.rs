//! `Chroot`: a path prefix that callers do not see. The prefix is added to paths in requests, and removed from paths in
//! replies.
//!
//! Invariant: a client with a chroot reaches no path outside of it, and its callers receive paths without the prefix.

use std::sync::Arc;

use quorate_proto::v1;
use v1::multi_operation::Operation as Change;
use v1::multi_result::Result as Outcome;
use v1::read_operation::Operation as Read;

use crate::dispatch::operation::{WireOperation, WireReply};
use crate::{Error, Reason};

/// The prefix begins with a slash and does not end with one; `None` is the whole tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Chroot(Option<Arc<str>>);

impl Chroot {
    /// Returns the chroot at `path` below this chroot.
    pub(crate) fn join(&self, path: &str) -> Result<Chroot, Error> {
        if path == "/" {
            return Ok(self.clone());
        }
        let is_valid = path.starts_with('/')
            && path[1..].split('/').all(|segment| !matches!(segment, "" | "." | "..") && !segment.contains('\0'));
        if !is_valid {
            return Err(Error::new(
                Reason::InvalidPath,
                format!("{path} cannot be a chroot: write a path such as /a/b"),
            ));
        }
        Ok(Chroot(Some(self.to_server(path.to_owned()).into())))
    }

    /// Translates a client's path to the servers' path.
    pub(crate) fn to_server(&self, path: String) -> String {
        match &self.0 {
            Some(root) if path == "/" => root.as_ref().to_owned(),
            Some(root) if path.starts_with('/') => format!("{root}{path}"),
            // A malformed path stays malformed: the prefix must not make it valid.
            Some(_) | None => path,
        }
    }

    /// Translates a server's path to the client's path.
    pub(crate) fn to_client(&self, path: String) -> String {
        let Some(root) = &self.0 else { return path };
        match path.strip_prefix(root.as_ref()) {
            Some("") => "/".to_owned(),
            Some(rest) if rest.starts_with('/') => rest.to_owned(),
            Some(_) | None => path,
        }
    }

    fn add_prefix(&self, path: &mut String) {
        if self.0.is_some() {
            *path = self.to_server(std::mem::take(path));
        }
    }

    fn remove_prefix(&self, path: &mut String) {
        if self.0.is_some() {
            *path = self.to_client(std::mem::take(path));
        }
    }

    /// Adds the prefix to the paths of a request.
    pub(crate) fn add_to_request(&self, operation: &mut WireOperation) {
        if self.0.is_none() {
            return;
        }
        match operation {
            WireOperation::Get(request) => self.add_prefix(&mut request.path),
            WireOperation::SetData(request) => self.add_prefix(&mut request.path),
            WireOperation::Create(request) => self.add_prefix(&mut request.path),
            WireOperation::Delete(request) => self.add_prefix(&mut request.path),
            WireOperation::Exists(request) => self.add_prefix(&mut request.path),
            WireOperation::ListChildren(request) => self.add_prefix(&mut request.path),
            WireOperation::GetAcl(request) => self.add_prefix(&mut request.path),
            WireOperation::SetAcl(request) => self.add_prefix(&mut request.path),
            WireOperation::CountDescendants(request) => self.add_prefix(&mut request.path),
            WireOperation::CheckAccess(request) => self.add_prefix(&mut request.path),
            WireOperation::Watch(request) => self.add_prefix(&mut request.path),
            WireOperation::Multi(request) => {
                for write in request.operations.iter_mut().filter_map(|write| write.operation.as_mut()) {
                    self.add_to_write(write);
                }
            }
            WireOperation::MultiRead(request) => {
                for read in request.operations.iter_mut().filter_map(|read| read.operation.as_mut()) {
                    self.add_to_read(read);
                }
            }
            WireOperation::GetEphemerals(request) => {
                // An empty prefix selects all paths. A prefix without a leading slash matches no path. It is sent
                // unchanged: with the chroot `/app` before it, `x` would match `/appx`, which is outside of the chroot.
                let prefix = if request.prefix.is_empty() { "/" } else { &request.prefix };
                if prefix.starts_with('/') {
                    request.prefix = format!("{}{prefix}", self.0.as_deref().unwrap_or_default());
                }
            }
            WireOperation::Sync(_)
            | WireOperation::Open(_)
            | WireOperation::Close(_)
            | WireOperation::KeepAlive(_)
            | WireOperation::CancelWatch(_) => {}
        }
    }

    fn add_to_write(&self, operation: &mut Change) {
        match operation {
            Change::Create(request) => self.add_prefix(&mut request.path),
            Change::SetData(request) => self.add_prefix(&mut request.path),
            Change::Delete(request) => self.add_prefix(&mut request.path),
            Change::SetAcl(request) => self.add_prefix(&mut request.path),
            Change::Check(request) => self.add_prefix(&mut request.path),
        }
    }

    fn add_to_read(&self, operation: &mut Read) {
        match operation {
            Read::Get(request) => self.add_prefix(&mut request.path),
            Read::Exists(request) => self.add_prefix(&mut request.path),
            Read::ListChildren(request) => self.add_prefix(&mut request.path),
            Read::GetAcl(request) => self.add_prefix(&mut request.path),
        }
    }

    /// Removes the prefix from the paths of a reply.
    pub(crate) fn remove_from_reply(&self, reply: &mut WireReply) {
        if self.0.is_none() {
            return;
        }
        match reply {
            WireReply::Create(created) => self.remove_prefix(&mut created.path),
            WireReply::Multi(multi) => {
                for result in &mut multi.results {
                    self.remove_from_result(result);
                }
            }
            WireReply::MultiRead(multi) => {
                for result in &mut multi.results {
                    self.remove_from_result(result);
                }
            }
            WireReply::GetEphemerals(listed) => {
                for path in &mut listed.paths {
                    self.remove_prefix(path);
                }
            }
            WireReply::Error(error) => {
                if let Some(path) = &mut error.path {
                    self.remove_prefix(path);
                }
            }
            // Other replies have no paths: children have names only.
            _ => {}
        }
    }

    fn remove_from_result(&self, result: &mut v1::MultiResult) {
        match &mut result.result {
            Some(Outcome::Create(created)) => self.remove_prefix(&mut created.path),
            Some(Outcome::Error(error)) => {
                if let Some(path) = &mut error.path {
                    self.remove_prefix(path);
                }
            }
            Some(_) | None => {}
        }
    }

    /// Removes the prefix from the path of an error.
    pub(crate) fn remove_from_error(&self, error: Error) -> Error {
        if self.0.is_some() { error.map_path(|path| self.to_client(path)) } else { error }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_translated_both_ways() {
        let root = Chroot::default().join("/app").and_then(|app| app.join("/x")).expect("valid");
        for (inside, outside) in [("/", "/app/x"), ("/a", "/app/x/a"), ("/a/b", "/app/x/a/b")] {
            assert_eq!(root.to_server(inside.to_owned()), outside);
            assert_eq!(root.to_client(outside.to_owned()), inside);
        }
        assert_eq!(root.to_server("a".to_owned()), "a", "malformed, so not /app/xa");
        assert_eq!(root.to_client("/app/xa".to_owned()), "/app/xa", "a sibling, not a descendant");
        assert_eq!(Chroot::default().join("/"), Ok(Chroot::default()));
        for invalid in ["", "app", "/app/", "//app", "/app/../x", "/."] {
            let error = Chroot::default().join(invalid).expect_err("malformed");
            assert_eq!(error.reason(), Reason::InvalidPath, "{invalid}");
        }
    }

    #[test]
    fn requests_get_the_prefix() {
        let root = Chroot::default().join("/app").expect("valid");
        let path = || "/a".to_owned();
        let mut operations = [
            WireOperation::Get(v1::GetRequest { path: path(), ..Default::default() }),
            WireOperation::CheckAccess(v1::CheckAccessRequest { path: path(), ..Default::default() }),
            WireOperation::GetEphemerals(v1::GetEphemeralsRequest { prefix: path(), ..Default::default() }),
        ];
        for operation in &mut operations {
            root.add_to_request(operation);
            assert!(format!("{operation:?}").contains("\"/app/a\""), "{operation:?}");
        }
    }

    #[test]
    fn prefix_of_ephemerals_stays_inside() {
        let root = Chroot::default().join("/app").expect("valid");
        for (inside, outside) in [("", "/app/"), ("/x", "/app/x"), ("x", "x")] {
            let request = v1::GetEphemeralsRequest { prefix: inside.to_owned(), options: None };
            let mut operation = WireOperation::GetEphemerals(request);
            root.add_to_request(&mut operation);
            let expected = v1::GetEphemeralsRequest { prefix: outside.to_owned(), options: None };
            assert_eq!(operation, WireOperation::GetEphemerals(expected));
        }
    }
}
