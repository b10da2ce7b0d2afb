//! Removes the suggestions of clap that lead astray.
//!
//! clap suggests every command that shares some letters with an unknown one, such as `restore` for `reset`. And for
//! each unknown option, it explains how to pass that option as data.

use clap::error::{ContextKind, ContextValue};
use strsim::osa_distance;

/// A word of up to this many letters may have one typo, and a longer one more. With two, `restart` would be `restore`.
const LETTERS_PER_TYPO: usize = 8;

/// In a shorter word, one typo is half of the word.
const LETTERS_MIN: usize = 3;

pub(crate) fn remove_misleading_suggestions(error: &mut clap::Error) {
    keep_only_misspelt_command(error);
    if let Some(ContextValue::StyledStrs(mut tips)) = error.remove(ContextKind::Suggested) {
        tips.retain(|tip| !tip.to_string().contains("as a value"));
        if !tips.is_empty() {
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
        }
    }
}

fn keep_only_misspelt_command(error: &mut clap::Error) {
    let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidSubcommand) else { return };
    let typed = typed.to_lowercase();
    let Some(ContextValue::Strings(similar)) = error.remove(ContextKind::SuggestedSubcommand) else { return };
    let distances = similar.into_iter().map(|name| (osa_distance(&typed, &name.to_lowercase()), name));
    // Of `rm` and `rmr`, or `delete` and `deleteall`, the first in the alphabet is the one that deletes less.
    if let Some((distance, nearest)) = distances.min()
        && typed.len() >= LETTERS_MIN
        && distance <= typed.len().div_ceil(LETTERS_PER_TYPO)
    {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(vec![nearest]));
    }
}
