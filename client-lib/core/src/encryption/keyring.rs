//! All keys of a device, and their rows in the store.
//!
//! The first byte of a row's key names its kind. Those below [`FIRST_CORE_KEY`] belong to the
//! [`Mls`]. Bytes at the end of a value are ignored, so that a later version can add fields.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_mls_api::FIRST_CORE_KEY;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::wire::{Reader, Wire};

use super::group::Group;
use super::names::{NameHash, PinnedNames};
use super::own::Own;
use super::own_actions::OwnActions;
use super::readers::Audience;
use super::removed::RemovedLeaves;
use super::warning::RecoveryWatch;
use super::{Mls, Pin, RowChange, Rules};
use crate::error::Error;

const OWN: u8 = FIRST_CORE_KEY;
const GROUP: u8 = FIRST_CORE_KEY + 1;
const PIN: u8 = FIRST_CORE_KEY + 2;
const VAULTS: u8 = FIRST_CORE_KEY + 3;
const AUDIENCE: u8 = FIRST_CORE_KEY + 4;
const DECIDED: u8 = FIRST_CORE_KEY + 5;
const HANDLE: u8 = FIRST_CORE_KEY + 8;
const TITLE: u8 = FIRST_CORE_KEY + 9;
const ACTIONS: u8 = FIRST_CORE_KEY + 10;
const RECOVERY: u8 = FIRST_CORE_KEY + 16;
pub(super) const FORMER: u8 = FIRST_CORE_KEY + 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Row {
    Own,
    Group(ConversationId),
    Pin(AccountId),
    Vaults,
    Audience(ConversationId),
    Decided(AccountId),
    Recovery,
    Handle(AccountId),
    Title(NameHash),
    Actions,
}

/// Returns the beginnings of the names of the rows that a list of these conversations depends on.
pub(crate) fn listed_rows(ids: impl Iterator<Item = ConversationId>) -> Vec<Vec<u8>> {
    let own = ids.flat_map(|id| [GROUP, AUDIENCE].map(|kind| [&[kind][..], &id.to_bytes()[..]].concat()));
    [OWN, PIN, DECIDED, HANDLE].into_iter().map(|kind| vec![kind]).chain(own).collect()
}

/// A list in a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Many<T>(pub(crate) Vec<T>);

impl<T> Default for Many<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Wire> Wire for Many<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (self.0.len() as u64).put(out);
        self.0.iter().for_each(|item| item.put(out));
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        // Each item has at least one byte.
        (0..reader.length()?).map(|_| T::take(reader)).collect::<Result<_, _>>().map(Self)
    }
}

/// Encodes the named fields of a struct in this order. Further fields are not stored. A row of an
/// earlier release ends before the `added` fields, which then have their defaults.
macro_rules! stored {
    ($name:ident { $($field:ident),* $(,)? } $(added { $($added:ident),* })? $(.. $rest:expr)?) => {
        impl rove_protocol::wire::Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $( rove_protocol::wire::Wire::put(&self.$field, out); )*
                $($( rove_protocol::wire::Wire::put(&self.$added, out); )*)?
            }

            fn take(reader: &mut rove_protocol::wire::Reader) -> Result<Self, rove_protocol::error::DecodeError> {
                Ok(Self {
                    $( $field: rove_protocol::wire::Wire::take(reader)?, )*
                    $($( $added: match reader.remaining() {
                        0 => Default::default(),
                        _ => rove_protocol::wire::Wire::take(reader)?,
                    }, )*)?
                    $(.. $rest)?
                })
            }
        }
    };
}
pub(crate) use stored;

#[derive(Debug)]
pub(crate) struct Keyring {
    pub(super) mls: Box<dyn Mls>,
    pub(crate) rules: Rules,
    pub(super) account: AccountId,
    pub(super) device: DeviceId,
    /// The devices that the store was before, newest first.
    pub(super) former: Many<DeviceId>,
    pub(super) removed: RemovedLeaves,
    pub(super) own: Option<Own>,
    pub(crate) groups: BTreeMap<ConversationId, Group>,
    pub(crate) pins: BTreeMap<AccountId, Pin>,
    /// The number of the user's last decision about the identity of an account.
    pub(super) decided: BTreeMap<AccountId, u64>,
    pub(crate) names: PinnedNames,
    pub(crate) actions: OwnActions,
    pub(crate) audiences: BTreeMap<ConversationId, Audience>,
    /// The device's own clock. A server that stops its clock cannot keep old keys in use.
    pub(crate) wall_ms: u64,
    /// The app's rule for new readers of a verified group. With `true`, the app asks its user. With
    /// `false`, it accepts all readers. With `None`, posts wait, and their outcomes fail.
    pub(crate) asks_about_readers: Option<bool>,
    /// True if a tree has brought news, until the device asks for the shared verifications.
    pub(crate) lacks_verifications: bool,
    pub(crate) vaults: Bytes,
    pub(super) recovery: RecoveryWatch,
    pub(super) changed: BTreeSet<Row>,
    /// Whether the next change must survive a power failure.
    needs_sync: bool,
    /// How many changes were made for the store, and how many of them it has.
    written: u64,
    stored: u64,
}

