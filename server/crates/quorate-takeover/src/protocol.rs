//! `Protocol`: the part of an observer in ZooKeeper's protocol (`org.apache.zookeeper.server.quorum.Observer`).
//!
//! The leader's queue for a slow observer has no limit. So the observer reads all txns at once, and gives up if its own
//! [`Backlog`] gets too long. It never acknowledges a txn, and passes on only committed ones, in order and without
//! gaps.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::time::Duration;

use quorate_jute::Reader;
use quorate_jute::disk::{LogRecord, SnapshotDecoder};
use quorate_jute::quorum::{FromLeader, ToLeader};
use quorate_runtime::takeover_view::TakeoverView;
use quorate_types::{SessionId, Zxid};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::leader_link::LeaderLink;
use super::problem::Problem;
use crate::state::State;

/// Maximum bytes of the txns in a [`Backlog`]: those of several minutes, while a large state is stored.
const BACKLOG_BYTES_MAX: usize = 1 << 30;

/// Maximum silence of a leader that synchronizes. It may have to read its log, or wait for its followers.
const SYNCHRONIZING_SILENCE_MAX: Duration = Duration::from_secs(60);

/// Maximum silence afterwards. A leader sends two pings in each of its ticks, which usually have 2 to 6 s.
const SILENCE_MAX: Duration = Duration::from_secs(10);

pub(super) struct Protocol {
    link: LeaderLink,
    /// The last txn that was received.
    last: Zxid,
    /// ZooKeeper's lines `server.N` when the observer connected.
    pub(super) configuration: Vec<u8>,
}

/// What the observer asks the leader for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    State,
    /// The leader may send its state instead.
    TxnsAfter(Zxid),
    /// Only txns from now on. The leader sends less if it gets a recent zxid.
    NewTxns(Zxid),
}

/// A committed txn.
pub(super) struct ObservedTxn {
    /// The txn before it.
    pub(super) after: Zxid,
    /// For [`LogRecord::decode`].
    pub(super) record: Vec<u8>,
    pub(super) received: Instant,
    /// If the txn is a sentinel: the beginning of the phase for which it was sent.
    pub(super) sentinel_of: Option<Zxid>,
}

/// The txns that are received and not stored yet.
#[derive(Default)]
pub(super) struct Backlog {
    txns: RefCell<VecDeque<ObservedTxn>>,
    bytes: Cell<usize>,
    is_closed: Cell<bool>,
    changed: Notify,
}

impl Protocol {
    /// Receives what the leader has so far: its state and the zxid of that, or txns for the `backlog`.
    pub(super) async fn synchronize(
        mut link: LeaderLink,
        wanted: Wanted,
        backlog: &Backlog,
    ) -> Result<(Protocol, Option<(State, Zxid)>), Problem> {
        let last = if let Wanted::TxnsAfter(zxid) | Wanted::NewTxns(zxid) = wanted { zxid } else { Zxid::ZERO };
        let keeps_past = !matches!(wanted, Wanted::NewTxns(_));
        link.send(ToLeader::AckEpoch(last)).await?;
        let mut protocol = Protocol { link, last, configuration: Vec::new() };
        // Without a snapshot, the txns begin with ZooKeeper's first one.
        let mut state = (wanted == Wanted::State).then(State::new);
        let mut new_leader = Zxid::ZERO;
        loop {
            match protocol.link.receive(SYNCHRONIZING_SILENCE_MAX, FromLeader::decode).await? {
                FromLeader::Snap(zxid) => {
                    protocol.last = zxid;
                    state = keeps_past.then(State::default);
                    protocol.receive_snapshot(state.as_mut()).await?;
                }
                // In its own epoch, the leader has only informed this observer sooner than it has applied the txns.
                FromLeader::Trunc if keeps_past && last.epoch() != protocol.link.epoch => {
                    return Err(Problem::Discontinuous(last));
                }
                FromLeader::Txn { zxid, .. } if !keeps_past => protocol.last = protocol.last.max(zxid),
                FromLeader::Txn { zxid, record } => match (protocol.accept(zxid, record)?, &mut state) {
                    (None, _) => {}
                    // A snapshot contains some of the later changes, so it is consistent only with all of them.
                    (Some(txn), Some(state)) => state.apply(&LogRecord::decode(&txn.record)?),
                    (Some(txn), None) => backlog.push(txn)?,
                },
                FromLeader::NewLeader { zxid, configuration } => {
                    new_leader = zxid;
                    protocol.configuration = configuration;
                    protocol.link.send(ToLeader::Ack(zxid)).await?;
                }
                FromLeader::Ping(zxid) => protocol.link.send(ToLeader::Ping(zxid)).await?,
                FromLeader::UpToDate => break,
                FromLeader::LeaderInfo(_) | FromLeader::Diff | FromLeader::Trunc | FromLeader::Other => {}
            }
        }
        protocol.link.send(ToLeader::Ack(new_leader)).await?;
        let state = state.map(|state| (state, protocol.last));
        Ok((protocol, state))
    }

