//! The texts that `quorate init` prints. Each indented line is a command that works as it stands, in the directory in
//! which the user has run `quorate init`, or on the host that its paragraph names.

use std::path::Path;
use std::time::SystemTime;

use quorate_server::config::{quote, quote_path};

use super::configuration::{GRPC_PORT, HEALTH_PORT, HTTP_PORT, PEER_PORT};
use super::ensemble_directory::{Added, EnsembleDirectory, MemberChange, NewTokenKey, Renewed};
use super::host::Host;
use super::issuer::Issuer;

/// The directory in the user's home on a host, through which the files pass. Only root can write to their place.
const COPIED: &str = "quorate-files";

pub(super) fn after_creation(directory: &EnsembleDirectory, hosts: &[Host]) -> String {
    let operator = directory.operator();
    let copies: String = hosts.iter().map(|host| copy_command(directory.host(host).path(), host, COPIED)).collect();
    let start = start_commands();
    let settings = quote_path(&operator.settings_file());
    let key = quote_path(&operator.token_key(Issuer::Local));
    let service_token = token_command(directory, Issuer::Services, &hosts[0]);
    let auth_file = quote_path(&directory.host(&hosts[0]).auth_file());
    let console = hosts[0].with_port(HTTP_PORT);
    let renew = renew_command(directory);
    let root = directory.path().display();
    let secrets = operator.path().display();
    let ca = operator.ca_certificate().display().to_string();
    format!(
        "\
The files of the ensemble are in {root}.
Keep {secrets} secret, and off the servers:
its keys give access to all data.

1. Install Quorate's Debian package on each host. Open the ports {HTTP_PORT} and {GRPC_PORT}
to clients, {PEER_PORT} to the other servers, and {HEALTH_PORT} to your monitoring.

2. Copy each host its files:

{copies}
3. On each host, install the files and start the server:

{start}
4. When all servers run, become the operator, and create a tenant. Your token
lasts an hour; the first command also renews it.

    . {settings}
    quorate tenant create shop

5. Sign a token for a member of the tenant, and write its first znode:

    export QUORATE_TOKEN=$(quorate token mint --subject alice --tenant shop \\
      --key {key} \\
      --auth {auth_file})
    quorate put /color blue

6. Give each of your services a token of its own, which lasts a year:

{service_token}
The console is at https://{console}/. Browsers and all other clients
have to trust {ca}.
The certificates expire in a year. Before then, run `{renew}`.
"
    )
}

pub(super) fn after_addition(directory: &EnsembleDirectory, host: &Host, added: &Added) -> String {
    let Added { change, model } = added;
    let id = change.id;
    let peer_address = &change.members[&id];
    let member_lines = member_lines_step(change);
    let files = directory.host(host);
    let copy = copy_command(files.path(), host, COPIED);
    let start = start_commands();
    let settings = quote_path(&directory.operator().settings_file());
    let observer = quote(&format!("{id}={peer_address}:observer"));
    let files = files.path().display();
    let model = directory.host(model).path().display().to_string();
    format!(
        "\
The files of server {id} are in {files}.
Its configuration and its auth file follow those in {model}.
Correct any setting that was meant only for that host. If you have changed these
files on the servers, make the same changes here.

1. {member_lines}
2. Let the ensemble expect the server, for now without a vote:

    . {settings}
    quorate reconfig --add {observer}

3. Install Quorate's Debian package on the host, and copy the files:

{copy}
4. On the host, install the files and start the server:

{start}
5. When `quorate members` shows that the server is up to date, let it vote:

    quorate reconfig --add {id}=participant

Then add the host to QUORATE_SERVER of your clients.
"
    )
}

pub(super) fn after_removal(directory: &EnsembleDirectory, host: &Host, change: &MemberChange) -> String {
    let id = change.id;
    let settings = quote_path(&directory.operator().settings_file());
    let member_lines = member_lines_step(change);
    let root = directory.path().display();
    format!(
        "\
The files of server {id} have moved to {root}/removed/{id}.
Take {host} out of QUORATE_SERVER of your clients.

1. Remove the server from the ensemble:

    . {settings}
    quorate reconfig --remove {id}

2. On the host, unless it is dead, stop the server:

    sudo systemctl disable --now quorate

3. {member_lines}
The host still has all data, and its certificate is valid until it expires. Wipe
its disk. If its key was stolen, replace the CA.
"
    )
}

/// The commands only add and delete member lines, because the user may have changed addresses and settings on the hosts.
fn member_lines_step(MemberChange { members, others, .. }: &MemberChange) -> String {
    let others: Vec<String> = others.iter().map(Host::to_string).collect();
    let ids: Vec<String> = members.keys().map(ToString::to_string).collect();
    let file = "/etc/quorate/quorate.toml";
    let mut additions = String::new();
    for (id, address) in members {
        let line = format!("member.{id} = {address:?}").replace('\\', r"\\");
        let addition = quote(&format!("/^server_id/a {line}"));
        additions += &format!("    sudo grep -q '^member\\.{id}\\b' {file} || \\\n");
        additions += &format!("      sudo sed -i {addition} {file}\n");
    }
    format!(
        "\
On each other host ({}),
list the members that its server has to ask after a disk loss. This needs no
restart:

    sudo sed -i -E '/^member\\.({})\\b/b; /^member\\./d' {file}
{additions}    sudo -u quorate quorate serve --config {file} --check > /dev/null
",
        others.join(", "),
        ids.join("|")
    )
}

