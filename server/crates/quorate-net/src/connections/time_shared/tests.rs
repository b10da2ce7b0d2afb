//! Tests of rounds. They count tasks instead of measuring times: on a busy machine a round holds fewer tasks, not more.

use std::sync::Arc;

use quorate_sync::Mutex;
use tokio::task::yield_now;

use super::*;

/// The numbers of the tasks that have ended, in order.
type Ended = Arc<Mutex<Vec<usize>>>;

/// Spawns tasks that each keep the thread for `time`.
fn spawn_busy(class: Class, count: usize, time: Duration) -> Ended {
    let ended = Ended::default();
    for number in 0..count {
        let ended = Arc::clone(&ended);
        let task = async move {
            let began = Instant::now();
            while began.elapsed() < time {}
            ended.lock().push(number);
        };
        tokio::spawn(TimeShared::with_class(class, Box::pin(task)));
    }
    ended
}

#[tokio::test]
async fn other_tasks_run_between_thousands_that_become_ready_at_once() {
    const TASKS: usize = 2_000;
    let ended = spawn_busy(Class::Short, TASKS, Duration::from_micros(50));
    let driver = tokio::spawn(async move {
        let mut seen = 0;
        while seen < TASKS {
            let before = std::mem::replace(&mut seen, ended.lock().len());
            assert!(seen - before <= 200, "{} tasks in a row, which take more than 10 ms", seen - before);
            yield_now().await;
        }
        assert!(ended.lock().is_sorted(), "tasks keep their order");
    });
    driver.await.unwrap();
}

#[tokio::test]
async fn short_tasks_wait_for_few_closing_and_long_tasks() {
    const TASKS: usize = 200;
    for class in [Class::Closing, Class::Long] {
        let ended = spawn_busy(class, TASKS, Duration::from_micros(500));
        for _ in 0..5 {
            tokio::spawn(TimeShared::new(std::future::ready(()))).await.unwrap();
        }
        assert!(ended.lock().len() < TASKS / 2, "{} tasks came first", ended.lock().len());
        while ended.lock().len() < TASKS {
            yield_now().await;
        }
    }
}

#[tokio::test]
async fn short_task_overtakes_connections_that_close() {
    const TASKS: usize = 2_000;
    let ended = Ended::default();
    for number in 0..TASKS {
        let ended = Arc::clone(&ended);
        spawn(Box::pin(async move {
            give_way().await;
            let began = Instant::now();
            while began.elapsed() < Duration::from_micros(50) {}
            ended.lock().push(number);
        }));
    }
    let last = tokio::spawn(TimeShared::new(Box::pin(async move { ended.lock().len() })));
    assert!(last.await.unwrap() < TASKS * 3 / 4);
}

#[tokio::test]
async fn thread_has_caught_up_when_all_waiting_tasks_have_run() {
    const TASKS: usize = 1_000;
    for class in [Class::Short, Class::Long] {
        let ended = spawn_busy(class, TASKS, Duration::from_micros(100));
        tokio::spawn(catch_up()).await.unwrap();
        assert_eq!(ended.lock().len(), TASKS);
    }
    wake_gradually(vec![Waker::noop().clone(); 10 * TASKS]);
    tokio::spawn(catch_up()).await.unwrap();
    assert!(ROUND.with_borrow(|round| round.crowd.is_empty()));
}

#[test]
fn next_runtime_of_a_thread_has_rounds_of_its_own() {
    for is_last in [false, true] {
        tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(async {
            spawn_busy(Class::Long, 10, Duration::from_millis(1));
            let last = tokio::spawn(TimeShared::with_class(Class::Long, std::future::ready(())));
            yield_now().await;
            if is_last {
                tokio::time::timeout(Duration::from_secs(30), last).await.unwrap().unwrap();
            }
        });
    }
}
