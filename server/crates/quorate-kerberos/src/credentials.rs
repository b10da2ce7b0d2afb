//! `Credentials`: what one side of an exchange proves its principal with.

use std::ffi::{CStr, CString, c_int};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::error::{Error, check};
use crate::host::Host;
use crate::library::{Handle, KeyValues, Library, Oid, OidSet};
use crate::values::Name;

const INITIATE: c_int = 1;
const ACCEPT: c_int = 2;

/// As long as the tickets are valid.
const LIFETIME: u32 = u32::MAX;

/// A keytab and a ticket cache are named by a path, or as `TYPE:NAME`. `None` is the default of the host.
pub struct Credentials {
    pub(crate) handle: Handle,
    /// Of a server with one principal: that principal, and its keytab.
    pub(crate) only_for: Option<(String, Option<String>)>,
    _cache: Option<MemoryCache>,
}

// SAFETY: the library binds no object to a thread. Credentials are not `Sync`, so one thread at a time uses them.
unsafe impl Send for Credentials {}

impl Credentials {
    /// The keys of a server. Without a principal, it accepts tickets for all principals in the keytab.
    ///
    /// # Errors
    /// If the keytab has no such key.
    pub fn of_server(principal: Option<&str>, keytab: Option<&str>) -> Result<Credentials, Error> {
        let handle = acquire(principal, ACCEPT, &[(c"keytab", keytab)])?;
        let only_for = principal.map(|principal| (principal.to_owned(), keytab.map(str::to_owned)));
        Ok(Credentials { handle, only_for, _cache: None })
    }

    /// New tickets of a client, which no other program sees. Without a principal, it is the first one in the keytab.
    ///
    /// # Errors
    /// If the keytab has no such key, or the KDC does not accept it.
    pub fn from_keytab(principal: Option<&str>, keytab: Option<&str>) -> Result<Credentials, Error> {
        let cache = MemoryCache::new();
        let handle = acquire(principal, INITIATE, &[(c"client_keytab", keytab), (c"ccache", Some(&cache.name))])?;
        Credentials { handle, only_for: None, _cache: Some(cache) }.with_valid_ticket()
    }

    /// The tickets that `kinit` has got for a client.
    ///
    /// # Errors
    /// If the cache has no valid ticket of this principal.
    pub fn from_cache(principal: Option<&str>, cache: Option<&str>) -> Result<Credentials, Error> {
        let handle = acquire(principal, INITIATE, &[(c"ccache", cache)])?;
        Credentials { handle, only_for: None, _cache: None }.with_valid_ticket()
    }

    /// The library looks for tickets only when it is asked about them.
    fn with_valid_ticket(self) -> Result<Credentials, Error> {
        let inquire = Library::loaded().inquire_cred;
        let mut name = Name::none();
        // SAFETY: the handle is of credentials.
        check(|minor| unsafe { inquire(minor, self.handle, &mut name.0, Some(&mut 0), None, None) })?;
        Ok(self)
    }
}

impl Drop for Credentials {
    fn drop(&mut self) {
        // SAFETY: the handle is of credentials, and has no other owner.
        unsafe { (Library::loaded().release_cred)(&mut 0, &mut self.handle) };
    }
}

/// Acquires credentials for Kerberos alone, so that no other mechanism of the host is accepted.
fn acquire(principal: Option<&str>, usage: c_int, store: &[(&CStr, Option<&str>)]) -> Result<Handle, Error> {
    let library = Library::get()?;
    let name = principal.map_or_else(|| Ok(Name::none()), Name::new)?;
    let values = store.iter().filter_map(|(key, value)| Some(CString::new((*value)?).map(|value| (*key, value))));
    let values: Result<Vec<(&CStr, CString)>, _> = values.collect();
    let values = values.map_err(|_error| Error::Exchange("the name of a keytab or a ticket cache has a null byte"))?;
    let pairs: Vec<_> = values.iter().map(|(key, value)| [key.as_ptr(), value.as_ptr()]).collect();
    let store = (!pairs.is_empty()).then_some(KeyValues { count: pairs.len() as u32, elements: pairs.as_ptr() });
    let mechanisms = OidSet { count: 1, elements: &Oid::KERBEROS };
    let mut handle = null_mut();
    // SAFETY: `name` is a name or null, and `store` points into `pairs` and `values`, which outlive the call.
    check(|minor| unsafe {
        (library.acquire_cred_from)(
            minor,
            name.0,
            LIFETIME,
            &mechanisms,
            usage,
            store.as_ref(),
            &mut handle,
            None,
            None,
        )
    })?;
    Ok(handle)
}

/// A ticket cache that the library keeps in memory until it is destroyed.
struct MemoryCache {
    name: String,
}

impl MemoryCache {
    fn new() -> MemoryCache {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        MemoryCache { name: format!("MEMORY:quorate-{}", COUNT.fetch_add(1, Ordering::Relaxed)) }
    }
}

impl Drop for MemoryCache {
    fn drop(&mut self) {
        if let Some(host) = Host::open() {
            host.destroy_cache(&self.name);
        }
    }
}
