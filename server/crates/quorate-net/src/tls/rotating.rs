//! `Rotating`: a value that is loaded from files, and reloaded when they change.
//!
//! Files are often replaced one after another, so changed files are loaded only when they have stayed the same between
//! two checks. If the new files are unusable, that is a [`Problem`], and they are tried again at each check. The
//! previous value stays in use, unless there is a [fallback](Rotating::with_fallback).

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_sync::{Mutex, RwLock};
use tokio::time;

use super::TlsError;
use super::file_status::{FileStatus, Problem};

/// Interval between checks. A new certificate is in use after at most two intervals and the time to load it.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Number of checks for which files may be unusable before a fallback applies. A slow copy first empties its target.
const GRACE_CHECKS: u32 = 3;

/// Returns what still counts of unusable files; `None` if that is unknown.
type Fallback<T> = Box<dyn Fn() -> Option<T> + Send + Sync>;

type IsSame<T> = fn(&T, &T) -> bool;

/// Loads a value. The second parameter is the previous value.
type Load<T, E> = Box<dyn Fn(&mut FileList, Option<&T>) -> Result<T, E> + Send + Sync>;

pub struct Rotating<T, E = TlsError> {
    /// Purpose of the value, for the log.
    purpose: &'static str,
    load: Load<T, E>,
    /// With the comparison of two values.
    fallback: Option<(Fallback<T>, IsSame<T>)>,
    problem: Arc<Problem>,
    /// Set until [`Rotating::next_reload`] has returned for the value. The call that loaded it may have been cancelled.
    is_new: AtomicBool,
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
    is_partly_unusable: bool,
}

impl FileList {
    /// Says that the value has only a part of what the files contain. They are then tried again like unusable ones.
    pub fn mark_partly_unusable(&mut self) {
        self.is_partly_unusable = true;
    }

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
    /// Number of failed attempts since the last success.
    failures: u32,
}

/// Result of a check.
#[derive(Debug)]
enum Check {
    Unchanged,
    Changing,
    Reloaded,
    Unusable,
}

impl<T: Clone + Send + Sync + 'static> Rotating<T> {
    /// Loads certificates for the first time.
    pub fn new(
        purpose: &'static str,
        status: &FileStatus,
        files: Vec<PathBuf>,
        load: impl Fn() -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<Rotating<T>, TlsError> {
        Rotating::load(purpose, status, move |list, _previous| {
            for file in &files {
                list.add(file);
            }
            load()
        })
    }

    /// Checks the files periodically, until `stop`.
    pub async fn keep_fresh(self: Arc<Self>, stop: impl Future<Output = ()>) {
        let purpose = self.purpose;
        let mut stop = pin!(stop);
        loop {
            tokio::select! {
                () = &mut stop => return,
                () = self.next_reload() => tracing::info!(purpose, "new certificates in use"),
            }
        }
    }
}

impl<T: Clone + Send + Sync + 'static, E: Display + Send + 'static> Rotating<T, E> {
    /// Loads a value for the first time. The parameter `load` must add each file to the list before reading the file.
    pub fn load(
        purpose: &'static str,
        status: &FileStatus,
        load: impl Fn(&mut FileList, Option<&T>) -> Result<T, E> + Send + Sync + 'static,
    ) -> Result<Rotating<T, E>, E> {
        let mut files = FileList::default();
        let value = load(&mut files, None)?;
        Ok(Rotating::begin(purpose, status, Box::new(load), files, value))
    }

    /// For files that give access: what the operator has removed from them must not stay in use because of an error. If
    /// the files are unusable already, the fallback applies at once, so that a server starts as it ran.
    pub fn with_fallback(
        purpose: &'static str,
        status: &FileStatus,
        load: impl Fn(&mut FileList, Option<&T>) -> Result<T, E> + Send + Sync + 'static,
        fallback: impl Fn() -> Option<T> + Send + Sync + 'static,
    ) -> Result<Rotating<T, E>, E>
    where
        T: PartialEq,
    {
        let mut files = FileList::default();
        let (value, error) = match load(&mut files, None) {
            Ok(value) => (value, None),
            Err(error) => match fallback() {
                Some(remains) => (remains, Some(error)),
                None => return Err(error),
            },
        };
        let rotating = Rotating::begin(purpose, status, Box::new(load), files, value);
        if let Some(error) = error {
            rotating.seen.lock().failures = GRACE_CHECKS + 1;
            rotating.report(&error, true);
        }
        Ok(Rotating { fallback: Some((Box::new(fallback), T::eq)), ..rotating })
    }

