//! The gRPC API of Quorate, a coordination service with ZooKeeper's model, as Rust types.
//!
//! The types are generated from `quorate/v1/*.proto` and `quorate/peer/v1/*.proto`, which document every message. The
//! type of `bytes` fields, such as the data of znodes, is [`bytes::Bytes`].

#[doc(hidden)]
pub mod rpc;

/// The public API, version 1.
#[allow(missing_docs, clippy::all, clippy::pedantic, unreachable_pub)]
pub mod v1 {
    tonic::include_proto!("quorate.v1");

    /// The compiled descriptors of the public API, for gRPC reflection.
    pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
}

/// The protocol between the servers of an ensemble. Not for clients.
pub mod peer {
    /// Version 1.
    #[allow(missing_docs, clippy::all, clippy::pedantic, unreachable_pub)]
    pub mod v1 {
        tonic::include_proto!("quorate.peer.v1");

        /// The compiled descriptors of this protocol.
        pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/peer_descriptors.bin"));
    }
}
