//! `Counts`: descendant counts and sizes of large subtrees, computed one at a time, in one slice per flush.
//!
//! Only the current count holds a view of the tree, which pins old versions of znodes. So memory does not depend on the
//! number of requests.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;

use quorate_tree::{DescendantCount, Measurement, Tree};
use quorate_types::{Caller, Code, Error, OutboxId, Path, Reply, Response, SizeQuery, Tag, TenantName, Zxid};

use crate::context::Context;
use crate::errors::deadline_exceeded;
use crate::limits;
use crate::pipeline::interleave;

#[derive(Debug)]
pub(crate) struct CountRequest {
    pub(crate) outbox: OutboxId,
    pub(crate) tag: Tag,
    pub(crate) caller: Arc<Caller>,
    pub(crate) counted: Counted,
    pub(crate) deadline_ms: u64,
}

#[derive(Debug)]
pub(crate) enum Counted {
    Descendants(Path),
    Size(SizeQuery),
}

/// A count that has begun. It has to be ended, because it may hold a view.
#[derive(Debug)]
enum Count {
    Descendants(DescendantCount),
    Size(Measurement),
}

impl Count {
    fn begin(request: &CountRequest, tree: &mut Tree) -> Result<Count, Error> {
        match &request.counted {
            Counted::Descendants(path) => tree.begin_count(path, &request.caller).map(Count::Descendants),
            Counted::Size(query) => tree.begin_measurement(query, &request.caller).map(Count::Size),
        }
    }

    /// Computes one slice. Returns the answer once the count is complete.
    fn advance(&mut self, tree: &mut Tree) -> Option<(Zxid, Response)> {
        let (reply, zxid) = match self {
            Count::Descendants(count) => {
                tree.continue_count(count, limits::SLICE_ITEMS).map(|(found, zxid)| (Reply::Count(found), zxid))
            }
            Count::Size(size) => {
                size.advance(tree, limits::SLICE_ITEMS).map(|(size, zxid)| (Reply::Size(Box::new(size)), zxid))
            }
        }?;
        Some((zxid, Ok(reply)))
    }

    fn pinned_bytes(&self, tree: &Tree) -> usize {
        match self {
            Count::Descendants(count) => tree.count_bytes(count),
            Count::Size(size) => tree.view_bytes(size.view()),
        }
    }

    fn end(self, tree: &mut Tree) {
        match self {
            Count::Descendants(mut count) => tree.cancel_count(&mut count),
            Count::Size(size) => tree.end_measurement(size),
        }
    }
}

/// The count in progress, and the requests whose counts follow.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    waiting: VecDeque<CountRequest>,
    current: Option<(CountRequest, Count)>,
}

impl Counts {
    pub(crate) fn has_work(&self) -> bool {
        self.current.is_some() || !self.waiting.is_empty()
    }

    /// Restarts the current count: its view was lost with the old state.
    pub(crate) fn on_state_replaced(&mut self) {
        if let Some((request, _)) = self.current.take() {
            self.waiting.push_front(request);
        }
    }

    /// Returns the answer if one slice is enough for it. Otherwise the client is answered in a later turn.
    pub(crate) fn count(&mut self, request: CountRequest, cx: &mut Context) -> Option<(Zxid, Response)> {
        let mut count = match Count::begin(&request, &mut cx.tree) {
            Ok(count) => count,
            Err(error) => return Some((cx.tree.applied(), Err(error))),
        };
        cx.pipeline.budget.charge_znodes(limits::SLICE_ITEMS);
        let answer = count.advance(&mut cx.tree);
        count.end(&mut cx.tree);
        if answer.is_some() {
            return answer;
        }
        if !self.has_capacity_for(request.caller.tenant.as_ref()) {
            let error = Error::new(Code::Throttled, "too many large subtrees wait to be counted; try again later");
            return Some((cx.tree.applied(), Err(error)));
        }
        self.waiting.push_back(request);
        None
    }

