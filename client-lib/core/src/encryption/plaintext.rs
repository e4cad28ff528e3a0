//! The content of an MLS message, and the events that the store gets in place of encrypted ones.
//!
//! The plaintext is the whole post. The server sees a copy of its kind, references and mentions,
//! and could change that copy. So a reader takes from the event only the server's corrections: the
//! root of the thread, a removed `Everyone`, and a shorter expiry.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::kinds::FIRST_DEVICE_EXTENSION;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Plaintext, Post};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};
use rove_protocol::wire::{List, Reader, Wire as _};

use super::EncryptionNotice;
use super::group::Origin;
use super::protection::Protection;
use super::stamps::{Stamp, TOLERANCE_MS};
use crate::event_facts::{sealed_target, set_has_timer, with_sealed_target};

/// The extension of a plaintext with its [`Stamp`]. It is even, so earlier clients skip it.
const STAMP: u32 = 2;

/// Returns whether the plaintext names the tag of the message that the post refers to.
pub(crate) fn needs_target(kind: EventKind) -> bool {
    kind.is_encrypted() && kind.belongs_to_message()
}

/// Returns false if the server has shown another message at the seq that a change refers to, or
/// wants to change an encrypted message in plain.
pub(crate) fn is_meant_for(change: &Event, message: &Event) -> bool {
    let is_plain = |event| Protection::of(event) == Protection::Plain;
    let is_forged = change.kind.is_encrypted() && is_plain(change) && !is_plain(message);
    !is_forged && sealed_target(change).is_none_or(|tag| message.extensions.tag() == Some(tag))
}

pub(super) fn encode(post: &Post, target: Option<PostTag>, stamp: &Stamp) -> Vec<u8> {
    let mut plaintext = Plaintext::new(post.encode_body().into(), target).encode_body();
    Extensions::default().with(STAMP, stamp.to_bytes()).put(&mut plaintext);
    plaintext
}

pub(super) fn decode(plaintext: Bytes) -> Option<(Post, Option<PostTag>, Option<Stamp>)> {
    let mut reader = Reader::new(plaintext);
    let Plaintext { post, target, .. } = Plaintext::take(&mut reader).ok()?;
    let extensions = Extensions::take_rest(reader).ok()?;
    extensions.refuse_critical(&[]).ok()?;
    let stamp = extensions.get(STAMP).and_then(|value| Stamp::take(&mut Reader::new(value.clone())).ok());
    Some((Post::decode_body(post).ok()?, target, stamp))
}

/// Returns the event with the content of its post. `None` if the two do not belong together, or if
/// a server would refuse the post.
pub(super) fn opened(event: &Event, post: Post, target: Option<PostTag>) -> Option<Event> {
    let row = post.kind.row();
    let mut inner = post.extensions;
    let outer = &event.extensions;
    let is_valid = post.kind == event.kind
        && inner.tag() == outer.tag()
        && row.allows_type(post.content_type)
        && row.fits(&post.body, &post.mentions, &inner)
        // The expiry, the target and the mark need room. The highest ids are those of the store.
        && inner.iter().count() + 3 <= limits::EXTENSIONS
        && inner.iter().all(|extension| extension.id < FIRST_DEVICE_EXTENSION);
    if !is_valid {
        return None;
    }
    inner.retain(&|id| row.allows_in_post(PostExtension(id)));
    let everyone = inner.has(PostExtension::Everyone) && outer.has(PostExtension::Everyone);
    let thread = inner.thread().and(outer.thread());
    let has_timer = inner.expires_s().is_some();
    let expiry = [inner.expires_s(), outer.expires_s()].into_iter().flatten().min();
    let mut extensions = inner.with_flag(PostExtension::Everyone, everyone).with_thread(thread).with_expiry(expiry);
    if let Some(target) = target
        && needs_target(post.kind)
    {
        extensions = with_sealed_target(extensions, target);
    }
    let Post { refers_to, content_type, mentions, body, .. } = post;
    let mut opened = Event { refers_to, content_type, mentions, body, extensions, ..event.clone() };
    set_has_timer(&mut opened, has_timer);
    Some(opened)
}

/// Starts the timer of a disappearing message now, if the server has dated it in the future.
pub(super) fn dated(event: Event, now_ms: u64) -> Event {
    let is_ahead = event.time_ms > now_ms.saturating_add(TOLERANCE_MS) && event.expires_ms().is_some();
    if is_ahead { Event { time_ms: now_ms, ..event } } else { event }
}

/// Returns the event that shows the notice of a commit whose own event is unavailable.
pub(super) fn hidden_commit(origin: Origin, message_id: MessageId, time_ms: u64, notice: Bytes) -> Event {
    Event {
        seq: origin.seq,
        message_id,
        time_ms,
        kind: EventKind::Commit,
        author: origin.author,
        device: origin.device,
        writer: WriterId::default(),
        post_no: PostNo(0),
        refers_to: Seq(0),
        content_type: ContentType::Notice,
        crypto_epoch: 0,
        mentions: List::default(),
        body: notice,
        extensions: Extensions::default(),
    }
}

/// Returns an event without content. It keeps its tag, by which the outbox finds its post.
fn bare(event: &Event, kind: EventKind, content_type: ContentType, body: Bytes) -> Event {
    let extensions = Extensions::with_tag(event.extensions.tag());
    Event { kind, refers_to: Seq(0), content_type, mentions: List::default(), body, extensions, ..event.clone() }
}

/// Returns an event that only fills its seq.
pub(super) fn hidden(event: &Event) -> Event {
    bare(event, EventKind::Void, ContentType::None, Bytes::new())
}

/// Returns an event that shows an encoded notice and is never unread. An empty notice hides it.
pub(super) fn noted(event: &Event, notice: Bytes) -> Event {
    if notice.is_empty() { hidden(event) } else { bare(event, EventKind::Commit, ContentType::Notice, notice) }
}

/// Returns the event for a post from before this device. The first of a run is the marker.
pub(crate) fn closed(event: &Event, is_marker: bool) -> Event {
    noted(event, if is_marker { EncryptionNotice::BeforeDevice.encode() } else { Bytes::new() })
}

/// Returns a message with this content in the place, the thread and the lifetime of `event`. An
/// edit or a reaction is hidden.
fn in_place(event: &Event, content_type: ContentType, body: Bytes) -> Event {
    if event.kind != EventKind::Message {
        return hidden(event);
    }
    let mut message = bare(event, event.kind, content_type, body);
    message.extensions =
        message.extensions.with_thread(event.extensions.thread()).with_expiry(event.extensions.expires_s());
    message
}

pub(crate) fn unreadable(event: &Event, committer: Option<AccountId>) -> Event {
    in_place(event, ContentType::Notice, EncryptionNotice::Unreadable { committer }.encode())
}

/// Returns the event to show without keys: in the list, outside of the device's range, or in an app
/// without encryption. With `forbids_plain`, a plain text is not shown either.
pub(crate) fn unopened(event: Event, forbids_plain: bool) -> Event {
    let has_text = event.kind.is_encrypted() && event.content_type != ContentType::Erased;
    if event.kind == EventKind::Commit {
        hidden(&event)
    } else if has_text && forbids_plain {
        in_place(&event, ContentType::Mls, Bytes::new())
    } else if event.content_type == ContentType::Mls && event.kind != EventKind::Message {
        hidden(&event)
    } else {
        event
    }
}
