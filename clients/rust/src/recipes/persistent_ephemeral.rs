//! `PersistentEphemeral`: an ephemeral znode that is created again when it disappears.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{oneshot, watch};

use super::changes::{wait_until_gone, wait_until_replaced};
use super::paths::parent_of;
use super::retry::{Retry, retry_while_unavailable};
use super::task::Task;
use super::znodes::with_directory;
use crate::health::{Upkeep, WhenStale};
use crate::{Client, CreateMode, Data, Error, Health, Reason, Session, Stat};

/// Last known state of the znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The znode does not exist, or its state is not known now.
    Absent,
    /// The znode exists, with this czxid.
    Present(u64),
    /// The ensemble rejected the first attempt, or the [`PersistentEphemeral`] was closed or dropped.
    Ended(Error),
}

/// An ephemeral znode that exists as long as this object (Curator's `PersistentNode`). This object opens a session for
/// the znode. If the znode is deleted, this object creates it again. If the session expires, this object opens a new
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
    health: Health,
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
        let upkeep = Upkeep::new(WhenStale::Warn(format!("the registration of {path}")));
        let health = upkeep.health();
        let maintainer = Maintainer {
            client: client.clone(),
            path: path.clone(),
            timeout,
            first_data: data.clone(),
            data,
            presence: presence_sender,
            upkeep,
            created: None,
        };
        let task = Task::spawn(maintainer.run(ended));
        PersistentEphemeral { path, data: data_sender, presence, health, end, task }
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

    /// Stale while the znode may not exist.
    #[must_use]
    pub fn health(&self) -> Health {
        self.health.clone()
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
    /// Is never read, so it tells whether the data was ever replaced.
    first_data: watch::Receiver<Data>,
    presence: watch::Sender<Presence>,
    upkeep: Arc<Upkeep>,
    /// The session and the czxid of the last znode.
    created: Option<(u64, u64)>,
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
        let upkeep = Arc::clone(&self.upkeep);
        let ended = tokio::select! {
            Err(error) = upkeep.supervise(self.maintain(&mut session)) => error,
            _ = end => Error::new(Reason::Closed, "the recipe was closed"),
        };
        if let Some(session) = session.take()
            && let Err(error) = session.close().await
        {
            tracing::debug!(%error, path = self.path, "closing session failed, znode expires later");
        }
        self.presence.send_replace(Presence::Ended(ended));
    }

    /// Maintains the znode in one session after another. `current` is the present session.
    async fn maintain(&mut self, current: &mut Option<Session>) -> Result<Infallible, Error> {
        loop {
            let Err(error) = self.attempt(current).await;
            self.presence.send_if_modified(|known| std::mem::replace(known, Presence::Absent) != Presence::Absent);
            let can_start = error.is_retryable() || matches!(error.reason(), Reason::SessionExpired | Reason::DiskFull);
            self.upkeep.recover(error, can_start).await?;
        }
    }

    /// Keeps a lost session until a server says that it has ended: after an outage, it still has the znode.
    async fn attempt(&mut self, current: &mut Option<Session>) -> Result<Infallible, Error> {
        let session = match current.take().filter(|session| !session.handle().has_ended()) {
            Some(session) => current.insert(session),
            None => current.insert(self.client.open_session(self.timeout).await?),
        };
        let handle = session.handle();
        let hold = async {
            if handle.ensure_alive().is_err() {
                // A call shows why the keep-alives fail, for example because the token has expired.
                session.ephemerals().await?;
            }
            handle.while_alive::<Infallible>(async { Err(self.maintain_in(session).await) }).await
        };
        let Err(error) = hold.await;
        Err(if handle.has_ended() { Error::new(Reason::SessionExpired, error.message()) } else { error })
    }

    /// Maintains the znode in one session; returns the reason of the end.
    async fn maintain_in(&mut self, session: &Session) -> Error {
        loop {
            match self.create(session).await {
                Ok(czxid) => {
                    self.created = Some((session.id(), czxid));
                    self.upkeep.confirm();
                    self.presence.send_replace(Presence::Present(czxid));
                }
                Err(error) => return error,
            }
            let result = tokio::select! {
                gone = wait_until_gone(session, &self.path) => gone,
                error = update(session, &self.path, &mut self.data) => Err(error),
            };
            self.presence.send_replace(Presence::Absent);
            match result {
                Err(error) if error.reason() != Reason::NoNode => return error,
                Ok(()) | Err(_) => self.upkeep.interrupt(&Error::new(Reason::NoNode, "the znode was deleted")),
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
            // The session may have a znode that it may not read.
            if let Some((_, czxid)) = self.created.filter(|(owner, _)| *owner == session.id())
                && session.exists(&self.path).await.is_err_and(|error| error.reason() == Reason::NoAuth)
                && session.ephemerals().await?.paths.contains(&self.path)
            {
                return Ok(czxid);
            }
            match read_existing(session, &self.path).await? {
                Some(stat) if stat.ephemeral_owner == session.id() => {
                    // An earlier attempt created the znode, perhaps with older data.
                    if self.first_data.has_changed().unwrap_or_default() {
                        self.data.mark_changed();
                    }
                    return Ok(stat.czxid);
                }
                // A delayed attempt of this session can create the next znode.
                Some(stat) => {
                    let advice = "wait until its session ends, or give each instance its own name";
                    self.upkeep
                        .interrupt(&Error::new(Reason::NodeExists, format!("another owner has this znode: {advice}")));
                    wait_until_replaced(session, &self.path, stat.czxid).await?;
                }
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
