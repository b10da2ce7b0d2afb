//! Which panics the hook lets a process survive. The hook belongs to the whole process, so each test runs in a child.
#![allow(clippy::unwrap_used)]

use std::convert::Infallible;
use std::future::poll_fn;
use std::os::unix::process::ExitStatusExt as _;
use std::pin::Pin;
use std::process::{Command, Output};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

use bytes::Bytes;
use hyper::body::Body as _;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use quorate_net::connections::request_body::{BodyError, RequestBody};
use quorate_net::connections::time_shared::{self, Executor};
use quorate_net::panics::{Contained, Panicked, contain, install_hook};
use quorate_sync::Mutex;
use rustix::process::Signal;

const IS_CHILD: &str = "QUORATE_TEST_PANICKING_CHILD";

/// Runs `scenario` with the hook, in a child that repeats the current test.
fn run_in_child(scenario: impl AsyncFnOnce()) -> Output {
    if std::env::var_os(IS_CHILD).is_some() {
        install_hook();
        tracing_subscriber::fmt().with_writer(std::io::stderr).init();
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(scenario());
        std::process::exit(0);
    }
    let test = std::thread::current().name().unwrap().to_owned();
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", &test, "--nocapture"]).env(IS_CHILD, "1").env("RUST_BACKTRACE", "0").output().unwrap()
}

/// Returns the log.
fn assert_survives(scenario: impl AsyncFnOnce()) -> String {
    let output = run_in_child(scenario);
    let log = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success() && log.contains("panicked at"), "{output:?}");
    log
}

fn assert_aborts(scenario: impl AsyncFnOnce()) {
    let output = run_in_child(scenario);
    assert_eq!(output.status.signal(), Some(Signal::ABORT.as_raw()), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("\nthe bug\n"), "{output:?}");
}

fn bug() {
    panic!("the bug");
}

struct BugOnDrop;

impl Drop for BugOnDrop {
    fn drop(&mut self) {
        bug();
    }
}

#[test]
fn innermost_scope_catches_a_panic() {
    assert_survives(async || {
        assert_eq!(contain(|| contain(bug)), Ok(Err(Panicked)));
        assert_eq!(contain(|| contain(bug).map_err(|_| bug())), Err(Panicked));
    });
}

#[test]
fn drop_of_a_contained_future_is_contained() {
    assert_survives(async || drop(Contained::new(std::future::ready(BugOnDrop))));
}

#[test]
fn log_has_the_first_panic_if_a_drop_panics_after_it() {
    let log = assert_survives(async || {
        let unwound = contain(|| {
            let _future = Contained::new(std::future::ready(BugOnDrop));
            panic!("the cause");
        });
        assert_eq!(unwound, Err(Panicked));
    });
    assert!(log.contains("the cause"), "{log}");
}

#[test]
fn log_has_no_text_that_a_panic_quotes() {
    let log = assert_survives(async || {
        contain(|| "é secret".split_at(1)).unwrap_err();
        contain(|| std::hint::black_box(Err::<(), _>("secret")).expect("the reason")).unwrap_err();
    });
    assert!(log.contains("is not a char boundary") && log.contains("the reason") && !log.contains("secret"), "{log}");
}

#[test]
fn panic_under_a_shared_lock_aborts() {
    assert_aborts(async || {
        let shared = Mutex::new(());
        let _ = contain(|| {
            let _guard = shared.lock();
            bug();
        });
    });
}

#[test]
fn task_that_a_client_spawns_is_not_contained() {
    assert_aborts(async || _ = Contained::new(Box::pin(async { tokio::spawn(async { bug() }).await })).await);
}

#[test]
fn thread_that_a_client_starts_is_not_contained() {
    assert_aborts(async || _ = contain(|| std::thread::spawn(bug).join()));
}

/// h2 wakes the reader of a body under the lock of its connection, so a waker can stand for a bug in h2.
#[test]
fn panic_that_poisons_an_http2_connection_costs_only_that_connection() {
    struct BuggyWaker(AtomicBool);
    impl Wake for BuggyWaker {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
            bug();
        }
    }
    assert_survives(async || {
        let (client, server) = tokio::io::duplex(4096);
        let (bodies, mut received) = tokio::sync::mpsc::unbounded_channel();
        let service = service_fn(move |request| {
            bodies.send(RequestBody::wrap(request).into_body()).unwrap();
            std::future::pending::<Result<Response<String>, Infallible>>()
        });
        let connection = http2::Builder::new(Executor).serve_connection(TokioIo::new(server), service);
        time_shared::spawn(Box::pin(async { drop(connection.await) }));
        let (mut requests, connection) = h2::client::handshake(client).await.unwrap();
        let closed = tokio::spawn(connection);
        let (_response, mut upload) =
            requests.send_request(Request::post("http://a/").body(()).unwrap(), false).unwrap();

        let mut body = received.recv().await.unwrap();
        let waker = Arc::new(BuggyWaker(AtomicBool::new(false)));
        assert!(Pin::new(&mut body).poll_frame(&mut Context::from_waker(&Waker::from(waker.clone()))).is_pending());
        upload.send_data(Bytes::from("data"), false).unwrap();
        let _ = closed.await.unwrap();
        assert!(waker.0.load(Ordering::Relaxed));
        let frame = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await;
        assert!(matches!(frame, Some(Err(BodyError::Panicked(_)))), "{frame:?}");
    });
}
