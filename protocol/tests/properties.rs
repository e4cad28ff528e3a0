//! Properties of all messages with any fields, and of any bytes.

#![allow(clippy::wildcard_imports, clippy::unwrap_used, reason = "the tests use every message, and may panic")]

use std::fmt::Debug;

use crate::common::carriers::{CARRIERS, reencode};
use crate::common::entropy::{Entropy, Make};
use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::error::DecodeError;
use rove_protocol::extension::Extensions;
use rove_protocol::file::*;
use rove_protocol::frame::{FrameDecoder, RawFrame, datagram_frames, put_frame};
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::{FrameType, is_grease};
use rove_protocol::wire::{Reader, put_varint};

/// Up to 1,500 bytes, enough to fill the largest message that [`Make`] creates.
fn entropy() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![prop::collection::vec(any::<u8>(), 0..64), prop::collection::vec(any::<u8>(), 0..1_500)]
}

/// Checks that the value decodes from its own bytes, and that postcard encodes it to the same
/// bytes.
fn round_trips<T: Body + Make + PartialEq + Debug + serde::Serialize>(entropy: &[u8]) -> Result<(), TestCaseError> {
    let value = T::make(&mut Entropy::new(entropy));
    let body = value.encode_body();
    prop_assert_eq!(&body, &postcard::to_allocvec(&value).unwrap());
    prop_assert_eq!(T::decode_body(body.into()), Ok(value));
    Ok(())
}

/// Checks that an unknown extension after the value is skipped if its id is even, and rejected if
/// it is odd.
fn takes_extensions<T: Body + Make + PartialEq + Debug>(
    entropy: &[u8],
    id: u32,
    bytes: &[u8],
) -> Result<(), TestCaseError> {
    let value = T::make(&mut Entropy::new(entropy));
    let mut body = value.encode_body();
    put_extension(&mut body, id, bytes);
    let expected = if id.is_multiple_of(2) { Ok(value) } else { Err(DecodeError::CriticalExtension(id)) };
    prop_assert_eq!(T::decode_body(body.into()), expected);
    Ok(())
}

/// Checks that a truncated value never decodes.
fn is_not_a_prefix<T: Body + Make + PartialEq + Debug>(entropy: &[u8], cut: usize) -> Result<(), TestCaseError> {
    let mut body = T::make(&mut Entropy::new(entropy)).encode_body();
    if body.is_empty() {
        return Ok(());
    }
    body.truncate(cut % body.len());
    prop_assert_eq!(T::decode_body(body.into()), Err(DecodeError::Truncated));
    Ok(())
}

