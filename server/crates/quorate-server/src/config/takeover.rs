//! Settings for taking over a running ZooKeeper ensemble.

use std::path::PathBuf;

use clap::Args;
use quorate_auth::SaslLogin;
use quorate_net::tls::Store;
use quorate_peers::{NameCheck, PeerTlsFiles};
use quorate_takeover::{RuleCheck, TakeoverConfig};
use quorate_types::limits::HIGHEST_SESSION_TIMEOUT_MS;
use serde::Deserialize;

use super::zookeeper::MESSAGE_BYTES_MAX;
use super::{ConfigError, ZooKeeperConfig, check, text_list};

/// Settings of a takeover from one source.
#[derive(Args, Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
pub struct TakeoverSettings {
    /// Follow a running ZooKeeper ensemble, read-only until `quorate takeover`: each of its servers with the first port
    /// of its line `server.N`. Needs empty data directories at first [default: none]
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER", value_delimiter = ',', value_name = "HOST:PORT,..")]
    #[serde(deserialize_with = "text_list::read")]
    pub follow_zookeeper: Option<Vec<String>>,

    /// Certificate for following a ZooKeeper with `sslQuorum`, in PEM, followed by intermediate certificates
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER_CERT", value_name = "FILE")]
    pub follow_zookeeper_cert: Option<PathBuf>,

    /// Private key of the certificate in `follow_zookeeper_cert`, in PEM
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER_KEY", value_name = "FILE")]
    pub follow_zookeeper_key: Option<PathBuf>,

    /// CA certificate for verifying ZooKeeper's servers, in PEM
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER_CA", value_name = "FILE")]
    pub follow_zookeeper_ca: Option<PathBuf>,

    /// Whether the certificate of ZooKeeper's leader must be valid for its host in `follow_zookeeper`
    /// (`ssl.quorum.hostnameVerification`) [default: true]
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER_NAMES", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub follow_zookeeper_names: Option<bool>,

    /// JAAS file with the section `QuorumLearner`, for following a ZooKeeper with `quorum.auth.enableSasl`
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER_LOGIN_FILE", value_name = "FILE")]
    pub follow_zookeeper_login_file: Option<PathBuf>,

    /// Principal of ZooKeeper's servers, if they use Kerberos (`quorum.auth.kerberos.servicePrincipal`). `_HOST` stands
    /// for each host in `follow_zookeeper` [default: zkquorum/localhost]
    #[arg(long, env = "QUORATE_FOLLOW_ZOOKEEPER_PRINCIPAL", value_name = "PRINCIPAL")]
    pub follow_zookeeper_principal: Option<String>,

    /// ZooKeeper's client ports, to which the clients at `zookeeper` are relayed until `quorate takeover` [default:
    /// none]
    #[arg(long, env = "QUORATE_RELAY_ZOOKEEPER", value_delimiter = ',', value_name = "HOST:PORT,..")]
    #[serde(deserialize_with = "text_list::read")]
    pub relay_zookeeper: Option<Vec<String>>,

    /// The same for the clients at `zookeeper_tls`, whose TLS ends at ZooKeeper until then [default: none]
    #[arg(long, env = "QUORATE_RELAY_ZOOKEEPER_TLS", value_delimiter = ',', value_name = "HOST:PORT,..")]
    #[serde(deserialize_with = "text_list::read")]
    pub relay_zookeeper_tls: Option<Vec<String>>,
}

impl TakeoverSettings {
    /// Fills unset fields from `other`.
    pub(super) fn or(self, other: TakeoverSettings) -> TakeoverSettings {
        TakeoverSettings {
            follow_zookeeper: self.follow_zookeeper.or(other.follow_zookeeper),
            follow_zookeeper_cert: self.follow_zookeeper_cert.or(other.follow_zookeeper_cert),
            follow_zookeeper_key: self.follow_zookeeper_key.or(other.follow_zookeeper_key),
            follow_zookeeper_ca: self.follow_zookeeper_ca.or(other.follow_zookeeper_ca),
            follow_zookeeper_names: self.follow_zookeeper_names.or(other.follow_zookeeper_names),
            follow_zookeeper_login_file: self.follow_zookeeper_login_file.or(other.follow_zookeeper_login_file),
            follow_zookeeper_principal: self.follow_zookeeper_principal.or(other.follow_zookeeper_principal),
            relay_zookeeper: self.relay_zookeeper.or(other.relay_zookeeper),
            relay_zookeeper_tls: self.relay_zookeeper_tls.or(other.relay_zookeeper_tls),
        }
    }

    pub(super) fn follows(&self) -> bool {
        self.follow_zookeeper.as_ref().is_some_and(|addresses| !addresses.is_empty())
    }

