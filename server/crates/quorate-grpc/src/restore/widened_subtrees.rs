//! `WidenedSubtrees`: the subtrees to which a restore gives more access, within the limits of an error and a response.

/// Maximum number of subtrees that a response names.
const NAMED_MAX: usize = 1_000;

/// Maximum bytes of these in a response. gRPC's clients accept 4 MiB by default.
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;

/// Maximum bytes of those in an error. A status repeats its text, and many clients accept only 8 KiB of trailers.
const REFUSAL_BYTES_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct WidenedSubtrees {
    named: Vec<String>,
    named_bytes: usize,
    count: usize,
}

impl WidenedSubtrees {
    pub(super) fn extend(&mut self, subtrees: Vec<String>) {
        for subtree in subtrees {
            self.count += 1;
            if self.named.len() < NAMED_MAX && self.named_bytes < RESPONSE_BYTES_MAX {
                self.named_bytes += subtree.len();
                self.named.push(subtree);
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(super) fn refusal(mut self) -> String {
        self.named.sort_unstable();
        let mut bytes = 0;
        let mut shown = Vec::new();
        for subtree in self.named {
            bytes += subtree.len();
            if bytes > REFUSAL_BYTES_MAX {
                break;
            }
            shown.push(subtree);
        }
        let list = with_rest(shown, self.count).join("; ");
        format!(
            "the backup would widen access: {list}. Set `allow_wider_access` (--allow-wider-access) to restore it \
             anyway, and then correct these ACLs"
        )
    }

    pub(super) fn into_warnings(mut self) -> Vec<String> {
        self.named.sort_unstable();
        with_rest(self.named, self.count)
    }
}

/// Adds a line for the subtrees that `lines` leave out.
fn with_rest(mut lines: Vec<String>, count: usize) -> Vec<String> {
    if count > lines.len() {
        lines.push(format!("subtrees that are not named here: {}", count - lines.len()));
    }
    lines
}
