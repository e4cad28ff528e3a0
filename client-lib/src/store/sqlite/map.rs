//! The tables as the core's ordered map.
//!
//! Most keys are in the table `rows`. Some have tables of their own:
//!
//! | table | why |
//! |---|---|
//! | `events` | a small number stands for the conversation, and an index for the references |
//! | `conversations`, `names` | they have the indexes of the [first page](super::first_page) |
//! | `keys` | its values are [sealed](super::keys) |
//! | `writer` | it detects copies of the store |

use bytes::Bytes;
use rove_client_core::first_page::look;
use rove_client_core::messages::timeline::target;
use rove_client_core::storage::key::{Key, Keys};
use rove_client_core::storage::map::{Order, OrderedMap, Row, Transaction, at_once, damaged};
use rove_client_core::storage::store::{Change, ConversationRow, NameRow};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::wire::Wire as _;
use rusqlite::{Connection, OptionalExtension as _, Params, params};

use super::search::Touched;
use super::values::{blob, bound, failed, int, select, uint};
use super::{first_page, keys};
use crate::Error;

const OF_CONVERSATION: &str = "conversation = (SELECT conversation FROM conversations WHERE id = ?1)";

/// SQLite searches by the first lower bound. The last one lets it use the partial index.
pub(super) fn referring(direction: &str) -> String {
    format!(
        "SELECT refers_to, seq, event FROM events INDEXED BY referring WHERE {OF_CONVERSATION}
         AND refers_to >= ?2 AND refers_to <= ?3 AND refers_to > 0
         ORDER BY refers_to {direction}, seq {direction} LIMIT ?4"
    )
}

/// Scans `events` and `rows`. The other tables are only [loaded](super::load).
pub(super) struct Tables<'a>(pub(super) &'a Connection);

impl Tables<'_> {
    pub(super) fn rows(&self, keys: &Keys, order: Order, limit: usize) -> Result<Vec<Row>, Error> {
        let direction = if order == Order::Ascending { "ASC" } else { "DESC" };
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        match (keys.start(), keys.end()) {
            (&Key::Event(id, from), &Key::Event(_, to)) => {
                let sql = format!(
                    "SELECT seq, event FROM events WHERE {OF_CONVERSATION} AND seq BETWEEN ?2 AND ?3
                     ORDER BY seq {direction} LIMIT ?4"
                );
                select(self.0, &sql, (id.0, bound(from.0), bound(to.0), limit), |row| {
                    Ok((Key::Event(id, Seq(uint(row, 0)?)), blob(row, 1)?))
                })
            }
            (&Key::Reference(id, from, _), &Key::Reference(_, to, _)) => {
                select(self.0, &referring(direction), (id.0, bound(from.0), bound(to.0), limit), |row| {
                    Ok((Key::Reference(id, Seq(uint(row, 0)?), Seq(uint(row, 1)?)), blob(row, 2)?))
                })
            }
            (from, to) => {
                let sql = format!("SELECT * FROM rows WHERE key BETWEEN ?1 AND ?2 ORDER BY key {direction} LIMIT ?3");
                let rows = select(self.0, &sql, (from.to_bytes(), to.to_bytes(), limit), |row| {
                    Ok((Key::from_bytes(row.get_ref(0)?.as_blob()?), blob(row, 1)?))
                })?;
                rows.into_iter().map(|(key, value)| Ok((key.ok_or_else(damaged)?, value))).collect()
            }
        }
    }
}

impl OrderedMap for Tables<'_> {
    async fn scan(&self, keys: Keys, order: Order, limit: usize) -> Result<Vec<Row>, Error> {
        self.rows(&keys, order, limit)
    }
}

/// The puts and deletes of one transaction.
pub(super) struct Writing<'a> {
    connection: &'a Connection,
    /// The last conversation, with its number.
    last: Option<(ConversationId, i64)>,
    texts: Touched,
}

impl<'a> Writing<'a> {
    pub(super) fn new(transaction: &'a rusqlite::Transaction<'_>) -> Self {
        Self { connection: transaction, last: None, texts: Touched::default() }
    }

    /// Applies changes, and updates the indexes.
    pub(super) fn apply(mut self, changes: &[Change]) -> Result<(), Error> {
        for change in changes {
            at_once(change.apply(&mut self))?;
            if let Change::Conversation(row) = change {
                first_page::set_listed(self.connection, self.number(row.id)?, row.listed).map_err(failed)?;
            }
        }
        self.texts.index(self.connection).map_err(failed)
    }