impl Keyring {
    pub(crate) fn load(mls: Box<dyn Mls>, rules: Rules, rows: Vec<(Bytes, Bytes)>) -> Result<Self, Error> {
        let mut keyring = Self {
            mls,
            rules,
            account: AccountId(0),
            device: DeviceId(0),
            former: Many::default(),
            removed: RemovedLeaves::default(),
            own: None,
            groups: BTreeMap::new(),
            pins: BTreeMap::new(),
            decided: BTreeMap::new(),
            names: PinnedNames::default(),
            actions: OwnActions::default(),
            audiences: BTreeMap::new(),
            wall_ms: 0,
            asks_about_readers: None,
            lacks_verifications: true,
            vaults: Bytes::new(),
            recovery: RecoveryWatch::default(),
            changed: BTreeSet::new(),
            needs_sync: false,
            written: 0,
            stored: 0,
        };
        let (of_mls, own): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(key, _)| key.first() < Some(&OWN));
        for (key, value) in own {
            let damaged = |error| Error::store(format!("a row of the encryption keys is damaged: {error}"));
            keyring.take_row(&key, value).map_err(damaged)?;
        }
        keyring.mls.load(of_mls);
        // Earlier releases have pinned no handles.
        let peers = keyring.audiences.values().filter_map(|audience| audience.peer);
        let known = keyring.pins.keys().copied().chain(peers);
        keyring.names.due.extend(known.filter(|account| !keyring.names.handles.contains_key(account)));
        Ok(keyring)
    }

    fn take_row(&mut self, key: &Bytes, value: Bytes) -> Result<(), DecodeError> {
        let mut name = Reader::new(key.slice(1..));
        let value = &mut Reader::new(value);
        match key[0] {
            OWN => self.own = Some(Wire::take(value)?),
            GROUP => _ = self.groups.insert(Wire::take(&mut name)?, Wire::take(value)?),
            PIN => _ = self.pins.insert(Wire::take(&mut name)?, Wire::take(value)?),
            AUDIENCE => _ = self.audiences.insert(Wire::take(&mut name)?, Wire::take(value)?),
            DECIDED => _ = self.decided.insert(Wire::take(&mut name)?, Wire::take(value)?),
            HANDLE => _ = self.names.set(Wire::take(&mut name)?, Wire::take(value)?),
            TITLE => _ = self.names.titles.insert(Wire::take(&mut name)?, Wire::take(value)?),
            ACTIONS => self.actions.all = Wire::take(value)?,
            FORMER => self.former = Wire::take(value)?,
            VAULTS => self.vaults = Wire::take(value)?,
            RECOVERY => self.recovery = Wire::take(value)?,
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn set_device(&mut self, account: AccountId, device: DeviceId) {
        (self.account, self.device) = (account, device);
    }

    pub(crate) fn mls(&self) -> &dyn Mls {
        &*self.mls
    }

    pub(crate) fn keep_vaults(&mut self, vaults: &Bytes) {
        if std::mem::replace(&mut self.vaults, vaults.clone()) != *vaults {
            self.changed.insert(Row::Vaults);
            self.sync();
        }
    }

    /// Returns the state of a conversation, to change it.
    pub(crate) fn group(&mut self, id: ConversationId) -> &mut Group {
        self.changed.insert(Row::Group(id));
        self.groups.entry(id).or_default()
    }

    /// Makes the next change durable. Returns its number, for [`Self::is_stored`].
    pub(super) fn sync(&mut self) -> u64 {
        self.needs_sync = true;
        self.written + 1
    }

    pub(crate) fn is_stored(&self, change: u64) -> bool {
        change <= self.stored
    }

    pub(crate) fn change_stored(&mut self) {
        self.stored += 1;
    }

    /// Returns all rows that have changed since the last call, and whether they must be durable.
    pub(crate) fn take_change(&mut self) -> Option<(Vec<RowChange>, bool)> {
        let mut rows = self.mls.take_changes();
        self.changed.extend(std::mem::take(&mut self.names.changed));
        rows.extend(std::mem::take(&mut self.changed).into_iter().map(|row| self.encode(row)));
        let is_durable = std::mem::take(&mut self.needs_sync);
        (is_durable || !rows.is_empty()).then(|| {
            self.written += 1;
            (rows, is_durable)
        })
    }

    fn encode(&self, row: Row) -> RowChange {
        let (kind, name, value) = match row {
            Row::Own => (OWN, Bytes::new(), self.own.as_ref().map(Wire::to_bytes)),
            Row::Group(id) => (GROUP, id.to_bytes(), self.groups.get(&id).map(Wire::to_bytes)),
            Row::Audience(id) => (AUDIENCE, id.to_bytes(), self.audiences.get(&id).map(Wire::to_bytes)),
            Row::Decided(account) => (DECIDED, account.to_bytes(), self.decided.get(&account).map(Wire::to_bytes)),
            Row::Handle(account) => (HANDLE, account.to_bytes(), self.names.handles.get(&account).map(Wire::to_bytes)),
            Row::Title(title) => (TITLE, title.to_bytes(), self.names.titles.get(&title).map(Wire::to_bytes)),
            Row::Actions => (ACTIONS, Bytes::new(), Some(self.actions.all.to_bytes())),
            Row::Vaults => (VAULTS, Bytes::new(), Some(self.vaults.to_bytes())),
            Row::Recovery => (RECOVERY, Bytes::new(), Some(self.recovery.to_bytes())),
            Row::Pin(account) => (PIN, account.to_bytes(), self.pins.get(&account).map(Wire::to_bytes)),
        };
        ([&[kind], &name[..]].concat().into(), value)
    }
}
