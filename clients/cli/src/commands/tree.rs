//! The command `tree`.

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{Client, CreateMode, TreeNode};
use quorate_json::StatDocument;

use crate::document::{WithKind, ZnodeStatDocument, znode_document};
use crate::exit::Failure;
use crate::hidden_znodes::HiddenZnodes;
use crate::past::Past;
use crate::printer::Printer;
use crate::report::print_message;
use crate::{text, znode_kind};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate tree
  quorate tree /app --depth 2
  quorate tree /app --data
  quorate tree /app --data --before 10m    as it was ten minutes ago";

/// Maximum length of data beside a name, in characters.
const DATA_CHARS_MAX: usize = 60;

#[derive(Args, Debug)]
pub struct Tree {
    /// Root of the subtree
    #[arg(default_value = "/")]
    path: String,

    /// Maximum depth below the top
    #[arg(short, long, value_name = "LEVELS")]
    depth: Option<u32>,

    /// Print the data, too: up to 60 characters of text, or the size of binary data; all data with --output json
    #[arg(long)]
    data: bool,

    #[command(flatten)]
    past: Past,
}

impl Tree {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let request = |client: &Client| {
            let mut request = client.stream_tree(&self.path);
            if self.data {
                request = request.with_data();
            }
            if let Some(levels) = self.depth {
                request = request.depth_max(levels);
            }
            request
        };
        let mut hidden = HiddenZnodes::below(client, &self.path).await?;
        let mut tree = match self.past.checked_point()? {
            Some(point) => crate::disk_history::tree(client, |client| request(client).at(point)).await?,
            None => request(client).await?,
        };
        let top = text::depth_of(&self.path);
        let mut rows = Vec::new();
        let mut omits_znodes = false;
        while let Some(node) = tree.next().await {
            let node = node?;
            let level = text::depth_of(&node.path).saturating_sub(top);
            let is_deepest = self.depth.is_some_and(|deepest| level == deepest as usize);
            hidden.on_returned(&node.path, if is_deepest { 0 } else { node.stat.num_children });
            if printer.is_json() {
                self.print_json(&node, printer)?;
                continue;
            }
            omits_znodes |= is_deepest && node.stat.num_children > 0;
            let name = if level == 0 { &*node.path } else { text::name_of(&node.path) };
            rows.push(Row { level, label: self.label(name, &node) });
        }
        draw(&rows).try_for_each(|line| printer.line(&line))?;
        printer.flush()?;
        if printer.is_terminal() && !printer.is_json() {
            print_message(format_args!("\n{}", describe_count(rows.len() as u64, omits_znodes)));
        }
        Ok(hidden.check()?)
    }

    fn print_json(&self, node: &TreeNode, printer: &mut Printer) -> Result<(), Failure> {
        if self.data {
            return printer
                .json(&WithKind::new(znode_document(&node.path, node.data.as_ref(), &node.stat), Some(node.mode)));
        }
        let znode = ZnodeStatDocument { path: &node.path, created: None, stat: StatDocument::from(&node.stat) };
        printer.json(&WithKind::new(znode, Some(node.mode)))
    }

    fn label(&self, name: &str, node: &TreeNode) -> String {
        let mut label = name.to_owned();
        if node.mode != CreateMode::Persistent {
            label = format!("{label} ({})", znode_kind::describe(node.mode));
        }
        if !self.data {
            return label;
        }
        let Some(data) = &node.data else { return label };
        let text = match std::str::from_utf8(data) {
            Ok(text) if text.chars().count() > DATA_CHARS_MAX => {
                format!("{:?}..", text.chars().take(DATA_CHARS_MAX).collect::<String>())
            }
            Ok(text) => format!("{text:?}"),
            Err(_) => format!("({} bytes)", data.len()),
        };
        label.push_str(" = ");
        label.push_str(&text);
        label
    }
}

/// Describes how many znodes are printed, and whether `--depth` leaves out others.
fn describe_count(znodes: u64, omits_znodes: bool) -> String {
    let omission = if omits_znodes { "; --depth leaves out deeper znodes" } else { "" };
    format!("{}{omission}", text::count_of(znodes, "znode"))
}

/// A line of the drawing. Parents come before their children.
struct Row {
    level: usize,
    label: String,
}

/// Returns the lines of the drawing.
fn draw(rows: &[Row]) -> impl Iterator<Item = String> {
    // The rows are visited from last to first. `has_later_sibling[level]` says whether the next visited row of this
    // level has a later sibling. Each row removes the entries of deeper levels: they are about its descendants, which
    // are no siblings of the rows before it.
    let mut has_later_sibling = Vec::new();
    let mut is_last = vec![true; rows.len()];
    for (at, row) in rows.iter().enumerate().rev() {
        has_later_sibling.resize(row.level + 1, false);
        is_last[at] = !std::mem::replace(&mut has_later_sibling[row.level], true);
    }
    // For each ancestor of the row: whether it is the last child of its parent.
    let mut ancestors: Vec<bool> = Vec::new();
    rows.iter().zip(is_last).map(move |(row, is_last)| {
        ancestors.truncate(row.level);
        ancestors.resize(row.level, true);
        let mut line = String::new();
        for is_last in ancestors.iter().skip(1) {
            line.push_str(if *is_last { "    " } else { "│   " });
        }
        if row.level > 0 {
            line.push_str(if is_last { "└── " } else { "├── " });
        }
        ancestors.push(is_last);
        line.push_str(&row.label);
        line
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn draws_branches() {
        let row = |(level, label): &(usize, &str)| Row { level: *level, label: (*label).to_owned() };
        let rows: Vec<Row> =
            [(0, "/"), (1, "a"), (2, "b"), (3, "c"), (2, "d"), (1, "e"), (2, "f")].iter().map(row).collect();
        let drawing: Vec<String> = draw(&rows).collect();
        let expected = ["/", "├── a", "│   ├── b", "│   │   └── c", "│   └── d", "└── e", "    └── f"];
        assert_eq!(drawing, expected);
    }

    #[test]
    fn omitted_znodes_are_mentioned() {
        assert_eq!(describe_count(1, false), "1 znode");
        assert_eq!(describe_count(4, true), "4 znodes; --depth leaves out deeper znodes");
    }
}
