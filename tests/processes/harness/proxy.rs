//! `Proxy`: a real nginx or Envoy in front of the gRPC ports of servers.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/proxy");

/// A proxy process. Ends when dropped.
pub struct Proxy {
    script: Child,
    address: String,
}

impl Proxy {
    /// Starts a proxy that passes each stream to the next of the servers. `tests/clients/proxy` lists the kinds.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start(kind: &str, servers: &[impl AsRef<str>]) -> Proxy {
        Proxy::start_in(Path::new("."), kind, servers)
    }

    /// Gets all programs, for a test that will have no network.
    ///
    /// # Panics
    /// If that fails.
    pub fn download() {
        assert!(Command::new(SCRIPT).arg("download").status().expect("the script starts").success());
    }

    /// As [`Proxy::start`], with the certificates in this directory.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start_in(dir: &Path, kind: &str, servers: &[impl AsRef<str>]) -> Proxy {
        let mut command = Command::new(SCRIPT);
        command.current_dir(dir);
        command.arg(kind).args(servers.iter().map(AsRef::as_ref)).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut script = command.spawn().expect("the script starts");
        let output = BufReader::new(script.stdout.take().expect("the output is a pipe"));
        let address = output.lines().next().and_then(Result::ok);
        Proxy { script, address: address.unwrap_or_else(|| panic!("the proxy `{kind}` has not started")) }
    }

    /// The address for clients, `host:port`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // This closes the script's input, which ends the proxy. The script may have ended already.
        let _ = self.script.wait();
    }
}
