//! Applies the effects of a message beside its event: mentions, thread, files and expiry.

use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::{Event, Post, Right};
use rove_protocol::registry::{ErrorCode, EventKind, PostExtension, Role};

use crate::apply_version::{WITH_RETENTION, WITH_THREADS};
use crate::command::{ConversationOutcome, Expiry};
use crate::conversation::erasure::erase::decoded;
use crate::conversation::files::files_of;
use crate::conversation::machine::{Applier, failed};
use crate::conversation::rows::{Erased, ExpiryRow, Row, SweepRow};
use crate::conversation::{ConversationRow, MemberRow, Mention, ReadError, keys};
use crate::store::StateRead;

/// The effects that a message asks for.
#[derive(Default)]
pub(in crate::conversation) struct Extras {
    mentioned: Vec<AccountId>,
    pub(in crate::conversation) thread: Option<Seq>,
    everyone: bool,
    expires_s: Option<u64>,
    files: Vec<FileRef>,
}

impl Extras {
    pub(in crate::conversation) fn of(event @ Event { kind, mentions, extensions, .. }: &Event, apply: u16) -> Self {
        let mentioned = mentions.iter().map(|one| one.account).collect();
        if apply < WITH_THREADS {
            return Self { mentioned, ..Self::default() };
        }
        let everyone = extensions.has(PostExtension::Everyone);
        // The server erases an edit together with its message.
        let expires_s = extensions.expires_s().filter(|_| kind.expires() && !kind.belongs_to_message());
        Self { mentioned, thread: extensions.thread(), everyone, expires_s, files: files_of(event) }
    }
}

impl ConversationRow {
    /// Returns the unread mentions of a member, including those of everyone, ascending.
    pub fn mentions(&self, account: AccountId, member: &MemberRow) -> Vec<Mention> {
        let is_unread = |one: &&Mention| one.seq > member.read && one.author != account && member.may_see(one.seq);
        let mut all: Vec<_> = self.everyone.iter().filter(is_unread).chain(&member.mentions).copied().collect();
        all.sort_by_key(|mention| mention.seq);
        all.dedup();
        all.drain(..all.len().saturating_sub(limits::UNREAD_MENTIONS));
        all
    }
}