fn put_extension(out: &mut Vec<u8>, id: u32, bytes: &[u8]) {
    put_varint(out, u64::from(id));
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

macro_rules! body_properties {
    // Extended messages keep their extensions, and plain structs have none, so both are left out.
    (frames { $($frame:ident)* } extended $extended:tt bodies { $($body:ident)* } items { $($item:ident)* } plain $plain:tt) => {
        body_properties!($($frame)* $($body)* $($item)*);
    };
    ($($type:ident)*) => {
        $(#[allow(non_snake_case, reason = "named after the message")]
        mod $type {
            use super::super::*;
            proptest! {
                #![proptest_config(ProptestConfig::with_cases(64))]
                #[test]
                fn round_trips_and_is_postcard(entropy in entropy()) {
                    round_trips::<super::super::$type>(&entropy)?;
                }
                #[test]
                fn skips_unknown_even_extensions_and_refuses_odd_ones(entropy in entropy(), id: u32, bytes in prop::collection::vec(any::<u8>(), 0..20)) {
                    takes_extensions::<super::super::$type>(&entropy, id, &bytes)?;
                }
                #[test]
                fn fails_when_truncated(entropy in entropy(), cut: usize) {
                    is_not_a_prefix::<super::super::$type>(&entropy, cut)?;
                }
            }
        })*
    };
}
/// A module for each body, named after it.
mod of_body {
    rove_protocol::for_each_message!(body_properties);
}

proptest! {
    #[test]
    fn posts_and_events_keep_their_extensions_even_critical_ones(entropy in entropy()) {
        let post = Post::make(&mut Entropy::new(&entropy));
        prop_assert_eq!(Post::decode_body(post.encode_body().into()), Ok(post));
        let event = Event::make(&mut Entropy::new(&entropy));
        prop_assert_eq!(Event::decode_body(event.encode_body().into()), Ok(event));
    }

    #[test]
    fn inbox_lines_keep_extensions_but_reject_critical_ones(entropy in entropy(), id in 200u32..) {
        let line = InboxLine::make(&mut Entropy::new(&entropy));
        let mut body = line.encode_body();
        prop_assert_eq!(InboxLine::decode_body(body.clone().into()), Ok(line));
        put_extension(&mut body, id | 1, b"critical");
        prop_assert_eq!(InboxLine::decode_body(body.into()), Err(DecodeError::CriticalExtension(id | 1)));
    }

    #[test]
    fn posts_events_and_lines_without_extensions_are_postcard(entropy in entropy()) {
        let mut post = Post::make(&mut Entropy::new(&entropy));
        post.extensions = Extensions::default();
        prop_assert_eq!(post.encode_body(), postcard::to_allocvec(&post).unwrap());
        let mut event = Event::make(&mut Entropy::new(&entropy));
        event.extensions = Extensions::default();
        prop_assert_eq!(event.encode_body(), postcard::to_allocvec(&event).unwrap());
        let mut line = InboxLine::make(&mut Entropy::new(&entropy));
        line.extensions = Extensions::default();
        prop_assert_eq!(line.encode_body(), postcard::to_allocvec(&line).unwrap());
    }

    #[test]
    fn unknown_extensions_of_list_items_are_kept_if_even_and_refused_if_odd(account in 0u64..1 << 40, id: u32) {
        let mut item = AccountRef { account: rove_protocol::ids::AccountId(account) }.encode_body();
        put_extension(&mut item, id, b"kept");
        let mut body = vec![1];
        put_varint(&mut body, item.len() as u64);
        body.extend_from_slice(&item);
        let watch = Watch::decode_body(body.clone().into());
        if id % 2 == 0 {
            let watch = watch.unwrap();
            prop_assert_eq!(watch.accounts.iter().next().unwrap().account.0, account);
            prop_assert_eq!(watch.encode_body(), body);
        } else {
            prop_assert_eq!(watch, Err(DecodeError::CriticalExtension(id)));
        }
    }
}

/// Any frame type, usually a known one.
fn frame_type() -> impl Strategy<Value = FrameType> {
    prop_oneof![
        8 => prop::sample::select(FrameType::ALL.iter().map(|(known, ..)| *known).collect::<Vec<_>>()),
        1 => any::<u32>().prop_map(FrameType),
    ]
}

/// Mostly small numbers, which decode as a body more often than random bytes.
fn body() -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![4 => 0u8..8, 1 => any::<u8>()];
    prop_oneof![prop::collection::vec(byte, 0..120), prop::collection::vec(any::<u8>(), 0..400)]
}

/// Creates a frame's type and body from entropy.
type MakeFrame = fn(&[u8]) -> (FrameType, Vec<u8>);

/// The bytes of a message with up to two changed bytes.
fn damaged() -> impl Strategy<Value = (FrameType, Vec<u8>)> {
    fn of<T: Message + Make>(entropy: &[u8]) -> (FrameType, Vec<u8>) {
        (T::TYPE, T::make(&mut Entropy::new(entropy)).encode_body())
    }
    macro_rules! kinds {
        (frames { $($frame:ident)* } extended { $($extended:ident)* } $($rest:tt)*) => {
            &[$( of::<$frame> as MakeFrame, )* $( of::<$extended>, )*]
        };
    }
    let kinds: &[MakeFrame] = rove_protocol::for_each_message!(kinds);
    let damage = prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..3);
    (prop::sample::select(kinds), entropy(), damage).prop_map(|(make, entropy, damage)| {
        let (frame_type, mut body) = make(&entropy);
        for (at, byte) in damage {
            if !body.is_empty() {
                let at = at.index(body.len());
                body[at] = byte;
            }
        }
        (frame_type, body)
    })
}

