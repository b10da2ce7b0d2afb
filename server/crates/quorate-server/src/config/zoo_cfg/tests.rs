//! Tests of the translation of typical ZooKeeper configurations.

mod logins;
mod monitoring;

use std::collections::BTreeSet;
use std::fs;
use std::net::{SocketAddr, TcpListener, TcpStream};

use quorate_net::tls::Password;
use quorate_peers::NameCheck;
use tempfile::TempDir;

use super::keys::{self, KeySupport};
use super::translation::all_addresses;
use super::*;
use crate::config::tests::parse_flags;
use crate::config::{Config, ConfigError};

/// All keys in the documentation and the code of ZooKeeper 3.10.
const KNOWN: &str = include_str!("tests/known.txt");

/// Directory with a `dataDir` and a `zoo.cfg`.
struct ConfigDir(TempDir);

impl ConfigDir {
    fn new() -> ConfigDir {
        ConfigDir(tempfile::tempdir().unwrap())
    }

    /// Writes a `zoo.cfg` with a `dataDir` and these lines, and optionally `myid`.
    fn with(lines: &str, id: Option<&str>) -> ConfigDir {
        let config_dir = ConfigDir::new();
        fs::create_dir(config_dir.data()).unwrap();
        fs::write(config_dir.cfg(), format!("dataDir={}\n{lines}\n", config_dir.data())).unwrap();
        if let Some(id) = id {
            fs::write(format!("{}/myid", config_dir.data()), id).unwrap();
        }
        config_dir
    }

    fn data(&self) -> String {
        self.0.path().join("data").to_str().unwrap().to_owned()
    }

    fn cfg(&self) -> String {
        self.0.path().join("zoo.cfg").to_str().unwrap().to_owned()
    }

    fn try_resolve(&self, arguments: &[&str]) -> Result<Config, ConfigError> {
        parse_flags(&[&["--config", &self.cfg()], arguments].concat()).resolve(std::iter::empty())
    }

    fn resolve(&self, arguments: &[&str]) -> Config {
        self.try_resolve(arguments).unwrap_or_else(|error| panic!("{error}"))
    }

    fn error(&self, arguments: &[&str]) -> String {
        self.try_resolve(arguments).unwrap_err().to_string()
    }
}

/// A port on all addresses of this host.
fn everywhere(port: u16) -> SocketAddr {
    format!("{}:{port}", all_addresses()).parse().unwrap()
}

/// Resolves a `zoo.cfg` with a `clientPort` and these lines.
fn resolve_lines(lines: &str) -> Config {
    ConfigDir::with(&format!("clientPort=2181\n{lines}"), None).resolve(&[])
}

#[test]
fn translates_the_sample_of_zookeeper() {
    let config_dir =
        ConfigDir::with("tickTime=2000\ninitLimit=10\nsyncLimit=5\nclientPort=2181\nautopurge.purgeInterval=1", None);
    let config = config_dir.resolve(&[]);
    assert_eq!(config.data_dir, Path::new(&config_dir.data()).join("quorate"));
    assert_eq!(config.zookeeper.plain_address, Some(everywhere(2181)));
    assert_eq!((config.http.to_string(), config.grpc.to_string()), ("127.0.0.1:8080".into(), "127.0.0.1:7181".into()));
    assert_eq!((config.ensemble, config.warnings, config.port_fallback), (None, Vec::new(), true));
    assert_eq!(config.zookeeper.api, quorate_zookeeper::Config::default());
}

#[test]
fn myid_selects_own_server() {
    let servers = "server.1=a:2888:3888\nserver.2=127.0.0.1:2888:3888;2182\nserver.3=c:2888:3888:observer;2183";
    let lines = format!("tickTime=3000\ninitLimit=10\nsyncLimit=20\n{servers}");
    let config = ConfigDir::with(&lines, Some("2\n")).resolve(&[]);
    let ensemble = config.ensemble.unwrap();
    assert_eq!((ensemble.server.0, ensemble.peer.to_string()), (2, "127.0.0.1:2888".into()));
    assert_eq!(ensemble.founding.voters().map(|server| server.0).collect::<Vec<_>>(), [1, 2]);
    let addresses: Vec<_> = ensemble.members.iter().map(|(_, member)| member.address.zookeeper.clone()).collect();
    assert_eq!(addresses, ["", "127.0.0.1:2182", "c:2183"]);
    assert_eq!(config.zookeeper.plain_address, Some(everywhere(2182)));
    assert_eq!((ensemble.timing.init_limit_ms, ensemble.timing.sync_limit_ms), (30_000, 3_000));
    let on_all = ConfigDir::with(&format!("quorumListenOnAllIPs=true\n{servers}"), Some("2")).resolve(&[]);
    assert_eq!(on_all.ensemble.unwrap().peer, everywhere(2888));
}

