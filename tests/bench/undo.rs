//! The time in which a deleted subtree comes back from a backup of a million znodes.

use std::process::Stdio;
use std::time::Instant;

use quorate_client::{Acl, Client};
use quorate_tests::harness::quorate_command;

use super::comparison::median;
use super::load::payload;
use super::table::Table;
use super::{Plan, million};

const DELETED: u32 = 1_500;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let (server, dir) = (super::start(plan, "undo", &[]), tempfile::tempdir_in(&plan.dir).unwrap());
    million::load(&server).await;
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let acl: Acl = "ip:127.0.0.1:cdrwa".parse().unwrap();
    let multi = (0..DELETED).fold(client.multi().add(client.create("/app", "")), |multi, number| {
        multi.add(client.create(format!("/app/{number}"), payload()).acl(acl.clone()))
    });
    multi.await.unwrap().into_result().unwrap();
    let command = |line: &str| {
        let mut command = quorate_command();
        command.args(line.split(' ')).env("QUORATE_SERVER", server.address("grpc")).current_dir(&dir);
        command
    };
    let run = |line, input: Stdio| {
        let output = command(line).stdin(input).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    };
    run("backup saved", Stdio::null());
    let mut times = Vec::new();
    for _ in 0..3 {
        run("deleteall /app --yes", Stdio::null());
        let began = Instant::now();
        let mut export = command("export /app --backup saved").stdout(Stdio::piped()).spawn().unwrap();
        run("apply - --to /app --prune", export.stdout.take().unwrap().into());
        assert!(export.wait().unwrap().success());
        times.push(began.elapsed().as_secs_f64());
        assert_eq!(client.get("/app").await.unwrap().stat.num_children, DELETED);
    }
    table.add_at_most("1,500 deleted znodes back from a backup of 1 M", 10.0, median(times), "s", "");
}
