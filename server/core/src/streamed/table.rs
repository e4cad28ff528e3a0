//! The streamed messages that one node knows.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::limits::{self, STREAMED_IDLE_MS};

use super::note::{Extent, Hop, NoteContent, StreamedHead, StreamedKey, StreamedNote, Tail};
use crate::apply_version::WITH_SAFE_DEFAULTS;

/// The longest time in which a message gets pieces. 10 min: slow models with several tool calls.
pub const LIFETIME_MS: u64 = 600_000;
/// Limit of the open messages of one backend: 32 MiB of text at most.
pub const OF_BACKEND: usize = 2_000;
/// Limit of the open messages of all backends.
pub const OF_NODE: usize = 4 * OF_BACKEND;
/// Limit of the remembered ends: those of a minute, at 1,000 messages a second.
const ENDS: usize = 60_000;
/// A node asks about a message after this time without news. A restarted node has all by then.
const ASK_EVERY_MS: u64 = 2_000;
/// A node does not copy a message that ends within this time. Otherwise two nodes with a slow link
/// could keep an abandoned one alive.
const LAST_COPY_MS: u64 = 5_000;

/// An open message. Its times are those of this node's monotonic clock.
#[derive(Debug, Clone)]
pub struct Streamed {
    pub head: StreamedHead,
    pub text: String,
    /// The first member who has asked to stop.
    pub stopped_by: Option<AccountId>,
    /// The last change of the members before the newest piece. A node that has not applied it could
    /// show the text to a former member.
    pub(super) members_at: Seq,
    /// The last event before the first piece. An account that has joined later gets no piece.
    pub(super) began_after: Seq,
    /// Whether all nodes understand [`NoteContent::OpenAfter`].
    shares_beginning: bool,
    /// Rises with each accepted request, also with one that has no new text.
    pieces: u64,
    has_followed_live: bool,
    began_ms: u64,
    active_ms: u64,
    told_ms: u64,
}

/// A request of a backend.
#[derive(Debug, Clone, Copy)]
pub struct Piece<'a> {
    /// Counts only if the piece begins the message.
    pub head: StreamedHead,
    /// The last change of the conversation's members.
    pub members_at: Seq,
    /// The last event of the conversation.
    pub last_event: Seq,
    /// The apply version in force.
    pub apply_version: u16,
    pub offset: usize,
    pub text: &'a str,
}

/// Why a piece was not added.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PieceError {
    /// The node has only this many bytes.
    Gap(usize),
    /// The message has other bytes at this offset, or the offset is inside a character.
    Differs,
    TooLong,
    TooOld,
    /// The seq of the event, or 0 if the backend has discarded the message.
    Ended(Seq),
    ConversationFull,
    BackendFull,
    NodeFull,
}

/// The result of a note from another node.
#[derive(Debug, Default)]
pub struct Heard {
    /// Goes back to that node.
    pub response: Option<StreamedNote>,
    /// True if the readers of the conversation may have news.
    pub has_changed: bool,
    /// True if the note answers a round of this node, and counts for its
    /// [`Confirmations`](super::Confirmations).
    pub is_reply: bool,
}

#[derive(Debug, Default)]
pub struct StreamedTable {
    open: BTreeMap<StreamedKey, Streamed>,
    /// The seq of each ended message, and when to forget it. A late note cannot open it again.
    ended: BTreeMap<StreamedKey, (Seq, u64)>,
    of_backend: BTreeMap<AccountId, usize>,
}

fn keys_of(conversation: ConversationId) -> RangeInclusive<StreamedKey> {
    (conversation, WriterId([0; 16]))..=(conversation, WriterId([0xff; 16]))
}

impl Streamed {
    fn new(head: StreamedHead, began_after: Seq, now_ms: u64) -> Self {
        Self {
            head,
            text: String::new(),
            stopped_by: None,
            members_at: Seq(0),
            began_after,
            shares_beginning: false,
            pieces: 0,
            has_followed_live: false,
            began_ms: now_ms,
            active_ms: now_ms,
            told_ms: now_ms,
        }
    }
}

/// Returns the part of a piece that follows the text.
fn news<'a>(text: &str, offset: usize, piece: &'a str) -> Result<&'a str, PieceError> {
    if offset > text.len() {
        return Err(PieceError::Gap(text.len()));
    }
    let known = text.get(offset..).ok_or(PieceError::Differs)?;
    let news = if known.starts_with(piece) { "" } else { piece.strip_prefix(known).ok_or(PieceError::Differs)? };
    if text.len() + news.len() > limits::BODY { Err(PieceError::TooLong) } else { Ok(news) }
}

impl StreamedTable {
    /// Returns whether this node has got a piece from the backend, or in a [`Hop::Piece`], since
    /// its start. It then has all earlier pieces, and has lost no later one. Times cannot show
    /// this, because a note may be late by any amount.
    pub(super) fn has_followed_live(&self, key: StreamedKey) -> bool {
        self.get(key).is_some_and(|message| message.has_followed_live)
    }

    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Returns the number of open messages.
    pub fn len(&self) -> usize {
        self.open.len()
    }

