//! `ListChanges`: the changes of a znode or a subtree that a server still has.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1;
use quorate_proto::v1::stream_changes_request::Since;

use super::rpc::{Rpc, RpcOperation};
use super::streamed::{Batch, LogProgress, OnProgress, Streamed};
use crate::{Author, CallOptions, Client, Error, Event, PointInTime, ZnodeKind};

impl Client {
    /// Lists a page of the changes of a znode, newest first. The znode need not exist. Servers keep the changes from
    /// which watches can resume.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// for change in client.history("/config/limits").await?.changes {
    ///     println!("{:?} -> {:?}", change.previous_data, change.data);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn history(&self, path: impl Into<String>) -> Rpc<ListChanges> {
        let path = self.root.to_server(path.into());
        let options = self.wire_options(&CallOptions::default());
        let request = v1::ListChangesRequest { path, options, ..Default::default() };
        Rpc::new(self, ListChanges { request, needed: NeededChanges::All })
    }
}

/// See [`Client::history`].
#[derive(Clone, Debug)]
pub struct ListChanges {
    request: v1::ListChangesRequest,
    needed: NeededChanges,
}

/// See [`Rpc::needed`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NeededChanges {
    /// The default.
    All,
    /// The changes of znodes that are not ephemeral.
    NotEphemeral,
    /// Only the deletions of such znodes.
    Deletions,
}

impl Rpc<ListChanges> {
    /// Lists the changes before this txn: [`History::next_before`] of the previous page.
    pub fn before(mut self, zxid: u64) -> Rpc<ListChanges> {
        self.operation.request.before_zxid = Some(zxid);
        self
    }

    /// Also lists the changes of the txn of [`Self::before`] that have a lower index: [`History::next_before_index`].
    pub fn before_index(mut self, index: u32) -> Rpc<ListChanges> {
        self.operation.request.before_index = index;
        self
    }

    /// Sets whether the changes of all descendants are listed too. A page can then end within a txn, so the next one
    /// needs [`Self::before_index`].
    pub fn recursive(mut self, recursive: bool) -> Rpc<ListChanges> {
        self.operation.request.recursive = recursive;
        self
    }

    /// Sets the number of changes at which the page ends: at most 1,000. Default: 100. A page of a single znode has
    /// whole txns.
    pub fn limit(mut self, limit: u32) -> Rpc<ListChanges> {
        self.operation.request.limit = limit;
        self
    }

    /// Lets [`Self::continue_on_disk`] leave out the txns that have none of these changes. That saves much time where
    /// services write heartbeats.
    pub fn needed(mut self, needed: NeededChanges) -> Rpc<ListChanges> {
        self.operation.needed = needed;
        self
    }

    /// Sets all options.
    pub fn options(mut self, options: CallOptions) -> Rpc<ListChanges> {
        self.operation.request.options = self.client.wire_options(&options);
        self.timeout = options.timeout;
        self
    }

    /// Streams this page and all further ones back to `since`, and lets the server read its log on disk where its
    /// memory ends. That takes seconds, during which `on_progress` is called. The time limit applies to each page and
    /// each report.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// let mut pages = client.history("/config").recursive(true).continue_on_disk(None, |_| ()).await?;
    /// while let Some(page) = pages.next().await? {
    ///     println!("{} changes", page.changes.len());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn continue_on_disk(
        self,
        since: Option<PointInTime>,
        on_progress: impl Fn(LogProgress) + Send + Sync + 'static,
    ) -> Result<HistoryPages, Error> {
        let v1::ListChangesRequest { path, before_zxid, limit, recursive, before_index, options } =
            self.operation.request;
        let since = since.map(|point| match point {
            PointInTime::Zxid(zxid) => Since::SinceZxid(zxid),
            PointInTime::TimeMs(time_ms) => Since::SinceTimeMs(time_ms),
        });
        let needed = match self.operation.needed {
            NeededChanges::All => v1::NeededChanges::Unspecified,
            NeededChanges::NotEphemeral => v1::NeededChanges::NotEphemeral,
            NeededChanges::Deletions => v1::NeededChanges::Deletions,
        };
        let request = v1::StreamChangesRequest {
            path,
            before_zxid,
            limit,
            recursive,
            before_index,
            since,
            from_disk: true,
            needed: needed.into(),
            options,
        };
        let with_options = |options| v1::StreamChangesRequest { options, ..request.clone() };
        let stream = Streamed::start(self.client, request.options.clone(), self.timeout, with_options).await?;
        Ok(HistoryPages { stream, on_progress: OnProgress(Arc::new(on_progress)), timeout: self.timeout })
    }
}

