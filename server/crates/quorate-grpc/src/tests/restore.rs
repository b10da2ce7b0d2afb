//! Tests of `ClusterService.Restore`.

use std::cell::Cell;

use bytes::Bytes;
use quorate_proto::v1;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::v1::restore_request::Part;
use quorate_storage::{Options, RealDisk, Salt, SnapshotFooter, SnapshotHeader, Storage};
use quorate_types::{
    ClusterId, Code, Error, Inspection, LocalOp, LogPosition, Op, Path, Reply, Restore, RestoreTarget, ServerId,
    TenantName, Update, Zxid,
};
use tonic::Status;
use tonic_types::StatusExt as _;

use super::mock_driver::{CLUSTER, Client, MockDriver};

const BACKUP: Zxid = Zxid(0x1_0000_0005);
const RESTORE_ID: Zxid = Zxid(0x1_0000_0009);
const DIGEST: u128 = 7 << 100 | 9;

/// Returns a snapshot file with three chunks of arbitrary bytes.
fn snapshot_file(cluster_id: ClusterId) -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    let disk = RealDisk::open(dir.path()).unwrap();
    Storage::initialize(disk.clone(), cluster_id, ServerId(1), quorate_storage::Completeness::Complete, Salt(1))
        .unwrap();
    let (storage, _) = Storage::open(disk, &Options::default()).unwrap();
    let position = LogPosition { zxid: BACKUP, chain: 3 };
    let header = SnapshotHeader { cluster_id, position, epochs: vec![(BACKUP.epoch(), 5)], config: Bytes::new() };
    let mut writer = storage.snapshots.begin(&header).unwrap();
    for byte in *b"abc" {
        writer.write_chunk(&Bytes::from(vec![byte; 1_000])).unwrap();
    }
    writer.finish(&SnapshotFooter { digest: DIGEST, counts: [0; 4] }, || true).unwrap().unwrap();
    let mut copy = storage.snapshots.dir().copy(BACKUP).unwrap();
    let mut bytes = Vec::new();
    while let Some(piece) = copy.next_piece().unwrap() {
        bytes.extend_from_slice(&piece);
    }
    bytes
}

/// Restores `parts`. The mock replica receives `steps` steps, and calls `reply` for each. Returns the response and the
/// received steps.
async fn restore(
    parts: Vec<Part>,
    steps: usize,
    reply: impl Fn(&Restore) -> Result<Reply, Error>,
) -> (Result<v1::RestoreResponse, Status>, Vec<Restore>) {
    let (mut driver, client) = MockDriver::connected().await;
    let mut cluster: ClusterServiceClient<Client> = ClusterServiceClient::new(client);
    let replica = async {
        let mut taken = Vec::new();
        while taken.len() < steps {
            let (tag, request) = driver.call().await;
            let response = match request.op {
                Op::Local(LocalOp::Inspect(Inspection::BackupOrigin(_))) => Ok(Reply::Checked),
                Op::Local(LocalOp::Inspect(Inspection::WiderAccess { .. })) => Ok(Reply::WiderAccess(Box::default())),
                Op::Update(Update::Restore(step)) => reply(taken.push_mut(step)),
                other => panic!("{other:?}"),
            };
            driver.reply(tag, RESTORE_ID, response);
        }
        taken
    };
    let requests = parts.into_iter().map(|part| v1::RestoreRequest { part: Some(part) });
    let (response, taken) = tokio::join!(cluster.restore(tokio_stream::iter(requests)), replica);
    (response.map(tonic::Response::into_inner), taken)
}

fn pieces(file: &[u8]) -> Vec<Part> {
    file.chunks(700).map(|piece| Part::Piece(Bytes::copy_from_slice(piece))).collect()
}

fn succeed(_: &Restore) -> Result<Reply, Error> {
    Ok(Reply::RestoreStep { zxid: RESTORE_ID })
}

#[tokio::test]
async fn sends_backup_to_replica_in_steps() {
    let (response, steps) = restore(pieces(&snapshot_file(CLUSTER)), 3, succeed).await;
    let response = response.unwrap();
    assert_eq!((response.zxid, response.backup_zxid), (RESTORE_ID.0, BACKUP.0));
    let [begin, Restore::Chunk { id: RESTORE_ID, index: 0, bytes }, finish] = &steps[..] else { panic!("{steps:?}") };
    assert_eq!(
        (begin, finish),
        (&Restore::Begin { backup: BACKUP }, &Restore::Finish { id: RESTORE_ID, digest: DIGEST })
    );
    let content = [[b'a'; 1_000], [b'b'; 1_000], [b'c'; 1_000]].concat();
    assert_eq!(bytes, &content);
}

