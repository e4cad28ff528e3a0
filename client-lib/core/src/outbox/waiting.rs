//! Posts that wait for their files.
//!
//! Such a post has no place among the others, so later posts overtake it. When its files are
//! stored, it is queued again as the newest post, with a new local id and the same tag. So numbers
//! still ascend with local ids, which is the order in which the store restores posts.
//!
//! The store does not know whether files are uploaded. After a restart, every post with files and
//! without a number waits again, and the client asks the server.
//!
//! The preview of a web page only decorates a text. If it cannot be stored, the text is sent alone.

use rove_protocol::registry::ErrorCode;

use super::{Change, Effects, Entry, Item, LocalId, Outbox, Outcome};

/// How often the files of a post are uploaded again in one run. The server loses them only if the
/// post is a week late, or with a majority of its disks.
const UPLOADS_AGAIN: u8 = 2;

impl Outbox {
    /// Returns the posts whose files may be uploaded now, oldest first: they are stored, and no
    /// earlier run has posted them.
    pub fn uploadable(&self) -> impl Iterator<Item = &Item> {
        self.waiting.iter().filter(|entry| entry.stored && !entry.unchecked).map(|entry| &entry.item)
    }

    /// Returns whether a post waits for its files.
    pub fn waits_for_files(&self, local: LocalId) -> bool {
        self.waiting.iter().any(|entry| entry.item.local == local)
    }

    /// Returns whether posts need the conversation's stream. Uploads do not.
    pub fn needs_stream(&self) -> bool {
        self.entries.iter().any(|entry| !entry.reported) || self.waiting.iter().any(|entry| entry.unchecked)
    }

    /// Queues a post whose files are stored. From now on its id is `newest`.
    pub fn uploaded(&mut self, local: LocalId, newest: LocalId, effects: &mut Effects) {
        let Some(entry) = self.take_waiting(local) else { return };
        let item = Item { local: newest, writer: self.writer, ..entry.item };
        self.push(Entry { uploads_again: entry.uploads_again, ..Entry::new(item) }, effects);
        effects.changes.push(Change::Cancel(local));
    }

    /// Refuses a post whose files can never be stored. If they are only previews of web pages, its
    /// text is queued with the id `newest` instead.
    pub fn upload_failed(&mut self, local: LocalId, newest: LocalId, code: ErrorCode, effects: &mut Effects) {
        let Some(entry) = self.waiting.iter_mut().find(|entry| entry.item.local == local) else { return };
        if let Some(text) = entry.item.draft.without_pages() {
            entry.item.draft = text;
            self.uploaded(local, newest, effects);
        } else if let Some(index) = self.stop_waiting(local) {
            self.resolve(index, Outcome::Refused(code), effects);
        }
    }

    /// Lets a post wait again, after the server has refused it and has used up its number. Returns
    /// false if that cannot help.
    pub(super) fn upload_again(&mut self, index: usize, code: ErrorCode, effects: &mut Effects) -> bool {
        let may = |Entry { item, uploads_again, .. }: &Entry| {
            let helps = match code {
                ErrorCode::FileMissing => item.draft.needs_upload(),
                // If the previews are the reason, the server refuses their upload too.
                ErrorCode::Forbidden => item.draft.without_pages().is_some(),
                _ => false,
            };
            helps && item.void.is_none() && *uploads_again < UPLOADS_AGAIN
        };
        if !self.entries.get(index).is_some_and(may) {
            return false;
        }
        let Some(mut entry) = self.entries.remove(index) else { return false };
        entry.unbind(self.writer);
        entry.uploads_again += 1;
        effects.changes.push(Change::Put(entry.item.clone()));
        let at = self.waiting.partition_point(|other| other.item.local < entry.item.local);
        self.waiting.insert(at, entry);
        true
    }

    /// Moves a waiting post behind the others, where it ends like any post. Returns its index.
    pub(super) fn stop_waiting(&mut self, local: LocalId) -> Option<usize> {
        let entry = self.take_waiting(local)?;
        self.entries.push_back(entry);
        Some(self.entries.len() - 1)
    }

    fn take_waiting(&mut self, local: LocalId) -> Option<Entry> {
        let index = self.waiting.iter().position(|entry| entry.item.local == local)?;
        Some(self.waiting.remove(index))
    }
}
