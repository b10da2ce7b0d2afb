//! `NamedFile`: a file with keys or users that the auth file names.
//!
//! Each follows its own changes. So a mistake in one file never keeps the operator from taking access away in another.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_net::tls::FileStatus;
use quorate_net::tls::rotating::Rotating;

use crate::AuthFileError;

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct NamedFile<T> {
    path: PathBuf,
    content: Arc<Rotating<Arc<T>, AuthFileError>>,
}

impl<T: Clone + PartialEq + Send + Sync + 'static> NamedFile<T> {
    /// `salvage` returns what still counts of a content that `read` refuses, or `None` if that is unknown. To it, a
    /// deleted file is an empty one. A file that is unusable is an error, unless it is among those `in_use`.
    pub(crate) fn load<'a>(
        path: &Path,
        status: &FileStatus,
        mut in_use: impl Iterator<Item = &'a NamedFile<T>>,
        read: fn(&Path) -> Result<T, AuthFileError>,
        salvage: fn(&[u8]) -> Option<T>,
    ) -> Result<NamedFile<T>, AuthFileError> {
        let (loaded, salvaged) = (path.to_owned(), path.to_owned());
        let content = Rotating::load("auth file", status, move |files, _previous| {
            files.add(&loaded);
            read(&loaded).map(Arc::new)
        });
        let content = match content {
            Ok(content) => content,
            Err(error) => return in_use.find(|known| known.path == path).cloned().ok_or(error),
        };
        let content = content.with_fallback(move || match quorate_text::read(&salvaged) {
            Err(error) if error.kind() != ErrorKind::NotFound => None,
            bytes => salvage(&bytes.unwrap_or_default()).map(Arc::new),
        });
        Ok(NamedFile { path: path.to_owned(), content: Arc::new(content) })
    }

    pub(crate) fn current(&self) -> Arc<T> {
        self.content.current()
    }

    /// Calls `on_change` for each new content, forever.
    pub(crate) async fn keep_fresh(self, on_change: impl Fn()) {
        loop {
            self.content.next_reload().await;
            tracing::info!(file = %self.path.display(), "new keys or users in use");
            on_change();
        }
    }
}
