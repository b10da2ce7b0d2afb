//! `ZnodeService.Search`: the handler that streams the znodes that contain a text, up to the limit of the request.

use std::ops::ControlFlow;

use bytes::Bytes;
use quorate_proto::v1;
use quorate_replica::Delivery;
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Published;
use quorate_types::{Reply, Search, Tag, TenantName, TreeNode};

use super::convert::{self, Refusal};
use super::exchange::{Flow, StreamHandler};
use super::link::Link;
use super::options::Call;
use super::responses::Outbound;
use super::tree;

/// Default number of matches.
const LIMIT: u32 = 1_000;

pub(super) struct SearchStream {
    tenant: Option<TenantName>,
    search: Search,
    /// The path at which the search begins. Its name is not searched.
    top: String,
    /// Number of matches that may still be sent.
    remaining: usize,
    /// The next response, without its header.
    unsent: Option<v1::SearchResponse>,
}

/// Adds the request for the replica to `outgoing`, and returns the handler of the stream.
pub(super) fn begin(call: Call, request: v1::SearchRequest, outgoing: &mut Outgoing) -> Result<SearchStream, Refusal> {
    let top = request.path.clone();
    let limit = if request.limit == 0 { LIMIT } else { request.limit };
    let (parsed, search) = convert::search(request)?;
    outgoing.push((Tag(0), call.build_request(parsed)?));
    Ok(SearchStream { tenant: call.caller.tenant.clone(), search, top, remaining: limit as usize, unsent: None })
}

impl SearchStream {
    fn to_match(&self, TreeNode { path, stat, data, .. }: TreeNode) -> v1::SearchMatch {
        let data = data.unwrap_or_default();
        let excerpt = self.search.find_in_data(&data).map(|offset| self.search.excerpt(&data, offset));
        v1::SearchMatch {
            in_name: path != self.top && self.search.is_in_name(&path),
            path,
            stat: Some(convert::wire_stat(&stat)),
            excerpt_offset: excerpt.as_ref().map_or(0, |excerpt| excerpt.start as u32),
            // A copy, so that the match does not keep all data allocated.
            excerpt: excerpt.map(|excerpt| Bytes::copy_from_slice(&data[excerpt])),
        }
    }
}

impl StreamHandler for SearchStream {
    type In = v1::SearchRequest;
    type Out = v1::SearchResponse;

    const ENDS_WITH_TOKEN: bool = false;

    fn tenant(&self) -> Option<&TenantName> {
        self.tenant.as_ref()
    }

    fn on_request(&mut self, _: v1::SearchRequest, _: &Published, _: &mut Outgoing) -> Flow {
        ControlFlow::Continue(())
    }

    fn on_delivery(&mut self, delivery: Delivery, published: &Published, _: &mut Outgoing) -> Flow {
        if let Delivery::Reply { response: Ok(Reply::TreeStreamed { zxid, unreadable: count @ 1.. }), .. } = &delivery {
            let response = self.unsent.get_or_insert_default();
            response.zxid = zxid.0;
            response.unreadable = *count;
        }
        let (zxid, nodes) = tree::nodes_in(delivery, published)?;
        let truncated = nodes.len() > self.remaining;
        let matches: Vec<_> = nodes.into_iter().take(self.remaining).map(|node| self.to_match(node)).collect();
        self.remaining -= matches.len();
        let response = self.unsent.get_or_insert_default();
        response.zxid = zxid.0;
        response.truncated = truncated;
        response.matches.extend(matches);
        if truncated { ControlFlow::Break(Ok(())) } else { ControlFlow::Continue(()) }
    }

    fn prepare(response: v1::SearchResponse, link: &mut Link) -> Outbound {
        link.prepare(response)
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<v1::SearchResponse> {
        self.unsent.take().map(|response| v1::SearchResponse { header: Some(header()), ..response })
    }

    fn is_finished(&self) -> bool {
        false
    }
}
