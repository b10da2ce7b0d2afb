//! Shell completions and manual pages, which are generated from the definitions of the commands.

use std::process::{Command, Stdio};

use super::{COMMANDS, program, run_to_end};

#[test]
fn bash_completes_commands_and_options() {
    let script = run_to_end(program(&["completions", "bash"]), b"");
    assert_eq!(script.code, 0, "{script:?}");
    // Completes the word with this index.
    let complete = |words: &str, index: usize| {
        let input = format!(
            "{}\nCOMP_WORDS=({words}); COMP_CWORD={index}
             _quorate quorate \"${{COMP_WORDS[{index}]}}\" \"${{COMP_WORDS[{index}-1]}}\"
             echo \"${{COMPREPLY[@]}}\"",
            script.stdout
        );
        let mut bash = Command::new("bash");
        bash.args(["--norc", "-s"]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        run_to_end(bash, input.as_bytes()).stdout
    };
    assert_eq!(complete("quorate transf", 1), "transfer-leadership\n");
    assert_eq!(complete("quorate create --seq", 2), "--sequential\n");
    assert_eq!(complete("quorate get --output j", 3), "json\n");
}

#[test]
fn every_command_has_a_manual_page() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("share/man1");
    let output = run_to_end(program(&["man", "--dir", dir.to_str().unwrap()]), b"");
    assert_eq!((output.code, output.stdout.as_str()), (0, ""), "{output:?}");
    for command in COMMANDS {
        let page = std::fs::read_to_string(dir.join(format!("quorate-{command}.1"))).unwrap();
        assert!(page.contains(".SH SYNOPSIS") && page.contains("Exit codes:"), "{command}: {page}");
    }
    let first = run_to_end(program(&["man"]), b"").stdout;
    assert!(first.contains(".TH quorate 1"), "{first}");

    let file = home.path().join("file");
    std::fs::write(&file, "").unwrap();
    let output = run_to_end(program(&["man", "--dir", file.to_str().unwrap()]), b"");
    assert_eq!((output.code, output.stderr.contains("cannot write pages to")), (1, true), "{output:?}");
}
