//! `LockService.Observe`: the stream of the holders of a lock.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::{Stream, stream};
use quorate_proto::v1;
use quorate_runtime::handles::Handles;
use quorate_types::contender::{Contender, LockMode};
use quorate_types::{Code, Consistency, Error, LocalOp, Names, ReadOp, Reply, Request, Stat, WatchScope, Zxid};
use tokio::time::{Instant, sleep_until};
use tonic::Status;

use super::directory::{Directory, names_in};
use super::{Failure, ended};
use crate::convert::{self, ParsedRequest, unexpected_reply};
use crate::error::Idempotency;
use crate::options::Call;
use crate::route::{Router, reply_header};
use crate::stream_credentials::StreamCredentials;
use crate::stream_permit::{self, Purpose, StreamPermit};

/// Maximum number of holders in a message. The replica reads them without a pause.
const HOLDERS_MAX: usize = 1_000;

/// Minimum time between two looks at the queue, and its increase for each child. So an observer of a busy lock takes
/// about a thousandth of a core, however long the queue is.
const PAUSE: Duration = Duration::from_millis(10);
const PAUSE_PER_CHILD: Duration = Duration::from_micros(100);

struct Observer {
    handles: Arc<Handles>,
    directory: Directory,
    /// Has the options of the call.
    first_list: Option<Request>,
    /// The state of the last look, and the earliest time of the next one.
    looked: (Zxid, Instant),
    /// The holders in the last message, and the number of further ones.
    sent: Option<(Vec<v1::Holder>, u32)>,
    permit: StreamPermit,
}

pub(super) fn begin(
    router: &Router,
    mut call: Call,
    v1::ObserveRequest { path, options }: v1::ObserveRequest,
    credentials: Option<Box<StreamCredentials>>,
) -> Result<impl Stream<Item = Result<v1::ObserveResponse, Status>> + use<>, Failure> {
    let path = convert::parse_path(path)?;
    let has_consistency = options.as_ref().is_some_and(|options| options.consistency() != v1::Consistency::Unspecified);
    let list = LocalOp::Read { op: ReadOp::ChildNames { path: path.clone() }, watch: false };
    call.forwarded_for = crate::options::forwarded_for(options.as_ref());
    let mut list = call.build_request(ParsedRequest::new(list, options))?;
    if !has_consistency {
        list.consistency = Consistency::Linearizable;
    }
    // The changes of others must not keep the session of a dead observer alive.
    call.session = None;
    let observer = Observer {
        handles: Arc::clone(&router.handles),
        permit: StreamPermit::acquire(router, call.traffic.as_ref(), Purpose::Other)?,
        directory: Directory::open(router, call, path),
        first_list: Some(list),
        looked: (Zxid::ZERO, Instant::now()),
        sent: None,
    };
    Ok(stream::try_unfold((observer, credentials), async |(mut observer, mut credentials): (Observer, _)| {
        let next = tokio::select! {
            biased;
            status = ended(&mut credentials, Idempotency::Read) => return Err(status),
            next = observer.next() => next,
        };
        let next = next.map_err(|error| Failure::from(error).into_status(&observer.handles, Idempotency::Read))?;
        Ok(Some((next, (observer, credentials))))
    }))
}

