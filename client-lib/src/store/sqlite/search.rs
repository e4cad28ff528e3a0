//! The full-text index of messages (SQLite FTS5).
//!
//! It contains the tokens of the newest text of each message. An entry is updated when its message,
//! an edit or a deletion is written. The index only finds candidates: a [`Query`] then decides, as
//! it does in a browser.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_client_core::messages::search::{Entry, Query, Wanted, excerpt, text_of};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::EventKind;
use rove_text::tokens;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::SqliteStore;
use super::map::conversation_number;
use super::values::{blob, failed, int, uint};
use crate::Error;

/// The index. The row id of an entry combines the conversation's key and the message's seq, see
/// [`row`]. The tokenizer `ascii` splits at spaces and leaves all other scripts alone.
pub(super) const TEXTS: &str = "CREATE VIRTUAL TABLE texts USING fts5(text, message_id UNINDEXED, tokenize = ascii);";

/// The number of bits for the seq in a row id.
const SEQ_BITS: u32 = 40;
/// The events that one transaction adds to a new index. Other users of the store wait for it, and
/// 500 take about as long as a page of history.
const BATCH: u32 = 500;
/// Limit of the terms that the index looks for. 16 words leave few candidates.
const TERMS: usize = 16;

/// Returns the row id of a message. `None` if one of the numbers is too large.
fn row(key: i64, seq: Seq) -> Option<i64> {
    let seq = i64::try_from(seq.0).ok().filter(|seq| *seq < 1 << SEQ_BITS)?;
    (key < 1 << (62 - SEQ_BITS)).then_some((key << SEQ_BITS) | seq)
}

/// The messages whose entries are outdated, each with its event if that is at hand. A message is
/// indexed once, from the events that the store has by then, however many edits it has got.
#[derive(Default)]
pub(super) struct Touched(BTreeMap<(i64, Seq), Option<Event>>);

impl Touched {
    /// Notes a new event, or what an erasure has left of one.
    pub(super) fn event(&mut self, key: i64, event: Event) {
        match event.kind {
            EventKind::Message => _ = self.0.insert((key, event.seq), Some(event)),
            EventKind::Edit | EventKind::Deletion => self.message(key, event.refers_to),
            _ => {}
        }
    }

    pub(super) fn message(&mut self, key: i64, seq: Seq) {
        self.0.entry((key, seq)).or_default();
    }

    /// Deletes the entries of deleted events.
    pub(super) fn remove(&mut self, connection: &Connection, key: i64, from: Seq, to: Seq) -> rusqlite::Result<()> {
        self.0.retain(|touched, _| !((key, from)..=(key, to)).contains(touched));
        let rows = [row(key, from), row(key, to.min(Seq((1 << SEQ_BITS) - 1)))];
        connection.execute("DELETE FROM texts WHERE rowid BETWEEN ?1 AND ?2", rows).map(drop)
    }

    pub(super) fn index(self, connection: &Connection) -> rusqlite::Result<()> {
        for ((key, seq), written) in self.0 {
            // There is no message if it arrives later with an older page, or if a reaction was deleted.
            let found = if written.is_some() { written } else { message(connection, key, seq)? };
            if let Some((row, message)) = row(key, seq).zip(found) {
                index(connection, row, &message, &references(connection, key, seq)?)?;
            }
        }
        Ok(())
    }
}

fn message(connection: &Connection, key: i64, seq: Seq) -> rusqlite::Result<Option<Event>> {
    let mut find = connection.prepare_cached("SELECT event FROM events WHERE conversation = ?1 AND seq = ?2")?;
    let found = find.query_row([key, int(seq.0)], |row| blob(row, 0)).optional()?;
    Ok(found.and_then(|found| Event::decode_body(found).ok()).filter(|event| event.kind == EventKind::Message))
}

/// Without the hint, SQLite reads the whole conversation, because that saves it the sorting.
const REFERENCES: &str = "SELECT event FROM events INDEXED BY referring WHERE conversation = ?1 AND refers_to = ?2 AND refers_to > 0 ORDER BY seq";

fn references(connection: &Connection, key: i64, seq: Seq) -> rusqlite::Result<Vec<Event>> {
    let mut find = connection.prepare_cached(REFERENCES)?;
    let found = find.query_map([key, int(seq.0)], |row| blob(row, 0))?.collect::<rusqlite::Result<Vec<Bytes>>>()?;
    Ok(found.into_iter().filter_map(|event| Event::decode_body(event).ok()).collect())
}

