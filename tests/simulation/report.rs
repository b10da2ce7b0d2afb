//! The test report: numbers that tests counted and measured. Each line is printed, and appended to the file that
//! `QUORATE_TEST_REPORT` names. `tests/run` prints this file at the end.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;

/// Adds one line to the report.
///
/// # Panics
/// If the report file cannot be written.
pub fn note(line: &str) {
    println!("{line}");
    if let Some(path) = std::env::var_os("QUORATE_TEST_REPORT") {
        append(Path::new(&path), line);
    }
}

/// Says how far a long test has come. A test runner shows a test's output only after its end, so the line goes
/// straight to the log of the check, whose last line `tests/run` prints.
///
/// # Panics
/// If the log cannot be written.
pub fn progress(line: &str) {
    if let Some(directory) = std::env::var_os("QUORATE_TEST_RESULTS") {
        append(&Path::new(&directory).join("log"), line);
    }
}

fn append(path: &Path, line: &str) {
    let mut file = OpenOptions::new().create(true).append(true).open(path).expect("the file can be opened");
    // One write, so that lines of concurrent tests do not mix.
    file.write_all(format!("{line}\n").as_bytes()).expect("the file can be written");
}

/// Factor for the length of random tests: `QUORATE_TEST_SCALE`, 1 if unset.
///
/// # Panics
/// If the variable is not a positive integer.
#[must_use]
pub fn scale() -> usize {
    match std::env::var("QUORATE_TEST_SCALE") {
        Err(_) => 1,
        Ok(text) => text.parse().ok().filter(|n| *n > 0).expect("QUORATE_TEST_SCALE is a positive integer"),
    }
}
