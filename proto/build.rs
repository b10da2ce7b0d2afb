//! Compiles `quorate/v1/*.proto` and `quorate/peer/v1/*.proto` without `protoc`.

#[path = "build/methods.rs"]
mod methods;

use std::error::Error;
use std::path::Path;

/// The API for clients.
const PUBLIC: &[&str] = &[
    "quorate/v1/common.proto",
    "quorate/v1/znode.proto",
    "quorate/v1/watch.proto",
    "quorate/v1/session.proto",
    "quorate/v1/lock.proto",
    "quorate/v1/cluster.proto",
    "quorate/v1/monitor.proto",
    "quorate/v1/tenant.proto",
    "quorate/v1/takeover.proto",
];

/// The protocol between servers. Only its messages are generated: the server has its own implementation of
/// `PeerService`, which sends data without copying it.
const PEER: &[&str] = &["quorate/peer/v1/member.proto", "quorate/peer/v1/peer.proto"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=quorate");
    let descriptors = protox::compile(PUBLIC, ["."])?;
    let out = std::env::var("OUT_DIR")?;
    std::fs::write(Path::new(&out).join("descriptors.bin"), prost::Message::encode_to_vec(&descriptors))?;
    std::fs::write(Path::new(&out).join("methods.rs"), methods::generate(&descriptors))?;
    let public = tonic_prost_build::configure().build_transport(false);
    public.compile_fds_with_config(descriptors, config())?;
    let peer = tonic_prost_build::configure().build_client(false).build_server(false);
    let descriptors = protox::compile(PEER, ["."])?;
    std::fs::write(Path::new(&out).join("peer_descriptors.bin"), prost::Message::encode_to_vec(&descriptors))?;
    peer.compile_fds_with_config(descriptors, config())?;
    Ok(())
}

fn config() -> tonic_prost_build::Config {
    let mut config = tonic_prost_build::Config::new();
    config.bytes(["."]).enable_type_names();
    config
}