    fn execute(&self, sql: &str, values: impl Params) -> Result<(), Error> {
        self.connection.prepare_cached(sql).and_then(|mut one| one.execute(values)).map(drop).map_err(failed)
    }

    /// Returns the number of a conversation. A new conversation gets one, with an empty row.
    fn number(&mut self, id: ConversationId) -> Result<i64, Error> {
        if let Some((_, number)) = self.last.filter(|(last, _)| *last == id) {
            return Ok(number);
        }
        let number = if let Some(number) = conversation_number(self.connection, id).map_err(failed)? {
            number
        } else {
            let empty = ConversationRow::new(id).to_bytes();
            self.execute("INSERT INTO conversations (id, row) VALUES (?1, ?2)", (id.0, &empty[..]))?;
            self.connection.last_insert_rowid()
        };
        self.last = Some((id, number));
        Ok(number)
    }

    fn put_event(&mut self, id: ConversationId, seq: Seq, encoded: &Bytes) -> Result<(), Error> {
        let number = self.number(id)?;
        // A damaged event is reported when it is shown.
        let event = Event::decode_body(encoded.clone()).ok();
        let refers_to = event.as_ref().map(target).unwrap_or_default();
        let values = params![number, int(seq.0), int(refers_to.0), &encoded[..]];
        self.execute("INSERT OR REPLACE INTO events VALUES (?1, ?2, ?3, ?4)", values)?;
        if let Some(event) = event {
            self.texts.event(number, event);
        }
        Ok(())
    }
}

pub(super) fn conversation_number(connection: &Connection, id: ConversationId) -> rusqlite::Result<Option<i64>> {
    let mut find = connection.prepare_cached("SELECT conversation FROM conversations WHERE id = ?1")?;
    find.query_row([id.0], |row| row.get(0)).optional()
}

impl OrderedMap for Writing<'_> {
    async fn scan(&self, keys: Keys, order: Order, limit: usize) -> Result<Vec<Row>, Error> {
        Tables(self.connection).rows(&keys, order, limit)
    }
}

impl Transaction for Writing<'_> {
    fn put(&mut self, key: Key, value: &Bytes) -> Result<(), Error> {
        match key {
            Key::Event(id, seq) => self.put_event(id, seq, value),
            // The event has brought its reference, and the writer goes with the count of commits.
            Key::Reference(..) | Key::Writer => Ok(()),
            Key::Conversation(id) => {
                let number = self.number(id)?;
                self.execute("UPDATE conversations SET row = ?2 WHERE conversation = ?1", (number, &value[..]))
            }
            Key::Name(account) => {
                let info = NameRow::from_bytes(value).ok_or_else(damaged)?.info;
                let values = (int(account.0), look(&info.handle), look(&info.name), &value[..]);
                self.execute("INSERT OR REPLACE INTO names VALUES (?1, ?2, ?3, ?4)", values)
            }
            Key::Encryption(name) => keys::set(self.connection, &name, Some(value)).map_err(failed),
            key => self.execute("INSERT OR REPLACE INTO rows VALUES (?1, ?2)", (key.to_bytes(), &value[..])),
        }
    }

    fn delete(&mut self, keys: Keys) -> Result<(), Error> {
        match keys.into_inner() {
            (Key::Event(id, from), Key::Event(_, to)) => {
                let number = self.number(id)?;
                let delete = "DELETE FROM events WHERE conversation = ?1 AND seq BETWEEN ?2 AND ?3";
                self.execute(delete, [number, bound(from.0), bound(to.0)])?;
                self.texts.remove(self.connection, number, from, to).map_err(failed)
            }
            // A reference goes with its event. The message may lose its last edit.
            (Key::Reference(id, message, _), _) => {
                let number = self.number(id)?;
                self.texts.message(number, message);
                Ok(())
            }
            (Key::Name(from), Key::Name(to)) => {
                self.execute("DELETE FROM names WHERE account BETWEEN ?1 AND ?2", [bound(from.0), bound(to.0)])
            }
            (Key::Encryption(name), _) => keys::set(self.connection, &name, None).map_err(failed),
            (from, to) => {
                self.execute("DELETE FROM rows WHERE key BETWEEN ?1 AND ?2", [from.to_bytes(), to.to_bytes()])
            }
        }
    }
}
