//! Rules that neither the compiler nor a lint checks.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_tests::harness::cargo;
use regex::Regex;
use serde_json::Value;

/// The crates of this repository that each published crate may use, except in tests. Names are without `quorate-`.
const IMPORTS: &[(&str, &str)] = &[
    // Used by the server and by clients.
    ("proto", ""),
    ("sync", ""),
    ("text", ""),
    // The server, from the bottom up.
    ("types", ""),
    ("kerberos", ""),
    ("jute", "types"),
    ("zab", "types"),
    ("tree", "types"),
    ("storage", "types"),
    ("replica", "types zab tree"),
    ("flow", "types"),
    ("net", "flow types sync text"),
    ("auth", "net types tree storage kerberos sync text"),
    ("peers", "net types zab storage replica proto sync"),
    ("runtime", "net auth peers types zab tree storage replica proto sync"),
    ("grpc", "runtime net auth types tree storage replica proto sync text"),
    ("takeover", "runtime net auth peers types jute tree replica sync"),
    ("zookeeper", "takeover runtime net auth peers types jute tree storage replica proto sync"),
    ("server", "grpc zookeeper takeover runtime net auth peers types jute zab storage replica proto text"),
    // Clients, which know nothing of the server. The gateway has a port like those of a server.
    ("client", "proto sync text"),
    ("json", "client"),
    ("cli", "client json text"),
    ("gateway", "client json sync text net"),
    (
        "quorate",
        "server grpc zookeeper takeover runtime net auth peers types jute zab tree storage replica client cli gateway text",
    ),
];

/// Crates without access to clocks, threads, files, sockets and the environment.
const PURE: &[&str] =
    &["quorate-types", "quorate-jute", "quorate-zab", "quorate-tree", "quorate-replica", "quorate-flow"];

/// Third-party libraries that crates must not use, except in tests.
const FORBIDDEN_LIBRARIES: &[(&str, &[&str])] = &[
    ("quorate-types", &["tokio", "tonic", "prost", "axum", "rand", "getrandom", "tracing"]),
    ("quorate-jute", &["tokio", "tonic", "prost", "axum", "rand", "getrandom", "tracing"]),
    ("quorate-zab", &["tokio", "tonic", "prost", "axum", "rand", "getrandom", "tracing"]),
    ("quorate-tree", &["tokio", "tonic", "prost", "axum", "rand", "getrandom", "tracing"]),
    ("quorate-replica", &["tokio", "tonic", "prost", "axum", "rand", "getrandom", "tracing"]),
    ("quorate-storage", &["tokio", "tonic", "prost", "axum"]),
    ("quorate-runtime", &["tonic", "axum", "hyper", "clap"]),
    ("quorate-gateway", &["tonic", "prost"]),
];

struct Package {
    name: String,
    dir: PathBuf,
    is_published: bool,
    manifest: Value,
}

struct SourceFile {
    /// Relative to the root of the repository.
    path: String,
    text: String,
}

#[test]
fn crates_use_only_allowed_crates() {
    let packages = packages();
    let short = |name: &str| name.trim_start_matches("quorate-").to_owned();
    for package in &packages {
        if !package.is_published {
            continue;
        }
        let allowed = IMPORTS.iter().find(|(name, _)| *name == short(&package.name)).map(|(_, allowed)| *allowed);
        let allowed = allowed.unwrap_or_else(|| panic!("{} is not in `IMPORTS`", package.name));
        for used in dependencies(package) {
            let is_in_repository = packages.iter().any(|other| other.name == used);
            let is_allowed = allowed.split(' ').any(|name| name == short(&used));
            assert!(!is_in_repository || is_allowed, "{} must not use {used}", package.name);
        }
    }
    let published = packages.iter().filter(|package| package.is_published).count();
    assert_eq!(published, IMPORTS.len(), "`IMPORTS` has a crate that is not published, or does not exist");
}

#[test]
fn crates_use_no_forbidden_library() {
    for package in packages() {
        let forbidden = FORBIDDEN_LIBRARIES.iter().find(|(name, _)| *name == package.name);
        for library in forbidden.map_or(&[][..], |(_, libraries)| libraries) {
            assert!(
                !dependencies(&package).iter().any(|used| used == library),
                "{} must not use {library}",
                package.name
            );
        }
    }
}

