//! Finds free addresses for servers that start later. A port that the system assigns is not suitable: after the test
//! has released it, the system may assign it to another test before the server binds it.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};

/// First port of the range. Servers with a `zoo.cfg` also use the 5,000 ports after the range, because their default
/// gRPC port is 5,000 above the port for ZooKeeper clients. The system assigns only higher ports.
const FIRST_PORT: u32 = 20_000;
const PORT_COUNT: u32 = 5_000;

/// Returns a free loopback address. Other calls return other addresses, also in other processes.
#[must_use]
pub fn free_address() -> SocketAddr {
    // A port that an ended test has used may still get connections from that test's clients. Tests have close process
    // ids. The factor, a prime, moves their first ports apart.
    let first = std::process::id().wrapping_mul(487) % PORT_COUNT;
    let ports = (first..first + PORT_COUNT).map(|number| (FIRST_PORT + number % PORT_COUNT) as u16);
    let mut addresses = ports.map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    // The UDP port of the same number is the reservation. It lasts until this process ends.
    let reserve = |address: &SocketAddr| UdpSocket::bind(address).map(std::mem::forget).is_ok();
    addresses.find(|address| reserve(address) && TcpListener::bind(address).is_ok()).expect("a port is free")
}
