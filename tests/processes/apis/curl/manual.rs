//! Runs the scripts of `docs/using/curl.md`, and those for the command line, as they are printed.

use futures_util::future::join_all;
use quorate_tests::harness::{
    Ensemble, EnsembleOptions, RestClient, Server, is_running, send_signal, server_binary, wait,
};
use serde_json::{Value, json};

use super::{Shell, children, expect, queue_becomes, sessions_become};

const PAGE: &str = include_str!("../../../../docs/using/curl.md");
const SIDECAR: &str = include_str!("../../../../docs/using/sidecar.md");

/// Returns all scripts below a heading.
fn scripts<const N: usize>(heading: &str) -> [&'static str; N] {
    scripts_of(PAGE, heading)
}

fn scripts_of<const N: usize>(page: &'static str, heading: &str) -> [&'static str; N] {
    let section = page.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
    let scripts = section.split("```sh\n").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    scripts.collect::<Vec<_>>().try_into().unwrap()
}

fn shell_with_quorate(server: &Server) -> Shell {
    let shell = Shell::new(server.address("http"));
    let quorate = format!(r#"exec '{}' --server {} "$@""#, server_binary().display(), server.address("grpc"));
    shell.define("quorate", &quorate);
    shell
}

#[tokio::test]
async fn lock_takes_three_lines() {
    let [lock] = scripts("Take a lock");
    assert_eq!(lock.lines().count(), 3);
    let server = Server::start();
    let rest = server.rest();
    let shell = Shell::new(server.address("http"));
    shell.define("my-report", "echo $2 >>tokens; until [ -e go ]; do sleep 0.05; done; echo $2 >>tokens");
    let contenders = [(); 3].map(|()| shell.start(lock, &[]));
    let state = queue_becomes(&rest, "/locks/report", 1, 2).await;
    shell.run("touch go").await;
    for mut contender in contenders {
        assert!(contender.succeeds().await);
    }
    let tokens: Vec<u64> = shell.read("tokens").lines().map(|token| token.parse().unwrap()).collect();
    assert!(tokens.is_sorted() && tokens.chunk_by(u64::eq).map(<[u64]>::len).eq([2; 3]), "{tokens:?}");
    assert_eq!(state["holders"][0]["token"], tokens[0].to_string());
    assert_eq!(expect(&rest, "GET /v1/sessions", &[], 200).await["sessions"], json!([]));

    assert!(!shell.start(&lock.replace("my-report", "false"), &[]).succeeds().await);
    expect(&rest, "DELETE /v1/znodes/locks?recursive=true", &[], 204).await;
    rest.put("/v1/znodes/locks/report?parents=true", "a value").await.unwrap();
    assert!(!shell.start(lock, &[]).succeeds().await);
    assert_eq!(shell.read("tokens").lines().count(), tokens.len(), "no work without the lock");
}

#[tokio::test]
async fn leaders_are_elected_and_observed_in_one_line() {
    let [elect] = scripts("Elect a leader");
    let [observe, ask] = scripts("Observe the leader");
    assert_eq!([observe, ask].map(|script| script.lines().count()), [1, 1]);
    let mut server = Server::start();
    let rest = server.rest();
    let shell = Shell::new(server.address("http"));
    shell.define("my-scheduler", "echo $$ >$ADDRESS; exec sleep 600");
    let observer = shell.start(observe, &[]);
    let observed = async |leader: Value| {
        let last = || serde_json::from_str::<Value>(observer.output().lines().last()?).ok();
        wait::until("the observer's line", async || last().is_some_and(|it| it["holders"][0]["data"] == leader)).await;
    };
    let program_of = async |address: &str| {
        observed(json!(address)).await;
        wait::until("the leader's program", async || shell.read(address).ends_with('\n')).await;
        shell.read(address).trim().parse::<u32>().unwrap()
    };
    observed(Value::Null).await;

    let first = shell.start(elect, &[("ADDRESS", "a:1")]);
    let program = program_of("a:1").await;
    server.kill();
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    server.restart();
    assert!(is_running(program), "a short outage does not end the leadership");
    let mut second = shell.start(elect, &[("ADDRESS", "b:2")]);
    queue_becomes(&rest, "/leaders/cron", 1, 1).await;
    assert_eq!([shell.run(ask).await, shell.read("b:2")], ["a:1\n", ""]);
    send_signal(first.child.id(), "TERM");
    let next_program = program_of("b:2").await;
    assert!(!is_running(program));

    // An operator takes the lock away.
    expect(&rest, "DELETE /v1/znodes/leaders/cron?recursive=true", &[], 204).await;
    wait::until("the end of the program", async || !is_running(next_program)).await;
    second.succeeds().await;
    observed(Value::Null).await;
    assert_eq!(shell.run(ask).await, "");
    assert_eq!(expect(&rest, "GET /v1/sessions", &[], 200).await["sessions"], json!([]));
}

#[tokio::test]
async fn service_is_registered_while_it_is_healthy() {
    let [register, discover] = scripts("Register and discover");
    let server = Server::start();
    let rest = server.rest();
    let shell = Shell::new(server.address("http"));
    shell.define("my-health-check", "[ $ADDRESS = a:1 ] || [ ! -e sick ]");
    let _instances = ["a:1", "b:2"].map(|address| shell.start(register, &[("ADDRESS", address)]));
    let mut creations = Vec::new();
    for (change, expected) in [(":", "a:1\nb:2\n"), ("touch sick", "a:1\n"), ("rm sick", "a:1\nb:2\n")] {
        shell.run(change).await;
        wait::until(expected, async || children(&rest, "/services/web").await == expected.lines().count()).await;
        assert_eq!(shell.run(discover).await, expected);
        creations.push(creation_of(&rest, "a:1").await);
    }
    assert_eq!(creations[0], creations[2], "the healthy instance was never missing");
}

#[tokio::test]
async fn registration_survives_a_loss_of_the_quorum() {
    let [register, _] = scripts("Register and discover");
    let ensemble = Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() });
    let rest = ensemble.server(1).rest();
    let shell = Shell::new(ensemble.server(1).address("http"));
    shell.define("my-health-check", "echo >>rounds-$ADDRESS");
    let addresses = ["a:1", "b:2", "c:3"];
    let _instances = addresses.map(|address| shell.start(register, &[("ADDRESS", address)]));
    wait::until("all instances", async || children(&rest, "/services/web").await == addresses.len()).await;
    let creations = async || join_all(addresses.map(|address| creation_of(&rest, address))).await;
    let before = creations().await;

    ensemble.ids().for_each(|id| ensemble.network().isolate(id));
    tokio::time::sleep(std::time::Duration::from_secs(20)).await;
    ensemble.network().heal();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    shell.run("rm rounds-*").await;
    wait::until("further rounds", async || shell.read("rounds-a:1").len() > 2).await;
    assert_eq!(creations().await, before, "no instance was missing meanwhile");
}

