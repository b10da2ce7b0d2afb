//! `Directory`: the access of one call to the znodes of a lock, through an outbox of its own. All paths are in the view of
//! the caller's tenant.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use quorate_replica::{Delivery, Order, WatchItem};
use quorate_runtime::inbox::{Answer, DeliveryReceiver, RequestSender};
use quorate_types::{
    Caller, ChangeFilter, Code, Consistency, Error, LocalOp, Names, Op, Path, ReadOp, Reply, Request, Response, Resume,
    StreamWatch, Tag, WatchId, WatchOp, WatchScope, Zxid, path,
};

use crate::convert::{ParsedRequest, unexpected_reply};
use crate::options::Call;
use crate::route::Router;
use crate::tenant_view;

/// Tag of the requests that begin and end watches, whose replies are not awaited.
const WATCH: Tag = Tag(0);

pub(super) struct Directory {
    pub(super) path: Path,
    pub(super) call: Call,
    sender: RequestSender,
    receiver: DeliveryReceiver,
    next_tag: u64,
    /// In the order of their requests.
    answers: VecDeque<Answer>,
    /// The ids of the present watches.
    watches: Range<u64>,
    /// What these watches have reported: a change, or why they cannot go on.
    watched: Option<Result<(), Error>>,
}

impl Directory {
    /// Its requests do not count towards the rates of a tenant.
    pub(super) fn open(router: &Router, call: Call, path: Path) -> Directory {
        let (sender, receiver) = router.handles.inbox.open_in(call.caller.tenant.as_ref(), Order::Fifo);
        receiver.set_origin(&call.origin);
        let call = Call { traffic: None, consistency: Consistency::Session, ..call };
        Directory { path, call, sender, receiver, next_tag: 1, answers: VecDeque::new(), watches: 1..1, watched: None }
    }

    pub(super) fn child(&self, name: &str) -> Result<Path, Error> {
        child_of(self.path.as_str(), name)
    }

    pub(super) fn request(&self, op: impl Into<Op>) -> Result<Request, Error> {
        Ok(self.call.build_request(ParsedRequest::new(op, None))?)
    }

    pub(super) fn read(&self, op: ReadOp) -> Result<Request, Error> {
        self.request(LocalOp::Read { op, watch: false })
    }

    /// The request for [`names_in`].
    pub(super) fn list(&self) -> Result<Request, Error> {
        self.read(ReadOp::ChildNames { path: self.path.clone() })
    }

    pub(super) async fn call(&mut self, op: impl Into<Op>) -> Response {
        let [answer] = self.call_all([self.request(op)?]).await?;
        answer.response
    }

    /// Sends the requests at once. The replica executes them in order.
    pub(super) async fn call_all<const N: usize>(&mut self, requests: [Request; N]) -> Result<[Answer; N], Error> {
        let tags = (self.next_tag..).map(Tag);
        self.next_tag += N as u64;
        // If the outbox is closed, its last delivery says why.
        let _ = self.sender.send(tags.zip(requests).collect()).await;
        while self.answers.len() < N {
            self.receive().await?;
        }
        let mut answers = std::mem::take(&mut self.answers);
        Ok(std::array::from_fn(|_| answers.pop_front().expect("all answers have arrived")))
    }

    /// Watches these znodes from the state `since`, in place of those before. The caller must have listed the directory in
    /// that state: then it may know which children exist, regardless of their ACLs.
    pub(super) async fn watch(&mut self, paths: &[&Path], scope: WatchScope, since: Zxid) -> Result<(), Error> {
        let ids = self.watches.end..self.watches.end + paths.len() as u64;
        let ended = std::mem::replace(&mut self.watches, ids.clone()).map(|id| WatchOp::Cancel(WatchId(id)));
        let mut ops: Vec<WatchOp> = ended.collect();
        for (id, path) in ids.zip(paths) {
            ops.push(WatchOp::Create(StreamWatch {
                id: WatchId(id),
                path: Path::clone(path),
                scope,
                start: Some(Resume { zxid: since, index: u32::MAX }),
                send_initial: false,
                with_data: false,
                with_previous_data: false,
                exclude: ChangeFilter::default(),
                progress_ms: 0,
                access: None,
            }));
        }
        let mut batch = Vec::new();
        for op in ops {
            batch.push((WATCH, ignoring_acls(self.request(LocalOp::Watch(op))?)));
        }
        self.watched = None;
        let _ = self.sender.send(batch).await;
        Ok(())
    }

    /// Returns when a watched znode may have changed. Dropping the future loses nothing.
    pub(super) async fn changed(&mut self) -> Result<(), Error> {
        loop {
            match self.watched.take() {
                Some(watched) => return watched,
                None => self.receive().await?,
            }
        }
    }

    async fn receive(&mut self) -> Result<(), Error> {
        let mut deliveries = Vec::new();
        let received = self.receiver.next(&mut deliveries, usize::MAX).await;
        received.ok_or_else(|| Error::new(Code::Unavailable, "the server has ended this call; repeat it"))?;
        for mut delivery in deliveries {
            if let Some(tenant) = &self.call.caller.tenant {
                tenant_view::translate(tenant, &mut delivery);
            }
            match delivery {
                Delivery::Reply { tag: WATCH, response: Err(error), .. }
                | Delivery::Watch { item: WatchItem::Canceled { error: Some(error), .. }, .. } => match error.code() {
                    Code::NoWatcher => {}
                    Code::Compacted | Code::Lagged => _ = self.watched.get_or_insert(Ok(())),
                    _ => self.watched = Some(Err(error)),
                },
                Delivery::Watch { item: WatchItem::Events(_), .. } => _ = self.watched.get_or_insert(Ok(())),
                Delivery::Reply { tag: WATCH, .. } | Delivery::Watch { .. } => {}
                Delivery::Reply { zxid, response, .. } => self.answers.push_back(Answer { zxid, response }),
                Delivery::Close(error) => return Err(error),
                Delivery::Notify { .. } | Delivery::Tree { .. } | Delivery::Session { .. } => {
                    return Err(unexpected_reply());
                }
            }
        }
        Ok(())
    }
}

pub(super) fn child_of(parent: &str, name: &str) -> Result<Path, Error> {
    Path::new_long(path::join(parent, name)).map_err(|error| Error::at(Code::InvalidPath, parent, error.to_string()))
}

/// Returns the names of the children; none if the directory does not exist.
pub(super) fn names_in(listed: Response) -> Result<Names, Error> {
    match listed {
        Ok(Reply::ChildNames { names, .. }) => Ok(names),
        Ok(_) => Err(unexpected_reply()),
        Err(error) if error.code() == Code::NoNode => Ok(Names::default()),
        Err(error) => Err(error),
    }
}

/// Lets a request pass all ACLs. Each use has to say why its caller gains nothing by that.
pub(super) fn ignoring_acls(mut request: Request) -> Request {
    let identities = &mut Arc::make_mut(&mut request.caller).identities;
    identities.reserve_exact(1);
    identities.extend(Caller::server().identities);
    request
}
