//! One operation per call, over unary gRPC and REST: Quorate beside the floor and the same APIs of etcd.
//!
//! Each round measures every call at every server, so that all ratios compare the same minutes.

use std::path::Path;

use quorate_proto::v1;
use quorate_tests::harness::{free_address, wait};
use tokio::process::Command;

use super::certificate::Certificate;
use super::chart::Panel;
use super::comparison::median;
use super::etcd::Etcd;
use super::h2load::{Endpoint, Request, Speed};
use super::load::payload;
use super::table::Table;
use super::tokens::{self, PATH};
use super::{Plan, floor};

/// The name of each call, and two targets for the CPU time: Quorate's at most, as a multiple of the floor's, and etcd's
/// at least, as a multiple of Quorate's. The sets come first, because they create what the gets read.
const CALLS: [(&str, Option<f64>, f64); 4] = [
    ("REST set", None, 6.0),
    ("REST get", Some(1.8), 6.0),
    ("unary gRPC set", None, 2.5),
    ("unary gRPC get", Some(1.4), 2.5),
];

/// Number of requests in the warm-up, whose rate tells how many requests fill a run.
const WARM_UP_REQUESTS: u64 = 5_000;

pub(crate) struct Service {
    pub(crate) pids: Vec<u32>,
    /// In the order of [`CALLS`].
    pub(crate) requests: [Request; 4],
}

/// Returns the panels of the comparison with etcd, without TLS and tokens.
pub(crate) fn measure(plan: &Plan, floor: Option<&Path>, etcd: Option<&Path>, table: &mut Table) -> Vec<Panel> {
    let floor = floor.map_or_else(|| std::env::current_exe().unwrap(), Path::to_owned);
    let plain = compare(plan, &floor, etcd, false);
    report(&plain, "", table);
    report(&compare(plan, &floor, etcd, true), " with TLS and tokens", table);
    let panels = CALLS.iter().zip(plain).rev().filter_map(|((name, ..), speeds)| {
        Some(Panel { title: (*name).to_owned(), rival: "etcd", rates: [speeds[0].rate, speeds.get(2)?.rate] })
    });
    panels.collect()
}

/// Returns for each call the medians of Quorate, of the floor, and perhaps of etcd.
fn compare(plan: &Plan, floor: &Path, etcd: Option<&Path>, is_secure: bool) -> [Vec<Speed>; 4] {
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let (auth_file, token) = tokens::create_issuer(dir.path());
    let certificate = is_secure.then(|| Certificate::create(dir.path()));
    let bearer = format!("Bearer {token}");
    let certificate = certificate.as_ref();
    let authorization = is_secure.then_some(bearer.as_str());
    let endpoint = |address| Endpoint { address, certificate, authorization };

    let arguments = certificate.map(|certificate| [&["--auth", &auth_file][..], &certificate.arguments()].concat());
    let server = super::start(plan, if is_secure { "secure-calls" } else { "calls" }, &arguments.unwrap_or_default());
    let address = free_address().to_string();
    let mut floor = Command::new(floor);
    floor.args([floor::MODE, &address]).args(certificate.iter().flat_map(|files| [&files.cert, &files.key]));
    let floor = floor.kill_on_drop(true).spawn().unwrap();
    wait::until_blocking("the start of the floor", || std::net::TcpStream::connect(&address).ok());
    let etcd = etcd.map(|program| Etcd::start(program, &dir.path().join("etcd"), certificate));

    let mut services = vec![
        Service::like_quorate(vec![server.pid()], endpoint(server.address("http")), endpoint(server.address("grpc"))),
        Service::like_quorate(vec![floor.id().unwrap()], endpoint(&address), endpoint(&address)),
    ];
    let serializable = true;
    services.extend(
        etcd.iter().map(|etcd| Service { pids: vec![etcd.pid()], requests: etcd.sets_and_gets(PATH, serializable) }),
    );
    alternate(plan, &services)
}

/// Returns for each of [`CALLS`] the medians of each service.
pub(crate) fn alternate(plan: &Plan, services: &[Service]) -> [Vec<Speed>; 4] {
    let mut runs = CALLS.map(|_| vec![Vec::<Speed>::new(); services.len()]);
    // The first round is the warm-up.
    for _ in 0..=plan.rounds {
        for (call, runs) in runs.iter_mut().enumerate() {
            for (service, runs) in services.iter().zip(runs) {
                let count = runs.last().map(|last| (last.rate * plan.duration.as_secs_f64()) as u64);
                runs.push(service.requests[call].repeat(count.unwrap_or(WARM_UP_REQUESTS), &service.pids));
            }
        }
    }
    let medians = |runs: &Vec<Speed>| {
        let (rates, times) = runs[1..].iter().map(|run| (run.rate, run.cpu_us)).unzip();
        Speed { rate: median(rates), cpu_us: median(times) }
    };
    runs.map(|runs| runs.iter().map(medians).collect())
}

fn report(speeds: &[Vec<Speed>; 4], condition: &str, table: &mut Table) {
    let describe = |name, Speed { rate, cpu_us }| format!("{name} {rate:.0}/s, {cpu_us:.1} µs");
    for ((name, floor_max, etcd_min), speeds) in CALLS.into_iter().zip(speeds) {
        let name = format!("{name}{condition}");
        let quorate = speeds[0];
        let floor = speeds[1];
        let ratio = quorate.cpu_us / floor.cpu_us;
        let unit = "x the floor's CPU/op";
        let note = format!("{}; {}", describe("Quorate", quorate), describe("floor", floor));
        match floor_max {
            Some(target) => table.add_at_most(&name, target, ratio, unit, &note),
            None => table.add_without_target(&name, &format!("{ratio:.2} {unit}"), &note),
        }
        if let Some(&etcd) = speeds.get(2) {
            let name = format!("etcd's {name}");
            let ratio = etcd.cpu_us / quorate.cpu_us;
            table.add_at_least(&name, etcd_min, ratio, "x Quorate's CPU/op", &describe("etcd", etcd));
        }
    }
    let [rest_set, _, grpc_set, _] = speeds.each_ref().map(|speeds| speeds[0].cpu_us);
    table.add_at_most(&format!("REST set{condition}"), 1.0, rest_set / grpc_set, "x the CPU/op of unary gRPC", "");
}

impl Service {
    pub(crate) fn like_quorate(pids: Vec<u32>, http: Endpoint<'_>, grpc: Endpoint<'_>) -> Service {
        let path = format!("/v1/znodes{PATH}");
        let set = v1::SetDataRequest { path: PATH.into(), data: Some(payload()), ..v1::SetDataRequest::default() };
        let requests = [
            http.rest("PUT", &path, &payload()),
            http.rest("GET", &path, &[]),
            grpc.grpc("/quorate.v1.ZnodeService/SetData", &set),
            grpc.grpc("/quorate.v1.ZnodeService/Get", &v1::GetRequest { path: PATH.into(), options: None }),
        ];
        Service { pids, requests }
    }
}
