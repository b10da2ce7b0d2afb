//! `Library`: the functions of MIT Kerberos, as its headers `gssapi.h`, `gssapi_ext.h` and `krb5.h` declare them.

use std::error::Error as _;
use std::ffi::{c_char, c_int, c_void};
use std::sync::OnceLock;

use crate::Error;
use crate::values::{Bytes, Output};

const FILE: &str = "libgssapi_krb5.so.2";

/// An object of the library; null for none.
pub(crate) type Handle = *mut c_void;

/// `gss_OID_desc`
#[repr(C)]
pub(crate) struct Oid {
    length: u32,
    elements: *const u8,
}

/// `gss_OID_set_desc`
#[repr(C)]
pub(crate) struct OidSet<'a> {
    pub(crate) count: usize,
    pub(crate) elements: &'a Oid,
}

/// `gss_key_value_set_desc`
#[repr(C)]
pub(crate) struct KeyValues {
    pub(crate) count: u32,
    pub(crate) elements: *const [*const c_char; 2],
}

impl Oid {
    /// The mechanism Kerberos 5 (RFC 1964): 1.2.840.113554.1.2.2.
    pub(crate) const KERBEROS: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");

    /// Names that are principals. Unlike `service@host`, they cause no lookup in DNS.
    pub(crate) const PRINCIPAL: Oid = Oid::new(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");

    const fn new(der: &'static [u8]) -> Oid {
        Oid { length: der.len() as u32, elements: der.as_ptr() }
    }
}

/// The functions of GSSAPI return a major status, and write a minor status to their first argument. Those of Kerberos
/// return 0 or the number of an error.
pub(crate) struct Library {
    pub(crate) import_name: unsafe extern "C" fn(&mut u32, &Bytes<'_>, &Oid, &mut Handle) -> u32,
    pub(crate) display_name: unsafe extern "C" fn(&mut u32, Handle, &mut Output, Option<&mut *const Oid>) -> u32,
    pub(crate) canonicalize_name: unsafe extern "C" fn(&mut u32, Handle, &Oid, &mut Handle) -> u32,
    pub(crate) release_name: unsafe extern "C" fn(&mut u32, &mut Handle) -> u32,
    pub(crate) release_buffer: unsafe extern "C" fn(&mut u32, &mut Output) -> u32,
    pub(crate) display_status: unsafe extern "C" fn(&mut u32, u32, c_int, Option<&Oid>, &mut u32, &mut Output) -> u32,
    pub(crate) acquire_cred_from: AcquireCredFrom,
    pub(crate) inquire_cred: InquireCred,
    pub(crate) release_cred: unsafe extern "C" fn(&mut u32, &mut Handle) -> u32,
    pub(crate) init_sec_context: InitSecContext,
    pub(crate) accept_sec_context: AcceptSecContext,
    pub(crate) inquire_context: InquireContext,
    pub(crate) delete_sec_context: unsafe extern "C" fn(&mut u32, &mut Handle, Option<&mut Output>) -> u32,
    pub(crate) wrap: Wrap,
    pub(crate) unwrap: Unwrap,
    pub(crate) init_context: unsafe extern "C" fn(&mut Handle) -> i32,
    pub(crate) free_context: unsafe extern "C" fn(Handle),
    pub(crate) get_host_realm: unsafe extern "C" fn(Handle, *const c_char, &mut *mut *mut c_char) -> i32,
    pub(crate) free_host_realm: unsafe extern "C" fn(Handle, *mut *mut c_char) -> i32,
    pub(crate) cc_resolve: unsafe extern "C" fn(Handle, *const c_char, &mut Handle) -> i32,
    pub(crate) cc_destroy: unsafe extern "C" fn(Handle, Handle) -> i32,
    /// Keeps the functions in memory.
    _loaded: libloading::Library,
}

type AcquireCredFrom = unsafe extern "C" fn(
    minor: &mut u32,
    name: Handle,
    lifetime: u32,
    mechanisms: &OidSet<'_>,
    usage: c_int,
    store: Option<&KeyValues>,
    credentials: &mut Handle,
    actual_mechanisms: Option<&mut Handle>,
    actual_lifetime: Option<&mut u32>,
) -> u32;

type InquireCred = unsafe extern "C" fn(
    minor: &mut u32,
    credentials: Handle,
    name: &mut Handle,
    lifetime: Option<&mut u32>,
    usage: Option<&mut c_int>,
    mechanisms: Option<&mut Handle>,
) -> u32;

type InitSecContext = unsafe extern "C" fn(
    minor: &mut u32,
    credentials: Handle,
    context: &mut Handle,
    server: Handle,
    mechanism: &Oid,
    flags: u32,
    lifetime: u32,
    channel_bindings: Handle,
    input: &Bytes<'_>,
    actual_mechanism: Option<&mut *const Oid>,
    output: &mut Output,
    actual_flags: Option<&mut u32>,
    actual_lifetime: Option<&mut u32>,
) -> u32;

type AcceptSecContext = unsafe extern "C" fn(
    minor: &mut u32,
    context: &mut Handle,
    credentials: Handle,
    input: &Bytes<'_>,
    channel_bindings: Handle,
    client: &mut Handle,
    mechanism: Option<&mut *const Oid>,
    output: &mut Output,
    flags: Option<&mut u32>,
    lifetime: Option<&mut u32>,
    delegated: Option<&mut Handle>,
) -> u32;

type InquireContext = unsafe extern "C" fn(
    minor: &mut u32,
    context: Handle,
    client: Option<&mut Handle>,
    server: &mut Handle,
    lifetime: Option<&mut u32>,
    mechanism: Option<&mut *const Oid>,
    flags: Option<&mut u32>,
    is_initiator: Option<&mut c_int>,
    is_complete: Option<&mut c_int>,
) -> u32;

type Wrap = unsafe extern "C" fn(
    minor: &mut u32,
    context: Handle,
    encrypts: c_int,
    quality: u32,
    input: &Bytes<'_>,
    is_encrypted: Option<&mut c_int>,
    output: &mut Output,
) -> u32;

type Unwrap = unsafe extern "C" fn(
    minor: &mut u32,
    context: Handle,
    input: &Bytes<'_>,
    output: &mut Output,
    is_encrypted: Option<&mut c_int>,
    quality: Option<&mut u32>,
) -> u32;

static LIBRARY: OnceLock<Library> = OnceLock::new();

impl Library {
    /// Loads the library, unless it is loaded. A failure is not remembered, so an installation needs no restart.
    pub(crate) fn get() -> Result<&'static Library, Error> {
        if let Some(library) = LIBRARY.get() {
            return Ok(library);
        }
        let missing = |error: libloading::Error| Error::NoLibrary(error.source().unwrap_or(&error).to_string());
        let library = Library::load().map_err(missing)?;
        Ok(LIBRARY.get_or_init(|| library))
    }

