//! `quorate completions` and `quorate man`: completion scripts and manual pages, generated from the definition of the
//! command line.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Subcommand;
use clap_complete::Shell;
use clap_mangen::Man;
use quorate_cli::{Failure, OutputFormat, with_exit_codes};

const COMPLETIONS_EXAMPLES: &str = "\
Examples:
  source <(quorate completions bash)    for this shell; put it into ~/.bashrc for all shells
  quorate completions zsh > ~/.zfunc/_quorate
  quorate completions fish > ~/.config/fish/completions/quorate.fish";

const MAN_EXAMPLES: &str = "\
Examples:
  quorate man --dir ~/.local/share/man/man1   one page for each command
  quorate man | man -l -                      read the main page";

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Print the completion script of a shell
    #[command(after_help = COMPLETIONS_EXAMPLES, after_long_help = with_exit_codes(COMPLETIONS_EXAMPLES))]
    Completions {
        /// Shell for which the script is printed
        shell: Shell,
    },
    /// Print the manual page, or write one for each command
    #[command(after_help = MAN_EXAMPLES, after_long_help = with_exit_codes(MAN_EXAMPLES))]
    Man {
        /// Directory for the pages quorate.1, quorate-create.1 and so on
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
}

/// Runs the command. `program` is the definition of the command line.
pub(crate) fn run(command: Command, program: clap::Command, output: OutputFormat) -> ExitCode {
    let result = match command {
        Command::Completions { shell } => print(&generate_completions(shell, program)),
        Command::Man { dir: None } => print(&render_page(program)),
        Command::Man { dir: Some(dir) } => write_pages(program, &dir),
    };
    result.map_or_else(|failure| quorate_cli::report(&failure, output), |()| ExitCode::SUCCESS)
}

fn generate_completions(shell: Shell, mut program: clap::Command) -> Vec<u8> {
    let name = program.get_name().to_owned();
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, name, &mut script);
    script
}

fn render_page(program: clap::Command) -> Vec<u8> {
    let mut page = Vec::new();
    Man::new(program).render(&mut page).expect("writing to memory cannot fail");
    page
}

fn print(bytes: &[u8]) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    out.write_all(bytes).and_then(|()| out.flush()).map_err(|error| Failure::io("cannot write standard output", &error))
}

/// Writes a page for the program and one for each command, subcommands included.
fn write_pages(program: clap::Command, dir: &Path) -> Result<(), Failure> {
    let written = fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(program, dir));
    written.map_err(|error| Failure::io(&format!("cannot write pages to {}", dir.display()), &error))
}
