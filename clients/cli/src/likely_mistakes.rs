//! `LikelyMistakes`: options of a write that are valid, but probably do not mean what the user thinks.
//!
//! A warning cannot fail, so it changes neither the effect of the write nor the exit code. A multi of a thousand
//! changes gets each warning once, and asks the servers at most once.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::{Acl, AclEntry, Client};

use crate::acl_entries::{Issuers, issuer_of};
use crate::report::print_message;

/// A command does not wait long for a warning.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct LikelyMistakes {
    /// The first time to live that was given without a unit.
    ttl_without_unit: Option<Duration>,
    /// One entry for each identity in the ACLs.
    entries: Vec<AclEntry>,
    identities: BTreeSet<(String, String)>,
}

impl LikelyMistakes {
    pub(crate) fn add_ttl_without_unit(&mut self, ttl: Duration) {
        self.ttl_without_unit.get_or_insert(ttl);
    }

    pub(crate) fn add_acl(&mut self, acl: &Acl) {
        for entry in &acl.0 {
            if self.identities.insert((entry.scheme.clone(), entry.id.clone())) {
                self.entries.push(entry.clone());
            }
        }
    }

    pub(crate) async fn warn(self, client: &Client) {
        // The other options for times take such a number as seconds.
        if let Some(ttl) = self.ttl_without_unit {
            let number = ttl.as_millis();
            print_message(format_args!(
                "warning: the time to live is {number} milliseconds; write {number}s for seconds, or {number}ms"
            ));
        }
        let mut issuers = Issuers(None);
        if self.entries.iter().any(|entry| issuer_of(&entry.scheme, &entry.id).is_some())
            && let Ok(Ok(known)) = tokio::time::timeout(TIMEOUT, Issuers::read(client)).await
        {
            issuers = known;
        }
        issuers.warn_of_missing(&self.entries);
    }
}
