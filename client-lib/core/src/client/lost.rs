//! Reads and searches the [lost messages](crate::storage::lost).

use rove_protocol::ids::ConversationId;

use super::Client;
use super::conversations::lost;
use crate::feed::timeline::LINES;
use crate::messages::search::steps::matched;
use crate::messages::search::{Filters, Found, Query, Wanted};
use crate::messages::timeline::TimelineItem;
use crate::storage::lost::{Lost, LostMessage};

impl Client {
    /// Returns the lost messages of a conversation, if it has some.
    pub(crate) fn lost(&self, id: ConversationId) -> Option<&Lost> {
        lost::of(&self.conversations.base.table, id)
    }

    /// Returns the number of encrypted messages that the server has lost, and the device keeps.
    /// It includes those beyond the 64 MiB that [`Self::lost_messages`] can return.
    pub fn lost_count(&self, id: ConversationId) -> usize {
        lost::of(&self.conversations.base.table, id).map_or(0, Lost::shown_count)
    }

    /// Returns lost messages, newest first: after `skip` of them, at most `limit` and [`LINES`].
    pub fn lost_messages(&self, id: ConversationId, skip: usize, limit: usize) -> Vec<TimelineItem> {
        let table = &self.conversations.base.table;
        let Some(all) = lost::of(table, id) else { return Vec::new() };
        all.shown().skip(skip).take(limit.min(LINES)).map(|one| lost::shown(table, id, one)).collect()
    }

    /// Adds the lost messages that match to the matches of a store, which descend by id.
    pub fn with_lost(&self, wanted: &Wanted, filters: &Filters, all: Vec<Found>) -> Vec<Found> {
        if Query::new(&wanted.text).is_empty() { all } else { self.search_lost(wanted, filters, all) }
    }

    /// Like [`Self::with_lost`]. Without words, the filters alone decide.
    pub(crate) fn search_lost(&self, wanted: &Wanted, filters: &Filters, mut all: Vec<Found>) -> Vec<Found> {
        let table = &self.conversations.base.table;
        let query = Query::new(&wanted.text);
        for id in wanted.conversation.map_or_else(|| table.ids(), |id| vec![id]) {
            let Some(lost) = lost::of(table, id) else { continue };
            let find = |message: &LostMessage| {
                let item = message.item(table.me().account);
                item.searchable().filter(|text| query.is_empty() || query.matches(text))?;
                let mut found = self.found(wanted, matched(id, item, &query).filter(|found| filters.pass(found))?)?;
                if found.item.author_name.is_empty() {
                    found.item.author_name.clone_from(&message.handle);
                }
                Some(found)
            };
            let older = lost.newest().filter(|one| one.event.message_id < wanted.before);
            for found in older.filter_map(find).take(wanted.limit) {
                all.insert(all.partition_point(|newer| newer.item.message_id > found.item.message_id), found);
            }
            all.truncate(wanted.limit);
        }
        all
    }
}
