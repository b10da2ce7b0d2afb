//! `PersistentEphemeral`: an ephemeral znode that is created again when it disappears.

use std::time::Duration;

use tokio::sync::{oneshot, watch};

use super::changes::{wait_until_gone, wait_until_replaced};
use super::paths::parent_of;
use super::retry::{Retry, retry_while_unavailable};
use super::task::Task;
use super::znodes::with_directory;
use crate::{Client, CreateMode, Data, Error, Reason, Session, Stat};

/// Last known state of the znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The znode does not exist, or its state is not known now.
    Absent,
    /// The znode exists, with this czxid.
    Present(u64),
    /// The ensemble rejected the znode, or the [`PersistentEphemeral`] was closed or dropped.
    Ended(Error),
}

/// An ephemeral znode that exists as long as this object (Curator's `PersistentNode`). This object opens a session for
/// the znode. If the znode is deleted, this object creates it again. If the session is lost, this object opens a new
/// session.
///
/// If this process fails, the znode exists until its session expires. After a deletion the znode is missing for a short
/// time. If the path has a znode of another owner, this object waits until that znode is deleted. The other owner can
/// be an earlier session of this object.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use std::time::Duration;
/// use quorate_client::recipes::PersistentEphemeral;
///
/// let here = PersistentEphemeral::start(&client, "/workers/host-7", "10.0.0.7:80", Duration::from_secs(10));
/// here.present().await?;
/// here.set("10.0.0.7:81");
/// here.close().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct PersistentEphemeral {
    path: String,
    data: watch::Sender<Data>,
    presence: watch::Receiver<Presence>,
    end: oneshot::Sender<()>,
    task: Task,
}

impl PersistentEphemeral {
    /// Starts to maintain the znode. `timeout` is the timeout of the session that owns the znode.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use = "the znode is deleted when this is dropped"]
    pub fn start(client: &Client, path: impl Into<String>, data: impl Into<Data>, timeout: Duration) -> Self {
        let path = path.into();
        let (presence_sender, presence) = watch::channel(Presence::Absent);
        let (data_sender, data) = watch::channel(data.into());
        let (end, ended) = oneshot::channel();
        let maintainer =
            Maintainer { client: client.clone(), path: path.clone(), timeout, data, presence: presence_sender };
        let task = Task::spawn(maintainer.run(ended));
        PersistentEphemeral { path, data: data_sender, presence, end, task }
    }

    /// Path of the znode.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Replaces the data of the znode, shortly after the call.
    pub fn set(&self, data: impl Into<Data>) {
        self.data.send_replace(data.into());
    }

    /// State of the znode, as a watch channel.
    #[must_use]
    pub fn presences(&self) -> watch::Receiver<Presence> {
        self.presence.clone()
    }

    /// Waits until the znode exists. Returns the zxid of its creation.
    ///
    /// # Errors
    /// The error that ended the recipe.
    pub async fn present(&self) -> Result<u64, Error> {
        let mut presence = self.presence.clone();
        match presence.wait_for(|presence| *presence != Presence::Absent).await.as_deref() {
            Ok(Presence::Present(czxid)) => Ok(*czxid),
            Ok(Presence::Ended(error)) => Err(error.clone()),
            Ok(Presence::Absent) | Err(_) => Err(Error::new(Reason::Closed, "the znode is no longer maintained")),
        }
    }

    /// Deletes the znode. When this returns, the znode is deleted, or will be deleted when its session expires.
    /// Dropping this object does the same in the background.
    pub async fn close(self) {
        // Fails if the task has already ended.
        let _ = self.end.send(());
        self.task.join().await;
    }
}

/// The background task that maintains the znode.
struct Maintainer {
    client: Client,
    path: String,
    timeout: Duration,
    data: watch::Receiver<Data>,
    presence: watch::Sender<Presence>,
}

impl Drop for Maintainer {
    fn drop(&mut self) {
        self.presence.send_if_modified(|presence| {
            let has_ended = matches!(presence, Presence::Ended(_));
            if !has_ended {
                *presence = Presence::Ended(Error::new(Reason::Closed, "the znode is no longer maintained"));
            }
            !has_ended
        });
    }
}