    pub fn get(&self, key: StreamedKey) -> Option<&Streamed> {
        self.open.get(&key)
    }

    /// Returns the seq of a message that has ended lately, or 0 if the backend has discarded it.
    pub fn end_of(&self, key: StreamedKey) -> Option<Seq> {
        self.ended.get(&key).map(|(seq, _)| *seq)
    }

    /// Returns the open messages of a conversation.
    pub fn of(&self, conversation: ConversationId) -> impl Iterator<Item = (WriterId, &Streamed)> {
        self.open.range(keys_of(conversation)).map(|(key, message)| (key.1, message))
    }

    /// Returns the highest seq with which a message of the conversation has ended lately.
    pub(super) fn last_end(&self, conversation: ConversationId) -> Seq {
        self.ended.range(keys_of(conversation)).map(|(_, (seq, _))| *seq).max().unwrap_or_default()
    }

    pub fn extent(&self, key: StreamedKey) -> Extent {
        match self.get(key) {
            Some(message) => Extent::Bytes(message.text.len()),
            None if self.ended.contains_key(&key) => Extent::Ended,
            None => Extent::Nothing,
        }
    }

    /// Adds a piece, or begins a message with it. A repeat only keeps the message alive.
    pub fn append(&mut self, key: StreamedKey, piece: Piece<'_>, now_ms: u64) -> Result<(), PieceError> {
        if let Some(seq) = self.end_of(key) {
            return Err(PieceError::Ended(seq));
        }
        if !self.open.contains_key(&key) {
            news("", piece.offset, piece.text)?;
            self.check_room(key.0, piece.head.backend)?;
            self.insert(key, Streamed::new(piece.head, piece.last_event, now_ms));
        }
        let message = self.open.get_mut(&key).ok_or(PieceError::Gap(0))?;
        let news = news(&message.text, piece.offset, piece.text)?;
        if now_ms.saturating_sub(message.began_ms) >= LIFETIME_MS {
            return Err(PieceError::TooOld);
        }
        message.text.push_str(news);
        message.members_at = message.members_at.max(piece.members_at);
        message.shares_beginning |= piece.apply_version >= WITH_SAFE_DEFAULTS;
        message.pieces += 1;
        message.has_followed_live = true;
        message.active_ms = now_ms;
        Ok(())
    }

    /// Returns the whole text with its last piece, and changes nothing.
    pub fn completed(&self, key: StreamedKey, offset: usize, last: &str) -> Result<String, PieceError> {
        if let Some(seq) = self.end_of(key) {
            return Err(PieceError::Ended(seq));
        }
        let known = self.get(key).map_or("", |message| &message.text);
        Ok([known, news(known, offset, last)?].concat())
    }

    fn check_room(&self, conversation: ConversationId, backend: AccountId) -> Result<(), PieceError> {
        if self.of(conversation).count() >= limits::STREAMED_MESSAGES {
            Err(PieceError::ConversationFull)
        } else if self.of_backend.get(&backend).is_some_and(|count| *count >= OF_BACKEND) {
            Err(PieceError::BackendFull)
        } else if self.open.len() >= OF_NODE {
            Err(PieceError::NodeFull)
        } else {
            Ok(())
        }
    }

    fn insert(&mut self, key: StreamedKey, message: Streamed) {
        *self.of_backend.entry(message.head.backend).or_default() += 1;
        self.open.insert(key, message);
    }