#[test]
fn reads_dynamic_config_file() {
    let config_dir = ConfigDir::with("", Some("1"));
    let list = config_dir.0.path().join("zoo.cfg.dynamic");
    fs::write(&list, "server.1=127.0.0.1:2888:3888:participant;0.0.0.0:2181\nserver.2=b:2888:3888;2181\nversion=0")
        .unwrap();
    fs::write(config_dir.cfg(), format!("dataDir={}\ndynamicConfigFile={}", config_dir.data(), list.display()))
        .unwrap();
    let config = config_dir.resolve(&[]);
    assert!(config.ensemble.unwrap().has_others());
    assert_eq!(config.zookeeper.plain_address, Some(everywhere(2181)));
    fs::remove_file(list).unwrap();
    assert!(config_dir.error(&[]).contains("zoo.cfg.dynamic"));
}

#[test]
fn single_server_is_standalone_unless_disabled() {
    let line = "clientPort=2181\nserver.1=127.0.0.1:2888:3888";
    assert_eq!(ConfigDir::with(line, None).resolve(&[]).ensemble, None);
    let alone = ConfigDir::with(&format!("{line}\nstandaloneEnabled=false"), Some("1"));
    assert!(!alone.resolve(&[]).ensemble.unwrap().has_others());
}

#[test]
fn server_0_gets_another_id_and_a_warning() {
    let config_dir = ConfigDir::with("clientPort=2181\nserver.0=127.0.0.1:1:2\nserver.1=127.0.0.1:3:4", Some("0"));
    let config = config_dir.resolve(&[]);
    assert_eq!(config.ensemble.unwrap().server.0, 254);
    assert!(config.warnings[0].contains("server 254"), "{:?}", config.warnings);
}

#[test]
fn ids_above_255_get_other_ids_and_a_warning() {
    let lines = "clientPort=2181\nserver.255=127.0.0.1:1:2\nserver.284=127.0.0.1:3:4";
    let config = ConfigDir::with(lines, Some("284")).resolve(&[]);
    let ensemble = config.ensemble.unwrap();
    assert_eq!((ensemble.server.0, ensemble.peer.port()), (29, 3));
    assert_eq!(config.warnings, ["server 284 becomes server 29 in Quorate, whose ids are 1 to 255"]);
    assert!(ConfigDir::with(lines, Some("29")).error(&[]).contains("server.29 is missing"));
}

#[test]
fn tick_time_has_the_default_of_zookeeper() {
    let api = resolve_lines("").zookeeper.api;
    assert_eq!((api.tick_ms, api.session_timeout_ms), (3_000, 6_000..=60_000));
    let lines = "clientPort=2181\ninitLimit=10\nserver.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4";
    assert_eq!(ConfigDir::with(lines, Some("1")).resolve(&[]).ensemble.unwrap().timing.init_limit_ms, 30_000);
    let without_file = parse_flags(&["-Dzookeeper.snapCount=5000"]).resolve(std::iter::empty()).unwrap();
    assert_eq!(without_file.zookeeper.api.tick_ms, 2_000);
}

#[test]
fn acls_are_skipped_only_with_yes_and_without_an_auth_file() {
    let check = |line: &str, has_auth_file: bool, skips_acls: bool, warning: &str| {
        let config_dir = ConfigDir::with(&format!("clientPort=2181\n{line}"), None);
        let auth_file = format!("{}/auth.toml", config_dir.data());
        fs::write(&auth_file, "").unwrap();
        let config = config_dir.resolve(&if has_auth_file { vec!["--auth", auth_file.as_str()] } else { Vec::new() });
        assert_eq!(config.zookeeper.api.skips_acls, skips_acls, "{line}");
        assert!(config.warnings.concat().contains(warning), "{line}: {:?}", config.warnings);
    };
    check("skipACL=yes", false, true, "regardless of its ACL");
    check("skipACL=yes", true, false, "there is an auth file");
    check("skipACL=true", false, false, "counts as no");
    check("skipACL=YES", false, false, "counts as no");
    assert!(parse_flags(&["-Dzookeeper.skipACL=yes"]).resolve(std::iter::empty()).unwrap().zookeeper.api.skips_acls);
}

#[test]
fn errors_name_missing_and_invalid_keys() {
    let check = |lines: &str, id: Option<&str>, part: &str| {
        let error = ConfigDir::with(lines, id).error(&[]);
        assert!(error.contains("zoo.cfg") && error.contains(part), "{lines}: {error}");
    };
    let servers = "clientPort=2181\nserver.1=a:1:2\nserver.2=127.0.0.1:3:4";
    check("", None, "clientPort");
    check("dataDir=\nclientPort=1", None, "dataDir");
    check("clientPort=x", None, "\"x\"");
    check("clientPort=2181\nreconfigEnabled=perhaps", None, "true or false");
    check(servers, None, "myid");
    check(servers, Some("3"), "server.3");
    check(servers, Some("me"), "not a server id");
    check(servers, Some("257"), "server.257");
    check(&format!("{servers}\nweight.1=2\nweight.2=1"), Some("2"), "weight.1");
    check(&format!("{servers}\ngroup.1=1\ngroup.2=2"), Some("2"), "groups");
    check("clientPort=2181\nenforce.auth.enabled=true", None, "enforce.auth.enabled");
    check("clientPort=2181\nquorate.insecur=true", None, "quorate.insecure");
    check("clientPort=2181\nsecureClientPort=2281", None, "ssl.keyStore.location");
    check("clientPort=2181\nssl.keyStore.location=k", None, "ssl.trustStore.location");
    check("clientPort=2181\nsslQuorum=true", None, "ssl.quorum.keyStore");
    let equal = ConfigDir::with(&format!("{servers}\ngroup.1=1:2\nweight.1=1\nweight.2=1"), Some("2"));
    assert!(equal.resolve(&[]).ensemble.is_some());
}

