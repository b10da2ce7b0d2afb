//! Logins with Kerberos, with a real KDC. Each test runs in a network of its own.
//!
//! | file | holds |
//! | --- | --- |
//! | `realm`, `build` | the network, the KDC, and the programs that use it |
//! | `jaas.conf` | the logins of all servers and clients |
//! | `clients`, `Renewal.java`, `login.py`, `login.c` | ZooKeeper's clients, and the names that they get |
//! | `refusals` | tickets that a server must refuse, and what its log says |
//! | `manual` | the steps in the manual |
//! | `grants` | a server with an auth file |
//! | `zkcli` | `zkCli.sh`, with Quorate and with ZooKeeper |
//! | `following` | a ZooKeeper ensemble with Kerberos between its servers |

mod clients;
mod following;
mod grants;
mod manual;
mod realm;
mod refusals;
mod zkcli;