    fn remove(&mut self, key: StreamedKey) -> bool {
        let Some(message) = self.open.remove(&key) else { return false };
        match self.of_backend.get_mut(&message.head.backend) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.of_backend.remove(&message.head.backend),
        }
        true
    }

    /// Notes a member's request to stop. Returns whether it is the first.
    pub fn stop(&mut self, key: StreamedKey, by: AccountId) -> bool {
        let message = self.open.get_mut(&key).filter(|message| message.stopped_by.is_none());
        message.map(|message| message.stopped_by = Some(by)).is_some()
    }

    /// Ends a message with the event at `seq`, or discards it with 0. Returns whether it was open.
    pub fn end(&mut self, key: StreamedKey, seq: Seq, now_ms: u64) -> bool {
        if let Some((known, _)) = self.ended.get_mut(&key) {
            *known = seq.max(*known);
        } else if self.ended.len() < ENDS {
            self.ended.insert(key, (seq, now_ms + STREAMED_IDLE_MS));
        }
        self.remove(key)
    }

    /// Returns the note that asks another node about a message. It has no text.
    pub fn ask(&mut self, key: StreamedKey, round: u64, now_ms: u64) -> StreamedNote {
        StreamedNote { hop: Hop::Ask, ..self.forward_piece(key, usize::MAX, round, now_ms) }
    }

    /// Returns the note with the text from `offset` on, for a piece that the backend waits for.
    pub fn forward_piece(&mut self, key: StreamedKey, offset: usize, round: u64, now_ms: u64) -> StreamedNote {
        if let Some(message) = self.open.get_mut(&key) {
            message.told_ms = now_ms;
        }
        StreamedNote { key, round, hop: Hop::Piece, content: self.content(key, offset, now_ms) }
    }

    fn content(&self, key: StreamedKey, offset: usize, now_ms: u64) -> NoteContent {
        let Some(message) = self.get(key) else {
            return self.end_of(key).map_or(NoteContent::Unknown, NoteContent::Ended);
        };
        let offset = if message.text.is_char_boundary(offset) { offset } else { message.text.len() };
        let tail = Tail {
            head: message.head,
            members_at: message.members_at,
            stopped_by: message.stopped_by,
            pieces: message.pieces,
            has_followed_live: message.has_followed_live,
            age_ms: now_ms.saturating_sub(message.began_ms),
            idle_ms: now_ms.saturating_sub(message.active_ms),
            offset,
            text: message.text[offset..].to_owned(),
        };
        if message.shares_beginning {
            NoteContent::OpenAfter(tail, message.began_after)
        } else {
            NoteContent::Open(tail)
        }
    }

    /// Takes the note of another node.
    pub fn hear(&mut self, note: &StreamedNote, now_ms: u64) -> Heard {
        let StreamedNote { key, round, hop, .. } = *note;
        let merged = match &note.content {
            NoteContent::Unknown => Ok(false),
            NoteContent::Ended(seq) => Ok(self.end(key, *seq, now_ms)),
            NoteContent::Open(tail) => self.merge(key, (tail, None), hop, now_ms),
            NoteContent::OpenAfter(tail, seq) => self.merge(key, (tail, Some(*seq)), hop, now_ms),
        };
        // A reply would confirm a text that this node does not have.
        if matches!(merged, Err(PieceError::Differs | PieceError::TooLong)) {
            return Heard::default();
        }
        let has_changed = merged.unwrap_or(false);
        let theirs = note.extent();
        let next = match hop {
            Hop::Ask | Hop::Piece => Some(Hop::Reply),
            Hop::Reply => (theirs < self.extent(key)).then_some(Hop::Repair),
            Hop::Repair => Some(Hop::Repaired),
            Hop::Repaired => None,
        };
        let offset = if let Extent::Bytes(bytes) = theirs { bytes } else { 0 };
        Heard {
            response: next.map(|hop| StreamedNote { key, round, hop, content: self.content(key, offset, now_ms) }),
            has_changed,
            is_reply: matches!(hop, Hop::Reply | Hop::Repaired),
        }
    }

    /// Returns whether readers have news.
    fn merge(
        &mut self,
        key: StreamedKey,
        (tail, began_after): (&Tail, Option<Seq>),
        hop: Hop,
        now_ms: u64,
    ) -> Result<bool, PieceError> {
        let active_ms = now_ms.saturating_sub(tail.idle_ms);
        let is_new = self.extent(key) == Extent::Nothing;
        if is_new && tail.offset == 0 && tail.idle_ms < STREAMED_IDLE_MS - LAST_COPY_MS && self.open.len() < OF_NODE {
            let began_ms = now_ms.saturating_sub(tail.age_ms);
            // A node of 0.1.2 tells only the last change of the members, or 0 after the creation.
            let began_after = began_after.unwrap_or(tail.members_at.max(Seq(1)));
            self.insert(key, Streamed { began_ms, active_ms, ..Streamed::new(tail.head, began_after, now_ms) });
        }
        let Some(message) = self.open.get_mut(&key) else { return Ok(false) };
        let news = news(&message.text, tail.offset, &tail.text)?;
        let is_stopped_now = message.stopped_by.is_none() && tail.stopped_by.is_some();
        message.text.push_str(news);
        message.members_at = message.members_at.max(tail.members_at);
        if let Some(began_after) = began_after {
            message.began_after = message.began_after.min(began_after);
            message.shares_beginning = true;
        }
        message.stopped_by = message.stopped_by.or(tail.stopped_by);
        message.has_followed_live |= hop == Hop::Piece;
        if tail.pieces > message.pieces {
            message.pieces = tail.pieces;
            message.active_ms = message.active_ms.max(active_ms);
            message.told_ms = now_ms;
        }
        Ok(is_new || is_stopped_now || !news.is_empty())
    }

    /// Ends the abandoned messages, and returns their conversations.
    pub fn expire(&mut self, now_ms: u64) -> Vec<ConversationId> {
        self.ended.retain(|_, (_, until_ms)| *until_ms > now_ms);
        let abandoned = self.open.iter().filter(|(_, message)| message.active_ms + STREAMED_IDLE_MS <= now_ms);
        let keys: Vec<StreamedKey> = abandoned.map(|(key, _)| *key).collect();
        for key in &keys {
            self.remove(*key);
        }
        keys.into_iter().map(|(conversation, _)| conversation).collect()
    }

    /// Returns the notes for all other nodes about the messages that have been quiet for a while.
    pub fn ask_about_quiet(&mut self, now_ms: u64) -> Vec<StreamedNote> {
        let quiet = self.open.iter().filter(|(_, message)| message.told_ms + ASK_EVERY_MS <= now_ms);
        let keys: Vec<StreamedKey> = quiet.map(|(key, _)| *key).collect();
        keys.into_iter().map(|key| self.ask(key, 0, now_ms)).collect()
    }
}
