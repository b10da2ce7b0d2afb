//! Membership changes while clients write: an ensemble grows from three servers to five, a new server becomes leader,
//! and two of the first servers are removed. No write is lost, and all servers have the same state.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_client::{Client, Member, MemberAddress, MemberSpec, MemberState, Membership, Reason};
use quorate_jute::{Acl, Reader, ReplyHeader, Request};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Server, ServerOptions, WAIT_MAX, free_address, wait};

use crate::WRITE_PAUSE;

/// Number of founding members of the ensemble.
const FOUNDERS: usize = 3;

/// Up to five servers. The first [`FOUNDERS`] are the founding members.
struct GrowingEnsemble {
    peers: Vec<String>,
    servers: Vec<Server>,
}

impl GrowingEnsemble {
    /// Starts three servers, and waits for a leader.
    async fn start_founders() -> GrowingEnsemble {
        let peers = (0..5).map(|_| free_address().to_string()).collect();
        let mut ensemble = GrowingEnsemble { peers, servers: Vec::new() };
        for _ in 0..FOUNDERS {
            ensemble.start_next(&["--initialize"]);
        }
        for index in 0..FOUNDERS {
            wait::until("a leader", async || ensemble.client(index).status().await.unwrap().serving).await;
        }
        ensemble
    }

    /// Starts the next server. Its `--member` lists the founders, the servers started before, and the server itself.
    /// Servers 4 and 5 are observers.
    fn start_next(&mut self, more_arguments: &[&str]) {
        let index = self.servers.len();
        let listed = &self.peers[..FOUNDERS.max(index + 1)];
        let role = |index: usize| if index < FOUNDERS { "" } else { ":observer" };
        let member = |(index, peer): (usize, &String)| format!("{}={peer}{}", index + 1, role(index));
        let members: Vec<String> = listed.iter().enumerate().map(member).collect();
        let id = (index + 1).to_string();
        let arguments = ["--server-id", &id, "--member", &members.join(",")];
        let arguments = arguments.iter().chain(more_arguments).map(ToString::to_string).collect();
        self.servers.push(Server::start_with(ServerOptions { arguments, ..ServerOptions::default() }));
    }

    /// A client of one server.
    fn client(&self, index: usize) -> Client {
        Client::builder().addresses([self.servers[index].address("grpc")]).request_timeout(WAIT_MAX).build()
    }

    fn spec(&self, id: u32, membership: Membership) -> MemberSpec {
        let peer = self.peers[id as usize - 1].clone();
        let grpc = Some(self.servers[id as usize - 1].address("grpc").to_owned());
        MemberSpec {
            server_id: id,
            membership,
            address: Some(MemberAddress { peer, grpc, ..MemberAddress::default() }),
        }
    }

    /// Waits until a server reports a leader, and `is_wanted` holds for each of these members. Returns the report.
    async fn wait_for_members(
        &self,
        index: usize,
        ids: &[u32],
        is_wanted: impl Fn(&Member) -> bool,
    ) -> quorate_client::Members {
        let client = self.client(index);
        wait::until("the state of the members", async || {
            let members = client.members().await.unwrap();
            let found = |id: &u32| members.members.iter().find(|member| member.server_id == *id);
            let are_wanted = ids.iter().all(|id| found(id).is_some_and(&is_wanted));
            if members.leader_id != 0 && are_wanted { Ok(members) } else { Err(members) }
        })
        .await
    }

    /// Waits until `/zookeeper/config` on a server lists exactly these voters. The version in its data is the mzxid of
    /// the znode.
    async fn wait_for_config(&self, index: usize, ids: &[usize]) {
        let server = |id: &usize| format!("server.{id}={}:0:participant\n", self.peers[id - 1]);
        let expected: String = ids.iter().map(server).collect();
        let client = self.client(index);
        let stat = wait::until(&expected, async || {
            let found = client.get("/zookeeper/config").await.unwrap();
            let text = String::from_utf8(found.data.unwrap_or_default().to_vec()).unwrap();
            if text == format!("{expected}version={:x}", found.stat.mzxid) { Ok(found.stat) } else { Err(text) }
        })
        .await;
        assert_eq!((stat.version, stat.aversion), (-1, -1));
    }
}

