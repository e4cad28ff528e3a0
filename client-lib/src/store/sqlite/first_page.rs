//! Finds the rows of the [first page](rove_client_core::first_page) by indexes.

use std::collections::{BTreeMap, BTreeSet};

use rove_client_core::first_page::{self, ROWS, SMALL_STORE};
use rove_client_core::storage::key::{Key, WHOLE_LOG};
use rove_client_core::storage::lost;
use rove_client_core::storage::map::{Order, at_once};
use rove_client_core::storage::store::{Listed, Loaded, NameRow};
use rusqlite::Connection;

use super::map::Tables;
use super::values::{failed, int};
use super::{keys, load};
use crate::Error;

// The values of the column `listed`.
const NO: i64 = 0;
const RANKED: i64 = 1;
const NEEDED: i64 = 2;

/// Has its own statement, because SQLite would write the index also for an unchanged value.
pub(super) fn set_listed(connection: &Connection, key: i64, listed: Listed) -> rusqlite::Result<()> {
    let (listed, rank) = match listed {
        Listed::No => (NO, 0),
        // The ranks of favourites have the highest bit, and SQLite compares with a sign.
        Listed::At(rank) => (RANKED, int(rank.0) ^ i64::MIN),
        _ => (NEEDED, 0),
    };
    let update = "UPDATE conversations SET listed = ?2, rank = ?3
                  WHERE conversation = ?1 AND (listed IS NOT ?2 OR rank != ?3)";
    connection.prepare_cached(update)?.execute([key, listed, rank]).map(drop)
}

/// Returns `None` if the store is small, or the index alone does not tell the first page: rows
/// come from an earlier release, or lost messages may keep a conversation in the list.
pub(super) fn load(connection: &Connection) -> Result<Option<Loaded>, Error> {
    let has_page = format!(
        "SELECT (SELECT count(*) FROM (SELECT 1 FROM conversations LIMIT {SMALL_STORE} + 1)) > {SMALL_STORE}
         AND NOT EXISTS (SELECT 1 FROM conversations WHERE listed IS NULL)
         AND NOT EXISTS (SELECT 1 FROM keys WHERE name >= ?1 AND name < ?2)"
    );
    if !connection.query_row(&has_page, [[lost::ROW], [lost::ROW + 1]], |row| row.get::<_, bool>(0)).map_err(failed)? {
        return Ok(None);
    }
    let selected = format!(
        "WHERE conversation IN (
             SELECT * FROM (
                 SELECT conversation FROM conversations WHERE listed = {RANKED} ORDER BY rank DESC, id DESC LIMIT {ROWS}
             )
             UNION ALL SELECT conversation FROM conversations WHERE listed = {NEEDED}
         )"
    );
    let tables = Tables(connection);
    let mut loaded = Loaded { is_first_page: true, ..Loaded::default() };
    for keys in first_page::small_tables() {
        loaded.add(tables.rows(&keys, Order::Ascending, usize::MAX)?)?;
    }
    loaded.add(load::conversations(connection, &selected, [])?)?;
    let mut ids: BTreeSet<_> = loaded.conversations.iter().map(|row| row.id).collect();
    let with_posts: Vec<_> = loaded.outbox.iter().map(|row| row.conversation).filter(|id| ids.insert(*id)).collect();
    for id in with_posts {
        loaded.add(load::conversations(connection, "WHERE id = ?1", [id.0])?)?;
    }
    for id in ids {
        loaded.add(tables.rows(&Key::of_log(Key::Expiring, id, &WHOLE_LOG), Order::Ascending, usize::MAX)?)?;
    }
    for prefix in first_page::keys(&loaded) {
        loaded.keys.extend(keys::within(connection, &prefix).map_err(failed)?);
    }
    loaded.names = names(connection, &loaded)?;
    at_once(loaded.count_unread(&tables))?;
    Ok(Some(loaded))
}

fn names(connection: &Connection, loaded: &Loaded) -> Result<Vec<NameRow>, Error> {
    let mut all = BTreeMap::new();
    for account in first_page::accounts(loaded) {
        let mut found = load::decoded(load::names(connection, "WHERE account = ?1", [int(account.0)])?)?;
        let look = found.names.first().map(|row| first_page::look(&row.info.name));
        if let Some(look) = look.filter(|look| !look.is_empty()) {
            // One of the two may be the account itself.
            for alike in ["WHERE name_look = ?1 LIMIT 2", "WHERE handle_look = ?1 LIMIT 2"] {
                found.add(load::names(connection, alike, [&look])?)?;
            }
        }
        all.extend(found.names.into_iter().map(|row| (row.info.account, row)));
    }
    Ok(all.into_values().collect())
}
