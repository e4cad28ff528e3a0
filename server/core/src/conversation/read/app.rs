//! Reads the conversations of a backend, and their messages in their present state.

use bytes::Bytes;
use rove_protocol::file::Attachments;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PartitionId, PostNo, Seq, WriterId};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};

use super::{StoredEvent, conversation, event, events, last_edit, member, memberships_after};
use crate::conversation::rows::{PAGE, Recorded, WriterPageRow, WriterRow};
use crate::conversation::{ConversationRow, ReadError, content, keys};
use crate::store::StateRead;

/// Limit of the bytes of events that one page reads: some milliseconds.
const PAGE_BYTES: usize = 1 << 20;
/// Limit of the memberships of a user that one page examines: some 10 ms.
const PAGE_MEMBERSHIPS: usize = 4_096;
/// Events that a backward page reads at once: at most half of [`PAGE_BYTES`].
const BACKWARD_STEP: u64 = 16;

/// A page of a list. It may be short or empty although more follows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<T, Position> {
    pub found: Vec<T>,
    /// The next page begins after this position. `None` at the end.
    pub next: Option<Position>,
}

/// Returns a conversation if it belongs to the backend, and is not deleted.
pub fn owned(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    backend: AccountId,
) -> Result<Option<ConversationRow>, ReadError> {
    Ok(conversation(store, partition, id)?.filter(|row| row.backend() == Some(backend) && !row.is_deleted()))
}

/// Returns the id that a key stands for now. `first` is the id of its first group.
pub fn current(
    store: &impl StateRead,
    partition: PartitionId,
    first: ConversationId,
) -> Result<ConversationId, ReadError> {
    Ok(conversation(store, partition, first)?.and_then(|row| row.successor()).unwrap_or(first))
}

/// Returns the conversations of a backend, or those of which `user` is a member, by partition and
/// id. `after` is in the first of the partitions.
pub fn conversations(
    store: &impl StateRead,
    partitions: impl Iterator<Item = PartitionId>,
    (backend, user): (AccountId, Option<AccountId>),
    mut after: Option<ConversationId>,
    limit: usize,
) -> Result<Page<(ConversationId, ConversationRow), ConversationId>, ReadError> {
    let mut found = Vec::new();
    let mut next = None;
    let mut budget = PAGE_MEMBERSHIPS;
    for partition in partitions {
        let ids = match user {
            Some(user) => memberships_after(store, partition, user, after.take(), budget + 1)?,
            None => indexed(store, partition, backend, after.take(), limit - found.len() + 1)?,
        };
        for id in ids {
            if found.len() == limit || budget == 0 {
                return Ok(Page { found, next });
            }
            (next, budget) = (Some(id), budget - 1);
            if let Some(user) = user
                && !member(store, partition, id, user)?.is_some_and(|row| row.is_member())
            {
                continue;
            }
            match owned(store, (partition, id), backend)? {
                Some(row) => found.push((id, row)),
                // It was deleted since the scan, which may therefore have ended too early.
                None if user.is_none() => return Ok(Page { found, next }),
                None => {}
            }
        }
    }
    Ok(Page { found, next: None })
}

fn indexed(
    store: &impl StateRead,
    partition: PartitionId,
    backend: AccountId,
    after: Option<ConversationId>,
    limit: usize,
) -> Result<Vec<ConversationId>, ReadError> {
    let behind = |id| [keys::of_backend(partition, backend, id), vec![0]].concat();
    let from = after.map_or_else(|| keys::of_backend(partition, backend, ConversationId([0; 16])), behind);
    let mut ids = Vec::new();
    store.scan(&from, &behind(ConversationId([0xff; 16])), false, &mut |key, _| {
        ids.extend(keys::conversation_of(key));
        ids.len() < limit
    })?;
    Ok(ids)
}

/// The position of a conversation in the list of a tag: the time of its last message, and its id.
pub type TagPosition = (u64, ConversationId);

/// The order of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    OldestFirst,
    NewestFirst,
}

/// Asks for a page of the conversations with a tag.
#[derive(Debug, Clone)]
pub struct TagQuery {
    pub backend: AccountId,
    pub tag: String,
    /// Leaves out the conversations of which this account is no member.
    pub user: Option<AccountId>,
    pub order: Order,
    pub after: Option<TagPosition>,
    pub limit: usize,
}

