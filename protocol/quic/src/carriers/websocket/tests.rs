//! Tests the state of a server with the records of a hostile client.

use bytes::Bytes;
use futures::FutureExt as _;
use quinn::Side;
use rove_protocol::limits::{BIDI_STREAMS, CREDIT_BEFORE_WELCOME};
use rove_protocol::registry::ErrorCode;

use super::frame::{Fault, Frame, Parameters};
use super::mux::Mux;
use crate::config::{SERVER_DATAGRAM_RECEIVE, SERVER_STREAM_WINDOW, WEBSOCKET_BUFFER, WEBSOCKET_RECORD};

const STREAMS: u64 = BIDI_STREAMS as u64;
static WINDOW: [u8; SERVER_STREAM_WINDOW as usize] = [0; SERVER_STREAM_WINDOW as usize];

fn receive(mux: &mut Mux, frames: &[Frame<'_>]) {
    let mut record = Vec::new();
    for frame in frames {
        frame.put(&mut record);
    }
    mux.receive(&record);
}

/// Returns a server that has exchanged the parameters with a generous client.
fn server() -> Mux {
    let mut mux = Mux::new(Side::Server);
    let parameters = Parameters { max_data: 1 << 30, max_stream_data_local: 1 << 30, ..Parameters::default() };
    receive(&mut mux, &[Frame::Parameters(parameters)]);
    mux.next_record();
    mux
}

fn frames(mut record: &[u8]) -> Vec<Frame<'_>> {
    std::iter::from_fn(|| Frame::take(&mut record)).collect()
}

fn data(id: u64, offset: u64, data: &[u8]) -> Frame<'_> {
    Frame::Stream { id, offset, data, fin: false }
}

#[track_caller]
fn assert_aborts(mux: &mut Mux, Fault(code, reason): Fault) {
    assert_eq!(frames(&mux.next_record()).last(), Some(&Frame::Abort { code, reason: reason.as_bytes() }));
    assert!(mux.end.is_some() && mux.next_record().is_empty());
}

/// Does what the drop of both halves of a stream does.
fn abandon(mux: &mut Mux, id: u64) {
    let stream = mux.streams.get_mut(&id).unwrap();
    stream.incoming.stop(ErrorCode::None, &mut mux.window);
    stream.outgoing.reset(ErrorCode::None);
    stream.handles = 0;
}

