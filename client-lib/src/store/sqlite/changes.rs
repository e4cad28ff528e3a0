//! Writes single changes to the database.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::wire::Wire as _;
use rusqlite::{OptionalExtension, Transaction, params};

use super::values::{blob, int, numbers_blob, uint};
use super::{first_page, keys, outbox, search};
use rove_client_core::first_page::look;
use rove_client_core::messages::erasure::Erasure;
use rove_client_core::storage::store::{Change, ConversationRow};

pub(super) fn change_conversation(change: &Change) -> Option<ConversationId> {
    match change {
        Change::Conversation(row) => Some(row.id),
        Change::Event { conversation, .. }
        | Change::Unavailable { conversation, .. }
        | Change::Erase { conversation, .. }
        | Change::Expires { conversation, .. }
        | Change::Expired { conversation, .. }
        | Change::Forget(conversation)
        | Change::Remove { conversation, .. }
        | Change::Outbox { conversation, .. } => Some(*conversation),
        Change::Account(_)
        | Change::Writer(_)
        | Change::Keys { .. }
        | Change::Inbox(..)
        | Change::Name(_)
        | Change::ForgetNames
        | Change::Decisions(_)
        | Change::Nodes(_)
        | Change::NetworksWithoutUdp(_) => None,
    }
}

/// Replaces the rows of a table that has a rank and a text.
fn replace_list(transaction: &Transaction<'_>, table: &str, texts: &[String]) -> rusqlite::Result<()> {
    transaction.execute(&format!("DELETE FROM {table}"), [])?;
    let mut insert = transaction.prepare_cached(&format!("INSERT INTO {table} VALUES (?1, ?2)"))?;
    for (rank, text) in (0_i64..).zip(texts) {
        insert.execute(params![rank, text])?;
    }
    Ok(())
}

/// Returns the integer key of a conversation. Assigns one if it has none.
pub(super) fn conversation_key(transaction: &Transaction<'_>, id: ConversationId) -> rusqlite::Result<i64> {
    let found = transaction
        .prepare_cached("SELECT conversation FROM conversations WHERE id = ?1")?
        .query_row([id.0], |row| row.get(0))
        .optional()?;
    match found {
        Some(key) => Ok(key),
        None => transaction
            .prepare_cached("INSERT INTO conversations (id) VALUES (?1) RETURNING conversation")?
            .query_row([id.0], |row| row.get(0)),
    }
}

/// Writes one change. `key` is the key of its conversation, or 0.
pub(super) fn apply(transaction: &Transaction<'_>, key: i64, change: &Change) -> rusqlite::Result<()> {
    match change {
        Change::Account(row) => {
            transaction
                .prepare_cached("INSERT OR REPLACE INTO account VALUES (1, ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)")?
                .execute(params![
                    row.server,
                    int(row.account.0),
                    int(row.device.0),
                    row.handle,
                    &row.secret[..],
                    row.access_token,
                    row.refresh_token,
                    row.user_id
                ])?;
        }
        Change::Writer(_) => {}
        Change::Conversation(row) => write_conversation(transaction, key, row)?,
        Change::Event { seq, refers_to, encoded, .. } => {
            transaction.prepare_cached("INSERT OR REPLACE INTO events VALUES (?1, ?2, ?3, ?4)")?.execute(params![
                key,
                int(seq.0),
                int(refers_to.0),
                &encoded[..]
            ])?;
        }
        Change::Unavailable { range, .. } => {
            transaction
                .prepare_cached("INSERT OR REPLACE INTO unavailable VALUES (?1, ?2, ?3, ?4)")?
                .execute(params![key, int(range.from.0), int(range.to.0), range.reason.0])?;
        }
        Change::Erase { erasure, .. } => erase(transaction, key, erasure)?,
        Change::Expires { seq, at_ms, .. } => {
            transaction.prepare_cached("INSERT OR REPLACE INTO expiring VALUES (?1, ?2, ?3)")?.execute([
                key,
                int(seq.0),
                int(*at_ms),
            ])?;
        }
        Change::Expired { seq, .. } => {
            transaction
                .prepare_cached("DELETE FROM expiring WHERE conversation = ?1 AND seq = ?2")?
                .execute([key, int(seq.0)])?;
        }
        Change::Forget(_) => {
            transaction.prepare_cached("DELETE FROM expiring WHERE conversation = ?1")?.execute([key])?;
            transaction.prepare_cached("DELETE FROM events WHERE conversation = ?1")?.execute([key])?;
            transaction.prepare_cached("DELETE FROM unavailable WHERE conversation = ?1")?.execute([key])?;
            search::forget(transaction, key)?;
        }
        Change::Remove { from, to, .. } => remove(transaction, key, *from, *to)?,
        Change::Keys { rows, .. } => keys::apply(transaction, rows)?,
        Change::Outbox { change, .. } => outbox::apply(transaction, key, change)?,
        Change::Inbox(partition, message_id) => {
            transaction
                .prepare_cached("INSERT OR REPLACE INTO inbox VALUES (?1, ?2)")?
                .execute(params![partition.0, int(message_id.0)])?;
        }
        Change::Nodes(nodes) => replace_list(transaction, "nodes", nodes)?,
        Change::NetworksWithoutUdp(networks) => replace_list(transaction, "networks_without_udp", networks)?,
        Change::Decisions(record) => {
            transaction.execute("INSERT OR REPLACE INTO decisions VALUES (1, ?1)", [&record[..]])?;
        }
        Change::ForgetNames => _ = transaction.execute("DELETE FROM names", [])?,
        Change::Name(row) => {
            let (info, app) = (&row.info, &row.app);
            transaction
                .prepare_cached("INSERT OR REPLACE INTO names VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)")?
                .execute(params![
                    int(info.account.0),
                    info.handle,
                    info.name,
                    info.avatar.map(|avatar| avatar.0),
                    app.is_bot,
                    app.user_id,
                    look(&info.handle),
                    look(&info.name)
                ])?;
        }
    }
    Ok(())
}

