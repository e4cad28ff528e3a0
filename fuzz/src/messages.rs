//! Checks the decoders of all streams and datagrams, in both directions.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::frame::{FrameDecoder, RawFrame};
use rove_protocol::registry::{ErrorCode, FrameType};
use rove_protocol::wire::Reader;

use crate::carriers::reencode;

/// The known frames that a receiver may skip (ROVE-2.4-3).
const SKIPPED: [FrameType; 5] = [
    FrameType::Signal,
    FrameType::WatchStreamed,
    FrameType::StopStreamed,
    FrameType::StreamedList,
    FrameType::StreamedText,
];

/// A decoded message must encode to the same bytes, except for unknown even extensions, which are
/// skipped. An error must have one of the codes for invalid bytes.
pub fn check(data: &[u8]) {
    let [carrier, frame_type, body @ ..] = data else { return };
    let frame_type = FrameType(u32::from(*frame_type));
    match reencode(usize::from(*carrier), RawFrame { frame_type, body: Bytes::copy_from_slice(body) }) {
        Ok(None) => assert!((frame_type.name().is_none() || SKIPPED.contains(&frame_type)) && frame_type.0 % 2 == 0),
        Ok(Some(frame)) => {
            let mut decoder = FrameDecoder::new(usize::MAX);
            decoder.feed(&frame);
            let frame = decoder.next_frame().expect("a valid frame").expect("a complete frame");
            assert_eq!(frame.frame_type, frame_type);
            assert!(body.starts_with(&frame.body));
            let skipped = Reader::new(Bytes::copy_from_slice(&body[frame.body.len()..]));
            let skipped = Extensions::take_rest(skipped).expect("skipped bytes are extensions");
            assert!(skipped.iter().all(|extension| extension.id % 2 == 0));
        }
        Err(error) => assert!(matches!(
            error.code(),
            ErrorCode::Malformed
                | ErrorCode::NotCanonical
                | ErrorCode::CriticalExtension
                | ErrorCode::UnknownFrame
                | ErrorCode::FrameUnexpected
        )),
    }
}
