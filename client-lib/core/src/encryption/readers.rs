//! Who can read a conversation, by the device's own trees and not by the server's word.
//!
//! The list outlives a tree. So an account that returns with its identity after a login or a
//! restart is no news, and every other one is.

use bytes::Bytes;
use rove_mls_api::Leaf;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Event, MemberChange};
use rove_protocol::registry::Role;

use super::keyring::{Many, Row, stored};
use super::newcomers::Newcomers;
use super::news::{Notices, insert};
use super::{EncryptionNotice, Keyring, PublicKey};

/// With more readers, the device forgets those outside of the tree: twice the largest group.
const KNOWN: usize = 200;

/// Who can open the messages that this device sends in an encrypted conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Readers {
    /// The other accounts that have the keys.
    pub accounts: Vec<AccountId>,
    /// The new readers of a group whose other readers are all verified. Posts wait until the user
    /// accepts or verifies them.
    pub unaccepted: Vec<AccountId>,
    /// True if the device has held a post back for `unaccepted`, after it has checked the members
    /// and the verifications of the account's other devices.
    pub holds_posts: bool,
    /// The members that had no device with keys at the last post. They can never open it.
    pub without_device: Vec<AccountId>,
}

/// An identity of an account that a tree has had.
#[derive(Debug, Clone, Copy)]
struct Reader {
    account: AccountId,
    identity: PublicKey,
    is_in_tree: bool,
    /// True if the user was told that the account has left.
    has_left: bool,
    /// True if the user has chosen the account, has agreed to it, or has written to it.
    is_accepted: bool,
}
stored!(Reader { account, identity, is_in_tree, has_left, is_accepted });

impl Reader {
    fn of(leaf: &Leaf, is_accepted: bool) -> Self {
        Self { account: leaf.account, identity: leaf.identity, is_in_tree: true, has_left: false, is_accepted }
    }

    fn has(&self, leaf: &Leaf) -> bool {
        (self.account, self.identity) == (leaf.account, leaf.identity)
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Audience {
    /// The other account of a direct conversation. The conversation's id proves it.
    pub(super) peer: Option<AccountId>,
    known: Many<Reader>,
    /// The accounts that the user has added on this device, until they are in the tree.
    chosen: Many<AccountId>,
    /// True if this device has created the group, and so knows all of its first readers.
    pub(super) is_created_here: bool,
    /// Until the first tree: the members that the timeline has shown since the creation.
    pub(super) listed: Option<Many<AccountId>>,
    /// Until the first tree.
    newcomers: Newcomers,
    /// True if the first tree came before the history, so that each of its readers may be new.
    lacks_history: bool,
    without_device: Many<AccountId>,
    pub(super) notices: Notices,
    /// True if an app that asks about readers has queued posts here, until the queue is empty.
    has_guarded_posts: bool,
    /// The accounts that the timeline has shown leave since the last tree. They cannot post.
    pub(super) departed: Many<AccountId>,
    /// The seq of the last such line. An invitation from before it brings no account back.
    pub(super) last_departure: Seq,
    /// True if the timeline has shown a new member that the user may have invited, until the next
    /// tree.
    pub(crate) awaits_invitation: bool,
    /// True if the timeline shows that the own account has left the group.
    pub(super) has_left: bool,

    /// True if a post has waited for the user since the last tree.
    has_held_post: bool,
    /// The members for the next comparison with a tree, if the roster may lack some.
    pub(crate) members: Vec<AccountId>,
    /// The members that have lost their last device, until the event of the commit shows them.
    newly_without_device: Vec<AccountId>,
}
stored!(Audience {
    peer, known, chosen, is_created_here, without_device, notices, listed
} added { has_guarded_posts, departed, last_departure, awaits_invitation, has_left, newcomers, lacks_history } ..Self::default());

impl Audience {
    /// Notes that the user has added these accounts on this device, or has created the group.
    pub(crate) fn chosen(&mut self, accounts: impl Iterator<Item = AccountId>, creates: bool) {
        self.is_created_here |= creates;
        accounts.for_each(|account| insert(&mut self.chosen, account));
    }

    /// Notes that the timeline shows these accounts join a group, or with `creates` begin it.
    pub(crate) fn listed(&mut self, accounts: impl Iterator<Item = AccountId>, creates: bool) {
        if creates && self.known.0.is_empty() {
            self.listed = Some(Many::default());
        }
        if let Some(listed) = &mut self.listed {
            accounts.for_each(|account| insert(listed, account));
        }
    }

    /// Notes which members the tree lacks, after the device has brought it into line.
    pub(super) fn find_without_device(&mut self, has_committed: bool) {
        let mut members = self.peer.map_or_else(|| std::mem::take(&mut self.members), |peer| vec![peer]);
        members.retain(|member| self.in_tree().all(|reader| reader.account != *member));
        let is_news = |member: &AccountId| has_committed && !self.without_device.0.contains(member);
        self.newly_without_device = members.iter().copied().filter(is_news).collect();
        self.without_device = Many(members);
    }

    fn in_tree(&self) -> impl Iterator<Item = &Reader> + Clone {
        self.known.0.iter().filter(|reader| reader.is_in_tree)
    }
}

/// Returns the pinned account whose direct conversation has this id. The server may call that
/// conversation a group, and leave the account out of its roster.
pub(super) fn pinned_peer<'a>(
    me: AccountId,
    pinned: impl Iterator<Item = &'a AccountId>,
    id: ConversationId,
) -> Option<AccountId> {
    pinned.copied().find(|other| ConversationId::direct(me, *other) == id)
}

impl Keyring {
    pub(crate) fn audience(&mut self, id: ConversationId) -> &mut Audience {
        self.changed.insert(Row::Audience(id));
        self.audiences.entry(id).or_default()
    }

