//! `AuthFiles`: an auth file for servers with tenants, and the key that signs tokens.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use quorate_tests::harness::{Server, ServerOptions, quorate_command};
use tempfile::TempDir;

/// Tokens name their tenant, and can have every scope.
const AUTH_FILE: &str = r#"[issuer.local]
keys = "local.pub"
tenant_claim = "/tenant"
scopes = ["znode:read", "znode:write", "tenant:admin", "cluster:read", "cluster:admin", "super"]
"#;

/// The arguments of a server with this auth file, an audit log, and a log with the reason of each refused token.
pub(crate) fn server_arguments(auth_file: &Path) -> Vec<String> {
    let audit = ["--audit-log", "audit", "--audit-writes"];
    let auth = ["--auth", auth_file.to_str().unwrap(), "--log", "debug"];
    audit.into_iter().chain(auth).map(str::to_owned).collect()
}

/// A directory with the auth file `auth.toml` and the key `local.key`.
pub(crate) struct AuthFiles(TempDir);

impl AuthFiles {
    /// Generates the key, and writes the auth file.
    pub(crate) fn create() -> AuthFiles {
        let files = AuthFiles(tempfile::tempdir().unwrap());
        files.run("token keygen local");
        fs::write(files.dir().join("auth.toml"), AUTH_FILE).unwrap();
        files
    }

    pub(crate) fn dir(&self) -> &Path {
        self.0.path()
    }

    /// The arguments of a server with the auth file, as [`server_arguments`] returns them.
    pub(crate) fn server_arguments(&self) -> Vec<String> {
        server_arguments(&self.dir().join("auth.toml"))
    }

    /// Starts a server with the auth file.
    pub(crate) fn start_server(&self) -> Server {
        Server::start_with(ServerOptions { arguments: self.server_arguments(), ..ServerOptions::default() })
    }

    /// Signs a token. `options` are those of `quorate token mint`, except for the key.
    pub(crate) fn mint(&self, options: &str) -> String {
        self.run(&format!("token mint --key local.key {options}"))
    }

    /// Runs the program in the directory, and returns its output.
    fn run(&self, arguments: &str) -> String {
        let mut program = quorate_command();
        let output = program.args(arguments.split(' ')).current_dir(self.dir()).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
    }
}
