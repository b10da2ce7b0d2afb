//! Resolves the paths of a `zoo.cfg` whose `dataDir` is relative.
//!
//! As in ZooKeeper, such paths begin at the working directory. A start in another directory would then hide the data
//! behind an empty tree. So if the working directory has no server, the usual places of earlier starts count, too: the
//! directory of the file, and the directory above `conf`.

use std::path::{Path, PathBuf};

use quorate_storage::layout::META;

use super::Properties;
use crate::config::location::{DATA_DIR, POINTER};

/// Keys whose paths belong to the data.
const KEYS: [&str; 3] = ["dataDir", "dataLogDir", "dynamicConfigFile"];

/// Makes the paths begin at the directory that has the server's data, if that is not the working directory. Returns a
/// warning if `dataDir` is relative.
pub(super) fn resolve(properties: &mut Properties, file: &Path) -> Option<String> {
    let data_dir = properties.get("dataDir").filter(|dir| is_relative(dir))?.clone();
    let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let in_working_dir = absolute(Path::new(&data_dir));
    let elsewhere = usual_working_dirs(&absolute(file)).into_iter().find(|dir| has_server(&dir.join(&data_dir)));
    let base = if has_server(&in_working_dir) { None } else { elsewhere };
    let Some(base) = base else {
        let in_working_dir = in_working_dir.display();
        return Some(format!(
            "dataDir={data_dir} depends on the working directory, so a start elsewhere may find an empty tree: write \
             dataDir={in_working_dir}"
        ));
    };
    for (_, path) in properties.iter_mut().filter(|(key, path)| KEYS.contains(&key.as_str()) && is_relative(path)) {
        *path = base.join(&*path).display().to_string();
    }
    let found = base.join(&data_dir);
    let in_working_dir = in_working_dir.display();
    let found = found.display();
    Some(format!("dataDir={data_dir} counts as {found}, because {in_working_dir} has no data: write dataDir={found}"))
}

fn is_relative(path: &str) -> bool {
    !path.is_empty() && Path::new(path).is_relative()
}

fn usual_working_dirs(file: &Path) -> Vec<PathBuf> {
    let file_dir = file.parent();
    let home = file_dir.filter(|dir| dir.ends_with("conf")).and_then(Path::parent);
    file_dir.into_iter().chain(home).map(Path::to_owned).collect()
}

/// Whether a `dataDir` was prepared for a server, or used by one: of Quorate or of ZooKeeper.
fn has_server(data_dir: &Path) -> bool {
    let has_file = |name: &&str| data_dir.join(name).exists();
    data_dir.join(DATA_DIR).join(META).exists() || [POINTER, "myid", "version-2"].iter().any(has_file)
}
