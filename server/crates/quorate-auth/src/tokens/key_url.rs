//! `KeyUrl`: the URL of public keys. Without TLS, any machine on the way could replace the keys, so `http` is only for
//! servers on the same machine.

use std::fmt;
use std::net::IpAddr;

use http::Uri;
use http::uri::{Authority, Scheme};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyUrl {
    pub(crate) authority: Authority,
    /// With the query, if there is one.
    pub(crate) path: String,
    pub(crate) has_tls: bool,
}

impl KeyUrl {
    pub(crate) fn parse(text: &str) -> Result<KeyUrl, String> {
        let url: Uri = text.parse().map_err(|_| "it is not a URL".to_owned())?;
        let authority = url.authority().cloned().ok_or_else(|| "the URL has no host".to_owned())?;
        if authority.as_str().contains('@') {
            return Err("a URL must not contain a password: use keys_token_file".to_owned());
        }
        // `Uri` does not check the port.
        let after_host = authority.as_str().strip_prefix(authority.host());
        if !matches!(after_host, Some("" | ":")) && authority.port_u16().is_none() {
            tracing::warn!(url = text, "invalid port in the URL of keys: the default port is used");
        }
        let has_tls = match url.scheme() {
            Some(scheme) if *scheme == Scheme::HTTPS => true,
            Some(scheme) if *scheme == Scheme::HTTP => false,
            _ => return Err(format!("{text:?} must start with https://")),
        };
        // Unlike `as_str`, `to_string` adds the `/` that is missing in `https://a.example?v=1`.
        let path = url.path_and_query().map_or_else(|| "/".to_owned(), |path| path.to_string());
        let url = KeyUrl { authority, path, has_tls };
        if !has_tls && !is_loopback(url.host()) {
            return Err(format!("{text:?} must start with https://: http:// is only for loopback addresses"));
        }
        Ok(url)
    }

    /// The host name or address, without the brackets of an IPv6 address.
    pub(crate) fn host(&self) -> &str {
        let host = self.authority.host();
        host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
    }

    pub(crate) fn port(&self) -> u16 {
        self.authority.port_u16().unwrap_or(if self.has_tls { 443 } else { 80 })
    }

    /// Whether both URLs are of the same server.
    pub(crate) fn has_origin_of(&self, other: &KeyUrl) -> bool {
        let origin = |url: &KeyUrl| (url.has_tls, url.host().to_ascii_lowercase(), url.port());
        origin(self) == origin(other)
    }
}

impl fmt::Display for KeyUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.has_tls { "https" } else { "http" };
        write!(f, "{scheme}://{}{}", self.authority, self.path)
    }
}

fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_needs_no_tls() {
        for valid in ["https://a.example/keys?v=1", "http://127.0.0.1:81/keys", "http://[::1]/", "http://localhost/a"] {
            assert_eq!(KeyUrl::parse(valid).unwrap().to_string(), valid);
        }
        for (invalid, part) in [
            ("http://a.example/keys", "https://"),
            ("http://10.0.0.1/keys", "https://"),
            ("http://localhost.example/keys", "https://"),
            ("ftp://a.example/keys", "https://"),
            ("https://me:secret@a.example/keys", "keys_token_file"),
            ("https://", "not a URL"),
        ] {
            let error = KeyUrl::parse(invalid).unwrap_err();
            assert!(error.contains(part) && !error.contains("secret"), "{invalid}: {error}");
        }
    }

    #[test]
    fn default_port_replaces_missing_and_invalid_ones() {
        for (url, port) in [
            ("https://a.example:/", 443),
            ("https://[::1]/", 443),
            ("http://[::1]/", 80),
            ("https://[::1]:65535/", 65535),
            ("https://a.example:99999/keys", 443),
        ] {
            assert_eq!(KeyUrl::parse(url).unwrap().port(), port, "{url}");
        }
    }

    #[test]
    fn path_begins_with_a_slash() {
        for (text, path) in [("https://a.example", "/"), ("https://a.example?v=1", "/?v=1")] {
            assert_eq!(KeyUrl::parse(text).unwrap().path, path);
        }
    }

    #[test]
    fn origin_is_scheme_host_and_port() {
        let parse = |text| KeyUrl::parse(text).unwrap();
        let url = parse("https://a.example/keys");
        assert_eq!((url.host(), url.port()), ("a.example", 443));
        assert_eq!((parse("http://[::1]:8/").host(), parse("http://[::1]:8/").port()), ("::1", 8));
        assert!(url.has_origin_of(&parse("https://A.example:443/other")));
        assert!(!url.has_origin_of(&parse("https://a.example:444/keys")));
        assert!(!url.has_origin_of(&parse("https://b.example/keys")));
    }
}
