//! The command `tenant`.

use clap::{Args, Subcommand};
use comfy_table::{Table, presets};
use quorate_client::{Client, Error, Tenant, TenantLimits};
use quorate_json::TenantDocument;
use quorate_text::size;
use serde::Serialize;

use crate::exit::{Failure, with_exit_codes};
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate tenant create shop
  quorate tenant set shop --znodes 500000 --bytes 2GiB
  quorate tenant list
  quorate tenant show             your own tenant

A tenant is a team that shares the ensemble with others. Its callers see only
its znodes: to them, the znode /tenants/shop is /. Their tokens name the tenant:
see `quorate token mint --help`.";

const CREATE_EXAMPLES: &str = "\
Examples:
  quorate tenant create shop
  quorate tenant create shop --sessions 50 --request-rate 1000
  quorate tenant create shop --adopt    with the znodes at /tenants/shop

Without options, a tenant can have 100000 znodes, 100MiB of data, 1000 sessions,
10000 watches and 1000 streams. The value `none` stands for no limit.";

const SHOW_EXAMPLES: &str = "\
Examples:
  quorate tenant show shop
  quorate tenant show         your own tenant";

const LIST_EXAMPLES: &str = "\
Examples:
  quorate tenant list
  quorate tenant list --output json | jq -r .name";

const SET_EXAMPLES: &str = "\
Examples:
  quorate tenant set shop --znodes 500000 --bytes 2GiB
  quorate tenant set shop --watches none    no limit

Limits that are not given keep their value.";

const SUSPEND_EXAMPLES: &str = "\
Examples:
  quorate tenant suspend shop
  quorate tenant resume shop

While a tenant is suspended, its callers are refused and its sessions expire.";

const DELETE_EXAMPLES: &str = "\
Examples:
  quorate tenant delete shop          asks for the name
  quorate tenant delete shop --yes    does not ask

Tokens of a deleted tenant are also refused by a new tenant of the same name.";

#[derive(Subcommand, Debug)]
pub enum TenantCommand {
    /// Create a tenant with an empty root
    #[command(after_help = CREATE_EXAMPLES, after_long_help = with_exit_codes(CREATE_EXAMPLES))]
    Create(Create),
    /// Print a tenant's state, usage and limits
    #[command(after_help = SHOW_EXAMPLES, after_long_help = with_exit_codes(SHOW_EXAMPLES))]
    Show {
        /// Name of the tenant [default: your own tenant]
        name: Option<String>,
    },
    /// List all tenants
    #[command(after_help = LIST_EXAMPLES, after_long_help = with_exit_codes(LIST_EXAMPLES))]
    List,
    /// Change limits of a tenant
    #[command(after_help = SET_EXAMPLES, after_long_help = with_exit_codes(SET_EXAMPLES))]
    Set(Set),
    /// Refuse the callers of a tenant, and keep its znodes
    #[command(after_help = SUSPEND_EXAMPLES, after_long_help = with_exit_codes(SUSPEND_EXAMPLES))]
    Suspend {
        /// Name of the tenant
        name: String,
    },
    /// End the suspension of a tenant
    #[command(after_help = SUSPEND_EXAMPLES, after_long_help = with_exit_codes(SUSPEND_EXAMPLES))]
    Resume {
        /// Name of the tenant
        name: String,
    },
    /// Delete a tenant with all its znodes
    #[command(after_help = DELETE_EXAMPLES, after_long_help = with_exit_codes(DELETE_EXAMPLES))]
    Delete(Delete),
}

#[derive(Args, Debug)]
pub struct Create {
    /// Name of the tenant: lowercase letters, digits and `-`
    name: String,

    /// Take over the znodes that exist at the tenant's root, /tenants/NAME
    #[arg(long)]
    adopt: bool,

    #[command(flatten)]
    limits: LimitChanges,
}

#[derive(Args, Debug)]
pub struct Set {
    /// Name of the tenant
    name: String,

    #[command(flatten)]
    limits: LimitChanges,
}

#[derive(Args, Debug)]
pub struct Delete {
    /// Name of the tenant
    name: String,

    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

#[derive(Args, Debug, Default, PartialEq, Eq)]
struct LimitChanges {
    /// Maximum number of znodes, including the root
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    znodes: Option<Limit>,

    /// Maximum size of the data of all znodes: 5000, 100MiB, 2GiB
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    bytes: Option<Limit>,

    /// Maximum number of open sessions
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    sessions: Option<Limit>,

    /// Maximum number of watches at each server
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    watches: Option<Limit>,

    /// Maximum number of open streams and ZooKeeper connections at each server
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    streams: Option<Limit>,

