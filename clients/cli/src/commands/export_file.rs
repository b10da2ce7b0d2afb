//! Reader of exports in all formats.
//!
//! In NDJSON, each line is an object: the head, a znode or the end. In JSON, the whole export is one object. For tar
//! archives, see `export_tar`. People edit exports, so errors name the line and what is wrong with it.

mod json_input;

use std::io::{Cursor, Read};

use flate2::read::MultiGzDecoder;
use serde::Deserialize;
use serde_json::{Map, Value};

use self::json_input::{JsonInput, PIECE_BYTES_MAX, Piece, ReadError};
use super::export_document::{Contents, DataLimit, EndLine, Head, ImportedZnode, Node, check_end, check_format};
use super::export_keys::{self, FIELDS_BYTES_MAX};
use super::export_tar;

/// Size of the header of a tar archive.
const TAR_HEADER_BYTES: u64 = 512;

pub(super) const GZIP: &[u8] = b"\x1f\x8b";
pub(super) const ZIP: &[u8] = b"PK\x03\x04";

/// The first bytes of compressed files, and the commands that unpack them.
const PACKED: [(&[u8], &str); 5] =
    [(GZIP, "zcat"), (b"\x28\xb5\x2f\xfd", "zstdcat"), (b"\xfd7zXZ", "xzcat"), (b"BZh", "bzcat"), (ZIP, "unzip -p")];

/// Recognizes the first line of an export.
#[derive(Deserialize)]
struct FirstLine {
    #[serde(rename = "quorate_export")]
    _format: u32,
}

/// Reads and checks a complete export, so that an invalid or incomplete file creates nothing. Stops at the first znode
/// with too much data, so the memory holds only what the servers can store.
pub(super) fn read(input: impl Read, limit: DataLimit<'_>) -> Result<Contents, String> {
    let unreadable = |error| format!("cannot read the file: {error}");
    let mut input = Box::new(input) as Box<dyn Read + '_>;
    let mut first = Vec::new();
    input.by_ref().take(TAR_HEADER_BYTES).read_to_end(&mut first).map_err(unreadable)?;
    if first.starts_with(GZIP) {
        input = Box::new(MultiGzDecoder::new(Cursor::new(std::mem::take(&mut first)).chain(input)));
        input.by_ref().take(TAR_HEADER_BYTES).read_to_end(&mut first).map_err(unreadable)?;
    }
    if let Some((_, command)) = PACKED.iter().find(|(start, _)| first.starts_with(start)) {
        return Err(format!(
            "it is compressed: pipe the output of `{command}` into this command, with `-` as the file"
        ));
    }
    let input = first.as_slice().chain(input);
    if export_tar::is_tar(&first) {
        return export_tar::read(input, limit);
    }
    let mut input = JsonInput::new(Box::new(quorate_text::decode(input).map_err(unreadable)?));
    read_text(&mut input, limit).map_err(|error| match error {
        ReadError::Invalid(message) => message,
        ReadError::TooLong { line } => format!(
            "line {line}: it has more than {PIECE_BYTES_MAX} bytes; the limit is {} bytes of data for a znode; {}",
            limit(usize::MAX),
            export_keys::OTHER_LIMITS
        ),
    })
}