/// Returns the zxid that has created the znode of an instance.
async fn creation_of(rest: &RestClient, address: &str) -> String {
    let stat = expect(rest, &format!("GET /v1/stats/services/web/{address}"), &[], 200).await;
    stat["stat"]["czxid"].as_str().unwrap().to_owned()
}

/// Values that a careless script changes.
const AWKWARD_VALUES: [&[u8]; 5] = [b"a = 1", b"", b"b = \"\\ *\"\n\n  c\n\n", b"\0\xff\r\n", "\0ü\n".as_bytes()];

/// Makes a file secret, and gives it to another user if the test may do that. Returns a command that checks both.
async fn make_secret(shell: &Shell, file: &str) -> String {
    shell.run(&format!("touch {file} && chmod 400 {file} && {{ chown 61234:61235 {file} || :; }}")).await;
    let attributes = shell.run(&format!("stat -c %a:%u:%g {file}")).await;
    format!("[ $(stat -c %a:%u:%g {file}) = {} ]", attributes.trim())
}

#[tokio::test]
async fn configuration_keeps_its_bytes_mode_and_owner_across_an_outage() {
    let [follow] = scripts("Follow configuration");
    let mut server = Server::start();
    let shell = Shell::new(server.address("http"));
    shell.define("my-reload", "cat config > loaded");
    let _follower = shell.start(follow, &[]);
    let load = async |server: &Server, value: &'static [u8]| {
        assert!(server.rest().put("/v1/znodes/app/config?parents=true", value).await.unwrap().status.is_success());
        let loaded = || std::fs::read(shell.dir.path().join("loaded"));
        wait::until(&format!("{value:?}"), async || loaded().is_ok_and(|loaded| loaded == value)).await;
    };
    load(&server, b"the first").await;
    assert_eq!(shell.run("stat -c %a config").await, "600\n");
    let is_still_secret = make_secret(&shell, "config").await;
    for value in AWKWARD_VALUES {
        load(&server, value).await;
        shell.run(&is_still_secret).await;
    }
    server.kill();
    server.restart();
    load(&server, b"after the outage").await;
}

