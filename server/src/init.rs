//! `quorate init`: writes the certificates, keys and configuration of an ensemble with TLS, tokens and tenants.
//!
//! The command only writes files. It contacts no host, and resolves no name, so it can run on a machine that keeps the
//! keys away from the network. `quorate dev-cluster --secure` gets its certificates and keys from the same code.

mod authority;
mod configuration;
mod ensemble_directory;
mod host;
mod host_directory;
mod issuer;
mod new_files;
mod next_steps;
mod operator_directory;
mod replacement;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use quorate_cli::{Failure, OutputFormat, print_message};
use quorate_types::ServerId;

use self::configuration::Configuration;
pub(crate) use self::ensemble_directory::{EnsembleDirectory, Keys};
pub(crate) use self::host::Host;
pub(crate) use self::host_directory::HostDirectory;
use self::issuer::Issuer;
pub(crate) use self::operator_directory::{OperatorDirectory, User};

/// Default of `--dir`.
const DEFAULT_DIR: &str = "quorate-ensemble";

const EXAMPLES: &str = "\
Examples:
  quorate init a.example b.example c.example
  quorate init 10.0.0.1 10.0.0.2 10.0.0.3 --alt-name quorate.example
  quorate init --add d.example      files for one more server
  quorate init --remove a.example   files for one server less
  quorate init --renew              new certificates for all hosts
  quorate init --renew b.example --new-key    for a host that has lost its key
  quorate init --new-token-key local          if local.key was stolen or lost

Each host gets a directory with its configuration, its certificate and its key.
The directory `operator` has the keys of the CA and for tokens. The command
prints what to do with these files, which you may edit. To try TLS and tenants
on this machine, run `quorate dev-cluster --secure` instead.";

const NO_HOSTS: &str = "\
name the hosts of the servers, as in:
    quorate init a.example b.example c.example
  To try a secure ensemble on this machine instead, run:
    quorate dev-cluster --secure";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Init {
    /// Names or IP addresses by which servers and clients reach the hosts, without ports
    #[arg(value_name = "HOST", value_delimiter = ',')]
    hosts: Vec<Host>,

    /// Directory for the files
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIR)]
    dir: PathBuf,

    /// Name of the ensemble; servers of other ensembles are refused [default: a random one]
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[arg(conflicts_with_all = ["add", "remove", "renew", "new_token_key"])]
    cluster_name: Option<String>,

    /// Further name or address in the certificates, such as that of a load balancer; may be repeated
    #[arg(long = "alt-name", value_name = "NAME", value_delimiter = ',')]
    alt_names: Vec<Host>,

    /// Write the files for one more host, with the CA in DIR
    #[arg(long, value_name = "HOST", conflicts_with_all = ["hosts", "renew"])]
    add: Option<Host>,

    /// Take a host out of the files of the others
    #[arg(long, value_name = "HOST", conflicts_with_all = ["hosts", "alt_names", "add", "renew"])]
    remove: Option<Host>,

    /// Replace the certificates of the hosts, by default of all, and keep the old ones beside them
    #[arg(long)]
    renew: bool,

    /// With --renew: also replace the keys of the hosts
    #[arg(long, requires = "renew")]
    new_key: bool,

    /// Replace the key that signs the tokens of this issuer; adds the issuer if the auth files lack it
    #[arg(long, value_name = "ISSUER", conflicts_with_all = ["hosts", "alt_names", "add", "remove", "renew"])]
    new_token_key: Option<Issuer>,
}

impl Init {
    /// Runs the command, and prints the next steps or the error.
    pub(crate) fn run(self) -> ExitCode {
        match self.write_and_print() {
            Ok(()) => ExitCode::SUCCESS,
            Err(failure) => quorate_cli::report(&failure, OutputFormat::Text),
        }
    }

    fn write_and_print(&self) -> Result<(), Failure> {
        host::check_list(&self.hosts).map_err(Failure::Usage)?;
        let directory = EnsembleDirectory::at(&self.dir);
        let written = if let Some(host) = &self.add {
            directory.add(host, &self.alt_names).map(|added| next_steps::after_addition(&directory, host, &added))
        } else if let Some(host) = &self.remove {
            directory.remove(host).map(|change| next_steps::after_removal(&directory, host, &change))
        } else if let Some(issuer) = self.new_token_key {
            directory.replace_token_key(issuer).map(|new| next_steps::after_new_token_key(&directory, &new))
        } else if self.renew {
            self.renew_certificates(&directory)
        } else if self.hosts.is_empty() {
            return Err(Failure::Usage(NO_HOSTS.to_owned()));
        } else {
            self.create(&directory)
        };
        let steps = written.map_err(|error| Failure::Other(format!("{error:#}")))?;
        io::stdout().write_all(steps.as_bytes()).map_err(|error| Failure::io("cannot print the next steps", &error))
    }

    /// Writes the files of a new ensemble, and returns the next steps.
    fn create(&self, directory: &EnsembleDirectory) -> anyhow::Result<String> {
        let cluster_name = match &self.cluster_name {
            Some(name) => name.clone(),
            None => format!("quorate-{:08x}", getrandom::u32().context("cannot generate random numbers")?),
        };
        let mut members = Vec::new();
        for host in &self.hosts {
            let id = u8::try_from(members.len() + 1).context("an ensemble has at most 255 servers")?;
            members.push((ServerId(id), host));
        }
        let configuration = Configuration::new(&cluster_name, &members);
        let settings = directory.operator().settings(&User::Operator, &configuration::grpc_urls(&self.hosts));
        directory.create(&self.hosts, &self.alt_names, |staged| {
            for (id, host) in &members {
                staged.host(host).write_configuration(&configuration.for_server(*id, host))?;
            }
            new_files::write_public(&staged.operator().settings_file(), &settings)
        })?;
        if self.hosts.len().is_multiple_of(2) {
            let count = self.hosts.len();
            let fewer = count - 1;
            print_message(format_args!(
                "warning: an ensemble of {count} survives no more failures than one of {fewer}"
            ));
        }
        Ok(next_steps::after_creation(directory, &self.hosts))
    }

    fn renew_certificates(&self, directory: &EnsembleDirectory) -> anyhow::Result<String> {
        let hosts = if self.hosts.is_empty() { directory.hosts()? } else { self.hosts.clone() };
        let keys = if self.new_key { Keys::Replace } else { Keys::Keep };
        let renewed = directory.renew(&hosts, &self.alt_names, keys)?;
        Ok(match keys {
            Keys::Keep => next_steps::after_renewal(directory, &renewed),
            Keys::Replace => next_steps::after_new_keys(directory, &renewed),
        })
    }
}
