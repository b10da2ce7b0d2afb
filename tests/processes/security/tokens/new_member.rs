//! A server joins an ensemble with an auth file and with TLS between the servers.

use http::StatusCode;
use quorate_tests::harness::{CertificateAuthority, Server, ServerOptions, free_address, wait};
use serde_json::Value;

use super::tenants::User;
use super::{get, wait_for_status};
use crate::security::auth_files::AuthFiles;

const OPERATOR: &str = "--subject operator --scope znode:read,znode:write,cluster:read,cluster:admin";

/// Starts a server whose certificate is valid only for its own address.
fn start_server(files: &AuthFiles, authority: &CertificateAuthority, id: usize, members: &str) -> Server {
    let certificate = authority.issue(&format!("127.0.0.{id}"));
    let tls = [("cert", certificate.cert), ("key", certificate.key), ("ca", authority.ca())];
    let mut arguments = files.server_arguments();
    arguments.extend(["--server-id", &id.to_string(), "--member", members].map(str::to_owned));
    arguments.extend(tls.iter().flat_map(|(name, path)| [format!("--peer-tls-{name}"), path.display().to_string()]));
    Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

#[tokio::test]
async fn server_is_added_before_its_first_start_and_then_votes() {
    let files = AuthFiles::create();
    let authority = CertificateAuthority::new();
    let [one, two, three, four] = [1, 2, 3, 4].map(|id| format!("{id}=127.0.0.{id}:{}", free_address().port()));
    let founders = [one, two, three].join(",");
    let servers = [1, 2, 3].map(|id| start_server(&files, &authority, id, &founders));
    for server in &servers {
        wait_for_status(&server.rest(), "/readyz", None, StatusCode::OK).await;
    }
    let operator = User::new(&files, &servers[0], OPERATOR);
    operator.run("quorate create /greeting hello");

    operator.run(&format!("quorate reconfig --add {four}:observer"));
    let server = start_server(&files, &authority, 4, &format!("{founders},{four}:observer"));
    let rest = server.rest();
    wait_for_status(&rest, "/v1/znodes/greeting", Some(&operator.token), StatusCode::OK).await;
    assert_eq!(get(&rest, "/v1/znodes/greeting", Some(&operator.token)).await.body, "hello");
    assert_eq!(get(&rest, "/v1/znodes/greeting", None).await.status, StatusCode::UNAUTHORIZED);

    wait::until("the server to be up to date", async || {
        let members: Value = serde_json::from_str(&operator.run("quorate --output json members")).unwrap();
        let member = &members["members"][3];
        if member["role"] == "observing" && member["behind"] == 0 { Ok(()) } else { Err(members) }
    })
    .await;
    operator.run("quorate reconfig --add 4=participant");
    // Only a voter can lead.
    assert_eq!(operator.run("quorate transfer-leadership 4"), "server 4 leads\n");
    operator.at(&server).run("quorate set /greeting world");
}
