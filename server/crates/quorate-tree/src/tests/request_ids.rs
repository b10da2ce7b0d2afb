//! Tests of request ids: a repeated write gets the stored result.

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::vec;

use quorate_types::limits::{STORED_RESULTS_MAX, TXN_BYTES_MAX};
use quorate_types::{
    Caller, Code, CreateMode, Identity, Precondition, Reply, RequestId, Response, SessionId, SessionSecret, Update,
    WriteOp,
};

use super::fixture::*;
use crate::Prepared;
use crate::stored_results::{CLIENT_BYTES_MAX, SESSIONLESS_MAX};

fn id(sequence: u64) -> Option<RequestId> {
    Some(RequestId { client: 9, sequence, acknowledged_through: 0 })
}

fn acknowledging(sequence: u64, acknowledged_through: u64) -> Option<RequestId> {
    Some(RequestId { client: 9, sequence, acknowledged_through })
}

fn run_as(ensemble: &mut TestEnsemble, id: Option<RequestId>, op: &Update) -> Response {
    ensemble.request_id = id;
    let response = ensemble.run(op);
    ensemble.request_id = None;
    response
}

#[test]
fn repeated_requests_get_the_first_result() {
    for in_session in [false, true] {
        let mut ensemble = TestEnsemble::new();
        if in_session {
            ensemble.open_session();
        }
        ensemble.must(create("/p"));
        ensemble.must(create("/q"));
        let requests = [
            Update::Write(create_as("/p/s", CreateMode::PersistentSequential)),
            Update::Write(set("/p", "x")),
            Update::Write(set_acl("/p", open_acl(), Precondition::None)),
            Update::Multi(vec![create("/p/m"), check("/p", Precondition::None), set("/p", "y"), delete("/p/m")]),
            Update::Write(delete("/p/s0000000000")),
            Update::DeleteTree { path: to_path("/p"), max: 10 },
            Update::OpenSession { timeout_ms: 5000, secret: SessionSecret([3; 16]) },
        ];
        let sequences = 1..=requests.len() as u64;
        let first: vec::Vec<_> =
            sequences.clone().zip(&requests).map(|(sequence, op)| run_as(&mut ensemble, id(sequence), op)).collect();
        assert!(first.iter().all(Response::is_ok), "{first:?}");
        let last = ensemble.last;
        for ((sequence, op), first) in sequences.zip(&requests).zip(&first) {
            assert_eq!(&run_as(&mut ensemble, id(sequence), op), first);
        }
        assert_eq!(ensemble.last, last, "a request was applied twice");
        assert_eq!(ensemble.leader.result_count(), requests.len());
    }
}

#[test]
fn repeated_requests_wait_for_the_pending_one() {
    let mut ensemble = TestEnsemble::new();
    ensemble.request_id = id(4);
    let op = Update::Write(create("/a"));
    assert!(matches!(ensemble.prepare(&op), Prepared::Txn(_)));
    let zxid = ensemble.last;
    assert_eq!(ensemble.prepare(&op), Prepared::Pending(zxid));
    let other = ensemble.prepare(&Update::Write(create("/b")));
    assert!(matches!(other, Prepared::Answer(Err(error)) if error.code() == Code::RequestIdReused));
    ensemble.apply_all();
    assert!(matches!(ensemble.prepare(&op), Prepared::Answer(Ok(Reply::Created { .. }))));
}

#[test]
fn reused_request_ids_are_rejected() {
    let mut ensemble = TestEnsemble::new();
    let op = |data: &str| Update::Write(set("/", data));
    run_as(&mut ensemble, id(1), &op("x")).unwrap();
    for other in
        [op("y"), Update::Write(set_if("/", "x", Precondition::Version(0))), Update::Multi(vec![set("/", "x")])]
    {
        assert_eq!(code(run_as(&mut ensemble, id(1), &other)), Some(Code::RequestIdReused));
    }
    // The same sequence of another client, caller or session is another request.
    run_as(&mut ensemble, Some(RequestId { client: 8, sequence: 1, acknowledged_through: 0 }), &op("y")).unwrap();
    ensemble.caller = Caller::new(vec![Identity { scheme: "digest".into(), id: "u:p".into() }]);
    run_as(&mut ensemble, id(1), &op("z")).unwrap();
    ensemble.open_session();
    run_as(&mut ensemble, id(1), &op("w")).unwrap();
    assert_eq!(ensemble.stat("/").version, 4);
}

