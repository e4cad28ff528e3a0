//! Applies changes of a conversation's settings.
//!
//! The conversation's row has the present values. A setting without a rule here is stored as it is,
//! so a new one needs only its line in the registry.

use rove_protocol::extension::Extensions;
use rove_protocol::file::{FileKey, GroupPicture};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Field, JoinLink, Right, Settings, SettingsChanged};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, EventKind, PostExtension, Role, Setting};
use rove_protocol::wire::Wire as _;

use super::Membership;
use crate::apply_version::{
    SECOND_RELEASE, WITH_BACKENDS, WITH_ENCRYPTION, WITH_OVERSIGHT, WITH_SHARED_HISTORY, WITH_TEAMS,
};
use crate::command::{Actor, ConversationOutcome, FileCheck};
use crate::conversation::encryption::Rosters;
use crate::conversation::erasure::Eraser;
use crate::conversation::files::Files;
use crate::conversation::state::{End, advance, decoded, failed, system_event};
use crate::conversation::{ConversationRow, MemberRow, ReadError, Standing};
use crate::store::StateRead;
use crate::versioned::RowField;

impl ConversationRow {
    /// Returns all settings except the title, including the secret of the link.
    pub fn settings(&self) -> Settings {
        Settings { fields: self.settings.iter().map(Field::from).collect() }
    }

    /// Returns the seconds after which new messages disappear. Preservation overrides the setting.
    pub fn keep_s(&self) -> Option<u64> {
        if self.is_preserved() { None } else { self.settings().keep_s() }
    }

    /// Returns the settings that a member may see. The member can read each of their pins.
    pub fn settings_for(&self, member: &MemberRow) -> Settings {
        let fields =
            member.settings_before_block().as_ref().unwrap_or(&self.settings).iter().map(Field::from).collect();
        let mut settings = Settings { fields };
        if !self.allows(Right::Add, member.role) {
            settings.set(Setting::Link.to_default());
        }
        let mut pins = settings.pins();
        pins.retain(|pin| member.may_see(*pin));
        settings.set_pins(&pins);
        settings.set_shares_history(self.shares_history());
        settings.set(self.encrypted_setting());
        settings.set(Settings::open_field(self.is_open()));
        settings.set(Setting::Key.to_text(&self.app_key().unwrap_or_default()));
        settings
            .set(member.handover().map_or_else(|| Setting::Handover.to_default(), |seq| Setting::Handover.to(&seq)));
        if self.is_preserved() {
            settings.set(Setting::Preserve.to(&true));
            settings.set(Setting::Keep.to_default());
        } else {
            settings.set(Setting::Preserve.to_default());
        }
        settings
    }

    fn encrypted_setting(&self) -> Field {
        if self.is_encrypted() { Setting::Encrypted.to(&true) } else { Setting::Encrypted.to_default() }
    }

    /// Returns whether a change agrees with the rules of encryption. It never ends, a group chooses
    /// it at its creation, and new members of an encrypted group cannot open its history. Its
    /// members choose who gets the keys, so it is not open to everybody.
    fn fits_encryption(&self, field: &Field, apply: u16) -> bool {
        if is_encryption(Setting(field.id), apply) {
            return field.value[..] == [1] && (self.is_encrypted() || self.kind == ConversationKind::Direct);
        }
        let admits_readers = field.id == Setting::History.0 || is_open(Setting(field.id), apply);
        !self.is_encrypted() || !admits_readers || field.value.is_empty()
    }

    /// Returns the title that an account may see: for a former member, that of its departure.
    pub fn title_for(&self, member: &MemberRow) -> String {
        let departure = if matches!(member.standing, Standing::Invited { .. }) { None } else { member.departure() };
        departure.map_or_else(|| self.title.clone(), |departure| departure.title)
    }

    pub fn allows(&self, right: Right, role: Role) -> bool {
        self.settings().allows(right, role, self.kind, self.member_count)
    }

