//! A new client reads what another one has just written, although the servers are 100 ms apart.

use std::time::{Duration, Instant};

use fastrand::Rng;
use futures_util::future::join_all;
use quorate_client::{Client, Consistency};
use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::conformance::ClientProgram;
use quorate_tests::harness::{Ensemble, Server, WAIT_MAX, quorate_command, wait};
use serde_json::json;
use tokio::process::Command;

const DELAY: Duration = Duration::from_millis(100);

const KINDS: [&str; 8] = ["command", "curl", "stub", "rust", "python", "go", "typescript", "java"];

/// A client that has made no call yet. The programs of libraries are started ahead, or their start would hide the
/// delay.
enum Caller {
    Command(String),
    Curl(String),
    Stub(ZnodeServiceClient<tonic::transport::Channel>),
    Rust(Client),
    Library(Box<ClientProgram>),
}

async fn output_of(command: &mut Command) -> String {
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

impl Caller {
    async fn new(kind: &str, server: &Server) -> Caller {
        let grpc = server.address("grpc");
        match kind {
            "command" => Caller::Command(grpc.to_owned()),
            "curl" => Caller::Curl(format!("http://{}/v1/znodes", server.address("http"))),
            "stub" => Caller::Stub(ZnodeServiceClient::new(server.grpc().await)),
            "rust" => Caller::Rust(Client::builder().addresses([grpc]).request_timeout(WAIT_MAX).build()),
            library => Caller::Library(Box::new(ClientProgram::start(library, &[], grpc).await)),
        }
    }

    async fn write(&mut self, path: &str, value: &str) {
        match self {
            Caller::Command(server) => {
                output_of(Command::from(quorate_command()).args(["--server", server, "put", path, value])).await;
            }
            Caller::Curl(url) => {
                output_of(Command::new("curl").args(["-fsS", "-XPUT", "-d", value, &format!("{url}{path}")])).await;
            }
            Caller::Stub(stub) => {
                let data = Some(value.to_owned().into());
                stub.set_data(v1::SetDataRequest { path: path.into(), data, ..Default::default() }).await.unwrap();
            }
            Caller::Rust(client) => drop(client.set(path, value.to_owned()).await.unwrap()),
            Caller::Library(program) => drop(program.call("set", json!({"path": path, "data": value})).await.unwrap()),
        }
    }

    /// `consistency` is `session`, `local` or the default.
    async fn read(&mut self, path: &str, consistency: Option<&str>) -> String {
        let text = |data: Option<bytes::Bytes>| String::from_utf8(data.unwrap().into()).unwrap();
        match self {
            Caller::Command(server) => {
                let option = consistency.map(|name| format!("--consistency={name}"));
                output_of(Command::from(quorate_command()).args(["--server", server, "get", path]).args(option)).await
            }
            Caller::Curl(url) => {
                let query = consistency.map(|name| format!("?consistency={name}")).unwrap_or_default();
                output_of(Command::new("curl").args(["-fsS", &format!("{url}{path}{query}")])).await
            }
            Caller::Stub(stub) => {
                let named =
                    |name: &str| v1::Consistency::from_str_name(&format!("CONSISTENCY_{}", name.to_uppercase()));
                let consistency = consistency.and_then(named);
                let options = consistency.map(|it| v1::RequestOptions { consistency: it.into(), ..Default::default() });
                text(stub.get(v1::GetRequest { path: path.into(), options }).await.unwrap().into_inner().data)
            }
            Caller::Rust(client) => {
                let client = match consistency {
                    Some("local") => &client.with_consistency(Consistency::Local),
                    Some(_) => &client.with_consistency(Consistency::Session),
                    None => client,
                };
                text(client.get(path).await.unwrap().data)
            }
            Caller::Library(program) => {
                let arguments = match consistency {
                    Some(name) => json!({"path": path, "consistency": name}),
                    None => json!({"path": path}),
                };
                program.call("get", arguments).await.unwrap()["data"].as_str().unwrap().to_owned()
            }
        }
    }

    /// A read that asks the leader can never be that fast.
    async fn wait_for_fast_read(&mut self, path: &str, consistency: Option<&str>) {
        let began = Instant::now();
        loop {
            let sent = Instant::now();
            self.read(path, consistency).await;
            if sent.elapsed() < 2 * DELAY {
                return;
            }
            assert!(began.elapsed() < WAIT_MAX, "no read of {path} with {consistency:?} is fast");
        }
    }
}

async fn check(pairs_of_each: usize) {
    let ensemble = Ensemble::start();
    ensemble.wait_until_converged().await;
    let setup = ensemble.client(&[1, 2, 3]).build();
    for kind in KINDS {
        setup.create(format!("/{kind}"), "").await.unwrap();
    }
    for from in ensemble.ids() {
        for to in ensemble.others(from) {
            ensemble.network().slow_down(from, to, DELAY);
        }
    }
    let leader = wait::on("a leader", ensemble.leader()).await;
    let follower = ensemble.others(leader)[0];
    let write_and_read = async |seed: u64, kind: &str| {
        let path = &format!("/{kind}");
        let mut random = Rng::with_seed(seed);
        for number in 0..pairs_of_each {
            // A follower hears of a commit last.
            let ids = if number == 0 { [leader, follower] } else { [random.u8(1..=3), random.u8(1..=3)] };
            let mut writer = Caller::new(kind, ensemble.server(ids[0])).await;
            let mut reader = Caller::new(kind, ensemble.server(ids[1])).await;
            writer.write(path, &number.to_string()).await;
            assert_eq!(reader.read(path, None).await, number.to_string(), "{kind}, servers {ids:?}");
        }
        let mut reader = Caller::new(kind, ensemble.server(follower)).await;
        reader.wait_for_fast_read(path, Some("session")).await;
        reader.wait_for_fast_read(path, Some("local")).await;
        if matches!(reader, Caller::Rust(_) | Caller::Library(_)) {
            reader.wait_for_fast_read(path, None).await;
        }
    };
    join_all((0..).zip(KINDS).map(|(seed, kind)| write_and_read(seed, kind))).await;
}

#[tokio::test]
async fn new_clients_of_all_languages_see_the_last_write() {
    check(3).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long strict"]
async fn strict_new_clients_of_all_languages_see_each_of_1000_writes() {
    check(1_000 / KINDS.len()).await;
}
