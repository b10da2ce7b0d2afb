//! Who causes the load: ranks the samples of this server, and combines the rankings of all servers for one caller.
//!
//! Rankings between servers have the paths of the whole tree. Only [`combine`] makes them fit for a caller.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use quorate_net::panics::contain;
use quorate_proto::v1::{ClientLoad, GetLoadResponse, Load, PathLoad, Place};
use quorate_replica::Replica;
use quorate_tree::{Tree, acl, check_scope};
use quorate_types::path::{components, join};
use quorate_types::{Caller, LocalOp, Perms, TenantName};
use tokio::task::spawn_blocking;

use super::ranking::{self, PATHS_MAX, add, rank_clients, rank_paths};
use super::sampler::{Sample, Sender, WINDOW_MS};
use crate::handles::Handles;
use crate::scheduler::Scheduler;
use crate::telemetry::operations::Access;

/// Maximum number of paths whose permissions the driver checks at one tick: about a millisecond of work.
const CHECKED_MAX: usize = 500;

/// Ranks the load of this server's clients, or of those in a tenant. `None` if the server stops.
pub(super) async fn of(handles: &Handles, tenant: Option<TenantName>) -> Option<GetLoadResponse> {
    let monitor = &handles.monitor;
    let permit = Arc::clone(&monitor.rankings).acquire_owned().await.ok()?;
    let wanted = tenant.clone();
    let (watches, mut estimated) =
        monitor.look(move |replica, scheduler| watches(replica, scheduler, wanted.as_ref())).await?;
    let (began_ms, seconds) = handles.inbox.sampler().window();
    let window_s = handles.clock.uptime_ms().saturating_sub(began_ms).max(1_000) as f64 / 1e3;
    let server_id = handles.published.header().server.0.into();
    let rank = move || {
        let _permit = permit;
        let samples = seconds.iter().flat_map(|second| second.iter());
        let samples = samples.filter(|sample| tenant.is_none() || sample.sender.caller.tenant == tenant);
        let requests = samples.map(|Sample { sender, place, access, weight }| {
            estimated |= *weight > 1;
            let load = match access {
                Access::Read => Load { reads_per_second: *weight as f64 / window_s, ..Load::default() },
                Access::Write => Load { writes_per_second: *weight as f64 / window_s, ..Load::default() },
            };
            entry(server_id, sender, place.clone(), load)
        });
        let mut paths = rank_paths(requests.collect());
        let watches = watches.iter().map(|(sender, path, weight)| {
            entry(server_id, sender, ranking::place_of(path), Load { watches: *weight as f64, ..Load::default() })
        });
        let mut watched = rank_paths(watches.collect());
        let mut total = None;
        for path in paths.iter().chain(&watched) {
            add(&mut total, path.load);
        }
        let mut clients = rank_clients(paths.iter().chain(&watched).flat_map(|path| path.clients.clone()).collect());
        clients.truncate(super::LIMIT_MAX);
        ranking::truncate(&mut paths, PATHS_MAX);
        ranking::truncate(&mut watched, PATHS_MAX);
        GetLoadResponse { total, estimated, paths, watched, clients, ..GetLoadResponse::default() }
    };
    spawn_blocking(|| contain(rank)).await.ok()?.ok()
}

/// Returns watches with their paths and weights, and whether they are only a sample. Runs in the driver.
fn watches(
    replica: &Replica,
    scheduler: &Scheduler,
    tenant: Option<&TenantName>,
) -> (Vec<(Sender, Arc<str>, usize)>, bool) {
    let (watches, is_sample) = replica.sample_watches(tenant);
    let watches = watches.into_iter().filter_map(|watch| {
        let origin = scheduler.origin_of(watch.outbox)?;
        let session = replica.session_of(watch.outbox);
        Some((Sender { origin, forwarded_for: None, caller: watch.caller, session }, watch.path, watch.weight))
    });
    (watches.collect(), is_sample)
}