    pub(in crate::conversation) fn store_settings(&mut self, settings: &Settings) {
        self.settings = settings.fields.iter().map(RowField::from).collect();
    }

    fn may_set(&self, account: AccountId, role: Role, field: &Field, apply: u16) -> bool {
        let setting = Setting(field.id);
        let is_for_backend =
            apply >= WITH_OVERSIGHT && matches!(setting, Setting::Preserve | Setting::Key | Setting::Handover);
        let loses_evidence = matches!(setting, Setting::Keep | Setting::Encrypted) && self.is_preserved();
        let leaves_backend = is_open(setting, apply) && self.backend().is_some();
        if is_for_backend || loses_evidence || leaves_backend {
            return false;
        }
        if self.kind == ConversationKind::Direct {
            // The first message of a request can be encrypted too.
            if is_encryption(setting, apply) {
                return !self.is_blocked_by(account);
            }
            let is_wanted = self.asker().is_none() && !self.is_blocked_by(account);
            return is_wanted && matches!(setting, Setting::Pin | Setting::Unpin | Setting::Keep);
        }
        match right_of(setting) {
            Some(right) => {
                let is_for_owners = Role::from_bytes(&field.value) == Some(Role::Owner);
                role.may_manage() && self.allows(right, role) && (role == Role::Owner || !is_for_owners)
            }
            None if setting == Setting::Link || is_switch(setting, apply) => {
                role.may_manage() && self.allows(Right::Add, role)
            }
            None => self.allows(Right::Edit, role) && (role.may_manage() || !is_data(setting, apply)),
        }
    }
}

/// The settings while a request changes them.
#[derive(Clone, PartialEq)]
pub(crate) struct SettingValues {
    pub(crate) title: String,
    pub(crate) settings: Settings,
}

impl SettingValues {
    /// Makes one change. Returns it as the event shows it.
    pub(crate) fn change(&mut self, field: Field, apply: u16) -> Result<Field, ErrorCode> {
        const INVALID: ErrorCode = ErrorCode::InvalidArgument;
        let setting = Setting(field.id);
        let value = &field.value;
        let text = |limit| std::str::from_utf8(value).ok().filter(|text| text.len() <= limit).ok_or(INVALID);
        match setting {
            Setting::Title => text(limits::TITLE)?.clone_into(&mut self.title),
            Setting::Pin | Setting::Unpin => {
                self.pin(Seq::from_bytes(value).ok_or(INVALID)?, setting == Setting::Pin)?;
            }
            _ if value.is_empty() => self.settings.set(field.clone()),
            Setting::Link => {
                let link = JoinLink::from_bytes(value).filter(|link| link.secret != [0; 16]).ok_or(INVALID)?;
                // A repeated request must not give the link its uses back.
                let used = self.settings.link().filter(|old| old.secret == link.secret).map_or(0, |old| old.used);
                self.settings.set(setting.to(&JoinLink { used, ..link }));
                return Ok(setting.to(&JoinLink { secret: [0; 16], used, ..link }));
            }
            Setting::Picture => {
                let picture = GroupPicture::decode_body(value.clone()).map_err(|_| INVALID)?;
                self.settings.set(setting.to(&picture));
                // The event stays for ever, but the key must end with the picture.
                return Ok(setting.to(&GroupPicture { key: FileKey::default(), ..picture }));
            }
            _ if is_switch(setting, apply) && bool::from_bytes(value) != Some(true) => return Err(INVALID),
            _ if is_data(setting, apply) && value.len() > limits::OTHER_SETTINGS_BYTES => {
                return Err(ErrorCode::LimitExceeded);
            }
            Setting::Topic if text(limits::TOPIC).is_err() => return Err(INVALID),
            Setting::Keep if u64::from_bytes(value).is_none_or(|seconds| seconds == 0) => return Err(INVALID),
            _ if right_of(setting).is_some() && !Role::from_bytes(value).is_some_and(Role::may_post) => {
                return Err(INVALID);
            }
            _ => self.settings.set(field.clone()),
        }
        Ok(field)
    }

