//! Commands about the members of the ensemble.

use super::usage;
use crate::zookeeper_cli::arguments::Arguments;
use crate::zookeeper_cli::client::Client;
use crate::zookeeper_cli::failure::Failure;
use crate::zookeeper_cli::format;
use crate::zookeeper_cli::output::Output;

/// Prefixes of the keys that describe members.
const MEMBER_KEYS: [&str; 3] = ["server.", "group.", "weight."];

pub(super) async fn config(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &["s", "w", "c"], &[])?;
    let (data, stat) = client.config(arguments.has("w")).await?;
    let text = data.map_or("null".to_owned(), |data| String::from_utf8_lossy(&data).into_owned());
    out.line(if arguments.has("c") { client_addresses(&text) } else { text })?;
    if arguments.has("s") {
        out.line(format::stat(&stat))?;
    }
    Ok(())
}

/// Returns the version of a configuration and the servers' addresses for clients: `100000000 a:2181,b:2181`.
fn client_addresses(config: &str) -> String {
    let mut version = "";
    let mut addresses = Vec::new();
    for (key, value) in config.lines().filter_map(|line| line.split_once('=')) {
        if key.trim() == "version" {
            version = value.trim();
        } else if key.trim().starts_with("server.")
            && let Some((_, client)) = value.rsplit_once(';')
        {
            let client = client.trim();
            addresses.push(if client.contains(':') { client.to_owned() } else { format!("0.0.0.0:{client}") });
        }
    }
    format!("{version} {}", addresses.join(","))
}

pub(super) async fn reconfigure(words: &[String], client: &Client, out: &mut Output) -> Result<(), Failure> {
    let arguments = Arguments::parse(words, &["s"], &["v", "file", "members", "add", "remove"])?;
    let [file, members, added, removed] = ["file", "members", "add", "remove"].map(|option| arguments.value(option));
    let other = |text: &str| Err(Failure::Other(text.to_owned()));
    if file.or(members).or(added).or(removed).is_none() {
        return Err(usage("reconfig"));
    }
    if file.or(members).is_some() && added.or(removed).is_some() {
        return other("-file and -members cannot be combined with -add and -remove");
    }
    if file.is_some() && members.is_some() {
        return other("-file cannot be combined with -members");
    }
    let version = match arguments.value("v").map(|text| i64::from_str_radix(text, 16)) {
        None => -1,
        Some(Ok(version)) => version,
        Some(Err(_)) => return other("-v must be followed by a long (configuration version)"),
    };
    let members = match file {
        Some(file) => Some(read_members(file)?),
        None => members.map(str::to_lowercase),
    };
    let [added, removed] = [added, removed].map(|text| text.map(str::to_lowercase));
    let changes = [added.as_deref(), removed.as_deref(), members.as_deref()];
    let (config, stat) = client.reconfigure(changes, version).await?;
    out.line("Committed new configuration:")?;
    out.data(&config.unwrap_or_default())?;
    if arguments.has("s") {
        out.line(format::stat(&stat))?;
    }
    Ok(())
}

/// Returns the lines of a configuration file that describe members.
fn read_members(file: &str) -> Result<String, Failure> {
    let text = quorate_text::read_to_string(file)
        .map_err(|error| Failure::Other(format!("Error processing {file}: {error}")))?;
    let is_member = |line: &&str| MEMBER_KEYS.iter().any(|prefix| line.starts_with(prefix));
    Ok(text.lines().map(str::trim).filter(is_member).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::client_addresses;

    #[test]
    fn client_addresses_follow_the_version() {
        let config = "server.1=a:2888:3888:participant;a:2181\nserver.2=b:2888:3888:observer;2182\nversion=100000000";
        assert_eq!(client_addresses(config), "100000000 a:2181,0.0.0.0:2182");
        assert_eq!(client_addresses(""), " ");
    }
}
