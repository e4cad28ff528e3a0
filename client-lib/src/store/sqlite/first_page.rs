//! Finds the rows of the [first page](rove_client_core::first_page) by indexes.

use std::collections::BTreeMap;

use rove_client_core::first_page::{self, ROWS, SMALL_STORE};
use rove_client_core::storage::lost;
use rove_client_core::storage::store::{Listed, Loaded, NameRow};
use rusqlite::Connection;

use super::values::int;
use super::{keys, load};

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
pub(super) fn load(connection: &Connection) -> rusqlite::Result<Option<Loaded>> {
    let has_page = format!(
        "SELECT (SELECT count(*) FROM (SELECT 1 FROM conversations LIMIT {SMALL_STORE} + 1)) > {SMALL_STORE}
         AND NOT EXISTS (SELECT 1 FROM conversations WHERE listed IS NULL)
         AND NOT EXISTS (SELECT 1 FROM keys WHERE name >= ?1 AND name < ?2)"
    );
    if !connection.query_row(&has_page, [[lost::ROW], [lost::ROW + 1]], |row| row.get::<_, bool>(0))? {
        return Ok(None);
    }
    let selected = format!(
        "WHERE conversation IN (
             SELECT * FROM (
                 SELECT conversation FROM conversations WHERE listed = {RANKED} ORDER BY rank DESC, id DESC LIMIT {ROWS}
             )
             UNION ALL SELECT conversation FROM conversations WHERE listed = {NEEDED}
             UNION ALL SELECT conversation FROM outbox
         )"
    );
    let mut loaded = load::conversations(connection, &selected)?;
    for prefix in first_page::keys(&loaded) {
        loaded.keys.extend(keys::within(connection, &prefix)?);
    }
    Ok(Some(Loaded { is_first_page: true, names: names(connection, &loaded)?, ..loaded }))
}

fn names(connection: &Connection, loaded: &Loaded) -> rusqlite::Result<Vec<NameRow>> {
    let mut all = BTreeMap::new();
    for account in first_page::accounts(loaded) {
        let mut rows = load::names(connection, "WHERE account = ?1", [int(account.0)])?;
        if let Some(look) = rows.first().map(|row| first_page::look(&row.info.name)).filter(|look| !look.is_empty()) {
            // One of the two may be the account itself.
            for alike in ["WHERE name_look = ?1 LIMIT 2", "WHERE handle_look = ?1 LIMIT 2"] {
                rows.extend(load::names(connection, alike, [&look])?);
            }
        }
        all.extend(rows.into_iter().map(|row| (row.info.account, row)));
    }
    Ok(all.into_values().collect())
}
