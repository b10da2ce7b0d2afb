//! `Connection`: all that lies between an application and the servers.

use quorate_tests::harness::{Gateway, Proxy, SlowProxy};

use super::combination::{Addresses, Client, Combination, Route};
use super::servers::Servers;
use super::versions::Versions;

/// From the application to the servers: perhaps a gateway, the link, and perhaps a proxy.
pub(super) struct Connection {
    /// The addresses for the application's program, separated by commas.
    pub(super) addresses: String,
    pub(super) gateway: Option<Gateway>,
    pub(super) link: SlowProxy,
    _proxy: Option<Proxy>,
}

impl Connection {
    pub(super) fn start(combination: Combination, servers: &Servers, versions: &Versions) -> Connection {
        let api = match combination.client {
            Client::Curator => "zookeeper",
            Client::EventStream => "http",
            _ => "grpc",
        };
        let proxy = start_proxy(combination, servers, api);
        let [target, healthy, other] = servers.addresses(api);
        let behind_link = match (&proxy, combination.addresses) {
            (Some(proxy), Addresses::One) => vec![proxy.address()],
            (Some(proxy), Addresses::Three) => vec![proxy.address(); 3],
            (None, Addresses::One) => vec![healthy],
            (None, Addresses::Three) => vec![target, healthy, other],
        };
        let link = SlowProxy::start(&behind_link, combination.link.speed());
        let ca = servers.authority.ca();
        let gateway = (combination.client == Client::Gateway)
            .then(|| Gateway::start_binary(&versions.gateway(), &link.addresses(), &["--ca", ca.to_str().unwrap()]));
        let prefix = if combination.route == Route::Http2Proxy { "/quorate" } else { "" };
        let addresses: Vec<String> = match (&gateway, combination.client) {
            (Some(gateway), _) => vec![format!("http://{}", gateway.address())],
            (None, Client::EventStream) => link.addresses().iter().map(|it| format!("https://{it}{prefix}")).collect(),
            (None, _) => link.addresses().into_iter().map(str::to_owned).collect(),
        };
        Connection { addresses: addresses.join(","), gateway, link, _proxy: proxy }
    }
}

fn start_proxy(combination: Combination, servers: &Servers, api: &str) -> Option<Proxy> {
    match combination.route {
        Route::Direct => None,
        Route::TcpProxy => {
            let [target, healthy, other] = servers.addresses(api);
            // The first connection only checks that the proxy has started. The second is the application's.
            Some(Proxy::start("haproxy-tcp", &[other, target, healthy]))
        }
        Route::Http2Proxy => {
            let [http, grpc] = ["http", "grpc"].map(|api| servers.addresses(api));
            let mut both: Vec<[&str; 2]> = http.into_iter().zip(grpc).map(Into::into).collect();
            both.rotate_left(combination.rotation);
            Some(Proxy::start_in(servers.authority.dir(), "nginx.conf", both.as_flattened()))
        }
    }
}
