//! `Configuration`: a value that many clients read and that changes rarely.

use std::sync::Arc;

use tokio::sync::watch;

use super::atomic::Atomic;
use super::cache::{CacheState, CachedNode};
use super::task::Task;
use super::value::Value;
use crate::{Client, Error, Health, Reason};

/// The state of a shared value.
#[derive(Debug)]
pub struct Setting<T> {
    /// Newest valid value; `None` if there is none yet, or it was deleted.
    pub value: Option<Arc<T>>,
    /// Why the present data is invalid, or why the servers refuse to update it. `value` is then the last valid one.
    pub problem: Option<Error>,
}

impl<T> Clone for Setting<T> {
    fn clone(&self) -> Setting<T> {
        Setting { value: self.value.clone(), problem: self.problem.clone() }
    }
}

/// An in-memory copy of a value, for frequent reads (Curator's `SharedValue`, and its `ModeledFramework` for one
/// znode). If the data becomes invalid, the copy keeps the last valid value.
///
/// Reads are local and may be stale, as with [`CachedNode`].
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Configuration;
///
/// let limit = Configuration::<i64>::start(&client, "/config/limit");
/// let mut settings = limit.settings();
/// limit.ready().await?;
/// println!("{:?}", limit.get());
/// limit.set(&200).await?;
/// settings.changed().await.ok();
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Configuration<T> {
    atomic: Atomic<T>,
    node: Arc<CachedNode>,
    setting: watch::Receiver<Option<Setting<T>>>,
    health: Health,
    _task: Task,
}

impl<T: Value> Configuration<T> {
    /// Follows the value at a path until the returned `Configuration` is dropped.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn start(client: &Client, path: impl Into<String>) -> Configuration<T> {
        let path = path.into();
        let (sender, setting) = watch::channel(None);
        let node = Arc::new(CachedNode::start(client, path.clone()));
        let invalid = watch::Sender::new(None);
        let health = node.health().with_invalid(invalid.subscribe());
        let task = Task::spawn(follow(Arc::clone(&node), path.clone(), sender, invalid));
        Configuration { atomic: Atomic::new(client, path), node, setting, health, _task: task }
    }

    /// Returns the newest valid value, if any.
    #[must_use]
    pub fn get(&self) -> Option<Arc<T>> {
        self.setting.borrow().as_ref().and_then(|setting| setting.value.clone())
    }

    /// Whether the value is current, and whether the present data is valid.
    #[must_use]
    pub fn health(&self) -> Health {
        self.health.clone()
    }

    /// State of the value, as a watch channel; `None` before the first state has arrived.
    #[must_use]
    pub fn settings(&self) -> watch::Receiver<Option<Setting<T>>> {
        self.setting.clone()
    }

    /// Waits for the first state. It has no value if the znode does not exist or has invalid data.
    ///
    /// # Errors
    /// The error that ended the watch.
    pub async fn ready(&self) -> Result<Setting<T>, Error> {
        self.node.ready().await?;
        let mut setting = self.setting.clone();
        let first = setting.wait_for(Option::is_some).await.ok().and_then(|setting| setting.clone());
        first.ok_or_else(|| Error::new(Reason::Closed, "the value is no longer followed"))
    }

    /// Sets the value for all clients, and returns the zxid of the write. This copy is updated shortly after that. For
    /// updates that depend on the present value, see [`Atomic`].
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn set(&self, value: &T) -> Result<u64, Error> {
        self.atomic.set(value).await
    }
}

async fn follow<T: Value>(
    node: Arc<CachedNode>,
    path: String,
    setting: watch::Sender<Option<Setting<T>>>,
    invalid: watch::Sender<Option<Error>>,
) {
    let mut states = node.states();
    let mut shown = None;
    loop {
        let state = states.borrow_and_update().clone();
        let znode = node.get();
        let mzxid = znode.as_ref().map(|znode| znode.stat.mzxid);
        let last_valid = setting.borrow().as_ref().and_then(|setting| setting.value.clone());
        if let Some(error) = node.refusal() {
            shown = None;
            setting.send_replace(Some(Setting { value: last_valid, problem: Some(error) }));
            if matches!(state, CacheState::Ended(_)) {
                return;
            }
        } else if state != CacheState::Filling && shown != Some(mzxid) {
            shown = Some(mzxid);
            let read = znode.map(|znode| T::from_data(znode.data.as_deref().unwrap_or_default())).transpose();
            let next = match read {
                Ok(value) => Setting { value: value.map(Arc::new), problem: None },
                Err(problem) => {
                    // Without the problem, which often contains the data.
                    tracing::warn!(path, "invalid value, keeping the last one");
                    let problem = Some(Error::new(Reason::BadArguments, format!("{path}: {problem}")));
                    Setting { value: last_valid, problem }
                }
            };
            invalid.send_replace(next.problem.clone());
            setting.send_replace(Some(next));
        }
        if states.changed().await.is_err() {
            return;
        }
    }
}