#[test]
fn errors_name_the_keys_of_translated_values() {
    let check = |lines: &str, arguments: &[&str], start: &str| {
        let error = ConfigDir::with(lines, Some("1")).error(arguments);
        assert!(error.starts_with(start), "{lines}: {error}");
    };
    let servers = "clientPort=2181\nserver.1=127.0.0.1:1:2\nserver.2=b:3:4";
    for (line, start) in [
        ("tickTime=0", "tickTime cannot be 0: "),
        ("tickTime=60001", "tickTime cannot be 60001: "),
        ("maxSessionTimeout=3000", "maxSessionTimeout cannot be 3000: "),
        ("DigestAuthenticationProvider.superDigest=x", "DigestAuthenticationProvider.superDigest cannot be "),
        ("secureClientPort=2281", "secureClientPort cannot be "),
        ("tickTime=2000\nsyncLimit=5\nquorate.ping_ms=200", "sync_limit_ms (from syncLimit) cannot be 500: "),
        ("server.1=a:1:2:observer\nserver.2=b:3:4:observer", "server.N cannot be observers only: "),
    ] {
        check(&format!("{servers}\n{line}"), &[], start);
    }
    // No host name has a null character, so these names are not looked up.
    for (lines, key) in [
        ("clientPort=2181\nclientPortAddress=a\\u0000b", "clientPortAddress"),
        ("server.1=127.0.0.1:1:2;a\\u0000b:2181", "server.N"),
        ("clientPort=2181\nserver.1=a\\u0000b:1:2\nserver.2=b:3:4", "server.N"),
        ("clientPort=2181\nquorate.insecure=true\nadmin.serverAddress=a\\u0000b", "admin.serverAddress"),
    ] {
        check(lines, &[], &format!("{key}: cannot resolve the host name in a"));
    }

    // Settings with names of Quorate override the keys.
    let both = "clientPort=2181\ntickTime=3000";
    check(both, &["--zookeeper-tick-ms", "0"], "zookeeper_tick_ms cannot be 0: ");
    check(&format!("{both}\nquorate.zookeeper_tick_ms=0"), &[], "zookeeper_tick_ms cannot be 0: ");
    let java = parse_flags(&["-Dzookeeper.tickTime=0"]).resolve(std::iter::empty()).unwrap_err().to_string();
    assert!(java.starts_with("tickTime cannot be 0: "), "{java}");
}

#[test]
fn only_zookeeper_ports_listen_on_all_addresses() {
    let lines = "clientPort=2181\nadmin.serverAddress=0.0.0.0\nadmin.serverPort=9090";
    let config_dir = ConfigDir::with(lines, None);
    let config = config_dir.resolve(&[]);
    assert_eq!(config.http.to_string(), "127.0.0.1:9090");
    assert!(config.warnings[0].contains("quorate.insecure=true"), "{:?}", config.warnings);
    assert_eq!(config_dir.resolve(&["--insecure"]).http.to_string(), "0.0.0.0:9090");
    let trusted =
        ConfigDir::with(&format!("{lines}\nquorate.insecure=true\nquorate.grpc=0.0.0.0:1"), None).resolve(&[]);
    assert_eq!((trusted.http.to_string(), trusted.grpc.to_string()), ("0.0.0.0:9090".into(), "0.0.0.0:1".into()));
    assert_eq!(trusted.warnings, Vec::<String>::new());
}

#[test]
fn insecure_flag_overrides_the_file() {
    for (in_file, flag, http) in
        [("false", "--insecure=true", "0.0.0.0:8080"), ("true", "--insecure=false", "127.0.0.1:8080")]
    {
        let config_dir = ConfigDir::with(&format!("clientPort=2181\nquorate.insecure={in_file}"), None);
        assert_eq!(config_dir.resolve(&[flag]).http.to_string(), http, "{flag}");
    }
}

#[test]
fn strings_of_quorate_need_no_quotes() {
    let cluster = |name: &str| {
        let servers = "clientPort=2181\nserver.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4";
        let config_dir = ConfigDir::with(&format!("{servers}\nquorate.cluster_name={name}"), Some("1"));
        config_dir.resolve(&[]).ensemble.unwrap().cluster
    };
    for (text, quoted) in [("west", "\"west\""), ("2024", "\"2024\""), ("true", "\"true\"")] {
        assert_eq!(cluster(text), cluster(quoted), "{text}");
    }
    assert_eq!(resolve_lines("quorate.connections_max=7").capacity.connections_max, 7);
    let error = ConfigDir::with("clientPort=2181\nquorate.connections_max=many", None).error(&[]);
    assert!(error.contains("connections_max"), "{error}");
}

