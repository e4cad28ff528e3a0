//! Tests what a client may do before it is authenticated.

use bytes::Bytes;
use futures::FutureExt as _;
use rove_protocol::limits;
use rove_protocol::message::ControlDown;
use rove_protocol::registry::{ClientState, ErrorCode, FrameType, StreamType};
use rove_protocol::transport::SendStream as _;

use crate::support::{Stream, User, World, closed, hello, open, post};

/// Writes until flow control blocks. Returns the number of bytes written.
fn fill(stream: &mut Stream) -> u64 {
    let mut taken = 0;
    // One byte at a time, so that no write is partial.
    while stream.send.write(Bytes::from_static(&[0])).now_or_never().is_some_and(|written| written.is_ok()) {
        taken += 1;
    }
    taken
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_3_7_1_before_welcome_only_the_control_stream_is_read() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let conversation = world.session(&alice).await.direct(bob.account).await.conversation;

    // The credit is exact, over several streams.
    let connection = world.dial().await;
    let mut streams = vec![Stream::open(&connection, StreamType::Control).await];
    let mut taken = 1;
    while taken < limits::CREDIT_BEFORE_WELCOME && streams.len() < 4 {
        let mut stream = Stream::open(&connection, StreamType::Conversation).await;
        taken += 1 + fill(&mut stream);
        streams.push(stream);
    }
    assert_eq!(taken, limits::CREDIT_BEFORE_WELCOME);
    drop((streams, connection));

    // The invalid frame is not read: the connection ends because of the wrong secret.
    let connection = world.dial().await;
    let mut control = Stream::open(&connection, StreamType::Control).await;
    let mut stream = Stream::open(&connection, StreamType::Conversation).await;
    stream.send(&open(conversation, 0)).await;
    stream.send(&post(1, &"x".repeat(limits::BODY))).await;
    stream.raw(FrameType(0x77), b"").await;
    control.send(&hello(&User { secret: [1; 32], ..alice.clone() }, ClientState::Background)).await;
    assert_eq!(closed(&connection).await, ErrorCode::Unauthenticated);
    let frames = connection.quinn().unwrap().stats().frame_rx;
    assert_eq!((frames.max_data, frames.max_stream_data), (0, 0), "and no more credit");

    // With the right secret the stream is read, and the client gets more credit.
    let connection = world.dial().await;
    let mut control = Stream::open(&connection, StreamType::Control).await;
    let mut stream = Stream::open(&connection, StreamType::Conversation).await;
    stream.send(&open(conversation, 0)).await;
    control.send(&hello(&alice, ClientState::Background)).await;
    assert!(matches!(control.control().await, ControlDown::Welcome(_)));
    stream.opened().await;
    stream.raw(FrameType(0x77), b"").await;
    assert_eq!(closed(&connection).await, ErrorCode::UnknownFrame);
    assert!(connection.quinn().unwrap().stats().frame_rx.max_data > 0);
    world.stop().await;
}