fn read_text(input: &mut JsonInput<'_>, limit: DataLimit<'_>) -> Result<Contents, ReadError> {
    let foreign = |cause: String| {
        let advice = "to move data from etcd or Consul, see docs/using/etcd-and-consul.md";
        format!("it is not a valid file of `quorate export`: {cause}; {advice}")
    };
    if !input.skip(b'{')? {
        let line = input.line()?.ok_or_else(|| "it is empty".to_owned())?;
        let cause = export_keys::check(&line.text, &[]).err().map(|error| line.describe(&error));
        return Err(foreign(cause.unwrap_or_default()).into());
    }
    // The first object is the head, and in a JSON export also has the znodes.
    let mut head = Map::new();
    let mut nodes = None;
    read_list(input, b'}', |input| {
        let key = input.value()?;
        let with_line = |text: String| format!("line {}: {text}", key.line());
        let name: String = key.parse()?;
        export_keys::check_key(&name, export_keys::HEAD).map_err(|cause| foreign(with_line(cause)))?;
        input.expect(b':')?;
        let is_repeated = if name == "znodes" {
            input.expect(b'[')?;
            let mut list = Vec::new();
            read_list(input, b']', |input| {
                list.push(read_znode(&input.value()?, limit)?);
                Ok(())
            })?;
            nodes.replace(list).is_some()
        } else {
            let value = input.value()?;
            if value.text.len() > FIELDS_BYTES_MAX {
                return Err(with_line(export_keys::too_long(&name)).into());
            }
            let value: Value = value.parse()?;
            // A later format may have other keys.
            if name == "quorate_export"
                && let Some(format) = value.as_u64()
            {
                check_format(format)?;
            }
            head.insert(name.clone(), value).is_some()
        };
        if is_repeated { Err(with_line(format!("`{name}` occurs twice")).into()) } else { Ok(()) }
    })?;
    let mut head: Head = serde_json::from_value(Value::Object(head)).map_err(|error| foreign(error.to_string()))?;
    let nodes = match nodes {
        Some(nodes) => nodes,
        None => read_lines(input, &mut head, limit)?,
    };
    match input.line()? {
        Some(line) => Err(format!("line {}: there is data after the end", line.line()).into()),
        None => Ok(Contents { head, nodes }),
    }
}

