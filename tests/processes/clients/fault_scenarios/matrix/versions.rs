//! `Versions`: whose binary and whose libraries a run of the matrix uses.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_tests::harness::zookeeper::Installation;
use quorate_tests::harness::{released_binary, server_binary};

use super::combination::Client;

/// Each field is the commit of a release, or `None` for the code under test.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions {
    pub(super) servers: Option<String>,
    /// Also that of a separate gateway, which is a client of the servers.
    pub(super) libraries: Option<String>,
}

impl Versions {
    pub(super) fn of(release: &str) -> Versions {
        Versions { servers: Some(release.to_owned()), libraries: Some(release.to_owned()) }
    }

    pub(super) fn from_environment() -> Versions {
        Versions {
            servers: std::env::var("QUORATE_MATRIX_SERVERS").ok(),
            libraries: std::env::var("QUORATE_MATRIX_LIBRARIES").ok(),
        }
    }

    pub(super) fn server(&self) -> Option<PathBuf> {
        self.servers.as_deref().map(released_binary)
    }

    pub(super) fn gateway(&self) -> PathBuf {
        self.libraries.as_deref().map_or_else(|| server_binary().to_owned(), released_binary)
    }

    /// The program of a client, without its addresses.
    pub(super) fn contender(&self, client: Client) -> Command {
        let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/fault_scenarios/matrix");
        match client {
            Client::Rust => self.of_library("rust", &[]),
            Client::RustUnary => self.of_library("rust", &["--unary"]),
            Client::Python => self.of_library("python", &[]),
            Client::Asyncio => self.of_library("python", &["--asyncio"]),
            Client::Go => self.of_library("go", &[]),
            Client::TypeScript => self.of_library("typescript", &[]),
            Client::Java => self.of_library("java", &[]),
            Client::EventStream | Client::Gateway => Command::new(here.join("http_contender.py")),
            Client::Curator => {
                let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
                let mut java = Command::new("java");
                java.args(["-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"]);
                java.arg("-cp").arg(installation.class_path()).arg(here.join("CuratorContender.java"));
                java
            }
        }
    }

    fn of_library(&self, language: &str, options: &[&str]) -> Command {
        let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let program = match &self.libraries {
            Some(release) => {
                let built = Command::new(tests.join("released/contender")).args([release, language]).output().unwrap();
                assert!(built.status.success(), "{language} of {release}: {}", String::from_utf8_lossy(&built.stderr));
                PathBuf::from(String::from_utf8(built.stdout).unwrap().trim_end())
            }
            None if language == "rust" => PathBuf::from(env!("CARGO_BIN_EXE_contender")),
            None => tests.join("../clients").join(language).join("contender"),
        };
        let mut command = Command::new(program);
        command.args(options);
        command
    }
}
