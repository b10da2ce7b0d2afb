//! Completion of lines: commands, flags and znode paths.

use std::time::Duration;

use clap::Command;
use quorate_client::Client;
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::editor::Complete;
use super::line::Line;

/// Maximum number of candidates; `ls` shows all.
const CANDIDATES_MAX: usize = 200;

/// Time limit for listing children.
const LIST_TIMEOUT: Duration = Duration::from_millis(700);

/// Completes the shell's commands, and paths with the znodes that the current client may list.
pub(crate) fn completer(current_client: watch::Receiver<Client>) -> Complete {
    let shell = Line::definition();
    let runtime = Handle::current();
    Box::new(move |line: &str| {
        let client = current_client.borrow().clone();
        complete(&shell, line, |parent, prefix| runtime.block_on(list_children(&client, parent, prefix)))
    })
}

/// Returns the names of children in order, from the prefix on; none if no server replies in time.
async fn list_children(client: &Client, parent: &str, prefix: &str) -> Vec<String> {
    let mut call = client.children(parent).limit(CANDIDATES_MAX as u32);
    if !prefix.is_empty() {
        // `after` is exclusive, so the page starts just before the prefix.
        call = call.after(just_before(prefix));
    }
    match tokio::time::timeout(LIST_TIMEOUT, call).await {
        Ok(Ok(page)) => page.children.into_iter().map(|child| child.name).collect(),
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}

/// Returns a name that sorts just before all names with `prefix`.
fn just_before(prefix: &str) -> String {
    let mut chars: Vec<char> = prefix.chars().collect();
    let Some(last) = chars.pop() else { return String::new() };
    let before = char::from_u32(u32::from(last).saturating_sub(1)).filter(|before| *before > ' ');
    if let Some(before) = before {
        chars.push(before);
        chars.push(char::MAX);
    }
    chars.into_iter().collect()
}

/// Returns the candidates for the end of the line, and the position in the line from which they replace it. Of a path,
/// they replace only the last component.
///
/// `children(parent, prefix)` returns the names of the parent's children in order, from the prefix on; none if they are
/// not known.
fn complete(shell: &Command, line: &str, children: impl Fn(&str, &str) -> Vec<String>) -> (usize, Vec<String>) {
    // Only ASCII spaces separate words, and each has one byte.
    let start = line.rfind(|letter: char| letter.is_ascii_whitespace()).map_or(0, |at| at + 1);
    let (before, word) = line.split_at(start);
    let Some(first) = before.split_ascii_whitespace().next() else {
        let commands = shell.get_subcommands().filter(|command| !command.is_hide_set());
        return (start, names_with_prefix(word, commands.flat_map(Command::get_name_and_visible_aliases)));
    };
    let command = before.split_ascii_whitespace().skip(1).fold(shell.find_subcommand(first), |command, word| {
        // Other words are arguments.
        command.map(|command| command.find_subcommand(word).unwrap_or(command))
    });
    if word.starts_with('-') {
        let flags = command.into_iter().flat_map(Command::get_arguments).filter_map(|flag| flag.get_long());
        return (start, names_with_prefix(word, flags.map(|flag| format!("--{flag}"))));
    }
    if first == "help" {
        return (start, names_with_prefix(word, shell.get_subcommands().map(Command::get_name)));
    }
    if let Some(command) = command.filter(|command| command.has_subcommands()) {
        return (start, names_with_prefix(word, command.get_subcommands().map(Command::get_name)));
    }
    if !word.starts_with('/') {
        return (start, Vec::new());
    }
    let slash = word.rfind('/').unwrap_or(0);
    let parent = if slash == 0 { "/" } else { &word[..slash] };
    let prefix = &word[slash + 1..];
    // Names that need quotes are left out, since the typed part has none.
    let needs_no_quotes = |name: &String| shell_words::quote(name) == name.as_str();
    let mut names: Vec<String> = children(parent, prefix).into_iter().filter(needs_no_quotes).collect();
    names.truncate(CANDIDATES_MAX);
    (start + slash + 1, names_with_prefix(prefix, names))
}

fn names_with_prefix<N: AsRef<str>>(prefix: &str, names: impl IntoIterator<Item = N>) -> Vec<String> {
    let mut matching: Vec<String> =
        names.into_iter().map(|name| name.as_ref().to_owned()).filter(|name| name.starts_with(prefix)).collect();
    matching.sort_unstable();
    matching
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    fn children(parent: &str, prefix: &str) -> Vec<String> {
        let all: &[&str] = match parent {
            "/" => &["app", "apple", "two words", "zoo"],
            "/app" => &["config", "locks"],
            _ => &[],
        };
        all.iter().filter(|name| name.starts_with(prefix)).map(ToString::to_string).collect()
    }

    fn completed(line: &str) -> (usize, Vec<String>) {
        complete(&Line::command(), line, children)
    }

    #[test]
    fn completes_commands_flags_and_paths() {
        assert_eq!(completed("cre"), (0, vec!["create".to_owned()]));
        assert_eq!(completed("get /a"), (5, vec!["app".to_owned(), "apple".to_owned()]));
        assert_eq!(completed("get /app/"), (9, vec!["config".to_owned(), "locks".to_owned()]));
        assert_eq!(completed("get -s /app/c"), (12, vec!["config".to_owned()]));
        assert_eq!(completed("create /a --eph"), (10, vec!["--ephemeral".to_owned()]));
        assert_eq!(completed("tenant cr"), (7, vec!["create".to_owned()]));
        assert_eq!(completed("tenant create shop --ad"), (19, vec!["--adopt".to_owned()]));
        assert_eq!(completed("help setA"), (5, vec!["setAcl".to_owned()]));
        assert_eq!(completed("get relative"), (4, Vec::new()));
        assert_eq!(completed("get /two"), (5, Vec::new()));
        // A no-break space is a part of the name.
        assert_eq!(completed("get /app\u{a0}"), (5, Vec::new()));
        assert_eq!(completed("frobnicate --"), (11, Vec::new()));
        assert!(completed("").1.contains(&"quit".to_owned()) && completed("ex").1 == ["exit", "export"]);
    }
}
