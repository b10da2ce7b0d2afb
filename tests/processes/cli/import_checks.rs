//! `import` refuses a file before its first write if the servers would refuse one of its znodes.

use std::io::{self, Read as _};
use std::process::Stdio;

use quorate_tests::harness::{Server, ServerOptions};
use serde_json::{Value, json};

use super::Cli;

const HEAD: &str = r#"{"quorate_export":1,"path":"/a","zxid":"0x1","cluster_id":"0x1""#;
const FIRST: &str = r#"{"path":"/a","data":"x"}"#;

/// Returns exports of `/a` and this znode in all formats. In the texts, the znode is in line 3.
fn exports(znode: &Value) -> [Vec<u8>; 3] {
    let mut archive = tar::Builder::new(Vec::new());
    let mut add = |path: &str, attributes: &str, data: &str| {
        let extensions = [("path", path.as_bytes()), ("SCHILY.xattr.user.quorate", attributes.as_bytes())];
        archive.append_pax_extensions(extensions).unwrap();
        let mut header = tar::Header::new_ustar();
        header.set_size(data.len() as u64);
        archive.append_data(&mut header, "long", data.as_bytes()).unwrap();
    };
    let mut attributes = znode.as_object().unwrap().clone();
    let [path, data] = ["path", "data"].map(|key| attributes.remove(key).unwrap_or_else(|| "".into()));
    add("quorate-export.json", "{}", &format!("{HEAD}}}"));
    add("znodes/a", "{}", "x");
    add(&format!("znodes{}", path.as_str().unwrap()), &Value::from(attributes).to_string(), data.as_str().unwrap());
    add("quorate-export-end.json", "{}", r#"{"end":{"znodes":2}}"#);
    let ndjson = format!("{HEAD}}}\n{FIRST}\n{znode}\n{{\"end\":{{\"znodes\":2}}}}\n");
    let json = format!("{HEAD},\"znodes\":[\n{FIRST},\n{znode}\n]}}\n");
    [ndjson.into_bytes(), json.into_bytes(), archive.into_inner().unwrap()]
}

#[track_caller]
fn check_refused(cli: &Cli, znode: &Value, part: &str) {
    for (export, place) in exports(znode).iter().zip(["-: line 3", "-: line 3", "/a/"]) {
        let refused = cli.run_with(&["import", "-"], export);
        let is_explained = refused.stderr.contains(place) && refused.stderr.contains(part);
        assert!(refused.code != 0 && is_explained && refused.stderr.len() < 1000, "no {part:?}: {refused:?}");
    }
    assert_eq!(cli.run_ok(&["ls"]), "zookeeper\n", "{part}");
}

#[test]
fn znode_that_the_servers_would_refuse_is_named_before_the_first_write() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let check = |znode: Value, part| check_refused(&cli, &znode, part);
    let entry = |scheme: &str, id: &str| json!({"scheme": scheme, "id": id, "perms": "r"});
    check(json!({"path": "/a/b", "data": "x".repeat(1_048_488)}), "has 1048488 bytes of data; the limit is 1048487");
    check(json!({"path": format!("/a/{}", "b".repeat(4094))}), "4096");
    check(json!({"path": "/a/b\u{1}"}), "character");
    check(json!({"path": "/a/b", "acl": vec![entry("world", "anyone"); 129]}), "128");
    check(json!({"path": "/a/b", "acl": [entry("x509", &"x".repeat(509))]}), "512");
    check(json!({"path": "/a/b", "acl": [entry("moon", "anyone")]}), "moon");
    check(json!({"path": "/a/b", "mode": "ttl", "ttl_ms": 1_u64 << 40}), "1099511627775");
    let refused = cli.run_with(&["import", "-"], &exports(&json!({"path": "/a"}))[0]);
    assert_eq!(refused.stderr, "quorate: -: line 3: /a occurs twice\n");
}