    fn pin(&mut self, seq: Seq, is_pinned: bool) -> Result<(), ErrorCode> {
        let mut pins = self.settings.pins();
        pins.retain(|pin| is_pinned || *pin != seq);
        if is_pinned && !pins.contains(&seq) {
            pins.push(seq);
        }
        self.settings.set_pins(&pins);
        if pins.len() <= limits::PINS { Ok(()) } else { Err(ErrorCode::LimitExceeded) }
    }

    /// Returns whether the settings without a rule are within their limits. They have limits of
    /// their own, so that a member cannot use up the room for rights and the link.
    fn fit(&self, apply: u16) -> bool {
        let free = self.settings.fields.iter().filter(|field| !has_rule(Setting(field.id), apply));
        let (count, bytes) = free.fold((0, 0), |(count, bytes), field| (count + 1, bytes + field.value.len()));
        count <= limits::OTHER_SETTINGS && bytes <= limits::OTHER_SETTINGS_BYTES
    }
}

fn has_rule(setting: Setting, apply: u16) -> bool {
    matches!(setting, Setting::Topic | Setting::Pin | Setting::Link | Setting::Keep)
        || right_of(setting).is_some()
        || is_switch(setting, apply)
        || is_encryption(setting, apply)
        || is_data(setting, apply)
}

/// Apps trust the data of a group, so ordinary members never change it.
fn is_data(setting: Setting, apply: u16) -> bool {
    setting == Setting::Data && apply >= WITH_BACKENDS
}

fn is_encryption(setting: Setting, apply: u16) -> bool {
    setting == Setting::Encrypted && apply >= WITH_ENCRYPTION
}

fn is_open(setting: Setting, apply: u16) -> bool {
    setting == Setting::Open && apply >= WITH_TEAMS
}

/// Returns whether a setting is one of the two that decide what new members get. Earlier apply
/// versions treat them like unknown ones.
fn is_switch(setting: Setting, apply: u16) -> bool {
    (setting == Setting::History && apply >= WITH_SHARED_HISTORY) || is_open(setting, apply)
}

fn right_of(setting: Setting) -> Option<Right> {
    Right::ALL.into_iter().find(|right| right.setting() == setting)
}

impl<S: StateRead> Membership<'_, '_, S> {
    pub(crate) fn change_settings(
        &mut self,
        actor: Actor,
        id: ConversationId,
        changes: &[RowField],
        check: Option<FileCheck>,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        if let Err(code) = self.tx.end_for_member(id, actor.account)? {
            return Ok(failed(code));
        }
        let role = self.tx.member_mut(id, actor.account)?.role;
        let row = self.tx.conversation(id)?.clone();
        let mut values = SettingValues { title: row.title.clone(), settings: row.settings() };
        let apply = self.tx.version();
        if apply >= WITH_SHARED_HISTORY {
            values.settings.set_shares_history(row.shares_history());
        }
        if apply >= WITH_ENCRYPTION {
            values.settings.set(row.encrypted_setting());
        }
        if apply >= WITH_TEAMS {
            values.settings.set(Settings::open_field(row.is_open()));
        }
        let mut made = Vec::new();
        for field in changes.iter().map(Field::from) {
            if !row.may_set(actor.account, role, &field, apply) {
                return Ok(failed(ErrorCode::Forbidden));
            }
            let is_wrong_pin = field.id == Setting::Pin.0 && !self.can_pin(id, actor.account, &field)?;
            if is_wrong_pin || !row.fits_encryption(&field, apply) {
                return Ok(failed(ErrorCode::InvalidArgument));
            }
            let before = values.clone();
            match values.change(field, apply) {
                Ok(_) if !values.fit(apply) => return Ok(failed(ErrorCode::LimitExceeded)),
                Ok(shown) => made.extend((values != before).then_some(shown)),
                Err(code) => return Ok(failed(code)),
            }
        }
        let encrypts = apply >= WITH_ENCRYPTION && values.settings.is_encrypted() && !row.is_encrypted();
        if encrypts
            && let Some(code) = Rosters::new(self.tx, self.rosters).entry_refusal(row.member_count, row.peers)?
        {
            return Ok(failed(code));
        }
        if let Some(code) = Files::new(self.tx).replace_picture(id, actor.account, &values.settings, check)? {
            return Ok(failed(code));
        }
        if !made.is_empty() {
            self.commit_settings(actor.account, id, values, made)?;
        }
        if encrypts {
            Rosters::new(self.tx, self.rosters).encrypt(id, row.peers.to_vec())?;
        }
        Ok(ConversationOutcome::Done)
    }

