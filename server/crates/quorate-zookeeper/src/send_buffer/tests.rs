//! Tests of the chunks in which replies reach a socket.

use std::future::poll_fn;
use std::task::Waker;
use std::time::Duration;

use bytes::BytesMut;
use quorate_jute::{Response, frame};
use quorate_net::flow::{CHUNK_BYTES, Flow};
use quorate_net::threads::ApiThreads;
use quorate_types::Names;
use tokio::io::{AsyncReadExt, duplex};

use super::*;

const DEAD_AFTER: Duration = Duration::from_secs(30);

fn output_of(value: &Bytes) -> Output {
    let mut output = Output::default();
    output.put_frame(|output| output.put_value(Some(value.clone())));
    output
}

#[tokio::test]
async fn chunks_of_names_may_end_anywhere() {
    let mut buffer = SendBuffer::new(Flow::new(DEAD_AFTER).open(None, |_| {}), false);
    for first_bytes in CHUNK_BYTES - 24..CHUNK_BYTES + 4 {
        let parts = [format!("{}/a", "x".repeat(first_bytes)), format!("b/{}/c", "ü".repeat(CHUNK_BYTES))];
        let names = Names::from_parts(parts.map(Into::into).into(), 5);
        let mut expected = BytesMut::new();
        let mut output = Output::default();
        let mut written = Vec::new();
        frame::put(&mut expected, |out| Response::Names(names.iter().map(Into::into).collect()).encode(out));
        assert_eq!(output.put_frame(|output| output.put_names(names)), expected.len());
        assert_eq!(output.encoded.len(), 8);
        poll_fn(|cx| buffer.poll_write(&mut written, &mut output, cx)).await.unwrap();
        assert!(written == expected, "{first_bytes}");
    }
}

#[test]
fn value_waits_for_memory_only_if_it_is_copied() {
    let flow = Flow::new(DEAD_AFTER);
    let value = Bytes::from(vec![7; 100_000]);
    let cx = &mut Context::from_waker(Waker::noop());
    for is_encrypted in [false, true] {
        let everything = flow.open(None, |_| {}).charge(Direction::Outbound, 1 << 30);
        let mut buffer = SendBuffer::new(flow.open(None, |_| {}), is_encrypted);
        let mut written = Vec::new();
        assert_eq!(buffer.poll_write(&mut written, &mut output_of(&value), cx).is_pending(), is_encrypted);
        drop(everything);
        assert!(buffer.poll_write(&mut written, &mut Output::default(), cx).is_ready());
        assert!(written[8..] == value);
    }
}

#[tokio::test]
async fn only_bytes_that_follow_a_full_socket_are_progress() {
    let value = Bytes::from(vec![7; 60_000]);
    let mut buffer = SendBuffer::new(Flow::new(DEAD_AFTER).open(None, |_| {}), false);
    let (mut io, mut client) = duplex(100_000);
    let cx = &mut Context::from_waker(Waker::noop());
    assert!(buffer.poll_write(&mut io, &mut output_of(&value), cx).is_ready());
    assert!(buffer.poll_write(&mut io, &mut output_of(&value), cx).is_pending());
    assert!(buffer.poll_write(&mut io, &mut Output::default(), cx).is_pending());
    assert!(!buffer.take_progress());
    client.read_exact(&mut [0; 1_000]).await.unwrap();
    assert!(buffer.poll_write(&mut io, &mut Output::default(), cx).is_pending());
    assert!(buffer.take_progress());
}

#[tokio::test(start_paused = true)]
async fn slow_reader_shares_its_value_and_may_pause() {
    let flow = Flow::new(DEAD_AFTER);
    let value = Bytes::from(vec![7; 900_000]);
    let (close, mut closed) = tokio::sync::mpsc::unbounded_channel();
    let mut buffer = SendBuffer::new(flow.open(None, move |cause| _ = close.send(cause)), false);
    let (mut io, mut client) = duplex(10_000);
    let mut output = output_of(&value);
    tokio::spawn(flow.run(ApiThreads::start(0).unwrap()));
    tokio::spawn(poll_fn(move |cx| buffer.poll_write(&mut io, &mut output, cx)));
    for _ in 0..2 * DEAD_AFTER.as_secs() {
        client.read_exact(&mut [0; 10_000]).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(closed.is_empty() && !value.is_unique());
    tokio::time::timeout(10 * DEAD_AFTER, closed.recv()).await.unwrap_err();
}
