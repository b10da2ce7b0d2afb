//! `ZooKeeper`: a standalone server process.

use std::error::Error;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_tests::harness::{free_address, wait};

use crate::session::Session;

pub(crate) struct ZooKeeper {
    child: Child,
    address: SocketAddr,
}

impl ZooKeeper {
    /// Starts a server with its data in `data`, and waits until it serves.
    pub(crate) fn start(jars: &Path, data: &Path, options: &[&str]) -> Result<ZooKeeper, Box<dyn Error>> {
        fs::create_dir_all(data)?;
        let address = free_address();
        let configuration = data.with_extension("cfg");
        let dir = data.display();
        let port = address.port();
        let text = format!(
            "dataDir={dir}\nclientPortAddress=127.0.0.1\nclientPort={port}\ntickTime=2000\nadmin.enableServer=false\n"
        );
        fs::write(&configuration, text)?;
        let log = data.with_extension("log");
        let output = File::create(&log)?;
        let child = Command::new("java")
            // Small log files, no ACL checks, and TTL znodes.
            .args(["-Dzookeeper.preAllocSize=8", "-Dzookeeper.skipACL=yes", "-Dzookeeper.extendedTypesEnabled=true"])
            .args(options)
            .arg("-cp")
            .arg(jars.join("*"))
            .arg("org.apache.zookeeper.server.ZooKeeperServerMain")
            .arg(&configuration)
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output)
            .spawn()?;
        let mut server = ZooKeeper { child, address };
        wait::until_blocking("ZooKeeper to serve", || {
            assert!(matches!(server.child.try_wait(), Ok(None)), "ZooKeeper has ended: {:?}", fs::read_to_string(&log));
            Session::open(address, None).and_then(|mut session| session.close())
        });
        Ok(server)
    }

    /// The address for clients.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(mut self) -> std::io::Result<()> {
        self.child.kill()?;
        self.child.wait().map(drop)
    }
}

impl Drop for ZooKeeper {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
