//! The search for an order (Wing and Gong, "Testing and verifying concurrent objects", 1993, with the cache of Lowe,
//! "Testing for linearizability", 2017).
//!
//! The search visits the events (calls and returns) by time. At a call, it places the operation next in the order if
//! the sequential specification then gives the recorded answer. It removes the operation's call and return from the
//! list of events, and continues at the first event. Reaching the return of an answered operation means that the
//! operation should have been placed earlier: the search backtracks.
//!
//! The return of an unanswered operation is the time after which the operation cannot take effect, if there is such a
//! time. When the search reaches this return, it decides that the operation never happened.
//!
//! A decision is rejected if it leads to a set of decided operations and a state of the znode that the search has
//! reached before: the continuations would be the same.

use std::collections::HashSet;

use super::{Action, Answer, Operation, Znode};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// An order explains all answers.
    Linearizable {
        /// Number of steps of the search.
        steps: u64,
    },
    /// No order explains all answers.
    NotLinearizable {
        /// The largest number of answered operations that one order explains.
        explained: usize,
    },
    /// The search reached its limit of steps.
    Undecided,
}

/// Index of the head of the list of events. The list is circular: the last event is followed by the head.
const HEAD: usize = 0;

/// An event, with the index of its operation.
#[derive(Clone, Copy)]
enum Event {
    Head,
    Call(usize),
    Return(usize),
}

/// The place of an operation in the order.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Placement {
    Next,
    /// The operation never takes effect.
    Never,
}

/// A decision about one operation, for backtracking.
struct Decision {
    /// Index of the operation.
    number: usize,
    placement: Placement,
    /// The znode before the decision.
    before: Znode,
}

struct Search<'a> {
    operations: &'a [&'a Operation],
    /// Calls and returns in the order of time. `next` and `previous` link those of undecided operations.
    events: Vec<Event>,
    next: Vec<usize>,
    previous: Vec<usize>,
    /// Indices of the call of each operation, and of its return if it has one.
    calls: Vec<usize>,
    returns: Vec<Option<usize>>,
    /// Number of answered operations that are undecided.
    undecided: usize,
    decided: OperationSet,
    znode: Znode,
    decisions: Vec<Decision>,
    visited: HashSet<(OperationSet, Znode)>,
}

/// Searches for an order of the operations on one znode, in at most `steps_max` steps. At first, the znode does not
/// exist.
#[must_use]
pub fn check_znode(operations: &[&Operation], steps_max: u64) -> Verdict {
    // A read without an answer restricts nothing.
    let restricts_order = |operation: &&Operation| operation.answer.is_answered() || operation.action != Action::Get;
    let operations: Vec<&Operation> = operations.iter().copied().filter(restricts_order).collect();
    Search::new(&operations).run(steps_max)
}

