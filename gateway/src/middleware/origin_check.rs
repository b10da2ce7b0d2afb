//! Rejects requests that a foreign web page may have sent: see [`Origins`].

use std::net::IpAddr;

use http::header::{HOST, HeaderMap, HeaderName, ORIGIN};
use http::request::Parts;

use crate::config::Origins;
use crate::console;
use crate::header::read_single;
use crate::middleware::cors::Cors;
use crate::problem::{Problem, Rejection};

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");

/// Rejects the request if its `Host` or its `Origin` is not allowed. `cors` contains the additional origins.
pub(crate) fn check(origins: &Origins, cors: &Cors, parts: &Parts) -> Result<(), Problem> {
    // HTTP/2 names the host in the target, HTTP/1.1 in a header. Only HTTP/1.0, which browsers do not use, has neither.
    let host = match parts.uri.authority() {
        Some(authority) => Some(authority.as_str()),
        None => {
            let host = read_single(&parts.headers, &HOST);
            host.map_err(|detail| Problem::rejection(Rejection::HostRefused, detail))?
        }
    };
    if let Origins::Only { hosts } = origins
        && let Some(host) = host
        && !host_of(host).is_some_and(|host| is_allowed(host, hosts))
    {
        let detail = format!("unknown host {host:?}: use localhost, or add the name to --http-hosts");
        return Err(Problem::rejection(Rejection::HostRefused, detail));
    }
    // These files are the same for all, and no secret. Browsers send `Origin` for a script module, so behind a proxy
    // that changes `Host`, the console could otherwise not even load to show the error.
    if parts.method.is_safe() && console::is_asset(parts.uri.path()) {
        return Ok(());
    }
    match origins {
        Origins::Any => {
            // The gateway may have any name, but a page may call only the host that it was loaded from.
            let target = host.and_then(host_of);
            check_origin(&parts.headers, cors, |host| target.is_some_and(|target| target.eq_ignore_ascii_case(host)))
        }
        Origins::Only { hosts } => check_origin(&parts.headers, cors, |host| is_allowed(host, hosts)),
    }
}

/// Rejects a request that a browser sends for a web page, unless `cors` allows the page's origin or `is_allowed_host`
/// allows the page's host.
fn check_origin(headers: &HeaderMap, cors: &Cors, is_allowed_host: impl Fn(&str) -> bool) -> Result<(), Problem> {
    if cors.allowed_origin(headers).is_some() {
        return Ok(());
    }
    let has_value =
        |name: &HeaderName, value: &str| headers.get(name).is_some_and(|actual| actual.as_bytes() == value.as_bytes());
    // The browser has compared the origins itself, which also works behind a proxy that changes `Host`. Pages cannot
    // set this header. Browsers send it only over TLS or to loopback, so a page cannot get it by DNS rebinding either.
    if has_value(&SEC_FETCH_SITE, "same-origin") {
        return Ok(());
    }
    let origin = read_single(headers, &ORIGIN);
    if let Some(origin) = origin.map_err(|detail| Problem::rejection(Rejection::OriginRefused, detail))? {
        // All sandboxed pages and local files have the origin `null`, which contains no host.
        let host = origin.split_once("://").and_then(|(_, host)| host_of(host));
        if host.is_some_and(is_allowed_host) {
            return Ok(());
        }
        let detail = format!(
            "requests from pages of {origin:?} are not allowed: add this origin to the setting cors_origins \
             (--cors-origins). If it is that of a proxy in front of this server, you can instead let the proxy pass \
             the header Host on; in nginx, that is `proxy_set_header Host $http_host;`"
        );
        return Err(Problem::rejection(Rejection::OriginRefused, detail));
    }
    // Browsers send some requests without `Origin`, for images for example. A link from another site is allowed.
    if has_value(&SEC_FETCH_SITE, "cross-site") && !has_value(&SEC_FETCH_MODE, "navigate") {
        return Err(Problem::rejection(Rejection::OriginRefused, "cross-site requests are not allowed"));
    }
    Ok(())
}

fn is_allowed(host: &str, hosts: &[String]) -> bool {
    let address: Option<IpAddr> = host.parse().ok();
    // The configuration may have another notation of the same IPv6 address.
    let is_same = |allowed: &String| match address {
        Some(address) => allowed.parse::<IpAddr>() == Ok(address),
        None => allowed.eq_ignore_ascii_case(host),
    };
    host.eq_ignore_ascii_case("localhost")
        || address.is_some_and(|address| address.is_loopback())
        || hosts.iter().any(is_same)
}