#[test]
fn acknowledged_requests_are_never_applied_again() {
    let mut ensemble = TestEnsemble::new();
    let op = |data: &str| Update::Write(set("/", data));
    for sequence in 1..=5 {
        run_as(&mut ensemble, id(sequence), &op("x")).unwrap();
    }
    run_as(&mut ensemble, acknowledging(8, 3), &op("x")).unwrap();
    assert_eq!(ensemble.leader.result_count(), 3);
    for (sequence, expected) in [(1, Some(Code::RequestIdForgotten)), (3, Some(Code::RequestIdForgotten)), (4, None)] {
        assert_eq!(code(run_as(&mut ensemble, id(sequence), &op("x"))), expected, "{sequence}");
    }
    assert_eq!(code(run_as(&mut ensemble, acknowledging(9, 9), &op("x"))), Some(Code::BadArguments));
    // A request that arrives out of order is still new.
    assert_eq!(ensemble.stat("/").version, 6);
    run_as(&mut ensemble, id(6), &op("x")).unwrap();
    assert_eq!(ensemble.stat("/").version, 7);
    // A pending acknowledgement is already effective.
    ensemble.request_id = acknowledging(10, 7);
    ensemble.prepare(&op("x"));
    ensemble.request_id = id(7);
    let late = ensemble.prepare(&op("x"));
    assert!(matches!(late, Prepared::Answer(Err(error)) if error.code() == Code::RequestIdForgotten));
}

#[test]
fn failures_are_not_stored() {
    let mut ensemble = TestEnsemble::new();
    let op = Update::Write(create("/a/b"));
    assert_eq!(code(run_as(&mut ensemble, id(1), &op)), Some(Code::NoParent));
    ensemble.must(create("/a"));
    assert_eq!(created(run_as(&mut ensemble, id(1), &op)), "/a/b");
    let failing = Update::Multi(vec![create("/c"), delete("/none")]);
    run_as(&mut ensemble, id(2), &failing).unwrap();
    assert_eq!(ensemble.leader.result_count(), 1);
}

#[test]
fn stored_results_per_client_are_limited() {
    let mut ensemble = TestEnsemble::new();
    ensemble.open_session();
    let op = Update::Write(set("/", "x"));
    for sequence in 1..=STORED_RESULTS_MAX as u64 + 10 {
        run_as(&mut ensemble, id(sequence), &op).unwrap();
    }
    assert_eq!(ensemble.leader.result_count(), STORED_RESULTS_MAX);
    assert_eq!(code(run_as(&mut ensemble, id(10), &op)), Some(Code::RequestIdForgotten));
    assert!(run_as(&mut ensemble, id(11), &op).is_ok());
    ensemble.run(&Update::CloseSession).unwrap();
    assert_eq!(ensemble.leader.result_count(), 0);
}

#[test]
fn stored_results_are_limited_by_bytes() {
    let mut ensemble = TestEnsemble::new();
    ensemble.open_session();
    let name = "/".to_owned() + &"x".repeat(3000);
    let ops: vec::Vec<WriteOp> = vec![create_as(&name, CreateMode::PersistentSequential); 200];
    for sequence in 1..=4 {
        run_as(&mut ensemble, id(sequence), &Update::Multi(ops.clone())).unwrap();
    }
    const { assert!(200 * 3000 < CLIENT_BYTES_MAX && 2 * 200 * 3000 > CLIENT_BYTES_MAX) };
    assert_eq!(ensemble.leader.result_count(), 1);
    assert!(run_as(&mut ensemble, id(4), &Update::Multi(ops.clone())).is_ok());
    assert_eq!(code(run_as(&mut ensemble, id(3), &Update::Multi(ops))), Some(Code::RequestIdForgotten));
}

