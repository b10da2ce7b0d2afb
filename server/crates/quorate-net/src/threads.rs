//! `ApiThreads`: the threads that serve the connections of clients.
//!
//! Each thread has a runtime of its own. A connection gets its thread when it is accepted, and stays there with all
//! tasks that it spawns, so no work moves between cores. Without API threads, the *main thread*, which has started them
//! and runs the replica of a server, serves the connections with the same code.

pub(crate) mod handshakes;

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fmt, io};

use futures_util::future::BoxFuture;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use crate::connections::time_shared;
use crate::panics::Contained;

/// Maximum number of API threads. Far fewer can keep the replica's thread busy.
pub const THREADS_MAX: usize = 64;

/// Maximum of the default. A container without a quota sees all cores of its host.
const DEFAULT_THREADS_MAX: usize = 16;

/// Memory of the process for each thread of the default. The allocator keeps partly used pages for each thread.
const MEMORY_BYTES_PER_THREAD: u64 = 64 << 20;

/// Number of the main thread. The API threads are numbered from 1.
pub const MAIN: usize = 0;

thread_local! {
    static NUMBER: Cell<usize> = const { Cell::new(MAIN) };
}

/// Returns the number of this thread, and [`MAIN`] on all threads that are not API threads.
pub fn current() -> usize {
    NUMBER.get()
}

/// Returns the number of API threads for a process that can use this number of cores. One core is left for the main
/// thread. A single API thread would serve no more clients than the main thread does, at the price of two wake-ups for
/// each request. `memory_bytes` is the limit of the process, or 0 for none.
pub fn default_count(cores: usize, memory_bytes: u64) -> usize {
    let affordable = if memory_bytes == 0 { usize::MAX } else { (memory_bytes / MEMORY_BYTES_PER_THREAD) as usize };
    let count = cores.saturating_sub(1).min(affordable).min(DEFAULT_THREADS_MAX);
    if count < 2 { 0 } else { count }
}

/// Returns the future that serves a connection.
pub type ServeOnce = Box<dyn FnOnce(TcpStream) -> BoxFuture<'static, ()> + Send>;

/// Clones share the threads, which end with the last clone at the latest. As a [`Collector`], it reports how busy each
/// thread is.
#[derive(Clone, Debug)]
pub struct ApiThreads(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    main: Handle,
    threads: Vec<Thread>,
    /// Among threads with equally few connections, the search for the next one begins here.
    next: AtomicUsize,
    stop: DropGuard,
    running: TaskTracker,
}

#[derive(Debug)]
struct Thread {
    runtime: Handle,
    /// Has a token for each connection.
    connections: TaskTracker,
}

impl ApiThreads {
    /// Starts `count` threads. Must be called in the runtime of the main thread.
    pub fn start(count: usize) -> io::Result<ApiThreads> {
        assert!(count <= THREADS_MAX, "{count} threads are more than {THREADS_MAX}");
        let stop = CancellationToken::new().drop_guard();
        let running = TaskTracker::new();
        let start = |number| {
            let stop = stop.token().clone();
            let running = running.token();
            let runtime = start_runtime(name(number), Builder::enable_all, move |runtime| {
                NUMBER.set(number);
                runtime.block_on(stop.cancelled());
                // Its threads for files may hang for good on a network file system.
                runtime.shutdown_background();
                drop(running);
            })?;
            Ok(Thread { runtime, connections: TaskTracker::new() })
        };
        let threads = (1..=count).map(start).collect::<io::Result<_>>()?;
        tracing::info!(threads = count, "API threads");
        Ok(ApiThreads(Arc::new(Shared { main: Handle::current(), threads, next: AtomicUsize::new(0), stop, running })))
    }

    /// Runs a task on each API thread, until the thread ends.
    pub fn spawn_on_each(&self, task: impl Fn() -> BoxFuture<'static, ()>) {
        for thread in &self.0.threads {
            thread.runtime.spawn(task());
        }
    }