#[tokio::test]
async fn upstream_keeps_its_mode_and_owner_and_has_only_addresses() {
    let [script] = scripts_of(SIDECAR, "Run a command after each change");
    let server = Server::start();
    let rest = server.rest();
    let shell = shell_with_quorate(&server);
    shell.define("nginx", "cat upstream.conf > loaded");
    let is_still_secret = make_secret(&shell, "upstream.conf").await;
    let _follower = shell.start(script, &[]);
    wait::until("a valid file", async || shell.read("loaded") == "server 127.0.0.1:1 down;\n").await;
    let others: [&[u8]; 7] = [b"", b"\0\xff", br#"{"port":1}"#, b"x:1; include y", b"x:1\ny:2", b"x:65536", b"x:0"];
    for (name, data) in ('a'..).zip([&b"a_1:1"[..]].into_iter().chain(others).chain([&b"[::1]:4\n"[..]])) {
        rest.put(&format!("/v1/znodes/services/web/{name}?parents=true"), data).await.unwrap();
    }
    wait::until("both addresses", async || shell.read("loaded") == "server a_1:1;\nserver [::1]:4;\n").await;
    shell.run(&is_still_secret).await;
}

#[tokio::test]
async fn environment_has_the_exact_values_of_a_subtree() {
    let [script] = scripts_of(SIDECAR, "Pass a subtree");
    let server = Server::start();
    let rest = server.rest();
    let shell = shell_with_quorate(&server);
    shell.define("web", r#"printf '%s' "${APP_DB_HOST_1-unset}" > seen"#);
    let attempt = format!("({script}) || echo refused > seen");
    shell.run(&attempt).await;
    assert_eq!(shell.read("seen"), "refused\n");
    for value in ["", "a'b\"c $(exit 1) `x` \\ *\n\nü\n", "a\0b"] {
        rest.put("/v1/znodes/config/web/db/host-1?parents=true", value.as_bytes()).await.unwrap();
        shell.run(&attempt).await;
        assert_eq!(shell.read("seen"), if value.contains('\0') { "refused\n" } else { value });
    }
    shell.run("quorate put /config/web/db/host-1 a").await;
    for (path, acl) in [("/config/web/db-host-1", "world:anyone:cdrwa"), ("/config/web/secret", "world:anyone:w")] {
        shell.run(&format!("rm seen; quorate create {path} b {acl}; {attempt}; quorate delete {path}")).await;
        assert_eq!(shell.read("seen"), "refused\n", "{path}");
    }
}

#[tokio::test]
async fn job_runs_once_in_each_period() {
    let [script] = scripts_of(include_str!("../../../../docs/using/locks.md"), "Run a job once");
    let mut server = Server::start();
    let shell = shell_with_quorate(&server);
    shell.define("report", "date >> runs");
    for period in ["one", "two"] {
        shell.define("date", &format!("echo {period}"));
        join_all([(); 3].map(|()| shell.run(script))).await;
    }
    assert_eq!(shell.read("runs"), "one\ntwo\n");
    server.kill();
    assert!(!shell.start(script, &[]).succeeds().await);
}

#[tokio::test]
async fn keys_of_consul_and_etcd_become_znodes() {
    let page = include_str!("../../../../docs/using/etcd-and-consul.md");
    let [consul, etcd, import] = scripts_of(page, "Move your data");
    let server = Server::start();
    let shell = shell_with_quorate(&server);
    // Each pair is `KEY=VALUE`, with the value in base64.
    let answer_with = |pairs: &[&str]| {
        let pairs = Vec::from_iter(pairs.iter().map(|pair| pair.split_once('=').unwrap()));
        let entries = Value::from_iter(pairs.iter().map(|(key, value)| json!({"key": key, "value": value})));
        shell.define("consul", &format!("echo '{entries}'"));
        let as_etcd = r#"{header: {}, kvs: (map(.key |= @base64 | del(.value | select(. == ""))) + $leased)}"#;
        let leased = json!([{"key": "eA==", "lease": 7}]);
        shell.define("etcdctl", &format!("consul | jq --argjson leased '{leased}' '{as_etcd}'"));
    };
    let moved = "quorate tree /moved --data --output json | jq -c '[.path, .data]'; quorate deleteall /moved --yes";
    for (save, file) in [(consul, "consul.json"), (etcd, "etcd.json")] {
        answer_with(&["app/=", "app/db=MQ==", "app/db/host=/w==", "/a/b=Mg=="]);
        shell.run(&format!("{save}{import}")).await;
        let expected = [
            r#"["/moved",null]"#,
            r#"["/moved/a",null]"#,
            r#"["/moved/a/b","2"]"#,
            r#"["/moved/app",""]"#,
            r#"["/moved/app/db","1"]"#,
            r#"["/moved/app/db/host","/w=="]"#,
        ];
        assert_eq!(Vec::from_iter(shell.run(moved).await.lines()), expected);
        shell.run(&format!("quorate import {file} 2>&1 | grep etcd-and-consul.md")).await;

        answer_with(&["app=MQ==", "app/=Mg=="]);
        assert!(!shell.start(&format!("{save}{import}"), &[]).succeeds().await);
        answer_with(&[]);
        shell.run(&format!("{save}{import}")).await;
        assert_eq!(shell.run(moved).await.trim_end(), expected[0]);
    }
}

#[tokio::test]
async fn jobs_get_the_exact_bytes_of_their_tasks() {
    let [add, work] = scripts("Work through a queue");
    let server = Server::start();
    let rest = server.rest();
    let shell = Shell::new(server.address("http"));
    shell.define("my-job", "cat > done-$(ls | grep -c ^done-)");
    for task in AWKWARD_VALUES {
        std::fs::write(shell.dir.path().join("task"), task).unwrap();
        shell.run(add).await;
    }
    let _worker = shell.start(work, &[]);
    wait::until("an empty queue", async || children(&rest, "/jobs").await == 0).await;
    for (number, task) in AWKWARD_VALUES.into_iter().enumerate() {
        assert_eq!(std::fs::read(shell.dir.path().join(format!("done-{number}"))).unwrap(), task);
    }
}

#[tokio::test]
async fn jobs_run_again_only_after_a_failure_or_a_lost_claim() {
    let [add, work] = scripts("Work through a queue");
    let server = Server::start();
    let rest = server.rest();
    let shell = Shell::new(server.address("http"));
    let job = r#"set -- "$(cat)"
        echo "$1" >>started
        mkdir "$1" 2>/dev/null || exit 0
        case $1 in
          fails) exit 1 ;;
          loses) curl -fsS -X DELETE "$Q/v1/znodes/claims/job-0000000000?recursive=true" ;;
        esac"#;
    shell.define("my-job", job);
    for task in ["loses", "fails", "@a b", "c"] {
        std::fs::write(shell.dir.path().join("task"), task).unwrap();
        shell.run(add).await;
    }
    let _workers = [(); 2].map(|()| shell.start(work, &[]));
    wait::until("an empty queue", async || children(&rest, "/jobs").await == 0).await;
    assert_eq!(shell.run("LC_ALL=C sort started").await, "@a b\nc\nfails\nfails\nloses\nloses\n");
    sessions_become(&rest, 0).await;
}