#[test]
fn callers_without_a_session_share_a_limit() {
    use crate::digest::Digest;
    use crate::stored_results::{ClientKey, RequestLookup, StoredResult, StoredResults};
    use quorate_types::Zxid;
    use quorate_types::txn::RequestFingerprint;
    let mut results = StoredResults::default();
    let mut digest = Digest::default();
    let fingerprint = |client| RequestFingerprint {
        id: RequestId { client, sequence: 1, acknowledged_through: 0 },
        caller: 1,
        operation: 2,
    };
    let key = |client| ClientKey::new(SessionId::NONE, &fingerprint(client));
    for client in 0..SESSIONLESS_MAX as u128 + 3 {
        let zxid = Zxid(client as u64 + 1);
        let result = StoredResult { sequence: 1, zxid, operation: 2, reply: [2].into() };
        results.store(&mut digest, key(client), &fingerprint(client), result, client as i64);
    }
    assert_eq!(
        [2, 3].map(|since_ms| results.may_have_evicted(&fingerprint(2), since_ms, TXN_BYTES_MAX)),
        [true, false]
    );
    assert_eq!(results.len(), SESSIONLESS_MAX);
    for (client, is_known) in [(0, false), (2, false), (3, true), (SESSIONLESS_MAX as u128, true)] {
        let found = results.lookup(key(client), &fingerprint(client));
        assert_eq!(matches!(found, RequestLookup::Done(_)), is_known, "{client}: {found:?}");
        assert!(is_known || found == RequestLookup::Evicted, "{client}: {found:?}");
    }
    let mut loaded = StoredResults::default();
    let mut loaded_digest = Digest::default();
    for (&key, client) in results.share().iter() {
        loaded.add_client(&mut loaded_digest, key, (**client).clone());
    }
    assert_eq!(loaded_digest, digest);
    assert_eq!(loaded.len(), results.len());
    assert!(results.allocated_bytes().abs_diff(loaded.allocated_bytes()) < 100, "only three hashes are missing");
}

#[test]
fn results_of_a_tenant_replace_no_others() {
    use crate::digest::Digest;
    use crate::stored_results::evicted_requests::EVICTED_MAX;
    use crate::stored_results::{ClientKey, RequestLookup, StoredResult, StoredResults, TENANT_MAX};
    use quorate_types::Zxid;
    use quorate_types::txn::RequestFingerprint;
    const TENANT: u64 = 1;
    const OTHER: u64 = 2;
    let fingerprint = |caller: u64, client: u64| {
        let id = RequestId { client: client.into(), sequence: 1, acknowledged_through: 0 };
        RequestFingerprint { id, caller, operation: 2 }
    };
    let store = |results: &mut StoredResults, caller: u64, client: u64| {
        let request = fingerprint(caller, client);
        let result = StoredResult { sequence: 1, zxid: Zxid(client), operation: 2, reply: [2].into() };
        results.store(
            &mut Digest::default(),
            ClientKey::new(SessionId::NONE, &request),
            &request,
            result,
            client as i64,
        );
    };
    let mut results = StoredResults::default();
    store(&mut results, OTHER, 1);
    store(&mut results, TENANT, 2);
    results.add_tenant(TENANT);
    let last = TENANT_MAX as u64 + 2;
    (3..=last).for_each(|client| store(&mut results, TENANT, client));
    assert_eq!(results.len(), 1 + TENANT_MAX);
    for (caller, since_ms, expected) in [(TENANT, 2, true), (TENANT, 3, false), (OTHER, 0, false)] {
        assert_eq!(
            results.may_have_evicted(&fingerprint(caller, 2), since_ms, TXN_BYTES_MAX),
            expected,
            "{caller} {since_ms}"
        );
    }
    let next = RequestFingerprint { id: acknowledging(2, 1).unwrap(), ..fingerprint(TENANT, 9) };
    assert!(!results.may_have_evicted(&next, 0, TXN_BYTES_MAX), "the client's result before it is still there");
    for (caller, client, is_known) in [(OTHER, 1, true), (TENANT, 2, false), (TENANT, 3, true), (TENANT, last, true)] {
        let request = fingerprint(caller, client);
        let found = results.lookup(ClientKey::new(SessionId::NONE, &request), &request);
        assert_eq!(matches!(found, RequestLookup::Done(_)), is_known, "{caller} {client}");
    }

    let lookup = |results: &StoredResults, request| {
        results.lookup(ClientKey::new(SessionId::NONE, &request), &request) == RequestLookup::Evicted
    };
    assert!(!lookup(&results, RequestFingerprint { operation: 3, ..fingerprint(TENANT, 2) }), "another write");
    assert!(!lookup(&results, fingerprint(OTHER, 2)), "another caller");
    for later in 1..=EVICTED_MAX as u64 {
        store(&mut results, TENANT, last + later);
    }
    assert_eq!([2, 3].map(|client| lookup(&results, fingerprint(TENANT, client))), [false, true]);
}

