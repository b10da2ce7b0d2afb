//! `export` and `import`: imported znodes are equal to the exported znodes.

use std::process::Command;
use std::time::Duration;

use quorate_tests::harness::{FileKinds, Server, ServerOptions, wait};
use serde_json::{Value, json};

use super::Cli;

/// Creates znodes of several modes, with ACLs, with null, empty and binary data, and with a name that JSON escapes.
fn create_sample(cli: &Cli) {
    cli.run_lines(&[
        "create -p /app/config/port 8080",
        "create -b /app/binary AP8=",
        "create '/app/quo\"ted é' ''",
        "create -c /app/container",
        "create -t 1h /app/hour x",
        "create /app/readable x world:anyone:r",
    ]);
}

/// The further entries of a parent during an anonymous import.
const UNFINISHED: &str = "digest:import:x:cdrwa\ndigest:unfinished-import:x:\n";

/// The znodes of an export, with paths relative to `top`, and without their stats, which differ after an import.
fn znodes(export: &str, top: &str) -> Vec<Value> {
    let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut znodes: Vec<Value> = lines.filter(|line| line.get("mode").is_some()).collect();
    for znode in &mut znodes {
        let path = znode["path"].as_str().unwrap().strip_prefix(top).unwrap().to_owned();
        znode["path"] = path.into();
        znode.as_object_mut().unwrap().remove("stat");
    }
    znodes
}

#[test]
fn imported_znodes_equal_the_exported_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    create_sample(&cli);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("app.ndjson");
    let file = file.to_str().unwrap();
    let exported = cli.run(&["export", "/app", "--file", file]);
    assert_eq!((exported.code, exported.stdout.as_str()), (0, ""), "{exported:?}");
    assert_eq!(exported.stderr, format!("8 znodes exported to {file}\n"));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1, "a partial file remains");
    let export = std::fs::read_to_string(file).unwrap();
    let head: Value = serde_json::from_str(export.lines().next().unwrap()).unwrap();
    assert_eq!((&head["quorate_export"], &head["path"]), (&json!(1), &json!("/app")));
    assert_eq!(export.lines().last(), Some(r#"{"end":{"znodes":8}}"#));

    let other_server = Server::start();
    let other = Cli::of(&other_server);
    let dry_run = other.run(&["import", file, "--dry-run"]);
    assert_eq!((dry_run.code, dry_run.stderr.as_str()), (0, "8 znodes would be created\n"));
    assert_eq!(other.run_ok(&["ls"]), "zookeeper\n", "the dry run has created znodes");
    let imported = other.run(&["import", file]);
    assert_eq!((imported.code, imported.stderr.as_str()), (0, "8 znodes created\n"));
    assert_eq!(znodes(&other.run_ok(&["export", "/app"]), "/app"), znodes(&export, "/app"));
    // The same export, from a pipe and to another path.
    other.run_ok(&["create", "/restored"]);
    let moved = other.run_with(&["import", "-", "--to", "/restored/app"], export.as_bytes());
    assert_eq!((moved.code, moved.stderr.as_str()), (0, "8 znodes created\n"));
    assert_eq!(znodes(&other.run_ok(&["export", "/restored/app"]), "/restored/app"), znodes(&export, "/app"));
}

#[test]
fn interrupted_export_leaves_no_file() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    // Enough data that the export takes some time.
    let large = "x".repeat(1_000_000);
    for number in 0..16 {
        assert_eq!(cli.run_with(&["create", &format!("/{number}"), "-"], large.as_bytes()).code, 0);
    }
    let files = || std::fs::read_dir(dir.path()).unwrap().count();
    let exporting = cli.start(&["export", "--file", dir.path().join("all").to_str().unwrap()]);
    wait::until_blocking("the partial file", || files() > 0);
    // A paused server sends no data, so the export cannot finish before the signal arrives.
    server.pause();
    exporting.terminate();
    let output = exporting.wait();
    server.resume();
    assert_eq!((output.code, output.stderr.as_str()), (1, "quorate: interrupted: nothing was written\n"));
    assert_eq!(files(), 0, "a partial file remains");
}