fn index(connection: &Connection, row: i64, message: &Event, references: &[Event]) -> rusqlite::Result<()> {
    match text_of(message, references) {
        Some(text) => connection
            .prepare_cached("INSERT OR REPLACE INTO texts (rowid, text, message_id) VALUES (?1, ?2, ?3)")?
            .execute(params![row, tokens(&text), int(message.message_id.0)]),
        None => connection.prepare_cached("DELETE FROM texts WHERE rowid = ?1")?.execute([row]),
    }
    .map(drop)
}

/// Indexes the next messages that were stored before the index. Returns whether any may be left.
///
/// The first search does this work, so that a migration does not delay the start of an app.
fn catch_up(connection: &mut Connection) -> rusqlite::Result<bool> {
    let transaction = connection.transaction()?;
    let position = |row: &rusqlite::Row<'_>| -> rusqlite::Result<[i64; 2]> { Ok([row.get(0)?, row.get(1)?]) };
    let Some([key, seq]) = transaction.query_row("SELECT conversation, seq FROM unindexed", [], position).optional()?
    else {
        return Ok(false);
    };
    let next = "SELECT conversation, seq, event FROM events WHERE (conversation, seq) > (?1, ?2)
                ORDER BY conversation, seq LIMIT ?3";
    let events: Vec<([i64; 2], Bytes)> = transaction
        .prepare_cached(next)?
        .query_map([key, seq, BATCH.into()], |row| Ok((position(row)?, blob(row, 2)?)))?
        .collect::<Result<_, _>>()?;
    match events.last() {
        Some((last, _)) => transaction.execute("UPDATE unindexed SET conversation = ?1, seq = ?2", *last)?,
        None => transaction.execute("DELETE FROM unindexed", [])?,
    };
    let mut touched = Touched::default();
    for ([key, _], event) in events {
        if let Some(message) = Event::decode_body(event).ok().filter(|event| event.kind == EventKind::Message) {
            touched.event(key, message);
        }
    }
    touched.index(&transaction)?;
    transaction.commit().map(|()| true)
}

/// Returns the FTS5 query that finds the candidates of a search.
fn expression(query: &Query) -> String {
    let quoted = |term: &rove_text::Term| format!("\"{}\"{}", term.tokens(), if term.is_prefix() { "*" } else { "" });
    query.terms().iter().take(TERMS).map(quoted).collect::<Vec<_>>().join(" ")
}

fn search(connection: &Connection, wanted: &Wanted, query: &Query) -> rusqlite::Result<Vec<Entry>> {
    let (from, to) = match wanted.conversation.map(|id| conversation_number(connection, id)).transpose()? {
        None => (0, i64::MAX),
        Some(None) => return Ok(Vec::new()),
        Some(Some(key)) => (key << SEQ_BITS, (key + 1) << SEQ_BITS),
    };
    let mut statement = connection.prepare_cached(
        "SELECT id, conversation, texts.rowid FROM texts JOIN conversations ON conversation = texts.rowid >> ?1
         WHERE texts MATCH ?2 AND texts.rowid >= ?3 AND texts.rowid < ?4 AND message_id < ?5
         ORDER BY message_id DESC",
    )?;
    let before = i64::try_from(wanted.before.0).unwrap_or(i64::MAX);
    let mut candidates = statement.query(params![SEQ_BITS, expression(query), from, to, before])?;
    let mut entries = Vec::new();
    while entries.len() < wanted.limit
        && let Some(row) = candidates.next()?
    {
        let key = row.get(1)?;
        let seq = Seq(uint(row, 2)? & ((1 << SEQ_BITS) - 1));
        if let Some(message) = message(connection, key, seq)?
            && let Some(text) = text_of(&message, &references(connection, key, seq)?)
            && let Some(excerpt) = excerpt(&text, query)
        {
            entries.push(Entry { conversation: ConversationId(row.get(0)?), seq, excerpt });
        }
    }
    Ok(entries)
}

impl SqliteStore {
    pub(in crate::store) fn search(&self, wanted: &Wanted) -> Result<Vec<Entry>, Error> {
        let query = Query::new(&wanted.text);
        if query.is_empty() {
            return Ok(Vec::new());
        }
        // The store is unlocked after each batch.
        while catch_up(&mut self.inner()?.connection).map_err(failed)? {
            let inner = self.inner()?;
            inner.checkpoints.after_write(&inner.connection);
        }
        search(&self.inner()?.connection, wanted, &query).map_err(failed)
    }
}

#[cfg(test)]
mod tests;
