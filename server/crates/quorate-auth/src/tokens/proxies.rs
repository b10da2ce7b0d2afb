//! The proxies for requests to identity providers, from the environment variables that `curl` reads.

use std::sync::LazyLock;

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

static PROXIES: LazyLock<Matcher> = LazyLock::new(Matcher::from_env);

/// Returns the proxy for this URL: that in `HTTPS_PROXY` or `ALL_PROXY`, unless `NO_PROXY` excludes the host.
pub(crate) fn proxy_for(url: &Uri) -> Option<Intercept> {
    PROXIES.intercept(url)
}
