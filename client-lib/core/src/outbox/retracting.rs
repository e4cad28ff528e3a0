//! Posts that take a text back: deletions, and empty reactions. An author needs no right for them.
//!
//! The server closes the stream of an account that has left, and the client refuses its queued
//! posts. Retractions get one more stream, which stays open. Their events never arrive.
//! That stream also asks for the outcomes of used numbers whose events the account cannot see.

use rove_protocol::ids::Seq;
use rove_protocol::registry::EventKind;

use super::{Change, Draft, Effects, Entry, Outbox, Outcome, Privacy};

impl Outbox {
    /// Returns whether the server can see that a post only takes a text back.
    pub(crate) fn is_retraction(&self, draft: &Draft) -> bool {
        draft.kind.retracts(&draft.body) && !(self.privacy == Privacy::Encrypted && draft.kind.is_encrypted())
    }

    /// Returns whether a post needs the server's answer although the account has left.
    pub(super) fn outlasts_leaving(&self, entry: &Entry) -> bool {
        self.is_retraction(&entry.item.draft) || (entry.unchecked && entry.item.number.is_some())
    }

    fn retractions(&self) -> usize {
        self.entries.iter().filter(|entry| !entry.reported && self.outlasts_leaving(entry)).count()
    }

    pub(super) fn only_retracts(&self) -> bool {
        self.queued() > 0 && self.retractions() == self.queued()
    }

    /// Returns whether retractions are queued that have not had their own stream yet.
    pub(crate) fn may_retract(&self) -> bool {
        self.retractions() > 0 && self.stream.as_ref().is_none_or(|stream| !stream.retracts)
    }

    /// Returns whether the new stream is one for retractions.
    pub(crate) fn begin_retracting(&mut self) -> bool {
        let retracts = self.only_retracts();
        if let Some(stream) = &mut self.stream {
            stream.retracts = retracts;
        }
        retracts
    }

    /// Returns whether an edit or a retraction is in the log, and the old text still in the store.
    pub(crate) fn awaits_erasure(&self) -> bool {
        let erases = |draft: &Draft| draft.kind == EventKind::Edit || draft.kind.retracts(&draft.body);
        self.kept.values().any(|kept| matches!(kept.outcome, Outcome::Posted { .. }) && erases(&kept.item.draft))
    }

    /// Removes the retractions that are in the log, and returns them with their seqs.
    pub(crate) fn end_retractions(&mut self, effects: &mut Effects) -> Vec<(Seq, Draft)> {
        let mut ended = Vec::new();
        for (local, kept) in std::mem::take(&mut self.kept) {
            match kept.outcome {
                Outcome::Posted { seq, .. } if self.is_retraction(&kept.item.draft) => {
                    ended.push((seq, kept.item.draft));
                    effects.changes.push(Change::Remove(local));
                }
                _ => _ = self.kept.insert(local, kept),
            }
        }
        ended
    }
}