/// Reads the elements of an array or an object, and its closing bracket.
fn read_list(
    input: &mut JsonInput<'_>,
    bracket: u8,
    mut read_element: impl FnMut(&mut JsonInput<'_>) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    let mut is_first = true;
    while !input.skip(bracket)? {
        if !std::mem::take(&mut is_first) {
            input.expect(b',')?;
        }
        read_element(input)?;
    }
    Ok(())
}

/// Reads the znodes and the end of an NDJSON export.
fn read_lines(
    input: &mut JsonInput<'_>,
    head: &mut Head,
    limit: DataLimit<'_>,
) -> Result<Vec<ImportedZnode>, ReadError> {
    let mut nodes = Vec::new();
    let mut end = None;
    while end.is_none()
        && let Some(line) = input.line()?
    {
        match read_znode(&line, limit) {
            Ok(node) => nodes.push(node),
            Err(_) if line.parse::<FirstLine>().is_ok() => {
                return Err(format!("line {}: another export starts here", line.line()).into());
            }
            Err(_) if line.text.starts_with(r#"{"end""#) => end = Some(line.parse::<EndLine>()?.end),
            Err(error) => end = Some(line.parse::<EndLine>().map_err(|_| error)?.end),
        }
    }
    check_end(head, end, nodes.len())?;
    Ok(nodes)
}

fn read_znode(piece: &Piece, limit: DataLimit<'_>) -> Result<ImportedZnode, String> {
    export_keys::check(&piece.text, export_keys::ZNODE).map_err(|error| piece.describe(&error))?;
    let with_line = |text: String| format!("line {}: {text}", piece.line());
    let node = ImportedZnode::try_from(piece.parse::<Node>()?).map_err(with_line)?;
    node.check_data(limit).map_err(with_line)?;
    Ok(ImportedZnode { line: Some(piece.line()), ..node })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_client::{CreateMode, Stat, TreeNode};
    use serde::Serialize;

    use super::super::export_document::End;
    use super::super::import::counters::Counters;
    use super::*;

    fn read(input: &[u8]) -> Result<Contents, String> {
        super::read(input, &|_| 1_000_000)
    }

    fn node(path: &str) -> TreeNode {
        TreeNode {
            path: path.to_owned(),
            stat: Stat { czxid: 5, ..Stat::default() },
            data: Some(Bytes::from_static(&[0xfe])),
            acl: Some("world:anyone:r".parse().expect("valid")),
            mode: CreateMode::Container,
        }
    }

    fn file(lines: &[String]) -> String {
        lines.join("\n")
    }

    fn lines() -> [String; 4] {
        [
            json(&Head::new("/a", 16, 1)),
            json(&Node::new(&node("/a"), None)),
            json(&Node::new(&TreeNode { data: None, acl: None, ..node("/a/b") }, None)),
            json(&EndLine { end: End { znodes: 2, partial: false } }),
        ]
    }

    fn json(value: &impl Serialize) -> String {
        serde_json::to_string(value).expect("json")
    }

    /// The JSON export with the content of `lines`.
    fn json_export() -> String {
        let [head, first, second, _] = lines();
        format!("{},\"znodes\":[\n{first},\n{second}]}}", head.trim_end_matches('}'))
    }

    #[test]
    fn exports_can_be_read() {
        let contents = read(file(&lines()).as_bytes()).expect("complete");
        assert_eq!(contents.head, Head::new("/a", 16, 1));
        let counters = Counters::of_exported("/a", CreateMode::Container, Some(0));
        let expected = [
            ImportedZnode {
                tenant: None,
                path: "/a".into(),
                data: Some(Bytes::from_static(&[0xfe])),
                mode: CreateMode::Container,
                acl: Some("world:anyone:r".parse().expect("valid")),
                has_default_acl: false,
                num_children: Some(0),
                line: Some(2),
                counters,
            },
            ImportedZnode {
                path: "/a/b".into(),
                data: None,
                mode: CreateMode::Container,
                num_children: Some(0),
                line: Some(3),
                counters,
                ..Default::default()
            },
        ];
        assert_eq!(contents.nodes, expected);
        assert_eq!(read(json_export().as_bytes()).expect("complete").nodes, expected);
    }

    #[test]
    fn edited_exports_can_be_read() {
        let edited = format!("\u{feff}\r\n{}\r\n", lines().join("\r\n"));
        assert_eq!(read(edited.as_bytes()).expect("complete").nodes.len(), 2);
        let one_line = json_export().replace('\n', "");
        assert_eq!(read(one_line.as_bytes()).expect("complete").nodes.len(), 2);
        let formatted: serde_json::Value = serde_json::from_str(&json_export()).expect("json");
        let formatted = format!("{formatted:#}");
        assert_eq!(read(formatted.as_bytes()).expect("complete").nodes.len(), 2);
        let noted = json_export().replace(r#""perms":"r""#, r#""perms":"r","note":[1]"#);
        assert_eq!(read(noted.as_bytes()).expect("complete").nodes.len(), 2);
    }

    #[test]
    fn values_are_read_across_the_ends_of_the_buffer() {
        let export = json_export().replace(r#""mode""#, r#""note":-12.5e3,"mode""#);
        for padding in 0..export.len() {
            let padded = format!("{}{export}", " ".repeat(64 * 1024 - padding));
            assert_eq!(read(padded.as_bytes()).expect("complete").nodes.len(), 2);
        }
    }

    #[test]
    fn invalid_and_incomplete_files_are_rejected() {
        let check = |text: &str, part: &str| {
            let error = read(text.as_bytes()).expect_err("invalid");
            assert!(error.contains(part), "{error}");
        };
        let [head, first, second, end] = lines();
        check("\n", "it is empty");
        check("{}", "missing field");
        check("/a = 1\n", "line 1, column 1: expected value");
        let invalid_mode = json_export().replacen("container", "contained", 2);
        check(&invalid_mode, "unknown value `contained`");
        check(&invalid_mode.replace('\n', ""), "unknown value `contained`");
        check(&json_export().replace("container", "sequential"), "the mode of an exported znode is");
        check(&json_export()[..json_export().len() - 1], "line 3, column");
        check(&json_export()[..json_export().len() - 1], "ends too early");
        check(&file(&[head.clone(), first.clone()]), "cut off");
        check(&file(&[head.clone(), first.clone(), end.clone()]), "1 znode instead of 2");
        check(&file(&[head.clone(), first.clone(), second.clone(), end.clone(), second.clone()]), "after the end");
        check(&file(&[head.clone(), first.clone(), second[..9].to_owned()]), "line 3, column");
        check(&file(&[head.clone(), first.replace("\"path\"", "\"name\""), end.clone()]), "line 2, column");
        check(&file(&[head.clone(), head.clone(), end.clone()]), "line 2: another export starts here");
        let quoted = |line: &str| format!("\"{}\"", line.replace('"', "\"\""));
        check(&file(&[quoted(&head), quoted(&first), quoted(&end)]), "a spreadsheet has changed");
        check(&file(&[head.clone(), quoted(&first), end.clone()]), "a spreadsheet has changed");
        check(&file(&[head.replace(":1,", ":2,"), end]), "format has version 2");
    }
}