#[test]
fn refuses_to_start_beside_data_that_was_not_imported() {
    let config_dir = ConfigDir::with("clientPort=2181", None);
    let zookeeper_dir = format!("{}/version-2", config_dir.data());
    fs::create_dir(&zookeeper_dir).unwrap();
    fs::write(format!("{zookeeper_dir}/snapshot.0"), "").unwrap();
    config_dir.resolve(&[]);
    fs::write(format!("{zookeeper_dir}/log.1"), "").unwrap();
    let data = config_dir.data();
    let error = config_dir.error(&[]);
    assert!(error.contains(&format!("quorate import-zookeeper {data} --data-dir {data}/quorate`")), "{error}");
    config_dir.resolve(&["--leave-zookeeper-data"]);
    fs::create_dir(format!("{data}/quorate")).unwrap();
    fs::write(format!("{data}/quorate/meta"), "").unwrap();
    config_dir.resolve(&[]);
}

#[test]
fn trust_stores_for_servers_decide_who_may_connect() {
    let stores = |prefix: &str| {
        format!("{prefix}.keyStore.location=k\n{prefix}.trustStore.location=t\n{prefix}.server.trustStore.location=s\n")
    };
    let lines = format!("{}{}sslQuorum=true\nsecureClientPort=2281\n", stores("ssl"), stores("ssl.quorum"));
    let config =
        ConfigDir::with(&format!("{lines}server.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4"), Some("1")).resolve(&[]);
    assert!(config.zookeeper.encrypted.unwrap().files.clients.unwrap().ca.path.ends_with("s"));
    let of_peers = config.ensemble.unwrap().tls.unwrap();
    assert!(of_peers.ca.path.ends_with("t") && of_peers.caller_ca.unwrap().path.ends_with("s"));

    for key in ["ssl.server.truststore.location", "ssl.quorum.client.keyStore.location"] {
        let error = ConfigDir::with(&format!("clientPort=2181\n{key}=x"), None).try_resolve(&[]).unwrap_err();
        assert!(error.to_string().contains(key), "{error}");
    }
}

#[test]
fn last_part_of_the_own_line_is_the_port_for_tls() {
    let local = |port| SocketAddr::from(([127, 0, 0, 1], port));
    for (clients, expected) in [
        (";2181;2281", everywhere(2281)),
        (";;2281", everywhere(2281)),
        (";127.0.0.1:2181;127.0.0.1:2281", local(2281)),
    ] {
        let lines = format!(
            "ssl.keyStore.location=k\nssl.clientAuth=none\nserver.1=127.0.0.1:1:2{clients}\nserver.2=127.0.0.1:3:4"
        );
        let config = ConfigDir::with(&lines, Some("1")).resolve(&[]);
        assert_eq!(config.zookeeper.encrypted.unwrap().address, expected, "{clients}");
    }
}

#[test]
fn reads_certificates_from_java_key_stores() {
    let stores = "secureClientPort=2281\nssl.keyStore.location=k.jks\nssl.keyStore.password=secret\n\
                  ssl.trustStore.location=t.p12\nssl.trustStore.passwordPath=t.txt";
    let encrypted = resolve_lines(stores).zookeeper.encrypted.unwrap();
    assert_eq!((encrypted.address, encrypted.requires_tls13), (everywhere(2281), false));
    let with_protocols = |protocols: &str| {
        resolve_lines(&format!("{stores}\nssl.enabledProtocols={protocols}")).zookeeper.encrypted.unwrap()
    };
    assert!(with_protocols("TLSv1.3").requires_tls13);
    assert!(!with_protocols("TLSv1.2,TLSv1.3").requires_tls13);
    let clients = encrypted.files.clients.unwrap();
    assert!(clients.is_required);
    assert_eq!(clients.ca.password, Some(Password::InFile("t.txt".into())));
    assert_eq!(encrypted.files.key.password, Some(Password::Text("secret".into())));
    assert!(!format!("{:?}", encrypted.files.key).contains("secret"));
    let auth = |client_auth: &str| {
        resolve_lines(&format!("{stores}\nssl.clientAuth={client_auth}")).zookeeper.encrypted.unwrap()
    };
    assert!(!auth("want").files.clients.unwrap().is_required);
    assert_eq!(auth("none").files.clients, None);
    assert_eq!(resolve_lines(stores).tls, None);
}

