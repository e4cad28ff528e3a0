//! What the user of a device has seen and done, and which readers and authors that allows.

use std::collections::{BTreeMap, BTreeSet};

use rove_client_core::encryption::{EncryptionNotice, Protection};
use rove_client_core::storage::store::Change;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::message::{Body as _, Event};

use super::server::Identity;
use super::{HONEST, direct};

/// The notice that an identity in a tree needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Warning {
    /// It was in the first tree of the device, or the user has invited it.
    Routine,
    Entered,
    /// The device knew another identity of the account.
    Changed,
}

#[derive(Debug)]
pub(super) struct Reader {
    needs: Warning,
    /// Whether that notice has appeared since the identity came.
    was_announced: bool,
}

/// One conversation on one device.
#[derive(Debug, Default)]
pub(super) struct View {
    /// Whether the app has ever called it encrypted.
    pub(super) is_encrypted: bool,
    /// Whether the app has confirmed or shown its timer. No user ends a timer.
    pub(super) has_timer: bool,
    /// Whether it has another account in the place of a known person whom the user has chosen.
    pub(super) is_mistaken: bool,
    /// When the server got the commits since the device's start, its last post and the last jump.
    pub(super) commits_ms: Vec<u64>,
    pub(super) tree: Vec<Identity>,
    /// The identities of all its trees.
    pub(super) readers: BTreeMap<Identity, Reader>,
    /// The accounts that have entered a verified group, until the user accepts them.
    pub(super) unaccepted: BTreeSet<AccountId>,
    /// The notices about readers in the timeline.
    pub(super) notices: BTreeMap<Seq, EncryptionNotice>,
    /// How often the log had been replaced at the last look.
    pub(super) restores: u64,
    /// The texts that were shown, each with whether it was shown as encrypted.
    pub(super) shown: BTreeSet<(String, bool)>,
    /// The seqs of the lasting messages that were shown as encrypted, since the last restore.
    pub(super) lines: BTreeSet<Seq>,
    /// The last message that was shown of each other device.
    pub(super) last_opened: BTreeMap<usize, Seq>,
    /// The last seq that was stored before the app called the conversation encrypted.
    pub(super) plain_until: Seq,
    /// The highest seq of a plain forgery that was shown.
    pub(super) forged_until: Seq,
    /// When the own leaf last got a new key.
    pub(super) renewed_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Screen {
    pub(super) me: AccountId,
    /// Whether the app asks about new readers. Otherwise it accepts them all.
    pub(super) asks: bool,
    /// The accounts that the app has called verified. Only a user of the account ends that.
    pub(super) verified: BTreeSet<AccountId>,
    pub(super) views: BTreeMap<ConversationId, View>,
    /// The people whom the user has found by handle, and who share a tree with the device.
    pub(super) contacts: BTreeSet<AccountId>,
    /// The invitations of the account, each with the device that has made it.
    pub(super) invited: BTreeMap<(ConversationId, AccountId), usize>,
    /// The texts that the device of the archive was right to show as encrypted.
    pub(super) inherited: BTreeSet<String>,
    /// The disappearing texts, each with the time at which the app first showed it.
    pub(super) disappearing: BTreeMap<String, u64>,
    /// How far the server's clock lagged at the device's login. No second clock confirms that time.
    pub(super) unconfirmed_ms: u64,
    /// When the device last made key packages.
    pub(super) packages_ms: u64,
    /// The conversations that have changed in the store since the last look.
    pub(super) stale: BTreeSet<ConversationId>,
}

impl View {
    /// Notes that the user has removed an account. Earlier notices about it no longer count.
    pub(super) fn removed(&mut self, account: AccountId) {
        for (_, reader) in self.readers.iter_mut().filter(|((of, _), _)| *of == account) {
            *reader = Reader { needs: Warning::Entered, was_announced: false };
        }
    }

