//! The holders and waiters of a stage: one of each in each library, on locks of their own.

use std::time::Duration;

use quorate_client::Consistency;
use tokio::time::{Instant, sleep};

use super::CURRENT;
use super::beliefs::Belief;
use super::stage::Stage;

/// Stands before a waiter.
const BLOCKER: &str = "_c_a-lock-0000000000";

fn is_waiter(belief: &Belief) -> bool {
    belief.path.ends_with("waiter")
}

impl Stage {
    /// Creates new locks. Returns their contenders, which have not started.
    pub(super) async fn create_locks(&self) -> Vec<Belief> {
        let mut contenders = Vec::new();
        for (source, owner) in Stage::PROGRAMS.into_iter().chain(["rust"]).enumerate() {
            for role in ["holder", "waiter"] {
                let path = format!("/app/locks/{}-{owner}-{role}", self.truth);
                let first = if role == "waiter" { format!("{path}/{BLOCKER}") } else { path.clone() };
                self.operator.create(first, "").parents().await.unwrap();
                contenders.push(Belief { owner, source, kind: "lock", path, ..Belief::default() });
            }
        }
        contenders
    }

    pub(super) async fn queue_for_locks(&mut self) {
        for contender in self.create_locks().await {
            let (path, length) = (contender.path.clone(), 1 + u32::from(is_waiter(&contender)));
            self.beliefs.all.push(contender);
            self.consume(self.beliefs.all.len() - 1);
            self.wait_for_queue(&path, length).await;
        }
        self.beliefs.wait("locks", CURRENT, |it| !it.is_lock() || is_waiter(it) || it.shows == "held").await;
    }

    /// Each waiter gets its lock or has left the queue, and each holder notices when it loses its lock.
    pub(super) async fn hand_locks_over(&mut self) {
        for waiter in self.beliefs.all.iter().filter(|belief| is_waiter(belief)) {
            assert_eq!(waiter.shows, "", "it has passed its blocker: {waiter:?}");
            self.operator.delete(format!("{}/{BLOCKER}", waiter.path)).await.unwrap();
        }
        let what = format!("the handover of locks after {}", self.title);
        self.beliefs.wait(&what, CURRENT, |it| !it.is_lock() || it.has_ended || it.shows == "held").await;
        for lock in self.beliefs.all.iter().filter(|belief| belief.is_lock()) {
            if lock.has_ended {
                self.wait_for_queue(&lock.path, 0).await;
            }
            self.operator.delete(&lock.path).recursive(10).await.unwrap();
        }
        self.beliefs.wait(&what, CURRENT, |it| !it.is_lock() || it.has_ended).await;
        self.beliefs.all.retain(|belief| !belief.is_lock());
    }

    async fn wait_for_queue(&self, path: &str, length: u32) {
        let deadline = Instant::now() + CURRENT;
        while self.operator.get(path).consistency(Consistency::Linearizable).await.unwrap().stat.num_children != length
        {
            assert!(Instant::now() < deadline, "{path} does not get {length} contenders after {}", self.title);
            sleep(Duration::from_millis(20)).await;
        }
    }
}