#[test]
fn parent_without_create_permission_is_imported_with_its_descendants() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let set_acls = "setAcl -R /app/config world:anyone:r";
    cli.run_lines(&["create -p /app/config/port 8080", "set /app/config ports", set_acls]);
    let export = cli.run_ok(&["export", "/app"]);
    let imported = cli.run_with(&["import", "-", "--to", "/copy"], export.as_bytes());
    assert_eq!((imported.code, imported.stderr.as_str()), (0, "3 znodes created\n"));
    assert_eq!(znodes(&cli.run_ok(&["export", "/copy"]), "/copy"), znodes(&export, "/app"));
}

#[test]
fn stopped_import_leaves_its_parents_to_a_repeated_one() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let set_acl = "setAcl /app/config world:anyone:rw";
    cli.run_lines(&["create -p /app/config/port 8080", "set /app/config ports", set_acl]);
    let export = cli.run_ok(&["export", "/app"]);
    let config = || znodes(&cli.run_ok(&["export", "/copy/config"]), "/copy/config");
    let exported = znodes(&cli.run_ok(&["export", "/app/config"]), "/app/config");

    // The create of the top znode fails. The creates of its descendants are in flight by then, and succeed.
    cli.run_ok(&["create", "/copy"]);
    let stopped = cli.run_with(&["import", "-", "--to", "/copy"], export.as_bytes());
    let summary = "stopped: 2 znodes created; to continue, repeat the command with --existing skip\n";
    assert_eq!((stopped.code, stopped.stderr.starts_with(summary)), (4, true), "{stopped:?}");
    assert_eq!(cli.run_ok(&["getAcl", "/copy/config"]), format!("world:anyone:rw\n{UNFINISHED}"));
    assert_eq!(cli.run_with(&["import", "-", "--to", "/copy", "--existing", "skip"], export.as_bytes()).code, 0);
    assert_eq!(config(), exported);

    // `--existing overwrite` replaces the data of this existing znode, and keeps its ACL.
    cli.run_ok(&["set", "/copy/config", "other"]);
    let import = ["import", "-", "--to", "/copy", "--existing", "overwrite"];
    let overwritten = cli.run_with(&import, export.as_bytes());
    assert_eq!((overwritten.code, overwritten.stderr.as_str()), (0, "0 znodes created, 3 overwritten\n"));
    assert_eq!(config(), exported);
}

#[test]
fn import_needs_the_parents_that_are_not_in_the_file() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/a"]);
    let export = cli.run_ok(&["export", "/a"]);
    let head = export.lines().next().unwrap();
    let import = |paths: &[&str], options: &[&str]| {
        let znodes: Vec<_> = paths.iter().map(|path| json!({"path": path, "data": null}).to_string()).collect();
        let file = format!("{head}\n{}\n{}\n", znodes.join("\n"), json!({"end": {"znodes": paths.len()}}));
        cli.run_with(&[&["import", "-", "--to", "/copy"], options].concat(), file.as_bytes())
    };
    for options in [&["--dry-run"][..], &[]] {
        let refused = import(&["/a", "/a/b/c"], options);
        let missing = "quorate: the parent /copy/b does not exist\n";
        assert_eq!((refused.code, refused.stderr.starts_with(missing)), (3, true), "{refused:?}");
        assert_eq!(cli.run_ok(&["ls"]), "a\nzookeeper\n", "{options:?}");
    }
    // The first create of `/copy/d/e` fails, since its parent does not exist yet.
    let imported = import(&["/a", "/a/d/e", "/a/d"], &[]);
    assert_eq!((imported.code, imported.stderr.as_str()), (0, "3 znodes created\n"), "{imported:?}");
}

