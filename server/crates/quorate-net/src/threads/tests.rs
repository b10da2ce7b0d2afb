//! Tests of the choice of a thread.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

/// Returns the number of the thread that serves a new connection, and the client's end.
async fn connect(threads: &ApiThreads) -> (u8, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let serve = async |mut stream: TcpStream| {
        stream.write_u8(current() as u8).await.unwrap();
        stream.read_u8().await.unwrap_err();
    };
    threads.spawn_connection(listener.accept().await.unwrap().0, Box::new(move |stream| Box::pin(serve(stream))));
    (client.read_u8().await.unwrap(), client)
}

#[tokio::test]
async fn connection_goes_to_the_thread_with_the_fewest() {
    let threads = ApiThreads::start(3).unwrap();
    let [first, second, mut third] = [connect(&threads).await, connect(&threads).await, connect(&threads).await];
    assert_eq!([first.0, second.0, third.0], [1, 2, 3]);
    drop(second);
    while !threads.0.threads[1].connections.is_empty() {
        tokio::task::yield_now().await;
    }
    assert_eq!(connect(&threads).await.0, 2);
    threads.stop().await;
    third.1.read_u8().await.unwrap_err();
}

#[tokio::test]
async fn main_thread_serves_if_there_are_no_others() {
    assert_eq!(usize::from(connect(&ApiThreads::start(0).unwrap()).await.0), MAIN);
}

#[tokio::test]
async fn each_thread_has_another_for_handshakes_whose_time_is_reported() {
    let threads = ApiThreads::start(1).unwrap();
    let own_name = async || std::thread::current().name().unwrap().to_owned();
    let name_for_handshakes = async move || handshakes::runtime().unwrap().spawn(own_name()).await.unwrap();
    assert_eq!(name_for_handshakes().await, "tls-main");
    assert_eq!(
        threads.0.threads[0].runtime.spawn(async move { name_for_handshakes().await }).await.unwrap(),
        "tls-api-1"
    );
    let mut registry = prometheus_client::registry::Registry::default();
    let mut text = String::new();
    registry.register_collector(Box::new(threads));
    prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
    assert!(text.contains("{thread=\"tls-main\"}") && text.contains("{thread=\"tls-api-1\"}"), "{text}");
}

#[test]
fn default_leaves_a_core_for_the_main_thread() {
    assert_eq!([1, 2, 3, 4, 16, 192].map(|cores| default_count(cores, 0)), [0, 0, 2, 3, 15, 16]);
    assert_eq!([100, 128, 256, 4096].map(|mib| default_count(192, mib << 20)), [0, 2, 4, 16]);
}
