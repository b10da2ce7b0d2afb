//! The Rust library connects as the variables of the command line say.

use std::process::Command;

use quorate_tests::harness::{CertificateAuthority, Server, ServerOptions};

use crate::security::auth_files::AuthFiles;

#[test]
fn variables_choose_server_certificates_and_caller() {
    let files = AuthFiles::create();
    let authority = CertificateAuthority::new();
    let issued = authority.issue("quorate.test");
    let token_file = files.dir().join("token");
    let [ca, cert, key, token_file] =
        [authority.ca(), issued.cert, issued.key, token_file].map(|it| it.display().to_string());
    let tls = ["--tls-cert", &cert, "--tls-key", &key, "--tls-client-ca", &ca].map(str::to_owned);
    let arguments = [files.server_arguments(), tls.into()].concat();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let token = files.mint("--subject alice --scope cluster:read");
    std::fs::write(&token_file, format!("{token}\r\n")).unwrap();
    let usual = [
        ("SERVER", server.address("grpc")),
        ("SERVER_NAME", "quorate.test"),
        ("CA", &ca),
        ("CERT", &cert),
        ("KEY", &key),
        ("TOKEN_FILE", &token_file),
        ("TOKEN", "unused"),
    ];
    for (changes, expected) in [
        (&[][..], "/alice"),
        (&[("TOKEN_FILE", ""), ("TOKEN", &token)], "/alice"),
        (&[("TENANT", "shop")], "tenant"),
        (&[("KEY", "")], "QUORATE_KEY"),
        (&[("PASSWORD_FILE", &token_file)], "NAME:PASSWORD"),
    ] {
        let variables = usual.iter().chain(changes).map(|(name, value)| (format!("QUORATE_{name}"), value));
        let output = Command::new(env!("CARGO_BIN_EXE_recipes-client")).envs(variables).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(printed.contains(expected) && !printed.contains(&token), "{expected}: {printed}");
    }
}