impl TagQuery {
    /// Reads one page of keys in each partition, and then the rows of the first of them. The store
    /// must be a snapshot.
    pub fn read(
        &self,
        store: &impl StateRead,
        partitions: impl Iterator<Item = PartitionId>,
    ) -> Result<Page<(ConversationId, ConversationRow), TagPosition>, ReadError> {
        let mut all = Vec::new();
        for partition in partitions {
            all.extend(self.scan(store, partition)?.into_iter().map(|position| (position, partition)));
        }
        all.sort_unstable();
        if self.order == Order::NewestFirst {
            all.reverse();
        }
        let next = (all.len() > self.limit).then(|| all[self.limit - 1].0);
        let mut found = Vec::new();
        for ((_, id), partition) in all.into_iter().take(self.limit) {
            if let Some(user) = self.user
                && !member(store, partition, id, user)?.is_some_and(|row| row.is_member())
            {
                continue;
            }
            found.extend(owned(store, (partition, id), self.backend)?.map(|row| (id, row)));
        }
        Ok(Page { found, next })
    }

    fn scan(&self, store: &impl StateRead, partition: PartitionId) -> Result<Vec<TagPosition>, ReadError> {
        let key = |position| keys::tagged(partition, self.backend, &self.tag, position);
        let mut from = key((0, ConversationId([0; 16])));
        let mut to = key((u64::MAX, ConversationId([0xff; 16])));
        match (self.after, self.order) {
            (Some(after), Order::OldestFirst) => from = [key(after), vec![0]].concat(),
            (Some(after), Order::NewestFirst) => to = key(after),
            (None, _) => {}
        }
        let mut found = Vec::new();
        if from < to {
            store.scan(&from, &to, self.order == Order::NewestFirst, &mut |key, _| {
                found.extend(keys::position_of_tagged(key));
                found.len() <= self.limit
            })?;
        }
        Ok(found)
    }
}

/// A message with the text, the data, the mentions and the device of its last edit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Present {
    pub message: Event,
    pub edited_ms: Option<u64>,
}

impl Present {
    /// Returns `None` unless the event is a message that is neither deleted nor expired.
    fn of(
        store: &impl StateRead,
        located: (PartitionId, ConversationId),
        mut message: Event,
        now_ms: u64,
    ) -> Result<Option<Self>, ReadError> {
        let is_gone =
            message.content_type == ContentType::Erased || message.expires_ms().is_some_and(|at| at <= now_ms);
        if message.kind != EventKind::Message || is_gone {
            return Ok(None);
        }
        let Some(edit) = last_edit(store, located, message.seq)? else {
            return Ok(Some(Self { message, edited_ms: None }));
        };
        let edit = edit.decode()?;
        message.device = edit.device;
        if let Some(text) = content::text(&edit) {
            message.body = with_text(&message, text);
        }
        message.extensions =
            message.extensions.with_flag(PostExtension::Replaced, false).with_data(edit.extensions.data().as_ref());
        if edit.extensions.has(PostExtension::Mentions) {
            let everyone = edit.extensions.has(PostExtension::Everyone);
            message.extensions = message.extensions.with_flag(PostExtension::Everyone, everyone);
            message.mentions = edit.mentions;
        }
        Ok(Some(Self { message, edited_ms: Some(edit.time_ms) }))
    }
}

/// Returns the body of a message with another text, and the same files.
pub fn with_text(message: &Event, text: String) -> Bytes {
    let files = (message.content_type == ContentType::Files).then(|| Attachments::decode_body(message.body.clone()));
    let Some(Ok(mut files)) = files else { return text.into() };
    files.caption = text;
    files.encode_body().into()
}

/// Limit of the notices that an import moves into the past: far more than a setup makes.
const BACKDATED_NOTICES: u64 = 64;

/// Returns the last event that stays before the messages which a backend imports now, with its
/// time. The notices after imported history, or before any, can move back.
pub(in crate::conversation) fn last_fixed_event(
    row: &ConversationRow,
    event_at: impl Fn(Seq) -> Result<Event, ReadError>,
) -> Result<(Seq, u64), ReadError> {
    for seq in (row.head.0.saturating_sub(BACKDATED_NOTICES)..=row.head.0).rev().map(Seq) {
        if seq == Seq(0) {
            return Ok((seq, 0));
        }
        match event_at(seq)? {
            event if !event.kind.is_posted() => {}
            event if event.device == DeviceId(0) => return Ok((seq, event.time_ms)),
            _ => break,
        }
    }
    Ok((row.head, row.last_event_time_ms))
}

