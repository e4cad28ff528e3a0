//! Tests of a peer with a valid certificate that violates the protocol or reads nothing.

use rove_protocol::wire::put_varint;

use super::super::registry::{CloseCode, FrameType, StreamType};
use super::refusals::{Stranger, code, hello, send_hello};
use super::*;

/// A simulated node 1, connected to node 2. It has the lower id, so node 2 accepts its connection
/// at once.
struct Rogue {
    stranger: Stranger,
    connection: quinn::Connection,
    _control: (quinn::SendStream, quinn::RecvStream),
}

impl Rogue {
    async fn link(fixture: &Fixture, two: &TestNode) -> Self {
        let stranger = Stranger::new(&fixture.files(1));
        let connection = stranger.connect(fixture, 2).await.unwrap();
        let control = send_hello(&connection, &hello(1)).await.unwrap();
        two.sink.up(1).await;
        Self { stranger, connection, _control: control }
    }

    /// Opens a stream and writes `bytes` after its type.
    async fn stream(&self, stream_type: u64, bytes: &[u8]) -> quinn::SendStream {
        let mut stream = self.connection.open_uni().await.unwrap();
        let mut all = Vec::new();
        put_varint(&mut all, stream_type);
        all.extend_from_slice(bytes);
        // The other end may close the connection before everything is written.
        let _ = stream.write_all(&all).await;
        stream
    }

    async fn cut_off(&self) -> CloseCode {
        code(&soon("the cut", self.connection.closed()).await)
    }
}

fn raw(frame_type: u32, body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    rove_protocol::frame::put_frame(rove_protocol::registry::FrameType(frame_type), body, &mut bytes);
    bytes
}

#[tokio::test]
async fn after_a_protocol_violation_a_peer_is_refused_for_a_while() {
    let lines = Lines::listen();
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let urgent = StreamType::URGENT.0;
    // Announces 4 GiB and sends nothing.
    let rogue = Rogue::link(&fixture, &two).await;
    let _stream = rogue.stream(urgent, &[0xff, 0xff, 0xff, 0xff, 0x0f]).await;
    assert_eq!(rogue.cut_off().await, CloseCode::TOO_LARGE);
    two.sink.exactly(Received::Down(1)).await;
    assert_eq!(lines.warnings(&["node 1", "4294967295 bytes"]), 1);
    // Connects again at once.
    let again = rogue.stranger.connect(&fixture, 2).await.unwrap();
    let _control = send_hello(&again, &hello(1)).await;
    assert_eq!(code(&soon("the refusal", again.closed()).await), CloseCode::RESTING);
    two.stop().await;
}

/// Writes `bytes` to a stream and returns the code that closes the connection. Each call has its
/// own nodes, so no violation affects the next.
async fn cut(stream_type: u64, bytes: &[u8]) -> CloseCode {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let rogue = Rogue::link(&fixture, &two).await;
    let _stream = rogue.stream(stream_type, bytes).await;
    let code = rogue.cut_off().await;
    two.sink.exactly(Received::Down(1)).await;
    let no_messages = two
        .sink
        .received
        .lock()
        .iter()
        .all(|received| matches!(received, Received::Up(..) | Received::Down(_) | Received::Formation(..)));
    assert!(no_messages);
    two.stop().await;
    code
}

#[tokio::test]
async fn malformed_and_unexpected_frames_close_with_a_code() {
    let urgent = StreamType::URGENT.0;
    let forward = StreamType::FORWARD.0;
    let raft = FrameType::RAFT.0;
    assert_eq!(cut(urgent, &raw(raft, &[0, 3, 0xff, 0xff, 0xff])).await, CloseCode::MALFORMED);
    assert_eq!(cut(urgent, &[0x80, 0x00]).await, CloseCode::MALFORMED, "a length that is not in its shortest form");
    assert_eq!(cut(urgent, &raw(FrameType::FORWARD.0, &[])).await, CloseCode::UNEXPECTED);
    assert_eq!(cut(urgent, &raw(0x7f, &[])).await, CloseCode::UNEXPECTED, "an unknown odd frame");
    assert_eq!(cut(forward, &raw(FrameType::FORWARD.0, &[1, 2])).await, CloseCode::MALFORMED);
    assert_eq!(cut(0x7f, &[]).await, CloseCode::UNEXPECTED, "an unknown odd stream");
    assert_eq!(
        cut(StreamType::CALL.0, &[]).await,
        CloseCode::UNEXPECTED,
        "a unidirectional stream instead of a bidirectional one"
    );
    let large = vec![0; registry::PRESENCE_BYTES + 100];
    assert_eq!(cut(StreamType::PRESENCE.0, &raw(FrameType::PRESENCE.0, &large)).await, CloseCode::TOO_LARGE);
}

