//! Ignored files, renamed files and the archives of git.

use std::io::Write as _;

use flate2::write::GzEncoder;
use tar::{Builder, EntryType, Header};

use super::*;

#[test]
fn excluded_files_are_neither_written_nor_pruned() {
    let it = Project::new();
    it.write(".git/info/exclude", "*~\n").write(".gitignore", ".env\n*.log\n/config/cache/\n{host,port}\n");
    it.write("config/db/.gitignore", "!kept.log\n%data\n").write("config/module/.git", "gitdir: ../../.git/m");
    for file in [".env", "README.md", "#host#", "host", "host~", "a.log", "db/kept.log", "module/b.log"] {
        it.write(&format!("config/{file}"), "x");
    }
    let all = it.run("apply config --to /app -n --no-gitignore", 0, "");
    assert!(all.contains("create /app/.env\n"), "{all}");

    symlink("user@host.1", it.file("config/.#host")).unwrap();
    it.run("apply config --to /app", 1, "--exclude");
    it.cli.run_lines(&["create -p /app/cache/a x", "create /app/db x", "create /app/README.md other"]);
    it.cli.run_lines(&["create -p /app/old/.env x", "create /app/old/port x"]);
    let options = "--gitignore --exclude .git* --exclude .#* --exclude #*# --exclude /*.md --prune";
    let expected = "create /app/db/kept.log\ncreate /app/host\ncreate /app/module\ncreate /app/module/b.log\n\
                    delete /app/old/port\nkeep   /app/README.md: it is excluded\nkeep   /app/cache: it is excluded\n\
                    keep   /app/old: a znode below it stays\nkeep   /app/old/.env: it is excluded\n";
    assert_eq!(it.run(&format!("apply config --to /app {options}"), 0, ""), expected);
    it.run("apply config --to /app --prune --exclude *", 1, "is empty");
    it.run("apply config --to /app --exclude [z-a]", 2, "--exclude");
}

