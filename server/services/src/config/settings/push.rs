//! The settings of push notifications.

use super::columns::OmissionRisk::{Change, Harmless, NewPort};
use super::columns::SettingScope::{Copied, Packed, Shared};
use super::columns::TakesEffect::Restart;
use super::columns::ValueKind::{Plain, Port, PublicFile, SecretFile};
use super::columns::{InitTable, SettingTable, row, topic};

const CA_FILE: &str = "Additional trusted CA certificates, in PEM.";

const PUSH_EXAMPLE: &str = r#"
Push notifications; see docs/operating/push.md. Web Push is on if the node has a key: key_file, or
web-push.pem if cluster.peers names no other node. Use the same settings on every node, and keep
the key: devices have registered with it.
  [push]
  key_file = "web-push.pem"
  preview = false
  allow = []
  [push.web]
  enabled = true
  contact = "mailto:admin@chat.example"
The section of another service enables it:
  [push.apns]
  key_file = "AuthKey_ABC123DEFG.p8"
  key_id = "ABC123DEFG"
  team_id = "DEF123GHIJ"
  topic = "org.example.chat"
  [push.fcm]
  service_account_file = "service-account.json"
  [push.webhook]
  enabled = true
"#;

pub(super) const PUSH: SettingTable = SettingTable {
    name: "push",
    purpose: "Configures [push notifications](../operating/push.md). Use the same settings and files on every
              node. A node with a push key sends Web Push, also without this table.",
    init: InitTable::Example(PUSH_EXAMPLE),
    is_presence_shared: true,
    topics: &[
        topic(
            "The push key, in PEM. The same on every node. It may be left out if the node has the `web-push.pem` of
             `rove-server init`, and `cluster.peers` names no other node.",
            &[row("push.key_file", SecretFile, Packed("push.pem"), Restart, Harmless)],
        ),
        topic(
            "Whether pushes contain the sender and the beginning of the text, on devices whose users want that.
             WebPush encrypts them for the device. Apple, Google and webhooks can read them.",
            &[row("push.preview", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "Whether all accounts that register one push token get their pushes, and not only the last. See
             [several accounts on one phone](../operating/push.md#several-accounts-on-one-phone).",
            &[row("push.share_tokens", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "Non-public networks and hosts that users' URLs may lead to.",
            &[row("push.allow", Plain, Copied, Restart, Harmless)],
        ),
    ],
};

pub(super) const PUSH_WEB: SettingTable = SettingTable {
    name: "push.web",
    purpose: "Push to browsers, and UnifiedPush on Android.",
    init: InitTable::Absent,
    is_presence_shared: false,
    topics: &[
        topic("Whether the node sends Web Push.", &[row("push.web.enabled", Plain, Copied, Restart, Change)]),
        topic(
            "The operator's contact for push services: a `mailto:` or `https:` URL. A node with a configuration file
             derives a missing one from `advertise`.",
            &[row("push.web.contact", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "Ports that endpoints may have. 0 allows every port.",
            &[row("push.web.ports", Port, Copied, Restart, NewPort)],
        ),
        topic(CA_FILE, &[row("push.web.ca_file", PublicFile, Packed("push-web-ca.pem"), Restart, Harmless)]),
    ],
};

pub(super) const PUSH_APNS: SettingTable = SettingTable {
    name: "push.apns",
    purpose: "Enables push to your app on Apple's devices.",
    init: InitTable::Absent,
    is_presence_shared: false,
    topics: &[
        topic(
            "The key for APNs, as downloaded from Apple: `AuthKey_….p8`.",
            &[row("push.apns.key_file", SecretFile, Packed("push-apns.p8"), Restart, Harmless)],
        ),
        topic("The key's id, 10 characters.", &[row("push.apns.key_id", Plain, Copied, Restart, Harmless)]),
        topic("The team's id, 10 characters.", &[row("push.apns.team_id", Plain, Copied, Restart, Harmless)]),
        topic("The app's bundle id.", &[row("push.apns.topic", Plain, Copied, Restart, Harmless)]),
        topic(
            "The bundle ids of further apps of the same team. These apps name their id when they register.",
            &[row("push.apns.more_topics", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "Whether tokens of Apple's sandbox are accepted (apps started from Xcode).",
            &[row("push.apns.sandbox", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "The text of a notification until the app replaces it.",
            &[row("push.apns.placeholder", Plain, Copied, Restart, Harmless)],
        ),
        topic("A server that replaces Apple's, for tests.", &[row("push.apns.url", Plain, Copied, Restart, Change)]),
        topic(CA_FILE, &[row("push.apns.ca_file", PublicFile, Packed("push-apns-ca.pem"), Restart, Harmless)]),
    ],
};

pub(super) const PUSH_FCM: SettingTable = SettingTable {
    name: "push.fcm",
    purpose: "Enables push to your app with Google's services.",
    init: InitTable::Absent,
    is_presence_shared: false,
    topics: &[
        topic(
            "The key file of a Google service account, in JSON.",
            &[row("push.fcm.service_account_file", SecretFile, Packed("push-fcm.json"), Restart, Harmless)],
        ),
        topic(
            "Whether a new message replaces the previous one while the device is offline. FCM delays such
             messages after a burst of 20, which a chat soon has.",
            &[row("push.fcm.collapse", Plain, Copied, Restart, Harmless)],
        ),
        topic("A server that replaces Google's, for tests.", &[row("push.fcm.url", Plain, Copied, Restart, Change)]),
        topic(CA_FILE, &[row("push.fcm.ca_file", PublicFile, Packed("push-fcm-ca.pem"), Restart, Harmless)]),
    ],
};

pub(super) const PUSH_WEBHOOK: SettingTable = SettingTable {
    name: "push.webhook",
    purpose: "Push to the servers of users, and calls to backends.",
    init: InitTable::Absent,
    is_presence_shared: false,
    topics: &[
        topic(
            "Whether users may register webhooks, and whether the node calls backends.",
            &[row("push.webhook.enabled", Plain, Shared, Restart, Harmless)],
        ),
        topic(
            "Ports that their URLs may have. 0 allows every port.",
            &[row("push.webhook.ports", Port, Copied, Restart, NewPort)],
        ),
        topic(CA_FILE, &[row("push.webhook.ca_file", PublicFile, Packed("push-webhook-ca.pem"), Restart, Harmless)]),
    ],
};
