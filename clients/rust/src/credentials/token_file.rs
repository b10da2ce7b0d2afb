//! `TokenFile`: a file with a token, which another program replaces before the token expires.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

use super::REREAD_INTERVAL;
use crate::credentials::token::Token;
use crate::{Error, Reason};

/// Maximum number of bytes to read. No token is as long, even in UTF-16, so a large file is rejected without filling
/// the memory.
const READ_BYTES_MAX: u64 = 32 * 1024;

#[derive(Debug)]
pub(super) struct TokenFile {
    path: PathBuf,
    /// Result of the last read; `None` before the first success. Locked while the file is read.
    last: Arc<Mutex<Option<ReadToken>>>,
}

#[derive(Clone, Debug)]
pub(super) struct ReadToken {
    pub(super) token: Token,
    read_at: Instant,
}

impl TokenFile {
    pub(super) fn new(path: PathBuf) -> TokenFile {
        TokenFile { path, last: Arc::default() }
    }

    /// Returns the token that the file had at most `age_max` ago. If the file cannot be used any more, returns the last
    /// token.
    pub(super) async fn read(&self, age_max: Duration) -> Result<ReadToken, Error> {
        let called_at = Instant::now();
        let mut last = Arc::clone(&self.last).lock_owned().await;
        // Another call may have read the file while this one waited for the lock.
        if let Some(read) = last.as_ref().filter(|read| read.read_at + age_max > called_at) {
            return Ok(read.clone());
        }
        let path = self.path.clone();
        let read_at = Instant::now();
        // Reading a file can block. If the caller stops waiting, the thread keeps the lock and stores the token for the
        // next caller: a pipe can be read only once.
        let reading = tokio::task::spawn_blocking(move || {
            let token = match (read_token(&path, last.is_none()), last.take()) {
                (Ok(token), _) => token,
                (Err(error), Some(read)) => {
                    tracing::warn!(%error, "token file not usable, keeping the last token");
                    read.token
                }
                (Err(error), None) => return Err(error),
            };
            let read = ReadToken { token, read_at };
            *last = Some(read.clone());
            Ok(read)
        });
        reading.await.unwrap_or_else(|error| Err(unusable_file(&self.path, &error.to_string())))
    }

    /// Waits until the file has another token than `known`, and returns it.
    pub(super) async fn next_token(&self, known: Option<&Token>) -> Token {
        loop {
            match self.read(REREAD_INTERVAL).await {
                Ok(read) if Some(&read.token) != known => return read.token,
                Ok(read) => sleep_until(read.read_at + REREAD_INTERVAL).await,
                Err(_) => sleep(REREAD_INTERVAL).await,
            }
        }
    }
}

fn read_token(path: &Path, is_first: bool) -> Result<Token, Error> {
    let text = read_text(path, is_first).map_err(|error| unusable_file(path, &error.to_string()))?;
    Token::parse(&text).map_err(|error| unusable_file(path, error.message()))
}

fn unusable_file(path: &Path, detail: &str) -> Error {
    // Every JWT begins like this.
    let path = if path.to_string_lossy().starts_with("eyJ") { Path::new("(a token, not a path)") } else { path };
    Error::new(Reason::AuthFailed, format!("cannot use the token file {}: {detail}", path.display()))
}

fn read_text(path: &Path, is_first: bool) -> io::Result<String> {
    // Opening a pipe again, such as that of `<(command)` in a shell, would block for ever.
    if !is_first && !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("a pipe can be read only once"));
    }
    quorate_text::to_string(File::open(path)?.take(READ_BYTES_MAX))
}