#[test]
fn file_overrides_java_properties() {
    let config_dir = ConfigDir::with("clientPort=2181\nmaxCnxns=7", None);
    let java = [
        "-Dzookeeper.maxCnxns=8",
        "-Dzookeeper.snapCount=5000",
        "-Dreadonlymode.enabled=true",
        "-Dfile.encoding=UTF-8",
        "-Dzookeeper.log.dir=/tmp",
        "-Djute.maxbuffer=0x1fffff",
    ];
    let config = config_dir.resolve(&java);
    assert_eq!((config.capacity.connections_max, config.snapshot_records), (7, Some(5_000)));
    assert!(config.zookeeper.api.serves_read_only);
    assert_eq!((config.zookeeper.api.message_bytes_max, config.warnings), (0x1f_ffff, Vec::new()));
    let alone = parse_flags(&java).resolve(std::iter::empty()).unwrap();
    assert_eq!((alone.capacity.connections_max, alone.http.to_string()), (8, "127.0.0.1:7180".into()));
    assert_eq!(alone.zookeeper.plain_address, Some("127.0.0.1:2181".parse().unwrap()));
    let wrong = parse_flags(&["-Dzookeeper.snapCount=many"]).resolve(std::iter::empty()).unwrap_err().to_string();
    assert!(wrong.contains("Java properties") && wrong.contains("snapCount"), "{wrong}");
}

#[test]
fn detects_zoo_cfg_by_name_or_data_dir() {
    let check =
        |name: &str, text: &str, expected| assert_eq!(is_zoo_cfg(Path::new(name), text), expected, "{name} {text}");
    check("zoo.cfg", "", true);
    check("zookeeper.properties", "dataDir=/tmp", true);
    check("quorate.toml", "data_dir = \"/tmp\"\n", false);
    check("quorate", "member.1 = \"a:1\"", false);
}

#[test]
fn empty_and_negative_values_count_as_in_zookeeper_or_as_unset() {
    let check = |line: &str, part: &str| {
        let config = resolve_lines(line);
        assert!(config.warnings.iter().any(|warning| warning.contains(part)), "{line}: {:?}", config.warnings);
        config
    };
    assert_eq!(check("clientPortAddress=", "this host").zookeeper.plain_address.unwrap().to_string(), "127.0.0.1:2181");
    let http = check("quorate.insecure=true\nadmin.serverAddress=", "this host").http;
    assert_eq!(http.to_string(), "127.0.0.1:8080");
    assert_eq!(check("tickTime=", "tickTime is empty").zookeeper.api, resolve_lines("").zookeeper.api);
    assert_eq!(check("electionPortBindRetry=", "unset").bind_retries, 3);
    assert_eq!(resolve_lines("maxClientCnxns=-1").zookeeper.api.connections_per_address_max, 0);
    assert_eq!(resolve_lines("sessionRequireClientSASLAuth=\nssl.crl=").warnings, Vec::<String>::new());
    assert!(ConfigDir::with("clientPort=2181\nsslQuorum=", None).error(&[]).contains("true or false"));
    let config_dir = ConfigDir::with("clientPort=2181\ndatadir.autocreate=", None);
    fs::remove_dir(config_dir.data()).unwrap();
    assert!(config_dir.error(&[]).contains("datadir.autocreate"));
}

#[test]
fn reads_latin_1_comments_and_utf_8_paths() {
    let config_dir = ConfigDir::new();
    let data = format!("{}/caf\u{e9}", config_dir.0.path().display());
    let text = [&b"# d\xe9j\xe0 vu\nclientPort 2181\ndataDir="[..], data.as_bytes(), b"\n"].concat();
    fs::write(config_dir.cfg(), text).unwrap();
    assert_eq!(config_dir.resolve(&[]).data_dir, Path::new(&data).join("quorate"));
}

#[test]
fn finds_data_in_the_last_used_directory() {
    let config_dir = ConfigDir::with("clientPort=2181", None);
    let [data, log, chosen] = ["data", "log", "chosen"].map(|name| config_dir.0.path().join(name));
    let [in_data, in_log] = [&data, &log].map(|dir| dir.join("quorate"));
    let log_line = format!("dataLogDir={}", log.display());
    let create_data = |dir: &Path| {
        fs::create_dir_all(dir).unwrap();
        fs::write(dir.join("meta"), "").unwrap();
    };
    let with =
        |lines: &str| fs::write(config_dir.cfg(), format!("dataDir={}\nclientPort=2181\n{lines}", data.display()));

    create_data(&in_data);
    with(&log_line).unwrap();
    let config = config_dir.resolve(&[]);
    assert_eq!(config.data_dir, in_data);
    assert!(config.warnings[0].contains(in_log.to_str().unwrap()), "{:?}", config.warnings);

    // The data is moved, and the next start records the new directory. Later starts find it without `dataLogDir`.
    fs::rename(&in_data, data.join("aside")).unwrap();
    create_data(&in_log);
    crate::config::record_location(&in_log, &[data.clone(), log.clone()]);
    with("").unwrap();
    assert_eq!(config_dir.resolve(&[]).data_dir, in_log);
    with(&format!("quorate.data_dir={}", chosen.display())).unwrap();
    let error = config_dir.error(&[]);
    assert!(error.contains(chosen.to_str().unwrap()) && error.contains(in_log.to_str().unwrap()), "{error}");
    assert_eq!(config_dir.resolve(&["--initialize"]).data_dir, chosen);

    // Both directories have data, and the last start did not use the configured one.
    with("").unwrap();
    create_data(&in_data);
    let error = config_dir.error(&[]);
    assert!(error.contains(in_data.to_str().unwrap()) && error.contains(in_log.to_str().unwrap()), "{error}");

    // The directory of the log is missing.
    fs::remove_file(in_data.join("meta")).unwrap();
    fs::remove_dir_all(&log).unwrap();
    with(&log_line).unwrap();
    let error = config_dir.error(&[]);
    assert!(error.contains("mount") && error.contains("--initialize"), "{error}");
}

