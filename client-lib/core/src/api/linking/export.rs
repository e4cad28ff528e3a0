//! Reads the encrypted conversations to their ends, and writes them to an archive.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{FindWelcome, PutArchive};
use rove_protocol::registry::ErrorCode;

use super::steps::LOOK_EVERY_MS;
use super::{Turn, lasting};
use crate::api::reply::only;
use crate::api::{Api, Shell};
use crate::archive::{ArchiveKey, Chunk, HistoryStep, HistorySummary, LinkingCommand, Sealer, Tally, is_readable};
use crate::client::{Answer, Client, Command, Conversation};
use crate::conversation::consent::Standing;
use crate::conversation::sync::Held;
use crate::encryption::Secret;
use crate::error::Error;
use crate::messages::timeline::UnavailableRange;
use crate::storage::lost::{Kept, Lost};

/// The seqs of a chunk, apart from unavailable ones. Its events have at most 8 MiB.
pub(super) const CHUNK_EVENTS: u32 = 256;
/// The time without a new event after which reading has failed.
const STALLED_MS: u64 = 60_000;

fn encrypted(core: &Client) -> impl Iterator<Item = &Conversation> {
    core.conversations().filter(|conv| conv.is_encrypted())
}

fn kept(conv: &Conversation) -> Kept {
    Kept { title: conv.row.title.clone(), peer: conv.row.peer, messages: Vec::new() }
}

/// Returns the chunks with the lost messages that do not disappear.
async fn lost_chunks<S: Shell>(api: &Api<S>, tally: &mut Tally) -> Result<Vec<Chunk>, Error> {
    let mut chunks = Vec::new();
    let all: Vec<_> = api.0.look(|core| encrypted(core).map(|conv| (conv.row.id, kept(conv))).collect());
    for (id, kept) in all {
        let messages = lasting::lost(api, id).await?;
        tally.has_disappearing |= messages.len() < api.0.look(|core| core.lost(id).map_or(0, Lost::count));
        for some in messages.chunks(CHUNK_EVENTS as usize) {
            chunks.push(Chunk::of_lost(id, Kept { messages: some.to_vec(), ..kept.clone() }));
        }
    }
    Ok(chunks)
}

impl<S: Shell> Api<S> {
    pub(super) fn held(&self, id: ConversationId) -> Option<Held> {
        self.0.look(|core| core.conversation(id).filter(|conv| conv.is_encrypted()).map(|conv| conv.row.held))
    }

    /// Waits until the device has all events that were in the logs when the call began.
    pub(super) async fn read_to_confirmed_ends(&self, turn: &Turn<'_, S>) -> Result<(), Error> {
        let mut heads = BTreeMap::new();
        loop {
            self.read_to(turn, &heads).await?;
            // A block hides the end of the log.
            let is_blocked = |conv: &Conversation| matches!(conv.row.standing, Standing::Blocked(_));
            let ask = |conv: &Conversation| (conv.row.id, is_blocked(conv).then_some(conv.row.held.head));
            let is_new = |conv: &&Conversation| !heads.contains_key(&conv.row.id);
            let new: Vec<_> = self.0.look(|core| encrypted(core).filter(is_new).map(ask).collect());
            if new.is_empty() {
                return Ok(());
            }
            for (id, before_block) in new {
                let found = self.request_with_retries(&FindWelcome::new(id)).await;
                let is_outside = [ErrorCode::NotFound, ErrorCode::Forbidden, ErrorCode::InvalidArgument];
                let head = match found {
                    Ok(found) => before_block.unwrap_or(found.head),
                    Err(error) if !is_outside.contains(&error.code()) => return Err(error),
                    Err(_) => Seq(0),
                };
                heads.insert(id, head);
            }
        }
    }

    /// Waits until the list is complete, and the device has read up to these seqs.
    pub(super) async fn read_to(&self, turn: &Turn<'_, S>, heads: &BTreeMap<ConversationId, Seq>) -> Result<(), Error> {
        let mut stalled_ms = 0;
        let mut before = u64::MAX;
        let mut total = 0;
        loop {
            let behind = |(id, head): (_, &Seq)| self.held(id).map_or(0, |held| head.0.saturating_sub(held.cursor.0));
            let left: u64 = heads.iter().map(|(id, head)| behind((*id, head))).sum();
            if left == 0 && self.0.look(Client::is_up_to_date) {
                return Ok(());
            }
            stalled_ms = if std::mem::replace(&mut before, left) == left { stalled_ms + LOOK_EVERY_MS } else { 0 };
            if stalled_ms > STALLED_MS {
                return Err(Error::timeout("reading the new messages"));
            }
            total = total.max(left);
            turn.report(HistoryStep::Reading, total - left, total);
            self.pause().await?;
        }
    }

