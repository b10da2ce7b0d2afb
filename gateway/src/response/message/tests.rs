//! Chunks against the same document in one step.

use super::*;

#[test]
fn pieces_are_the_bytes_of_the_whole_document() {
    let ascii: Vec<u8> = (0..128).collect();
    let patterns: [&[u8]; 6] = [b"x", b"\xff\x00\x80\x01", b"\x01", "\"ü€😀\n".as_bytes(), &ascii, GAP.as_bytes()];
    for bytes in [0, 30, SHARED_VALUE_BYTES, CHUNK_BYTES - 3, CHUNK_BYTES + 1, 50_000, 50_005] {
        let data = patterns.map(|pattern| Bytes::from(pattern.repeat(bytes / pattern.len())));
        let expected = serde_json::to_vec(&data.each_ref().map(|data| data_text(Some(data)))).unwrap();
        for may_slice in [false, true] {
            let mut message = Message::default();
            let values = Values::default();
            let mut sent = Vec::new();
            message.push_json_with(&data.each_ref().map(|data| values.text(Some(data))), &values);
            assert!(bytes <= SHARED_VALUE_BYTES || message.own_bytes() < 1024, "{bytes}");
            while !message.is_empty() {
                assert_eq!(sent.len() + message.len(), expected.len());
                let chunk = message.next_chunk(may_slice);
                assert!(chunk.len() == CHUNK_BYTES || message.is_empty() && chunk.len() < CHUNK_BYTES);
                sent.extend_from_slice(&chunk);
            }
            assert!(sent == expected, "{bytes}");
        }
    }
}

#[test]
fn only_a_slice_keeps_the_value() {
    for may_slice in [false, true] {
        let data = Bytes::from(vec![7; 3 * CHUNK_BYTES]);
        let _piece = Message::shared(data.clone()).next_chunk(may_slice);
        assert_eq!(data.is_unique(), !may_slice);
    }
}
