//! Builds the messages of push notifications.

use std::collections::BTreeMap;

use rove_core::conversation::ConversationRow;
use rove_core::directory::{AccountRow, Digest, PushTargetRow};
use rove_core::push::look::Recipient;
use rove_core::push::rules::is_quiet;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::ConversationKind;
use rove_push::{Excerpt, Message, Urgency};
use serde_json::json;

use super::stats::Stamp;
use crate::readable;

/// The data that all pushes of one look share.
pub(super) struct About<'a> {
    pub(super) conversation: ConversationId,
    pub(super) row: &'a ConversationRow,
    /// The new messages, if the operator allows previews.
    pub(super) events: &'a BTreeMap<Seq, Event>,
    pub(super) names: &'a BTreeMap<AccountId, AccountRow>,
}

/// Returns the display name of an account, or its handle if it has none.
pub(super) fn name_of(row: &AccountRow) -> &str {
    if row.name.is_empty() { &row.handle } else { &row.name }
}

/// Returns the message for one device. `None` never happens, because the content is small.
pub(super) fn message(
    about: &About<'_>,
    target: &PushTargetRow,
    recipient: Recipient,
    badge: Option<u32>,
    now_ms: u64,
) -> Option<Message> {
    let About { conversation, .. } = about;
    // The id of a push is the same on every node and at any time.
    let id = Digest::of_parts(&[&conversation.0, &recipient.seq.0.to_be_bytes(), &target.device.0.to_be_bytes()]);
    let id = *id.0.first_chunk::<16>()?;
    let content = json!({
        "conversation": conversation.to_string(),
        "seq": recipient.seq.0,
        "push": Stamp::new(target.service, now_ms).to_string(),
    });
    let mut message = Message::new(id, content).ok()?;
    message.collapse = Some(conversation.0.to_vec());
    message.sound = !is_quiet(target.options.quiet, now_ms);
    message.urgency = if message.sound { Urgency::High } else { Urgency::Normal };
    message.badge = badge;
    message.excerpt = if target.options.preview { excerpt(about, recipient.seq) } else { None };
    Some(message)
}

fn excerpt(about: &About<'_>, seq: Seq) -> Option<Excerpt> {
    let event = about.events.get(&seq)?;
    let from = name_of(about.names.get(&event.author)?);
    let title = match about.row.kind {
        ConversationKind::Direct => from.to_owned(),
        _ if about.row.title.is_empty() => from.to_owned(),
        _ => format!("{from} · {}", about.row.title),
    };
    Some(Excerpt::new(&title, &readable::summary(event).unwrap_or_default()))
}
