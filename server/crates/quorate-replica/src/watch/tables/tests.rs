//! A random test that compares the counts and indexes of the tables with their content.

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::*;

const PATHS: [&str; 5] = ["/", "/a", "/a/b", "/a/b/c", "/d"];
const TABLES: [Table; 3] = [Table::Data, Table::Child, Table::Recursive];

/// Checks that the counts and the index by connection match the tables.
fn check(tables: &Tables) {
    let mut count = 0;
    let mut recursive = 0;
    let mut watched = BTreeSet::new();
    for (path, watchers) in tables.by_path.iter() {
        assert!(!watchers.is_empty(), "no watcher at {path}");
        for watching in [&watchers.data, &watchers.child, &watchers.recursive] {
            assert!(watching.values().all(|modes| !modes.is_empty()));
            count += watching.values().map(|modes| modes.len()).sum::<usize>();
            watched.extend(watching.keys().map(|outbox| (*outbox, String::from(&**path))));
        }
        recursive += watchers.recursive.len();
    }
    let known =
        tables.watched().flat_map(|(outbox, paths)| paths.keys().map(move |path| (outbox, String::from(&**path))));
    assert_eq!(known.collect::<BTreeSet<_>>(), watched);
    assert_eq!((tables.count, tables.recursive), (count, recursive));
    assert_eq!(tables.text_bytes, tables.by_path.keys().map(|path| path.len()).sum::<usize>());
    assert!(tables.watched().all(|(_, paths)| !paths.is_empty()));
    for tenant in ["a", "b"].map(tenant) {
        let is_of_tenant = |watched: &&WatchedPaths| watched.tenant.as_ref() == Some(&tenant);
        let paths = tables.by_outbox.values().filter(is_of_tenant).map(|watched| watched.paths.len()).sum::<usize>();
        assert_eq!(tables.paths_of_tenant(&tenant), paths);
    }
}

fn tenant(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

#[test]
fn counts_and_indexes_match_the_tables() {
    let mut tables = Tables::new(3);
    let mut random: u64 = 0x9e37_79b9_7f4a_7c15;
    let mut draw = |below: usize| {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        (random % below as u64) as usize
    };
    let mut triggered = Vec::new();
    for _ in 0..5_000 {
        let outbox = OutboxId(draw(4) as u64);
        let path = PATHS[draw(5)];
        let table = TABLES[draw(3)];
        let modes = match (table, draw(3)) {
            (Table::Recursive, _) => Modes::PERSISTENT,
            (_, 0) => Modes::STANDARD,
            (_, 1) => Modes::PERSISTENT,
            (_, _) => Modes::ALL,
        };
        match draw(21) {
            20 => tables.set_tenant(outbox, &tenant(["a", "b"][draw(2)])),
            0..=8 => tables.add(outbox, path, table, modes),
            9..=13 => tables.remove(outbox, path, table, modes),
            14..=15 => tables.trigger_data(path, &mut triggered),
            16..=18 => tables.trigger_child(path, &mut triggered),
            _ => {
                tables.close(outbox);
                while tables.remove_closed(1) {}
            }
        }
        assert!(triggered.is_sorted_by(|one, other| one < other), "each once and in order: {triggered:?}");
        triggered.clear();
        check(&tables);
    }
}
