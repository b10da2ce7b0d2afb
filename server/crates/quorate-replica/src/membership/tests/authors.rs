//! Authors of txns, while some servers are of a release without them.

use quorate_types::{Acl, Author, CreateMode, HistoryQuery, LocalOp, Reply, WriteOp};

use super::tenants::{transfer_leadership, world_where_two_lacks};
use super::*;

/// Creates a znode through a follower, and returns the author that all servers list for it.
fn author_of_new(world: &mut World, path: &str) -> Option<Author> {
    let path = Path::new(path).unwrap();
    let acl = Acl::OPEN.entries();
    let create = WriteOp::Create { path: path.clone(), data: None, acl, mode: CreateMode::Persistent, parents: false };
    assert_eq!(code(world.request(THREE, create)), None);
    world.advance(100);
    let query = HistoryQuery { path, recursive: false, before: (Zxid(u64::MAX), 0), limit: 1 };
    let authors = [ONE, TWO, THREE].map(|server| match world.request(server, LocalOp::History(query.clone())) {
        Some(Ok(Reply::History(mut page))) => page.changes.remove(0).author,
        other => panic!("{other:?}"),
    });
    assert!(authors.iter().all(|author| *author == authors[0]), "{authors:?}");
    authors[0].clone()
}

#[test]
fn authors_need_the_setting_and_the_support_of_all_members() {
    let mut world = world_where_two_lacks(Features::AUTHORS, ONE);
    let set = |world: &mut World, is_on| {
        for server in world.servers.values_mut() {
            server.replica.cx.config.record_authors = is_on;
        }
        world.advance(100);
    };
    set(&mut world, true);
    assert_eq!(author_of_new(&mut world, "/a"), None);
    world.reduced_features.clear();
    for server in [TWO, THREE, ONE] {
        transfer_leadership(&mut world, server);
    }
    assert_eq!(author_of_new(&mut world, "/b"), Some(Author::Anonymous));
    set(&mut world, false);
    assert_eq!(author_of_new(&mut world, "/c"), None);
}
