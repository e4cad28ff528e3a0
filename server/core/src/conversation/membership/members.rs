//! Creates conversations and changes their members.
//!
//! The rules of a group:
//!
//! - Admins add and remove ordinary and read-only members, and change these two roles.
//! - A setting decides which roles add members ([`Right::Add`]).
//! - Owners may give and take every role, except that of a back end in its own group.
//! - Every member may lower their own role, leave, and withdraw their own invitations.
//! - A group with members has an owner. The last owner cannot leave or step down while there are
//!   other members, unless the same request makes another member an owner.
//! - When the only member leaves, the group stays empty.
//!
//! A direct conversation changes only when one of its accounts is erased.
//!
//! A request can name *strangers*: accounts that must consent before they take part (`consent`).
//! The node that proposes the request knows them, because consent may be in another partition.
//!
//! Either all changes of a request are made or none. Changes that are already in effect are
//! skipped. If no change is left, no event is appended.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body, Created, Event, MemberChange, MembersChanged, Right};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, EventKind, PostExtension, Role};
use rove_protocol::wire::List;

use crate::apply_version::WITH_SETTINGS;
use crate::command::{Actor, ConversationOutcome, Effect};
use crate::conversation::machine::{Applier, End, advance, failed};
use crate::conversation::rows::{Departure, EARLIER_STAYS, MembershipRow, Row, Standing};
use crate::conversation::{Consent, ConversationRow, MemberRow, ReadError, keys};
use crate::store::StateRead;

#[derive(Clone, Copy)]
pub(in crate::conversation) struct Change {
    pub(in crate::conversation) account: AccountId,
    pub(in crate::conversation) old: Role,
    pub(in crate::conversation) new: Role,
}

/// A count while changes are collected. Increases and decreases are summed separately, because only
/// the final count must be valid.
struct Count {
    before: u32,
    more: u32,
    fewer: u32,
}

impl Count {
    fn of(before: u32) -> Self {
        Self { before, more: 0, fewer: 0 }
    }

    /// Adds a change of one account, which `counted` before and `counts` after it.
    fn change(&mut self, counted: bool, counts: bool) {
        self.more += u32::from(counts && !counted);
        self.fewer += u32::from(counted && !counts);
    }

    fn end(&self) -> Result<u32, ReadError> {
        (self.before + self.more)
            .checked_sub(self.fewer)
            .ok_or(ReadError::Inconsistent("a group's number of members or owners is too low"))
    }
}

