//! `Search`: finds the znodes whose name or data contains a text, as of one zxid.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use quorate_proto::v1;

use super::streamed::{Batch, Streamed};
use crate::{CallOptions, Client, Error, Stat, reply};

impl Client {
    /// Searches the names and the data of the znodes below `path`, and the data of `path` itself. The text is no
    /// pattern; the case of the letters A to Z is ignored.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// use futures_util::TryStreamExt as _;
    ///
    /// let mut matches = client.search("/services", "db-7.example").await?;
    /// while let Some(found) = matches.try_next().await? {
    ///     println!("{}", found.path);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn search(&self, path: impl Into<String>, text: impl Into<String>) -> Search {
        let path = self.root.to_server(path.into());
        let text = text.into();
        let request = v1::SearchRequest { path, text, ..Default::default() };
        Search { client: self.clone(), request, options: CallOptions::default() }
    }
}

/// Builder of [`Matches`]. Awaiting the builder starts the search. See [`Client::search`].
#[must_use = "the search starts when this is awaited"]
#[derive(Clone, Debug)]
pub struct Search {
    client: Client,
    request: v1::SearchRequest,
    options: CallOptions,
}

impl Search {
    /// Searches only names.
    pub fn names_only(mut self) -> Search {
        self.request.set_target(v1::SearchTarget::Names);
        self
    }

    /// Searches only data.
    pub fn data_only(mut self) -> Search {
        self.request.set_target(v1::SearchTarget::Data);
        self
    }

    /// Distinguishes the letters A to Z from a to z.
    pub fn match_case(mut self) -> Search {
        self.request.match_case = true;
        self
    }

    /// Sets the maximum number of matches. Default: 1,000.
    pub fn limit(mut self, limit: u32) -> Search {
        self.request.limit = limit;
        self
    }

    /// Sets all options. The time limit applies until the search has begun.
    pub fn options(mut self, options: CallOptions) -> Search {
        self.options = options;
        self
    }

    /// Starts the search.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<Matches, Error> {
        let request = |options| v1::SearchRequest { options, ..self.request.clone() };
        Streamed::open(self.client, &self.options, request).await.map(Matches)
    }
}

impl IntoFuture for Search {
    type Output = Result<Matches, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// Stream of the znodes that a search finds, in the order of a [`super::Tree`]. Znodes that the caller may not read are
/// left out, with their descendants.
#[derive(Debug)]
pub struct Matches(Streamed<v1::SearchResponse>);

/// A znode that contains the text of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Match {
    /// The full path.
    pub path: String,
    /// Stat as of the search's zxid.
    pub stat: Stat,
    /// Whether the name contains the text.
    pub is_in_name: bool,
    /// If the data contains the text: its first occurrence, with up to 40 bytes before and after it.
    pub excerpt: Option<Bytes>,
    /// Offset of the excerpt in the data.
    pub excerpt_offset: u32,
}

impl Matches {
    /// Zxid of the state that is searched.
    #[must_use]
    pub fn zxid(&self) -> u64 {
        self.0.last.zxid
    }

    /// After the end of the stream: whether there are more matches than the limit.
    #[must_use]
    pub fn is_truncated(&self) -> bool {
        self.0.last.truncated
    }

    /// After the end of a stream that is not truncated: the number of znodes that were not searched, with their
    /// descendants, because the caller may not read them. A search that begins further down may find more.
    #[must_use]
    pub fn unreadable(&self) -> u64 {
        self.0.last.unreadable
    }
}

impl Stream for Matches {
    type Item = Result<Match, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_next(context).map_ok(|v1::SearchMatch { path, stat, in_name, excerpt, excerpt_offset }| {
            let path = self.0.client.root.to_client(path);
            let stat = reply::stat(stat);
            Match { path, stat, is_in_name: in_name, excerpt, excerpt_offset }
        })
    }
}

impl Batch for v1::SearchResponse {
    type Item = v1::SearchMatch;

    fn header(&self) -> Option<&v1::ReplyHeader> {
        self.header.as_ref()
    }

    fn take_items(&mut self) -> Vec<v1::SearchMatch> {
        std::mem::take(&mut self.matches)
    }
}
