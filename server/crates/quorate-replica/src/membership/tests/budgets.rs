//! The work of one turn for the requests of learners, and for reads that have waited for the leader.

use quorate_types::{Consistency, LocalOp, ReadOp};

use super::*;

fn creates(count: usize) -> Update {
    let path = Path::new("/n-").unwrap();
    let acl = quorate_types::Acl::OPEN.entries();
    let op = WriteOp::Create { path, data: None, acl, mode: CreateMode::PersistentSequential, parents: false };
    Update::Multi(std::vec![op; count])
}

impl World {
    /// Ends a turn of one server, and passes on its messages.
    fn pass_on(&mut self, from: ServerId) {
        self.handle_effects(from);
        while let Some((to, input)) = self.in_transit.pop_front() {
            self.step(to, Input::Peer(input));
        }
    }
}

#[test]
fn leader_decides_forwarded_writes_over_several_turns_and_in_their_order() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    let tags: Vec<Tag> = (0..8).map(|_| world.send(follower, creates(1_500))).collect();
    world.pass_on(follower);
    for decided in [2, 4, 6, 8] {
        world.handle_effects(leader);
        let replica = &world.servers[&leader].replica;
        assert_eq!((replica.cx.pending.len(), replica.workload().has_work()), (decided, decided < 8));
    }
    world.advance(200);
    assert!(world.servers[&follower].answers.iter().map(|(tag, _)| tag).eq(&tags));
    assert!(world.servers.values().all(|server| server.replica.tree().znode_count() == 12_004));
}

#[test]
fn linearizable_reads_of_one_turn_are_answered_over_several_turns() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    assert_eq!(code(world.request(leader, creates(4_000))), None);
    let op =
        ReadOp::Children { path: Path::root(), after: String::new(), limit: 0, with_stat: false, with_data: false };
    let request = Request::new(LocalOp::Read { op, watch: false }, Arc::new(Caller::anonymous()));
    for tag in (100..140).map(Tag) {
        let request = Request { consistency: Consistency::Linearizable, ..request.clone() };
        world.step(leader, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
    }
    let mut answered = 0;
    for _ in 0..10 {
        world.ids().into_iter().for_each(|server| world.pass_on(server));
        let answers = core::mem::take(&mut world.servers.get_mut(&leader).unwrap().answers);
        assert!(answers.len() <= 16 && answers.iter().all(|(_, answer)| answer.is_ok()), "{}", answers.len());
        answered += answers.len();
    }
    assert_eq!(answered, 40);
}
