//! `Host`: the name or the IP address of a host, as a certificate can have it.
//!
//! Invariant: the text of a host is safe as the name of a directory, and as a word in a shell.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use quorate_net::address;

/// Limits of the DNS (RFC 1035, section 2.3.4), for a name without its final dot.
const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Host {
    /// In lowercase.
    Name(String),
    Address(IpAddr),
}

impl Host {
    pub(super) fn is_loopback(&self) -> bool {
        match self {
            Host::Name(name) => name == "localhost",
            Host::Address(address) => address.is_loopback(),
        }
    }

    /// Formats the host for a place before a colon, where an IPv6 address needs brackets.
    pub(super) fn in_url(&self) -> String {
        match self {
            Host::Address(IpAddr::V6(address)) => format!("[{address}]"),
            Host::Address(IpAddr::V4(_)) | Host::Name(_) => self.to_string(),
        }
    }

    pub(super) fn with_port(&self, port: u16) -> String {
        format!("{}:{port}", self.in_url())
    }
}

impl FromStr for Host {
    type Err = String;

    fn from_str(text: &str) -> Result<Host, String> {
        let unbracketed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        if let Ok(address) = unbracketed.parse::<IpAddr>() {
            if address.is_unspecified() {
                return Err("this address stands for any host: write the one by which others reach this host".into());
            }
            return Ok(Host::Address(address));
        }
        if text.contains(['/', '@']) || address::port_of(text).is_some() {
            return Err("write only the host, such as a.example, without a scheme, a user or a port".into());
        }
        let name = text.strip_suffix('.').unwrap_or(text);
        if name.len() > NAME_BYTES_MAX || !name.split('.').all(is_label) {
            return Err(
                "a host name consists of letters, digits and hyphens, with dots between its parts, and has no wildcard"
                    .into(),
            );
        }
        let last_label = name.rsplit('.').next().unwrap_or(name);
        if last_label.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err("this is neither a host name nor an IP address".into());
        }
        Ok(Host::Name(name.to_ascii_lowercase()))
    }
}

/// Whether this is a valid part of a host name (RFC 1123, section 2.1). Java's TLS refuses names with an underscore.
fn is_label(label: &str) -> bool {
    let has_valid_length = (1..=LABEL_BYTES_MAX).contains(&label.len());
    let has_valid_bytes = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    has_valid_length && has_valid_bytes && !label.starts_with('-') && !label.ends_with('-')
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Host::Name(name) => f.write_str(name),
            Host::Address(address) => address.fmt(f),
        }
    }
}

/// Checks that these hosts can form an ensemble.
pub(super) fn check_list(hosts: &[Host]) -> Result<(), String> {
    for (index, host) in hosts.iter().enumerate() {
        if hosts[..index].contains(host) {
            return Err(format!(
                "{host} is named twice: each server needs a host of its own. For several servers on this machine, run \
                 `quorate dev-cluster --secure`"
            ));
        }
    }
    let local = hosts.iter().find(|host| host.is_loopback());
    let remote = hosts.iter().find(|host| !host.is_loopback());
    if let (Some(local), Some(remote)) = (local, remote) {
        return Err(format!(
            "{local} is on loopback, where {remote} cannot reach it: use names on the network for all hosts"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_addresses_have_one_spelling() {
        for (typed, spelling) in [("A.Example.", "a.example"), ("10.0.0.1", "10.0.0.1"), ("[FD00:0::1]", "fd00::1")] {
            assert_eq!(typed.parse::<Host>().unwrap().to_string(), spelling);
        }
        assert_eq!("fd00::1".parse::<Host>().unwrap().with_port(7182), "[fd00::1]:7182");
    }

    #[test]
    fn other_texts_are_refused() {
        let too_long = "a".repeat(LABEL_BYTES_MAX + 1);
        let no_names = ["", ".", "..", "a..b", "-a", "a b", "a_b", "*.example", "ä.example", "$(a)", &too_long];
        let no_addresses = ["3", "10.0.0", "10.0.0.256", "0.0.0.0", "::"];
        let more_than_hosts = ["a:7182", "[::1]:7182", "https://a", "me@a", "../a"];
        for text in [&no_names[..], &no_addresses, &more_than_hosts].concat() {
            assert!(text.parse::<Host>().is_err(), "{text:?}");
        }
    }
}
