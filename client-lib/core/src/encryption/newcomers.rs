//! The members whom others have added to a group since the account last wrote there.
//!
//! A device trusts the readers of its first tree. But the account's other devices may be asking the
//! user about some of them, so a new device finds those in the timeline, and asks too.

use rove_protocol::ids::{AccountId, PostNo};
use rove_protocol::message::{Body as _, Event, MembersChanged};
use rove_protocol::registry::{EventKind, PostExtension, Role};

use super::keyring::{Many, stored};
use super::news::insert;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Newcomers {
    /// False from the account's join until the next message or commit. No device has had a tree
    /// before that, so nobody was new.
    is_in_use: bool,
    /// True if the events reach back to the account's last post or its join, or if there are no
    /// older ones to get.
    pub(crate) is_complete: bool,
    accounts: Many<AccountId>,
}
stored!(Newcomers { is_in_use, is_complete, accounts });

impl Newcomers {
    /// Takes the next event of the group.
    pub(crate) fn follow(&mut self, me: AccountId, event: &Event) {
        // A post or a commit that the device cannot open has lost its kind.
        let is_post = event.post_no > PostNo(0);
        self.is_in_use |= is_post || matches!(event.kind, EventKind::Commit | EventKind::Void);
        if is_post && event.author == me {
            self.accounts.0.clear();
            self.is_complete = true;
        }
        self.is_complete |= event.kind == EventKind::Created;
        if event.kind != EventKind::MembersChanged || event.extensions.has(PostExtension::RolesChanged) {
            return;
        }
        let Ok(MembersChanged { changes }) = MembersChanged::decode_body(event.body.clone()) else { return };
        if changes.iter().any(|change| change.account == me) {
            *self = Self { is_complete: true, ..Self::default() };
        }
        if self.is_in_use && event.author != me {
            let added = changes.iter().filter(|change| change.role != Role::None);
            added.for_each(|change| insert(&mut self.accounts, change.account));
        }
    }

    /// Adds the result of other events of the same group.
    pub(super) fn merge(&mut self, other: Self) {
        self.is_in_use |= other.is_in_use;
        self.is_complete |= other.is_complete;
        other.accounts.0.into_iter().for_each(|account| insert(&mut self.accounts, account));
    }

    pub(super) fn retain(&mut self, stays: impl Fn(AccountId) -> bool) {
        self.accounts.0.retain(|account| stays(*account));
    }

    pub(super) fn contains(&self, account: AccountId) -> bool {
        self.accounts.0.contains(&account)
    }
}
