//! Cuts each download and stream before, within and after each of its messages, in each way in which a server or a
//! proxy can end a response. The libraries, the command line and a separate gateway then return the whole, or report an
//! error. What they can repeat or resume has to be whole. `apis::cut_uploads` does the same with requests.

mod proxy;
mod readers;

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Duration;

use futures_util::future::join_all;
use h2::Reason;
use quorate_client::{Client, CreateMode, Session};
use quorate_simulation::report;
use quorate_tests::conformance::ClientProgram;
use quorate_tests::harness::{Gateway, Server, WAIT_MAX, wait};
use regex::Regex;

use self::Transfer::*;
use self::proxy::{Cut, CuttingProxy, Ending};
use self::readers::Reader;

const ENDINGS: [Ending; 6] = [
    Ending::Close,
    Ending::Reset(Reason::NO_ERROR),
    Ending::Reset(Reason::INTERNAL_ERROR),
    Ending::Reset(Reason::CANCEL),
    Ending::WithoutTrailers,
    Ending::Trailers("server", "a proxy"),
];

/// The transfers of the libraries in other languages. Rust has further ones.
const OF_LIBRARIES: [Transfer; 6] = [Value, Tree, Changes, State, Leader, KeepAlive];

/// The number of children of `/tree`.
const CHILDREN: usize = 150;

/// The size of the first two children, and of `/value`. With them, each kind of transfer of the tree has several
/// messages.
const LARGE_BYTES: usize = 140_000;

/// What the value of `/value` ends with, and what the leader of `/election` has published.
const LAST_WORDS: &str = "the last words";

/// Short, because the test waits for each keep-alive. Long enough for a busy machine.
const SESSION_TIMEOUT: Duration = Duration::from_secs(6);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Transfer {
    Value,
    Tree,
    /// The tree in another form: as an export, or as JSON lines.
    OtherTree,
    Search,
    Backup,
    /// A watch that resumes before the creation of the children.
    Changes,
    /// The initial state of a cache or a watch.
    State,
    Leader,
    KeepAlive,
}

impl Transfer {
    /// The methods that can carry it.
    fn methods(self) -> &'static [&'static str] {
        match self {
            Value => &["Channel", "Get"],
            Tree | OtherTree => &["StreamTree"],
            Search => &["Search"],
            Backup => &["Snapshot"],
            Changes | State => &["Watch", "Subscribe"],
            Leader => &["Observe"],
            KeepAlive => &["KeepAlive", "Channel"],
        }
    }

    /// With fewer messages, the test would miss the cuts between them.
    fn messages_min(self) -> usize {
        if matches!(self, Value | Leader | KeepAlive) { 1 } else { 2 }
    }

    /// Whether no client can repeat or resume it, because its caller may have used the beginning.
    fn may_fail(self) -> bool {
        matches!(self, Tree | OtherTree | Search | Backup)
    }

    /// Returns a text that is missing in the output of a reader.
    fn find_gap(self, output: &str) -> Option<String> {
        match self {
            Value | Leader => (!output.contains(LAST_WORDS)).then(|| LAST_WORDS.to_owned()),
            KeepAlive => None,
            _ => {
                // One search for each name would take most of the tests' time.
                static CHILD: LazyLock<Regex> = LazyLock::new(|| Regex::new("child-[0-9]{3}").unwrap());
                let found: BTreeSet<&str> = CHILD.find_iter(output).map(|name| name.as_str()).collect();
                (0..CHILDREN).map(child_name).find(|name| !found.contains(name.as_str()))
            }
        }
    }
}

#[tokio::test]
async fn python_client_takes_no_part_for_the_whole() {
    check_library("python", &[]).await;
}

#[tokio::test]
async fn asyncio_client_takes_no_part_for_the_whole() {
    check_library("python", &["--asyncio"]).await;
}

#[tokio::test]
async fn go_client_takes_no_part_for_the_whole() {
    check_library("go", &[]).await;
}

#[tokio::test]
async fn typescript_client_takes_no_part_for_the_whole() {
    check_library("typescript", &[]).await;
}

#[tokio::test]
async fn java_client_takes_no_part_for_the_whole() {
    check_library("java", &[]).await;
}

#[tokio::test]
async fn rust_client_takes_no_part_for_the_whole() {
    let stage = Stage::new().await;
    let client = Client::builder().addresses([&stage.proxy.address]).request_timeout(WAIT_MAX).build();
    let transfers = [&OF_LIBRARIES[..], &[Search, Backup]].concat();
    stage.check("rust", Reader::Rust(Box::new(client), None), &transfers).await;
}

#[tokio::test]
async fn command_line_takes_no_part_for_the_whole() {
    let stage = Stage::new().await;
    let reader = Reader::CommandLine(stage.proxy.address.clone());
    stage.check("the command line", reader, &[Value, Tree, OtherTree, Search, Backup, Changes, State, Leader]).await;
}

