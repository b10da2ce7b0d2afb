//! Logins with SASL, as in ZooKeeper: a password with DIGEST-MD5, or a ticket of Kerberos.
//!
//! | module | holds |
//! | --- | --- |
//! | `exchange`, `sasl_client` | the server's side of a login, and the client's |
//! | `digest_md5`, `directives`, `ticket` | the two mechanisms |
//! | `jaas`, `sasl_users`, `sasl_login` | Java's login files: the users of a server, and the login of this program |
//! | `kerberos_login`, `principal_names` | keytabs and tickets; the names of principals in ACLs |

mod digest_md5;
mod directives;
mod exchange;
pub(crate) mod jaas;
pub(crate) mod kerberos_login;
pub(crate) mod principal_names;
pub(crate) mod sasl_client;
pub(crate) mod sasl_login;
pub(crate) mod sasl_users;
mod ticket;

pub use self::exchange::{SaslError, SaslExchange, Step};
pub use self::ticket::{Ticket, VerifiedTicket};
