//! TLS of the gRPC and HTTP APIs, with client commands, curl, the Rust client and a gateway. Certificates are replaced
//! under load.

use std::fs;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use quorate_client::{Client, Reason, Tls};
use quorate_tests::harness::{
    CertificateAuthority, CertificateFiles, Gateway, Server, ServerOptions, WAIT_MAX, free_address, quorate_command,
    strict, wait,
};
use rcgen::{DistinguishedName, ExtendedKeyUsagePurpose};
use tokio::time::Instant;

/// The host name in URLs and certificates.
const HOST: &str = "127.0.0.1";

/// The result of a program.
#[derive(Debug)]
struct ProgramOutput {
    code: i32,
    stdout: String,
    stderr: String,
}

fn path_text(path: &std::path::Path) -> &str {
    path.to_str().expect("temporary directories have names in ASCII")
}

fn run(mut command: Command, arguments: &[&str]) -> ProgramOutput {
    let output = command.args(arguments).stdin(Stdio::null()).output().expect("the program runs");
    let [stdout, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("programs print text"));
    ProgramOutput { code: output.status.code().unwrap_or(-1), stdout, stderr }
}

fn run_cli(arguments: &[&str]) -> ProgramOutput {
    run(quorate_command(), arguments)
}

fn run_curl(arguments: &[&str]) -> ProgramOutput {
    let seconds = WAIT_MAX.as_secs().to_string();
    let options = ["--silent", "--show-error", "--max-time", &seconds, "--noproxy", "*"];
    run(Command::new("curl"), &[&options[..], arguments].concat())
}

