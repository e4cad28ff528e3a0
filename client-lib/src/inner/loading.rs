//! The time in which a client has only the [first page](rove_client_core::first_page) of its store.
//!
//! Commands wait in a queue. A look at the core blocks until the whole store is loaded, unless the
//! first page has the complete answer.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::{MappedMutexGuard, MutexGuard};
use rove_client_core::client::{Action, CallId, Client as Core, Command, Event, Options};
use rove_client_core::first_page;
use rove_client_core::storage::store::Loaded;
use rove_client_core::types::ConnectionState;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::ErrorCode;

use super::{Inner, News, State, new_core};
use crate::Error;

/// Limit of the commands that wait: far more than the first screen of an app makes. The next one
/// blocks its thread until the store is loaded.
const WAITING_COMMANDS: usize = 256;

pub(super) struct Loading {
    options: Options,
    /// The accounts whose names were looked up.
    accounts: BTreeSet<AccountId>,
    waiting: VecDeque<Event>,
    /// The client is closed after a failure, and answers each command with it.
    failure: Option<Error>,
}

impl Loading {
    pub(super) fn of(options: &Options, loaded: &Loaded) -> Option<Self> {
        let accounts = loaded.is_first_page.then(|| first_page::accounts(loaded))?;
        Some(Self { options: options.clone(), accounts, waiting: VecDeque::new(), failure: None })
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= WAITING_COMMANDS
    }
}

impl Inner {
    /// Returns the core of the whole store.
    pub(crate) fn client(self: &Arc<Self>) -> MappedMutexGuard<'_, Core> {
        self.client_if(|_, _| false)
    }

    /// Returns the core at once. Only its account, its link, its outbox and its feeds are complete.
    pub(crate) fn client_now(&self) -> MappedMutexGuard<'_, Core> {
        MutexGuard::map(self.state.lock(), |state| &mut state.core)
    }

    /// Returns a core that has all parts of a conversation's entry in the list.
    pub(crate) fn client_listing(self: &Arc<Self>, id: ConversationId) -> MappedMutexGuard<'_, Core> {
        self.client_if(|core, _| core.conversation(id).is_some())
    }

    /// Returns a core that has the stored profile of an account.
    pub(crate) fn client_naming(self: &Arc<Self>, account: AccountId) -> MappedMutexGuard<'_, Core> {
        self.client_if(|_, loading| loading.accounts.contains(&account))
    }

    fn client_if(self: &Arc<Self>, suffices: impl FnOnce(&Core, &Loading) -> bool) -> MappedMutexGuard<'_, Core> {
        let mut state = self.state.lock();
        if state.loading.as_ref().is_some_and(|loading| !suffices(&state.core, loading)) {
            MutexGuard::unlocked(&mut state, || self.load_whole());
        }
        MutexGuard::map(state, |state| &mut state.core)
    }

    /// Waits until [`Self::client`] no longer blocks.
    pub(crate) async fn loaded(&self) -> Result<(), Error> {
        self.has_loaded.cancelled().await;
        self.state.lock().loading.as_ref().and_then(|loading| loading.failure.clone()).map_or(Ok(()), Err)
    }

    pub(crate) fn load_in_background(self: &Arc<Self>) {
        self.spawn_blocking(|inner| {
            inner.load_whole();
            inner.notify_app();
        });
    }

    /// Loads the whole store, or waits for the thread that does. It does not notify the app, whose
    /// thread may be here with a borrowed value of a `watch`.
    pub(super) fn load_whole(self: &Arc<Self>) {
        self.loads_once.call_once(|| {
            let Some(options) = self.state.lock().loading.as_ref().map(|loading| loading.options.clone()) else {
                return;
            };
            let account = self.client_now().account().clone();
            let whole = self.store.load_whole(account).and_then(|loaded| new_core(options, loaded));
            self.end_loading(&mut self.state.lock(), whole);
            self.has_loaded.cancel();
        });
    }

    fn end_loading(self: &Arc<Self>, state: &mut State, whole: Result<Core, Error>) {
        let Some(mut loading) = state.loading.take() else { return };
        let waiting = std::mem::take(&mut loading.waiting);
        match whole {
            Ok(core) => state.core = core,
            Err(error) => {
                state.loading = Some(Loading { failure: Some(error), ..loading });
                self.show_only(state, Event::Command { call: CallId(0), command: Command::Close });
                state.news.push_back(News::Connection(ConnectionState::Closed { code: ErrorCode::Internal }));
            }
        }
        self.run(state, waiting);
    }

    /// Returns an event if the client has the whole store. Otherwise deals with it.
    pub(super) fn unless_loading(self: &Arc<Self>, state: &mut State, event: Event) -> Option<Event> {
        let Some(loading) = &mut state.loading else { return Some(event) };
        match (event, loading.failure.clone()) {
            (Event::Command { call, .. }, Some(error)) => {
                self.carry_out(state, Action::Done { call, result: Err(error) });
            }
            (Event::Command { call, command }, None) => {
                let copy = first_page::answers(&command);
                loading.waiting.push_back(Event::Command { call, command });
                self.show_only(state, Event::Command { call, command: copy? });
            }
            // Without actions, only the timer causes events.
            (event, _) => self.show_only(state, event),
        }
        None
    }

    /// Gives an event to the core of the first page, and drops its actions.
    fn show_only(&self, state: &mut State, event: Event) {
        state.core.handle_with_uptime(event, self.now(), &crate::uptime::read);
        while state.core.poll_action().is_some() {}
        state.news.push_back(News::List);
    }
}