    /// Takes the readers from the tree, for the keys of a release that stored none.
    pub(super) fn recall_readers(&mut self, id: ConversationId) {
        if self.audiences.get(&id).is_none_or(|audience| audience.known.0.is_empty())
            && self.groups.get(&id).is_some_and(|group| group.leaf.is_some())
        {
            let leaves = self.mls.tree(id).unwrap_or_default().leaves;
            self.find_peer(id, leaves.iter().map(|leaf| leaf.account));
            self.audience(id).known.0.extend(leaves.iter().map(|leaf| Reader::of(leaf, true)));
        }
    }

    /// Fixes both accounts of a conversation, if it is the direct one with one of these.
    pub(crate) fn find_peer(&mut self, id: ConversationId, mut accounts: impl Iterator<Item = AccountId>) {
        if self.peer(id).is_none()
            && let Some(peer) = accounts.find(|other| other.0 > 0 && ConversationId::direct(self.account, *other) == id)
        {
            self.audience(id).peer = Some(peer);
            self.names.due.insert(peer);
            let group = self.group(id);
            (group.is_fresh, group.is_trusted) = (false, false);
        }
    }

    fn peer(&self, id: ConversationId) -> Option<AccountId> {
        self.audiences.get(&id)?.peer
    }

    /// Returns whether this is a third account in a direct conversation.
    pub(super) fn is_stranger(&self, id: ConversationId, account: AccountId) -> bool {
        self.peer(id).is_some_and(|peer| ![peer, self.account].contains(&account))
    }

    /// Returns whether the tree has another identity for an account than the verified or own one.
    pub(super) fn is_doubted(&self, id: ConversationId, account: AccountId) -> bool {
        let sure = if account == self.account { self.last_identity() } else { self.verified(account) };
        sure.zip(self.audiences.get(&id)).is_some_and(|(sure, audience)| {
            audience.in_tree().any(|reader| reader.account == account && reader.identity != sure)
        })
    }

    /// Returns whether the tree has no stranger, and only the verified identities of the verified
    /// accounts.
    pub(super) fn is_trusted(&mut self, id: ConversationId) -> bool {
        let Some(group) = self.groups.get(&id) else { return false };
        if group.is_trusted {
            return true;
        }
        let is_fresh = group.is_fresh;
        let mut is_trusted = true;
        self.recall_readers(id);
        self.find_peer(id, pinned_peer(self.account, self.pins.keys(), id).into_iter());
        let tree: Vec<Reader> = self.audiences.get(&id).into_iter().flat_map(Audience::in_tree).copied().collect();
        for Reader { account, identity, .. } in tree {
            let has_changed = self.verified(account).is_some_and(|verified| verified != identity);
            // Two false identities must not take turns in the pin, with a write each time.
            if has_changed && is_fresh && self.pin_of(account).is_some_and(|pin| !pin.has_changed()) {
                self.pin(account, identity);
            }
            is_trusted &= !has_changed && !self.is_stranger(id, account);
        }
        self.groups.entry(id).or_default().is_trusted = is_trusted;
        is_trusted
    }

