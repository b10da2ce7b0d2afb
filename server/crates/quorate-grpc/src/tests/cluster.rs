//! Tests of `ClusterService`.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::{peer, v1};
use quorate_types::{
    Code, Ensemble, Epoch, Error, LeaderOp, LocalOp, Member, MemberRole, MemberState, MemberStatus, Members,
    MembersChange, NewMember, Op, Reconfigure, Reply, ServerId, Status, Zxid,
};
use tonic_types::StatusExt as _;

use super::check_status;
use super::mock_driver::{Client, MockDriver};

const SERVER_4: ServerId = ServerId(4);

async fn connected() -> (MockDriver, ClusterServiceClient<Client>) {
    let (driver, client) = MockDriver::connected().await;
    (driver, ClusterServiceClient::new(client))
}

/// Returns the addresses of a server: encoded as in the replicated configuration, and as clients see them.
fn addresses() -> (Bytes, v1::MemberAddress) {
    let peer = "s4:7182".to_owned();
    let grpc = "s4:7181".to_owned();
    let encoded =
        peer::v1::MemberAddress { peer: peer.clone(), grpc: grpc.clone(), ..peer::v1::MemberAddress::default() };
    (encoded.encode_to_vec().into(), v1::MemberAddress { peer, grpc, ..v1::MemberAddress::default() })
}

fn member(server: u8, state: MemberState) -> MemberStatus {
    MemberStatus {
        server: ServerId(server),
        role: Some(MemberRole::Participant),
        address: Bytes::new(),
        state,
        is_amnesiac: false,
        is_synchronizing: false,
        zxid: None,
        behind: None,
        lag_ms: None,
        latency_ms: None,
    }
}

fn ensemble_reply() -> Reply {
    let behind = MemberStatus {
        role: Some(MemberRole::Observer),
        address: addresses().0,
        is_synchronizing: true,
        zxid: Some(Zxid(4)),
        behind: Some(2),
        lag_ms: Some(300),
        latency_ms: Some(1),
        ..member(4, MemberState::Observing)
    };
    let joiner = MemberStatus { role: None, is_amnesiac: true, ..member(9, MemberState::Observing) };
    Reply::Ensemble(Box::new(Ensemble {
        reported_by: ServerId(1),
        leader: ServerId(1),
        epoch: Epoch(1),
        version: Zxid(3),
        pending: Some(Zxid(5)),
        quorum: 2,
        members: vec![member(1, MemberState::Leading), member(2, MemberState::Unreachable), behind, joiner],
        low_disks: Vec::new(),
    }))
}

#[tokio::test]
async fn status_describes_replica_and_members() {
    let (mut driver, mut cluster) = connected().await;
    let replica = async {
        for _ in 0..2 {
            let (tag, request) = driver.call().await;
            let applied = Zxid(5);
            let leader = ServerId(1);
            let status = Status { serving: true, leader, applied, znodes: 12, digest: 1, ..Status::default() };
            let reply = match request.op {
                Op::Local(LocalOp::Status) => Reply::Status(Box::new(status)),
                Op::Leader(LeaderOp::Members) => ensemble_reply(),
                other => panic!("{other:?}"),
            };
            driver.reply(tag, Zxid(6), Ok(reply));
        }
    };
    let (response, ()) = tokio::join!(cluster.status(v1::StatusRequest {}), replica);
    let response = response.unwrap().into_inner();
    assert!(response.serving && response.leader_id == 1);
    assert_eq!(response.header.unwrap().zxid, 5, "the zxid of the described state");
    assert_eq!(response.members.len(), 4);
    let state = response.state.unwrap();
    assert_eq!((state.znodes, state.digest.len(), state.digest[15]), (12, 16, 1));
}

