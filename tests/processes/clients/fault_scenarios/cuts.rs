//! Cuts a stream after each of its messages, changes the tree or the caller's access, and resumes at the same or another
//! server. In the end, a copy equals what its caller may read, or keeps its content and is stale.

mod caches;
pub(super) mod cutter;
mod subscribers;

use quorate_client::{Acl, Client};
use serde_json::json;

use self::Change::*;
use super::stage::Stage;

/// What happens while the stream is cut.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Change {
    Deletion,
    GainedChild,
    LostChild,
    LockedOut,
    RoleMore,
    RoleLess,
}

/// The watched subtree.
struct Example {
    top: String,
    change: Change,
}

impl Example {
    /// The state has three znodes for a caller with the role `reader`.
    async fn create(client: &Client, top: String, change: Change) -> Example {
        let creations = (client.multi())
            .add(client.create(&top, ""))
            .add(client.create(format!("{top}/a"), ""))
            .add(client.create(format!("{top}/b"), "").acl(only("reader")))
            .add(client.create(format!("{top}/hidden"), "").acl(only(&format!("{change:?}"))));
        creations.await.unwrap().into_result().unwrap();
        Example { top, change }
    }

    /// The txn that follows the state.
    async fn grow(&self, client: &Client) {
        let create = |name| client.create(format!("{}/{name}", self.top), "");
        client.multi().add(create("c")).add(create("d")).await.unwrap().into_result().unwrap();
    }

    async fn change(&self, stage: &Stage) {
        let client = &stage.operator;
        let top = &self.top;
        match self.change {
            Deletion => _ = client.delete(format!("{top}/a")).await.unwrap(),
            GainedChild => _ = client.set_acl(format!("{top}/hidden"), only("reader")).await.unwrap(),
            LostChild => _ = client.set_acl(format!("{top}/b"), only("other")).await.unwrap(),
            LockedOut => {
                client.set_acl(top, only("other")).await.unwrap();
                client.set_acl(format!("{top}/b"), only("other")).await.unwrap();
            }
            RoleMore => stage.hand_out(json!({"roles": ["reader", "RoleMore"]})),
            RoleLess => stage.hand_out(json!({})),
        }
    }

    /// The children that the caller may read in the end.
    fn readable(&self) -> &'static [&'static str] {
        match self.change {
            Deletion => &["b", "c", "d"],
            GainedChild | RoleMore => &["a", "b", "c", "d", "hidden"],
            LostChild | LockedOut | RoleLess => &["a", "c", "d"],
        }
    }
}

fn only(role: &str) -> Acl {
    format!("role:test/{role}:cdrwa").parse().unwrap()
}
