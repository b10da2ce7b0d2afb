//! The list of targets. Each has a file of its name, from which `tests/fuzz/run` learns about it.

mod backups;
mod codec;
pub(crate) mod connection;
mod exports;
mod grpc;
mod http;
mod peers;
mod tokens;

#[derive(Clone, Copy)]
pub struct Target {
    pub name: &'static str,
    pub run: fn(&[u8]),
    /// Valid inputs, from which a fuzzer starts.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

pub const TARGETS: [Target; 8] = [
    // Calls of gRPC and gRPC-Web.
    Target { name: "grpc", run: grpc::run, seeds: grpc::seeds },
    // Requests to the HTTP API of a server, and of a separate gateway.
    Target { name: "http", run: http::run, seeds: http::seeds },
    // The messages of ZooKeeper's protocol.
    Target { name: "codec", run: codec::run, seeds: codec::seeds },
    // A whole connection with ZooKeeper's protocol.
    Target { name: "connection", run: connection::run, seeds: connection::seeds },
    // Tokens, with and without a valid signature.
    Target { name: "tokens", run: tokens::run, seeds: tokens::seeds },
    // The messages between servers.
    Target { name: "peers", run: peers::run, seeds: peers::seeds },
    // Uploaded backups.
    Target { name: "backups", run: backups::run, seeds: backups::seeds },
    // The exports and archives that `quorate import` and `quorate apply` read.
    Target { name: "exports", run: exports::run, seeds: exports::seeds },
];