    /// Whether another count may wait. Tenants leave room for each other.
    fn has_capacity_for(&self, tenant: Option<&TenantName>) -> bool {
        let waiting = self.waiting.len();
        let max = limits::COUNTS_WAITING_MAX;
        if tenant.is_none() {
            return waiting < max;
        }
        let own = self.waiting.iter().filter(|request| request.caller.tenant.as_ref() == tenant).count();
        waiting < max && own < limits::share(max, waiting, own)
    }

    /// Interleaves the waiting counts of tenants.
    pub(crate) fn interleave_tenants(&mut self) {
        interleave(&mut self.waiting, |request| request.caller.tenant.clone());
    }

    /// Computes one slice of the current count, or begins the next count.
    pub(crate) fn work(&mut self, cx: &mut Context) {
        let Some((request, mut count)) = self.next(cx) else { return };
        let answer = count.advance(&mut cx.tree);
        match answer.or_else(|| stop_reason(&request, &count, cx).map(|error| (cx.tree.applied(), Err(error)))) {
            Some((zxid, response)) => {
                count.end(&mut cx.tree);
                cx.answer_at(zxid, request.outbox, request.tag, response);
            }
            None => self.current = Some((request, count)),
        }
    }

    /// Returns the current count, or the next count whose client is still connected.
    fn next(&mut self, cx: &mut Context) -> Option<(CountRequest, Count)> {
        if let Some((request, count)) = self.current.take() {
            if cx.pipeline.contains(request.outbox) {
                return Some((request, count));
            }
            count.end(&mut cx.tree);
        }
        while let Some(request) = self.waiting.pop_front() {
            if !cx.pipeline.contains(request.outbox) {
                continue;
            }
            let started = match request.deadline_ms <= cx.now_ms() {
                true => Err(deadline_exceeded()),
                false => Count::begin(&request, &mut cx.tree),
            };
            match started {
                Ok(count) => return Some((request, count)),
                Err(error) => cx.answer(request.outbox, request.tag, Err(error)),
            }
        }
        None
    }
}

/// The error with which an incomplete count has to stop, if any.
fn stop_reason(request: &CountRequest, count: &Count, cx: &Context) -> Option<Error> {
    if request.deadline_ms <= cx.now_ms() {
        return Some(deadline_exceeded());
    }
    let pins_too_much = count.pinned_bytes(&cx.tree) > limits::PINNED_BYTES_MAX;
    pins_too_much.then(|| Error::new(Code::Throttled, "too many znodes have changed during the count; try again"))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn tenant(name: &str) -> Option<TenantName> {
        Some(TenantName::new(name).unwrap())
    }

    fn add(counts: &mut Counts, tag: usize, tenant: Option<TenantName>) {
        let caller = Arc::new(Caller { tenant, ..Caller::anonymous() });
        let outbox = OutboxId(1);
        let tag = Tag(tag as u64);
        let counted = Counted::Descendants(Path::root());
        counts.waiting.push_back(CountRequest { outbox, tag, caller, counted, deadline_ms: u64::MAX });
    }

    #[test]
    fn tenants_leave_room_for_other_counts() {
        let mut counts = Counts::default();
        let mut add_all = |tenant: Option<TenantName>| {
            let before = counts.waiting.len();
            while counts.has_capacity_for(tenant.as_ref()) {
                add(&mut counts, 1, tenant.clone());
            }
            counts.waiting.len() - before
        };
        let max = limits::COUNTS_WAITING_MAX;
        assert_eq!([tenant("a"), tenant("b"), None].map(&mut add_all), [max / 2, max / 4, max / 4]);
    }

    #[test]
    fn counts_of_tenants_are_interleaved() {
        let mut counts = Counts::default();
        for (tag, name) in ["a", "a", "a", "b"].into_iter().enumerate() {
            add(&mut counts, tag, tenant(name));
        }
        counts.interleave_tenants();
        assert_eq!(counts.waiting.iter().map(|request| request.tag.0).collect::<Vec<_>>(), [0, 3, 1, 2]);
    }
}
