//! Reads of the tree.

pub(crate) mod counts;
pub(crate) mod long_lists;

use alloc::string::String;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::codec::STAT_BYTES;
use quorate_types::limits::{CHILDREN_PAGE_MAX, PAGE_BYTES_MAX};
use quorate_types::{Caller, Child, Code, Error, MultiRead, ReadOp, Reply, Response, SessionId};

use crate::limits;
use crate::work_budget::WorkBudget;

/// The maximum work of a multi-read is this multiple of its `bytes_max` ([`WorkBudget`] measures work in bytes). So a
/// multi-read with the size of a page may spend the budget of a whole turn.
const WORK_PER_RESULT_BYTE: usize = limits::WORK_BUDGET_BYTES / PAGE_BYTES_MAX;

/// Executes one read, and charges its work to `budget`.
pub(crate) fn read(tree: &Tree, op: &ReadOp, caller: &Caller, session: SessionId, budget: &mut WorkBudget) -> Response {
    let response = tree.read(op, caller, session);
    budget.charge_response(&response);
    budget.charge_znodes(match op {
        ReadOp::Ephemerals { .. } => tree.session(session).map_or(0, |session| session.ephemerals as usize),
        // `Counts` handles single counts. A count in a multi-read visits at most as many znodes as a page has.
        ReadOp::CountDescendants { .. } => CHILDREN_PAGE_MAX as usize,
        ReadOp::ChildNames { path } => match &response {
            Ok(Reply::ChildNames { names, .. }) => names.len(),
            // Other errors than `TooLarge` are found before any name is read.
            Err(error) if error.code() != Code::TooLarge => 0,
            _ => tree.stat(path.as_str()).map_or(0, |stat| stat.num_children as usize),
        },
        ReadOp::Blocker { .. } => match &response {
            Ok(Reply::Children { stat, more: false, .. }) => stat.num_children as usize,
            _ => 0,
        },
        ReadOp::Get { .. }
        | ReadOp::Exists { .. }
        | ReadOp::Children { .. }
        | ReadOp::GetAcl { .. }
        | ReadOp::Access { .. } => 0,
    });
    response
}

/// Executes reads until their results have the maximum size, or until they have done the maximum work. The remaining
/// reads fail with [`Code::TooLarge`].
pub(crate) fn multi_read(
    tree: &Tree,
    MultiRead { ops, bytes_max }: &MultiRead,
    caller: &Caller,
    session: SessionId,
    budget: &mut WorkBudget,
) -> Response {
    let mut free_bytes = *bytes_max;
    let mut own_work = WorkBudget::default();
    let read_next = |op| {
        let detail = "the reads up to this one exceed the limit of a multi-read; send fewer, or each on its own";
        let full = || Error::new(Code::TooLarge, detail);
        if free_bytes == 0 || own_work.has_spent(WORK_PER_RESULT_BYTE * bytes_max) {
            return Err(full());
        }
        let response = read(tree, op, caller, session, &mut own_work);
        match free_bytes.checked_sub(response.as_ref().map_or(0, size_of_reply)) {
            Some(left) => {
                free_bytes = left;
                response
            }
            None => {
                free_bytes = 0;
                Err(full())
            }
        }
    };
    let responses = ops.iter().map(read_next).collect();
    budget.charge(own_work);
    Ok(Reply::MultiRead(responses))
}

/// Bytes of a reply that count towards the `bytes_max` of a multi-read: data, names, paths, ACL entries, and the stats
/// of children.
fn size_of_reply(reply: &Reply) -> usize {
    let data = |child: &Child| child.data.iter().flatten().map(Bytes::len).sum::<usize>();
    let size_of_child = |child: &Child| child.name.len() + child.stat.map_or(0, |_| STAT_BYTES) + data(child);
    match reply {
        Reply::Data { data, .. } => data.as_ref().map_or(0, Bytes::len),
        Reply::Children { children, .. } => children.iter().map(size_of_child).sum(),
        Reply::ChildNames { names, .. } => names.bytes(),
        Reply::Ephemerals(paths) => paths.iter().map(String::len).sum(),
        Reply::Acl { acl: entries, .. } | Reply::Access { entries, .. } => {
            entries.iter().map(|entry| entry.scheme.len() + entry.id.len()).sum()
        }
        _ => 0,
    }
}
