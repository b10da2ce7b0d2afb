//! The tokens of services, through a year that a faked clock shortens.

use std::path::Path;
use std::process::Command;

use quorate_tests::harness::{enter_own_network, is_in_own_network};

use super::site::{BECOME_OPERATOR, FOUNDERS, Site};

const SERVICES_KEY: &str = "quorate-ensemble/operator/services.key";

/// An ensemble from `quorate init`, with a wall clock that is the same for the servers and the operator.
struct Year {
    site: Site,
}

impl Year {
    /// Returns `None` in the run that only starts the test in its own network.
    fn begin() -> Option<Year> {
        let tools = Path::new(env!("CARGO_TARGET_TMPDIR")).join("kerberos");
        if !is_in_own_network() {
            let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("compat/kerberos/build");
            assert!(Command::new(script).arg(&tools).status().unwrap().success());
        }
        enter_own_network(vec![()], 1)?;
        let mut site = Site::new();
        let library = tools.join("libraries/faketime/libfaketimeMT.so.1");
        site.terminal
            .run(&format!("cp {} .machines/bin/faketime.so && echo +0d > .machines/bin/clock", library.display()));
        let variables = |bin: &str| {
            format!(
                "LD_PRELOAD={bin}/faketime.so FAKETIME_TIMESTAMP_FILE={bin}/clock FAKETIME_NO_CACHE=1 DONT_FAKE_MONOTONIC=1"
            )
        };
        site.run_on(&FOUNDERS, &format!("echo {} > /etc/default/quorate", variables("/usr/local/bin")));
        site.terminal.run(&format!(r#"quorate() {{ {} command quorate "$@"; }}"#, variables("$machines/bin")));
        site.found();
        Some(Year { site })
    }

    fn go_to_day(&mut self, day: u32) {
        self.run(&format!("echo +{day}d > .machines/bin/next && mv .machines/bin/next .machines/bin/clock"));
        self.run(BECOME_OPERATOR);
    }

    fn run(&mut self, command: &str) -> String {
        self.site.terminal.run(command)
    }

    /// Signs a token for a year, into a file with the name of its subject.
    fn sign(&mut self, subject: &str, tenant: &str) {
        let mint = format!("quorate token mint --key {SERVICES_KEY} --subject {subject} --tenant {tenant} --ttl 365d");
        self.run(&format!("{mint} > next 2> /dev/null && mv next {subject}.token"));
    }

    fn expect(&mut self, accepted: &[&str], refused: &[&str]) {
        self.site.wait_until_ready(&FOUNDERS);
        for host in FOUNDERS {
            let list = |subject| format!("quorate --server https://{host}:7181 --token-file {subject}.token ls /");
            for subject in accepted {
                self.site.terminal.wait_for(&list(subject));
            }
            self.run(&format!("quorate --server https://{host}:7181 sync /"));
            for subject in refused {
                self.site.terminal.run_failing(&list(subject), 5, "get a new one");
            }
        }
    }

    /// Restarts the servers one at a time.
    fn restart(&mut self) {
        for host in FOUNDERS {
            self.site.run_on(&[host], "systemctl stop quorate && systemctl start quorate");
            self.site.wait_until_ready(&FOUNDERS);
        }
    }

    /// Deletes the tenant `bank` on one day, and creates it again nine days later.
    fn reuse_name_of_tenant(&mut self, day: u32) {
        self.run("quorate tenant delete bank --yes");
        self.site.terminal.wait_for("quorate tenant list | grep 'bank .*deleted'");
        self.go_to_day(day + 9);
        self.site.terminal.wait_for("! quorate tenant list | grep bank");
        self.run("quorate tenant create bank");
    }
}

#[test]
fn service_holds_its_lock_across_the_replacement_of_its_token() {
    let Some(mut year) = Year::begin() else { return };
    let lock = "quorate --token-file billing.token lock /lock --exec -- sh -c 'touch held; cat release'";
    year.run(&format!("mkfifo release; {lock} > lock.log 2>&1 & holder=$!"));
    year.site.terminal.wait_for("[ -e held ] || { cat lock.log; false; }");
    let holder = year.run("quorate --token-file billing.token ls /lock");
    year.go_to_day(335);
    year.site.wait_until_healthy();

    year.run("quorate init --renew > /dev/null");
    for host in FOUNDERS {
        year.run(&format!("cat quorate-ensemble/hosts/{host}/server.pem > .machines/{host}/etc/quorate/server.pem"));
    }
    year.go_to_day(352);
    year.site.wait_for_problem("a.example", "services/billing in tenant shop is in use, and expires in 1");
    let metrics = year.run("curl -s http://{a,b,c}.example:7183/metrics");
    assert!(metrics.contains("quorate_token_expiry_timestamp_seconds 1") && !metrics.contains("billing"));
    year.sign("billing", "shop");
    year.go_to_day(353);
    year.site.wait_until_healthy();

    year.go_to_day(370);
    year.restart();
    assert_eq!(year.run("quorate --token-file billing.token ls /lock"), holder);
    year.run("echo > release && wait $holder || ! cat lock.log");
}

#[test]
fn revoked_token_and_that_of_an_earlier_tenant_stay_refused() {
    let Some(mut year) = Year::begin() else { return };
    year.run("quorate tenant create bank");
    year.sign("leaked", "shop");
    year.sign("teller", "bank");
    year.expect(&["billing", "leaked", "teller"], &[]);
    year.run("quorate token revoke --subject services/leaked");
    year.reuse_name_of_tenant(0);
    year.sign("successor", "bank");
    year.go_to_day(31);
    year.expect(&["billing", "successor"], &["leaked", "teller"]);
    year.restart();
    year.expect(&["billing", "successor"], &["leaked", "teller"]);
    year.run("quorate backup saved && quorate restore saved --yes");
    year.expect(&["billing", "successor"], &["leaked", "teller"]);
}

#[test]
fn files_without_the_issuer_get_it_only_on_request() {
    let Some(mut year) = Year::begin() else { return };
    year.run(&format!("rm {SERVICES_KEY} quorate-ensemble/hosts/*/services.pub"));
    year.run("sed -i '/^# Long-lived/,$d' quorate-ensemble/hosts/*/auth.toml");
    year.site.follow("quorate init --add d.example", &["d.example"]);
    let hosts = [&FOUNDERS[..], &["d.example"]].concat();
    year.site.follow("quorate init --renew", &hosts);
    year.run("! grep -r services quorate-ensemble/hosts");
    year.site.wait_until_healthy();

    year.site.follow("quorate init --new-token-key services", &hosts);
    year.go_to_day(31);
    year.expect(&["billing"], &[]);
}
