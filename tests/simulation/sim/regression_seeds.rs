//! Seeds that have found errors. They run first.

/// Each seed with the error that it has found.
pub(crate) const SEEDS: &[(u64, &str)] = &[
    (252, "an old connection, whose client had left unnoticed, took the session back from the client's new connection"),
    (304, "an old connection took the session back when a new leader knew neither the old nor the new connection"),
    (207, "a write was refused for lack of a leader, and later writes on the same stream were executed"),
    (1071, "a write that timed out between two epochs did not keep its session alive"),
    (121, "a leader that was the only voter moved a session back to a learner that the session's client had left"),
    (239, "writes that arrived during a failed transfer of leadership, and all later writes, were never decided"),
    (156, "a leader reported members of a reconfiguration that an earlier leader had not committed"),
    (934, "the reply to a repeated write had the zxid of its first execution, older than the last zxid of the client"),
    (582, "the installation of a snapshot was retried on a full disk, without the metadata of the snapshot"),
    (37, "a server without a vote sent a new election notification for each response"),
    (5656, "a restore brought back a create that had been repeated after an earlier restore"),
    (53990, "a write that was refused for a full disk between two epochs did not keep its session alive"),
    (11099, "a removed server halted, because it took the beginning of its copied log for a history of its own"),
    (1038, "a full disk lacked txns that its server had applied, and the snapshot that frees space waited for them"),
    (651, "a forwarded write was never answered, because its server got the txn within a snapshot"),
    (4467, "a restarted server applied more txns than its log had room for, before it had measured its free space"),
    (4541, "a batch did not fit on the disk, so its first records were not written either, although they were applied"),
    (23232, "in the checker: without an attached session, a write of unknown outcome may follow later writes"),
    (38847, "in the model: a learner asked for a snapshot whose offer a later epoch had replaced"),
    (45921, "in the model: a snapshot that its learner had ignored kept the place of the next one"),
    (47916, "in the model: a reconfiguration reached the leader after its new voters had stopped forever"),
    (14105, "in the model: no operator deleted the damaged data that left no room for a start"),
    (30402, "a request that was refused for a missing scope did not keep its session alive"),
    (36466, "in the checker: a single record may be larger than an append"),
];
