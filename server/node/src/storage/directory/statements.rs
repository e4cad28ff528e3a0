//! Derives the SQL for a table from its definition. The text of a statement never contains a value,
//! so the cache of a connection has room for all of them.

use std::ops::Bound;

use rove_core::directory::tables::{Column, ColumnType, Condition, Index, Scan, Table, Value};

/// A statement with its parameters.
pub(super) struct Statement<'a> {
    pub(super) text: String,
    pub(super) parameters: Vec<&'a Value>,
}

impl<'a> Statement<'a> {
    /// Selects whole rows. The caller applies the limit, because it may skip rows.
    pub(super) fn select(table: &Table, scan: &'a Scan) -> Self {
        let mut statement = Self::new("SELECT *", table, scan);
        statement.order_by(table, scan.index);
        statement
    }

    /// Deletes the rows of a scan. `limit` is the scan's limit, if it has one.
    pub(super) fn delete(table: &Table, scan: &'a Scan, limit: Option<&'a Value>) -> Self {
        let Some(limit) = limit else { return Self::new("DELETE", table, scan) };
        let key = table.key().columns.join(", ");
        let mut statement =
            Self::new(&format!("DELETE FROM {} WHERE ({key}) IN (SELECT {key}", table.name), table, scan);
        statement.order_by(table, scan.index);
        statement.text.push_str(" LIMIT ?)");
        statement.parameters.push(limit);
        statement
    }

    pub(super) fn insert(table: &Table, row: &'a [Value]) -> Self {
        let into = format!("INTO {} VALUES ({})", table.name, vec!["?"; row.len()].join(", "));
        // `OR REPLACE` would silently delete another row with the same values in a unique index.
        let text = if table.indexes[1..].iter().any(|index| index.is_unique) {
            let key = table.key().columns;
            let others = table.columns.iter().filter(|column| !key.contains(&column.name));
            let updates: Vec<_> = others.map(|Column { name, .. }| format!("{name} = excluded.{name}")).collect();
            format!("INSERT {into} ON CONFLICT ({}) DO UPDATE SET {}", key.join(", "), updates.join(", "))
        } else {
            format!("INSERT OR REPLACE {into}")
        };
        Self { text, parameters: row.iter().collect() }
    }

    /// Returns `verb`, followed by the table and the conditions of the scan.
    fn new(verb: &str, table: &Table, scan: &'a Scan) -> Self {
        let mut text = String::with_capacity(128);
        text.extend([verb, " FROM ", table.name]);
        let mut joint = " WHERE ";
        let mut require =
            |column: &str, test: &str| text.extend([std::mem::replace(&mut joint, " AND "), column, test]);
        let mut parameters: Vec<_> = scan.equal.iter().collect();
        let (equal, later) = scan.index.columns.split_at(scan.equal.len());
        for column in equal {
            require(column, " = ?");
        }
        for (bound, included, excluded) in [(&scan.start, " >= ?", " > ?"), (&scan.end, " <= ?", " < ?")] {
            let (test, value) = match bound {
                Bound::Included(value) => (included, value),
                Bound::Excluded(value) => (excluded, value),
                Bound::Unbounded => continue,
            };
            require(later[0], test);
            parameters.push(value);
        }
        for (column, test) in scan.index.condition.into_iter().chain(scan.condition).map(column_and_test) {
            require(column, test);
        }
        Self { text, parameters }
    }

    fn order_by(&mut self, table: &Table, index: &'static Index) {
        for (position, column) in table.order(index).enumerate() {
            self.text.extend([if position == 0 { " ORDER BY " } else { ", " }, column]);
        }
    }
}

fn column_and_test(condition: Condition) -> (&'static str, &'static str) {
    match condition {
        Condition::IsNull(column) => (column, " IS NULL"),
        Condition::HasText(column) => (column, " != ''"),
    }
}

/// Returns the statements that create a table and its indexes, unless they exist. SQLite stores
/// their text, so even the spaces are those of earlier releases.
pub(super) fn create(table: &Table) -> String {
    let name = table.name;
    let key = table.key().columns;
    let mut parts: Vec<_> = table.columns.iter().map(|column| declaration(table, column)).collect();
    if key.len() > 1 {
        parts.push(format!("PRIMARY KEY ({})", key.join(", ")));
    }
    let is_rowid = matches!(key, [column] if table.columns[table.position(column)].kind == ColumnType::Integer);
    let options = if is_rowid { "STRICT" } else { "STRICT, WITHOUT ROWID" };
    let head = format!("CREATE TABLE IF NOT EXISTS {name} (\n        {}\n     ) {options};", parts.join(",\n        "));
    let indexes = table.indexes.iter().filter_map(|index| {
        let kind = if index.is_unique { "UNIQUE INDEX" } else { "INDEX" };
        let columns = index.columns.join(", ");
        let condition = index.condition.map(column_and_test);
        let condition = condition.map_or_else(String::new, |(column, test)| format!(" WHERE {column}{test}"));
        Some(format!("CREATE {kind} IF NOT EXISTS {} ON {name} ({columns}){condition};", index.name?))
    });
    std::iter::once(head).chain(indexes).collect()
}

fn declaration(table: &Table, column: &Column) -> String {
    let kind = match column.kind {
        ColumnType::Integer => "INTEGER",
        ColumnType::Text => "TEXT",
        ColumnType::Blob => "BLOB",
    };
    let constraint = match table.indexes.iter().position(|index| index.name.is_none() && index.columns == [column.name])
    {
        Some(0) if column.name == "one" => " PRIMARY KEY CHECK (one = 1)",
        Some(0) => " PRIMARY KEY",
        Some(_) => " NOT NULL UNIQUE",
        None if column.may_be_null => "",
        None => " NOT NULL",
    };
    format!("{} {kind}{constraint}", column.name)
}
