//! Records the outcome of each post number of a writer.

use rove_protocol::ids::{ConversationId, DeviceId, PartitionId, PostNo, WriterId};

use crate::conversation::rows::{PAGE, Recorded, RecordedPost, Row as _, WriterPageRow, WriterRow};
use crate::conversation::state::{Cache, Transaction};
use crate::conversation::{ReadError, keys};
use crate::store::{StateRead, WriteBatch};

/// Owns the rows of writers, and their pages of older outcomes.
#[derive(Debug, Default)]
pub(crate) struct Writers {
    rows: Cache<(ConversationId, WriterId)>,
}

impl Writers {
    pub(crate) fn get(
        &mut self,
        tx: &Transaction<'_, impl StateRead>,
        key: (ConversationId, WriterId),
    ) -> Result<Option<&WriterRow>, ReadError> {
        tx.cached(&mut self.rows, key)
    }

    /// Returns the outcome of a number that is used up. `last` is the writer's last number.
    pub(super) fn recorded(
        &mut self,
        tx: &Transaction<'_, impl StateRead>,
        key: (ConversationId, WriterId),
        last: PostNo,
        no: PostNo,
    ) -> Result<RecordedPost, ReadError> {
        let page = (no.0 - 1) / PAGE;
        let position = ((no.0 - 1) % PAGE) as usize;
        let found = if page == last.0 / PAGE {
            self.get(tx, key)?.and_then(|row| row.open.get(position).copied())
        } else {
            let row = tx.uncached::<WriterPageRow>(&keys::writer_page(tx.partition(), key.0, key.1, page))?;
            row.and_then(|row| row.outcomes.get(position).copied())
        };
        found.ok_or(ReadError::Inconsistent("the outcome of a post is missing"))
    }

    /// Uses up the writer's next number. Binds a new writer to its device.
    pub(super) fn consume(
        &mut self,
        tx: &mut Transaction<'_, impl StateRead>,
        key: (ConversationId, WriterId),
        device: DeviceId,
        post: RecordedPost,
    ) -> Result<(), ReadError> {
        if self.get(tx, key)?.is_none() {
            self.rows.put(key, WriterRow { device, last: PostNo(0), open: Vec::new() });
        }
        let row = tx.cached_mut(&mut self.rows, key)?.ok_or(ReadError::Inconsistent("a writer's row is missing"))?;
        row.last = row.last.next();
        row.open.push(post);
        tx.hash_change([key.0.0, key.1.0].as_flattened(), &change_of_writer(row.last, row.device, post));
        if row.last.0.is_multiple_of(PAGE) {
            let page = row.last.0 / PAGE - 1;
            let value = WriterPageRow { outcomes: std::mem::take(&mut row.open) }.encode(tx.version());
            tx.append_row(keys::writer_page(tx.partition(), key.0, key.1, page), value);
        }
        Ok(())
    }

    pub(crate) fn set_scale(&mut self, scale: usize) {
        self.rows.set_scale(scale);
    }

    pub(crate) fn dirty(&self) -> usize {
        self.rows.dirty()
    }

    /// See [`Cache::take`].
    pub(crate) fn take(&mut self, partition: PartitionId, apply: u16, batch: &mut WriteBatch) {
        self.rows.take(partition, apply, batch);
    }
}

/// Returns the bytes that are hashed for a post's change of the writer's row. They describe the
/// change completely.
fn change_of_writer(last: PostNo, device: DeviceId, post: RecordedPost) -> [u8; 40] {
    let (tag, value) = match post.recorded {
        Recorded::Posted(seq) => (0u64, seq.0),
        Recorded::Refused(code) => (1, u64::from(code.0)),
    };
    let mut bytes = [0; 40];
    for (part, number) in bytes.chunks_exact_mut(8).zip([last.0, device.0, tag, value, post.digest.as_u64()]) {
        part.copy_from_slice(&number.to_le_bytes());
    }
    bytes
}