/// Deletes the events in a range of seqs, with their expiries and the ranges that begin there.
fn remove(transaction: &Transaction<'_>, key: i64, from: Seq, to: Seq) -> rusqlite::Result<()> {
    let [first, last] = [from, to].map(|seq| i64::try_from(seq.0).unwrap_or(i64::MAX));
    let referred = "SELECT DISTINCT refers_to FROM events
                    WHERE conversation = ?1 AND seq BETWEEN ?2 AND ?3 AND refers_to BETWEEN 1 AND ?2 - 1";
    let changed: Vec<u64> =
        transaction.prepare(referred)?.query_map([key, first, last], |row| uint(row, 0))?.collect::<Result<_, _>>()?;
    for (table, seq) in [("events", "seq"), ("expiring", "seq"), ("unavailable", "first")] {
        let delete = format!("DELETE FROM {table} WHERE conversation = ?1 AND {seq} BETWEEN ?2 AND ?3");
        transaction.execute(&delete, [key, first, last])?;
    }
    search::remove_range(transaction, key, from, to)?;
    // An earlier message may have lost its last edit.
    changed.into_iter().try_for_each(|seq| search::index_again(transaction, key, Seq(seq)))
}

/// Removes texts from the events and from the index.
fn erase(transaction: &Transaction<'_>, key: i64, erasure: &Erasure) -> rusqlite::Result<()> {
    let message = erasure.message();
    let mut select = transaction.prepare_cached(if message.is_some() {
        "SELECT seq, event FROM events WHERE conversation = ?1 AND seq = ?2 UNION ALL
         SELECT seq, event FROM events INDEXED BY referring
         WHERE conversation = ?1 AND refers_to > 0 AND refers_to = ?2"
    } else {
        "SELECT seq, event FROM events WHERE conversation = ?1 AND seq > ?2"
    })?;
    let (mut events, mut stubs) = (select.query([key, int(message.unwrap_or_default().0)])?, Vec::new());
    while let Some(row) = events.next()? {
        if let Some(stub) = erasure.apply_to_row(&blob(row, 1)?) {
            stubs.push((Seq(uint(row, 0)?), stub));
        }
    }
    let mut update = transaction.prepare_cached("UPDATE events SET event = ?3 WHERE conversation = ?1 AND seq = ?2")?;
    for (seq, stub) in &stubs {
        update.execute(params![key, int(seq.0), &stub[..]])?;
        search::remove(transaction, key, *seq)?;
    }
    // An edited message stays in the index, with its newest text.
    message.filter(|_| !stubs.is_empty()).map_or(Ok(()), |seq| search::index_again(transaction, key, seq))
}

fn write_conversation(transaction: &Transaction<'_>, key: i64, row: &ConversationRow) -> rusqlite::Result<()> {
    let standing = row.standing.to_line();
    transaction
        .prepare_cached(
            "UPDATE conversations SET partition = ?2, kind = ?3, role = ?4, title = ?5, peer = ?6,
             last_message_id = ?7, read = ?8, member_count = ?9, floor = ?10, cursor = ?11, head = ?12,
             epoch = ?13, last_event = ?14, unheld = ?15, mentions = ?16, notify = ?17, draft = ?18,
             read_sent = ?19, known_seq = ?20, known_id = ?21, standing = ?22, standing_by = ?23,
             mentioned_by = ?24, flags = ?25, settings = ?26, asking = ?27, threads = ?28,
             drafts = ?29, unread = ?30 WHERE conversation = ?1",
        )?
        .execute(params![
            key,
            row.partition.0,
            row.kind.0,
            row.role.0,
            row.title,
            int(row.peer.0),
            int(row.last_message_id.0),
            int(row.read.0),
            row.member_count,
            int(row.held.floor.0),
            int(row.held.cursor.0),
            int(row.held.head.0),
            int(row.held.epoch),
            &row.last_event[..],
            row.server_count.unheld,
            numbers_blob(row.server_count.mentions.iter().map(|(seq, _)| seq.0)),
            &row.notify.to_bytes()[..],
            row.draft,
            int(row.read_sent.0),
            int(row.held.known.map_or(0, |known| known.seq.0)),
            int(row.held.known.map_or(0, |known| known.message_id.0)),
            standing.map_or(0, |line| line.standing.0),
            int(standing.map_or(0, |line| line.by.0)),
            numbers_blob(row.server_count.mentions.iter().map(|(_, author)| author.0)),
            &row.flags.to_bytes()[..],
            &row.record.encode(&row.settings)[..],
            numbers_blob(row.asking.iter().map(|account| account.0)),
            numbers_blob(row.server_count.threads.iter().flat_map(|one| [one.seq.0, one.thread.0, one.author.0])),
            &row.drafts.encode()[..],
            &row.unread[..],
        ])?;
    first_page::set_listed(transaction, key, row.listed)
}
