//! `Stage`: three servers with tokens, and all consumers. The truth is a number, which each kind of consumer finds
//! below `/app/KIND`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use quorate_client::{Client, Consistency, Stat, Tls};
use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Gateway, quorate_command, remove_settings, server_binary, wait,
};
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::beliefs::{Belief, Beliefs};
use super::consumers::Reporter;
use super::front::{Front, Mode};
use crate::clients::program::Program;
use crate::clients::reports::Line;
use crate::security::tokens::issuer::Issuer;
use crate::security::tokens::site::write_rules;

enum Source {
    Library(Program),
    Rust(Client),
    Gateway(Gateway),
    Command { arguments: String, _running: Option<Program> },
}

pub(super) struct Stage {
    /// The present fault.
    pub(super) title: String,
    pub(super) beliefs: Beliefs,
    sources: Vec<Source>,
    lines: UnboundedSender<Line>,
    pub(super) ensemble: Ensemble,
    front: Front,
    /// Refuses each call, whatever the fault. Java's program makes its first call there.
    warm_up_front: Front,
    issuer: Issuer,
    /// Has the key for the tokens of the consumers.
    signer: Issuer,
    /// No fault of the consumers hits this client.
    pub(super) operator: Client,
    pub(super) truth: u64,
    /// Whether the libraries accept old data at the start, and require access.
    pub(super) has_start_options: bool,
    /// Number of registrations of each library, and of the command line.
    instances: usize,
}

impl Stage {
    /// The only server that the consumers can reach.
    pub(super) const SERVER: u8 = 1;
    pub(super) const OTHERS: [u8; 2] = [2, 3];
    /// The first sources. The Rust library is the next.
    pub(super) const PROGRAMS: [&str; 5] = ["python", "asyncio", "go", "typescript", "java"];
    pub(super) const SCOPES: [&str; 2] = ["znode:read", "znode:write"];

    pub(super) async fn start(instances: usize) -> Stage {
        Stage::start_with(instances, EnsembleOptions::default()).await
    }

