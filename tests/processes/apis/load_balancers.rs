//! What load balancers expect of the gRPC port with their defaults.

use std::io::{BufRead as _, BufReader, Write as _};
use std::time::Duration;

use crate::security::auth_files::AuthFiles;

#[test]
fn unknown_service_needs_no_token_and_an_idle_connection_stays() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let socket = std::net::TcpStream::connect(server.address("grpc")).unwrap();
    let mut lines = BufReader::new(&socket).lines().map(Result::unwrap);
    let mut status_of = |path: &str| {
        write!(&socket, "POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/grpc-web\r\n\r\n")
            .unwrap();
        lines.find_map(|line| line.strip_prefix("grpc-status: ").map(str::to_owned)).unwrap()
    };
    assert_eq!(status_of("/AWS.ALB/healthcheck"), "12");
    // Longer than a new connection may be silent.
    std::thread::sleep(Duration::from_secs(11));
    assert_eq!(status_of("/quorate.v1.ZnodeService/Get"), "16");
}
