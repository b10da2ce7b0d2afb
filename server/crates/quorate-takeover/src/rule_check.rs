//! `RuleCheck`: tries at ZooKeeper what this server would refuse, to find clients that work only until the takeover.
//!
//! It asks ZooKeeper as a client, because ZooKeeper's rules may be properties of Java, which are in no file.
//!
//! Invariant: no request changes a znode.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use futures_util::future::try_join_all;
use quorate_jute::{
    Acl, ConnectRequest, ConnectResponse, Create, OpCode, OpResult, Reader, ReplyHeader, Request, RequestHeader,
    Response, frame,
};
use quorate_types::{Code, SessionId, Zxid};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::relay::OpenRelays;

/// Maximum time for all questions: four sessions, and a message above the limit.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The beginning of an answer is enough.
const ANSWER_BYTES_MAX: u64 = 4_096;

/// ZooKeeper's error for a client that has to log in first.
const LOGIN_REQUIRED: i32 = -124;

/// Is created only in a multi that fails.
const PATH: &str = "/zookeeper/quorate-check";

/// How this server treats ZooKeeper's clients.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RuleCheck {
    pub skips_acls: bool,
    pub has_sasl: bool,
    pub requires_login: bool,
    /// The limits are `None` if they cannot be raised.
    pub message_bytes_max: Option<usize>,
    pub session_timeout_ms_max: Option<u32>,
    /// Those of [`RuleCheck::WORDS`] that it refuses.
    pub refused_words: Vec<&'static str>,
}

/// What ZooKeeper has answered in one session.
struct Answers {
    granted: ConnectResponse,
    /// Each with its body. They end early if ZooKeeper closes the connection.
    replies: Vec<(ReplyHeader, Bytes)>,
}

