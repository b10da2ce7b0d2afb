//! A real server for one test.

use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use crate::{Client, Error};

/// A start takes some milliseconds, unless the machine is overloaded.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `quorate serve --temporary`, until it is dropped or the test's process ends. The program is the one in the
/// environment variable `QUORATE_BIN`, or else `quorate` in `PATH`.
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let server = quorate_client::testing::TestServer::start()?;
/// server.client().create("/color", "blue").await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct TestServer {
    process: Child,
    /// A JSON object whose values are strings without escapes.
    addresses: String,
}

impl TestServer {
    /// Starts a server, and blocks until it is ready.
    ///
    /// # Errors
    /// The program is missing, or has failed.
    pub fn start() -> io::Result<TestServer> {
        TestServer::start_with(&[])
    }

    /// Starts a server with further options of `quorate serve`.
    ///
    /// # Errors
    /// The program is missing, or has failed.
    pub fn start_with(options: &[&str]) -> io::Result<TestServer> {
        let program = std::env::var_os("QUORATE_BIN").filter(|path| !path.is_empty()).unwrap_or("quorate".into());
        TestServer::start_program(program.as_ref(), options)
    }

    /// Does the same with the program at this path.
    ///
    /// # Errors
    /// The program is missing, or has failed.
    pub fn start_program(program: &Path, options: &[&str]) -> io::Result<TestServer> {
        let mut command = Command::new(program);
        command.args(["serve", "--temporary", "--stop-with-stdin", "--print-addresses", "json"]).args(options);
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut process = started.map_err(|error| {
            let advice = "put the program `quorate` in PATH, or its path in QUORATE_BIN";
            io::Error::new(error.kind(), format!("cannot run {}: {error}; {advice}", program.display()))
        })?;
        let (stdout, stderr) = process.stdout.take().zip(process.stderr.take()).expect("both are pipes");
        let (first_line, ready) = mpsc::channel();
        let (log_line, log) = mpsc::channel();
        std::thread::spawn(move || first_line.send(BufReader::new(stdout).lines().next()));
        std::thread::spawn(move || {
            for line in BufReader::new(stderr).lines().map_while(Result::ok) {
                // The test runner shows this if the test fails.
                eprintln!("{line}");
                let _ = log_line.send(line);
            }
        });
        if let Ok(Some(Ok(addresses))) = ready.recv_timeout(START_TIMEOUT) {
            return Ok(TestServer { process, addresses });
        }
        process.kill().and_then(|()| process.wait())?;
        let log: Vec<String> = std::iter::from_fn(|| log.recv_timeout(Duration::from_secs(1)).ok()).collect();
        Err(io::Error::other(format!("the server has not started: {}", log.join("\n"))))
    }

    /// Returns `HOST:PORT` of the API `grpc`, `http` or `zookeeper`.
    ///
    /// # Panics
    /// If the server has no such API.
    #[must_use]
    pub fn address(&self, api: &str) -> &str {
        let address = self.addresses.split('"').skip_while(|word| *word != api).nth(2);
        address.unwrap_or_else(|| panic!("there is no `{api}` in {}", self.addresses))
    }

    /// Returns a new client.
    #[must_use]
    pub fn client(&self) -> Client {
        Client::builder().addresses([self.address("grpc")]).build()
    }

    /// Ends all sessions, so that their clients lose their locks and ephemeral znodes.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn end_sessions(&self) -> Result<(), Error> {
        let client = self.client();
        let mut all = client.sessions().await?;
        while let Some(last) = all.sessions.last()
            && all.more
        {
            let page = client.sessions().after(last.id).await?;
            all.sessions.extend(page.sessions);
            all.more = page.more;
        }
        for session in all.sessions {
            match client.end_session(session.id).await {
                Err(error) if error.reason() != crate::Reason::SessionExpired => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        // Waiting closes the standard input.
        let _ = self.process.wait();
    }
}