/// Returns `host` from `host`, `host:port`, `[address]` or `[address]:port`; `None` for any other form.
fn host_of(authority: &str) -> Option<&str> {
    let (host, rest) = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split_once(']')?,
        None => authority.split_at(authority.find(':').unwrap_or(authority.len())),
    };
    let is_port = |port: &str| port.bytes().all(|digit| digit.is_ascii_digit());
    (!host.is_empty() && (rest.is_empty() || rest.strip_prefix(':').is_some_and(is_port))).then_some(host)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;

    /// Returns the code of the problem if the request is rejected.
    fn verdict(lines: &[(&str, &str)]) -> Option<&'static str> {
        verdict_of(&Origins::Only { hosts: vec!["quorate.example".to_owned()] }, lines)
    }

    fn verdict_of(origins: &Origins, lines: &[(&str, &str)]) -> Option<&'static str> {
        let mut request = Request::builder().uri("/v1/znodes/a");
        for (name, value) in lines {
            request = request.header(*name, *value);
        }
        let (parts, ()) = request.body(()).unwrap().into_parts();
        let cors = Cors::new(vec!["https://page.example".to_owned()]);
        check(origins, &cors, &parts).err().map(|problem| problem.code())
    }

    #[test]
    fn unknown_hosts_are_rejected() {
        for host in [
            "localhost",
            "localhost:7180",
            "LocalHost:1",
            "127.0.0.1",
            "127.0.0.1:7180",
            "127.9.9.9",
            "[::1]",
            "[::1]:7180",
            "quorate.example",
            "Quorate.Example:443",
            "localhost:",
        ] {
            assert_eq!(verdict(&[("host", host)]), None, "{host}");
        }
        for host in [
            "evil.example",
            "evil.example:7180",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "0.0.0.0",
            "10.0.0.1",
            "[::2]",
            "[::1",
            "localhost:7180:1",
            "localhost@evil.example",
            "",
            ":7180",
            "user:pass@localhost",
            "evil.example:80@localhost",
        ] {
            assert_eq!(verdict(&[("host", host)]), Some("HOST_REFUSED"), "{host}");
        }
        assert_eq!(verdict(&[]), None);
        assert_eq!(verdict(&[("host", "localhost"), ("host", "evil.example")]), Some("HOST_REFUSED"));
    }

    #[test]
    fn configured_address_may_have_another_notation() {
        let origins = Origins::Only { hosts: vec!["2001:db8:0:0:0:0:0:5".to_owned()] };
        let verdict = |host, origin| verdict_of(&origins, &[("host", host), ("origin", origin)]);
        assert_eq!(verdict("[2001:db8::5]:7180", "http://[2001:db8::5]:7180"), None);
        assert_eq!(verdict("[2001:db8::6]:7180", "http://[2001:db8::5]:7180"), Some("HOST_REFUSED"));
    }

    #[test]
    fn unknown_origins_are_rejected() {
        let from = |origin| verdict(&[("host", "localhost:7180"), ("origin", origin)]);
        for origin in [
            "http://localhost:7180",
            "http://localhost:3000",
            "https://127.0.0.1",
            "http://[::1]:7180",
            "https://quorate.example",
        ] {
            assert_eq!(from(origin), None, "{origin}");
        }
        for origin in [
            "null",
            "",
            "https://evil.example",
            "http://localhost.evil.example",
            "localhost",
            "http://",
            "http://10.0.0.1:7180",
        ] {
            assert_eq!(from(origin), Some("ORIGIN_REFUSED"), "{origin}");
        }
        let local = ("origin", "http://localhost:7180");
        assert_eq!(verdict(&[("host", "localhost:7180"), local, local]), Some("ORIGIN_REFUSED"));
    }

    #[test]
    fn configured_origins_are_accepted() {
        for origins in [Origins::loopback(), Origins::Any] {
            let from = |origin| verdict_of(&origins, &[("host", "localhost"), ("origin", origin)]);
            assert_eq!(from("https://page.example"), None, "{origins:?}");
            assert_eq!(from("https://page.example:1"), Some("ORIGIN_REFUSED"), "{origins:?}");
            let to_other_host = [("host", "evil.example"), ("origin", "https://page.example")];
            let refused = (origins == Origins::loopback()).then_some("HOST_REFUSED");
            assert_eq!(verdict_of(&origins, &to_other_host), refused, "{origins:?}");
        }
    }

    #[test]
    fn cross_host_pages_are_rejected_with_any_host() {
        let verdict = |lines: &[(&str, &str)]| verdict_of(&Origins::Any, lines);
        assert_eq!(verdict(&[]), None);
        assert_eq!(verdict(&[("host", "10.0.0.1:7180")]), None);
        assert_eq!(verdict(&[("host", "any.example")]), None);
        let from = |origin| verdict(&[("host", "any.example:7180"), ("origin", origin)]);
        assert_eq!(from("http://any.example:7180"), None);
        assert_eq!(from("https://Any.Example"), None);
        for origin in ["https://evil.example", "http://localhost", "http://any.example.evil.example", "null", ""] {
            assert_eq!(from(origin), Some("ORIGIN_REFUSED"), "{origin}");
        }
        assert_eq!(verdict(&[("origin", "http://any.example")]), Some("ORIGIN_REFUSED"));
        let fetch = |mode| verdict(&[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", mode)]);
        assert_eq!((fetch("no-cors"), fetch("navigate")), (Some("ORIGIN_REFUSED"), None));
    }

    #[test]
    fn only_the_browsers_word_of_the_same_origin_replaces_the_comparison() {
        let from =
            |host, site| verdict(&[("host", host), ("origin", "https://proxy.example"), ("sec-fetch-site", site)]);
        assert_eq!(from("localhost", "same-origin"), None);
        assert_eq!(from("evil.example", "same-origin"), Some("HOST_REFUSED"));
        for site in ["same-site", "cross-site", "none", ""] {
            assert_eq!(from("localhost", site), Some("ORIGIN_REFUSED"), "{site}");
        }
    }

    #[test]
    fn cross_site_requests_may_only_navigate() {
        let fetch = |site, mode| verdict(&[("host", "localhost"), ("sec-fetch-site", site), ("sec-fetch-mode", mode)]);
        assert_eq!(fetch("cross-site", "no-cors"), Some("ORIGIN_REFUSED"));
        assert_eq!(fetch("cross-site", "navigate"), None);
        assert_eq!(fetch("same-origin", "cors"), None);
        assert_eq!(fetch("none", "navigate"), None);
    }
}
