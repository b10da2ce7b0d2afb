//! `Request`: a request that `h2load` repeats on 64 connections. Unlike our own clients, it keeps a server busy.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};
use std::time::Instant;

use prost::Message;
use quorate_tests::harness::ProcessStats;
use regex::Regex;
use tempfile::NamedTempFile;

use super::certificate::Certificate;
use super::load::Concurrency;

/// A port of a server, and what a client needs there.
#[derive(Clone, Copy)]
pub(crate) struct Endpoint<'a> {
    pub(crate) address: &'a str,
    pub(crate) certificate: Option<&'a Certificate>,
    pub(crate) authorization: Option<&'a str>,
}

pub(crate) struct Request {
    method: &'static str,
    url: String,
    ca_file: Option<String>,
    headers: Vec<String>,
    body: Option<NamedTempFile>,
    is_grpc: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Speed {
    /// Requests per second.
    pub(crate) rate: f64,
    /// CPU time of the server per request.
    pub(crate) cpu_us: f64,
}

impl Endpoint<'_> {
    /// A request in HTTP/1.1.
    pub(crate) fn rest(self, method: &'static str, path: &str, body: &[u8]) -> Request {
        let scheme = if self.certificate.is_some() { "https" } else { "http" };
        let body = (!body.is_empty()).then(|| {
            let mut file = NamedTempFile::new().unwrap();
            file.write_all(body).unwrap();
            file
        });
        Request {
            method,
            url: format!("{scheme}://{}{path}", self.address),
            ca_file: self.certificate.map(|certificate| certificate.cert.clone()),
            headers: self.authorization.iter().map(|value| format!("authorization: {value}")).collect(),
            body,
            is_grpc: false,
        }
    }

    pub(crate) fn grpc(self, path: &str, message: &impl Message) -> Request {
        let frame = [&[0][..], &(message.encoded_len() as u32).to_be_bytes(), &message.encode_to_vec()].concat();
        let mut request = Request { is_grpc: true, ..self.rest("POST", path, &frame) };
        request.headers.extend(["content-type: application/grpc", "te: trailers"].map(str::to_owned));
        request
    }
}

impl Request {
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.args(self.headers.iter().flat_map(|header| ["-H", header])).arg(&self.url);
        command
    }

    /// Sends the request once. Returns the body of a success, or what is known about a failure.
    pub(crate) fn send(&self) -> Result<Vec<u8>, String> {
        let mut curl = self.command("curl");
        curl.args(["--silent", "--verbose", "--fail", "--noproxy", "*", "--request", self.method]);
        curl.arg(if self.is_grpc { "--http2-prior-knowledge" } else { "--http1.1" });
        curl.args(self.ca_file.iter().flat_map(|file| ["--cacert", file]));
        if let Some(body) = &self.body {
            curl.args(["--data-binary", &format!("@{}", body.path().display())]);
        }
        let output = curl.output().expect("curl is installed");
        let log = String::from_utf8_lossy(&output.stderr).into_owned();
        let is_success = output.status.success() && (!self.is_grpc || log.contains("grpc-status: 0"));
        if is_success { Ok(output.stdout) } else { Err(log) }
    }

    /// Sends the request about `count` times, and adds up the CPU time of `pids`. The first and the last tenth are not
    /// measured, because connections open and close there.
    pub(crate) fn repeat(&self, count: u64, pids: &[u32]) -> Speed {
        let clients = Concurrency::SERIAL.clients;
        let reply_bytes = self.send().unwrap().len() as u64;
        let count = count.next_multiple_of(10 * clients);
        let mut h2load = self.command("h2load");
        h2load.args([format!("-n{count}"), format!("-c{clients}"), format!("-H:method: {}", self.method)]);
        h2load.args((!self.is_grpc).then_some("--h1"));
        h2load.args(self.body.iter().map(|body| format!("--data={}", body.path().display())));
        let mut h2load = h2load.stdout(Stdio::piped()).spawn().expect("h2load is installed");
        let mut report = String::new();
        let mut marks = Vec::new();
        for line in BufReader::new(h2load.stdout.take().unwrap()).lines().map(Result::unwrap) {
            if ["progress: 10% done", "progress: 90% done"].contains(&line.as_str()) {
                marks.push((Instant::now(), pids.iter().map(|pid| ProcessStats::of(*pid).cpu_micros).sum::<u64>()));
            }
            report += &(line + "\n");
        }
        assert!(h2load.wait().unwrap().success() && report.contains(&format!(" {count} 2xx")), "{report}");
        // h2load ignores `grpc-status`. But a failed call has no message, and the numbers in a reply only grow.
        let bytes: u64 = Regex::new(r"\((\d+)\) data").unwrap().captures(&report).unwrap()[1].parse().unwrap();
        assert!(bytes >= count * reply_bytes, "{}: not all replies have {reply_bytes} bytes\n{report}", self.url);
        let [(began, before), (ended, after)] = marks[..] else { panic!("no progress in\n{report}") };
        let measured = 0.8 * count as f64;
        Speed { rate: measured / (ended - began).as_secs_f64(), cpu_us: (after - before) as f64 / measured }
    }
}
