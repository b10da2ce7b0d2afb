//! `Wan`: hosts in network namespaces, joined by links that can be long, thin and lossy. TCP is that of the kernel.
//!
//! The test runs in [its own network](super::enter_own_network), and has a virtual cable to each host. So clients reach
//! every host directly. Packets from one host to another come up the cable, too, but are addressed to a network card
//! that does not exist. The kernel ignores them, and the `router` passes them on. That needs neither `netem` nor a TUN
//! device, which many kernels and containers lack.

mod name_server;
mod router;

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

pub use self::name_server::{Lookups, NameServer};
pub use self::router::Link;
use self::router::Router;
use super::own_network::assert_in_own_network;

/// The address at which the hosts reach the test.
const TEST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 71, 0, 1);

/// Some hosts, and the links between them. A test can have only one, which lasts until its process ends.
#[derive(Debug)]
pub struct Wan {
    /// For each host, a process that keeps its namespace until standard input is closed.
    holders: BTreeMap<u8, Child>,
    router: Router,
}

impl Wan {
    /// Creates the hosts 1 to `count`, with this link from each to each other.
    ///
    /// # Panics
    /// If the test does not run in its own network.
    #[must_use]
    pub fn new(count: u8, link: Link) -> Wan {
        assert_in_own_network();
        let holders = (1..=count).map(|host| (host, hold_namespace())).collect();
        let wan = Wan { holders, router: Router::start() };
        (1..=count).for_each(|host| wan.connect(host));
        wan.set_links(|_, _| Some(link));
        wan
    }

    #[must_use]
    pub fn address(host: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 71, 1, host)
    }

    /// The beginning of a command line that runs a program on a host.
    #[must_use]
    pub fn wrapper(&self, host: u8) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net=/proc/{}/ns/net", self.holders[&host].id())]
    }

    /// Sets the link from each host to each other. Without a link, packets vanish.
    pub fn set_links(&self, link: impl Fn(u8, u8) -> Option<Link>) {
        for from in self.holders.keys() {
            for to in self.holders.keys().filter(|to| *to != from) {
                self.router.set_link(Wan::address(*from), Wan::address(*to), link(*from, *to));
            }
        }
    }

    /// Lets all packets of a host vanish, also those to clients, or ends that.
    pub fn set_vanished(&self, host: u8, has_vanished: bool) {
        let others = self.holders.keys().filter(|other| **other != host).map(|other| Wan::address(*other));
        let verb = if has_vanished { "add" } else { "delete" };
        let commands: Vec<_> =
            others.chain([TEST_ADDRESS]).map(|to| format!("route {verb} blackhole {to}\n")).collect();
        run_ip(&self.wrapper(host), &commands.concat());
    }

    /// Lets no packet arrive for some time. Then all of them arrive.
    pub fn stand_still(&self, duration: Duration) {
        self.router.stand_still(duration);
    }

    fn connect(&self, host: u8) {
        let address = Wan::address(host);
        let holder = self.holders[&host].id();
        // With one segment at a time, the router gets packets of the size that a real network carries.
        run_ip(
            &[],
            &format!(
                "link add port{host} up type veth peer name cable gso_max_segs 1 netns {holder}
                 address add {TEST_ADDRESS} dev port{host}
                 route add {address} dev port{host}\n"
            ),
        );
        let mut commands = format!("link set lo up\nlink set cable up\naddress add {address}/16 dev cable\n");
        for other in self.holders.keys().filter(|other| **other != host) {
            commands += &format!("neighbour add {} lladdr 02:00:00:00:00:00 dev cable\n", Wan::address(*other));
        }
        run_ip(&self.wrapper(host), &commands);
    }
}

fn hold_namespace() -> Child {
    let mut command = Command::new("unshare");
    command.args(["--net", "sh", "-c", "echo && exec cat"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut holder = command.spawn().expect("`unshare` runs");
    let line = BufReader::new(holder.stdout.take().expect("stdout is a pipe")).lines().next();
    assert!(line.is_some(), "a namespace cannot be created");
    holder
}

/// Runs commands of `ip`, one on each line.
fn run_ip(wrapper: &[String], commands: &str) {
    let line: Vec<&str> = wrapper.iter().map(String::as_str).chain(["ip", "-batch", "-"]).collect();
    let mut ip = Command::new(line[0]).args(&line[1..]).stdin(Stdio::piped()).spawn().expect("`ip` runs");
    ip.stdin.take().expect("stdin is a pipe").write_all(commands.as_bytes()).expect("`ip` reads its commands");
    assert!(ip.wait().expect("`ip` is our child").success(), "`ip` fails with:\n{commands}");
}
