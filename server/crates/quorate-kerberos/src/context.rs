//! `Context`: the secret that a client and a server share during an exchange (RFC 2743).

use std::ptr::null_mut;

use crate::credentials::Credentials;
use crate::error::{Error, check};
use crate::library::{Handle, Library, Oid};
use crate::values::{Bytes, Name, Output};

/// The major status of a call that needs no further token.
const COMPLETE: u32 = 0;

/// What RFC 4752 lets a client ask for: a proof of the server, and messages that cannot be reordered or changed.
const FLAGS: u32 = 2 | 8 | 32;

pub(crate) struct Context(Handle);

// SAFETY: the library binds no object to a thread. A context is not `Sync`, so one thread at a time uses it.
unsafe impl Send for Context {}

impl Context {
    pub(crate) fn new() -> Context {
        Context(null_mut())
    }

    /// Verifies the ticket of a client. Returns its principal, and the proof of the server, which may be empty.
    pub(crate) fn accept(&mut self, server: &Credentials, ticket: &[u8]) -> Result<(String, Vec<u8>), Error> {
        let accept = Library::loaded().accept_sec_context;
        let ticket = Bytes::new(ticket);
        let mut client = Name::none();
        let mut proof = Output::default();
        let keys = server.handle;
        // SAFETY: the handles are of a context or null, and of credentials.
        let status = check(|minor| unsafe {
            accept(minor, &mut self.0, keys, &ticket, null_mut(), &mut client.0, None, &mut proof, None, None, None)
        })?;
        if status != COMPLETE {
            return Err(Error::Exchange("the first token is not a ticket of Kerberos 5"));
        }
        Ok((client.to_text()?, proof.to_vec()))
    }

    /// The principal in the keytab whose key has opened the ticket.
    pub(crate) fn server(&self) -> Result<String, Error> {
        let inquire = Library::loaded().inquire_context;
        let mut name = Name::none();
        // SAFETY: the handle is of a context, or null, which is an error.
        check(|minor| unsafe { inquire(minor, self.0, None, &mut name.0, None, None, None, None, None) })?;
        name.to_text()
    }

    /// Without a proof of the server, returns the ticket for it. With one, verifies it, and returns no bytes.
    pub(crate) fn initiate(&mut self, client: &Credentials, server: &str, proof: &[u8]) -> Result<Vec<u8>, Error> {
        let initiate = Library::loaded().init_sec_context;
        let name = Name::new(server)?;
        let input = Bytes::new(proof);
        let mut ticket = Output::default();
        let own = client.handle;
        let oid = &Oid::KERBEROS;
        // SAFETY: the handles are of credentials, of a context or null, and of a name.
        let status = check(|minor| unsafe {
            initiate(minor, own, &mut self.0, name.0, oid, FLAGS, 0, null_mut(), &input, None, &mut ticket, None, None)
        })?;
        if !proof.is_empty() && status != COMPLETE {
            return Err(Error::Exchange("the server has not proven its principal"));
        }
        Ok(ticket.to_vec())
    }

    /// Signs a message.
    pub(crate) fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let message = Bytes::new(message);
        let mut token = Output::default();
        // SAFETY: the handle is of a context, or null, which is an error.
        check(|minor| unsafe { (Library::loaded().wrap)(minor, self.0, 0, 0, &message, None, &mut token) })?;
        Ok(token.to_vec())
    }

    /// Returns the message that the other side has signed.
    pub(crate) fn verify(&mut self, token: &[u8]) -> Result<Vec<u8>, Error> {
        // The library rotates the bytes of a token in place (RFC 4121, section 4.2.5).
        let mut copy = token.to_vec();
        let mut message = Output::default();
        let token = Bytes::writable(&mut copy);
        // SAFETY: the handle is of a context, or null, which is an error.
        check(|minor| unsafe { (Library::loaded().unwrap)(minor, self.0, &token, &mut message, None, None) })?;
        Ok(message.to_vec())
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.0.is_null() {
            // SAFETY: the handle is of a context, and has no other owner.
            unsafe { (Library::loaded().delete_sec_context)(&mut 0, &mut self.0, None) };
        }
    }
}