/// Bytes that decode are encoded to the same bytes again, except for unknown even extensions at the
/// end.
fn decodes_to_itself(carrier: usize, frame_type: FrameType, body: &[u8]) -> Result<(), TestCaseError> {
    let mut frame = Vec::new();
    put_frame(frame_type, body, &mut frame);
    let Ok(Some(reencoded)) = reencode(carrier, RawFrame { frame_type, body: Bytes::copy_from_slice(body) }) else {
        return Ok(());
    };
    if reencoded == frame {
        return Ok(());
    }
    let mut decoder = FrameDecoder::new(usize::MAX);
    decoder.feed(&reencoded);
    let reencoded = decoder.next_frame().unwrap().unwrap();
    prop_assert_eq!(reencoded.frame_type, frame_type);
    prop_assert!(body.starts_with(&reencoded.body));
    let skipped = Extensions::take_rest(Reader::new(Bytes::copy_from_slice(&body[reencoded.body.len()..]))).unwrap();
    prop_assert!(!skipped.is_empty() && skipped.iter().all(|extension| extension.id % 2 == 0));
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn any_body_is_rejected_or_encodes_to_the_same_bytes(carrier in 0..CARRIERS, frame_type in frame_type(), body in body()) {
        decodes_to_itself(carrier, frame_type, &body)?;
    }

    #[test]
    fn a_damaged_message_is_rejected_or_encodes_to_the_same_bytes((frame_type, body) in damaged()) {
        for carrier in 0..CARRIERS {
            decodes_to_itself(carrier, frame_type, &body)?;
        }
    }

    #[test]
    fn unknown_frames_are_skipped_if_even_and_refused_if_odd_on_every_stream(number: u32, body in body()) {
        let frame_type = FrameType(number);
        prop_assume!(frame_type.name().is_none());
        let expected = if number % 2 == 0 { Ok(None) } else { Err(DecodeError::UnknownFrame(frame_type)) };
        for carrier in 0..CARRIERS {
            let frame = RawFrame { frame_type, body: Bytes::copy_from_slice(&body) };
            prop_assert_eq!(reencode(carrier, frame), expected.clone());
        }
    }

    #[test]
    fn grease_frames_are_skipped_on_every_stream_and_in_datagrams(n in 1u32..1 << 25, body in body()) {
        let frame_type = FrameType(62 + 64 * n);
        prop_assert!(is_grease(u64::from(frame_type.0)));
        let mut bytes = Vec::new();
        put_frame(frame_type, &body, &mut bytes);
        let frames = datagram_frames(bytes.clone().into()).unwrap();
        prop_assert_eq!(frames.len(), 1);
        let mut decoder = FrameDecoder::new(limits::FRAME);
        decoder.feed(&bytes);
        prop_assert_eq!(decoder.next_frame(), Ok(frames.first().cloned()));
        for carrier in 0..CARRIERS {
            prop_assert_eq!(reencode(carrier, frames[0].clone()), Ok(None));
        }
    }

    #[test]
    fn a_frame_known_elsewhere_is_refused(carrier in 0..CARRIERS, entropy in entropy()) {
        // Only the control stream from server to client carries `Response`.
        let body = Response::make(&mut Entropy::new(&entropy)).encode_body();
        let frame = RawFrame { frame_type: FrameType::Response, body: body.into() };
        let expected = if carrier == 1 { None } else { Some(DecodeError::FrameUnexpected(FrameType::Response)) };
        prop_assert_eq!(reencode(carrier, frame).err(), expected);
    }
}
