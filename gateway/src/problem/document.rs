//! The JSON document and the page of a problem.

use std::fmt::Write;

use quorate_json::Hex;
use serde::Serialize;
use utoipa::ToSchema;

use crate::html::Escaped;

/// An error (RFC 9457).
#[derive(Serialize, ToSchema)]
#[schema(as = Problem)]
pub(crate) struct ProblemDocument<'a> {
    /// URN of the kind of problem. Each `code` has its own URN.
    #[serde(rename = "type")]
    #[schema(example = "urn:quorate:problem:no-node")]
    pub(super) kind: String,
    /// The kind of problem in words.
    #[schema(example = "The znode does not exist")]
    pub(super) title: &'a str,
    /// The HTTP status.
    #[schema(example = 404, minimum = 400, maximum = 599)]
    pub(super) status: u16,
    /// What failed and what to do, for humans.
    #[schema(example = "there is no znode /app/config")]
    pub(super) detail: &'a str,
    /// The URL of the request, without its query.
    #[schema(example = "/v1/znodes/app/config")]
    pub(super) instance: &'a str,
    /// The kind of problem, for programs: a reason of the gRPC API, or a code that only the gateway has.
    #[schema(example = "NO_NODE")]
    pub(super) code: &'a str,
    /// The server's own name for the problem, if it is more specific than `code`: `TOKEN_EXPIRED` or `TOKEN_REFUSED`
    /// with `AUTH_FAILED`, `TENANT_SUSPENDED` with `NO_AUTH`, `TENANT_THROTTLED` with `THROTTLED`, `LOCK_HELD` with
    /// `NODE_EXISTS`, `LOCK_LOST` with `NO_NODE`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "TOKEN_EXPIRED")]
    pub(super) name: Option<&'a str>,
    /// The path of the znode that the problem is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "/app/config")]
    pub(super) path: Option<&'a str>,
    /// The tenants that the caller can choose with `Quorate-Tenant`, at most 32, if the request chose none of them.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    #[schema(required = false, example = json!(["bank", "shop"]))]
    pub(super) tenants: &'a [String],
    /// Zxid of the state in which the server detected the problem. If the server sent none, it is the newest zxid that
    /// the gateway has seen, or missing if the gateway passes tokens on: that zxid may be from another caller's reply.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, example = "0x100000002")]
    pub(super) zxid: Option<Hex>,
    /// Identifies the request in logs.
    #[schema(example = "5f1d8c1e09a3b7c2-1a")]
    pub(super) request_id: &'a str,
    /// Delay before a retry, if one is useful. Absent if the write may have been applied and has no `Idempotency-Key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 1000)]
    pub(super) retry_after_ms: Option<u64>,
    /// The write may have been applied. With an `Idempotency-Key` it can be sent again; without one, read the znode
    /// first.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false, example = false)]
    pub(super) maybe_applied: bool,
    /// For a multi: the position of the failed operation, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 0)]
    pub(super) operation: Option<usize>,
}

/// The error of one of several reads.
#[derive(Serialize, ToSchema)]
#[schema(as = Failure)]
pub(crate) struct FailureDocument {
    /// The kind of problem, for programs.
    #[schema(example = "NO_NODE")]
    pub(super) code: &'static str,
    /// The kind of problem in words.
    #[schema(example = "The znode does not exist")]
    pub(super) title: &'static str,
    /// The HTTP status that the read would have as a request of its own.
    #[schema(example = 404, minimum = 400, maximum = 599)]
    pub(super) status: u16,
    /// What failed and what to do, for humans.
    #[schema(example = "there is no such znode")]
    pub(super) detail: String,
}

impl ProblemDocument<'_> {
    pub(super) fn json(&self) -> String {
        serde_json::to_string(self).expect("the document can be serialized")
    }

    /// The problem as a page, because browsers offer JSON of this type as a download.
    pub(super) fn html(&self) -> String {
        let mut page = String::from("<!doctype html><html lang=en><meta charset=utf-8><title>");
        write!(page, "{} {}", self.status, Escaped(self.title)).expect("writing to a string succeeds");
        page.push_str(
            "</title><style>body{font:16px/1.5 system-ui;margin:4em auto;max-width:40em;padding:0 1em}</style>",
        );
        write!(page, "<h1>{}</h1><p>{}<dl>", Escaped(self.title), Escaped(self.detail))
            .expect("writing to a string succeeds");
        let path = self.path.unwrap_or_default();
        for (name, value) in [("code", self.code), ("path", path), ("request", self.request_id)] {
            if !value.is_empty() {
                write!(page, "<dt>{name}<dd><code>{}</code>", Escaped(value)).expect("writing to a string succeeds");
            }
        }
        page.push_str("</dl></html>\n");
        page
    }
}
