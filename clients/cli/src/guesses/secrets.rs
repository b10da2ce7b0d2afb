//! Keeps secrets out of tips. A tip repeats the user's line, and without a terminal it may end up in the log of a
//! script.

use std::io::{self, IsTerminal as _};

use super::line::Line;

/// Data such as `blue`, `-param` or `8080` stays, so that a first attempt can be pasted wherever its output goes. As a
/// secret, such data would be found by guessing anyway.
const PLAIN_LETTERS_MAX: usize = 5;
const PLAIN_DIGITS_MAX: usize = 4;

/// Puts placeholders in the place of the data, and of an ACL with the hash of a password. The line has to parse.
pub(super) fn hide_from_logs(line: &mut Line<'_>) {
    if io::stderr().is_terminal() {
        return;
    }
    if let Some(index) = line.index_of_argument("data")
        && !is_plain(line.word(index))
    {
        line.replace(index..index + 1, &["DATA"]);
    }
    for index in 0..line.word_count() {
        if line.word(index).contains("digest:") {
            line.replace(index..index + 1, &["ACL"]);
        }
    }
}

fn is_plain(data: &str) -> bool {
    let data = data.strip_prefix('-').unwrap_or(data);
    let is_word = data.len() <= PLAIN_LETTERS_MAX && data.bytes().all(|byte| byte.is_ascii_lowercase());
    let is_number = data.len() <= PLAIN_DIGITS_MAX && data.bytes().all(|byte| byte.is_ascii_digit());
    is_word || is_number
}
