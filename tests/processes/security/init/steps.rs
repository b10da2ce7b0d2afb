//! The steps that `quorate init` prints, and those of the manual, typed as they stand: on several hosts, with the paths
//! and the user of the Debian package.

use quorate_tests::harness::enter_own_network;

use super::site::{BECOME_OPERATOR, FOUNDERS, Site, commands_of_page, section};

const MINT: &str = "quorate token mint --key quorate-ensemble/operator/local.key";

const INIT: &str = include_str!("../../../../docs/operating/init.md");
const PRODUCTION: &str = include_str!("../../../../docs/operating/production.md");

impl Site {
    fn wait_for_new_certificate(&mut self, host: &str) {
        let new = format!("$(openssl x509 -noout -serial -in quorate-ensemble/hosts/{host}/server.pem)");
        self.terminal.wait_for(&format!(r#"[ "$({})" = "{new}" ]"#, serial_command(host)));
    }

    /// Returns the serial number of the certificate that a host presents, after a strict verification.
    fn serial_at(&mut self, host: &str) -> String {
        self.terminal.run(&serial_command(host))
    }

    fn voters(&mut self) -> usize {
        self.terminal.run(BECOME_OPERATOR);
        self.terminal.run("quorate members --output json").matches(r#""membership":"participant""#).count()
    }
}

fn serial_command(host: &str) -> String {
    let checks = format!("-CAfile \"$QUORATE_CA\" -x509_strict -verify_return_error -verify_hostname {host}");
    format!("openssl s_client -connect {host}:7180 {checks} 2> /dev/null | openssl x509 -noout -serial")
}

#[test]
fn printed_steps_found_an_ensemble_add_a_host_and_renew_the_certificates() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    let count = site.follow("quorate init a.example b.example c.example", &FOUNDERS);
    assert!(count <= 6, "{count} commands");
    assert_eq!(site.terminal.run("quorate get /color"), "blue");
    assert!(site.terminal.run("quorate whoami").contains("tenant: shop"));
    site.run_on(&FOUNDERS, r#"[ -z "$(ls)" ] && [ "$(stat -c %a /etc/quorate/server.key)" = 640 ]"#);
    assert_eq!(site.voters(), 3);

    // The operator's directory does not know that this host reaches server 2 at another address.
    site.run_on(&["a.example"], "sed -i '/^member.2/s/b.example/moved.example/' /etc/quorate/quorate.toml");
    site.follow("quorate init --add d.example", &["d.example"]);
    assert_eq!(site.voters(), 4);
    site.run_on(
        &["a.example"],
        "grep moved.example /etc/quorate/quorate.toml && grep ^member.4 /etc/quorate/quorate.toml",
    );

    let hosts = [&FOUNDERS[..], &["d.example"]].concat();
    let old: Vec<String> = hosts.iter().map(|host| site.serial_at(host)).collect();
    site.follow("quorate init --renew", &hosts);
    for (host, old) in hosts.iter().zip(old) {
        site.wait_for_new_certificate(host);
        assert_ne!(site.serial_at(host), old);
    }
    site.terminal.run("quorate --server https://d.example:7181 put /renewed yes");
    assert!(site.terminal.run("quorate status --output json").contains(r#""problems":[]"#));
}

#[test]
fn offline_commands_of_root_leave_the_data_to_the_service() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    let host = ["a.example"];
    site.follow("quorate init a.example", &host);
    let has_no_file_of_root = r#"[ -z "$(find /var/lib/quorate -mindepth 1 ! -user quorate | tee /dev/stderr)" ]"#;

    site.run_on(&host, "systemctl stop quorate");
    // With only one user, the command succeeds.
    site.run_on(&host, "setpriv --bounding-set -chown quorate recover /var/lib/quorate --yes || true");
    site.run_on(&host, has_no_file_of_root);
    site.run_on(&host, "rm /var/lib/quorate/LOCK && quorate recover /var/lib/quorate --yes");
    site.run_on(&host, has_no_file_of_root);
    site.run_on(&host, "systemctl start quorate");
    site.wait_until_ready(&host);
    assert_eq!(site.terminal.run("quorate get /color"), "blue");

    // As a volume of Kubernetes, which belongs to root and to the service's group.
    site.run_on(&host, "systemctl stop quorate && chown root:quorate /var/lib/quorate && chmod g+w /var/lib/quorate");
    site.run_on(&host, "quorate recover /var/lib/quorate --yes");
    site.run_on(&host, has_no_file_of_root);

    // As a container that runs as root without capabilities, in a directory of the host's user.
    site.run_on(
        &host,
        "chown -R root /var/lib/quorate && chown quorate /var/lib/quorate && chmod 777 /var/lib/quorate",
    );
    site.run_on(&host, "setpriv --bounding-set -chown quorate recover /var/lib/quorate --yes");
}

#[test]
fn printed_steps_give_a_new_key_to_a_new_machine_and_to_a_running_server() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.follow("quorate init a.example b.example c.example", &FOUNDERS);
    site.terminal.run("rm quorate-ensemble/hosts/b.example/server.key");
    site.run_on(&["b.example"], "systemctl stop quorate && rm -r /etc/quorate/* /var/lib/quorate/*");

    site.terminal.run_failing("quorate init --add b.example", 1, "--new-key");
    site.follow_where("quorate init --renew b.example --new-key", &["b.example"], |text| !text.contains("still has"));
    site.wait_until_ready(&["b.example"]);
    assert_eq!(site.terminal.run("quorate --server https://b.example:7181 get /color"), "blue");

    site.follow_where("quorate init --renew c.example --new-key", &["c.example"], |text| !text.contains("new machine"));
    site.wait_for_new_certificate("c.example");
    site.terminal.run(BECOME_OPERATOR);
    site.terminal.wait_for(r#"quorate status --output json | grep '"problems":\[]'"#);
}

#[test]
fn certificate_that_other_servers_would_refuse_is_noticed_before_a_restart() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.follow("quorate init a.example b.example c.example", &FOUNDERS);
    site.terminal.run(&format!("{BECOME_OPERATOR} && quorate init --dir unknown a.example"));
    let install = |site: &mut Site, ca: &str, purposes: &str| {
        for host in FOUNDERS {
            site.terminal.run(&format!(
                "openssl req -x509 -subj /CN=server -key quorate-ensemble/hosts/{host}/server.key \
                 -CA {ca}/operator/ca.pem -CAkey {ca}/operator/ca.key -addext basicConstraints=CA:FALSE \
                 -addext subjectAltName=DNS:{host} -addext extendedKeyUsage={purposes} \
                 -out .machines/{host}/etc/quorate/peer.pem"
            ));
        }
    };
    let restart = "systemctl stop quorate && systemctl start quorate";
    let is_healthy = r#"quorate status --output json | grep '"problems":\[]'"#;
    let check = "on a.example 'quorate serve --config /etc/quorate/quorate.toml --check'";
    install(&mut site, "quorate-ensemble", "serverAuth,clientAuth");
    site.run_on(
        &FOUNDERS,
        &format!(r#"sed -i "/^peer_tls_cert/s/server/peer/" /etc/quorate/quorate.toml && {restart}"#),
    );
    site.terminal.wait_for(is_healthy);
    site.terminal.run(check);

    let defects =
        [("unknown", "serverAuth,clientAuth", "intermediate"), ("quorate-ensemble", "serverAuth", "clientAuth")];
    for (ca, purposes, cause) in defects {
        install(&mut site, ca, purposes);
        site.terminal.run_failing(check, 70, cause);
        site.terminal.wait_for(&format!("[ $(quorate status | grep -c '{cause}.*previous one stays in use') = 3 ]"));
    }

    // A server starts with such a certificate, because it may work with the others.
    site.run_on(&FOUNDERS, restart);
    site.terminal.wait_for("[ $(quorate status 2>&1 | grep -c 'after the TLS handshake') = 2 ]");
    let (_, status) = site.terminal.attempt("quorate status");
    assert!(status.contains("clientAuth") && !status.contains("recover"), "{status}");
    install(&mut site, "quorate-ensemble", "serverAuth,clientAuth");
    site.terminal.wait_for(is_healthy);
}

#[test]
fn manual_leads_to_an_ensemble_that_keeps_callers_in_their_places() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    let (page, _) = PRODUCTION.split_once("## Alerts").unwrap();
    site.follow_page(page, &FOUNDERS);

    // A member of a tenant reaches nothing else, and neither does the operator's usual token reach the tenant.
    let terminal = &mut site.terminal;
    terminal.run("quorate tenant create bank && quorate put /outside secret");
    terminal.run_failing("quorate get /tenants/shop/color", 5, "");
    terminal.run_failing("quorate --tenant shop get /color", 5, "");
    let billing = "quorate --token-file billing.token";
    assert_eq!(terminal.run(&format!("{billing} ls -R /")), "/\n/color");
    terminal.run_failing(&format!("{billing} get /outside"), 3, "no such znode");
    terminal.run_failing(&format!("{billing} get /../../outside"), 2, "");
    for refused in ["--tenant bank ls /", "backup stolen.snapshot", "tenant create mine", "members", "ls /zookeeper"] {
        terminal.run_failing(&format!("{billing} {refused}"), 5, "");
    }
    terminal.run(&format!("{MINT} --subject stray > stray.token && {MINT} --subject job --scope cluster:backup > job"));
    terminal.run_failing("quorate --token-file stray.token get /outside", 5, "tenant");
    terminal.run("quorate --token-file job backup second.snapshot");
    terminal.run_failing("quorate --token-file job get /outside", 5, "znode:read");

    site.follow_page(section(INIT, "Be the operator"), &FOUNDERS);
    assert_eq!(site.terminal.run("quorate --tenant shop get /color"), "blue");

    // With the page's ACLs, a service outside of tenants can neither lock the operator out, nor limit others.
    site.terminal.run(BECOME_OPERATOR);
    let security = include_str!("../../../../docs/operating/security.md");
    site.follow_page(section(security, "Callers outside of tenants"), &FOUNDERS);
    site.run_on(&FOUNDERS, r#"sed -i "s/tenant_required = true/tenant_required = false/" /etc/quorate/auth.toml"#);
    let terminal = &mut site.terminal;
    let stray = "quorate --token-file stray.token";
    for host in FOUNDERS {
        terminal.wait_for(&format!("{stray} --server https://{host}:7181 get /outside"));
    }
    terminal.run("quorate protect /private && quorate put /private/greeting hello");
    let limits = |path| format!("create -p /zookeeper/quota/{path}/zookeeper_limits countHardLimit=1");
    let takeovers = ["protect /", "setAcl / auth::cdrwa", "setAcl /zookeeper/quota auth::cdrwa"].map(str::to_owned);
    let others = ["setquota -N 1 /outside", "get /private/greeting"].map(str::to_owned);
    for refused in [&takeovers[..], &others, &["future", "private", "tenants"].map(limits)].concat() {
        terminal.run_failing(&format!("{stray} {refused}"), 5, "");
    }
    terminal.run(&format!("{stray} protect /stray && quorate setquota -N 100 /stray"));
}

#[test]
fn backup_job_and_restore_drill_work_as_printed() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.found();
    site.follow("quorate init --new-token-key backups", &FOUNDERS);
    for host in FOUNDERS {
        site.terminal.wait_for(&format!("quorate --server https://{host}:7181 --token-file backup.token whoami"));
    }
    site.terminal.run("scp -r backup.token b.example:backup.token");
    site.follow_page(section(include_str!("../../../../docs/operating/backup.md"), "With systemd"), &["b.example"]);
    site.terminal.run("cp .machines/b.example/var/lib/quorate-backup/*.qsnap first.snapshot");

    site.terminal.run("unset ${!QUORATE_@}");
    let mut printed = String::new();
    for command in commands_of_page(section(PRODUCTION, "A drill")) {
        printed = site.terminal.run(&command);
    }
    assert_eq!(printed, "blue");
}

#[test]
fn rescue_issuer_from_a_home_directory_admits_the_operator() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.follow("quorate init a.example", &["a.example"]);
    let (_, page) = include_str!("../../../../docs/operating/trouble.md").split_once("**No token is accepted").unwrap();
    let commands = commands_of_page(page.split("\n#").next().unwrap()).join(" && ");
    site.run_on(&["a.example"], &format!("chmod 700 . && {commands} && echo $QUORATE_TOKEN > token"));
    site.terminal.wait_for("quorate --token-file .machines/a.example/user/token --tenant shop get /color");
}

#[test]
fn lock_outlasts_turning_on_tls_for_clients() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.terminal.run("quorate init a.example b.example c.example && cp quorate-ensemble/operator/ca.pem .");
    for host in FOUNDERS {
        site.terminal.run(&format!("scp -r quorate-ensemble/hosts/{host} {host}:files"));
    }
    let without_tls = "sed -i 's/^tls_/#&/; s/^auth = .*/insecure = true/' files/quorate.toml";
    site.run_on(&FOUNDERS, &format!("{without_tls} && install -g quorate -m 640 files/* /etc/quorate/"));
    site.run_on(&FOUNDERS, "systemctl start quorate");
    site.wait_until_ready(&FOUNDERS);

    let page = include_str!("../../../../docs/operating/tls.md");
    site.follow_page(section(page, "Turning it on for running clients"), &FOUNDERS);
    site.terminal.run(
        "mkfifo release; quorate lock /lock --exec -- sh -c 'touch held; cat release' > lock.log 2>&1 & holder=$!",
    );
    site.terminal.wait_for("[ -e held ] || { cat lock.log; false; }");
    let holder = site.terminal.run("quorate ls /lock");
    for host in FOUNDERS {
        site.run_on(&[host], "sed -i 's/^#tls_/tls_/' /etc/quorate/quorate.toml && systemctl stop quorate");
        site.run_on(&[host], "systemctl start quorate");
        site.wait_until_ready(&[host]);
    }
    site.terminal.wait_for("quorate sessions | grep 10.0.0.254");
    assert_eq!(site.terminal.run("quorate ls /lock"), holder);
    site.terminal.run("echo > release && wait $holder || ! cat lock.log");
}
