//! `Rotating`: a value that is loaded from files, and reloaded when they change.
//!
//! Files are often replaced one after another, so changed files are loaded only when they have stayed the same between
//! two checks. If the new files are unusable, the previous value stays in use, and an error is logged.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::time;

use super::TlsError;

/// Interval between checks. A new certificate is in use after at most two intervals and the time to load it.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Loads a value. The second parameter is the previous value.
type Load<T, E> = Box<dyn Fn(&mut FileList, Option<&T>) -> Result<T, E> + Send + Sync>;

pub struct Rotating<T, E = TlsError> {
    /// Purpose of the value, for the log.
    purpose: &'static str,
    load: Load<T, E>,
    current: RwLock<T>,
    seen: Mutex<Seen>,
}

/// Identifies the content of a file without reading it; `None` for a missing file.
type Fingerprint = Option<(u64, u64, i64, i64)>;

/// The files that a value depends on.
#[derive(Default)]
pub struct FileList {
    paths: Vec<PathBuf>,
    fingerprints: Vec<Fingerprint>,
}

impl FileList {
    /// Adds a file. Must be called before the file is read, so that later changes are detected.
    pub fn add(&mut self, path: &Path) {
        self.paths.push(path.to_owned());
        self.fingerprints.push(fingerprint(path));
    }
}

struct Seen {
    /// The files, as of the last attempt to load them.
    loaded: FileList,
    /// Fingerprints at the last check.
    last: Vec<Fingerprint>,
}

/// Result of a check.
#[derive(Debug)]
enum Check<E> {
    Unchanged,
    Changing,
    Reloaded,
    Unusable(E),
}

impl<T: Clone + Send + Sync + 'static> Rotating<T> {
    /// Loads certificates for the first time.
    pub fn new(
        purpose: &'static str,
        files: Vec<PathBuf>,
        load: impl Fn() -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<Rotating<T>, TlsError> {
        Rotating::load(purpose, move |list, _previous| {
            files.iter().for_each(|file| list.add(file));
            load()
        })
    }

    /// Checks the files periodically, until `stop`.
    pub async fn keep_fresh(self: Arc<Self>, stop: impl Future<Output = ()>) {
        let purpose = self.purpose;
        let mut stop = pin!(stop);
        loop {
            let reloaded = tokio::select! {
                () = &mut stop => return,
                reloaded = self.next_reload() => reloaded,
            };
            match reloaded {
                Ok(()) => tracing::info!(purpose, "new certificates in use"),
                Err(error) => {
                    tracing::error!(purpose, %error, "cannot use new certificates; the previous ones stay in use");
                }
            }
        }
    }
}

