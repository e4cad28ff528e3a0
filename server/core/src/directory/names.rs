//! The index by which people are listed and searched.
//!
//! An entry is `kind | text | 0 | account`. Each person has one entry with the whole name, which
//! orders the list, and one for each word of the name and the handle. A page is a short scan of
//! these entries, so its time does not depend on the number of accounts.
//!
//! The entries depend on the Unicode tables of the program. So each node derives them from its
//! rows, and they are no part of the state hash. An account is listed from its first device on,
//! which leaves out the people of an import who have never logged in.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use rove_protocol::ids::AccountId;
use rove_text::Query;

use super::tables::{NAME_ENTRIES_BY_ACCOUNT, Row as _, StoredNameEntry};
use super::team::is_in_team;
use super::{AccountRow, DirectoryError, DirectoryRead, DirectoryTx};

/// Raise this if [`entries`] changes its results, also through `rove_text`. Stores then build their
/// index again.
pub const INDEX_VERSION: u32 = 1;
/// Entries that one step examines: a few milliseconds.
pub const STEP: usize = 500;

const WHOLE_NAME: u8 = 1;
const WORD: u8 = 2;
/// Bytes of a text in an entry. Names seldom differ only after that, and a cursor stays short.
const TEXT: usize = 48;
/// Limit of the words of a search among which the rarest is chosen. All words must match anyway.
const PROBED_WORDS: usize = 4;

fn prefix(kind: u8, text: &str) -> Vec<u8> {
    [&[kind], &text.as_bytes()[..text.len().min(TEXT)]].concat()
}

/// Returns the position of an item in a list that is ordered by name.
pub(crate) fn position(name: &str, id: &[u8]) -> Vec<u8> {
    [&prefix(WHOLE_NAME, &rove_text::fold(name)), &[0][..], id].concat()
}

fn searched_text(row: &AccountRow) -> String {
    format!("{} {}", row.name, row.handle)
}

/// Returns the entries of an account. A bot and an erased account have none.
pub fn entries(row: &AccountRow) -> BTreeSet<Vec<u8>> {
    if row.is_bot() || row.handle.is_empty() {
        return BTreeSet::new();
    }
    let id = row.id.0.to_be_bytes();
    let words = rove_text::tokens(&searched_text(row));
    let of_words = words.split_ascii_whitespace().map(|word| [&prefix(WORD, word), &[0][..], &id].concat());
    let shown = if row.name.trim().is_empty() { &row.handle } else { &row.name };
    of_words.chain([position(shown, &id)]).collect()
}

/// Lists an account that has got a device, unless it is listed or is the user of a backend.
pub(super) fn add(tx: &mut (impl DirectoryTx + ?Sized), account: AccountId) -> Result<(), DirectoryError> {
    if !NAME_ENTRIES_BY_ACCOUNT.at(account).list(tx)?.is_empty() || tx.app_user_of(account)?.is_some() {
        return Ok(());
    }
    tx.account(account)?.map_or(Ok(()), |row| put_entries(tx, &row))
}

/// Follows a change of an account, if it is listed.
pub(super) fn update(tx: &mut (impl DirectoryTx + ?Sized), row: &AccountRow) -> Result<(), DirectoryError> {
    let old = NAME_ENTRIES_BY_ACCOUNT.at(row.id).map(tx, |old| old.entry)?;
    if old.is_empty() || old.iter().eq(&entries(row)) {
        return Ok(());
    }
    NAME_ENTRIES_BY_ACCOUNT.at(row.id).remove(tx)?;
    put_entries(tx, row)
}

fn put_entries(tx: &mut (impl DirectoryTx + ?Sized), row: &AccountRow) -> Result<(), DirectoryError> {
    entries(row).into_iter().try_for_each(|entry| StoredNameEntry { entry, account: row.id }.put(tx))
}