    /// Pins the identities of a new tree, and notes which accounts have entered it or have changed.
    pub(super) fn announce(&mut self, id: ConversationId, leaves: &[Leaf]) {
        self.find_peer(
            id,
            leaves.iter().map(|leaf| leaf.account).chain(pinned_peer(self.account, self.pins.keys(), id)),
        );
        let mut audience = self.audience(id).clone();
        let before = std::mem::take(&mut audience.known.0);
        if before.is_empty() && !audience.is_created_here && !audience.newcomers.is_complete {
            audience.lacks_history = self.own.as_ref().is_some_and(|own| own.is_linked);
        }
        for leaf in leaves {
            let account = leaf.account;
            let identity = leaf.identity;
            if audience.known.0.iter().any(|reader| reader.has(leaf)) {
                continue;
            }
            let is_own = account == self.account;
            let news = &mut audience.notices.waiting;
            let old = before.iter().find(|old| old.account == account);
            if !before.iter().any(|old| old.has(leaf)) {
                let sure = if is_own { self.last_identity() } else { self.verified(account) };
                if self.pin(account, identity) || old.is_some() || sure.is_some_and(|sure| sure != identity) {
                    insert(&mut news.changed, account);
                }
            }
            let invited_at = self.actions.last(id, account).and_then(|action| action.head);
            let is_invited = invited_at.is_some_and(|head| old.is_none() || head >= audience.last_departure);
            let is_chosen = is_invited || audience.chosen.0.contains(&account);
            let is_listed = audience.listed.as_ref().is_none_or(|listed| listed.0.contains(&account));
            let is_first = before.is_empty() && is_listed && !audience.is_created_here;
            let is_expected = audience.peer.map_or(is_first || is_chosen, |peer| peer == account);
            let stays = old.filter(|old| !old.has_left);
            if stays.is_none() && !is_own {
                insert(if is_expected { &mut news.first } else { &mut news.entered }, account);
            }
            let is_newcomer = audience.newcomers.contains(account);
            let is_accepted = is_chosen || (is_expected && !is_newcomer) || stays.is_some_and(|old| old.is_accepted);
            audience.known.0.push(Reader::of(leaf, is_accepted));
        }
        let is_outside = |account: &AccountId| leaves.iter().all(|leaf| leaf.account != *account);
        let outside = before.into_iter().filter(|old| is_outside(&old.account));
        let room = KNOWN.saturating_sub(audience.known.0.len());
        audience.known.0.extend(outside.take(room).map(|old| Reader { is_in_tree: false, ..old }));
        audience.chosen.0.retain(is_outside);
        audience.listed = None;
        audience.newcomers = Newcomers::default();
        audience.departed.0.clear();
        audience.awaits_invitation = false;
        audience.has_held_post = false;
        audience.without_device.0.retain(is_outside);
        // Another device of the account may have verified one of them.
        self.lacks_verifications |= !audience.notices.waiting.is_empty();
        *self.audience(id) = audience;
    }

    /// Returns whether the timeline lacks a notice that must come before the next message.
    pub(super) fn has_news(&self, id: ConversationId) -> bool {
        self.audiences.get(&id).is_some_and(|audience| !audience.notices.waiting.is_empty())
    }

    /// Returns whether the timeline misleads about the readers. A commit gives the notice a seq.
    pub(super) fn owes_notice(&self, id: ConversationId) -> bool {
        self.has_news(id)
            || self.groups.get(&id).is_some_and(|group| !group.notice.is_empty())
            || self.audiences.get(&id).is_some_and(|audience| audience.in_tree().any(|reader| reader.has_left))
    }

