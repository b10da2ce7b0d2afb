//! Settings of the ZooKeeper API.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use quorate_auth::Logins;
use quorate_jute::frame;
use quorate_net::tls::TlsFiles;
use quorate_types::limits::{HIGHEST_SESSION_TIMEOUT_MS, SESSION_TIMEOUT_MS_MIN};
use quorate_zookeeper::AllowedWords;
use serde::Deserialize;

use super::{ConfigError, NONE, Size, check, monitoring_address, resolve_address, text_list};

/// Default address for ZooKeeper's clients.
const ADDRESS: &str = "127.0.0.1:2181";

/// Default limits of session timeouts in ticks, as in ZooKeeper.
const SESSION_TICKS: [u32; 2] = [2, 20];

/// Highest value of `zookeeper_message_bytes`: many connections have messages in memory at the same time.
pub(super) const MESSAGE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Settings of the ZooKeeper API from one source. The names in parentheses are those in `zoo.cfg`.
#[derive(Args, Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
pub struct ZooKeeperSettings {
    /// Address for ZooKeeper's clients; port 0 is any free port, `none` disables it (`clientPort`) [default:
    /// 127.0.0.1:2181]
    #[arg(long, env = "QUORATE_ZOOKEEPER", value_name = "ADDRESS:PORT")]
    pub zookeeper: Option<String>,

    /// Second address for ZooKeeper's clients, with TLS and the certificate of `tls_cert` (`secureClientPort`)
    /// [default: none]
    #[arg(long, env = "QUORATE_ZOOKEEPER_TLS", value_name = "ADDRESS:PORT")]
    pub zookeeper_tls: Option<String>,

    /// Address for metrics with ZooKeeper's names, for Prometheus, without TLS and credentials
    /// (`metricsProvider.httpPort`) [default: none]
    #[arg(long, env = "QUORATE_ZOOKEEPER_METRICS", value_name = "ADDRESS:PORT")]
    pub zookeeper_metrics: Option<String>,

    /// The `zoo.cfg` of a ZooKeeper that this server replaces. Its rules for clients apply here, too, unless a setting
    /// overrides them; its addresses, directories and servers do not [default: none]
    #[arg(long, env = "QUORATE_ZOOKEEPER_CONFIG", value_name = "FILE")]
    pub zookeeper_config: Option<PathBuf>,

    /// ZooKeeper's tick in milliseconds, from which the default session timeouts follow (`tickTime`) [default: 2000]
    #[arg(long, env = "QUORATE_ZOOKEEPER_TICK_MS", value_name = "MS")]
    pub zookeeper_tick_ms: Option<u32>,

    /// Minimum session timeout of ZooKeeper's clients, in milliseconds (`minSessionTimeout`) [default: 2 ticks]
    #[arg(long, env = "QUORATE_ZOOKEEPER_SESSION_TIMEOUT_MS_MIN", value_name = "MS")]
    pub zookeeper_session_timeout_ms_min: Option<u32>,

    /// Maximum session timeout of ZooKeeper's clients, in milliseconds (`maxSessionTimeout`) [default: 20 ticks]
    #[arg(long, env = "QUORATE_ZOOKEEPER_SESSION_TIMEOUT_MS_MAX", value_name = "MS")]
    pub zookeeper_session_timeout_ms_max: Option<u32>,

    /// Maximum message size; clients that send longer ones are disconnected (`jute.maxbuffer`) [default: 1048575]
    #[arg(long, env = "QUORATE_ZOOKEEPER_MESSAGE_BYTES", value_name = "SIZE")]
    pub zookeeper_message_bytes: Option<Size>,

    /// Maximum connections of ZooKeeper's clients from one address; 0: no limit (`maxClientCnxns`) [default: 60]
    #[arg(long, env = "QUORATE_ZOOKEEPER_CONNECTIONS_PER_ADDRESS", value_name = "COUNT")]
    pub zookeeper_connections_per_address: Option<usize>,

    /// Enabled four-letter words besides `srvr`, separated by commas; `*` for all (`4lw.commands.whitelist`) [default:
    /// none]
    #[arg(long, env = "QUORATE_ZOOKEEPER_WORDS", value_delimiter = ',', value_name = "WORD,..")]
    #[serde(deserialize_with = "text_list::read")]
    pub zookeeper_words: Option<Vec<String>>,

    /// Digest of the super user, who bypasses ACLs: `super:` and the Base64 of the SHA-1 of `super:PASSWORD`
    /// (`DigestAuthenticationProvider.superDigest`) [default: none]
    #[arg(long, env = "QUORATE_ZOOKEEPER_SUPER_DIGEST", value_name = "DIGEST")]
    pub zookeeper_super_digest: Option<String>,

