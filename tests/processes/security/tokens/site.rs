//! `Site`: a server with the tenants `shop` and `bank`, whose auth file a test writes.

use std::fs;
use std::path::PathBuf;

use quorate_client::{Builder, Client, Tls};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{CertificateAuthority, Server, ServerOptions};
use rcgen::{DistinguishedName, SanType};
use serde_json::{Value, json};

use super::issuer::Issuer;
use super::shell;
use super::zookeeper::authenticate;

pub(super) const TENANTS: [&str; 2] = ["bank", "shop"];

/// For the issuer `test`.
pub(super) const ALL_SCOPES: &str = r#"
scopes = ["znode:read", "znode:write", "tenant:admin", "cluster:read", "cluster:backup", "cluster:admin", "super"]
"#;

pub(super) struct Site {
    pub(super) server: Server,
    pub(super) issuer: Issuer,
    /// With TLS, at which client certificates are optional.
    authority: Option<CertificateAuthority>,
}

/// Writes the auth file. `rules` are further settings of the issuer `test`, and grants. The line with `anonymous` may be
/// among them. The issuer `root` has a key file of its own.
pub(crate) fn write_rules(issuer: &Issuer, rules: &str) {
    let (top, rest): (Vec<&str>, Vec<&str>) = rules.lines().partition(|line| line.starts_with("anonymous"));
    let root = "[issuer.root]\nkeys = 'root.pub'\nscopes = ['super']";
    let text = format!("{}\n{root}\n[issuer.test]\nkeys = 'test.pub'\n{}\n", top.join(""), rest.join("\n"));
    fs::write(issuer.auth_file(), text).unwrap();
}

impl Site {
    pub(super) async fn start(rules: &str) -> Site {
        Site::start_with(rules, None).await
    }

    pub(super) async fn start_with(rules: &str, authority: Option<CertificateAuthority>) -> Site {
        Site::start_program(None, rules, authority).await
    }

    /// See [`ServerOptions::program`].
    pub(super) async fn start_program(
        program: Option<PathBuf>,
        rules: &str,
        authority: Option<CertificateAuthority>,
    ) -> Site {
        let issuer = Issuer::new(&[]);
        fs::write(issuer.auth_file().with_file_name("root.pub"), issuer.public_key_pem()).unwrap();
        write_rules(&issuer, rules);
        let mut arguments = issuer.server_arguments();
        if let Some(authority) = &authority {
            let own = authority.issue("127.0.0.1");
            let files = [("cert", own.cert), ("key", own.key), ("client-ca", authority.ca())];
            arguments.extend(files.map(|(name, file)| format!("--tls-{name}={}", file.display())));
            arguments.push("--tls-client-auth=optional".to_owned());
        }
        let server = Server::start_with(ServerOptions { program, arguments, ..ServerOptions::default() });
        let site = Site { server, issuer, authority };
        for tenant in TENANTS {
            site.root().create_tenant(tenant).await.unwrap();
        }
        site
    }

    /// A file beside the auth file.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.issuer.auth_file().with_file_name(name)
    }

    fn address(&self) -> String {
        format!("{}://{}", if self.authority.is_some() { "https" } else { "http" }, self.server.address("grpc"))
    }

    pub(super) fn builder(&self) -> Builder {
        let builder = Client::builder().addresses([self.address()]);
        match &self.authority {
            Some(authority) => builder.tls(Tls::new().ca_file(authority.ca())),
            None => builder,
        }
    }

    pub(super) fn root_claims() -> Value {
        json!({"iss": "root", "scope": "super"})
    }

    pub(super) fn root(&self) -> Client {
        self.client(&Site::root_claims())
    }

    pub(super) fn client(&self, claims: &Value) -> Client {
        self.builder().token(self.issuer.token_with(claims)).build()
    }

    /// A client whose certificate has this subject, which may be empty, and these alternative names.
    pub(super) fn certified(&self, subject: DistinguishedName, names: Vec<SanType>) -> Client {
        let authority = self.authority.as_ref().unwrap();
        let files = authority.issue_with("client", |params| {
            params.distinguished_name = subject;
            params.subject_alt_names = names;
        });
        let tls = Tls::new().ca_file(authority.ca());
        self.builder().tls(tls.identity_pem(fs::read(files.cert).unwrap(), fs::read(files.key).unwrap())).build()
    }

    /// A connection with ZooKeeper's protocol, which has sent a token for each of the claims.
    pub(super) async fn zookeeper(&self, claims: &[Value]) -> Connection {
        let address = self.server.address("zookeeper").parse().unwrap();
        let (mut connection, _) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
        for claims in claims {
            assert_eq!(authenticate(&mut connection, &self.issuer.token_with(claims)).await, Some(0), "{claims}");
        }
        connection
    }

    /// Runs commands beside the auth file, which must end with this exit code. Returns their output and their errors.
    #[track_caller]
    pub(super) fn run(&self, claims: &Value, commands: &str, code: i32) -> String {
        let mut shell = shell(&self.file(""), &format!("exec 2>&1\n{commands}"));
        shell.env("QUORATE_TOKEN", self.issuer.token_with(claims)).env("QUORATE_SERVER", self.address());
        let output =
            shell.envs(self.authority.iter().map(|authority| ("QUORATE_CA", authority.ca()))).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{commands}: {text}");
        text
    }
}
