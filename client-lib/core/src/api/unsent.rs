//! The posts and drafts that only this device has, for composers, a log-out and the export.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::registry::EventKind;

use super::account::CONNECT_MS;
use super::{Api, Shell};
use crate::client::{Client, Conversation};
use crate::files::attachments;
use crate::messages::drafts::{RefusedEdit, SavedDraft};
use crate::messages::timeline::ItemId;
use crate::outbox::{Delivery, Pending};
use crate::storage::loss::{Loss, NAMED, UnsentItem, UnsentKind};

/// Sending has stopped after this time without progress: enough for a change of the leader.
const STALLED_MS: u64 = 5_000;
/// The longest time for sending on a good link, because the user waits. 30 s: a few photos.
const SEND_MS: u64 = 30_000;

fn is_refused(post: &Pending<'_>) -> bool {
    matches!(post.delivery, Delivery::Refused(_))
}

/// Returns the queued and the refused posts of a conversation, oldest first.
pub(super) fn posts(conv: &Conversation) -> Vec<Pending<'_>> {
    let mut posts = conv.outbox.pending();
    posts.retain(|post| is_refused(post) || (post.seq.is_none() && !post.draft.state.is_acknowledged));
    posts
}

/// Returns the title of a group, or the name of the other account.
pub(super) fn title(core: &Client, conv: &Conversation) -> String {
    match core.names().get(&conv.row.peer) {
        Some(peer) => core.label(peer),
        None if conv.row.title.is_empty() => conv.row.id.to_string(),
        None => conv.row.title.clone(),
    }
}

/// Returns all that the user has typed into the drafts of a conversation.
pub(super) fn typed(conv: &Conversation) -> String {
    let drafts = conv.shown_drafts();
    let texts = drafts.iter().flat_map(|draft| [draft.text.as_str(), draft.edit_text.as_deref().unwrap_or_default()]);
    texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n")
}

/// Describes a post, or else the drafts of the conversation.
fn item(core: &Client, conv: &Conversation, post: Option<&Pending<'_>>) -> UnsentItem {
    let kind = post.map_or(UnsentKind::Draft, |post| match post.draft.kind.relation() {
        EventRelation::Item => UnsentKind::Message,
        EventRelation::Replaces => UnsentKind::Edit,
        EventRelation::Erases => UnsentKind::Deletion,
        EventRelation::Annotates => UnsentKind::Reaction,
    });
    let text = post.map_or_else(|| typed(conv), |post| post.draft.caption());
    let files = post.and_then(|post| attachments(&post.draft.body, &post.draft.extensions));
    let files = files.into_iter().flat_map(|(_caption, files)| files).map(|file| file.info.name).collect();
    UnsentItem { conversation: conv.row.id, title: title(core, conv), kind, text, files }
}

/// Returns the loss of the posts and drafts.
pub(super) fn loss(core: &Client) -> Loss {
    let mut loss = Loss::default();
    let mut name = |conv: &Conversation, post: Option<&Pending<'_>>| {
        if loss.items.len() < NAMED && !core.was_logged_out() {
            loss.items.push(item(core, conv, post));
        }
    };
    for refused in [false, true] {
        for conv in core.conversations() {
            for post in posts(conv).iter().filter(|post| is_refused(post) == refused) {
                loss.unsent += 1;
                loss.refused += usize::from(refused);
                name(conv, Some(post));
            }
        }
    }
    for conv in core.conversations().filter(|conv| !typed(conv).trim().is_empty()) {
        loss.drafts += 1;
        name(conv, None);
    }
    loss
}

impl Client {
    /// Returns the drafts of a conversation and of its threads, without the empty ones.
    pub fn drafts(&self, id: ConversationId) -> Vec<SavedDraft> {
        self.conversation(id).map(Conversation::shown_drafts).unwrap_or_default()
    }

    /// Returns the edits that the server has refused, oldest first.
    pub fn refused_edits(&self, id: ConversationId) -> Vec<RefusedEdit> {
        let mut edits = Vec::new();
        for post in self.conversation(id).map(|conv| conv.outbox.pending()).unwrap_or_default() {
            if let (EventKind::Edit, Delivery::Refused(code)) = (post.draft.kind, post.delivery) {
                let id = post.tag.map_or(ItemId::Queued(post.local), ItemId::Post);
                let seq = Some(post.draft.refers_to).filter(|seq| *seq > Seq(0));
                let moderation_reason = post.moderation_reason().map(str::to_owned);
                edits.push(RefusedEdit { id, seq, text: post.draft.caption(), code, moderation_reason });
            }
        }
        edits
    }
}

impl<S: Shell> Api<S> {
    /// Sends the queued posts while that advances. Returns false if they have got no connection.
    pub(super) async fn send_while_advancing(&self) -> bool {
        if self.0.look(|core| core.was_logged_out() || core.unsent().is_empty()) {
            return true;
        }
        if !self.until(CONNECT_MS, |core| core.session_id().is_some()).await {
            return false;
        }
        for _ in 0..SEND_MS / STALLED_MS {
            let before = self.0.look(Client::unsent);
            if self.until(STALLED_MS, |core| core.unsent().is_empty()).await || self.0.look(Client::unsent) == before {
                break;
            }
        }
        true
    }
}