    /// Maximum number of requests per second at each server
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    request_rate: Option<Limit>,

    /// Maximum size of the writes per second at each server: 500KiB, 10MiB
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    write_rate: Option<Limit>,
}

/// A limit on the command line; `None` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Limit(Option<u64>);

fn parse_count(text: &str) -> Result<Limit, String> {
    parse_limit(text, |text| text.parse().map_err(|_| format!("`{text}` is not a number: write 1000, or none")))
}

fn parse_size(text: &str) -> Result<Limit, String> {
    parse_limit(text, size::parse)
}

fn parse_limit(text: &str, parse: impl FnOnce(&str) -> Result<u64, String>) -> Result<Limit, String> {
    if text == "none" { Ok(Limit(None)) } else { parse(text).map(|limit| Limit(Some(limit))) }
}

impl LimitChanges {
    /// Returns the limits after these changes.
    fn apply_to(&self, mut limits: TenantLimits) -> TenantLimits {
        let changes = [
            (self.znodes, &mut limits.znodes),
            (self.bytes, &mut limits.bytes),
            (self.sessions, &mut limits.sessions),
            (self.watches, &mut limits.watches),
            (self.streams, &mut limits.streams),
            (self.request_rate, &mut limits.request_rate),
            (self.write_rate, &mut limits.write_rate),
        ];
        for (change, limit) in changes {
            if let Some(Limit(new)) = change {
                *limit = new;
            }
        }
        limits
    }
}

/// Output of `delete`.
#[derive(Serialize)]
struct DeletedDocument<'a> {
    name: &'a str,
}

