//! `KeptKeys`: the last keys that an issuer has published, in the data directory. With them, a server that restarts
//! while the issuer is unreachable accepts the issuer's tokens.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_storage::replace_record;
use quorate_sync::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::claims::now;
use super::fetch_schedule::INTERVAL;
use super::key_client::KeyLocation;
use super::key_set::KeySet;

/// Maximum age of keys at the start of a server. The issuer may have withdrawn a key since. Few tokens are valid for
/// longer.
const AGE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct KeptKeys {
    file: PathBuf,
    /// Time of the last write. Locked while the file is written.
    written: Arc<Mutex<Option<Instant>>>,
}

#[derive(Deserialize, Serialize)]
struct Record {
    /// Where the keys are from. Keys of another URL are not used.
    url: String,
    openid_issuer: Option<String>,
    /// Seconds since the Unix epoch.
    fetched: u64,
    /// As published.
    document: String,
}

impl KeptKeys {
    /// `issuer` is the name in the auth file, whose characters are permitted in file names.
    pub(crate) fn new(data_dir: &Path, issuer: &str) -> KeptKeys {
        KeptKeys { file: data_dir.join(format!("issuer-keys.{issuer}.json")), written: Arc::default() }
    }

    /// Returns the keys, unless they are of another URL or too old.
    pub(crate) fn read(&self, issuer: &str, location: &KeyLocation) -> Option<KeySet> {
        let record: Record = serde_json::from_slice(&std::fs::read(&self.file).ok()?).ok()?;
        if record.url != location.url.to_string() || record.openid_issuer != location.openid_issuer {
            return None;
        }
        let keys = KeySet::parse(record.document.as_bytes()).ok()?;
        let age_s = now().saturating_sub(record.fetched);
        if age_s > AGE_MAX.as_secs() {
            tracing::warn!(issuer, age_s, "the last known keys for tokens are too old: waiting for the issuer");
            return None;
        }
        tracing::info!(issuer, age_s, "tokens are verified with the last known keys until the issuer answers");
        Some(keys)
    }

    /// Replaces the keys after a fetch. Equal keys are written rarely, for their age.
    pub(crate) fn write(&self, issuer: &str, location: &KeyLocation, document: &[u8], is_changed: bool) {
        let mut written = self.written.lock();
        if !is_changed && written.is_some_and(|written| written.elapsed() < INTERVAL / 2) {
            return;
        }
        let record = Record {
            url: location.url.to_string(),
            openid_issuer: location.openid_issuer.clone(),
            fetched: now(),
            document: String::from_utf8_lossy(document).into_owned(),
        };
        let record = serde_json::to_vec(&record).map_err(std::io::Error::other);
        match record.and_then(|record| replace_record(&self.file, &record)) {
            Ok(()) => *written = Some(Instant::now()),
            Err(error) => tracing::warn!(issuer, %error, "cannot keep the keys for tokens in the data directory"),
        }
    }
}
