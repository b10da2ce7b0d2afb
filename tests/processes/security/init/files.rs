//! The files that `quorate init` writes: their certificates, their permissions, and that no failure leaves a part.

use tempfile::TempDir;

use super::terminal::Terminal;

/// Lists all files with their modes and their content.
const STATE: &str = "find . -printf '%p %m\\n' -type f -exec cksum {} + | sort";

fn terminal() -> (TempDir, Terminal) {
    let dir = tempfile::tempdir().unwrap();
    let terminal = Terminal::open("sh", dir.path());
    (dir, terminal)
}

/// Checks the certificate of a host as a server and as a client, for a name or an address.
fn verify(terminal: &mut Terminal, host: &str, name: &str) -> bool {
    let option = if name.parse::<std::net::IpAddr>().is_ok() { "-verify_ip" } else { "-verify_hostname" };
    let files = format!("-CAfile e/hosts/{host}/ca.pem e/hosts/{host}/server.pem");
    let command = |purpose| format!("openssl verify -x509_strict -purpose {purpose} {option} {name} {files}");
    terminal.attempt(&format!("{} && {}", command("sslserver"), command("sslclient"))).0 == 0
}

#[test]
fn each_host_has_its_own_key_and_no_secret_of_others() {
    let (_dir, mut terminal) = terminal();
    let long = format!("{}.{}.example", "a".repeat(63), "b".repeat(63));
    terminal.run(&format!("umask 0 && quorate init --dir e A.Example,10.0.0.2 fd00::3 {long} operator --alt-name lb"));
    let hosts = ["a.example", "10.0.0.2", "fd00::3", &long, "operator"];
    for (index, host) in hosts.iter().enumerate() {
        assert!(verify(&mut terminal, host, host) && verify(&mut terminal, host, "lb"), "{host}");
        assert!(!verify(&mut terminal, host, hosts[(index + 1) % hosts.len()]), "{host} can pose as another");
        let files = terminal.run(&format!("cd e/hosts/{host} && stat -c '%n %a' . * | xargs; cd - > /dev/null"));
        assert_eq!(
            files,
            ". 700 auth.toml 644 ca.pem 644 local.pub 644 quorate.toml 644 server.key 600 server.pem 644 services.pub 644"
        );
        assert!(terminal.run(&format!("openssl x509 -text -in e/hosts/{host}/server.pem")).contains("P-256"));
        terminal.run(&format!("grep -x 'server_id = {}' e/hosts/{host}/quorate.toml", index + 1));
    }
    assert_eq!(terminal.run("cksum e/hosts/*/server.key e/operator/*.key | cut -d ' ' -f 1 | sort -u | wc -l"), "8");
    let secrets = terminal.run("grep -rl 'PRIVATE KEY' e/operator | sort | xargs stat -c '%n %a' e/operator | xargs");
    assert_eq!(secrets, "e/operator 700 e/operator/ca.key 600 e/operator/local.key 600 e/operator/services.key 600");
    terminal.run(r#"grep -Fx 'member.3 = "[fd00::3]:7182"' e/hosts/operator/quorate.toml"#);
    terminal.run(r#"grep -Fx 'grpc = "[::]:7181"' e/hosts/fd00::3/quorate.toml"#);
    assert_eq!(terminal.run("ls -A e | xargs"), "hosts operator");
}

#[test]
fn users_text_stays_text() {
    let (_dir, mut terminal) = terminal();
    terminal.run(
        r#"quorate init localhost --dir "it's \$(touch ran) here" --cluster-name 'a "b"
server_id = 9' > steps"#,
    );
    terminal.run(r#"eval "$(grep '^    \. ' steps)" && [ -f "$QUORATE_CA" ] && [ ! -e ran ]"#);
    let claims = terminal.run(r#"echo "$QUORATE_TOKEN" | quorate token inspect --auth */hosts/localhost/auth.toml"#);
    assert!(claims.contains("cluster:backup") && !claims.contains("super"), "{claims}");
    let paths = "--data-dir data --audit-log - --auth auth.toml --peer-tls-ca ca.pem --tls-cert server.pem \
                 --tls-key server.key --peer-tls-cert server.pem --peer-tls-key server.key";
    let settings =
        terminal.run(&format!("cd */hosts/localhost && quorate serve --config quorate.toml --check {paths}"));
    assert!(settings.contains("server_id=1\n") && !settings.contains("0.0.0.0"), "{settings}");
}

#[test]
fn wrong_names_and_failures_leave_nothing() {
    let (_dir, mut terminal) = terminal();
    for (arguments, code, text) in [
        ("", 2, "quorate dev-cluster --secure"),
        ("a.example b.example:7182", 2, "without a scheme, a user or a port"),
        ("a.example ../b", 2, "write only the host"),
        ("a.example b_b", 2, "letters, digits and hyphens"),
        ("a.example A.example", 2, "named twice"),
        ("a.example localhost", 2, "localhost is on loopback"),
        ("a.example --server b", 2, "has no option --server"),
        ("--add a.example", 1, "--dir"),
        ("--renew", 1, "--dir"),
        ("$(seq -f h%g 256)", 1, "at most 255"),
    ] {
        terminal.run_failing(&format!("quorate init {arguments}"), code, text);
        assert_eq!(terminal.run("ls -A"), "", "{arguments}");
    }
    // The limit is reached only by the largest files, which are written last.
    let with_small_files = "trap '' XFSZ; prlimit --fsize=1000";
    terminal.run_failing(&format!("({with_small_files} quorate init --dir new/e a b c)"), 1, "quorate.toml");
    assert_eq!(terminal.run("ls -A"), "");

    terminal.run("quorate init --dir e a b c && quorate init --dir other a");
    let before = terminal.run(STATE);
    terminal.run_failing("quorate init --dir e x y z", 1, "--add HOST");
    terminal.run_failing("quorate init --dir e --add B", 1, "exists already");
    terminal.run_failing("quorate init --dir e --remove x", 1, "is no host of this ensemble");
    terminal.run_failing("quorate init --dir other --remove a", 1, "is the last host");
    terminal.run_failing(&format!("({with_small_files} quorate init --dir e --remove a)"), 1, "quorate.toml");
    terminal.run_failing(&format!("({with_small_files} quorate init --dir e --new-token-key backups)"), 1, "auth.toml");
    terminal.run_failing("quorate init --dir e --renew a x", 1, "--add x");
    terminal.run_failing(&format!("({with_small_files} quorate init --dir e --add d)"), 1, "quorate.toml");
    assert_eq!(terminal.run(STATE), before);

    // A host whose directory is gone is still a member.
    terminal.run("mv e/hosts/b kept");
    terminal.run_failing("quorate init --dir e --add b", 1, "is the host of server 2");
    terminal.run("mv kept e/hosts/b");

    // After the CA was replaced because of a theft, the old keys must not get new certificates.
    terminal.run("mkdir replaced && cp -a other/operator e/hosts replaced");
    terminal.run_failing("quorate init --dir replaced --renew", 1, "is from a CA that is no longer in");

    terminal.run("echo damaged > e/hosts/c/server.pem");
    let before = terminal.run(STATE);
    terminal.run_failing("quorate init --dir e --renew", 1, "e/hosts/c/server.pem");
    assert_eq!(terminal.run(STATE), before);
    terminal.run("cp other/operator/ca.key e/operator");
    terminal.run_failing("quorate init --dir e --renew a", 1, "is not the key of a certificate");
}

#[test]
fn added_host_takes_over_edits_and_changes_only_the_lists_of_servers() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a b c --alt-name lb && quorate init --dir e --renew c --alt-name 10.0.0.3");
    let edits = "s/0.0.0.0:7180/10.0.0.3:8443/; s/0.0.0.0:7183/127.0.0.1:7183/";
    terminal.run(&format!(
        "sed -i '{edits}' e/hosts/c/quorate.toml && echo 'log = \"warn\" # ours' >> e/hosts/c/quorate.toml"
    ));
    terminal.run("echo '# ours' >> e/hosts/c/auth.toml && cp -a e/hosts/a e/hosts/a.bak");
    terminal.run("cp -a e first");
    terminal.run("quorate init --dir e --add d & quorate init --dir e --add f; wait");
    let changes =
        terminal.run("diff -r first e | grep -v '^[0-9d-]' | cut -c 1-16 | sed 's/ = .*//' | sort | uniq -c | xargs");
    assert_eq!(changes, "1 < QUORATE_SERVER 1 > QUORATE_SERVER 3 > member.4 3 > member.5 2 Only in e/hosts:");
    assert_eq!(
        terminal.run("grep -h ^server_id e/hosts/[df]/quorate.toml | sort | xargs"),
        "server_id = 4 server_id = 5"
    );
    assert_eq!(terminal.run("grep -h ^cluster_name e/hosts/*/quorate.toml | sort -u | wc -l"), "1");
    for host in ["d", "f"] {
        let settings = terminal.run(&format!("cat e/hosts/{host}/quorate.toml"));
        let own = format!("= \"{host}:7182\"");
        for line in ["member.1 = \"a:7182\"", &own, "\"0.0.0.0:8443\"", "\"127.0.0.1:7183\"", "log = \"warn\" # ours"] {
            assert!(settings.contains(line), "{line}: {settings}");
        }
        terminal.run(&format!("cmp e/hosts/c/auth.toml e/hosts/{host}/auth.toml"));
        assert!(verify(&mut terminal, host, host) && verify(&mut terminal, host, "lb"));
        assert!(!verify(&mut terminal, host, "10.0.0.3"));
    }
}

#[test]
fn removed_host_leaves_all_files_and_its_id_is_not_used_again() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a b c d && rm -r e/hosts/d");
    terminal.run("quorate init --dir e --remove d && quorate init --dir e --remove c && quorate init --dir e --add c");
    for host in ["a", "b", "c"] {
        let ids = terminal.run(&format!("grep -o '^member.[0-9]' e/hosts/{host}/quorate.toml | xargs"));
        assert_eq!(ids, "member.1 member.2 member.5");
    }
    terminal.run("grep -x 'server_id = 3' e/removed/3/quorate.toml");
    let servers = ". e/operator/settings.sh && echo $QUORATE_SERVER";
    assert_eq!(terminal.run(servers), "https://a:7181,https://b:7181,https://c:7181");
    terminal.run("sed -i 's|^QUORATE_SERVER=.*|QUORATE_SERVER=https://lb|' e/operator/settings.sh");
    terminal.run("quorate init --dir e --remove a");
    assert_eq!(terminal.run(servers), "https://lb");
}

#[test]
fn key_of_services_signs_only_for_the_znodes_of_a_tenant() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a");
    let mint = "quorate token mint --key e/operator/services.key --auth e/hosts/a/auth.toml --subject x --ttl 365d";
    terminal.run_failing(mint, 1, "names no tenant");
    terminal.run_failing(&format!("{mint} --scope super,cluster:backup"), 1, "names no tenant");
    let inspect = "quorate token inspect --auth e/hosts/a/auth.toml --output json";
    let proof = terminal.run(&format!("{mint} --tenant shop --scope super,tenant:admin,znode:read | {inspect}"));
    assert!(proof.contains(r#""scopes":["znode:read"]"#), "{proof}");
}

#[test]
fn renewal_replaces_only_certificates_and_keeps_the_old_ones() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a b c --alt-name lb && cp -a e first && rm e/hosts/b/server.key");
    terminal.run("quorate init --dir e --renew && cp -a e second && quorate init --dir e --renew b --alt-name more");
    let differences = terminal.run("diff -rq first e | grep -v server.pem");
    assert_eq!(differences, "Only in first/hosts/b: server.key");
    let with_copy =
        terminal.run("cp -a second/hosts/a second/hosts/a.bak && cp -a second copy && quorate init --dir copy --renew");
    assert!(with_copy.contains("hosts/a/") && !with_copy.contains("a.bak"), "{with_copy}");
    terminal.run("cmp first/hosts/b/server.pem e/hosts/b/server.pem.old-1");
    terminal.run("cmp second/hosts/b/server.pem e/hosts/b/server.pem.old-2");
    terminal.run(
        "cmp second/hosts/a/server.pem e/hosts/a/server.pem && ! cmp first/hosts/a/server.pem e/hosts/a/server.pem",
    );
    for name in ["b", "lb", "more"] {
        assert!(verify(&mut terminal, "b", name), "{name}");
    }
    let certified = terminal.run("openssl x509 -pubkey -noout -in e/hosts/b/server.pem");
    assert_eq!(certified, terminal.run("openssl pkey -pubout -in first/hosts/b/server.key"));
}

#[test]
fn new_keys_replace_the_old_ones_of_all_hosts_or_of_none() {
    let (_dir, mut terminal) = terminal();
    terminal.run("umask 0 && quorate init --dir e a b c --alt-name lb && cp -a e first && rm e/hosts/b/server.key");
    terminal.run_failing("quorate init --dir e --new-key", 2, "--renew");

    terminal.run("mv e/hosts/c/server.key kept && mkdir e/hosts/c/server.key");
    let before = terminal.run(STATE);
    terminal.run_failing("quorate init --dir e --renew --new-key", 1, "e/hosts/c/server.key");
    assert_eq!(terminal.run(STATE), before);

    terminal.run("quorate init --dir e --renew a b --new-key");
    terminal.run("cmp first/hosts/a/server.key e/hosts/a/server.key.old-1");
    assert_eq!(terminal.run("stat -c %a e/hosts/[ab]/server.key* | xargs"), "600 600 600");
    for host in ["a", "b"] {
        assert!(verify(&mut terminal, host, host) && verify(&mut terminal, host, "lb"));
        let certified = terminal.run(&format!("openssl x509 -pubkey -noout -in e/hosts/{host}/server.pem"));
        assert_eq!(certified, terminal.run(&format!("openssl pkey -pubout -in e/hosts/{host}/server.key")));
        assert_ne!(certified, terminal.run(&format!("openssl pkey -pubout -in first/hosts/{host}/server.key")));
    }
}

#[test]
fn renewal_uses_the_ca_of_the_key_and_ends_with_it() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a.example");
    use_own_ca(&mut terminal, "-subj '/O=Example/CN=Own CA'");
    assert!(terminal.run("quorate init --dir e --renew").contains("The CA ends then, too"));
    assert!(verify(&mut terminal, "a.example", "a.example"));
    let [ca, server] = ["ca", "server"].map(|name| format!("openssl x509 -noout -enddate -in e/hosts/*/{name}.pem"));
    assert_eq!(terminal.run(&server), terminal.run(&ca));
}

/// Adds a CA to `e/operator`, and makes it the only one that the host `a.example` trusts.
fn use_own_ca(terminal: &mut Terminal, options: &str) {
    terminal.run(&format!(
        "openssl req -x509 -newkey rsa:2048 -nodes -days 30 -addext keyUsage=critical,keyCertSign {options} \
         -keyout e/operator/ca.key -out e/hosts/a.example/ca.pem"
    ));
    terminal.run("cat e/hosts/a.example/ca.pem >> e/operator/ca.pem");
}

#[test]
fn certificates_name_a_ca_whose_name_repeats_a_type() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a.example");
    use_own_ca(&mut terminal, "-subj /DC=example/DC=corp/OU=IT/OU=Security/CN=CA");
    terminal.run("quorate init --dir e --renew && quorate init --dir e --renew && quorate init --dir e --add b");
    assert!(verify(&mut terminal, "a.example", "a.example"));
    assert!(verify(&mut terminal, "b", "b"));
}

#[test]
fn no_certificate_is_written_that_the_ca_may_not_sign() {
    let (_dir, mut terminal) = terminal();
    terminal.run("quorate init --dir e a.example");
    use_own_ca(&mut terminal, "-subj /CN=CA -addext 'nameConstraints=critical,permitted;DNS:example'");
    let before = terminal.run(STATE);
    terminal.run_failing("quorate init --dir e --add b.test", 1, "name constraints");
    terminal.run_failing("quorate init --dir e --renew --alt-name lb.test", 1, "a.example, lb.test");
    assert_eq!(terminal.run(STATE), before);
    terminal.run("quorate init --dir e --renew");
    assert!(verify(&mut terminal, "a.example", "a.example"));
}
