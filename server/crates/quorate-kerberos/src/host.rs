//! `Host`: the realms in `krb5.conf`, and the ticket caches of this process.

use std::ffi::{CStr, CString};
use std::ptr::null_mut;

use crate::library::{Handle, Library};
use crate::values::Name;

/// A `krb5_context`.
pub(crate) struct Host(Handle);

impl Host {
    /// Returns `None` without the library, or if `krb5.conf` is malformed.
    pub(crate) fn open() -> Option<Host> {
        let library = Library::get().ok()?;
        let mut handle = null_mut();
        // SAFETY: the argument is a reference.
        (unsafe { (library.init_context)(&mut handle) } == 0).then(|| Host(handle))
    }

    /// Returns the realm that the section `domain_realm` has for a host name.
    pub(crate) fn realm_of(&self, host: &str) -> Option<String> {
        let library = Library::loaded();
        let host = CString::new(host).ok()?;
        let mut realms = null_mut();
        // SAFETY: after a success, `realms` is a list with at least one text, which is copied before it is released.
        let realm = unsafe {
            if (library.get_host_realm)(self.0, host.as_ptr(), &mut realms) != 0 {
                return None;
            }
            let realm = CStr::from_ptr(*realms).to_string_lossy().into_owned();
            (library.free_host_realm)(self.0, realms);
            realm
        };
        Some(realm).filter(|realm| !realm.is_empty())
    }

    pub(crate) fn destroy_cache(&self, name: &str) {
        let library = Library::loaded();
        let mut cache = null_mut();
        let Ok(name) = CString::new(name) else { return };
        // SAFETY: after a success, `cache` is a cache, which the second call releases.
        unsafe {
            if (library.cc_resolve)(self.0, name.as_ptr(), &mut cache) == 0 {
                (library.cc_destroy)(self.0, cache);
            }
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // SAFETY: the handle is of a context, and has no other owner.
        unsafe { (Library::loaded().free_context)(self.0) };
    }
}

/// Returns `default_realm` of `krb5.conf`; `None` if there is none.
#[must_use]
pub fn default_realm() -> Option<String> {
    Some(Name::new("any").ok()?.to_text().ok()?.strip_prefix("any@")?.to_owned())
}
