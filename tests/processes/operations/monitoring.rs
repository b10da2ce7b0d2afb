//! Monitoring from outside: probes and metrics without credentials, metrics for ZooKeeper's dashboards, and reports to
//! a service manager.

use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Stdio;

use http::{Method, StatusCode};
use quorate_client::Client;
use quorate_tests::harness::{
    CertificateAuthority, RestClient, Server, ServerOptions, WAIT_MAX, free_address, send_signal, wait,
};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};
use tokio::process::Command;

/// Number of idle connections of one client: more than the health listener accepts from all clients.
const IDLE_CONNECTIONS: usize = 30;

fn start(arguments: &[&str]) -> Server {
    let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
    Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

#[tokio::test]
async fn health_needs_no_certificate() {
    let authority = CertificateAuthority::new();
    let certificate = authority.issue("127.0.0.1");
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    let [cert, key, ca] = [text(&certificate.cert), text(&certificate.key), text(&authority.ca())];
    let tls = ["--tls-cert", &cert, "--tls-key", &key, "--tls-client-ca", &ca];
    let server = start(&[&tls[..], &["--health", "127.0.0.1:0"]].concat());
    let rest = RestClient::new(server.address("health"));
    // A kubelet sends the address of the pod as the `Host` header.
    for (target, part) in [("/livez", "ok\n"), ("/readyz", "ready\n"), ("/metrics", "quorate_serving 1\n")] {
        let response = rest.send(Method::GET, target, &[("host", "10.1.2.3:7183")], "").await.unwrap();
        assert!(response.status == 200 && String::from_utf8_lossy(&response.body).contains(part), "{response:?}");
        // Probes must not use up the connections.
        assert_eq!(response.header("connection") == "close", target != "/metrics", "{response:?}");
    }
    for (method, target) in [(Method::GET, "/v1/znodes/"), (Method::PUT, "/v1/znodes/a"), (Method::GET, "/commands")] {
        assert_eq!(rest.send(method, target, &[], "").await.unwrap().status, StatusCode::NOT_FOUND, "{target}");
    }
    let probe = Client::builder().addresses([server.address("health")]).request_timeout(WAIT_MAX).build();
    assert!(probe.is_serving().await.unwrap());
}

#[tokio::test]
async fn one_client_does_not_keep_the_probes_of_others_out() {
    let server = start(&["--health", "127.0.0.1:0"]);
    let address: SocketAddr = server.address("health").parse().unwrap();
    let mut idle = Vec::new();
    for _ in 0..IDLE_CONNECTIONS {
        idle.push(TcpStream::connect(address).await.unwrap());
    }
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let mut probe = socket.connect(address).await.unwrap();
    probe.write_all(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    let mut response = String::new();
    probe.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
}

#[tokio::test]
async fn metrics_have_zookeepers_names() {
    let server = start(&["--zookeeper-metrics", "127.0.0.1:0"]);
    let rest = RestClient::new(server.address("zookeeper_metrics"));
    let response = rest.get("/metrics").await.unwrap();
    assert_eq!(response.header("content-type"), "text/plain; version=0.0.4; charset=utf-8");
    let text = String::from_utf8(response.body.to_vec()).unwrap();
    for part in [
        "\n# TYPE znode_count gauge\nznode_count ",
        "\n# TYPE looking_count counter\nlooking_count 1\n",
        "\n# TYPE fsynctime summary\nfsynctime{quantile=\"0.5\"} ",
        "\nreadlatency{quantile=\"0.99\"} NaN\nreadlatency_count 0\nreadlatency_sum 0\n",
        "\nprocess_cpu_seconds_total ",
    ] {
        assert!(text.contains(part), "{part:?} is missing in\n{text}");
    }
    assert_eq!(rest.get("/livez").await.unwrap().status, StatusCode::NOT_FOUND);
}

/// A socket that receives the reports of a server.
struct ServiceManager {
    socket: UnixDatagram,
    dir: TempDir,
}

impl ServiceManager {
    fn new() -> ServiceManager {
        let dir = tempfile::tempdir().unwrap();
        let socket = UnixDatagram::bind(dir.path().join("notify")).unwrap();
        socket.set_read_timeout(Some(WAIT_MAX)).unwrap();
        ServiceManager { socket, dir }
    }

    fn start(&self, arguments: &[&str]) -> Server {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let path = self.dir.path().join("notify").to_str().unwrap().to_owned();
        let environment = vec![("NOTIFY_SOCKET".to_owned(), path)];
        Server::start_with(ServerOptions { arguments, environment, ..ServerOptions::default() })
    }

    /// Receives reports until one contains this text.
    fn wait_for(&self, text: &str) {
        let mut buffer = [0; 4_096];
        wait::until_blocking(&format!("the report {text:?}"), || {
            self.socket.recv(&mut buffer).is_ok_and(|length| String::from_utf8_lossy(&buffer[..length]).contains(text))
        });
    }
}

#[test]
fn service_manager_knows_the_state_of_the_server() {
    let service_manager = ServiceManager::new();
    let mut server = service_manager.start(&[]);
    for report in ["EXTEND_TIMEOUT_USEC=", "READY=1", "STATUS=serving"] {
        service_manager.wait_for(report);
    }
    server.stop();
    service_manager.wait_for("STOPPING=1");

    // `READY=1` means that the ports are open, so a server without a quorum sends it, too. Its status names the missing
    // server.
    let [own, missing] = [free_address(), free_address()];
    let _server = service_manager.start(&["--server-id", "1", "--member", &format!("1={own},2={missing}")]);
    service_manager.wait_for("READY=1");
    service_manager.wait_for(&format!("server 2 ({missing})"));
}

/// Sends SIGHUP to a server, which must continue to serve requests.
async fn check_hangup(mut server: Server) {
    send_signal(server.pid(), "HUP");
    server.wait_for_log("SIGHUP ignored").await;
    assert_eq!(server.rest().get("/livez").await.unwrap().status, StatusCode::OK);
    server.stop();
}

#[tokio::test]
async fn hangup_does_not_end_the_server() {
    check_hangup(Server::start()).await;
}

#[tokio::test]
async fn server_that_was_started_with_hangup_ignored_outlives_its_terminal() {
    // This program opens a terminal, and closes it when it ends.
    let mut terminal = Command::new("script")
        .args(["-qc", "tty; exec sleep 600", "/dev/null"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut output = BufReader::new(terminal.stdout.take().unwrap()).lines();
    let path = output.next_line().await.unwrap().unwrap();
    let start = format!("trap '' HUP; exec \"$@\" < {}", path.trim());
    let wrapper = ["sh", "-c", &start, "sh"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { wrapper, ..ServerOptions::default() });
    terminal.kill().await.unwrap();
    check_hangup(server).await;
}
