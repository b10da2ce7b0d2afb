//! `ZnodeService.StreamTree`: the handler that streams the znodes of a subtree.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use quorate_proto::v1;
use quorate_replica::{Delivery, Question};
use quorate_runtime::handles::Handles;
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Published;
use quorate_types::{Code, LocalOp, Op, Tag, TenantName, TreeNode, Zxid};
use tonic::Status;

use super::convert::{self, Refusal};
use super::disk_reading::DiskReading;
use super::error::{self, Idempotency};
use super::exchange::{Flow, StreamHandler};
use super::link::Link;
use super::options::Call;
use super::responses::Outbound;

pub(super) struct TreeStream {
    tenant: Option<TenantName>,
    with_acl: bool,
    for_copy: bool,
    /// The requested point in the past, which each response confirms.
    at: Option<v1::stream_tree_response::At>,
    /// Zxid of the streamed state.
    zxid: Zxid,
    /// Znodes for the next response; `None` if no response is due.
    nodes: Option<Vec<TreeNode>>,
    /// Only if the request allows it.
    disk: Option<Box<(DiskReading, Question)>>,
}

/// Adds the request for the replica to `outgoing`, and returns the handler of the stream.
pub(super) fn begin(
    handles: &Arc<Handles>,
    call: Call,
    request: v1::StreamTreeRequest,
    outgoing: &mut Outgoing,
) -> Result<TreeStream, Refusal> {
    let v1::StreamTreeRequest { with_acl, for_copy, at, from_disk, .. } = request;
    let at = at.map(|at| match at {
        v1::stream_tree_request::At::AtZxid(zxid) => v1::stream_tree_response::At::AtZxid(zxid),
        v1::stream_tree_request::At::AtTimeMs(time_ms) => v1::stream_tree_response::At::AtTimeMs(time_ms),
    });
    let request = call.build_request(convert::stream_tree(request)?)?;
    let disk = match &request.op {
        Op::Local(LocalOp::StreamTree(tree)) if from_disk => {
            Some(Box::new((DiskReading::new(handles, &request.caller), Question::Tree(tree.clone()))))
        }
        _ => None,
    };
    outgoing.push((Tag(0), request));
    Ok(TreeStream { tenant: call.caller.tenant.clone(), with_acl, for_copy, at, zxid: Zxid::ZERO, nodes: None, disk })
}

impl StreamHandler for TreeStream {
    type In = v1::StreamTreeRequest;
    type Out = v1::StreamTreeResponse;

    const ENDS_WITH_TOKEN: bool = false;

    fn tenant(&self) -> Option<&TenantName> {
        self.tenant.as_ref()
    }

    fn on_request(&mut self, _: v1::StreamTreeRequest, _: &Published, _: &mut Outgoing) -> Flow {
        ControlFlow::Continue(())
    }

    fn on_delivery(&mut self, delivery: Delivery, published: &Published, _: &mut Outgoing) -> Flow {
        if let Delivery::Reply { zxid, response: Err(error), .. } = &delivery
            && error.code() == Code::Compacted
            && let Some((disk, question)) = self.disk.as_deref_mut().filter(|(disk, _)| !disk.has_begun())
        {
            disk.ask(question.clone(), *zxid);
            return ControlFlow::Continue(());
        }
        let (zxid, nodes) = nodes_in(delivery, published)?;
        self.zxid = zxid;
        self.nodes.get_or_insert_default().extend(nodes);
        ControlFlow::Continue(())
    }

    fn poll_own(&mut self, cx: &mut Context<'_>, published: &Published, outgoing: &mut Outgoing) -> Poll<Flow> {
        let Some((disk, _)) = self.disk.as_deref_mut() else { return Poll::Pending };
        Poll::Ready(match ready!(disk.poll(cx)) {
            Some(delivery) => self.on_delivery(delivery, published, outgoing),
            None => ControlFlow::Continue(()),
        })
    }

    fn prepare(response: v1::StreamTreeResponse, link: &mut Link) -> Outbound {
        link.prepare(response)
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<v1::StreamTreeResponse> {
        let progress = self.disk.as_deref_mut().and_then(|(disk, _)| disk.progress.take());
        let nodes = if progress.is_some() { Vec::new() } else { self.nodes.take()? };
        let nodes = nodes.into_iter().map(|node| convert::tree_node(node, self.with_acl, self.for_copy)).collect();
        Some(v1::StreamTreeResponse { header: Some(header()), zxid: self.zxid.0, nodes, at: self.at, progress })
    }

    fn is_finished(&self) -> bool {
        false
    }
}

/// Returns the znodes in a delivery for a streamed tree, with the zxid of their state; or the end of the stream.
pub(super) fn nodes_in(
    delivery: Delivery,
    published: &Published,
) -> ControlFlow<Result<(), Status>, (Zxid, Vec<TreeNode>)> {
    ControlFlow::Break(match delivery {
        Delivery::Tree { tag: _, zxid, nodes } => return ControlFlow::Continue((zxid, nodes)),
        Delivery::Reply { response: Ok(_), .. } => Ok(()),
        Delivery::Reply { zxid, response: Err(failed), .. } => {
            Err(error::status(&failed, zxid, published.header(), Idempotency::Read))
        }
        Delivery::Close(failed) => Err(error::plain(&failed)),
        Delivery::Watch { .. } | Delivery::Notify { .. } | Delivery::Session { .. } => {
            Err(error::plain(&convert::unexpected_reply()))
        }
    })
}
