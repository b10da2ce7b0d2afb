//! Servers whose `member` lines are older than their ensemble, and that lose their data.

use quorate_tests::harness::enter_own_network;

use super::site::{FOUNDERS, Site};

const LATER: [&str; 2] = ["d.example", "e.example"];

const LOSE_DISK: &str = "systemctl stop quorate && rm -r /var/lib/quorate/*";
const START: &str = "systemctl start quorate";

/// An ensemble of five, whose founders list only each other. It has the znode `/old`.
fn outgrown_ensemble() -> Site {
    let mut site = Site::new();
    site.found();
    for host in LATER {
        site.follow_where(&format!("quorate init --add {host}"), &[host], |text| !text.contains("each other host"));
    }
    site.terminal.run("quorate put /old data && quorate --server https://e.example:7181 sync /");
    site
}

fn install_current_members(site: &mut Site, hosts: &[&str]) {
    for host in hosts {
        site.terminal.run(&format!(
            "cat quorate-ensemble/hosts/{host}/quorate.toml > .machines/{host}/etc/quorate/quorate.toml"
        ));
    }
}

fn wait_for_old_data(site: &mut Site, hosts: &[&str]) {
    for host in hosts {
        site.terminal.wait_for(&format!("quorate --server https://{host}:7181 get /old"));
    }
}

#[test]
fn outdated_file_is_reported_until_it_is_corrected() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = outgrown_ensemble();
    site.wait_for_problem("e.example", "members of servers 1, 2, 3, 4 lack servers 4, 5");
    site.terminal.wait_for("curl -s http://a.example:7183/metrics | grep -x 'quorate_unlisted_voters 2'");
    install_current_members(&mut site, &[&FOUNDERS[..], &LATER].concat());
    site.wait_until_healthy();
}

#[test]
fn servers_that_were_set_aside_wait_for_the_recovered_one_and_their_advice_works() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = outgrown_ensemble();
    let others = [&FOUNDERS[..], &["d.example"]].concat();
    site.run_on(&[&FOUNDERS[..], &LATER].concat(), "systemctl stop quorate");
    site.run_on(&["e.example"], "quorate recover /var/lib/quorate --yes");
    let start_empty = format!("quorate set-aside /var/lib/quorate && {START}");
    site.run_on(&FOUNDERS, &start_empty);
    site.wait_for_problem("a.example", "if the ensemble has further servers, add them to `member`, and restart");
    // The advice names the later servers as soon as they call.
    site.run_on(&["d.example"], &start_empty);
    site.run_on(&["e.example"], START);
    site.wait_for_problem("a.example", "servers 4, 5 may have data");
    install_current_members(&mut site, &others);
    site.run_on(&others, &format!("systemctl stop quorate && {START}"));
    wait_for_old_data(&mut site, &others);
}

#[test]
fn server_that_lists_only_itself_does_not_begin_alone_after_it_was_set_aside() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.found();
    site.terminal.run("quorate reconfig --remove 3");
    site.run_on(&["c.example"], "systemctl stop quorate && quorate set-aside /var/lib/quorate");
    site.run_on(&["c.example"], &format!("sed -i '/^member.[12]/d' /etc/quorate/quorate.toml && {START}"));
    site.wait_for_problem("c.example", "--initialize");
}

#[test]
fn unknown_peer_that_is_new_delays_no_first_start() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.terminal.run("quorate init a.example b.example c.example && cp -r quorate-ensemble/hosts files");
    site.terminal.run("quorate init --add d.example && cp -r quorate-ensemble/hosts/d.example files");
    for host in ["a.example", "d.example", "b.example", "c.example"] {
        site.terminal.run(&format!("scp -r files/{host} {host}:files"));
        site.run_on(&[host], &format!("install -g quorate -m 640 files/* /etc/quorate/ && {START}"));
        if host == "d.example" {
            site.terminal.wait_for("grep 'no known address' .machines/d.example/var/log/journal");
        }
    }
    site.wait_until_ready(&FOUNDERS);
}

#[test]
fn initialize_founds_an_ensemble_although_its_data_was_set_aside() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = Site::new();
    site.found();
    site.run_on(&FOUNDERS, "systemctl stop quorate && quorate set-aside /var/lib/quorate");
    site.run_on(&FOUNDERS, START);
    site.wait_for_problem("a.example", "start them once with --initialize");
    site.run_on(&FOUNDERS, "systemctl stop quorate");
    let serve = "sudo -u quorate quorate serve --config /etc/quorate/quorate.toml --initialize";
    site.run_on(&FOUNDERS, &format!("cd / && {serve} >> /var/log/journal 2>&1 &"));
    site.wait_until_ready(&FOUNDERS);
}

#[test]
fn empty_servers_that_an_unknown_peer_calls_wait_and_their_advice_works() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = outgrown_ensemble();
    site.run_on(&FOUNDERS, LOSE_DISK);
    site.run_on(&["a.example"], START);
    site.wait_for_problem("a.example", "servers 4, 5 may have data");
    site.run_on(&["b.example", "c.example"], START);
    site.wait_for_problem("c.example", "empty disks of servers 1, 2, 3");
    site.wait_for_problem("d.example", "if server 1 has no data, list all servers in its `member`");

    install_current_members(&mut site, &FOUNDERS);
    site.run_on(&FOUNDERS, &format!("systemctl stop quorate && {START}"));
    site.wait_for_problem("a.example", "run `quorate recover DATA_DIR` on the host of the one with");
}

#[test]
fn last_founder_joins_once_it_lists_the_current_members() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = outgrown_ensemble();
    for host in ["b.example", "c.example"] {
        site.follow_where(&format!("quorate init --remove {host}"), &[host], |text| !text.contains("each other host"));
    }
    site.run_on(&["a.example"], &format!("{LOSE_DISK} && {START}"));
    site.wait_for_problem("a.example", "list all servers in `member` there, and restart");
    install_current_members(&mut site, &["a.example"]);
    site.run_on(&["a.example"], &format!("systemctl stop quorate && {START}"));
    wait_for_old_data(&mut site, &["a.example"]);
}

#[test]
fn both_of_two_ensembles_report_the_other_one() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut site = outgrown_ensemble();
    site.run_on(&LATER, "systemctl stop quorate");
    site.run_on(&FOUNDERS, LOSE_DISK);
    site.run_on(&FOUNDERS, START);
    site.wait_until_ready(&FOUNDERS);
    site.run_on(&LATER, START);
    site.wait_for_problem("a.example", "two ensembles with this name, and clients may write to both");
    site.wait_for_problem("b.example", "that of servers 4, 5");
    site.wait_for_problem("d.example", "serves another founding of an ensemble with this name");
}
