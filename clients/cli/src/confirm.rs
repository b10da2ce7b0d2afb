//! Confirmation of destructive commands.

use std::io::{self, BufRead as _, IsTerminal as _, Write};

use crate::exit::Failure;

/// Asks for confirmation of `what`, such as "deleting /a", unless `yes` is set. Without a terminal, `yes` is required.
///
/// # Errors
/// The user declined, or there is no terminal.
pub fn confirm(what: &str, yes: bool) -> Result<(), Failure> {
    if yes { Ok(()) } else { ask_to_confirm(what) }
}

/// Asks the user to confirm `what`, such as "deleting /a".
///
/// # Errors
/// The user declined, or there is no terminal.
pub(crate) fn ask_to_confirm(what: &str) -> Result<(), Failure> {
    check_answer(&ask(what, &question(what))?)
}

/// Asks the user to type `name` to confirm `what`, such as "deleting the tenant a".
///
/// # Errors
/// The user typed another text, or there is no terminal.
pub(crate) fn confirm_name(what: &str, name: &str) -> Result<(), Failure> {
    check_name(&ask(what, &name_question(what))?, name)
}

fn ask(what: &str, question: &str) -> Result<String, Failure> {
    if !io::stdin().is_terminal() {
        return Err(missing_yes(what, "standard input"));
    }
    print_question(question, &mut io::stderr())?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer).map_err(cannot_ask)?;
    Ok(answer)
}

fn print_question(question: &str, out: &mut impl Write) -> Result<(), Failure> {
    write!(out, "{question}").and_then(|()| out.flush()).map_err(cannot_ask)
}

/// [`Failure::io`] would turn a closed pipe into the exit code 0, although the command has changed nothing.
fn cannot_ask(error: io::Error) -> Failure {
    Failure::Other(format!("cannot ask for confirmation: {error}"))
}

pub(crate) fn question(what: &str) -> String {
    format!("{}? [y/N] ", crate::escape_lines(what))
}

pub(crate) fn name_question(what: &str) -> String {
    format!("{what}? Type the name to confirm: ")
}

/// # Errors
/// All answers except `y`, `Y` and `yes` decline.
pub(crate) fn check_answer(answer: &str) -> Result<(), Failure> {
    check(matches!(answer.trim(), "y" | "Y" | "yes"))
}

/// # Errors
/// All answers except `name` decline.
pub(crate) fn check_name(answer: &str, name: &str) -> Result<(), Failure> {
    check(answer.trim() == name)
}

fn check(is_confirmed: bool) -> Result<(), Failure> {
    if is_confirmed { Ok(()) } else { Err(Failure::Other("cancelled: nothing was changed".to_owned())) }
}

/// Returns the failure of a command that needs a confirmation although `stream` is not a terminal.
pub(crate) fn missing_yes(what: &str, stream: &str) -> Failure {
    Failure::Usage(format!("{what} needs --yes: {stream} is not a terminal"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn question_on_a_closed_pipe_is_a_failure() {
        let (reader, mut writer) = io::pipe().expect("a pipe can be opened");
        drop(reader);
        let failure = print_question("deleting /a? [y/N] ", &mut writer).expect_err("the pipe is closed");
        assert_eq!(failure.code(), 1);
    }

    #[test]
    fn only_the_name_confirms() {
        assert!(check_name("shop\n", "shop").is_ok());
        for answer in ["", "y", "yes", "sho", "SHOP"] {
            assert!(check_name(answer, "shop").is_err(), "{answer}");
        }
    }
}
