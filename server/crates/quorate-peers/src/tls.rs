//! `Tls`: mutual TLS between servers.
//!
//! All servers trust one authority. The id of a server is in its hello, not in its certificate. If the authority also
//! signs certificates of clients, only host names distinguish servers from clients: see [`NameCheck`].

use std::io;
use std::sync::Arc;

use quorate_net::tls::defect::Defect;
use quorate_net::tls::rotating::{FileList, Rotating};
use quorate_net::tls::server_verifier::{ServerVerifier, is_name_mismatch};
use quorate_net::tls::trusted::TrustedCertificates;
use quorate_net::tls::{self, ClientVerification, FileStatus, Store, TlsError, TlsFiles, files, refusal};
use quorate_types::ServerId;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, Error, InvalidMessage, ServerConfig, SupportedProtocolVersion};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::hello::HelloRefusal;
use super::socket::{Io, Socket};

/// What to do about a certificate without the expected host.
const REMEDY: &str = "issue the certificate with this host as subjectAltName, correct the address, or set \
                      peer_tls_names = false (in a zoo.cfg: ssl.quorum.hostnameVerification=false)";

/// What to do if only one of two servers uses TLS.
pub(super) const MISMATCH_REMEDY: &str = "set peer_tls_cert, peer_tls_key and peer_tls_ca on all servers or on none";

/// Maximum length of the description of a certificate in an error, which has to fit into a reply to a hello.
const DESCRIPTION_CHARS_MAX: usize = 400;

/// Which certificates must be valid for the host of their server's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameCheck {
    /// None, because they have no host names.
    Off,
    /// Those of dialed servers. Any certificate of the authority suffices to connect to a server.
    Dialed,
    /// Those of dialed servers, and of servers that connect.
    Mutual,
}

/// Certificate files for connections between servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerTlsFiles {
    /// Certificate of this server, followed by intermediate certificates.
    pub cert: Store,
    /// Private key of the certificate.
    pub key: Store,
    /// CA certificate that all servers trust.
    pub ca: Store,
    /// Replaces `ca` for the servers that connect to this one.
    pub caller_ca: Option<Store>,
    pub name_check: NameCheck,
    /// Whether the common name counts as the host name if a certificate has no subjectAltName, as in ZooKeeper.
    pub accepts_common_name: bool,
}

/// TLS configurations for outgoing and incoming connections.
#[derive(Clone)]
struct Endpoints {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
    verifier: Arc<ServerVerifier>,
    /// For the host names of servers that connect; `None` without [`NameCheck::Mutual`].
    caller_verifier: Option<Arc<ServerVerifier>>,
    /// The certificate of this server, and its intermediate certificates.
    chain: Arc<[CertificateDer<'static>]>,
    /// A lasting [`Defect`] of that certificate, with the name of its file.
    defect: Option<String>,
}

/// The certificate of a server that has connected, which must be valid for the host of the server's address.
pub(super) struct CallerCertificate {
    /// The certificate, and its intermediate certificates.
    chain: Vec<CertificateDer<'static>>,
    verifier: Arc<ServerVerifier>,
}

/// TLS with the current content of the certificate files.
#[derive(Clone)]
pub struct Tls {
    endpoints: Arc<Rotating<Endpoints>>,
    file_status: FileStatus,
}

impl PeerTlsFiles {
    /// Checks that the files can be used.
    pub fn check(&self) -> Result<(), TlsError> {
        self.endpoints(tls::VERSIONS).map(drop)
    }

    /// Checks that the other servers would accept the certificate. A server starts in spite of this error, because they
    /// may trust other CAs than it does.
    pub fn check_own_certificate(&self) -> Result<(), TlsError> {
        match Defect::find(&self.cert.certificates()?, &TrustedCertificates::load(&self.ca)?) {
            Some(defect) => Err(TlsError::unusable(&self.cert.path, defect)),
            None => Ok(()),
        }
    }

    /// Performs the handshake with one of ZooKeeper's servers at `address`, with the present content of the files.
    /// ZooKeeper's default is TLS 1.2 in most versions.
    pub async fn connect_once(&self, address: &str, stream: TcpStream) -> io::Result<tls::io::Io> {
        let name = ServerName::try_from(host(address).to_owned()).map_err(io::Error::other)?;
        let connected =
            self.endpoints(rustls::ALL_VERSIONS).map_err(io::Error::other)?.connector.connect(name, stream).await;
        let explain = |error| {
            let reason = refusal::explain(&error).unwrap_or_else(|| error.to_string());
            io::Error::other(format!("fails the TLS handshake ({reason})"))
        };
        Ok(tls::io::Io::Right(Box::new(connected.map_err(explain)?.into())))
    }

