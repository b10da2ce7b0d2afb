//! Tests of the sources of settings, and of the errors for invalid ones.

use std::io::Write;

use clap::{Args, Command, FromArgMatches};
use quorate_peers::NameCheck;

use super::*;

pub(super) fn parse_flags(arguments: &[&str]) -> Settings {
    let command = Settings::augment_args(Command::new("serve"));
    let matches = command.try_get_matches_from([&["serve"], arguments].concat()).unwrap();
    Settings::from_arg_matches(&matches).unwrap()
}

fn write_file(text: &str) -> tempfile::NamedTempFile {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file
}

pub(super) fn resolve(arguments: &[&str]) -> Result<Config, String> {
    parse_flags(arguments).resolve(std::iter::empty()).map_err(|error| error.to_string())
}

fn resolve_file(text: &str, arguments: &[&str]) -> Result<Config, String> {
    let file = write_file(text);
    let path = file.path().to_str().unwrap();
    resolve(&[&["--config", path], arguments].concat())
}

#[test]
fn zookeeper_config_gives_only_the_rules_for_clients() {
    let zoo_cfg = write_file(
        "dataDir=/missing\nclientPort=12181\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nsslQuorum=true\n\
         quorum.auth.enableSasl=true\nmaxClientCnxns=0\n4lw.commands.whitelist=ruok\nsessionRequireClientSASLAuth=true\n\
         metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    );
    let text = format!("zookeeper_config = {:?}\nzookeeper_words = ['mntr']", zoo_cfg.path());
    let config = resolve_file(&text, &["-Dzookeeper.skipACL=yes"]).unwrap();
    let api = &config.zookeeper.api;
    let plain = resolve(&[]).unwrap();
    assert_eq!((api.connections_per_address_max, api.tick_ms, config.enforce_quotas), (0, 3_000, false));
    assert!(api.skips_acls && api.words.allow("mntr") && !api.words.allow("ruok"));
    assert_eq!(api.logins.required_schemes, ["sasl"]);
    assert_eq!((config.zookeeper.plain_address, config.zookeeper.metrics), (plain.zookeeper.plain_address, None));
    assert_eq!((config.data_dir, config.ensemble), (plain.data_dir, None));

    let other = write_file("maxClientCnxns=0");
    assert!(resolve(&["--zookeeper-config", other.path().to_str().unwrap()]).unwrap_err().contains("dataDir"));
    assert!(resolve(&["--follow-zookeeper", "a:2888"]).unwrap().warnings[0].contains("set zookeeper_config"));
}

#[test]
fn zookeeper_config_leaves_own_certificates_alone() {
    let zoo_cfg = write_file("dataDir=/missing\nssl.keyStore.location=/its.jks\nssl.trustStore.location=/its-ca.jks");
    let own = "--zookeeper-tls 127.0.0.1:2281 --tls-cert c.pem --tls-key k.pem --server-id 1 --member 1=127.0.0.1:7182 \
               -Dzookeeper.sslQuorum=true -Dzookeeper.ssl.quorum.keyStore.location=/peer.pem \
               -Dzookeeper.ssl.quorum.trustStore.location=/ca.pem";
    let own: Vec<&str> = own.split(' ').collect();
    let plain = resolve(&own).unwrap();
    let config = resolve(&[&own[..], &["--zookeeper-config", zoo_cfg.path().to_str().unwrap()]].concat()).unwrap();
    assert!(format!("{:?}", config.ensemble).contains("/peer.pem"));
    assert_eq!(config.zookeeper.encrypted, plain.zookeeper.encrypted);
}

#[test]
fn listens_on_loopback_by_default() {
    let config = resolve(&[]).unwrap();
    assert_eq!(config.http.to_string(), "127.0.0.1:7180");
    assert_eq!(config.grpc.to_string(), "127.0.0.1:7181");
    assert_eq!(config.data_dir, Path::new("quorate-data"));
    assert_eq!(config.print_addresses, PrintAddresses::Text);
}

#[test]
fn flags_override_file_and_file_overrides_defaults() {
    let text = "http = \"127.0.0.1:1\"\ngrpc = \"127.0.0.1:2\"\nwatch_bytes = \"2MiB\"\nsegment_bytes = 2097152\n";
    let config = resolve_file(text, &["--grpc", "127.0.0.1:3"]).unwrap();
    assert_eq!((config.http.port(), config.grpc.port()), (1, 3));
    assert_eq!(config.outbox.watch_bytes_max, 2 << 20);
    assert_eq!((config.segment_bytes, config.snapshot_bytes), (Some(2 << 20), None));
    assert_eq!(config.outbox.bytes_max, OutboxLimits::default().bytes_max);
}

#[test]
fn member_flag_has_one_server_or_several() {
    let members = |arguments: &[&str]| parse_flags(arguments).member.unwrap();
    let together = members(&["--member", "1=a:1,2=b:1,3=c:1"]);
    assert_eq!(members(&["--member", "1=a:1", "--member", "2=b:1", "--member=3=c:1"]), together);
    assert_eq!(members(&["--member", "3=c:1", "--member", "1=a:1,2=b:1"]), together);
    assert_eq!(parse_flags(&[]).member, None);
    let command = Settings::augment_args(Command::new("serve"));
    let matches = command.try_get_matches_from(["serve", "--member", "1=a:1", "--member", "1=b:1"]).unwrap();
    assert!(Settings::from_arg_matches(&matches).unwrap_err().to_string().contains("server 1 is listed twice"));
}

#[test]
fn lists_in_a_file_may_have_the_form_of_the_flag() {
    for value in ["\"ruok, mntr\"", "[\"ruok\", \"mntr\"]"] {
        // Editors on Windows begin a file with a byte order mark.
        let config = resolve_file(&format!("\u{feff}zookeeper_words = {value}"), &[]).unwrap();
        assert!(["ruok", "mntr"].iter().all(|word| config.zookeeper.api.words.allow(word)), "{value}");
        assert!(!config.zookeeper.api.words.allow("wchp"), "{value}");
    }
    let config = resolve_file("cors_origins = \"https://a.example,https://b.example\"", &[]).unwrap();
    assert_eq!(config.cors_origins, ["https://a.example", "https://b.example"]);
    assert!(resolve_file("http_hosts = 7", &[]).unwrap_err().contains("a list of texts"));
}

#[test]
fn unknown_key_error_names_nearest_key() {
    let error = resolve_file("data_dri = \"x\"", &[]).unwrap_err();
    assert!(error.ends_with("there is no setting \"data_dri\"; did you mean data_dir?"), "{error}");
    let error = resolve_file("typo = 1", &[]).unwrap_err();
    assert!(error.ends_with("there is no setting \"typo\""), "{error}");
    let error = resolve_file("config = \"x\"", &[]).unwrap_err();
    assert!(error.contains("\"config\""), "{error}");
}

#[test]
fn initialize_is_a_flag_only() {
    let members = ["--server-id", "1", "--member", "1=127.0.0.1:0,2=127.0.0.1:1"];
    let initializes = |config: Config| config.ensemble.unwrap().initialize;
    assert!(!initializes(resolve(&members).unwrap()));
    assert!(initializes(resolve(&[&members[..], &["--initialize"]].concat()).unwrap()));
    let error = resolve_file("initialize = true", &members).unwrap_err();
    assert!(error.contains("\"initialize\""), "{error}");
}

#[test]
fn sync_limit_has_time_for_the_longest_txn() {
    let members = ["--server-id", "1", "--member", "1=127.0.0.1:0,2=127.0.0.1:1,3=127.0.0.1:2"];
    let check = |arguments: &[&str], expected_ms| {
        let config = resolve(&[&members[..], arguments].concat()).unwrap();
        assert_eq!(config.ensemble.unwrap().timing.sync_limit_ms, expected_ms, "{arguments:?}");
    };
    check(&[], 500);
    check(&["--zookeeper-message-bytes", "1MiB", "--sync-limit-ms", "200"], 200);
    // 17 MiB to two servers.
    check(&["--zookeeper-message-bytes", "16MiB"], 3_566);
    check(&["--zookeeper-message-bytes", "16MiB", "--sync-limit-ms", "500"], 3_566);
    check(&["--zookeeper-message-bytes", "16MiB", "--sync-limit-ms", "5000"], 5_000);
}

#[test]
fn rejects_misspelt_variables_and_ignores_foreign_ones() {
    let resolve = |name: &str| Settings::default().resolve(std::iter::once(OsString::from(name)));
    let error = resolve("QUORATE_DATADIR").unwrap_err().to_string();
    assert!(error.contains("QUORATE_DATA_DIR"), "{error}");
    for accepted in ["QUORATE_TEST_REPORT", "QUORATE_SERVICE_HOST", "QUORATE_BIN", "PATH", "QUORATE_HTTP"] {
        assert!(resolve(accepted).is_ok(), "{accepted}");
    }
}

#[test]
fn non_loopback_addresses_need_insecure() {
    let error = resolve(&["--http", "0.0.0.0:7180"]).unwrap_err();
    assert!(error.contains("http") && error.contains("--insecure"), "{error}");
    let config = resolve(&["--http", "0.0.0.0:7180", "--insecure"]).unwrap();
    assert_eq!(config.http.to_string(), "0.0.0.0:7180");
    assert!(resolve(&["--grpc", "[::1]:0"]).is_ok());
    assert!(resolve_file("insecure = true\ngrpc = \"0.0.0.0:1\"", &[]).is_ok());
}

#[test]
fn non_loopback_peer_address_needs_tls_between_servers_or_insecure() {
    let member = ["--server-id", "1", "--member", "1=0.0.0.0:1"];
    let with = |more: &[&str]| resolve(&[&member[..], more].concat());
    let error = with(&["--tls-cert", "c", "--tls-key", "k", "--tls-client-ca", "a"]).unwrap_err();
    assert!(error.contains("peer_tls_cert") && error.contains("--insecure"), "{error}");
    assert!(with(&["--peer-tls-cert", "c", "--peer-tls-key", "k", "--peer-tls-ca", "a"]).is_ok());
    assert!(with(&["--insecure"]).is_ok());
}

#[test]
fn monitoring_is_open_to_other_hosts() {
    let config = resolve(&["--health", "0.0.0.0:7183", "--zookeeper-metrics", "[::]:7000"]).unwrap();
    let [health, metrics] = [config.health, config.zookeeper.metrics].map(|address| address.unwrap().to_string());
    assert_eq!([health, metrics], ["0.0.0.0:7183", "[::]:7000"]);
    assert_eq!(resolve(&[]).unwrap().health, None);
    assert_eq!(resolve(&["--health", "none"]).unwrap().health, None);
    assert!(resolve(&["--health", "7183"]).unwrap_err().contains("ADDRESS:PORT"));
}

#[test]
fn rejects_invalid_values() {
    let check = |arguments: &[&str], part: &str| {
        let error = resolve(arguments).unwrap_err();
        assert!(error.contains(part), "{error}");
    };
    check(&["--segment-bytes", "1KiB"], "1MiB to 1GiB");
    check(&["--watch-bytes", "1KiB"], "256KiB");
    check(&["--outbox-bytes", "1MiB"], "twice watch_bytes");
    check(&["--connections-max", "0"], "at least 1");
    check(&["--process-memory-limit", "512"], "at least 128MiB");
    check(&["--watch-age-max-ms", "30"], "at least 1000");
    check(&["--snapshot-records", "0"], "at least 1000");
    check(&["--snapshot-bytes", "0"], "at least 1MiB");
    check(&["--read-timeout-ms", "0"], "time to read");
    check(&["--audit-writes"], "audit_log");
    check(&["--http", "nonsense"], "ADDRESS:PORT");
    check(&["--cors-origins", "https://x.example,*"], "no wildcard");
    check(&["--http-hosts", "q.example:80"], "without scheme and port");
    let error = resolve_file("http = 7", &[]).unwrap_err();
    assert!(error.contains("line 1"), "{error}");
    let error = resolve(&["--config", "/nonexistent.toml"]).unwrap_err();
    assert!(error.contains("/nonexistent.toml"), "{error}");
}

#[test]
fn flags_and_variables_have_the_names_of_settings() {
    let command = Settings::augment_args(Command::new("serve"));
    let mut count = 0;
    for argument in command.get_arguments() {
        let id = argument.get_id().as_str();
        assert_eq!(argument.get_long(), Some(id.replace('_', "-").as_str()));
        let variable = argument.get_env().map(|variable| variable.to_str().unwrap().to_owned());
        let is_flag_only = ["initialize", "property", "check", "temporary"].contains(&id);
        let expected = match id {
            // The standard variable of OpenTelemetry.
            "otlp_endpoint" => Some("OTEL_EXPORTER_OTLP_ENDPOINT".to_owned()),
            _ => (!is_flag_only).then(|| format!("QUORATE_{}", id.to_uppercase())),
        };
        assert_eq!(variable, expected, "{id}");
        count += 1;
    }
    assert!(count > 10);
}

#[test]
fn client_certificates_allow_non_loopback_addresses() {
    let tls = ["--tls-cert", "c", "--tls-key", "k"];
    let resolve = |more: &[&str]| resolve(&[&tls, more].concat());
    let files = resolve(&[]).unwrap().tls.unwrap();
    assert_eq!((files.cert, files.key, files.clients), (Path::new("c").into(), Path::new("k").into(), None));
    assert!(resolve(&["--http", "0.0.0.0:1"]).unwrap_err().contains("--tls-client-ca"));
    let required = ["--http", "0.0.0.0:1", "--tls-client-ca", "a"];
    assert!(resolve(&required).unwrap().allow_remote);
    let optional = [&required[..], &["--tls-client-auth", "optional"]].concat();
    assert!(resolve(&optional).unwrap_err().contains("--tls-client-ca"));
    assert!(!resolve(&optional[2..]).unwrap().tls.unwrap().clients.unwrap().is_required);
}

#[test]
fn tokens_allow_non_loopback_addresses_with_tls() {
    let empty = write_file("");
    let open = write_file("anonymous = [\"znode:read\"]");
    let [empty, open] = [&empty, &open].map(|file| file.path().to_str().unwrap());
    let tls = ["--tls-cert", "c", "--tls-key", "k"];
    let remote = ["--http", "0.0.0.0:1", "--zookeeper-tls", "0.0.0.0:2"];
    let with = |more: &[&str]| resolve(&[&tls, more].concat());
    let config = with(&[&remote[..], &["--auth", empty]].concat()).unwrap();
    assert!(config.allow_remote && config.requires_credentials);
    assert_eq!(config.auth.as_deref(), Some(Path::new(empty)));
    assert!(!with(&["--auth", empty]).unwrap().requires_credentials);
    assert!(!with(&[&remote[..], &["--auth", empty, "--insecure"]].concat()).unwrap().requires_credentials);
    // Refused: callers without credentials, and tokens without TLS.
    assert!(with(&[&remote[..], &["--auth", open]].concat()).unwrap_err().contains("--insecure"));
    assert!(resolve(&["--http", "0.0.0.0:1", "--auth", empty]).unwrap_err().contains("--insecure"));
    assert!(with(&["--zookeeper", "0.0.0.0:1", "--auth", empty]).unwrap_err().contains("--insecure"));
}

#[test]
fn certificates_of_servers_that_connect_are_checked() {
    let auth = write_file("");
    let auth = ["--auth", auth.path().to_str().unwrap()];
    let member = ["--server-id", "1", "--member", "1=127.0.0.1:0"];
    let tls = ["--peer-tls-cert", "c", "--peer-tls-key", "k", "--peer-tls-ca", "a"];
    let check = |more: &[&str], expected: NameCheck| {
        let config = resolve(&[&member[..], &tls, more].concat()).unwrap();
        assert_eq!(config.ensemble.unwrap().tls.unwrap().name_check, expected, "{more:?}");
    };
    check(&[], NameCheck::Mutual);
    check(&auth, NameCheck::Mutual);
    check(&["--peer-tls-names", "false"], NameCheck::Off);
    check(&[&auth[..], &["--peer-tls-names", "false"]].concat(), NameCheck::Off);
    let error = resolve(&[&member[..], &["--peer-tls-names", "false"]].concat()).unwrap_err();
    assert!(error.contains("peer_tls_cert"), "{error}");
}

#[test]
fn rejects_invalid_auth_files() {
    let file = write_file("anonymos = []");
    let error = resolve(&["--auth", file.path().to_str().unwrap()]).unwrap_err();
    assert!(error.contains("did you mean anonymous?"), "{error}");
}

#[test]
fn rejects_incomplete_tls_settings() {
    for (arguments, missing) in [
        (&["--tls-cert", "c"][..], "tls_key"),
        (&["--tls-key", "k"], "tls_cert"),
        (&["--tls-client-ca", "a"], "tls_cert"),
        (&["--tls-client-auth", "required"], "tls_cert"),
        (&["--tls-cert", "c", "--tls-key", "k", "--tls-client-auth", "required"], "tls_client_ca"),
    ] {
        let error = resolve(arguments).unwrap_err();
        assert!(error.contains(missing), "{error}");
    }
}

#[test]
fn habits_from_other_programs_are_explained() {
    for setting in ["http", "grpc", "health", "zookeeper"] {
        let error = resolve_file(&format!("{setting} = ':7180'"), &[]).unwrap_err();
        assert!(
            error.starts_with(&format!("{setting} cannot be :7180: it has no host: write 127.0.0.1:7180")),
            "{error}"
        );
    }
    let error = resolve_file("auth = '~/auth.toml'", &[]).unwrap_err();
    assert!(error.contains("`~` is an ordinary name here"), "{error}");
    // A server may already have its data there.
    let config = resolve_file("data_dir = '~/q'", &[]).unwrap();
    assert_eq!(config.data_dir, Path::new("~/q"));
    assert!(
        matches!(&config.warnings[..], [warning] if warning.contains("/~/q, because `~`")),
        "{:?}",
        config.warnings
    );
}