    /// Without a quorum, serve reads to clients that accept read-only servers (`readonlymode.enabled`) [default: false]
    #[arg(long, env = "QUORATE_ZOOKEEPER_READ_ONLY", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub zookeeper_read_only: Option<bool>,

    /// Allow ZooKeeper's clients to change the membership (`reconfigEnabled`) [default: false]
    #[arg(long, env = "QUORATE_ZOOKEEPER_RECONFIG", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub zookeeper_reconfig: Option<bool>,

    /// Allow the scheme `digest`. Only in a `zoo.cfg` (`DigestAuthenticationProvider.enabled`).
    #[arg(skip)]
    #[serde(skip)]
    pub digests: Option<bool>,

    /// Users of SASL, and the authentication that clients need. Only in a `zoo.cfg`
    /// (`java.security.auth.login.config`, `enforce.auth.schemes`).
    #[arg(skip)]
    #[serde(skip)]
    pub logins: Option<Logins>,

    /// Allow znodes with a time to live. Only in a `zoo.cfg` (`extendedTypesEnabled`).
    #[arg(skip)]
    #[serde(skip)]
    pub ttls: Option<bool>,

    /// Check no ACLs. Only in a `zoo.cfg` (`skipACL`).
    #[arg(skip)]
    #[serde(skip)]
    pub skip_acls: Option<bool>,
}

/// Complete settings of the ZooKeeper API. Without any address, the API is disabled.
#[derive(Clone, Debug, PartialEq)]
pub struct ZooKeeperConfig {
    /// Address without TLS.
    pub plain_address: Option<SocketAddr>,
    /// Address with TLS.
    pub encrypted: Option<EncryptedAddress>,
    /// Address for metrics with ZooKeeper's names.
    pub metrics: Option<SocketAddr>,
    pub api: quorate_zookeeper::Config,
}

#[derive(Clone, Debug, PartialEq)]
pub struct EncryptedAddress {
    pub address: SocketAddr,
    /// Certificates for [`Acceptor::zookeeper`](quorate_net::tls::Acceptor::zookeeper).
    pub files: TlsFiles,
    /// TLS 1.2 is not accepted.
    pub requires_tls13: bool,
}

impl ZooKeeperSettings {
    /// Fills unset fields from `other`.
    pub(super) fn or(self, other: ZooKeeperSettings) -> ZooKeeperSettings {
        ZooKeeperSettings {
            zookeeper: self.zookeeper.or(other.zookeeper),
            zookeeper_tls: self.zookeeper_tls.or(other.zookeeper_tls),
            zookeeper_metrics: self.zookeeper_metrics.or(other.zookeeper_metrics),
            zookeeper_config: self.zookeeper_config.or(other.zookeeper_config),
            zookeeper_tick_ms: self.zookeeper_tick_ms.or(other.zookeeper_tick_ms),
            zookeeper_session_timeout_ms_min: self
                .zookeeper_session_timeout_ms_min
                .or(other.zookeeper_session_timeout_ms_min),
            zookeeper_session_timeout_ms_max: self
                .zookeeper_session_timeout_ms_max
                .or(other.zookeeper_session_timeout_ms_max),
            zookeeper_message_bytes: self.zookeeper_message_bytes.or(other.zookeeper_message_bytes),
            zookeeper_connections_per_address: self
                .zookeeper_connections_per_address
                .or(other.zookeeper_connections_per_address),
            zookeeper_words: self.zookeeper_words.or(other.zookeeper_words),
            zookeeper_super_digest: self.zookeeper_super_digest.or(other.zookeeper_super_digest),
            zookeeper_read_only: self.zookeeper_read_only.or(other.zookeeper_read_only),
            zookeeper_reconfig: self.zookeeper_reconfig.or(other.zookeeper_reconfig),
            digests: self.digests.or(other.digests),
            logins: self.logins.or(other.logins),
            ttls: self.ttls.or(other.ttls),
            skip_acls: self.skip_acls.or(other.skip_acls),
        }
    }

