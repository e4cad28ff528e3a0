//! Downloads an archive, and merges it into the store.
//!
//! The device first reads each conversation by itself, from its Welcome. The import then extends
//! its range downwards, one transaction for each chunk. So the store is valid after every step, and
//! an import that was interrupted simply begins again.

use std::collections::{BTreeMap, btree_map::Entry};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, ErrorCode, UnavailableReason};

use super::export::CHUNK_EVENTS;
use super::rescue::Rescue;
use super::{Turn, lasting};
use crate::api::reply::only;
use crate::api::{Api, Shell};
use crate::archive::{ArchiveKey, Chunk, HistoryStep, Later, LinkingCommand, Opener, merge};
use crate::client::{Answer, Command};
use crate::encryption::closed;
use crate::error::Error;
use crate::storage::lost::Kept;

/// How often the import of a chunk is tried while new deletions arrive.
const WRITES: u32 = 100;

/// The import of one conversation.
struct Target {
    /// How often the log had been replaced when the import began.
    epoch: u64,
    later: Later,
}

fn changed() -> Error {
    Error::refused(ErrorCode::LogReplaced, "a conversation has changed during the import; use the code again")
}

impl<S: Shell> Api<S> {
    pub(super) async fn import(&self, turn: &Turn<'_, S>, archive: &ArchiveKey) -> Result<(), Error> {
        let mut targets = BTreeMap::new();
        let imported = self.import_chunks(turn, archive, &mut targets).await;
        for id in targets.into_keys() {
            for feed in self.0.look(|core| core.timelines(id)) {
                // A timeline that fails to load shows the history when the app asks for more.
                _ = self.ask(Ok(Command::Linking(LinkingCommand::Reload(feed))), |_| Ok(())).await;
            }
        }
        imported?;
        self.recall_newcomers(true).await
    }

    async fn import_chunks(
        &self,
        turn: &Turn<'_, S>,
        archive: &ArchiveKey,
        targets: &mut BTreeMap<ConversationId, Target>,
    ) -> Result<(), Error> {
        self.read_to_confirmed_ends(turn).await?;
        let mut opener = Opener::new(archive);
        let mut index = 0;
        let mut done = 0;
        let mut rescues = BTreeMap::<_, Rescue>::new();
        while opener.needs_parts() {
            turn.report(HistoryStep::Receiving, done, archive.length);
            let part = self.archive_part(archive.id, index).await?;
            self.with_mls(|mls| opener.add(mls, &part))?;
            (index, done) = (index + 1, done + part.len() as u64);
            while let Some(mut chunk) = opener.chunk()? {
                self.follow_left(turn, chunk.conversation).await?;
                let held = self.held(chunk.conversation);
                let mut end = held.map_or(Seq(0), |held| held.cursor);
                if chunk.from <= end && !targets.contains_key(&chunk.conversation) {
                    end = self.common_end(&chunk, end).await?;
                }
                // The server no longer has the conversation, or has lost the events after `end`.
                let rescue = rescues.entry(chunk.conversation).or_default();
                rescue.take_kept(std::mem::take(&mut chunk.kept));
                self.0.look(|core| rescue.take_events(core, &chunk, &|event| event.seq > end));
                let Some(held) = held else { continue };
                if chunk.from > end {
                    continue;
                }
                chunk.end_at(end);
                let target = match targets.entry(chunk.conversation) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => {
                        self.fill_gap(chunk.conversation, chunk.to, held.epoch).await?;
                        new.insert(Target { epoch: held.epoch, later: Later::after(chunk.to) })
                    }
                };
                self.write_chunk(&chunk, target).await?;
                // A dishonest server can also replace events in the middle of the log.
                let stored = self.stored_chunk(chunk.conversation, chunk.from, chunk.to).await?.events;
                let is_replaced = |event: &Event| stored.iter().all(|own| own.message_id != event.message_id);
                self.0.look(|core| rescue.take_events(core, &chunk, &is_replaced));
            }
        }
        for (id, rescue) in rescues {
            self.keep_rescued(id, rescue).await?;
        }
        Ok(())
    }

    /// Reads a conversation that the account has left. Its inbox entry has no settings, so only the
    /// archive tells that it is encrypted.
    async fn follow_left(&self, turn: &Turn<'_, S>, id: ConversationId) -> Result<(), Error> {
        let head = self.0.look(|core| core.conversation(id).filter(|it| !it.is_encrypted()).map(|it| it.row.held.head));
        let Some(head) = head else { return Ok(()) };
        self.run(Command::Linking(LinkingCommand::Follow(id))).await?;
        let mut heads = BTreeMap::new();
        heads.insert(id, head);
        self.read_to(turn, &heads).await
    }

    /// Stores the events after the archive that the device has skipped. It cannot open their
    /// messages, but deletions are plain.
    async fn fill_gap(&self, conversation: ConversationId, end: Seq, epoch: u64) -> Result<(), Error> {
        let held = self.held(conversation).ok_or_else(changed)?;
        let ranges = self.stored_ranges(conversation, held.cursor).await?;
        let skipped = ranges.iter().filter(|range| range.reason == UnavailableReason::BeforeDevice);
        let mut to = skipped.fold(held.floor, |to, range| to.max(range.to));
        while to > end {
            let limit = u32::try_from(to.0 - end.0).unwrap_or(u32::MAX).min(CHUNK_EVENTS);
            let fetch = Command::Linking(LinkingCommand::Fetch(conversation, to, limit));
            let (events, unavailable) =
                self.ask(Ok(fetch), only!(Answer::Log(events, ranges) => (events, ranges))).await?;
            let firsts = events.iter().map(|event| event.seq).chain(unavailable.iter().map(|range| range.from));
            let from = firsts.min().filter(|first| *first <= to).ok_or_else(changed)?.max(end.next());
            let hide =
                |event: Event| if event.content_type == ContentType::Mls { closed(&event, false) } else { event };
            let mut chunk = Chunk {
                conversation,
                from,
                to,
                events: events.into_iter().map(hide).collect(),
                unavailable,
                kept: Kept::default(),
            };
            chunk.end_at(to);
            // The server has applied all deletions, and the page has no encrypted text.
            self.write_chunk(&chunk, &mut Target { epoch, later: Later::after(Seq(u64::MAX)) }).await?;
            to = Seq(from.0 - 1);
        }
        Ok(())
    }

    async fn write_chunk(&self, chunk: &Chunk, target: &mut Target) -> Result<(), Error> {
        let id = chunk.conversation;
        for _ in 0..WRITES {
            let held = self.held(id).filter(|held| held.epoch == target.epoch).ok_or_else(changed)?;
            while target.later.checked < held.cursor {
                let page = lasting::events_after(self, id, target.later.checked, CHUNK_EVENTS as usize).await?;
                for event in &page {
                    target.later.event(event);
                }
                if page.is_empty() {
                    target.later.checked = held.cursor;
                }
            }
            let own = self.stored_chunk(id, chunk.from, chunk.to).await?;
            let write = LinkingCommand::Write(Box::new(merge(chunk, &own, &target.later, target.epoch)));
            if self.ask(Ok(Command::Linking(write)), only!(Answer::End(is_written) => is_written)).await? {
                target.later.unmarked = None;
                return Ok(());
            }
        }
        Err(changed())
    }
}
