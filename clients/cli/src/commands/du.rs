//! The command `du`.

use clap::Args;
use comfy_table::{CellAlignment, Table, presets};
use quorate_client::Client;
use quorate_client::ops::{Size, SubtreeSize};
use quorate_json::SizeDocument;
use quorate_text::size;

use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate du              the whole tree, and its 20 biggest parts
  quorate du /app -n 5

The first line is the whole subtree. The others are its children, each with its
descendants. `memory` is an estimate: names, data, and about 100 bytes for each
znode. `mostly in` is the deepest znode that has more than half of a child.
The command waits for twelve times --timeout.";

#[derive(Args, Debug)]
pub struct Du {
    /// Path of the top of the subtree
    #[arg(default_value = "/")]
    path: String,

    /// Maximum number of listed children
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 20,
        value_parser = clap::value_parser!(u32).range(1..=1_000))]
    limit: u32,
}

impl Du {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let subtree = client.size(&self.path).limit(self.limit).await?;
        if printer.is_json() {
            return printer.json(&SizeDocument::new(&self.path, &subtree));
        }
        // The table pads its last column.
        table(&self.path, &subtree).lines().try_for_each(|line| printer.line(line.trim_end()))?;
        if subtree.unreadable > 0 {
            printer.flush()?;
            let hidden = count_of(subtree.unreadable, "znode");
            print_message(format_args!("left out, with all descendants: {hidden} that you may not read"));
        }
        Ok(())
    }
}

fn table(top: &str, SubtreeSize { total, biggest, .. }: &SubtreeSize) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(["memory", "share", "data", "znodes", "path", "mostly in"]);
    let mut add = |size: &Size, path: &str, mostly_in: &str| {
        let share = format!("{:.0} %", 100.0 * size.memory_bytes as f64 / total.memory_bytes as f64);
        let memory = size::format(size.memory_bytes);
        let data = size::format(size.data_bytes);
        table.add_row([&memory, &share, &data, &size.znodes.to_string(), path, mostly_in]);
    };
    add(total, top, "");
    for child in biggest {
        add(&child.size, &child.path, child.mostly_in.as_deref().unwrap_or_default());
    }
    for column in table.column_iter_mut().take(4) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table
}