/// A page of the changes of a znode or a subtree.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct History {
    /// Newest first, with their data and, if known, the previous data.
    pub changes: Vec<Event>,
    /// For each change, the time of its txn in milliseconds since the Unix epoch.
    pub times_ms: Vec<i64>,
    /// For each change, who has made its txn; `None` unless the servers had the setting `record_authors`.
    pub authors: Vec<Option<Author>>,
    /// For each change, the kind of its znode; `None` if the server has read the change from its log at its start.
    pub kinds: Vec<Option<ZnodeKind>>,
    /// For each change, whether its txn has also changed znodes outside of the subtree.
    pub reaches_outside: Vec<bool>,
    /// The server has all changes after this txn.
    pub since: u64,
    /// About the time of that txn; 0 if there is none.
    pub since_time_ms: Option<i64>,
    /// Whether [`Rpc::continue_on_disk`] may find earlier changes.
    pub may_continue_on_disk: bool,
    /// Where the next page begins; `None` for the last one.
    pub next_before: Option<u64>,
    /// Not 0 if the page ends within the txn `next_before`.
    pub next_before_index: u32,
}

impl RpcOperation for ListChanges {
    type Request = v1::ListChangesRequest;
    type Output = History;

    fn into_request(mut self, client: &Client) -> Self::Request {
        client.core.observed.require(&mut self.request.options);
        self.request
    }

    fn output(response: v1::ListChangesResponse, client: &Client) -> History {
        History::from_wire(response, client)
    }
}

impl History {
    fn from_wire(response: v1::ListChangesResponse, client: &Client) -> History {
        let event = |event: v1::Event| v1::Event { path: client.root.to_client(event.path), ..event }.into();
        History {
            changes: response.changes.into_iter().map(event).collect(),
            times_ms: response.times_ms,
            authors: response.authors.into_iter().map(Author::from_wire).collect(),
            kinds: response.modes.into_iter().map(ZnodeKind::from_wire).collect(),
            reaches_outside: response.reaches_outside,
            since: response.since_zxid,
            since_time_ms: response.since_time_ms,
            may_continue_on_disk: response.may_continue_on_disk,
            next_before: response.next_before_zxid,
            next_before_index: response.next_before_index,
        }
    }
}

/// The pages of a history that goes on with the server's log. See [`Rpc::continue_on_disk`].
#[derive(Debug)]
pub struct HistoryPages {
    stream: Streamed<v1::StreamChangesResponse>,
    on_progress: OnProgress,
    timeout: Option<Duration>,
}

impl HistoryPages {
    /// Returns the next page; `None` after the last one, whose [`History::since`] says how far back the list is
    /// complete.
    ///
    /// # Errors
    /// See [`Error`]. Another call can go on where the last page has ended, at any server.
    pub async fn next(&mut self) -> Result<Option<History>, Error> {
        loop {
            self.stream.wait_for_log(&self.on_progress, self.timeout).await?;
            if let Some(page) = self.stream.take_item() {
                return Ok(Some(History::from_wire(page, &self.stream.client)));
            }
            if self.stream.has_ended() {
                return Ok(None);
            }
            self.stream.receive(self.timeout).await?;
        }
    }
}

impl Batch for v1::StreamChangesResponse {
    type Item = v1::ListChangesResponse;

    fn header(&self) -> Option<&v1::ReplyHeader> {
        self.header.as_ref()
    }

    fn take_items(&mut self) -> Vec<v1::ListChangesResponse> {
        self.page.take().into_iter().collect()
    }

    fn progress(&self) -> Option<v1::LogProgress> {
        self.progress
    }
}
