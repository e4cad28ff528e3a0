//! Writes a new conversation, or a change of its members, after all checks.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Body as _, Created, Event, MemberChange, MembersChanged};
use rove_protocol::registry::{EventKind, PostExtension, Role};
use rove_protocol::wire::List;

use super::Membership;
use super::admissions::Admissions;
use crate::apply_version::{SECOND_RELEASE, WITH_SAFE_DEFAULTS};
use crate::command::Effect;
use crate::conversation::encryption::Rosters;
use crate::conversation::erasure::Eraser;
use crate::conversation::files::Files;
use crate::conversation::rows::{EARLIER_STAYS, MembershipRow, Row as _};
use crate::conversation::state::{End, RoleChange, advance, system_event};
use crate::conversation::{Consent, ConversationRow, Departure, MemberRow, ReadError, Standing, keys};
use crate::store::StateRead;

impl<S: StateRead> Membership<'_, '_, S> {
    /// Creates a conversation with its first event. `row` has no events yet.
    pub(crate) fn create(
        &mut self,
        id: ConversationId,
        creator: AccountId,
        mut row: ConversationRow,
        members: Vec<(AccountId, Role)>,
    ) -> Result<(), ReadError> {
        let created = Created { kind: row.kind, title: row.title.clone(), members: list(&members) };
        let event = system_event(EventKind::Created, creator, created.encode_body());
        let draft = self.tx.draft(id, End::EMPTY, event);
        row.member_count = count(&members, |_| true);
        row.owner_count = count(&members, |role| role == Role::Owner);
        advance(&mut row, &draft, self.tx.time_ms(), self.tx.counts());
        let first = row.head;
        let consent = row.consent;
        self.tx.hash_change(&id.0, &counts(&row));
        if consent != Consent::ACCEPTED {
            self.tx.hash_change(&id.0, &consent.bits());
        }
        self.enlist(id, &mut row);
        self.tx.put_conversation(id, row);
        self.tx.append(id, draft)?;
        for (account, role) in &members {
            let read = if *account == creator { first } else { Seq(0) };
            let mut member = MemberRow::new(*role, first, read, self.seen(read, 0));
            if consent.blocks() != Consent::NONE
                && let Some(blocker) = self.tx.find_member(id, *account)?
            {
                (member.hidden, member.changed) = (blocker.hidden.clone(), blocker.changed);
            }
            // An earlier block keeps hiding the invitations of its time.
            if self.tx.version() >= WITH_SAFE_DEFAULTS
                && let Some(changed) = self.tx.find_member(id, *account)?.map(MemberRow::block_changed)
                && changed.0 > 0
            {
                member.set_block_changed(changed);
            }
            self.tx.put_new_member(id, *account, member);
        }
        self.tx.emit(Effect::Members { conversation: id, changes: members });
        Ok(())
    }

    /// Adds a new conversation to the index of its backend, if it has one.
    fn enlist(&mut self, id: ConversationId, row: &mut ConversationRow) {
        if let Some(backend) = self.creates_for {
            row.set_backend(backend, None);
        }
        if let Some(backend) = row.backend() {
            let apply = self.tx.version();
            self.tx.hash_change(&id.0, &row.encode(apply));
            self.tx.append_row(keys::of_backend(self.tx.partition(), backend, id), MembershipRow.encode(apply));
        }
    }

    /// Gives an existing conversation to the backend of the command, unless it has one.
    pub(crate) fn adopt(&mut self, id: ConversationId) -> Result<(), ReadError> {
        let row = self.tx.conversation(id)?;
        if self.creates_for.is_some() && row.backend().is_none() {
            let mut row = row.clone();
            self.enlist(id, &mut row);
            self.tx.put_conversation(id, row);
        }
        Ok(())
    }

    /// Removes a deleted conversation from the open groups, and from the indexes of its backend.
    pub(super) fn unlist(&mut self, id: ConversationId) -> Result<(), ReadError> {
        self.set_open(id, false)?;
        self.tx.index_tags(id, None)?;
        if let Some(backend) = self.tx.conversation(id)?.backend() {
            self.tx.delete_row(keys::of_backend(self.tx.partition(), backend, id));
        }
        Ok(())
    }

