//! `ZnodeService.StreamChanges`: the handler that streams pages of the history, first from memory and then from the
//! log.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use quorate_proto::v1;
use quorate_proto::v1::stream_changes_request::Since;
use quorate_replica::{Delivery, NeededChanges, Question};
use quorate_runtime::handles::Handles;
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Published;
use quorate_types::{Code, HistoryPage, HistoryQuery, LocalOp, Op, PointInTime, Reply, Request, Tag, TenantName, Zxid};

use super::convert::{self, Refusal};
use super::disk_reading::DiskReading;
use super::exchange::{Flow, StreamHandler};
use super::link::Link;
use super::options::Call;
use super::responses::Outbound;
use super::tree;

pub(super) struct ChangeStream {
    /// The request for the first page.
    request: Request,
    /// Where the next page begins.
    query: HistoryQuery,
    since: Option<PointInTime>,
    needed: NeededChanges,
    /// Only if the request allows it.
    disk: Option<DiskReading>,
    /// The last page if the log has nothing to add.
    end: Option<HistoryPage>,
    unsent: Option<HistoryPage>,
}

/// Adds the request for the replica to `outgoing`, and returns the handler of the stream.
pub(super) fn begin(
    handles: &Arc<Handles>,
    call: Call,
    request: v1::StreamChangesRequest,
    outgoing: &mut Outgoing,
) -> Result<ChangeStream, Refusal> {
    let needed = match request.needed() {
        v1::NeededChanges::Unspecified => NeededChanges::All,
        v1::NeededChanges::NotEphemeral => NeededChanges::NotEphemeral,
        v1::NeededChanges::Deletions => NeededChanges::Deletions,
    };
    let v1::StreamChangesRequest {
        path, before_zxid, limit, recursive, before_index, since, from_disk, options, ..
    } = request;
    let first_page = v1::ListChangesRequest { path, before_zxid, limit, recursive, before_index, options };
    let request = call.build_request(convert::list_changes(first_page)?)?;
    let Op::Local(LocalOp::History(query)) = request.op.clone() else { unreachable!("the request lists changes") };
    let since = since.map(|since| match since {
        Since::SinceZxid(zxid) => PointInTime::Zxid(Zxid(zxid)),
        Since::SinceTimeMs(time_ms) => PointInTime::TimeMs(time_ms),
    });
    let disk = from_disk.then(|| DiskReading::new(handles, &request.caller));
    outgoing.push((Tag(0), request.clone()));
    Ok(ChangeStream { request, query, since, needed, disk, end: None, unsent: None })
}

impl ChangeStream {
    /// Sends a page of the state at `present`, and asks for the next one.
    fn on_page(&mut self, mut page: HistoryPage, present: Zxid, outgoing: &mut Outgoing) -> Flow {
        self.shorten(&mut page);
        let is_from_disk = self.disk.as_ref().is_some_and(DiskReading::has_begun);
        let rest = self.query.before.min((Zxid(page.since.0 + 1), 0));
        // If a replay has found nothing, the next one would be the same.
        let goes_on = page.is_cut_short && (!is_from_disk || rest < self.query.before);
        match (page.next_before, &mut self.disk) {
            (Some(_), _) if is_from_disk => {}
            (Some(before), _) => {
                self.query.before = before;
                let op = LocalOp::History(self.query.clone()).into();
                outgoing.push((Tag(0), Request { op, ..self.request.clone() }));
            }
            (None, Some(disk)) if goes_on => {
                self.query.before = rest;
                let query = self.query.clone();
                disk.ask(Question::Changes { query, since: self.since, needed: self.needed }, present);
                self.end = Some(HistoryPage { changes: Vec::new(), is_cut_short: false, ..page });
                page.next_before = Some(rest);
            }
            (None, _) => {
                page.is_cut_short &= !is_from_disk;
                self.unsent = Some(page);
                return ControlFlow::Break(Ok(()));
            }
        }
        self.unsent = Some(page);
        ControlFlow::Continue(())
    }

    /// Lets the history end at `since`, or before the changes that only the log knows with their previous data.
    fn shorten(&self, page: &mut HistoryPage) {
        let is_old = |zxid, time_ms| self.since.is_some_and(|since| since.includes(zxid, time_ms));
        let first_unwanted = page.changes.iter().position(|change| {
            is_old(change.event.zxid, change.time_ms) || change.kind.is_none() && self.disk.is_some()
        });
        if let Some(at) = first_unwanted {
            page.since = page.changes[at].event.zxid;
            page.since_time_ms = page.changes[at].time_ms;
            page.is_cut_short = true;
            page.next_before = None;
            page.changes.truncate(at);
        }
        page.is_cut_short &= !is_old(page.since, page.since_time_ms);
    }
}

impl StreamHandler for ChangeStream {
    type In = v1::StreamChangesRequest;
    type Out = v1::StreamChangesResponse;

    const ENDS_WITH_TOKEN: bool = false;

    fn tenant(&self) -> Option<&TenantName> {
        self.request.caller.tenant.as_ref()
    }

    fn on_request(&mut self, _: v1::StreamChangesRequest, _: &Published, _: &mut Outgoing) -> Flow {
        ControlFlow::Continue(())
    }

    fn on_delivery(&mut self, delivery: Delivery, published: &Published, outgoing: &mut Outgoing) -> Flow {
        match delivery {
            Delivery::Reply { zxid, response: Ok(Reply::History(page)), .. } => self.on_page(*page, zxid, outgoing),
            Delivery::Reply { response: Err(error), .. } if error.code() == Code::Compacted && self.end.is_some() => {
                self.unsent = self.end.take();
                ControlFlow::Break(Ok(()))
            }
            other => tree::nodes_in(other, published).map_continue(drop),
        }
    }

    fn poll_own(&mut self, cx: &mut Context<'_>, published: &Published, outgoing: &mut Outgoing) -> Poll<Flow> {
        let Some(disk) = &mut self.disk else { return Poll::Pending };
        Poll::Ready(match ready!(disk.poll(cx)) {
            Some(delivery) => self.on_delivery(delivery, published, outgoing),
            None => ControlFlow::Continue(()),
        })
    }

    fn prepare(response: v1::StreamChangesResponse, link: &mut Link) -> Outbound {
        link.prepare(response)
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<v1::StreamChangesResponse> {
        let page = self.unsent.take().map(|page| convert::history::page(&page));
        let progress = self.disk.as_mut().and_then(|disk| disk.progress.take());
        (page.is_some() || progress.is_some()).then(|| v1::StreamChangesResponse {
            header: Some(header()),
            page,
            progress,
        })
    }

    fn is_finished(&self) -> bool {
        false
    }
}
