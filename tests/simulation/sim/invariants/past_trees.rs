//! PastTree: a server rolls its tree back, or replays its log, to exactly the state that the committed txns had led to,
//! or refuses.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_replica::{ClientInput, Control, Delivery, Input, Order, Question, Replica, SpareMemory};
use quorate_runtime::durable::{LogReader, Span};
use quorate_storage::SimDisk;
use quorate_tree::{Tree, WalkItem};
use quorate_types::{
    Caller, Code, Consistency, LocalOp, Now, OutboxId, Path, PointInTime, Request, StreamTree, Tag, TreeNode, Zxid,
};

/// The states that are compared, by the number of records after them. Short histories reach only the first ones.
const RECORDS_BACK: [usize; 3] = [10, 100, 400];

/// No simulated client has this outbox.
const OUTBOX: OutboxId = OutboxId(u64::MAX);

/// The znodes of some earlier states.
#[derive(Default)]
pub(crate) struct PastTrees(BTreeMap<Zxid, Vec<TreeNode>>);

impl PastTrees {
    /// Takes a state of the replayed history, which has `records_after` further records.
    pub(crate) fn on_replayed(&mut self, tree: &mut Tree, records_after: usize) {
        if !RECORDS_BACK.contains(&records_after) {
            return;
        }
        let view = tree.open_view();
        let mut walk = tree.walk(view, "/").expect("each state has a root");
        let to_node = |WalkItem { path, stat, data, acl, kind, creations: _ }| TreeNode { path, stat, data, acl, kind };
        self.0.insert(tree.applied(), std::iter::from_fn(|| tree.walk_next(&mut walk)).map(to_node).collect());
        tree.close_view(view);
    }

    /// Returns how many of the states the server has. It bypasses the driver, so the run has to end afterwards.
    pub(crate) fn check(&self, replica: &mut Replica, now: Now) -> usize {
        // A server that lacks memory would rightly refuse to roll back much.
        replica.step(Input::Control(Control::SpareMemory(SpareMemory::default())), now);
        replica.step(Input::Client(ClientInput::Open { outbox: OUTBOX, order: Order::None }), now);
        let mut equal = 0;
        for (zxid, expected) in &self.0 {
            match read(replica, *zxid, now) {
                Err(Code::Compacted) => continue,
                found => assert_eq!(found.as_ref(), Ok(expected), "PastTree: the state at {zxid:?}"),
            }
            equal += 1;
        }
        equal
    }

    /// Returns how many of the states the server's files have. Those may be damaged, and reads may fail.
    pub(crate) fn check_on_disk(&self, reader: &LogReader<SimDisk>, present: Zxid) -> usize {
        let mut equal = 0;
        for (zxid, expected) in self.0.range(..=present) {
            let question = Question::Tree(whole_tree_at(*zxid));
            let span = Span { horizon_ms: i64::MIN, present };
            let replay = match reader.replay(&question, &Arc::new(Caller::server()), None, span, |_| Ok(())) {
                Err(error) if matches!(error.code(), Code::Compacted | Code::Unavailable) => continue,
                replay => replay.unwrap(),
            };
            let mut znodes = Vec::new();
            replay.answer(|delivery| {
                match delivery {
                    Delivery::Tree { nodes, .. } => znodes.extend(nodes),
                    Delivery::Reply { response: Ok(_), .. } => {}
                    other => panic!("PastTree: {other:?}"),
                }
                true
            });
            assert_eq!(&znodes, expected, "PastTree: the state at {zxid:?} in the log");
            equal += 1;
        }
        equal
    }
}

fn whole_tree_at(zxid: Zxid) -> StreamTree {
    let at = Some(PointInTime::Zxid(zxid));
    StreamTree { path: Path::root(), with_data: true, depth_max: u32::MAX, search: None, at }
}

fn read(replica: &mut Replica, zxid: Zxid, now: Now) -> Result<Vec<TreeNode>, Code> {
    let op = LocalOp::StreamTree(whole_tree_at(zxid));
    let request = Request { consistency: Consistency::Local, ..Request::new(op, Arc::new(Caller::server())) };
    replica.step(Input::Client(ClientInput::Request { outbox: OUTBOX, tag: Tag(1), request }), now);
    let mut znodes = Vec::new();
    for _ in 0..10_000 {
        replica.flush(now);
        for (_, delivery) in replica.effects_mut().outbox.extract_if(.., |(outbox, _)| *outbox == OUTBOX) {
            match delivery {
                Delivery::Tree { nodes, .. } => znodes.extend(nodes),
                Delivery::Reply { response, .. } => return response.map(|_| znodes).map_err(|error| error.code()),
                other => panic!("PastTree: {other:?}"),
            }
        }
        // A server without spare memory waits for a reservation.
        let reservations =
            Vec::from_iter(replica.effects_mut().reservations.extract_if(.., |request| request.outbox == OUTBOX));
        for request in reservations {
            replica.step(Input::Control(Control::Grant(request)), now);
        }
        replica.step(Input::Client(ClientInput::Ready { outbox: OUTBOX }), now);
    }
    panic!("PastTree: the tree at {zxid:?} does not end");
}