/// A search of all people, which continues step by step.
#[derive(Debug)]
pub struct PeopleSearch {
    query: Query,
    /// Each match has an entry that begins with each of these, so one of them is scanned.
    prefixes: Vec<Vec<u8>>,
    /// The index of that prefix, and the last examined entry.
    place: Option<(u8, Vec<u8>)>,
    is_finished: bool,
    pub found: Vec<AccountRow>,
    /// The entries that were examined.
    pub examined: usize,
}

impl PeopleSearch {
    /// Returns `None` if the cursor is not one of this text.
    pub fn new(text: &str, cursor: &[u8]) -> Option<Self> {
        let query = Query::new(text);
        let words = query.terms().iter().flat_map(|term| term.tokens().split_ascii_whitespace());
        let mut prefixes: Vec<_> = words.take(PROBED_WORDS).map(|word| prefix(WORD, word)).collect();
        if prefixes.is_empty() {
            prefixes.push(vec![WHOLE_NAME]);
        }
        let place = cursor.split_first().map(|(index, entry)| (*index, entry.to_vec()));
        let fits = place.as_ref().is_none_or(|(index, entry)| {
            prefixes.get(usize::from(*index)).is_some_and(|prefix| entry.starts_with(prefix))
        });
        fits.then_some(Self { query, prefixes, place, is_finished: false, found: Vec::new(), examined: 0 })
    }

    pub fn is_finished(&self) -> bool {
        self.is_finished
    }

    /// Returns the cursor of the next page. It is empty at the end.
    pub fn cursor(&self) -> Vec<u8> {
        match &self.place {
            Some((index, entry)) if !self.is_finished => [&[*index], &entry[..]].concat(),
            _ => Vec::new(),
        }
    }

    /// Examines about [`STEP`] entries at most, until `limit` people are found.
    pub fn step(
        &mut self,
        rows: &dyn DirectoryRead,
        limit: usize,
        is_hidden: &dyn Fn(AccountId) -> bool,
    ) -> Result<(), DirectoryError> {
        let (index, mut last) = match self.place.take() {
            Some(place) => place,
            None => self.rarest(rows)?,
        };
        let prefix = self.prefixes[usize::from(index)].clone();
        let end = self.examined + STEP;
        while !self.is_finished && self.found.len() < limit && self.examined < end {
            // One more entry tells whether a page follows.
            let mut some = rows.name_entries(&prefix, &last, limit + 1)?.into_iter().peekable();
            self.is_finished = some.len() <= limit;
            while let Some(entry) = some.next_if(|_| self.found.len() < limit) {
                self.examined += 1;
                self.found.extend(self.match_of(rows, &prefix, &entry)?.filter(|row| !is_hidden(row.id)));
                last = entry;
            }
            self.is_finished &= some.peek().is_none();
        }
        self.place = Some((index, last));
        Ok(())
    }

    /// Returns the start of the prefix with the fewest entries.
    fn rarest(&self, rows: &dyn DirectoryRead) -> Result<(u8, Vec<u8>), DirectoryError> {
        let mut rarest = (0, self.prefixes[0].clone());
        if self.prefixes.len() == 1 {
            return Ok(rarest);
        }
        let mut fewest = STEP;
        for (index, prefix) in (0..).zip(&self.prefixes) {
            let count = rows.name_entries(prefix, prefix, fewest)?.len();
            if count < fewest {
                fewest = count;
                rarest = (index, prefix.clone());
            }
        }
        Ok(rarest)
    }

    /// Returns the person of an entry, if the search matches. A person with several entries under
    /// the prefix counts at the first, and so is on one page only.
    fn match_of(
        &self,
        rows: &dyn DirectoryRead,
        prefix: &[u8],
        entry: &[u8],
    ) -> Result<Option<AccountRow>, DirectoryError> {
        let id = AccountId(entry.last_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes)));
        let Some(row) = rows.account(id)? else { return Ok(None) };
        let is_match = (self.query.is_empty() || self.query.matches(&searched_text(&row)))
            && entries(&row).iter().find(|own| own.starts_with(prefix)).is_some_and(|first| first == entry)
            && is_in_team(rows, id)?;
        Ok(is_match.then_some(row))
    }
}
