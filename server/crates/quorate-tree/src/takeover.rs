//! The state of a [`Takeover`], and the txns by which the znodes and sessions follow those of ZooKeeper.
//!
//! ZooKeeper's leader has decided a followed txn, so only its result is checked: a txn that does not fit the state
//! stops the following until ZooKeeper's state is loaded again. Loading takes the steps of a restore.

use alloc::format;
use alloc::vec::Vec;

use quorate_types::codec::takeover::put_takeover;
use quorate_types::takeover::{Comparison, FollowedChange, FollowedOp, FollowedTxn, Phase};
use quorate_types::zookeeper::{self, StoredStat};
use quorate_types::{Change, Code, Error, Takeover, TakeoverStep, TenantId, Zxid, path};
use xxhash_rust::xxh3::xxh3_128;

use crate::apply::Context;
use crate::digest::Digest;
use crate::znode::{self, ZnodeId};
use crate::{Tree, reserved};

/// ZooKeeper's digest of the znodes, for both charsets in which its JVM may hash paths.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ZookeeperDigest {
    utf8: Digest,
    ascii: Digest,
}

/// A txn of ZooKeeper does not fit the state.
struct Misfit;

impl Tree {
    /// `None` unless the ensemble has followed a ZooKeeper ensemble.
    #[must_use]
    pub fn takeover(&self) -> Option<&Takeover> {
        self.takeover.as_ref()
    }

    /// Whether the state has nothing that a client has stored.
    #[must_use]
    pub fn is_unused(&self) -> bool {
        self.znode_count() == reserved::PATHS.len() && self.session_count() == 0
    }

    /// Marks an imported state as ZooKeeper's state at its zxid, for an ensemble that loads it.
    pub fn mark_as_followed(&mut self) {
        self.set_takeover(Some(Takeover { followed: Some(self.applied), ..Takeover::new(Zxid::ZERO) }));
    }

    /// Checks whether a step can be applied at `zxid`. No change of the phase may be pending.
    pub(crate) fn check_takeover(&self, zxid: Zxid, step: &TakeoverStep) -> Result<(), Error> {
        let is_possible = match (step, &self.takeover) {
            (TakeoverStep::Begin(phase), None) => phase.may_follow(None) && self.is_unused(),
            (_, None) => false,
            (TakeoverStep::Begin(phase), Some(takeover)) => {
                phase.may_follow(Some(takeover.phase)) && (!phase.decides() || takeover.relaying.is_empty())
            }
            (TakeoverStep::OpenRelays(_), Some(takeover)) => takeover.phase == Phase::Following,
            (TakeoverStep::CloseRelays { closing, .. }, Some(takeover)) => {
                takeover.phase == Phase::Closing && takeover.since == *closing
            }
            (TakeoverStep::Follow(txn), Some(takeover)) => takeover.phase.follows() && txn.zxid < zxid,
        };
        if is_possible {
            return Ok(());
        }
        let phase = self.takeover.as_ref().map_or("none", |takeover| takeover.phase.name());
        Err(Error::new(Code::Unavailable, format!("the step does not fit the phase of the takeover, which is {phase}")))
    }

    pub(crate) fn apply_takeover(&mut self, zxid: Zxid, step: &TakeoverStep, changes: &mut Vec<Change>) {
        let mut takeover = self.takeover.clone().unwrap_or_else(|| Takeover::new(zxid));
        match step {
            TakeoverStep::Begin(phase) => {
                assert!(!phase.decides() || takeover.relaying.is_empty(), "{phase:?} begins in {takeover:?}");
                if (takeover.phase, *phase) == (Phase::Returning, Phase::Following) {
                    // The export may differ from this state, for example in the kinds of znodes.
                    takeover.followed = None;
                    takeover.compared = None;
                }
                if !matches!(phase, Phase::Following | Phase::Ended) {
                    // ZooKeeper's state must not replace a state that this ensemble decides, nor a backup ZooKeeper's.
                    self.end_restore();
                }
                takeover.phase = *phase;
                takeover.since = zxid;
            }
            TakeoverStep::OpenRelays(server) => drop(takeover.relaying.insert(*server)),
            TakeoverStep::CloseRelays { server, closing: _ } => drop(takeover.relaying.remove(server)),
            // Repeated, or after a txn that was refused.
            TakeoverStep::Follow(txn) if takeover.followed != Some(txn.after) => return,
            TakeoverStep::Follow(txn) => {
                takeover.followed = self.follow(txn, changes).ok().map(|()| txn.zxid);
                // Watches resume by the zxids of the log.
                for change in changes.iter_mut() {
                    change.zxid = zxid;
                }
                if let Some((theirs, ours)) = txn.digest.zip(self.zookeeper_digest) {
                    let [in_utf8, in_ascii] = [ours.utf8, ours.ascii].map(|ours| theirs == ours.0 as u64);
                    let is_equal = in_utf8 || in_ascii;
                    let needs_ascii = in_ascii && !in_utf8;
                    takeover.compared = Some(Comparison { zxid: txn.zxid, is_equal, needs_ascii });
                }
            }
        }
        self.set_takeover(Some(takeover));
    }

