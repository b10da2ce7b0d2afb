//! AckedWrites: the final state contains every acknowledged write, no refused write, and each write of unknown outcome
//! at most once. It contains no write that a restore has removed.

use std::collections::{BTreeMap, BTreeSet};

use quorate_tree::Tree;
use quorate_types::{Caller, Path, ReadOp, Reply, Response, SessionId, Zxid};

use super::restores::Restores;
use super::tenants;

/// The outcome of a write, according to the responses that its client has received.
#[derive(Clone, Debug, PartialEq, Eq)]
enum WriteStatus {
    Sent,
    /// Executed at this zxid.
    Acknowledged(Zxid),
    Refused,
    Unknown,
}

#[derive(Clone, Debug)]
pub(crate) enum Write {
    /// Creates a znode that only this request creates, and no request deletes.
    Unique { path: String },
    /// Creates a sequential znode with unique data.
    Sequential { token: String },
    /// Sets a register that only this client writes. Values ascend. Unless `is_ordered`, a write of unknown outcome may
    /// take effect after writes on a later connection.
    Register { path: String, value: u64, is_ordered: bool },
}

#[derive(Default)]
pub(crate) struct Writes {
    unique: BTreeMap<String, WriteStatus>,
    /// By token: the status and, after an acknowledgement, the path.
    sequential: BTreeMap<String, (WriteStatus, Option<String>)>,
    /// Tokens of requests that had an unknown outcome. If a repetition is refused, the first request may still have
    /// succeeded.
    unresolved: BTreeSet<String>,
    /// By path: all values that were sent, in order.
    registers: BTreeMap<String, Vec<(u64, WriteStatus)>>,
    /// Paths of the registers whose writes are not ordered across connections.
    unordered: BTreeSet<String>,
    pub(crate) acknowledged: u64,
    pub(crate) refused: u64,
    pub(crate) unknown: u64,
}

impl Writes {
    pub(crate) fn on_send(&mut self, write: &Write) {
        match write {
            Write::Unique { path } => drop(self.unique.insert(path.clone(), WriteStatus::Sent)),
            Write::Sequential { token } => drop(self.sequential.insert(token.clone(), (WriteStatus::Sent, None))),
            Write::Register { path, value, is_ordered } => {
                self.registers.entry(path.clone()).or_default().push((*value, WriteStatus::Sent));
                self.unordered.extend((!is_ordered).then(|| path.clone()));
            }
        }
    }

    /// A write got a response, which shows the state at `zxid`.
    pub(crate) fn on_reply(&mut self, write: &Write, zxid: Zxid, response: &Response) {
        let is_unresolved = matches!(write, Write::Sequential { token } if self.unresolved.contains(token));
        let status = match response {
            // A cached reply reports an earlier txn.
            Ok(Reply::Created { stat, .. }) => WriteStatus::Acknowledged(stat.czxid),
            Ok(_) => WriteStatus::Acknowledged(zxid),
            Err(_) if is_unresolved => WriteStatus::Unknown,
            Err(error) if error.maybe_applied() => WriteStatus::Unknown,
            Err(_) => WriteStatus::Refused,
        };
        self.set_status(write, status);
        if let (Write::Sequential { token }, Ok(Reply::Created { path, .. })) = (write, response) {
            self.sequential.get_mut(token).expect("the write was sent").1 = Some(path.clone());
        }
    }

    /// The connection ended before the response to the write, unless the server has refused the write with that.
    pub(crate) fn on_lost(&mut self, write: &Write) {
        if *self.status_mut(write) == WriteStatus::Refused {
            return;
        }
        if let Write::Sequential { token } = write {
            self.unresolved.insert(token.clone());
        }
        self.set_status(write, WriteStatus::Unknown);
    }

    fn set_status(&mut self, write: &Write, status: WriteStatus) {
        match status {
            WriteStatus::Acknowledged(_) => self.acknowledged += 1,
            WriteStatus::Refused => self.refused += 1,
            WriteStatus::Unknown => self.unknown += 1,
            WriteStatus::Sent => {}
        }
        *self.status_mut(write) = status;
    }

    fn status_mut(&mut self, write: &Write) -> &mut WriteStatus {
        let status = match write {
            Write::Unique { path } => self.unique.get_mut(path),
            Write::Sequential { token } => self.sequential.get_mut(token).map(|(status, _)| status),
            Write::Register { path, value, .. } => self
                .registers
                .get_mut(path)
                .into_iter()
                .flatten()
                .find(|(sent, _)| sent == value)
                .map(|(_, status)| status),
        };
        status.expect("the write was sent")
    }

