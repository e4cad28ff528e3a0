//! Makes [`Loaded`] from the rows of a store.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::wire::{Reader, Wire};

use super::key::Key;
use super::map::{EventPages, Order, OrderedMap, Row, after, damaged};
use super::store::{Fact, Loaded, OutboxRow};
use crate::error::Error;

impl Loaded {
    /// Loads a store whose platform scans all tables at once.
    pub async fn read(map: &impl OrderedMap) -> Result<Self, Error> {
        let mut loaded = Self::default();
        loaded.add(map.scan(Key::loaded(), Order::Ascending, usize::MAX).await?)?;
        loaded.count_unread(map).await?;
        Ok(loaded)
    }

    /// Adds rows. Those of the outbox and of the counters must come in the order of their keys.
    pub fn add(&mut self, rows: Vec<Row>) -> Result<(), Error> {
        rows.into_iter().try_for_each(|(key, value)| self.add_row(key, value)).map_err(|_| damaged())
    }

    fn add_row(&mut self, key: Key, value: Bytes) -> Result<(), DecodeError> {
        let mut reader = Reader::new(value);
        match key {
            Key::Account => self.account = Some(Wire::take(&mut reader)?),
            Key::Writer => self.writer = Wire::take(&mut reader)?,
            Key::LastLocal(local) => self.last_local = local.0,
            Key::Conversation(_) => self.conversations.push(Wire::take(&mut reader)?),
            Key::Outbox(_) => {
                let conversation = Wire::take(&mut reader)?;
                self.outbox.push(OutboxRow { conversation, item: Wire::take(&mut reader)?, refused: None });
            }
            Key::Refused(_) => {
                let local = u64::take(&mut reader)?;
                if let Some(row) = self.outbox.iter_mut().find(|row| row.item.local.0 == local) {
                    row.refused = Some(Wire::take(&mut reader)?);
                }
            }
            Key::LastNumber(id, writer, number) => {
                self.numbers.pop_if(|lower| lower.0 == id && lower.1 == writer);
                self.numbers.push((id, writer, number));
            }
            Key::Inbox(_) => self.inbox.push((Wire::take(&mut reader)?, Wire::take(&mut reader)?)),
            Key::Name(_) => self.names.push(Wire::take(&mut reader)?),
            Key::Expiring(id, seq) => _ = self.expiring.insert((Wire::take(&mut reader)?, id, seq)),
            Key::Encryption(name) => self.keys.push((name, reader.into_rest())),
            Key::Fact(number) => Fact::load(self, number, &mut reader)?,
            Key::Event(..) | Key::Reference(..) | Key::Unavailable(..) => {}
        }
        Ok(())
    }

    /// Fills [`Loaded::unread`], after all rows were added. Usually it reads no event.
    pub async fn count_unread(&mut self, map: &impl OrderedMap) -> Result<(), Error> {
        let Some(me) = self.account.as_ref().map(|row| row.account) else { return Ok(()) };
        for row in self.conversations.iter().filter(|row| row.read < row.held.cursor) {
            let (mut unread, until) = row.counted();
            let mut pages = EventPages::new(row.id, after(until, row.held.cursor), Order::Ascending);
            while let Some(events) = pages.next(map).await? {
                for event in &events {
                    unread.newer(event, me);
                }
            }
            self.unread.insert(row.id, unread);
            if row.unread.is_empty() {
                self.outdated.push(row.id);
            }
        }
        Ok(())
    }
}
