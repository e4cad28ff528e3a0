//! Reads push notifications in a separate process.
//!
//! A phone starts an extension of the app for each push, with little memory and for about 30
//! seconds. The extension cannot write to the app's store, which is locked, and must not open a
//! session, which would replace the app's. Instead, [`read_notification`]
//!
//! 1. reads the ids of the conversation and the message from the push,
//! 2. asks the server for the unread messages, in one HTTP request with a token that permits
//!    nothing else,
//! 3. opens encrypted messages with a copy of the keys in the store,
//! 4. removes the messages that were shown before.

mod access;
#[cfg(feature = "encryption")]
mod encrypted;
mod push;
mod shown;

use std::path::Path;
use std::time::Duration;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::{ConversationKind, ErrorCode};
use serde::Deserialize;
use tokio::time::{Instant, timeout_at};

use crate::Error;
use rove_client_core::requests::http::{HttpRequest, parse};

use crate::http_api;
use crate::net::Network;
pub use access::NotificationAccess;
use push::Push;
use shown::Shown;

/// The fraction of the deadline (1/10) that is reserved for the steps after the server's answer.
/// Writing the files takes milliseconds.
const REST: u32 = 10;
/// Limit of a deadline, so that `Duration::MAX` does not overflow the clock.
const LONGEST: Duration = Duration::from_secs(86_400);

/// The contents of a notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    /// The id of the conversation.
    pub conversation: ConversationId,
    /// Direct or group. Always a group if the server was not reached.
    pub kind: ConversationKind,
    /// The name of the conversation. May be empty if the server was not reached.
    pub title: String,
    /// The number of unread messages in the conversation. `None` if unknown.
    pub unread: Option<u64>,
    /// The number for the app's icon. `None` if it should stay as it is.
    pub badge: Option<u64>,
    /// Whether the conversation is muted. If so, set the badge and show nothing.
    pub muted: bool,
    /// The messages to show, oldest first, at most 5. Empty if they were shown before or have been
    /// read.
    pub messages: Vec<NotifiedMessage>,
    /// The source of these contents.
    pub source: NotificationSource,
}

/// The source of a [`Notification`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotificationSource {
    /// The server's answer.
    Server,
    /// Only the push. The server refused the request or did not answer in time. After a refusal the
    /// title and the text are empty, because the push may be for another account.
    Push,
}

/// A message in a [`Notification`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotifiedMessage {
    /// The position of the message in the conversation.
    pub seq: Seq,
    /// The author's account. 0 if the server was not reached.
    pub author: AccountId,
    /// The author's name. Empty if unknown.
    pub from: String,
    /// The beginning of the text. Empty if unknown.
    pub text: String,
    /// The time at which the server accepted the message, in milliseconds of the Unix epoch. 0 if
    /// unknown.
    pub time_ms: u64,
}

/// Returns the messages to show for a push.
///
/// - `payload` is the data that the push service gave to the app, as one JSON object: the
///   `userInfo` on iOS, the `data` of FCM on Android, the decrypted message of Web Push.
/// - `dir` is a directory that only this function uses. It stores there which messages were shown,
///   so that a repeated push shows nothing twice.
/// - `deadline` is the approximate limit for the whole call. If the server does not answer in time,
///   the result contains only the data of the push.
///
/// In an encrypted conversation, the texts come from the store that `access` names, which is only
/// read. A text is empty if the device is more than 200 events behind, or has to fetch keys first,
/// as for the first message of a conversation.
///
/// To save memory, run this function on a runtime with one thread.
///
/// # Errors
/// [`Error::InvalidArgument`] if the payload is not a push of Rove. Other failures only reduce the
/// details of the result.
pub async fn read_notification(
    access: &NotificationAccess,
    payload: &[u8],
    dir: &Path,
    deadline: Duration,
) -> Result<Notification, Error> {
    let push = Push::try_from(payload)
        .map_err(|error| Error::InvalidArgument(format!("the payload is not a push of Rove: {error}")))?;
    let rest = deadline / REST;
    let end = Instant::now() + deadline.saturating_sub(rest).min(LONGEST);
    #[cfg(feature = "encryption")]
    let mut notification = encrypted::read(access, push, end, end + rest.min(LONGEST)).await;
    #[cfg(not(feature = "encryption"))]
    let (mut notification, _) = fetch(access, push, None, end).await;
    match Shown::open(dir, rest).await {
        Ok(mut shown) => shown.take_new(notification.conversation, &mut notification.messages),
        // Showing a message twice is better than not showing it.
        Err(error) => tracing::warn!(%error, "a message may be shown twice"),
    }
    Ok(notification)
}

#[derive(Deserialize)]
struct Answer {
    #[serde(default)]
    kind: String,
    #[serde(default)]
    title: String,
    unread: Option<u64>,
    badge: Option<u64>,
    #[serde(default)]
    muted: bool,
    #[serde(default)]
    messages: Vec<AnsweredMessage>,
    /// Encrypted events, in base64url.
    #[serde(default)]
    events: Vec<String>,
}

#[derive(Deserialize)]
struct AnsweredMessage {
    seq: u64,
    #[serde(default)]
    author: u64,
    #[serde(default)]
    from: String,
    #[serde(default)]
    text: String,
    #[serde(default)]
    time_ms: u64,
}

/// Returns the notification as the server shows it, or else as the push does. With `cursor`, also
/// returns the encrypted events after it, in base64url.
async fn fetch(
    access: &NotificationAccess,
    push: Push,
    cursor: Option<Seq>,
    end: Instant,
) -> (Notification, Vec<String>) {
    match timeout_at(end, ask(access, &push, cursor)).await.unwrap_or(Err(Error::timeout("a notification"))) {
        Ok(mut answer) => {
            let events = std::mem::take(&mut answer.events);
            (answer.into_notification(&push), events)
        }
        Err(Error::Server { code: ErrorCode::NotFound | ErrorCode::Unauthenticated, .. }) => {
            // The push is for another account, or for an ended registration. It still counts as a
            // message, because the node may only lag behind.
            (push.without_preview().into_notification(), Vec::new())
        }
        Err(error) => {
            tracing::debug!(%error, "the notification contains only the data of the push");
            (push.into_notification(), Vec::new())
        }
    }
}

async fn ask(access: &NotificationAccess, push: &Push, cursor: Option<Seq>) -> Result<Answer, Error> {
    let network = Network::small(&access.server.trust)?;
    let id = push.conversation;
    let after = cursor.map(|cursor| format!("&after={cursor}")).unwrap_or_default();
    let path = format!("/v1/notification?conversation={id}&seq={}&push={}{after}", push.seq, push.encoded_id());
    let bearer = Some(access.reader.clone());
    let request = HttpRequest { method: "GET", path, bearer, key: String::new(), body: None };
    parse(&http_api::call(&network, &access.server, &request).await?)
}

impl Answer {
    fn into_notification(self, push: &Push) -> Notification {
        let message = |message: AnsweredMessage| NotifiedMessage {
            seq: Seq(message.seq),
            author: AccountId(message.author),
            from: message.from,
            text: message.text,
            time_ms: message.time_ms,
        };
        let is_direct = self.kind.eq_ignore_ascii_case("direct");
        Notification {
            conversation: push.conversation,
            kind: if is_direct { ConversationKind::Direct } else { ConversationKind::Group },
            title: self.title,
            unread: self.unread,
            badge: self.badge.or(push.badge),
            muted: self.muted,
            messages: self.messages.into_iter().map(message).collect(),
            source: NotificationSource::Server,
        }
    }
}
