//! Applies the mentions of edits.
//!
//! An edit with the extension `Mentions` replaces the mentions of its message. An unread mention
//! always names the message and never the edit, so an account is mentioned once, and only until it
//! has read the message.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Event, Post};
use rove_protocol::registry::{EventKind, PostExtension};

use crate::apply_version::WITH_VISIBLE_UNREAD;
use crate::conversation::erasure::erase::decoded;
use crate::conversation::machine::Applier;
use crate::conversation::rows::{EditedRow, Row as _};
use crate::conversation::{MemberRow, Mention, ReadError, keys};
use crate::store::StateRead;

fn accounts(event: &Event) -> Vec<AccountId> {
    event.mentions.iter().map(|one| one.account).collect()
}

/// Inserts a mention into an ascending list, and drops the oldest ones beyond `limit`.
pub(in crate::conversation) fn insert_mention(mentions: &mut Vec<Mention>, mention: Mention, limit: usize) {
    mentions.insert(mentions.partition_point(|one| one.seq < mention.seq), mention);
    mentions.drain(..mentions.len().saturating_sub(limit));
}

impl<S: StateRead> Applier<'_, S> {
    /// Sets the mentions of an edit. `everyone` is true if it mentions all members, and its author
    /// has the right.
    pub(crate) fn admit_edit(&self, id: ConversationId, post: &mut Post, everyone: bool) -> Result<(), ReadError> {
        if self.row.apply_version < WITH_VISIBLE_UNREAD {
            return Ok(());
        }
        let Some(message) = self.find_event(id, post.refers_to)? else { return Ok(()) };
        let everyone = if post.extensions.has(PostExtension::Mentions) {
            everyone && self.thread_of(id, &decoded(&message)?)?.is_none()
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

    pub(crate) fn is_edited(&self, id: ConversationId, message: Seq) -> Result<bool, ReadError> {
        Ok(self.appended_row(&keys::edited(self.rows.partition, id, message))?.is_some())
    }

    /// Returns the last edit of a message, if it has replaced the mentions.
    fn mentioning_edit(&self, id: ConversationId, message: Seq) -> Result<Option<Event>, ReadError> {
        let Some(row) = self.appended_row(&keys::edited(self.rows.partition, id, message))? else { return Ok(None) };
        let edit = decoded(&self.event(id, EditedRow::decode(&row)?.last)?)?;
        Ok(edit.extensions.has(PostExtension::Mentions).then_some(edit))
    }

    /// Returns the accounts that may have an unread mention by this event or by its last edit.
    pub(crate) fn ever_mentioned(&self, id: ConversationId, event: &Event) -> Result<Vec<AccountId>, ReadError> {
        let mut all = accounts(event);
        if self.row.apply_version >= WITH_VISIBLE_UNREAD && event.kind == EventKind::Message {
            all.extend(self.mentioning_edit(id, event.seq)?.iter().flat_map(accounts));
        }
        Ok(all)
    }

    /// Applies the mentions of the new edit at `seq`, before the previous edit is erased.
    pub(crate) fn mention_anew(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let edit = decoded(&self.event(id, seq)?)?;
        if self.row.apply_version < WITH_VISIBLE_UNREAD || !edit.extensions.has(PostExtension::Mentions) {
            return Ok(());
        }
        let message = decoded(&self.event(id, edit.refers_to)?)?;
        let thread = self.thread_of(id, &message)?;
        let mention = Mention { seq: message.seq, thread: thread.unwrap_or_default(), author: message.author };
        let (before, now) =
            (accounts(self.mentioning_edit(id, message.seq)?.as_ref().unwrap_or(&message)), accounts(&edit));
        let mut removed = self.ever_mentioned(id, &message)?;
        removed.retain(|account| !now.contains(account));
        let mut added = Vec::new();
        for account in now {
            let sees_both = |row: &MemberRow| row.is_member() && row.may_see(message.seq) && row.may_see(seq);
            let is_new = account != message.author && !before.contains(&account) && !added.contains(&account);
            if is_new && self.find_member(id, account)?.is_some_and(sees_both) {
                added.push(account);
            }
        }
        if thread.is_some() {
            return self.edit_reply(id, mention, &added, &removed);
        }
        self.unmention(id, message.seq, &removed)?;
        for account in added {
            let is_due = |row: &MemberRow| row.read < mention.seq && !row.mentions.contains(&mention);
            if self.find_member(id, account)?.is_some_and(is_due) {
                self.own_change(id, account, |row| {
                    insert_mention(&mut row.mentions, mention, limits::UNREAD_MENTIONS);
                })?;
            }
        }
        let everyone = edit.extensions.has(PostExtension::Everyone);
        if everyone == self.conversation(id)?.everyone.contains(&mention) {
            return Ok(());
        }
        self.change_conversation(id, |row| {
            if everyone {
                insert_mention(&mut row.everyone, mention, limits::UNREAD_EVERYONE);
            } else {
                row.everyone.retain(|one| *one != mention);
            }
        })
    }
}