    fn can_pin(&mut self, id: ConversationId, account: AccountId, field: &Field) -> Result<bool, ReadError> {
        let head = self.tx.conversation(id)?.head;
        let member = self.tx.member_mut(id, account)?;
        let Some(seq) = Seq::from_bytes(&field.value).filter(|seq| *seq <= head && member.may_see(*seq)) else {
            return Ok(false);
        };
        let event = decoded(&self.tx.event(id, seq)?)?;
        Ok(event.kind == EventKind::Message && event.content_type != ContentType::Erased)
    }

    /// Appends the event and changes the row. The event fits into a frame, because no value has
    /// more than 512 bytes.
    pub(crate) fn commit_settings(
        &mut self,
        author: AccountId,
        id: ConversationId,
        SettingValues { title, settings }: SettingValues,
        made: Vec<Field>,
    ) -> Result<(), ReadError> {
        let sets_link = made.iter().any(|field| field.id == Setting::Link.0);
        let sets_open = made.iter().any(|field| is_open(Setting(field.id), self.tx.version()));
        let is_listed = if sets_open { settings.is_open() } else { self.tx.conversation(id)?.is_open() };
        let mut extensions = Extensions::default();
        if made.iter().any(|field| field.id != Setting::Title.0) {
            extensions = extensions.with(PostExtension::Settings.0, Settings { fields: made.into() }.to_bytes());
        }
        let body = SettingsChanged { title: title.clone() }.encode_body();
        let end = End::of(self.tx.conversation(id)?);
        let draft =
            self.tx.draft(id, end, Event { extensions, ..system_event(EventKind::SettingsChanged, author, body) });
        let time_ms = self.tx.time_ms();
        let has_history = self.tx.version() >= WITH_SHARED_HISTORY;
        self.tx.change_conversation(id, |row| {
            advance(row, &draft, time_ms, true);
            row.title = title;
            if sets_link {
                row.link_author = author;
            }
            if has_history {
                row.share_history(settings.shares_history(), row.head);
            }
            row.store_settings(&settings);
        })?;
        self.tx.append(id, draft)?;
        self.set_open(id, is_listed)
    }

    /// Saves the settings when a block begins, and restores them when it ends. So the changes of a
    /// blocked account have no effect. A refusal would reveal the block.
    pub(super) fn shield_settings(
        &mut self,
        id: ConversationId,
        blocker: AccountId,
        blocked: bool,
    ) -> Result<(), ReadError> {
        if self.tx.version() < SECOND_RELEASE {
            return Ok(());
        }
        let present = self.tx.conversation(id)?.settings.clone();
        let member = self.tx.member_mut(id, blocker)?;
        let before = member.settings_before_block().unwrap_or_default();
        member.set_settings_before_block(blocked.then_some(&present));
        if blocked || before == present {
            return Ok(());
        }
        self.tx.shared_change(id, |row| row.settings = before)?;
        for seq in self.tx.conversation(id)?.settings().pins() {
            if !self.can_pin(id, blocker, &Setting::Pin.to(&seq))? {
                Eraser::new(self.tx).unpin(id, seq)?;
            }
        }
        Ok(())
    }
}
