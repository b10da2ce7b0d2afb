//! `Tls`: TLS of connections to the port for ZooKeeper's clients, configured by ZooKeeper's client properties.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_cli::Global;
use quorate_net::tls::Store;
use quorate_net::tls::files::key_pair_error;
use quorate_server::config::find_store;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::properties::Properties;

const NO_TLS: &str = "\
the server does not use TLS on this port: name its port for TLS in -server (secureClientPort in a zoo.cfg, or
zookeeper_tls), or set -Dzookeeper.client.secure=false in CLIENT_JVMFLAGS to connect without TLS";

const UNKNOWN_CA: &str = "\
the server's certificate is signed by an authority that is not trusted: set zookeeper.ssl.trustStore.location, or
QUORATE_CA";

pub(super) struct Tls {
    connector: TlsConnector,
    /// Name in the servers' certificates, if it is not the host name in the address.
    server_name: Option<String>,
}

impl Tls {
    /// Reads the certificates. Returns `None` if TLS is off.
    ///
    /// The property `zookeeper.client.secure` turns TLS on or off. Without this property, TLS is on if one of the TLS
    /// options of `quorate` is set, such as `QUORATE_CA`. The files in these options apply if the properties name none.
    ///
    /// # Errors
    /// A message for the user.
    pub(super) fn new(properties: &Properties, user: &Global) -> Result<Option<Tls>, String> {
        let is_secure = properties.get("zookeeper.client.secure").map(|value| value.eq_ignore_ascii_case("true"));
        if !is_secure.unwrap_or_else(|| user.has_tls_option()) {
            return Ok(None);
        }
        let pem = |file: &Option<PathBuf>| file.clone().map(Store::from);
        let trusted = match find_store(properties, "zookeeper.ssl.trustStore").or_else(|| pem(&user.ca)) {
            Some(store) => store.roots().map_err(|error| error.to_string())?,
            None => load_system_roots(),
        };
        let stores = ["zookeeper.ssl.client.keyStore", "zookeeper.ssl.keyStore"];
        let keys = stores.into_iter().find_map(|name| find_store(properties, name));
        let identity = keys.map(|keys| (keys.clone(), keys)).or_else(|| pem(&user.cert).zip(pem(&user.key)));
        let builder = ClientConfig::builder_with_provider(quorate_net::tls::provider())
            .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
            .map_err(|error| error.to_string())?
            .with_root_certificates(trusted);
        let config = match identity {
            None => builder.with_no_client_auth(),
            Some((cert, key)) => {
                let chain = cert.certificates().map_err(|error| error.to_string())?;
                let private = key.key().map_err(|error| error.to_string())?;
                let config = builder.with_client_auth_cert(chain, private);
                config.map_err(|error| key_pair_error(&cert, &key, error).to_string())?
            }
        };
        Ok(Some(Tls { connector: Arc::new(config).into(), server_name: user.server_name.clone() }))
    }

    pub(super) async fn connect(&self, host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let name = self.server_name.as_deref().unwrap_or(host).to_owned();
        let name = ServerName::try_from(name).map_err(io::Error::other)?;
        self.connector.connect(name, stream).await.map_err(explain)
    }
}

fn load_system_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

/// Adds advice to the error of a handshake.
fn explain(error: io::Error) -> io::Error {
    let advice = match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        // A port without TLS closes the connection, or sends other data.
        None | Some(rustls::Error::InvalidMessage(_)) => NO_TLS,
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => UNKNOWN_CA,
        Some(_) => return error,
    };
    io::Error::new(error.kind(), format!("{error}: {advice}"))
}
