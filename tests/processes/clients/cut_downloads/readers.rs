//! `Reader`: makes a transfer as a user of a library, of the command line or of a gateway would.

use std::process::Stdio;

use futures_util::{StreamExt as _, TryStreamExt as _};
use http::Method;
use quorate_client::recipes::CachedTree;
use quorate_client::{Client, Error, Session, WatchEvent, WatchKind};
use quorate_tests::conformance::ClientProgram;
use quorate_tests::harness::{Gateway, RestClient, quorate_command};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::Transfer::{self, *};
use super::{CHILDREN, SESSION_TIMEOUT};

pub(super) enum Reader {
    Library(Box<ClientProgram>),
    /// With the session of the present case.
    Rust(Box<Client>, Option<Box<Session>>),
    /// With the address of the server.
    CommandLine(String),
    Gateway(Box<Gateway>),
}

/// All that a reader has received without a sign of an error; or its error.
type Output = Result<String, String>;

impl Reader {
    /// The children of `/tree` were created after `tree_zxid`.
    pub(super) async fn read(&mut self, transfer: Transfer, tree_zxid: u64) -> Output {
        match self {
            Reader::Library(program) => with_library(program, transfer, tree_zxid).await,
            Reader::Rust(client, session) => {
                with_rust(client, session, transfer, tree_zxid).await.map_err(|error| format!("{error:?}"))
            }
            Reader::CommandLine(address) => with_command_line(address, transfer, tree_zxid).await,
            Reader::Gateway(gateway) => with_gateway(&gateway.rest(), transfer, tree_zxid).await,
        }
    }

    /// Closes the watch or the session of the last transfer.
    pub(super) async fn end_case(&mut self) {
        match self {
            Reader::Library(program) => drop(program.call("end_case", json!({})).await.unwrap()),
            Reader::Rust(_, session) => drop(session.take()),
            Reader::CommandLine(_) | Reader::Gateway(_) => {}
        }
    }
}

async fn with_library(program: &mut ClientProgram, transfer: Transfer, tree_zxid: u64) -> Output {
    let (op, arguments) = match transfer {
        Value => ("get", json!({"path": "/value"})),
        Tree => ("tree", json!({"path": "/tree", "with_data": true})),
        Changes => {
            let watch =
                json!({"as": "w", "path": "/tree", "kind": "recursive", "start_zxid": tree_zxid, "with_data": true});
            program.call("watch", watch).await?;
            ("events", json!({"watch": "w", "count": CHILDREN}))
        }
        State => ("cache", json!({"path": "/tree"})),
        Leader => ("leader", json!({"path": "/election"})),
        KeepAlive => ("keep_session", json!({"timeout_ms": SESSION_TIMEOUT.as_millis() as u64})),
        OtherTree | Search | Backup => panic!("the libraries have no {transfer:?}"),
    };
    Ok(program.call(op, arguments).await?.to_string())
}

async fn with_rust(
    client: &Client,
    session: &mut Option<Box<Session>>,
    transfer: Transfer,
    tree_zxid: u64,
) -> Result<String, Error> {
    Ok(match transfer {
        Value => format!("{:?}", client.get("/value").await?.data),
        Tree => client.stream_tree("/tree").with_data().await?.map_ok(|znode| znode.path).try_collect().await?,
        Search => client.search("/tree", "x").await?.map_ok(|found| found.path).try_collect().await?,
        Backup => {
            let pieces: Vec<_> = client.snapshot().await?.try_collect().await?;
            String::from_utf8_lossy(&pieces.concat()).into_owned()
        }
        Changes => {
            let mut watch = client.watch("/tree").kind(WatchKind::Recursive).with_data().from(tree_zxid, None).start();
            let mut paths = Vec::new();
            while paths.len() < CHILDREN
                && let Some(item) = watch.try_next().await?
            {
                if let WatchEvent::Events(events) = item {
                    paths.extend(events.into_iter().map(|event| event.path));
                }
            }
            paths.concat()
        }
        State => {
            let cache = CachedTree::start(client, "/tree");
            cache.ready().await?;
            cache.all().iter().map(|znode| znode.path.as_str()).collect()
        }
        Leader => format!("{:?}", client.lock_holders("/election").follow().next().await.transpose()?),
        KeepAlive => {
            *session = Some(Box::new(client.open_session(SESSION_TIMEOUT).await?));
            String::new()
        }
        OtherTree => panic!("the client has no {transfer:?}"),
    })
}

