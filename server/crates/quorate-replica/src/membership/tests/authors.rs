//! Authors of txns.

use quorate_types::{Acl, Author, CreateMode, HistoryQuery, LocalOp, Reply, WriteOp};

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
fn authors_follow_the_setting_of_the_leader() {
    let mut world = World::new(&[]);
    world.configure_pending(ONE, |pending| pending.with_authors(true));
    world.let_lead(ONE);
    assert_eq!(author_of_new(&mut world, "/a"), Some(Author::Anonymous));
    world.let_lead(TWO);
    assert_eq!(author_of_new(&mut world, "/b"), None);
}