    /// Validates the settings. `files` has the certificates of the APIs. With `allow_remote`, unauthenticated clients
    /// may connect from other hosts. With `has_authentication`, the auth file permits nothing to such clients.
    pub(super) fn complete(
        self,
        files: Option<&TlsFiles>,
        allow_remote: bool,
        has_authentication: bool,
    ) -> Result<ZooKeeperConfig, ConfigError> {
        let plain_address = match self.zookeeper.as_deref().unwrap_or(ADDRESS) {
            NONE => None,
            // Client certificates and tokens do not allow remote clients here: without TLS, no certificate is verified,
            // and tokens could be read on the network.
            address => Some(api_address("zookeeper", address, allow_remote)?),
        };
        let encrypted = match (self.zookeeper_tls.as_deref(), files) {
            (None | Some(NONE), _) => None,
            (Some(address), Some(files)) => {
                let allow_remote =
                    allow_remote || has_authentication || super::requires_client_certificates(Some(files));
                Some(EncryptedAddress {
                    address: api_address("zookeeper_tls", address, allow_remote)?,
                    files: files.clone(),
                    requires_tls13: false,
                })
            }
            (Some(address), None) => {
                let reason = "TLS needs a certificate and its key: set tls_cert and tls_key, or ssl.keyStore.location \
                              in a zoo.cfg";
                return Err(ConfigError::Invalid {
                    setting: "zookeeper_tls",
                    value: address.to_owned(),
                    reason: reason.to_owned(),
                });
            }
        };
        let metrics = monitoring_address("zookeeper_metrics", self.zookeeper_metrics.as_deref())?;
        Ok(ZooKeeperConfig { plain_address, encrypted, metrics, api: self.complete_api()? })
    }

    fn complete_api(self) -> Result<quorate_zookeeper::Config, ConfigError> {
        let defaults = quorate_zookeeper::Config::default();
        let tick_ms = self.zookeeper_tick_ms.unwrap_or(defaults.tick_ms);
        check("zookeeper_tick_ms", tick_ms, (1..=60_000).contains(&tick_ms), "it must be 1 to 60000")?;
        let [min, max] = SESSION_TICKS
            .map(|ticks| tick_ms.saturating_mul(ticks).clamp(SESSION_TIMEOUT_MS_MIN, HIGHEST_SESSION_TIMEOUT_MS));
        let min = self.zookeeper_session_timeout_ms_min.unwrap_or(min);
        let max = self.zookeeper_session_timeout_ms_max.unwrap_or(max.max(min));
        let reason = format!("it must be {SESSION_TIMEOUT_MS_MIN} to {HIGHEST_SESSION_TIMEOUT_MS}");
        let possible = SESSION_TIMEOUT_MS_MIN..=HIGHEST_SESSION_TIMEOUT_MS;
        check("zookeeper_session_timeout_ms_min", min, possible.contains(&min), &reason)?;
        check("zookeeper_session_timeout_ms_max", max, possible.contains(&max), &reason)?;
        let reason = format!("it must be at least the minimum timeout, {min}");
        check("zookeeper_session_timeout_ms_max", max, min <= max, &reason)?;
        let bytes = self.zookeeper_message_bytes.map_or(frame::BYTES_MAX as u64, |size| size.0);
        let reason = "it must be 1KiB to 64MiB";
        check("zookeeper_message_bytes", bytes, (1024..=MESSAGE_BYTES_MAX).contains(&bytes), reason)?;
        Ok(quorate_zookeeper::Config {
            session_timeout_ms: min..=max,
            message_bytes_max: bytes as usize,
            connections_per_address_max: self
                .zookeeper_connections_per_address
                .unwrap_or(defaults.connections_per_address_max),
            unauthenticated_max: defaults.unauthenticated_max,
            words: self.zookeeper_words.map_or(Ok(defaults.words), parse_words)?,
            super_digest: self.zookeeper_super_digest.map(check_super_digest).transpose()?,
            // The server reads the password when it has locked its data directory.
            operator_digest: None,
            serves_read_only: self.zookeeper_read_only.unwrap_or(defaults.serves_read_only),
            allows_reconfig: self.zookeeper_reconfig.unwrap_or(defaults.allows_reconfig),
            allows_digests: self.digests.unwrap_or(defaults.allows_digests),
            logins: self.logins.unwrap_or_default(),
            allows_ttls: self.ttls.unwrap_or(defaults.allows_ttls),
            skips_acls: self.skip_acls.unwrap_or(defaults.skips_acls),
            tick_ms,
        })
    }
}

fn api_address(setting: &'static str, text: &str, allow_remote: bool) -> Result<SocketAddr, ConfigError> {
    let address = resolve_address(setting, text)?;
    let reason = "clients on other hosts could read and change every znode that no ACL protects; use a loopback \
                  address, use zookeeper_tls with tls_client_ca or tokens, or set --insecure if the network is trusted";
    check(setting, text, allow_remote || address.ip().is_loopback(), reason)?;
    Ok(address)
}

