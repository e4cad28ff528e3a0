//! Carries out the actions of the core. Nothing here blocks.

use std::sync::Arc;
use std::time::Duration;

use rove_client_core::client::{Action, CallId, Event, Note, StreamId};
use rove_client_core::files::{TransferId, TransferRequest};
use rove_client_core::requests::http::{HttpFailure, HttpRequest, Route};
use rove_client_core::types::{Carrier, ConnectionState, PresenceInfo};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::Connection as _;
use rove_quic::Connection;
use tokio_util::sync::DropGuard;

use super::connection::{ConnectionHandle, Outgoing};
use super::{Inner, News, State, acks, connection_of, files, upload};
use crate::store::Store;
use crate::system::random;
use crate::{Error, http_api};

impl Inner {
    /// Carries out an action. Returns the resulting event if it is known at once.
    pub(super) fn carry_out(self: &Arc<Self>, state: &mut State, action: Action) -> Option<Event> {
        match action {
            Action::Connect { connection, node, carrier, resume } => {
                let handle = ConnectionHandle::connect(self, connection, node, carrier, resume);
                state.connections.insert(connection, handle);
            }
            Action::Trust { address } => self.network.trust(&address),
            Action::Probe { id, node, carrier } => self.probe(id, node, carrier),
            Action::Disconnect { connection, code } => {
                state.streams.retain(|_, stream| stream.connection != connection);
                if let Some(handle) = state.connections.remove(&connection) {
                    handle.close(code);
                }
            }
            Action::Open { connection, stream, priority } => {
                if let Some(handle) = state.connections.get(&connection) {
                    state.streams.insert(stream, handle.open(connection, stream, priority));
                }
            }
            Action::Transmit { stream, bytes } => send(state, stream, Outgoing::Bytes(bytes)),
            Action::Finish(stream) => {
                send(state, stream, Outgoing::Finish);
                state.streams.remove(&stream);
            }
            Action::Reset(stream) => {
                send(state, stream, Outgoing::Reset);
                state.streams.remove(&stream);
            }
            Action::Listen { stream, on } => {
                if let Some(stream) = state.streams.get(&stream) {
                    stream.listen.send_replace(on);
                }
            }
            Action::SendDatagram { connection, bytes } => {
                acks::before_datagram(state);
                if let Some(connection) = connection_of(state, connection) {
                    connection.send_datagram(bytes);
                }
            }
            Action::Write(changes) => return self.write(changes),
            Action::Read { call, conversation, query } => {
                return self.on_disk(move |store| Event::Read { call, rows: store.read(conversation, query) });
            }
            Action::Http { call, request } => {
                let route = state.core.route(&request, self.server.nodes(), random());
                self.call_api(call, request, state.core.likely_carrier(), route);
            }
            Action::Transfer { id, request } => _ = state.transfers.insert(id, self.transfer(id, request)),
            Action::AbortTransfer(id) => _ = state.transfers.remove(&id),
            Action::File(action) => files::act(self, action),
            Action::Done { call, result } => {
                if result.is_err() {
                    state.outcomes.remove(&call);
                }
                let sender = state.calls.remove(&call);
                state.news.extend(sender.map(|sender| News::Done(sender, result)));
            }
            Action::Ended { call, outcome } => {
                let sender = state.outcomes.remove(&call);
                state.news.extend(sender.map(|sender| News::Ended(sender, outcome)));
            }
            Action::Connection(connection) => show_connection(state, connection),
            Action::Updated(id) => {
                let updates = state.updates.get(&id).cloned();
                state.news.extend(updates.map(News::Conversation));
                state.news.push_back(News::List);
            }
            Action::ListUpdated => state.news.push_back(News::List),
            Action::PresenceUpdated => {
                let presence = state.core.presence().iter();
                let map = presence
                    .map(|(account, status, last_seen_ms)| {
                        let profile_status = state.core.status(account).cloned();
                        (account, PresenceInfo { status, profile_status, last_seen_ms })
                    })
                    .collect();
                state.news.push_back(News::Presence(map));
            }
            Action::Note(note @ Note::WriterMinted(_)) => {
                tracing::info!(?note, "the store is a copy; the client uses a new writer");
            }
            Action::Note(note @ Note::Restored(_)) => {
                tracing::info!(?note, "the server was restored from a backup; the client checks its store");
            }
            Action::Note(note) => {
                tracing::debug!(?note);
                if matches!(note, Note::Traced(_)) {
                    state.news.push_back(News::Trace);
                }
            }
        }
        None
    }

    fn call_api(self: &Arc<Self>, call: CallId, request: HttpRequest, first: Carrier, mut route: Route) {
        let inner = self.clone();
        self.spawn(async move {
            let blame = |node: &str| inner.handle(Event::NodeFailed { node: node.to_owned() });
            let answer = tokio::select! {
                answer = http_api::once(&inner.network, &inner.server, &request, first, &mut route, &blame) => answer,
                () = inner.stop.cancelled() => {
                    Err(HttpFailure { error: Error::Closed(ErrorCode::None), was_reached: false })
                }
            };
            inner.handle(Event::HttpAnswered { call, answer });
        });
    }

    /// Starts a request of an upload. It runs until the guard is dropped.
    fn transfer(self: &Arc<Self>, id: TransferId, request: TransferRequest) -> DropGuard {
        let inner = self.clone();
        let abort = self.stop.child_token();
        let guard = abort.clone().drop_guard();
        self.spawn(async move {
            if let Some(result) = abort.run_until_cancelled(upload::upload(&inner, id, request)).await {
                let mut state = inner.state.lock();
                state.transfers.remove(&id);
                inner.handle_with(state, Event::Transferred { id, result });
            }
        });
        guard
    }

    /// Runs an operation of the store. Returns its result if the store does not block.
    fn on_disk(self: &Arc<Self>, work: impl FnOnce(&Store) -> Event + Send + 'static) -> Option<Event> {
        if !self.store.is_blocking() {
            return Some(work(&self.store));
        }
        self.spawn_blocking(move |inner| inner.handle(work(&inner.store)));
        None
    }
}

fn show_connection(state: &mut State, mut connection: ConnectionState) {
    if let ConnectionState::Connected { rtt, .. } = &mut connection {
        state.session = state.core.session_id().and_then(|id| connection_of(state, id)).cloned();
        *rtt = state.session.as_ref().map_or(Duration::ZERO, Connection::rtt);
    } else if matches!(connection, ConnectionState::Paused | ConnectionState::Closed { .. }) {
        // Even a closed connection keeps the socket open.
        state.session = None;
    }
    state.news.push_back(News::Connection(connection));
}

fn send(state: &State, id: StreamId, outgoing: Outgoing) {
    if let Some(stream) = state.streams.get(&id) {
        // The queue has room for all that the core sends before the next `Sent`. If the stream has
        // ended, its task has reported that.
        let _ = stream.outgoing.try_send(outgoing);
    }
}
