//! ZooKeeper's operator interfaces: four-letter words, and the commands of the AdminServer.

use std::collections::{BTreeMap, BTreeSet};

use http::{Method, StatusCode};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, wait};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const WORDS: &str = "conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs";

/// The names in the `mntr` response of a leader of ZooKeeper 3.9.5, without summaries, and without names that contain
/// the name of a learner or a znode.
const MNTR_NAMES: &str = "
    add_dead_watcher_stall_time approximate_data_size auth_failed_count avg_latency bytes_received_count
    cnxn_closed_without_zk_server_running commit_count connection_drop_count connection_drop_probability
    connection_rejected connection_request_count connection_revalidate_count dead_watchers_cleared dead_watchers_queued
    diff_count digest_mismatches_count ensemble_auth_fail ensemble_auth_skip ensemble_auth_success ephemerals_count
    global_sessions insecure_admin_count large_requests_rejected last_client_response_size last_proposal_size
    leader_uptime learner_commit_received_count learner_proposal_received_count learners local_sessions looking_count
    max_client_response_size max_file_descriptor_count max_latency max_proposal_size min_client_response_size
    min_latency min_proposal_size non_mtls_local_conn_count non_mtls_remote_conn_count num_alive_connections
    open_file_descriptor_count outstanding_changes_queued outstanding_changes_removed outstanding_requests
    outstanding_tls_handshake packets_received packets_sent peer_state pending_syncs prep_processor_request_queued
    proposal_count quit_leading_due_to_disloyal_voter quorum_size request_commit_queued request_throttle_wait_count
    requests_not_forwarded_to_commit_processor response_bytes response_packet_cache_hits response_packet_cache_misses
    response_packet_get_children_cache_hits response_packet_get_children_cache_misses restore_error_count
    restore_rate_limited_count revalidate_count server_state sessionless_connections_expired
    skip_learner_request_to_next_processor_count snap_count snapshot_error_count snapshot_rate_limited_count
    stale_replies stale_requests stale_requests_dropped stale_sessions_expired sync_processor_request_queued
    synced_followers synced_non_voting_followers synced_observers throttled_ops tls_handshake_exceeded
    unrecoverable_error_count unsuccessful_handshake uptime version watch_bytes watch_count znode_count";

/// Names that the `mntr` response has five times, with the prefixes `avg_`, `min_`, `max_`, `cnt_` and `sum_`.
const MNTR_SUMMARIES: &str = "
    commit_commit_proc_req_queued commit_process_time concurrent_request_processing_in_commit_processor
    connection_token_deficit dbinittime election_time follower_sync_time fsynctime inflight_diff_count
    inflight_snap_count leader_unavailable_time learner_request_processor_queue_size netty_queued_buffer_capacity
    node_changed_watch_count node_children_watch_count node_created_watch_count node_deleted_watch_count
    observer_sync_time pending_session_queue_size prep_process_time prep_processor_queue_size proposal_process_time
    read_commit_proc_issued read_commit_proc_req_queued reads_after_write_in_session_queue
    reads_issued_from_session_queue requests_in_session_queue restore_time session_queues_drained snapshottime
    socket_closing_time startup_snap_load_time startup_txns_load_time startup_txns_loaded sync_process_time
    sync_processor_batch_size sync_processor_queue_size time_waiting_empty_pool_in_commit_processor_read_ms
    unavailable_time write_batch_time_in_commit_processor write_commit_proc_issued write_commit_proc_req_queued";

/// Names that the `mntr` response has nine times: also with the prefixes `p50_`, `p95_`, `p99_` and `p999_`.
const MNTR_DETAILED_SUMMARIES: &str = "
    close_session_prep_time commit_propagation_latency dead_watchers_cleaner_latency jvm_pause_time_ms
    local_write_committed_time_ms om_commit_process_time_ms om_proposal_process_time_ms prep_processor_queue_time_ms
    propagation_latency proposal_ack_creation_latency proposal_latency quorum_ack_latency read_commitproc_time_ms
    read_final_proc_time_ms readlatency request_throttle_queue_time_ms server_write_committed_time_ms
    sync_processor_queue_and_flush_time_ms sync_processor_queue_flush_time_ms sync_processor_queue_time_ms
    updatelatency write_commitproc_time_ms write_final_proc_time_ms";

