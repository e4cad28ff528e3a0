//! The names, the avatar, the presence and the status of accounts.
//!
//! The server reports changes of watched accounts. Other names are loaded again when they are
//! needed and old. Names are in the store. Presence and status are only in memory.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{self, Event, Presence, SetProfile, Status};
use rove_protocol::registry::PostExtension;

use crate::accounts::look_alike::LookAlikes;
use crate::accounts::presence::PresenceTable;
use crate::client::Action;
use crate::client::io::Io;
use crate::files::AvatarId;
use crate::small;
use crate::storage::store::{AppInfo, Change, Fact, NameRow};
use crate::types::{AccountInfo, Profile, is_generated_handle};

/// How long a name is used before it is requested again. With 1 h, a group of 100 active members
/// causes less than two requests a minute.
const NAME_FRESH_MS: u64 = 3_600_000;
/// The wait before a name is requested again that the server has left out. The account may join a
/// shared group at any time; with 1 min, its messages cause no flood of requests.
const LEFT_OUT_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct Profiles {
    own: AccountId,
    names: BTreeMap<AccountId, AccountInfo>,
    /// Only for bots, and for the users of a backend.
    apps: BTreeMap<AccountId, AppInfo>,
    /// The accounts whose handles only look generated: in this run, their profiles had no user id.
    without_user_id: BTreeSet<AccountId>,
    /// True if the server's policy keeps users from changing their names.
    has_fixed_names: bool,
    look_alikes: LookAlikes,
    /// Until when each known name is fresh. No name is fresh after a start.
    fresh_until_ms: BTreeMap<AccountId, u64>,
    /// Accounts whose names have to be requested.
    nameless: BTreeSet<AccountId>,
    /// Accounts that the server has left out of an answer, and when they may be requested again.
    left_out: BTreeMap<AccountId, u64>,
    /// Accounts that were renamed, blocked or unblocked, so that the feeds must show them again.
    outdated: BTreeSet<AccountId>,
    watched: Vec<AccountId>,
    /// The watched accounts that were last sent in this session.
    sent_watched: Vec<AccountId>,
    /// The watched accounts whose changes the server reports in this session.
    followed: BTreeSet<AccountId>,
    /// The accounts whose profiles have to be requested.
    stale: BTreeSet<AccountId>,
    presence: PresenceTable,
    statuses: BTreeMap<AccountId, Status>,
}

impl Profiles {
    pub(crate) fn new(rows: Vec<NameRow>, has_fixed_names: bool) -> Self {
        let mut profiles = Self { has_fixed_names, ..Self::default() };
        let mut names = Vec::new();
        for NameRow { info, app } in rows {
            let info = info.or_named(app.user_id.as_deref());
            profiles.set_app_info(info.account, app);
            names.push(info);
        }
        profiles.look_alikes = LookAlikes::new(&names);
        profiles.names.extend(names.into_iter().map(|info| (info.account, info)));
        profiles
    }

    pub(crate) fn set_own(&mut self, account: AccountId) {
        self.own = account;
    }

    pub(crate) fn names(&self) -> &BTreeMap<AccountId, AccountInfo> {
        &self.names
    }

    pub(crate) fn info(&self, account: AccountId) -> AccountInfo {
        let unknown = AccountInfo { account, handle: String::new(), name: String::new(), avatar: None };
        self.names.get(&account).cloned().unwrap_or(unknown)
    }

    /// Returns the known account with this handle.
    pub(crate) fn with_handle(&self, handle: &str) -> Option<&AccountInfo> {
        let key = rove_text::handle_key(handle);
        let mut alike = self.look_alikes.like(handle).filter_map(|account| self.names.get(&account));
        alike.find(|info| !info.is_deleted() && rove_text::handle_key(&info.handle) == key)
    }

    pub(crate) fn is_bot(&self, account: AccountId) -> bool {
        self.apps.get(&account).is_some_and(|info| info.is_bot)
    }

    pub(crate) fn user_id(&self, account: AccountId) -> Option<&str> {
        self.apps.get(&account)?.user_id.as_deref()
    }

    /// Returns the user id of an account that goes by it, because its handle is generated.
    pub(crate) fn shown_user_id(&self, info: &AccountInfo) -> Option<&str> {
        if is_generated_handle(&info.handle) { self.user_id(info.account) } else { None }
    }