#[test]
fn table_has_all_keys_of_zookeeper() {
    let known: Vec<&str> = KNOWN.split_whitespace().collect();
    assert!(known.len() > 200);
    let unknown: Vec<_> = known.into_iter().filter(|key| keys::support_of(key).is_none()).collect();
    assert!(unknown.is_empty(), "{unknown:?}");
}

#[test]
fn every_supported_key_changes_the_configuration() {
    let list = "server.1=127.0.0.1:1:2;2181\nserver.2=127.0.0.1:3:4";
    let tls = "ssl.keyStore.location=k\nssl.trustStore.location=t\nsecureClientPort=2281";
    let quorum = format!("{list}\nsslQuorum=true\nssl.quorum.keyStore.location=k\nssl.quorum.trustStore.location=t");
    let stores = format!("{tls}\n{quorum}\nssl.server.trustStore.location=s\nssl.quorum.server.trustStore.location=s");
    let other = tempfile::tempdir().unwrap();
    let dir = other.path().to_str().unwrap();
    fs::write(other.path().join("dynamic"), "server.3=127.0.0.1:5:6").unwrap();
    let dynamic = other.path().join("dynamic");
    let jaas = other.path().join("jaas.conf");
    fs::write(&jaas, "Server { a.B required user_bob=x; }; Other { a.B required user_eve=x; };").unwrap();
    let users = format!("java.security.auth.login.config={}", jaas.display());
    // Preceding lines, a key, and its value.
    let samples = [
        ("", "dataLogDir", dir),
        ("", "enforceQuota", "true"),
        ("", "audit.enable", "true"),
        ("", "snapCount", "5000"),
        ("", "snapSizeLimitInKb", "5000"),
        ("", "txnLogSizeLimitInKb", "5000"),
        ("", "tickTime", "2000"),
        ("", "skipACL", "yes"),
        (list, "initLimit", "20"),
        (list, "syncLimit", "20"),
        ("", "minSessionTimeout", "5000"),
        ("", "maxSessionTimeout", "50000"),
        ("", "clientPort", "2182"),
        ("", "clientPortAddress", "127.0.0.1"),
        (tls, "secureClientPort", "2282"),
        (tls, "secureClientPortAddress", "127.0.0.1"),
        ("", "maxClientCnxns", "7"),
        ("", "maxCnxns", "7"),
        ("", "4lw.commands.whitelist", "*"),
        ("", "readonlymode.enabled", "true"),
        ("", "jute.maxbuffer", "4194304"),
        ("", "extendedTypesEnabled", "false"),
        ("", "znode.container.checkIntervalMs", "60000"),
        ("", "DigestAuthenticationProvider.enabled", "false"),
        ("", "DigestAuthenticationProvider.superDigest", "super:+owfoSBn/am19roBPzR1/MfCblE="),
        ("", "java.security.auth.login.config", jaas.to_str().unwrap()),
        (&users, "sasl.serverconfig", "Other"),
        (&users, "SASLAuthenticationProvider.superPassword", "x"),
        (&users, "superUser", "bob"),
        ("", "kerberos.removeHostFromPrincipal", "true"),
        ("", "kerberos.removeRealmFromPrincipal", "true"),
        ("", "security.auth_to_local", "RULE:[1:$1]"),
        ("", "java.security.krb5.realm", "EXAMPLE.COM"),
        ("", "sessionRequireClientSASLAuth", "true"),
        ("enforce.auth.schemes=x509", "enforce.auth.enabled", "true"),
        ("enforce.auth.enabled=true\nenforce.auth.schemes=ip", "enforce.auth.schemes", "x509"),
        (tls, "ssl.keyStore.location", "other"),
        (tls, "ssl.keyStore.password", "other"),
        (tls, "ssl.keyStore.passwordPath", "other"),
        (tls, "ssl.trustStore.location", "other"),
        (tls, "ssl.trustStore.password", "other"),
        (tls, "ssl.trustStore.passwordPath", "other"),
        (tls, "ssl.server.trustStore.location", "other"),
        (&stores, "ssl.server.trustStore.password", "other"),
        (&stores, "ssl.server.trustStore.passwordPath", "other"),
        (&quorum, "ssl.quorum.server.trustStore.location", "other"),
        (&stores, "ssl.quorum.server.trustStore.password", "other"),
        (&stores, "ssl.quorum.server.trustStore.passwordPath", "other"),
        (tls, "ssl.clientAuth", "none"),
        ("", "ssl.authProvider", "custom"),
        (&quorum, "sslQuorum", "false"),
        (&quorum, "ssl.quorum.keyStore.location", "other"),
        (&quorum, "ssl.quorum.keyStore.password", "other"),
        (&quorum, "ssl.quorum.keyStore.passwordPath", "other"),
        (&quorum, "ssl.quorum.trustStore.location", "other"),
        (&quorum, "ssl.quorum.trustStore.password", "other"),
        (&quorum, "ssl.quorum.trustStore.passwordPath", "other"),
        (&quorum, "ssl.quorum.hostnameVerification", "false"),
        (&quorum, "ssl.quorum.clientHostnameVerification", "true"),
        (list, "server.2", "127.0.0.1:5:6"),
        (list, "dynamicConfigFile", dynamic.to_str().unwrap()),
        ("server.1=127.0.0.1:1:2", "standaloneEnabled", "false"),
        ("", "reconfigEnabled", "true"),
        ("", "electionPortBindRetry", "7"),
        (list, "quorumListenOnAllIPs", "true"),
        ("", "admin.serverPort", "9090"),
        ("quorate.insecure=true", "admin.serverAddress", "127.0.0.1"),
        ("", "metricsProvider.className", "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"),
        (monitoring::PROMETHEUS, "metricsProvider.httpHost", "127.0.0.1"),
        (monitoring::PROMETHEUS, "metricsProvider.httpPort", "7001"),
    ];
    // All samples have a `dataDir`. The other keys only cause errors or warnings, for some values.
    let mut seen = BTreeSet::from(["dataDir", "datadir.autocreate", "group", "weight"]);
    // These keys have no effect, because the content of a key store shows its type.
    seen.extend(["ssl.keyStore.type", "ssl.trustStore.type", "ssl.quorum.keyStore.type", "ssl.quorum.trustStore.type"]);
    seen.extend(["ssl.server.trustStore.type", "ssl.quorum.server.trustStore.type"]);
    for (before, key, value) in samples {
        let config_dir = ConfigDir::with(&format!("clientPort=2181\n{before}"), Some("1"));
        let without = config_dir.resolve(&[]);
        fs::write(config_dir.cfg(), fs::read_to_string(config_dir.cfg()).unwrap() + &format!("{key}={value}\n"))
            .unwrap();
        assert_ne!(config_dir.resolve(&[]), without, "{key}");
        seen.insert(key.strip_suffix(".2").unwrap_or(key));
    }
    let missing: Vec<_> = keys::supported_keys().filter(|key| !seen.contains(key)).collect();
    assert!(missing.is_empty(), "no sample of {missing:?}");
    assert_eq!(keys::support_of("server.77"), Some(KeySupport::Supported));
}

