//! Stores which messages were shown, so that a repeated push shows nothing twice.
//!
//! One small file contains the last shown seq of each conversation. It is always replaced as a
//! whole, so a process that dies leaves the old version. A lock file keeps two processes from
//! overwriting each other's changes. If the file is lost, a message may be shown twice.

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rove_protocol::ids::{ConversationId, Seq};
use tokio::time::Instant;

use super::NotifiedMessage;
use crate::Error;
use crate::store::open_private;
use crate::system::try_lock;

/// Limit of conversations in the file (6 KiB): more than notify a phone before the user looks at
/// it.
const CONVERSATIONS: usize = 256;
const MAGIC: &[u8; 8] = b"roveshn1";
/// The size of an entry: the conversation's id and a seq.
const ENTRY: usize = 16 + 8;
/// Pause between two attempts to get the lock. The other process holds it for less than a
/// millisecond.
const LOCK_RETRY: Duration = Duration::from_millis(5);

fn failed(path: &Path, error: &std::io::Error) -> Error {
    Error::store(format!("{}: {error}", path.display()))
}

/// The contents of the file, locked against other processes.
pub(super) struct Shown {
    path: PathBuf,
    /// Most recently used first.
    entries: Vec<(ConversationId, Seq)>,
    _lock: File,
}

impl Shown {
    /// Waits for the lock, at most `timeout`, and reads the file. A suspended process may hold the
    /// lock for long.
    ///
    /// The file is small and local, so reading it here is cheaper than a separate thread.
    pub(super) async fn open(dir: &Path, timeout: Duration) -> Result<Self, Error> {
        std::fs::create_dir_all(dir).map_err(|error| failed(dir, &error))?;
        let lock_path = dir.join("shown.lock");
        let lock = open_private(&lock_path)?;
        let deadline = Instant::now() + timeout;
        while !try_lock(&lock).map_err(|error| failed(&lock_path, &error))? {
            if Instant::now() >= deadline {
                return Err(failed(&lock_path, &ErrorKind::WouldBlock.into()));
            }
            tokio::time::sleep(LOCK_RETRY).await;
        }
        let path = dir.join("shown");
        let entries = std::fs::read(&path).map(|bytes| parse(&bytes)).unwrap_or_default();
        Ok(Self { path, entries, _lock: lock })
    }

    /// Removes the messages that were shown before, and stores the others as shown.
    pub(super) fn take_new(&mut self, conversation: ConversationId, messages: &mut Vec<NotifiedMessage>) {
        let known = self.entries.iter().position(|(id, _)| *id == conversation);
        let shown = known.map_or(Seq(0), |index| self.entries[index].1);
        messages.retain(|message| message.seq > shown);
        let Some(newest) = messages.iter().map(|message| message.seq).max() else { return };
        if let Some(index) = known {
            self.entries.remove(index);
        }
        self.entries.insert(0, (conversation, newest));
        self.entries.truncate(CONVERSATIONS);
        if let Err(error) = self.write() {
            tracing::warn!(%error, "a message may be shown twice");
        }
    }

    fn write(&self) -> Result<(), Error> {
        let mut bytes = MAGIC.to_vec();
        for (conversation, seq) in &self.entries {
            bytes.extend_from_slice(&conversation.0);
            bytes.extend_from_slice(&seq.0.to_be_bytes());
        }
        // The lock keeps other processes from writing this file. An old one of a process that died
        // is overwritten.
        let new = self.path.with_extension("new");
        drop(open_private(&new)?);
        std::fs::write(&new, bytes).map_err(|error| failed(&new, &error))?;
        std::fs::rename(&new, &self.path).map_err(|error| failed(&self.path, &error))
    }
}

/// Parses the file. Returns an empty list if it is damaged.
fn parse(bytes: &[u8]) -> Vec<(ConversationId, Seq)> {
    let Some(entries) = bytes.strip_prefix(MAGIC).filter(|entries| entries.len() % ENTRY == 0) else {
        return Vec::new();
    };
    let entry = |entry: &[u8]| {
        let (conversation, seq) = entry.split_at_checked(16)?;
        Some((ConversationId(conversation.try_into().ok()?), Seq(u64::from_be_bytes(seq.try_into().ok()?))))
    };
    entries.chunks_exact(ENTRY).take(CONVERSATIONS).filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::AccountId;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn messages(seqs: &[u64]) -> Vec<NotifiedMessage> {
        let message = |seq: &u64| NotifiedMessage {
            seq: Seq(*seq),
            author: AccountId(2),
            from: String::new(),
            text: String::new(),
            time_ms: 0,
        };
        seqs.iter().map(message).collect()
    }

    async fn new_ones(dir: &Path, conversation: u16, seqs: &[u64]) -> Vec<u64> {
        let mut id = [0; 16];
        id[..2].copy_from_slice(&conversation.to_be_bytes());
        let mut messages = messages(seqs);
        Shown::open(dir, TIMEOUT).await.unwrap().take_new(ConversationId(id), &mut messages);
        messages.iter().map(|message| message.seq.0).collect()
    }

    #[tokio::test]
    async fn messages_are_shown_once_in_the_remembered_conversations() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        assert_eq!(new_ones(dir, 0, &[3, 4]).await, [3, 4]);
        assert_eq!(new_ones(dir, 0, &[3, 4, 5]).await, [5]);
        assert_eq!(new_ones(dir, 0, &[4]).await, [0_u64; 0]);
        for other in 1..300 {
            assert_eq!(new_ones(dir, other, &[1]).await, [1]);
        }
        assert_eq!(std::fs::metadata(dir.join("shown")).unwrap().len(), (8 + CONVERSATIONS * ENTRY) as u64);
        assert_eq!(new_ones(dir, 299, &[1]).await, [0_u64; 0]);
        assert_eq!(new_ones(dir, 0, &[5]).await, [5], "the oldest is forgotten");
    }

    #[tokio::test]
    async fn files_of_a_crashed_process_do_no_harm() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        assert_eq!(new_ones(dir, 1, &[3]).await, [3]);
        // The process died after writing the new file and before renaming it.
        std::fs::write(dir.join("shown.new"), b"rovesh").unwrap();
        assert_eq!(new_ones(dir, 1, &[3, 4]).await, [4]);
        // A power failure destroyed the content of the file.
        std::fs::write(dir.join("shown"), b"").unwrap();
        assert_eq!(new_ones(dir, 1, &[4]).await, [4]);
        assert_eq!(new_ones(dir, 1, &[4]).await, [0_u64; 0]);
    }

    #[tokio::test]
    async fn concurrent_processes_show_a_message_once() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let all = futures::future::join_all((0..40).map(|index| new_ones(dir, index / 2, &[7]))).await;
        assert_eq!(all.iter().filter(|seqs| !seqs.is_empty()).count(), 20);
        for conversation in 0..20 {
            assert_eq!(new_ones(dir, conversation, &[7]).await, [0_u64; 0]);
        }
    }

    #[tokio::test]
    async fn waiting_for_a_held_lock_times_out() {
        let dir = tempfile::tempdir().unwrap();
        let _held = Shown::open(dir.path(), TIMEOUT).await.unwrap();
        assert!(Shown::open(dir.path(), Duration::from_millis(20)).await.is_err());
    }
}