async fn with_command_line(address: &str, transfer: Transfer, tree_zxid: u64) -> Output {
    let dir = tempfile::tempdir().unwrap();
    let arguments = match transfer {
        Value => "get /value".to_owned(),
        Tree => "tree --data /tree".to_owned(),
        OtherTree => "export /tree".to_owned(),
        Search => "search x /tree".to_owned(),
        Backup => "backup file".to_owned(),
        Changes => format!("watch -R --data --from {tree_zxid:#x} --count {CHILDREN} /tree"),
        State => "watch -R --data --initial /tree".to_owned(),
        Leader => "elect --observe /election".to_owned(),
        KeepAlive => panic!("the command line has no {transfer:?} of its own"),
    };
    let mut command = tokio::process::Command::from(quorate_command());
    command.args(["--server", address, "--output", "json"]).args(arguments.split(' '));
    command.current_dir(&dir).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut process = command.spawn().unwrap();
    let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
    let mut output = String::new();
    while let Some(line) = lines.next_line().await.unwrap() {
        output.push_str(&line);
        // These commands go on until they are stopped.
        if transfer == Leader || transfer == State && line.contains(r#""synced""#) {
            return Ok(output);
        }
        if line.contains(r#""reset""#) {
            output.clear();
        }
    }
    let ended = process.wait_with_output().await.unwrap();
    let file = std::fs::read(dir.path().join("file")).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    match ended.status.success() {
        true => Ok(file.unwrap_or(output)),
        // A file must be whole even then.
        false => file.map_err(|_| String::from_utf8_lossy(&ended.stderr).into_owned()),
    }
}

async fn with_gateway(rest: &RestClient, transfer: Transfer, tree_zxid: u64) -> Output {
    let download = async |target: &str, accept: &str| {
        let response = rest.send(Method::GET, target, &[("accept", accept)], "").await.map_err(|it| it.to_string())?;
        let body = String::from_utf8_lossy(&response.body).into_owned();
        if response.status.is_success() { Ok(body) } else { Err(body) }
    };
    let watch = "/v1/watch?path=/tree&recursive=true&data=true";
    match transfer {
        Value => download("/v1/znodes/value", "*/*").await,
        Tree => download("/v1/tree/tree?with=data", "application/json").await,
        OtherTree => download("/v1/tree/tree?with=data", "application/x-ndjson").await,
        Search => download("/v1/search/tree?text=x", "application/json").await,
        Backup => download("/v1/cluster/snapshot", "*/*").await,
        Changes => read_events(rest, &format!("{watch}&from={tree_zxid:#x}"), "created", CHILDREN).await,
        State => read_events(rest, &format!("{watch}&initial=true"), "bookmark", 1).await,
        Leader => read_events(rest, "/v1/holders/election", "", 1).await,
        KeepAlive => panic!("a gateway has no {transfer:?} of its own"),
    }
}

/// Reads an event stream up to `count` events with this name.
async fn read_events(rest: &RestClient, target: &str, name: &str, mut count: usize) -> Output {
    let mut stream = rest.events(target, None).await.map_err(|error| error.to_string())?;
    let mut output = String::new();
    while count > 0 {
        let event = stream.next().await.map_err(|error| error.to_string())?.ok_or("the stream has ended")?;
        if event.event == "reset" {
            output.clear();
        }
        output.push_str(&event.data);
        count -= usize::from(event.event == name);
    }
    Ok(output)
}
