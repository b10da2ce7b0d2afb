//! `RecordingClient`: a client that records its requests in the journal.

use std::time::Instant;

use bytes::Bytes;
use quorate_client::reply::{MultiReply, MultiResult};
use quorate_client::{Client, Consistency, CreateMode, Error, Reason, Session, Stat};
use quorate_tests::harness::{Failure, PlainClient, outage};
use quorate_types::{
    Acl, Child, Code, LocalOp, Op, Path, Precondition, ReadOp, Reply, Response, SessionId, Update, WriteOp, Zxid,
};

use super::journal::{Answer, Entry, Journal};

/// The errors of a storm besides those of outages.
pub(super) const EXPECTED: [Reason; 7] = [
    // The workloads contend for their znodes.
    Reason::NoNode,
    Reason::NodeExists,
    Reason::BadVersion,
    // A client is cut off for longer than its session's timeout, or a paused server attaches the session late.
    Reason::SessionExpired,
    Reason::SessionMoved,
    // A write is repeated at a server that has just loaded a snapshot.
    Reason::RequestIdForgotten,
    Reason::DiskFull,
];

/// A client with one request at a time.
pub(super) struct RecordingClient {
    pub(super) inner: Client,
    /// If set, this client sends the requests instead of the library.
    plain: Option<PlainClient>,
    pub(super) number: usize,
    pub(super) journal: Journal,
    request_count: u64,
}

impl RecordingClient {
    pub(super) fn new(client: Client, number: usize, journal: Journal) -> RecordingClient {
        RecordingClient { inner: client, plain: None, number, journal, request_count: 0 }
    }

    /// For workloads that need only what a [`PlainClient`] can do.
    pub(super) fn through(self, plain: PlainClient) -> RecordingClient {
        RecordingClient { plain: Some(plain), ..self }
    }

    /// Returns data that no other request writes.
    pub(super) fn unique_data(&self) -> Bytes {
        self.unique_number().to_string().into()
    }

    /// Returns a number that identifies the next request.
    pub(super) fn unique_number(&self) -> u64 {
        ((self.number as u64) << 32) | self.request_count
    }

    pub(super) async fn write(&mut self, op: WriteOp) -> Answer {
        self.execute(Op::Update(Update::Write(op)), None, Consistency::Session).await
    }

    pub(super) async fn write_in_session(&mut self, session: &Session, op: Update) -> Answer {
        self.execute(Op::Update(op), Some(session), Consistency::Session).await
    }

    /// Reads with linearizable consistency.
    pub(super) async fn read(&mut self, op: ReadOp) -> Answer {
        self.execute(Op::Local(LocalOp::Read { op, watch: false }), None, Consistency::Linearizable).await
    }

    /// Reads with session consistency, which may be stale.
    pub(super) async fn read_stale(&mut self, op: ReadOp) -> Answer {
        self.execute(Op::Local(LocalOp::Read { op, watch: false }), None, Consistency::Session).await
    }

    /// Sends a request, and records it. `consistency` applies only to reads.
    async fn execute(&mut self, op: Op, session: Option<&Session>, consistency: Consistency) -> Answer {
        self.request_count += 1;
        let called = self.journal.now();
        let began = Instant::now();
        let (answer, has_failed) = match &mut self.plain {
            // No library repeats these requests, so they may fail even in a rolling restart.
            Some(plain) => match plain.send(&op).await {
                Ok((zxid, reply)) => (Answer::Done { at: self.journal.now(), zxid, reply }, false),
                Err(Failure::Refused(reason)) => (Answer::Refused { at: self.journal.now(), reason }, false),
                Err(Failure::Outage) => (Answer::Unknown, false),
                Err(Failure::Unsent) => return Answer::Unknown,
            },
            None => self.call_library(&op, session, consistency).await,
        };
        let ended = Instant::now();
        let session = session.map_or(SessionId::NONE, |session| SessionId(session.id()));
        let is_linearizable = consistency == Consistency::Linearizable;
        let entry = Entry {
            client: self.number,
            op,
            session,
            is_linearizable,
            called,
            answer: answer.clone(),
            has_failed,
            began,
            ended,
        };
        self.journal.add(entry);
        answer
    }

    /// Also returns [`Entry::has_failed`].
    async fn call_library(&self, op: &Op, session: Option<&Session>, consistency: Consistency) -> (Answer, bool) {
        let client: &Client = session.map_or(&self.inner, |session| session);
        let outcome = send(client, op, consistency).await;
        let at = self.journal.now();
        let error = match outcome {
            Ok((zxid, reply)) => return (Answer::Done { at, zxid: Zxid(zxid), reply }, false),
            Err(error) => error,
        };
        outage::expect(&error, &EXPECTED);
        if is_definite(&error) {
            return (Answer::Refused { at, reason: error.reason() }, false);
        }
        println!("storm: client {} has an unknown result: {error:?}", self.number);
        let is_refusal = matches!(error.reason(), Reason::NodeExists | Reason::NoNode | Reason::BadVersion);
        (Answer::Unknown, !is_refusal)
    }
}

/// Whether the error is a final answer: the request had no effect, and would fail again in the same state.
fn is_definite(error: &Error) -> bool {
    !error.is_retryable() && !error.maybe_applied()
}

