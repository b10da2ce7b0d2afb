//! `TenantChange`: tells the user that the export of a tenant goes to another place, where others can read it.

use quorate_client::{Client, Error};
use serde::Serialize;

use crate::report::print_message;
use crate::text::escape_line;

#[derive(Debug, Serialize)]
pub(crate) struct TenantChange {
    from: String,
    /// `None` for the znodes outside of all tenants.
    to: Option<String>,
}

impl TenantChange {
    /// Compares the tenant of an export with that of the znode `top`, to which the export goes.
    pub(super) async fn find(client: &Client, from: &str, top: &str) -> Result<Option<TenantChange>, Error> {
        let caller = client.caller().await?;
        let (_, top) = client.outside_chroot(top);
        // A super user can also reach a tenant by its path.
        let by_path = top.strip_prefix("/tenants/").and_then(|rest| rest.split('/').next());
        let to = caller.tenant().or(by_path);
        Ok((to != Some(from)).then(|| TenantChange { from: from.to_owned(), to: to.map(str::to_owned) }))
    }

    pub(crate) fn warn(&self) {
        let from = escape_line(&self.from);
        let place = match &self.to {
            Some(to) => format!("into the tenant {}", escape_line(to)),
            None => "outside of all tenants".to_owned(),
        };
        print_message(format_args!(
            "warning: this export is from the tenant {from}, but its znodes go {place}, where other callers can read \
             them; for {from} itself, add --tenant {from}"
        ));
    }
}
