//! Hands a file to `quorate import` and `quorate apply`, which read exports in all formats, and archives of files.
//! Whatever is in the file, they have to end with an exit code.

use std::fs;
use std::io::Write as _;
use std::process::ExitCode;

use clap::Parser;
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_cli::{Command, Global};
use tar::{Builder, EntryType, Header};

use crate::choices::Choices;
use crate::deployment::with_deployment;
use crate::hits;

const BLOCK_BYTES: usize = 512;

/// The first byte of an input chooses one of these. With `--dry-run`, the next input finds the same znodes.
const COMMANDS: [&str; 4] = [
    "import --dry-run --existing overwrite",
    "import --dry-run --to /a/new",
    "apply --dry-run --to /new",
    "apply --dry-run --to /a --prune --exclude *.bak --exclude /d/e/",
];

#[derive(Parser)]
struct CommandLine {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    global: Global,
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut files = vec![archive_of_files()];
    with_deployment(async |deployment| {
        let site = &deployment.open;
        for line in ["create /a/%b é --acl world:anyone:cdra", "create /a/c --container", "create /a/t --ttl 1h -s"] {
            assert_eq!(quorate(site.server.grpc_address(), line.split(' ')).await, ExitCode::SUCCESS, "{line}");
        }
        for format in ["ndjson", "json", "tar"] {
            let file = site.dir.path().join(format).display().to_string();
            quorate(site.server.grpc_address(), ["export", "/a", "--format", format, "--file", &file]).await;
            files.push(fs::read(file).expect("the export was written"));
        }
    });
    let with_each_command =
        |file: Vec<u8>| (0..COMMANDS.len() as u8).map(move |command| [&[command, 0][..], &file].concat());
    files.into_iter().flat_map(with_each_command).collect()
}

pub(super) fn run(input: &[u8]) {
    let mut choices = Choices::new(input);
    let command = *choices.pick(&COMMANDS);
    let is_compressed = choices.one_in(16);
    let mut content = with_tar_checksums(choices.rest());
    if is_compressed {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&content).expect("a vector takes all bytes");
        content = encoder.finish().expect("a vector takes all bytes");
    }
    with_deployment(async |deployment| {
        let file = deployment.open.dir.path().join("input").display().to_string();
        fs::write(&file, content).expect("the file can be written");
        let code = quorate(deployment.open.server.grpc_address(), command.split(' ').chain([&*file])).await;
        hits::count(command, if code == ExitCode::SUCCESS { "succeeded" } else { "failed" });
    });
}

async fn quorate(server: std::net::SocketAddr, arguments: impl IntoIterator<Item = &str>) -> ExitCode {
    let first = ["quorate".to_owned(), format!("--server={server}")];
    let CommandLine { command, global } =
        CommandLine::parse_from(first.into_iter().chain(arguments.into_iter().map(str::to_owned)));
    quorate_cli::run(command, global).await
}

/// Corrects the checksum of each block that looks like the header of an entry, which a mutation would always break.
fn with_tar_checksums(file: &[u8]) -> Vec<u8> {
    let mut file = file.to_vec();
    for block in file.chunks_exact_mut(BLOCK_BYTES) {
        let mut header = Header::from_byte_slice(block).clone();
        if header.as_ustar().is_some() || header.as_gnu().is_some() {
            header.set_cksum();
            block.copy_from_slice(header.as_bytes());
        }
    }
    file
}

fn archive_of_files() -> Vec<u8> {
    let mut archive = Builder::new(Vec::new());
    let header = |kind, bytes: usize| {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(bytes as u64);
        header
    };
    let long_name = "d/e/".repeat(30) + "f";
    for name in ["b", "d/%data", "d/x.bak", &long_name] {
        archive.append_data(&mut header(EntryType::Regular, 4), name, &b"data"[..]).expect("a vector takes all bytes");
    }
    for (kind, name, target) in [(EntryType::Symlink, "d/up", "../b"), (EntryType::Link, "hard", "b")] {
        archive.append_link(&mut header(kind, 0), name, target).expect("a vector takes all bytes");
    }
    archive.into_inner().expect("a vector takes all bytes")
}
