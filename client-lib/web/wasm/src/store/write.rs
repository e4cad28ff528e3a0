//! Turns the changes of the core into one transaction of puts and deletes.

use bytes::Bytes;
use rove_client_core::error::Error;
use rove_client_core::messages::erasure::Erasure;
use rove_client_core::messages::timeline::target;
use rove_client_core::outbox;
use rove_client_core::storage::store::Change;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::message::{Body as _, Event};

use super::read::events;
use super::rows::{self, many, row};
use super::{Key, Result, Scan, Table, VERSION, VERSION_WITH_KEYS};
use crate::io::Io;
use crate::value::{Value, record};

#[derive(Default)]
pub(super) struct Transaction(Vec<Value>);

/// Writes changes. After an error, none of them was written. No other write may be under way.
pub(crate) async fn write(io: &Io, changes: &[Change]) -> Result<()> {
    let mut transaction = Transaction::default();
    for (index, change) in changes.iter().enumerate() {
        match change {
            Change::Erase { conversation, erasure } => {
                transaction.erase(io, *conversation, erasure, &changes[..index]).await?;
            }
            Change::Remove { conversation, from, to } => {
                transaction.remove(io, *conversation, (*from, *to), &changes[..index]).await?;
            }
            _ => transaction.apply(change),
        }
    }
    transaction.commit(io, changes.iter().any(Change::is_durable)).await
}

/// Deletes all rows but the pending logouts. With a writer, the store is then ready for a log-in.
pub(crate) async fn reset(io: &Io, writer: Option<WriterId>) -> Result<()> {
    let mut transaction = Transaction::default();
    transaction.delete_range(&Table::Version.key(), &Table::LogOut.key());
    if let Some(writer) = writer {
        transaction.put(&Table::Version.key(), row![VERSION]);
        transaction.apply(&Change::Writer(writer));
    }
    transaction.commit(io, true).await
}

impl Transaction {
    pub(super) async fn commit(self, io: &Io, durable: bool) -> Result<()> {
        let write = record! { "type": "write", "changes": Value::List(self.0), "durable": durable };
        io.ask(write).await.map(|_| ()).map_err(|failed| Error::store(failed.text))
    }

    pub(super) fn put(&mut self, key: &Key, value: Bytes) {
        self.0.push(record! { "type": "put", "key": key, "value": value, "secret": key.is_secret() });
    }

    fn delete_range(&mut self, from: &Key, to: &Key) {
        self.0.push(record! { "type": "delete", "from": from, "to": to, "secret": from.is_secret() });
    }

    /// Deletes the keys that begin with `prefix`.
    pub(super) fn delete(&mut self, prefix: &Key) {
        self.delete_range(prefix, &prefix.end());
    }

    /// Deletes a row like a secret: old values must leave the disk soon.
    fn destroy(&mut self, key: &Key) {
        self.0.push(record! { "type": "delete", "from": key, "to": &key.end(), "secret": true });
    }

    /// Raises a counter. A lower number leaves a row that loading ignores, until the next rise.
    fn raise(&mut self, counter: &Key, number: u64, value: Bytes) {
        let key = counter.number(number);
        self.delete_range(counter, &key);
        self.put(&key, value);
    }

    fn apply(&mut self, change: &Change) {
        match change {
            Change::Account(row) => self.put(&Table::Account.key(), rows::account(row)),
            Change::Writer(writer) => self.put(&Table::Writer.key(), row![*writer]),
            Change::Nodes(nodes) => self.put(&Table::Nodes.key(), row![many(nodes)]),
            Change::NetworksWithoutUdp(names) => self.put(&Table::NetworksWithoutUdp.key(), row![many(names)]),
            Change::Decisions(record) => self.put(&Table::Decisions.key(), record.clone()),
            Change::Conversation(row) => self.put(&Table::Conversation.of(row.id), rows::conversation(row)),
            Change::Event { conversation, seq, refers_to, encoded } => {
                self.put_event(*conversation, *seq, *refers_to, encoded);
            }
            Change::Unavailable { conversation, range } => {
                let key = Table::Unavailable.of(*conversation).number(range.from.0);
                self.put(&key, row![range.from, range.to, range.reason]);
            }
            Change::Expires { conversation, seq, at_ms } => {
                self.put(&Table::Expiring.of(*conversation).number(seq.0), row![*at_ms, *conversation, *seq]);
            }
            Change::Expired { conversation, seq } => self.delete(&Table::Expiring.of(*conversation).number(seq.0)),
            Change::Forget(conversation) => {
                for table in [Table::Event, Table::Reference, Table::Unavailable, Table::Expiring] {
                    self.delete(&table.of(*conversation));
                }
            }
            Change::Outbox { conversation, change } => self.change_outbox(*conversation, change),
            Change::Inbox(partition, id) => {
                self.put(&Table::Inbox.key().number(partition.0.into()), row![*partition, *id]);
            }
            Change::Name(name) => {
                let (info, app) = (&name.info, &name.app);
                let row = row![
                    info.account,
                    info.handle,
                    info.name,
                    info.avatar.map(|avatar| avatar.0),
                    app.is_bot,
                    app.user_id
                ];
                self.put(&Table::Name.key().number(info.account.0), row);
            }
            Change::ForgetNames => self.delete(&Table::Name.key()),
            Change::Keys { rows, .. } => {
                self.put(&Table::Version.key(), row![VERSION_WITH_KEYS]);
                for (name, value) in rows {
                    let key = Table::Keys.key().bytes(name);
                    match value {
                        Some(value) => self.put(&key, value.clone()),
                        // The name of one row may begin that of another.
                        None => self.delete_range(&key, &key.bytes(&[0])),
                    }
                }
            }
            // These have to read first.
            Change::Erase { .. } | Change::Remove { .. } => {}
        }
    }