    /// Runs the loop that accepts the connections of a listener on one of the threads.
    pub fn spawn_listener<F: Future<Output = ()> + Send + 'static>(
        &self,
        listener: TcpListener,
        accept: impl FnOnce(TcpListener) -> F,
    ) -> JoinHandle<()> {
        let runtime = self.choose().map_or(&self.0.main, |thread| &thread.runtime);
        let _entered = runtime.enter();
        match listener.into_std().and_then(TcpListener::from_std) {
            Ok(listener) => runtime.spawn(accept(listener)),
            Err(error) => runtime.spawn(async move { tracing::error!(%error, "cannot listen: restart the process") }),
        }
    }

    /// Serves a connection on the thread that has the fewest. A panic ends only this connection.
    pub fn spawn_connection(&self, stream: TcpStream, serve: ServeOnce) {
        let Some(thread) = self.choose() else { return time_shared::spawn(serve(stream)) };
        // A socket wakes the runtime with which it is registered.
        let stream = stream.into_std();
        let counted = thread.connections.token();
        thread.runtime.spawn(async move {
            match stream.and_then(TcpStream::from_std) {
                Ok(stream) => _ = time_shared::TimeShared::new(Contained::new(serve(stream))).await,
                Err(error) => tracing::debug!(%error, "connection setup failed"),
            }
            drop(counted);
        });
    }

    /// Returns a task for each thread, which ends when the tasks of clients that are ready now have run there.
    pub(crate) fn catch_up(&self) -> TaskTracker {
        let tasks = TaskTracker::new();
        for runtime in self.runtimes() {
            tasks.spawn_on(time_shared::catch_up(), runtime);
        }
        tasks
    }

    /// By the numbers of their threads.
    fn runtimes(&self) -> impl Iterator<Item = &Handle> {
        [&self.0.main].into_iter().chain(self.0.threads.iter().map(|thread| &thread.runtime))
    }

    fn choose(&self) -> Option<&Thread> {
        let Shared { threads, next, .. } = &*self.0;
        let (last, first) = threads.split_at(next.fetch_add(1, Ordering::Relaxed).checked_rem(threads.len())?);
        first.iter().chain(last).min_by_key(|thread| thread.connections.len())
    }

    /// Ends the threads, and waits until they have dropped their tasks.
    pub async fn stop(&self) {
        self.0.stop.token().cancel();
        self.0.running.close();
        self.0.running.wait().await;
    }
}

impl Collector for ApiThreads {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Time in which the main thread, an API thread or a thread for TLS handshakes had work";
        let mut family = encoder.encode_descriptor("thread_busy_seconds", help, None, MetricType::Counter)?;
        let serving = self.runtimes().enumerate().map(|(number, runtime)| (name(number), runtime.clone()));
        serving.chain(handshakes::started()).try_for_each(|(name, runtime)| {
            let busy = ConstCounter::new(runtime.metrics().worker_total_busy_duration(0).as_secs_f64());
            busy.encode(family.encode_family(&[("thread", name)])?)
        })
    }
}

/// Starts a thread with a runtime of its own, which `run` drives.
fn start_runtime(
    name: String,
    enable: fn(&mut Builder) -> &mut Builder,
    run: impl FnOnce(Runtime) + Send + 'static,
) -> io::Result<Handle> {
    let (started, handle) = std::sync::mpsc::sync_channel(1);
    // Built in the new thread, because the caller, which is in a runtime, could not drop it after a failure.
    std::thread::Builder::new().name(name).spawn(move || match enable(&mut Builder::new_current_thread()).build() {
        Ok(runtime) => {
            drop(started.send(Ok(runtime.handle().clone())));
            run(runtime);
        }
        Err(error) => drop(started.send(Err(error))),
    })?;
    handle.recv().map_err(io::Error::other)?
}

fn name(number: usize) -> String {
    if number == MAIN { "main".to_owned() } else { format!("api-{number}") }
}

#[cfg(test)]
mod tests;
