//! The texts of encrypted messages in a notification.
//!
//! A key of MLS opens one message once, and the app needs it later. So this process opens the new
//! events on a copy of the keys, and drops the copy. It never writes to the store.

use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_client_core::encryption::{Protection, open_ahead};
use rove_client_core::messages::search::shown;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Body as _, Event};
use tokio::time::{Instant, timeout_at};

use super::{Notification, NotificationAccess, NotifiedMessage, Push, fetch};
use crate::Error;
use crate::files::blocking;
use crate::store::Peek;

/// Limit of characters that are shown of a text, as at the server.
const TEXT: usize = 200;
/// The longest wait for a lock of the app, which holds one only while it opens or closes the store.
const BUSY: Duration = Duration::from_secs(2);

/// Returns `None` if the work fails or is late. The notification then shows only the authors.
async fn in_time<T: Send + 'static>(
    end: Instant,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Option<T> {
    let done = timeout_at(end, blocking(work)).await.unwrap_or(Err(Error::timeout("opening messages")));
    logged(done)
}

fn logged<T>(result: Result<T, Error>) -> Option<T> {
    result.inspect_err(|error| tracing::debug!(%error, "the notification has no encrypted texts")).ok()
}

/// Reads the store. Returns `None` unless the conversation is encrypted.
///
/// The read is never left running: iOS kills an extension that is suspended with a lock.
async fn peek(store: Option<&Path>, id: ConversationId, end: Instant) -> Option<Peek> {
    let store = store?.to_owned();
    // The other half is for the server, whose answer has the authors.
    let timeout = BUSY.min(end.saturating_duration_since(Instant::now()) / 2);
    logged(blocking(move || Peek::read(&store, id, timeout)).await)?
}

/// Returns the notification with the texts that the device can open. The server must answer before
/// `answer_end`.
pub(super) async fn read(access: &NotificationAccess, push: Push, answer_end: Instant, end: Instant) -> Notification {
    let id = push.conversation;
    let peek = peek(access.store.as_deref(), id, answer_end).await;
    let (mut notification, ahead) = fetch(access, push, peek.as_ref().map(|peek| peek.cursor), answer_end).await;
    if let Some(peek) = peek {
        let decode = |event| Event::decode_body(URL_SAFE_NO_PAD.decode(event).ok()?.into()).ok();
        open(peek, id, ahead.iter().map_while(decode).collect(), &mut notification.messages, end).await;
    }
    notification
}

/// Replaces the texts of `messages` with those that the device can read. `ahead` are the server's
/// events after the cursor.
async fn open(peek: Peek, id: ConversationId, ahead: Vec<Event>, messages: &mut [NotifiedMessage], end: Instant) {
    let Peek { me, cursor, mut events, keys } = peek;
    let is_next = ahead.first().is_some_and(|first| first.seq > cursor) && ahead.is_sorted_by(|a, b| a.seq < b.seq);
    if is_next {
        let mls = Box::new(rove_mls::OpenMls::new());
        events.extend(in_time(end, move || open_ahead(mls, keys, me, id, ahead)).await.unwrap_or_default());
    }
    // A notification has no room for a warning, so it shows no text that would need one.
    events.retain(|event| !event.kind.is_encrypted() || Protection::of(event) == Protection::Encrypted);
    for message in messages {
        // A text from the server would be forged, and so would be another author.
        let is_it = |event: &&Event| event.seq == message.seq && [event.author, AccountId(0)].contains(&message.author);
        let text = events.iter().find(is_it).and_then(|event| shown(me.0, event, &events)?.summary());
        rove_text::cut_chars(&text.unwrap_or_default(), TEXT).clone_into(&mut message.text);
    }
}
