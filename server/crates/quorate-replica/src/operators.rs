//! `Operators`: who may take backups, restore them, change the members, and see or end the sessions of others.
//!
//! Each of these reveals or replaces znodes regardless of their ACLs. An auth file says who may do that. Without one,
//! every caller has the scopes, so the ACLs decide, as the permissions of files do for `tar`: an operator is a caller
//! whom none of them restricts. Any client can set an ACL, so the server has a password for the super user.

use alloc::format;
use alloc::string::String;

use quorate_tree::{CONFIG, acl};
use quorate_types::{Caller, Code, Error, Features, Inspection, LeaderOp, LocalOp, Op, Perms, Restore, Update};

use crate::context::Context;
use crate::unanswered::Requester;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Operators {
    /// The callers with the scopes. For a server with an auth file, in a trusted network, or in a test.
    #[default]
    ByScope,
    /// Only those of them whom no ACL restricts.
    Unrestricted {
        /// The path of the file with the operator's password, for errors.
        password_file: String,
    },
}

/// Checks the caller of an operation, if that is one for operators.
pub(crate) fn check(op: &Op, caller: &Caller, cx: &Context) -> Result<(), Error> {
    match op {
        Op::Update(Update::Restore(Restore::Abort { .. })) => Ok(()),
        Op::Reconfigure(_) if may_reconfigure(caller, cx) => Ok(()),
        // Each step of a restore is checked, because a znode may have become private since the first.
        Op::Update(Update::Restore(_))
        | Op::Reconfigure(_)
        | Op::Local(LocalOp::Snapshot | LocalOp::Inspect(Inspection::Operator))
        | Op::Leader(LeaderOp::Sessions(_))
        | Op::EndSession(_) => check_caller(caller, cx),
        _ => Ok(()),
    }
}

/// On the leader: checks the caller again, because the server that has received the request may have had an outdated
/// tree. A server that knows its operators by their scopes needs no tree for that.
pub(crate) fn check_again(requester: Requester, caller: &Caller, cx: &Context) -> Result<(), Error> {
    let asks_acls = |server| cx.agreement.zab.features_of(server).contains(Features::OPERATORS_BY_ACLS);
    match requester {
        Requester::Remote { server, .. } if !asks_acls(server) => Ok(()),
        Requester::Remote { .. } | Requester::Local(..) => check_caller(caller, cx),
    }
}

/// As in ZooKeeper, the ACL of `/zookeeper/config` can let others than operators change the members.
pub(crate) fn may_reconfigure(caller: &Caller, cx: &Context) -> bool {
    cx.tree.acl(CONFIG).is_some_and(|acl| acl::permits(&acl, caller, Perms::WRITE))
}

fn check_caller(caller: &Caller, cx: &Context) -> Result<(), Error> {
    match &cx.config.operators {
        Operators::Unrestricted { password_file } if !cx.tree.is_unrestricted(caller) => {
            let server = cx.config.server;
            let detail = format!(
                "some znodes have ACLs that restrict you, so this needs the operator's password of server {server}: on \
                 its host, add `--password-file {password_file}`, or send the NAME:PASSWORD in that file"
            );
            Err(Error::new(Code::NoAuth, detail))
        }
        Operators::Unrestricted { .. } | Operators::ByScope => Ok(()),
    }
}
