//! Tests of imported states: they equal the source, and work like other states.

use alloc::vec::Vec;

use proptest::prelude::*;
use quorate_types::{Acl, NodeKind, Path, SessionId, SessionSecret, Zxid, limits};

use super::fixture::*;
use super::properties::{Step, any_history, assert_consistent, content};
use crate::{Import, ImportError, ImportedZnode, Tree, Usage, WalkItem};

/// Imports the content of a tree.
fn import(tree: &Tree, items: &[WalkItem]) -> Tree {
    let mut import = Import::new(5, tree.applied(), tree.last_time_ms());
    for session in tree.sessions() {
        import.add_session(session.id, session.timeout_ms, session.secret).unwrap();
    }
    for WalkItem { path, stat, data, acl, kind, creations } in items {
        let imported = ImportedZnode {
            path: &Path::new(path.as_str()).unwrap(),
            data: data.as_deref(),
            acl,
            kind: *kind,
            czxid: stat.czxid,
            mzxid: stat.mzxid,
            pzxid: stat.pzxid,
            ctime_ms: stat.ctime_ms,
            mtime_ms: stat.mtime_ms,
            version: stat.version,
            aversion: stat.aversion,
            creations: *creations,
        };
        import.add_znode(&imported).unwrap();
    }
    import.finish()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]
    #[test]
    fn imported_state_equals_the_source(history in any_history(150), is_reversed: bool) {
        let mut source = TestEnsemble::new();
        // Stored results cannot be imported.
        history.iter().filter(|step| !matches!(step, Step::Identify(_))).for_each(|step| { source.run_step(step); });
        source.apply_all();
        let expected = content(&mut source.leader);
        let mut items = expected.clone();
        if is_reversed {
            items.reverse();
            items.sort_by_key(|item| quorate_types::path::components(&item.path).count());
        }
        let mut imported = import(&source.leader, &items);
        assert_consistent(&mut imported);
        prop_assert_eq!(content(&mut imported), expected);
        prop_assert_eq!((imported.digest(), imported.applied()), (source.leader.digest(), source.leader.applied()));
        prop_assert_eq!(imported.acl_count(), source.leader.acl_count());
    }
}

fn znode<'a>(path: &'a Path, kind: NodeKind) -> ImportedZnode<'a> {
    ImportedZnode {
        path,
        data: Some(b""),
        acl: &Acl::OPEN,
        kind,
        czxid: Zxid(1),
        mzxid: Zxid(2),
        pzxid: Zxid(3),
        ctime_ms: 4,
        mtime_ms: 5,
        version: 6,
        aversion: 7,
        creations: 8,
    }
}

fn digest(import: &Import) -> u128 {
    import.tree.digest()
}

#[test]
fn invalid_items_are_skipped() {
    let mut import = Import::new(1, Zxid(9), 10);
    let a = to_path("/a");
    let below = to_path("/a/b");
    let session = SessionId(7);
    let persistent = NodeKind::Persistent;
    assert_eq!(import.add_znode(&znode(&below, persistent)), Err(ImportError::Parent));
    assert_eq!(import.add_znode(&znode(&a, NodeKind::Ephemeral(session))), Err(ImportError::Owner(session)));
    assert_eq!(
        import.add_session(SessionId::NONE, 1, SessionSecret::default()),
        Err(ImportError::Session(SessionId::NONE))
    );
    import.add_session(session, 1000, SessionSecret::default()).unwrap();
    assert_eq!(import.add_session(session, 1, SessionSecret::default()), Err(ImportError::Session(session)));
    let late = ImportedZnode { mzxid: Zxid(10), ..znode(&a, persistent) };
    assert_eq!(import.add_znode(&late), Err(ImportError::Zxid(Zxid(10))));
    let data: Vec<u8> = alloc::vec![0; limits::HIGHEST_DATA_BYTES + 1];
    assert_eq!(
        import.add_znode(&ImportedZnode { data: Some(&data), ..znode(&a, persistent) }),
        Err(ImportError::Data(data.len()))
    );
    let before = digest(&import);
    import.add_znode(&znode(&to_path("/zookeeper/config"), persistent)).unwrap();
    assert_eq!(digest(&import), before);
    import.add_znode(&znode(&a, NodeKind::Ephemeral(session))).unwrap();
    assert_eq!(import.add_znode(&znode(&a, persistent)), Err(ImportError::Exists));
    assert_eq!(import.add_znode(&znode(&below, persistent)), Err(ImportError::Parent));
    let tree = import.finish();
    assert_eq!((tree.ephemerals(session).len(), tree.ephemeral_count()), (1, 1));
}

#[test]
fn quotas_include_imported_znodes() {
    let mut import = Import::new(1, Zxid(9), 10);
    let limits = "/zookeeper/quota/a/zookeeper_limits";
    for (text, data) in [("/zookeeper/quota/a", ""), (limits, "count=5,bytes=-1"), ("/a", "12"), ("/a/b", "345")] {
        let path = Path::new(text).unwrap();
        let imported = ImportedZnode { data: Some(data.as_bytes()), ..znode(&path, NodeKind::Persistent) };
        import.add_znode(&imported).unwrap();
    }
    let tree = import.finish();
    let usage = tree.quotas().map(|(path, quota)| (path, quota.usage)).collect::<Vec<_>>();
    assert_eq!(usage, [("/a", Usage { znodes: 2, bytes: 5 })]);
}