    fn put_event(&mut self, conversation: ConversationId, seq: Seq, target: Seq, encoded: &Bytes) {
        self.put(&Table::Event.of(conversation).number(seq.0), encoded.clone());
        if target.0 > 0 {
            self.put(&Table::Reference.of(conversation).number(target.0).number(seq.0), encoded.clone());
        }
    }

    fn change_outbox(&mut self, conversation: ConversationId, change: &outbox::Change) {
        match change {
            outbox::Change::Put(item) => {
                let local = item.local.0;
                self.put(&Table::Outbox.key().number(local), rows::post(conversation, item));
                self.delete(&Table::Refused.key().number(local));
                self.raise(&Table::LastLocal.key(), local, row![local]);
                if let Some(number) = item.number {
                    let counter = Table::LastNumber.of(conversation).bytes(&item.writer.0);
                    self.raise(&counter, number.0, row![conversation, item.writer, number]);
                }
            }
            outbox::Change::Refused(local, code) => {
                self.put(&Table::Refused.key().number(local.0), row![local.0, *code]);
            }
            outbox::Change::Cancel(local) | outbox::Change::Remove(local) => {
                self.delete(&Table::Outbox.key().number(local.0));
                self.delete(&Table::Refused.key().number(local.0));
            }
        }
    }

    /// Deletes a run of the log: from the store, and from the `earlier` changes of this
    /// transaction.
    async fn remove(&mut self, io: &Io, id: ConversationId, (from, to): (Seq, Seq), earlier: &[Change]) -> Result<()> {
        if from > to {
            return Ok(());
        }
        let range = |table: Table| (table.of(id).number(from.0), table.of(id).number(to.0).end());
        // The second copy of an event is under its target, which may be outside of the run.
        let mut delete_reference = |target: Seq, seq: Seq| {
            if target.0 > 0 {
                self.delete(&Table::Reference.of(id).number(target.0).number(seq.0));
            }
        };
        let (first, end) = range(Table::Event);
        let mut scan = Scan::new(io, first, end);
        while let Some(rows) = scan.page().await? {
            for event in &events(rows) {
                delete_reference(target(event), event.seq);
            }
        }
        for change in earlier {
            if let Change::Event { conversation, seq, refers_to, .. } = change
                && *conversation == id
                && (from..=to).contains(seq)
            {
                delete_reference(*refers_to, *seq);
            }
        }
        for table in [Table::Event, Table::Unavailable, Table::Expiring] {
            let (first, end) = range(table);
            self.delete_range(&first, &end);
        }
        Ok(())
    }

    /// Removes the texts that `erasure` names: from the store, and from the `earlier` changes of
    /// this transaction.
    async fn erase(&mut self, io: &Io, id: ConversationId, erasure: &Erasure, earlier: &[Change]) -> Result<()> {
        // No event has this seq. The text may also be in earlier rows of the list or the outbox.
        self.destroy(&Table::Event.of(id).number(0));
        let forgotten = earlier.iter().rposition(|change| matches!(change, Change::Forget(of) if *of == id));
        let message = erasure.message();
        let prefixes = match message {
            // The stored events are gone, and must not come back.
            _ if forgotten.is_some() => Vec::new(),
            Some(seq) => vec![Table::Event.of(id).number(seq.0), Table::Reference.of(id).number(seq.0)],
            None => vec![Table::Event.of(id)],
        };
        for prefix in &prefixes {
            let mut scan = Scan::within(io, prefix);
            while let Some(rows) = scan.page().await? {
                for row in &rows {
                    self.erase_event(id, erasure, &row.value, earlier);
                }
            }
        }
        for (index, change) in earlier.iter().enumerate().skip(forgotten.unwrap_or(0)) {
            if let Change::Event { conversation, seq, refers_to, encoded } = change
                && *conversation == id
                && message.is_none_or(|message| message == *seq || message == *refers_to)
            {
                self.erase_event(id, erasure, encoded, &earlier[index..]);
            }
        }
        Ok(())
    }

    /// Erases the text of one event, without undoing the erasures and removals in `since`.
    fn erase_event(&mut self, id: ConversationId, erasure: &Erasure, encoded: &Bytes, since: &[Change]) {
        let Some(mut rest) = Event::decode_body(encoded.clone()).ok().and_then(|event| erasure.apply(&event)) else {
            return;
        };
        for change in since {
            match change {
                Change::Erase { conversation, erasure } if *conversation == id => {
                    rest = erasure.apply(&rest).unwrap_or(rest);
                }
                Change::Remove { conversation, from, to }
                    if *conversation == id && (*from..=*to).contains(&rest.seq) =>
                {
                    return;
                }
                _ => {}
            }
        }
        self.put_event(id, rest.seq, target(&rest), &rest.encode_body().into());
    }
}