fn start_server(certificate: &CertificateFiles, more_arguments: &[&str]) -> Server {
    let tls = ["--tls-cert", path_text(&certificate.cert), "--tls-key", path_text(&certificate.key)];
    let arguments = tls.iter().chain(more_arguments).map(|argument| (*argument).to_owned()).collect();
    Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

fn grpc_url(server: &Server) -> String {
    format!("https://{}", server.address("grpc"))
}

fn client(server: &Server, tls: Tls) -> Client {
    Client::builder().addresses([grpc_url(server)]).tls(tls).request_timeout(WAIT_MAX).build()
}

#[tokio::test]
async fn all_apis_accept_tls_from_clients_that_trust_the_ca() {
    let authority = CertificateAuthority::new();
    let server = start_server(&authority.issue(HOST), &[]);
    let ca = authority.ca();
    let url = format!("https://{}/v1/znodes/greeting", server.address("http"));
    for version in ["--http2", "--http1.1"] {
        let sent = run_curl(&["--cacert", path_text(&ca), version, "-X", "PUT", "-d", "hello", &url]);
        assert_eq!(sent.code, 0, "{version}: {sent:?}");
        let response = run_curl(&["--cacert", path_text(&ca), version, "-w", " by HTTP/%{http_version}", &url]);
        assert_eq!(response.stdout, format!("hello by HTTP/{}", version.trim_start_matches("--http")));
    }
    let address = server.address("grpc");
    // With `--ca`, an address without a scheme uses TLS.
    let read = run_cli(&["--server", address, "--ca", path_text(&ca), "get", "/greeting"]);
    assert_eq!((read.code, read.stdout.as_str()), (0, "hello"), "{read:?}");
    let pem = fs::read(&ca).unwrap();
    let metrics = run_curl(&["--cacert", path_text(&ca), &url.replace("v1/znodes/greeting", "metrics")]).stdout;
    for api in ["http", "grpc"] {
        let metric = format!("\nquorate_certificate_expiry_timestamp_seconds{{door=\"{api}\"}} ");
        assert!(metrics.contains(&metric), "{metrics}");
    }
    let client = client(&server, Tls::new().ca_pem(pem));
    assert_eq!(client.get("/greeting").await.unwrap().data.as_deref(), Some(&b"hello"[..]));
}

#[tokio::test]
async fn strict_connection_errors_have_the_cause_and_the_remedy() {
    let authority = CertificateAuthority::new();
    let other = CertificateAuthority::new();
    let server = start_server(&authority.issue("quorate.example"), &[]);
    let server_without_tls = Server::start();
    let check = |arguments: &[&str], part: &str| {
        let began = Instant::now();
        let output = run_cli(&[arguments, &["get", "/"]].concat());
        assert!(output.code == 6 && output.stderr.contains(part), "{arguments:?}: {output:?}");
        assert!(!output.stderr.contains("is a server running"), "{output:?}");
        strict::at_most(part, began.elapsed(), Duration::from_secs(5));
    };
    let url = grpc_url(&server);
    let ca = authority.ca();
    let other_ca = other.ca();
    let ca = path_text(&ca);
    let other_ca = path_text(&other_ca);
    check(&["--server", &url, "--ca", other_ca], "an authority that is not trusted");
    check(&["--server", &url, "--ca", ca], "not for 127.0.0.1, but for quorate.example");
    check(&["--server", &url, "--ca", "/nonexistent.pem"], "/nonexistent.pem");
    check(&["--server", server.address("grpc")], "the server requires TLS: write https://");
    check(&["--server", server_without_tls.address("grpc"), "--ca", ca], "the server does not use TLS");
    check(&["--server", &format!("https://{}", server.address("http")), "--ca", ca], "but for quorate.example");
    let with_server_name = run_cli(&["--server", &url, "--ca", ca, "--server-name", "quorate.example", "get", "/"]);
    assert_eq!(with_server_name.code, 0, "{with_server_name:?}");
    let without_key = run_cli(&["--server", &url, "--cert", ca, "get", "/"]);
    assert!(without_key.code == 2 && without_key.stderr.contains("--key"), "{without_key:?}");
    // An HTTP request without TLS gets a response with the remedy.
    let response = run_curl(&[&format!("http://{}/readyz", server.address("http"))]);
    assert!(response.stdout.contains("use https://"), "{response:?}");
    // A client without `fail_fast` retries until its timeout, and then reports the last error. If the timeout expires
    // during a connection attempt, the client reports a timeout instead.
    let retrying =
        Client::builder().addresses([server.address("grpc")]).request_timeout(Duration::from_secs(1)).build();
    let error = wait::until("an error other than a timeout", async || {
        retrying.get("/").await.err().filter(|error| error.reason() != Reason::Timeout)
    })
    .await;
    assert_eq!(error.reason(), Reason::Unreachable);
    assert!(error.message().contains("https://"), "{error}");
}

#[tokio::test]
async fn server_with_a_client_ca_refuses_clients_without_a_certificate() {
    let authority = CertificateAuthority::new();
    let client_authority = CertificateAuthority::new();
    let files = authority.issue(HOST);
    let client_files = client_authority.issue("alice");
    let client_ca = client_authority.ca();
    // With client certificates required, the server may listen on all addresses.
    let server = start_server(&files, &["--tls-client-ca", path_text(&client_ca), "--http", "0.0.0.0:0"]);
    let ca = authority.ca();
    let address = grpc_url(&server);
    let anonymous = ["--server", address.as_str(), "--ca", path_text(&ca)];
    let authenticated =
        [&anonymous[..], &["--cert", path_text(&client_files.cert), "--key", path_text(&client_files.key)]].concat();
    let refused = run_cli(&[&anonymous[..], &["get", "/"]].concat());
    assert!(refused.code == 6 && refused.stderr.contains("give a certificate and its key"), "{refused:?}");
    let untrusted = authority.issue("stranger");
    let untrusted_arguments =
        [&anonymous[..], &["--cert", path_text(&untrusted.cert), "--key", path_text(&untrusted.key), "get", "/"]]
            .concat();
    let refused = run_cli(&untrusted_arguments);
    assert!(refused.code == 6 && refused.stderr.contains("certificate (`cert`)"), "{refused:?}");
    let created = run_cli(&[&authenticated[..], &["create", "/greeting", "hello"]].concat());
    assert_eq!(created.code, 0, "{created:?}");
    let identities = run_cli(&[&authenticated[..], &["whoami"]].concat());
    assert_eq!(
        (identities.code, identities.stdout.as_str()),
        (0, "ip: 127.0.0.1\nx509: CN=alice,O=Example\\, Inc.\n"),
        "{identities:?}"
    );
    let port = server.address("http").rsplit(':').next().unwrap();
    let url = format!("https://{HOST}:{port}/v1/znodes/greeting");
    assert_ne!(run_curl(&["--cacert", path_text(&ca), &url]).code, 0);
    let response = run_curl(&[
        "--cacert",
        path_text(&ca),
        "--cert",
        path_text(&client_files.cert),
        "--key",
        path_text(&client_files.key),
        &url,
    ]);
    assert_eq!((response.code, response.stdout.as_str()), (0, "hello"), "{response:?}");
    // The gateway inside the server has no identity, and does not forward that of its client.
    let whoami = url.replace("znodes/greeting", "whoami");
    let identities = run_curl(&[
        "--cacert",
        path_text(&ca),
        "--cert",
        path_text(&client_files.cert),
        "--key",
        path_text(&client_files.key),
        &whoami,
    ]);
    assert_eq!(identities.stdout, r#"{"identities":[]}"#);

    // The gateway connects to the server with the certificate of `alice`, and serves HTTPS with another certificate.
    let tls = ["--tls-cert", path_text(&files.cert), "--tls-key", path_text(&files.key)];
    let without_identity = Gateway::start(&[&address], &authenticated[2..]);
    assert_eq!(without_identity.rest().get("/v1/whoami").await.unwrap().body, r#"{"identities":[]}"#);
    let gateway = Gateway::start(&[&address], &[&authenticated[2..], &tls, &["--lend-identity"]].concat());
    let url = format!("https://{}/v1/znodes/greeting", gateway.address());
    let response = run_curl(&["--cacert", path_text(&ca), &url]);
    assert_eq!((response.code, response.stdout.as_str()), (0, "hello"), "{response:?}");
    let identities = run_curl(&["--cacert", path_text(&ca), &url.replace("znodes/greeting", "whoami")]);
    assert!(identities.stdout.contains("CN=alice"), "not the identity of the gateway: {identities:?}");
}

/// ZooKeeper's servers accept all these certificates.
#[tokio::test]
async fn client_certificates_of_zookeeper_work() {
    let authority = CertificateAuthority::new();
    let stranger = CertificateAuthority::new();
    let own = authority.self_signed("own", "own");
    let any_purpose =
        authority.issue_with("any", |certificate| certificate.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any]);
    let without_subject =
        authority.issue_with("nameless", |certificate| certificate.distinguished_name = DistinguishedName::new());
    let trusted = authority.dir().join("trusted.pem");
    let auth_file = authority.dir().join("auth.toml");
    fs::write(&trusted, format!("{}{}", authority.pem(), fs::read_to_string(&own.cert).unwrap())).unwrap();
    fs::write(&auth_file, "anonymous = ['znode:read']").unwrap();
    let files = authority.issue(HOST);
    let mut arguments = vec!["--tls-client-ca", path_text(&trusted), "--auth", path_text(&auth_file)];
    arguments.extend(["--zookeeper-tls", "127.0.0.1:0"]);
    let server = start_server(&files, &arguments);
    let ca = authority.ca();
    let address = grpc_url(&server);
    for (certificate, identity) in [
        (&own, "x509: CN=own,O=Example\\, Inc.\n"),
        (&any_purpose, "x509: CN=any,O=Example\\, Inc.\n"),
        (&without_subject, "x509: DNS=nameless\n"),
    ] {
        let tls =
            ["--ca", path_text(&ca), "--cert", path_text(&certificate.cert), "--key", path_text(&certificate.key)];
        let output = run_cli(&[&["--server", &address], &tls[..], &["whoami"]].concat());
        assert!(output.code == 0 && output.stdout.contains(identity), "{certificate:?}: {output:?}");
    }

    // Every API logs why it refuses a certificate.
    let untrusted = stranger.issue("stranger");
    for (api, address) in [("gRPC", "grpc"), ("HTTP", "http"), ("ZooKeeper", "zookeeper_tls")] {
        let url = format!("https://{}/", server.address(address));
        let certificate = ["--cert", path_text(&untrusted.cert), "--key", path_text(&untrusted.key)];
        assert_ne!(run_curl(&[&["--cacert", path_text(&ca)], &certificate[..], &[&url]].concat()).code, 0);
        wait_for_log(&server, &format!("TLS handshake refused api=\"{api}\""), 1).await;
    }
    assert_eq!(server.log().matches("no trusted authority has signed it").count(), 3, "{}", server.log());
}

/// The manual of ZooKeeper creates such certificates for the servers of an ensemble.
#[tokio::test]
async fn servers_with_self_signed_certificates_and_common_names_form_an_ensemble() {
    let authority = CertificateAuthority::new();
    let certificates = ["one", "two"].map(|name| authority.self_signed(name, "localhost"));
    let trusted = authority.dir().join("trusted.pem");
    fs::write(&trusted, certificates.each_ref().map(|files| fs::read_to_string(&files.cert).unwrap()).concat())
        .unwrap();
    let members = [1, 2].map(|id| format!("{id}=localhost:{}", free_address().port())).join(",");
    let servers = [1, 2].map(|id| {
        let CertificateFiles { cert, key } = &certificates[id - 1];
        let id = id.to_string();
        let mut arguments = vec!["--server-id", &id, "--member", &members, "--peer-tls-ca", path_text(&trusted)];
        arguments.extend(["--peer-tls-cert", path_text(cert), "--peer-tls-key", path_text(key)]);
        let arguments = arguments.into_iter().map(str::to_owned).collect();
        Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
    });
    let created = async {
        let client = Client::builder().addresses([servers[0].address("grpc")]).request_timeout(WAIT_MAX).build();
        client.create("/greeting", "hello").await
    };
    assert!(created.await.is_ok(), "{}", servers[0].log());
}

/// Follows the steps of the manual.
#[tokio::test]
async fn tls_is_turned_on_between_running_servers() {
    let authority = CertificateAuthority::new();
    let CertificateFiles { cert, key } = authority.issue("127.0.0.1");
    let members = [1, 2, 3].map(|id| format!("{id}={}", free_address())).join(",");
    let settings = authority.dir().join("quorate.toml");
    fs::write(&settings, "").unwrap();
    let mut servers = Vec::from(["1", "2", "3"].map(|id| {
        let grpc = free_address().to_string();
        let arguments = ["--server-id", id, "--member", &members, "--grpc", &grpc, "--config", path_text(&settings)];
        Server::start_with(ServerOptions { arguments: arguments.map(str::to_owned).into(), ..ServerOptions::default() })
    }));
    let addresses: Vec<String> = servers.iter().map(|server| server.address("grpc").to_owned()).collect();
    let client = Client::builder().addresses(&addresses).request_timeout(WAIT_MAX).build();
    let session = client.open_session(WAIT_MAX).await.unwrap();
    session.create("/held", "").mode(quorate_client::CreateMode::Ephemeral).await.unwrap();
    let leader = servers.remove(client.status().await.unwrap().leader_id as usize - 1);
    servers.push(leader);

    let ca = authority.ca();
    fs::write(&settings, format!("peer_tls_cert = {cert:?}\npeer_tls_key = {key:?}\npeer_tls_ca = {ca:?}")).unwrap();
    for index in 0..servers.len() {
        servers[index].stop();
        servers[index].restart();
        session.create(format!("/after-{index}"), "").await.unwrap();
        if index == 0 {
            for (server, cause) in [(&servers[0], "does not use TLS, but this"), (&servers[2], "uses TLS, but this")] {
                server.wait_for_log(cause).await;
                wait::until_blocking(cause, || {
                    let status = run_cli(&["--server", server.address("grpc"), "status"]).stdout;
                    if status.contains(cause) && !status.contains("start it") { Ok(()) } else { Err(status) }
                });
            }
        }
    }
    for address in addresses {
        let client = Client::builder().addresses([address]).request_timeout(WAIT_MAX).build();
        client.sync().await.unwrap();
        for path in ["/held", "/after-0", "/after-1", "/after-2"] {
            client.get(path).await.unwrap();
        }
    }
}

#[test]
fn server_with_invalid_certificates_does_not_start() {
    let authority = CertificateAuthority::new();
    let data = tempfile::tempdir().unwrap();
    let files = authority.issue(HOST);
    let other = authority.issue("other");
    for (cert, key, part) in [
        ("/nonexistent.pem", path_text(&files.key), "/nonexistent.pem"),
        (path_text(&files.cert), path_text(&other.key), "does not match the certificate"),
        (path_text(&files.key), path_text(&files.key), "has no certificate"),
    ] {
        let listeners = ["--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0", "--zookeeper", "127.0.0.1:0"];
        let arguments = [&["serve", "--data-dir", path_text(data.path())], &listeners[..]].concat();
        let output = run_cli(&[&arguments[..], &["--tls-cert", cert, "--tls-key", key]].concat());
        assert!(output.code == 70 && output.stderr.contains(part), "{output:?}");
        let output = run_cli(&[&arguments[..], &["--tls-cert", cert, "--tls-key", key, "--check"]].concat());
        assert!(output.code == 70 && output.stderr.contains(part), "{output:?}");
        assert!(output.stdout.contains("data_dir="), "{output:?}");
    }
}

/// Pause of a client between two requests.
const REQUEST_PAUSE: Duration = Duration::from_millis(20);

/// Clients that send requests while the certificates of a server are replaced. They trust the authorities of the old
/// and of the new certificates.
struct Load {
    stop: Arc<AtomicBool>,
    /// Number of completed requests of each client.
    completed: [Arc<AtomicU64>; 3],
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Load {
    fn start(server: &Server, trusted: &str) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        let completed = [(); 3].map(|()| Arc::new(AtomicU64::new(0)));
        let tls = Tls::new().ca_file(trusted);
        let persistent = client(server, tls.clone());
        let address = grpc_url(server);
        let url = format!("https://{}/v1/znodes/busy", server.address("http"));
        let trusted = trusted.to_owned();
        let [writes, connects, requests] = completed.clone();
        let [writer_stop, connector_stop, curl_stop] = [(); 3].map(|()| Arc::clone(&stop));
        let tasks = vec![
            tokio::spawn(async move {
                while !writer_stop.load(Ordering::Relaxed) {
                    persistent.set("/busy", "written").await.expect("the existing connection works");
                    writes.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(REQUEST_PAUSE).await;
                }
            }),
            tokio::spawn(async move {
                while !connector_stop.load(Ordering::Relaxed) {
                    let new_client = Client::builder().addresses([address.as_str()]).tls(tls.clone()).fail_fast(true);
                    new_client.request_timeout(WAIT_MAX).build().get("/busy").await.expect("a new connection works");
                    connects.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(REQUEST_PAUSE).await;
                }
            }),
            tokio::task::spawn_blocking(move || {
                while !curl_stop.load(Ordering::Relaxed) {
                    let response = run_curl(&["--cacert", &trusted, "--fail", &url]);
                    assert_eq!(response.code, 0, "{response:?}");
                    requests.fetch_add(1, Ordering::Relaxed);
                    std::thread::sleep(REQUEST_PAUSE);
                }
            }),
        ];
        Load { stop, completed, tasks }
    }

    /// Waits until every client has completed some more requests.
    async fn wait_for_progress(&self) {
        let counts = || self.completed.each_ref().map(|count| count.load(Ordering::Relaxed));
        let before = counts();
        wait::until("requests of all clients", async || {
            counts().iter().zip(before).all(|(now, then)| *now >= then + 3)
        })
        .await;
    }

    async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            task.await.expect("no request has failed");
        }
    }
}