    /// Appends the event and changes the rows. All checks are done.
    pub(crate) fn commit_changes(
        &mut self,
        author: AccountId,
        id: ConversationId,
        end: End,
        changes: &[RoleChange],
        (members, owners): (u32, u32),
        extensions: Extensions,
    ) -> Result<(), ReadError> {
        let roles: Vec<(AccountId, Role)> = changes.iter().map(|change| (change.account, change.new)).collect();
        // The body has only the new roles, so a demotion would look like an addition.
        let changes_roles = self.tx.version() >= SECOND_RELEASE
            && changes.iter().all(|change| change.old != Role::None)
            && changes.iter().any(|change| change.new != Role::None);
        let extensions = extensions.with_flag(PostExtension::RolesChanged, changes_roles);
        let body = MembersChanged { changes: list(&roles) }.encode_body();
        let draft =
            self.tx.draft(id, end, Event { extensions, ..system_event(EventKind::MembersChanged, author, body) });
        let time_ms = self.tx.time_ms();
        let counted = self.tx.counts();
        let row = self.tx.conversation_mut(id)?;
        advance(row, &draft, time_ms, counted);
        (row.member_count, row.owner_count) = (members, owners);
        let seq = row.head;
        let counts = counts(row);
        self.tx.hash_change(&id.0, &counts);
        self.tx.append(id, draft)?;
        for change in changes {
            self.commit_change(id, seq, end.messages, change)?;
        }
        if changes.iter().any(|change| change.new == Role::None) {
            Eraser::new(self.tx).note_departure(id, seq)?;
        }
        Rosters::new(self.tx, self.rosters).change_roster(id, changes)?;
        self.tx.emit(Effect::Members { conversation: id, changes: roles });
        if members > 0 {
            return Ok(());
        }
        self.set_open(id, false)?;
        Files::new(self.tx).remove_picture(id)
    }

    /// Changes the row of a member for the event at `seq`. `messages` is the number of messages
    /// before it.
    fn commit_change(
        &mut self,
        id: ConversationId,
        seq: Seq,
        messages: u64,
        change: &RoleChange,
    ) -> Result<(), ReadError> {
        let apply = self.tx.version();
        let before_join = Seq(seq.0.saturating_sub(1));
        let seen = self.seen(before_join, messages);
        let history = if change.new == Role::None { Vec::new() } else { self.tx.conversation(id)?.offered_history() };
        if self.tx.find_member(id, change.account)?.is_none() {
            let mut row = MemberRow::new(change.new, seq, before_join, seen);
            row.receive_history(&history, Seq(1));
            self.tx.put_new_member(id, change.account, row);
            return Ok(());
        }
        Admissions::new(self.tx).end_asking(id, change.account)?;
        if change.new != Role::None && self.tx.find_member(id, change.account)?.is_some_and(MemberRow::is_withdrawn) {
            self.tx.own_change(id, change.account, |row| {
                row.set_withdrawn(false);
                row.hidden.clear();
            })?;
        }
        let departure = Departure { role: change.old, title: self.tx.conversation(id)?.title.clone() };
        let row = self.tx.member_mut(id, change.account)?;
        if let Some(left) = row.left.take() {
            // An account that was only invited has no earlier stay.
            row.earlier.extend((row.joined <= left).then_some((row.joined, left)));
            if row.earlier.len() > EARLIER_STAYS {
                row.earlier.remove(0);
            }
            // What the account sees before its last stay was decided when that stay began.
            let decided = std::mem::replace(&mut row.joined, seq);
            if !history.is_empty() {
                row.receive_history(&history, decided);
            }
            row.read = row.read.max(before_join);
            row.seen = row.seen.max(seen);
            row.mentions.clear();
        }
        (row.role, row.standing) = (change.new, Standing::Joined);
        row.left = (change.new == Role::None).then_some(seq);
        row.set_departure((apply >= SECOND_RELEASE && change.new == Role::None).then_some(&departure));
        let row = row.encode(apply);
        self.tx.hash_member(id, change.account, &row);
        Ok(())
    }

    /// Returns the number of messages that an account has seen if its read position is `read`.
    /// `messages` is the number of messages up to there. The first apply version counts every
    /// event.
    fn seen(&self, read: Seq, messages: u64) -> u64 {
        if self.tx.counts() { messages } else { read.0 }
    }
}

/// Returns the bytes that are hashed of a conversation's row. The rest of the row follows from its
/// events.
fn counts(row: &ConversationRow) -> [u8; 8] {
    let mut bytes = [0; 8];
    bytes[..4].copy_from_slice(&row.member_count.to_le_bytes());
    bytes[4..].copy_from_slice(&row.owner_count.to_le_bytes());
    bytes
}

pub(super) fn count(members: &[(AccountId, Role)], such: impl Fn(Role) -> bool) -> u32 {
    members.iter().map(|(_, role)| u32::from(such(*role))).sum()
}

fn list(members: &[(AccountId, Role)]) -> List<MemberChange> {
    members.iter().map(|(account, role)| MemberChange { account: *account, role: *role }).collect()
}