#[test]
fn importer_with_a_password_is_not_left_in_any_acl() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let password = dir.path().join("password");
    std::fs::write(&password, "me:secret").unwrap();
    cli.run_lines(&["create -p /app/a/b x", "setAcl /app world:anyone:r", "protect /private world:anyone:crwa"]);
    let export = cli.run_ok(&["export", "/app"]);
    let import = ["--password-file", password.to_str().unwrap(), "import", "-", "--to"];
    for (top, below) in [("/copy", "world:anyone:cdrwa\n"), ("/private/copy", "world:anyone:r\n")] {
        let imported = cli.run_with(&[&import[..], &[top]].concat(), export.as_bytes());
        assert_eq!(imported.code, 0, "{imported:?}");
        assert_eq!(cli.run_ok(&["getAcl", top]), "world:anyone:r\n");
        assert_eq!(cli.run_ok(&["getAcl", &format!("{top}/a/b")]), below);
    }
}

#[test]
fn parent_whose_acl_was_not_set_is_reported_and_completed_by_a_repeated_import() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&["create -p /app/a/below x", "set /app/a data", "setAcl /app/a world:anyone:r"]);
    cli.run_lines(&["create -p /app/b/below x", "set /app/b data", "setAcl /app/b world:anyone:cr"]);
    let export = cli.run_ok(&["export", "/app"]);
    let import = |options: &[&str], file: &str| {
        cli.run_with(&[&["import", "-", "--to", "/copy"], options].concat(), file.as_bytes())
    };
    // The quota leaves no room for the last child.
    cli.run_lines(&["create /copy", "setquota -B 9 /copy"]);

    let failed = import(&["--existing", "skip"], &export);
    let summary = "stopped: 3 znodes created, 1 skipped; to continue, repeat the command with --existing skip\n";
    assert_eq!((failed.code, failed.stderr.starts_with(summary)), (1, true), "{failed:?}");
    assert_eq!(cli.run_ok(&["getAcl", "/copy/b"]), format!("world:anyone:cr\n{UNFINISHED}"));
    let failed = import(&["--existing", "skip", "--output", "json"], &export);
    let document: Value = serde_json::from_str(&failed.stdout).unwrap();
    assert_eq!((failed.code, &document["without_acl"]), (1, &json!(["/copy/a", "/copy/b"])), "{failed:?}");

    cli.run_ok(&["delquota", "/copy"]);
    let predicted = import(&["--existing", "skip", "--dry-run"], &export);
    assert_eq!(predicted.stderr, "1 znode would be created, 2 overwritten, 2 skipped\n");
    let completed = import(&["--existing", "skip"], &export);
    assert_eq!((completed.code, completed.stderr.as_str()), (0, "1 znode created, 2 overwritten, 2 skipped\n"));
    assert_eq!(znodes(&cli.run_ok(&["export", "/copy"]), "/copy"), znodes(&export, "/app"));
}

#[test]
fn parent_whose_create_got_no_reply_is_finished_by_a_repeated_import() {
    /// The creates time out after this time. The disk hangs for one and a half times as long.
    const TIMEOUT: Duration = Duration::from_secs(4);
    let server = Server::start_with(ServerOptions { allows_faults: true, ..ServerOptions::default() });
    let cli = Cli::of(&server);
    cli.run_lines(&["create -p /app/below", "set /app data", "setAcl /app world:anyone:r"]);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("app.ndjson");
    let file = file.to_str().unwrap();
    cli.run_ok(&["export", "/app", "--file", file]);

    server.faults().hang(FileKinds::LOG);
    let timeout = format!("{}s", TIMEOUT.as_secs());
    let importing = cli.start(&["--timeout", &timeout, "import", file, "--to", "/copy"]);
    wait::until_blocking("a write of the import", || server.faults().counts().hung > 0);
    std::thread::sleep(TIMEOUT * 3 / 2);
    server.faults().repair_disk();
    let stopped = importing.wait();
    assert!(stopped.stderr.starts_with("stopped: 0 znodes created, 2 with unknown result; "), "{stopped:?}");
    cli.run_ok(&["import", file, "--to", "/copy", "--existing", "skip"]);
    let copied = znodes(&cli.run_ok(&["export", "/copy"]), "/copy");
    assert_eq!(copied, znodes(&cli.run_ok(&["export", "/app"]), "/app"));
}

