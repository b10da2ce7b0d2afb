//! `NamedFile`: a file with keys or users that the auth file names.
//!
//! Each follows its own changes. So a mistake in one file never keeps the operator from taking access away in another.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_net::tls::FileStatus;
use quorate_net::tls::rotating::{FileList, Rotating};

use crate::AuthFileError;

/// What an unusable file means for the auth file that names it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Faults {
    /// The auth file is invalid. This is for checks and for changes, so that a mistyped path takes no access away.
    Refused,
    /// A starting server goes on as a running one does, and reports the problem.
    Reported,
}

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct NamedFile<T> {
    path: PathBuf,
    content: Arc<Rotating<Arc<T>, AuthFileError>>,
}

impl<T: Clone + PartialEq + Send + Sync + 'static> NamedFile<T> {
    /// `salvage` returns what still counts of a content that `read` refuses, or `None` if that is unknown. To it, a
    /// deleted file is an empty one. A file among those `in_use` is never an error.
    pub(crate) fn load<'a>(
        path: &Path,
        status: &FileStatus,
        faults: Faults,
        mut in_use: impl Iterator<Item = &'a NamedFile<T>>,
        read: fn(&Path) -> Result<T, AuthFileError>,
        salvage: fn(&[u8]) -> Option<T>,
    ) -> Result<NamedFile<T>, AuthFileError> {
        if faults == Faults::Refused
            && let Err(error) = read(path)
        {
            return in_use.find(|known| known.path == path).cloned().ok_or(error);
        }
        let loaded = path.to_owned();
        let salvaged = path.to_owned();
        let load = move |files: &mut FileList, _previous: Option<&Arc<T>>| {
            files.add(&loaded);
            read(&loaded).map(Arc::new)
        };
        let fallback = move || match quorate_text::read(&salvaged) {
            Err(error) if error.kind() != ErrorKind::NotFound => None,
            bytes => salvage(&bytes.unwrap_or_default()).map(Arc::new),
        };
        let content = Rotating::with_fallback("auth file", status, load, fallback)?;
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
