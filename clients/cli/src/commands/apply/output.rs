//! Prints a plan: a line for each znode, or one JSON object.

use std::time::Duration;

use bytes::Bytes;
use quorate_client::{Acl, Perms};
use serde_json::{Value, json};
use similar::TextDiff;

use super::plan::{Change, Plan};
use super::present::Present;
use crate::acl_entries::masked;
use crate::acl_rewrite::print_list;
use crate::document::data_text;
use crate::exit::Failure;
use crate::exposure::grants_all;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::{data_on_a_line, escape_line};

/// After this time, the difference of two texts is no longer the shortest one.
const DIFF_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn to_document(plan: &Plan<'_>, with_values: bool, is_dry_run: bool) -> Value {
    json!({
        "changes": Value::from_iter(plan.changes.iter().map(|change| document(change, with_values))),
        "dropped_acls": Value::from_iter(dropped_acls(plan).map(|(path, acl)| json!({ "path": path, "acl": acl }))),
        "kept": Value::from_iter(plan.kept.iter().map(|(path, reason)| json!({ "path": path, "reason": reason }))),
        "unchanged": plan.unchanged.len(),
        "dry_run": is_dry_run,
    })
}

pub(crate) fn print_lines(plan: &Plan<'_>, with_values: bool, printer: &mut Printer) -> Result<(), Failure> {
    for change in &plan.changes {
        printer.line(&format!("{} {}", action(change), escape_line(change.path())))?;
        let values = if with_values { difference(change) } else { String::new() };
        for line in values.split_terminator('\n') {
            printer.line(&format!("  {}", escape_line(line)))?;
        }
    }
    for (path, acl) in dropped_acls(plan) {
        printer.line(&escape_line(&format!("drop   {path}: its ACL {acl}")))?;
    }
    for (path, kept) in &plan.kept {
        printer.line(&format!("keep   {}: {}", escape_line(path), kept.as_str()))?;
    }
    printer.flush()
}

pub(crate) fn print_summary(plan: &Plan<'_>, is_dry_run: bool) {
    let [new, updated, deleted] = counts(plan);
    let unchanged = plan.unchanged.len();
    print_message(match is_dry_run {
        true => format!("dry run: {}, {unchanged} unchanged", intentions(plan)),
        false => format!("{new} created, {updated} updated, {deleted} deleted, {unchanged} unchanged"),
    });
}

/// Counts the changes of a plan that is not written yet.
pub(crate) fn intentions(plan: &Plan<'_>) -> String {
    let [new, updated, deleted] = counts(plan);
    format!("{new} to create, {updated} to update, {deleted} to delete")
}

fn counts(plan: &Plan<'_>) -> [usize; 3] {
    ["create", "update", "delete"].map(|name| plan.changes.iter().filter(|change| action(change) == name).count())
}

/// The paths with their ACLs as text, without secrets.
fn dropped_acls<'a>(plan: &Plan<'a>) -> impl Iterator<Item = (&'a str, String)> {
    plan.dropped_acls.iter().map(|(path, acl)| (*path, Vec::from_iter(acl.0.iter().cloned().map(masked)).join(",")))
}

/// An export says nothing about the znodes above its root.
pub(super) fn warn_of_missing_ancestors(present: &Present) {
    let Some(highest) = present.missing_ancestors.last() else { return };
    let access = present.default_acl(&highest.path).map_or("open to all", |_| "with the ACL of its parent");
    let path = escape_line(&highest.path);
    print_message(format_args!(
        "warning: {path} is missing and not in the export, so it is created {access}; \
         if it was deleted, export {path} instead, which has its ACL and data"
    ));
}

/// After a real run, the servers tell which new znodes are open.
pub(crate) fn warn_of_exposure(plan: &Plan<'_>, present: &Present, is_dry_run: bool) {
    let is_private = |acl: &Acl| !grants_all(acl, Perms::READ);
    let exposed = plan.changes.iter().filter(|change| match change {
        Change::Update(old, new) => new.acl.iter().any(is_private) && !old.acl.iter().any(is_private),
        Change::Create(new) => {
            let inherited =
                if new.has_default_acl { present.default_acl(&new.path) } else { present.inherited(&new.path) };
            let is_open = new.acl.is_none() && inherited.is_none();
            is_dry_run && is_open && present.acls_at(&new.path).any(is_private)
        }
        Change::Delete(_) => false,
    });
    let warning =
        "warning: these may be open to all, although their source or a parent is private; see `quorate protect`";
    print_list(warning, &exposed.map(|change| change.path().to_owned()).collect());
    if plan.changes.iter().any(|change| matches!(change, Change::Create(new) if new.acl.is_none())) {
        let warning = "warning: these are deleted with their ACLs, which the znode of a renamed file does not get";
        print_list(warning, &plan.dropped_acls.keys().map(|path| (*path).to_owned()).collect());
    }
}

fn action(change: &Change<'_>) -> &'static str {
    match change {
        Change::Create(_) => "create",
        Change::Update(..) => "update",
        Change::Delete(_) => "delete",
    }
}

fn document(change: &Change<'_>, with_values: bool) -> Value {
    let mut document = json!({ "action": action(change), "path": change.path() });
    if with_values {
        for (key, data) in ["old", "new"].into_iter().zip(change.data()) {
            let (data, encoding) = data_text(data);
            document[key] = json!({ "data": data, "encoding": encoding });
        }
    }
    document
}

/// Texts of several lines as `diff -u` shows them, and other values on a line each.
fn difference(change: &Change<'_>) -> String {
    if let [Ok(old), Ok(new)] = change.data().map(|data| str::from_utf8(data.map_or(&[], Bytes::as_ref)))
        && old.lines().count().max(new.lines().count()) > 1
    {
        return TextDiff::configure().timeout(DIFF_TIMEOUT).diff_lines(old, new).unified_diff().to_string();
    }
    let lines = ['-', '+'].into_iter().zip(change.data());
    lines.filter_map(|(sign, data)| Some(format!("{sign}{}\n", data_on_a_line(data?)))).collect()
}