/// Waits until the server's log contains a text at least `times` times.
async fn wait_for_log(server: &Server, text: &str, times: usize) {
    wait::until(text, async || server.log().matches(text).count() >= times).await;
}

#[tokio::test]
async fn certificates_are_replaced_under_load_without_failed_requests() {
    let before = CertificateAuthority::new();
    let after = CertificateAuthority::new();
    let files = before.issue(HOST);
    let server = start_server(&files, &[]);
    let trusted = before.dir().join("both.pem");
    fs::write(&trusted, format!("{}{}", before.pem(), after.pem())).unwrap();
    client(&server, Tls::new().ca_file(&trusted)).create("/busy", "first").await.unwrap();
    let load = Load::start(&server, path_text(&trusted));
    load.wait_for_progress().await;

    let client_trusting = |authority: &CertificateAuthority| {
        let client = Client::builder().addresses([grpc_url(&server)]).tls(Tls::new().ca_file(authority.ca()));
        client.fail_fast(true).build()
    };
    assert!(client_trusting(&before).get("/busy").await.is_ok());
    // Both the gRPC and the HTTP API log that they use new certificates.
    after.reissue(HOST, &files);
    wait_for_log(&server, "new certificates in use", 2).await;
    assert!(client_trusting(&after).get("/busy").await.is_ok());
    assert_eq!(client_trusting(&before).get("/busy").await.unwrap_err().reason(), Reason::Unreachable);
    load.wait_for_progress().await;

    // If the new certificates are invalid, both APIs log an error and keep the previous certificates.
    fs::write(&files.cert, "not a certificate").unwrap();
    wait_for_log(&server, "cannot use a changed file", 2).await;
    assert!(server.log().contains(path_text(&files.cert)), "{}", server.log());
    assert!(client_trusting(&after).get("/busy").await.is_ok());
    load.wait_for_progress().await;

    before.reissue(HOST, &files);
    wait_for_log(&server, "new certificates in use", 4).await;
    assert!(client_trusting(&before).get("/busy").await.is_ok());
    load.wait_for_progress().await;
    load.stop().await;
}

