//! `Front`: the proxy through which all consumers reach a server.

use std::future::pending;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Mode {
    PassTo(String),
    /// Closes each connection.
    Down,
    /// Answers each call with `UNIMPLEMENTED`, as Envoy does.
    NoRoute,
    /// Connections stay open, and never pass anything on again.
    Silent,
}

pub(super) struct Front {
    pub(super) address: String,
    pub(super) mode: watch::Sender<Mode>,
}

impl Front {
    pub(super) async fn start() -> Front {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, (mode, modes)) = (listener.local_addr().unwrap().to_string(), watch::channel(Mode::Down));
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(serve(client, modes.clone()));
            }
        });
        Front { address, mode }
    }
}

async fn serve(mut client: TcpStream, mut modes: watch::Receiver<Mode>) {
    let mode = modes.borrow_and_update().clone();
    tokio::select! {
        _ = serve_in(&mode, &mut client) => {}
        _ = modes.changed() => {}
    }
    if mode == Mode::Silent || *modes.borrow() == Mode::Silent {
        pending::<()>().await;
    }
}

async fn serve_in(mode: &Mode, client: &mut TcpStream) -> Option<()> {
    match mode {
        Mode::PassTo(server) => {
            copy_bidirectional(client, &mut TcpStream::connect(server).await.ok()?).await.ok().map(drop)
        }
        Mode::Down | Mode::Silent => None,
        Mode::NoRoute => {
            let mut connection = h2::server::handshake(client).await.ok()?;
            loop {
                let (_, mut reply) = connection.accept().await?.ok()?;
                let response = http::Response::builder().header("content-type", "application/grpc");
                let response = response.header("server", "proxy").header("grpc-status", "12");
                // Fails if the client has cancelled the call.
                let _ = reply.send_response(response.body(()).unwrap(), true);
            }
        }
    }
}
