//! `Bytes`, `Output`, `Name`: the values that the library takes and returns.

use std::marker::PhantomData;
use std::ptr::null_mut;

use crate::error::{Error, check};
use crate::library::{Handle, Library, Oid};

/// A `gss_buffer_desc` that the library reads.
#[repr(C)]
pub(crate) struct Bytes<'a> {
    length: usize,
    value: *const u8,
    borrowed: PhantomData<&'a [u8]>,
}

impl Bytes<'_> {
    pub(crate) fn new(bytes: &[u8]) -> Bytes<'_> {
        Bytes { length: bytes.len(), value: bytes.as_ptr(), borrowed: PhantomData }
    }

    /// Bytes that the library may also change.
    pub(crate) fn writable(bytes: &mut [u8]) -> Bytes<'_> {
        Bytes { length: bytes.len(), value: bytes.as_mut_ptr(), borrowed: PhantomData }
    }
}

/// A `gss_buffer_desc` that the library allocates.
#[repr(C)]
#[derive(Default)]
pub(crate) struct Output {
    length: usize,
    value: *mut u8,
}

impl Output {
    pub(crate) fn to_vec(&self) -> Vec<u8> {
        if self.value.is_null() {
            return Vec::new();
        }
        // SAFETY: the library has allocated and written this many bytes.
        unsafe { std::slice::from_raw_parts(self.value, self.length) }.to_vec()
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        if !self.value.is_null() {
            // SAFETY: the library has allocated the bytes.
            unsafe { (Library::loaded().release_buffer)(&mut 0, self) };
        }
    }
}

/// A principal.
pub(crate) struct Name(pub(crate) Handle);

impl Name {
    /// No name, or a place for one.
    pub(crate) fn none() -> Name {
        Name(null_mut())
    }

    /// A principal without a realm is in the default realm.
    pub(crate) fn new(principal: &str) -> Result<Name, Error> {
        let library = Library::get()?;
        let text = Bytes::new(principal.as_bytes());
        let mut imported = Name::none();
        let mut name = Name::none();
        // SAFETY: all arguments are references.
        check(|minor| unsafe { (library.import_name)(minor, &text, &Oid::PRINCIPAL, &mut imported.0) })?;
        // SAFETY: `imported` is a name.
        check(|minor| unsafe { (library.canonicalize_name)(minor, imported.0, &Oid::KERBEROS, &mut name.0) })?;
        Ok(name)
    }

    /// Returns the principal with its realm.
    pub(crate) fn to_text(&self) -> Result<String, Error> {
        let library = Library::get()?;
        let mut text = Output::default();
        // SAFETY: the handle is a name, or null, which is an error.
        check(|minor| unsafe { (library.display_name)(minor, self.0, &mut text, None) })?;
        String::from_utf8(text.to_vec()).map_err(|_error| Error::Exchange("the name of a principal is not in UTF-8"))
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        if !self.0.is_null() {
            // SAFETY: the handle is a name, and has no other owner.
            unsafe { (Library::loaded().release_name)(&mut 0, &mut self.0) };
        }
    }
}
