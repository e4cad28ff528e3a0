//! The actions of all client cores in a run, as lines of text, and their hash.
//!
//! A change of the client core that keeps its behaviour keeps these lines.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};

use rove_client_core::client::{Action, StreamId};
use rove_client_core::storage::store::Change;
use rove_protocol::frame::RawFrame;
use rove_protocol::message::{Body as _, ControlUp, ConversationUp, Event, FetchUp, InboxUp};
use rove_protocol::registry::StreamType;

use crate::wire::StreamDecoder;

/// The shortest byte string that can contain random bytes of MLS: a key or a hash.
const RANDOM_BYTES: usize = 32;

/// Collects the lines. The default log is off, because formatting makes a run much slower.
#[derive(Debug, Default)]
pub struct ActionLog {
    is_on: bool,
    hides_random_bytes: bool,
    streams: BTreeMap<(u64, StreamId), StreamDecoder>,
    text: String,
}

impl ActionLog {
    /// Returns a log that shows every byte.
    pub fn exact() -> Self {
        Self { is_on: true, ..Self::default() }
    }

    /// Returns a log for devices with MLS. It shows only the lengths of long byte strings.
    pub fn without_random_bytes() -> Self {
        Self { hides_random_bytes: true, ..Self::exact() }
    }

    pub fn add(&mut self, now_us: u64, device: u64, action: &Action) {
        if !self.is_on {
            return;
        }
        let parts: Vec<String> = match action {
            Action::Transmit { stream, bytes } => {
                match self.streams.entry((device, *stream)).or_default().feed(bytes) {
                    Ok((kind, frames)) => {
                        let frames = frames.into_iter().map(|frame| describe_frame(kind, frame));
                        [format!("Transmit {stream:?}")].into_iter().chain(frames).collect()
                    }
                    Err(_) => vec![format!("{action:?}")],
                }
            }
            Action::Write(changes) => {
                ["Write".to_owned()].into_iter().chain(changes.iter().map(describe_change)).collect()
            }
            _ => vec![format!("{action:?}")],
        };
        // A new process uses the ids of streams again.
        if let Action::Open { stream, .. } = action {
            self.streams.remove(&(device, *stream));
        }
        let text = parts.join("\n    ");
        self.note(now_us, device, if self.hides_random_bytes { hide_long_bytes(&text) } else { text });
    }

    /// Adds a line as it is.
    pub fn note(&mut self, now_us: u64, device: u64, what: impl Display) {
        if self.is_on {
            let _ = writeln!(self.text, "{now_us} d{device} {what}");
        }
    }

    pub fn into_text(self) -> String {
        self.text
    }
}

/// Returns the hash of the text of an [`ActionLog`].
pub fn hash(actions: &str) -> u64 {
    xxhash_rust::xxh3::xxh3_64(actions.as_bytes())
}

fn describe_frame(kind: StreamType, frame: RawFrame) -> String {
    match kind {
        StreamType::Control => format!("{:?}", ControlUp::decode(frame)),
        StreamType::Conversation => format!("{:?}", ConversationUp::decode(frame)),
        StreamType::Inbox => format!("{:?}", InboxUp::decode(frame)),
        StreamType::Fetch => format!("{:?}", FetchUp::decode(frame)),
        _ => format!("{frame:?}"),
    }
}

fn describe_change(change: &Change) -> String {
    match change {
        // The order and the lengths of these rows are random too.
        Change::Keys { rows, is_durable } => {
            let deleted = rows.iter().filter(|(_, value)| value.is_none()).count();
            format!("Keys {{ rows: {}, deleted: {deleted}, is_durable: {is_durable} }}", rows.len())
        }
        Change::Event { conversation, seq, refers_to, encoded } => {
            format!("Event {conversation} {seq} {refers_to} {:?}", Event::decode_body(encoded.clone()))
        }
        _ => format!("{change:?}"),
    }
}

/// Replaces each long literal `b"…"` in the output of `Debug` with its length.
fn hide_long_bytes(mut text: &str) -> String {
    let mut shown = String::new();
    while let Some((before, rest)) = text.split_once('"') {
        let mut end = 0;
        let mut length = 0;
        loop {
            end += match rest.as_bytes()[end..] {
                [] | [b'"', ..] => break,
                [b'\\', b'x', _, _, ..] => 4,
                [b'\\', _, ..] => 2,
                _ => 1,
            };
            length += 1;
        }
        let _ = match before.strip_suffix('b') {
            Some(before) if length >= RANDOM_BYTES => write!(shown, "{before}<{length} bytes>"),
            _ => write!(shown, "{before}\"{}\"", &rest[..end]),
        };
        text = rest.get(end + 1..).unwrap_or_default();
    }
    shown + text
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn only_long_byte_strings_are_hidden() {
        let all: Bytes = (0..=255).collect();
        let text = format!("{:?}", ("bob", all, Bytes::from_static(b"a\"\xff"), 7));
        assert_eq!(hide_long_bytes(&text), r#"("bob", <256 bytes>, b"a\"\xff", 7)"#);
    }
}
