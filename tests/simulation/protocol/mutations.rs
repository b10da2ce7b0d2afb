//! Disables each rule in turn, and expects the search to find the violation that the rule prevents. Without a
//! violation, the rule would be superfluous, or the model too weak to show its purpose.

use std::collections::BTreeSet;

use stateright::{Checker, HasDiscoveries, Model};

use super::ensemble::Budget;
use super::properties::{DURABLE_ACKS, DURABLE_COMMITS, LEADER_COMPLETENESS, UNIQUE_LEADER};
use super::rules::{Rule, Rules};
use super::zab::{Bounds, Zab};

/// The shortest violation without a rule: the property `violates` fails after `steps` steps, and not earlier.
struct Mutation {
    without: Rule,
    violates: &'static str,
    steps: usize,
    bounds: Bounds,
}

/// Neither txns nor faults.
const NONE: Budget = Budget { txns: 0, crashes: 0, cuts: 0, wipes: 0, log_recoveries: 0 };

const MUTATIONS: [Mutation; 10] = [
    // One epoch has two prospective leaders. A server promises the epoch to one of them, loses the promise in a crash,
    // and promises the epoch to the other leader.
    Mutation {
        without: Rule::PersistPromiseBeforeResponse,
        violates: UNIQUE_LEADER,
        steps: 5,
        bounds: Bounds { epochs: 1, budget: Budget { crashes: 1, ..NONE } },
    },
    // One epoch has two prospective leaders. A server promises the epoch to both.
    Mutation {
        without: Rule::PromiseEpochToOneLeader,
        violates: UNIQUE_LEADER,
        steps: 5,
        bounds: Bounds { epochs: 1, budget: Budget { crashes: 1, ..NONE } },
    },
    // A server without a committed marker (the first record of an epoch) leads servers that have the marker.
    Mutation {
        without: Rule::CountNoLaterLog,
        violates: LEADER_COMPLETENESS,
        steps: 8,
        bounds: Bounds { epochs: 2, budget: Budget { crashes: 1, ..NONE } },
    },
    // A server that has acknowledged a marker copies the empty log of the third server.
    Mutation {
        without: Rule::BorrowOnlyLaterLog,
        violates: DURABLE_COMMITS,
        steps: 7,
        bounds: Bounds { epochs: 1, budget: Budget { cuts: 1, log_recoveries: 1, ..NONE } },
    },
    // The marker of a deposed leader stays in its log, before the marker of the new leader.
    Mutation {
        without: Rule::TruncateDivergentSuffix,
        violates: DURABLE_ACKS,
        steps: 7,
        bounds: Bounds { epochs: 2, budget: Budget { crashes: 1, ..NONE } },
    },
    // An old snapshot removes records that the follower has acknowledged.
    Mutation {
        without: Rule::SnapshotIncludesCommonPrefix,
        violates: DURABLE_COMMITS,
        steps: 10,
        bounds: Bounds { epochs: 2, budget: Budget { txns: 1, ..NONE } },
    },
    // A quorum acknowledges records that are on no disk.
    Mutation {
        without: Rule::AckOnlyDurableRecords,
        violates: DURABLE_COMMITS,
        steps: 4,
        bounds: Bounds { epochs: 1, budget: NONE },
    },
    // A quorum has a record of epoch 1, but not the marker of epoch 3. The leader of epoch 3 commits that record. Then
    // a server without the record becomes the leader of epoch 4: its log ends with the marker of epoch 2.
    Mutation {
        without: Rule::CommitFromOwnMarker,
        violates: LEADER_COMPLETENESS,
        steps: 13,
        bounds: Bounds { epochs: 4, budget: Budget { crashes: 2, cuts: 1, ..NONE } },
    },
    // A wiped server has lost its promise of the epoch, and promises the epoch to another leader.
    Mutation {
        without: Rule::ExcludeAmnesiacsFromQuorums,
        violates: UNIQUE_LEADER,
        steps: 5,
        bounds: Bounds { epochs: 1, budget: Budget { wipes: 1, ..NONE } },
    },
    // A server acknowledges a txn and is wiped. It counts again when it has the marker, but not yet the txn.
    Mutation {
        without: Rule::ReadmitInLaterEpoch,
        violates: DURABLE_COMMITS,
        steps: 12,
        bounds: Bounds { epochs: 1, budget: Budget { txns: 1, wipes: 1, ..NONE } },
    },
];

#[test]
fn every_rule_prevents_a_violation() {
    for Mutation { without, violates, steps, bounds } in MUTATIONS {
        let zab = Zab { rules: Rules::without(without), bounds };
        let violated = HasDiscoveries::AnyOf(BTreeSet::from([violates]));
        // The checker skips states at the maximum depth itself, and the first state has depth 1.
        let checker = zab.checker().finish_when(violated).target_max_depth(steps + 2).spawn_bfs().join();
        let path =
            checker.discovery(violates).unwrap_or_else(|| panic!("no violation without {without:?}: {violates}"));
        let actions = path.into_actions();
        println!("without {without:?}, violated: {violates}");
        actions.iter().for_each(|action| println!("    {action:?}"));
        assert_eq!(actions.len(), steps, "length of the shortest violation without {without:?}");
    }
}
