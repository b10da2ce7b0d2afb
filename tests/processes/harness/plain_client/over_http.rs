//! The requests of a `PlainClient` over HTTP.

use std::time::Duration;

use bytes::Bytes;
use http::Method;
use quorate_client::Reason;
use quorate_types::{LocalOp, Op, Precondition, ReadOp, Reply, SessionId, Stat, Update, WriteOp, Zxid};
use reqwest::RequestBuilder;
use serde_json::Value;

use super::{Failure, Outcome};

pub(super) struct Http(reqwest::Client);

impl Http {
    pub(super) fn new() -> Http {
        Http(reqwest::Client::builder().no_proxy().build().expect("an HTTP client"))
    }

    pub(super) async fn send(&self, address: &str, op: &Op, timeout: Duration) -> Outcome {
        let failure_of = |error: reqwest::Error| if error.is_connect() { Failure::Unsent } else { Failure::Outage };
        let response = self.request(address, op).timeout(timeout).send().await.map_err(failure_of)?;
        let status = response.status();
        let headers = response.headers().clone();
        let body = response.bytes().await.map_err(failure_of)?;
        let document: Value = serde_json::from_slice(&body).unwrap_or_default();
        if !status.is_success() {
            return Err(failure(&document).unwrap_or_else(|| panic!("no fault explains {status} for {op:?}: {body:?}")));
        }
        let header = headers["quorate-zxid"].to_str().expect("the header is text");
        let (_cluster_id, zxid) = header.split_once(':').expect("the header names the ensemble");
        Ok((parse_zxid(zxid), reply(op, &document)))
    }

    fn request(&self, address: &str, op: &Op) -> RequestBuilder {
        let to = |method, path: &str, query: &str| {
            self.0.request(method, format!("http://{address}/v1/znodes{path}{query}"))
        };
        let conditional = |method, path: &str, precondition: &Precondition| match precondition {
            Precondition::None => to(method, path, "").header("if-match", "*"),
            Precondition::Version(version) => to(method, path, &format!("?version={version}")),
            other => panic!("no test uses {other:?}"),
        };
        match op {
            Op::Update(Update::Write(WriteOp::Create { path, data, .. })) => {
                to(Method::POST, path.as_str(), "").body(data.clone().unwrap_or_default())
            }
            Op::Update(Update::Write(WriteOp::SetData { path, data, precondition, .. })) => {
                conditional(Method::PUT, path.as_str(), precondition).body(data.clone().unwrap_or_default())
            }
            Op::Update(Update::Write(WriteOp::Delete { path, precondition })) => {
                conditional(Method::DELETE, path.as_str(), precondition)
            }
            Op::Local(LocalOp::Read { op: ReadOp::Get { path }, .. }) => {
                to(Method::GET, path.as_str(), "?consistency=linearizable")
                    .header("accept", "application/vnd.quorate+json")
            }
            other => panic!("no test uses {other:?}"),
        }
    }
}

/// Returns `None` for a problem that is no [`Failure`].
fn failure(problem: &Value) -> Option<Failure> {
    let reason = match problem["code"].as_str()? {
        "UNAVAILABLE" | "DEADLINE_EXCEEDED" => return Some(Failure::Outage),
        "NO_NODE" => Reason::NoNode,
        "NODE_EXISTS" => Reason::NodeExists,
        "BAD_VERSION" => Reason::BadVersion,
        "DISK_FULL" => Reason::DiskFull,
        "REQUEST_ID_FORGOTTEN" => Reason::RequestIdForgotten,
        _ => return None,
    };
    // The gateway has repeated the write after an outage.
    Some(if problem["maybe_applied"] == true { Failure::Outage } else { Failure::Refused(reason) })
}

fn reply(op: &Op, document: &Value) -> Reply {
    let text = |field: &str| document[field].as_str().expect("the field is text").to_owned();
    match op {
        Op::Update(Update::Write(WriteOp::Create { .. })) => {
            Reply::Created { path: text("path"), stat: stat(document) }
        }
        Op::Update(Update::Write(WriteOp::SetData { .. })) => Reply::Changed { stat: stat(document) },
        Op::Update(_) => Reply::Deleted,
        _ => Reply::Data { data: Some(Bytes::from(text("data"))), stat: stat(document) },
    }
}

fn stat(document: &Value) -> Stat {
    let stat = &document["stat"];
    let zxid = |field: &str| parse_zxid(stat[field].as_str().expect("a zxid is text"));
    let number = |field: &str| stat[field].as_i64().unwrap_or_else(|| panic!("no {field} in {stat}"));
    Stat {
        czxid: zxid("czxid"),
        mzxid: zxid("mzxid"),
        pzxid: zxid("pzxid"),
        ctime_ms: number("ctime_ms"),
        mtime_ms: number("mtime_ms"),
        version: number("version") as _,
        cversion: number("cversion") as _,
        aversion: number("aversion") as _,
        ephemeral_owner: SessionId::NONE,
        data_length: number("data_length") as _,
        num_children: number("num_children") as _,
    }
}

fn parse_zxid(text: &str) -> Zxid {
    Zxid(u64::from_str_radix(text.trim_start_matches("0x"), 16).expect("a zxid is hexadecimal"))
}
