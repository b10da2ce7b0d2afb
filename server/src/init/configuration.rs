//! `Configuration`: the file `quorate.toml` of a host, with its comments and with what the user has added.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use anyhow::Context as _;
use quorate_net::address;
use quorate_types::ServerId;
use toml_edit::{DocumentMut, Item, Table, value};

use super::host::Host;

const TEMPLATE: &str = include_str!("quorate.toml");

pub(super) const HTTP_PORT: u16 = 7180;
pub(super) const GRPC_PORT: u16 = 7181;
pub(super) const PEER_PORT: u16 = 7182;
pub(super) const HEALTH_PORT: u16 = 7183;

/// The settings with an address to listen on, and their ports in a new file.
const LISTENERS: [(&str, u16); 4] =
    [("http", HTTP_PORT), ("grpc", GRPC_PORT), ("peer", PEER_PORT), ("health", HEALTH_PORT)];

#[derive(Clone)]
pub(super) struct Configuration(DocumentMut);

impl Configuration {
    /// The settings that all servers of a new ensemble share. [`Configuration::for_server`] completes them.
    pub(super) fn new(cluster_name: &str, members: &[(ServerId, &Host)]) -> Configuration {
        let mut document: DocumentMut = TEMPLATE.parse().expect("the template is valid TOML");
        document["cluster_name"] = value(cluster_name);
        for (setting, port) in LISTENERS {
            document[setting] = value(format!("0.0.0.0:{port}"));
        }
        // Lines such as `member.1 = ..`. A section `[member]` would also take the settings that a user appends.
        let mut table = Table::new();
        table.set_dotted(true);
        document["member"] = Item::Table(table);
        let mut configuration = Configuration(document);
        for (id, host) in members {
            configuration.add_member(*id, &host.with_port(PEER_PORT));
        }
        configuration
    }

    pub(super) fn read(file: &Path) -> anyhow::Result<Configuration> {
        let cannot_read = || format!("cannot read {}", file.display());
        let text = quorate_text::read_to_string(file).with_context(cannot_read)?;
        let document: DocumentMut = text.parse().with_context(cannot_read)?;
        let has_members = document.get("member").is_some_and(Item::is_table_like);
        anyhow::ensure!(has_members, "{} has no lines such as `member.1 = \"a.example:7182\"`", file.display());
        Ok(Configuration(document))
    }

    pub(super) fn server_id(&self) -> Option<i64> {
        self.0.get("server_id")?.as_integer()
    }

    /// Returns the address of each member, as it is written.
    pub(super) fn members(&self) -> BTreeMap<ServerId, String> {
        let lines = self.0["member"].as_table_like().expect("each configuration has members");
        let member = |(id, address): (&str, &Item)| Some((ServerId(id.parse().ok()?), address.as_str()?.to_owned()));
        lines.iter().filter_map(member).collect()
    }

    /// Keeps the lines that are right, with their comments.
    pub(super) fn set_members(&mut self, members: &BTreeMap<ServerId, String>) {
        let before = self.members();
        let lines = self.0["member"].as_table_like_mut().expect("each configuration has members");
        for id in before.keys().filter(|id| !members.contains_key(id)) {
            lines.remove(&id.to_string());
        }
        for (id, address) in members.iter().filter(|(id, _)| !before.contains_key(id)) {
            self.add_member(*id, address);
        }
    }

    fn add_member(&mut self, id: ServerId, address: &str) {
        self.0["member"][id.to_string()] = value(address);
    }

    /// The port on which the server listens for the other servers.
    pub(super) fn peer_port(&self) -> u16 {
        self.port_of("peer").unwrap_or(PEER_PORT)
    }

    /// Returns the same settings for the server with this id. The ports stay, but not the addresses of another host.
    pub(super) fn for_server(&self, id: ServerId, host: &Host) -> Configuration {
        let mut document = self.0.clone();
        document["server_id"] = value(i64::from(id.0));
        for (setting, _) in LISTENERS {
            if self.follows_host(setting, host)
                && let Some(port) = self.port_of(setting)
            {
                document[setting] = value(listening_address(host, port));
            }
        }
        Configuration(document)
    }

    /// Whether the address of a setting changes with the host. One that a user has restricted to loopback stays so.
    fn follows_host(&self, setting: &str, host: &Host) -> bool {
        let listening_host = self.address_of(setting).and_then(|address| address.rsplit_once(':'));
        let listening_host = listening_host.and_then(|(host, _)| host.parse::<Host>().ok());
        host.is_loopback() || !listening_host.is_some_and(|host| host.is_loopback())
    }

    fn port_of(&self, setting: &str) -> Option<u16> {
        address::port_of(self.address_of(setting)?)
    }

    fn address_of(&self, setting: &str) -> Option<&str> {
        self.0.get(setting)?.as_str()
    }

    pub(super) fn text(&self) -> String {
        self.0.to_string()
    }
}

/// A server listens on all its addresses, because its name need not lead to the right one: behind NAT, the name has an
/// address that the host lacks, and Debian gives the name of the host itself the address 127.0.1.1.
fn listening_address(host: &Host, port: u16) -> String {
    match host {
        _ if host.is_loopback() => host.with_port(port),
        Host::Address(IpAddr::V6(_)) => format!("[::]:{port}"),
        Host::Address(IpAddr::V4(_)) | Host::Name(_) => format!("0.0.0.0:{port}"),
    }
}

/// The addresses of the gRPC API, for `QUORATE_SERVER`.
pub(super) fn grpc_urls(hosts: &[Host]) -> Vec<String> {
    hosts.iter().map(|host| format!("https://{}", host.with_port(GRPC_PORT))).collect()
}
