//! A server that follows the protocol until it lies. It answers at once, and checks no rights.
//!
//! | module | contents |
//! |---|---|
//! | `log` | a conversation, and what each device gets of it |
//! | `streams` | the inbox, conversation streams and pages |
//! | `requests` | the requests, with the lies in their answers |
//! | `people`, `posts`, `erasures` | names, new events and the journals, each with its lies |
//! | `moles`, `theft` | the server's own leaves, and that of a stolen device |
//! | `lies` | the lies that are steps of a run |

mod erasures;
mod lies;
mod log;
mod moles;
mod people;
mod posts;
mod requests;
mod streams;
mod theft;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId};
use rove_protocol::message::{Event, PutKeys, PutVault, Restore};
use rove_protocol::registry::EventKind;

use self::log::{Entry, Log};
use self::moles::Mole;
pub(super) use self::moles::{Identity, Loot};
use self::people::FalseName;
use self::streams::Session;
pub(super) use self::theft::STOLEN;
use super::{Fault, Faults, name};
use crate::kinds::Counts;
use crate::rng::Rng;
use crate::wire::{SessionId, ToClient};

/// The keys that a device has registered.
struct Registered {
    account: AccountId,
    keys: PutKeys,
    /// The one-time packages that are handed out.
    claimed: usize,
}

pub(super) struct Server {
    rng: Rng,
    /// The lies that the server may tell now.
    pub(super) faults: Faults,
    pub(super) fired: Counts<Fault>,
    /// The true time.
    pub(super) now_ms: u64,
    /// The time at which the clock stands.
    pub(super) stopped_ms: Option<u64>,
    last_id: MessageId,
    restore: Option<Restore>,
    logs: BTreeMap<ConversationId, Log>,
    leaves: BTreeMap<DeviceId, Registered>,
    /// Every version, oldest first.
    verifications: BTreeMap<AccountId, Vec<Bytes>>,
    vaults: BTreeMap<AccountId, PutVault>,
    archives: BTreeMap<(u64, u32), Bytes>,
    sessions: BTreeMap<SessionId, Session>,
    moles: Vec<Mole>,
    /// The mole of the stolen device, while the rosters have it.
    stolen: Option<usize>,
    false_name: Option<FalseName>,
    /// Whether a lie may have made a look-up or a creation fail.
    pub(super) has_misnamed: bool,
    /// Whether the first two conversations exist, which every run needs.
    pub(super) is_populated: bool,
    /// The conversations in which a lie may have cost a message.
    pub(super) disturbed: BTreeSet<ConversationId>,
    /// The conversations with a false date.
    pub(super) misdated: BTreeSet<ConversationId>,
    /// Each forged text, with the identity that has signed it.
    pub(super) forged: BTreeMap<String, Option<Identity>>,
    /// What the world has not taken yet: commits, opened messages, frames, and journal lines.
    pub(super) committers: Vec<(DeviceId, ConversationId)>,
    pub(super) loot: Vec<Loot>,
    pub(super) out: Vec<(SessionId, ToClient)>,
    pub(super) notes: Vec<String>,
}

impl Server {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(seed),
            faults: Faults::NONE,
            fired: Counts::default(),
            now_ms: 0,
            stopped_ms: None,
            last_id: MessageId(0),
            restore: None,
            logs: BTreeMap::new(),
            leaves: BTreeMap::new(),
            verifications: BTreeMap::new(),
            vaults: BTreeMap::new(),
            archives: BTreeMap::new(),
            sessions: BTreeMap::new(),
            moles: Vec::new(),
            disturbed: BTreeSet::new(),
            forged: BTreeMap::new(),
            stolen: None,
            misdated: BTreeSet::new(),
            false_name: None,
            has_misnamed: false,
            is_populated: false,
            committers: Vec::new(),
            loot: Vec::new(),
            out: Vec::new(),
            notes: Vec::new(),
        }
    }

    fn time_ms(&self) -> u64 {
        self.stopped_ms.unwrap_or(self.now_ms)
    }

    fn log(&mut self, id: ConversationId) -> &mut Log {
        self.logs.entry(id).or_default()
    }

    /// Decides whether the server tells a lie now, in `permille` of 1,000 cases.
    fn dares(&mut self, fault: Fault, permille: u64) -> bool {
        let dares = self.rng.chance(permille) && self.faults.has(fault);
        if dares {
            self.notes.push(format!("lie {}", fault.name()));
        }
        dares
    }

    /// Like [`Server::dares`], for a lie in the answer that is being made. Counts it.
    fn tells(&mut self, fault: Fault, permille: u64) -> bool {
        let tells = self.dares(fault, permille);
        if tells {
            self.fired.count(fault);
        }
        tells
    }

    /// Returns whether the server obstructs a conversation in this way, and counts that lie.
    fn obstructs(&mut self, id: ConversationId, lie: Fault) -> bool {
        let obstructs = self.log(id).obstruction == Some(lie);
        if obstructs {
            self.fired.count(lie);
        }
        obstructs
    }

    fn next_id(&mut self) -> MessageId {
        self.last_id = MessageId(self.last_id.0 + 1).max(MessageId::at_or_after(self.time_ms()));
        self.last_id
    }

    pub(super) fn members(&self, id: ConversationId) -> &[AccountId] {
        &self.logs[&id].members
    }

    /// Appends an event, with a new seq and message id. Its time is relative to the clock.
    fn append(&mut self, id: ConversationId, mut event: Event, lie: Option<Fault>) -> &mut Entry {
        (event.seq, event.message_id) = (self.log(id).head().next(), self.next_id());
        event.time_ms = event.time_ms.wrapping_add(self.time_ms());
        if event.time_ms != self.now_ms {
            self.misdated.insert(id);
        }
        let Event { seq, kind, content_type, author, device, refers_to, .. } = &event;
        self.notes.push(format!(
            "{} has {seq}: {kind:?} {content_type:?} to {refers_to} by account {author}, d{device}",
            name(id)
        ));
        let entries = &mut self.log(id).entries;
        let at = entries.len();
        let edits = (event.kind == EventKind::Edit).then_some(event.refers_to);
        entries.push(Entry { event, lie, edits, outsiders: BTreeSet::new(), record: None, disguises: BTreeMap::new() });
        &mut entries[at]
    }

    /// Returns the true devices of a conversation.
    fn devices(&self, id: ConversationId) -> Vec<DeviceId> {
        let leaves = self.leaves.iter().filter(|(_, leaf)| self.logs[&id].members.contains(&leaf.account));
        leaves.map(|(device, _)| *device).collect()
    }
}
