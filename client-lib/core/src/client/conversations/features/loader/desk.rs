//! Moves the client's state to a load and back.
//!
//! A future that the client owns cannot borrow from the client. So the loader swaps the state onto
//! a desk that it shares with the load, and the load swaps it into its own fields. Both swap it
//! back when the load stops. The other two places hold empty values meanwhile. The lock is never
//! contended: it only keeps the client `Send`.

use std::mem::swap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rove_protocol::ids::ConversationId;
use rove_protocol::registry::ErrorCode;

use super::Loader;
use crate::client::Rows;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::FetchedPage;
use crate::client::conversations::features::feeds::Feeds;
use crate::client::io::Io;
use crate::error::Error;

pub(super) type Condition = Box<dyn Fn(&mut Io, &Base) -> bool + Send>;

/// The reply or condition for which a load waits.
pub(super) enum Wait {
    /// Nothing: the load can go on.
    Over(Reply),
    /// The rows of a read, or the end of a delivery.
    Reply,
    /// A page, which only the present session can bring.
    Server,
    Until(Condition),
    Delivery(Delivery),
}

impl Default for Wait {
    fn default() -> Self {
        Self::Over(Reply::None)
    }
}

pub(crate) enum Reply {
    None,
    Rows(Result<Rows, Error>),
    Page(Result<FetchedPage, ErrorCode>),
    /// True if the page has continued at the cursor.
    Appended(bool),
}

/// A page that concerns other features. A load cannot call these, so their owner does it.
pub(crate) struct Delivery {
    pub(crate) conversation: ConversationId,
    pub(crate) page: FetchedPage,
    pub(crate) destination: Destination,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Destination {
    /// The events follow the cursor. The reply is [`Reply::Appended`].
    Log,
    /// The events are those that an inbox entry has named.
    List,
    /// The list takes the events that it lacks. The reply is the page.
    App,
}

pub(super) struct Desk {
    io: Io,
    base: Base,
    feeds: Feeds,
    loader: Loader,
    pub(super) wait: Wait,
}

impl Desk {
    pub(super) fn new() -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self {
            io: Io::new(0),
            base: Base::default(),
            feeds: Feeds::default(),
            loader: Loader::default(),
            wait: Wait::default(),
        }))
    }

    pub(super) fn swap(&mut self, io: &mut Io, base: &mut Base, feeds: &mut Feeds, loader: &mut Loader) {
        swap(&mut self.io, io);
        swap(&mut self.base, base);
        swap(&mut self.feeds, feeds);
        swap(&mut self.loader, loader);
    }
}

/// Keeps the client's state on a desk. Takes it back when it is dropped, so also after a panic.
pub(super) struct Loan<'a> {
    desk: &'a Mutex<Desk>,
    io: &'a mut Io,
    base: &'a mut Base,
    feeds: &'a mut Feeds,
    loader: &'a mut Loader,
}

impl<'a> Loan<'a> {
    pub(super) fn new(
        desk: &'a Mutex<Desk>,
        io: &'a mut Io,
        base: &'a mut Base,
        feeds: &'a mut Feeds,
        loader: &'a mut Loader,
    ) -> Self {
        lock(desk).swap(io, base, feeds, loader);
        Self { desk, io, base, feeds, loader }
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        lock(self.desk).swap(self.io, self.base, self.feeds, self.loader);
    }
}

/// Locks a mutex whose holders only move values, so that none is ever half changed.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
