//! The locks of `parking_lot`, with a count of how many each thread holds. This crate may change in any release.
//!
//! A server survives a panic while it serves one client. But a panic under a lock can leave the state behind that lock
//! half changed, and other clients would go on using it. So the server's panic hook asks [`is_lock_held`], and aborts
//! the process in that case. Poisoning would not do: each later user of the lock would panic in turn, and the server
//! would stay up without serving anybody.
#![expect(clippy::disallowed_types, reason = "this crate wraps them")]

use std::cell::Cell;
use std::ops::{Deref, DerefMut};

pub use parking_lot::Condvar;

thread_local! {
    static GUARDS: Cell<usize> = const { Cell::new(0) };
}

/// Whether this thread holds a lock under which it may change shared state.
#[must_use]
pub fn is_lock_held() -> bool {
    GUARDS.get() > 0
}

#[derive(Debug, Default)]
pub struct Mutex<T>(parking_lot::Mutex<T>);

pub type MutexGuard<'a, T> = Guard<parking_lot::MutexGuard<'a, T>>;

impl<T> Mutex<T> {
    pub const fn new(value: T) -> Mutex<T> {
        Mutex(parking_lot::Mutex::new(value))
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        Guard::new(self.0.lock())
    }

    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        self.0.try_lock().map(Guard::new)
    }

    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut()
    }
}

#[derive(Debug, Default)]
pub struct RwLock<T>(parking_lot::RwLock<T>);

impl<T> RwLock<T> {
    pub const fn new(value: T) -> RwLock<T> {
        RwLock(parking_lot::RwLock::new(value))
    }

    /// A reader changes nothing, so its guard is not counted.
    pub fn read(&self) -> parking_lot::RwLockReadGuard<'_, T> {
        self.0.read()
    }

    pub fn write(&self) -> Guard<parking_lot::RwLockWriteGuard<'_, T>> {
        Guard::new(self.0.write())
    }
}

/// An exclusive guard of `parking_lot`. It cannot be sent, so it is counted and dropped on the same thread.
#[derive(Debug)]
#[must_use = "the lock is released when the guard is dropped"]
pub struct Guard<G>(G);

impl<G> Guard<G> {
    fn new(guard: G) -> Guard<G> {
        GUARDS.with(|count| count.set(count.get() + 1));
        Guard(guard)
    }

    /// The guard in the form that a [`Condvar`] takes.
    pub fn for_condvar(&mut self) -> &mut G {
        &mut self.0
    }
}

impl<G> Drop for Guard<G> {
    fn drop(&mut self) {
        GUARDS.with(|count| count.set(count.get() - 1));
    }
}

impl<G: Deref> Deref for Guard<G> {
    type Target = G::Target;

    fn deref(&self) -> &G::Target {
        &self.0
    }
}

impl<G: DerefMut> DerefMut for Guard<G> {
    fn deref_mut(&mut self) -> &mut G::Target {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_is_held_until_the_last_exclusive_guard_of_the_thread_is_dropped() {
        let mutex = Mutex::new(0);
        let rw_lock = RwLock::new(0);
        let first = mutex.lock();
        let second = rw_lock.write();
        assert!(mutex.try_lock().is_none());
        drop(first);
        assert!(is_lock_held());
        assert!(!std::thread::spawn(is_lock_held).join().is_ok_and(|is_held| is_held));
        drop(second);
        let _reader = rw_lock.read();
        assert!(!is_lock_held());
    }
}
