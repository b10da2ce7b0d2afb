//! Translates a txn of ZooKeeper into a step of the takeover.

use bytes::Bytes;
use quorate_jute::Text;
use quorate_jute::disk::{Created, LogRecord, Txn};
use quorate_types::codec::takeover::step_len;
use quorate_types::limits::HIGHEST_TXN_BYTES;
use quorate_types::takeover::{FollowedChange, FollowedOp, FollowedTxn};
use quorate_types::zookeeper::owner;
use quorate_types::{Acl, NodeKind, TakeoverStep, Zxid};

use super::problem::Problem;
use crate::state::conversion::{RefusedZnode, check_acl, check_data, check_path, session_timeout_ms};
use crate::state::{CONFIG, DIGEST_VERSION, acl_of};

/// Maximum length of a step, which leaves space for the rest of a txn.
const STEP_BYTES_MAX: usize = HIGHEST_TXN_BYTES - 1_024;

/// `after` is ZooKeeper's txn before this one.
pub(super) fn translate(record: &LogRecord<'_>, after: Zxid) -> Result<TakeoverStep, Problem> {
    let LogRecord { session, zxid, time_ms, ref txn, digest } = *record;
    let change = match txn {
        Txn::OpenSession { timeout_ms } => {
            FollowedChange::OpenSession { id: session, timeout_ms: session_timeout_ms(*timeout_ms) }
        }
        Txn::CloseSession { paths: _ } => FollowedChange::CloseSession(session),
        txn => {
            let ops = changes_of(txn).filter_map(|txn| translate_change(txn, record).transpose());
            let refused = |refused: RefusedZnode| Problem::RefusedZnode(refused.to_string());
            FollowedChange::Znodes(ops.collect::<Result<_, _>>().map_err(refused)?)
        }
    };
    let digest = digest.filter(|digest| digest.version == DIGEST_VERSION).map(|digest| digest.value);
    let step = TakeoverStep::Follow(Box::new(FollowedTxn { after, zxid, time_ms, digest, change }));
    if step_len(&step) <= STEP_BYTES_MAX { Ok(step) } else { Err(Problem::LongTxn(zxid)) }
}

/// Whether a client has opened a session or changed a znode. ZooKeeper itself closes sessions and deletes containers.
pub(super) fn is_write_of_client(record: &LogRecord<'_>) -> bool {
    let is_write = |txn: &Txn<'_>| !matches!(txn, Txn::CloseSession { .. } | Txn::Check | Txn::Error);
    record.session.is_some() && changes_of(&record.txn).any(is_write)
}

/// ZooKeeper's new lines `server.N`, if the txn is a `reconfig`.
pub(super) fn new_configuration<'a>(record: &LogRecord<'a>) -> Option<&'a [u8]> {
    match record.txn {
        Txn::SetData { path: Text(Some(CONFIG)), data, .. } => data,
        _ => None,
    }
}

/// The operations of a multi, none if it has failed; or the txn itself.
fn changes_of<'t, 'a>(txn: &'t Txn<'a>) -> impl Iterator<Item = &'t Txn<'a>> {
    match txn {
        Txn::Multi(operations) if operations.contains(&Txn::Error) => &[],
        Txn::Multi(operations) => &operations[..],
        txn => std::slice::from_ref(txn),
    }
    .iter()
}

fn translate_change(txn: &Txn<'_>, record: &LogRecord<'_>) -> Result<Option<FollowedOp>, RefusedZnode> {
    let (Txn::Create(Created { path: Text(path), .. })
    | Txn::Delete { path: Text(path) }
    | Txn::SetData { path: Text(path), .. }
    | Txn::SetAcl { path: Text(path), .. }) = txn
    else {
        return Ok(None);
    };
    let bytes = path.unwrap_or_default();
    let refuse = |reason| RefusedZnode::new(bytes, reason);
    let path = check_path(bytes).map_err(refuse)?;
    let data = |data: Option<&[u8]>| check_data(data).map(|()| data.map(Bytes::copy_from_slice)).map_err(refuse);
    let acl = |entries| -> Result<Acl, _> {
        let acl = acl_of(entries);
        check_acl(&acl).map(|()| acl).map_err(refuse)
    };
    Ok(Some(match txn {
        Txn::Create(created) => FollowedOp::Create {
            path,
            data: data(created.data)?,
            acl: acl(created.acl.as_deref())?,
            // The id of a session can look like the encoding of a TTL or a container.
            kind: match record.session {
                session if session.is_some() && session.0 == created.owner => NodeKind::Ephemeral(session),
                _ => owner::kind(created.owner),
            },
            parent_creations: created.parent_creations.and_then(|count| count.try_into().ok()).unwrap_or(0),
        },
        Txn::SetData { data: new, version, .. } => FollowedOp::SetData { path, data: data(*new)?, version: *version },
        Txn::SetAcl { acl: new, aversion, .. } => {
            FollowedOp::SetAcl { path, acl: acl(new.as_deref())?, aversion: *aversion }
        }
        _ => FollowedOp::Delete { path },
    }))
}
