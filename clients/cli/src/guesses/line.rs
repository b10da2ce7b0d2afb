//! `Line`: the words of a command line while they are being corrected.
//!
//! clap says only where the first error of a line is, so this type finds the command and the options of an invalid line
//! by itself. It never looks behind `--`, where the words are data, or belong to another program.

use std::fmt;
use std::ops::Range;

use clap::ArgMatches;
use clap::error::ErrorKind;

const SEPARATOR: &str = "--";
const HELP: &str = "--help";

#[derive(Clone)]
pub(super) struct Line<'a> {
    definition: &'a clap::Command,
    /// Without the name of the program.
    words: Vec<String>,
}

impl<'a> Line<'a> {
    pub(super) fn new(definition: &'a clap::Command, words: Vec<String>) -> Line<'a> {
        Line { definition, words }
    }

    pub(super) fn word(&self, index: usize) -> &str {
        &self.words[index]
    }

    pub(super) fn word_count(&self) -> usize {
        self.words.len()
    }

    pub(super) fn separator_index(&self) -> Option<usize> {
        self.words.iter().position(|word| word == SEPARATOR)
    }

    /// Returns the indexes of the words before `--`, except for client options and their values.
    fn own_indexes(&self) -> Vec<usize> {
        let end = self.separator_index().unwrap_or(self.words.len());
        let mut indexes = Vec::new();
        let mut index = 0;
        while index < end {
            match self.client_option_length(self.word(index)) {
                Some(length) => index += length,
                None => {
                    indexes.push(index);
                    index += 1;
                }
            }
        }
        indexes
    }

    /// Returns the number of words of the client option that begins with this word. All client options have a value.
    fn client_option_length(&self, word: &str) -> Option<usize> {
        let option = word.strip_prefix("--")?;
        let (name, length) = option.split_once('=').map_or((option, 2), |(name, _)| (name, 1));
        let has_name = |known: &clap::Arg| {
            known.get_long() == Some(name) || known.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
        };
        self.definition.get_arguments().any(|known| known.is_global_set() && has_name(known)).then_some(length)
    }

    /// Returns the indexes of the words between the command and `--`, except for client options and their values.
    pub(super) fn argument_indexes(&self) -> impl Iterator<Item = usize> + use<> {
        self.own_indexes().into_iter().skip(1)
    }

    /// Returns the first word of the command. For an alias, it returns the proper name.
    pub(super) fn command(&self) -> Option<String> {
        let typed = self.word(*self.own_indexes().first()?);
        Some(self.definition.find_subcommand(typed).map_or(typed, clap::Command::get_name).to_owned())
    }

    /// Whether the line begins with these words, which are separated by spaces.
    pub(super) fn has_command(&self, command: &str) -> bool {
        let mut typed = self.own_indexes().into_iter().map(|index| self.word(index));
        command.split(' ').all(|word| typed.next() == Some(word))
    }

    /// Returns the words of the client options, and the arguments that are no options.
    pub(super) fn client_options_and_arguments(&self) -> (Vec<String>, Vec<String>) {
        let own_indexes = self.own_indexes();
        let end = self.separator_index().unwrap_or(self.words.len());
        let options = (0..end).filter(|index| !own_indexes.contains(index)).map(|index| self.words[index].clone());
        let arguments = self.argument_indexes().map(|index| self.words[index].clone());
        (options.collect(), arguments.filter(|word| !word.starts_with('-')).collect())
    }

    /// Finds `NAME VALUE` or `NAME=VALUE`. Returns the indexes of these words, and the value.
    pub(super) fn find_option_with_value(&self, name: &str) -> Option<(Range<usize>, String)> {
        self.own_indexes().into_iter().find_map(|index| match self.word(index).split_once('=') {
            Some((typed, value)) if typed == name => Some((index..index + 1, value.to_owned())),
            None if self.word(index) == name => Some((index..index + 2, self.words.get(index + 1)?.clone())),
            Some(_) | None => None,
        })
    }

    /// Removes the first of these options that the line has, also in the form `NAME=VALUE`. Returns its name.
    pub(super) fn remove_option<'n>(&mut self, names: &[&'n str]) -> Option<&'n str> {
        for index in self.argument_indexes() {
            let typed = self.word(index).split('=').next();
            if let Some(name) = names.iter().find(|name| typed == Some(name)) {
                self.words.remove(index);
                return Some(name);
            }
        }
        None
    }

    /// Replaces the first `count` words of the command. If the new words ask for help, they replace the whole line.
    pub(super) fn replace_command(&mut self, count: usize, command: &[&str]) {
        if command.contains(&HELP) {
            self.replace(0..self.words.len(), command);
            return;
        }
        let indexes = self.own_indexes();
        for index in indexes[..count].iter().rev() {
            self.words.remove(*index);
        }
        self.replace(indexes[0]..indexes[0], command);
    }

    pub(super) fn replace(&mut self, range: Range<usize>, words: &[&str]) {
        self.words.splice(range, words.iter().map(|word| (*word).to_owned()));
    }

    pub(super) fn with_replaced(&self, range: Range<usize>, words: &[&str]) -> Line<'a> {
        let mut line = self.clone();
        line.replace(range, words);
        line
    }

    pub(super) fn with_appended(&self, words: &[&str]) -> Line<'a> {
        self.with_replaced(self.words.len()..self.words.len(), words)
    }

    /// Returns the line that prints the help of this line's command.
    pub(super) fn help(&self) -> Line<'a> {
        Line::new(self.definition, self.command().into_iter().chain([HELP.to_owned()]).collect())
    }

    /// Whether the line is a valid command, or a valid request for help.
    pub(super) fn parses(&self) -> bool {
        match self.parse() {
            // Without a command, the program would start a server.
            Ok(matches) => matches.subcommand().is_some(),
            Err(error) => error.kind() == ErrorKind::DisplayHelp,
        }
    }

    /// For a valid line: the value of the command's argument with this id.
    pub(super) fn argument(&self, id: &str) -> Option<String> {
        let matches = self.parse().ok()?;
        matches.subcommand()?.1.try_get_one::<String>(id).ok()?.cloned()
    }

    /// For a valid line: the index of the word that is the command's argument with this id.
    pub(super) fn index_of_argument(&self, id: &str) -> Option<usize> {
        // Several words may have the same text, as in `put a a`. The right one is that whose change the argument shows.
        let value = self.argument(id)?;
        let changed = format!("{value}x");
        (0..self.words.len()).find(|index| {
            self.word(*index) == value
                && self.with_replaced(*index..index + 1, &[&changed]).argument(id).as_ref() == Some(&changed)
        })
    }

    fn parse(&self) -> Result<ArgMatches, clap::Error> {
        self.definition.clone().try_get_matches_from(self.with_program())
    }

    /// The lines of `quorate shell` have no name of a program.
    fn with_program(&self) -> impl Iterator<Item = &str> {
        let program = (!self.definition.is_no_binary_name_set()).then(|| self.definition.get_name());
        program.into_iter().chain(self.words.iter().map(String::as_str))
    }
}

/// Quotes the words for a shell.
impl fmt::Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shell_words::join(self.with_program()))
    }
}