    pub(super) async fn start_with(instances: usize, options: EnsembleOptions) -> Stage {
        let issuer = Issuer::new(&[]);
        let signer = Issuer::new(&[]);
        issuer.publish_key_of(&signer);
        fs::write(issuer.auth_file().with_file_name("root.pub"), issuer.public_key_pem()).unwrap();
        permit(&issuer, &Stage::SCOPES);
        let arguments = vec![format!("--auth={}", issuer.auth_file().display())];
        let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..options });
        ensemble.wait_until_serving(&[1, 2, 3]).await;
        let operator = ensemble.client(&Stage::OTHERS).token(root_token(&issuer));
        let operator = operator.allow_token_without_tls().build();
        for name in ["", "/watch", "/cache", "/leader", "/leader/_c_a-lock-0000000000", "/discovery", "/instances"] {
            let data = if name == "/leader" { "" } else { "0" };
            operator.create(format!("/app{name}"), data).await.unwrap();
        }
        let (lines, incoming) = unbounded_channel();
        let front = Front::start().await;
        let title = "Start".to_owned();
        let beliefs = Beliefs { all: Vec::new(), lines: incoming };
        let sources = Vec::new();
        let warm_up_front = Front::start().await;
        warm_up_front.mode.send_replace(Mode::NoRoute(Arc::default()));
        let stage = Stage {
            title,
            beliefs,
            sources,
            lines,
            ensemble,
            front,
            warm_up_front,
            issuer,
            signer,
            operator,
            truth: 0,
            has_start_options: false,
            instances,
        };
        stage.hand_out(json!({}));
        stage.pass_to("grpc");
        stage
    }

    /// Returns when the programs of all libraries run.
    pub(super) async fn start_programs(&mut self) {
        let address = self.front.address.clone();
        for owner in Stage::PROGRAMS {
            let (library, option) = if owner == "asyncio" { ("python", "--asyncio") } else { (owner, "") };
            let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../clients").join(library).join("contender");
            let mut program = self.spawn(self.sources.len(), &program, &format!("{option} {address}"));
            program.send(&json!({"op": "ping"}));
            assert_eq!(wait::on(owner, self.beliefs.lines.recv()).await, Some((self.sources.len(), json!({}))));
            self.add(owner, Source::Library(program), self.of_library(owner));
        }
        let ca = self.front.authority.ca();
        let client =
            Client::builder().addresses([&address]).token_file(self.file("token")).tls(Tls::new().ca_file(&ca));
        let client = if self.has_start_options { client.allow_stale_start() } else { client }.build();
        self.add("rust", Source::Rust(client), self.of_library("rust"));
        let consumers = ["watch", "cache", "leader"].map(|kind| (kind, format!("/app/{kind}")));
        self.add(
            "gateway",
            Source::Gateway(Gateway::start(&[&address], &["--tokens", "--ca", ca.to_str().unwrap()])),
            consumers.into(),
        );
        for (kind, path) in self.of_library("command") {
            let arguments = match kind {
                "cache" => format!("watch {path} --exec -- cat"),
                "leader" => format!("elect {path} --observe --output json"),
                "registration" => format!("register {path} --keep-trying"),
                _ => continue,
            };
            self.add("command", Source::Command { arguments, _running: None }, vec![(kind, path)]);
        }
    }

    pub(super) fn start_consumers(&mut self) {
        (0..self.beliefs.all.len()).for_each(|index| self.consume(index));
    }

    /// Starts a command that keeps a copy of `/app/cache`.
    pub(super) fn start_command(&mut self, arguments: String) {
        self.add("command", Source::Command { arguments, _running: None }, vec![("cache", "/app/cache".to_owned())]);
        self.consume(self.beliefs.all.len() - 1);
    }

    fn of_library(&self, owner: &str) -> Vec<(&'static str, String)> {
        let instances = (0..self.instances).map(|number| ("registration", format!("/app/instances/{owner}-{number}")));
        instances.chain(["watch", "cache", "leader", "discovery"].map(|kind| (kind, format!("/app/{kind}")))).collect()
    }

    fn add(&mut self, owner: &'static str, running: Source, consumers: Vec<(&'static str, String)>) {
        let source = self.sources.len();
        self.sources.push(running);
        let belief = |(kind, path)| Belief { owner, source, kind, path, ..Belief::default() };
        self.beliefs.all.extend(consumers.into_iter().map(belief));
    }

    fn spawn(&self, source: usize, program: &Path, arguments: &str) -> Program {
        let mut shell = Command::new("sh");
        remove_settings(&mut shell);
        shell.args(["-c", &format!(r#"exec "$0" {arguments} 2>&1"#)]).arg(program);
        shell.envs(["TOKEN_FILE", "QUORATE_TOKEN_FILE"].map(|name| (name, self.file("token"))));
        shell.env("QUORATE_SERVER", &self.front.address).env("LOG_LEVEL", "warn");
        shell.envs(["CA_FILE", "QUORATE_CA"].map(|name| (name, self.front.authority.ca())));
        shell.env("WARM_UP_ADDRESS", &self.warm_up_front.address);
        shell.env("WARM_UP_CA_FILE", self.warm_up_front.authority.ca());
        shell.envs(self.has_start_options.then_some(("START_OPTIONS", "1")));
        Program::spawn(source, shell, self.lines.clone())
    }

    pub(super) fn consume(&mut self, index: usize) {
        let token_file = self.file("token");
        let belief = &mut self.beliefs.all[index];
        belief.has_ended = false;
        let source = belief.source;
        let kind = belief.kind;
        let path = belief.path.clone();
        let reporter = Reporter { source, kind, path, lines: self.lines.clone() };
        match &mut self.sources[source] {
            Source::Library(program) => program.send(&json!({"op": "consume", "kind": kind, "path": belief.path})),
            Source::Rust(client) => drop(tokio::spawn(reporter.use_library(client.clone()))),
            Source::Gateway(gateway) => drop(tokio::spawn(reporter.use_gateway(gateway.rest(), token_file))),
            Source::Command { arguments, .. } => {
                let arguments = std::mem::take(arguments);
                let _running = Some(self.spawn(source, server_binary(), &arguments));
                self.sources[source] = Source::Command { arguments, _running };
            }
        }
    }

    pub(super) async fn all_are_current(&mut self) {
        self.change_truth().await;
        self.all_show_the_truth().await;
    }

    /// Starts the consumers again that may end, and have done so.
    pub(super) async fn all_show_the_truth(&mut self) {
        let what = format!("{} after {}", self.truth, self.title);
        let truth = self.truth.to_string();
        let is_done = |it: &Belief| {
            it.is_lock() || it.has_ended || it.is_current && (it.kind == "registration" || it.shows == truth)
        };
        let registrations = self.beliefs.all.iter().filter(|belief| belief.kind == "registration").count();
        wait::until(&what, async || {
            self.beliefs.check(is_done)?;
            let ended: Vec<_> = (0..self.beliefs.all.len())
                .filter(|at| self.beliefs.all[*at].has_ended && !self.beliefs.all[*at].is_lock())
                .collect();
            if ended.is_empty() && self.instances().await.num_children as usize == registrations {
                return Ok(());
            }
            ended.iter().for_each(|index| self.consume(*index));
            Err(format!("instances are missing, or the consumers {ended:?} do not start"))
        })
        .await;
        self.beliefs.all.iter_mut().for_each(|belief| belief.was_alarmed = false);
    }

    pub(super) async fn change_truth(&mut self) {
        self.truth += 1;
        let client = &self.operator;
        let text = self.truth.to_string();
        let leader = |number: u64| format!("/app/leader/_c_a-lock-{number:010}");
        let change = client
            .multi()
            .add(client.set("/app/watch", text.clone()))
            .add(client.set("/app/cache", text.clone()))
            .add(client.create(format!("/app/discovery/{text}"), ""))
            .add(client.create(leader(self.truth), text))
            .add(client.delete(leader(self.truth - 1)));
        change.await.unwrap().into_result().unwrap();
    }

    /// Changes whenever an instance comes or goes.
    pub(super) async fn instances(&self) -> Stat {
        self.operator.get("/app/instances").consistency(Consistency::Linearizable).await.unwrap().stat
    }

    /// Waits until a server has all acknowledged writes.
    pub(super) async fn catch_up(&self, id: u8) {
        let rest = self.ensemble.server(id).rest().with_token(&root_token(&self.issuer));
        assert_eq!(rest.get("/v1/stats/app?consistency=linearizable").await.unwrap().status, 200);
    }

    pub(super) fn set_front(&self, mode: Mode) {
        self.front.mode.send_replace(mode);
    }

    pub(super) fn pass_to(&self, api: &str) {
        self.set_front(Mode::PassTo(self.ensemble.server(Stage::SERVER).address(api).to_owned()));
    }

    pub(super) async fn restart(&mut self, id: u8) {
        self.ensemble.stop(id);
        self.ensemble.restart(id);
        if id == Stage::SERVER {
            self.pass_to("grpc");
        }
        self.ensemble.wait_until_serving(&[id]).await;
    }

    /// Restores a backup that is older than what the consumers show.
    pub(super) async fn go_back_in_time(&mut self) {
        let file = self.file("backup").display().to_string();
        self.run(&["backup", &file]);
        self.change_truth().await;
        self.all_are_current().await;
        self.run(&["restore", "--yes", &file]);
        self.truth -= 2;
    }

    /// Gives the caches of the libraries data that is no number, and then a number as `echo` writes it.
    pub(super) async fn spoil_value(&mut self) {
        let decodes = |it: &Belief| it.kind == "cache" && !matches!(it.owner, "gateway" | "command");
        self.operator.set("/app/cache", "a secret").await.unwrap();
        // The log of the Rust library is not among the lines.
        let has_told = |it: &Belief| it.is_invalid && (it.owner == "rust" || it.message.contains("invalid"));
        self.beliefs.wait("a report of invalid data", |it| !decodes(it) || has_told(it)).await;
        let is_ready = |it: &Belief| it.is_current && it.shows == self.truth.to_string();
        self.beliefs.assert("the last valid value", |it| !decodes(it) || is_ready(it));
        self.beliefs.assert("no data in the log", |it| !decodes(it) || !it.message.contains("a secret"));
        self.operator.set("/app/cache", "200\n").await.unwrap();
        self.beliefs.wait("a valid value", |it| !decodes(it) || !it.is_invalid && it.shows == "200").await;
    }

    /// Runs a command as the operator.
    pub(super) fn run(&self, arguments: &[&str]) {
        let mut command = quorate_command();
        command.args(arguments).env("QUORATE_TOKEN", root_token(&self.issuer));
        let output =
            command.env("QUORATE_SERVER", self.ensemble.server(Stage::SERVER).address("grpc")).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }

    /// Makes the token of the consumers invalid.
    pub(super) fn replace_key(&mut self) {
        self.signer = Issuer::new(&[]);
        self.issuer.publish_key_of(&self.signer);
    }

    /// Makes the consumers use a token with these claims.
    pub(super) fn force_token(&mut self, claims: Value) {
        self.replace_key();
        self.hand_out(claims);
    }

    pub(super) fn hand_out(&self, mut claims: Value) {
        claims["scope"] = Stage::SCOPES.join(" ").into();
        fs::write(self.file("next"), self.signer.token_with(&claims)).unwrap();
        fs::rename(self.file("next"), self.file("token")).unwrap();
    }

    pub(super) fn permit(&self, scopes: &[&str]) {
        permit(&self.issuer, scopes);
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.issuer.auth_file().with_file_name(name)
    }
}

fn permit(issuer: &Issuer, scopes: &[&str]) {
    write_rules(issuer, &format!("anonymous = ['cluster:read']\nscopes = {scopes:?}"));
}

fn root_token(issuer: &Issuer) -> String {
    issuer.token_with(&json!({"iss": "root", "scope": "super"}))
}