/// Runs another program in the project's directory, without the user's settings, and returns its output.
#[track_caller]
fn output_of(it: &Project, line: &str) -> Vec<u8> {
    let mut shell = Command::new("sh");
    shell.args(["-ec", line]).current_dir(it.dir.path());
    shell.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", it.file("home"));
    let output = shell.env("GIT_CONFIG_SYSTEM", "/dev/null").output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

#[test]
fn path_of_the_shell_excludes_what_it_names() {
    let it = Project::new();
    it.write("config/host", "x").write("config/secrets/key", "x").write("config/a[1]/secrets/key", "x");
    symlink("config", it.file("current")).unwrap();
    let applies = |directory: &str, options: &str, file: &str| {
        let mut command = it.command(&format!("apply --to /app -n {options}"));
        command.current_dir(it.file(directory));
        let plan = check(run_to_end(command, b""), 0, "dry run");
        assert!(plan.contains("/app/host\n"), "{plan}");
        plan.contains(&format!("/app/{file}\n"))
    };
    let absolute = it.file("config/secrets").display().to_string();
    for path in ["config/secrets", "./config/secrets/", "current/secrets", "config/s*/key", "./secrets", &absolute] {
        let options = format!("config --exclude {path}");
        assert!(!applies("", &options, "secrets/key"), "{path}");
        assert!(applies("", &options, "a[1]/secrets/key"), "{path}");
    }
    assert!(!applies("config", ". --exclude ../config/secrets", "secrets/key"));
    assert!(!applies("config/a[1]", ".. --exclude secrets/key", "a[1]/secrets/key"));
    assert!(applies("", "config --exclude key --exclude !config/secrets/key", "secrets/key"));

    it.cli.run_ok(&["create", "-p", "/app/local/key", "x"]);
    let plan = it.run("apply config --to /app -n --prune --exclude config/local", 0, "");
    assert!(plan.contains("keep   /app/local: it is excluded\n"), "{plan}");

    it.write("config/config/secrets/key", "x");
    it.run("apply config --to /app -n --exclude config/secrets", 0, "write /config/secrets or ./config/secrets");
    for (path, excluded, applied) in
        [("/config/secrets", "config/secrets", "secrets"), ("./config/secrets", "secrets", "config/secrets")]
    {
        let options = format!("config --exclude {path}");
        assert!(!applies("", &options, excluded) && applies("", &options, applied), "{path}");
    }
}

#[test]
fn path_of_the_shell_is_refused_for_an_archive_that_begins_below_it() {
    let it = Project::new();
    it.write("config/host", "x").write("config/secrets/key", "x");
    output_of(&it, "tar -cf inside -C config . && tar -cf whole config");
    it.run("apply inside --to /app --exclude config/secrets", 2, "write --exclude /secrets");
    for options in [
        "inside --exclude /secrets",
        "inside --exclude ./secrets",
        "inside --exclude secrets --exclude config/secrets",
        "whole --exclude config/secrets",
    ] {
        let plan = it.run(&format!("apply --to /app -n {options}"), 0, "");
        assert!(plan.ends_with("/host\n") && !plan.contains("secrets"), "{options}: {plan}");
    }
}

#[test]
fn settings_of_git_exclude_what_git_ignores() {
    let it = Project::new();
    for file in ["host", "a.KEY", "db/b.KEY", "db/.env", "kept.swp", "other.swp", "notes"] {
        it.write(&format!("config/{file}"), "x");
    }
    it.write(".gitignore", "*.key\n!kept.swp\n").write("home/.config/git/ignore", ".env\n*.swp\n");
    it.write("home/included", "[core]\nexcludesFile = ~/patterns\n").write("home/patterns", "notes\n");
    it.write("own-patterns", "host\n");
    for (setting, ignored) in [
        ("git init -q", "db/.env other.swp"),
        ("git config core.ignoreCase true", "a.KEY db/.env db/b.KEY other.swp"),
        ("git config --global include.path included", "a.KEY db/b.KEY notes"),
        ("git config core.excludesFile own-patterns", "a.KEY db/b.KEY host"),
    ] {
        let listed = output_of(&it, &format!("{setting}; cd config; git ls-files -o -i --exclude-standard"));
        let ignored: Vec<&str> = ignored.split(' ').collect();
        assert_eq!(Vec::from_iter(str::from_utf8(&listed).unwrap().lines()), ignored, "{setting}");

        let all = it.run("apply config --to /app -n --no-gitignore", 0, "");
        let rest = it.run("apply config --to /app -n", 0, &format!("applies them:\n  {}\n", ignored.join("\n  ")));
        let excluded = all.lines().filter(|line| !rest.lines().any(|kept| kept == *line));
        assert_eq!(Vec::from_iter(excluded.map(|line| line.trim_start_matches("create /app/"))), ignored);
    }
}

#[test]
fn archive_that_would_differ_from_its_directory_is_refused() {
    let it = Project::new();
    it.write("config/host", "x");
    output_of(&it, "truncate -s 100000 config/holes");
    for format in ["gnu", "pax --sparse-version 0.0", "pax --sparse-version 0.1", "pax --sparse-version 1.0"] {
        output_of(&it, &format!("tar --sparse --format {format} -cf archive -C config ."));
        it.run("apply archive --to /app", 1, "./holes is stored as a sparse file");
        assert_eq!(it.run("apply archive --to /app -n --exclude /holes", 0, ""), "create /app\ncreate /app/host\n");
    }

    it.write("map/..2026/host", "x");
    output_of(
        &it,
        "ln -s ..2026 map/..data; ln -s ..data/host map; tar -cf archive map; tar -cf files -C map/..data .",
    );
    it.run("apply archive --to /app", 1, "mounted ConfigMap");
    assert_eq!(it.run("apply files --to /app", 0, ""), "create /app\ncreate /app/host\n");
}

#[test]
fn export_returns_to_its_place_without_what_is_excluded() {
    let it = Project::new();
    it.cli.run_lines(&["create -p /app/db/host x", "create /app/a.key x", "create /app/b.key x"]);
    let export = it.cli.run_ok(&["export", "/app"]);
    it.cli.run_lines(&["deleteall --yes /app", "create -p /app/c.key x"]);
    it.write("cut", &export[..export.rfind("{\"end").unwrap()]).run("apply cut --prune", 1, "cut off");
    it.run("apply - --prune", 1, "it is empty");
    it.write("export", export).run("apply export --gitignore", 2, "needs a directory");
    let plan = it.run("apply export --prune --exclude db/ --exclude *.key --exclude !b.key", 0, "");
    assert_eq!(plan, "create /app/b.key\nkeep   /app/c.key: it is excluded\n");
}

#[test]
fn plan_names_the_acls_that_are_dropped() {
    let it = Project::new();
    it.cli.run_lines(&["create -p /app/plain", "create /app/secret x ip:127.0.0.1:r,digest:a:hash:w"]);
    let plan = it.write("renamed", "x").apply("--prune -n", 0, "does not get:\n  /app/secret\n");
    assert!(plan.ends_with("/app/plain\ndrop   /app/secret: its ACL ip:127.0.0.1:r,digest:a:x:w\n"), "{plan}");
    it.cli.run_lines(&["create /p x ip:127.0.0.1:cdrwa,subtree:protected:", "create /p/plain"]);
    it.cli.run_ok(&["create", "/p/secret", "x", "ip:127.0.0.1:r"]);
    let plan: Value = serde_json::from_str(&it.apply("--to /p --prune --output json", 0, "")).unwrap();
    assert_eq!(plan["dropped_acls"], json!([{"path": "/p/secret", "acl": "ip:127.0.0.1:r"}]));
}

#[test]
fn archive_of_git_is_applied_as_its_directory() {
    let it = Project::new();
    let pack = || {
        let mut archive = Builder::new(Vec::new());
        let mut header = Header::new_ustar();
        header.set_entry_type(EntryType::XGlobalHeader);
        header.set_size(13);
        archive.append_data(&mut header, "pax_global_header", &b"13 comment=1\n"[..]).unwrap();
        archive.follow_symlinks(false);
        archive.append_dir_all("", it.dir.path()).unwrap();
        archive.into_inner().unwrap()
    };
    let apply = |bytes: &[u8]| run_to_end(it.command("apply - --to /app --prune --exclude *.png"), bytes);
    it.write("db/host", "a").write("db/%data", "b").write("%%data", "c").write(&"long".repeat(50), "d");
    symlink("db", it.file("alias")).and(symlink("../alias/host", it.file("db/link"))).unwrap();
    it.write("logo.png", "e");
    let archive = pack();
    for length in [512, 1024, 1536, 1600, archive.len() - 1024] {
        check(apply(&archive[..length]), 1, "cut off");
    }
    check(run_to_end(it.command("apply -"), &archive), 2, "needs --to");
    check(apply(&archive), 0, "9 created");
    it.apply("--prune --exclude *.png -n --exit-code", 0, "9 unchanged");
    let mut packed = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(&archive).unwrap();
    check(apply(&packed.finish().unwrap()), 0, "9 unchanged");
    for target in ["/db", "../db", ".", "bad", "logo.png"] {
        symlink(target, it.file("bad")).unwrap();
        check(apply(&pack()), 1, "the link leads");
        fs::remove_file(it.file("bad")).unwrap();
    }
}

#[test]
fn link_does_not_publish_what_is_excluded() {
    let it = Project::new();
    it.write(".env", "x").write("db/.gitignore", "/key").write("db/key", "x").write("logs/a", "x");
    it.write("map/..2026/host", "x");
    symlink("..2026", it.file("map/..data")).and(symlink("..data/host", it.file("map/host"))).unwrap();
    let options = "--gitignore --exclude .* --exclude /logs/a";
    for (target, excluded) in [(".env", ".env"), ("db/key", "db/key"), ("logs", "logs/a")] {
        symlink(target, it.file("cur")).unwrap();
        it.apply(options, 1, &format!("a link leads to {excluded}, which is excluded"));
        fs::remove_file(it.file("cur")).unwrap();
    }
    symlink("map/host", it.file("cur")).unwrap();
    let plan = it.apply(options, 0, "6 created");
    assert!(plan.contains("/app/cur\n") && plan.contains("/app/map/host\n"), "{plan}");
}

#[test]
fn source_that_git_ignores_is_applied_only_on_request() {
    let it = Project::new();
    it.write(".git/HEAD", "").write(".gitignore", "/out/").write("out/db/host", "x").write("config/host", "x");
    for source in ["out", "out/db", "out --gitignore"] {
        it.run(&format!("apply {source} --to /app -n"), 1, "git ignores this directory: add --no-gitignore");
    }
    for source in ["out --no-gitignore", "config"] {
        assert!(it.run(&format!("apply {source} --to /app -n"), 0, "").ends_with("/host\n"));
    }
}

#[test]
fn hard_link_in_an_archive_is_a_copy() {
    let it = Project::new();
    let mut archive = Builder::new(Vec::new());
    let mut header = Header::new_ustar();
    archive.append_path_with_name(it.write("host", "a").file("host"), "db/host").unwrap();
    header.set_entry_type(EntryType::Link);
    header.set_size(0);
    archive.append_link(&mut header, "db/copy", "./db/host").unwrap();
    it.write("tar", archive.into_inner().unwrap()).run("apply tar --to /app --exclude host", 1, "the link leads");
    it.run("apply tar --to /app", 0, "4 created");
    assert_eq!(it.cli.run_ok(&["get", "/app/db/copy"]).trim(), "a");
}

#[test]
fn export_warns_of_deleted_znodes_above_its_top() {
    let it = Project::new();
    it.cli.run_lines(&["create /pp x ip:127.0.0.1:cdrwa", "create -p /pp/q/k x"]);
    it.write("export", it.cli.run_ok(&["export", "/pp/q/k"])).run("deleteall --yes /pp", 0, "");
    for words in ["apply export -n", "apply export"] {
        it.run(words, 0, "created open to all; if it was deleted, export /pp instead");
    }
}

#[test]
fn export_prunes_everything_only_if_its_top_was_empty() {
    let it = Project::new();
    it.cli.run_lines(&["create /app", "create /partial", "create /partial/hidden x world:anyone:a"]);
    for format in ["ndjson", "json", "tar"] {
        let export = |top| it.cli.run(&["export", top, "--partial", "--format", format]).stdout;
        it.write("empty", export("/app")).write("partial", export("/partial")).run("create /app/mistake", 0, "");
        it.run("apply partial --to /app --prune", 1, "is a partial export");
        assert_eq!(it.run("apply empty --prune", 0, ""), "delete /app/mistake\n");
    }
}

#[test]
fn settings_count_below_a_git_directory_that_is_no_repository() {
    let it = Project::new();
    it.write("config/host", "x").write("config/a.KEY", "x").write("config/.gitignore", "*.key\n");
    output_of(&it, "git init -q; git config core.ignoreCase true; mkdir config/.git");
    assert_eq!(
        it.run("apply config --to /app -n --gitignore", 0, "dry run"),
        "create /app\ncreate /app/.gitignore\ncreate /app/host\n"
    );
}

#[test]
fn settings_count_in_a_checkout_of_another_user() {
    let it = Project::new();
    it.write("config/host", "x").write("config/a.KEY", "x").write(".gitignore", "*.key\n");
    output_of(&it, "git init -q; git config core.ignoreCase true");
    let mut command = it.command("apply config --to /app -n --gitignore");
    command.env("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1");
    assert_eq!(check(run_to_end(command, b""), 0, "dry run"), "create /app\ncreate /app/host\n");
}