impl<S: StateRead> Applier<'_, S> {
    /// Checks a post against the settings, and corrects its extensions, so that readers can trust
    /// them. Returns the reason to reject the post permanently, or `None`.
    pub(crate) fn admit(
        &mut self,
        id: ConversationId,
        (author, role): (AccountId, Role),
        post: &mut Post,
    ) -> Result<Option<ErrorCode>, ReadError> {
        if self.row.apply_version < WITH_THREADS {
            return Ok(None);
        }
        let keep_s = self.keep_s;
        let has_words = self.has_journal() && post.kind.row().needs_right_for_words(&post.body);
        let (row, is_message) = (self.conversation(id)?, post.kind == EventKind::Message);
        let settings = row.settings();
        let allows = |right| settings.allows(right, role, row.kind, row.member_count);
        if (post.kind.needs_right_to_post() || (has_words && !row.is_encrypted())) && !allows(Right::Post) {
            return Ok(Some(ErrorCode::Forbidden));
        }
        let asked = std::mem::take(&mut post.extensions);
        let target = asked.thread().filter(|_| is_message);
        let mentions_all = asked.has(PostExtension::Everyone) && allows(Right::MentionAll);
        let everyone = mentions_all && is_message && target.is_none();
        let expiry = match post.kind.relation() {
            _ if !post.kind.expires() => None,
            EventRelation::Item => asked.expires_s().into_iter().chain(settings.keep_s()).chain(keep_s).min(),
            EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => {
                self.remaining_s(id, post.refers_to)?
            }
        };
        let root = target.map(|seq| self.root_for(id, author, seq)).transpose()?;
        post.extensions =
            asked.with_thread(root.flatten()).with_flag(PostExtension::Everyone, everyone).with_expiry(expiry);
        if post.kind.relation() == EventRelation::Replaces {
            self.admit_edit(id, post, mentions_all)?;
        }
        let is_invalid = root == Some(None) || post.extensions.iter().count() > limits::EXTENSIONS;
        Ok(is_invalid.then_some(ErrorCode::InvalidArgument))
    }

    /// Returns the seconds until the message at `seq` expires. They are rounded up: if an edit
    /// expired first, devices would show the text that it has replaced.
    fn remaining_s(&mut self, id: ConversationId, seq: Seq) -> Result<Option<u64>, ReadError> {
        if !(Seq(1)..=self.conversation(id)?.head).contains(&seq) {
            return Ok(None);
        }
        let at_ms = decoded(&self.event(id, seq)?)?.expires_ms();
        Ok(at_ms.map(|at_ms| at_ms.saturating_sub(self.row.last_time_ms).div_ceil(1_000).max(1)))
    }

    /// Applies the effects of the new message at `seq`.
    pub(crate) fn announce(
        &mut self,
        id: ConversationId,
        author: AccountId,
        seq: Seq,
        extras: &Extras,
    ) -> Result<(), ReadError> {
        self.attach(id, author, extras.files.clone())?;
        if let Some(seconds) = extras.expires_s {
            let time_ms = self.row.last_time_ms.saturating_add(seconds.saturating_mul(1_000));
            self.put_expiry(Expiry { time_ms, conversation: id, seq });
        }
        let mention = Mention { seq, thread: extras.thread.unwrap_or_default(), author };
        if extras.thread.is_some() {
            return self.reply(id, mention, &extras.mentioned);
        }
        if extras.everyone {
            self.change_conversation(id, |row| {
                row.everyone.push(mention);
                row.everyone.drain(..row.everyone.len().saturating_sub(limits::UNREAD_EVERYONE));
            })?;
        }
        extras.mentioned.iter().try_for_each(|account| self.mention(id, *account, mention))
    }

    /// Lets the reaction at `seq` expire with its message. Each reaction has an expiry of its own,
    /// because a message can have more of them than one command may erase.
    pub(crate) fn expire_with(&mut self, id: ConversationId, message: Seq, seq: Seq) -> Result<(), ReadError> {
        if self.row.apply_version >= WITH_RETENTION
            && let Some(time_ms) = decoded(&self.event(id, message)?)?.expires_ms()
        {
            self.put_expiry(Expiry { time_ms, conversation: id, seq });
        }
        Ok(())
    }

    pub(crate) fn put_expiry(&mut self, expiry: Expiry) {
        self.append_row(keys::expiry(self.rows.partition, expiry), ExpiryRow.encode(self.row.apply_version));
    }

    /// Removes a message that is about to lose its text from the unread ones, the mentions and the
    /// pins.
    pub(crate) fn retract(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let event = decoded(&self.event(id, seq)?)?;
        let mentioned = self.ever_mentioned(id, &event)?;
        if let Some(root) = self.thread_of(id, &event)? {
            self.withdraw_reply(id, root, seq, &mentioned)?;
        } else if event.kind == EventKind::Message {
            self.uncount(id, event.author, seq)?;
        }
        if self.conversation(id)?.everyone.iter().any(|mention| mention.seq == seq) {
            self.change_conversation(id, |row| row.everyone.retain(|mention| mention.seq != seq))?;
        }
        self.unpin(id, seq)?;
        self.unmention(id, seq, &mentioned)
    }

    /// Continues postponed work.
    fn sweep(&mut self, id: ConversationId, work: SweepRow) -> Result<(), ReadError> {
        match work {
            SweepRow::Absent { seqs, after } => self.tell_absent(id, seqs, after),
            SweepRow::Reactions { message, author, within } => {
                let erased = self.sweep_reactions(id, message, author, within)?;
                self.record(id, None, erased)
            }
        }
    }

    pub(crate) fn expire(&mut self, due: &[Expiry]) -> Result<ConversationOutcome, ReadError> {
        if due.iter().any(|expiry| expiry.time_ms > self.row.last_time_ms) {
            return Ok(failed(ErrorCode::Unavailable));
        }
        for expiry @ Expiry { conversation, seq, .. } in due.iter().copied() {
            let key = keys::expiry(self.rows.partition, expiry);
            let Some(value) = self.appended_row(&key)? else { continue };
            self.delete_row(key);
            if seq > self.conversation(conversation)?.head {
                self.sweep(conversation, SweepRow::decode(&value)?)?;
                continue;
            }
            let row = self.event(conversation, seq)?;
            let event = decoded(&row)?;
            match event.kind.relation() {
                EventRelation::Annotates => {
                    // A device that lacks the message does not know when the reaction expires.
                    let erased = event.without_text().map(|_| Erased::Deleted(seq));
                    self.record(conversation, None, erased.into_iter().collect())?;
                    self.erase_reaction(conversation, &row, &event);
                }
                EventRelation::Item if event.kind == EventKind::Commit => self.prune_commit(conversation, seq)?,
                EventRelation::Item | EventRelation::Replaces | EventRelation::Erases => {
                    self.retract(conversation, seq)?;
                    self.erase_with_edit(conversation, seq)?;
                    self.shared_change(conversation, |_| {})?;
                }
            }
        }
        Ok(ConversationOutcome::Done)
    }
}
