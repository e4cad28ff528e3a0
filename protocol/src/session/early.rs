//! Decides which frames may take effect before a connection's handshake is complete
//! (decision "Early data").
//!
//! An attacker can record QUIC 0-RTT data and send it again. This does no harm to posts, which are
//! idempotent by their numbers, nor to reads. All other frames wait until the handshake is
//! complete, because only a client with the keys can complete it. They are delayed, not rejected: a
//! client need not know when its handshake ends.

use crate::frame::RawFrame;
use crate::registry::FrameType;

/// Returns whether a frame of this type may take effect before the handshake is complete.
///
/// An early `Hello` only authenticates posts and reads. Its other effects wait: presence, updates
/// of the inbox, and the end of the device's older session. All requests wait, because this
/// function does not know their methods. New types of frames wait unless they are added here.
pub fn acts_early(frame_type: FrameType) -> bool {
    matches!(frame_type, FrameType::Hello | FrameType::Open | FrameType::Confirm | FrameType::Post | FrameType::Fetch)
}

/// Passes the frames of one stream in order, up to the first that must wait for the handshake.
///
/// It holds at most that one frame. While [`EarlyFilter::is_holding`], the caller must not read the
/// stream, so later data stays in the transport, limited by flow control.
#[derive(Debug, Clone, Default)]
pub struct EarlyFilter {
    complete: bool,
    held: Option<RawFrame>,
}

impl EarlyFilter {
    /// Creates a filter for a handshake that is not complete.
    pub fn early() -> Self {
        Self::default()
    }

    /// Creates a filter that passes every frame: the handshake is complete.
    pub fn open() -> Self {
        Self { complete: true, held: None }
    }

    /// Returns the frame if it may take effect now. Otherwise holds it and returns `None`. Must not
    /// be called while a frame is held: that frame would be lost.
    pub fn pass(&mut self, frame: RawFrame) -> Option<RawFrame> {
        debug_assert!(!self.is_holding(), "a frame arrived while another one is held");
        if self.complete || acts_early(frame.frame_type) {
            return Some(frame);
        }
        self.held = Some(frame);
        None
    }

    pub fn is_holding(&self) -> bool {
        self.held.is_some()
    }

    /// Returns whether the filter passes every frame.
    pub fn is_open(&self) -> bool {
        self.complete
    }

    /// Lets every frame pass, because the handshake is complete. Returns the held frame, which
    /// comes before all others.
    pub fn complete(&mut self) -> Option<RawFrame> {
        self.complete = true;
        self.held.take()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::message::Request;
    use crate::registry::Method;

    /// All types that a client may send, other known types, and unknown ones.
    fn every_type() -> impl Iterator<Item = FrameType> {
        (0..=1_000).map(FrameType).chain([FrameType(u32::MAX)])
    }

    fn frame(frame_type: FrameType, body: &'static [u8]) -> RawFrame {
        RawFrame { frame_type, body: Bytes::from_static(body) }
    }

    #[test]
    fn rove_3_7_4_only_posts_and_reads_act_before_the_handshake_is_complete() {
        let early: Vec<FrameType> = every_type().filter(|frame_type| acts_early(*frame_type)).collect();
        let expected = [FrameType::Hello, FrameType::Open, FrameType::Post, FrameType::Confirm, FrameType::Fetch];
        assert_eq!(early, expected);
        assert!(
            FrameType::ALL.iter().all(|(value, ..)| every_type().any(|known| known == *value)),
            "every_type has all known types"
        );
    }

    #[test]
    fn every_request_waits_for_the_handshake() {
        for (method, ..) in Method::ALL {
            let request = Request { id: crate::ids::RequestId(1), method: *method, body: Bytes::new() };
            let mut filter = EarlyFilter::early();
            assert_eq!(filter.pass(raw(&request)), None, "{method}");
            assert_eq!(filter.complete(), Some(raw(&request)));
        }
    }

    fn raw(message: &impl crate::message::Message) -> RawFrame {
        let mut decoder = crate::frame::FrameDecoder::new(crate::limits::FRAME);
        decoder.feed(&Bytes::from(message.to_frame()));
        decoder.next_frame().unwrap().unwrap()
    }

    /// Passes frames through a filter. The handshake is complete after `complete_after` frames.
    /// Returns the frames that took effect before that, and all that took effect.
    fn play(frames: &[RawFrame], complete_after: usize) -> (Vec<RawFrame>, Vec<RawFrame>) {
        let mut filter = EarlyFilter::early();
        let mut acted = Vec::new();
        let mut unread = frames.iter().cloned();
        for _ in 0..complete_after {
            if filter.is_holding() {
                break;
            }
            acted.extend(unread.next().and_then(|frame| filter.pass(frame)));
        }
        let early = acted.clone();
        acted.extend(filter.complete());
        for frame in unread {
            assert!(!filter.is_holding());
            acted.extend(filter.pass(frame));
        }
        (early, acted)
    }

    #[test]
    fn every_frame_acts_once_in_order_and_not_before_it_may() {
        let kinds = [
            frame(FrameType::Open, b"o"),
            frame(FrameType::Post, b"p"),
            frame(FrameType::Mark, b"m"),
            frame(FrameType::Request, b"r"),
            frame(FrameType::Suspend, b"s"),
            frame(FrameType(62), b"grease"),
        ];
        let mut sequences: Vec<Vec<RawFrame>> = vec![Vec::new()];
        for _ in 0..5 {
            let longer = |sequence: &Vec<RawFrame>| {
                kinds.iter().map(|kind| [sequence.as_slice(), std::slice::from_ref(kind)].concat()).collect::<Vec<_>>()
            };
            let more: Vec<Vec<RawFrame>> = sequences.iter().flat_map(longer).collect();
            for sequence in &more {
                for complete_after in 0..=sequence.len() {
                    let (early, acted) = play(sequence, complete_after);
                    assert_eq!(&acted, sequence);
                    let harmless = sequence.iter().take_while(|frame| acts_early(frame.frame_type)).count();
                    assert_eq!(early.len(), harmless.min(complete_after), "{sequence:?} {complete_after}");
                }
            }
            sequences = more;
        }
    }
}
