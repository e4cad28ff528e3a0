//! Streamed messages, refusals by a moderation, and the settings of a backend.
#![allow(clippy::wildcard_imports, clippy::unwrap_used, reason = "the tests use many messages, and may panic")]

use rove_protocol::frame::{RawFrame, datagram_frames};
use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::Setting;

use crate::common::carriers::{CARRIERS, reencode};
use crate::common::messages::*;

fn raw(frame: Vec<u8>) -> RawFrame {
    datagram_frames(frame.into()).unwrap().remove(0)
}

#[test]
fn other_streams_and_directions_skip_the_frames_of_streamed_messages() {
    let frames = [
        WatchStreamed::new(true).to_frame(),
        StopStreamed::new(streamed_info().writer).to_frame(),
        StreamedList::new(Seq(9), vec![streamed_info()].into()).to_frame(),
        StreamedText::new(0, 0, "x".repeat(limits::BODY)).to_frame(),
    ];
    for (bytes, own_carrier) in frames.into_iter().zip([4, 4, 5, 5]) {
        assert!(bytes.len() <= limits::FRAME);
        let frame = raw(bytes.clone());
        assert!(frame.frame_type.0.is_multiple_of(2));
        for carrier in 0..CARRIERS {
            assert_eq!(reencode(carrier, frame.clone()), Ok((carrier == own_carrier).then(|| bytes.clone())));
        }
    }
}

#[test]
fn a_reason_is_read_up_to_its_limit_and_leaves_the_refusal_as_it_is() {
    for bytes in [0, 1, limits::REFUSAL_REASON, limits::REFUSAL_REASON + 1] {
        let reason = "x".repeat(bytes);
        let body = raw(refused(3).to_moderation_frame(&reason)).body;
        assert_eq!(Refused::decode_body(body.clone()), Ok(refused(3)));
        assert_eq!(Refused::moderation_reason(body), (bytes <= limits::REFUSAL_REASON).then_some(reason));
    }
    // Absent, not UTF-8, and cut short.
    for extension in [&[][..], &[2, 1, 0xff], &[2, 5, b'x']] {
        assert_eq!(Refused::moderation_reason([&refused(3).encode_body(), extension].concat().into()), None);
    }
}

#[test]
fn an_invalid_key_or_preservation_counts_as_absent() {
    let settings = |value: &'static [u8]| {
        let fields = [Setting::Preserve, Setting::Key].map(|setting| Field { id: setting.0, value: value.into() });
        Settings { fields: fields.to_vec().into() }
    };
    assert!(settings(&[1]).is_preserved());
    assert_eq!(settings(b"ride-81").key(), Some("ride-81"));
    for invalid in [settings(&[0xff]), Settings::default()] {
        assert!(!invalid.is_preserved());
        assert_eq!(invalid.key(), None);
    }
}
