//! Applies the commands of a backend.
//!
//! A group with a key is an ordinary group that the backend owns. Its members get no invitations.
//! No command here reads the other conversations of the backend.

use std::collections::BTreeSet;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Event, Field, Right};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, EventKind, Role, Setting};

use super::encryption::RosterNumbers;
use super::membership::{Membership, SettingValues, is_account};
use super::posts::Messages;
use super::state::{End, Transaction, advance, decoded, failed, system_event};
use super::{ConversationRow, MemberRow, ReadError, Tags};
use crate::command::app::{AppChange, AppGroup, Oversight};
use crate::command::{Actor, ConversationOutcome};
use crate::store::StateRead;

/// The settings of [`AppGroup`] beside the rights. The others need checks of events, files or keys.
const SETTINGS: [Setting; 5] = [Setting::Title, Setting::Topic, Setting::Data, Setting::History, Setting::Keep];

impl ConversationRow {
    /// Returns whether the account is the backend that has created this group.
    pub(super) fn is_controlled_by(&self, account: AccountId) -> bool {
        self.backend() == Some(account) && self.app_key().is_some()
    }
}

/// Checks a request. Returns the new settings, and the changes that are not in effect yet.
fn plan(
    row: &ConversationRow,
    backend: AccountId,
    group: &AppGroup,
    apply: u16,
) -> Result<(SettingValues, Vec<Field>), ErrorCode> {
    if group.members.len() > limits::MEMBERS_PER_REQUEST || group.settings.len() > limits::SETTINGS {
        return Err(ErrorCode::LimitExceeded);
    }
    let mut seen = BTreeSet::from([backend]);
    if !group.members.iter().all(|(account, role)| is_account(*account) && *role < Role::Owner && seen.insert(*account))
    {
        return Err(ErrorCode::InvalidArgument);
    }
    let mut values = SettingValues { title: row.title.clone(), settings: row.settings() };
    let mut made = Vec::new();
    for field in group.settings.iter().map(Field::from) {
        if !SETTINGS.into_iter().chain(Right::ALL.map(Right::setting)).any(|setting| setting.0 == field.id) {
            return Err(ErrorCode::InvalidArgument);
        }
        let before = values.clone();
        let shown = values.change(field, apply)?;
        made.extend((values != before).then_some(shown));
    }
    Ok((values, made))
}

/// Turns the request of a backend into changes of members, settings and messages.
pub(crate) struct AppGroups<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
    rosters: &'t mut RosterNumbers,
    /// The backend of the user whose command may create a conversation.
    creates_for: Option<AccountId>,
}

impl<'t, 'a, S: StateRead> AppGroups<'t, 'a, S> {
    pub(crate) fn new(
        tx: &'t mut Transaction<'a, S>,
        rosters: &'t mut RosterNumbers,
        creates_for: Option<AccountId>,
    ) -> Self {
        Self { tx, rosters, creates_for }
    }