    /// Compares all writes with the final state.
    pub(crate) fn check(&self, tree: &Tree, restores: &Restores) {
        for (path, status) in &self.unique {
            match status {
                WriteStatus::Acknowledged(zxid) if restores.is_part_of(*zxid, tree.applied()) => {
                    assert!(tree.stat(path).is_some(), "AckedWrites: {path} was acknowledged, but does not exist")
                }
                WriteStatus::Acknowledged(_) => {
                    assert!(tree.stat(path).is_none(), "RestoreTruth: {path} exists, although a restore has removed it")
                }
                WriteStatus::Refused => {
                    assert!(tree.stat(path).is_none(), "AckedWrites: {path} was refused, but exists")
                }
                WriteStatus::Unknown | WriteStatus::Sent => {}
            }
        }
        self.check_sequential(tree, restores);
        self.check_registers(tree, restores);
    }

    fn check_sequential(&self, tree: &Tree, restores: &Restores) {
        let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for parent in tenants::roots(tree).iter().map(|root| format!("{root}/seq")) {
            for (name, data) in children(tree, &parent) {
                found.entry(data).or_default().push(format!("{parent}/{name}"));
            }
        }
        for (token, (status, path)) in &self.sequential {
            let found_paths = found.remove(token).unwrap_or_default();
            // A restore replaces the cached replies, too: a request that is repeated after a restore is executed again.
            let created = found_paths.iter().map(|path| tree.stat(path).expect("the path was found").czxid);
            let restores_before: BTreeSet<Zxid> = created.map(|zxid| restores.last(zxid)).collect();
            assert_eq!(found_paths.len(), restores_before.len(), "AckedWrites: {token} exists twice: {found_paths:?}");
            match status {
                WriteStatus::Acknowledged(zxid) => {
                    if restores.is_part_of(*zxid, tree.applied()) {
                        let path = path.as_ref().expect("an acknowledged write has a path");
                        let exists = found_paths.contains(path);
                        assert!(exists, "AckedWrites: {token} was acknowledged as {path}, found {found_paths:?}");
                    } else {
                        // The restore may have brought back what the same request created before an earlier restore.
                        let exists = restores_before.contains(&restores.last(*zxid));
                        assert!(!exists, "RestoreTruth: {token} exists, although a restore has removed it");
                    }
                }
                WriteStatus::Refused => {
                    assert!(found_paths.is_empty(), "AckedWrites: {token} was refused, but exists: {found_paths:?}")
                }
                WriteStatus::Unknown | WriteStatus::Sent => {}
            }
        }
        assert!(found.is_empty(), "AckedWrites: znodes that no client has created: {found:?}");
    }

    fn check_registers(&self, tree: &Tree, restores: &Restores) {
        for (path, sent) in &self.registers {
            let value: Option<u64> = data(tree, path).map(|text| {
                text.split_whitespace().next().and_then(|value| value.parse().ok()).expect("a register holds a number")
            });
            let is_part = |status: &WriteStatus| match status {
                WriteStatus::Acknowledged(zxid) => restores.is_part_of(*zxid, tree.applied()),
                _ => false,
            };
            let acknowledged = sent.iter().filter(|(_, status)| is_part(status)).map(|(v, _)| *v).max();
            let status = |value| sent.iter().find(|(v, _)| *v == value).map(|(_, status)| status.clone());
            let may_be_late = self.unordered.contains(path) && value.and_then(status) == Some(WriteStatus::Unknown);
            assert!(
                value >= acknowledged || may_be_late,
                "AckedWrites: {path} holds {value:?}, but {acknowledged:?} was acknowledged"
            );
            if let Some(value) = value {
                let status =
                    status(value).unwrap_or_else(|| panic!("AckedWrites: {path} holds {value}, which was never sent"));
                assert_ne!(status, WriteStatus::Refused, "AckedWrites: {path} holds {value}, which was refused");
            }
        }
    }
}

fn read(tree: &Tree, op: &ReadOp) -> Response {
    tree.read(op, &Caller::server(), SessionId::NONE)
}

pub(crate) fn data(tree: &Tree, path: &str) -> Option<String> {
    match read(tree, &ReadOp::Get { path: Path::new(path).unwrap() }) {
        Ok(Reply::Data { data, .. }) => Some(String::from_utf8(data.unwrap_or_default().to_vec()).unwrap()),
        _ => None,
    }
}

fn children(tree: &Tree, path: &str) -> Vec<(String, String)> {
    let mut all = Vec::new();
    let mut after = String::new();
    loop {
        let path = Path::new(path).unwrap();
        let op = ReadOp::Children { path, after, limit: 100, with_stat: false, with_data: true };
        let Ok(Reply::Children { children, more, .. }) = read(tree, &op) else { return all };
        all.extend(children.iter().map(|child| {
            let data = child.data.clone().flatten().unwrap_or_default();
            (child.name.clone(), String::from_utf8(data.to_vec()).unwrap())
        }));
        if !more {
            return all;
        }
        after = children.last().expect("a page before another page has children").name.clone();
    }
}
