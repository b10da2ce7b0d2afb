//! `Combination`: one value from each dimension of the matrix.

use std::fmt;
use std::time::Duration;

use quorate_tests::harness::Speed;

use super::SESSION_TIMEOUT;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Combination {
    pub(super) client: Client,
    pub(super) route: Route,
    pub(super) addresses: Addresses,
    pub(super) link: Link,
    pub(super) traffic: Traffic,
    pub(super) fault: Fault,
    /// From 0 to 2: the server at which an HTTP/2 proxy begins. It decides which streams go to the faulty server.
    pub(super) rotation: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Client {
    Rust,
    /// The Rust client with `Access::Unary`.
    RustUnary,
    Python,
    Asyncio,
    Go,
    TypeScript,
    Java,
    Curator,
    /// A program that uses the servers' HTTP API, with event streams.
    EventStream,
    /// The same program, beside a separate gateway. The link is between the gateway and the servers.
    Gateway,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Direct,
    /// HAProxy with a large buffer, which a small reply has to wait behind.
    TcpProxy,
    /// nginx with `conf/proxies/nginx.conf`, which passes each stream to the next server.
    Http2Proxy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Addresses {
    /// No client can survive the loss of its only server. So without a proxy, this is a server that stays healthy.
    One,
    /// Of the three servers, or three of one proxy.
    Three,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    Fast,
    EightMbit,
    OneMbit,
    /// A round trip takes 150 ms.
    Distant,
}

/// What the application does beside holding its lock, caching a znode and writing once a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Traffic {
    None,
    /// Two reads a second, which take half of a low bandwidth.
    SteadyReads,
    /// 50 events of 40 kB at once.
    Burst,
    /// 1,500 events of 1.4 kB at once, none of which is a slow transfer. Only in fixed combinations.
    SmallEvents,
    /// A cache loads 2,000 znodes of 2 kB.
    LargeState,
    /// Two values of 600 kB, one after the other.
    LargeReads,
    LargeWrites,
    /// A watch of 2,000 znodes of 2 kB, whose reader pauses for 15 s.
    PausedReader,
    /// Each second, 20 writes of one session at once.
    Pipeline,
    /// Two further sessions wait for locks, one with the recipe and one with `LockService`.
    Waiters,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    None,
    /// Hits the server at which the application begins, and lasts.
    Server(Role, Failure),
    /// The application stops for less than a third of its session's timeout.
    ClientPaused,
    /// The application stops for longer than its session's timeout.
    ClientFrozen,
    /// For a while, the ensemble takes 5 s for each write and keep-alive, and has 200 more clients of the same kind.
    SlowEnsemble,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Follower,
    Leader,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    Killed,
    Frozen,
    /// From the other servers, not from clients.
    CutOff,
    DiskHangs,
}

pub(super) const LIBRARIES: [Client; 6] =
    [Client::Rust, Client::Python, Client::Asyncio, Client::Go, Client::TypeScript, Client::Java];
const OTHER_CLIENTS: [Client; 3] = [Client::Curator, Client::EventStream, Client::Gateway];
const ROUTES: [Route; 3] = [Route::Direct, Route::TcpProxy, Route::Http2Proxy];
const ADDRESSES: [Addresses; 2] = [Addresses::One, Addresses::Three];
const LINKS: [Link; 4] = [Link::Fast, Link::EightMbit, Link::OneMbit, Link::Distant];
const TRAFFIC: [Traffic; 9] = [
    Traffic::None,
    Traffic::SteadyReads,
    Traffic::Burst,
    Traffic::LargeState,
    Traffic::LargeReads,
    Traffic::LargeWrites,
    Traffic::PausedReader,
    Traffic::Pipeline,
    Traffic::Waiters,
];
const FAULTS: [Fault; 12] = [
    Fault::None,
    Fault::Server(Role::Follower, Failure::Killed),
    Fault::Server(Role::Follower, Failure::Frozen),
    Fault::Server(Role::Follower, Failure::CutOff),
    Fault::Server(Role::Follower, Failure::DiskHangs),
    Fault::Server(Role::Leader, Failure::Killed),
    Fault::Server(Role::Leader, Failure::Frozen),
    Fault::Server(Role::Leader, Failure::CutOff),
    Fault::Server(Role::Leader, Failure::DiskHangs),
    Fault::ClientPaused,
    Fault::ClientFrozen,
    Fault::SlowEnsemble,
];

impl Combination {
    /// The number of values of each dimension.
    pub(super) const SIZES: [usize; 6] = [
        LIBRARIES.len() + OTHER_CLIENTS.len(),
        ROUTES.len(),
        ADDRESSES.len(),
        LINKS.len(),
        TRAFFIC.len(),
        FAULTS.len(),
    ];

    /// Nothing goes wrong in this one. Fixed combinations name only what differs from it.
    pub(super) const PLAIN: Combination = Combination {
        client: Client::Rust,
        route: Route::Direct,
        addresses: Addresses::Three,
        link: Link::Fast,
        traffic: Traffic::None,
        fault: Fault::None,
        rotation: 0,
    };

    /// The combination with these indexes of values, or `None` if it is impossible.
    pub(super) fn at(indexes: [usize; 6]) -> Option<Combination> {
        let [client, route, addresses, link, traffic, fault] = indexes;
        let combination = Combination {
            client: [&LIBRARIES[..], &OTHER_CLIENTS].concat()[client],
            route: ROUTES[route],
            addresses: ADDRESSES[addresses],
            link: LINKS[link],
            traffic: TRAFFIC[traffic],
            fault: FAULTS[fault],
            rotation: indexes.iter().sum::<usize>() % 3,
        };
        (!combination.is_impossible()).then_some(combination)
    }

    /// ZooKeeper's protocol does not pass an HTTP/2 proxy. And its clients stay at a failed server as long as a proxy
    /// delivers what that server has sent, so no ensemble can keep their sessions if that takes their whole timeout.
    fn is_impossible(self) -> bool {
        let has_megabytes = matches!(self.traffic, Traffic::Burst | Traffic::LargeState | Traffic::PausedReader);
        let fills_buffer = self.route == Route::TcpProxy && self.link == Link::OneMbit && has_megabytes;
        let hides_failure = fills_buffer && matches!(self.fault, Fault::Server(..));
        self.client == Client::Curator && (self.route == Route::Http2Proxy || hides_failure)
    }

    /// No library keeps a session whose keep-alives take more than a third of its timeout.
    pub(super) fn session_timeout(self) -> Duration {
        if self.fault == Fault::SlowEnsemble { 3 * SESSION_TIMEOUT } else { SESSION_TIMEOUT }
    }

    /// This combination with each of the clients.
    pub(super) fn with_each(self, clients: &[Client]) -> Vec<Combination> {
        clients.iter().map(|client| Combination { client: *client, ..self }).collect()
    }
}

impl fmt::Display for Combination {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Combination { client, route, addresses, link, traffic, fault, rotation } = self;
        write!(formatter, "{client:?} {route:?}/{rotation} {addresses:?} {link:?} {traffic:?} {fault:?}")
    }
}

impl Client {
    /// Whether the client connects to the servers with one of our libraries.
    pub(super) fn uses_library(self) -> bool {
        !matches!(self, Client::Curator | Client::EventStream)
    }

    /// Whether the writes of a `pipeline` have an order. The other libraries promise none for calls that overlap.
    pub(super) fn orders_pipelines(self) -> bool {
        !matches!(self, Client::Asyncio | Client::TypeScript | Client::Java)
    }
}

impl Link {
    pub(super) fn speed(self) -> Speed {
        match self {
            Link::Fast => Speed::default(),
            Link::EightMbit => Speed { bytes_per_second: Some(1_000_000), ..Speed::default() },
            Link::OneMbit => Speed { bytes_per_second: Some(125_000), ..Speed::default() },
            Link::Distant => Speed { delay: Duration::from_millis(75), ..Speed::default() },
        }
    }
}
