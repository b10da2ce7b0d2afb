//! Deliberate errors in the servers, each of which the simulator or the test of tenants has to find.
//! `tests/mutations/run` enables them. Errors in agreement alone are listed in the tests of `quorate-zab`, which find
//! them sooner.
//!
//! One error cannot be provoked in the simulator: a session that never expires, because the first proposal of its
//! expiry has failed. The proposal would have to be pending for longer than the session timeout, but a leader without
//! commits steps down before that. The tests of `quorate-replica` cover this error.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_types::mutation::run_mutations;

use super::world::World;
use super::{bad_servers, failure_summary, progress, races, recoveries, resumption, takeover};
use crate::seeds::cores;
use crate::tenants;

/// Maximum number of seeds until an error is found. The usual runs would miss an error that needs more: give it a
/// scenario in `races`.
const SEEDS_MAX: u64 = 1_000;

/// Name and description of each error.
const MUTATIONS: &[(&str, &str)] = &[
    ("answer-before-barrier", "a follower sends a reply before it has applied the state that the reply shows"),
    ("claim-not-reported", "a session is attached although the leader has not heard of the request"),
    ("decided-before-restored", "a write is decided by the state that a pending restore will replace"),
    ("done-executed-again", "a write that is repeated with its request id is executed again"),
    ("expire-touched", "a touch does not extend a session"),
    ("failed-multi-stays", "changes of a failed multi are visible to later requests"),
    ("forget-overlay", "a leader decides requests by the applied state, and ignores pending txns"),
    ("held-write-outlives-client", "a delayed write is executed after writes on the client's next connection"),
    ("ignore-min-zxid", "a read returns an older state than its client has already seen"),
    ("keep-alive-after-expiry", "a follower confirms a keep-alive although the leader has proposed the expiry"),
    ("keep-alive-not-reported", "a follower confirms a keep-alive before it has reported it to the leader"),
    ("keep-alive-unconfirmed", "a server answers a keep-alive by itself"),
    ("last-batch-unconfirmed", "an idle server does not record that its last batch is durable"),
    ("later-epoch-unknown", "a deposed leader rejects zxids of the next epoch as unknown"),
    ("log-not-synced", "records count as durable without a sync"),
    ("lost-write-not-applied", "a connection ends without `maybe_applied` although a write on it is undecided"),
    ("meta-not-synced", "a promise counts as durable without a sync"),
    ("pending-executed-again", "a write that is repeated while it is pending is executed again"),
    ("read-before-apply", "a server serves reads when it has received the newest zxid, before it has applied the txn"),
    ("read-index-of-earlier-turn", "a linearizable read uses a ReadIndex that was requested before the read arrived"),
    ("read-shows-later-write", "a write is applied while an earlier read of its connection waits"),
    ("read-without-read-index", "a linearizable read is served without a ReadIndex from the leader"),
    ("reads-of-any-staleness", "a disconnected server serves reads of any staleness"),
    ("refusal-ends-doubt", "a client reports a refused repetition as not applied, although an earlier copy may be"),
    ("restore-outlives-epoch", "a restore continues after the epoch in which it began"),
    ("session-end-not-notified", "the owner of a session is not notified that a restore has ended the session"),
    ("session-outlives-restore", "a restore keeps the sessions of the backup"),
    ("snapshot-ahead-of-log", "a snapshot is used before the log on the same disk has all of its txns"),
    ("snapshot-not-synced", "a snapshot counts as durable without a sync"),
    ("snapshot-of-tail", "a snapshot has the zxid of a record that is logged but not committed"),
    ("snapshot-while-restoring", "a snapshot during a restore lacks the chunks received so far"),
    ("streams-outlive-leader", "a connection stays open although a request on it was lost with the old leader"),
    ("touches-not-reported", "a follower does not report session touches to its leader"),
    ("truncation-not-synced", "a log is truncated without a sync"),
    ("watch-resumes-across-restore", "a resumed watch continues although a restore has replaced the state"),
    ("watch-skips", "a resumed watch skips the events that it missed"),
];

/// Errors that the test of tenants finds.
const TENANT_MUTATIONS: &[(&str, &str)] = &[
    ("count-shows-tenants", "a count includes the znodes of tenants for callers outside"),
    ("foreign-session-accepted", "a caller uses the session of another tenant"),
    ("request-ids-shared", "a write gets the stored result of another tenant's write with the same request id"),
    ("sessions-counted-together", "the sessions of other tenants count towards the limit of a tenant"),
    ("watch-shows-tenants", "a recursive watch reports changes in tenants to callers outside"),
];

