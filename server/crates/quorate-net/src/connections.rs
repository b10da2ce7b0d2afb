//! Client connections of all APIs: listeners that open and close while the server runs, connection limits, forced
//! closes, and the share of the thread that their tasks get.

pub mod admission;
pub mod connection;
pub mod descriptors;
pub mod listener;
pub mod listener_set;
pub mod ping_timer;
pub mod poll_when_woken;
pub mod probed;
pub mod protocol_sniffer;
pub mod request_body;
pub mod time_shared;