/// Creates znodes until `stop` is set. Returns the number of znodes. No create may fail.
async fn write(client: Client, stop: Arc<AtomicBool>) -> u64 {
    client.create("/written", "").await.unwrap();
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        client.create(format!("/written/{count}"), "").await.unwrap_or_else(|error| panic!("{count}: {error}"));
        count += 1;
        tokio::time::sleep(WRITE_PAUSE).await;
    }
    count
}

fn is_ready(member: &Member) -> bool {
    let is_serving = matches!(member.state, MemberState::Leading | MemberState::Following | MemberState::Observing);
    is_serving && !member.synchronizing && !member.amnesiac && member.behind == Some(0)
}

#[tokio::test]
async fn ensemble_grows_and_shrinks_without_failed_writes() {
    let mut ensemble = GrowingEnsemble::start_founders().await;
    let addresses: Vec<String> = ensemble.servers.iter().map(|server| server.address("grpc").to_owned()).collect();
    let stop = Arc::new(AtomicBool::new(false));
    let writer = Client::builder().addresses(addresses).request_timeout(WAIT_MAX).build();
    let writing = tokio::spawn(write(writer, Arc::clone(&stop)));

    ensemble.wait_for_config(1, &[1, 2, 3]).await;

    // Two servers start, copy the state, and are added. A repeated request has the same result.
    ensemble.start_next(&[]);
    ensemble.start_next(&[]);
    let before = ensemble.wait_for_members(0, &[4, 5], |member| !member.synchronizing && !member.amnesiac).await;
    assert_eq!((before.version, before.quorum), (0, 2));
    let admin = ensemble.client(1);
    let four = ensemble.spec(4, Membership::Participant);
    let five = ensemble.spec(5, Membership::Participant);
    let grow = || admin.reconfigure().add(four.clone()).add(five.clone()).version(0);
    let grown = grow().await.unwrap();
    assert_eq!(grown.members.iter().map(|member| member.server_id).collect::<Vec<_>>(), [1, 2, 3, 4, 5]);
    assert_eq!(grow().await.unwrap().version, grown.version);
    let refused = admin.reconfigure().remove(4).version(0).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::BadVersion);
    let members_of_five = ensemble.wait_for_members(4, &[1, 2, 3, 4, 5], |member| member.membership.is_some()).await;
    assert_eq!((members_of_five.version, members_of_five.quorum), (grown.version, 3));
    // The configuration has no addresses of the founders. The servers know these addresses from their arguments.
    assert!(members_of_five.members.iter().all(|member| member.address.is_some()), "{members_of_five:?}");

    ensemble.wait_for_config(4, &[1, 2, 3, 4, 5]).await;

    // A new server becomes leader, and every server reports it.
    ensemble
        .wait_for_members(0, &[4], |member| member.state != MemberState::Unreachable && !member.synchronizing)
        .await;
    assert_eq!(admin.transfer_leadership().to(4).await.unwrap(), 4);
    for index in 0..5 {
        let members = ensemble.wait_for_members(index, &[4], |member| member.state == MemberState::Leading).await;
        assert_eq!((members.leader_id, members.told_by_id), (4, 4), "reported by server {}", index + 1);
    }

    // Two founders are removed, and can be stopped.
    let shrunk = ensemble.client(2).reconfigure().remove(1).remove(2).await.unwrap();
    assert_eq!(shrunk.members.iter().map(|member| member.server_id).collect::<Vec<_>>(), [3, 4, 5]);
    stop.store(true, Ordering::Relaxed);
    ensemble.servers[0].kill();
    ensemble.servers[1].kill();
    let count = writing.await.unwrap();
    assert!(count > 0, "no write during the changes");
    let remaining = ensemble.wait_for_members(2, &[3, 4, 5], is_ready).await;
    ensemble.wait_for_config(2, &[3, 4, 5]).await;
    assert_eq!((remaining.quorum, remaining.members.len()), (2, 3));

    // All znodes exist, and all servers have the same state.
    let clients = [2, 3, 4].map(|index| ensemble.client(index));
    for client in &clients {
        client.sync().await.unwrap();
        assert_eq!(client.count_descendants("/written").await.unwrap().count, count);
    }
    let found = wait::until("the same zxid at all servers", async || {
        let mut found = Vec::new();
        for client in &clients {
            let digest = client.digest().await.unwrap();
            found.push((digest.zxid, digest.digest));
        }
        if found.iter().all(|(zxid, _)| *zxid == found[0].0) { Ok(found) } else { Err(found) }
    })
    .await;
    assert!(found.iter().all(|(_, digest)| *digest == found[0].1), "{found:?}");
}