#[test]
fn pure_crates_are_no_std() {
    for package in packages().iter().filter(|package| PURE.contains(&package.name.as_str())) {
        let text = fs::read_to_string(package.dir.join("src/lib.rs")).unwrap();
        let code: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.starts_with("//")).collect();
        assert!(code.contains(&"#![no_std]"), "{} is not no_std", package.name);
        for (at, line) in code.iter().enumerate() {
            let is_only_in_tests = at > 0 && code[at - 1] == "#[cfg(test)]";
            assert!(*line != "extern crate std;" || is_only_in_tests, "{} links std outside of tests", package.name);
        }
    }
}

#[test]
fn source_files_start_with_a_comment() {
    for file in sources("rs") {
        assert!(file.text.starts_with("//! "), "{} does not start with a `//!` comment", file.path);
    }
    for file in sources("proto") {
        assert!(file.text.starts_with("// "), "{} does not start with a comment", file.path);
    }
}

#[test]
fn sources_have_no_unfinished_code() {
    // Each word is split in two, so that this file passes.
    let unfinished = [["to", "do!("], ["unimple", "mented!("], ["#[ig", "nore]"], ["d", "bg!("], ["FIX", "ME"]];
    for file in sources("rs") {
        for [head, tail] in unfinished {
            let word = format!("{head}{tail}");
            assert!(!file.text.contains(&word), "{} contains {word}", file.path);
        }
    }
}

/// A pattern for text whose parentheses are balanced, to a depth that rustfmt's lines do not exceed.
fn balanced_text() -> String {
    (0..5).fold("[^()]*".to_owned(), |inner, _| format!(r"(?:[^()]|\({inner}\))*"))
}

/// Fails if code has one of the `idioms`. Each is a pattern, and an example that the pattern has to find.
fn assert_without(idioms: &[(String, &str)], files: &[SourceFile], advice: &str) {
    let mut places = Vec::new();
    for (pattern, example) in idioms {
        let pattern = Regex::new(pattern).unwrap();
        assert!(pattern.is_match(example), "the pattern does not find {example}");
        for file in files {
            let line_of = |at: usize| file.text[..at].lines().count();
            places.extend(pattern.find_iter(&file.text).map(|found| format!("{}:{}", file.path, line_of(found.end()))));
        }
    }
    assert!(places.is_empty(), "{advice}: {places:#?}");
}

#[test]
fn each_binding_and_assignment_has_its_own_statement() {
    let text = balanced_text();
    let left = format!(r"(?m)(?:^ *|=> )(?:let )?\({text}\)(?:: \({text}\))? =\s+");
    let idioms = [
        (format!(r"{left}\({text}\)[;,]"), "let (a, b) = (f(x), y);"),
        (format!(r"{left}Default::default\(\)[;,]"), "(self.a, self.b) = Default::default();"),
    ];
    assert_without(&idioms, &sources("rs"), "write one statement for each variable, or use `mem::swap`");
}

#[test]
fn conditions_and_loops_of_the_product_are_plain() {
    let text = balanced_text();
    let idioms = [
        (r"\.(?:filter|take_if)\(\|_\|".to_owned(), "last.filter(|_| has_more)"),
        (format!(r"[;{{}}]\n +[\w.()]+\.(?:map|inspect)\({text}\);"), "{\n    waker.inspect(|waker| waker.wake());"),
        (r"\.for_each\(".to_owned(), "wakers.for_each(Waker::wake)"),
    ];
    let is_test = Regex::new(r"(^|/)tests(/|\.rs$)").unwrap();
    let mut files = sources("rs");
    files.retain(|file| !is_test.is_match(&file.path));
    for file in &mut files {
        file.text.truncate(file.text.find("#[cfg(test)]\nmod tests {").unwrap_or(file.text.len()));
        // This is the usual way to exhaust an iterator.
        file.text = file.text.replace(".for_each(drop)", "");
    }
    assert_without(&idioms, &files, "write `if`, `match` or `for`");
}

#[test]
fn files_contain_no_local_paths() {
    // Each prefix is split in two, so that this file passes.
    let prefixes = [["/ho", "me/"], ["/ro", "ot/"], [".cargo/regi", "stry/src/index"]];
    for file in sources("") {
        for [head, tail] in prefixes {
            let prefix = format!("{head}{tail}");
            assert!(!file.text.contains(&prefix), "{} contains {prefix}", file.path);
        }
    }
}

#[test]
fn published_crates_have_a_license_and_metadata() {
    let license = fs::read_to_string(root().join("LICENSE")).expect("the repository has a license");
    assert!(license.contains("Apache License") && license.contains("Version 2.0, January 2004"));
    for package in packages().iter().filter(|package| package.is_published) {
        for field in ["description", "license", "repository"] {
            let text = package.manifest[field].as_str().unwrap_or_default();
            assert!(!text.is_empty(), "{} has no {field}", package.name);
        }
        assert_eq!(package.manifest["license"], "Apache-2.0", "{}", package.name);
    }
}

