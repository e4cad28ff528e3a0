//! Mentions and unread threads, as the app sees them.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Event, UnreadMention};
use rove_protocol::registry::PostExtension;

use super::{Conversation, Conversations};
use crate::client::io::Io;
use crate::format::SpanKind;
use crate::mention;
use crate::outbox::Draft;
use crate::small;
use crate::timeline::TimelineItem;

impl Conversations {
    /// Requests the names that an event's item shows.
    pub(super) fn request_names(&mut self, io: &Io, event: &Event) {
        self.profiles.request_name(io, event.author);
        let me = self.me.account;
        for mention in event.mentions.iter().filter(|mention| mention.account != me) {
            self.profiles.request_name(io, mention.account);
        }
    }

    /// Requests the name that a list shows with the last message of a group.
    pub(super) fn request_last_author(&mut self, io: &Io, id: ConversationId) {
        let author = self.all.get(&id).and_then(|conv| conv.last.as_ref()).map(|last| last.author);
        if let Some(author) = author.filter(|author| *author != self.me.account) {
            self.profiles.request_name(io, author);
        }
    }

    /// Requests the names that the edits among these events mention.
    pub(super) fn request_edited_names(&mut self, io: &Io, references: &[Event]) {
        for edit in references.iter().filter(|event| event.extensions.has(PostExtension::Mentions)) {
            self.request_names(io, edit);
        }
    }

    /// Returns the unread mentions, and the first unread reply of each followed thread, ascending.
    pub(super) fn unread_mentions(&self, conv: &Conversation) -> Vec<UnreadMention> {
        if !conv.has_counts() {
            return Vec::new();
        }
        let count = &conv.row.server_count;
        let mentions = count.mentions.iter().map(|&(seq, author)| UnreadMention { seq, thread: Seq(0), author });
        let mut all: Vec<UnreadMention> = count.threads.iter().cloned().chain(mentions).collect();
        all.retain(|one| !self.hides(conv.row.id, one.author) && !self.profiles.is_deleted(one.author));
        small::sort_short(&mut all, |one| one.seq);
        all
    }

    /// Returns the key of an account's handle; empty if it is unknown.
    fn handle_of(&self, account: AccountId) -> String {
        let own = (account == self.me.account).then_some(&self.me.handle);
        self.profiles
            .names()
            .get(&account)
            .map(|info| &info.handle)
            .or(own)
            .map(|handle| rove_text::handle_key(handle))
            .unwrap_or_default()
    }

    /// Returns the accounts on this device with the keys of their handles, if a text can mention
    /// any.
    pub(crate) fn handles_for(&self, text: &str) -> Vec<(AccountId, String)> {
        if !text.contains(rove_text::AT) {
            return Vec::new();
        }
        self.profiles.names().values().map(|info| (info.account, rove_text::handle_key(&info.handle))).collect()
    }

    fn with_handles(&self, accounts: &[AccountId]) -> Vec<(AccountId, String)> {
        accounts.iter().map(|account| (*account, self.handle_of(*account))).collect()
    }

    /// Adds the spans of an item's text, and whether its thread is unread.
    pub(super) fn with_spans(&self, id: ConversationId, mut item: TimelineItem) -> TimelineItem {
        // A highlight promises a notification, so the text alone is not enough.
        let accounts = self.with_handles(&item.mentions);
        item.spans = mention::spans(item.text().unwrap_or_default(), item.formatted, &accounts, item.everyone);
        if let (Some(replies), Some(conv)) = (&mut item.replies, self.all.get(&id)) {
            replies.unread = conv.row.server_count.threads.iter().any(|one| Some(one.thread) == item.seq);
        }
        item
    }

    /// Returns the mentions of a message after an edit. A reply keeps the author that it
    /// answers, who is not in its text.
    pub(super) fn mentions_after_edit(&self, old: &Draft, new: &Draft) -> Vec<AccountId> {
        let named = mention::named(&old.caption(), old.extensions.is_formatted(), &self.with_handles(&old.mentions));
        let stays = |account: &&AccountId| !new.mentions.contains(account) && !named.contains(account);
        new.mentions.iter().chain(old.mentions.iter().filter(stays)).copied().take(limits::MENTIONS).collect()
    }

    /// Gives an edit of a posted message the mentions of its text, read in the format of the
    /// message. A forwarded text mentions nobody.
    pub(super) fn with_mentions(&self, message: &Draft, mut edit: Draft) -> Draft {
        if message.forwarded {
            return edit;
        }
        let (text, formatted) = (edit.caption(), message.extensions.is_formatted());
        let handles = self.handles_for(&text);
        let spans = mention::spans(&text, formatted, &handles, true);
        edit.mentions = mention::mentioned(&spans);
        edit.mentions = self.mentions_after_edit(message, &edit);
        if message.caption().contains(rove_text::AT) && mention::unknown(&text, formatted, &handles).is_empty() {
            // Another device has named accounts that this one does not know, and the edit has only
            // known handles. The last mention of a reply is the author that it answers.
            let answered = message.mentions.last().filter(|_| message.refers_to > Seq(0));
            edit.mentions.retain(|account| Some(account) == answered || !self.handle_of(*account).is_empty());
        }
        let everyone = spans.iter().any(|span| span.kind == SpanKind::Everyone);
        let extensions = edit.extensions.with_flag(PostExtension::Mentions, true);
        Draft { extensions: extensions.with_flag(PostExtension::Everyone, everyone), ..edit }
    }
}