impl<T: Clone + Send + Sync + 'static, E: Send + 'static> Rotating<T, E> {
    /// Loads a value for the first time. The parameter `load` must add each file to the list before reading the file.
    pub fn load(
        purpose: &'static str,
        load: impl Fn(&mut FileList, Option<&T>) -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<Rotating<T, E>, E> {
        let mut files = FileList::default();
        let current = RwLock::new(load(&mut files, None)?);
        let seen = Mutex::new(Seen { last: files.fingerprints.clone(), loaded: files });
        Ok(Rotating { purpose, load: Box::new(load), current, seen })
    }

    pub fn current(&self) -> T {
        self.current.read().clone()
    }

    /// Checks the files periodically, until a new value is in use. Returns an error if changed files are unusable. The
    /// checks run on a blocking thread, since reading a file may take long.
    pub async fn next_reload(self: &Arc<Self>) -> Result<(), E> {
        loop {
            time::sleep(CHECK_INTERVAL).await;
            let this = Arc::clone(self);
            match tokio::task::spawn_blocking(move || this.check()).await {
                Ok(Check::Unchanged | Check::Changing) => {}
                Ok(Check::Reloaded) => return Ok(()),
                Ok(Check::Unusable(error)) => return Err(error),
                // Cancelled with the runtime.
                Err(_) => return std::future::pending().await,
            }
        }
    }

    fn check(&self) -> Check<E> {
        let mut seen = self.seen.lock();
        let fingerprints: Vec<Fingerprint> = seen.loaded.paths.iter().map(|path| fingerprint(path)).collect();
        let is_stable = seen.last == fingerprints;
        seen.last.clone_from(&fingerprints);
        if fingerprints == seen.loaded.fingerprints {
            return Check::Unchanged;
        }
        if !is_stable {
            return Check::Changing;
        }
        let (previous, mut files) = (self.current(), FileList::default());
        let loaded = (self.load)(&mut files, Some(&previous));
        if loaded.is_err() {
            // The previous value stays in use, and may depend on files that this attempt has not read. When such a file
            // changes, the error is reported again: otherwise a withdrawn key would silently stay in use.
            for path in &seen.loaded.paths {
                if !files.paths.contains(path) {
                    files.add(path);
                }
            }
        }
        *seen = Seen { last: files.fingerprints.clone(), loaded: files };
        match loaded {
            Ok(value) => {
                *self.current.write() = value;
                Check::Reloaded
            }
            Err(error) => Check::Unusable(error),
        }
    }
}

/// Follows links, because Kubernetes replaces mounted certificates by changing a link.
fn fingerprint(path: &Path) -> Fingerprint {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Returns the length of a file, which must be even.
    fn even_length(path: PathBuf) -> Result<usize, TlsError> {
        let length = fs::read(&path).map_err(|error| TlsError::unusable(&path, error))?.len();
        if length.is_multiple_of(2) { Ok(length) } else { Err(TlsError::unusable(&path, "odd length")) }
    }

    #[test]
    fn reloads_stable_changes_and_keeps_value_on_errors() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("file");
        fs::write(&file, "12").unwrap();
        let path = file.clone();
        let rotating = Rotating::new("a test", vec![file.clone()], move || even_length(path.clone())).unwrap();
        assert!(matches!(rotating.check(), Check::Unchanged));
        fs::write(&file, "1234").unwrap();
        assert!(matches!(rotating.check(), Check::Changing));
        assert_eq!(rotating.current(), 2);
        assert!(matches!(rotating.check(), Check::Reloaded));
        assert_eq!(rotating.current(), 4);
        assert!(matches!(rotating.check(), Check::Unchanged));

        for unusable in [Some("12345"), None] {
            match unusable {
                Some(text) => fs::write(&file, text).unwrap(),
                None => fs::remove_file(&file).unwrap(),
            }
            assert!(matches!(rotating.check(), Check::Changing));
            assert!(matches!(rotating.check(), Check::Unusable(_)));
            // The error is reported once.
            assert!(matches!(rotating.check(), Check::Unchanged));
            assert_eq!(rotating.current(), 4);
        }

        // Files that change between checks are not loaded yet.
        for text in ["1", "123456", "12345678"] {
            fs::write(&file, text).unwrap();
            assert!(matches!(rotating.check(), Check::Changing));
        }
        assert!(matches!(rotating.check(), Check::Reloaded));
        assert_eq!(rotating.current(), 8);
    }

    #[test]
    fn each_change_is_reported_while_a_file_is_unusable() {
        let dir = tempfile::tempdir().unwrap();
        let files = ["first", "second"].map(|name| dir.path().join(name));
        files.iter().for_each(|file| fs::write(file, "12").unwrap());
        let [first, second] = files.clone();
        let rotating = Rotating::load("a test", move |list, _previous| {
            let lengths = files.iter().map(|file| {
                list.add(file);
                even_length(file.clone())
            });
            lengths.sum::<Result<usize, TlsError>>()
        })
        .unwrap();
        // The second file is not read after an error in the first one.
        for (file, text) in [(&first, "1"), (&second, "1234")] {
            fs::write(file, text).unwrap();
            assert!(matches!(rotating.check(), Check::Changing));
            assert!(matches!(rotating.check(), Check::Unusable(_)));
        }
        fs::write(&first, "1234").unwrap();
        assert!(matches!(rotating.check(), Check::Changing));
        assert!(matches!(rotating.check(), Check::Reloaded));
        assert_eq!(rotating.current(), 8);
    }
}
