//! `Login`: SASL with a password or with Kerberos, configured by a JAAS file and ZooKeeper's client properties.

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use quorate_auth::{SaslClient, SaslLogin, SaslPort};
use quorate_cli::print_message;
use quorate_server::config::jaas_path;
use tokio::time::timeout;

use super::connection::{Connection, SaslReply};
use super::properties::Properties;

const NO_ANSWER: &str = "the server has no SASL, or refused the login: its log says which";

pub(super) struct Login {
    sasl: SaslLogin,
    /// The principal of all servers; `None` if each has `service`, with its host name.
    principal: Option<String>,
    service: String,
    /// Whether the host name is that of the server's address, instead of that in the connect string.
    canonicalizes: bool,
}

pub(super) enum Outcome {
    Accepted,
    /// The connection continues without a login, for this reason.
    Skipped(String),
    /// The server closes the connection.
    Refused,
}

impl Login {
    /// Returns `None` without a login. As in Java, the client continues if the JAAS file cannot be used.
    pub(super) fn new(properties: &Properties) -> Option<Login> {
        let text = |key: &str| properties.get(key).map(String::as_str).filter(|value| !value.is_empty());
        let is_on = |key: &str| text(key).is_none_or(|value| value.eq_ignore_ascii_case("true"));
        if !is_on("zookeeper.sasl.client") {
            return None;
        }
        let file = text("java.security.auth.login.config")?;
        let file = jaas_path(file);
        let section = text("zookeeper.sasl.clientconfig");
        let sasl = read(file, section).unwrap_or_else(|reason| {
            print_message(format_args!("continuing without a login: {reason}"));
            None
        })?;
        Some(Login {
            sasl,
            principal: text("zookeeper.server.principal").map(str::to_owned),
            service: text("zookeeper.sasl.client.username").unwrap_or("zookeeper").to_owned(),
            canonicalizes: is_on("zookeeper.sasl.client.canonicalize.hostname"),
        })
    }

    /// Logs in at the server on `host`, before any other request. DNS and the KDC get at most `wait_max`.
    ///
    /// # Errors
    /// If the connection fails, or the server does not prove itself.
    pub(super) async fn run(&self, connection: &mut Connection, host: &str, wait_max: Duration) -> io::Result<Outcome> {
        let address = connection.peer();
        let begin = async {
            let principal = self.server_principal(host, address).await;
            SaslClient::begin(self.sasl.clone(), SaslPort::Clients, principal).await
        };
        let silent = |_| format!("no ticket within {wait_max:?}: check `kdc` of the realm in krb5.conf, and DNS");
        let (mut client, mut token) = match timeout(wait_max, begin).await.map_err(silent).flatten() {
            Ok(begun) => begun,
            Err(reason) => return Ok(Outcome::Skipped(reason)),
        };
        loop {
            let SaslReply::Token(answer) = connection.exchange_tokens(&token).await? else {
                return Ok(Outcome::Refused);
            };
            let next = match client.handle(answer.as_deref().unwrap_or_default()) {
                Ok(Some(next)) => next,
                Ok(None) => return Ok(Outcome::Accepted),
                // So answer servers without SASL, and those with `allowSaslFailedClients`.
                Err(_) if answer.is_none() => return Ok(Outcome::Skipped(NO_ANSWER.to_owned())),
                Err(reason) => return Err(io::Error::other(reason)),
            };
            token = next;
        }
    }

    async fn server_principal(&self, host: &str, address: IpAddr) -> String {
        if let Some(principal) = &self.principal {
            return principal.clone();
        }
        let looks_up = self.canonicalizes && matches!(self.sasl, SaslLogin::Kerberos(_));
        let canonical = if looks_up { canonical_name(address).await } else { None };
        format!("{}/{}", self.service, canonical.as_deref().unwrap_or(host))
    }
}

/// The default section may be missing, because servers and clients often share their options.
fn read(file: &Path, section: Option<&str>) -> Result<Option<SaslLogin>, String> {
    match (SaslLogin::read(file, section.unwrap_or("Client")).map_err(|error| error.to_string())?, section) {
        (None, Some(section)) => Err(format!("{}: the section {section} is missing", file.display())),
        (login, _) => Ok(login),
    }
}

/// Returns the name of an address if, as Java demands, the name also leads to the address.
async fn canonical_name(address: IpAddr) -> Option<String> {
    let name = tokio::task::spawn_blocking(move || dns_lookup::lookup_addr(&address)).await.ok()?.ok()?;
    let leads_back = tokio::net::lookup_host((name.as_str(), 0)).await.ok()?.any(|found| found.ip() == address);
    leads_back.then_some(name)
}