    /// Validates the settings. `api` has this server's own addresses for ZooKeeper's clients.
    pub(super) fn complete(self, api: &ZooKeeperConfig, has_auth_file: bool) -> Result<TakeoverConfig, ConfigError> {
        let name_check = if self.follow_zookeeper_names == Some(false) { NameCheck::Off } else { NameCheck::Dialed };
        let tls = match [self.follow_zookeeper_cert, self.follow_zookeeper_key, self.follow_zookeeper_ca] {
            [None, None, None] => None,
            [Some(cert), Some(key), Some(ca)] => {
                let [cert, key, ca] = [cert, key, ca].map(Store::from);
                Some(PeerTlsFiles { cert, key, ca, caller_ca: None, name_check, accepts_common_name: true })
            }
            _ => {
                let reason = "follow_zookeeper_cert, follow_zookeeper_key and follow_zookeeper_ca must be set together";
                return Err(ConfigError::Invalid {
                    setting: "follow_zookeeper_cert",
                    value: "incomplete".to_owned(),
                    reason: reason.to_owned(),
                });
            }
        };
        let config = TakeoverConfig {
            follow: addresses("follow_zookeeper", self.follow_zookeeper)?,
            tls,
            login: self.follow_zookeeper_login_file.as_deref().map(SaslLogin::of_learner).transpose()?,
            principal: self.follow_zookeeper_principal,
            relay: addresses("relay_zookeeper", self.relay_zookeeper)?,
            relay_tls: addresses("relay_zookeeper_tls", self.relay_zookeeper_tls)?,
            ..TakeoverConfig::default()
        };
        let reason =
            "the other settings of a takeover need it: list the first port of each line `server.N` of ZooKeeper";
        check("follow_zookeeper", "missing", !config.follow.is_empty() || config == TakeoverConfig::default(), reason)?;
        let listener = api.plain_address;
        let tls_listener = api.encrypted.as_ref().map(|encrypted| encrypted.address);
        for (setting, targets) in [("relay_zookeeper", &config.relay), ("relay_zookeeper_tls", &config.relay_tls)] {
            for target in targets {
                let is_own = [listener, tls_listener].iter().flatten().any(|own| leads_to(target, *own));
                check(setting, target, !is_own, "that is this server's own address: name ZooKeeper's new clientPort")?;
            }
        }
        Ok(TakeoverConfig { listener, tls_listener, rules: rules(&api.api, has_auth_file), ..config })
    }
}

/// An auth file decides about logins by itself.
fn rules(api: &quorate_zookeeper::Config, has_auth_file: bool) -> RuleCheck {
    RuleCheck {
        skips_acls: api.skips_acls,
        has_sasl: has_auth_file || api.logins.sasl_users.is_some(),
        requires_login: has_auth_file || !api.logins.required_schemes.is_empty(),
        message_bytes_max: Some(api.message_bytes_max).filter(|max| (*max as u64) < MESSAGE_BYTES_MAX),
        session_timeout_ms_max: Some(*api.session_timeout_ms.end()).filter(|max| *max < HIGHEST_SESSION_TIMEOUT_MS),
        refused_words: RuleCheck::WORDS.into_iter().filter(|word| !api.allows_word(word)).collect(),
    }
}

fn addresses(setting: &'static str, list: Option<Vec<String>>) -> Result<Vec<String>, ConfigError> {
    let list = list.unwrap_or_default();
    for address in &list {
        let is_valid = address.rsplit_once(':').is_some_and(|(host, port)| {
            !host.is_empty() && (!host.contains(':') || host.starts_with('[')) && port.parse::<u16>().is_ok()
        });
        check(setting, address, is_valid, "it must be HOST:PORT, with one port")?;
    }
    Ok(list)
}

/// Whether a connection to `target` surely reaches the listener at `own`.
fn leads_to(target: &str, own: std::net::SocketAddr) -> bool {
    target.replacen("localhost:", "127.0.0.1:", 1).parse().is_ok_and(|target: std::net::SocketAddr| {
        target.port() == own.port()
            && (target.ip() == own.ip() || target.ip().is_loopback() && own.ip().is_unspecified())
    })
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::super::toml_settings::parse_toml;

    fn resolve(text: &str) -> Result<super::TakeoverConfig, String> {
        let settings: Settings = parse_toml(text).ok().unwrap();
        settings.complete(None).map(|config| config.takeover).map_err(|error| error.to_string())
    }

    #[test]
    fn addresses_are_kept_as_written() {
        let text = "follow_zookeeper = ['a.example:2888', '[::1]:2888']\nrelay_zookeeper = ['localhost:12181']";
        let config = resolve(text).unwrap();
        assert_eq!(config.follow, ["a.example:2888", "[::1]:2888"]);
        assert_eq!(config.relay, ["localhost:12181"]);
    }

    #[test]
    fn principal_may_have_the_host_of_each_server() {
        let follow = "follow_zookeeper = ['A.example:2888']";
        assert_eq!(resolve(follow).unwrap().principal_at("A.example:2888"), "zkquorum/localhost");
        let config = resolve(&format!("{follow}\nfollow_zookeeper_principal = 'zk/_HOST@REALM'")).unwrap();
        assert_eq!(config.principal_at("A.example:2888"), "zk/A.example@REALM");
    }

    #[test]
    fn mistakes_are_named() {
        let follow = "follow_zookeeper = ['a.example:2888']\n";
        for (text, expected) in [
            ("follow_zookeeper = ['a.example:2888:3888']".to_owned(), "with one port"),
            ("follow_zookeeper = ['a.example']".to_owned(), "HOST:PORT"),
            ("relay_zookeeper = ['a.example:2181']".to_owned(), "the other settings of a takeover need it"),
            (format!("{follow}relay_zookeeper = ['localhost:2181']"), "this server's own address"),
            (format!("{follow}follow_zookeeper_ca = 'ca.pem'"), "must be set together"),
        ] {
            let error = resolve(&text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
