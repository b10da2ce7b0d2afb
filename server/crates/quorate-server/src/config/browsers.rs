//! Validates the settings with origins and host names that browsers may send. Each value must have the form in which
//! browsers send it, because otherwise it would never match. Only the case of letters and the notation of IPv6
//! addresses do not matter.

use std::net::IpAddr;

use super::ConfigError;

/// Validates the setting `cors_origins`. Returns the origins as browsers send them, except for the case of letters.
pub fn cors_origins(origins: Option<Vec<String>>) -> Result<Vec<String>, ConfigError> {
    parse_all("cors_origins", origins, parse_origin)
}

/// Validates the setting `http_hosts`.
pub fn http_hosts(hosts: Option<Vec<String>>) -> Result<Vec<String>, ConfigError> {
    parse_all("http_hosts", hosts, |host| {
        let is_host = host.parse::<IpAddr>().is_ok() || is_name(host);
        if is_host { Ok(host.to_owned()) } else { Err("it must be a host name or address without scheme and port") }
    })
}

fn parse_all(
    setting: &'static str,
    values: Option<Vec<String>>,
    parse: impl Fn(&str) -> Result<String, &'static str>,
) -> Result<Vec<String>, ConfigError> {
    let invalid = |value: &str, reason: &str| {
        let value = format!("{value:?}");
        let reason = reason.to_owned();
        ConfigError::Invalid { setting, value, reason }
    };
    // Flags and variables may have spaces after commas. An empty variable is a list with one empty value.
    let values = values.iter().flatten().map(|value| value.trim()).filter(|value| !value.is_empty());
    values.map(|value| parse(value).map_err(|reason| invalid(value, reason))).collect()
}

/// Returns an origin as browsers send it (RFC 6454, section 6.2), except for the case of letters. The error says why
/// browsers never send it.
fn parse_origin(text: &str) -> Result<String, &'static str> {
    let Some((scheme, authority)) = text.split_once("://") else {
        return Err("it must be https://HOST or https://HOST:PORT; there is no wildcard");
    };
    if authority.contains(['/', '?', '#', '@']) {
        return Err("an origin ends with its host or port");
    }
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
        _ => (authority, None),
    };
    let default_port = if scheme.eq_ignore_ascii_case("https") { "443" } else { "80" };
    if port == Some(default_port) {
        return Err("browsers omit the default port of a scheme");
    }
    let port = port.map(|port| port.parse::<u16>().map_err(|_| "its port is not a number")).transpose()?;
    let host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(address) => address.parse().ok().map(|address| format!("[{}]", format_address(address))),
        None => is_name(host).then(|| host.to_owned()),
    };
    let host = host.ok_or("its host is not a name or address; non-ASCII names are written as xn--..")?;
    let port = port.map_or_else(String::new, |port| format!(":{port}"));
    Ok(format!("{scheme}://{host}{port}"))
}

/// Formats an address as browsers do.
fn format_address(address: IpAddr) -> String {
    match address {
        // `to_string` would write the last 32 bits as an IPv4 address.
        IpAddr::V6(address) if address.to_ipv4_mapped().is_some() => {
            let [.., high, low] = address.segments();
            format!("::ffff:{high:x}:{low:x}")
        }
        _ => address.to_string(),
    }
}

fn is_name(host: &str) -> bool {
    !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_origins_that_browsers_send() {
        for origin in [
            "https://x.example",
            "http://localhost:3000",
            "HTTPS://X.Example:8443",
            "http://127.0.0.1:443",
            "https://[::1]:8443",
            "http://[::1]",
            "capacitor://localhost",
        ] {
            assert_eq!(parse_origin(origin), Ok(origin.to_owned()));
        }
        for (origin, part) in [
            ("*", "no wildcard"),
            ("null", "no wildcard"),
            ("x.example", "https://HOST"),
            ("https://x.example/", "ends with"),
            ("https://x.example/app", "ends with"),
            ("https://x.example:443", "default port"),
            ("http://x.example:80", "default port"),
            ("https://x.example:", "not a number"),
            ("https://x.example:99999", "not a number"),
            ("https://*.example", "not a name"),
            ("https://", "not a name"),
            ("https://\u{fc}.example", "xn--"),
            ("https://x.example ", "not a name"),
        ] {
            let reason = parse_origin(origin).unwrap_err();
            assert!(reason.contains(part), "{origin}: {reason}");
        }
    }

    #[test]
    fn origins_get_the_notation_of_browsers() {
        for (origin, sent) in [
            ("https://[2001:db8:0:0:0:0:0:5]", "https://[2001:db8::5]"),
            ("https://[::ffff:10.0.0.1]:8443", "https://[::ffff:a00:1]:8443"),
            ("https://x.example:08443", "https://x.example:8443"),
        ] {
            assert_eq!(cors_origins(Some(vec![origin.to_owned()])).unwrap(), [sent]);
        }
    }

    #[test]
    fn spaces_after_commas_are_ignored() {
        let split = |list: &str| Some(list.split(',').map(str::to_owned).collect::<Vec<String>>());
        let origins = cors_origins(split("https://a.example, https://b.example")).unwrap();
        assert_eq!(origins, ["https://a.example", "https://b.example"]);
        assert_eq!(http_hosts(split("a.example, b.example")).unwrap(), ["a.example", "b.example"]);
    }

    #[test]
    fn rejects_hosts_with_scheme_or_port() {
        let accept = |host: &str| http_hosts(Some(vec!["fine.example".to_owned(), host.to_owned()]));
        for host in ["q.example", "10.0.0.1", "::1", "my_host"] {
            assert_eq!(accept(host).unwrap()[1], host);
        }
        assert_eq!(accept("").unwrap(), ["fine.example"]);
        for host in ["q.example:80", "http://q.example", "*", "q.example/"] {
            assert!(accept(host).unwrap_err().to_string().contains("http_hosts cannot be"), "{host}");
        }
    }
}
