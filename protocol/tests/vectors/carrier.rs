//! Decodes vectors as a receiver does: frames of a stream or datagram in one direction, or a single
//! body.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::file::{Attachments, GroupPicture, PostFiles};
use rove_protocol::frame::{FrameDecoder, RawFrame, datagram_frames};
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::FrameType;
use serde_json::{Value, json};

use crate::common::annotate::Fields;

/// The result of decoding a vector.
pub struct Received {
    /// The name and fields of each message, or the type of a skipped frame.
    pub messages: Vec<Value>,
    /// The messages, encoded again.
    pub again: Vec<u8>,
}

/// The streams in the vectors. Datagrams count as one.
pub const STREAMS: &[&str] = &["control", "inbox", "conversation", "fetch", "datagram"];

/// Decodes the bytes of a stream that ends after them.
pub fn receive(stream: &str, direction: &str, bytes: Vec<u8>) -> Result<Received, DecodeError> {
    let mut received = Received { messages: Vec::new(), again: Vec::new() };
    for frame in frames(stream, bytes)? {
        let frame_type = frame.frame_type;
        let message = one(stream, direction, frame, &mut received.again)?;
        received.messages.push(message.unwrap_or_else(|| json!({ "skipped": frame_type.0 })));
    }
    Ok(received)
}

fn frames(stream: &str, bytes: Vec<u8>) -> Result<Vec<RawFrame>, DecodeError> {
    if stream == "datagram" {
        return datagram_frames(bytes.into());
    }
    let mut decoder = FrameDecoder::new(limits::FRAME);
    decoder.feed(&bytes);
    let mut frames = Vec::new();
    while let Some(frame) = decoder.next_frame()? {
        frames.push(frame);
    }
    if decoder.is_mid_frame() { Err(DecodeError::Truncated) } else { Ok(frames) }
}

macro_rules! carriers {
    ($($stream:literal $direction:literal $name:ident { $($message:ident),* })*) => {
        fn one(stream: &str, direction: &str, frame: RawFrame, again: &mut Vec<u8>) -> Result<Option<Value>, DecodeError> {
            match (stream, direction) {
                $( ($stream, $direction) => {
                    let Some(message) = $name::decode(frame)? else { return Ok(None) };
                    message.put_frame(again);
                    Ok(Some(match message {
                        $( $name::$message(message) => {
                            json!({ "message": stringify!($message), "fields": message.fields() })
                        } )*
                    }))
                } )*
                _ => panic!("no carrier {stream} {direction}"),
            }
        }

        /// Returns the streams and directions that carry a frame type.
        pub fn carriers_of(frame_type: FrameType) -> Vec<(&'static str, &'static str)> {
            let mut found = Vec::new();
            $( $( if <$message as Message>::TYPE == frame_type {
                found.push(($stream, $direction));
            } )* )*
            found
        }
    };
}

carriers! {
    "control" "up" ControlUp { Hello, Request, Suspend }
    "control" "down" ControlDown { Welcome, Response, GoAway, ProfilesChanged, Pins, Closed }
    "inbox" "up" InboxUp { InboxOpen }
    "inbox" "down" InboxDown { InboxLine, InboxSynced, Closed }
    "conversation" "up" ConversationUp { Open, Confirm, Fence, Post, Mark, WatchStreamed, StopStreamed }
    "conversation" "down" ConversationDown {
        Opened, Confirmed, Fence, Event, Unavailable, Posted, Refused, Receipt, StreamedList, StreamedText, Closed
    }
    "fetch" "up" FetchUp { Fetch, FetchRelated }
    "fetch" "down" FetchDown { Event, Unavailable, Page, Closed }
    "datagram" "up" DatagramUp { Heartbeat, Typing, Signal }
    "datagram" "down" DatagramDown { HeartbeatAck, Presence, Typing, Signal }
}

macro_rules! bodies {
    (@ $($name:ident)*) => {
        /// Decodes the body of a request, response, event or list item.
        pub fn receive_body(name: &str, bytes: Vec<u8>) -> Result<Received, DecodeError> {
            match name {
                $( stringify!($name) => {
                    let body = $name::decode_body(Bytes::from(bytes))?;
                    let messages = vec![json!({ "message": stringify!($name), "fields": body.fields() })];
                    Ok(Received { messages, again: body.encode_body() })
                } )*
                _ => panic!("no body {name}"),
            }
        }

        /// All bodies that have no frame of their own.
        pub const BODIES: &[&str] = &[$( stringify!($name) ),*];
    };
    (frames $frames:tt extended $extended:tt bodies { $($name:ident)* } $($rest:tt)*) => { bodies!(@ $($name)*); };
}

rove_protocol::for_each_message!(bodies);
