//! Tests of tar exports: a round trip, and hostile archives.

use quorate_client::{CreateMode, Stat};

use super::*;

fn read(bytes: &Bytes) -> Result<Contents, String> {
    super::read(&bytes[..], &|_| DATA_BYTES_MAX)
}

fn node(path: &str, data: Option<&'static [u8]>, num_children: u32) -> TreeNode {
    TreeNode {
        path: path.to_owned(),
        stat: Stat { num_children, mtime_ms: 1_795_252_115_120, ..Stat::default() },
        data: data.map(Bytes::from_static),
        acl: Some("world:anyone:r".parse().expect("valid")),
        mode: CreateMode::Persistent,
    }
}

fn sample() -> Vec<TreeNode> {
    vec![
        node("/", None, 1),
        node("/a", Some(b"of a parent"), 5),
        node("/a/%data", Some(b"of a leaf"), 0),
        node("/a/%%", Some(b"%"), 1),
        node("/a/%%/x", None, 0),
        node("/a/empty", Some(b""), 0),
        node("/a/binary \u{e9}", Some(&[0xff, 0]), 0),
        TreeNode { mode: CreateMode::Container, ..node(&format!("/a/{}", "long".repeat(100)), Some(b"x"), 0) },
    ]
}

/// Writes an archive. `add` can insert entries before its end.
fn archive(nodes: &[TreeNode], add: impl FnOnce(&mut Builder<Vec<u8>>)) -> Bytes {
    let mut encoder = TarEncoder::new();
    let mut bytes = encoder.encode_head(&Head::new("/", 16, 1)).expect("memory is writable");
    for node in nodes {
        bytes.extend(encoder.encode_node(node, None).expect("memory is writable"));
    }
    add(&mut encoder.0);
    bytes.extend(encoder.encode_end(End { znodes: nodes.len() as u64, partial: false }).expect("memory is writable"));
    bytes.into()
}

/// Returns a function that inserts an invalid entry.
fn hostile(name: &[u8], entry: EntryType, size: u64, content: &[u8]) -> impl FnOnce(&mut Builder<Vec<u8>>) {
    let mut header = Header::new_ustar();
    header.as_old_mut().name[..name.len()].copy_from_slice(name);
    header.set_entry_type(entry);
    header.set_size(size);
    header.set_cksum();
    move |archive| {
        archive.append_pax_extensions([(ATTRIBUTE, b"{}".as_slice())]).expect("memory is writable");
        archive.append(&header, content).expect("memory is writable");
    }
}

#[test]
fn exports_can_be_read() {
    let nodes = sample();
    let bytes = archive(&nodes, |_| {});
    assert!(is_tar(&bytes) && !is_tar(b"{\"quorate_export\":1}"));
    let contents = read(&bytes).expect("complete");
    assert_eq!(contents.head, Head::new("/", 16, 1));
    assert_eq!(contents.nodes.len(), nodes.len());
    for (read, node) in contents.nodes.iter().zip(&nodes) {
        assert_eq!((&read.path, &read.data, read.mode), (&node.path, &node.data, node.mode));
        assert_eq!(read.acl, node.acl);
    }
}

#[test]
fn root_without_children_is_a_file() {
    let bytes = archive(&[node("/", Some(b"x"), 0)], |_| {});
    let mut unpacked = Archive::new(&bytes[..]);
    let entries = unpacked.entries().expect("an archive").map(|entry| entry.expect("complete"));
    let names: Vec<Vec<u8>> = entries.map(|entry| entry.path_bytes().into_owned()).collect();
    assert_eq!(names, [HEAD.as_bytes(), ROOT.as_bytes(), END.as_bytes()]);
    assert_eq!(read(&bytes).expect("complete").nodes[0].data.as_deref(), Some(&b"x"[..]));
}

