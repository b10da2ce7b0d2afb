//! The history reaches as far back as the log on disk.

use std::path::{Path, PathBuf};

use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use quorate_client::{Acl, Client, CreateMode, NeededChanges, PointInTime, Reason};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, ServerOptions, WAIT_MAX, wait};

use super::{AuthFiles, Cli, Shop, Terminal, check, content, parse_zxid, read};

/// The memory forgets soon, and the log is purged soon.
const SMALL: &str = "--history-bytes 1MiB --segment-bytes 1MiB --snapshot-bytes 2MiB";

fn client_of(it: &Terminal) -> Client {
    let builder = Client::builder().addresses(it.cli.servers.split(','));
    if it.token.is_empty() { builder.build() } else { builder.token(&it.token).build() }
}

async fn write_megabytes(it: &Terminal, count: usize) {
    it.ok("put /noise 0");
    let client = client_of(it);
    for _ in 0..2 * count {
        client.set("/noise", vec![7; 500_000]).await.unwrap();
    }
}

/// The files of the archive, in the order of their names.
fn archive(data_dir: &Path, kind: &str) -> Vec<PathBuf> {
    let entries = |dir: &Path| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_wanted =
        |path: &PathBuf| path.file_name().unwrap().to_string_lossy().starts_with(&format!("archive-{kind}"));
    let mut files: Vec<PathBuf> = entries(data_dir).flat_map(|dir| entries(&dir)).filter(is_wanted).collect();
    files.sort();
    files
}

/// A tenant deletes 1,500 znodes. Then come heartbeats, large values of another tenant, backups and restarts.
async fn undo_the_next_morning(options: &str, heartbeats: usize, megabytes: usize) {
    let files = AuthFiles::create();
    let mut arguments = files.server_arguments();
    arguments.extend(options.split_whitespace().map(str::to_owned));
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    let terminal = |ensemble: &Ensemble, caller| Terminal {
        cli: Cli::at(&ensemble.grpc_addresses().join(",")),
        ..Terminal::with_token(ensemble.server(1), &files, caller)
    };
    let operator = terminal(&ensemble, "olga --scope cluster:admin,cluster:read,super");
    let [ann, bob, eve] =
        ["ann --tenant shop", "bob --tenant shop", "eve --tenant bank"].map(|it| terminal(&ensemble, it));
    operator.all_ok(&["--timeout 60s tenant create shop", "tenant create bank"]);
    let client = client_of(&ann);
    ann.all_ok(&["create -p /app/config", "create /app/password old", "create /beat"]);
    let creates = (0..1_499).map(|number| client.create(format!("/app/config/{number}"), number.to_string()));
    creates.fold(client.multi(), |multi, create| multi.add(create)).await.unwrap().into_result().unwrap();
    let before = read(&client, "/app/config").await;

    ann.ok("deleteall /app/config --yes");
    bob.ok("set /app/password new");
    for hour in 0..4 {
        let mut beats = stream::iter(0..heartbeats / 4).map(|_| client.set("/beat", "x").into_future()).buffered(200);
        while let Some(written) = beats.next().await {
            written.unwrap();
        }
        write_megabytes(&eve, megabytes / 4).await;
        operator.ok(&format!("backup hour-{hour}"));
    }
    for id in 1..=3 {
        ensemble.stop(id);
        ensemble.restart(id);
        Terminal { token: operator.token.clone(), ..Terminal::of(ensemble.server(id)) }.ok("--timeout 60s sync");
    }
    assert!(!archive(&ensemble.server(1).data_dir(), "log").is_empty());

    let [bob, eve] = ["bob --tenant shop", "eve --tenant bank"].map(|it| terminal(&ensemble, it));
    assert_eq!(
        check(bob.run("history -R /app"), 0, "Z) in memory; to search its log for earlier ones, add --since"),
        ""
    );
    check(bob.run("undo /app --yes"), 1, "`quorate history -R /app --since 1d` searches its log");
    let listed = check(bob.run("history -R /app/config --since 1d --limit 1"), 0, "reading the server's log");
    let txn = listed.lines().next().unwrap();
    assert!(txn.ends_with(" author=\"jwt:local/ann\""), "{listed}");
    let zxid = txn.strip_prefix("zxid=").unwrap().split(' ').next().unwrap();
    assert_eq!(eve.ok("history -R /app --since 1d"), "");
    check(eve.run(&format!("tree /app --before {zxid}")), 3, "there was no such znode");

    check(bob.run(&format!("undo /app --only {zxid} --yes")), 0, "1500 created, 0 updated, 0 deleted");
    assert_eq!(content(read(&client_of(&bob), "/app/config").await), content(before));
    assert_eq!(bob.ok("get /app/password").trim(), "new");
    check(bob.run(&format!("undo /app --only {zxid} --yes")), 0, "nothing to undo");
}

