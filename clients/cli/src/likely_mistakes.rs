//! `LikelyMistakes`: entries of ACLs that are valid, but probably do not mean what the user thinks.
//!
//! A warning cannot fail, so it changes neither the effect of the write nor the exit code. A multi of a thousand
//! changes gets each warning once, and asks the servers at most once.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::{Acl, AclEntry, Client};

use crate::acl_entries::{Issuers, issuer_of};

/// A command does not wait long for a warning.
const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct LikelyMistakes {
    /// One entry for each identity in the ACLs.
    entries: Vec<AclEntry>,
    identities: BTreeSet<(String, String)>,
}

impl LikelyMistakes {
    pub(crate) fn add_acl(&mut self, acl: &Acl) {
        for entry in &acl.0 {
            if self.identities.insert((entry.scheme.clone(), entry.id.clone())) {
                self.entries.push(entry.clone());
            }
        }
    }

    pub(crate) async fn warn(self, client: &Client) {
        let mut issuers = Issuers(None);
        if self.entries.iter().any(|entry| issuer_of(&entry.scheme, &entry.id).is_some())
            && let Ok(Ok(known)) = tokio::time::timeout(TIMEOUT, Issuers::read(client)).await
        {
            issuers = known;
        }
        issuers.warn_of_missing(&self.entries);
    }
}
