//! `DataInput`: the source of a znode's data.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use clap::Args;
use quorate_client::{Error, Reason};
use rustix::fs::{FileType, fstat};

use crate::exit::Failure;

/// Maximum size of a znode's data, in bytes, that a server can be configured to accept: the longest message of
/// ZooKeeper's clients, without its header. The default is about 1 MiB.
pub(crate) const DATA_BYTES_MAX: usize = 16 * 1024 * 1024 - 88;

/// Maximum number of changes that the servers accept in a multi.
pub(crate) const MULTI_CHANGES_MAX: usize = 4_096;

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct DataInput {
    /// Data; `-` reads standard input
    #[arg(conflicts_with = "file", allow_negative_numbers = true)]
    pub(crate) data: Option<String>,

    /// File with the data
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,

    /// The data is base64
    #[arg(short, long)]
    base64: bool,
}

impl DataInput {
    /// Whether a source is given.
    pub(crate) fn is_given(&self) -> bool {
        self.data.is_some() || self.file.is_some()
    }

    /// Whether the data comes from standard input.
    pub(crate) fn reads_stdin(&self) -> bool {
        self.data.as_deref() == Some("-")
    }

    /// Takes the data from standard input if no source is given.
    pub(crate) fn or_stdin(self) -> DataInput {
        if self.is_given() { self } else { DataInput { data: Some("-".to_owned()), ..self } }
    }

    /// Reads the data; null if no source is given.
    pub(crate) fn read(&self) -> Result<Option<Bytes>, Failure> {
        let bytes = match (&self.data, &self.file) {
            (_, Some(file)) => {
                let failed = |error| Failure::io(&format!("cannot read {}", file.display()), &error);
                self.read_all(File::open(file).map_err(failed)?).map_err(failed)?
            }
            (Some(text), None) if text == "-" => {
                let read = self.read_all(io::stdin().lock());
                read.map_err(|error| Failure::io("cannot read standard input", &error))?
            }
            (Some(text), None) => {
                refuse_file_name(text)?;
                text.clone().into_bytes()
            }
            (None, None) => return Ok(None),
        };
        if bytes.len() > self.bytes_max() {
            return Err(too_large());
        }
        if !self.base64 {
            return Ok(Some(Bytes::from(bytes)));
        }
        let text: Vec<u8> = bytes.into_iter().filter(|byte| !byte.is_ascii_whitespace()).collect();
        let decoded = STANDARD.decode(text);
        let data = decoded.map_err(|error| Failure::Usage(format!("the data is not valid base64: {error}")))?;
        if data.len() > DATA_BYTES_MAX {
            return Err(too_large());
        }
        Ok(Some(Bytes::from(data)))
    }

    /// Reads at most one byte more than [`DataInput::bytes_max`]: the input may be endless.
    fn read_all(&self, from: impl Read) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        from.take(self.bytes_max() as u64 + 1).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Maximum size of the input.
    fn bytes_max(&self) -> usize {
        // Base64 has four characters for three bytes, and may contain line breaks.
        if self.base64 { 2 * DATA_BYTES_MAX } else { DATA_BYTES_MAX }
    }
}

/// Whether a pipe or a file is connected to standard input. Nothing is read: the input may be meant for a loop around
/// this command.
pub(crate) fn is_stdin_redirected() -> bool {
    let file_type = fstat(io::stdin()).map(|stat| FileType::from_raw_mode(stat.st_mode));
    matches!(file_type, Ok(FileType::Fifo | FileType::RegularFile))
}

/// For Consul and curl, `@NAME` is the content of a file.
fn refuse_file_name(text: &str) -> Result<(), Failure> {
    let Some(file) = text.strip_prefix('@').filter(|file| Path::new(file).is_file()) else { return Ok(()) };
    let option = shell_words::join(["--file", file]);
    let advice = format!("for its content, use {option}; for the text itself, use `-` and standard input");
    Err(Failure::Usage(format!("{text} names a file: {advice}")))
}

fn too_large() -> Failure {
    Error::new(Reason::TooLarge, format!("too much data: a znode can have {DATA_BYTES_MAX} bytes")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_read_from_its_source() {
        let read = |data: Option<&str>, base64| DataInput { data: data.map(str::to_owned), file: None, base64 }.read();
        assert_eq!(read(None, false).expect("none"), None);
        assert_eq!(read(Some(""), false).expect("empty"), Some(Bytes::new()));
        assert_eq!(read(Some("aGk=\n"), true).expect("base64"), Some(Bytes::from_static(b"hi")));
        assert_eq!(read(Some("?"), true).expect_err("invalid").code(), 2);
        let missing = DataInput { file: Some("/nonexistent/file".into()), ..DataInput::default() };
        assert!(missing.read().expect_err("missing").to_string().contains("/nonexistent/file"));
    }

    #[test]
    fn too_much_data_is_refused() {
        let check = |input: DataInput| {
            let message = input.read().expect_err("too much data").to_string();
            assert!(message.contains("a znode can have 16777128 bytes"), "{message}");
        };
        for base64 in [false, true] {
            check(DataInput { data: None, file: Some("/dev/zero".into()), base64 });
        }
        check(DataInput { data: Some(STANDARD.encode(vec![0; DATA_BYTES_MAX + 1])), file: None, base64: true });
    }
}
