//! Decides which files leave the disk of a node that has an object store.

use std::collections::BTreeSet;
use std::time::Duration;

use rove_protocol::file::FileRef;
use rove_protocol::ids::ConversationId;

/// Files that one search of the disk selects: 400 kB of memory.
const AT_ONCE: usize = 4_096;

/// Selects the oldest files from a search of the disk.
#[derive(Debug)]
pub struct Eviction {
    /// The bytes to free.
    excess: u64,
    min_age: Duration,
    /// The selected files, the newest first.
    files: BTreeSet<(Duration, ConversationId, FileRef)>,
    bytes: u64,
}

impl Eviction {
    /// Returns `None` unless `used` is above `limit`. An eviction goes a tenth below the limit, so
    /// that the disk is not searched for every new file.
    pub fn new(used: u64, limit: u64, min_age: Duration) -> Option<Self> {
        (used > limit).then(|| Self { excess: used - (limit - limit / 10), min_age, files: BTreeSet::new(), bytes: 0 })
    }

    pub fn offer(&mut self, conversation: ConversationId, file: FileRef, age: Duration) {
        if age < self.min_age || !self.files.insert((age, conversation, file)) {
            return;
        }
        self.bytes += file.size;
        while let Some(newest) = self.files.first().map(|(.., file)| file.size) {
            if self.bytes - newest < self.excess && self.files.len() <= AT_ONCE {
                break;
            }
            self.files.pop_first();
            self.bytes -= newest;
        }
    }

    /// Returns the files to evict, the oldest first.
    pub fn into_files(self) -> Vec<(ConversationId, FileRef)> {
        self.files.into_iter().rev().map(|(_, conversation, file)| (conversation, file)).collect()
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::file::FileHash;

    use super::*;

    /// Offers files of 100 bytes with these ages, and returns the ages of the selected ones.
    fn evicted(used: u64, limit: u64, min_age: u64, ages: &[u8]) -> Vec<u8> {
        let Some(mut eviction) = Eviction::new(used, limit, Duration::from_secs(min_age)) else { return Vec::new() };
        for &age in ages {
            let file = FileRef { sha256: FileHash([age; 32]), size: 100 };
            eviction.offer(ConversationId::default(), file, Duration::from_secs(age.into()));
        }
        eviction.into_files().iter().map(|(_, file)| file.sha256.0[0]).collect()
    }

    #[test]
    fn the_oldest_files_go_until_a_tenth_of_the_limit_is_free() {
        assert_eq!(evicted(500, 500, 0, &[3, 9, 1, 7, 5]), [0_u8; 0]);
        assert_eq!(evicted(500, 400, 0, &[3, 9, 1, 7, 5]), [9, 7]);
        assert_eq!(evicted(500, 0, 0, &[3, 9, 1, 7, 5]), [9, 7, 5, 3, 1]);
    }

    #[test]
    fn a_new_file_stays_although_the_limit_is_exceeded() {
        assert_eq!(evicted(300, 0, 5, &[4, 5, 6]), [6, 5]);
    }
}