async fn send(client: &Client, op: &Op, consistency: Consistency) -> Result<(u64, Reply), Error> {
    match op {
        Op::Update(Update::Write(WriteOp::Create { path, data, mode, .. })) => {
            let create = client.create(path.as_str(), data.clone()).mode(client_mode(*mode));
            let reply = create.await?;
            Ok((reply.zxid, Reply::Created { path: reply.path, stat: stat(reply.stat) }))
        }
        Op::Update(Update::Write(WriteOp::SetData { path, data, precondition, .. })) => {
            let reply = set(client, path, data, *precondition).await?;
            Ok((reply.zxid, Reply::Changed { stat: stat(reply.stat) }))
        }
        Op::Update(Update::Write(WriteOp::Delete { path, precondition })) => {
            let delete = client.delete(path.as_str());
            let reply = match precondition {
                Precondition::Version(version) => delete.version(*version).await?,
                Precondition::Mzxid(mzxid) => delete.mzxid(mzxid.0).await?,
                Precondition::None | Precondition::NotExists => delete.await?,
            };
            Ok((reply.zxid, Reply::Deleted))
        }
        Op::Update(Update::Multi(ops)) => {
            let mut multi = client.multi();
            for op in ops {
                multi = match op {
                    WriteOp::Check { path, precondition: Precondition::Mzxid(mzxid) } => {
                        multi.add(client.check(path.as_str()).mzxid(mzxid.0))
                    }
                    WriteOp::SetData { path, data, precondition, .. } => {
                        multi.add(set(client, path, data, *precondition))
                    }
                    other => panic!("no workload uses {other:?} in a multi"),
                };
            }
            let reply = multi.outcomes().await?;
            Ok((reply.zxid, Reply::Multi(results(reply))))
        }
        Op::Local(LocalOp::Read { op: ReadOp::Get { path }, .. }) => {
            let found = client.get(path.as_str()).consistency(consistency).await?;
            Ok((found.zxid, Reply::Data { data: found.data, stat: stat(found.stat) }))
        }
        Op::Local(LocalOp::Read { op: ReadOp::Children { path, .. }, .. }) => {
            let found = client.children(path.as_str()).consistency(consistency).await?;
            let child = |child: quorate_client::Child| Child { name: child.name, stat: None, data: None };
            let children = found.children.into_iter().map(child).collect();
            Ok((found.zxid, Reply::Children { children, stat: stat(found.stat), more: found.more }))
        }
        other => panic!("no workload uses {other:?}"),
    }
}

fn set(
    client: &Client,
    path: &Path,
    data: &Option<Bytes>,
    precondition: Precondition,
) -> quorate_client::Call<quorate_client::ops::SetData> {
    let set = client.set(path.as_str(), data.clone());
    match precondition {
        Precondition::Version(version) => set.version(version),
        Precondition::Mzxid(mzxid) => set.mzxid(mzxid.0),
        Precondition::None | Precondition::NotExists => set,
    }
}

fn results(reply: MultiReply) -> Vec<Response> {
    let result = |result: Result<MultiResult, Error>| match result {
        Ok(MultiResult::Checked) => Ok(Reply::Checked),
        Ok(MultiResult::Updated(updated)) => Ok(Reply::Changed { stat: stat(updated.stat) }),
        Ok(other) => panic!("unexpected result {other:?}"),
        // The checkers only use the fact that the change has failed.
        Err(_) => Err(quorate_types::Error::new(Code::NotApplied, "")),
    };
    reply.results.into_iter().map(result).collect()
}

fn client_mode(mode: quorate_types::CreateMode) -> CreateMode {
    match mode {
        quorate_types::CreateMode::Persistent => CreateMode::Persistent,
        quorate_types::CreateMode::PersistentSequential => CreateMode::PersistentSequential,
        quorate_types::CreateMode::Ephemeral => CreateMode::Ephemeral,
        other => panic!("no workload creates {other:?}"),
    }
}

/// Converts a stat to the type of the state machine.
pub(super) fn stat(stat: Stat) -> quorate_types::Stat {
    quorate_types::Stat {
        czxid: Zxid(stat.czxid),
        mzxid: Zxid(stat.mzxid),
        pzxid: Zxid(stat.pzxid),
        ctime_ms: stat.ctime_ms,
        mtime_ms: stat.mtime_ms,
        version: stat.version,
        cversion: stat.cversion,
        aversion: stat.aversion,
        ephemeral_owner: SessionId(stat.ephemeral_owner),
        data_length: stat.data_length,
        num_children: stat.num_children,
    }
}

// ---- Operations -----------------------------------------------------------------------------------------------------

pub(super) fn path(text: &str) -> Path {
    Path::new(text).expect("a valid path")
}

pub(super) fn create(text: &str, data: Bytes) -> WriteOp {
    create_with_mode(text, data, quorate_types::CreateMode::Persistent)
}

pub(super) fn create_with_mode(text: &str, data: Bytes, mode: quorate_types::CreateMode) -> WriteOp {
    WriteOp::Create { path: path(text), data: Some(data), acl: Acl::OPEN.entries(), mode, parents: false }
}

pub(super) fn set_data(text: &str, data: Bytes, precondition: Precondition) -> WriteOp {
    WriteOp::SetData { path: path(text), data: Some(data), precondition, create: None }
}

pub(super) fn delete(text: &str, precondition: Precondition) -> WriteOp {
    WriteOp::Delete { path: path(text), precondition }
}

pub(super) fn get(text: &str) -> ReadOp {
    ReadOp::Get { path: path(text) }
}

pub(super) fn list(text: &str) -> ReadOp {
    ReadOp::Children { path: path(text), after: String::new(), limit: 0, with_stat: false, with_data: false }
}
