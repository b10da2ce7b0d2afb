//! Lists the files of the web console, so that they become a part of the program.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// The kinds of files that browsers load. The others are for the type checker.
const SERVED: [&str; 4] = ["html", "css", "js", "svg"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=console");
    let directory = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("console");
    let mut entries = Vec::new();
    for file in served_files(&directory)? {
        let name = file.strip_prefix(&directory)?.to_string_lossy().replace('\\', "/");
        entries.push(format!("({name:?}, include_bytes!({file:?}))"));
    }
    entries.sort();
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("console_files.rs"), format!("&[{}]", entries.join(",")))?)
}

fn served_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(served_files(&path)?);
        } else if path.extension().is_some_and(|extension| SERVED.iter().any(|served| extension == *served)) {
            files.push(path);
        }
    }
    Ok(files)
}
