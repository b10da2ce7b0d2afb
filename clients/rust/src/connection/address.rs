//! Addresses of servers: `host:port`, with or without a scheme.

use std::net::IpAddr;

use crate::connection::tls;

/// Returns the host and port of an address, and whether its scheme turns TLS on; `None` without a scheme.
pub(super) fn parse_address(address: &str) -> Result<(&str, Option<bool>), String> {
    let (scheme, rest) = address.split_once("://").map_or((None, address), |(scheme, rest)| (Some(scheme), rest));
    let is_encrypted = match scheme {
        None => None,
        Some("http") => Some(false),
        Some("https") => Some(true),
        Some(_) => return Err(format!("{address}: unknown scheme: write host:port, or https://host:port for TLS")),
    };
    let host_and_port = rest.trim_end_matches('/');
    if host_and_port.rsplit_once(':').is_none_or(|(host, port)| host.is_empty() || port.parse::<u16>().is_err()) {
        return Err(format!("{address} is not an address: write host:port, for example 127.0.0.1:7181"));
    }
    if host_and_port.matches(':').count() > 1 && !host_and_port.starts_with('[') {
        return Err(format!("{address}: write an IPv6 address in brackets, for example [::1]:7181"));
    }
    Ok((host_and_port, is_encrypted))
}

/// Whether others on the network can read connections to this address: it uses no TLS, and is not on this host.
/// `has_tls` is for an address without a scheme.
pub(crate) fn is_exposed(address: &str, has_tls: bool) -> bool {
    let Ok((host_and_port, is_encrypted)) = parse_address(address) else { return false };
    !is_encrypted.unwrap_or(has_tls) && !is_loopback(host_and_port)
}

pub(super) fn is_loopback(host_and_port: &str) -> bool {
    let host = tls::host(host_and_port);
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_a_host_and_a_port() {
        for (address, host_and_port, is_encrypted) in [
            ("127.0.0.1:7181", "127.0.0.1:7181", None),
            ("http://localhost:1/", "localhost:1", Some(false)),
            ("https://localhost:1", "localhost:1", Some(true)),
            ("[::1]:7181", "[::1]:7181", None),
        ] {
            assert_eq!(parse_address(address), Ok((host_and_port, is_encrypted)));
        }
        for invalid in ["", "localhost", ":7181", "localhost:x", "https://localhost", "ftp://localhost:1"] {
            assert!(parse_address(invalid).is_err(), "{invalid}");
        }
    }
}
