//! The vectors of streamed messages, lookups by external id, and refusals by a moderation.

use rove_protocol::frame::put_frame;
use rove_protocol::ids::*;
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::{ErrorCode, FrameType, Setting};

use crate::common::messages::*;
use crate::samples::Sample;
use crate::wrong::Wrong;

fn list(count: usize) -> Vec<u8> {
    StreamedList::new(Seq(9), vec![streamed_info(); count].into()).to_frame()
}

fn piece(index: usize, offset: usize, text: &str) -> Vec<u8> {
    StreamedText::new(index.try_into().unwrap(), offset.try_into().unwrap(), text.to_owned()).to_frame()
}

fn users(count: usize, id: &str) -> Vec<u8> {
    FindUsers::new(vec![UserRef::new(id.to_owned()); count].into()).encode_body()
}

/// Returns frames with their stream and direction.
pub(crate) fn frames() -> Vec<(&'static str, &'static str, Sample)> {
    let up = |sample| ("conversation", "up", sample);
    let down = |sample| ("conversation", "down", sample);
    let forbidden =
        Refused { code: ErrorCode::Forbidden, consumed: true, expected: PostNo(4), retry_after_ms: 0, ..refused(3) };
    let moderated = |reason| forbidden.to_moderation_frame(reason);
    let watch = WatchStreamed::new(true).to_frame();
    vec![
        up(("WatchStreamed", "The user looks at the conversation.", watch.clone())),
        up(("StopStreamed", "The writer is from the list.", StopStreamed::new(streamed_info().writer).to_frame())),
        down(("StreamedList", "One answer to the message 9.", list(1))),
        down(("StreamedList that is empty", "No message is being streamed.", list(0))),
        down(("StreamedText", "The text has 5 bytes so far.", piece(0, 5, "parcel"))),
        down(("StreamedText at the limits", "The last message, and its last byte.", piece(7, limits::BODY - 1, "."))),
        down(("Refused with a reason", "The extension Moderation follows the fields.", moderated("No links"))),
        down(("Refused without a reason", "The extension Moderation is empty.", moderated(""))),
        ("control", "up", ("WatchStreamed on another stream", "It is skipped.", watch)),
        up(("StreamedList from a client", "It is skipped.", list(0))),
    ]
}

pub(crate) fn bodies() -> Vec<Sample> {
    let settings = Settings { fields: vec![Setting::Preserve.to(&true), Setting::Key.to_text("ride-81")].into() };
    vec![
        ("FindByKey", "The key of a ride.", FindByKey::new("ride-81".to_owned()).encode_body()),
        ("FindUsers", "One user.", users(1, "rider-7")),
        ("Settings of a backend", "The group is preserved, and has a key.", settings.encode_body()),
    ]
}

pub(crate) fn wrong_frames() -> Vec<Wrong> {
    let framed = |frame_type, body: &[u8]| {
        let mut frame = Vec::new();
        put_frame(frame_type, body, &mut frame);
        frame
    };
    let up = |message, what, why, bytes| Wrong::of(message, what, why, ("conversation", "up"), bytes);
    let down = |message, what, why, bytes| Wrong::of(message, what, why, ("conversation", "down"), bytes);
    vec![
        up("WatchStreamed", "a boolean of two", "Only 0 and 1.", framed(FrameType::WatchStreamed, &[2])),
        up("WatchStreamed", "an unknown odd extension", "Critical.", framed(FrameType::WatchStreamed, &[1, 0x7f, 0])),
        up("StopStreamed", "cut short", "A writer has 16 bytes.", framed(FrameType::StopStreamed, &[0xd0; 15])),
        down("StreamedList", "9 messages", "At most 8.", list(limits::STREAMED_MESSAGES + 1)),
        down("StreamedText", "the index 8", "A list has at most 8 items.", piece(limits::STREAMED_MESSAGES, 0, "a")),
        down("StreamedText", "a text that ends at 16,385", "At most 16,384.", piece(0, limits::BODY, "a")),
        down("StreamedText", "half a character", "It is UTF-8.", framed(FrameType::StreamedText, &[0, 0, 1, 0xc3])),
    ]
}

/// Returns invalid bodies, each with the name of its struct.
pub(crate) fn wrong_bodies() -> Vec<(&'static str, Wrong)> {
    let body = |name, what, why, bytes| (name, Wrong::of(name, what, why, ("body", "up"), bytes));
    let key = FindByKey::new("x".repeat(limits::CONVERSATION_KEY + 1));
    vec![
        body("FindByKey", "a key of 129 bytes", "At most 128.", key.encode_body()),
        body("FindUsers", "41 users", "At most 40.", users(limits::PROFILES_WITH_IDS + 1, "x")),
        body("FindUsers", "an id of 129 bytes", "At most 128.", users(1, &"x".repeat(limits::USER_ID + 1))),
    ]
}
