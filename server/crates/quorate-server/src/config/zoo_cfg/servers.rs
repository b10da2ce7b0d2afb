//! Parses the `server.N` lines.

use std::collections::BTreeMap;

use quorate_peers::ZooKeeperId;
use quorate_peers::server_lines::{self, ServerLine};

use super::Properties;
use super::keys::{self, KeySupport};

/// Returns the servers of a configuration by id.
pub(super) fn servers(properties: &Properties) -> Result<BTreeMap<ZooKeeperId, ServerLine>, String> {
    let mut servers = BTreeMap::new();
    for (key, spec) in properties.range("server.".to_owned()..) {
        let Some(id) = key.strip_prefix("server.") else { break };
        // `server.principal` and `server.realm` are Java properties for Kerberos.
        if keys::support_of(key) != Some(KeySupport::Supported) {
            continue;
        }
        let server =
            server_lines::parse_server(spec).map_err(|reason| format!("{key} cannot be {spec:?}: {reason}"))?;
        let id: ZooKeeperId = id.parse().map_err(|reason| format!("{key}: {reason}"))?;
        let is_distinct = servers.keys().try_for_each(|other| id.check_beside(*other));
        is_distinct.map_err(|reason| format!("{key}: {reason}: change one of the two ids"))?;
        if servers.insert(id, server).is_some() {
            let remedy = "remove one of the two lines";
            return Err(format!("{key}: this id is listed twice (leading zeros do not count): {remedy}"));
        }
    }
    Ok(servers)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse<const COUNT: usize>(lines: [(&str, &str); COUNT]) -> Result<BTreeMap<ZooKeeperId, ServerLine>, String> {
        servers(&Properties::from(lines.map(|(key, spec)| (key.to_owned(), spec.to_owned()))))
    }

    #[test]
    fn rejects_ids_that_stand_for_the_same_id_of_quorate() {
        for (first, second, shared) in [("server.0", "server.254", 254), ("server.29", "server.284", 29)] {
            let error = parse([(first, "a:1:2"), (second, "b:1:2")]).unwrap_err();
            assert!(error.contains(&format!("would both have the id {shared} in Quorate")), "{error}");
        }
    }

    #[test]
    fn rejects_an_id_that_is_listed_twice() {
        for (first, second) in [("server.1", "server.01"), ("server.0", "server.00")] {
            let error = parse([(first, "a:1:2"), (second, "b:1:2")]).unwrap_err();
            assert!(error.contains("listed twice"), "{error}");
        }
    }

    #[test]
    fn properties_for_kerberos_are_no_servers() {
        let found = parse([("server.1", "a:1:2"), ("server.principal", "zookeeper/a@A"), ("server.realm", "A")]);
        assert_eq!(found.unwrap().into_keys().collect::<Vec<_>>(), [ZooKeeperId(1)]);
    }
}
