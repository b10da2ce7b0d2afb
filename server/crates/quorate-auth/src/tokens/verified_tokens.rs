//! `VerifiedTokens`: a cache, because callers send the same token with each call.
//!
//! A token is stored as its SHA-256. Refused tokens are not stored, because a client can send any number of them.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use quorate_sync::RwLock;
use ring::digest;

use super::key_set::KeySet;
use crate::VerifiedToken;

/// Maximum number of stored tokens.
const TOKENS_MAX: usize = 10_000;

/// The SHA-256 of a token or of the auth file. With a hash that is not cryptographic, a caller could
/// make a token with the same hash as that of another caller.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Fingerprint([u8; 32]);

impl Fingerprint {
    pub(crate) fn of(token: &str) -> Fingerprint {
        let mut fingerprint = [0; 32];
        fingerprint.copy_from_slice(digest::digest(&digest::SHA256, token.as_bytes()).as_ref());
        Fingerprint(fingerprint)
    }

    /// The first digits, for logs and metrics.
    pub(crate) fn short(&self) -> String {
        self.0[..4].iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) token: Arc<VerifiedToken>,
    /// Index of the issuer in the auth file.
    pub(crate) issuer: usize,
    /// Keys of the issuer that were used. With other keys, the token has to be verified again.
    pub(crate) keys: Arc<KeySet>,
}

/// When `recent` has half of [`TOKENS_MAX`] tokens, it replaces `older`. Tokens in use stay, because a lookup moves
/// them from `older` to `recent`.
#[derive(Default)]
pub(crate) struct VerifiedTokens(RwLock<Generations>);

#[derive(Default)]
struct Generations {
    recent: HashMap<Fingerprint, Entry>,
    older: HashMap<Fingerprint, Entry>,
    /// Tokens that were verified before the auth file or its keys changed. [`VerifiedTokens::remove`] is called before
    /// a token is verified again, so none of them is also in `recent` or `older`.
    outdated: HashSet<Fingerprint>,
}

impl VerifiedTokens {
    /// Returns the cache for a new auth file. The tokens in `previous` have to be verified again.
    pub(crate) fn successor_of(previous: &VerifiedTokens) -> VerifiedTokens {
        let previous = previous.0.read();
        let verified = previous.recent.keys().chain(previous.older.keys());
        let outdated = verified.chain(&previous.outdated).copied().take(TOKENS_MAX).collect();
        VerifiedTokens(RwLock::new(Generations { outdated, ..Generations::default() }))
    }

    pub(crate) fn get(&self, fingerprint: Fingerprint) -> Option<Entry> {
        if let Some(entry) = self.0.read().recent.get(&fingerprint) {
            return Some(entry.clone());
        }
        let mut generations = self.0.write();
        // Another thread may have moved it meanwhile.
        let Some(entry) = generations.older.remove(&fingerprint) else {
            return generations.recent.get(&fingerprint).cloned();
        };
        generations.insert(fingerprint, entry.clone());
        Some(entry)
    }

    pub(crate) fn insert(&self, fingerprint: Fingerprint, entry: Entry) {
        self.0.write().insert(fingerprint, entry);
    }

    /// Removes a token. Returns whether it was verified earlier, perhaps with other keys.
    pub(crate) fn remove(&self, fingerprint: Fingerprint) -> bool {
        let mut generations = self.0.write();
        generations.outdated.remove(&fingerprint)
            || generations.recent.remove(&fingerprint).is_some()
            || generations.older.remove(&fingerprint).is_some()
    }
}

impl Generations {
    fn insert(&mut self, fingerprint: Fingerprint, entry: Entry) {
        if self.recent.len() >= TOKENS_MAX / 2 {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(fingerprint, entry);
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use quorate_types::Scopes;

    use super::*;
    use crate::tenant::IgnoredTenants;

    #[test]
    fn tokens_in_use_stay() {
        let keys = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
        let keys = Arc::new(KeySet::parse(keys.as_bytes()).unwrap());
        let token = VerifiedToken {
            identities: Vec::new(),
            replaced_subject: None,
            rights: crate::Rights::new(Scopes::NONE, Vec::new()),
            ignored_tenants: IgnoredTenants::default(),
            issued_s: 0,
            expires: SystemTime::now(),
            usage: None,
        };
        let entry = Entry { token: Arc::new(token), issuer: 0, keys };
        let tokens = VerifiedTokens::default();
        let fingerprint = |number: usize| Fingerprint::of(&number.to_string());
        for number in 0..3 * TOKENS_MAX {
            tokens.insert(fingerprint(number), entry.clone());
            assert!(tokens.get(fingerprint(0)).is_some(), "{number}");
        }
        let last = 3 * TOKENS_MAX - 1;
        assert!(tokens.get(fingerprint(last)).is_some() && tokens.get(fingerprint(1)).is_none());
        let generations = tokens.0.write();
        assert!(generations.recent.len() + generations.older.len() <= TOKENS_MAX);
        drop(generations);

        // After a change, `remove` reports once that a token was verified earlier.
        let tokens = VerifiedTokens::successor_of(&VerifiedTokens::successor_of(&tokens));
        assert!(tokens.get(fingerprint(last)).is_none());
        assert_eq!([last, last, 1].map(|number| tokens.remove(fingerprint(number))), [true, false, false]);
    }
}
