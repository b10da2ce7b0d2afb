//! The harness for tests with real processes: the server program, its process, and small clients of its APIs.
//!
//! Servers use free ports and temporary directories, so that tests can run at the same time. An `Ensemble` is several
//! servers with a `Network` between them that can fail, or on the hosts of a `Wan`. `Faults` are failures of a server's
//! disk and clocks. `zookeeper` runs a real ZooKeeper for comparison.

mod binary;
mod certificates;
mod collector;
mod continuous_writer;
mod crowd;
mod ensemble;
mod faults;
mod flipped_bits;
mod gateway;
pub mod http2;
mod large_values;
mod network;
pub mod outage;
mod own_network;
mod plain_client;
mod ports;
mod process;
mod proxy;
mod rest;
mod server;
mod slow_proxy;
mod small_disk;
mod sse;
pub mod strict;
pub mod wait;
mod wan;
pub mod zookeeper;

pub use binary::{cargo, examples_dir, quorate_command, released_binary, server_binary, use_built_binary};
pub use certificates::{CertificateAuthority, CertificateFiles, tls_client, tls_server};
pub use collector::{Collector, KeyValue, Span, SpanEvent};
pub use continuous_writer::{ContinuousWriter, longest_gap};
pub use crowd::{Crowd, EventStreams, Tally};
pub use ensemble::{Ensemble, EnsembleOptions};
pub use faults::{FaultCounts, Faults, FileKinds};
pub use flipped_bits::flip_bit;
pub use gateway::Gateway;
pub use large_values::fill_and_replace;
pub use network::Network;
pub use own_network::{enter_own_network, is_in_own_network, replace_file, test_in_own_network};
pub use plain_client::{Failure, PlainClient};
pub use ports::free_address;
pub use process::{ProcessStats, is_running, send_signal, wait_for_exit};
pub use proxy::Proxy;
pub use rest::{HttpResponse, RestClient, escape};
pub use server::{Server, ServerOptions, remove_settings};
pub use slow_proxy::{SlowProxy, Speed};
pub use small_disk::SmallDisk;
pub use sse::{SseEvent, SseReader};
pub use wait::WAIT_MAX;
pub use wan::{Link, Lookups, NameServer, Wan};