#[tokio::test]
async fn members_have_all_known_fields() {
    let (mut driver, mut cluster) = connected().await;
    let replica = async {
        let (tag, request) = driver.call().await;
        assert_eq!(request.op, LeaderOp::Members.into());
        driver.reply(tag, Zxid(6), Ok(ensemble_reply()));
    };
    let (response, ()) = tokio::join!(cluster.members(v1::MembersRequest {}), replica);
    let response = response.unwrap().into_inner();
    assert_eq!((response.told_by_id, response.leader_id, response.quorum), (1, 1, 2));
    assert_eq!((response.version, response.pending_version), (3, Some(5)));
    let [leader, unreachable, behind, joiner] = &response.members[..] else { panic!("{:?}", response.members) };
    assert_eq!(
        (leader.role(), leader.unreachable, leader.lag_ms, leader.address.is_none()),
        (v1::Role::Leading, false, None, true)
    );
    assert_eq!((unreachable.role(), unreachable.unreachable, unreachable.zxid), (v1::Role::Unspecified, true, None));
    assert_eq!(behind.membership(), v1::Membership::Observer);
    assert_eq!((behind.zxid, behind.behind, behind.lag_ms, behind.latency_ms), (Some(4), Some(2), Some(300), Some(1)));
    assert_eq!((behind.synchronizing, behind.address.as_ref()), (true, Some(&addresses().1)));
    assert_eq!((joiner.membership(), joiner.amnesiac), (v1::Membership::Unspecified, true));
}

#[tokio::test]
async fn converts_membership_changes() {
    let (mut driver, mut cluster) = connected().await;
    let spec = |server_id, membership: v1::Membership, address| v1::MemberSpec {
        server_id,
        membership: membership.into(),
        address,
    };
    let add = vec![spec(4, v1::Membership::Observer, Some(addresses().1)), spec(2, v1::Membership::Unspecified, None)];
    let steps = v1::MemberSteps { add: add.clone(), remove_ids: vec![3, 3] };
    let whole = v1::MemberList { members: add };
    use v1::reconfigure_request::Change;
    let changes = [(Change::Steps(steps), Some(3)), (Change::Members(whole), None)];
    let new = [
        (ServerId(2), NewMember { role: MemberRole::Participant, address: None }),
        (SERVER_4, NewMember { role: MemberRole::Observer, address: Some(addresses().0) }),
    ];
    let expected = [
        MembersChange::Incremental { add: new.clone().into(), remove: [ServerId(3)].into() },
        MembersChange::Replace(new.into()),
    ];
    for ((change, version), expected) in changes.into_iter().zip(expected) {
        let replica = async {
            let (tag, request) = driver.call().await;
            assert_eq!(request.op, Reconfigure { change: expected, if_version: version.map(Zxid) }.into());
            let four = Member { role: MemberRole::Observer, address: addresses().0 };
            let members = Members { version: Zxid(8), servers: [(SERVER_4, four)].into() };
            driver.reply(tag, Zxid(9), Ok(Reply::Reconfigured(members)));
        };
        let request = v1::ReconfigureRequest { change: Some(change), version };
        let (response, ()) = tokio::join!(cluster.reconfigure(request), replica);
        let response = response.unwrap().into_inner();
        assert_eq!(response.version, 8);
        assert_eq!(response.members, [spec(4, v1::Membership::Observer, Some(addresses().1))]);
    }
}

#[tokio::test]
async fn rejects_invalid_membership_changes() {
    let (_driver, mut cluster) = connected().await;
    let spec = |server_id, address| v1::MemberSpec { server_id, membership: 0, address };
    let addressed = |peer: &str| Some(v1::MemberAddress { peer: peer.to_owned(), ..v1::MemberAddress::default() });
    let unknown = v1::MemberSpec { membership: 7, ..spec(4, None) };
    for (members, field) in [
        (vec![spec(0, None)], "members.members[0].server_id"),
        (vec![spec(1, None), spec(256, None)], "members.members[1].server_id"),
        (vec![spec(4, None), spec(4, None)], "members.members[1].server_id"),
        (vec![unknown], "members.members[0].membership"),
        (vec![spec(4, addressed(""))], "members.members[0].address.peer"),
        (vec![spec(4, addressed("host"))], "members.members[0].address.peer"),
        (vec![spec(4, addressed("host:0"))], "members.members[0].address.peer"),
        (vec![spec(4, addressed(":7182"))], "members.members[0].address.peer"),
        (vec![spec(4, addressed(&format!("{}:1", "a".repeat(4_096))))], "members.members[0].address"),
    ] {
        let change = v1::reconfigure_request::Change::Members(v1::MemberList { members });
        let request = v1::ReconfigureRequest { change: Some(change), version: None };
        let status = cluster.reconfigure(request).await.unwrap_err();
        check_status(&status, tonic::Code::InvalidArgument, "BAD_ARGUMENTS");
        assert_eq!(status.get_error_details().bad_request().unwrap().field_violations[0].field, field);
    }
    let without_change = cluster.reconfigure(v1::ReconfigureRequest::default()).await.unwrap_err();
    check_status(&without_change, tonic::Code::InvalidArgument, "BAD_ARGUMENTS");
    let invalid_id = v1::TransferLeadershipRequest { server_id: Some(300) };
    check_status(
        &cluster.transfer_leadership(invalid_id).await.unwrap_err(),
        tonic::Code::InvalidArgument,
        "BAD_ARGUMENTS",
    );
}

