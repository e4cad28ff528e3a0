//! Applies the effects of a message beside its event: mentions, thread, files and expiry.

use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{EventKind, PostExtension};

use crate::apply_version::{SECOND_RELEASE, WITH_RETENTION};
use crate::command::Expiry;
use crate::conversation::erasure::Eraser;
use crate::conversation::files::{Files, files_of};
use crate::conversation::state::{Transaction, decoded};
use crate::conversation::unread::Unread;
use crate::conversation::{ConversationRow, MemberRow, Mention, ReadError};
use crate::store::StateRead;

/// The effects that a message asks for.
#[derive(Default)]
pub(crate) struct Extras {
    mentioned: Vec<AccountId>,
    pub(crate) thread: Option<Seq>,
    everyone: bool,
    expires_s: Option<u64>,
    files: Vec<FileRef>,
}

impl Extras {
    pub(crate) fn of(event @ Event { kind, mentions, extensions, .. }: &Event, apply: u16) -> Self {
        let mentioned = mentions.iter().map(|one| one.account).collect();
        if apply < SECOND_RELEASE {
            return Self { mentioned, ..Self::default() };
        }
        let everyone = extensions.has(PostExtension::Everyone);
        // The server erases an edit together with its message.
        let expires_s = if kind.expires() && !kind.belongs_to_message() { extensions.expires_s() } else { None };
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

/// Passes a new event to the parts that it concerns.
pub(crate) struct Messages<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Messages<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }

    /// Applies the effects of the new message at `seq`.
    pub(super) fn announce(
        &mut self,
        id: ConversationId,
        author: AccountId,
        seq: Seq,
        extras: &Extras,
    ) -> Result<(), ReadError> {
        Files::new(self.tx).attach(id, author, extras.files.clone())?;
        if let Some(seconds) = extras.expires_s {
            let time_ms = self.tx.time_ms().saturating_add(seconds.saturating_mul(1_000));
            self.tx.put_expiry(Expiry { time_ms, conversation: id, seq });
        }
        let mention = Mention { seq, thread: extras.thread.unwrap_or_default(), author };
        if extras.thread.is_some() {
            return Unread::new(self.tx).reply(id, mention, &extras.mentioned);
        }
        if extras.everyone {
            self.tx.change_conversation(id, |row| {
                row.everyone.push(mention);
                row.everyone.drain(..row.everyone.len().saturating_sub(limits::UNREAD_EVERYONE));
            })?;
        }
        extras.mentioned.iter().try_for_each(|account| Unread::new(self.tx).mention(id, *account, mention))
    }

    /// Links an edit, deletion or reaction to its target, and to the events that the target belongs
    /// to.
    pub(crate) fn refer(
        &mut self,
        id: ConversationId,
        kind: EventKind,
        target: Seq,
        seq: Seq,
    ) -> Result<(), ReadError> {
        let mut owner = Some(target);
        while let Some(at) = owner {
            self.tx.put_reference(id, at, seq);
            owner = self.owner_of(id, at)?;
        }
        match kind.relation() {
            EventRelation::Item => {}
            EventRelation::Replaces => Unread::new(self.tx).mention_anew(id, seq)?,
            EventRelation::Erases => Eraser::new(self.tx).retract(id, target)?,
            EventRelation::Annotates => self.expire_with(id, target, seq)?,
        }
        Eraser::new(self.tx).erase_for(id, seq)
    }

    /// Returns the message of a reaction, or the root of a reply.
    fn owner_of(&self, id: ConversationId, seq: Seq) -> Result<Option<Seq>, ReadError> {
        if self.tx.version() < SECOND_RELEASE {
            return Ok(None);
        }
        let event = decoded(&self.tx.event(id, seq)?)?;
        match event.kind.relation() {
            EventRelation::Annotates => Ok(Some(event.refers_to)),
            EventRelation::Item | EventRelation::Replaces | EventRelation::Erases => self.tx.thread_of(id, &event),
        }
    }

    /// Lets the reaction at `seq` expire with its message. Each reaction has an expiry of its own,
    /// because a message can have more of them than one command may erase.
    fn expire_with(&mut self, id: ConversationId, message: Seq, seq: Seq) -> Result<(), ReadError> {
        if self.tx.version() >= WITH_RETENTION
            && let Some(time_ms) = decoded(&self.tx.event(id, message)?)?.expires_ms()
        {
            self.tx.put_expiry(Expiry { time_ms, conversation: id, seq });
        }
        Ok(())
    }
}
