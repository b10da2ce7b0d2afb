//! What a program needs to spread the gateway over several threads: the [`Placement`] of connections, and [`Routers`].

use std::fmt;
use std::sync::Arc;

use axum::Router;
use futures_util::future::BoxFuture;
use quorate_net::panics::Contained;
use thread_local::ThreadLocal;
use tokio::net::TcpStream;

/// Returns the future that serves a connection. It has to be called on the thread that runs the future.
type Serve = Box<dyn FnOnce(TcpStream) -> BoxFuture<'static, ()> + Send>;

/// Decides where an accepted connection is served. By default, that is a task of the current runtime.
#[derive(Clone)]
pub struct Placement(pub(super) Arc<dyn Fn(TcpStream, Serve) + Send + Sync>);

impl Placement {
    pub fn new(spawn: impl Fn(TcpStream, Serve) + Send + Sync + 'static) -> Placement {
        Placement(Arc::new(spawn))
    }
}

impl Default for Placement {
    fn default() -> Placement {
        Placement::new(|stream, serve| drop(tokio::spawn(Contained::new(serve(stream)))))
    }
}

impl fmt::Debug for Placement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Placement")
    }
}

/// The router of each thread, which is made for the thread's first connection.
pub struct Routers {
    make: Box<dyn Fn() -> Router + Send + Sync>,
    made: ThreadLocal<Router>,
}

impl Routers {
    pub fn new(make: impl Fn() -> Router + Send + Sync + 'static) -> Routers {
        Routers { make: Box::new(make), made: ThreadLocal::new() }
    }

    pub(super) fn current(&self) -> Router {
        self.made.get_or(&self.make).clone()
    }
}

/// All threads use this one.
impl From<Router> for Routers {
    fn from(router: Router) -> Routers {
        Routers::new(move || router.clone())
    }
}