/// The only script of a section, for the ports of this server.
fn script_for(server: &Server, page: &'static str, heading: &str) -> String {
    let [script] = scripts_of(page, heading);
    script.replace("127.0.0.1:7180", server.address("http")).replace("127.0.0.1:7181", server.address("grpc"))
}

#[tokio::test]
async fn heartbeat_creates_and_renews_its_znode() {
    let server = Server::start();
    let shell = shell_with_quorate(&server);
    let script = script_for(&server, include_str!("../../../../docs/using/znodes.md"), "TTL and heartbeats");
    shell.run(&format!("{script}{script}")).await;
    shell.run("quorate put /progress/report 43% --ttl 10s").await;
    let stat = shell.run("quorate stat /progress/report").await;
    assert!(stat.contains("dataVersion = 2\n") && stat.ends_with("mode = ttl 10s\n"), "{stat}");
}

#[tokio::test]
async fn numbered_write_of_a_session_takes_effect_once() {
    let server = Server::start();
    let shell = Shell::new(server.address("http"));
    let script = script_for(&server, include_str!("../../../../docs/using/sessions.md"), "Retries over HTTP");
    let open = r#"S=$(curl -fsS -d '{"timeout_ms":60000}' $Q/v1/sessions |
        jq -r '"-H Quorate-Session:\(.session_id) -H Quorate-Session-Secret:\(.secret)"')"#;
    shell.run(&format!("{open}\n{script}key=0\n{script}{script}")).await;
    assert_eq!(children(&server.rest(), "/jobs").await, 2);
    assert!(shell.run(&format!("S='-H Quorate-Session:x'\n{script}")).await.contains("BAD_ARGUMENTS"));
}