#[tokio::test]
async fn gateway_takes_no_part_for_the_whole() {
    let stage = Stage::new().await;
    let reader = Reader::Gateway(Box::new(Gateway::start(&[&stage.proxy.address], &[])));
    stage.check("a gateway", reader, &[Value, Tree, OtherTree, Search, Backup, Changes, State, Leader]).await;
}

/// An error ends the whole Channel, whichever of its requests has caused it.
#[tokio::test]
async fn error_on_a_channel_of_a_gateway_fails_none_of_its_other_requests() {
    let stage = Stage::new().await;
    let gateway = Gateway::start(&[&stage.proxy.address], &[]);
    let rest = gateway.rest();
    let invalid_argument = Ending::Trailers("grpc-status", "3");
    for is_write in [false, true] {
        stage.proxy.plan(Cut { methods: &["Channel"], halves: 0, ending: invalid_argument });
        let requests = (0..8).map(async |number| {
            let target = format!("/v1/znodes/tree/{}", child_name(number));
            if is_write { rest.put(&target, "new").await } else { rest.get(&target).await }
        });
        for response in join_all(requests).await {
            let response = response.unwrap();
            assert!(response.status.is_success(), "{response:?}");
        }
        assert!(stage.proxy.finish(), "no request was on a Channel");
    }
}

async fn check_library(name: &str, options: &[&str]) {
    let stage = Stage::new().await;
    let program = ClientProgram::start(name, options, &stage.proxy.address).await;
    stage.check(&[&[name], options].concat().join(" "), Reader::Library(Box::new(program)), &OF_LIBRARIES).await;
}

fn child_name(number: usize) -> String {
    format!("child-{number:03}")
}

/// A server with data, behind the proxy.
struct Stage {
    proxy: CuttingProxy,
    /// The zxid of the creation of `/tree`, after which its children were created.
    tree_zxid: u64,
    _leader: Session,
    _server: Server,
}

impl Stage {
    async fn new() -> Stage {
        let server = Server::start();
        let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
        let tree_zxid = client.create("/tree", "").await.unwrap().zxid;
        for number in 0..CHILDREN {
            let data = "x".repeat(if number < 2 { LARGE_BYTES } else { 100 });
            client.create(format!("/tree/{}", child_name(number)), data).await.unwrap();
        }
        client.create("/value", format!("{}{LAST_WORDS}", "x".repeat(LARGE_BYTES))).await.unwrap();
        let leader = client.open_session(WAIT_MAX).await.unwrap();
        let candidate = leader.create("/election/leader-lock-", LAST_WORDS).parents();
        candidate.mode(CreateMode::EphemeralSequential).await.unwrap();
        Stage { proxy: CuttingProxy::start(server.address("grpc")).await, tree_zxid, _leader: leader, _server: server }
    }

    async fn check(&self, title: &str, mut reader: Reader, transfers: &[Transfer]) {
        let mut failures = Vec::new();
        let mut counts = Vec::new();
        for &transfer in transfers {
            let mut cut_count = 0;
            for ending in ENDINGS {
                // The stream of a session has no end, and all its messages are alike.
                let halves_max = if transfer == KeepAlive { 1 } else { usize::MAX };
                for halves in 0..=halves_max {
                    let cut = Cut { methods: transfer.methods(), halves, ending };
                    let (was_cut, failure) = self.try_cut(&mut reader, transfer, cut).await;
                    failures.extend(failure.map(|failure| format!("{transfer:?} with {cut:?}: {failure}")));
                    if !was_cut {
                        let is_too_short = halves < 2 * transfer.messages_min();
                        failures.extend(is_too_short.then(|| format!("{transfer:?} has ended before {cut:?}")));
                        break;
                    }
                    cut_count += 1;
                }
            }
            counts.push(format!("{cut_count} of {transfer:?}"));
        }
        report::note(&format!("cut downloads, {title}: {}", counts.join(", ")));
        assert!(failures.is_empty(), "{title}:\n{}", failures.join("\n"));
    }

    /// Returns whether the transfer has come as far as the cut, and what was wrong with its outcome.
    async fn try_cut(&self, reader: &mut Reader, transfer: Transfer, cut: Cut) -> (bool, Option<String>) {
        let case = format!("{transfer:?} with {cut:?}");
        self.proxy.plan(cut);
        let outcome = wait::on(&case, reader.read(transfer, self.tree_zxid)).await;
        if transfer == KeepAlive && outcome.is_ok() {
            wait::until(&format!("further keep-alives after {case}"), async || self.proxy.has_resumed()).await;
        }
        let was_cut = self.proxy.finish();
        wait::on(&case, reader.end_case()).await;
        let failure = match outcome {
            Ok(output) => transfer.find_gap(&output).map(|gap| format!("no error, although `{gap}` is missing")),
            Err(_) if was_cut && transfer.may_fail() => None,
            Err(error) => Some(error),
        };
        (was_cut, failure)
    }
}
