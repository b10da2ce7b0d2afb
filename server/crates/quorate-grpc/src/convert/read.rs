//! Converts requests that read the tree.

use quorate_proto::v1;
use quorate_types::limits::{BIGGEST_CHILDREN_MAX, CHILDREN_PAGE_MAX, HISTORY_PAGE_MAX, SEARCH_TEXT_BYTES_MAX};
use quorate_types::{HistoryQuery, LocalOp, PointInTime, ReadOp, Search, SearchTarget, SizeQuery, StreamTree, Zxid};

use super::{ParsedRequest, Refusal, convert_operations, parse_path, reject_options};

/// Default number of changes in a page.
const HISTORY_PAGE: u32 = 100;

/// Default number of children that are listed with the size of a subtree.
const BIGGEST_CHILDREN: u32 = 20;

pub(crate) fn get(request: v1::GetRequest) -> Result<ParsedRequest, Refusal> {
    read_request(get_op(request)?)
}

pub(crate) fn exists(request: v1::ExistsRequest) -> Result<ParsedRequest, Refusal> {
    read_request(exists_op(request)?)
}

pub(crate) fn list_children(request: v1::ListChildrenRequest) -> Result<ParsedRequest, Refusal> {
    read_request(list_children_op(request)?)
}

pub(crate) fn get_acl(request: v1::GetAclRequest) -> Result<ParsedRequest, Refusal> {
    read_request(get_acl_op(request)?)
}

pub(crate) fn get_ephemerals(request: v1::GetEphemeralsRequest) -> Result<ParsedRequest, Refusal> {
    let v1::GetEphemeralsRequest { prefix, options } = request;
    read_request((ReadOp::Ephemerals { prefix }, options))
}

pub(crate) fn check_access(request: v1::CheckAccessRequest) -> Result<ParsedRequest, Refusal> {
    let v1::CheckAccessRequest { path, options } = request;
    read_request((ReadOp::Access { path: parse_path(path)? }, options))
}

pub(crate) fn count_descendants(request: v1::CountDescendantsRequest) -> Result<ParsedRequest, Refusal> {
    let v1::CountDescendantsRequest { path, options } = request;
    read_request((ReadOp::CountDescendants { path: parse_path(path)? }, options))
}

pub(crate) fn sync(request: v1::SyncRequest) -> Result<ParsedRequest, Refusal> {
    let v1::SyncRequest { options } = request;
    Ok(ParsedRequest::new(LocalOp::Sync, options))
}

pub(crate) fn stream_tree(request: v1::StreamTreeRequest) -> Result<ParsedRequest, Refusal> {
    // The replica always returns the ACLs. `TreeStream` omits them from the response unless `with_acl` is set.
    let v1::StreamTreeRequest { path, with_data, with_acl: _, for_copy: _, depth_max, at, from_disk: _, options } =
        request;
    let at = at.map(|at| match at {
        v1::stream_tree_request::At::AtZxid(zxid) => PointInTime::Zxid(Zxid(zxid)),
        v1::stream_tree_request::At::AtTimeMs(time_ms) => PointInTime::TimeMs(time_ms),
    });
    let depth_max = depth_max.unwrap_or(u32::MAX);
    let op = StreamTree { path: parse_path(path)?, with_data, depth_max, search: None, at };
    Ok(ParsedRequest::new(LocalOp::StreamTree(op), options))
}

/// Returns the request, and the search in it. The handler of the stream applies the limit.
pub(crate) fn search(request: v1::SearchRequest) -> Result<(ParsedRequest, Search), Refusal> {
    let v1::SearchRequest { path, text, target, match_case, limit: _, options } = request;
    if !(1..=SEARCH_TEXT_BYTES_MAX).contains(&text.len()) {
        return Err(Refusal::bad("text", format!("must have 1 to {SEARCH_TEXT_BYTES_MAX} bytes")));
    }
    let target = match v1::SearchTarget::try_from(target) {
        Ok(v1::SearchTarget::Unspecified) => SearchTarget::Both,
        Ok(v1::SearchTarget::Names) => SearchTarget::Names,
        Ok(v1::SearchTarget::Data) => SearchTarget::Data,
        Err(_) => return Err(Refusal::bad("target", format!("{target} is unknown to this server"))),
    };
    let search = Search::new(&text, target, match_case);
    let op = StreamTree {
        path: parse_path(path)?,
        with_data: true,
        depth_max: u32::MAX,
        search: Some(search.clone().into()),
        at: None,
    };
    Ok((ParsedRequest::new(LocalOp::StreamTree(op), options), search))
}