    /// Uploads an archive. The conversations take turns, each from its newest chunk to its oldest.
    /// So a full archive lacks only the oldest messages of the longest conversations. The lost
    /// messages come first.
    pub(super) async fn write_archive(
        &self,
        turn: &Turn<'_, S>,
        is_lasting: bool,
    ) -> Result<(ArchiveKey, Tally), Error> {
        let key = self.random_bytes();
        let id = u64::from_le_bytes(self.random_bytes()).max(1);
        let mut tally = Tally::default();
        let mut queue: VecDeque<(ConversationId, Held, Seq)> = self.0.look(|core| {
            let rows = encrypted(core).map(|conv| &conv.row).filter(|row| !row.held.is_empty());
            rows.map(|row| (row.id, row.held, row.held.cursor)).collect()
        });
        let mut done = 0;
        let total = queue.iter().map(|(_, held, _)| held.cursor.0 - held.floor.0).sum();
        let mut sealer = Sealer::new(Secret(key), limits::ARCHIVE_PARTS);
        let mut index = 0;
        let has_shelved =
            |core: &Client| encrypted(core).filter_map(|conv| core.lost(conv.row.id)).any(Lost::has_shelved);
        let mut summary = HistorySummary { is_complete: !self.0.look(has_shelved), ..HistorySummary::default() };
        let mut counted = None;
        for chunk in lost_chunks(self, &mut tally).await? {
            if !self.with_mls(|mls| Ok(sealer.add(mls, &chunk)?))? {
                summary.is_complete = false;
                break;
            }
            tally.add_lost(&chunk);
            let is_first = counted.replace(chunk.conversation) != Some(chunk.conversation);
            summary.conversations += u32::from(is_first && queue.iter().all(|(id, ..)| *id != chunk.conversation));
            summary.messages += chunk.kept.messages.len() as u64;
            while self.upload_part(&mut sealer, (is_lasting, id), &mut index).await? {}
        }
        while let Some((conversation, held, to)) = queue.pop_front() {
            turn.report(HistoryStep::Sending, done, total);
            let mut chunk = self.chunk_before(conversation, held.floor, to).await?;
            tally.has_disappearing |= lasting::drop_disappearing(self, &mut chunk).await?;
            if self.held(conversation).is_none_or(|now| now.epoch != held.epoch) {
                return Err(Error::refused(ErrorCode::LogReplaced, "the server was restored meanwhile; try again"));
            }
            if !self.with_mls(|mls| Ok(sealer.add(mls, &chunk)?))? {
                summary.is_complete = false;
                break;
            }
            tally.add(&chunk);
            summary.conversations += u32::from(to == held.cursor);
            summary.messages += chunk.events.iter().filter(|event| is_readable(event)).count() as u64;
            queue.extend((chunk.from > held.floor.next()).then(|| (conversation, held, Seq(chunk.from.0 - 1))));
            // A chunk can take minutes on a slow link, and a log-out gives up without progress. An
            // event hardly exceeds a part, so each part counts as one.
            let end = done + to.0 - chunk.from.0 + 1;
            while self.upload_part(&mut sealer, (is_lasting, id), &mut index).await? {
                done = end.min(done + 1);
                turn.report(HistoryStep::Sending, done, total);
            }
            done = end;
        }
        let length = self.with_mls(|mls| Ok(sealer.end(mls)?))?;
        while self.upload_part(&mut sealer, (is_lasting, id), &mut index).await? {}
        Ok((ArchiveKey { id, key, length, summary }, tally))
    }

    /// Uploads the next part. Returns false if none is complete.
    async fn upload_part(
        &self,
        sealer: &mut Sealer,
        (is_lasting, id): (bool, u64),
        index: &mut u32,
    ) -> Result<bool, Error> {
        let Some(part) = sealer.part() else { return Ok(false) };
        let put = PutArchive::new(is_lasting, id, *index, part);
        self.request_with_retries(&put).await?;
        *index += 1;
        Ok(true)
    }

    /// Reads the chunk of the store that ends at `to`. It does not cut an unavailable range.
    pub(super) async fn chunk_before(&self, conversation: ConversationId, floor: Seq, to: Seq) -> Result<Chunk, Error> {
        let from = Seq(to.0.saturating_sub(CHUNK_EVENTS.into()).max(floor.0) + 1);
        let mut chunk = self.stored_chunk(conversation, from, to).await?;
        let first = chunk.unavailable.first().map_or(from, |range| range.from.min(from));
        chunk.from = first.max(floor.next());
        chunk.end_at(to);
        Ok(chunk)
    }

    /// Reads the stored events in a range, and the unavailable ranges that touch it.
    pub(super) async fn stored_chunk(&self, conversation: ConversationId, from: Seq, to: Seq) -> Result<Chunk, Error> {
        let mut events = Vec::new();
        let mut after = Seq(from.0 - 1);
        while after < to {
            let limit = usize::try_from((to.0 - after.0).min(CHUNK_EVENTS.into())).unwrap_or(1);
            let page = lasting::events_after(self, conversation, after, limit).await?;
            after = page.last().map_or(to, |last| last.seq);
            events.extend(page.into_iter().filter(|event| event.seq <= to));
        }
        let mut unavailable = self.stored_ranges(conversation, to).await?;
        unavailable.retain(|range| range.to >= from);
        let kept = self.0.look(|core| core.conversation(conversation).map(kept));
        Ok(Chunk { conversation, from, to, events, unavailable, kept: kept.unwrap_or_default() })
    }

    /// Reads the unavailable ranges that begin at or before `to`.
    pub(super) async fn stored_ranges(&self, id: ConversationId, to: Seq) -> Result<Vec<UnavailableRange>, Error> {
        let read = Command::Linking(LinkingCommand::Ranges(id, Seq(0), to));
        self.ask(Ok(read), only!(Answer::Log(_, ranges) => ranges)).await
    }
}
