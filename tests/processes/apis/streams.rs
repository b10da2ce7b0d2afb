//! Clients and their streams: slow, idle, hostile or interrupted ones.

mod crowds;
mod delayed_attempts;
mod handshake_storm;
mod heartbeats;
mod hostile_clients;
mod idle_streams;
mod long_polls;
mod moved_sessions;
mod pipelines;
mod request_ids;
mod slow_reader;
mod slow_requests;
mod small_frames;
mod unknown_outcomes;
mod vanished_hosts;
mod whole_messages;