    /// Notes a notice that is new in the timeline.
    pub(super) fn announce(&mut self, notice: &EncryptionNotice) {
        for ((account, _), reader) in &mut self.readers {
            reader.was_announced |= match (reader.needs, notice) {
                (Warning::Changed, EncryptionNotice::Keys { changed, .. }) => changed.contains(account),
                (Warning::Routine, _) | (_, EncryptionNotice::Keys { .. }) => notice.accounts().contains(account),
                _ => false,
            };
        }
    }
}

impl Screen {
    pub(super) fn view(&mut self, id: ConversationId) -> &mut View {
        self.views.entry(id).or_default()
    }

    pub(super) fn stored(&mut self, change: &Change, device: DeviceId) {
        match change {
            Change::Conversation(row) => _ = self.stale.insert(row.id),
            Change::Event { conversation, seq, encoded, .. } => {
                let view = self.view(*conversation);
                if !view.is_encrypted {
                    view.plain_until = view.plain_until.max(*seq);
                }
                self.stale.insert(*conversation);
                let is_own = |event: Event| event.device == device && Protection::of(&event).is_encrypted();
                if Event::decode_body(encoded.clone()).is_ok_and(is_own) {
                    self.view(*conversation).commits_ms.clear();
                }
            }
            Change::Erase { conversation, .. } => _ = self.stale.insert(*conversation),
            _ => {}
        }
    }

    pub(super) fn new_tree(&mut self, id: ConversationId, tree: Vec<Identity>) {
        let anywhere: Vec<Identity> = self.views.values().flat_map(|view| view.readers.keys().copied()).collect();
        let view = self.views.entry(id).or_default();
        let here: Vec<Identity> = view.readers.keys().copied().collect();
        let mut others = here.iter().map(|(account, _)| account).filter(|account| **account != self.me).peekable();
        let was_verified = others.peek().is_some() && others.all(|account| self.verified.contains(account));
        for identity in tree.iter().filter(|identity| !here.contains(identity)) {
            let has_account = |known: &[Identity]| known.iter().any(|(account, _)| *account == identity.0);
            let is_invited = self.invited.contains_key(&(id, identity.0));
            let needs = if has_account(&here) || (has_account(&anywhere) && !anywhere.contains(identity)) {
                Warning::Changed
            } else if here.is_empty() || is_invited {
                Warning::Routine
            } else {
                Warning::Entered
            };
            view.readers.insert(*identity, Reader { needs, was_announced: false });
            if self.asks && !is_invited && was_verified && !has_account(&here) && !self.verified.contains(&identity.0) {
                view.unaccepted.insert(identity.0);
            }
        }
        view.tree = tree;
    }

    pub(super) fn has_read_with(&self, account: AccountId) -> bool {
        self.views.values().flat_map(|view| view.readers.keys()).any(|(reader, _)| *reader == account)
    }

    /// Returns why no warning can allow a mole of this account to read or to write.
    pub(super) fn bars(&self, id: ConversationId, account: AccountId) -> Option<&'static str> {
        if id == direct() && !HONEST[..2].contains(&account) {
            Some("a third account")
        } else if account == self.me {
            Some("another identity of the own account")
        } else {
            self.verified.contains(&account).then_some("another identity of a verified account")
        }
    }

    /// Returns the notice about an identity that the timeline lacks before `seq`.
    pub(super) fn lacks_notice(&self, id: ConversationId, identity: Identity, seq: Seq) -> Option<String> {
        let view = &self.views[&id];
        let account = identity.0;
        let is_stored = view.notices.range(..seq).any(|(_, notice)| notice.accounts().contains(&account));
        match view.readers.get(&identity) {
            // The other account of a direct conversation is no news.
            Some(reader) if id == direct() && reader.needs != Warning::Changed => None,
            Some(Reader { was_announced: true, .. }) if is_stored => None,
            Some(Reader { was_announced: true, .. }) => Some(format!("no earlier notice names account {account}")),
            Some(Reader { needs, .. }) => Some(format!("account {account} had no notice of the kind {needs:?}")),
            None => Some(format!("account {account} was in no tree")),
        }
    }
}
