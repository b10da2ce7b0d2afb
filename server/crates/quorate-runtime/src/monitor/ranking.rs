//! Ranks paths and clients by their load. Each server ranks its samples, and the asked server ranks these rankings.

use std::cmp::Ordering;

use quorate_proto::v1::{ClientLoad, Load, PathLoad, Place};
use quorate_types::path::components;

/// Maximum length and depth of a shown path. The load of other paths counts for an ancestor.
const PATH_BYTES_MAX: usize = 256;
const DEPTH_MAX: usize = 16;

/// Maximum number of paths in a server's ranking.
pub(super) const PATHS_MAX: usize = 200;

/// Maximum number of clients that are named for a path.
const CLIENTS_PER_PATH_MAX: usize = 5;

/// A znode with load on more children than this shows only those that have such a part of the load. The others are
/// probably sequential or random, and say more together.
const CHILDREN_MAX: usize = 20;

/// Returns the place at which the load of `path` is recorded.
pub(crate) fn place_of(path: &str) -> Place {
    let ends = path.match_indices('/').map(|(slash, _)| slash).chain([path.len()]);
    let end = ends.take(DEPTH_MAX + 1).take_while(|end| *end <= PATH_BYTES_MAX).last().unwrap_or(0).max(1);
    Place { path: path[..end].to_owned(), below: end < path.len() }
}

/// Returns the place below the ancestor of `path` at this depth.
pub(super) fn below(path: &str, depth: usize) -> Place {
    Place { path: format!("/{}", components(path).take(depth).collect::<Vec<_>>().join("/")), below: true }
}

pub(super) fn add(sum: &mut Option<Load>, more: Option<Load>) {
    let sum = sum.get_or_insert_default();
    let more = more.unwrap_or_default();
    sum.reads_per_second += more.reads_per_second;
    sum.writes_per_second += more.writes_per_second;
    sum.watches += more.watches;
}

/// Merges entries, which are all of requests or all of watches. Returns them with the largest load first.
pub(super) fn rank_paths(mut paths: Vec<PathLoad>) -> Vec<PathLoad> {
    sort_by_place(&mut paths);
    let is_long = paths.chunk_by(|one, other| one.place == other.place).count() > PATHS_MAX;
    let least = if is_long { weight(&paths) / PATHS_MAX as f64 } else { 0.0 };
    fold_spread_load(&mut paths, 0, least);
    sort_by_place(&mut paths);
    paths.dedup_by(|next, kept| {
        let is_same = next.place == kept.place;
        if is_same {
            add(&mut kept.load, next.load);
            kept.client_count += next.client_count;
            kept.clients.append(&mut next.clients);
        }
        is_same
    });
    for path in &mut paths {
        let named = path.clients.len();
        path.clients = rank_clients(std::mem::take(&mut path.clients));
        path.client_count = path.client_count.saturating_sub((named - path.clients.len()) as u32);
        for client in &mut path.clients {
            client.place.clone_from(&path.place);
        }
    }
    paths.sort_by(|one, other| largest_first(one.load, other.load));
    paths
}

/// Merges the entries of each client, and keeps the place of the largest. Returns them with the largest load first.
pub(super) fn rank_clients(mut clients: Vec<ClientLoad>) -> Vec<ClientLoad> {
    fn key(client: &ClientLoad) -> (u32, [&str; 4]) {
        (client.server_id, [&client.address, &client.api, &client.caller, &client.tenant].map(String::as_str))
    }
    clients.sort_by(|one, other| key(one).cmp(&key(other)).then_with(|| largest_first(one.load, other.load)));
    clients.dedup_by(|next, kept| {
        let is_same = key(next) == key(kept);
        if is_same {
            add(&mut kept.load, next.load);
            kept.session_id = kept.session_id.max(next.session_id);
        }
        is_same
    });
    clients.sort_by(|one, other| largest_first(one.load, other.load));
    clients
}

pub(super) fn truncate(paths: &mut Vec<PathLoad>, max: usize) {
    paths.truncate(max);
    for path in paths.iter_mut() {
        path.clients.truncate(CLIENTS_PER_PATH_MAX);
    }
}

