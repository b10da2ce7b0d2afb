//! A tenant that fills its limits, or has many znodes expire, does not harm another one.

use std::time::Duration;

use quorate_client::{Acl, AclEntry, Client, CreateMode, Error, Perms};
use quorate_tests::harness::{Server, ServerOptions, strict, wait};
use tokio::time::Instant;

use super::get;
use super::tenants::User;
use crate::security::auth_files::AuthFiles;

const OPERATOR: &str = "--subject operator --scope cluster:read,cluster:admin";

/// A server without an audit log, which would take longer than the writes.
fn start_server(files: &AuthFiles, memory_limit: &str) -> Server {
    let auth_file = files.dir().join("auth.toml");
    let arguments = ["--auth", auth_file.to_str().unwrap(), "--memory-limit", memory_limit].map(str::to_owned).to_vec();
    Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

fn member(files: &AuthFiles, server: &Server, tenant: &str) -> Client {
    let token = files.mint(&format!("--subject app --tenant {tenant}"));
    Client::builder().addresses([server.address("grpc")]).token(token).build()
}

/// Creates the znodes with the numbers `100 * batch..100 * (batch + 1)`, with long names or with long ACLs.
async fn create_heavy(client: &Client, has_long_names: bool, batch: usize) -> Result<(), Error> {
    let mut multi = client.multi();
    for number in 100 * batch..100 * (batch + 1) {
        let entry =
            |at| AclEntry { perms: Perms::ALL, scheme: "digest".into(), id: format!("{number}-{at}:{:0400}", 0) };
        multi = multi.add(match has_long_names {
            true => client.create(format!("/{number:04000}"), ""),
            false => client.create(format!("/{number}"), "").acl(Acl((0..9).map(entry).collect())),
        });
    }
    multi.await?.into_result().map(drop)
}

#[tokio::test]
async fn names_and_acls_of_a_tenant_do_not_use_up_the_memory_of_others() {
    let files = AuthFiles::create();
    let server = start_server(&files, "16MiB");
    let operator = User::new(&files, &server, OPERATOR);
    operator.run("quorate tenant create bank");
    for (tenant, has_long_names) in [("names", true), ("acls", false)] {
        operator.run(&format!("quorate tenant create {tenant} --bytes 4MiB"));
        let client = member(&files, &server, tenant);
        let mut batch = 0;
        let refusal = loop {
            match create_heavy(&client, has_long_names, batch).await {
                Ok(()) => batch += 1,
                Err(refusal) => break refusal.to_string(),
            }
            assert!(batch < 100, "{tenant}: 40 MB are accepted");
        };
        assert!(refusal.contains("of overhead") && refusal.contains("delete znodes"), "{tenant}: {refusal}");
        member(&files, &server, "bank").create(format!("/{tenant}"), vec![0; 1_000_000]).await.unwrap();

        let overhead = client.own_tenant().await.unwrap().overhead.unwrap();
        let limit = overhead.limit.unwrap();
        assert!((limit - 500_000..=limit).contains(&overhead.bytes) && limit < 5 << 20, "{tenant}: {overhead:?}");
        let shown = operator.run(&format!("quorate tenant show {tenant}"));
        assert!(shown.contains(&format!("overhead  {}KiB of {}KiB", overhead.bytes >> 10, limit >> 10)), "{shown}");
        let line = format!("quorate_tenant_overhead_limit_bytes{{tenant=\"{tenant}\"}} {limit}\n");
        wait::until(&line, async || {
            let metrics = get(&server.rest(), "/metrics", Some(&operator.token)).await;
            String::from_utf8_lossy(&metrics.body).contains(&line)
        })
        .await;
    }
}

#[tokio::test]
async fn strict_expiry_keeps_up_and_is_not_delayed_by_another_tenant() {
    const TTL: Duration = Duration::from_secs(1);
    /// At 1,000 deletions a second, the znodes would stay twice as long.
    const LATE_MAX: Duration = Duration::from_secs(15);
    let files = AuthFiles::create();
    let server = start_server(&files, "1GiB");
    User::new(&files, &server, OPERATOR).run("quorate tenant create shop\nquorate tenant create bank");
    let [shop, bank] = ["shop", "bank"].map(|tenant| member(&files, &server, tenant));
    for _ in 0..20 {
        let create = || shop.create("/t-", "").mode(CreateMode::TtlSequential(TTL));
        (0..2_000).fold(shop.multi(), |multi, _| multi.add(create())).await.unwrap().into_result().unwrap();
    }
    bank.create("/t", "").mode(CreateMode::Ttl(TTL)).await.unwrap();
    let created = Instant::now();
    for client in [bank, shop] {
        wait::until("the expiry of all znodes", async || client.own_tenant().await.unwrap().usage.znodes <= 1).await;
    }
    strict::at_most("time until 40,000 znodes have expired", created.elapsed(), TTL + LATE_MAX);
}