    async fn receive_snapshot(&mut self, mut state: Option<&mut State>) -> Result<(), Problem> {
        let mut decoder = SnapshotDecoder::of_stream();
        loop {
            decoder.push(&self.link.received.split());
            while let Some(part) = decoder.next()? {
                if let Some(state) = &mut state {
                    state.restore(&part);
                }
            }
            if let Some(rest) = decoder.rest_of_stream() {
                self.link.received.extend_from_slice(rest);
                let signature = |reader: &mut Reader<'_>| reader.text().map(drop);
                return self.link.receive(SYNCHRONIZING_SILENCE_MAX, signature).await;
            }
            self.link.read(SYNCHRONIZING_SILENCE_MAX).await?;
            // The reports to the replica share this thread.
            tokio::task::yield_now().await;
        }
    }

    /// Adds each committed txn to the `backlog`, and sends a sentinel whenever all relays have closed.
    pub(super) async fn run(
        mut self,
        backlog: &Backlog,
        mut view: watch::Receiver<TakeoverView>,
    ) -> Result<Infallible, Problem> {
        // The last sentinel, and the beginning of its phase.
        let mut sentinel: Option<(SessionId, Zxid)> = None;
        loop {
            let needs_sentinel = |view: &TakeoverView| {
                let closing = view.takeover.as_ref().filter(|takeover| takeover.awaits_sentinel())?.since;
                sentinel.is_none_or(|(_, sent_for)| sent_for != closing).then_some(closing)
            };
            let closed = async {
                view.wait_for(|view| needs_sentinel(view).is_some()).await.ok().and_then(|view| needs_sentinel(&view))
            };
            tokio::select! {
                biased;
                Some(closing) = closed => {
                    // No session of ZooKeeper has a random id.
                    let session = SessionId(getrandom::u64().map_err(io::Error::other)? >> 1 | 1);
                    self.link.send(ToLeader::Sentinel(session)).await?;
                    sentinel = Some((session, closing));
                }
                packet = self.link.receive(SILENCE_MAX, FromLeader::decode) => match packet? {
                    FromLeader::Txn { zxid, record } => {
                        let sent_for = sentinel.filter(|(session, _)| record.starts_with(&session.0.to_be_bytes()));
                        if let Some(txn) = self.accept(zxid, record)? {
                            backlog.push(ObservedTxn { sentinel_of: sent_for.map(|(_, closing)| closing), ..txn })?;
                        }
                    }
                    FromLeader::Ping(zxid) => self.link.send(ToLeader::Ping(zxid)).await?,
                    _ => {}
                },
            }
        }
    }

    /// Returns `None` for a txn that was received before.
    fn accept(&mut self, zxid: Zxid, record: Vec<u8>) -> Result<Option<ObservedTxn>, Problem> {
        if zxid <= self.last {
            return Ok(None);
        }
        let expected = if zxid.epoch() == self.last.epoch() { self.last.counter() + 1 } else { 1 };
        if zxid.counter() != expected {
            return Err(Problem::Discontinuous(self.last));
        }
        let after = std::mem::replace(&mut self.last, zxid);
        Ok(Some(ObservedTxn { after, record, received: Instant::now(), sentinel_of: None }))
    }
}

impl Backlog {
    fn push(&self, txn: ObservedTxn) -> Result<(), Problem> {
        self.bytes.set(self.bytes.get() + size_of::<ObservedTxn>() + txn.record.len());
        self.txns.borrow_mut().push_back(txn);
        self.changed.notify_one();
        if self.bytes.get() <= BACKLOG_BYTES_MAX { Ok(()) } else { Err(Problem::Behind(BACKLOG_BYTES_MAX)) }
    }

    /// No further txns follow.
    pub(super) fn close(&self) {
        self.is_closed.set(true);
        self.changed.notify_one();
    }

    /// Takes the next txns: at least one, about `bytes_max` at most, and none after a sentinel. `None` at the end.
    pub(super) async fn take(&self, count_max: usize, bytes_max: usize) -> Option<Vec<ObservedTxn>> {
        while self.txns.borrow().is_empty() {
            if self.is_closed.get() {
                return None;
            }
            self.changed.notified().await;
        }
        let mut taken = Vec::<ObservedTxn>::new();
        let before = self.bytes.get();
        while taken.len() < count_max
            && before - self.bytes.get() < bytes_max
            && taken.last().is_none_or(|last| last.sentinel_of.is_none())
            && let Some(txn) = self.txns.borrow_mut().pop_front()
        {
            self.bytes.set(self.bytes.get() - size_of::<ObservedTxn>() - txn.record.len());
            taken.push(txn);
        }
        Some(taken)
    }
}