    /// Returns whether an account may go by a user id that the device does not have. Only a profile
    /// tells.
    pub(crate) fn lacks_user_id(&self, account: AccountId) -> bool {
        self.names.get(&account).is_some_and(|info| is_generated_handle(&info.handle))
            && self.user_id(account).is_none()
            && !self.without_user_id.contains(&account)
    }

    /// Takes the policy of a session. The store keeps it, so labels are the same at the next start.
    pub(crate) fn set_fixed_names(&mut self, io: &mut Io, are_fixed: bool) {
        if std::mem::replace(&mut self.has_fixed_names, are_fixed) != are_fixed {
            self.outdated.extend(self.apps.keys());
            io.write_fact(Fact::FixedNames(are_fixed));
        }
    }

    /// Returns whether that is a change.
    fn set_app_info(&mut self, account: AccountId, app: AppInfo) -> bool {
        let old = if app == AppInfo::default() { self.apps.remove(&account) } else { self.apps.insert(account, app) };
        old.as_ref() != self.apps.get(&account)
    }

    fn write(&self, io: &mut Io, info: AccountInfo) {
        io.write(Change::Name(NameRow { app: self.apps.get(&info.account).cloned().unwrap_or_default(), info }));
    }

    /// Returns the name to show. It is empty while it would need a handle that may be generated.
    pub(crate) fn label(&self, info: &AccountInfo) -> String {
        match self.shown_user_id(info) {
            Some(user_id) if info.name.is_empty() || info.name == user_id => user_id.to_owned(),
            // The backend has chosen the name, so no user can pose as another one.
            Some(_) if self.has_fixed_names => info.name.clone(),
            Some(user_id) => self.look_alikes.label(info, user_id),
            None if self.lacks_user_id(info.account) && self.look_alikes.misleads(info) => String::new(),
            None => self.look_alikes.label(info, &info.handle),
        }
    }

    pub(crate) fn presence(&self) -> &PresenceTable {
        &self.presence
    }

    pub(crate) fn status(&self, account: AccountId) -> Option<&Status> {
        self.statuses.get(&account)
    }

    pub(crate) fn is_left_out(&self, io: &Io, account: AccountId) -> bool {
        self.left_out.get(&account).is_some_and(|until_ms| io.now_ms() < *until_ms)
    }

    pub(crate) fn is_deleted(&self, account: AccountId) -> bool {
        self.names.get(&account).is_some_and(AccountInfo::is_deleted)
    }

    fn is_fresh(&self, io: &Io, account: AccountId) -> bool {
        self.fresh_until_ms.get(&account).is_some_and(|until_ms| io.now_ms() < *until_ms)
    }

    /// Requests an account's names, unless they are known and fresh.
    pub(crate) fn request_name(&mut self, io: &Io, account: AccountId) {
        if account.0 == 0 || self.is_fresh(io, account) || self.is_left_out(io, account) {
            return;
        }
        self.nameless.insert(account);
        if self.names.contains_key(&account) {
            // The old name is good enough if the request fails.
            self.fresh_until_ms.insert(account, io.now_ms() + NAME_FRESH_MS);
        }
    }

    pub(crate) fn needs_names(&self) -> bool {
        !self.nameless.is_empty()
    }

    /// Returns the accounts for the next request of names.
    pub(crate) fn take_nameless(&mut self, limit: usize) -> Vec<AccountId> {
        std::iter::from_fn(|| self.nameless.pop_first()).take(limit).collect()
    }

    /// Requests names again whose request has no answer.
    pub(crate) fn names_lost(&mut self, accounts: Vec<AccountId>) {
        self.nameless.extend(accounts);
    }

    /// Stores the names of an answer that has no avatars. It requests the avatars that are not
    /// fresh.
    pub(crate) fn take_accounts(&mut self, io: &mut Io, accounts: message::Accounts) {
        for info in accounts.accounts.into_vec().into_iter().map(AccountInfo::from) {
            let account = info.account;
            let is_fresh = self.is_fresh(io, account) && !self.nameless.contains(&account);
            let avatar = if info.is_deleted() { None } else { self.names.get(&account).and_then(|known| known.avatar) };
            self.store_name(io, AccountInfo { avatar, ..info });
            if !is_fresh {
                self.nameless.insert(account);
            }
        }
    }

