//! Logins with Kerberos: both sides of SASL's mechanism GSSAPI (RFC 4752), without protection of later messages.
//!
//! ```text
//! Initiator                                    Acceptor
//!     ticket for the server           ─▶
//!                                     ◀─       proof that it has the key (if the client asks for it)
//!     (empty)                         ─▶
//!                                     ◀─       offer: no protection
//!     choice: no protection           ─▶       knows the principal of the client
//! ```
//!
//! The library of MIT Kerberos does the rest, so keytabs, ticket caches, `krb5.conf` and the policy for ciphers are
//! those of the host's other programs. It is loaded at its first use, and the program builds and runs without it. The
//! crate `libgssapi` would link it; `sspi` reads neither keytab files nor ticket caches, and lacks ciphers that KDCs
//! use.
//!
//! | file | holds |
//! | --- | --- |
//! | `acceptor`, `initiator` | the exchange at the server, and at the client |
//! | `credentials` | keys in a keytab, or tickets |
//! | `context` | the secret that both sides share during an exchange |
//! | `host` | the realms in `krb5.conf` |
//! | `library`, `values` | the functions in C, and the names and bytes that they take and return |
//! | `error` | the library's messages, with what to do |
//!
//! This is the only crate with `unsafe`. Every function may block, for files or for the KDC.

mod acceptor;
mod context;
mod credentials;
mod error;
mod host;
mod initiator;
mod library;
mod values;

pub use self::acceptor::Acceptor;
pub use self::credentials::Credentials;
pub use self::error::Error;
pub use self::host::default_realm;
pub use self::initiator::Initiator;

/// The offer of the server and the choice of the client: no protection of later messages, and so no size for them.
const NO_PROTECTION: [u8; 4] = [1, 0, 0, 0];