#[tokio::test]
async fn failed_restore_is_aborted() {
    let whole = snapshot_file(CLUSTER);
    let abort = Restore::Abort { id: RESTORE_ID };
    let check = async |parts, code: tonic::Code, message: &str, steps: &[Restore]| {
        let (response, taken) = restore(parts, steps.len(), succeed).await;
        let status = response.unwrap_err();
        assert_eq!(status.code(), code, "{status:?}");
        assert!(status.message().contains(message), "{status:?}");
        assert_eq!(taken, steps);
    };
    let aborted_steps = [Restore::Begin { backup: BACKUP }, abort.clone()];
    let invalid = tonic::Code::InvalidArgument;
    let mut damaged = whole.clone();
    damaged[2_000] ^= 1;
    check(pieces(&damaged), invalid, "does not match its checksum", &aborted_steps).await;
    check(pieces(&whole[..whole.len() - 1]), invalid, "invalid backup", &aborted_steps).await;
    check(Vec::new(), invalid, "invalid backup", &[]).await;
    check(pieces(&snapshot_file(ClusterId(9))), invalid, "`force_cluster`", &[]).await;
    let late_head = [pieces(&whole)[..1].to_vec(), vec![Part::Head(v1::RestoreHead::default())]].concat();
    check(late_head, invalid, "must be the first part", &aborted_steps).await;
    check(vec![Part::Head(v1::RestoreHead::default()); 2], invalid, "occur once", &[]).await;
    for (tenant, from, message) in [("Shop", "", "tenant: "), ("shop", "old", "from: "), ("", "/old", "`tenant`")] {
        check(into_tenant(tenant, from), invalid, message, &[]).await;
    }

    let refused = |step: &Restore| match step {
        Restore::Begin { .. } => Err(Error::new(Code::RestoreInProgress, "busy")),
        _ => panic!("{step:?}"),
    };
    let (response, _) = restore(pieces(&whole), 1, refused).await;
    let details = response.unwrap_err().get_error_details();
    assert_eq!(details.error_info().unwrap().reason, "RESTORE_IN_PROGRESS");
}

/// The parts of a restore into a tenant.
fn into_tenant(tenant: &str, from: &str) -> Vec<Part> {
    let head = v1::RestoreHead { tenant: tenant.into(), from: from.into(), ..Default::default() };
    [vec![Part::Head(head)], pieces(&snapshot_file(CLUSTER))].concat()
}

/// The first `parts` `Finish` steps each replace only a part of the tenant's znodes: the reply `Checked` asks for
/// another `Finish`. All other steps succeed.
fn succeed_in_parts(parts: u32) -> impl Fn(&Restore) -> Result<Reply, Error> {
    let replaced = Cell::new(0);
    move |step: &Restore| match step {
        Restore::Finish { .. } if replaced.replace(replaced.get() + 1) < parts => Ok(Reply::Checked),
        _ => succeed(step),
    }
}

#[tokio::test]
async fn znodes_of_a_tenant_are_replaced_in_parts() {
    for (from, expected) in [("", "/tenants/shop"), ("/old", "/old")] {
        let (response, steps) = restore(into_tenant("shop", from), 6, succeed_in_parts(2)).await;
        let response = response.unwrap();
        assert_eq!((response.zxid, response.backup_zxid), (RESTORE_ID.0, BACKUP.0));
        let [begin, first, Restore::Chunk { index: 1, bytes, .. }, last @ ..] = &steps[..] else { panic!("{steps:?}") };
        let target = RestoreTarget { tenant: TenantName::new("shop").unwrap(), from: Path::new(expected).unwrap() };
        assert_eq!(begin, &Restore::Begin { backup: Zxid::ZERO });
        assert_eq!(first, &Restore::Chunk { id: RESTORE_ID, index: 0, bytes: target.encode() });
        assert_eq!(bytes.len(), 3_000);
        assert_eq!(last, vec![Restore::Finish { id: RESTORE_ID, digest: DIGEST }; 3]);
    }
}

#[tokio::test]
async fn incomplete_tenant_is_reported() {
    let in_parts = succeed_in_parts(1);
    let reply = |step: &Restore| match in_parts(step) {
        Ok(Reply::RestoreStep { .. }) if matches!(step, Restore::Finish { .. }) => {
            Err(Error::new(Code::Unavailable, "the restore has ended"))
        }
        reply => reply,
    };
    let (response, steps) = restore(into_tenant("shop", ""), 6, reply).await;
    let status = response.unwrap_err();
    assert!(status.message().contains("restore the backup again"), "{status:?}");
    assert_eq!(status.get_error_details().error_info().unwrap().metadata["maybe_applied"], "true");
    assert_eq!(steps.last(), Some(&Restore::Abort { id: RESTORE_ID }));
}

#[tokio::test]
async fn force_cluster_restores_backup_of_another_ensemble() {
    let forced = Part::Head(v1::RestoreHead { force_cluster: true, ..Default::default() });
    let parts = [vec![forced], pieces(&snapshot_file(ClusterId(9)))].concat();
    assert!(restore(parts, 3, succeed).await.0.is_ok());
}

#[tokio::test]
async fn restores_one_backup_at_a_time() {
    let (mut driver, client) = MockDriver::connected().await;
    let mut cluster: ClusterServiceClient<Client> = ClusterServiceClient::new(client);
    let mut other = cluster.clone();
    let waits = tokio_stream::StreamExt::chain(
        tokio_stream::iter(
            pieces(&snapshot_file(CLUSTER)).into_iter().map(|part| v1::RestoreRequest { part: Some(part) }),
        ),
        tokio_stream::pending(),
    );
    let first = tokio::spawn(async move { cluster.restore(waits).await });
    let (tag, _) = driver.call().await;
    driver.reply(tag, RESTORE_ID, Ok(Reply::RestoreStep { zxid: RESTORE_ID }));
    let refused = other.restore(tokio_stream::empty()).await.unwrap_err();
    super::check_status(&refused, tonic::Code::Aborted, "RESTORE_IN_PROGRESS");
    // When the first client has disconnected, the next restore starts, and fails because it is empty.
    first.abort();
    while let Err(refused) = other.restore(tokio_stream::empty()).await {
        if refused.code() != tonic::Code::Aborted {
            return assert_eq!(refused.code(), tonic::Code::InvalidArgument);
        }
        tokio::task::yield_now().await;
    }
    panic!("an empty backup was restored");
}
