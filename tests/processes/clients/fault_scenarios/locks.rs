//! The holders and waiters of a stage: one of each in each library, on locks of their own.

use std::sync::Arc;
use std::time::Duration;

use quorate_client::Consistency;
use quorate_tests::harness::wait;
use regex::bytes::Regex;
use tokio::time::sleep;

use super::beliefs::Belief;
use super::front::Mode;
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
            // Once the holder has its lock, the waiter before it knows that it is in the queue.
            for role in ["waiter", "holder"] {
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
            let path = contender.path.clone();
            let length = 1 + u32::from(is_waiter(&contender));
            self.beliefs.all.push(contender);
            self.consume(self.beliefs.all.len() - 1);
            self.wait_for_queue(&path, length).await;
        }
        self.beliefs.wait("locks", |it| !it.is_lock() || is_waiter(it) || it.shows == "held").await;
    }

    /// Each waiter gets its lock or has left the queue, and each holder notices when it loses its lock.
    pub(super) async fn hand_locks_over(&mut self) {
        for waiter in self.beliefs.all.iter().filter(|belief| is_waiter(belief)) {
            assert_eq!(waiter.shows, "", "it has passed its blocker: {waiter:?}");
            self.operator.delete(format!("{}/{BLOCKER}", waiter.path)).await.unwrap();
        }
        let what = format!("the handover of locks after {}", self.title);
        self.beliefs.wait(&what, |it| !it.is_lock() || it.has_ended || it.shows == "held").await;
        for lock in self.beliefs.all.iter().filter(|belief| belief.is_lock()) {
            if lock.has_ended {
                self.wait_for_queue(&lock.path, 0).await;
            }
            self.operator.delete(&lock.path).recursive(10).await.unwrap();
        }
        self.beliefs.wait(&what, |it| !it.is_lock() || it.has_ended).await;
        self.beliefs.all.retain(|belief| !belief.is_lock());
    }

    async fn wait_for_queue(&self, path: &str, length: u32) {
        let has_length = async || {
            self.operator.get(path).consistency(Consistency::Linearizable).await.unwrap().stat.num_children == length
        };
        wait::until(&format!("{length} contenders for {path} after {}", self.title), has_length).await;
    }
}

#[tokio::test]
async fn contenders_outlast_a_route_that_is_lost_right_after_they_have_joined() {
    let mut stage = Stage::start(0).await;
    stage.start_programs().await;
    stage.beliefs.all.clear();
    let server = stage.ensemble.server(Stage::SERVER).address("grpc").to_owned();
    let requests = [
        ("waiter", "its list", ".{0,99}lock-[0-9]{10}"),
        ("waiter", "its watch", &format!("/{BLOCKER}")),
        ("holder", "its watch", "/[-_0-9a-f]+lock-[0-9]{10}"),
    ];
    for (role, request, pattern) in requests {
        stage.title = format!("a route that is lost before a {role} has {request}");
        stage.change_truth().await;
        let pattern = format!("(?s-u)/{}-([a-z]+)-{role}{pattern}", stage.truth);
        let stalled = Arc::default();
        stage.set_front(Mode::PassUntil(server.clone(), Regex::new(&pattern).unwrap(), Arc::clone(&stalled)));
        stage.beliefs.all = stage.create_locks().await.into_iter().filter(|it| it.path.ends_with(role)).collect();
        stage.start_consumers();
        let all_have_sent = async || stalled.lock().unwrap().len() >= stage.beliefs.all.len();
        wait::until(&format!("{pattern} from all"), all_have_sent).await;
        stage.set_front(Mode::NoRoute(Arc::default()));
        // The duration of the fault.
        sleep(Duration::from_secs(2)).await;
        stage.beliefs.assert(&format!("no end after {}", stage.title), |it| !it.has_ended);
        stage.pass_to("grpc");
        stage.hand_locks_over().await;
    }

    // Sessions live on, so holders have to find out by themselves that their locks are taken away.
    stage.title = "a lost route for watches".to_owned();
    stage.change_truth().await;
    stage.set_front(Mode::NoRouteForWatches(server));
    stage.beliefs.all = stage.create_locks().await.into_iter().filter(|it| !is_waiter(it)).collect();
    stage.start_consumers();
    stage.beliefs.wait("locks", |it| it.shows == "held").await;
    sleep(Duration::from_millis(300)).await;
    stage.beliefs.assert("no end without watches", |it| !it.has_ended);
    stage.hand_locks_over().await;
}