impl<'a> Search<'a> {
    fn new(operations: &'a [&'a Operation]) -> Search<'a> {
        let calls = operations.iter().enumerate().map(|(number, operation)| (operation.called, true, number));
        let returns = operations.iter().enumerate();
        let returns = returns.filter_map(|(number, operation)| Some((operation.answer.end()?, false, number)));
        // Time, whether it is a call, and index of the operation. A call and a return never have the same time: see
        // `LogicalClock`.
        let mut moments: Vec<(u64, bool, usize)> = calls.chain(returns).collect();
        moments.sort_unstable();
        let mut search = Search {
            operations,
            events: vec![Event::Head],
            next: Vec::new(),
            previous: Vec::new(),
            calls: vec![0; operations.len()],
            returns: vec![None; operations.len()],
            undecided: operations.iter().filter(|operation| operation.answer.is_answered()).count(),
            decided: OperationSet::new(operations.len()),
            znode: Znode::default(),
            decisions: Vec::new(),
            visited: HashSet::new(),
        };
        for (_, is_call, number) in moments {
            let event = search.events.len();
            if is_call {
                search.calls[number] = event;
                search.events.push(Event::Call(number));
            } else {
                search.returns[number] = Some(event);
                search.events.push(Event::Return(number));
            }
        }
        let count = search.events.len();
        search.next = (0..count).map(|event| (event + 1) % count).collect();
        search.previous = (0..count).map(|event| (event + count - 1) % count).collect();
        search
    }

    fn run(mut self, steps_max: u64) -> Verdict {
        let answered = self.undecided;
        let mut least_undecided = self.undecided;
        let mut steps = 0;
        let mut event = self.next[HEAD];
        while self.undecided > 0 {
            steps += 1;
            if steps > steps_max {
                return Verdict::Undecided;
            }
            let is_decided = match self.events[event] {
                Event::Call(number) => {
                    self.apply(number).is_some_and(|after| self.decide(number, Placement::Next, after))
                }
                Event::Return(number) => !self.is_answered(number) && self.decide(number, Placement::Never, self.znode),
                Event::Head => unreachable!("the return of an undecided operation comes before the end"),
            };
            event = match (is_decided, self.events[event]) {
                (true, _) => self.next[HEAD],
                (false, Event::Call(_)) => self.next[event],
                (false, Event::Return(_) | Event::Head) => match self.backtrack() {
                    Some(number) => self.next[self.calls[number]],
                    None => return Verdict::NotLinearizable { explained: answered - least_undecided },
                },
            };
            least_undecided = least_undecided.min(self.undecided);
        }
        Verdict::Linearizable { steps }
    }

    fn is_answered(&self, number: usize) -> bool {
        self.operations[number].answer.is_answered()
    }

    /// The znode after the operation. `None` if the operation would give another answer than the recorded one.
    fn apply(&self, number: usize) -> Option<Znode> {
        let Operation { action, answer, .. } = *self.operations[number];
        let (after, expected) = self.znode.after(action);
        match answer {
            Answer::Seen { outcome, .. } if outcome != expected => None,
            Answer::Seen { .. } | Answer::Lost { .. } => Some(after),
        }
    }

    /// Decides the place of an operation. `after` is the znode after the decision. Returns false if the search has
    /// reached the resulting state before.
    fn decide(&mut self, number: usize, placement: Placement, after: Znode) -> bool {
        self.decided.toggle(number);
        if !self.visited.insert((self.decided.clone(), after)) {
            self.decided.toggle(number);
            return false;
        }
        self.decisions.push(Decision { number, placement, before: std::mem::replace(&mut self.znode, after) });
        self.unlink(number);
        true
    }

    /// Undoes decisions up to and including the last operation in the order, and returns that operation: the search
    /// continues after the operation's call. `None` if all decisions are undone.
    fn backtrack(&mut self) -> Option<usize> {
        loop {
            let Decision { number, placement, before } = self.decisions.pop()?;
            self.znode = before;
            self.decided.toggle(number);
            self.relink(number);
            if placement == Placement::Next {
                return Some(number);
            }
        }
    }

    fn unlink(&mut self, number: usize) {
        self.undecided -= usize::from(self.is_answered(number));
        for event in [Some(self.calls[number]), self.returns[number]].into_iter().flatten() {
            self.next[self.previous[event]] = self.next[event];
            self.previous[self.next[event]] = self.previous[event];
        }
    }

    /// Undoes the last [`Search::unlink`], in reverse order.
    fn relink(&mut self, number: usize) {
        self.undecided += usize::from(self.is_answered(number));
        for event in [self.returns[number], Some(self.calls[number])].into_iter().flatten() {
            self.next[self.previous[event]] = event;
            self.previous[self.next[event]] = event;
        }
    }
}

/// The set of decided operations, one bit each.
#[derive(Clone, PartialEq, Eq, Hash)]
struct OperationSet(Box<[u64]>);

impl OperationSet {
    fn new(count: usize) -> OperationSet {
        OperationSet(vec![0; count.div_ceil(64)].into())
    }

    fn toggle(&mut self, number: usize) {
        self.0[number / 64] ^= 1 << (number % 64);
    }
}