/// When the client closes its side of the connection.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Close {
    AfterWord,
    AfterResponse,
}

/// Sends a word to the ZooKeeper API, and returns the response.
pub(crate) async fn send_word(server: &Server, word: &str) -> String {
    exchange(server, word, Close::AfterResponse).await
}

async fn exchange(server: &Server, word: &str, close: Close) -> String {
    let exchange = async {
        let mut stream = TcpStream::connect(server.address("zookeeper")).await?;
        stream.write_all(word.as_bytes()).await?;
        if close == Close::AfterWord {
            stream.shutdown().await?;
        }
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        std::io::Result::Ok(response)
    };
    wait::on(word, exchange).await.unwrap()
}

/// Sends a word again and again until the response is as wanted.
async fn wait_for_response(server: &Server, word: &str, is_wanted: impl Fn(&str) -> bool) -> String {
    wait::until(&format!("another response to {word}"), async || {
        let response = send_word(server, word).await;
        if is_wanted(&response) { Ok(response) } else { Err(response) }
    })
    .await
}

fn mode(srvr: &str) -> Option<&str> {
    srvr.lines().find_map(|line| line.strip_prefix("Mode: "))
}

fn start_ensemble(voters: u8, observers: u8) -> Ensemble {
    let arguments = ["--zookeeper-words", "*", "--sync-limit-ms", "10000"].map(str::to_owned).into();
    Ensemble::start_with(EnsembleOptions { voters, observers, arguments, ..EnsembleOptions::default() })
}

#[tokio::test]
async fn every_server_responds_to_every_word() {
    let ensemble = start_ensemble(3, 1);
    let client = ensemble.client(&[1]).build();
    // The last line of the configuration has the mzxid of the configuration's znode, once the leader has written it.
    let read_config = async || {
        let found = client.get(quorate_tree::CONFIG).await.ok()?;
        let text = String::from_utf8(found.data?.to_vec()).unwrap();
        text.ends_with(&format!("\nversion={:x}", found.stat.mzxid)).then_some(text)
    };
    let config = wait::until("the configuration", read_config).await;
    assert_eq!(config.matches("server.").count(), 4, "{config}");
    ensemble.wait_until_converged().await;
    let mut modes = Vec::new();
    for id in ensemble.ids() {
        let server = ensemble.server(id);
        let srvr = wait_for_response(server, "srvr", |response| mode(response).is_some()).await;
        modes.push(mode(&srvr).unwrap().to_owned());
        for word in WORDS.split(' ') {
            // Sent as by programs, by `echo WORD | nc`, and by `printf WORD | nc -N`.
            for (word, close) in [
                (word.to_owned(), Close::AfterResponse),
                (format!("{word}\n"), Close::AfterWord),
                (word.to_owned(), Close::AfterWord),
            ] {
                let response = exchange(server, &word, close).await;
                let is_refusal = response.contains("not ");
                assert!(!response.is_empty() && !is_refusal, "server {id}: response to {word:?}: {response:?}");
            }
        }
        let conf = send_word(server, "conf").await;
        assert!(
            conf.contains(&format!("\nserverId={id}\ninitLimit=5\nsyncLimit=5\nelectionAlg=3\nelectionPort=")),
            "{conf}"
        );
        assert!(conf.ends_with(&format!("\n{config}")), "{conf}");
    }
    modes.sort();
    assert_eq!(modes, ["follower", "follower", "leader", "observer"]);
}

