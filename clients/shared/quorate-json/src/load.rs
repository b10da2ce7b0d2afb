//! Who causes the load on an ensemble.

use quorate_client::proto;
use serde::Serialize;
use utoipa::ToSchema;

use crate::servers::rounded;
use crate::{AbsenceDocument, Hex};

/// The busiest paths and clients of all servers.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Load)]
pub struct LoadDocument<'a> {
    /// The time before now that the rates cover. A server that started later has the rates since its start.
    #[schema(example = 60_000)]
    window_ms: u64,
    /// All requests that read or watch znodes.
    pub reads_per_second: f64,
    /// All requests that change znodes.
    pub writes_per_second: f64,
    /// Number of all watches.
    pub watches: u64,
    /// Some figures come from samples. Servers count every request and watch only while they have few.
    pub estimated: bool,
    /// The servers whose load is missing.
    pub absent: Vec<AbsenceDocument<'a>>,
    /// The paths with the most requests. No request counts twice. These entries have no watches.
    pub paths: Vec<PathLoadDocument<'a>>,
    /// The paths with the most watches. These entries have no requests.
    pub watched: Vec<PathLoadDocument<'a>>,
    /// The clients with the most requests, then those with the most watches.
    pub clients: Vec<ClientLoadDocument<'a>>,
}

/// The load of a path.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PathLoad)]
pub struct PathLoadDocument<'a> {
    /// A znode that the caller may read, or the root.
    #[schema(example = "/jobs")]
    pub path: &'a str,
    /// The load is on znodes below the path: on many of them, or on ones that are missing or that the caller may not see.
    pub below: bool,
    /// Requests that read or watch znodes.
    pub reads_per_second: f64,
    /// Requests that change znodes. A multi counts once, for the path of its first operation.
    pub writes_per_second: f64,
    /// Number of watches.
    pub watches: u64,
    /// Number of clients that cause the load.
    pub client_count: u32,
    /// Up to 5 of these clients, each with its share of the load, the largest first.
    pub clients: Vec<ClientLoadDocument<'a>>,
}

/// The load of a client: of one caller on one connection, or at one address for `http`.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ClientLoad)]
pub struct ClientLoadDocument<'a> {
    /// The server that the client is connected to.
    #[schema(example = 2)]
    pub server_id: u32,
    /// `grpc`, `zookeeper` or `http`.
    #[schema(example = "grpc")]
    pub api: &'a str,
    /// `IP:PORT`. For `http`: `IP`, or `IP via IP` with the address of a separate gateway. Null if it is not known.
    #[schema(required, example = "10.0.0.7:51234")]
    pub address: Option<&'a str>,
    /// An identity that the client has proven; null if there is none.
    #[schema(required, example = "jwt:corp/alice")]
    pub caller: Option<&'a str>,
    /// A session of the client; null if none is known.
    #[schema(value_type = Option<String>, required, example = "0x1f00000001", pattern = "^0x[0-9a-f]{1,16}$")]
    pub session_id: Option<Hex>,
    /// The client's tenant; null if it has none.
    #[schema(required, example = "shop")]
    pub tenant: Option<&'a str>,
    /// Requests that read or watch znodes.
    pub reads_per_second: f64,
    /// Requests that change znodes.
    pub writes_per_second: f64,
    /// Number of watches.
    pub watches: u64,
    /// Where most of this load is.
    #[schema(example = "/jobs")]
    pub path: &'a str,
    /// That load is on znodes below the path.
    pub below: bool,
}

impl<'a> From<&'a proto::GetLoadResponse> for LoadDocument<'a> {
    fn from(load: &'a proto::GetLoadResponse) -> LoadDocument<'a> {
        let (reads_per_second, writes_per_second, watches) = amounts(load.total);
        LoadDocument {
            window_ms: load.window_ms,
            reads_per_second,
            writes_per_second,
            watches,
            estimated: load.estimated,
            absent: load.absent.iter().map(AbsenceDocument::from).collect(),
            paths: load.paths.iter().map(PathLoadDocument::from).collect(),
            watched: load.watched.iter().map(PathLoadDocument::from).collect(),
            clients: load.clients.iter().map(ClientLoadDocument::from).collect(),
        }
    }
}

impl<'a> From<&'a proto::PathLoad> for PathLoadDocument<'a> {
    fn from(entry: &'a proto::PathLoad) -> PathLoadDocument<'a> {
        let (reads_per_second, writes_per_second, watches) = amounts(entry.load);
        let (path, below) = place(entry.place.as_ref());
        let client_count = entry.client_count;
        let clients = entry.clients.iter().map(ClientLoadDocument::from).collect();
        PathLoadDocument { path, below, reads_per_second, writes_per_second, watches, client_count, clients }
    }
}

impl<'a> From<&'a proto::ClientLoad> for ClientLoadDocument<'a> {
    fn from(client: &'a proto::ClientLoad) -> ClientLoadDocument<'a> {
        let (reads_per_second, writes_per_second, watches) = amounts(client.load);
        let (path, below) = place(client.place.as_ref());
        let if_set = |text: &'a str| Some(text).filter(|text| !text.is_empty());
        ClientLoadDocument {
            server_id: client.server_id,
            api: &client.api,
            address: if_set(&client.address),
            caller: if_set(&client.caller),
            session_id: (client.session_id != 0).then_some(Hex(client.session_id)),
            tenant: if_set(&client.tenant),
            reads_per_second,
            writes_per_second,
            watches,
            path,
            below,
        }
    }
}

fn amounts(load: Option<proto::Load>) -> (f64, f64, u64) {
    let load = load.unwrap_or_default();
    (rounded(load.reads_per_second), rounded(load.writes_per_second), load.watches as u64)
}

fn place(place: Option<&proto::Place>) -> (&str, bool) {
    place.map_or(("/", true), |place| (&place.path, place.below))
}