#[tokio::test]
async fn transfer_returns_new_leader_or_error() {
    let (mut driver, mut cluster) = connected().await;
    let replica = async {
        let (tag, request) = driver.call().await;
        assert_eq!(request.op, LeaderOp::TransferLeadership { target: Some(SERVER_4) }.into());
        driver.reply(tag, Zxid(6), Ok(Reply::LeadershipTransferred { leader: SERVER_4 }));
        let (tag, request) = driver.call().await;
        assert_eq!(request.op, LeaderOp::TransferLeadership { target: None }.into());
        driver.reply(tag, Zxid(6), Err(Error::new(Code::ServersNotReady, "no other voter is up to date")));
    };
    let client = async {
        let to_four = v1::TransferLeadershipRequest { server_id: Some(4) };
        assert_eq!(cluster.transfer_leadership(to_four).await.unwrap().into_inner().leader_id, 4);
        let to_any = v1::TransferLeadershipRequest { server_id: None };
        let refused = cluster.transfer_leadership(to_any).await.unwrap_err();
        check_status(&refused, tonic::Code::FailedPrecondition, "SERVERS_NOT_READY");
        let violated = refused.get_error_details();
        assert_eq!(violated.precondition_failure().unwrap().violations[0].r#type, "SERVERS_NOT_READY");
    };
    tokio::join!(client, replica);
}

#[tokio::test]
async fn digest_has_the_zxid_of_its_state() {
    let (mut driver, mut cluster) = connected().await;
    let replica = async {
        let (tag, _) = driver.call().await;
        let status = Status { applied: Zxid(5), digest: 0xff << 120, ..Status::default() };
        driver.reply(tag, Zxid(6), Ok(Reply::Status(Box::new(status))));
    };
    let (response, ()) = tokio::join!(cluster.digest(v1::DigestRequest {}), replica);
    let response = response.unwrap().into_inner();
    assert_eq!((response.zxid, response.digest[0], response.digest.len()), (5, 0xff, 16));
}

#[tokio::test(start_paused = true)]
async fn snapshot_request_without_scope_does_not_reach_the_replica() {
    let (_driver, client) = MockDriver::connected_with_auth_file(&["znode:read"]).await;
    let mut request = tonic::Request::new(v1::SnapshotRequest::default());
    // Without the early refusal, the call would wait for the replica.
    request.set_timeout(Duration::from_secs(1));
    let refused = ClusterServiceClient::new(client).snapshot(request).await.unwrap_err();
    check_status(&refused, tonic::Code::PermissionDenied, "NO_AUTH");
}

#[tokio::test]
async fn snapshot_errors_have_a_reason() {
    let (mut driver, mut cluster) = connected().await;
    let mut refused = async |reply, code: tonic::Code, reason: &str| {
        let replica = async {
            let (tag, request) = driver.call().await;
            assert_eq!(request.op, LocalOp::Snapshot.into());
            driver.reply(tag, Zxid(6), reply);
        };
        let (response, ()) = tokio::join!(cluster.snapshot(v1::SnapshotRequest::default()), replica);
        let status = response.unwrap_err();
        assert_eq!(status.code(), code, "{status:?}");
        assert_eq!(status.get_error_details().error_info().unwrap().reason, reason);
    };
    let full = Error::new(Code::DiskFull, "full");
    refused(Err(full), tonic::Code::ResourceExhausted, "DISK_FULL").await;
    // The snapshot is deleted before it is read.
    refused(Ok(Reply::SnapshotTaken { zxid: Zxid(6) }), tonic::Code::Unavailable, "UNAVAILABLE").await;
}