impl Maintainer {
    async fn run(mut self, end: oneshot::Receiver<()>) {
        let mut session = None;
        let ended = tokio::select! {
            error = self.maintain(&mut session) => error,
            _ = end => Error::new(Reason::Closed, "the recipe was closed"),
        };
        if let Some(session) = session.take()
            && let Err(error) = session.close().await
        {
            tracing::debug!(%error, path = self.path, "closing session failed, znode expires later");
        }
        self.presence.send_replace(Presence::Ended(ended));
    }

    /// Maintains the znode in one session after another; returns the reason of the end. `current` is the present
    /// session.
    async fn maintain(&mut self, current: &mut Option<Session>) -> Error {
        loop {
            let opened = retry_while_unavailable(|| self.client.open_session(self.timeout)).await;
            let session = match opened {
                Ok(session) => current.insert(session),
                Err(error) => return error,
            };
            let handle = session.handle();
            let end = tokio::select! {
                _ = handle.lost() => None,
                error = self.maintain_in(session) => Some(error),
            };
            self.presence.send_replace(Presence::Absent);
            if let Some(error) = end.filter(|_| handle.ensure_alive().is_ok()) {
                return error;
            }
        }
    }

    /// Maintains the znode in one session; returns the reason of the end.
    async fn maintain_in(&mut self, session: &Session) -> Error {
        loop {
            match self.create(session).await {
                Ok(czxid) => drop(self.presence.send_replace(Presence::Present(czxid))),
                Err(error) => return error,
            }
            let result = tokio::select! {
                gone = wait_until_gone(session, &self.path) => gone,
                error = update(session, &self.path, &mut self.data) => Err(error),
            };
            self.presence.send_replace(Presence::Absent);
            match result {
                Err(error) if error.reason() != Reason::NoNode => return error,
                Ok(()) | Err(_) => {}
            }
        }
    }

    async fn create(&mut self, session: &Session) -> Result<u64, Error> {
        loop {
            let data = self.data.borrow_and_update().clone();
            let create = session.create(&self.path, data).mode(CreateMode::Ephemeral);
            let creating = || with_directory(session, parent_of(&self.path), || create.clone().send());
            match retry_while_unavailable(creating).await {
                Ok(created) => return Ok(created.stat.czxid),
                Err(error) if error.reason() == Reason::NodeExists => {}
                Err(error) => return Err(error),
            }
            match read_existing(session, &self.path).await? {
                Some(stat) if stat.ephemeral_owner == session.id() => {
                    // An earlier attempt created the znode, perhaps with older data.
                    self.data.mark_changed();
                    return Ok(stat.czxid);
                }
                // A delayed attempt of this session can create the next znode.
                Some(stat) => wait_until_replaced(session, &self.path, stat.czxid).await?,
                None => {}
            }
        }
    }
}

/// Returns the stat of the znode; `None` if it does not exist. Without the permission to read the znode, waits until it
/// is deleted.
async fn read_existing(session: &Session, path: &str) -> Result<Option<Stat>, Error> {
    let mut retries = Retry::default();
    loop {
        match session.exists(path).send().await {
            Ok(existence) => return Ok(existence.stat),
            Err(error) if error.is_retryable() || error.reason() == Reason::NoAuth => retries.wait(&error).await,
            Err(error) => return Err(error),
        }
    }
}

/// Writes the data to the znode after each [`PersistentEphemeral::set`]. Returns the error of a failed write.
async fn update(session: &Session, path: &str, data: &mut watch::Receiver<Data>) -> Error {
    loop {
        if data.changed().await.is_err() {
            // The `PersistentEphemeral` was dropped, which also aborts this task.
            return std::future::pending().await;
        }
        let data = data.borrow_and_update().clone();
        if let Err(error) = retry_while_unavailable(|| session.set(path, data.clone()).send()).await {
            return error;
        }
    }
}