#[tokio::test]
async fn a_second_stream_of_one_class_is_refused() {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let rogue = Rogue::link(&fixture, &two).await;
    let _first = rogue.stream(StreamType::URGENT.0, &[]).await;
    let _second = rogue.stream(StreamType::URGENT.0, &[]).await;
    assert_eq!(rogue.cut_off().await, CloseCode::UNEXPECTED);
    two.stop().await;
}

#[tokio::test]
async fn unknown_even_frames_and_streams_are_skipped() {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let rogue = Rogue::link(&fixture, &two).await;
    let even = rogue.stream(0x7e, b"whatever").await;
    let presence = raw(FrameType::PRESENCE.0, &[1, 9]);
    let _stream = rogue.stream(StreamType::PRESENCE.0, &[raw(0x7e, b"whatever"), presence].concat()).await;
    two.sink.exactly(Received::Presence(1, Bytes::from_static(&[9]))).await;
    soon("the stop", even.stopped()).await.unwrap();
    assert!(rogue.connection.close_reason().is_none());
    two.stop().await;
}

#[tokio::test]
async fn a_peer_that_reads_nothing_costs_limited_memory_and_blocks_no_sender() {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let _rogue = Rogue::link(&fixture, &two).await;
    let append = vec![(PartitionId(1), message(2, 1, 1, 1_000_000))];
    for _ in 0..100 {
        two.cluster.send_raft(NodeId(1), append.clone());
    }
    let status = two.class(1, Class::Append);
    assert!(status.queued_bytes <= registry::APPEND_QUEUE_BYTES);
    assert!(status.dropped_frames >= 50 && status.dropped_bytes >= 50_000_000, "{status:?}");
    let mut refused = None;
    for first in 0..2 * registry::FORWARD_QUEUE_FRAMES as u64 {
        refused = refused.or(two.cluster.send_forward(NodeId(1), &forward(first)).err());
    }
    assert_eq!(refused, Some(SendError::Full));
    for _ in 0..2_000 {
        two.cluster.send_presence(NodeId(1), Bytes::from_static(&[0; 1_000])).unwrap();
    }
    assert!(two.class(1, Class::Presence).queued_frames <= registry::PRESENCE_QUEUE_FRAMES);
    two.stop().await;
}

#[tokio::test]
async fn a_peer_cannot_open_more_streams_than_allowed() {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    two.sink.silent.store(true, std::sync::atomic::Ordering::Relaxed);
    let rogue = Rogue::link(&fixture, &two).await;
    let mut streams = Vec::new();
    while let Ok(opened) = tokio::time::timeout(Duration::from_millis(200), rogue.connection.open_bi()).await {
        let (mut send, recv) = opened.unwrap();
        send.write_all(&[&[9][..], &raw(FrameType::CALL.0, &[1, 1])].concat()).await.unwrap();
        streams.push((send, recv));
    }
    // The control stream counts too.
    assert_eq!(streams.len() + 1, registry::BIDI_STREAMS as usize);
    two.stop().await;
}

#[tokio::test]
async fn silent_connections_do_not_keep_peers_out() {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let stranger = Stranger::new(&fixture.files(1));
    let mut silent = Vec::new();
    for _ in 0..registry::RETRY_ABOVE + 2 {
        silent.push(stranger.connect(&fixture, 2).await.unwrap());
    }
    let one = fixture.start(1);
    two.sink.up(1).await;
    one.stop().await;
    two.stop().await;
}

#[tokio::test]
async fn a_link_does_not_follow_a_peer_to_another_address() {
    let fixture = Fixture::new(2);
    let two = fixture.start(2);
    let rogue = Rogue::link(&fixture, &two).await;
    rogue.stranger.endpoint.rebind(UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
    let _stream = rogue.stream(StreamType::PRESENCE.0, &raw(FrameType::PRESENCE.0, &[1, 9])).await;
    two.sink.exactly(Received::Down(1)).await;
    assert!(!two.sink.received.lock().iter().any(|received| matches!(received, Received::Presence(..))));
    two.stop().await;
}