#[test]
fn snapshot_hides_no_eviction() {
    use crate::digest::Digest;
    use crate::stored_results::{ClientKey, ClientResults, StoredResult, StoredResults};
    use quorate_types::Zxid;
    use quorate_types::txn::RequestFingerprint;
    const TENANT: u64 = 1;
    const OTHER: u64 = 2;
    // All clients get a result of the first size, then one of the next size. Returns whether a result may have been
    // evicted, before and after a snapshot.
    let run = |caller: u64, clients: u128, sizes: &[usize]| {
        let request = |client, sequence| {
            let id = RequestId { client, sequence, acknowledged_through: sequence - 1 };
            RequestFingerprint { id, caller, operation: 2 }
        };
        let mut live = StoredResults::default();
        let mut loaded = StoredResults::default();
        live.add_tenant(TENANT);
        for (sequence, bytes) in (1..).zip(sizes) {
            for client in 1..=clients {
                let request = request(client, sequence);
                let zxid = Zxid(sequence << 32 | client as u64);
                let result = StoredResult { sequence, zxid, operation: 2, reply: vec![0xff; *bytes].into() };
                live.store(&mut Digest::default(), ClientKey::new(SessionId::NONE, &request), &request, result, 5);
            }
        }
        for (key, client) in live.share().iter() {
            loaded.add_client(&mut Digest::default(), *key, ClientResults::clone(client));
        }
        loaded.add_tenant(TENANT);
        loaded.estimate_times(5);
        assert!(!loaded.may_have_evicted(&request(0, 1), 6, TXN_BYTES_MAX), "it began after the oldest result");
        [live, loaded].map(|results| results.may_have_evicted(&request(0, 1), 5, TXN_BYTES_MAX))
    };
    assert_eq!(run(TENANT, 2, &[2_000_000, 1]), [true, true]);
    assert_eq!(run(OTHER, 9, &[4_000_000, 1]), [true, true]);
    assert_eq!(run(OTHER, 9, &[4_000_000]), [true, true]);
    assert_eq!(run(OTHER, SESSIONLESS_MAX as u128 + 1, &[1]), [true, true]);
    assert_eq!(run(OTHER, 6, &[4_000_000, 1]), [false, false]);
    assert_eq!(run(OTHER, 1_000, &[100]), [false, false]);
}

#[test]
fn stored_replies_roundtrip() {
    let mut ensemble = TestEnsemble::new();
    let Ok(created) = ensemble.write(create("/a")) else { panic!() };
    let Ok(changed) = ensemble.write(set("/a", "x")) else { panic!() };
    let single = [
        created,
        changed,
        Reply::Deleted,
        Reply::Checked,
        Reply::TreeDeleted { count: 7 },
        Reply::Session { id: SessionId(5), timeout_ms: 6 },
    ];
    let multi = Reply::Multi(single.iter().cloned().map(Ok).collect());
    for reply in single.iter().chain([&multi, &Reply::Multi(vec![])]) {
        let bytes = crate::reply::encode(reply);
        assert_eq!(crate::reply::decode(&bytes).as_ref(), Ok(reply));
        for cut in 0..bytes.len() {
            assert!(crate::reply::decode(&bytes[..cut]).is_err(), "{}", format!("{reply:?} cut at {cut}"));
        }
    }
}
