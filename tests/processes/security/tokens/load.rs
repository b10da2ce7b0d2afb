//! `quorate top` and its route: each caller sees the load that concerns it, and only paths that it may read.

use futures_util::{FutureExt as _, StreamExt as _};
use quorate_client::Client;
use quorate_jute::Request;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, wait};
use serde_json::{Value, json};

use super::get;
use super::tenants::User;
use super::zookeeper::{authenticate, call};
use crate::security::auth_files::AuthFiles;

/// Returns the sorted paths of a list, with `*` for the znodes below a path.
fn paths(list: &Value) -> Vec<String> {
    let name =
        |entry: &Value| format!("{}{}", entry["path"].as_str().unwrap(), if entry["below"] == true { "*" } else { "" });
    let mut paths: Vec<String> = list.as_array().unwrap().iter().map(name).collect();
    paths.sort();
    paths
}

#[tokio::test]
async fn load_names_only_what_the_caller_may_see() {
    let files = AuthFiles::create();
    let ensemble =
        Ensemble::start_with(EnsembleOptions { arguments: files.server_arguments(), ..EnsembleOptions::default() });
    let user = |server, options| User::new(&files, ensemble.server(server), options);
    let operator = user(1, "--subject olga --scope znode:read,cluster:read,cluster:admin");
    for id in ensemble.ids() {
        super::wait_for_status(&ensemble.server(id).rest(), "/readyz", None, http::StatusCode::OK).await;
    }
    operator.run("quorate tenant create shop; quorate tenant create bank");
    for id in [2, 3] {
        operator.at(ensemble.server(id)).run("quorate sync");
    }
    user(2, "--subject dora --scope znode:read,znode:write,cluster:read").run(
        "quorate create /team; quorate create /team/open
         quorate create /team/hidden-leaf '' jwt:local/dora:cdrwa
         quorate create /team/hidden-dir '' jwt:local/dora:cdrwa
         quorate create /team/hidden-dir/hidden-but-open '' world:anyone:r
         quorate create /hidden-gone '' jwt:local/dora:cdrwa; quorate create /hidden-gone/hidden-child
         quorate deleteall /hidden-gone --yes",
    );
    user(3, "--subject bob --tenant bank").run("quorate create /vault");
    let alice = user(3, "--subject alice --tenant shop");
    alice.run("quorate create /cart; quorate create /jobs; quorate create -s /jobs/job-; quorate create -s /jobs/");
    let address = ensemble.server(2).address("zookeeper").parse().unwrap();
    let (mut zookeeper, session) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
    assert_eq!(authenticate(&mut zookeeper, &alice.token).await, Some(0));
    for xid in 1..=40 {
        let request = Request::Exists { path: "/tenants/shop/cart".into(), watch: true };
        call(&mut zookeeper, xid, &request).await.unwrap();
    }
    let top = |options| serde_json::from_str::<Value>(&user(1, options).run("quorate --output json top")).unwrap();

    let all = top("--subject olga --scope znode:read,cluster:read");
    assert_eq!(paths(&all["paths"]), ["/*", "/team", "/team*", "/team/open", "/tenants*"], "{all}");
    assert_eq!(paths(&all["watched"]), ["/tenants*"], "{all}");
    assert!(["hidden", "cart", "vault"].iter().all(|name| !all.to_string().contains(name)), "{all}");
    assert_eq!(paths(&top("--subject rita --scope cluster:read")["paths"]), ["/*"]);
    let unlimited = paths(&top("--subject root --scope super")["paths"]);
    assert!(unlimited.contains(&"/team/hidden-dir/hidden-but-open".to_owned()), "{unlimited:?}");

    let shop = top("--subject sam --tenant shop --scope tenant:admin");
    assert_eq!(paths(&shop["paths"]), ["/cart", "/jobs", "/jobs*"], "{shop}");
    assert!(["bob", "dora", "bank", "/tenants"].iter().all(|name| !shop.to_string().contains(name)), "{shop}");
    let fields = ["server_id", "api", "caller", "session_id", "tenant", "watches", "path"];
    let session = format!("{:#x}", session.unwrap().session_id);
    let expected = json!([2, "zookeeper", "jwt:local/alice", session, "shop", 1, "/cart"]);
    for client in [&shop["clients"][0], &shop["watched"][0]["clients"][0]] {
        assert_eq!(json!(fields.map(|field| &client[field])), expected, "{shop}");
    }
    assert_eq!((&shop["estimated"], &shop["absent"]), (&json!(false), &json!([])));
    assert_eq!(get(&ensemble.server(1).rest(), "/v1/cluster/load", Some(&alice.token)).await.status, 403);
}

#[tokio::test]
async fn many_watches_are_estimated_at_their_parent() {
    let server = Server::start();
    let client = Client::builder().addresses([server.address("grpc")]).build();
    client.create("/many", "").await.unwrap();
    let mut streams = Vec::new();
    for stream in 0..10 {
        let watches = (0..900).map(|number| client.watch(format!("/many/{stream}-{number}")));
        streams.push(client.watch_many(watches));
    }
    let rest = server.rest();
    let load = wait::until("all watches", async || {
        streams.iter_mut().for_each(|stream| drop(stream.next().now_or_never()));
        let load = rest.get("/v1/cluster/load?limit=3").await.unwrap().json();
        if load["watches"] == 9_000 { Ok(load) } else { Err(load) }
    })
    .await;
    assert_eq!((paths(&load["watched"]), &load["estimated"]), (vec!["/many*".to_owned()], &json!(true)), "{load}");
    assert_eq!((&load["watched"][0]["watches"], &load["clients"][0]["api"]), (&json!(9_000), &json!("grpc")), "{load}");
    assert_eq!(rest.get("/v1/cluster/load?limit=101").await.unwrap().status, 400);
}
