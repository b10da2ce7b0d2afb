//! The examples of the Rust client print the expected output.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use quorate_tests::harness::{Server, examples_dir};

fn example_names() -> Vec<String> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../clients/rust/examples");
    let name = |path: PathBuf| path.file_stem().unwrap().to_str().unwrap().to_owned();
    std::fs::read_dir(dir).unwrap().map(|entry| name(entry.unwrap().path())).collect()
}

fn program(name: &str) -> PathBuf {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| examples_dir(&example_names())).join(name)
}

/// Runs an example twice, since znodes of the first run must not disturb the second run. Returns both outputs.
fn run_twice(name: &str) -> [String; 2] {
    let server = Server::start();
    [(); 2].map(|()| {
        let mut command = Command::new(program(name));
        let output = command.arg(server.address("grpc")).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{name}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    })
}

/// Checks the output of an example that prints the same in every run.
fn check_output(name: &str, expected: &str) {
    for printed in run_twice(name) {
        assert_eq!(printed, expected, "{name}");
    }
}

#[test]
fn every_example_has_a_test_here() {
    for name in example_names() {
        assert!(include_str!("examples.rs").contains(&format!("(\"{name}\"")), "{name} has no test");
    }
}

#[test]
fn configuration_example_refuses_invalid_values() {
    let expected = "the service's limit is 100\nthe service's limit is 200\n\
        rejected: /examples/configuration/limit: \"two hundred\" is not a number: invalid digit found in string\n\
        the service's limit is still 200\n";
    check_output("configuration", expected);
}

#[test]
fn naming_example_assigns_unique_names_and_ids() {
    let [first, second] = run_twice("naming");
    let orders = "/examples/naming/orders/order-000000000";
    let expected = |order: u32, id: u32| {
        format!(
            "the name is taken\nthe printer in the lobby is at 10.0.0.7:631\nscrews: {orders}{order}\n\
             nails: {orders}{}\nreserved ids {id} to {}\nreserved ids {} to {}\n",
            order + 1,
            id + 999,
            id + 1000,
            id + 1999
        )
    };
    assert_eq!((first, second), (expected(0, 1), expected(2, 2001)));
}

#[test]
fn locks_example_has_exclusive_and_shared_locks() {
    let expected =
        "three deposits of 10 make 30\n2 readers hold the lock\na writer waits: true\nthe writer holds the lock\n";
    check_output("locks", expected);
}

#[test]
fn election_example_elects_one_leader_after_another() {
    let leads = |name| format!("{name} leads; its token is greater than the previous leader's: true\n");
    check_output("election", &format!("{}{}{}no candidate is left\n", leads("anna"), leads("berta"), leads("clara")));
}

#[test]
fn membership_example_lists_members() {
    let expected = "members: anna\nmembers: anna, berta\nberta sees 2 members\nmembers: berta\nmembers: none\n";
    check_output("membership", expected);
}

/// The example has a session of one second, and prints whether it has expired on time.
#[test]
#[ignore = "needs an idle machine: tests/run --long strict"]
fn strict_heartbeat_example_detects_a_missing_heartbeat() {
    let beats: String = (1..=5).map(|beat| format!("heartbeat {beat}\n")).collect();
    let worker = "/examples/heartbeat/worker";
    let seen = format!("created: {worker}\ndeleted: {worker}\n");
    check_output("heartbeat", &format!("{beats}{seen}deleted soon after the timeout: true\n"));
}

#[test]
fn subscribers_read_all_messages() {
    let reads =
        |name: &str, news: &[&str]| news.iter().map(|text| format!("{name} reads: {text}\n")).collect::<String>();
    let news = ["it rains", "it pours", "the sun shines"];
    check_output("publish_subscribe", &format!("{}{}", reads("anna", &news), reads("berta", &news)));
}

#[test]
fn queue_example_retries_the_job_of_a_failed_worker() {
    let jobs = ["put out the fire", "paint the fence", "mow the lawn"];
    let done: String = jobs.iter().map(|job| format!("worker 2 takes: {job}\n")).collect();
    check_output("queue", &format!("worker 1 takes: put out the fire\nworker 1 fails\n{done}"));
}

#[test]
fn registry_example_finds_services() {
    let both = |second| format!("instances: host-7 at 10.0.0.7:80, host-8 at {second}\n");
    let before = both("10.0.0.8:80");
    let after = both("10.0.1.8:80");
    let expected = format!("services: mail, search\n{before}{after}instances: host-8 at 10.0.1.8:80\n");
    check_output("registry", &expected);
}

#[test]
fn load_balancing_example_uses_available_servers() {
    let expected =
        "{\"anna\": 3, \"berta\": 3, \"clara\": 3}\n{\"anna\": 5, \"clara\": 5}\n{\"anna\": 4, \"clara\": 4}\n";
    check_output("load_balancing", expected);
}

#[test]
fn readme_shows_the_tour_and_its_output() {
    let readme = include_str!("../../../clients/rust/README.md");
    let (_header, code) = include_str!("../../../clients/rust/examples/tour.rs").split_once("\n\n").unwrap();
    assert!(readme.contains(&format!("```rust\n{code}```\n")), "the README does not contain tour.rs");
    let (_, transcript) = readme.split_once("$ cargo run --quiet\n").unwrap();
    check_output("tour", transcript.split_once("```").unwrap().0);
}