    fn begin(purpose: &'static str, status: &FileStatus, load: Load<T, E>, files: FileList, value: T) -> Self {
        let seen = Mutex::new(Seen { last: files.fingerprints.clone(), loaded: files, failures: 0 });
        let problem = status.add_file();
        let is_new = AtomicBool::new(false);
        Rotating { purpose, load, fallback: None, problem, is_new, current: RwLock::new(value), seen }
    }

    pub fn current(&self) -> T {
        self.current.read().clone()
    }

    /// Checks the files periodically, until a new value is in use. The checks run on a blocking thread, since reading a
    /// file may take long.
    pub async fn next_reload(self: &Arc<Self>) {
        while !self.is_new.swap(false, Ordering::AcqRel) {
            time::sleep(CHECK_INTERVAL).await;
            let this = Arc::clone(self);
            let check = move || this.is_new.fetch_or(matches!(this.check(), Check::Reloaded), Ordering::AcqRel);
            if tokio::task::spawn_blocking(check).await.is_err() {
                // Cancelled with the runtime.
                return std::future::pending().await;
            }
        }
    }

    fn check(&self) -> Check {
        let mut seen = self.seen.lock();
        let fingerprints: Vec<Fingerprint> = seen.loaded.paths.iter().map(|path| fingerprint(path)).collect();
        let is_stable = seen.last == fingerprints;
        seen.last.clone_from(&fingerprints);
        if fingerprints == seen.loaded.fingerprints && seen.failures == 0 {
            return Check::Unchanged;
        }
        if !is_stable {
            return Check::Changing;
        }
        let previous = self.current();
        let mut files = FileList::default();
        let loaded = (self.load)(&mut files, Some(&previous));
        let failures = if loaded.is_ok() && !files.is_partly_unusable { 0 } else { seen.failures.saturating_add(1) };
        *seen = Seen { last: files.fingerprints.clone(), loaded: files, failures };
        let value = match loaded {
            Ok(value) => {
                *self.problem.lock() = None;
                value
            }
            Err(error) => {
                let fallback = if failures > GRACE_CHECKS { self.fallback.as_ref() } else { None };
                let remains = fallback.and_then(|(read, is_same)| read().map(|rest| (is_same(&rest, &previous), rest)));
                self.report(&error, remains.is_some());
                let Some((false, remains)) = remains else { return Check::Unusable };
                remains
            }
        };
        *self.current.write() = value;
        Check::Reloaded
    }

    fn report(&self, error: &E, uses_fallback: bool) {
        let effect = if uses_fallback { "all that it lacks is withdrawn" } else { "the previous one stays in use" };
        // Errors of TOML quote the line between their first and their last one, and it may have a secret.
        let error = error.to_string();
        let summary: Vec<&str> = error.lines().take(1).chain(error.lines().skip(1).last()).collect();
        let risk = if uses_fallback { "" } else { " before you restart the server" };
        let text = format!("{}; {effect}. Correct the file{risk}", summary.join(": "));
        if self.problem.lock().replace(text.clone()) != Some(text) {
            tracing::error!(purpose = self.purpose, %error, "cannot use a changed file; {effect}");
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
        let status = FileStatus::default();
        let rotating = Rotating::new("a test", &status, vec![file.clone()], move || even_length(path.clone())).unwrap();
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
            assert!(matches!(rotating.check(), Check::Unusable));
            assert_eq!(status.problems().len(), 1);
            assert_eq!(rotating.current(), 4);
        }

        // Files that change between checks are not loaded yet.
        for text in ["1", "123456", "12345678"] {
            fs::write(&file, text).unwrap();
            assert!(matches!(rotating.check(), Check::Changing));
        }
        assert!(matches!(rotating.check(), Check::Reloaded));
        assert_eq!((rotating.current(), status.problems()), (8, vec![]));
    }

    #[test]
    fn fallback_applies_once_to_a_file_that_stays_unusable() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let status = FileStatus::default();
        let path = file.path().to_owned();
        let load = move |files: &mut FileList, _: Option<&_>| {
            files.add(&path);
            even_length(path.clone())
        };
        let rotating = Rotating::with_fallback("a test", &status, load, || Some(7)).unwrap();
        fs::write(&file, "1").unwrap();
        let checks: Vec<Check> = (0..6).map(|_| rotating.check()).collect();
        assert_eq!(format!("{checks:?}"), "[Changing, Unusable, Unusable, Unusable, Reloaded, Unusable]");
        assert!(rotating.current() == 7 && status.problems()[0].contains("withdrawn"));
        drop(rotating);
        assert!(status.problems().is_empty());
    }
}