#[test]
fn unknown_key_is_refused_with_the_key_that_was_meant() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let check = |znode: Value, part| check_refused(&cli, &znode, part);
    check(json!({"path": "/a/b", "acls": []}), "unknown key `acls`; did you mean `acl`?");
    check(json!({"path": "/a/b", "acl": [{"scheme": "auth", "ID": "", "perms": "r"}]}), "did you mean `id`?");
    check(json!({"path": "/a/b", "permissions": "r"}), "unknown key `permissions`; the keys are");
    let refused = cli.run_with(&["import", "-"], &exports(&json!({"path": "/a/b", "Data": "x"}))[0]);
    assert!(refused.stderr.contains("unknown key `Data`; did you mean `data`?"), "{refused:?}");
    for export in exports(&json!({"path": "/a/b", "note": [1]})) {
        assert_eq!(cli.run_with(&["import", "-", "--existing", "skip"], &export).code, 0);
    }
}

#[test]
fn limit_of_data_is_that_of_the_servers() {
    let arguments = ["--zookeeper-message-bytes", "1200088"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let cli = Cli::of(&server);
    // More than the server receives in one message.
    check_refused(&cli, &json!({"path": "/a/b", "data": "x".repeat(7 << 20)}), "the limit is 1200000");
    let [export, ..] = exports(&json!({"path": "/a/b", "data": "x".repeat(1_200_000)}));
    let imported = cli.run_with(&["import", "-"], &export);
    assert_eq!((imported.code, imported.stderr.as_str()), (0, "2 znodes created\n"));
    assert_eq!(cli.json(&["stat", "/"])["stat"]["version"], 0, "the question for the limit has changed the root");
}

#[test]
fn endless_value_is_refused_without_being_read_to_its_end() {
    let server = Server::start();
    let mut import = Cli::of(&server).command(&["import", "-"]);
    let mut child = import.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let start = format!("{HEAD}}}\n{FIRST}\n{{\"path\":\"/a/b\",\"data\":\"");
    let mut input = start.as_bytes().chain(io::repeat(b'x').take(300 << 20));
    assert!(io::copy(&mut input, &mut child.stdin.take().unwrap()).is_err(), "all input was read");
    let message = String::from_utf8(child.wait_with_output().unwrap().stderr).unwrap();
    assert!(message.contains("line 3: ") && message.contains("the limit is 1048487"), "{message}");
}

#[test]
fn changed_exports_are_read_or_explained() {
    let server = Server::start();
    let dir = tempfile::tempdir().unwrap();
    let import = |file: &[u8]| Cli::of(&server).run_with(&["import", "-n", "-"], file);
    for export in exports(&json!({"path": "/a/b", "ttl_ms": 1000})) {
        let refused = import(&export);
        assert!(refused.code != 0 && refused.stderr.contains("/a/b: ttl_ms is only for the modes"), "{refused:?}");
    }
    let exports = exports(&json!({"path": "/a/b", "mode": "ttl", "ttl_ms": 1000}));
    for export in &exports {
        let mut packed = Vec::new();
        flate2::read::GzEncoder::new(&export[..], flate2::Compression::fast()).read_to_end(&mut packed).unwrap();
        let read = import(&packed);
        assert_eq!(read.code, 0, "{read:?}");
        assert_eq!(import(&packed[..packed.len() - 6]).code, 1);
    }
    assert!(import(b"\x28\xb5\x2f\xfd..").stderr.contains("zstdcat"));

    Cli::of(&server).run_lines(&["create /a x", &format!("export /a --format tar -f {}/a.tar", dir.path().display())]);
    let script =
        "tar --xattrs -xf a.tar; sed -i s/x/y/ znodes/a; tar --xattrs -c quorate-export.json znodes *-end.json";
    let edited = std::process::Command::new("sh").args(["-ec", script]).current_dir(&dir).output().unwrap();
    assert!(import(&edited.stdout).stderr.contains("`sed -i`"));
}
