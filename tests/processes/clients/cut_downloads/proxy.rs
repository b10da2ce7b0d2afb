//! `CuttingProxy`: passes gRPC calls on to a server, and cuts one response as it is told.

use std::sync::{Arc, Mutex};

use bytes::{Buf as _, Bytes, BytesMut};
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http::{HeaderMap, Request, Response};
use quorate_proto::rpc::framing::PREFIX_BYTES;
use quorate_tests::harness::http2;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// How a response ends before its time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ending {
    /// The connection is closed.
    Close,
    Reset(Reason),
    WithoutTrailers,
    /// Trailers with this field alone.
    Trailers(&'static str, &'static str),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Cut {
    /// The last parts of the paths of the calls whose responses count.
    pub(super) methods: &'static [&'static str],
    /// The number of halves of messages that pass first. The cut takes the place of the next half, or of the trailers.
    pub(super) halves: usize,
    pub(super) ending: Ending,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Passing,
    Counting(Cut),
    Done(Cut),
    /// After the cut, a further response of its methods has passed.
    Resumed,
}

pub(super) struct CuttingProxy {
    pub(super) address: String,
    state: Arc<Mutex<State>>,
    _accepting: AbortOnDropHandle<()>,
}

impl CuttingProxy {
    pub(super) async fn start(server: &str) -> CuttingProxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::default();
        let accepting = tokio::spawn(accept(listener, server.to_owned(), Arc::clone(&state)));
        CuttingProxy { address, state, _accepting: AbortOnDropHandle::new(accepting) }
    }

    pub(super) fn plan(&self, cut: Cut) {
        *self.state.lock().unwrap() = State::Counting(cut);
    }

    /// Gives up the plan. Returns whether a response was cut.
    pub(super) fn finish(&self) -> bool {
        matches!(std::mem::take(&mut *self.state.lock().unwrap()), State::Done(_) | State::Resumed)
    }

    pub(super) fn has_resumed(&self) -> bool {
        matches!(*self.state.lock().unwrap(), State::Resumed)
    }
}

async fn accept(listener: TcpListener, server: String, state: Arc<Mutex<State>>) {
    while let Ok((client, _)) = listener.accept().await {
        client.set_nodelay(true).unwrap();
        tokio::spawn(serve(client, server.clone(), Arc::clone(&state)));
    }
}

async fn serve(client: TcpStream, server: String, state: Arc<Mutex<State>>) {
    let Ok(mut connection) = h2::server::handshake(client).await else { return };
    let (upstream, upstream_task) = http2::connect(&server, &h2::client::Builder::new()).await;
    let close = CancellationToken::new();
    while let Some(Some(Ok((request, respond)))) = close.run_until_cancelled(connection.accept()).await {
        let method = request.uri().path().rsplit('/').next().unwrap().to_owned();
        let call = Call { method, state: Arc::clone(&state), close: close.clone() };
        tokio::spawn(call.relay(upstream.clone(), request, respond));
    }
    upstream_task.abort();
}

struct Call {
    method: String,
    state: Arc<Mutex<State>>,
    close: CancellationToken,
}

impl Call {
    /// If either side breaks off, the streams are dropped, which resets the other side.
    async fn relay(
        self,
        upstream: h2::client::SendRequest<Bytes>,
        request: Request<RecvStream>,
        mut respond: SendResponse<Bytes>,
    ) -> Result<(), h2::Error> {
        let (head, requests) = request.into_parts();
        let (response, to_server) = upstream.ready().await?.send_request(Request::from_parts(head, ()), false)?;
        let _forwarding = AbortOnDropHandle::new(tokio::spawn(forward(requests, to_server)));
        let (head, responses) = response.await?.into_parts();
        let is_whole = responses.is_end_stream();
        let to_client = respond.send_response(Response::from_parts(head, ()), is_whole)?;
        if is_whole { Ok(()) } else { self.pass_responses(responses, to_client).await }
    }

    async fn pass_responses(self, mut responses: RecvStream, mut client: SendStream<Bytes>) -> Result<(), h2::Error> {
        let mut received = BytesMut::new();
        loop {
            let data = tokio::select! {
                data = responses.data() => data,
                _ = std::future::poll_fn(|cx| client.poll_reset(cx)) => return Ok(()),
            };
            let Some(data) = data.transpose()? else { break };
            responses.flow_control().release_capacity(data.len())?;
            received.extend_from_slice(&data);
            while let Some(mut message) = take_message(&mut received) {
                for half in [message.split_to(message.len() / 2), message] {
                    if let Some(ending) = self.next_ending() {
                        return self.cut(client, ending).await;
                    }
                    let (half, taken) = http2::tracked(half);
                    client.send_data(half, false)?;
                    let _ = taken.await;
                }
            }
        }
        let trailers = responses.trailers().await?.unwrap_or_default();
        match self.next_ending() {
            Some(ending) => self.cut(client, ending).await,
            None => client.send_trailers(trailers),
        }
    }

    /// Counts a half of a message, or the trailers. Returns the ending that takes their place.
    fn next_ending(&self) -> Option<Ending> {
        let mut state = self.state.lock().unwrap();
        match *state {
            State::Counting(cut) if cut.methods.contains(&&*self.method) => match cut.halves.checked_sub(1) {
                Some(halves) => *state = State::Counting(Cut { halves, ..cut }),
                None => {
                    *state = State::Done(cut);
                    return Some(cut.ending);
                }
            },
            State::Done(cut) if cut.methods.contains(&&*self.method) => *state = State::Resumed,
            _ => {}
        }
        None
    }

    async fn cut(&self, mut client: SendStream<Bytes>, ending: Ending) -> Result<(), h2::Error> {
        match ending {
            Ending::Close => {
                self.close.cancel();
                // A stream that is dropped before its connection would be reset.
                std::future::poll_fn(|cx| client.poll_reset(cx)).await?;
            }
            Ending::Reset(reason) => client.send_reset(reason),
            Ending::WithoutTrailers => client.send_data(Bytes::new(), true)?,
            Ending::Trailers(name, value) => {
                client.send_trailers(HeaderMap::from_iter([(name.parse().unwrap(), value.parse().unwrap())]))?;
            }
        }
        Ok(())
    }
}

async fn forward(mut requests: RecvStream, mut server: SendStream<Bytes>) -> Result<(), h2::Error> {
    while let Some(data) = requests.data().await.transpose()? {
        requests.flow_control().release_capacity(data.len())?;
        server.send_data(data, false)?;
    }
    server.send_data(Bytes::new(), true)
}

/// Returns the first message with its prefix, if it is complete.
fn take_message(received: &mut BytesMut) -> Option<Bytes> {
    let end = PREFIX_BYTES + received.get(1..PREFIX_BYTES)?.get_u32() as usize;
    (end <= received.len()).then(|| received.split_to(end).freeze())
}
