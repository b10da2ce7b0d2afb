//! Lists of all children of a znode that has more than one slice of them.

use std::format;
use std::string::String;

use quorate_types::Names;

use super::*;
use crate::ZkEvent;

/// Children of `/large`: a little more than two slices.
const CHILDREN: usize = 17 * 4_000;

/// Returns a server with the ordered outboxes 1 to 4.
fn server_with_long_list() -> Server {
    let mut server = Server::new();
    (1..=4).for_each(|outbox| server.open(outbox, Order::Fifo));
    server.send(1, 0, create("/large", CreateMode::Persistent));
    for _ in 0..CHILDREN / 4_000 {
        server.send_creates_in_turn(1, "/large/n-", 4_000);
        server.flush();
        server.sync_all();
    }
    server.take_deliveries();
    server
}

fn list(watch: bool) -> LocalOp {
    LocalOp::Read { op: ReadOp::ChildNames { path: path("/large") }, watch }
}

fn child(number: usize) -> String {
    format!("/large/n-{number:010}")
}

/// Takes the deliveries, and returns the lists among them.
fn take_lists(server: &mut Server) -> Vec<Names> {
    let names = |delivery| match delivery {
        Delivery::Reply { response: Ok(Reply::ChildNames { names, .. }), .. } => Some(names),
        _ => None,
    };
    server.take_deliveries().into_iter().filter_map(names).collect()
}

#[test]
fn long_list_is_collected_once_for_all_clients_and_shows_the_state_at_its_reply() {
    let mut server = server_with_long_list();
    (1..=3).for_each(|outbox| server.send_in_turn(outbox, 1, list(true)));
    server.send(4, 2, delete(&child(0)));
    assert_eq!(server.take_replies(), []);
    server.sync_all();
    assert_eq!(server.take_replies(), [(2, None)], "no watch is set before its reply");
    let mut lists = Vec::new();
    for _ in 1..=3 {
        assert!(server.replica.workload().has_work());
        server.flush();
        lists.extend(take_lists(&mut server));
    }
    let expected: Vec<String> = (1..CHILDREN).map(|number| format!("n-{number:010}")).collect();
    assert_eq!(lists, std::vec![expected.iter().map(String::as_str).collect::<Names>(); 3]);
    assert!(lists[0].parts().zip(lists[2].parts()).all(|(one, other)| one.as_ptr() == other.as_ptr()));

    server.send(4, 2, delete(&child(1)));
    server.sync_all();
    let is_event = |delivery: &Delivery| matches!(delivery, Delivery::Notify { event: ZkEvent::ChildrenChanged, .. });
    assert_eq!(server.take_deliveries().into_iter().filter(is_event).count(), 3);

    // A multi-read waits, too, and a list whose client has left is dropped.
    server.send_in_turn(2, 3, list(false));
    server.send_in_turn(1, 4, LocalOp::MultiRead([ReadOp::ChildNames { path: path("/large") }].to_vec().into()));
    server.step(Input::Client(ClientInput::Closed { outbox: OutboxId(2) }));
    server.flush();
    assert_eq!(server.take_replies(), []);
    server.flush();
    assert_eq!((server.take_replies(), server.replica.workload().has_work()), ([(4, None)].into(), false));
}

#[test]
fn long_list_does_not_show_a_later_write_of_its_client() {
    let mut server = server_with_long_list();
    server.send_in_turn(1, 1, list(false));
    server.send(1, 2, delete(&child(0)));
    while server.replica.workload().has_work() {
        server.flush();
    }
    server.sync_all();
    assert_eq!(take_lists(&mut server).iter().map(Names::len).collect::<Vec<_>>(), [CHILDREN]);
    assert_eq!(server.replica.tree().stat(&child(0)), None);
}

#[test]
fn long_list_is_answered_although_each_turn_changes_all_of_its_chunks() {
    let mut server = server_with_long_list();
    server.send_in_turn(1, 1, list(false));
    let answered = (0..30).find_map(|turn| {
        (turn..CHILDREN).step_by(400).for_each(|number| server.send_in_turn(2, 2, delete(&child(number))));
        server.submitted.append(&mut server.replica.effects_mut().disk);
        server.sync_all();
        take_lists(&mut server).pop()
    });
    assert_eq!(answered.unwrap().len(), server.replica.tree().stat("/large").unwrap().num_children as usize);
}
