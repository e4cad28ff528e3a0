//! Typical messages for measurements: 200 bytes of text, and no optional fields.

use std::sync::LazyLock;

use bytes::Bytes;
use rove_kit::random::Random;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, ShardId, WriterId};
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::List;

/// Bytes of text in a message. The other systems were measured with the same size.
pub const TEXT: usize = 200;

/// The time of the samples, in milliseconds since the Unix epoch. All recent times have the same
/// encoded length.
pub const TIME_MS: u64 = 1_790_000_000_000;

pub fn text() -> Bytes {
    Bytes::from("the quick brown fox jumps over the lazy dog, ".bytes().cycle().take(TEXT).collect::<Vec<_>>())
}

/// Returns text `number` of a writer: random words, of which few are common and most are rare. So
/// it compresses roughly like a language.
pub fn prose(seed: u64, number: u64) -> Bytes {
    /// 4 MiB: far more than a compressor remembers.
    const LENGTH: usize = 4 << 20;
    static WORDS: LazyLock<Bytes> = LazyLock::new(|| {
        let mut random = Random::of(0, 0);
        let mut text = Vec::with_capacity(LENGTH);
        while text.len() < LENGTH {
            // One of 32,768 words. Each doubling of the rank has the same share of the text.
            let bits = random.number() % 15;
            let mut letters = Random::of(1, (1 << bits) | (random.number() % (1 << bits)));
            text.extend((0..2 + bits / 2).map(|_| b'a' + letters.number().to_le_bytes()[0] % 26));
            text.push(b' ');
        }
        text.into()
    });
    let start = usize::try_from(Random::of(seed, number).number() % (LENGTH - TEXT) as u64).unwrap_or(0);
    WORDS.slice(start..start + TEXT)
}

/// Returns a text of [`prose`] that begins with its number.
pub fn numbered(number: u64) -> String {
    let mut text = format!("{number} {}", String::from_utf8_lossy(&prose(0, number)));
    text.truncate(TEXT);
    text
}

pub fn post(number: u64) -> Post {
    Post {
        post_no: PostNo(number),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: List::default(),
        body: text(),
        extensions: Extensions::default(),
    }
}

pub fn event(seq: u64) -> Event {
    let (message_id, _) = MessageId::mint(0, TIME_MS + seq, ShardId(17));
    Event {
        seq: Seq(seq),
        message_id,
        time_ms: TIME_MS + seq,
        kind: EventKind::Message,
        author: AccountId(1_000),
        device: DeviceId(2_000),
        writer: WriterId([7; 16]),
        post_no: PostNo(seq),
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: List::default(),
        body: text(),
        extensions: Extensions::default(),
    }
}
