//! Apache ZooKeeper, for comparison: the program, server processes, and a client of ZooKeeper's protocol.
//!
//! | file | content |
//! | --- | --- |
//! | `installation` | the program and its libraries, downloaded with Maven |
//! | `process` | server processes |
//! | `connection` | one TCP connection of a client, which returns all messages in order |

mod connection;
mod installation;
mod process;

pub use connection::{Connection, DIGEST_CREDENTIALS, OPEN_ACL, create_flags};
pub use installation::Installation;
pub use process::{ZooKeeper, ZooKeeperOptions};
