//! Default reads at a follower of three servers, which are linearizable: Quorate beside etcd, or beside another build.

use std::path::Path;

use quorate_tests::harness::Server;

use super::Plan;
use super::calls::{Service, alternate};
use super::ensemble::{DirectEnsemble, THREE_VOTERS};
use super::etcd::Etcd;
use super::h2load::{Endpoint, Speed};
use super::table::Table;
use super::tokens::PATH;

async fn start(program: Option<&Path>, plan: &Plan, name: &str) -> (DirectEnsemble, Service) {
    let ensemble = DirectEnsemble::start_program(program, plan, name, THREE_VOTERS, &[]).await;
    let (_, follower) = ensemble.leader_and_follower().await;
    let endpoint =
        |api| Endpoint { address: ensemble.servers[follower].address(api), certificate: None, authorization: None };
    let pids = ensemble.servers.iter().map(Server::pid).collect();
    let service = Service::like_quorate(pids, endpoint("http"), endpoint("grpc"));
    (ensemble, service)
}

pub(crate) async fn measure(plan: &Plan, etcd: Option<&Path>, against: Option<&Path>, table: &mut Table) {
    let (_own, service) = start(None, plan, "followers").await;
    let mut names = vec!["Quorate"];
    let mut services = vec![service];
    let members = etcd.map(|program| Etcd::start_three(program, &plan.dir));
    if let Some(members) = &members {
        let serializable = false;
        let requests = members[0].sets_and_gets(PATH, serializable);
        names.push("etcd");
        services.push(Service { pids: members.iter().map(Etcd::pid).collect(), requests });
    }
    let _other = match against {
        Some(program) => {
            let (ensemble, service) = start(Some(program), plan, "other-followers").await;
            names.push("the other build");
            services.push(service);
            Some(ensemble)
        }
        None => None,
    };
    let [_, rest, _, grpc] = alternate(plan, &services);
    for (call, speeds) in [("unary gRPC get", grpc), ("REST get", rest)] {
        for (name, Speed { rate, cpu_us }) in names.iter().zip(&speeds) {
            let ratio = format!("{:.2} x Quorate's CPU/op", cpu_us / speeds[0].cpu_us);
            let note = format!("{rate:.0}/s, {cpu_us:.1} µs");
            table.add_without_target(&format!("{call} at a follower, {name}"), &ratio, &note);
        }
    }
}
