//! `Standing`: whether a server votes, waits or halts because of one other server. `standings.txt` has all cases.

use quorate_types::{RecoveredMember, ServerId, Zxid};

use crate::output::Halt;
use crate::provenance::Relation;

/// What a server knows about itself, and about the other server.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Facts {
    /// This server has had no leader for longer than an election takes, or was just frozen.
    pub(crate) is_out_of_service: bool,
    /// The log of this server names no other member, as after a recovery: see `expansion`.
    pub(crate) is_alone: bool,
    /// The old members have overruled the recovery that separates the two servers.
    pub(crate) is_overruled: bool,
    pub(crate) other_has_leader: bool,
    /// A quorum has the other server's history, and does not wait for the operator.
    pub(crate) is_outnumbered: bool,
    /// This server could lead without any vote, and has to give way to the other one: see `expansion`.
    pub(crate) has_rival: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Votes,
    /// It waits until an operator has set the data of one side aside. A leader of the old history would roll back the
    /// writes of the recovered member.
    Defers(RecoveredMember),
    /// It accepts no writes, which would be lost. But it keeps running, so that the old leader hears of the recovery,
    /// and overrules it.
    AwaitsOverruling,
    Halts(Halt),
}

impl Standing {
    /// The standing of a server whose log ends at `last`, towards the server `other`.
    pub(crate) fn of(last: Zxid, other: ServerId, relation: Relation, facts: Facts) -> Standing {
        match relation {
            Relation::Recovered { at } if facts.is_outnumbered => {
                Standing::Halts(Halt::Superseded { recovered_at: at, last })
            }
            Relation::Recovered { at } if facts.is_out_of_service && !facts.is_overruled => {
                Standing::Defers(RecoveredMember { server: other, zxid: at })
            }
            Relation::Old { at } if facts.is_outnumbered || facts.is_alone && facts.is_overruled => {
                Standing::Halts(Halt::Overruled { recovered_at: at })
            }
            Relation::Old { .. } if facts.is_alone && facts.other_has_leader => Standing::AwaitsOverruling,
            Relation::Unrelated if facts.has_rival => Standing::Halts(Halt::OtherHistory { server: other }),
            Relation::Unrelated if facts.is_outnumbered => Standing::Halts(Halt::OtherIncarnation),
            Relation::Same | Relation::Recovered { .. } | Relation::Old { .. } | Relation::Unrelated => Standing::Votes,
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const AT: Zxid = Zxid(7);
    const LAST: Zxid = Zxid(9);
    const OTHER: ServerId = ServerId(2);

    fn standing_named(name: &str) -> Standing {
        match name {
            "votes" => Standing::Votes,
            "defers" => Standing::Defers(RecoveredMember { server: OTHER, zxid: AT }),
            "awaits-overruling" => Standing::AwaitsOverruling,
            "halts-superseded" => Standing::Halts(Halt::Superseded { recovered_at: AT, last: LAST }),
            "halts-overruled" => Standing::Halts(Halt::Overruled { recovered_at: AT }),
            "halts-other-history" => Standing::Halts(Halt::OtherHistory { server: OTHER }),
            "halts-other-incarnation" => Standing::Halts(Halt::OtherIncarnation),
            other => panic!("{other}"),
        }
    }

    #[test]
    fn each_case_has_one_row_in_the_table() {
        let lines = include_str!("standings.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let rows: Vec<Vec<&str>> = lines.map(|line| line.split_whitespace().collect()).collect();
        for (name, relation) in [
            ("same", Relation::Same),
            ("recovered", Relation::Recovered { at: AT }),
            ("old", Relation::Old { at: AT }),
            ("unrelated", Relation::Unrelated),
        ] {
            for bits in 0..64 {
                let values: [bool; 6] = core::array::from_fn(|column| bits >> column & 1 == 1);
                let [is_outnumbered, has_rival, is_overruled, is_out_of_service, is_alone, other_has_leader] = values;
                let facts =
                    Facts { is_out_of_service, is_alone, is_overruled, other_has_leader, is_outnumbered, has_rival };
                let fits = |(cell, value): (&&str, bool)| *cell == "-" || *cell == if value { "yes" } else { "no" };
                let matching = rows.iter().filter(|row| row[0] == name && row[1..].iter().zip(values).all(fits));
                let expected: Vec<Standing> = matching.map(|row| standing_named(row[7])).collect();
                assert_eq!(expected, [Standing::of(LAST, OTHER, relation, facts)], "{name}: {facts:?}");
            }
        }
    }
}
