//! Requests, invitations and blocks.
//!
//! Only inbox entries change a standing, so all devices of the account agree. A command that
//! changes a standing is answered when its inbox entry has arrived. The store keeps the messages of
//! blocked accounts: they are hidden when the app reads them.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Right;
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, Role};

use super::{Conversation, Conversations};
use crate::client::io::Io;
use crate::consent::Standing;
use crate::error::{Error, describe};
use crate::search::{Found, Wanted};
use crate::settings;
use crate::timeline::{Content, TimelineItem, is_line};

impl Conversation {
    /// Returns whether the account has never taken part, and has nothing to answer. A withdrawn
    /// invitation leaves such a row, and so do the end of a block without a conversation, and a
    /// backup without the conversation.
    pub fn is_absent(&self) -> bool {
        self.row.standing == Standing::Normal && self.row.role == Role::None && self.row.held.head == Seq(0)
    }

    /// Returns whether the conversation is absent, and has no message of the outbox to show.
    pub fn is_placeholder(&self) -> bool {
        self.is_absent() && !self.outbox.pending().iter().any(|post| is_line(post.draft.kind))
    }

    /// Returns whether a stream is useless until the user accepts: the server would only close it.
    pub(super) fn awaits_consent(&self) -> bool {
        let row = &self.row;
        row.standing != Standing::Normal
            && row.role == Role::None
            && row.held.is_up_to_date()
            && self.outbox.queued() == 0
    }
}

impl Conversations {
    pub(super) fn set_standing(&mut self, io: &Io, id: ConversationId, standing: Standing) {
        let before = std::mem::replace(&mut self.conv(id).row.standing, standing);
        if let Some(by) = standing.asked_by() {
            self.profiles.request_name(io, by);
        }
        match (before, standing) {
            _ if before == standing => {}
            (_, Standing::Blocked(account)) => {
                self.blocked.insert(account);
                self.block_changed(account);
            }
            (Standing::Blocked(account), _) => {
                self.blocked.remove(&account);
                self.block_changed(account);
            }
            _ => {}
        }
    }

    /// Shows the items of an account again, and counts the messages that the device has anew. The
    /// server sends new numbers for the others.
    fn block_changed(&mut self, account: AccountId) {
        self.inbox.awaits_counts = true;
        self.profiles.show_again(account);
        for (id, conv) in &mut self.all {
            let before = conv.unread.count(conv.row.read);
            conv.unread.hide(&|author| self.blocked.contains(&author));
            if conv.unread.count(conv.row.read) != before {
                self.updated.insert(*id);
            }
        }
    }

    /// Returns the standing that the app sees. An invitation by a blocked account counts as
    /// declined, also if it came before the block.
    pub(super) fn standing(&self, conv: &Conversation) -> Standing {
        match conv.row.standing {
            Standing::Request(by) if self.blocked.contains(&by) => Standing::Declined(by),
            standing => standing,
        }
    }

    pub(crate) fn blocked(&self) -> impl Iterator<Item = AccountId> {
        self.blocked.iter().copied()
    }

    pub(crate) fn hides(&self, id: ConversationId, author: AccountId) -> bool {
        self.blocked.contains(&author) && self.all.get(&id).is_none_or(|conv| conv.row.kind != ConversationKind::Direct)
    }

    /// Prepares an item for the app: adds names and spans, and hides what blocked accounts wrote.
    pub(super) fn shown(&self, id: ConversationId, item: TimelineItem) -> TimelineItem {
        let mut item = self.with_spans(id, self.with_author_name(self.with_progress(id, item)));
        item.reactions.retain(|(account, _)| !self.hides(id, *account));
        let content = match item.content {
            // An open timeline still has the texts that were erased in the store.
            Content::Text(_) if self.profiles.is_deleted(item.author) => Content::Deleted,
            // A block hides no notice about keys.
            Content::Other { kind: EventKind::Commit, .. } => return item,
            Content::Text(_) | Content::Other { .. } if self.hides(id, item.author) => Content::Blocked,
            _ => return item,
        };
        item.clear(content);
        TimelineItem { refers_to: Seq(0), ..item }
    }

    pub(crate) fn found(&self, io: &Io, wanted: &Wanted, found: Found) -> Option<Found> {
        let item = self.shown(found.conversation, found.item);
        let is_unwanted = self.all.get(&found.conversation).is_some_and(|conv| conv.row.standing.is_unwanted());
        let has_expired = item.expires_ms.is_some_and(|at_ms| at_ms <= self.expiry_time_ms(io));
        let is_shown = item.text().is_some() && !has_expired && (!is_unwanted || wanted.conversation.is_some());
        is_shown.then_some(Found { item, ..found })
    }

    /// Returns an error if the user must accept or unblock before a post.
    pub(super) fn check_consent(&self, id: ConversationId) -> Result<(), Error> {
        match self.all.get(&id).and_then(|conv| missing_consent(conv)) {
            Some(why) => Err(Error::Server { code: ErrorCode::Forbidden, message: why.to_owned(), retry_after_ms: 0 }),
            None => Ok(()),
        }
    }

    pub(crate) fn explain_refusal(&self, id: ConversationId, code: ErrorCode) -> String {
        if code == ErrorCode::LimitExceeded {
            return "this account has no room for more files: delete some messages with files".to_owned();
        }
        if let Some(why) = self.encryption_status().obstacle().filter(|_| code == ErrorCode::NoKeys) {
            return why.to_owned();
        }
        let Some(conv) = self.all.get(&id).filter(|_| code == ErrorCode::Forbidden) else {
            return describe(code);
        };
        let lowest = conv.row.settings.lowest_role(Right::Post, conv.row.member_count);
        match missing_consent(conv) {
            Some(why) => why.to_owned(),
            None if self.profiles.is_deleted(conv.row.peer) => "the other account was deleted".to_owned(),
            // The server does not tell the asking account that its request is open. But a direct
            // conversation has no other reason for this code.
            None if conv.row.kind == ConversationKind::Direct => {
                format!(
                    "only {} messages, without files, can be sent until the other account accepts",
                    limits::REQUEST_EVENTS
                )
            }
            None if conv.row.role.may_post() && conv.row.role < lowest => {
                format!("{} can post in this group", settings::holders(lowest))
            }
            None => describe(code),
        }
    }
}

fn missing_consent(conv: &Conversation) -> Option<&'static str> {
    match conv.row.standing {
        Standing::Asked => Some("you have asked to join this group: wait for an admin"),
        Standing::Blocked(_) => Some("you have blocked this account: unblock it first"),
        Standing::Request(_) | Standing::Declined(_) if conv.row.role == Role::None => {
            Some("you are only invited to this group: accept first")
        }
        _ => None,
    }
}
