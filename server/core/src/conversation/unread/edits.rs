//! Applies the mentions of edits.
//!
//! An edit with the extension `Mentions` replaces the mentions of its message. An unread mention
//! always names the message and never the edit, so an account is mentioned once, and only until it
//! has read the message.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::{EventKind, PostExtension};

use super::Unread;
use super::marks::insert_mention;
use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::conversation::state::decoded;
use crate::conversation::{MemberRow, Mention, ReadError};
use crate::store::StateRead;

fn accounts(event: &Event) -> Vec<AccountId> {
    event.mentions.iter().map(|one| one.account).collect()
}

impl<S: StateRead> Unread<'_, '_, S> {
    /// Sets the mentions of an edit. `everyone` is true if it mentions all members, and its author
    /// has the right.
    pub(crate) fn admit_edit(&self, id: ConversationId, post: &mut Post, everyone: bool) -> Result<(), ReadError> {
        if self.tx.version() < WITH_VISIBLE_UNREAD {
            return Ok(());
        }
        let Some(message) = self.tx.find_event(id, post.refers_to)? else { return Ok(()) };
        let everyone = if post.extensions.has(PostExtension::Mentions) {
            everyone && self.tx.thread_of(id, &decoded(&message)?)?.is_none()
        } else if let Some(last) = self.mentioning_edit(id, post.refers_to)? {
            // The last edit is about to be erased, so this one has to repeat its mentions.
            post.mentions = last.mentions;
            last.extensions.has(PostExtension::Everyone)
        } else {
            return Ok(());
        };
        let extensions = std::mem::take(&mut post.extensions).with_flag(PostExtension::Mentions, true);
        post.extensions = extensions.with_flag(PostExtension::Everyone, everyone);
        Ok(())
    }

    /// Returns the last edit of a message, if it has replaced the mentions.
    fn mentioning_edit(&self, id: ConversationId, message: Seq) -> Result<Option<Event>, ReadError> {
        let Some(last) = self.tx.last_edit(id, message)? else { return Ok(None) };
        let edit = decoded(&self.tx.event(id, last)?)?;
        Ok(edit.extensions.has(PostExtension::Mentions).then_some(edit))
    }

    /// Returns the accounts that may have an unread mention by this event or by its last edit.
    pub(crate) fn ever_mentioned(&self, id: ConversationId, event: &Event) -> Result<Vec<AccountId>, ReadError> {
        let mut all = accounts(event);
        if self.tx.version() >= WITH_VISIBLE_UNREAD && event.kind == EventKind::Message {
            all.extend(self.mentioning_edit(id, event.seq)?.iter().flat_map(accounts));
        }
        Ok(all)
    }

    /// Applies the mentions of the new edit at `seq`, before the previous edit is erased.
    pub(crate) fn mention_anew(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let edit = decoded(&self.tx.event(id, seq)?)?;
        if self.tx.version() < WITH_VISIBLE_UNREAD || !edit.extensions.has(PostExtension::Mentions) {
            return Ok(());
        }
        let message = decoded(&self.tx.event(id, edit.refers_to)?)?;
        let thread = self.tx.thread_of(id, &message)?;
        let mention = Mention { seq: message.seq, thread: thread.unwrap_or_default(), author: message.author };
        let before = accounts(self.mentioning_edit(id, message.seq)?.as_ref().unwrap_or(&message));
        let now = accounts(&edit);
        let mut removed = self.ever_mentioned(id, &message)?;
        removed.retain(|account| !now.contains(account));
        let mut added = Vec::new();
        for account in now {
            let sees_both = |row: &MemberRow| row.is_member() && row.may_see(message.seq) && row.may_see(seq);
            let is_new = account != message.author && !before.contains(&account) && !added.contains(&account);
            if is_new && self.tx.find_member(id, account)?.is_some_and(sees_both) {
                added.push(account);
            }
        }
        if thread.is_some() {
            return self.edit_reply(id, mention, &added, &removed);
        }
        self.unmention(id, message.seq, &removed)?;
        for account in added {
            let is_due = |row: &MemberRow| row.read < mention.seq && !row.mentions.contains(&mention);
            if self.tx.find_member(id, account)?.is_some_and(is_due) {
                self.tx.own_change(id, account, |row| {
                    insert_mention(&mut row.mentions, mention, limits::UNREAD_MENTIONS);
                })?;
            }
        }
        let everyone = edit.extensions.has(PostExtension::Everyone);
        if everyone == self.tx.conversation(id)?.everyone.contains(&mention) {
            return Ok(());
        }
        self.tx.change_conversation(id, |row| {
            if everyone {
                insert_mention(&mut row.everyone, mention, limits::UNREAD_EVERYONE);
            } else {
                row.everyone.retain(|one| *one != mention);
            }
        })
    }
}