#[tokio::test]
async fn mntr_of_a_leader_has_zookeepers_names() {
    let ensemble = start_ensemble(3, 0);
    let leader = ensemble.server(ensemble.leader().await);
    let mntr = wait_for_response(leader, "mntr", |response| response.contains("zk_synced_followers\t2\n")).await;
    let mut values = BTreeMap::new();
    for line in mntr.lines() {
        let (name, value) = line.split_once('\t').unwrap_or_else(|| panic!("{line:?} has no value"));
        let is_text = ["zk_version", "zk_server_state", "zk_peer_state"].contains(&name);
        assert!(is_text || value.parse::<f64>().is_ok(), "{line:?}");
        let before = values.insert(name.strip_prefix("zk_").unwrap().to_owned(), value);
        assert_eq!(before, None, "duplicate {name}");
    }
    let with_prefixes = |names: &'static str, prefixes: &'static [&'static str]| {
        names.split_whitespace().flat_map(move |name| prefixes.iter().map(move |prefix| format!("{prefix}_{name}")))
    };
    let summary = &["avg", "min", "max", "cnt", "sum"];
    let expected: BTreeSet<String> = (MNTR_NAMES.split_whitespace().map(str::to_owned))
        .chain(with_prefixes(MNTR_SUMMARIES, summary))
        .chain(with_prefixes(MNTR_DETAILED_SUMMARIES, summary))
        .chain(with_prefixes(MNTR_DETAILED_SUMMARIES, &["p50", "p95", "p99", "p999"]))
        .collect();
    assert_eq!(values.keys().cloned().collect::<BTreeSet<String>>(), expected);
    // The leader's log has all txns that the followers lacked.
    assert!(values["diff_count"].parse::<u32>().unwrap() >= 2 && values["snap_count"] == "0", "{values:?}");
    assert_ne!(values["cnt_propagation_latency"], "0");
}

#[tokio::test]
async fn server_without_a_quorum_refuses_words_about_the_state() {
    let mut ensemble = start_ensemble(3, 0);
    for id in ensemble.ids() {
        wait_for_response(ensemble.server(id), "isro", |response| response == "rw").await;
    }
    ensemble.kill(1);
    ensemble.kill(2);
    let remaining = ensemble.server(3);
    let refusal = "This ZooKeeper instance is not currently serving requests";
    wait_for_response(remaining, "srvr", |response| response == format!("{refusal}\n")).await;
    for (word, expected) in [("ruok", "imok"), ("isro", "null"), ("hash", refusal)] {
        assert_eq!(send_word(remaining, word).await, expected);
    }
    assert!(send_word(remaining, "envi").await.contains("\nzookeeper.version=3.9."));
    let response = remaining.rest().get("/commands/srvr").await.unwrap();
    let document: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!(
        (response.status, document),
        (StatusCode::OK, serde_json::json!({ "command": "srvr", "error": refusal }))
    );
}

#[tokio::test]
async fn admin_commands_are_available_over_http() {
    let server = Server::start();
    let rest = server.rest();
    let list = String::from_utf8(rest.get("/commands").await.unwrap().body.to_vec()).unwrap();
    let names: Vec<&str> =
        list.lines().filter_map(|line| line.strip_suffix("</a>")?.split_once('>')).map(|(_, name)| name).collect();
    assert!(names.contains(&"server_stats") && names.is_sorted(), "{list}");
    for name in names {
        let response = rest.get(&format!("/commands/{name}")).await.unwrap();
        let document: Value = serde_json::from_slice(&response.body).unwrap();
        // Backups have a route of their own.
        let is_disabled = ["snapshot", "restore"].contains(&name);
        let status = if is_disabled { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
        assert_eq!((response.status, document["command"].as_str()), (status, Some(name)), "{document}");
        assert_eq!(response.headers["content-type"], "application/json");
    }
    // Requests that web pages of other hosts send are refused.
    let status_with = |header: &'static str, value: &'static str| {
        let rest = rest.clone();
        async move { rest.send(Method::GET, "/commands/dump", &[(header, value)], "").await.unwrap().status }
    };
    assert!(status_with("host", "evil.example").await.is_client_error());
    assert!(status_with("origin", "https://evil.example").await.is_client_error());
    // Four-letter words have a list of their own: by default, only `srvr` is allowed.
    let word = send_word(&server, "dump").await;
    assert_eq!(word, "dump is not executed because it is not in the whitelist.\n");
}
