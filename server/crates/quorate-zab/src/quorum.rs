//! The active configurations, and the one quorum predicate that every decision of the protocol uses.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use bytes::Bytes;
use quorate_types::codec::{DecodeError, Reader};
use quorate_types::{Frame, FrameKind, IncarnationId, Member, Members, ServerId, Zxid};

use crate::lineage::Lineage;

/// The active configurations: one, or two during the joint phase of a reconfiguration. If there is none, no set of
/// servers is a quorum.
///
/// Invariant: once the log has a configuration, the active configurations depend only on the log. A configuration takes
/// effect when its record is logged, committed or not, and is undone when this record is truncated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configs {
    active: Vec<Members>,
    lineage: Lineage,
}

impl Configs {
    /// The first configuration of an ensemble with these voters.
    ///
    /// # Panics
    /// If `voters` is empty: without voters, there is no quorum.
    #[must_use]
    pub fn new(voters: impl IntoIterator<Item = ServerId>) -> Configs {
        Configs::of(Members::founding(voters))
    }

    /// A single active configuration.
    ///
    /// # Panics
    /// If `members` has no voter.
    #[must_use]
    pub fn of(members: Members) -> Configs {
        assert!(members.voters().next().is_some(), "a configuration without voters");
        Configs { active: vec![members], lineage: Lineage::default() }
    }

    /// The ensemble to which these configurations belong: see `incarnation`.
    #[must_use]
    pub fn incarnation_id(&self) -> Option<IncarnationId> {
        self.lineage.incarnation_id
    }

    #[must_use]
    pub fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    #[must_use]
    pub fn with_lineage(self, lineage: Lineage) -> Configs {
        Configs { lineage, ..self }
    }

    /// The configurations that are active after the record `frame`; `None` if the record does not change them.
    ///
    /// # Panics
    /// If the record cannot be decoded: the server must not continue with outdated configurations.
    #[must_use]
    pub fn after(&self, frame: &Frame) -> Option<Configs> {
        let read = match frame.kind() {
            FrameKind::Txn => return None,
            // The first byte is the id of the leader.
            FrameKind::Marker => Configs::decode(&mut Reader::new(frame.payload().slice(1..))),
            FrameKind::Reconfig => Members::decode(&mut Reader::new(frame.payload()))
                .map(|new| self.active.last().cloned().into_iter().chain([new]).collect())
                .map(|active| Configs { active, lineage: Lineage::default() }),
            FrameKind::ConfigFinal => Members::decode(&mut Reader::new(frame.payload())).map(Configs::of),
        };
        match read {
            Ok(mut configs) => {
                configs.lineage.inherit(&self.lineage);
                Some(configs)
            }
            Err(error) => panic!("the configuration at {:?} cannot be read: {error}", frame.zxid()),
        }
    }

    /// Whether the servers for which `belongs` holds include a majority of the voters of every active configuration.
    pub fn is_quorum(&self, belongs: impl Fn(ServerId) -> bool) -> bool {
        let has_majority = |members: &Members| {
            let mut voters = 0;
            let mut present = 0;
            for server in members.voters() {
                voters += 1;
                present += usize::from(belongs(server));
            }
            2 * present > voters
        };
        !self.active.is_empty() && self.active.iter().all(has_majority)
    }

    /// The greatest zxid that a quorum of every active configuration has reached. `has` returns the last zxid of a
    /// server.
    pub fn quorum_zxid(&self, has: impl Fn(ServerId) -> Zxid) -> Zxid {
        let reached_by_majority = |members: &Members| {
            let mut zxids: Vec<Zxid> = members.voters().map(&has).collect();
            zxids.sort_unstable_by(|a, b| b.cmp(a));
            zxids[zxids.len() / 2]
        };
        self.active.iter().map(reached_by_majority).min().unwrap_or(Zxid::ZERO)
    }

    #[must_use]
    pub fn is_voter(&self, server: ServerId) -> bool {
        self.active.iter().any(|members| members.is_voter(server))
    }

    /// Whether `server` belongs to an active configuration, with or without a vote.
    #[must_use]
    pub fn is_member(&self, server: ServerId) -> bool {
        self.active.iter().any(|members| members.servers.contains_key(&server))
    }

    /// The voters of all active configurations.
    pub fn voters(&self) -> impl Iterator<Item = ServerId> {
        let voters: alloc::collections::BTreeSet<ServerId> = self.active.iter().flat_map(Members::voters).collect();
        voters.into_iter()
    }

