//! Addresses that belong to one test. A port that the system assigns belongs to it only while something listens there.
//! Before a server starts and after it has stopped, the system may give that port to another test.

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};

use tokio::net::TcpSocket;

/// First port of the range. Servers with a `zoo.cfg` also use the 5,000 ports after the range, because their default
/// gRPC port is 5,000 above the port for ZooKeeper clients. The system assigns only higher ports.
const FIRST_PORT: u32 = 20_000;
const PORT_COUNT: u32 = 5_000;

thread_local! {
    /// The UDP port of the same number reserves a TCP port.
    static RESERVATIONS: RefCell<Vec<UdpSocket>> = const { RefCell::new(Vec::new()) };
}

/// Returns a free loopback address. No other call in any process returns it until the calling thread has ended.
#[must_use]
pub fn free_address() -> SocketAddr {
    // A port that an ended test has used may still get connections from that test's clients. Tests have close process
    // ids. The factor, a prime, moves their first ports apart.
    let first = std::process::id().wrapping_mul(487) % PORT_COUNT;
    let ports = (first..first + PORT_COUNT).map(|number| (FIRST_PORT + number % PORT_COUNT) as u16);
    let mut addresses = ports.map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    let reserve = |address| UdpSocket::bind(address).ok().filter(|_| is_free(address)).zip(Some(address));
    let (reservation, address) = addresses.find_map(reserve).expect("a port is free");
    RESERVATIONS.with_borrow_mut(|reservations| reservations.push(reservation));
    address
}

/// Binds the address without listening. A process that another thread is starting inherits the socket for a moment, and
/// a listener would keep the server out for that time.
fn is_free(address: SocketAddr) -> bool {
    TcpSocket::new_v4().and_then(|socket| socket.set_reuseaddr(true).and_then(|()| socket.bind(address))).is_ok()
}
