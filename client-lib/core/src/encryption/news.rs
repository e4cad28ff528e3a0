//! What the user must learn about the readers of a conversation, until the timeline has it.
//!
//! News are stored with the commit that causes them. A notice needs a seq, and the server may hide
//! that of the commit. So the device neither seals nor shows a message while news wait.

use rove_protocol::ids::{AccountId, Seq};

use super::EncryptionNotice;
use super::keyring::{Many, stored};

/// Limit of each list of a notice: more than a tree has leaves. The oldest accounts go first.
const ACCOUNTS: usize = 1_000;
/// Limit of the remembered notices. Beyond it, the oldest two become one.
const NOTICES: usize = 16;

/// Adds an account to a list, once.
pub(super) fn insert(list: &mut Many<AccountId>, account: AccountId) {
    if !list.0.contains(&account) {
        list.0.push(account);
        list.0.drain(..list.0.len().saturating_sub(ACCOUNTS));
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct News {
    /// The accounts of the device's first tree, and those that the user has invited.
    pub(super) first: Many<AccountId>,
    pub(super) entered: Many<AccountId>,
    pub(super) changed: Many<AccountId>,
    /// The seq of the notice; 0 while the news wait.
    seq: Seq,
}
stored!(News { first, entered, changed, seq });

impl News {
    fn add(&mut self, other: Self) {
        for (own, other) in
            [(&mut self.first, other.first), (&mut self.entered, other.entered), (&mut self.changed, other.changed)]
        {
            other.0.into_iter().for_each(|account| insert(own, account));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.first.0.is_empty() && self.entered.0.is_empty() && self.changed.0.is_empty()
    }

    /// A seq has room for one notice, so a warning also names the accounts of the first tree.
    fn notice(self) -> EncryptionNotice {
        let Self { first: Many(first), mut entered, changed: Many(changed), .. } = self;
        if entered.0.is_empty() && changed.is_empty() {
            return EncryptionNotice::Readers { accounts: first };
        }
        first.into_iter().filter(|first| !changed.contains(first)).for_each(|first| insert(&mut entered, first));
        EncryptionNotice::Keys { entered: entered.0, changed }
    }
}

/// The news that wait, and those that a restore could take out of the timeline again.
#[derive(Debug, Clone, Default)]
pub(super) struct Notices {
    pub(super) waiting: News,
    shown: Many<News>,
}
stored!(Notices { waiting, shown });

impl Notices {
    /// Returns the notice that the timeline gets at `seq`, if news wait.
    pub(super) fn show(&mut self, seq: Seq) -> Option<EncryptionNotice> {
        let news = Some(News { seq, ..std::mem::take(&mut self.waiting) }).filter(|news| !news.is_empty())?;
        if self.shown.0.len() == NOTICES {
            let oldest = self.shown.0.remove(0);
            self.shown.0[0].add(oldest);
        }
        self.shown.0.push(news.clone());
        Some(news.notice())
    }

    /// Lets the news after `common` wait again, because the timeline loses their notices.
    pub(super) fn log_replaced(&mut self, common: Seq) {
        for news in self.shown.0.extract_if(.., |news| news.seq > common) {
            self.waiting.add(news);
        }
    }
}
