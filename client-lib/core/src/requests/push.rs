//! Registration for push notifications.

use bytes::Bytes;
use rove_protocol::limits;
use rove_protocol::message::{QuietHours, RegisterPush};
use rove_protocol::registry::PushService;

use crate::error::Error;

/// Minutes in a day.
const DAY: u16 = 24 * 60;

/// A push service, and the address of this device there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PushTarget {
    /// Web Push (RFC 8030), which UnifiedPush uses, too.
    WebPush {
        /// The URL of the endpoint.
        endpoint: String,
        /// The public key of the subscription (`p256dh`), 65 bytes.
        key: Vec<u8>,
        /// The authentication secret of the subscription (`auth`), 16 bytes.
        auth: Vec<u8>,
    },
    /// Apple's push notification service.
    Apns {
        /// The device's token, in hexadecimal.
        token: String,
        /// The app's bundle id. `None` uses the one in the server's configuration.
        app: Option<String>,
        /// Whether the token belongs to the sandbox, as the tokens of development builds do.
        sandbox: bool,
    },
    /// Firebase Cloud Messaging.
    Fcm {
        /// The device's registration token.
        token: String,
    },
    /// A web server that accepts signed requests.
    Webhook {
        /// The URL of the web server.
        url: String,
        /// The secret that signs the requests, 16 to 64 bytes.
        secret: Vec<u8>,
    },
}

/// The push settings of this device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushRegistration {
    /// The push service that notifies this device.
    pub target: PushTarget,
    /// Whether notifications may contain the sender and the beginning of the text. The operator has
    /// to allow it as well.
    pub preview: bool,
    /// The hours in which notifications make no sound, in minutes of a UTC day: the first minute,
    /// and the minute after the last one. They may pass midnight. Register again when the time zone
    /// changes.
    pub quiet: Option<(u16, u16)>,
}

/// Returns the registration of a device without push notifications.
pub fn no_push() -> RegisterPush {
    RegisterPush {
        service: PushService::None,
        address: String::new(),
        key: Bytes::new(),
        auth: Bytes::new(),
        app: String::new(),
        sandbox: false,
        preview: false,
        quiet: None,
    }
}

impl PushRegistration {
    /// Checks the registration, and creates its request.
    pub fn into_request(self) -> Result<RegisterPush, Error> {
        let quiet = self.quiet.map(|(from, to)| QuietHours { from, to });
        let nothing = RegisterPush { preview: self.preview, quiet, ..no_push() };
        let push = match self.target {
            PushTarget::WebPush { endpoint, key, auth } => RegisterPush {
                service: PushService::WebPush,
                address: endpoint,
                key: key.into(),
                auth: auth.into(),
                ..nothing
            },
            PushTarget::Apns { token, app, sandbox } => RegisterPush {
                service: PushService::Apns,
                address: token,
                app: app.unwrap_or_default(),
                sandbox,
                ..nothing
            },
            PushTarget::Fcm { token } => RegisterPush { service: PushService::Fcm, address: token, ..nothing },
            PushTarget::Webhook { url, secret } => {
                RegisterPush { service: PushService::Webhook, address: url, key: secret.into(), ..nothing }
            }
        };
        if push.address.len() > limits::PUSH_ADDRESS {
            return Err(Error::TooLong { what: "the address at the push service", limit: limits::PUSH_ADDRESS });
        }
        if self.quiet.is_some_and(|(from, to)| from >= DAY || to >= DAY) {
            return Err(Error::InvalidArgument("quiet hours are minutes from 0 to 1439".to_owned()));
        }
        Ok(push)
    }
}