    /// Remembers which of the requested accounts are still unknown.
    pub(crate) fn note_left_out(&mut self, io: &Io, requested: impl IntoIterator<Item = AccountId>) {
        let now_ms = io.now_ms();
        self.left_out.retain(|_, until_ms| now_ms < *until_ms);
        for account in requested.into_iter().filter(|account| !self.names.contains_key(account)) {
            self.nameless.remove(&account);
            self.left_out.insert(account, now_ms + LEFT_OUT_MS);
        }
    }

    pub(crate) fn forget_left_out(&mut self) {
        self.left_out.clear();
    }

    pub(crate) fn store_name(&mut self, io: &mut Io, info: AccountInfo) {
        let user_id = self.user_id(info.account);
        let info = info.or_named(user_id);
        self.nameless.remove(&info.account);
        self.fresh_until_ms.insert(info.account, io.now_ms() + NAME_FRESH_MS);
        // A replica that lags may still send the name of an erased account.
        if self.names.get(&info.account) == Some(&info) || self.is_deleted(info.account) {
            return;
        }
        if !info.name.is_empty() && !info.is_deleted() {
            // The name may look like the user's own.
            self.request_name(io, self.own);
        }
        let old = self.names.insert(info.account, info.clone());
        self.outdated.extend(self.look_alikes.replace(old.as_ref(), &info));
        self.outdated.insert(info.account);
        if info.is_deleted() {
            self.apps.remove(&info.account);
        }
        self.write(io, info);
    }

    /// Stores a result of a search for people. It is no whole profile, so it makes no name fresh.
    pub(crate) fn store_found(&mut self, io: &mut Io, info: AccountInfo) {
        let account = info.account;
        let fresh_until_ms = self.fresh_until_ms.get(&account).copied();
        let is_wanted = self.nameless.contains(&account);
        self.store_name(io, info);
        self.fresh_until_ms.insert(account, fresh_until_ms.unwrap_or(0));
        if is_wanted {
            self.nameless.insert(account);
        }
    }

    /// Stores profiles, without their statuses.
    pub(crate) fn store_profiles(&mut self, io: &mut Io, profiles: message::Profiles) {
        for (Profile { info, is_bot, .. }, user_id) in Profile::with_user_ids(profiles) {
            let account = info.account;
            if user_id.is_none() && is_generated_handle(&info.handle) && self.without_user_id.insert(account) {
                self.outdated.insert(account);
            }
            self.store_name(io, info);
            if !self.is_deleted(account) && self.set_app_info(account, AppInfo { is_bot, user_id }) {
                self.outdated.insert(account);
                self.write(io, self.info(account));
            }
        }
    }

    pub(crate) fn show_again(&mut self, account: AccountId) {
        self.outdated.insert(account);
    }

    pub(crate) fn is_outdated(&self, account: AccountId) -> bool {
        self.outdated.contains(&account)
    }

    pub(crate) fn take_outdated(&mut self) -> Option<BTreeSet<AccountId>> {
        (!self.outdated.is_empty()).then(|| std::mem::take(&mut self.outdated))
    }

    /// Shows the account's new avatar at once. The server's report of the change may come later.
    pub(crate) fn avatar_changed(&mut self, io: &mut Io, avatar: Option<AvatarId>) {
        match self.names.get(&self.own) {
            Some(info) => self.store_name(io, AccountInfo { avatar, ..info.clone() }),
            None => self.request_name(io, self.own),
        }
    }

    /// Shows the account's new name or status at once, like a new avatar.
    pub(crate) fn own_changed(&mut self, io: &mut Io, set: SetProfile) {
        if let (Some(name), Some(info)) = (set.name, self.names.get(&self.own)) {
            self.store_name(io, AccountInfo { name, ..info.clone() });
        }
        if let Some(status) = set.status {
            self.set_status(self.own, Some(status).filter(|status| !status.text.is_empty()));
            io.act(Action::PresenceUpdated);
        }
    }

    fn set_status(&mut self, account: AccountId, status: Option<Status>) {
        let status = if self.watched.contains(&account) { status } else { None };
        match status {
            Some(status) => self.statuses.insert(account, status),
            None => self.statuses.remove(&account),
        };
    }

