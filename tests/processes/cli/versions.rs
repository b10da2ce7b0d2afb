//! The version and the commit: the same in all outputs of the program, and in all files that name the version.

use std::fs;
use std::path::Path;

use quorate_tests::harness::Server;
use regex::Regex;

use super::Cli;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Files that name the version, and the text before it.
const PLACES: &[(&str, &str)] = &[
    ("Cargo.toml", r#"quorate-\w+ = \{ path = .*, version = "=?"#),
    ("clients/java/README.md", r"quorate-client</artifactId>\s*<version>"),
    ("clients/java/pom.xml", r"quorate-client</artifactId>\s*<version>"),
    ("clients/python/src/quorate_client/version.py", r#"VERSION = ""#),
    ("clients/typescript/README.md", "quorate-client-"),
    ("clients/typescript/package-lock.json", r#""@quorate/client",\s*"version": ""#),
    ("clients/typescript/package.json", r#""version": ""#),
    ("docs/reference/command-line.md", "Quorate "),
    ("docs/operating/installing.md", "quorate[-_ ]"),
    ("docs/operating/kubernetes.md", "(?:the tag|`quorate`,) `"),
    ("docs/zookeeper/monitoring.md", "-quorate-"),
    ("openapi/quorate.yaml", "(?:version|example): "),
    ("package.json", r#""version": ""#),
    ("packaging/helm/quorate/Chart.yaml", "(?:version|appVersion): "),
    ("packaging/kubernetes/base/statefulset.yaml", "image: quorate:"),
    ("packaging/kubernetes/overlays/single-node/statefulset.yaml", "image: quorate:"),
    ("packaging/kubernetes/overlays/tls/statefulset.yaml", "image: quorate:"),
];

#[test]
fn files_name_the_version_of_the_workspace() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let is_outdated = |(file, before): &&(&str, &str)| {
        let text = fs::read_to_string(root.join(file)).unwrap();
        let pattern = Regex::new(&format!(r"{before}(\d+\.\d+\.\d+)(?:\.\d)?")).unwrap();
        // An IP address has a fourth number.
        let versions: Vec<_> = pattern.captures_iter(&text).filter(|found| found[0].ends_with(&found[1])).collect();
        versions.is_empty() || versions.iter().any(|found| &found[1] != VERSION)
    };
    let outdated: Vec<_> = PLACES.iter().filter(is_outdated).map(|(file, _)| file).collect();
    assert!(outdated.is_empty(), "write the version {VERSION} in {outdated:#?}");
}

#[tokio::test]
async fn all_outputs_have_the_same_version_and_commit() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let printed = cli.run_ok(&["--version"]);
    let found = Regex::new(r"^quorate (\S+)(?: \(([0-9a-f]{12})\))?\n$").unwrap().captures(&printed).expect(&printed);
    assert_eq!(&found[1], VERSION);
    let commit = found.get(2).map(|commit| commit.as_str());
    let is_in_repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.git").exists();
    assert!(commit.is_some() || !is_in_repository, "{printed}");

    for status in [cli.json(&["status"]), server.rest().get("/v1/cluster").await.unwrap().json()] {
        assert_eq!((status["version"].as_str(), status["commit"].as_str()), (Some(VERSION), commit), "{status}");
    }
    let metric = format!("quorate_build_info{{version=\"{VERSION}\",commit=\"{}\"}} 1", commit.unwrap_or_default());
    let metrics = server.rest().get("/metrics").await.unwrap().body;
    assert!(String::from_utf8_lossy(&metrics).lines().any(|line| line == metric), "no {metric}");
}
