//! Lists the files of the web console, so that they become a part of the program. Scripts lose their comments.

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
        let text = fs::read_to_string(&file)?;
        let content = if file.extension().is_some_and(|it| it == "js") { without_comments(&text) } else { text };
        entries.push(format!("({name:?}, {content:?}.as_bytes())"));
    }
    entries.sort();
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("console_files.rs"), format!("&[{}]", entries.join(",")))?)
}

/// Empties the lines that have only a comment, which are a fifth of a script. The other lines keep their numbers.
fn without_comments(script: &str) -> String {
    let mut kept = String::new();
    let mut is_in_block = false;
    for line in script.lines() {
        let text = line.trim();
        let has_code_after_block = text.split_once("*/").is_some_and(|(_, rest)| !rest.is_empty());
        is_in_block |= text.starts_with("/**") && !has_code_after_block;
        if !is_in_block && !text.starts_with("//") {
            kept.push_str(line);
        }
        is_in_block &= !text.ends_with("*/");
        kept.push('\n');
    }
    kept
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
