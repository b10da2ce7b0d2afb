//! Quorate's ZooKeeper API compared with a real ZooKeeper, and used by real clients.
//!
//! | file | holds |
//! | --- | --- |
//! | `servers` | one ZooKeeper and one Quorate with the same settings |
//! | `differential` | sends the same random requests to both, and compares the responses |
//! | `proxy` | a proxy that can break connections |
//! | `clients` | clients in several languages, run against both |
//! | `kerberos` | logins with a real KDC |
//! | `shared_lock` | one lock shared by clients of different libraries |
//! | `migration` | a client that stays connected while Quorate replaces ZooKeeper |
//! | `takeover` | Quorate takes over a running ZooKeeper ensemble under load, and gives it back |
//! | `kazoo` | the test suite of kazoo, the client for Python; `tests/run` runs it |
//!
//! Needs Java, Maven, Go and a C compiler, and Python for kazoo. Everything else is downloaded below `target/`.

mod clients;
mod differential;
mod kerberos;
mod migration;
mod proxy;
mod servers;
mod shared_lock;
mod takeover;