#[test]
fn location_is_absolute_unless_the_request_shows_a_proxy() {
    let authority = CertificateAuthority::new();
    let plain = Server::start();
    let encrypted = start_server(&authority.issue(HOST), &[]);
    let http = format!("http://{}", plain.address("http"));
    let https = format!("https://{}", encrypted.address("http"));
    let ca = authority.ca();
    let check = |base: &str, options: &[&str], prefix: &str| {
        let url = format!("{base}/v1/znodes/item-?mode=sequential");
        let created = run_curl(&[&["--cacert", path_text(&ca), "--include", "-X", "POST", &url], options].concat());
        assert!(created.stdout.contains(&format!("location: {prefix}/znodes/item-0")), "{options:?}: {created:?}");
    };
    // A mapped port, such as that of a container, is no proxy.
    let other_port = "Host: 127.0.0.1:8443";
    for base in [&http, &https] {
        check(base, &[], "/v1");
        check(base, &["--header", other_port], "/v1");
    }
    check(&https, &["--no-alpn"], "/v1");
    for header in ["Forwarded: for=192.0.2.1", "X-Forwarded-Proto: https", "Via: 1.1 proxy"] {
        check(&http, &["--header", header], "..");
    }
    check(&http, &["--http1.0"], "..");
    // nginx and HAProxy, as `conf/proxies` configures them.
    check(&https, &["--no-alpn", "--header", other_port], "..");
    check(&https, &["--no-alpn", "--header", "Host: localhost"], "..");
}
