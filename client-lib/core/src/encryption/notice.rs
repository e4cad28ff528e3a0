//! The notes about encryption in a timeline. The store has them as events with the content
//! type `Notice`.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::wire::{Reader, Wire};

use super::keyring::Many;

/// The accounts that a text names. It counts the others.
const NAMED: usize = 5;

/// An item of a timeline that is about encryption.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum EncryptionNotice {
    /// A message that this device has not opened: the last one in the list of conversations before
    /// the device has read up to it, or any in an app without encryption.
    NotOpened,
    /// Stands for the messages that were sent while this device had no valid keys.
    BeforeDevice,
    /// A message that is damaged or forged.
    Unreadable {
        /// The account whose change of the keys was invalid, if that is the cause.
        committer: Option<AccountId>,
    },
    /// A warning: new messages can be read by other accounts than before, or with other keys.
    Keys {
        /// The accounts that could not read the messages before.
        entered: Vec<AccountId>,
        /// The accounts that have another identity key than before.
        changed: Vec<AccountId>,
    },
    /// The device has its first keys for the conversation.
    Readers {
        /// The other accounts that can read new messages.
        accounts: Vec<AccountId>,
    },
    /// A warning: some members will never be able to read the next messages.
    NoDevice {
        /// The members that have no device with keys.
        accounts: Vec<AccountId>,
    },
    /// Accounts that the user has invited can read new messages.
    Invited {
        /// The accounts that could not read the messages before.
        accounts: Vec<AccountId>,
    },
}

impl EncryptionNotice {
    /// Returns whether the user should look at the notice before writing. Let it stand out.
    pub fn is_warning(&self) -> bool {
        matches!(self, Self::Keys { .. } | Self::NoDevice { .. })
    }

    /// Returns the accounts that the notice names.
    pub fn accounts(&self) -> Vec<AccountId> {
        match self {
            Self::NotOpened | Self::BeforeDevice => Vec::new(),
            Self::Unreadable { committer } => committer.iter().copied().collect(),
            Self::Keys { entered, changed } => [&entered[..], changed].concat(),
            Self::Readers { accounts } | Self::NoDevice { accounts } | Self::Invited { accounts } => accounts.clone(),
        }
    }

    /// Describes the notice in English. `name` returns the name of an account.
    pub fn describe(&self, name: &dyn Fn(AccountId) -> String) -> String {
        let names = |accounts: &[AccountId]| {
            let named = accounts.iter().take(NAMED).map(|account| name(*account)).collect::<Vec<_>>().join(", ");
            if accounts.len() > NAMED { format!("{named} and {} more", accounts.len() - NAMED) } else { named }
        };
        match self {
            Self::NotOpened => "Encrypted message".to_owned(),
            Self::BeforeDevice => "Messages are missing here: this device was not linked yet, or was away too long. \
                To get them, link it from a device that has them, or enter your history code"
                .to_owned(),
            Self::Unreadable { committer: None } => "This message is damaged or forged, and cannot be read".to_owned(),
            Self::Unreadable { committer: Some(account) } => {
                format!("This message cannot be read: the keys from {} did not work on this device", name(*account))
            }
            Self::Readers { accounts } => format!("Messages are encrypted for you and {}", names(accounts)),
            Self::Invited { accounts } => format!("Messages are now also encrypted for {}", names(accounts)),
            Self::NoDevice { accounts } => {
                format!(
                    "No device of {} has keys, so they will never be able to read the next messages",
                    names(accounts)
                )
            }
            Self::Keys { entered, changed } => {
                let entered =
                    (!entered.is_empty()).then(|| format!("New reader: {} can read new messages", names(entered)));
                let changed = (!changed.is_empty()).then(|| format!("The safety number of {} changed", names(changed)));
                [entered, changed].into_iter().flatten().collect::<Vec<_>>().join(". ")
            }
        }
    }

    pub(super) fn encode(&self) -> Bytes {
        let (kind, first, second) = match self {
            Self::NotOpened => (0u16, Vec::new(), Vec::new()),
            Self::BeforeDevice => (1, Vec::new(), Vec::new()),
            Self::Unreadable { .. } => (2, self.accounts(), Vec::new()),
            Self::Keys { entered, changed } => (3, entered.clone(), changed.clone()),
            Self::Readers { .. } | Self::Invited { .. } => (4, self.accounts(), Vec::new()),
            Self::NoDevice { .. } => (5, self.accounts(), Vec::new()),
        };
        let flag =
            if matches!(self, Self::Keys { .. } | Self::Invited { .. }) { true.to_bytes() } else { Bytes::new() };
        [kind.to_bytes(), Many(first).to_bytes(), Many(second).to_bytes(), flag].concat().into()
    }

    pub(crate) fn decode(body: &Bytes) -> Option<Self> {
        let reader = &mut Reader::new(body.clone());
        let kind = u16::take(reader).ok()?;
        let Many(first) = Many::take(reader).ok()?;
        let Many(second) = Many::take(reader).ok()?;
        match kind {
            0 => Some(Self::NotOpened),
            1 => Some(Self::BeforeDevice),
            2 => Some(Self::Unreadable { committer: first.first().copied() }),
            // Version 0.1.0 has no flag, and names every account of each new tree.
            3 if second.is_empty() && bool::take(reader) != Ok(true) => Some(Self::Readers { accounts: first }),
            3 => Some(Self::Keys { entered: first, changed: second }),
            4 if bool::take(reader) == Ok(true) => Some(Self::Invited { accounts: first }),
            4 => Some(Self::Readers { accounts: first }),
            5 => Some(Self::NoDevice { accounts: first }),
            _ => None,
        }
    }
}
