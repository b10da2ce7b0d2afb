//! Cuts the uploads of all three APIs after each of their pieces, in each way in which a client or a proxy can end a
//! request. None of them may be stored. `clients::cut_downloads` does the same with responses.

mod wire;

use bytes::{Bytes, BytesMut};
use futures_util::{TryStreamExt as _, stream};
use quorate_client::{Client, Consistency, Reason};
use quorate_jute::{RequestHeader, frame};
use quorate_proto::rpc::framing;
use quorate_proto::v1::{self, channel_operation::Operation, restore_request::Part};
use quorate_simulation::report;
use quorate_tests::harness::{Gateway, Server, WAIT_MAX, http2, wait};
use serde_json::json;

use self::wire::{Ending, Framing, Upload};

/// Each upload changes this znode, if it is stored.
const TARGET: &str = "/target";

/// The value of [`TARGET`] before each upload.
const OLD: &str = "old";

/// Size of the value that the uploads bring. Above 16 KiB, a server reserves memory before it reads on.
const NEW_BYTES: usize = 48_000;

/// The number of pieces into which a request, or a message of a stream, is divided.
const PIECES: usize = 3;

#[tokio::test]
async fn no_cut_upload_over_http_is_stored() {
    let stage = Stage::new().await;
    stage.check(stage.http_uploads(stage.server.address("http"))).await;
}

#[tokio::test]
async fn no_cut_upload_through_a_gateway_is_stored() {
    let stage = Stage::new().await;
    let gateway = Gateway::start(&[stage.server.address("grpc")], &[]);
    stage.check(stage.http_uploads(gateway.address())).await;
}

#[tokio::test]
async fn no_cut_upload_over_grpc_is_stored() {
    let stage = Stage::new().await;
    let set = v1::SetDataRequest { path: TARGET.to_owned(), data: Some(new_value().into()), ..Default::default() };
    let operation = v1::ChannelOperation { operation: Some(Operation::SetData(set.clone())), ..Default::default() };
    let on_channel = v1::ChannelRequest { operations: vec![operation], ..Default::default() };
    let restore = |piece| framing::encode(&v1::RestoreRequest { part: Some(Part::Piece(piece)) });
    let call = |method, pieces| Upload {
        address: stage.server.address("grpc").to_owned(),
        framing: Framing::Http2 { has_length: false },
        head: http2::grpc_head(method).body(()).unwrap(),
        pieces,
        is_self_delimiting: true,
    };
    let web = |framing| {
        let mut upload = Upload { framing, ..call("ZnodeService/SetData", divide(framing::encode(&set))) };
        upload.head.headers_mut().insert("content-type", "application/grpc-web".parse().unwrap());
        upload
    };
    let messages = divide(stage.backup.clone()).into_iter().map(restore);
    let uploads = vec![
        call("ZnodeService/SetData", divide(framing::encode(&set))),
        call("SessionService/Channel", divide(framing::encode(&on_channel))),
        Upload { is_self_delimiting: false, ..call("ClusterService/Restore", messages.flat_map(divide).collect()) },
        web(Framing::Http1 { has_length: true }),
        web(Framing::Http2 { has_length: false }),
    ];
    stage.check(uploads).await;
}

#[tokio::test]
async fn no_cut_upload_over_zookeepers_protocol_is_stored() {
    let stage = Stage::new().await;
    let value = new_value();
    let request = quorate_jute::Request::SetData { path: TARGET.into(), data: Some(value.as_bytes()), version: -1 };
    let mut packet = BytesMut::new();
    frame::put(&mut packet, |out| {
        RequestHeader { xid: 1, opcode: request.opcode().number() }.encode(out);
        request.encode(out);
    });
    let upload = Upload {
        address: stage.server.address("zookeeper").to_owned(),
        framing: Framing::ZooKeeper,
        head: http::Request::new(()),
        pieces: divide(packet.freeze()),
        is_self_delimiting: true,
    };
    stage.check(vec![upload]).await;
}

fn new_value() -> String {
    "x".repeat(NEW_BYTES)
}

fn divide(whole: Bytes) -> Vec<Bytes> {
    whole.chunks(whole.len().div_ceil(PIECES)).map(|piece| whole.slice_ref(piece)).collect()
}

struct Stage {
    server: Server,
    client: Client,
    /// Has the new value.
    backup: Bytes,
}

impl Stage {
    async fn new() -> Stage {
        let server = Server::start();
        let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
        client.create(TARGET, new_value()).await.unwrap();
        let pieces: Vec<Bytes> = client.snapshot().await.unwrap().try_collect().await.unwrap();
        Stage { server, client, backup: pieces.concat().into() }
    }

    fn http_uploads(&self, address: &str) -> Vec<Upload> {
        let multi = json!({"operations": [{"op": "set", "path": TARGET, "data": new_value()}]});
        let requests = [
            ("PUT", "/v1/znodes/target", Bytes::from(new_value())),
            ("POST", "/v1/multi", multi.to_string().into()),
            ("PUT", "/v1/cluster/snapshot", self.backup.clone()),
        ];
        let mut uploads = Vec::new();
        for (method, target, body) in requests {
            for has_length in [false, true] {
                for framing in [Framing::Http1 { has_length }, Framing::Http2 { has_length }] {
                    let head = http::Request::builder().method(method).uri(format!("http://localhost{target}"));
                    let head = head.body(()).unwrap();
                    let pieces = divide(body.clone());
                    uploads.push(Upload {
                        address: address.to_owned(),
                        framing,
                        head,
                        pieces,
                        is_self_delimiting: false,
                    });
                }
            }
        }
        uploads
    }

    async fn check(&self, uploads: Vec<Upload>) {
        // Only the cuts keep the uploads from being stored. This comes first, because a server may begin a cut restore
        // some time after its client has left, and refuses another restore meanwhile.
        for upload in &uploads {
            let title = upload.title();
            self.client.set(TARGET, OLD).await.unwrap();
            wait::on(&title, upload.send(upload.pieces.len(), Ending::End)).await;
            wait::until(&title, async || self.settled_value().await == new_value()).await;
        }
        let mut stored = Vec::new();
        let mut cut_count = 0;
        for upload in uploads {
            let title = upload.title();
            self.client.set(TARGET, OLD).await.unwrap();
            for (count, ending) in upload.cuts() {
                wait::on(&title, upload.send(count, ending)).await;
                cut_count += 1;
                if self.settled_value().await != OLD {
                    stored.push(format!("{title}: {ending:?} after {count} of {} pieces", upload.pieces.len()));
                    self.client.set(TARGET, OLD).await.unwrap();
                }
            }
        }
        report::note(&format!("cut uploads: {cut_count}"));
        assert!(stored.is_empty(), "cut uploads were stored:\n{}", stored.join("\n"));
    }

    /// Returns the value of [`TARGET`] once no restore is in progress.
    async fn settled_value(&self) -> Bytes {
        // The beginning of a backup starts a restore if it can, and is then refused as incomplete.
        let is_refused_as_incomplete = async || {
            let beginning = stream::iter([self.backup.slice(..self.backup.len() / 2)]);
            self.client.restore(beginning).await.unwrap_err().reason() == Reason::BadArguments
        };
        wait::until("the end of a restore", is_refused_as_incomplete).await;
        self.client.get(TARGET).consistency(Consistency::Local).await.unwrap().data.unwrap()
    }
}