#[tokio::test]
async fn member_of_a_tenant_undoes_a_mistake_that_no_server_has_in_memory() {
    undo_the_next_morning(SMALL, 4_000, 16).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long procedures"]
async fn member_of_a_tenant_undoes_a_mistake_after_a_million_heartbeats() {
    undo_the_next_morning("--snapshot-records 100000", 1_000_000, 200).await;
}

#[tokio::test]
async fn log_hides_what_the_memory_would_hide() {
    let Shop { server, operator, ann, bob, files } = &Shop::start_with(&format!("{SMALL} --log-retention 1h"));
    ann.all_ok(&["protect /team", "access add /team jwt:local/bob:r", "put /team/key secret", "put /open/key secret"]);
    ann.all_ok(&["create /deleted secret", "put /public/key public"]);
    let then = ann.last_zxid();
    ann.all_ok(&[
        "access remove /team jwt:local/bob",
        "protect /open",
        "setAcl /deleted auth::cdrwa",
        "delete /deleted",
    ]);
    write_megabytes(ann, 3).await;
    let lines = [format!("export / --partial --at {then}"), "history -R / --since 1h".to_owned()];
    assert_eq!(ann.ok(&lines[0]).matches("secret").count(), 3);
    assert!(bob.ok(&lines[0]).contains("public"));
    for top in ["/", "/team", "/team/key", "/open/key", "/deleted"] {
        for line in [format!("export {top} --at {then}"), format!("history -R {top} --since 1h")] {
            let output = bob.run(&line);
            assert!(!output.stdout.contains("secret") && [0, 5].contains(&output.code), "{line}: {output:?}");
        }
    }

    // Released clients never cause a replay.
    let point = PointInTime::Zxid(parse_zxid(&then.as_str().into()));
    let refused = client_of(ann).stream_tree("/public").at(point).await.unwrap_err();
    assert!(refused.reason() == Reason::Compacted && refused.to_string().contains("Z) only"), "{refused}");
    let rest = server.rest().with_token(&ann.token);
    assert_eq!(rest.get(&format!("/v1/tree/public?at={then}")).await.unwrap().status, 410);
    let tree = rest.get(&format!("/v1/tree/public?at={then}&from_disk=true")).await.unwrap().json();
    assert_eq!(tree["znodes"][1]["path"], "/public/key");
    let page = rest.get("/v1/history/public/key").await.unwrap().json();
    assert!(page["may_continue_on_disk"] == true && page["since_time"].is_string(), "{page}");
    let page = rest.get("/v1/history/public/key?from_disk=true").await.unwrap().json();
    assert_eq!(page["changes"][0]["data"], "public");

    // A later tenant of the same name.
    operator.ok("tenant delete shop --yes");
    wait::until("the tenant to be gone", async || operator.run("tenant create shop").code == 0).await;
    // The tokens of the deletion's second count as those of the former tenant.
    let sign_in = async || {
        let heir = Terminal::with_token(server, files, "ann --tenant shop");
        (heir.run("ls /").code == 0).then_some(heir)
    };
    let heir = wait::until("a token of the new tenant", sign_in).await;
    write_megabytes(&heir, 3).await;
    check(heir.run(&lines[0]), 1, "reaches back to zxid");
    assert_eq!(check(heir.run("history -R /public --since 1h"), 0, "the history begins only after zxid"), "");
}

#[tokio::test]
async fn backup_serves_an_undo_that_no_log_reaches_and_warns_of_lost_access() {
    let arguments = format!("{SMALL} --log-retention-bytes 1MiB").split(' ').map(str::to_owned).collect();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let it = &Terminal::of(&server);
    it.all_ok(&["put /app/key good", "backup saved", "delete /app/key"]);
    while it.run("history /app/key --since 1h").stdout.contains("deleted") {
        write_megabytes(it, 4).await;
    }
    check(it.run("undo /app --backup saved --yes"), 0, "access that was taken away since may come back");
}

#[tokio::test]
async fn znode_without_an_acl_of_its_own_comes_back_into_a_later_protection() {
    let Shop { ann, bob, .. } = &Shop::start_with(&format!("{SMALL} --log-retention 1h"));
    ann.all_ok(&["create /team", "setAcl /team jwt:local/ann:cdrwa", "create /team/key secret"]);
    let start = ann.last_zxid();
    ann.all_ok(&["delete /team/key", "protect /team"]);
    write_megabytes(ann, 2).await;
    for top in ["/team", "/team/key"] {
        check(ann.run(&format!("undo {top} --at {start} --yes")), 0, "reading the server's log");
        check(bob.run("get /team/key"), 5, "");
        ann.ok("delete /team/key");
    }
}

#[tokio::test]
async fn each_acl_in_the_log_is_read_except_beside_a_backup() {
    let Shop { operator, .. } = &Shop::start_with(&format!("{SMALL} --log-retention 1h"));
    let client = client_of(operator);
    let own: Acl = "jwt:local/olga:cdrwa".parse().unwrap();
    let paths = Vec::from_iter((0..100).map(|number| format!("/app/{number}")));
    operator.ok("create /app");
    for path in &paths {
        client.create(path, "secret").await.unwrap();
    }
    operator.all_ok(&["create /app/0-recent", "backup saved"]);
    let start = operator.last_zxid();
    for path in &paths {
        client.set_acl(path, own.clone()).await.unwrap();
        client.delete(path).await.unwrap();
    }
    write_megabytes(operator, 2).await;
    operator.all_ok(&["setAcl /app/0-recent jwt:local/olga:cdrwa", "delete /app/0-recent"]);
    let previewed = operator.run("undo /app --backup saved --dry-run");
    assert!(previewed.stderr.contains("/app/0-recent"), "its ACL is in memory: {previewed:?}");
    check(previewed, 0, "not all later ACLs are known");
    check(operator.run(&format!("undo /app --at {start} --yes")), 0, "101 created");
    for path in &paths {
        assert_eq!(client.acl(path).await.unwrap().acl, own, "{path}");
    }
}

#[tokio::test]
async fn heartbeats_in_the_subtree_cost_an_undo_no_reading() {
    let Shop { ann, operator, .. } = &Shop::start_with(&format!("{SMALL} --log-retention 3d"));
    ann.all_ok(&["put /app/key good", "put /app/gone good"]);
    operator.all_ok(&["put /own good", "backup saved", "put /own bad"]);
    let start = ann.last_zxid();
    ann.ok("delete /app/gone");
    let client = client_of(ann);
    let session = client.open_session(WAIT_MAX).await.unwrap();
    session.create("/app/heartbeat", "").mode(CreateMode::Ephemeral).await.unwrap();
    for _ in 0..200 {
        client.set("/app/heartbeat", vec![7; 20_000]).await.unwrap();
    }

    let since = Some(PointInTime::Zxid(parse_zxid(&start.as_str().into())));
    let history = client.history("/app").recursive(true).needed(NeededChanges::NotEphemeral);
    let mut pages = history.continue_on_disk(since, |_| ()).await.unwrap();
    let mut paths = Vec::new();
    while let Some(page) = pages.next().await.unwrap() {
        paths.extend(page.changes.into_iter().map(|change| change.path));
    }
    assert!(paths.len() < 100, "the memory has at most 50 heartbeats, but there are {} changes", paths.len());
    assert_eq!(paths.last().unwrap(), "/app/gone");
    check(ann.run(&format!("undo /app --at {start} --yes")), 0, "1 created");

    // No znode comes back here, so the log could add nothing but a longer preview.
    let undone = operator.run("undo /own --backup saved --yes");
    assert!(undone.stderr.contains("1 updated") && !undone.stderr.contains("reading the server's log"), "{undone:?}");

    // The deletion is beyond the memory, and still shows that bob was removed.
    operator.all_ok(&["create /own/key x jwt:local/olga:cdrwa,jwt:local/bob:r", "backup second"]);
    operator.all_ok(&["setAcl /own/key jwt:local/olga:cdrwa", "delete /own/key"]);
    write_megabytes(operator, 2).await;
    check(operator.run("undo /own --backup second --yes"), 0, "without the access that was taken away");
}

#[tokio::test]
async fn large_acls_values_and_restores_of_a_tenant_do_not_affect_others() {
    let Shop { server, operator, ann, files, .. } = &Shop::start_with("--history-bytes 1MiB --log-retention 1h");
    let outsider = Terminal::with_token(server, files, "otto --scope cluster:read,znode:read,znode:write");
    operator.ok("tenant create bank");
    let eve = &Terminal::with_token(server, files, "eve --tenant bank");
    let client = client_of(eve);
    for number in 0..1_050 {
        let entry = |index| format!("jwt:local/{number}-{index}-{}:r", "x".repeat(480));
        let acl: quorate_client::Acl = Vec::from_iter((0..128).map(entry)).join(",").parse().unwrap();
        client.create(format!("/{number}"), "").acl(acl).await.unwrap();
    }
    ann.ok("create /key private auth::cdrwa");
    outsider.ok("create /own public");
    operator.ok("backup saved");
    ann.ok("set /key later");
    let then = ann.last_zxid();
    write_megabytes(eve, 2).await;
    assert!(ann.ok(&format!("export / --before {then}")).contains("private"));
    operator.all_ok(&["tenant suspend shop", "restore saved --tenant shop --from /tenants/shop --yes"]);
    assert!(outsider.ok(&format!("export / --at {then}")).contains("public"));
}

#[tokio::test]
async fn history_begins_anew_at_a_restore() {
    let Shop { operator, ann, .. } = &Shop::start_with(SMALL);
    operator.all_ok(&["put /own 1", "backup saved"]);
    ann.ok("put /key before");
    let first = ann.last_zxid();
    operator.all_ok(&[
        "tenant suspend shop",
        "restore saved --tenant shop --from /tenants/shop --yes",
        "tenant resume shop",
    ]);
    ann.ok("put /key after");
    let second = ann.last_zxid();
    ann.ok("delete /key");
    write_megabytes(ann, 1).await;
    check(ann.run(&format!("tree / --at {first}")), 1, "reaches back to zxid");
    assert!(ann.ok(&format!("export /key --at {second}")).contains("after"));
    assert!(!ann.ok("history /key --since 1h").contains("before"));
    operator.ok(&format!("tree /own --at {first}"));

    operator.all_ok(&["restore saved --yes", "put /own 2"]);
    let third = operator.last_zxid();
    write_megabytes(operator, 1).await;
    check(operator.run(&format!("tree /own --at {second}")), 1, "reaches back to zxid");
    operator.ok(&format!("tree /own --at {third}"));
    assert_eq!(operator.ok("history /own --since 1h").lines().count(), 1);
}

#[tokio::test]
async fn restores_leave_the_log_that_is_needed_to_correct_them() {
    let Shop { server, operator, .. } = &Shop::start_with(SMALL);
    write_megabytes(operator, 10).await;
    operator.all_ok(&["backup saved", "put /app good"]);
    let good = operator.last_zxid();
    operator.ok("put /app bad");
    let bad = operator.last_zxid();
    let log = format!("--log {}", server.data_dir().display());
    let snapshots = || server.log().matches("snapshot written").count();
    for _ in 0..4 {
        let before = snapshots();
        operator.ok(&format!("restore {log} --to {bad} --yes"));
        wait::until("the snapshot after the restore", async || snapshots() > before).await;
    }
    assert!(operator.ok(&format!("export /app {log} --at {good}")).contains("good"));
}

#[tokio::test]
async fn archive_outlasts_a_snapshot_that_cannot_be_read() {
    let Shop { server, ann, .. } = &mut Shop::start_with(&format!("{SMALL} --log-retention 3d"));
    while archive(&server.data_dir(), "snap").is_empty() {
        write_megabytes(ann, 2).await;
    }
    server.stop();
    let snapshot = archive(&server.data_dir(), "snap").remove(0);
    std::fs::remove_file(&snapshot).unwrap();
    std::fs::create_dir(&snapshot).unwrap();
    // Without its first segment, the log can be replayed only from a snapshot.
    std::fs::remove_file(&archive(&server.data_dir(), "log")[0]).unwrap();
    let files = archive(&server.data_dir(), "");
    server.restart();
    wait::until("a warning", async || server.log().contains("archive not pruned")).await;
    assert!(files.iter().all(|file| file.exists()));
}

#[tokio::test]
async fn other_servers_are_asked_if_one_has_lost_its_archive_or_has_a_damaged_one() {
    let arguments = format!("{SMALL} --log-retention 1h").split(' ').map(str::to_owned).collect();
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_converged().await;
    let [lost, damaged, _] = &[1, 2, 3].map(|id| Terminal::of(ensemble.server(id)));
    lost.all_ok(&["put /app/key value", "delete /app/key"]);
    let deletion = lost.last_zxid();
    let has_archive = |id| archive(&ensemble.server(id).data_dir(), "log").len() > 1;
    while ![1, 2, 3].into_iter().all(has_archive) {
        write_megabytes(lost, 2).await;
    }
    std::fs::remove_file(&archive(&ensemble.server(1).data_dir(), "log")[0]).unwrap();
    std::fs::write(&archive(&ensemble.server(2).data_dir(), "log")[0], vec![1; 100_000]).unwrap();
    let undo = format!("undo /app --only {deletion} --dry-run");
    check(lost.run(&undo), 1, "reaches back to zxid");
    check(damaged.run(&format!("tree /app --before {deletion}")), 6, "damaged");

    let any = Terminal { cli: Cli::at(&ensemble.grpc_addresses().join(",")), ..Terminal::of(ensemble.server(1)) };
    for _ in 0..6 {
        assert_eq!(any.ok(&undo), "create /app/key\n");
    }
    wait::until("the damage in the status", async || any.run("status").stdout.contains("server 2 has a damaged file"))
        .await;
}

#[tokio::test]
async fn list_that_ends_at_a_flipped_bit_is_an_error() {
    for kind in ["log", "snap"] {
        let Shop { server, ann, .. } = &Shop::start_with(SMALL);
        let first = ann.last_zxid();
        let mut count = 0;
        while archive(&server.data_dir(), "snap").is_empty() {
            count += 1;
            ann.ok(&format!("put /app {count}"));
            write_megabytes(ann, 1).await;
        }
        let list = format!("history /app --since {first}");
        assert_eq!(ann.ok(&list).lines().count(), count);
        if kind == "snap" {
            // Otherwise a replay would need no snapshot.
            std::fs::remove_file(&archive(&server.data_dir(), "log")[0]).unwrap();
        }
        let file = archive(&server.data_dir(), kind).remove(0);
        let mut bytes = std::fs::read(&file).unwrap();
        // The end of a segment is unused.
        let at = bytes.len() / 3;
        bytes[at] ^= 1;
        std::fs::write(&file, bytes).unwrap();
        assert!(check(ann.run(&list), 6, "damaged").lines().count() < count, "{kind}");
    }
}

#[tokio::test]
async fn log_is_read_no_further_back_than_the_retention() {
    for (retention, refusal) in [("1s", "reaches back to"), ("off", "`log_retention` is off")] {
        let Shop { ann, .. } = &Shop::start_with(&format!("--history-bytes 1MiB --log-retention {retention}"));
        ann.ok("put /secret hidden");
        let then = ann.last_zxid();
        ann.ok("delete /secret");
        write_megabytes(ann, 3).await;
        wait::until("the end of the retention", async || ann.run(&format!("tree /secret --at {then}")).code != 0).await;
        check(ann.run(&format!("export /secret --at {then}")), 1, refusal);
        assert_eq!(check(ann.run("history /secret --since 1h"), 0, "the history begins only after"), "");
    }
}

#[tokio::test]
async fn mistake_after_the_restore_of_a_tenant_can_be_undone() {
    let Shop { server, operator, ann, files, .. } = &mut Shop::start_with(SMALL);
    ann.ok("put /app/key value");
    operator.all_ok(&["backup before", "tenant suspend shop", "restore before --tenant shop --yes"]);
    operator.all_ok(&["tenant resume shop", "backup after"]);
    ann.ok("delete /app/key");
    let mistake = ann.last_zxid();
    write_megabytes(ann, 12).await;
    // The first thing that a server does is to prune its archive.
    server.stop();
    server.restart();
    let operator = Terminal::with_token(server, files, "olga --scope cluster:read");
    wait::until("the reach in the status", async || operator.json("status")["disk_history_since"].is_string()).await;
    let ann = Terminal::with_token(server, files, "ann --tenant shop");
    assert_eq!(ann.ok(&format!("undo /app --only {mistake} --yes")), "create /app/key\n");
}

#[tokio::test]
async fn jump_of_the_clock_deletes_no_archive() {
    const MONTH_MS: i64 = 30 * 86_400_000;
    let arguments = SMALL.split(' ').map(str::to_owned).collect();
    let mut server = Server::start_with(ServerOptions { arguments, allows_faults: true, ..ServerOptions::default() });
    let it = Terminal::of(&server);
    it.all_ok(&["put /app/key value", "delete /app/key"]);
    let mistake = it.last_zxid();
    server.faults().set_wall_clock(-MONTH_MS);
    it.all_ok(&["put /other 1", "backup behind"]);
    server.faults().set_wall_clock(0);
    write_megabytes(&it, 12).await;
    let wait_for_reach = async |server: &Server, offset_ms: i64| {
        let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64 + offset_ms;
        wait::until("the archive to be pruned", async || {
            let all = client_of(&Terminal::of(server)).servers(std::time::Duration::ZERO).await.unwrap();
            let since_ms = all.servers[0].figures.as_ref().unwrap().disk_history_since_ms;
            since_ms.is_some_and(|since_ms| (now_ms - since_ms).abs() < MONTH_MS / 2)
        })
        .await;
    };
    server.faults().set_wall_clock(MONTH_MS);
    wait_for_reach(&server, MONTH_MS).await;
    server.stop();
    server.restart();
    wait_for_reach(&server, MONTH_MS).await;
    server.faults().set_wall_clock(0);
    assert_eq!(Terminal::of(&server).ok(&format!("undo /app --only {mistake} --yes")), "create /app/key\n");
}

#[tokio::test]
async fn archive_keeps_its_limits_and_goes_with_the_setting() {
    let Shop { server, ann, operator, .. } =
        &mut Shop::start_with(&format!("{SMALL} --log-retention 3d --log-retention-bytes 10MiB"));
    write_megabytes(ann, 40).await;
    let bytes = |server: &Server| -> u64 {
        archive(&server.data_dir(), "").iter().filter_map(|file| Some(file.metadata().ok()?.len())).sum()
    };
    wait::until("the archive to shrink", async || (1..=10 << 20).contains(&bytes(server))).await;
    let states_reach = async || {
        let status = operator.json("status");
        status["disk_history_since"].as_str().is_some_and(|on_disk| Some(on_disk) < status["history_since"].as_str())
    };
    wait::until("the reach in the status", states_reach).await;
    assert!(operator.ok("status").contains("Z on disk, and to 20"));

    server.stop();
    let kept = archive(&server.data_dir(), "");
    assert!(!kept.is_empty());
    let data_dir = Some(server.data_dir());
    let arguments = vec!["--log-retention=off".to_owned()];
    let without = Server::start_with(ServerOptions { data_dir, arguments, ..Default::default() });
    wait::until("the archive to go", async || bytes(&without) == 0).await;
}

#[tokio::test]
async fn tenant_with_many_replays_delays_another_one_by_few() {
    let Shop { server, operator, ann, files, .. } = &Shop::start_with("--history-bytes 1MiB");
    operator.ok("tenant create bank");
    let eve = &Terminal::with_token(server, files, "eve --tenant bank");
    let point = PointInTime::Zxid(client_of(ann).sync().await.unwrap().zxid);
    write_megabytes(eve, 30).await;
    let finished = &std::cell::Cell::new(0);
    let replay = async |client: &Client| {
        client.stream_tree("/").at(point).or_from_disk(|_| ()).await.unwrap();
        finished.replace(finished.get() + 1)
    };
    let [greedy, modest] = [eve, ann].map(client_of);
    modest.sync().await.unwrap();
    let after_the_first = async {
        wait::until("the first answer", async || finished.get() > 0).await;
        let before = finished.get();
        replay(&modest).await - before
    };
    let (_, overtaken_by) = tokio::join!(join_all((0..60).map(|_| replay(&greedy))), after_the_first);
    assert!(overtaken_by < 20, "{overtaken_by}");
}