    /// Returns the encoded notice that the timeline gets at `seq`; empty if there is none.
    pub(super) fn take_notice(&mut self, id: ConversationId, seq: Seq) -> Bytes {
        let released = EncryptionNotice::decode(&std::mem::take(&mut self.group(id).notice));
        let readers = self.readers(id).accounts;
        let Audience { notices, newly_without_device, .. } = self.audience(id);
        if let Some(notice) = released {
            let (entered, changed) = match notice {
                EncryptionNotice::Keys { entered, changed } => (entered, changed),
                other => (other.accounts(), Vec::new()),
            };
            for account in entered {
                insert(&mut notices.waiting.entered, account);
            }
            for account in changed {
                insert(&mut notices.waiting.changed, account);
            }
        }
        let accounts = std::mem::take(newly_without_device);
        let no_device = (!accounts.is_empty()).then_some(EncryptionNotice::NoDevice { accounts });
        let notice = notices.show(seq).map(|notice| match notice {
            EncryptionNotice::Readers { accounts } if readers.iter().any(|reader| !accounts.contains(reader)) => {
                EncryptionNotice::Invited { accounts }
            }
            other => other,
        });
        notice.or(no_device).map(|notice| notice.encode()).unwrap_or_default()
    }

    /// Notes that the user sees an account leave a group. If it keeps its keys, it is a new reader.
    pub(crate) fn left(&mut self, id: ConversationId, account: AccountId) {
        self.recall_readers(id);
        if self.peer(id).is_none() && account != self.account {
            let audience = self.audience(id);
            audience.known.0.iter_mut().for_each(|reader| reader.has_left |= reader.account == account);
            for list in [&mut audience.chosen, &mut audience.without_device].into_iter().chain(&mut audience.listed) {
                list.0.retain(|other| *other != account);
            }
        }
    }

    /// Follows the [newcomers](super::newcomers) of a group until its first tree.
    pub(crate) fn change_newcomers(&mut self, id: ConversationId, change: impl FnOnce(&mut Newcomers)) {
        let audience = self.audiences.get(&id);
        if audience.is_some_and(|audience| !audience.known.0.is_empty() || audience.peer.is_some()) {
            return;
        }
        let before = audience.map(|audience| audience.newcomers.clone()).unwrap_or_default();
        let mut after = before.clone();
        change(&mut after);
        if after != before {
            self.audience(id).newcomers = after;
        }
    }

    /// Adds the newcomers of stored events. An import brings those also after the first tree.
    pub(crate) fn add_newcomers(&mut self, id: ConversationId, mut stored: Newcomers) {
        stored.retain(|account| self.actions.last(id, account).and_then(|action| action.head).is_none());
        let is_accepted_newcomer = |reader: &Reader| reader.is_accepted && stored.contains(reader.account);
        if self.audiences.get(&id).is_some_and(|audience| audience.known.0.iter().any(is_accepted_newcomer)) {
            for reader in &mut self.audience(id).known.0 {
                reader.is_accepted &= !stored.contains(reader.account);
            }
        }
        if stored.is_complete {
            self.end_lack_of_history(id);
        }
        self.change_newcomers(id, |newcomers| newcomers.merge(stored));
    }

    fn end_lack_of_history(&mut self, id: ConversationId) {
        if self.audiences.get(&id).is_some_and(|audience| audience.lacks_history) {
            self.audience(id).lacks_history = false;
        }
    }

    /// Notes a line of the timeline about the members of a group.
    pub(crate) fn members_changed(&mut self, id: ConversationId, event: &Event, changes: &[MemberChange]) {
        self.audience(id).listed(changes.iter().map(|change| change.account), false);
        let is_own = event.author == self.account;
        for &MemberChange { account, role } in changes {
            if account == self.account && self.peer(id).is_none() {
                self.audience(id).has_left = role == Role::None;
            } else if role != Role::None {
                // With consent, the line names the invited account as its author.
                self.audience(id).awaits_invitation |= is_own || event.author == account;
            } else if self.peer(id).is_none() {
                self.left(id, account);
                let audience = self.audience(id);
                audience.last_departure = event.seq;
                insert(&mut audience.departed, account);
            }
        }
    }

