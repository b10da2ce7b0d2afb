//! The command `version`.

use clap::Args;
use quorate_client::Client;
use serde::Serialize;

use crate::exit::Failure;
use crate::printer::Printer;

/// Version of this program.
const CLIENT_VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Args, Debug)]
pub struct Version {}

#[derive(Serialize)]
struct VersionDocument<'a> {
    client: &'static str,
    server: &'a str,
    server_id: u32,
}

impl Version {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if !printer.is_json() {
            // The client's version is printed even if no server replies.
            printer.line(&format!("client {CLIENT_VERSION}"))?;
        }
        let status = client.status().await?;
        let server = &*status.version;
        let server_id = status.header.server_id;
        if printer.is_json() {
            return printer.json(&VersionDocument { client: CLIENT_VERSION, server, server_id });
        }
        printer.line(&format!("server {server} (server {server_id})"))
    }
}
