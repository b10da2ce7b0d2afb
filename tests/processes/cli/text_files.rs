//! The text files of users are read in the encodings of editors and shells on Windows, too.

use std::fs;
use std::path::Path;

use quorate_tests::harness::{CertificateAuthority, Server, ServerOptions};

use super::{Cli, program, run_to_end};
use crate::security::auth_files::AuthFiles;

const JAAS: &str = "Server {\n  org.apache.zookeeper.server.auth.DigestLoginModule required user_bob=\"word\";\n};\n";

const ENCODINGS: [fn(&str) -> Vec<u8>; 3] = [
    |text| format!("\u{feff}{text}").into_bytes(),
    |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
];

/// Writes a file, and returns its path.
fn save(file: &Path, text: &str, encode: fn(&str) -> Vec<u8>) -> String {
    fs::write(file, encode(&text.replace('\n', "\r\n"))).unwrap();
    file.to_str().unwrap().to_owned()
}

fn save_again(file: &Path, encode: fn(&str) -> Vec<u8>) -> String {
    save(file, &fs::read_to_string(file).unwrap(), encode)
}

#[test]
fn settings_keys_certificates_and_tokens_are_read() {
    for encode in ENCODINGS {
        let files = AuthFiles::create();
        let authority = CertificateAuthority::new();
        let dir = files.dir();
        let certificate = authority.issue("127.0.0.1");
        let pem =
            [&certificate.cert, &certificate.key, &authority.ca(), &dir.join("local.key"), &dir.join("local.pub")];
        let [cert, key, ca, ..] = pem.map(|file| save_again(file, encode));
        save(&dir.join("jaas.conf"), JAAS, encode);
        let auth = format!("sasl_users = \"jaas.conf\"\n{}", fs::read_to_string(dir.join("auth.toml")).unwrap());
        let auth = save(&dir.join("auth.toml"), &auth, encode);
        let settings = format!("auth = {auth:?}\ntls_cert = {cert:?}\ntls_key = {key:?}\n");
        let arguments = vec!["--config".to_owned(), save(&dir.join("quorate.toml"), &settings, encode)];
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });

        let token = format!("{}\n", files.mint("--subject olga --scope super"));
        let cli = Cli::at(&format!("https://{}", server.address("grpc")));
        let token_file = save(&dir.join("token"), &token, encode);
        let run = |arguments: &[&str], input: &str| {
            let output =
                cli.run_with(&[arguments, &["--ca", &ca, "--token-file", &token_file]].concat(), &encode(input));
            assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
            output.stdout
        };
        run(&["multi"], "create /a größer\r\n");
        run(&["import", "-", "--to", "/b"], &run(&["export", "/a"], ""));
        assert!(run(&["shell"], "get /b\r\n").starts_with("größer"));
        let inspected = run_to_end(program(&["token", "inspect"]), &encode(&token));
        assert!(inspected.stdout.contains("olga"), "{inspected:?}");
    }
}

#[test]
fn files_of_zookeeper_are_read() {
    for encode in ENCODINGS {
        let dir = tempfile::tempdir().unwrap();
        let save = |name: &str, text: &str| save(&dir.path().join(name), text, encode);
        save("myid", "2\n");
        let servers = save("servers", "server.2=127.0.0.1:2888:3888\nserver.3=127.0.0.1:2889:3889\n");
        let data_dir = dir.path().display();
        let config = save("zoo.cfg", &format!("dataDir={data_dir}\nclientPort=2181\ndynamicConfigFile={servers}\n"));
        let checked = run_to_end(program(&["serve", "--check", "--config", &config]), b"");
        assert!(checked.code == 0 && checked.stdout.contains("server_id=2\n"), "{checked:?}");
    }
}
