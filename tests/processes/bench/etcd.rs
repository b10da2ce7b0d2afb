//! `Etcd`: a real etcd server, and the calls that the comparisons make at it.

use std::path::Path;
use std::process::Stdio;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use prost::Message;
use quorate_tests::harness::{free_address, wait};
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use tonic::transport::Channel;

use super::certificate::Certificate;
use super::h2load::{Endpoint, Request};
use super::load::payload;

/// A server. Dropping it kills the process.
pub(crate) struct Etcd<'a> {
    process: Child,
    pub(crate) grpc_address: String,
    /// On a port that it shared with HTTP, gRPC with TLS would pass through Go's slower HTTP server.
    pub(crate) http_address: String,
    certificate: Option<&'a Certificate>,
    token: Option<String>,
}

/// etcd's `PutRequest`.
#[derive(Message)]
struct Put {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

/// etcd's `RangeRequest`.
#[derive(Message)]
struct Range {
    #[prost(string, tag = "1")]
    key: String,
    /// Lets a server answer from its own state, as a `session` read of Quorate does.
    #[prost(bool, tag = "7")]
    serializable: bool,
}

impl<'a> Etcd<'a> {
    /// With a certificate, the server demands TLS and tokens.
    pub(crate) fn start(program: &Path, dir: &Path, certificate: Option<&'a Certificate>) -> Etcd<'a> {
        let mut etcd = Etcd::spawn(program, dir, certificate, &[free_address().to_string()], 0);
        etcd.wait_until_serving();
        etcd.token = certificate.map(|_| etcd.enable_tokens());
        etcd
    }

    /// Starts a cluster. A follower comes first.
    pub(crate) fn start_three(program: &Path, dir: &Path) -> [Etcd<'a>; 3] {
        let peers = [(); 3].map(|()| free_address().to_string());
        let mut members = [0, 1, 2].map(|at| Etcd::spawn(program, &dir.join(format!("etcd-{at}")), None, &peers, at));
        for member in &mut members {
            member.wait_until_serving();
        }
        members.sort_by_cached_key(Etcd::leads);
        members
    }

    fn spawn(
        program: &Path,
        dir: &Path,
        certificate: Option<&'a Certificate>,
        peers: &[String],
        at: usize,
    ) -> Etcd<'a> {
        let [grpc_address, http_address] = [(); 2].map(|()| free_address().to_string());
        let scheme = if certificate.is_some() { "https" } else { "http" };
        let [grpc, http] = [&grpc_address, &http_address].map(|address| format!("{scheme}://{address}"));
        let mut command = Command::new(program);
        let peer = format!("http://{}", peers[at]);
        let cluster: Vec<String> = peers.iter().enumerate().map(|(at, peer)| format!("{at}=http://{peer}")).collect();
        command.args(["--listen-client-urls", &grpc, "--advertise-client-urls", &grpc]);
        command.args([
            "--listen-client-http-urls",
            &http,
            "--initial-cluster",
            &cluster.join(","),
            "--name",
            &at.to_string(),
        ]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        command.args(certificate.iter().flat_map(|files| ["--cert-file", &files.cert, "--key-file", &files.key]));
        let process = command.arg("--data-dir").arg(dir).stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
        Etcd { process, grpc_address, http_address, certificate, token: None }
    }

    fn wait_until_serving(&mut self) {
        wait::until_blocking("the start of etcd", || {
            assert_eq!(self.process.try_wait().unwrap(), None, "etcd has exited");
            self.post("/v3/kv/range", &json!({"key": BASE64_STANDARD.encode("/")})).send().ok()
        });
    }

    fn leads(&self) -> bool {
        let status = self.post("/v3/maintenance/status", &json!({})).send().unwrap();
        let status: Value = serde_json::from_slice(&status).unwrap();
        status["leader"] == status["header"]["member_id"]
    }

    /// Returns a token of the default kind, which etcd only looks up.
    fn enable_tokens(&self) -> String {
        let auth = |call, body: &Value| self.post(&format!("/v3/auth/{call}"), body).send().unwrap();
        let user = json!({"name": "root", "password": "bench"});
        auth("user/add", &user);
        auth("user/grant", &json!({"user": "root", "role": "root"}));
        auth("enable", &json!({}));
        let reply: Value = serde_json::from_slice(&auth("authenticate", &user)).unwrap();
        reply["token"].as_str().unwrap().to_owned()
    }

    /// Returns a set and a get over HTTP, and the same over gRPC.
    pub(crate) fn sets_and_gets(&self, key: &str, serializable: bool) -> [Request; 4] {
        let grpc = self.endpoint(&self.grpc_address);
        let encoded = BASE64_STANDARD.encode(key);
        [
            self.post("/v3/kv/put", &json!({"key": encoded, "value": BASE64_STANDARD.encode(payload())})),
            self.post("/v3/kv/range", &json!({"key": encoded, "serializable": serializable})),
            grpc.grpc("/etcdserverpb.KV/Put", &Put { key: key.into(), value: payload() }),
            grpc.grpc("/etcdserverpb.KV/Range", &Range { key: key.into(), serializable }),
        ]
    }

    fn post(&self, path: &str, body: &Value) -> Request {
        self.endpoint(&self.http_address).rest("POST", path, body.to_string().as_bytes())
    }

    fn endpoint(&'a self, address: &'a str) -> Endpoint<'a> {
        Endpoint { address, certificate: self.certificate, authorization: self.token.as_deref() }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.id().unwrap()
    }

    pub(crate) async fn connect(&self) -> Channel {
        Channel::from_shared(format!("http://{}", self.grpc_address)).unwrap().connect().await.unwrap()
    }
}

pub(crate) async fn call<R: Message + Default + 'static>(
    connection: &Channel,
    path: &'static str,
    request: impl Message + 'static,
) -> R {
    let mut grpc = tonic::client::Grpc::new(connection.clone());
    let codec = tonic_prost::ProstCodec::default();
    grpc.ready().await.unwrap();
    let path = http::uri::PathAndQuery::from_static(path);
    grpc.unary(tonic::Request::new(request), path, codec).await.unwrap().into_inner()
}
