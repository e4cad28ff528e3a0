//! Reads the records of one entry from a running node.

use std::collections::BTreeSet;

use rove_core::backup::journal::{AccessRecord, AccessSubject, JournalEntry, JournalPart};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::privacy_home;
use rove_core::conversation::read;
use rove_core::conversation::read::access::{self, ConversationSubject};
use rove_protocol::ids::{AccountId, PartitionId};
use rove_server_node::engine::Node;

/// The rows of a snapshot that one entry reads. A revocation waits for them: about 0.1 s.
const PAGE_ACCOUNTS: usize = 1_024;
const PAGE_ROWS: usize = 16_384;

/// The place at which a snapshot continues.
#[derive(Debug, Clone)]
pub(super) enum Scan {
    /// After this account.
    Accounts(AccountId),
    /// At this key.
    Partition(PartitionId, Vec<u8>),
}

impl Scan {
    pub(super) const FIRST: Self = Self::Accounts(AccountId(0));
}

/// Returns an entry with `subjects` and the next page of a snapshot, and the rest of that snapshot.
pub(super) fn read_entry(
    node: &Node,
    mut subjects: BTreeSet<(PartitionId, AccessSubject)>,
    mut scan: Option<Scan>,
) -> Result<(JournalEntry, Option<Scan>), Box<dyn std::error::Error>> {
    let is_scanning = scan.is_some();
    let mut reader = node.stores().directory.reader()?;
    let directory = reader.rows()?;
    if let Some(Scan::Accounts(after)) = scan {
        let accounts = directory.account_ids(after, PAGE_ACCOUNTS)?;
        subjects.extend((after == AccountId(0)).then_some((DIRECTORY, AccessSubject::SignUp)));
        for account in accounts.iter().copied() {
            let vaults = AccessSubject::Conversation(ConversationSubject::Vaults(account));
            subjects.insert((DIRECTORY, AccessSubject::Account(account)));
            subjects.insert((node.partition_of(privacy_home(account)), vaults));
        }
        let last = accounts.get(PAGE_ACCOUNTS - 1);
        scan = Some(last.map_or(Scan::Partition(PartitionId(1), Vec::new()), |last| Scan::Accounts(*last)));
    }
    let of = |partition| subjects.iter().filter(move |(of, _)| *of == partition).map(|(_, subject)| *subject);
    let mut parts = vec![directory.journal_part(of(DIRECTORY))?];

    let state = node.state().snapshot_for_searches();
    let mut room = PAGE_ROWS;
    for partition in (1..=node.partitions()).map(PartitionId) {
        let mut records = Vec::new();
        for subject in of(partition) {
            if let AccessSubject::Conversation(subject) = subject {
                records.extend(subject.read(&state, partition)?);
            }
        }
        if let Some(Scan::Partition(at, from)) = &scan
            && *at == partition
            && room > 0
        {
            let page = access::page(&state, partition, from, room)?;
            room = room.saturating_sub(page.records.len());
            records.extend(page.records);
            scan = match page.next {
                Some(key) => Some(Scan::Partition(partition, key)),
                None => {
                    (partition.0 < node.partitions()).then(|| Scan::Partition(PartitionId(partition.0 + 1), Vec::new()))
                }
            };
        }
        let applied = read::partition(&state, partition)?.map_or(0, |row| row.applied);
        parts.push(JournalPart {
            partition,
            applied,
            records: records.into_iter().map(AccessRecord::Conversation).collect(),
        });
    }
    parts.retain(|part| !part.records.is_empty());
    let ends_snapshot = is_scanning && scan.is_none();
    Ok((JournalEntry { lineage: directory.lineage()?, time_ms: node.now_ms(), ends_snapshot, parts }, scan))
}