#[tokio::test]
async fn event_stream_resumes_after_an_id() {
    let server = Server::start();
    let rest = server.rest();
    let shell = Shell::new(server.address("http"));
    let page = include_str!("../../../../docs/reference/http.md");
    let script = script_for(&server, page.split_once("\n### Resuming event streams").unwrap().1, "");
    let mut events = rest.events("/v1/watch?path=/app&recursive=true", None).await.unwrap();
    for path in ["/app", "/app/missed"] {
        rest.put(&format!("/v1/znodes{path}"), "").await.unwrap();
    }
    let id = loop {
        let event = events.next().await.unwrap().unwrap();
        if event.data.contains("/app") {
            break event.id;
        }
    };
    for (id, expected) in [(id.as_str(), "/app/missed"), ("nonsense", "BAD_ARGUMENTS"), ("", "id:")] {
        let follower = shell.start(&script, &[("id", id)]);
        wait::until(expected, async || follower.output().contains(expected)).await;
    }
}

#[tokio::test]
async fn command_is_registered_while_it_is_healthy() {
    let [script] = scripts_of(SIDECAR, "Register a service");
    let server = Server::start();
    let rest = server.rest();
    let shell = shell_with_quorate(&server);
    shell.define("curl", "[ -e healthy ]");
    shell.define("web", "touch healthy; until [ -e done ]; do sleep 0.05; done");
    assert!(!shell.start(&format!("HOSTNAME=; {script}"), &[]).succeeds().await);
    let mut service = shell.start(&format!("HOSTNAME=a; {script}"), &[]);
    wait::until("the instance", async || rest.get("/v1/znodes/services/web/a").await.unwrap().body == "a:8000").await;
    shell.run("touch done").await;
    assert!(service.succeeds().await);
    assert_eq!(children(&rest, "/services/web").await, 0);
}
