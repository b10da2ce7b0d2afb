//! An operator who does what a message or a page of the manual says.

use std::path::Path;
use std::process::Command;

use quorate_tests::harness::{Server, quorate_command, remove_settings, server_binary, wait};

use super::startup::{count_voters, wait_for_response};
use crate::ensemble::{client_of, read};

/// Waits until `quorate status` at this server contains a text. Returns the output, on one line.
pub(crate) fn wait_for_status(server: &Server, text: &str) -> String {
    wait::until_blocking(&format!("{text:?} in the status"), || {
        let output = quorate_command().args(["--server", server.address("grpc"), "status"]).output().unwrap();
        let status = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let status = status.split_whitespace().collect::<Vec<_>>().join(" ");
        if status.contains(text) { Ok(status) } else { Err(status) }
    })
}

/// The first command in a message that begins with these words.
pub(crate) fn command<'a>(message: &'a str, beginning: &str) -> &'a str {
    let found = message.split('`').find(|text| text.starts_with(beginning));
    found.unwrap_or_else(|| panic!("no `{beginning}` in {message}"))
}

/// Runs commands in a shell, with `data_dir` for the placeholder `DATA_DIR`. Returns all their output.
pub(crate) fn run(commands: &str, data_dir: &Path) -> String {
    let commands = commands.replace("DATA_DIR", data_dir.to_str().unwrap());
    let mut shell = Command::new("sh");
    remove_settings(&mut shell);
    shell.arg("-ec").arg(format!("quorate() {{ \"$0\" \"$@\"; }}\n{commands}")).arg(server_binary());
    let output = shell.output().unwrap();
    assert!(output.status.success(), "{commands}: {output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

pub(crate) fn set_aside_as_advised(message: &str, data_dir: &Path) {
    run(command(message, "quorate set-aside"), data_dir);
}

/// The commands in the first block after a text on a page below `docs/operating`.
pub(crate) fn commands_of_page(page: &str, after: &str) -> String {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/operating").join(page);
    let text = std::fs::read_to_string(page).unwrap();
    text.split_once(after).unwrap().1.split("```").nth(1).unwrap().replace("\n$ ", "\n")
}

/// Empties the data directory of a stopped server, which may be a mount point.
pub(crate) fn lose_disk(server: &Server) {
    run("rm -r DATA_DIR/*", &server.data_dir());
}

/// All three servers vote, accept writes, and have this value in `/key`.
pub(crate) async fn expect_ensemble_with(servers: &[Server; 3], value: &str) {
    for server in servers {
        wait_for_response(&server.rest(), "/v1/cluster/members", |_, body| count_voters(body) == 3).await;
        wait_for_response(&server.rest(), "/readyz", |status, _| status == 200).await;
        let client = client_of(server);
        client.set("/probe", "").upsert().await.unwrap();
        assert_eq!(read(&client, "/key").await.unwrap(), value);
    }
}