    /// Forgets all names, and requests them again. After a restore, an erased account may be back,
    /// and the handle of a lost account may belong to another one.
    pub(crate) fn forget_names(&mut self) {
        self.nameless.extend(std::mem::take(&mut self.names).into_keys());
        self.left_out.clear();
        self.apps.clear();
        self.without_user_id.clear();
        self.look_alikes.clear();
        self.fresh_until_ms.clear();
    }

    /// Replaces the stored names with the present ones.
    pub(crate) fn store_names(&self, io: &mut Io) {
        io.write(Change::ForgetNames);
        for info in self.names.values() {
            self.write(io, info.clone());
        }
    }

    pub(crate) fn watch(&mut self, io: &mut Io, mut accounts: Vec<AccountId>) {
        small::sort_short(&mut accounts, |account| *account);
        accounts.dedup();
        self.presence.retain(&accounts);
        self.followed.retain(|account| accounts.contains(account));
        self.statuses.retain(|account, _| accounts.contains(account));
        self.watched = accounts;
        io.act(Action::PresenceUpdated);
    }

    pub(crate) fn is_watch_sent(&self) -> bool {
        self.sent_watched == self.watched
    }

    /// Returns the watched accounts for a request.
    pub(crate) fn send_watch(&mut self) -> &[AccountId] {
        self.sent_watched.clone_from(&self.watched);
        &self.watched
    }

    /// Records that the server has accepted the present set of watched accounts.
    pub(crate) fn follow(&mut self) {
        self.stale.extend(self.watched.iter().filter(|account| self.followed.insert(**account)));
    }

    pub(crate) fn session_began(&mut self) {
        self.presence.new_session();
    }

    pub(crate) fn session_over(&mut self) {
        self.sent_watched.clear();
        self.followed.clear();
        self.stale.clear();
    }

    pub(crate) fn presence_received(&mut self, io: &mut Io, messages: &[Presence]) {
        if self.presence.datagram(messages) {
            io.act(Action::PresenceUpdated);
        }
    }

    pub(crate) fn changed(&mut self, changed: &message::ProfilesChanged) {
        let is_wanted = |account: &AccountId| *account == self.own || self.watched.contains(account);
        self.stale.extend(changed.accounts.iter().map(|one| one.account).filter(is_wanted));
    }

    pub(crate) fn needs_profiles(&self) -> bool {
        !self.stale.is_empty()
    }

    /// Returns the accounts for the next request of profiles.
    pub(crate) fn take_stale(&mut self) -> Vec<AccountId> {
        std::iter::from_fn(|| self.stale.pop_first()).take(limits::PROFILES_WITH_IDS).collect()
    }

    pub(crate) fn take_profiles(&mut self, io: &mut Io, profiles: message::Profiles) {
        for profile in profiles.profiles.iter() {
            self.set_status(profile.account, profile.status.clone());
        }
        self.store_profiles(io, profiles);
        io.act(Action::PresenceUpdated);
    }

    /// Removes each status at its end.
    pub(crate) fn end_statuses(&mut self, io: &mut Io) {
        let before = self.statuses.len();
        let wall_ms = io.wall_ms();
        self.statuses.retain(|_, status| !status.has_ended(wall_ms));
        if self.statuses.len() < before {
            io.act(Action::PresenceUpdated);
        }
        if let Some(left_ms) = self.statuses.values().filter_map(|status| status.until_ms.checked_sub(wall_ms)).min() {
            // Another account has chosen the time, which may be too late for a timer.
            io.wake_at(io.now_ms() + left_ms.min(u32::MAX.into()));
        }
    }

    /// Requests the names that an event's item shows.
    pub(crate) fn request_names(&mut self, io: &Io, event: &Event) {
        self.request_name(io, event.author);
        let me = self.own;
        for mention in event.mentions.iter().filter(|mention| mention.account != me) {
            self.request_name(io, mention.account);
        }
    }

    /// Requests the names that the edits among these events mention.
    pub(crate) fn request_edited_names(&mut self, io: &Io, references: &[Event]) {
        for edit in references.iter().filter(|event| event.extensions.has(PostExtension::Mentions)) {
            self.request_names(io, edit);
        }
    }
}