/// Errors that simulated takeovers find.
const TAKEOVER_MUTATIONS: &[(&str, &str)] = &[
    ("decides-while-following", "an ensemble that follows ZooKeeper accepts writes, and lets sessions expire"),
    ("late-confirmation-counts", "a confirmation of closed relays also counts after its attempt was aborted"),
    ("leads-without-sentinel", "a leader takes over once the relays are closed, without ZooKeeper's last txns"),
    ("returns-to-old-data", "the way back ends at a ZooKeeper that was started with its old data"),
];

/// Errors that the checks of progress find.
const PROGRESS_MUTATIONS: &[(&str, &str)] = &[
    ("arriving-bytes-ignored", "only whole messages count as contact"),
    ("expiry-without-quorum", "time in which a leader hears no quorum counts against sessions"),
    ("failed-leader-stands-first", "a leader that has lost its quorum wins the next election"),
    ("follows-only-seen-quorum", "a server follows a leader only if it reaches that leader's quorum itself"),
    ("limit-ignores-distance", "limits do not include the round trip"),
    ("limit-never-grows", "a false alarm does not prolong the limit of silence"),
    ("log-never-recovered", "a leader whose log is behind steps down, even if no other server reaches a quorum"),
    ("timeout-uncapped", "false alarms make a server wait for seconds, even on a local network"),
    ("rejoining-keeps-leader", "learners that connect again and again keep a leader whose records never arrive"),
    ("stale-vote-deposes", "a new leader steps down for a vote that has crossed its announcement"),
    ("stands-without-quorum", "a server that reaches no quorum keeps the votes of those that it reaches"),
];

/// Errors that the test of resumption finds.
const RESUMPTION_MUTATIONS: &[(&str, &str)] =
    &[("quiet-despite-deletion", "a subtree counts as unchanged if none of its remaining znodes has new data")];

/// Errors that the scripted races find.
const RACE_MUTATIONS: &[(&str, &str)] = &[
    ("error-unconfirmed", "a leader returns an error without confirming that it still leads"),
    ("forget-pending-session", "a leader reports a session as expired while the session's creation is pending"),
    ("keep-alive-of-old-leader", "a keep-alive that was reported to a lost leader is confirmed by the next one"),
    ("no-fence", "the old owner of a session keeps it after another connection has attached it"),
    ("watch-resumes-across-access", "a resumed watch continues although its caller has gained or lost access"),
    ("write-answered-twice", "a write whose outcome was reported as unknown gets another reply when it is applied"),
];

/// Errors that the runs with one bad server find.
const BAD_SERVER_MUTATIONS: &[(&str, &str)] = &[
    ("amnesiac-outvotes", "a server gives up its data to a quorum that cannot elect a leader"),
    ("backup-awaits-repair", "a server that cannot repair its files delivers no backup"),
    ("cached-record-unchecked", "a leader sends a record whose copy in memory is damaged"),
    ("common-failure-forgotten", "a poll that reaches no other server refutes a common failure"),
    ("copy-forgotten-at-start", "a restart turns a copy into a witness"),
    ("copy-never-confirmed", "a copy is no witness even after a poll has confirmed it"),
    ("copy-outvotes", "a copy of a disputed state counts as a second witness"),
    ("difference-ignored", "a learner ignores that its digest is not the leader's"),
    ("difference-polled-once", "a difference that a poll has not decided is never polled again"),
    ("disputed-backup-kept", "the snapshot for a backup of a disputed state also serves learners"),
    ("disputed-snapshot-written", "routine snapshots go on while states differ"),
    ("failing-majority-restarts", "servers restart although a majority fails its check"),
    ("failures-add-up", "a sound reading does not clear an unsound one"),
    ("foreign-keeps-standing", "the votes of a foreign server count"),
    ("foreign-unnoticed", "a server takes the history of another incarnation for its own"),
    ("futile-repair-repeated", "a repair that has not helped is repeated at once"),
    ("good-repair-pauses", "a repair that has helped delays the next one"),
    ("joins-fail-silently", "a server does not report that it fails to join its leader"),
    ("joins-without-pause", "a server that fails to join its leader tries again at once"),
    ("lone-repairs-at-once", "servers that cannot poll each other restart together"),
    ("memory-never-checked", "a server reads its state only for snapshots and polls"),
    ("minority-outvotes", "two servers outvote a third although they are no quorum"),
    ("missing-id-always-foreign", "a member that has lost the incarnation id of its own history is refused"),
    ("missing-id-never-foreign", "an unrelated history without an incarnation id is accepted"),
    ("one-reading-confirms", "a server restarts after one unsound reading"),
    ("only-voter-outvotes", "an observer gives up its data on the word of the only voter"),
    ("poll-awaits-departed", "a poll waits for a learner that has left"),
    ("repair-from-damaged-files", "a server drops its memory although no sound copy is known"),
    ("repair-reported-early", "damaged files count as repaired before a new snapshot is written"),
    ("halts-for-one-foreign", "one foreign server makes a server halt"),
    ("foreign-never-halts", "a server keeps running although a quorum is foreign"),
    ("unsound-snapshot-counts", "a snapshot counts although its content does not have the digest"),
    ("unsound-snapshot-ignored", "a discarded snapshot begins no poll"),
];

