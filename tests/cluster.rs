//! Tests of real server processes and of the command line. Acknowledged writes, sessions and watches must survive
//! killed servers, failing and full disks, invalid input, and slow or hostile clients.

mod advice;
pub(crate) mod auth_files;
mod bad_input;
mod certificates;
mod changed_addresses;
mod cli;
mod curl;
mod cut_uploads;
mod dev_cluster;
mod disks;
pub(crate) mod ensemble;
mod environment;
mod ephemeral_cap;
mod examples;
mod expiry;
mod first_requests;
mod flow;
mod four_letter_words;
mod grpc_client;
mod http_session;
mod import;
mod init;
mod json_routes;
mod large_znodes;
mod load_balancers;
pub(crate) mod locks;
mod manual;
mod memory_limit;
mod metrics;
mod monitoring;
mod open_files;
mod random;
mod recipes;
mod reconfiguration;
mod released;
mod search_and_history;
mod startup;
mod streams;
mod threads;
mod tls;
pub(crate) mod tokens;
mod traces;
mod zookeeper_import;
mod zookeeper_scripts;

use std::time::Duration;

/// Pause between the writes of a client that writes until its test stops it. Most of the processor time remains for the
/// servers and for other tests.
const WRITE_PAUSE: Duration = Duration::from_millis(2);
