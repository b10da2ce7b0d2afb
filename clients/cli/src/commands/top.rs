//! The command `top`.

use clap::{Args, value_parser};
use comfy_table::{Table, presets};
use quorate_client::Client;
use quorate_json::{ClientLoadDocument, LoadDocument, PathLoadDocument};

use crate::exit::Failure;
use crate::printer::Printer;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate top                  the 10 busiest paths and clients
  quorate top --limit 50
  watch quorate top            again and again
  quorate --output json top    with up to 5 clients for each path

The rates are those of the last minute, on all servers. /jobs/* stands for
znodes below /jobs: many, deleted ones, or ones that you may not see.";

#[derive(Args, Debug)]
pub struct Top {
    /// Maximum number of rows in each table
    #[arg(short = 'n', long, value_name = "N", default_value_t = 10, value_parser = value_parser!(u32).range(1..=100))]
    limit: u32,
}

impl Top {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let response = client.load(self.limit).await?;
        let load = LoadDocument::from(&response);
        if printer.is_json() {
            return printer.json(&load);
        }
        printer.line(&format!(
            "{}{} reads/s and {} writes/s in the last minute; {}",
            if load.estimated { "about " } else { "" },
            rate(load.reads_per_second),
            rate(load.writes_per_second),
            count_of(load.watches, "watch")
        ))?;
        for absence in &load.absent {
            printer.line(&format!("without the load of server {}: {}", absence.server_id, absence.text))?;
        }
        let paths = load.paths.iter().map(|entry| {
            [
                place(entry.path, entry.below),
                rate(entry.reads_per_second),
                rate(entry.writes_per_second),
                clients_of(entry),
            ]
        });
        print_table(["path", "reads/s", "writes/s", "clients"], paths, printer)?;
        let clients = load.clients.iter().map(|client| {
            [
                name(client),
                client.api.to_owned(),
                client.server_id.to_string(),
                client.session_id.map_or("-".to_owned(), |id| id.to_string()),
                client.tenant.unwrap_or("-").to_owned(),
                rate(client.reads_per_second),
                rate(client.writes_per_second),
                client.watches.to_string(),
                place(client.path, client.below),
            ]
        });
        let header = ["client", "api", "server", "session", "tenant", "reads/s", "writes/s", "watches", "mostly at"];
        print_table(header, clients, printer)?;
        let watched = load
            .watched
            .iter()
            .map(|entry| [place(entry.path, entry.below), entry.watches.to_string(), clients_of(entry)]);
        print_table(["watched path", "watches", "clients"], watched, printer)
    }
}

/// Prints nothing without rows.
fn print_table<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(header).add_rows(rows);
    if table.is_empty() {
        return Ok(());
    }
    printer.line("")?;
    // The table pads its last column.
    table.lines().try_for_each(|line| printer.line(line.trim_end()))
}

fn rate(per_second: f64) -> String {
    let decimals = if per_second == 0.0 || per_second >= 10.0 { 0 } else { 2 };
    format!("{per_second:.decimals$}")
}

fn place(path: &str, is_below: bool) -> String {
    if is_below { format!("{}/*", path.trim_end_matches('/')) } else { path.to_owned() }
}

fn name(client: &ClientLoadDocument<'_>) -> String {
    match (client.caller.map(str::escape_debug), client.address) {
        (Some(caller), Some(address)) => format!("{caller} at {address}"),
        (Some(caller), None) => caller.to_string(),
        (None, address) => {
            address.map_or_else(|| format!("{} at server {}", client.api, client.server_id), str::to_owned)
        }
    }
}

fn clients_of(entry: &PathLoadDocument<'_>) -> String {
    let first = entry.clients.first().map(name).unwrap_or_default();
    if entry.client_count > 1 { format!("{first} and {} more", entry.client_count - 1) } else { first }
}