#[test]
fn tar_export_can_be_unpacked_and_imported() {
    let server = Server::start();
    let cli = Cli::of(&server);
    create_sample(&cli);
    cli.run_lines(&["set /app/config 'data of a parent'", "create /app/%data ''"]);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("app.tar");
    let file = file.to_str().unwrap();
    let exported = cli.run(&["export", "/app", "--format", "tar", "--file", file]);
    assert_eq!((exported.code, exported.stderr), (0, format!("9 znodes exported to {file}\n")));

    let unpacked = Command::new("tar").args(["-xf", file, "-C"]).arg(dir.path()).output().unwrap();
    assert!(unpacked.status.success() && unpacked.stderr.is_empty(), "{unpacked:?}");
    let read = |path: &str| std::fs::read(dir.path().join("znodes/app").join(path)).unwrap();
    assert_eq!((read("config/port"), read("config/%data")), (b"8080".to_vec(), b"data of a parent".to_vec()));
    assert_eq!((read("binary"), read("%%data"), read("quo\"ted é")), (vec![0, 0xff], vec![], vec![]));
    assert!(dir.path().join("znodes/app/container").is_dir(), "a znode with null data is not a directory");

    let other_server = Server::start();
    let other = Cli::of(&other_server);
    let dry_run = other.run(&["import", file, "--dry-run"]);
    assert_eq!((dry_run.code, dry_run.stderr.as_str()), (0, "9 znodes would be created\n"), "{dry_run:?}");
    let archive = std::fs::read(file).unwrap();
    let imported = other.run_with(&["import", "-"], &archive);
    assert_eq!((imported.code, imported.stderr.as_str()), (0, "9 znodes created\n"), "{imported:?}");
    assert_eq!(znodes(&other.run_ok(&["export", "/app"]), "/app"), znodes(&cli.run_ok(&["export", "/app"]), "/app"));

    // A truncated archive and an archive of another program create nothing.
    let truncated = other.run_with(&["import", "-", "--to", "/cut"], &archive[..archive.len() / 2]);
    assert_eq!((truncated.code, truncated.stderr.contains("cut off")), (1, true), "{truncated:?}");
    let mut pack = Command::new("tar");
    let foreign = pack.args(["-c", "--format=ustar", "-C"]).arg(dir.path()).arg("znodes").output().unwrap();
    let refused = other.run_with(&["import", "-", "--to", "/foreign"], &foreign.stdout);
    assert_eq!((refused.code, refused.stderr.contains("comes before quorate-export.json")), (1, true), "{refused:?}");
    assert_eq!(other.run_ok(&["ls"]), "app\nzookeeper\n");
}

#[test]
fn existing_znodes_stop_import_or_are_skipped_or_overwritten() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "-p", "/app/a", "1"]);
    let export = cli.run_ok(&["export", "/app"]);
    cli.run_ok(&["set", "/app/a", "2"]);
    let import = |options: &[&str]| cli.run_with(&[&["import", "-"], options].concat(), export.as_bytes());
    let stopped = import(&[]);
    assert_eq!((stopped.code, stopped.stdout.as_str()), (4, ""), "{stopped:?}");
    assert!(
        stopped.stderr.starts_with("stopped: 0 znodes created; to continue, repeat the command with --existing skip\n"),
        "{stopped:?}"
    );
    let skipped = import(&["--existing", "skip", "--output", "json"]);
    let counts: Value = serde_json::from_str(&skipped.stdout).unwrap();
    let expected = json!({"created": 0, "overwritten": 0, "skipped": 2, "ephemeral": 0, "dry_run": false});
    assert_eq!(counts, expected);
    assert_eq!(cli.run_ok(&["get", "/app/a"]), "2");
    let overwritten = import(&["--existing", "overwrite"]);
    assert_eq!((overwritten.code, overwritten.stderr.as_str()), (0, "0 znodes created, 2 overwritten\n"));
    assert_eq!(cli.run_ok(&["get", "/app/a"]), "1");
}