    fn follow(&mut self, txn: &FollowedTxn, changes: &mut Vec<Change>) -> Result<(), Misfit> {
        let context = Context { zxid: txn.zxid, time_ms: txn.time_ms, index: 0 };
        match &txn.change {
            FollowedChange::OpenSession { id, timeout_ms } if id.is_some() && self.session(*id).is_none() => {
                self.open_session(*id, *timeout_ms, zookeeper::password(*id), TenantId::NONE);
            }
            FollowedChange::CloseSession(id) if self.session(*id).is_some() => {
                self.close_session(context, *id, changes)
            }
            // ZooKeeper closes a session twice if its client closes it while it expires.
            FollowedChange::OpenSession { .. } | FollowedChange::CloseSession(_) => {}
            FollowedChange::Znodes(ops) => {
                for op in ops.iter().filter(|op| !reserved::is_own_znode(op.path().as_str())) {
                    let index = changes.len() as u32;
                    changes.extend(self.follow_op(Context { index, ..context }, op)?);
                }
            }
        }
        Ok(())
    }

    fn follow_op(&mut self, context: Context, op: &FollowedOp) -> Result<Option<Change>, Misfit> {
        let path = op.path().as_str();
        match (op, self.lookup(path)) {
            (FollowedOp::Create { path: _, data, acl, kind, parent_creations }, None) => {
                let parent = &self.slab[path::parent(path).and_then(|parent| self.lookup(parent)).ok_or(Misfit)?];
                let creations = parent.creations() + 1;
                let has_owner = !kind.owner().is_some() || self.session(kind.owner()).is_some();
                if parent.kind().owner().is_some() || !has_owner || u64::from(*parent_creations) > creations {
                    return Err(Misfit);
                }
                Ok(Some(self.create(context, path, data.as_ref(), acl, *kind, creations)))
            }
            (FollowedOp::Delete { .. }, Some(id)) if self.slab[id].num_children() == 0 && !reserved::contains(path) => {
                Ok(Some(self.delete(context, id, path)))
            }
            (FollowedOp::SetData { data, version, .. }, Some(id))
                if *version == znode::next_version(self.slab[id].version) =>
            {
                Ok(Some(self.set_data(context, path, data.as_ref(), *version)))
            }
            (FollowedOp::SetAcl { acl, aversion, .. }, Some(id))
                if *aversion == znode::next_version(self.slab[id].aversion) =>
            {
                self.set_acl(context, path, acl, *aversion);
                Ok(None)
            }
            _ => Err(Misfit),
        }
    }

    /// Completes ZooKeeper's state, which was just loaded, by what the `replaced` state has besides a copy of it.
    pub(crate) fn begin_copy(&mut self, takeover: Takeover, replaced: &Tree, context: Context) {
        // Only a state that was decoded as ZooKeeper's has ZooKeeper's digest.
        let followed = self.zookeeper_digest.and(self.takeover.as_ref()).and_then(|loaded| loaded.followed);
        self.set_takeover(Some(Takeover { followed, compared: None, ..takeover }));
        self.hide_from_zookeeper(|tree| tree.keep_registry(replaced, context));
    }

    /// Runs `create`, which may create the registry. The stat of its parent stays, because it is in ZooKeeper's digest.
    pub(crate) fn hide_from_zookeeper<T>(&mut self, create: impl FnOnce(&mut Tree) -> T) -> T {
        let parent = self.lookup(reserved::ZOOKEEPER).expect("every state has the reserved znodes");
        let creations = self.slab[parent].creations();
        let pzxid = self.slab[parent].pzxid();
        let created = create(self);
        self.update_stat(parent, reserved::ZOOKEEPER, |tree| {
            tree.slab[parent].set_creations_and_pzxid(creations, pzxid)
        });
        created
    }

    /// Sets the state of the takeover from a snapshot, before the first znode.
    pub(crate) fn load_takeover(&mut self, takeover: Takeover) {
        self.zookeeper_digest = Some(ZookeeperDigest::default());
        self.set_takeover(Some(takeover));
    }

    pub(crate) fn set_takeover(&mut self, takeover: Option<Takeover>) {
        self.digest.subtract(self.takeover.as_ref().map_or(0, digest_term));
        self.digest.add(takeover.as_ref().map_or(0, digest_term));
        let is_copy = takeover.as_ref().is_some_and(|takeover| takeover.phase.follows() && takeover.followed.is_some());
        if !is_copy {
            self.zookeeper_digest = None;
        }
        self.takeover = takeover;
    }

    /// Adds the znode to ZooKeeper's digest, or subtracts it.
    #[inline]
    pub(crate) fn update_zookeeper_digest(&mut self, id: ZnodeId, path: &str, update: impl Fn(&mut Digest, u128)) {
        if let Some(digest) = &mut self.zookeeper_digest {
            let znode = &self.slab[id];
            let stat = StoredStat::of(&znode.stat(), znode.kind(), znode.creations());
            let term = stat.digest_term(path.as_bytes(), znode.bytes());
            update(&mut digest.utf8, term.into());
            let in_ascii = zookeeper::ascii_path(path.as_bytes()).map(|path| stat.digest_term(&path, znode.bytes()));
            update(&mut digest.ascii, in_ascii.unwrap_or(term).into());
        }
    }
}

/// The term of the takeover in the digest.
pub(crate) fn digest_term(takeover: &Takeover) -> u128 {
    let mut bytes = Vec::with_capacity(64);
    put_takeover(&mut bytes, takeover);
    xxh3_128(&bytes)
}
