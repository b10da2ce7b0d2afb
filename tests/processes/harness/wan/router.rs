//! `Router`: passes IP packets between the hosts of a [`Wan`], each when its link would deliver it.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use socket2::{Domain, Protocol, SockFilter, Socket, Type};

use super::Wan;

/// Size of the largest packet that a host sends.
const PACKET_BYTES_MAX: usize = 1_500;

/// Hosts send without a pause while the router waits for a processor. The kernel may grant less.
const RECEIVE_BUFFER_BYTES: usize = 16 << 20;

/// Length of an IP header without options.
const IP_HEADER_BYTES: usize = 20;

/// Ethernet's number for IPv4.
const ETH_P_IP: u16 = 0x0800;

/// The protocol of a socket that sends whole IP packets.
const IPPROTO_RAW: i32 = 255;

const IPPROTO_TCP: u8 = 6;

/// The way from one host to another.
#[derive(Clone, Copy, Debug)]
pub struct Link {
    /// Twice the time that a packet travels.
    pub round_trip: Duration,
    pub kbit_per_second: u32,
    /// A packet vanishes if it would wait longer than this for earlier ones.
    pub queue: Duration,
    /// The share of packets that vanish at random.
    pub loss: f64,
    /// Larger packets vanish, and their sender is not told.
    pub mtu: usize,
}

#[derive(Debug)]
pub(super) struct Router(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    /// By sender and receiver: the link, and when it has sent the packets in its queue.
    links: BTreeMap<(Ipv4Addr, Ipv4Addr), (Link, Instant)>,
    still_until: Instant,
    random: u64,
}

impl Link {
    pub const LAN: Link = Link::new(1, 1_000);

    #[must_use]
    pub const fn new(round_trip_ms: u64, mbit_per_second: u32) -> Link {
        let round_trip = Duration::from_millis(round_trip_ms);
        let queue = Duration::from_millis(100);
        Link { round_trip, kbit_per_second: 1_000 * mbit_per_second, queue, loss: 0.0, mtu: PACKET_BYTES_MAX }
    }

    /// The time for which the link is busy with these bytes.
    #[must_use]
    pub fn time_to_send(&self, bytes: usize) -> Duration {
        Duration::from_millis(8 * bytes as u64) / self.kbit_per_second
    }
}

impl Router {
    /// Starts the router, without links. Its threads end with the process.
    pub(super) fn start() -> Router {
        let state = State { links: BTreeMap::new(), still_until: Instant::now(), random: 1 };
        let router = Router(Arc::new(Mutex::new(state)));
        let protocol = Protocol::from(i32::from(ETH_P_IP.to_be()));
        let input = Socket::new(Domain::PACKET, Type::DGRAM, Some(protocol)).expect("the test may capture packets");
        input.set_recv_buffer_size(RECEIVE_BUFFER_BYTES).expect("the buffer can be set");
        // Classic BPF. It keeps packets for clients out of the buffer, by the third byte of their destination.
        let load_byte = 0x30;
        let jump_if_equal = 0x15;
        let keep_bytes = 0x06;
        let filter = [
            SockFilter::new(load_byte, 0, 0, 18),
            SockFilter::new(jump_if_equal, 0, 1, Wan::address(0).octets()[2].into()),
            SockFilter::new(keep_bytes, 0, 0, u32::MAX),
            SockFilter::new(keep_bytes, 0, 0, 0),
        ];
        input.attach_filter(&filter).expect("the filter is valid");
        let output = Socket::new(Domain::IPV4, Type::RAW, Some(IPPROTO_RAW.into())).expect("the test may send packets");
        let (sender, receiver) = mpsc::channel();
        let receiving = Router(Arc::clone(&router.0));
        let delivering = Router(Arc::clone(&router.0));
        thread::spawn(move || receiving.receive(input, &sender));
        thread::spawn(move || delivering.deliver(&receiver, &output));
        router
    }

    pub(super) fn set_link(&self, from: Ipv4Addr, to: Ipv4Addr, link: Option<Link>) {
        let links = &mut self.lock().links;
        let idle_at = links.remove(&(from, to)).map_or_else(Instant::now, |(_, idle_at)| idle_at);
        links.extend(link.map(|link| ((from, to), (link, idle_at))));
    }

    pub(super) fn stand_still(&self, duration: Duration) {
        self.lock().still_until = Instant::now() + duration;
    }

    fn receive(&self, mut input: Socket, travelling: &mpsc::Sender<(Instant, Vec<u8>)>) {
        let mut buffer = [0; PACKET_BYTES_MAX + 1];
        loop {
            let bytes = input.read(&mut buffer).expect("packets can be read");
            assert!(bytes <= PACKET_BYTES_MAX, "a host has sent several segments in one packet");
            let arrival = self.lock().arrival_of(&buffer[..bytes]);
            if let Some(arrival) = arrival {
                travelling.send((arrival, buffer[..bytes].to_vec())).expect("the other thread does not end");
            }
        }
    }

    fn deliver(&self, travelling: &mpsc::Receiver<(Instant, Vec<u8>)>, output: &Socket) {
        // By the time of arrival, then in the order of sending.
        let mut packets: BTreeMap<(Instant, u64), Vec<u8>> = BTreeMap::new();
        for number in 0.. {
            let due = packets.keys().next().map(|(arrival, _)| self.lock().still_until.max(*arrival));
            let wait = due.map_or(Duration::MAX, |due| due.saturating_duration_since(Instant::now()));
            if wait.is_zero() {
                let (_, mut packet) = packets.pop_first().expect("a packet is due");
                complete_checksum(&mut packet);
                // If the kernel has no room for the packet, it is lost as on any network.
                let _ = output.send_to(&packet, &SocketAddr::from((ends_of(&packet).1, 0)).into());
            } else if let Ok((arrival, packet)) = travelling.recv_timeout(wait) {
                packets.insert((arrival, number), packet);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Puts a packet into the queue of its link. Returns when it arrives; `None` if it vanishes.
    fn arrival_of(&mut self, packet: &[u8]) -> Option<Instant> {
        let (link, idle_at) = self.links.get_mut(&ends_of(packet))?;
        // Knuth's linear congruential generator.
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let now = Instant::now();
        if packet.len() > link.mtu || *idle_at > now + link.queue || (self.random as f64) < link.loss * u64::MAX as f64
        {
            return None;
        }
        *idle_at = now.max(*idle_at) + link.time_to_send(packet.len());
        Some(*idle_at + link.round_trip / 2)
    }
}

/// The source and the destination of a packet.
fn ends_of(packet: &[u8]) -> (Ipv4Addr, Ipv4Addr) {
    let address = |at: usize| Ipv4Addr::new(packet[at], packet[at + 1], packet[at + 2], packet[at + 3]);
    (address(12), address(16))
}

/// Computes the checksum of a TCP segment (RFC 9293, 3.1), which its sender has left to the network card.
fn complete_checksum(packet: &mut [u8]) {
    if packet[9] != IPPROTO_TCP {
        return;
    }
    let field = IP_HEADER_BYTES + 16..IP_HEADER_BYTES + 18;
    packet[field.clone()].fill(0);
    // The sum of 16-bit words in one's complement is the remainder of the whole number. Both addresses count, too.
    let mut sum = u128::from(IPPROTO_TCP) + (packet.len() - IP_HEADER_BYTES) as u128;
    let (words, rest) = packet[12..].as_chunks();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    for word in words.iter().chain([&last]) {
        sum += u128::from(u64::from_be_bytes(*word));
    }
    packet[field].copy_from_slice(&(0xffff - (sum % 0xffff) as u16).to_be_bytes());
}