/// Returns the earliest time that a message can have if the backend imports it now.
pub fn earliest_import_ms(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    row: &ConversationRow,
) -> Result<u64, ReadError> {
    let event_at =
        |seq| event(store, partition, id, seq)?.ok_or(ReadError::Inconsistent("an event is missing"))?.decode();
    Ok(last_fixed_event(row, event_at)?.1)
}

/// Returns the outcome of a post's number, if that is used up.
pub(in crate::conversation) fn recorded(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    writer: WriterId,
    post_no: PostNo,
) -> Result<Option<Recorded>, ReadError> {
    let row: Option<WriterRow> = super::row(store, &keys::writer(partition, id, writer))?;
    let Some(row) = row.filter(|row| post_no <= row.last) else { return Ok(None) };
    let index = post_no.0.saturating_sub(1);
    let outcomes = if index / PAGE == row.last.0 / PAGE {
        row.open
    } else {
        let page: Option<WriterPageRow> = super::row(store, &keys::writer_page(partition, id, writer, index / PAGE))?;
        page.map(|page| page.outcomes).unwrap_or_default()
    };
    let found =
        outcomes.get((index % PAGE) as usize).ok_or(ReadError::Inconsistent("the outcome of a post is missing"))?;
    Ok(Some(found.recorded))
}

/// Returns the event of a writer that has a single post, if that post was accepted.
pub fn only_post(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    writer: WriterId,
) -> Result<Option<Event>, ReadError> {
    let Some(Recorded::Posted(seq)) = recorded(store, (partition, id), writer, PostNo(1))? else { return Ok(None) };
    event(store, partition, id, seq)?.map(|stored| stored.decode()).transpose()
}

/// Returns the message at `seq`, unless it is deleted or expired.
pub fn message(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    seq: Seq,
    now_ms: u64,
) -> Result<Option<Present>, ReadError> {
    let Some(stored) = event(store, partition, id, seq)? else { return Ok(None) };
    Present::of(store, (partition, id), stored.decode()?, now_ms)
}

/// Returns the messages in `after + 1 ..= head`, without deleted and expired ones.
pub fn messages(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    (mut after, head): (Seq, Seq),
    limit: usize,
    now_ms: u64,
) -> Result<Page<Present, Seq>, ReadError> {
    let mut found = Vec::new();
    let mut bytes = 0;
    while after < head && found.len() < limit && bytes < PAGE_BYTES {
        let to = head.min(Seq(after.0 + (limit - found.len()) as u64));
        let part = events(store, partition, id, after.next(), to, PAGE_BYTES - bytes)?;
        if part.is_empty() {
            return Err(ReadError::Inconsistent("an event is missing"));
        }
        for stored in part {
            let present = Present::of(store, (partition, id), stored.decode()?, now_ms)?;
            bytes += bytes_read(&stored, present.as_ref());
            after = stored.seq;
            found.extend(present);
            if bytes >= PAGE_BYTES {
                break;
            }
        }
    }
    Ok(Page { found, next: (after < head).then_some(after) })
}

/// Like [`messages`], for those before `before`, the newest first.
pub fn messages_before(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    mut before: Seq,
    limit: usize,
    now_ms: u64,
) -> Result<Page<Present, Seq>, ReadError> {
    let mut found = Vec::new();
    let mut bytes = 0;
    while before > Seq(1) && found.len() < limit && bytes < PAGE_BYTES {
        let from = Seq(before.0.saturating_sub(BACKWARD_STEP.min((limit - found.len()) as u64)).max(1));
        let part = events(store, partition, id, from, Seq(before.0 - 1), usize::MAX)?;
        if part.len() as u64 != before.0 - from.0 {
            return Err(ReadError::Inconsistent("an event is missing"));
        }
        for stored in part.into_iter().rev() {
            let present = Present::of(store, (partition, id), stored.decode()?, now_ms)?;
            bytes += bytes_read(&stored, present.as_ref());
            found.extend(present);
        }
        before = from;
    }
    Ok(Page { found, next: (before > Seq(1)).then_some(before) })
}

fn bytes_read(stored: &StoredEvent, present: Option<&Present>) -> usize {
    let edited = present.filter(|present| present.edited_ms.is_some());
    edited.map_or(stored.body.len(), |present| present.message.encode_body().len())
}
