//! Push notifications.

use std::path::PathBuf;
use std::time::Duration;

use rove_client::{NotificationAccess, NotificationSource, PushRegistration, PushTarget as RustTarget};

use crate::client::Client;
use crate::error::RoveError;
use crate::runtime::run;
use crate::types::app::{ConversationKind, QuietHours};
use crate::types::{Show as _, take};

/// A push service, and the address of this device there.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Enum)]
pub enum PushTarget {
    /// Web Push, which UnifiedPush uses, too: the URL and the keys of the subscription.
    WebPush { endpoint: String, key: Vec<u8>, auth: Vec<u8> },
    /// Apple's push notification service. `token` is in hexadecimal. `app` is the bundle id, if it
    /// differs from the one in the server's configuration. `sandbox` is true for tokens of
    /// development builds.
    Apns { token: String, app: Option<String>, sandbox: bool },
    /// Firebase Cloud Messaging, with the device's registration token.
    Fcm { token: String },
    /// A web server that accepts signed requests.
    Webhook { url: String, secret: Vec<u8> },
}

impl From<PushTarget> for RustTarget {
    fn from(target: PushTarget) -> Self {
        match target {
            PushTarget::WebPush { endpoint, key, auth } => Self::WebPush { endpoint, key, auth },
            PushTarget::Apns { token, app, sandbox } => Self::Apns { token, app, sandbox },
            PushTarget::Fcm { token } => Self::Fcm { token },
            PushTarget::Webhook { url, secret } => Self::Webhook { url, secret },
        }
    }
}

#[uniffi::export]
impl Client {
    /// Registers this device for push notifications, and replaces its earlier registration. Call it
    /// at each start of the app. With `preview`, notifications may contain the sender and the
    /// beginning of the text.
    ///
    /// Returns the access value for `read_notification`. It is a secret: store it where the
    /// notification extension can read it, such as a shared key chain.
    #[uniffi::method(default(quiet = None))]
    pub async fn register_push(
        &self,
        target: PushTarget,
        preview: bool,
        quiet: Option<QuietHours>,
    ) -> Result<String, RoveError> {
        let client = self.get()?;
        let registration = PushRegistration { target: target.into(), preview, quiet: take(&quiet)? };
        run(async move { client.register_push(registration).await }).await.map(|access| access.to_string())
    }
}

/// A message in a notification.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct NotifiedMessage {
    /// The author's name. Empty if unknown.
    pub from: String,
    /// The beginning of the text. Empty if unknown.
    pub text: String,
    /// The time when the server accepted the message, in milliseconds of the Unix epoch. 0 if
    /// unknown.
    pub time_ms: i64,
    /// The position of the message, for `Phone::outdated`.
    #[uniffi(default = 0)]
    pub position: i64,
}

/// The contents of a notification.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Notification {
    /// The id of the conversation.
    pub conversation: String,
    pub kind: ConversationKind,
    /// The name of the conversation. May be empty.
    pub title: String,
    /// The number for the app's icon. If there is none, leave the icon as it is.
    pub badge: Option<i64>,
    /// Whether the conversation is muted. If so, set the badge and show nothing.
    pub is_muted: bool,
    /// The messages to show, oldest first. Empty if they were shown or read before.
    pub messages: Vec<NotifiedMessage>,
    /// False if the server did not answer, so that only the data of the push is here.
    pub is_complete: bool,
}

impl From<rove_client::Notification> for Notification {
    fn from(notification: rove_client::Notification) -> Self {
        let message = |message: rove_client::NotifiedMessage| NotifiedMessage {
            from: message.from,
            text: message.text,
            time_ms: message.time_ms.show(),
            position: message.seq.0.show(),
        };
        Self {
            conversation: notification.conversation.to_string(),
            kind: notification.kind.show(),
            title: notification.title,
            badge: notification.badge.show(),
            is_muted: notification.muted,
            messages: notification.messages.into_iter().map(message).collect(),
            is_complete: notification.source == NotificationSource::Server,
        }
    }
}

/// Returns the messages to show for a push. Call it in the extension that the system starts for a
/// push; it does not lock or change the app's store, and reads it only for encrypted messages.
///
/// `access` is the result of `register_push`. `payload` is the data that the push service gave to
/// the app, as one JSON object. `directory` is a directory that only this function uses: it stores
/// there which messages were shown.
#[uniffi::export]
pub async fn read_notification(
    access: String,
    payload: String,
    directory: String,
    deadline_ms: i32,
) -> Result<Notification, RoveError> {
    let access: NotificationAccess = access.parse()?;
    let deadline = Duration::from_millis(u64::try_from(deadline_ms).unwrap_or(0));
    let directory = PathBuf::from(directory);
    let read = async move { rove_client::read_notification(&access, payload.as_bytes(), &directory, deadline).await };
    run(read).await.map(Notification::from)
}
