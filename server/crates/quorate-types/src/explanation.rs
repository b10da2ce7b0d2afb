//! `Verdict`: why a caller may or may not do something at a path.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::{AclEntry, Caller, Error, Path};

#[derive(Clone, Debug, PartialEq)]
pub struct ExplanationQuery {
    /// The znode need not exist.
    pub path: Path,
    /// The caller to explain, instead of that of the request.
    pub other: Option<Arc<Caller>>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    pub action: &'static str,
    /// The error is that of the real request.
    pub outcome: Result<Permit, Error>,
}

impl Verdict {
    #[must_use]
    pub fn text_bytes(&self) -> usize {
        match &self.outcome {
            Ok(Permit { path, entries }) => path.len() + entries.iter().map(|entry| entry.id.len()).sum::<usize>(),
            Err(error) => error.detail().len(),
        }
    }
}

/// What allows an action.
#[derive(Clone, Debug, PartialEq)]
pub struct Permit {
    /// The znode whose ACL decides.
    pub path: String,
    /// Those that give the caller the needed permission. Empty if it passes every ACL.
    pub entries: Vec<AclEntry>,
}