#[test]
fn all_addresses_include_both_families() {
    let listener = TcpListener::bind(everywhere(0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    let has_ipv6 = TcpListener::bind("[::1]:0").is_ok();
    assert!(TcpStream::connect(("127.0.0.1", port)).is_ok());
    assert_eq!(TcpStream::connect(("::1", port)).is_ok(), has_ipv6);
}

#[test]
fn higher_limits_than_the_defaults_apply_to_writes() {
    let config = resolve_lines("maxSessionTimeout=3600000\njute.maxbuffer=4194304");
    let limits = config.write_limits();
    // A reply to a ZooKeeper client has 88 bytes besides the data.
    assert_eq!((limits.session_timeout_ms, limits.data_bytes), (3_600_000, 4_194_304 - 88));
    // Above 16 MiB, this key raises only the size of messages, not that of znodes, so there is a warning.
    let has_warning = |config: &Config| config.warnings.iter().any(|warning| warning.contains("jute.maxbuffer"));
    assert!(!has_warning(&config) && has_warning(&resolve_lines("jute.maxbuffer=33554432")));
}

#[test]
fn restrictive_keys_are_never_ignored() {
    let api = |line: &str| resolve_lines(line).zookeeper.api;
    assert!(api("").allows_digests && api("").allows_ttls);
    for value in ["false", "no", "", "0"] {
        assert!(!api(&format!("DigestAuthenticationProvider.enabled={value}")).allows_digests, "{value:?}");
        assert!(!api(&format!("extendedTypesEnabled={value}")).allows_ttls, "{value:?}");
    }
    let java = parse_flags(&["-Dzookeeper.DigestAuthenticationProvider.enabled=false"]);
    assert!(!java.resolve(std::iter::empty()).unwrap().zookeeper.api.allows_digests);

    let http = |lines: &str| resolve_lines(&format!("quorate.insecure=true\n{lines}")).http.to_string();
    assert_eq!(http("admin.enableServer=true"), "0.0.0.0:8080");
    for line in [
        "admin.enableServer=false",
        "admin.snapshot.enabled=false",
        "admin.restore.enabled=0",
        "admin.forceHttps=true",
        "admin.needClientAuth=true",
    ] {
        assert_eq!(http(line), "127.0.0.1:8080", "{line}");
        assert_eq!(http(&format!("{line}\nquorate.http=0.0.0.0:1")), "0.0.0.0:1", "{line}");
    }
    let https = ConfigDir::with("clientPort=2181\nquorate.insecure=true\nadmin.forceHttps=true", None);
    assert_eq!(https.resolve(&["--tls-cert", "c", "--tls-key", "k"]).http.to_string(), "0.0.0.0:8080");

    let tls = "ssl.keyStore.location=k\nssl.trustStore.location=t\nsecureClientPort=2281\nssl.authProvider";
    let error = ConfigDir::with(&format!("{tls}=custom"), None).error(&[]);
    assert!(error.contains("ssl.authProvider cannot be custom") && error.contains("set it to x509"), "{error}");
    assert_eq!(ConfigDir::with(&format!("{tls}=x509"), None).resolve(&[]).warnings, Vec::<String>::new());
    let quorum = "server.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4\nclientPort=2181\nsslQuorum=true\n\
                  ssl.quorum.keyStore.location=k\nssl.quorum.trustStore.location=t";
    let checked = ConfigDir::with(&format!("{quorum}\nssl.quorum.clientHostnameVerification=true"), Some("1"));
    assert_eq!(checked.resolve(&[]).ensemble.unwrap().tls.unwrap().name_check, NameCheck::Mutual);
}

#[test]
fn warns_about_keys_without_effect() {
    let warnings = |lines: &str| resolve_lines(lines).warnings.join("\n");
    let check = |line: &str, part: &str| {
        let warnings = warnings(line);
        assert!(warnings.contains(line.split('=').next().unwrap()) && warnings.contains(part), "{line}: {warnings}");
    };
    check("forceSync=no", "on disk");
    check("preAllocSize=100", "internals of ZooKeeper");
    check("authProvider.1=com.example.Provider", "Java");
    check("ssl.authProvider=custom", "secureClientPort");
    check("kerberos.removeHostFromPrincipal=True", "counts as false, as in ZooKeeper");
    check("security.auth_to_local=RULE:[1:$2]", "no client can log in with Kerberos: security.auth_to_local");
    check("clientPortAddres=127.0.0.1", "did you mean clientPortAddress?");
    check("snapCount=10", "1000");
    check("nio.sessionlessCnxnTimeout=1000", "10 s");
    check("txnLogSizeLimitInKb=5", "counts as 1024,");
    check("autopurge.purgeInterval=0", "removed");
    assert_eq!(warnings("forceSync=yes\nadmin.enableServer=true\nelectionAlg=3\nserverCnxnFactory=x"), "");
}

#[test]
fn warns_if_any_certificate_of_the_authority_can_join_the_ensemble() {
    let key = "ssl.quorum.clientHostnameVerification";
    let check = |line: &str, has_auth_file: bool, has_warning: bool| {
        let quorum = "server.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4\nclientPort=2181\nsslQuorum=true\n\
                      ssl.quorum.keyStore.location=k\nssl.quorum.trustStore.location=t";
        let config_dir = ConfigDir::with(&format!("{quorum}\n{line}"), Some("1"));
        let auth_file = format!("{}/auth.toml", config_dir.data());
        fs::write(&auth_file, "").unwrap();
        let arguments = if has_auth_file { vec!["--auth", auth_file.as_str()] } else { Vec::new() };
        let warnings = config_dir.resolve(&arguments).warnings;
        let is_found = warnings.iter().any(|warning| warning.contains(&format!("set {key}=true")));
        assert_eq!(is_found, has_warning, "{line}, auth file: {has_auth_file}: {warnings:?}");
    };
    check("", false, true);
    check("", true, false);
    check(&format!("{key}=true"), false, false);
    check(&format!("{key}=false"), false, false);
    check("ssl.quorum.hostnameVerification=false", false, false);
}

#[test]
fn warns_about_a_weight_that_other_voters_lack() {
    let check = |weights: &str, has_warning: bool| {
        let servers = "clientPort=2181\nserver.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4\ngroup.1=1:2";
        let warnings = ConfigDir::with(&format!("{servers}\n{weights}"), Some("1")).resolve(&[]).warnings;
        let expected = "weight.2=2 has no effect: all voters have the same weight".to_owned();
        assert_eq!(warnings.contains(&expected), has_warning, "{weights}: {warnings:?}");
    };
    check("weight.2=2", true);
    check("weight.2=1", false);
    check("weight.1=2\nweight.2=2", false);
}

#[test]
fn warns_about_a_flag_that_zookeeper_takes_for_false() {
    let config = resolve_lines("enforceQuota=yes");
    assert!(config.enforce_quotas);
    assert_eq!(config.warnings, ["enforceQuota=yes counts as true, unlike in ZooKeeper: use true or false"]);
}