pub(super) fn after_new_token_key(directory: &EnsembleDirectory, new: &NewTokenKey) -> String {
    if new.is_first {
        return after_new_issuer(directory, new);
    }
    let issuer = new.issuer;
    let name = issuer.public_key_name();
    let copy = |host| copy_command(&directory.host(host).public_token_key(issuer), host, &name);
    let copies: String = new.hosts.iter().map(copy).collect();
    let key = directory.operator().token_key(issuer).display().to_string();
    let new_token = token_command(directory, issuer, &new.hosts[0]);
    format!(
        "\
Issuer {issuer} has a new key, in {key}.
If the old one was stolen, skip step 2, and do step 4 at once.

1. Copy each host the public key:

{copies}
2. On each host, let the server accept both keys. That takes a few seconds:

    sudo tee -a /etc/quorate/{name} < {name} > /dev/null

3. When the servers accept both keys, replace each token of the old one:

{new_token}
4. On each host, keep only the new key. Old tokens are refused within seconds:

    sudo install -g quorate -m 640 {name} /etc/quorate/ && rm {name}
"
    )
}

fn after_new_issuer(directory: &EnsembleDirectory, NewTokenKey { issuer, hosts, .. }: &NewTokenKey) -> String {
    let copies: String = hosts.iter().map(|host| copy_command(directory.host(host).path(), host, COPIED)).collect();
    let key = directory.operator().token_key(*issuer).display().to_string();
    let new_token = token_command(directory, *issuer, &hosts[0]);
    format!(
        "\
The auth files now have the issuer {issuer}, for tokens that last a year.
Its key is in {key}.

1. Copy each host its files:

{copies}
2. On each host, add the issuer. The server uses it within seconds:

    sudo install -g quorate -m 640 {COPIED}/{issuer}.pub /etc/quorate/
    (echo; sed -n '/^\\[issuer.{issuer}]/,/^$/p' {COPIED}/auth.toml) \\
      | sudo tee -a /etc/quorate/auth.toml > /dev/null
    rm -r {COPIED}

3. Sign a token:

{new_token}"
    )
}

/// Returns the indented lines that sign a typical token of the issuer.
fn token_command(directory: &EnsembleDirectory, issuer: Issuer, host: &Host) -> String {
    let (caller, file) = match issuer {
        Issuer::Local => return format!("    . {}\n", quote_path(&directory.operator().settings_file())),
        Issuer::Services => ("--subject billing --tenant shop", "billing.token"),
        Issuer::Backups => ("--subject job --scope cluster:backup", "backup.token"),
    };
    let key = quote_path(&directory.operator().token_key(issuer));
    let auth_file = quote_path(&directory.host(host).auth_file());
    format!(
        "    (umask 077; quorate token mint {caller} --ttl 365d \\
      --key {key} \\
      --auth {auth_file} > {file})\n"
    )
}

pub(super) fn after_renewal(directory: &EnsembleDirectory, renewed: &[Renewed]) -> String {
    let summary = summary_of(renewed);
    let mut copies = String::new();
    for Renewed { host, .. } in renewed {
        copies += &copy_command(&directory.host(host).certificate(), host, "server.pem");
    }
    format!(
        "\
{summary}\
Keys stay the same. If a host has lost its key, renew it with --new-key instead.

1. Copy each host its certificate:

{copies}
2. On each host, install it. The server uses it within seconds, without a restart:

    sudo install -g quorate -m 640 server.pem /etc/quorate/ && rm server.pem
"
    )
}

pub(super) fn after_new_keys(directory: &EnsembleDirectory, renewed: &[Renewed]) -> String {
    let summary = summary_of(renewed);
    let mut copies = String::new();
    for Renewed { host, .. } in renewed {
        copies += &copy_command(directory.host(host).path(), host, COPIED);
    }
    let start = start_commands();
    format!(
        "\
{summary}\
An old certificate stays valid until it expires. If its key was stolen, replace
the CA instead.

1. Copy each host its files:

{copies}
2. On each host that still has its configuration, install the key and the
certificate. A running server uses them within seconds, without a restart:

    sudo install -g quorate -m 640 {COPIED}/server.key {COPIED}/server.pem /etc/quorate/
    rm -r {COPIED}

On a new machine, install Quorate's Debian package and all files instead, and
start the server. It copies the data of the others:

{start}"
    )
}

fn summary_of(renewed: &[Renewed]) -> String {
    let mut summary = String::new();
    for Renewed { host, expires, old_file, .. } in renewed {
        summary += &format!("{host} has a certificate until {}.\n", date_of(*expires));
        summary += &format!("The old one is in {}.\n", old_file.display());
    }
    if renewed.iter().any(|renewed| renewed.ends_with_ca) {
        summary += "The CA ends then, too, so no further renewal helps. Replace the CA before.\n";
    }
    summary
}

/// Returns an indented line that copies a file or a directory to the user's home on a host.
fn copy_command(source: &Path, host: &Host, name: &str) -> String {
    let target = format!("{}:{name}", host.in_url());
    format!("    scp -r {} {}\n", quote_path(source), quote(&target))
}

fn start_commands() -> String {
    format!(
        "    sudo install -g quorate -m 640 {COPIED}/* /etc/quorate/ && rm -r {COPIED}\n    \
         sudo systemctl enable --now quorate\n"
    )
}

fn renew_command(directory: &EnsembleDirectory) -> String {
    match directory.path() {
        path if path == Path::new(super::DEFAULT_DIR) => "quorate init --renew".to_owned(),
        path => format!("quorate init --renew --dir {}", quote_path(path)),
    }
}

fn date_of(time: SystemTime) -> String {
    let timestamp = jiff::Timestamp::try_from(time).expect("a certificate ends within the range of timestamps");
    timestamp.strftime("%Y-%m-%d").to_string()
}