impl TenantCommand {
    /// Runs the command. Before a tenant is deleted without --yes, `confirm_name` is called with a description of the
    /// deletion and the tenant's name.
    pub(crate) async fn run(
        self,
        client: &Client,
        printer: &mut Printer,
        confirm_name: impl AsyncFnOnce(&str, &str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let tenant = match self {
            TenantCommand::Create(create) => create.run(client).await?,
            TenantCommand::Show { name: Some(name) } => client.tenant(name).await?,
            TenantCommand::Show { name: None } => client.own_tenant().await?,
            TenantCommand::List => return list(client, printer).await,
            TenantCommand::Set(set) => set.run(client).await?,
            TenantCommand::Suspend { name } => client.update_tenant(name).suspended(true).await?,
            TenantCommand::Resume { name } => client.update_tenant(name).suspended(false).await?,
            TenantCommand::Delete(delete) => return delete.run(client, printer, confirm_name).await,
        };
        if printer.is_json() {
            return printer.json(&TenantDocument::from(&tenant));
        }
        print_table(&details(&tenant), printer)
    }
}

impl Create {
    async fn run(self, client: &Client) -> Result<Tenant, Error> {
        let create = client.create_tenant(self.name).limits(self.limits.apply_to(TenantLimits::default()));
        let tenant = if self.adopt { create.adopt().await? } else { create.await? };
        if let Some(warning) = &tenant.warning {
            print_message(format_args!("quorate: {warning}"));
        }
        Ok(tenant)
    }
}

impl Set {
    async fn run(self, client: &Client) -> Result<Tenant, Failure> {
        if self.limits == LimitChanges::default() {
            return Err(Failure::Usage("no limit is given: see `quorate tenant set --help`".to_owned()));
        }
        let present = client.tenant(&self.name).await?;
        let limits = self.limits.apply_to(present.limits);
        Ok(client.update_tenant(self.name).limits(limits).mzxid(present.mzxid).await?)
    }
}

impl Delete {
    async fn run(
        self,
        client: &Client,
        printer: &mut Printer,
        confirm_name: impl AsyncFnOnce(&str, &str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Delete { name, yes } = self;
        if !yes {
            let znodes = client.tenant(&name).await?.usage.znodes;
            let what = format!("deleting the tenant {name} with {}", count_of(znodes, "znode"));
            confirm_name(&what, &name).await?;
        }
        client.delete_tenant(&name).await?;
        if printer.is_json() {
            return printer.json(&DeletedDocument { name: &name });
        }
        print_message(format_args!("tenant {name} deleted; the servers delete its znodes in the background"));
        Ok(())
    }
}

async fn list(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let mut tenants: Vec<Tenant> = Vec::new();
    loop {
        let last = tenants.last().map_or("", |tenant| tenant.name.as_str());
        let page = client.tenants().after(last).await?;
        tenants.extend(page.tenants);
        if !page.more {
            break;
        }
    }
    if printer.is_json() {
        return tenants.iter().try_for_each(|tenant| printer.json(&TenantDocument::from(tenant)));
    }
    print_table(&overview(&tenants), printer)
}

/// Returns a table with a row for each tenant.
fn overview(tenants: &[Tenant]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(["tenant", "state", "znodes", "data", "sessions"]);
    for tenant in tenants {
        let [znodes, data, sessions] = usage(tenant);
        table.add_row([tenant.name.clone(), tenant.state.as_str().to_owned(), znodes, data, sessions]);
    }
    table
}

/// Returns a table with the state, the usage and the limits of a tenant.
fn details(tenant: &Tenant) -> Table {
    let count = |limit: Option<u64>| limit.map(|limit| limit.to_string());
    let at_each_server = |limit: Option<String>, unit: &str| match limit {
        Some(limit) => format!("at most {limit}{unit} at each server"),
        None => "no limit".to_owned(),
    };
    let [znodes, data, sessions] = usage(tenant);
    let limits = &tenant.limits;
    let overhead =
        tenant.overhead.map_or("unknown".to_owned(), |overhead| compare(overhead.bytes, overhead.limit, size::format));
    let rows = [
        ("tenant", tenant.name.clone()),
        ("state", tenant.state.as_str().to_owned()),
        ("znodes", znodes),
        ("data", data),
        ("overhead", overhead),
        ("sessions", sessions),
        ("watches", at_each_server(count(limits.watches), "")),
        ("streams", at_each_server(count(limits.streams), "")),
        ("requests", at_each_server(count(limits.request_rate), " per second")),
        ("writes", at_each_server(limits.write_rate.map(size::format), " per second")),
    ];
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    for (name, value) in rows {
        table.add_row([name.to_owned(), value]);
    }
    table
}

/// Returns the number of znodes, the size of their data and the number of sessions, each with its limit.
fn usage(tenant: &Tenant) -> [String; 3] {
    let limits = &tenant.limits;
    let usage = &tenant.usage;
    let count = |count: u64| count.to_string();
    [
        compare(usage.znodes, limits.znodes, count),
        compare(usage.bytes, limits.bytes, size::format),
        compare(usage.sessions, limits.sessions, count),
    ]
}

fn compare(used: u64, limit: Option<u64>, format: fn(u64) -> String) -> String {
    match limit {
        Some(limit) => format!("{} of {}", format(used), format(limit)),
        None => format!("{}, no limit", format(used)),
    }
}

fn print_table(table: &Table, printer: &mut Printer) -> Result<(), Failure> {
    // The table pads its last column.
    table.lines().try_for_each(|line| printer.line(line.trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shop() -> Tenant {
        let mut shop = Tenant::default();
        shop.name = "shop".to_owned();
        shop.usage.znodes = 7;
        shop.usage.bytes = 5 << 20;
        shop.limits.sessions = None;
        shop.limits.write_rate = Some(1 << 20);
        shop.mzxid = 0x1_0000_0002;
        shop
    }

    #[test]
    fn unselected_limits_stay() {
        let changes = LimitChanges {
            znodes: parse_count("5").ok(),
            bytes: parse_size("1GiB").ok(),
            watches: parse_count("none").ok(),
            ..LimitChanges::default()
        };
        let mut expected = TenantLimits::default();
        expected.znodes = Some(5);
        expected.bytes = Some(1 << 30);
        expected.watches = None;
        assert_eq!(changes.apply_to(TenantLimits::default()), expected);
        assert!(parse_count("many").is_err() && parse_size("5M").is_err());
    }

    #[test]
    fn usage_is_compared_with_the_limits() {
        let shown = details(&shop()).to_string();
        for part in ["7 of 100000", "5MiB of 100MiB", "0, no limit", "at most 1MiB per second at each server"] {
            assert!(shown.contains(part), "{part} is missing in\n{shown}");
        }
        let shown = overview(&[shop()]).to_string();
        let cells = shown.lines().next_back().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        assert_eq!(cells.as_deref(), Some("shop unknown 7 of 100000 5MiB of 100MiB 0, no limit"));
    }

    #[test]
    fn json_of_a_tenant_is_stable() {
        let expected = concat!(
            r#"{"name":"shop","state":"unknown","#,
            r#""limits":{"znodes":100000,"bytes":104857600,"sessions":null,"watches":10000,"streams":1000,"#,
            r#""request_rate":null,"write_rate":1048576},"#,
            r#""usage":{"znodes":7,"bytes":5242880,"sessions":0},"mzxid":"0x100000002"}"#
        );
        assert_eq!(serde_json::to_string(&TenantDocument::from(&shop())).expect("json"), expected);
    }
}