impl RuleCheck {
    /// The four-letter words that probes and monitoring send. Others cost ZooKeeper much, or reset its counters.
    pub const WORDS: [&'static str; 5] = ["conf", "isro", "mntr", "ruok", "stat"];

    /// Returns what the ZooKeeper at `target` does differently, each with what to do.
    pub(super) async fn differences(&self, target: &str, relays: &OpenRelays) -> io::Result<Vec<String>> {
        let all = async { tokio::try_join!(self.in_sessions(target, relays), self.size(target), self.words(target)) };
        let (mut differences, size, words) = timeout(TIMEOUT, all).await??;
        differences.extend(size.into_iter().chain(words));
        Ok(differences)
    }

    async fn in_sessions(&self, target: &str, relays: &OpenRelays) -> io::Result<Vec<String>> {
        let write = failing_write(Acl { perms: 1, scheme: "world".into(), id: "anyone".into() });
        // With the shortest timeout: ZooKeeper keeps the session of a client that it has thrown out.
        let answers = Answers::get(target, 1, &[write], relays).await?;
        let has_error = |error| answers.replies.iter().any(|(header, _)| header.error == error);
        let is_thrown_out = has_error(LOGIN_REQUIRED) || has_error(Code::AuthFailed.zookeeper());
        let results = match answers.response(OpCode::Multi) {
            Some(Response::Multi(results)) => results,
            _ if is_thrown_out => Vec::new(),
            _ => return Err(io::Error::new(ErrorKind::UnexpectedEof, "it has closed the connection")),
        };
        let has_result = |code: Code| results.contains(&OpResult::Error(code.zookeeper()));
        let has_sasl = !self.has_sasl && has_sasl(target, relays).await?;
        let mut differences: Vec<String> = [
            (
                has_result(Code::BadVersion) && !self.skips_acls,
                "ZooKeeper checks no ACLs: start Quorate with -Dzookeeper.skipACL=yes",
            ),
            (has_result(Code::NoAuth) && self.skips_acls, "ZooKeeper checks ACLs: remove skipACL from Quorate"),
            (
                has_sasl,
                "ZooKeeper accepts logins with SASL: start Quorate with its -Djava.security.auth.login.config=FILE",
            ),
            (
                has_error(LOGIN_REQUIRED) && !self.requires_login,
                "ZooKeeper requires a login: give Quorate its enforce.auth.enabled and enforce.auth.schemes",
            ),
        ]
        .into_iter()
        .filter(|(differs, _)| *differs)
        .map(|(_, text)| text.to_owned())
        .collect();
        if has_other_digests(target, relays).await? {
            let advice = "set DigestAuthenticationProvider.digestAlg to SHA1 there, with new digests in the ACLs";
            differences.push(format!("ZooKeeper hashes passwords with another algorithm: {advice}"));
        }
        if let Some(max) = self.session_timeout_ms_max
            && !is_thrown_out
        {
            let longer = max.cast_signed() + 1;
            if Answers::get(target, longer, &[], relays).await?.granted.timeout_ms >= longer {
                differences.push(format!(
                    "ZooKeeper grants session timeouts above {max} ms: set zookeeper_config to its zoo.cfg"
                ));
            }
        }
        Ok(differences)
    }

    /// Pads a request to resume a session that does not exist. ZooKeeper answers it unless it is too long.
    async fn size(&self, target: &str) -> io::Result<Option<String>> {
        let Some(max) = self.message_bytes_max else { return Ok(None) };
        let mut message = BytesMut::new();
        frame::put(&mut message, |out| {
            ConnectRequest { session_id: 1, ..new_session(1) }.encode(out);
            out.put_bytes(0, frame::LENGTH_BYTES + max + 1 - out.len());
        });
        Ok((!exchange(target, &message).await?.is_empty())
            .then(|| format!("ZooKeeper accepts requests above {max} bytes: start Quorate with its -Djute.maxbuffer")))
    }

    async fn words(&self, target: &str) -> io::Result<Option<String>> {
        let answers = try_join_all(self.refused_words.iter().map(|word| exchange(target, word.as_bytes()))).await?;
        let is_run = |answer: &BytesMut| !answer.is_empty() && !answer.ends_with(b"not in the whitelist.\n");
        let words = self.refused_words.iter().zip(&answers).filter(|(_, answer)| is_run(answer));
        let words = words.map(|(word, _)| *word).collect::<Vec<_>>().join(",");
        Ok((!words.is_empty()).then(|| {
            format!("ZooKeeper answers {words}: set zookeeper_config to its zoo.cfg, or add them to zookeeper_words")
        }))
    }
}

impl Answers {
    /// Opens a session, makes the requests and closes it, all in one write: so it ends even if this server does.
    async fn get(target: &str, timeout_ms: i32, requests: &[Request<'_>], relays: &OpenRelays) -> io::Result<Answers> {
        let mut messages = BytesMut::new();
        frame::put(&mut messages, |out| new_session(timeout_ms).encode(out));
        for request in requests.iter().chain([&Request::CloseSession]) {
            let opcode = request.opcode().number();
            frame::put(&mut messages, |out| {
                RequestHeader { xid: opcode.abs(), opcode }.encode(out);
                request.encode(out);
            });
        }
        let mut received = exchange(target, &messages).await?;
        let mut messages = std::iter::from_fn(|| frame::take(&mut received, frame::BYTES_MAX).ok().flatten());
        let granted = messages.next().and_then(|message| ConnectResponse::decode(&message).ok());
        let granted = granted.ok_or_else(|| io::Error::new(ErrorKind::UnexpectedEof, "it has granted no session"))?;
        relays.report_once(SessionId(granted.session_id));
        let split = |message: Bytes| {
            let mut reader = Reader::new(&message);
            Some((ReplyHeader::decode(&mut reader).ok()?, message.slice_ref(reader.rest())))
        };
        Ok(Answers { granted, replies: messages.filter_map(split).collect() })
    }

    fn response(&self, opcode: OpCode) -> Option<Response<'_>> {
        let (_, body) = self.replies.iter().find(|(header, _)| header.xid == opcode.number())?;
        Response::decode(opcode, &mut Reader::new(body)).ok()
    }
}

/// Has a session of its own, because ZooKeeper drops the other replies of a client whose login fails.
async fn has_sasl(target: &str, relays: &OpenRelays) -> io::Result<bool> {
    let answers = Answers::get(target, 1, &[Request::Sasl { token: Some(&[]) }], relays).await?;
    // DIGEST-MD5 begins with a challenge. Kerberos refuses the empty token, and so does `fips-mode`.
    let is_refused = answers.replies.iter().any(|(header, _)| header.error == Code::AuthFailed.zookeeper());
    Ok(is_refused || matches!(answers.response(OpCode::Sasl), Some(Response::Token(Some(_)))))
}

/// Whether ZooKeeper denies a password what an ACL grants to this server's digest of it.
async fn has_other_digests(target: &str, relays: &OpenRelays) -> io::Result<bool> {
    const LOGIN: &str = "quorate-check:none";
    let identity = quorate_tree::acl::digest_identity(LOGIN);
    let login = Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(LOGIN.as_bytes()) };
    let write = failing_write(Acl { perms: 31, scheme: "digest".into(), id: identity.id.as_str().into() });
    let answers = Answers::get(target, 1, &[login, write], relays).await?;
    let denial = Code::NoAuth.zookeeper();
    Ok(
        matches!(answers.response(OpCode::Multi), Some(Response::Multi(results)) if results.last() == Some(&OpResult::Error(denial))),
    )
}

/// A multi that fails for its ACL, or else for its version.
fn failing_write(entry: Acl<'_>) -> Request<'_> {
    let acl = Some(vec![entry]);
    Request::Multi(vec![
        Request::Create(Create { opcode: OpCode::Create, path: PATH.into(), data: None, acl, flags: 0, ttl_ms: 0 }),
        Request::SetData { path: PATH.into(), data: None, version: 1 },
    ])
}

fn new_session(timeout_ms: i32) -> ConnectRequest<'static> {
    let last_zxid_seen = Zxid::ZERO;
    let password = Some(&[0; 16][..]);
    ConnectRequest { protocol_version: 0, last_zxid_seen, timeout_ms, session_id: 0, password, read_only: Some(false) }
}

/// Returns what ZooKeeper sends until it closes the connection.
async fn exchange(target: &str, request: &[u8]) -> io::Result<BytesMut> {
    let mut stream = TcpStream::connect(target).await?;
    let mut answer = Vec::new();
    // ZooKeeper resets a connection whose request it does not read to the end.
    if stream.write_all(request).await.is_ok() {
        let _ = stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await;
    }
    Ok(answer.as_slice().into())
}