impl Observer {
    async fn next(&mut self) -> Result<v1::ObserveResponse, Error> {
        loop {
            let list = match self.first_list.take() {
                Some(list) => list,
                None => {
                    // Not earlier: a caller that only asks who holds the lock needs no more than the first message.
                    self.permit.use_for(Purpose::Subscription)?;
                    self.wait().await?;
                    self.directory.list()?
                }
            };
            let consistency =
                if list.consistency == Consistency::Local { list.consistency } else { Consistency::Session };
            let [listed] = self.directory.call_all([list]).await?;
            let names = names_in(listed.response)?;
            self.looked = (listed.zxid, Instant::now() + PAUSE + PAUSE_PER_CHILD * names.len() as u32);
            let (mut holding, waiting) = holders_among(&names);
            let more_holders = holding.len().saturating_sub(HOLDERS_MAX) as u32;
            holding.truncate(HOLDERS_MAX);
            let holders = self.describe(&holding, consistency).await?;
            // If all of them have left since the list, others may hold the lock by now.
            let is_known = holding.is_empty() || !holders.is_empty();
            if is_known && self.sent.as_ref().is_none_or(|sent| (&sent.0, sent.1) != (&holders, more_holders)) {
                self.sent = Some((holders.clone(), more_holders));
                let header = v1::ReplyHeader { zxid: listed.zxid.0, ..reply_header(&self.handles.published.header()) };
                return Ok(v1::ObserveResponse { header: Some(header), holders, waiting, more_holders });
            }
        }
    }

    /// Waits for a change of the queue. There is no watch at other times, so nothing piles up for a slow reader.
    async fn wait(&mut self) -> Result<(), Error> {
        let path = self.directory.path.clone();
        let (zxid, next_at) = self.looked;
        self.directory.watch(&[&path], WatchScope::Children, zxid).await?;
        let leaves = poll_fn(|cx| if self.permit.poll_leave(cx) { Poll::Ready(()) } else { Poll::Pending });
        tokio::select! {
            changed = self.directory.changed() => changed?,
            () = leaves => return Err(stream_permit::left()),
        }
        self.directory.watch(&[], WatchScope::Children, zxid).await?;
        sleep_until(next_at).await;
        Ok(())
    }

    /// Leaves out the contenders that are gone.
    async fn describe(
        &mut self,
        holding: &[Contender<'_>],
        consistency: Consistency,
    ) -> Result<Vec<v1::Holder>, Error> {
        let paths = holding.iter().map(|holder| self.directory.child(holder.name)).collect::<Result<Vec<_>, _>>()?;
        // The stats come first, because the reads after the size limit of a reply fail.
        let mut reads: Vec<ReadOp> = paths.iter().map(|path| ReadOp::Exists { path: path.clone() }).collect();
        reads.extend(paths.iter().map(|path| ReadOp::Get { path: path.clone() }));
        let read = Request { consistency, ..self.directory.request(LocalOp::MultiRead(reads.into()))? };
        let [read] = self.directory.call_all([read]).await?;
        let Reply::MultiRead(mut stats) = read.response? else { return Err(unexpected_reply()) };
        let values = stats.split_off(paths.len());
        let mut holders = Vec::new();
        for ((holder, path), (stat, value)) in holding.iter().zip(paths).zip(stats.into_iter().zip(values)) {
            let stat = match stat {
                Ok(Reply::Exists(Some(stat))) => stat,
                Ok(_) => continue,
                Err(error) if error.code() == Code::NoAuth => Stat::default(),
                Err(error) => return Err(error),
            };
            holders.push(v1::Holder {
                path: path.into_string(),
                mode: wire_mode(holder.mode).into(),
                token: stat.czxid.0,
                data: if let Ok(Reply::Data { data, .. }) = value { data } else { None },
                session_id: stat.ephemeral_owner.0,
            });
        }
        Ok(holders)
    }
}

/// Returns the contenders that hold the lock, and the number of those that wait.
fn holders_among(names: &Names) -> (Vec<Contender<'_>>, u32) {
    let mut queue: Vec<Contender<'_>> = names.iter().filter_map(Contender::parse).collect();
    queue.sort_unstable();
    let holding = queue.iter().take_while(|contender| !queue[0].blocks(contender)).count();
    let waiting = queue.drain(holding..).len() as u32;
    (queue, waiting)
}

fn wire_mode(mode: LockMode) -> v1::LockMode {
    match mode {
        LockMode::Exclusive => v1::LockMode::Exclusive,
        LockMode::Read => v1::LockMode::Read,
        LockMode::Write => v1::LockMode::Write,
    }
}
