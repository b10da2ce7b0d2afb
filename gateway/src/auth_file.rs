//! `AuthFile`: whether the servers have an auth file, for a gateway that works with and without one.
//!
//! No right depends on it: such a gateway always passes tokens on, and never lends its identities. It only decides how
//! the gateway presents itself, for example whether the console offers to sign in.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::Client;

/// Time between two questions to the servers, which can get an auth file at any restart.
const INTERVAL: Duration = Duration::from_secs(5);

/// Clones share their state.
#[derive(Clone, Debug, Default)]
pub enum AuthFile {
    /// The servers refuse the gateway's calls without one.
    #[default]
    Required,
    /// With the last answer of a server.
    Optional(Arc<AtomicBool>),
}

impl AuthFile {
    #[must_use]
    pub fn optional() -> AuthFile {
        AuthFile::Optional(Arc::default())
    }

    pub(crate) fn is_present(&self) -> bool {
        match self {
            AuthFile::Required => true,
            AuthFile::Optional(is_present) => is_present.load(Ordering::Relaxed),
        }
    }

    /// Asks a server. Without an answer, the last one stays.
    pub(crate) async fn refresh(&self, client: &Client, timeout: Duration) {
        if let AuthFile::Optional(is_present) = self
            && let Ok(answer) = client.has_auth_file().timeout(timeout).await
        {
            is_present.store(answer, Ordering::Relaxed);
        }
    }

    pub(crate) async fn keep_fresh(self, client: Client) {
        loop {
            let pause = tokio::time::sleep(INTERVAL);
            self.refresh(&client, INTERVAL).await;
            pause.await;
        }
    }
}