    /// Returns whether a member of a group may have no leaf, if these accounts have one.
    pub(crate) fn may_lack_members(&self, id: ConversationId, listed: &[AccountId], member_count: u32) -> bool {
        let is_gone = |reader: &Reader| !reader.has_left && !listed.contains(&reader.account);
        let has_lost =
            self.audiences.get(&id).is_some_and(|it| it.in_tree().any(is_gone) || !it.without_device.0.is_empty());
        self.peer(id).is_none() && (has_lost || listed.len() < member_count as usize)
    }

    /// Returns the readers that nobody has asked the user about, if all others are verified.
    fn unaccepted(&self, id: ConversationId) -> Vec<AccountId> {
        let Some(audience) = self.audiences.get(&id).filter(|it| it.peer.is_none()) else { return Vec::new() };
        let others = audience.known.0.iter().filter(|reader| reader.account != self.account);
        let unverified = others.clone().filter(|reader| reader.is_in_tree && self.verified(reader.account).is_none());
        let mut accounts = Many::default();
        // The server cannot avoid the question by leaving the verified accounts out of the tree.
        let mut known = others.map(|reader| &reader.account).chain(&audience.chosen.0);
        let may_all_be_new = audience.lacks_history || unverified.clone().all(|reader| !reader.is_accepted);
        if may_all_be_new && known.any(|it| self.verified(*it).is_some()) {
            unverified.for_each(|reader| insert(&mut accounts, reader.account));
        }
        accounts.0
    }

    /// Returns whether posts wait until the user accepts a reader.
    pub(super) fn awaits_user(&self, id: ConversationId) -> bool {
        let asks = |audience: &Audience| self.asks_about_readers != Some(false) || audience.has_guarded_posts;
        self.audiences.get(&id).is_some_and(asks) && !self.unaccepted(id).is_empty()
    }

    /// Notes that a post cannot be sealed. Returns whether it waits for a user whom the app has not
    /// promised to ask.
    pub(crate) fn hold_post(&mut self, id: ConversationId) -> bool {
        let awaits_user = self.awaits_user(id);
        if let Some(audience) = self.audiences.get_mut(&id) {
            audience.has_held_post = awaits_user;
        }
        awaits_user && self.asks_about_readers != Some(true)
    }

    /// Stores whether queued posts need the user's consent to a new reader. Otherwise a program
    /// that accepts all readers would send them.
    pub(crate) fn note_queue(&mut self, id: ConversationId, has_posts: bool) {
        let may_ask = || self.peer(id).is_none() && self.pins.values().any(|pin| pin.verified.is_some());
        let had_posts = self.audiences.get(&id).is_some_and(|audience| audience.has_guarded_posts);
        if has_posts != had_posts && (!has_posts || (self.asks_about_readers == Some(true) && may_ask())) {
            self.audience(id).has_guarded_posts = has_posts;
        }
    }

    /// Notes that the user agrees to these readers, or with `None` to all of the tree.
    pub(crate) fn accept_readers(&mut self, id: ConversationId, accounts: Option<&[AccountId]>) {
        let is_meant = |it: &Reader| it.is_in_tree && accounts.is_none_or(|accounts| accounts.contains(&it.account));
        // One accepted reader ends the question, so the user must have seen all of them.
        if accounts.is_some_and(|accounts| self.unaccepted(id).iter().any(|account| !accounts.contains(account))) {
            return;
        }
        self.end_lack_of_history(id);
        if self.audiences.get(&id).is_some_and(|all| all.in_tree().any(|it| !it.is_accepted && is_meant(it))) {
            self.audience(id).known.0.iter_mut().for_each(|reader| reader.is_accepted |= is_meant(reader));
        }
    }

    pub(crate) fn readers(&self, id: ConversationId) -> Readers {
        let Some(audience) = self.audiences.get(&id) else { return Readers::default() };
        let mut accounts = Many::default();
        audience.in_tree().filter(|it| it.account != self.account).for_each(|it| insert(&mut accounts, it.account));
        Readers {
            accounts: accounts.0,
            // The history usually arrives before the first post, and shows that nobody is new.
            unaccepted: if audience.lacks_history && !audience.has_held_post {
                Vec::new()
            } else {
                self.unaccepted(id)
            },
            holds_posts: audience.has_held_post && self.awaits_user(id),
            without_device: audience.without_device.0.clone(),
        }
    }
}
