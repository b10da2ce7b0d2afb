//! `Versions`: whose binary and whose libraries a run of the matrix uses.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_tests::harness::zookeeper::Installation;
use quorate_tests::harness::{released_binary, server_binary};

use super::combination::Client;

/// Each field says whether the previous release takes the place of the code under test.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions {
    pub(super) released_servers: bool,
    /// Also of a separate gateway, which is a client of the servers.
    pub(super) released_libraries: bool,
}

impl Versions {
    pub(super) fn from_environment() -> Versions {
        let is_released = |name| std::env::var(name).is_ok_and(|value| value == "released");
        Versions {
            released_servers: is_released("QUORATE_MATRIX_SERVERS"),
            released_libraries: is_released("QUORATE_MATRIX_LIBRARIES"),
        }
    }

    pub(super) fn server(&self) -> Option<PathBuf> {
        self.released_servers.then(released_binary)
    }

    pub(super) fn gateway(&self) -> PathBuf {
        if self.released_libraries { released_binary() } else { server_binary().to_owned() }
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
        let program = if self.released_libraries {
            let built = Command::new(tests.join("released/contender")).arg(language).output().unwrap();
            assert!(built.status.success(), "{language}: {}", String::from_utf8_lossy(&built.stderr));
            PathBuf::from(String::from_utf8(built.stdout).unwrap().trim_end())
        } else if language == "rust" {
            PathBuf::from(env!("CARGO_BIN_EXE_contender"))
        } else {
            tests.join("../clients").join(language).join("contender")
        };
        let mut command = Command::new(program);
        command.args(options);
        command
    }
}
