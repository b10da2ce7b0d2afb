//! The commit from which the program was built. The program passes it in, because a library that embeds it would be
//! compiled again after each commit.

use std::sync::OnceLock;

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Sets the commit that servers report in their status and metrics. Only the first call counts.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// Empty if the commit is not known.
pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or_default()
}
