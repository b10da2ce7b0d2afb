//! `RollCall`: one read tells all guards of a session that have no watch whether their znodes still exist.

use std::collections::HashSet;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use crate::{Client, Reason};

const INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct RollCall(Mutex<Round>);

#[derive(Debug, Default)]
struct Round {
    ended_at: Option<Instant>,
    /// The session's ephemeral znodes, unless the read has failed.
    present: Option<HashSet<String>>,
}

impl RollCall {
    /// Returns when a later round has not found the znode. `client` is that of the session.
    pub(crate) async fn missed(&self, client: &Client, path: &str) {
        let mut last = Instant::now();
        loop {
            sleep_until(last + INTERVAL).await;
            let mut round = self.0.lock().await;
            if round.ended_at.is_none_or(|at| at <= last) {
                round.present = match client.ephemerals().await {
                    Ok(listed) => Some(listed.paths.into_iter().collect()),
                    // If the list is too long for a reply, each guard has to look by itself.
                    Err(error) => (error.reason() == Reason::TooLarge).then(HashSet::new),
                };
                round.ended_at = Some(Instant::now());
            }
            if round.present.as_ref().is_some_and(|present| !present.contains(path)) {
                return;
            }
            last = round.ended_at.unwrap_or(last);
        }
    }
}