/// Moves the load of subtrees to their parent if it is less than `least`, or a small part among many siblings. `paths`
/// are sorted, and at or below the same znode at `depth`.
fn fold_spread_load(paths: &mut [PathLoad], depth: usize, least: f64) {
    let child = |entry: &PathLoad| components(path_of(entry)).nth(depth).map(str::to_owned);
    let own = paths.partition_point(|entry| child(entry).is_none());
    let paths = &mut paths[own..];
    let is_same =
        |one: &PathLoad, other: &PathLoad| components(path_of(one)).nth(depth) == components(path_of(other)).nth(depth);
    let is_spread = paths.chunk_by(is_same).count() > CHILDREN_MAX;
    let least_here = if is_spread { least.max(weight(paths) / CHILDREN_MAX as f64) } else { least };
    for subtree in paths.chunk_by_mut(is_same) {
        if weight(subtree) < least_here {
            for entry in subtree.iter_mut() {
                entry.place = Some(below(path_of(entry), depth));
            }
        } else {
            fold_spread_load(subtree, depth + 1, least);
        }
    }
}

/// Sorts so that each subtree is contiguous, and begins with its root.
fn sort_by_place(paths: &mut [PathLoad]) {
    let is_below = |entry: &PathLoad| entry.place.as_ref().is_some_and(|place| place.below);
    let bytes = |byte: u8| if byte == b'/' { 0 } else { byte };
    paths.sort_by(|one, other| {
        let by_path = path_of(one).bytes().map(bytes).cmp(path_of(other).bytes().map(bytes));
        by_path.then(is_below(one).cmp(&is_below(other)))
    });
}

fn path_of(entry: &PathLoad) -> &str {
    entry.place.as_ref().map_or("/", |place| &place.path)
}

fn weight(paths: &[PathLoad]) -> f64 {
    let loads = paths.iter().filter_map(|entry| entry.load);
    loads.map(|load| load.reads_per_second + load.writes_per_second + load.watches).sum()
}

fn largest_first(one: Option<Load>, other: Option<Load>) -> Ordering {
    let one = one.unwrap_or_default();
    let other = other.unwrap_or_default();
    let requests = |load: Load| load.reads_per_second + load.writes_per_second;
    requests(other).total_cmp(&requests(one)).then(other.watches.total_cmp(&one.watches))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rank(watches: impl IntoIterator<Item = (String, f64)>) -> Vec<String> {
        let entry = |(path, watches): (String, f64)| {
            let load = Some(Load { watches, ..Load::default() });
            let clients = vec![ClientLoad { load, ..ClientLoad::default() }];
            PathLoad { place: Some(place_of(&path)), load, client_count: 1, clients }
        };
        let describe = |entry: PathLoad| {
            assert_eq!((entry.client_count, entry.clients[0].load), (1, entry.load));
            let Place { path, below } = entry.place.unwrap();
            format!("{path}{} {}", if below { "*" } else { "" }, entry.load.unwrap().watches)
        };
        rank_paths(watches.into_iter().map(entry).collect()).into_iter().map(describe).collect()
    }

    #[test]
    fn spread_load_shows_at_its_parent_beside_a_busy_child() {
        let spread = (0..100).map(|number| (format!("/jobs/{number}/state"), 1.0));
        let others = [("/jobs/7/state", 49.0), ("/jobs-done", 3.0), ("/jobs", 2.0), ("/", 1.0)];
        let all = spread.chain(others.map(|(path, watches)| (path.to_owned(), watches)));
        assert_eq!(rank(all), ["/jobs* 99", "/jobs/7/state 50", "/jobs-done 3", "/jobs 2", "/ 1"]);
    }

    #[test]
    fn load_of_a_bushy_tree_is_not_lost_beyond_the_end_of_a_ranking() {
        let ranked = rank((0..8_000).map(|n| (format!("/{}/{}/{}", n % 20, n / 20 % 20, n / 400), 1.0)));
        assert_eq!((ranked.len(), ranked[0].as_str()), (20, "/0* 400"));
    }

    #[test]
    fn long_and_deep_paths_count_for_an_ancestor() {
        let long = "é".repeat(200);
        for (path, shown) in
            [(format!("/a/{long}/b"), "/a"), (format!("/{long}"), "/"), ("/a".repeat(17), &"/a".repeat(16))]
        {
            assert_eq!(place_of(&path), Place { path: shown.to_owned(), below: true });
        }
    }
}