    /// The members of all active configurations. The role and the address of each member come from the newest
    /// configuration that names it.
    #[must_use]
    pub fn servers(&self) -> BTreeMap<ServerId, Member> {
        self.active.iter().flat_map(|members| members.servers.clone()).collect()
    }

    /// The configuration in force; during a reconfiguration, the old one.
    #[must_use]
    pub fn present(&self) -> Option<&Members> {
        self.active.first()
    }

    #[must_use]
    pub fn newest(&self) -> Option<&Members> {
        self.active.last()
    }

    /// The new configuration during a reconfiguration. The old one remains active, too, until the
    /// [`FrameKind::ConfigFinal`] record.
    #[must_use]
    pub fn pending(&self) -> Option<&Members> {
        self.active.get(1)
    }

    /// The binary format: `count u8 | members ... | lineage`.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut bytes = vec![self.active.len() as u8];
        for members in &self.active {
            members.encode(&mut bytes);
        }
        self.lineage.encode(&mut bytes);
        Bytes::from(bytes)
    }

    pub fn decode(reader: &mut Reader) -> Result<Configs, DecodeError> {
        let count = reader.u8()?;
        if !(1..=2).contains(&count) {
            return Err(DecodeError::Invalid("number of active configurations"));
        }
        let configs: Vec<Members> = (0..count).map(|_| Members::decode(reader)).collect::<Result<_, _>>()?;
        if configs.iter().any(|members| members.voters().next().is_none()) {
            return Err(DecodeError::Invalid("configuration without voters"));
        }
        Ok(Configs { active: configs, lineage: Lineage::decode(reader)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The old and the new configuration with these voters, or only the old one if `new` is empty.
    fn joint(old: &[u8], new: &[u8]) -> Configs {
        let members = |ids: &[u8]| Members::founding(ids.iter().map(|id| ServerId(*id)));
        let active = [old, new].into_iter().filter(|ids| !ids.is_empty()).map(members).collect();
        Configs { active, lineage: Lineage { incarnation_id: Some(IncarnationId(7)), ..Lineage::default() } }
    }

    #[test]
    fn quorum_is_majority_of_every_active_configuration() {
        let check = |configs: &Configs, members: &[u8], expected| {
            assert_eq!(configs.is_quorum(|s| members.contains(&s.0)), expected, "{configs:?} {members:?}");
        };
        check(&joint(&[1], &[]), &[1], true);
        check(&joint(&[1], &[]), &[], false);
        check(&joint(&[1, 2], &[]), &[1], false);
        check(&joint(&[1, 2, 3], &[]), &[1, 3], true);
        check(&joint(&[1, 2, 3], &[]), &[1, 9], false);
        check(&joint(&[1, 2, 3, 4], &[]), &[1, 2], false);
        check(&joint(&[1, 2, 3], &[4, 5, 6]), &[1, 2, 3], false);
        check(&joint(&[1, 2, 3], &[4, 5, 6]), &[1, 2, 4, 6], true);
        check(&joint(&[1, 2, 3], &[3, 4, 5]), &[2, 3, 4], true);
        check(&joint(&[], &[]), &[1, 2, 3], false);
    }

    #[test]
    fn quorum_zxid_agrees_with_is_quorum() {
        let check = |configs: &Configs, has: &[u64], expected| {
            let reached = configs.quorum_zxid(|s| Zxid(has[s.0 as usize]));
            assert_eq!(reached, Zxid(expected), "{configs:?} {has:?}");
            // A quorum has this zxid, and no quorum has a greater one.
            assert!(configs.is_quorum(|s| has[s.0 as usize] >= reached.0));
            assert!(!configs.is_quorum(|s| has[s.0 as usize] > reached.0));
        };
        check(&joint(&[1], &[]), &[0, 7], 7);
        check(&joint(&[1, 2, 3], &[]), &[0, 7, 5, 3], 5);
        check(&joint(&[1, 2, 3, 4], &[]), &[0, 9, 8, 7, 6], 7);
        check(&joint(&[1, 2, 3], &[3, 4, 5]), &[0, 9, 9, 4, 3, 1], 3);
    }

    #[test]
    fn configurations_round_trip() {
        for configs in [joint(&[1, 2, 3], &[]), joint(&[1], &[2, 3])] {
            let mut reader = Reader::new(configs.encode());
            assert_eq!(Configs::decode(&mut reader), Ok(configs));
            assert_eq!(reader.finish(), Ok(()));
        }
        assert!(Configs::decode(&mut Reader::new(Bytes::from_static(&[0]))).is_err());
    }
}
