//! The addresses of a server's APIs, as printed after its start.

use std::io::Write;
use std::net::SocketAddr;

use quorate_server::config::{Config, PrintAddresses};
use serde::Serialize;

/// The addresses of the APIs.
#[derive(Serialize)]
pub(super) struct Addresses {
    pub(super) http: SocketAddr,
    pub(super) grpc: SocketAddr,
    /// For other servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) peer: Option<SocketAddr>,
    /// For ZooKeeper clients.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) zookeeper: Option<SocketAddr>,
    /// For ZooKeeper clients, with TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) zookeeper_tls: Option<SocketAddr>,
    /// For probes and metrics.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) health: Option<SocketAddr>,
    /// For metrics with ZooKeeper's names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) zookeeper_metrics: Option<SocketAddr>,
}

/// Returns the address for examples: `localhost` instead of an unspecified address, which no certificate has.
pub(crate) fn example_address(address: SocketAddr) -> String {
    if address.ip().is_unspecified() { format!("localhost:{}", address.port()) } else { address.to_string() }
}

/// Prints the addresses in the configured format, by default with an example for each API.
pub(super) fn print_addresses(config: &Config, addresses: &Addresses, out: &mut impl Write) -> std::io::Result<()> {
    let Addresses { http, grpc, peer, zookeeper, zookeeper_tls, health, zookeeper_metrics } = addresses;
    match config.print_addresses {
        PrintAddresses::None => return Ok(()),
        PrintAddresses::Json => writeln!(out, "{}", serde_json::to_string(addresses)?)?,
        PrintAddresses::Text => {
            // `zkServer.sh` waits for this line.
            writeln!(out, "Quorate {} serves; data is in {}", env!("CARGO_PKG_VERSION"), config.data_dir.display())?;
            let (scheme, encrypted) = if config.tls.is_some() { ("https", "https://") } else { ("http", "") };
            let url = format!("{scheme}://{}", example_address(*http));
            let server = format!("{encrypted}{}", example_address(*grpc));
            // The server does not know where the user has the CA certificate.
            let [curl_ca, ca] = if config.tls.is_some() { ["--cacert CA.pem ", "--ca CA.pem "] } else { [""; 2] };
            writeln!(out, "  HTTP  {scheme}://{http}    try: curl {curl_ca}-X PUT -d hello {url}/v1/znodes/greeting")?;
            writeln!(out, "  gRPC  {encrypted}{grpc}           try: quorate {ca}--server {server} get /greeting")?;
            if config.console {
                writeln!(out, "  console {url}/console/")?;
            }
            if let Some(address) = zookeeper {
                let ip = address.ip();
                let port = address.port();
                let host = if ip.is_unspecified() { "localhost".to_owned() } else { ip.to_string() };
                writeln!(out, "  ZooKeeper {address}      for ZooKeeper clients; try: echo srvr | nc {host} {port}")?;
            }
            if let Some(address) = zookeeper_tls {
                writeln!(out, "  ZooKeeper {address}      for ZooKeeper clients with TLS")?;
            }
            if let Some(address) = health {
                let example = example_address(*address);
                writeln!(out, "  health {address}         for probes; try: curl http://{example}/readyz")?;
            }
            if let Some(address) = zookeeper_metrics {
                let example = example_address(*address);
                writeln!(out, "  metrics {address}        with ZooKeeper's names; try: curl http://{example}/metrics")?;
            }
            if let Some(peer) = peer {
                writeln!(out, "  peers {peer}           for other servers; try: quorate {ca}--server {server} status")?;
            }
        }
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use quorate_server::config::Settings;

    use super::*;

    /// Returns the text that a server with these settings prints. Its ports are 1 to 7.
    fn printed_addresses(settings: Settings, ip: Ipv4Addr) -> String {
        let config = settings.resolve(std::iter::empty()).unwrap();
        let address = |port| SocketAddr::from((ip, port));
        let peer = Some(address(3));
        let zookeeper = Some(address(4));
        let zookeeper_tls = Some(address(5));
        let addresses = Addresses {
            http: address(1),
            grpc: address(2),
            peer,
            zookeeper,
            zookeeper_tls,
            health: Some(address(6)),
            zookeeper_metrics: Some(address(7)),
        };
        let mut out = Vec::new();
        print_addresses(&config, &addresses, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn first_line_names_the_data_directory() {
        let settings = Settings { data_dir: Some("/srv/data".into()), ..Settings::default() };
        let text = printed_addresses(settings, Ipv4Addr::LOCALHOST);
        assert!(text.lines().next().unwrap().ends_with("data is in /srv/data"), "{text}");
    }

    #[test]
    fn only_the_zookeeper_address_without_tls_has_an_example_with_nc() {
        let text = printed_addresses(Settings::default(), Ipv4Addr::LOCALHOST);
        assert!(text.contains("srvr | nc 127.0.0.1 4\n") && text.contains("with TLS\n"), "{text}");
    }

    fn settings_with_tls() -> Settings {
        Settings { tls_cert: Some("cert.pem".into()), tls_key: Some("key.pem".into()), ..Settings::default() }
    }

    #[test]
    fn examples_for_an_unspecified_address_name_localhost() {
        for settings in [Settings::default(), settings_with_tls()] {
            let text = printed_addresses(settings, Ipv4Addr::UNSPECIFIED);
            let examples: Vec<&str> =
                text.split("try: ").skip(1).filter_map(|example| example.lines().next()).collect();
            assert_eq!(examples.len(), 6, "{text}");
            assert!(examples.iter().all(|example| example.contains("localhost")), "{text}");
        }
    }

    #[test]
    fn examples_for_a_server_with_tls_name_the_ca() {
        let text = printed_addresses(settings_with_tls(), Ipv4Addr::LOCALHOST);
        for command in ["get /greeting", "status"] {
            let example = format!("try: quorate --ca CA.pem --server https://127.0.0.1:2 {command}\n");
            assert!(text.contains(&example), "{example} is missing in\n{text}");
        }
    }
}
