//! `StatusTable`: shows the status of all servers: on a terminal as a table that is redrawn in place, otherwise as a
//! line for each change.

use std::io::{self, Write};

use quorate_client::{Role, Status};

/// Clears a line of the terminal, and turns wrapping off: a table with wrapped lines would not be redrawn in place.
const LINE_BEGIN: &str = "\x1b[2K\x1b[?7l";

/// Turns wrapping on again.
const LINE_END: &str = "\x1b[?7h\n";

pub(crate) struct Row {
    pub(crate) server: u8,
    pub(crate) condition: Condition,
}

pub(crate) enum Condition {
    Responsive(Box<Status>),
    /// The process runs, but does not respond.
    Unresponsive,
    /// The process has ended. The text continues a sentence about the server: `was killed by signal 9`.
    Ended(String),
}

impl Row {
    pub(super) fn has_ended(&self) -> bool {
        matches!(self.condition, Condition::Ended(_))
    }

    pub(super) fn is_leading(&self) -> bool {
        self.status().is_some_and(|status| status.header.role == Role::Leading)
    }

    pub(super) fn is_serving(&self) -> bool {
        self.status().is_some_and(|status| status.serving)
    }

    /// The condition as short text.
    pub(super) fn describe(&self) -> String {
        match &self.condition {
            Condition::Ended(how) => how.clone(),
            Condition::Unresponsive => "does not respond".to_owned(),
            Condition::Responsive(status) if status.serving => status.header.role.as_str().to_owned(),
            Condition::Responsive(status) => format!("{}, not serving", status.header.role.as_str()),
        }
    }

    fn status(&self) -> Option<&Status> {
        match &self.condition {
            Condition::Responsive(status) => Some(status),
            Condition::Unresponsive | Condition::Ended(_) => None,
        }
    }
}

pub(super) struct StatusTable {
    is_terminal: bool,
    /// Height of the table on the terminal, in lines; 0 before it is drawn.
    lines: usize,
    /// The last text printed for each server.
    printed: Vec<String>,
}

impl StatusTable {
    pub(super) fn new(is_terminal: bool) -> StatusTable {
        StatusTable { is_terminal, lines: 0, printed: Vec::new() }
    }

    pub(super) fn show(&mut self, rows: &[Row], out: &mut impl Write) -> io::Result<()> {
        if self.is_terminal { self.draw(rows, out) } else { self.print_changes(rows, out) }
    }

    /// Draws the table over the previous one.
    fn draw(&mut self, rows: &[Row], out: &mut impl Write) -> io::Result<()> {
        if self.lines > 0 {
            write!(out, "\x1b[{}A", self.lines)?;
        }
        write!(
            out,
            "{LINE_BEGIN}  server  {:<22} {:>5}  {:<12} {:>6} {:>9} {:>8}{LINE_END}",
            "", "epoch", "zxid", "behind", "znodes", "sessions"
        )?;
        let newest = rows.iter().filter_map(Row::status).map(|status| status.header.zxid).max().unwrap_or(0);
        for row in rows {
            write!(out, "{LINE_BEGIN}  {:>6}  {:<22}", row.server, row.describe())?;
            if let Some(Status { header, znodes, sessions, .. }) = row.status() {
                let zxid = format!("{:#x}", header.zxid);
                let behind = behind(newest, header.zxid);
                write!(out, " {:>5}  {zxid:<12} {behind:>6} {znodes:>9} {sessions:>8}", header.epoch)?;
            }
            write!(out, "{LINE_END}")?;
        }
        self.lines = rows.len() + 1;
        out.flush()
    }

    /// Prints a line for each server whose status has changed.
    fn print_changes(&mut self, rows: &[Row], out: &mut impl Write) -> io::Result<()> {
        self.printed.resize(rows.len(), String::new());
        for (row, printed) in rows.iter().zip(&mut self.printed) {
            let epoch = row.status().map(|status| format!(" in epoch {}", status.header.epoch)).unwrap_or_default();
            let now = format!("{}{epoch}", row.describe());
            if *printed != now {
                writeln!(out, "server {}: {now}", row.server)?;
                *printed = now;
            }
        }
        out.flush()
    }
}

/// The number of txns between two states, or `epochs` for states of different epochs, where the number is unknown.
fn behind(newest: u64, zxid: u64) -> String {
    match newest >> 32 == zxid >> 32 {
        true => (newest - zxid).to_string(),
        false => "epochs".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_client::Header;

    fn responsive(server: u8, role: Role, epoch: u32, zxid: u64) -> Row {
        let header = Header { role, epoch, zxid, ..Header::default() };
        Row {
            server,
            condition: Condition::Responsive(Box::new(Status { header, serving: true, ..Status::default() })),
        }
    }

    fn show(table: &mut StatusTable, rows: &[Row]) -> String {
        let mut out = Vec::new();
        table.show(rows, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn only_changes_are_printed_without_a_terminal() {
        let mut table = StatusTable::new(false);
        let mut rows = [responsive(1, Role::Leading, 1, 7), responsive(2, Role::Following, 1, 7)];
        assert_eq!(show(&mut table, &rows), "server 1: leading in epoch 1\nserver 2: following in epoch 1\n");
        assert_eq!(show(&mut table, &rows), "");
        rows[0].condition = Condition::Ended("was killed by signal 9".to_owned());
        assert_eq!(show(&mut table, &rows), "server 1: was killed by signal 9\n");
    }

    #[test]
    fn table_is_redrawn_in_place_on_a_terminal() {
        let mut table = StatusTable::new(true);
        let rows = [responsive(1, Role::Leading, 2, 0x2_0000_0009), responsive(2, Role::Following, 2, 0x2_0000_0007)];
        let first = show(&mut table, &rows);
        assert!(!first.contains("\x1b[3A") && first.contains("0x200000007       2 "), "{first}");
        assert!(show(&mut table, &rows).starts_with("\x1b[3A"));
    }

    #[test]
    fn table_fits_into_80_columns() {
        let mut row = responsive(25, Role::Following, 255, 0xff_ffff_ffff);
        let Condition::Responsive(status) = &mut row.condition else { panic!("no status") };
        status.serving = false;
        let table = show(&mut StatusTable::new(true), &[row]);
        assert!(table.contains("following, not serving"), "{table}");
        for line in table.split_terminator(LINE_END) {
            let text = line.strip_prefix(LINE_BEGIN).unwrap();
            assert!(text.len() < 80, "{} columns: {text}", text.len());
        }
    }
}
