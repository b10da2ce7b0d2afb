//! Reports of `wchs`, `wchc` and `wchp`: watches by session and by path.

use std::collections::BTreeMap;
use std::fmt;

use quorate_types::{SessionId, WatchSummary};
use serde::{Serialize, Serializer};

#[derive(Debug, Serialize)]
pub(crate) struct WatchCounts {
    num_connections: u64,
    num_paths: u64,
    pub(super) num_total_watches: u64,
}

/// Watched paths by session.
#[derive(Debug)]
pub(crate) struct Watches(Vec<(SessionId, Vec<String>)>);

/// Sessions by watched path.
#[derive(Debug)]
pub(crate) struct WatchesByPath(BTreeMap<String, Vec<SessionId>>);

impl From<&WatchSummary> for WatchCounts {
    fn from(summary: &WatchSummary) -> WatchCounts {
        let WatchSummary { connections, paths, watches, .. } = *summary;
        WatchCounts { num_connections: connections, num_paths: paths, num_total_watches: watches }
    }
}

impl From<WatchSummary> for Watches {
    fn from(WatchSummary { mut watched, .. }: WatchSummary) -> Watches {
        for (_, paths) in &mut watched {
            paths.sort_unstable();
        }
        watched.sort_unstable();
        Watches(watched)
    }
}

impl From<WatchSummary> for WatchesByPath {
    fn from(summary: WatchSummary) -> WatchesByPath {
        let mut paths = BTreeMap::<_, Vec<_>>::new();
        for (session, watched) in Watches::from(summary).0 {
            for path in watched {
                paths.entry(path).or_default().push(session);
            }
        }
        WatchesByPath(paths)
    }
}

impl fmt::Display for WatchCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let WatchCounts { num_connections, num_paths, num_total_watches } = self;
        writeln!(f, "{num_connections} connections watching {num_paths} paths")?;
        writeln!(f, "Total watches:{num_total_watches}")
    }
}

impl fmt::Display for Watches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (session, paths) in &self.0 {
            writeln!(f, "{:#x}", session.0)?;
            paths.iter().try_for_each(|path| writeln!(f, "\t{path}"))?;
        }
        writeln!(f)
    }
}

impl fmt::Display for WatchesByPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (path, sessions) in &self.0 {
            writeln!(f, "{path}")?;
            sessions.iter().try_for_each(|session| writeln!(f, "\t{:#x}", session.0))?;
        }
        writeln!(f)
    }
}

impl Serialize for Watches {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let by_session: BTreeMap<i64, _> = self.0.iter().map(|(session, paths)| (session.0 as i64, paths)).collect();
        serializer.collect_map([("session_id_to_watched_paths", by_session)])
    }
}

impl Serialize for WatchesByPath {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let ids = |sessions: &Vec<SessionId>| sessions.iter().map(|session| session.0 as i64).collect::<Vec<_>>();
        let by_path: BTreeMap<_, _> = self.0.iter().map(|(path, sessions)| (path, ids(sessions))).collect();
        serializer.collect_map([("path_to_session_ids", by_path)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The watches of a report that was recorded from ZooKeeper 3.9.5, which does not sort them.
    fn recorded() -> WatchSummary {
        let paths = || ["/nope", "/app"].map(str::to_owned).into();
        let watched = [0x100001020b00001, 0x100001020b00000].map(|id| (SessionId(id), paths())).into();
        WatchSummary { connections: 2, paths: 2, watches: 4, watched }
    }

    #[test]
    fn formats_watches_like_zookeeper() {
        let expected = "0x100001020b00000\n\t/app\n\t/nope\n0x100001020b00001\n\t/app\n\t/nope\n\n";
        assert_eq!(Watches::from(recorded()).to_string(), expected);
        let expected = "/app\n\t0x100001020b00000\n\t0x100001020b00001\n\
                        /nope\n\t0x100001020b00000\n\t0x100001020b00001\n\n";
        assert_eq!(WatchesByPath::from(recorded()).to_string(), expected);
        let counts = WatchCounts::from(&recorded());
        assert_eq!(counts.to_string(), "2 connections watching 2 paths\nTotal watches:4\n");
    }

    #[test]
    fn json_has_names_of_zookeeper() {
        let json = serde_json::to_value(Watches::from(recorded())).unwrap();
        assert_eq!(json["session_id_to_watched_paths"]["72057663305809921"], serde_json::json!(["/app", "/nope"]));
        let json = serde_json::to_value(WatchesByPath::from(recorded())).unwrap();
        assert_eq!(json["path_to_session_ids"]["/app"][0], 0x100001020b00000_i64);
    }
}