#[test]
fn hostile_archives_are_rejected() {
    let check = |add: &mut dyn FnMut(&mut Builder<Vec<u8>>), part: &str| {
        let error = read(&archive(&sample(), add)).expect_err(part);
        assert!(error.contains(part), "{error}");
    };
    let check_entry = |name: &[u8], entry, content: &[u8], part: &str| {
        let mut add = Some(hostile(name, entry, content.len() as u64, content));
        check(&mut |archive| add.take().expect("called once")(archive), part);
    };
    let file = EntryType::Regular;
    check_entry(b"znodes/a/../../etc", file, b"", "`..` is not a valid name");
    check_entry(b"znodes/./b", file, b"", "`.` is not a valid name");
    check_entry(b"znodes//b", file, b"", "`` is not a valid name");
    check_entry(b"znodes/%b", file, b"", "`%b` is not an escaped name");
    check_entry(b"/etc/passwd", file, b"", "/etc/passwd is outside of znodes/");
    check_entry(b"../znodes/b", file, b"", "is outside of znodes/");
    check_entry(b"znodesb", file, b"", "is outside of znodes/");
    check_entry(b"znodes/\xff", file, b"", "invalid utf-8");
    check_entry(b"znodes/a", file, b"", "znodes/a occurs twice");
    check_entry(b"znodes/a/%data", file, b"", "znodes/a/%data occurs twice");
    check_entry(b"znodes/a/empty/%data", file, b"", "there is no directory znodes/a/empty/ before");
    check_entry(b"znodes/b", EntryType::Symlink, b"", "neither a file nor a directory, but Symlink");
    check_entry(b"znodes/b", EntryType::Link, b"", "neither a file nor a directory");
    check_entry(b"znodes/b", EntryType::GNULongName, b"x", "neither a file nor a directory");
    check_entry(b"znodes/b", EntryType::GNUSparse, b"", "neither a file nor a directory");
    check_entry(b"znodes/b/", EntryType::Directory, b"x", "has 1 bytes; the limit is 0");
    check_entry(b"znodes/b", file, &vec![0; DATA_BYTES_MAX + 1], "has 16777129 bytes");
    check_entry(b"x", EntryType::XHeader, &vec![0; EXTENSIONS_BYTES_MAX + 1], "an extended header has 4194305 bytes");
    check_entry(b"x", EntryType::XHeader, b"12 size=100\n", "changes a size");
    check_entry(b"x", EntryType::XHeader, b"22 GNU.sparse.major=1\n", "it has a sparse file");
    check_entry(b"znodes/b", file, b"", "it has 9 znodes instead of 8");

    // The header of the entry declares more data than the archive has.
    let mut add = Some(hostile(b"znodes/b", file, 8 << 20, b""));
    check(&mut |archive| add.take().expect("called once")(archive), "cut off in znodes/b");
}

#[test]
fn incomplete_and_foreign_archives_are_rejected() {
    let complete = archive(&sample(), |_| {});
    let check = |bytes: Bytes, part: &str| {
        let error = read(&bytes).expect_err(part);
        assert!(error.contains(part), "{error}");
    };
    // The last four blocks are the header and the content of the end, and two empty blocks.
    check(complete.slice(..complete.len() - 4 * 512), "it is cut off: its end is missing");
    check(complete.slice(..700), "cut off");
    check(complete.slice(..0), "it is empty");
    let mut encoder = TarEncoder::new();
    let bytes = encoder.encode_node(&sample()[1], None).expect("memory is writable");
    check(bytes.into(), "comes before quorate-export.json");
    let without_attribute = archive(&[], |archive| {
        let mut header = Header::new_ustar();
        header.set_path("znodes/b").expect("short");
        header.set_size(0);
        header.set_cksum();
        archive.append(&header, &b""[..]).expect("memory is writable");
    });
    check(without_attribute, "znodes/b has no attribute user.quorate");
}

#[test]
fn only_parents_of_the_export_need_no_attribute() {
    let read_with = |directories: &[&str]| {
        let mut encoder = TarEncoder::new();
        let mut bytes = encoder.encode_head(&Head::new("/a/b", 16, 1)).expect("memory is writable");
        for directory in directories {
            encoder.append_entry(directory, EntryType::Directory, 0, None, b"").expect("memory is writable");
        }
        bytes.extend(encoder.encode_node(&node("/a/b", None, 0), None).expect("memory is writable"));
        bytes.extend(encoder.encode_end(End { znodes: 1, partial: false }).expect("memory is writable"));
        read(&bytes.into())
    };
    let contents = read_with(&["znodes/", "znodes/a/"]).expect("the parents are skipped");
    assert_eq!(contents.nodes.len(), 1);
    for directory in ["znodes/a/b/", "znodes/a/b/c/", "znodes/a/other/", "znodes/other/"] {
        let error = read_with(&[directory]).expect_err(directory);
        assert!(error.contains("has no attribute user.quorate"), "{error}");
    }
}
