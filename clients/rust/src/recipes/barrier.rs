//! `Barrier`: blocks clients until it is lifted.

use super::changes::wait_until_gone;
use super::names::Guid;
use super::retry::{Retry, retry, retry_unless_applied};
use crate::{Client, Data, Error, Reason};

/// A barrier that blocks clients while its znode exists (Curator's `DistributedBarrier`, kazoo's `Barrier`). It belongs
/// to no session: it stays up until a client lifts it.
///
/// Waiting clients notice every lift, even if the barrier is raised again immediately.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Barrier;
///
/// let barrier = Barrier::new(&client, "/barriers/migration");
/// barrier.raise().await?;
/// // elsewhere: barrier.wait().await?;
/// barrier.lift().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Barrier {
    client: Client,
    path: String,
}

impl Barrier {
    /// Creates a handle for the barrier at a path.
    #[must_use]
    pub fn new(client: &Client, path: impl Into<String>) -> Barrier {
        Barrier { client: client.clone(), path: path.into() }
    }

    /// Raises the barrier, unless it is up.
    ///
    /// # Errors
    /// See [`Error`]. If [`Error::maybe_applied`] is true, the barrier may be raised later.
    pub async fn raise(&self) -> Result<(), Error> {
        let mut retries = Retry::default();
        let mut is_in_doubt = false;
        loop {
            let Err(error) = self.client.create(&self.path, Data::null()).parents().send().await else { return Ok(()) };
            is_in_doubt |= error.maybe_applied();
            let error = if is_in_doubt { error.in_doubt() } else { error };
            if error.reason() == Reason::NodeExists {
                return self.end_doubt(error).await;
            }
            retries.wait_if_retryable(error).await?;
        }
    }

    /// Lifts the barrier, if it is up: all waiting clients continue.
    ///
    /// # Errors
    /// See [`Error`]. If [`Error::maybe_applied`] is true, the barrier may have been lifted. The client does not retry
    /// then, because that could lift a barrier that was raised again.
    pub async fn lift(&self) -> Result<(), Error> {
        match retry_unless_applied(|| self.client.delete(&self.path).send()).await {
            Ok(_) => Ok(()),
            Err(error) if error.reason() == Reason::NoNode => self.end_doubt(error).await,
            Err(error) => Err(error),
        }
    }

    /// Handles the refusal of a write whose goal is already reached. If an earlier attempt is in doubt, it could still
    /// raise or lift the barrier of the next round. So this makes a txn without a lasting effect, whose request id
    /// marks that attempt as finished. If that is not possible, returns the refusal.
    async fn end_doubt(&self, refusal: Error) -> Result<(), Error> {
        if !refusal.maybe_applied() {
            return Ok(());
        }
        let Some(ids) = self.client.request_ids() else { return Err(refusal) };
        let last_sequence = ids.last_sequence();
        // Other writes of the client can be in flight. They end by their deadlines.
        let mut retries = Retry::default();
        while ids.finished_through() < last_sequence {
            retries.wait(&Error::new(Reason::Timeout, "earlier writes are unfinished")).await;
        }
        let marker = format!("{}-{}", self.path, Guid::new(0).as_str());
        let multi = self.client.multi().add(self.client.create(&marker, Data::null())).add(self.client.delete(&marker));
        retry(|| multi.clone().send()).await.map(|_| ()).map_err(|_| refusal)
    }

    /// Waits while the barrier is up.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn wait(&self) -> Result<(), Error> {
        wait_until_gone(&self.client, &self.path).await
    }
}
