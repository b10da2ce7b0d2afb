//! Report of `envi` and `system_properties`: version, host and operating system.

use std::fmt;

use serde::{Serialize, Serializer};

use super::version::version;

/// ZooKeeper's entries about Java. Scripts parse the version; `<NA>` is ZooKeeper's text for an unknown value.
const JAVA: [(&str, &str); 3] = [("java.version", "0.0.0"), ("java.vendor", "<NA>"), ("java.home", "<NA>")];

/// Names and values.
pub(crate) struct Environment(Vec<(&'static str, String)>);

impl Environment {
    pub(crate) fn current() -> Environment {
        let mut entries = vec![
            ("zookeeper.version", version().to_owned()),
            ("quorate.version", env!("CARGO_PKG_VERSION").to_owned()),
            ("os.arch", std::env::consts::ARCH.to_owned()),
        ];
        entries.extend(JAVA.map(|(name, value)| (name, value.to_owned())));
        for (name, file) in [("host.name", "hostname"), ("os.name", "ostype"), ("os.version", "osrelease")] {
            if let Ok(text) = std::fs::read_to_string(format!("/proc/sys/kernel/{file}")) {
                entries.push((name, text.trim().to_owned()));
            }
        }
        if let Ok(dir) = std::env::current_dir() {
            entries.push(("user.dir", dir.display().to_string()));
        }
        Environment(entries)
    }
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "Environment:")?;
        self.0.iter().try_for_each(|(name, value)| writeln!(f, "{name}={value}"))
    }
}

impl Serialize for Environment {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_has_the_format_that_clients_parse() {
        let text = Environment::current().to_string();
        let (head, rest) = text.split_once('\n').unwrap();
        assert_eq!(head, "Environment:");
        let version = rest.lines().find_map(|line| line.strip_prefix("zookeeper.version=")).unwrap();
        assert!(version.starts_with("3.9.5-quorate-"), "{version}");
        let (name, built) = version.split_once(", built on ").unwrap();
        assert!(name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte)), "{name}");
        assert!(built.len() == "12/18/2026 15:12 UTC".len() && !built.ends_with("/1970 00:00 UTC"), "{built}");
        assert!(rest.lines().all(|line| line.contains('=')));
        assert!(rest.contains("\njava.version=0.0.0\n"), "{rest}");
    }
}