fn parse_words(words: Vec<String>) -> Result<AllowedWords, ConfigError> {
    let words: Vec<String> =
        words.into_iter().map(|word| word.trim().to_owned()).filter(|word| !word.is_empty()).collect();
    if words.iter().any(|word| word == "*") {
        return Ok(AllowedWords::All);
    }
    let is_word = |word: &&String| word.len() == 4 && word.bytes().all(|letter| letter.is_ascii_lowercase());
    let wrong = words.iter().find(|word| !is_word(word));
    check("zookeeper_words", wrong.map_or("", String::as_str), wrong.is_none(), "use words of four letters, or `*`")?;
    Ok(AllowedWords::Only(words))
}

/// Validates the digest at startup, because otherwise a typo would be noticed only when the super user is needed.
fn check_super_digest(digest: String) -> Result<String, ConfigError> {
    const SHA1_BASE64_LENGTH: usize = 28;
    let is_hash = |hash: &str| hash.len() == SHA1_BASE64_LENGTH && hash.ends_with('=');
    let is_digest = digest.split_once(':').is_some_and(|(name, hash)| !name.is_empty() && is_hash(hash));
    let reason = "it must be NAME: and the Base64 of the SHA-1 of NAME:PASSWORD, 28 characters";
    // The error does not show the value, which may be the password.
    check("zookeeper_super_digest", "this value", is_digest, reason)?;
    Ok(digest)
}

#[cfg(test)]
mod tests {
    use crate::config::tests::resolve;

    #[test]
    fn listens_on_2181_by_default() {
        let config = |arguments: &[&str]| resolve(arguments).unwrap().zookeeper;
        let check = |arguments: &[&str], expected: Option<&str>| {
            let expected = expected.map(|address| address.parse().unwrap());
            assert_eq!(config(arguments).plain_address, expected, "{arguments:?}");
        };
        check(&[], Some("127.0.0.1:2181"));
        check(&["--zookeeper", "127.0.0.1:0"], Some("127.0.0.1:0"));
        check(&["--zookeeper", "none"], None);
        assert_eq!(config(&[]).encrypted, None);
        assert_eq!(config(&[]).api, quorate_zookeeper::Config::default());
    }

    #[test]
    fn client_certificates_do_not_open_the_plain_address() {
        let tls = ["--tls-cert", "c", "--tls-key", "k", "--tls-client-ca", "a"];
        let with = |more: &[&str]| resolve(&[&tls[..], more].concat());
        assert!(with(&["--zookeeper", "0.0.0.0:2181"]).unwrap_err().contains("--insecure"));
        assert!(with(&["--zookeeper", "0.0.0.0:2181", "--insecure"]).is_ok());
        let config = with(&["--zookeeper-tls", "0.0.0.0:2281"]).unwrap().zookeeper;
        assert!(config.encrypted.unwrap().files.clients.unwrap().is_required);
        let optional = ["--zookeeper-tls", "0.0.0.0:2281", "--tls-client-auth", "optional"];
        assert!(with(&optional).unwrap_err().contains("--insecure"));
        assert!(resolve(&["--zookeeper-tls", "127.0.0.1:0"]).unwrap_err().contains("tls_cert"));
    }

    #[test]
    fn session_timeouts_default_to_ticks() {
        let check = |arguments: &[&str], expected| {
            assert_eq!(resolve(arguments).unwrap().zookeeper.api.session_timeout_ms, expected, "{arguments:?}");
        };
        check(&["--zookeeper-tick-ms", "3000"], 6_000..=60_000);
        check(&["--zookeeper-tick-ms", "100"], 1_000..=2_000);
        check(&["--zookeeper-session-timeout-ms-min", "50000"], 50_000..=50_000);
        check(&["--zookeeper-session-timeout-ms-max", "60000"], 4_000..=60_000);
    }

    #[test]
    fn rejects_invalid_values() {
        let check = |arguments: &[&str], part: &str| {
            let error = resolve(arguments).unwrap_err();
            assert!(error.contains(part), "{arguments:?}: {error}");
        };
        check(&["--zookeeper-tick-ms", "0"], "1 to 60000");
        check(&["--zookeeper-session-timeout-ms-min", "1"], "1000 to 2147483647");
        check(&["--zookeeper-session-timeout-ms-max", "3000"], "4000");
        check(&["--zookeeper-message-bytes", "1"], "1KiB");
        check(&["--zookeeper-words", "ruok,status"], "four letters");
        check(&["--zookeeper-super-digest", "secret"], "SHA-1");
        assert!(!resolve(&["--zookeeper-super-digest", "secret"]).unwrap_err().contains("secret"));
    }

    #[test]
    fn parses_four_letter_words() {
        let words = |list: &str| resolve(&["--zookeeper-words", list]).unwrap().zookeeper.api.words;
        assert!(words("*").allow("wchp"));
        let some = words("ruok, mntr");
        assert!(some.allow("ruok") && some.allow("mntr") && some.allow("srvr") && !some.allow("wchp"));
    }
}