fn entry(server_id: u32, sender: &Sender, place: Place, load: Load) -> PathLoad {
    let Sender { origin, forwarded_for, caller, session } = sender;
    let canonical = |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
    let (api, address) = match (forwarded_for, origin.address.map(canonical)) {
        (None, address) => (origin.api, address.map(|address| address.to_string()).unwrap_or_default()),
        (Some(client), None) => ("http", client.to_string()),
        // Any caller can claim to be a gateway, so its own address stays visible.
        (Some(client), Some(gateway)) => ("http", format!("{client} via {}", gateway.ip())),
    };
    let proven = caller.identities.iter().find(|identity| identity.scheme != "ip");
    let client = ClientLoad {
        server_id,
        api: api.to_owned(),
        address,
        caller: proven.map(acl::masked_identity).unwrap_or_default(),
        session_id: session.0,
        tenant: caller.tenant.as_ref().map(ToString::to_string).unwrap_or_default(),
        load: Some(load),
        place: None,
    };
    PathLoad { place: Some(place), load: Some(load), client_count: 1, clients: vec![client] }
}

/// Combines the rankings of servers, with only such paths as the caller may see. `None` if the server stops.
pub(super) async fn combine(
    handles: &Handles,
    rankings: Vec<GetLoadResponse>,
    caller: &Arc<Caller>,
    limit: usize,
) -> Option<GetLoadResponse> {
    let mut all = GetLoadResponse { window_ms: WINDOW_MS, ..GetLoadResponse::default() };
    for mut ranking in rankings {
        add(&mut all.total, ranking.total);
        all.estimated |= ranking.estimated;
        all.paths.append(&mut ranking.paths);
        all.watched.append(&mut ranking.watched);
        all.clients.append(&mut ranking.clients);
    }
    all.clients = rank_clients(all.clients);
    all.clients.truncate(limit);
    // The places of the clients of a path are replaced by that of the path, when the paths are ranked.
    let of_paths = all.paths.iter_mut().chain(&mut all.watched).map(|path| &mut path.place);
    let mut places: Vec<&mut Place> =
        of_paths.chain(all.clients.iter_mut().map(|client| &mut client.place)).flatten().collect();
    let mut shown: BTreeMap<String, Place> =
        places.iter().map(|place| (place.path.clone(), Place::default())).collect();
    let paths: Vec<String> = shown.keys().cloned().collect();
    for paths in paths.chunks(CHECKED_MAX) {
        let paths = paths.to_vec();
        let caller = Arc::clone(caller);
        let check = move |replica: &Replica, _: &Scheduler| {
            paths
                .into_iter()
                .map(|path| (path.clone(), visible_place(replica.tree(), &path, &caller)))
                .collect::<Vec<_>>()
        };
        shown.extend(handles.monitor.look(check).await?);
    }
    for place in &mut places {
        let visible = &shown[&place.path];
        **place = Place { path: visible.path.clone(), below: visible.below || place.below };
    }
    let rank = move || {
        for paths in [&mut all.paths, &mut all.watched] {
            *paths = rank_paths(std::mem::take(paths));
            ranking::truncate(paths, limit);
        }
        all
    };
    spawn_blocking(|| contain(rank)).await.ok()?.ok()
}

/// Follows `path` from the caller's root, as far as the caller could by listing and reading the znodes that exist now.
/// Returns that place in the caller's own paths.
fn visible_place(tree: &Tree, path: &str, caller: &Caller) -> Place {
    let root = caller.tenant.as_ref().map_or("/", TenantName::root);
    let has_scope = check_scope(&LocalOp::Sync.into(), caller).is_ok();
    let may_read = |path: &str| {
        has_scope
            && tree.is_visible(path, caller)
            && tree.acl(path).is_some_and(|acl| acl::permits(&acl, caller, Perms::READ))
    };
    let own = match &caller.tenant {
        Some(tenant) if tenant.contains(path) => tenant.leave(path),
        Some(_) => return ranking::below(path, 0),
        None => path,
    };
    let mut reached = root.to_owned();
    for (depth, name) in components(own).enumerate() {
        reached = join(&reached, name);
        if !may_read(&reached) || depth == 0 && !may_read(root) {
            return ranking::below(own, depth);
        }
    }
    Place { path: own.to_owned(), below: false }
}