/// Errors that the runs with a recovery find.
const RECOVERY_MUTATIONS: &[(&str, &str)] = &[
    ("anyone-vouches", "a member that was frozen itself vouches for an absent one"),
    ("deferral-ends-with-link", "old members elect a leader while the recovered server restarts"),
    ("earlier-echo-counts", "the answer to the roll call of an earlier pause counts"),
    ("election-is-outage", "a majority that is electing its next leader defers to a recovery"),
    ("frozen-counts-as-serving", "old members that were frozen during a recovery overrule it"),
    ("old-members-elect", "old members elect a leader although they know of a recovery"),
    ("overruled-by-quorum-only", "a recovered server that reaches only the leader never halts"),
    ("overruling-needs-all", "a history without an incarnation id gets none while a member is recovered"),
    ("overruling-needs-id", "a majority that cannot get an incarnation id does not announce its decision"),
    ("overruling-not-logged", "a leader begins no epoch to overrule a recovery"),
    ("overruling-of-others-ignored", "a member that was down defers to a recovery that the others have overruled"),
    ("recovered-serves-beside-majority", "a recovered server accepts writes although an old member has a leader"),
    ("recovered-yields-to-waiting", "a recovered server halts because of old members that only wait"),
    ("recovery-forgets-ancestors", "a second recovery drops what the first one was recovered from"),
    ("recovery-needs-id", "old members without an incarnation id are not known as such"),
    ("roll-call-ignored", "a server that was frozen waits the whole time although all members have answered"),
    ("silent-member-vouched-for", "a member vouches for one that may be serving behind a partition"),
    ("start-without-wait", "a server that starts votes before it has heard of the other members"),
    ("superseded-never-halts", "an old member keeps running although a quorum has the recovered data"),
];

/// The failure of a seed, if it fails.
fn failure(seed: u64) -> Option<String> {
    catch_unwind(AssertUnwindSafe(|| World::new(seed).run())).err().map(|panic| failure_summary(&*panic))
}

/// The first seed that fails, with its failure.
fn first_failure(run: fn(u64) -> Option<String>) -> Option<(u64, String)> {
    let next = AtomicU64::new(0);
    let found_at = AtomicU64::new(SEEDS_MAX);
    let search = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= found_at.load(Ordering::Relaxed) {
                return None;
            }
            if let Some(failure) = run(seed) {
                // Another thread may still find an earlier seed.
                found_at.fetch_min(seed, Ordering::Relaxed);
                return Some((seed, failure));
            }
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..cores()).map(|_| scope.spawn(search)).collect();
        threads.into_iter().filter_map(|thread| thread.join().expect("panics of seeds are caught")).min()
    })
}

#[test]
fn each_is_found() {
    let wanted = std::env::var("QUORATE_MUTATION").unwrap_or_default();
    // Do not print the hundreds of expected panics.
    std::panic::set_hook(Box::new(|_| ()));
    let find = |mutations: &[(&str, &str)], failure: fn(u64) -> Option<String>| {
        let mutations = mutations.iter().filter(|(name, _)| name.contains(&wanted));
        run_mutations(mutations, || first_failure(failure), failure, |line| println!("{line}"))
    };
    let wrong = [
        find(MUTATIONS, failure),
        find(RACE_MUTATIONS, races::failure),
        find(BAD_SERVER_MUTATIONS, bad_servers::failure),
        find(RECOVERY_MUTATIONS, recoveries::failure),
        find(TENANT_MUTATIONS, tenants::failure),
        find(TAKEOVER_MUTATIONS, takeover::failure),
        find(PROGRESS_MUTATIONS, progress::failure),
        find(RESUMPTION_MUTATIONS, resumption::failure),
    ]
    .concat();
    drop(std::panic::take_hook());
    assert!(wrong.is_empty(), "not found, or the seed fails without the error, too: {wrong:?}");
}
