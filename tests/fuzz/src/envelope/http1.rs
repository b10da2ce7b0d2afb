//! Sends an envelope with HTTP/1. Nothing is escaped, so a line break in a value changes the structure of the request.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{Ending, Envelope, Fields, HEAD_PATIENCE, Response, Version, drain};

pub(super) async fn exchange(envelope: &Envelope, mut socket: TcpStream) -> Option<Response> {
    let mut status_line = [0; "HTTP/1.1 200".len()];
    let until_head = async {
        // The server may respond and close the connection before it has read everything.
        let _ = socket.write_all(&encode(envelope)).await;
        if envelope.ending == Ending::Reset {
            socket.shutdown().await?;
        }
        socket.read_exact(&mut status_line).await
    };
    timeout(HEAD_PATIENCE, until_head).await.ok()?.ok()?;
    let mut rest = vec![0; 64 * 1024];
    drain(async || socket.read(&mut rest).await.is_ok_and(|bytes| bytes > 0)).await;
    let status = str::from_utf8(status_line.strip_prefix(b"HTTP/1.")?.last_chunk::<3>()?).ok()?.parse().ok()?;
    Some(Response { status, grpc_status: None })
}

fn encode(envelope: &Envelope) -> Vec<u8> {
    let Envelope { version, method, scheme, authority, target, headers, body, pieces, trailers, ending } = envelope;
    let mut out = format!("{method} ").into_bytes();
    if scheme != b"http" {
        // The absolute form, as for a proxy.
        out.extend([scheme, &b"://"[..], authority].concat());
    }
    out.extend(target);
    out.extend(if *version == Version::Http10 { b" HTTP/1.0\r\n" } else { b" HTTP/1.1\r\n" });
    out.extend([b"connection: close\r\nhost: ", &authority[..], b"\r\n"].concat());
    put_fields(headers, &mut out);
    if *version == Version::Http11 && (*pieces > 1 || !trailers.is_empty()) {
        out.extend(b"transfer-encoding: chunked\r\n\r\n");
        for piece in envelope.body_pieces() {
            out.extend([format!("{:x}\r\n", piece.len()).as_bytes(), piece, b"\r\n"].concat());
        }
        out.extend(b"0\r\n");
        put_fields(trailers, &mut out);
        out.extend(b"\r\n");
    } else {
        out.extend(format!("content-length: {}\r\n\r\n", body.len()).as_bytes());
        out.extend(body);
    }
    if *ending != Ending::Complete {
        out.pop();
    }
    out
}

fn put_fields(fields: &Fields, out: &mut Vec<u8>) {
    for (name, value) in fields {
        out.extend([name.as_bytes(), b": ", value, b"\r\n"].concat());
    }
}
