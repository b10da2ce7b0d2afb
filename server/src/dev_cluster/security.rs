//! `Security`: TLS, tokens and a sample tenant for a development ensemble, with the files of `quorate init`.
//!
//! All servers are on one host, so they share its certificate. The keys last as long as the data directory does, and a
//! browser has to accept the CA only once.

use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use quorate_client::{Builder, Client, Reason, Tls};
use quorate_server::config::quote_absolute;

use crate::init::{EnsembleDirectory, Host, HostDirectory, Keys, OperatorDirectory, User};

const HOST: Host = Host::Address(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST));

const TENANT: &str = "shop";
const MEMBER: &str = "alice";

/// A certificate that expires within this time is renewed at the start.
const RENEWAL_MARGIN: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(super) struct Security {
    data_dir: PathBuf,
    host: HostDirectory,
    operator: OperatorDirectory,
}

impl Security {
    /// Whether an earlier start with `--secure` has left its files in this directory.
    pub(super) fn is_set_up(data_dir: &Path) -> bool {
        EnsembleDirectory::at(data_dir).has_ensemble()
    }

    /// Creates the keys and the certificate, or finds those of an earlier start.
    pub(super) fn set_up(data_dir: &Path) -> anyhow::Result<Security> {
        let directory = EnsembleDirectory::at(data_dir);
        if !directory.has_ensemble() {
            directory.create(&[HOST], &[Host::Name("localhost".to_owned())], |_| Ok(()))?;
        } else if directory.certificate_expiry(&HOST)? < SystemTime::now() + RENEWAL_MARGIN {
            directory.renew(&[HOST], &[], Keys::Keep)?;
        }
        Ok(Security { data_dir: data_dir.to_owned(), host: directory.host(&HOST), operator: directory.operator() })
    }

    /// The options of `quorate serve`.
    pub(super) fn server_options(&self) -> Vec<OsString> {
        let files = [
            ("--tls-cert", self.host.certificate()),
            ("--tls-key", self.host.key()),
            ("--peer-tls-cert", self.host.certificate()),
            ("--peer-tls-key", self.host.key()),
            ("--peer-tls-ca", self.host.ca_certificate()),
            ("--auth", self.host.auth_file()),
        ];
        files.into_iter().flat_map(|(option, file)| [option.into(), file.into()]).collect()
    }

    /// Makes a client the operator, with a new token.
    pub(super) fn as_operator(&self, client: Builder) -> anyhow::Result<Builder> {
        Ok(client.tls(Tls::new().ca_file(self.operator.ca_certificate())).token(self.operator.mint()?))
    }

    /// Creates the sample tenant, and writes the settings for a shell. The ports may differ from those of the last
    /// start.
    pub(super) async fn prepare_users(&self, grpc: &[SocketAddr]) -> anyhow::Result<()> {
        let urls: Vec<String> = grpc.iter().map(|address| format!("https://{address}")).collect();
        let client = self.as_operator(Client::builder().addresses(&urls))?.build();
        match client.create_tenant(TENANT).await {
            Err(error) if error.reason() != Reason::NodeExists => {
                return Err(error).with_context(|| format!("cannot create the tenant {TENANT}"));
            }
            Ok(_) | Err(_) => {}
        }
        let auth_file = self.host.auth_file();
        let member = User::Member { subject: MEMBER, tenant: TENANT, auth_file: &auth_file };
        for (file, user) in [(self.operator_settings(), User::Operator), (self.member_settings(), member)] {
            let settings = self.operator.settings(&user, &urls);
            fs::write(&file, settings).with_context(|| format!("cannot write {}", file.display()))?;
        }
        Ok(())
    }

    /// Says how to act as the operator and as a member of the sample tenant. Each indented line is a command.
    pub(super) fn instructions(&self, http: SocketAddr) -> String {
        let member = quote_absolute(&self.member_settings());
        let operator = quote_absolute(&self.operator_settings());
        let ca = quote_absolute(&self.operator.ca_certificate());
        let curl = r#"curl --cacert "$QUORATE_CA" -H "Authorization: Bearer $QUORATE_TOKEN""#;
        format!(
            "\
In another terminal, act as {MEMBER}, a member of the tenant {TENANT}:
  . {member}
  quorate put /color blue
  {curl} https://{http}/v1/znodes/color

Or act as the operator:
  . {operator}
  quorate tenant list
  {curl} https://{http}/v1/tenants

A token lasts an hour. To get a new one, repeat the command that begins with a dot.

The console is at https://{http}/. Accept the browser's warning, or import the CA,
{ca}. Then sign in with the token that this prints:
  echo \"$QUORATE_TOKEN\"
"
        )
    }

    fn operator_settings(&self) -> PathBuf {
        self.data_dir.join("operator.sh")
    }

    fn member_settings(&self) -> PathBuf {
        self.data_dir.join(format!("{TENANT}.sh"))
    }
}