pub(crate) fn list_changes(request: v1::ListChangesRequest) -> Result<ParsedRequest, Refusal> {
    let v1::ListChangesRequest { path, recursive, before_zxid, before_index, limit, options } = request;
    if limit > HISTORY_PAGE_MAX {
        return Err(Refusal::bad("limit", format!("must be at most {HISTORY_PAGE_MAX}")));
    }
    let path = parse_path(path)?;
    let before = (Zxid(before_zxid.unwrap_or(u64::MAX)), before_index);
    let limit = if limit == 0 { HISTORY_PAGE } else { limit };
    Ok(ParsedRequest::new(LocalOp::History(HistoryQuery { path, recursive, before, limit }), options))
}

pub(crate) fn get_size(request: v1::GetSizeRequest) -> Result<ParsedRequest, Refusal> {
    let v1::GetSizeRequest { path, limit, options } = request;
    if limit > BIGGEST_CHILDREN_MAX {
        return Err(Refusal::bad("limit", format!("must be at most {BIGGEST_CHILDREN_MAX}")));
    }
    let limit = if limit == 0 { BIGGEST_CHILDREN } else { limit };
    Ok(ParsedRequest::new(LocalOp::Size(SizeQuery { path: parse_path(path)?, limit }), options))
}

pub(crate) fn multi_read(request: v1::MultiReadRequest) -> Result<ParsedRequest, Refusal> {
    let v1::MultiReadRequest { operations, options } = request;
    Ok(ParsedRequest::new(LocalOp::MultiRead(convert_operations(operations, read_op)?.into()), options))
}

/// Converts one read of a MultiRead.
fn read_op(operation: v1::ReadOperation) -> Result<ReadOp, Refusal> {
    use v1::read_operation::Operation;
    let (name, converted) = match operation.operation {
        Some(Operation::Get(get)) => ("get", get_op(get)),
        Some(Operation::Exists(exists)) => ("exists", exists_op(exists)),
        Some(Operation::ListChildren(list)) => ("list_children", list_children_op(list)),
        Some(Operation::GetAcl(get)) => ("get_acl", get_acl_op(get)),
        None => return Err(Refusal::bad("operation", "missing, or unknown to this server")),
    };
    converted.and_then(|(op, options)| reject_options(options).map(|()| op)).map_err(|refusal| refusal.within(name))
}

/// An operation, and the options of its message.
type OpAndOptions = (ReadOp, Option<v1::RequestOptions>);

fn read_request((op, options): OpAndOptions) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(LocalOp::Read { op, watch: false }, options))
}

fn get_op(request: v1::GetRequest) -> Result<OpAndOptions, Refusal> {
    let v1::GetRequest { path, options } = request;
    Ok((ReadOp::Get { path: parse_path(path)? }, options))
}

fn exists_op(request: v1::ExistsRequest) -> Result<OpAndOptions, Refusal> {
    let v1::ExistsRequest { path, options } = request;
    Ok((ReadOp::Exists { path: parse_path(path)? }, options))
}

fn list_children_op(request: v1::ListChildrenRequest) -> Result<OpAndOptions, Refusal> {
    let v1::ListChildrenRequest { path, after, limit, with_stat, with_data, contender, options } = request;
    if !contender.is_empty() && after.is_empty() && limit == 0 && !with_stat && !with_data {
        return Ok((ReadOp::Blocker { path: parse_path(path)?, contender }, options));
    }
    if limit > CHILDREN_PAGE_MAX {
        return Err(Refusal::bad("limit", format!("must be at most {CHILDREN_PAGE_MAX}")));
    }
    Ok((ReadOp::Children { path: parse_path(path)?, after, limit, with_stat, with_data }, options))
}

fn get_acl_op(request: v1::GetAclRequest) -> Result<OpAndOptions, Refusal> {
    let v1::GetAclRequest { path, options } = request;
    Ok((ReadOp::GetAcl { path: parse_path(path)? }, options))
}
