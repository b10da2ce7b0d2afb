//! Finds ZooKeeper's data. `Settings::check_imported` checks whether it was imported.

use std::fs;
use std::path::{Path, PathBuf};

use crate::config::shell::{quote, quote_path};

/// Directory of ZooKeeper's files below `dataDir` and `dataLogDir`.
const SUBDIRECTORY: &str = "version-2";

/// The only snapshot of a new ZooKeeper server.
const EMPTY_SNAPSHOT: &str = "snapshot.0";

/// Directories with ZooKeeper's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnimportedData {
    pub data_dir: PathBuf,
    /// `None` if it is the `dataDir`.
    pub log_dir: Option<PathBuf>,
}

impl UnimportedData {
    /// Returns `None` if the directories have no data.
    pub(super) fn find(data_dir: &Path, log_dir: Option<&Path>) -> Option<UnimportedData> {
        let found = [Some(data_dir), log_dir].into_iter().flatten().any(has_data);
        found.then(|| UnimportedData { data_dir: data_dir.to_owned(), log_dir: log_dir.map(Path::to_owned) })
    }

    /// Returns the shell command that imports the data into the data directory `to`. `server` has the id of this server
    /// and the name of its ensemble; `None` for a standalone server.
    #[must_use]
    pub fn import_command(&self, to: &Path, server: Option<(u8, &str)>) -> String {
        let mut command = format!("quorate import-zookeeper {}", quote_path(&self.data_dir));
        if let Some(log_dir) = &self.log_dir {
            command += &format!(" --log-dir {}", quote_path(log_dir));
        }
        command += &format!(" --data-dir {}", quote_path(to));
        if let Some((id, cluster_name)) = server {
            command += &format!(" --server-id {id} --cluster-name {}", quote(cluster_name));
        }
        command
    }
}

fn has_data(dir: &Path) -> bool {
    let files = fs::read_dir(dir.join(SUBDIRECTORY)).into_iter().flatten().flatten();
    let names = files.map(|file| file.file_name());
    let is_data = |name: &str| (name.starts_with("snapshot.") && name != EMPTY_SNAPSHOT) || name.starts_with("log.");
    names.into_iter().any(|name| name.to_str().is_some_and(is_data))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn import_command_quotes_arguments() {
        let data = UnimportedData { data_dir: "/a b".into(), log_dir: Some("/log".into()) };
        let command = data.import_command(Path::new("/it's"), Some((1, "$x")));
        let options = r"--log-dir /log --data-dir '/it'\''s' --server-id 1 --cluster-name '$x'";
        assert_eq!(command, format!("quorate import-zookeeper '/a b' {options}"));
    }
}