    pub(crate) fn change_for_app(&mut self, actor: Actor, change: AppChange) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let mut id = change.conversation(actor.account);
        if change.has_key() {
            let first = self.tx.find_conversation(id)?;
            id = first.and_then(ConversationRow::successor).unwrap_or(id);
        }
        let row = self.tx.find_conversation(id)?.cloned();
        let is_taken = row.is_some();
        match (change, row.filter(|row| row.backend() == Some(actor.account) && !row.is_deleted())) {
            (AppChange::PutWith(_, oversight) | AppChange::Oversee { oversight, .. }, _) if !oversight.is_valid() => {
                Ok(failed(ErrorCode::InvalidArgument))
            }
            (AppChange::PutWith(group, oversight), _) => {
                let outcome = self.change_for_app(actor, AppChange::Put(group))?;
                if !matches!(outcome, ConversationOutcome::Failed(_)) {
                    self.oversee(id, oversight)?;
                }
                Ok(outcome)
            }
            (AppChange::Put(group), Some(row)) => self.update_for_app(actor, id, &row, *group),
            (AppChange::Put(group), None) if group.may_create && !is_taken => {
                self.create_for_app(actor.account, id, *group)
            }
            (AppChange::DeleteMessage { seq, .. }, Some(row)) => self.delete_for_app(actor, id, End::of(&row), seq),
            // The timers of encrypted messages are sealed.
            (AppChange::Oversee { oversight, .. }, Some(row))
                if oversight.preserve == Some(true) && row.is_encrypted() =>
            {
                Ok(failed(ErrorCode::WrongEpoch))
            }
            (AppChange::Oversee { oversight, .. }, Some(_)) => {
                self.oversee(id, oversight).map(|()| ConversationOutcome::Done)
            }
            (AppChange::HandOver { account, role, .. }, Some(row)) => self.hand_over(actor, id, &row, (account, role)),
            (AppChange::Withdraw { account, .. }, Some(row)) => self.withdraw(actor, id, &row, account),
            (_, None) => Ok(failed(ErrorCode::NotFound)),
        }
    }

    fn oversee(&mut self, id: ConversationId, Oversight { tags, preserve }: Oversight) -> Result<(), ReadError> {
        let row = self.tx.conversation(id)?.clone();
        if let Some(preserve) = preserve.filter(|preserve| *preserve != row.is_preserved()) {
            self.tx.shared_change(id, |row| row.set_preserved(preserve))?;
        }
        let Some(names) = tags else { return Ok(()) };
        if names.is_empty() {
            return self.tx.index_tags(id, None);
        }
        let time_ms = match row.tags() {
            Some(tags) => tags.time_ms,
            None => decoded(&self.tx.event(id, row.last_message.max(Seq(1)))?)?.time_ms,
        };
        self.tx.index_tags(id, Some(&Tags { names, time_ms }))
    }

    fn set_role(
        &mut self,
        actor: Actor,
        id: ConversationId,
        row: &ConversationRow,
        member: (AccountId, Role),
    ) -> Result<ConversationOutcome, ReadError> {
        self.update_for_app(actor, id, row, AppGroup { members: vec![member], ..AppGroup::default() })
    }

    /// Only a join changes the read position, so a repeat makes nothing unread again.
    fn hand_over(
        &mut self,
        actor: Actor,
        id: ConversationId,
        row: &ConversationRow,
        (account, role): (AccountId, Role),
    ) -> Result<ConversationOutcome, ReadError> {
        // An account that could see all has read up to its departure. `None` if it is a member.
        let read_of = |member: &MemberRow| member.left.map(|left| if member.has_had_all() { left } else { Seq(0) });
        let read = self.tx.find_member(id, account)?.map_or(Some(Seq(0)), read_of);
        let outcome = self.set_role(actor, id, row, (account, role))?;
        let Some(read) = read else { return Ok(outcome) };
        if outcome != ConversationOutcome::Done || role == Role::None {
            return Ok(outcome);
        }
        let seen = if read == Seq(0) { 0 } else { self.tx.event(id, read)?.messages(read) };
        self.tx.own_change(id, account, |member| {
            member.set_shared(&[(Seq(1), row.head)]);
            member.set_handover();
            member.read = read;
            member.seen = seen;
        })
    }

    fn withdraw(
        &mut self,
        actor: Actor,
        id: ConversationId,
        row: &ConversationRow,
        account: AccountId,
    ) -> Result<ConversationOutcome, ReadError> {
        let outcome = self.set_role(actor, id, row, (account, Role::None))?;
        if outcome == ConversationOutcome::Done {
            self.membership().hide_group(id, account)?;
        }
        Ok(outcome)
    }

    /// The first settings have no event, so the timeline begins without notices about them.
    fn create_for_app(
        &mut self,
        backend: AccountId,
        id: ConversationId,
        group: AppGroup,
    ) -> Result<ConversationOutcome, ReadError> {
        let mut row = ConversationRow::empty(ConversationKind::Group, [AccountId(0); 2]);
        let SettingValues { title, settings } = match plan(&row, backend, &group, self.tx.version()) {
            Ok((values, _)) => values,
            Err(code) => return Ok(failed(code)),
        };
        row.title = title;
        row.store_settings(&settings);
        row.share_history(settings.shares_history(), Seq(1));
        row.set_backend(backend, Some(&group.key));
        let others = group.members.into_iter().filter(|(_, role)| *role != Role::None);
        self.membership().create(id, backend, row, std::iter::once((backend, Role::Owner)).chain(others).collect())?;
        Ok(ConversationOutcome::Conversation(id))
    }

    /// Members leave first, so they do not learn the new settings. Members join last, so the new
    /// setting for the history holds for them.
    fn update_for_app(
        &mut self,
        actor: Actor,
        id: ConversationId,
        row: &ConversationRow,
        group: AppGroup,
    ) -> Result<ConversationOutcome, ReadError> {
        let (values, made) = match plan(row, actor.account, &group, self.tx.version()) {
            Ok(planned) => planned,
            Err(code) => return Ok(failed(code)),
        };
        if self.tx.find_member(id, actor.account)?.is_none_or(|own| own.role != Role::Owner) {
            return Ok(failed(ErrorCode::Forbidden));
        }
        let mut count = i64::from(row.member_count);
        for (account, role) in &group.members {
            let is_member = self.tx.find_member(id, *account)?.is_some_and(MemberRow::is_member);
            count += i64::from(*role != Role::None) - i64::from(is_member);
        }
        if count > i64::from(limits::MEMBERS) {
            return Ok(failed(ErrorCode::TooManyMembers));
        }
        // After these checks, an owner of a plain group is refused no change of its members.
        let (leaving, staying): (Vec<_>, Vec<_>) = group.members.into_iter().partition(|(_, role)| *role == Role::None);
        if !leaving.is_empty() {
            self.membership().change_members(actor, id, leaving, None)?;
        }
        if !made.is_empty() {
            self.membership().commit_settings(actor.account, id, values, made)?;
        }
        if !staying.is_empty() {
            self.membership().change_members(actor, id, staying, None)?;
        }
        Ok(ConversationOutcome::Done)
    }

    pub(crate) fn remove_message(&mut self, id: ConversationId, seq: Seq) -> Result<ConversationOutcome, ReadError> {
        let operator = Actor { account: AccountId(0), device: rove_protocol::ids::DeviceId(0) };
        match self.tx.find_conversation(id)? {
            None => Ok(failed(ErrorCode::NotFound)),
            Some(row) if row.is_deleted() => Ok(ConversationOutcome::Done),
            Some(row) => {
                let end = End::of(row);
                self.delete_for_app(operator, id, end, seq)
            }
        }
    }

    fn delete_for_app(
        &mut self,
        actor: Actor,
        id: ConversationId,
        end: End,
        seq: Seq,
    ) -> Result<ConversationOutcome, ReadError> {
        let target = self.tx.find_event(id, seq)?.as_ref().map(decoded).transpose()?;
        let Some(message) = target.filter(|event| event.kind == EventKind::Message) else {
            return Ok(failed(ErrorCode::NotFound));
        };
        if message.content_type == ContentType::Erased {
            return Ok(ConversationOutcome::Done);
        }
        let event = system_event(EventKind::Deletion, actor.account, Vec::new());
        let event = Event { device: actor.device, refers_to: seq, content_type: ContentType::None, ..event };
        let draft = self.tx.draft(id, end, event);
        let time_ms = self.tx.time_ms();
        self.tx.change_conversation(id, |row| advance(row, &draft, time_ms, true))?;
        self.tx.append(id, draft)?;
        Messages::new(self.tx).refer(id, EventKind::Deletion, seq, end.head.next())?;
        Ok(ConversationOutcome::Done)
    }

    fn membership(&mut self) -> Membership<'_, 'a, S> {
        Membership::new(self.tx, self.rosters, self.creates_for)
    }
}
