//! Decides what a shell loads to show the top of the list, before the rest of a large store.
//!
//! 1. The store loads the [listed](crate::storage::store::Listed) rows with their expiries, the
//!    [`small_tables`], the names of [`accounts`] with their look-alikes, and some [`keys`].
//! 2. The shell makes a client of that. This client gets only the commands that it [`answers`], and
//!    the shell carries out none of its actions. So it never writes or connects.
//! 3. The client of the whole store replaces it, and gets all commands from the beginning.
//!
//! Both clients make the list from the same rows with the same code. So the first page is no cache
//! that could be stale.
//!
//! There is no first page at the first start after a migration or a copy, or while the device keeps
//! lost messages.

use std::collections::BTreeSet;

use rove_protocol::ids::AccountId;
use rove_protocol::message::{Body as _, Event};

use crate::client::{Command, ConversationQuery, Filter, Shows};
use crate::outbox::LocalId;
use crate::storage::key::{Key, Keys};
use crate::storage::store::Loaded;

/// The initial length of the list of conversations: a few screens.
pub const ROWS: usize = 100;
/// A store with at most so many conversations is loaded whole. Two steps would gain under 1 ms.
pub const SMALL_STORE: usize = 2 * ROWS;

/// Returns a copy of a command, if the first page has all that its answer needs.
pub fn answers(command: &Command) -> Option<Command> {
    let (feed, limit) = match command {
        Command::OpenFeed(feed, Shows::Conversations(Filter::All, limit)) => (*feed, *limit),
        Command::OpenList(feed, query) if selects_all(query) => (*feed, query.limit),
        _ => return None,
    };
    (limit <= ROWS).then_some(Command::OpenFeed(feed, Shows::Conversations(Filter::All, limit)))
}

fn selects_all(query: &ConversationQuery) -> bool {
    let limit = query.limit;
    let notes_title = query.notes_title.clone();
    *query == ConversationQuery { notes_title, limit, ..ConversationQuery::new("") }
}

/// Returns the tables that are loaded whole: the account, the outbox, the inbox and the facts.
pub fn small_tables() -> [Keys; 4] {
    let outbox = Key::Outbox(LocalId(0))..=Key::Refused(LocalId(u64::MAX));
    [Key::Account..=Key::LastLocal(LocalId(u64::MAX)), outbox, Key::inbox(), Key::Fact(0)..=Key::Fact(u8::MAX)]
}

/// Returns the accounts whose names the entries of the loaded conversations depend on.
pub fn accounts(loaded: &Loaded) -> BTreeSet<AccountId> {
    let mut all = BTreeSet::new();
    all.extend(loaded.account.as_ref().map(|row| row.account));
    for row in &loaded.conversations {
        all.extend(row.asking.iter().copied().chain([row.peer]).chain(row.standing.asked_by()));
        all.extend(row.server_count.mentions.iter().map(|(_, author)| *author));
        all.extend(row.server_count.threads.iter().map(|reply| reply.author));
        if let Ok(last) = Event::decode_body(row.last_event.clone()) {
            all.extend(last.mentions.iter().map(|mention| mention.account).chain([last.author]));
        }
    }
    all
}

/// Returns a text that is the same for names and handles that look alike. The label of an account
/// depends on whether any other account has the look of its name.
pub fn look(name: &str) -> String {
    crate::accounts::look_alike::look(name)
}

/// Returns the beginnings of the names of the needed [`Loaded::keys`]. The states of MLS, which are
/// large, are not among them.
pub fn keys(loaded: &Loaded) -> Vec<Vec<u8>> {
    let encrypted = loaded.conversations.iter().filter(|row| row.settings.is_encrypted());
    crate::encryption::listed_rows(encrypted.map(|row| row.id))
}