impl<S: StateRead> Applier<'_, S> {
    pub(crate) fn create_direct(
        &mut self,
        actor: Actor,
        peer: AccountId,
        strangers: Option<&[AccountId]>,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        // A conversation with oneself would have only one member. A group can be used for that.
        if !is_account(actor.account) || !is_account(peer) || peer == actor.account {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        let id = ConversationId::direct(actor.account, peer);
        let known = self.rows.conversations.get(self.store, self.rows.partition, id)?;
        if known.is_some_and(|row| row.head > Seq(0)) {
            return Ok(ConversationOutcome::Conversation(id));
        }
        if known.is_some_and(|row| row.is_blocked_by(actor.account)) {
            return Ok(failed(ErrorCode::Forbidden));
        }
        // The other account may have blocked this one before there was a conversation.
        let blocks = known.map_or(Consent::NONE, |row| row.consent.blocks());
        let peers = [actor.account.min(peer), actor.account.max(peer)];
        let consent = match strangers {
            Some(strangers) if strangers.contains(&peer) => Consent::asked_by_second(actor.account == peers[1]),
            _ => Consent::ACCEPTED,
        };
        let row = ConversationRow {
            consent: consent.with(blocks),
            ..ConversationRow::empty(ConversationKind::Direct, peers)
        };
        let members = peers.map(|account| (account, Role::Member)).to_vec();
        self.create(id, actor.account, row, members)?;
        Ok(ConversationOutcome::Conversation(id))
    }

    pub(crate) fn create_group(
        &mut self,
        actor: Actor,
        nonce: [u8; 16],
        title: String,
        members: Vec<(AccountId, Role)>,
        strangers: Option<&[AccountId]>,
        encrypts: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let id = ConversationId::group(actor.account, nonce);
        let partition = self.rows.partition;
        if let Some(row) = self.rows.conversations.get(self.store, partition, id)? {
            // The caller must not take a plain group for the encrypted one that it wants.
            if encrypts && !row.is_encrypted() {
                return Ok(failed(ErrorCode::InvalidArgument));
            }
            let member = self.rows.members.get(self.store, partition, (id, actor.account))?;
            let found = member.is_some_and(MemberRow::is_member);
            return Ok(if found { ConversationOutcome::Conversation(id) } else { failed(ErrorCode::Forbidden) });
        }
        if members.len() > limits::MEMBERS_PER_REQUEST {
            return Ok(failed(ErrorCode::LimitExceeded));
        }
        let mut seen = BTreeSet::from([actor.account]);
        let sound = |(account, role): &(AccountId, Role)| {
            is_account(*account) && is_role(*role) && *role != Role::None && seen.insert(*account)
        };
        if !is_account(actor.account) || title.len() > limits::TITLE || !members.iter().all(sound) {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        if encrypts && let Some(code) = self.entry_refusal(count(&members, |_| true) + 1, seen)? {
            return Ok(failed(code));
        }
        let mut all = Vec::with_capacity(members.len() + 1);
        all.push((actor.account, Role::Owner));
        let is_stranger = |(account, _): &(AccountId, Role)| strangers.is_some_and(|all| all.contains(account));
        let (invited, known): (Vec<_>, Vec<_>) = members.into_iter().partition(is_stranger);
        all.extend(known);
        let row = ConversationRow { title, ..ConversationRow::empty(ConversationKind::Group, [AccountId(0); 2]) };
        let accounts = all.iter().map(|(account, _)| *account).collect();
        self.create(id, actor.account, row, all)?;
        if encrypts {
            self.encrypt(id, accounts)?;
        }
        for member in invited {
            self.invite(id, actor.account, member)?;
        }
        Ok(ConversationOutcome::Conversation(id))
    }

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
        let draft = self.draft(id, End::EMPTY, event);
        row.member_count = count(&members, |_| true);
        row.owner_count = count(&members, |role| role == Role::Owner);
        advance(&mut row, &draft, self.row.last_time_ms, self.counts());
        let (first, consent) = (row.head, row.consent);
        self.hash_counts(id, &row);
        if consent != Consent::ACCEPTED {
            self.hash.row(&id.0, &consent.bits());
        }
        self.enlist(id, &mut row);
        self.rows.conversations.put(id, row);
        self.append(id, draft)?;
        for (account, role) in &members {
            let read = if *account == creator { first } else { Seq(0) };
            let mut member = MemberRow::new(*role, first, read, self.seen(read, 0));
            if consent.blocks() != Consent::NONE
                && let Some(blocker) = self.rows.members.get(self.store, self.rows.partition, (id, *account))?
            {
                (member.hidden, member.changed) = (blocker.hidden.clone(), blocker.changed);
            }
            self.put_new_member(id, *account, member);
        }
        self.effects.push(Effect::Members { conversation: id, changes: members });
        Ok(())
    }

    pub(crate) fn change_members(
        &mut self,
        actor: Actor,
        id: ConversationId,
        changes: Vec<(AccountId, Role)>,
        strangers: Option<&[AccountId]>,
    ) -> Result<ConversationOutcome, ReadError> {
        let partition = self.rows.partition;
        if self.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let Some(own) = self.rows.members.get(self.store, partition, (id, actor.account))?.map(|row| row.role) else {
            return Ok(failed(ErrorCode::NotFound));
        };
        let Some(row) = self.rows.conversations.get(self.store, partition, id)? else {
            return Ok(failed(ErrorCode::NotFound));
        };
        if own == Role::None {
            return Ok(failed(ErrorCode::Forbidden));
        }
        if changes.len() > limits::MEMBERS_PER_REQUEST {
            return Ok(failed(ErrorCode::LimitExceeded));
        }
        let mut seen = BTreeSet::new();
        let sound =
            |(account, role): &(AccountId, Role)| is_account(*account) && is_role(*role) && seen.insert(*account);
        if row.kind == ConversationKind::Direct || changes.is_empty() || !changes.iter().all(sound) {
            return Ok(failed(ErrorCode::InvalidArgument));
        }

        let (mut members, mut owners) = (Count::of(row.member_count), Count::of(row.owner_count));
        let end = End::of(row);
        let (mut effective, mut invited, mut withdrawn) = (Vec::with_capacity(changes.len()), Vec::new(), Vec::new());
        for (account, new) in changes {
            let old = self.rows.members.get(self.store, partition, (id, account))?.map_or(Role::None, |row| row.role);
            let change = Change { account, old, new };
            if old == new {
                withdrawn.extend((new == Role::None).then_some(account));
                continue;
            }
            if !self.may_change(id, (actor.account, own), change)? {
                return Ok(failed(ErrorCode::Forbidden));
            }
            if old == Role::None
                && let Some(strangers) = strangers
                && !self.is_asking(id, account)?
                && (strangers.contains(&account) || self.has_left_by_itself(id, account)?)
            {
                invited.push((account, new));
                continue;
            }
            members.change(old != Role::None, new != Role::None);
            owners.change(old == Role::Owner, new == Role::Owner);
            effective.push(change);
        }
        let (members, owners) = (members.end()?, owners.end()?);
        if owners == 0 && members > 0 {
            return Ok(failed(ErrorCode::Forbidden));
        }
        if members > limits::MEMBERS {
            return Ok(failed(ErrorCode::TooManyMembers));
        }
        let added = effective.iter().filter(|change| change.old == Role::None).map(|change| change.account);
        if let Some(code) = self.join_refusal(id, members, added.chain(invited.iter().map(|(account, _)| *account)))? {
            return Ok(failed(code));
        }
        for member in invited {
            self.invite(id, actor.account, member)?;
        }
        for account in withdrawn {
            if own.may_manage() {
                self.withdraw(id, account)?;
                self.end_asking(id, account)?;
                self.exclude(id, account)?;
            } else {
                self.withdraw_own(id, actor.account, account)?;
            }
        }
        if !effective.is_empty() {
            self.commit_changes(actor.account, id, end, &effective, (members, owners), Extensions::default())?;
        }
        Ok(ConversationOutcome::Conversation(id))
    }

    /// Returns whether `actor`, who has the role `own` in the group, may make this change.
    pub(crate) fn may_change(
        &mut self,
        id: ConversationId,
        (actor, own): (AccountId, Role),
        change: Change,
    ) -> Result<bool, ReadError> {
        if change.old == Role::Owner && self.conversation(id)?.is_controlled_by(change.account) {
            return Ok(false);
        }
        if own == Role::Owner || (change.account == actor && change.new < change.old) {
            return Ok(true);
        }
        if change.old.may_manage() || change.new.may_manage() {
            return Ok(false);
        }
        if change.old != Role::None {
            return Ok(own.may_manage());
        }
        Ok(self.conversation(id)?.allows(Right::Add, own)
            && (own.may_manage() || !self.needs_admin(id, change.account)?))
    }

    /// Appends the event and changes the rows. All checks are done.
    pub(crate) fn commit_changes(
        &mut self,
        author: AccountId,
        id: ConversationId,
        end: End,
        changes: &[Change],
        (members, owners): (u32, u32),
        extensions: Extensions,
    ) -> Result<(), ReadError> {
        let partition = self.rows.partition;
        let roles: Vec<(AccountId, Role)> = changes.iter().map(|change| (change.account, change.new)).collect();
        // The body has only the new roles, so a demotion would look like an addition.
        let changes_roles = self.row.apply_version >= WITH_SETTINGS
            && changes.iter().all(|change| change.old != Role::None)
            && changes.iter().any(|change| change.new != Role::None);
        let extensions = extensions.with_flag(PostExtension::RolesChanged, changes_roles);
        let body = MembersChanged { changes: list(&roles) }.encode_body();
        let draft = self.draft(id, end, Event { extensions, ..system_event(EventKind::MembersChanged, author, body) });
        let (time_ms, counted) = (self.row.last_time_ms, self.counts());
        let row = self
            .rows
            .conversations
            .get_mut(self.store, partition, id)?
            .ok_or(ReadError::Inconsistent("a conversation's row is missing"))?;
        advance(row, &draft, time_ms, counted);
        (row.member_count, row.owner_count) = (members, owners);
        let seq = row.head;
        let counts = counts(row);
        self.hash.row(&id.0, &counts);
        self.append(id, draft)?;
        for change in changes {
            self.commit_change(id, seq, end.messages, change)?;
        }
        if changes.iter().any(|change| change.new == Role::None) {
            self.note_departure(id, seq)?;
        }
        self.change_roster(id, changes)?;
        self.effects.push(Effect::Members { conversation: id, changes: roles });
        if members == 0 { self.remove_picture(id) } else { Ok(()) }
    }

    /// Changes the row of a member for the event at `seq`. `messages` is the number of messages
    /// before it.
    fn commit_change(&mut self, id: ConversationId, seq: Seq, messages: u64, change: &Change) -> Result<(), ReadError> {
        let (partition, apply) = (self.rows.partition, self.row.apply_version);
        let key = (id, change.account);
        let before_join = Seq(seq.0.saturating_sub(1));
        let seen = self.seen(before_join, messages);
        let history = if change.new == Role::None { Vec::new() } else { self.conversation(id)?.offered_history() };
        if self.rows.members.get(self.store, partition, key)?.is_none() {
            let mut row = MemberRow::new(change.new, seq, before_join, seen);
            row.receive_history(&history, Seq(1));
            self.put_new_member(id, change.account, row);
            return Ok(());
        }
        self.end_asking(id, change.account)?;
        let departure = Departure { role: change.old, title: self.conversation(id)?.title.clone() };
        let row = self
            .rows
            .members
            .get_mut(self.store, partition, key)?
            .ok_or(ReadError::Inconsistent("a member's row is missing"))?;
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
        row.set_departure((apply >= WITH_SETTINGS && change.new == Role::None).then_some(&departure));
        self.hash.row(&keys::member(partition, id, change.account), &row.encode(apply));
        Ok(())
    }

    /// Stores the row of an account that joins for the first time.
    pub(crate) fn put_new_member(&mut self, id: ConversationId, account: AccountId, row: MemberRow) {
        let (partition, apply) = (self.rows.partition, self.row.apply_version);
        self.hash.row(&keys::member(partition, id, account), &row.encode(apply));
        self.rows.members.put((id, account), row);
        self.append_row(keys::membership(partition, account, id), MembershipRow.encode(apply));
    }

    /// Returns the number of messages that an account has seen if its read position is `read`.
    /// `messages` is the number of messages up to there. The first apply version counts every
    /// event.
    fn seen(&self, read: Seq, messages: u64) -> u64 {
        if self.counts() { messages } else { read.0 }
    }

    fn hash_counts(&mut self, id: ConversationId, row: &ConversationRow) {
        self.hash.row(&id.0, &counts(row));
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

/// Returns whether the id can be an account's. 0 means no account, and `u64::MAX` is reserved as
/// the end of ranges.
pub(in crate::conversation) fn is_account(account: AccountId) -> bool {
    account.0 != 0 && account.0 != u64::MAX
}

fn is_role(role: Role) -> bool {
    role <= Role::Owner
}

fn count(members: &[(AccountId, Role)], such: impl Fn(Role) -> bool) -> u32 {
    members.iter().map(|(_, role)| u32::from(such(*role))).sum()
}

fn list(members: &[(AccountId, Role)]) -> List<MemberChange> {
    members.iter().map(|(account, role)| MemberChange { account: *account, role: *role }).collect()
}

/// Returns an event that the server creates for a request. Seq, message id and time are set later.
pub(in crate::conversation) fn system_event(kind: EventKind, author: AccountId, body: Vec<u8>) -> Event {
    Event {
        seq: Seq(0),
        message_id: MessageId(0),
        time_ms: 0,
        kind,
        author,
        device: DeviceId(0),
        writer: WriterId::default(),
        post_no: PostNo(0),
        refers_to: Seq(0),
        content_type: ContentType::System,
        crypto_epoch: 0,
        mentions: List::default(),
        body: Bytes::from(body),
        extensions: Extensions::default(),
    }
}
