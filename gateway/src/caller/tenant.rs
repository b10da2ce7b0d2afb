//! `CallerTenant`: the tenant for which the reservations of a caller count.
//!
//! Only the servers can verify a token, or the choice in `Quorate-Tenant`. So the gateway asks them when a caller first
//! needs a reservation. A caller that they do not confirm has no tenant.

use std::sync::Arc;
use std::time::Duration;

use quorate_client::{Client, Error};
use quorate_net::flow::{Account, TenantName};
use tokio::sync::OnceCell;
use tokio::time::timeout;

/// A message waits no longer for the name. The next message asks again.
const QUESTION_TIMEOUT: Duration = Duration::from_secs(1);

/// The default is for callers without a token. Clones share the answer.
#[derive(Clone, Debug, Default)]
pub(crate) struct CallerTenant(Option<Arc<Question>>);

#[derive(Debug)]
struct Question {
    client: Client,
    answer: OnceCell<Option<TenantName>>,
}

impl CallerTenant {
    pub(crate) fn of(client: &Client) -> CallerTenant {
        CallerTenant(Some(Arc::new(Question { client: client.clone(), answer: OnceCell::new() })))
    }

    pub(crate) async fn enter(&self, account: &Account) {
        let Some(Question { client, answer }) = self.0.as_deref() else { return };
        if let Ok(Ok(Some(tenant))) = timeout(QUESTION_TIMEOUT, answer.get_or_try_init(|| Box::pin(ask(client)))).await
        {
            account.enter_tenant(tenant);
        }
    }
}

async fn ask(client: &Client) -> Result<Option<TenantName>, Error> {
    Ok(client.caller().send().await?.tenant().and_then(|name| TenantName::new(name).ok()))
}