    /// For the objects that the library has made.
    pub(crate) fn loaded() -> &'static Library {
        LIBRARY.get().expect("the library has made an object")
    }

    fn load() -> Result<Library, libloading::Error> {
        // SAFETY: the library may be loaded in any thread. Each field has the type that the headers give to the symbol,
        // and `_loaded` keeps the symbols valid.
        unsafe {
            let loaded = libloading::Library::new(FILE)?;
            Ok(Library {
                import_name: *loaded.get(c"gss_import_name")?,
                display_name: *loaded.get(c"gss_display_name")?,
                canonicalize_name: *loaded.get(c"gss_canonicalize_name")?,
                release_name: *loaded.get(c"gss_release_name")?,
                release_buffer: *loaded.get(c"gss_release_buffer")?,
                display_status: *loaded.get(c"gss_display_status")?,
                acquire_cred_from: *loaded.get(c"gss_acquire_cred_from")?,
                inquire_cred: *loaded.get(c"gss_inquire_cred")?,
                release_cred: *loaded.get(c"gss_release_cred")?,
                init_sec_context: *loaded.get(c"gss_init_sec_context")?,
                accept_sec_context: *loaded.get(c"gss_accept_sec_context")?,
                inquire_context: *loaded.get(c"gss_inquire_context")?,
                delete_sec_context: *loaded.get(c"gss_delete_sec_context")?,
                wrap: *loaded.get(c"gss_wrap")?,
                unwrap: *loaded.get(c"gss_unwrap")?,
                init_context: *loaded.get(c"krb5_init_context")?,
                free_context: *loaded.get(c"krb5_free_context")?,
                get_host_realm: *loaded.get(c"krb5_get_host_realm")?,
                free_host_realm: *loaded.get(c"krb5_free_host_realm")?,
                cc_resolve: *loaded.get(c"krb5_cc_resolve")?,
                cc_destroy: *loaded.get(c"krb5_cc_destroy")?,
                _loaded: loaded,
            })
        }
    }
}
