//! A chat client that keeps conversations on the device and connects by itself.
//!
//! An app needs no code to reconnect: the client does it, fetches missed messages and repeats
//! unanswered posts. The main types:
//!
//! - [`Client`] is one device of one account. Sign up, log in, or open an existing store.
//! - [`Conversation`] posts, edits and reads messages. A post is stored before it is sent, so
//!   posting also works offline.
//! - [`Attachment`] is a picture or a file for [`Conversation::send_files`]. It is encrypted on the
//!   device.
//! - [`Feed`] is a list of conversations or messages that an app receives as changes.
//! - [`Phone`] pauses and resumes the client of a phone app, and sends in the background.
//! - [`Notifications`] reports changed conversations without an online session, and
//!   [`read_notification`] turns a push into the messages to show.
//!
//! The feature `encryption` adds end-to-end encryption: see [`Client::enable_encryption`].
//!
//! ```no_run
//! use rove_client::{Client, Options, StoreLocation};
//!
//! # async fn run() -> Result<(), rove_client::Error> {
//! let server = "rove://chat.example".parse()?;
//! let options = Options::new(StoreLocation::File("alice.db".into()));
//! let client = Client::log_in(&server, "alice", "correct horse", options).await?;
//! let id = client.create_direct("bob").await?;
//! let conversation = client.open_conversation(id).await?;
//! let post = conversation.post("Hello, Bob").await?;
//! println!("{:?}", post.outcome().await?);
//! client.close().await;
//! # Ok(())
//! # }
//! ```

#![warn(missing_docs)]

mod address;
mod client;
mod endpoint;
mod files;
mod http_api;
mod inner;
mod log_outs;
mod net;
mod notices;
mod notification;
mod options;
mod phone;
mod proxy;
mod socket;
mod store;
mod system;
#[cfg(test)]
mod tests;
mod trust;
mod uptime;

/// Compiles the code blocks of the Rust guide as doc tests.
#[cfg(doctest)]
#[doc = include_str!("../../docs/sdk/rust.md")]
struct Guide;

/// Compiles the sample that the Rust guide links to.
#[cfg(doctest)]
#[doc = concat!("```no_run\n", include_str!("../../docs/sdk/samples/rust/recipes.rs"), "```")]
struct Recipes;

pub use address::{DEFAULT_PORT, ServerAddress, Trust};
pub use bytes::Bytes;
pub use client::{Client, Conversation, Feed, PostHandle, Signals};
pub use files::{AttachedFile, Attachment, MediaDetails, Pixels, Preview, original_picture, preview_page, thumbhash};
pub use notices::{ConversationNotice, Notice, Notifications};
pub use notification::{Notification, NotificationAccess, NotificationSource, NotifiedMessage, read_notification};
pub use options::{Options, SharedEndpoint};
pub use phone::{Phone, PhoneSystem};
pub use proxy::{Proxy, set_proxy};
pub use rove_client_core::accounts::people::{FoundPeople, FoundPerson, PeopleOptions};
pub use rove_client_core::accounts::team::{
    BrowseOptions, GroupsPage, PeoplePage, SignUpLink, SignUpLinkOptions, Team,
};
pub use rove_client_core::archive::{HistoryProgress, HistoryStep, HistorySummary, RecoveryStatus};
pub use rove_client_core::client::{
    ConversationQuery, Filter, LogInMethods, PasswordChange, Proof, TRACE_ENTRIES, TraceEntry, TraceEvent,
};
pub use rove_client_core::compose::PostOptions;
pub use rove_client_core::conversation::consent::{Report, Standing};
pub use rove_client_core::conversation::join::{GroupLink, GroupPreview, Joined, LinkOptions};
pub use rove_client_core::conversation::preference::Flag;
pub use rove_client_core::conversation::settings::{History, SettingChange, describe_seconds};
pub use rove_client_core::encryption::{
    EncryptionNotice, EncryptionStatus, HistoryNote, KeyWarning, Protection, Readers, SafetyNumber,
};
pub use rove_client_core::error::{
    ConnectionFailure, DeviceFailure, Error, ErrorKind, Obstacle, Outage, OutageCause, RefusalCause, TimedOut,
    describe, describe_wait,
};
pub use rove_client_core::feed::watch::{MessageWatch, WatchedMessage};
pub use rove_client_core::feed::{Change, FeedState};
pub use rove_client_core::files::{AvatarId, Format, Progress, clean_name};
pub use rove_client_core::messages::composer::{Composer, ComposerMessage, DraftSave};
pub use rove_client_core::messages::drafts::{DraftSubject, RefusedEdit, SavedDraft};
pub use rove_client_core::messages::format::{Span, SpanKind, Style, has_marks, spans};
pub use rove_client_core::messages::search::{
    Found, Part, Partial, SearchDate, SearchQuery, SearchResults, TypedSearch, Wanted,
};
pub use rove_client_core::messages::streamed::StreamedMessage;
pub use rove_client_core::messages::threads::FollowedThread;
pub use rove_client_core::messages::timeline::{Content, Delivery, ItemId, LocalId, Replies, Tick, TimelineItem};
pub use rove_client_core::outbox::{Cancel, Outcome};
pub use rove_client_core::requests::push::{PushRegistration, PushTarget};
pub use rove_client_core::risk::Risk;
pub use rove_client_core::storage::loss::{Loss, LossReason, UnsentItem, UnsentKind};
pub use rove_client_core::types::{
    AccountInfo, Carrier, ClientStats, ConnectionState, ConversationDetails, ConversationSummary, DELETED_ACCOUNT,
    DeviceDetails, DeviceInfo, ExportPage, NotifyPreference, Person, PresenceInfo, PresenceMap, Profile, StoredEvent,
    TotalUnread, Unsent, Version, is_generated_handle,
};
pub use rove_protocol::file::{FileInfo, FileKind};
pub use rove_protocol::ids;
pub use rove_protocol::message::{
    CustomData, Event, JoinLink, OpenGroup, Policy, Right, SetPrivacy as Privacy, Settings, Signal, Status,
    UnreadMention,
};
pub use rove_protocol::registry;
pub use store::{SecretStore, StoreLocation};
pub use trust::{CertificateVerdict, CertificateVerifier, set_certificate_verifier};