    /// `versions` are those of outgoing connections.
    fn endpoints(&self, versions: &[&'static SupportedProtocolVersion]) -> Result<Endpoints, TlsError> {
        let clients = Some(ClientVerification { ca: self.ca_of_callers().clone(), is_required: true });
        let server_files = TlsFiles { cert: self.cert.clone(), key: self.key.clone(), clients };
        let server = server_files.server_config(&tls::PEERS)?;
        let verifier = self.verifier(&self.ca)?;
        let chain = self.cert.certificates()?;
        let mut client = ClientConfig::builder_with_provider(tls::provider())
            .with_protocol_versions(versions)
            .map_err(|error| TlsError::unusable(&self.cert.path, error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::<ServerVerifier>::clone(&verifier))
            .with_client_auth_cert(chain.clone(), self.key.key()?)
            .map_err(|error| files::key_pair_error(&self.cert, &self.key, error))?;
        client.alpn_protocols = vec![tls::H2.to_vec()];
        let verifies_callers = self.name_check == NameCheck::Mutual;
        let caller_verifier = verifies_callers.then(|| self.verifier(self.ca_of_callers())).transpose()?;
        let defect = Defect::find(&chain, &verifier.trusted).filter(|defect| !defect.depends_on_time());
        let defect = defect.map(|defect| format!("{}: {defect}", self.cert.path.display()));
        let connector = Arc::new(client).into();
        let acceptor = Arc::new(server).into();
        Ok(Endpoints { connector, acceptor, verifier, caller_verifier, chain: chain.into(), defect })
    }

    fn ca_of_callers(&self) -> &Store {
        self.caller_ca.as_ref().unwrap_or(&self.ca)
    }

    fn verifier(&self, ca: &Store) -> Result<Arc<ServerVerifier>, TlsError> {
        Ok(Arc::new(ServerVerifier {
            trusted: TrustedCertificates::load(ca)?,
            checks_dialed_host: self.name_check != NameCheck::Off,
            accepts_common_name: self.accepts_common_name,
        }))
    }

    /// Keeps a good certificate in place of one with a defect. Also returns what an operator has to know.
    fn reload(
        &self,
        list: &mut FileList,
        previous: Option<&Endpoints>,
    ) -> Result<(Endpoints, Option<String>), TlsError> {
        let endpoints = self.endpoints(tls::VERSIONS)?;
        let trusted = &endpoints.verifier.trusted;
        let Some(defect) = Defect::find(&endpoints.chain, trusted) else { return Ok((endpoints, None)) };
        let Some(previous) = previous.filter(|previous| Defect::find(&previous.chain, trusted).is_none()) else {
            let problem = if defect.is_certain() { endpoints.defect.clone() } else { None };
            return Ok((endpoints, problem));
        };
        if previous.verifier.trusted.certificates() == trusted.certificates() {
            return Err(TlsError::unusable(&self.cert.path, defect));
        }
        // The removal of a stolen CA must not wait for a good certificate. The next attempt reports the defect.
        list.mark_partly_unusable();
        Ok((endpoints.with_certificate_of(previous), None))
    }

    /// Checks that the authority is not among those in `client_ca`, which sign certificates of clients.
    pub fn check_authorities(&self, client_ca: &Store) -> Result<(), TlsError> {
        let clients = client_ca.roots()?.roots;
        for server in self.ca_of_callers().roots()?.roots {
            if clients.iter().any(|client| client.subject_public_key_info == server.subject_public_key_info) {
                let reason = format!(
                    "{} has the same authority, so with peer_tls_names = false, every client could join the ensemble \
                     as a server: use different authorities",
                    client_ca.path.display()
                );
                return Err(TlsError::unusable(&self.ca_of_callers().path, reason));
            }
        }
        Ok(())
    }
}

impl Endpoints {
    fn with_certificate_of(self, other: &Endpoints) -> Endpoints {
        let mut client = ClientConfig::clone(self.connector.config());
        client.client_auth_cert_resolver = Arc::clone(&other.connector.config().client_auth_cert_resolver);
        let mut server = ServerConfig::clone(self.acceptor.config());
        server.cert_resolver = Arc::clone(&other.acceptor.config().cert_resolver);
        let connector = Arc::new(client).into();
        let acceptor = Arc::new(server).into();
        Endpoints { connector, acceptor, chain: Arc::clone(&other.chain), defect: None, ..self }
    }
}

impl Tls {
    /// Clones share the loaded certificates.
    pub fn load(files: &PeerTlsFiles) -> Result<Tls, TlsError> {
        let stores = [&files.cert, &files.key, &files.ca].into_iter().chain(&files.caller_ca);
        let paths: Vec<_> = stores.flat_map(Store::paths).collect();
        let files = files.clone();
        let file_status = FileStatus::default();
        let updated = file_status.clone();
        let reported = file_status.add_file();
        let endpoints = Rotating::load("peers", &file_status, move |list, previous| {
            for path in &paths {
                list.add(path);
            }
            let (endpoints, problem) = files.reload(list, previous)?;
            updated.set_chain(&endpoints.chain);
            *reported.lock() = problem;
            Ok(endpoints)
        })?;
        Ok(Tls { endpoints: Arc::new(endpoints), file_status })
    }

    /// Returns why the other servers would refuse the certificate in use, with the name of its file.
    pub(super) fn defect(&self) -> Option<String> {
        self.endpoints.current().defect
    }

    /// Returns the status of this server's certificate.
    pub(super) fn file_status(&self) -> FileStatus {
        self.file_status.clone()
    }

    /// Reloads changed files, until `stop`. Existing connections keep their certificates.
    pub(super) async fn keep_fresh(self, stop: impl Future<Output = ()>) {
        self.endpoints.keep_fresh(stop).await;
    }

    /// Performs the handshake with the server at `address`, which is `host:port`.
    pub(super) async fn connect(&self, address: &str, stream: Socket) -> io::Result<Io> {
        let name = ServerName::try_from(host(address).to_owned())
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        let stream = self.endpoints.current().connector.connect(name, stream).await.map_err(explain)?;
        Ok(Io::Right(Box::new(stream.into())))
    }

    /// Performs the handshake with a server that has connected. Also returns its certificate if that must be verified.
    pub(super) async fn accept(&self, stream: Socket) -> io::Result<(Io, Option<CallerCertificate>)> {
        let Endpoints { acceptor, caller_verifier, .. } = self.endpoints.current();
        let stream = acceptor.accept(stream).await.map_err(explain)?;
        let certificate = caller_verifier.map(|verifier| {
            let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
            CallerCertificate { chain, verifier }
        });
        Ok((Io::Right(Box::new(stream.into())), certificate))
    }
}

impl CallerCertificate {
    /// Verifies the certificate like that of a dialed server, for the likeliest address of the server or another one.
    pub(super) fn verify(&self, server: ServerId, likeliest: &str, others: &[String]) -> Result<(), HelloRefusal> {
        let Err(error) = self.verify_host(host(likeliest)) else { return Ok(()) };
        if others.iter().any(|address| self.verify_host(host(address)).is_ok()) {
            return Ok(());
        }
        let description: String = describe(&error).chars().take(DESCRIPTION_CHARS_MAX).collect();
        let detail =
            format!("the certificate of server {server} is not valid for its address: {description}; {REMEDY}");
        Err(HelloRefusal::Certificate(detail))
    }

    fn verify_host(&self, host: &str) -> Result<(), Error> {
        let name = ServerName::try_from(host).map_err(|error| Error::General(format!("{host:?}: {error}")))?;
        let (certificate, intermediates) = self.chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        self.verifier.verify(certificate, intermediates, &name, UnixTime::now())
    }
}

/// Returns the text of an error about a certificate.
fn describe(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(reason) => refusal::explain_certificate(reason),
        error => error.to_string(),
    }
}

/// Puts a TLS error into words. Adds the remedy if the other server has no TLS, or a certificate for other hosts.
fn explain(error: io::Error) -> io::Error {
    let Some(reason) = refusal::explain(&error) else { return error };
    let source = error.get_ref().and_then(|source| source.downcast_ref::<Error>());
    let remedy = match source {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            format!(", but this server does: {MISMATCH_REMEDY}")
        }
        Some(source) if is_name_mismatch(source) => format!("; {REMEDY}"),
        Some(_) | None => String::new(),
    };
    io::Error::new(error.kind(), reason + &remedy)
}

/// Returns the host of `host:port`, without the brackets of an IPv6 address.
fn host(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _port)| host);
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use super::host;

    #[test]
    fn host_strips_port_and_brackets() {
        assert_eq!(host("quorate-1.example:7182"), "quorate-1.example");
        assert_eq!(host("10.0.0.1:7182"), "10.0.0.1");
        assert_eq!(host("[fe80::1]:7182"), "fe80::1");
    }
}