#[tokio::test]
async fn unreachable_servers_are_reported_without_a_leader() {
    let mut ensemble = GrowingEnsemble::start_founders().await;
    ensemble.servers[0].kill();
    ensemble.servers[1].kill();
    let client = ensemble.client(2);
    let expected = [MemberState::Unreachable, MemberState::Unreachable, MemberState::Looking];
    let members = wait::until("the loss of both servers", async || {
        let members = client.members().await.unwrap();
        let is_alone = members.leader_id == 0 && members.members.iter().map(|member| member.state).eq(expected);
        if is_alone { Ok(members) } else { Err(members) }
    })
    .await;
    assert_eq!(members.told_by_id, 3);
    let document = ensemble.servers[2].rest().get("/v1/cluster").await.unwrap().json();
    assert_eq!(
        (&document["leader_id"], &document["members"][0]["role"]),
        (&serde_json::Value::Null, &"unreachable".into())
    );
    let refused = client.transfer_leadership().to(1).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::Unavailable);
}

/// As in ZooKeeper, a client that may write `/zookeeper/config` need not be able to read it.
#[tokio::test]
async fn zookeeper_client_needs_only_the_right_to_write() {
    let member = format!("1={}", free_address());
    let mut arguments = vec!["--initialize", "--server-id", "1", "--member", &member, "--zookeeper-reconfig"];
    // The digest of `super:test`.
    arguments.extend(["--zookeeper-super-digest", "super:D/InIHSb7yEEbrWz8b9l71RjZJU="]);
    let arguments = arguments.into_iter().map(str::to_owned).collect();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let address = server.address("zookeeper").parse().unwrap();
    let connect = async || Connection::connect(address, &Connection::new_session(40_000)).await.unwrap().0;
    // Returns the error and the body of the reply.
    let call = async |client: &mut Connection, request: Request<'_>| {
        client.push(1, &request);
        client.flush().await.unwrap();
        let reply = client.message().await.unwrap().expect("the server replies");
        let mut reader = Reader::new(&reply);
        let header = ReplyHeader::decode(&mut reader).unwrap();
        (header.error, String::from_utf8_lossy(&reply).into_owned())
    };

    let mut admin = connect().await;
    let auth = Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(b"super:test") };
    assert_eq!(call(&mut admin, auth).await.0, 0);
    let writes = Acl { perms: 2, scheme: "world".into(), id: "anyone".into() };
    let path = "/zookeeper/config";
    assert_eq!(
        call(&mut admin, Request::SetAcl { path: path.into(), acl: Some(vec![writes]), version: -1 }).await.0,
        0
    );

    let mut client = connect().await;
    let read = call(&mut client, Request::GetData { path: path.into(), watch: false }).await;
    assert_eq!(read.0, -102, "{read:?}");
    let joining = "server.2=127.0.0.1:1:2:observer;3".into();
    let change = Request::Reconfig { joining, leaving: "".into(), new_members: "".into(), current: -1 };
    let (error, reply) = call(&mut client, change).await;
    assert!(error == 0 && reply.contains("server.2="), "{error}: {reply}");
}
