//! An operator runs random sequences of the manual's procedures on an ensemble from `quorate init`, under load.
//!
//! Each procedure works alone. The faults that this test looks for appear when one follows another, because the files on
//! the hosts drift apart. `QUORATE_SEED` chooses the first of the sequences.

use std::collections::BTreeSet;
use std::ops::Range;

use fastrand::Rng;
use quorate_tests::harness::{enter_own_network, wait};
use regex::Regex;
use serde_json::Value;

use super::site::{BECOME_OPERATOR, FOUNDERS, Site, host_name, section};

const INIT: &str = include_str!("../../../../docs/operating/init.md");

const SERVERS_MIN: usize = 3;
const SERVERS_MAX: usize = 5;

/// Writes `/load/1`, `/load/2` and so on, and appends the number of each acknowledged write to a file.
const LOAD: &str = "touch acknowledged; (
    while true; do
        . quorate-ensemble/operator/settings.sh
        ! quorate create -p /load/$((++number)) --timeout 3s || echo $number >> acknowledged
        sleep 0.1
    done) > /dev/null 2>&1 &";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Procedure {
    AddHost,
    RemoveHost,
    ReplaceDeadHost,
    ReplaceMachine,
    RenewCertificates,
    ReplaceCa,
    RotateKey(&'static str),
    ReplaceStolenKey(&'static str),
    LoseOperatorDirectory,
    LoseDisk,
    Recover,
    LoseMajorityAndRecover,
    BackUpAndRestore,
    UndoLater,
}

const PROCEDURES: [Procedure; 16] = [
    Procedure::AddHost,
    Procedure::RemoveHost,
    Procedure::ReplaceDeadHost,
    Procedure::ReplaceMachine,
    Procedure::RenewCertificates,
    Procedure::ReplaceCa,
    Procedure::RotateKey("local"),
    Procedure::RotateKey("services"),
    Procedure::ReplaceStolenKey("local"),
    Procedure::ReplaceStolenKey("services"),
    Procedure::LoseOperatorDirectory,
    Procedure::LoseDisk,
    Procedure::Recover,
    Procedure::LoseMajorityAndRecover,
    Procedure::BackUpAndRestore,
    Procedure::UndoLater,
];

struct Operator {
    site: Site,
    random: Rng,
    /// Oldest first.
    hosts: Vec<String>,
    /// The number of hosts that were ever used.
    used_hosts: u8,
    /// The files of the signing keys that servers have to accept, and of those that they have to refuse.
    current_keys: Vec<String>,
    retired_keys: Vec<String>,
    /// The number of acknowledged writes that the last check has found on all servers.
    checked_writes: usize,
    /// The positions of the acknowledged writes that procedures have given up.
    dropped_writes: Vec<Range<usize>>,
}

impl Operator {
    fn found(mut site: Site, seed: u64) -> Operator {
        site.found();
        site.terminal.run(LOAD);
        let keys = site.terminal.run("ls quorate-ensemble/operator/*.key | grep -v ca.key");
        Operator {
            site,
            random: Rng::with_seed(seed),
            hosts: FOUNDERS.map(str::to_owned).into(),
            used_hosts: 3,
            current_keys: keys.lines().map(str::to_owned).collect(),
            retired_keys: Vec::new(),
            checked_writes: 0,
            dropped_writes: Vec::new(),
        }
    }

    /// Prefers to add hosts, because most faults need a host that is younger than the others.
    fn choose(&mut self) -> Procedure {
        loop {
            let procedure = match self.random.u8(..5) {
                0 => Procedure::AddHost,
                _ => self.random.choice(PROCEDURES).unwrap(),
            };
            match procedure {
                Procedure::AddHost if self.hosts.len() == SERVERS_MAX => {}
                Procedure::RemoveHost if self.hosts.len() == SERVERS_MIN => {}
                _ => return procedure,
            }
        }
    }

    fn run(&mut self, procedure: Procedure) {
        let host = self.random.choice(self.hosts.clone()).unwrap();
        println!("{procedure:?}, with {host} of {:?}", self.hosts);
        match procedure {
            Procedure::AddHost => self.add_host(),
            Procedure::RemoveHost => self.remove_host(&host, |_| true),
            Procedure::ReplaceDeadHost => {
                self.site.run_on(&[&host], "kill -KILL $(cat /var/log/pid)");
                self.site.terminal.wait_for("quorate sync /");
                self.remove_host(&host, |text| !text.contains("unless it is dead"));
                self.add_host();
            }
            Procedure::ReplaceMachine => {
                self.site.run_on(&[&host], "systemctl stop quorate && rm -r /etc/quorate/* /var/lib/quorate/*");
                let init = format!("quorate init --renew {host} --new-key");
                self.site.follow_where(&init, &[&host], |text| !text.contains("still has"));
            }
            Procedure::RenewCertificates => drop(self.site.follow("quorate init --renew", &self.hosts)),
            Procedure::ReplaceCa => self.replace_ca(),
            Procedure::RotateKey(issuer) => self.replace_key(issuer, |_| true),
            Procedure::ReplaceStolenKey(issuer) => self.replace_key(issuer, |text| !text.starts_with("2.")),
            Procedure::LoseOperatorDirectory => self.lose_operator_directory(),
            Procedure::LoseDisk => {
                self.site
                    .run_on(&[&host], "systemctl stop quorate && rm -r /var/lib/quorate/* && systemctl start quorate");
            }
            Procedure::Recover => self.recover(&[]),
            Procedure::LoseMajorityAndRecover => {
                let mut lost = self.hosts.clone();
                self.random.shuffle(&mut lost);
                lost.truncate(self.hosts.len() / 2 + 1);
                self.recover(&lost);
            }
            Procedure::BackUpAndRestore => self.back_up_and_restore(),
            Procedure::UndoLater => self.undo_after_restarts_and_backups(),
        }
        self.check();
    }

    fn add_host(&mut self) {
        let host = host_name(self.used_hosts);
        self.used_hosts += 1;
        self.site.follow(&format!("quorate init --add {host}"), &[&host]);
        self.hosts.push(host);
    }

    fn remove_host(&mut self, host: &str, applies: fn(&str) -> bool) {
        self.site.follow_where(&format!("quorate init --remove {host}"), &[host], applies);
        self.hosts.retain(|other| other != host);
    }

    fn replace_ca(&mut self) {
        self.site.follow_page(section(INIT, "Replace the CA"), &self.hosts);
    }

    fn replace_key(&mut self, issuer: &str, applies: fn(&str) -> bool) {
        self.keep_retired_key(issuer);
        self.site.follow_where(&format!("quorate init --new-token-key {issuer}"), &self.hosts, applies);
    }

    /// Copies a key that is about to be replaced.
    fn keep_retired_key(&mut self, issuer: &str) {
        let directory = format!("retired/{}", self.retired_keys.len());
        self.site
            .terminal
            .run(&format!("mkdir -p {directory} && cp quorate-ensemble/operator/{issuer}.key {directory}"));
        self.retired_keys.push(format!("{directory}/{issuer}.key"));
    }

    fn lose_operator_directory(&mut self) {
        self.keep_retired_key("local");
        self.keep_retired_key("services");
        self.site.terminal.run("rm -r quorate-ensemble/operator");
        for issuer in ["local", "services"] {
            self.site.follow(&format!("quorate init --new-token-key {issuer}"), &self.hosts);
        }
        self.replace_ca();
    }

    /// The steps of `lost-disks.md`. Of the servers with the highest zxid, the newest is recovered, and starts last.
    fn recover(&mut self, lost: &[String]) {
        self.site.run_on(&self.hosts, "systemctl stop quorate");
        self.site.run_on(lost, "rm -r /var/lib/quorate/*");
        if !lost.is_empty() {
            self.drop_writes_from(self.checked_writes);
        }
        let zxid = Regex::new(r"zxid +0x([0-9a-f]+)").unwrap();
        let survivors = self.hosts.iter().filter(|host| !lost.contains(host));
        let latest = survivors.max_by_key(|host| {
            let found = self.site.terminal.run(&format!("on {host} 'sudo quorate recover /var/lib/quorate --dry-run'"));
            u64::from_str_radix(&zxid.captures(&found).expect(&found)[1], 16).unwrap()
        });
        let latest = latest.unwrap();
        let others: Vec<&String> = self.hosts.iter().filter(|host| *host != latest).collect();
        self.site.run_on(&[latest], "sudo quorate recover /var/lib/quorate --yes");
        self.site.run_on(&others, "sudo quorate set-aside /var/lib/quorate && systemctl start quorate");
        self.site.run_on(&[latest], "systemctl start quorate");
    }

    fn back_up_and_restore(&mut self) {
        let saved = self.acknowledged().len();
        self.site.terminal.run("rm -rf backups && mkdir backups && quorate backup --keep 1 backups");
        self.site.terminal.run("quorate restore backups/*.qsnap --yes");
        // A write may have been applied before the restore, and be recorded only after it.
        self.wait_for_writes(1);
        self.drop_writes_from(saved);
    }

    fn restart(&mut self, host: &str) {
        self.site.run_on(&[host], "systemctl stop quorate && systemctl start quorate");
        self.site.wait_until_ready(&self.hosts);
    }

    /// Each backup leaves a snapshot, and each start prunes the archive.
    fn undo_after_restarts_and_backups(&mut self) {
        let written = self.site.terminal.run("quorate put /app/key value --output json");
        let written: Value = serde_json::from_str(&written).unwrap();
        self.site.terminal.run("quorate delete /app/key && mkdir -p backups");
        for _ in 0..self.random.usize(4..8) {
            for host in self.hosts.clone() {
                self.wait_for_writes(1);
                self.site.terminal.run(&format!("quorate --server https://{host}:7181 backup --keep 1 backups"));
            }
            if self.random.bool() {
                let host = self.random.choice(self.hosts.clone()).unwrap();
                self.restart(&host);
            }
        }
        for host in self.hosts.clone() {
            self.restart(&host);
        }
        self.site.terminal.run(&format!("quorate undo /app --at {} --yes", written["stat"]["mzxid"]));
        assert_eq!(self.site.terminal.run("quorate get /app/key").trim(), "value");
    }

    fn acknowledged(&self) -> Vec<String> {
        self.site.read("acknowledged").lines().map(str::to_owned).collect()
    }

    fn drop_writes_from(&mut self, position: usize) {
        self.dropped_writes.push(position..self.acknowledged().len());
    }

    fn wait_for_writes(&mut self, count: usize) {
        let wanted = self.acknowledged().len() + count;
        wait::until_blocking("the load writes", || self.acknowledged().len() >= wanted);
    }

    fn check(&mut self) {
        self.site.terminal.run(BECOME_OPERATOR);
        self.site.wait_until_ready(&self.hosts);
        self.wait_for_writes(2);
        let acknowledged = self.acknowledged();
        for host in self.hosts.clone() {
            self.check_keys_at(&host);
            self.check_writes_at(&host, &acknowledged);
            wait::until_blocking("a healthy status", || match self.site.status_at(&host) {
                Some(status) if is_healthy(&status, self.hosts.len()) => Ok(()),
                status => Err(format!("{host}: {:?}", status.map(|status| status.to_string()))),
            });
        }
        self.checked_writes = acknowledged.len();
    }

    /// A server of a second ensemble would lack the writes, or the other servers would.
    fn check_writes_at(&mut self, host: &str, acknowledged: &[String]) {
        let list = format!("quorate --server https://{host}:7181 ls /load --consistency linearizable");
        let listed = wait::until_blocking("the list of writes", || match self.site.terminal.attempt(&list) {
            (0, listed) => Ok(listed),
            (3, _) => Ok(String::new()),
            failed => Err(failed),
        });
        let present: BTreeSet<&str> = listed.split(|character: char| !character.is_ascii_digit()).collect();
        for (position, number) in acknowledged.iter().enumerate() {
            let is_dropped = self.dropped_writes.iter().any(|dropped| dropped.contains(&position));
            assert!(is_dropped || present.contains(number.as_str()), "{host} lacks the acknowledged write {number}");
        }
    }

    fn check_keys_at(&mut self, host: &str) {
        let current = self.current_keys.iter().map(|key| (key, "accepts", 0));
        for (key, verdict, code) in self.retired_keys.iter().map(|key| (key, "refuses", 5)).chain(current) {
            let token =
                format!("QUORATE_TOKEN=$(quorate token mint --key {key} --subject alice --tenant shop 2> /dev/null)");
            let read = format!("{token} quorate --server https://{host}:7181 get /color");
            wait::until_blocking(&format!("{host} {verdict} {key}"), || match self.site.terminal.attempt(&read) {
                (actual, _) if actual == code => Ok(()),
                other => Err(other),
            });
        }
    }
}

fn is_healthy(status: &Value, voters: usize) -> bool {
    let members = status["members"].as_array().unwrap();
    let all_vote = members.iter().all(|member| member["membership"] == "participant");
    members.len() == voters && all_vote && status["problems"].as_array().unwrap().is_empty()
}

fn run_sequences(count: u64, steps: u8) {
    let first_seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
    let Some(seed) = enter_own_network((first_seed..first_seed + count).collect(), 2) else { return };
    let mut operator = Operator::found(Site::with_hosts(3 + steps), seed);
    for _ in 0..steps {
        let procedure = operator.choose();
        operator.run(procedure);
    }
}

#[test]
fn short_sequences_leave_one_healthy_ensemble() {
    run_sequences(2, 4);
}

#[test]
fn each_procedure_works_after_a_host_was_added_and_before_the_next_one() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut operator = Operator::found(Site::with_hosts(6), 1);
    for procedure in PROCEDURES.into_iter().chain([Procedure::AddHost]) {
        operator.run(procedure);
    }
}

#[test]
#[ignore = "needs a quarter of an hour"]
fn long_sequences_leave_one_healthy_ensemble() {
    run_sequences(20, 12);
}
