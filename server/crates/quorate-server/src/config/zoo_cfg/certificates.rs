//! Translates ZooKeeper's key stores and trust stores.

use std::path::PathBuf;

use quorate_net::tls::{ClientVerification, Password, Store, TlsFiles};
use quorate_peers::{NameCheck, PeerTlsFiles};

use super::Properties;

/// Returns the certificates of the API for ZooKeeper's clients; `None` without a key store.
pub(super) fn api_files(properties: &Properties) -> Result<Option<TlsFiles>, String> {
    let Some(keys) = find_store(properties, "ssl.keyStore") else { return Ok(None) };
    let trusted = find_store(properties, "ssl.server.trustStore").or_else(|| find_store(properties, "ssl.trustStore"));
    let is_required = match properties.get("ssl.clientAuth").map(|text| text.to_ascii_lowercase()).as_deref() {
        None | Some("need" | "") => true,
        Some("want") => false,
        Some("none") => return Ok(Some(TlsFiles { cert: keys.clone(), key: keys, clients: None })),
        Some(other) => return Err(format!("ssl.clientAuth cannot be {other:?}: use need, want or none")),
    };
    let reason = "client certificates are verified with ssl.trustStore.location, which is missing; set it, or set \
                  ssl.clientAuth to none";
    let clients = ClientVerification { ca: trusted.ok_or(reason)?, is_required };
    Ok(Some(TlsFiles { cert: keys.clone(), key: keys, clients: Some(clients) }))
}

/// Returns the certificates for connections between servers.
pub(super) fn peer_files(properties: &Properties) -> Result<PeerTlsFiles, String> {
    let store = |name: &str| find_store(properties, name).ok_or_else(|| format!("sslQuorum needs {name}.location"));
    let keys = store("ssl.quorum.keyStore")?;
    let ca = store("ssl.quorum.trustStore")?;
    let caller_ca = find_store(properties, "ssl.quorum.server.trustStore");
    let verifies_callers =
        properties.get("ssl.quorum.clientHostnameVerification").is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let name_check =
        match properties.get("ssl.quorum.hostnameVerification").map(|text| text.to_ascii_lowercase()).as_deref() {
            None | Some("true" | "") if verifies_callers => NameCheck::Mutual,
            None | Some("true" | "") => NameCheck::Dialed,
            Some("false") => NameCheck::Off,
            Some(other) => {
                return Err(format!("ssl.quorum.hostnameVerification cannot be {other:?}: use true or false"));
            }
        };
    Ok(PeerTlsFiles { cert: keys.clone(), key: keys, ca, caller_ca, name_check, accepts_common_name: true })
}

/// Returns a warning if zoo.cfg does not say whether servers verify the host names of servers that connect to them.
/// ZooKeeper's documentation says that they do by default.
pub(super) fn caller_warning(properties: &Properties) -> Option<String> {
    let is_set = properties.get("ssl.quorum.clientHostnameVerification").is_some_and(|value| !value.is_empty());
    let warning = "a client with any certificate of the CA in ssl.quorum.trustStore.location can connect as a server: \
                   set ssl.quorum.clientHostnameVerification=true";
    (!is_set).then(|| warning.to_owned())
}

/// Returns the key store or trust store whose properties begin with `name`; `None` without `name.location`.
#[must_use]
pub fn find_store(properties: &Properties, name: &str) -> Option<Store> {
    let text = |key: &str| properties.get(&format!("{name}.{key}")).filter(|value| !value.is_empty());
    let in_file = || text("passwordPath").map(|path| Password::InFile(PathBuf::from(path)));
    let password = text("password").map(|password| Password::Text(password.clone())).or_else(in_file);
    Some(Store { path: PathBuf::from(text("location")?), password })
}