#[test]
fn data_of_the_root_is_kept_or_overwritten_like_that_of_other_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["set", "/", "1"]);
    let export = cli.run_ok(&["export", "/"]);
    for (existing, code, data) in [("fail", 4, "2"), ("skip", 0, "2"), ("overwrite", 0, "1")] {
        cli.run_ok(&["set", "/", "2"]);
        let imported = cli.run_with(&["import", "-", "--existing", existing], export.as_bytes());
        assert_eq!((imported.code, cli.run_ok(&["get", "/"]).as_str()), (code, data), "{imported:?}");
    }
}

#[test]
fn invalid_or_incomplete_export_creates_no_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "-p", "/app/a", "1"]);
    let export = cli.run_ok(&["export", "/app"]);
    cli.run_ok(&["deleteall", "/app", "-y"]);
    let lines: Vec<&str> = export.lines().collect();
    let without_end = lines[..lines.len() - 1].join("\n");
    let without_znode = [lines[0], lines[1], lines[3]].join("\n");
    // An export must not have znodes outside of its root.
    let stray = export.replace("\"/app/a\"", "\"/etc/a\"");
    let half = &export[..export.len() / 2];
    for invalid in ["", "garbage", &without_end, &without_znode, &stray, half] {
        let output = cli.run_with(&["import", "-"], invalid.as_bytes());
        assert_eq!((output.code, output.stdout.as_str()), (1, ""), "{invalid:?}: {output:?}");
        assert!(output.stderr.starts_with("quorate: -: "), "{invalid:?}: {output:?}");
        assert_eq!(cli.run_ok(&["ls"]), "zookeeper\n", "{invalid:?}");
    }
    assert_eq!(cli.run_with(&["import", "-"], export.as_bytes()).code, 0, "the complete export is refused");
}

#[test]
fn export_can_be_one_json_document_and_can_include_ephemerals() {
    let server = Server::start();
    let cli = Cli::of(&server);
    create_sample(&cli);
    let mut creating = cli.start(&["create", "-e", "/app/lease"]);
    assert_eq!(creating.next_line(), "/app/lease");
    let paths = |arguments: &[&str]| {
        let document: Value = serde_json::from_str(&cli.run_ok(arguments)).unwrap();
        assert_eq!(document["quorate_export"], json!(1));
        let znodes = document["znodes"].as_array().unwrap();
        znodes.iter().map(|znode| znode["path"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let persistent = paths(&["export", "/app", "--format", "json"]);
    assert_eq!((persistent.len(), persistent[0].as_str()), (8, "/app"));
    assert!(!persistent.contains(&"/app/lease".to_owned()));
    assert!(paths(&["export", "/app", "--format", "json", "--ephemerals"]).contains(&"/app/lease".to_owned()));
    assert!(paths(&["export", "--format", "json"]).iter().all(|path| !path.starts_with("/zookeeper")));

    // Imported ephemerals would have no session, so they are left out and counted.
    let with_ephemerals = cli.run_ok(&["export", "/app", "--ephemerals"]);
    let imported = cli.run_with(&["import", "-", "--to", "/copy"], with_ephemerals.as_bytes());
    assert_eq!((imported.code, imported.stderr.as_str()), (0, "8 znodes created, 1 ephemeral left out\n"));
}
