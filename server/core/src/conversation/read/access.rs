//! Reads the access that a partition gives, for the [journal](crate::backup::journal) of the
//! backups. A thin replica has all these rows.

use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{Right, VaultId};
use rove_protocol::registry::{ConversationKind, EventKind, Role, Setting};
use serde::{Deserialize, Serialize};

use super::{EventPrefix, all, conversation, member, privacy, row};
use crate::command::Effect;
use crate::conversation::records::usable_vaults;
use crate::conversation::rows::BlockRow;
use crate::conversation::{ConversationRow, MemberRow, PrivacyRow, ReadError, keys};
use crate::store::StateRead;
use crate::versioned::RowField;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConversationSubject {
    Group(ConversationId),
    Member(ConversationId, AccountId),
    /// The blocker, then the blocked account.
    Block(AccountId, AccountId),
    Privacy(AccountId),
    Vaults(AccountId),
    Timer(ConversationId),
}

/// The order of variants and fields is the format in the backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationAccess {
    Group(ConversationId, GroupAccess),
    Member(ConversationId, AccountId, MemberAccess),
    Block(AccountId, AccountId, bool),
    Privacy(AccountId, PrivacyRow),
    /// The vaults that a code can open.
    Vaults(AccountId, Vec<VaultId>),
    /// The seconds after which new messages disappear, in any kind of conversation.
    Timer(ConversationId, Option<u64>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupAccess {
    pub is_deleted: bool,
    pub is_open: bool,
    pub shares_history: bool,
    /// The join link and the rights, unless they have their defaults.
    pub settings: Vec<RowField>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberAccess {
    pub role: Role,
    /// See [`MemberRow::left`].
    pub left: Option<Seq>,
    pub is_invited: bool,
    /// Whether an admin has removed the account while it was no member.
    pub is_excluded: bool,
    /// See [`MemberRow::is_withdrawn`].
    pub is_withdrawn: bool,
}

impl ConversationAccess {
    pub fn subject(&self) -> ConversationSubject {
        match *self {
            Self::Group(id, _) => ConversationSubject::Group(id),
            Self::Member(id, account, _) => ConversationSubject::Member(id, account),
            Self::Block(blocker, blocked, _) => ConversationSubject::Block(blocker, blocked),
            Self::Privacy(account, _) => ConversationSubject::Privacy(account),
            Self::Vaults(account, _) => ConversationSubject::Vaults(account),
            Self::Timer(id, _) => ConversationSubject::Timer(id),
        }
    }
}

impl GroupAccess {
    fn of(row: &ConversationRow) -> Self {
        let gives_access = |id| id == Setting::Link.0 || Right::ALL.iter().any(|right| right.setting().0 == id);
        let settings = row.settings.iter().filter(|field| gives_access(field.id)).cloned().collect();
        Self { is_deleted: row.is_deleted(), is_open: row.is_open(), shares_history: row.shares_history(), settings }
    }
}

impl MemberAccess {
    fn of(row: &MemberRow) -> Self {
        Self {
            role: row.role,
            left: row.left,
            is_invited: row.inviter().is_some(),
            is_excluded: row.departure().is_some_and(|departure| departure.role == Role::None),
            is_withdrawn: row.is_withdrawn(),
        }
    }
}

impl ConversationSubject {
    /// Returns the subject of a row that has nothing but access.
    pub fn of_key(key: &[u8]) -> Option<Self> {
        match *key.get(2)? {
            keys::table::BLOCK => keys::accounts_of_block(key).map(|(blocker, blocked)| Self::Block(blocker, blocked)),
            keys::table::PRIVACY => keys::account_of_member(key).map(Self::Privacy),
            keys::table::VAULT => Some(Self::Vaults(AccountId(u64::from_be_bytes(*key.get(3..)?.first_chunk()?)))),
            _ => None,
        }
    }

    /// Visits the groups and members whose access an effect may have changed. Their keys do not
    /// tell that, because each post writes them.
    pub fn of_effect(effect: &Effect, mut visit: impl FnMut(Self)) {
        match effect {
            Effect::Members { conversation, changes } => {
                // A new member may have used up the link.
                visit(Self::Group(*conversation));
                for (account, _) in changes {
                    visit(Self::Member(*conversation, *account));
                }
            }
            Effect::Own { conversation, account, .. } => visit(Self::Member(*conversation, *account)),
            Effect::Shared { conversation, .. } => visit(Self::Group(*conversation)),
            Effect::Event { conversation, body, .. }
                if EventPrefix::of(body).is_ok_and(|event| event.kind == EventKind::SettingsChanged) =>
            {
                visit(Self::Group(*conversation));
                visit(Self::Timer(*conversation));
            }
            _ => {}
        }
    }

    /// Returns the present access. `None` if the partition does not know the subject, or if a
    /// subject of groups names another kind of conversation.
    pub fn read(self, store: &impl StateRead, partition: PartitionId) -> Result<Option<ConversationAccess>, ReadError> {
        let group =
            |id| conversation(store, partition, id).map(|row| row.filter(|row| row.kind == ConversationKind::Group));
        Ok(match self {
            Self::Group(id) => group(id)?.map(|row| ConversationAccess::Group(id, GroupAccess::of(&row))),
            Self::Member(id, account) => match (group(id)?, member(store, partition, id, account)?) {
                (Some(_), Some(row)) => Some(ConversationAccess::Member(id, account, MemberAccess::of(&row))),
                _ => None,
            },
            Self::Block(blocker, blocked) => row::<BlockRow>(store, &keys::block(partition, blocker, blocked))?
                .map(|row| ConversationAccess::Block(blocker, blocked, row.blocked)),
            Self::Privacy(account) => Some(ConversationAccess::Privacy(account, privacy(store, partition, account)?)),
            Self::Timer(id) => {
                conversation(store, partition, id)?.map(|row| ConversationAccess::Timer(id, row.keep_s()))
            }
            Self::Vaults(account) => {
                Some(ConversationAccess::Vaults(account, usable_vaults(store, partition, account)?))
            }
        })
    }
}

/// A page of all access in a partition. It lacks the vaults, because an ended one leaves no row,
/// and the timers that are off.
#[derive(Debug, Default)]
pub struct AccessPage {
    pub records: Vec<ConversationAccess>,
    /// The key at which the next page begins.
    pub next: Option<Vec<u8>>,
}

/// Reads about `limit` rows from the key `from` on. A group is never split.
pub fn page(
    store: &impl StateRead,
    partition: PartitionId,
    from: &[u8],
    limit: usize,
) -> Result<AccessPage, ReadError> {
    let mut page = AccessPage::default();
    let mut rows = 0;
    for (first, end) in [keys::conversations(partition, None), keys::blocks(partition), keys::privacies(partition)] {
        let mut listed = Vec::new();
        store.scan(from.max(&first[..]), &end, false, &mut |key, _| {
            listed.push(key.to_vec());
            listed.len() <= limit
        })?;
        for key in listed {
            if rows >= limit {
                page.next = Some(key);
                return Ok(page);
            }
            rows += 1;
            let subject = ConversationSubject::of_key(&key);
            let Some(subject) = subject.or_else(|| keys::conversation_of(&key).map(ConversationSubject::Group)) else {
                continue;
            };
            let record = subject.read(store, partition)?;
            if let Some(ConversationAccess::Group(id, _)) = record {
                let members = (keys::member(partition, id, AccountId(0)), keys::members_end(partition, id));
                all(store, members, &mut |key, row: MemberRow| {
                    let of = |account| ConversationAccess::Member(id, account, MemberAccess::of(&row));
                    page.records.extend(keys::account_of_member(key).map(of));
                    rows += 1;
                    true
                })?;
            }
            page.records.extend(record);
            if let ConversationSubject::Group(id) = subject {
                let timer = ConversationSubject::Timer(id).read(store, partition)?;
                page.records.extend(timer.filter(|timer| matches!(timer, ConversationAccess::Timer(_, Some(_)))));
            }
        }
    }
    Ok(page)
}
