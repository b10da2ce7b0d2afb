//! The content of `/zookeeper/config`.

use quorate_tree::CONFIG;

use super::*;

impl World {
    /// Lets the leader publish the configuration. Returns the content and mzxid, which are the same at all servers.
    fn publish(&mut self) -> (String, Zxid) {
        for id in self.ids() {
            let server = self.servers.get_mut(&id).unwrap();
            if let Some(lines) = server.replica.config_to_publish(true).map(lines) {
                server.replica.step(Input::PublishConfig(Some(lines.clone())), self.now);
                // While the write is pending, another call has no effect.
                server.replica.step(Input::PublishConfig(Some(lines.clone())), self.now);
            }
        }
        // Followers learn the commit index with the next ping.
        self.advance(200);
        let path = Path::new(CONFIG).unwrap();
        let read = |server: &Server| {
            let tree = server.replica.tree();
            let stat = server.replica.tree().stat(CONFIG).unwrap();
            assert_eq!(stat.version, -1, "as in ZooKeeper");
            (String::from_utf8(tree.data(&path).unwrap().unwrap().to_vec()).unwrap(), stat.mzxid)
        };
        let mut contents: Vec<_> = self.servers.values().map(read).collect();
        contents.dedup();
        assert_eq!(contents.len(), 1, "{contents:?}");
        contents.remove(0)
    }

    /// Transfers leadership to a follower.
    fn change_leader(&mut self) {
        let follower = self.follower();
        self.request(follower, LeaderOp::TransferLeadership { target: Some(follower) });
        self.advance(500);
    }
}

fn lines(members: &Members) -> String {
    format!("{:?}\n", members.voters().collect::<Vec<_>>())
}

#[test]
fn version_is_the_mzxid_and_does_not_change_with_the_leader() {
    let mut world = World::new(&[FOUR]);
    let first = world.publish();
    let expected = |members: &Members, mzxid: Zxid| (format!("{}version={:x}", lines(members), mzxid.0), mzxid);
    assert_eq!(first, expected(&Members::founding([ONE, TWO, THREE]), first.1));
    assert_eq!(world.publish(), first, "it is written only once");
    world.change_leader();
    assert_eq!(world.publish(), first);

    let leader = world.leader();
    let Some(Ok(Reply::Reconfigured(members))) = world.reconfigure(leader, incremental(&[(FOUR, VOTER)], &[])) else {
        panic!("the reconfiguration failed")
    };
    let second = world.publish();
    assert_eq!(second, expected(&members, second.1));
    assert!(second.1 > members.version);

    // The same servers with a new version.
    let Some(Ok(Reply::Reconfigured(renewed))) = world.reconfigure(leader, incremental(&[], &[])) else {
        panic!("the reconfiguration failed")
    };
    assert!(renewed.version > members.version && renewed.servers == members.servers);
    let third = world.publish();
    assert_eq!(third, expected(&members, third.1));
    assert!(third.1 > second.1);
}