#[test]
fn rove_9_3_4_a_violation_of_qmux_closes_the_connection() {
    assert_eq!(CREDIT_BEFORE_WELCOME, 2 * WINDOW.len() as u64);
    let cases: [(&[Frame<'_>], Fault); 8] = [
        (&[data(0, 0, &WINDOW), data(0, WINDOW.len() as u64, b"x")], Fault::FLOW_CONTROL),
        (&[data(0, 0, &WINDOW), data(4, 0, &WINDOW), data(8, 0, b"x")], Fault::FLOW_CONTROL),
        (&[data(4 * STREAMS, 0, b"")], Fault::STREAM_LIMIT),
        (&[data(1, 0, b"")], Fault::STREAM_STATE),
        (&[data(2, 0, b"")], Fault::STREAM_STATE),
        (&[data(0, 1, b"x")], Fault::OFFSET),
        (&[Frame::Datagram(&[0; 2_000])], Fault::DATAGRAM),
        (&[Frame::Parameters(Parameters::default())], Fault::PARAMETERS),
    ];
    for (frames, fault) in cases {
        let (last, allowed) = frames.split_last().unwrap();
        let mut mux = server();
        receive(&mut mux, allowed);
        assert_eq!(mux.end, None);
        receive(&mut mux, &[*last]);
        assert_aborts(&mut mux, fault);
    }
    for malformed in [&[0x1e][..], &[0x0a, 0, 5, 1], &[0x40]] {
        let mut mux = server();
        mux.receive(malformed);
        assert_aborts(&mut mux, Fault::ENCODING);
    }
    let mut without_parameters = Mux::new(Side::Server);
    receive(&mut without_parameters, &[data(0, 0, b"x")]);
    assert_aborts(&mut without_parameters, Fault::PARAMETERS);
}

#[test]
fn a_client_that_does_not_read_gets_no_more_streams() {
    let mut mux = server();
    for id in (0..STREAMS).map(|number| 4 * number) {
        receive(&mut mux, &[Frame::Reset { id, code: 0, size: 0 }]);
        assert_eq!(mux.accept(), Some(id));
        abandon(&mut mux, id);
    }
    receive(&mut mux, &[data(4 * STREAMS, 0, b"")]);
    assert_aborts(&mut mux, Fault::STREAM_LIMIT);
}

#[test]
fn a_flood_of_frames_queues_few_answers_and_datagrams() {
    let mut mux = server();
    for number in 0..10_000 {
        receive(&mut mux, &[Frame::Ping(number), Frame::Stop { id: 0, code: 7 }, Frame::Datagram(b"")]);
    }
    assert_eq!(frames(&mux.next_record()), [Frame::Pong(9_999), Frame::Reset { id: 0, code: 7, size: 0 }]);
    let kept = std::iter::from_fn(|| mux.unread_datagrams.pop()).count();
    assert_eq!(kept, SERVER_DATAGRAM_RECEIVE / size_of::<Bytes>());
}

#[test]
fn discarded_data_returns_its_credit_to_the_connection() {
    let mut mux = server();
    let (before, after) = WINDOW.split_at(WINDOW.len() / 2);
    for id in (0..10 * STREAMS).map(|number| 4 * number) {
        receive(&mut mux, &[data(id, 0, before)]);
        abandon(&mut mux, id);
        mux.next_record();
        receive(&mut mux, &[data(id, before.len() as u64, after)]);
    }
    assert!(mux.end.is_none() && mux.streams.is_empty(), "{:?}", mux.end);
}

#[test]
fn urgent_streams_go_first_and_equal_ones_take_turns() {
    let mut mux = server();
    receive(&mut mux, &[data(8, 0, b"")]);
    for (id, priority) in [(0, 0), (4, 0), (8, 1)] {
        let outgoing = &mut mux.streams.get_mut(&id).unwrap().outgoing;
        outgoing.priority = priority;
        assert_eq!(outgoing.write(&mut [vec![0; 2 * WEBSOCKET_BUFFER].into()]), Some(Ok(1)));
    }
    let order = [(); 6].map(|()| match frames(&mux.next_record())[..] {
        [Frame::Stream { id, .. }] => id,
        ref other => panic!("{other:?}"),
    });
    assert_eq!(order, [8, 8, 0, 4, 0, 4]);
}

#[test]
fn no_changed_byte_of_a_record_causes_a_panic() {
    let mut valid = Vec::new();
    let reset = Frame::Reset { id: 4, code: 1, size: 9 };
    let stop = Frame::Stop { id: 8, code: 1 };
    let more = Frame::MaxStreamData { id: 0, max: 1 << 40 };
    for frame in [data(0, 0, b"abc"), reset, stop, more, Frame::Datagram(b"d"), Frame::Close { code: 1, reason: b"r" }]
    {
        frame.put(&mut valid);
    }
    for (index, byte) in (0..valid.len()).flat_map(|index| (0..=u8::MAX).map(move |byte| (index, byte))) {
        let mut mux = server();
        let mut record = valid.clone();
        record[index] = byte;
        mux.receive(&record);
        mux.next_record();
    }
}

#[tokio::test]
async fn a_flood_of_empty_fragments_lets_other_tasks_run() {
    // A binary message without an end. The library reads such fragments without returning.
    let first = [0x02, 0x80, 0, 0, 0, 0];
    let next = [0x00, 0x80, 0, 0, 0, 0];
    let flood = [&first[..], &next.repeat(WEBSOCKET_RECORD)].concat();
    let socket = tokio::io::join(std::io::Cursor::new(flood), tokio::io::sink());
    let (connection, mut driver) = crate::websocket::accept(socket, ([127, 0, 0, 1], 1).into()).await;
    assert!((&mut driver).now_or_never().is_none() && !connection.is_closed(), "one turn has read everything");
    driver.await;
    assert!(connection.is_closed());
}