#[test]
fn architecture_page_lists_all_crates() {
    let page = fs::read_to_string(root().join("docs/developing/architecture.md"))
        .expect("the repository has docs/developing/architecture.md");
    for package in packages() {
        let dir = package.dir.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
        assert!(page.contains(&format!("`{dir}/`")), "docs/developing/architecture.md does not describe {dir}/");
    }
}

#[test]
fn links_lead_to_files_and_headings() {
    let anchor = |line: &str| {
        let words = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "")
    };
    let in_pages = Regex::new(r"\]\(([^): @]+)\)").unwrap();
    // Messages, alerts, the console and comments name pages of the manual.
    let in_code =
        Regex::new(r"\b((?:using|operating|zookeeper|reference|developing)/[a-z-]+\.md(?:#[a-z-]+)?)").unwrap();
    let mut broken = Vec::new();
    for page in &sources("") {
        let (links, from) = match Path::new(&page.path).extension() {
            Some(extension) if extension == "md" => (&in_pages, page.path.as_str()),
            _ => (&in_code, "docs/README.md"),
        };
        for (_, [link]) in links.captures_iter(&page.text).map(|found| found.extract()) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let here = root().join(from);
            let target = if file.is_empty() { here } else { here.with_file_name(file) };
            let has_heading = |text: String| text.lines().any(|line| line.starts_with('#') && anchor(line) == heading);
            if !target.exists() || !heading.is_empty() && !fs::read_to_string(target).is_ok_and(has_heading) {
                broken.push(format!("{}: {link}", page.path));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn index_lists_every_page_of_the_manual() {
    let index = include_str!("../../docs/README.md");
    for page in sources("md") {
        let name = page.path.strip_prefix("docs/").filter(|name| name.contains('/'));
        assert!(name.is_none_or(|name| index.contains(&format!("({name})"))), "docs/README.md lacks {}", page.path);
    }
}

#[test]
fn release_workflow_runs_every_long_part() {
    let read = |path: &str| fs::read_to_string(root().join(path)).unwrap();
    let script = read("tests/run");
    let definition = Regex::new(r"(?m)^long_([a-z0-9-]+)\(\)").unwrap();
    let defined: BTreeSet<&str> = definition.captures_iter(&script).map(|it| it.get(1).unwrap().as_str()).collect();
    let workflow = read(".github/workflows/release.yml");
    let list = Regex::new(r"part: \[([^\]]+)").unwrap().captures(&workflow).unwrap();
    let listed: BTreeSet<&str> = list[1].split(',').map(str::trim).collect();
    assert_eq!(listed, defined);
}

/// A check that `tests/affected` misspells would be left out in silence.
#[test]
fn changes_affect_checks_that_exist() {
    let affected_by = |files: &str| {
        let script = ["-c", r#"eval "$0" | tests/affected | cut -d ' ' -f 1"#, files];
        let output = Command::new("bash").args(script).current_dir(root()).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(affected_by("echo clients/go/lock.go"), "generated-code\ngo\nprocesses\ntidy\n");
    assert_eq!(affected_by("echo server/crates/quorate-zab/src/lib.rs"), "all\ntidy\n");

    let script = fs::read_to_string(root().join("tests/run")).unwrap();
    for name in affected_by("git ls-files").lines() {
        assert!(["all", "most"].contains(&name) || script.contains(&format!("check {name} ")), "no check {name}");
    }
}

#[test]
fn api_has_one_error_reason_for_each_error_code() {
    assert_eq!(quorate_proto::v1::ErrorReason::Unspecified as usize, 0);
    for code in quorate_types::Code::ALL {
        let reason = quorate_proto::v1::ErrorReason::try_from(i32::from(*code as u8)).expect("every code has a reason");
        assert_eq!(reason.as_str_name(), format!("ERROR_REASON_{}", code.reason()));
    }
    let next = quorate_types::Code::ALL.len() as i32 + 1;
    assert!(quorate_proto::v1::ErrorReason::try_from(next).is_err(), "`ErrorReason` has a value without a `Code`");
}

/// A mutation is a deliberate error that a patch adds to a copy of the code, to check that tests find the error.
#[test]
fn mutation_patches_apply_together() {
    let target = tempfile::tempdir().unwrap();
    let mut script = Command::new(root().join("tests/mutations/run"));
    let output = script.arg("--apply").env("CARGO_TARGET_DIR", target.path()).output().expect("bash runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let names = |pattern: &str, text: &str| -> BTreeSet<String> {
        Regex::new(pattern).unwrap().captures_iter(text).map(|found| found[1].to_owned()).collect()
    };
    let mut patched = BTreeSet::new();
    for patch in sources("patch").iter().filter(|file| file.path.starts_with("tests/mutations/")) {
        if let Some(name) = patch.path.strip_prefix("tests/mutations/processes/") {
            let has_switch = patch.text.contains(name.trim_end_matches(".patch"));
            assert!(has_switch && patch.text.contains("\nFound by: "), "{name} lacks its switch or its command");
            continue;
        }
        let mutations = names(r#"quorate_types::mutation::mutated\("([a-z-]+)"\)"#, &patch.text);
        let name = mutations.iter().map(String::as_str).collect::<Vec<_>>().join("+");
        assert_eq!(patch.path, format!("tests/mutations/{name}.patch"), "the patch is not named after its mutations");
        patched.extend(mutations);
    }
    let mut listed = BTreeSet::new();
    for list in ["server/crates/quorate-zab/tests/agreement/mutations.rs", "tests/simulation/sim/mutations.rs"] {
        listed.extend(names(r#"\(\s*"([a-z-]+)",\s"#, &fs::read_to_string(root().join(list)).unwrap()));
    }
    let different: Vec<&String> = patched.symmetric_difference(&listed).collect();
    assert!(different.is_empty(), "mutations without a patch, or missing in both `mutations.rs`: {different:?}");
}

#[test]
fn unknown_mutation_is_an_error() {
    let mut script = Command::new(root().join("tests/mutations/run"));
    let output = script.arg("no-such-mutation").output().expect("bash runs");
    assert_eq!(output.status.code(), Some(2), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn scripts_print_their_usage_if_an_argument_is_missing() {
    for line in [
        "clients/go/conformance",
        "clients/go/contender",
        "clients/java/run-test-program",
        "observability/check",
        "packaging/build --program",
        "packaging/check --program",
        "tests/processes/compat/clients/build",
        "tests/processes/harness/zookeeper/fetch",
    ] {
        let words: Vec<&str> = line.split(' ').collect();
        let output = Command::new(root().join(words[0])).args(&words[1..]).output().expect("bash runs");
        let usage = String::from_utf8_lossy(&output.stderr);
        // Bash has another exit code for an unbound variable.
        assert_eq!(output.status.code(), Some(2), "{line}: {usage}");
        assert!(!usage.trim().is_empty(), "{line} prints no usage");
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("tests/processes is in the repository").to_owned()
}

fn packages() -> Vec<Package> {
    let output =
        cargo().args(["metadata", "--format-version", "1", "--no-deps", "--offline"]).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let package = |manifest: &Value| Package {
        name: manifest["name"].as_str().unwrap().to_owned(),
        dir: Path::new(manifest["manifest_path"].as_str().unwrap()).parent().unwrap().to_owned(),
        // `publish = false` is an empty list of registries.
        is_published: manifest["publish"].as_array().is_none_or(|registries| !registries.is_empty()),
        manifest: manifest.clone(),
    };
    metadata["packages"].as_array().unwrap().iter().map(package).collect()
}

/// The dependencies of a package, except those of its tests.
fn dependencies(package: &Package) -> Vec<String> {
    let all = package.manifest["dependencies"].as_array().unwrap();
    let used = all.iter().filter(|dependency| dependency["kind"] != "dev");
    used.map(|dependency| dependency["name"].as_str().unwrap().to_owned()).collect()
}

/// All text files of the repository with this extension, or all text files if `extension` is empty.
fn sources(extension: &str) -> Vec<SourceFile> {
    let mut found = BTreeMap::new();
    let mut dirs = vec![root()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            if path.is_dir() {
                let is_generated = ["target", "node_modules", "__pycache__", "quorate-data", "dist", "tutorial"]
                    .contains(&name.as_str());
                if !is_generated && (!name.starts_with('.') || name == ".ci") {
                    dirs.push(path);
                }
            } else if extension.is_empty() || path.extension().is_some_and(|e| e == extension) {
                // Files that are not UTF-8, such as images and archives, are skipped.
                if let Ok(text) = fs::read_to_string(&path) {
                    found.insert(path.strip_prefix(root()).unwrap().to_string_lossy().into_owned(), text);
                }
            }
        }
    }
    assert!(found.len() > 3, "only {} files end in .{extension}", found.len());
    found.into_iter().map(|(path, text)| SourceFile { path, text }).collect()
}
