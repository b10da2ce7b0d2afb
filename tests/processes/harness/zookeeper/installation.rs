//! `Installation`: the jars of ZooKeeper and its clients, downloaded once with Maven and kept below `target/`.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The jars of ZooKeeper, `zkCli.sh` and Curator, and the version of the installed Java.
#[derive(Clone, Debug)]
pub struct Installation {
    jars: PathBuf,
    java_version: String,
}

impl Installation {
    /// Downloads the jars to a directory below `dir`, unless they are there.
    ///
    /// # Errors
    /// If Java is missing, or the download fails. The text contains a remedy or the output of the failed program.
    pub fn prepare(dir: &Path) -> Result<Installation, String> {
        Installation::fetch(dir.join("zookeeper"), &[])
    }

    /// As [`Installation::prepare`], for another version of ZooKeeper, such as `3.5.10`.
    ///
    /// # Errors
    /// As above.
    pub fn of_version(dir: &Path, version: &str) -> Result<Installation, String> {
        Installation::fetch(dir.join(format!("zookeeper-{version}")), &[&format!("-Dzookeeper.version={version}")])
    }

    /// As [`Installation::prepare`], for Kafka and the client of ZooKeeper that it is released with.
    ///
    /// # Errors
    /// As above.
    pub fn of_kafka(dir: &Path) -> Result<Installation, String> {
        Installation::fetch(dir.join("kafka"), &["-Pkafka", "-Dzookeeper.version=3.8.4"])
    }

    fn fetch(jars: PathBuf, maven_options: &[&str]) -> Result<Installation, String> {
        let java_version = java_version()?;
        let fetch = Path::new(env!("CARGO_MANIFEST_DIR")).join("harness/zookeeper/fetch");
        run(Command::new(fetch).arg(&jars).args(maven_options), "install bash")?;
        Ok(Installation { jars, java_version })
    }

    /// The versions of ZooKeeper and Java, for reports.
    #[must_use]
    pub fn describe(&self) -> String {
        let jars = std::fs::read_dir(&self.jars).into_iter().flatten().flatten();
        let names = jars.map(|jar| jar.file_name().to_string_lossy().into_owned());
        // The version in `zookeeper-3.9.5.jar` sorts before the `jute-3.9.5` in `zookeeper-jute-3.9.5.jar`.
        let version = names.filter_map(|name| Some(name.strip_prefix("zookeeper-")?.strip_suffix(".jar")?.to_owned()));
        let version = version.min().unwrap_or_default();
        format!("ZooKeeper {version} on Java {}", self.java_version)
    }

    /// The class path with all jars.
    #[must_use]
    pub fn class_path(&self) -> PathBuf {
        self.jars.join("*")
    }
}

fn java_version() -> Result<String, String> {
    let output = run(Command::new("java").arg("-version"), "install Java 17 or newer (e.g. openjdk-17-jdk-headless)")?;
    // `openjdk version "17.0.15" 2025-04-15`, on stderr.
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    let version = text.split('"').nth(1);
    version.map(str::to_owned).ok_or_else(|| format!("no version in the output of `java -version`: {text}"))
}

fn run(command: &mut Command, remedy: &str) -> Result<Output, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(|error| format!("`{program}` does not run ({error}): {remedy}"))?;
    if !output.status.success() {
        let text = [output.stdout, output.stderr].concat();
        return Err(format!("`{program}` failed ({}): {}", output.status, String::from_utf8_lossy(&text)));
    }
    Ok(output)
}
