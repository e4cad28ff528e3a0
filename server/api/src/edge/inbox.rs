//! Serves the inbox stream. [`rove_core::inbox`] decides what is read and sent, and when.

use std::sync::Arc;
use std::time::Duration;

use rove_core::conversation::ReadError as StateError;
use rove_core::inbox::{Inbox, Located, Search, Step, entries};
use rove_core::push::look::People as _;
use rove_protocol::error::Violation;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Closed, InboxOpen, InboxUp, Message as _};
use rove_protocol::registry::ErrorCode;
use rove_protocol::session::server::Inbox as Machine;
use rove_protocol::transport::ReadError;
use rove_server_node::engine::CallError;

use super::frames::{Duplex, Outgoing};
use super::requests::control;
use super::session::Session;
use super::view;

/// Limit of entries that are read together with those of other sessions. More wait for their
/// account's turn, so that the first entries of one device do not delay the news of all others.
const SHARED_ENTRIES: usize = 4;

pub(super) async fn serve(session: Arc<Session>, duplex: Box<Duplex>) -> Result<(), ReadError> {
    let Duplex { mut incoming, mut outgoing, counted: _counted } = duplex.unbox();
    let mut machine = Machine::new();
    let mut stream = loop {
        let Some(frame) = incoming.next().await? else { return Ok(()) };
        if let Some(frame) = InboxUp::decode(frame).map_err(Violation::from)? {
            let InboxUp::InboxOpen(open) = machine.on_frame(frame)?;
            break Stream::new(session, &open);
        }
    };
    let sending = async {
        let result = stream.send_changes(&mut outgoing).await;
        if let Err(code) = result {
            outgoing.event(Closed { code, last_seq: Seq(0) }.to_frame());
            let _ = outgoing.flush().await;
        }
        outgoing.finish();
    };
    let reading = async {
        // The client may send nothing more. Its frames are still read, to detect a violation.
        loop {
            match incoming.next().await {
                Ok(None) => return Ok(()),
                Ok(Some(frame)) => {
                    if let Some(frame) = InboxUp::decode(frame).map_err(Violation::from)? {
                        machine.on_frame(frame)?;
                    }
                }
                Err(error) => return Err(error),
            }
        }
    };
    tokio::select! {
        () = Box::pin(sending) => Ok(()),
        reading = reading => reading,
    }
}

struct Stream {
    session: Arc<Session>,
    inbox: Inbox,
    /// Frames that are written together: entries, and often their `InboxSynced`.
    frames: Vec<u8>,
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.session.subscriber.stop_listening();
    }
}

impl Stream {
    fn new(session: Arc<Session>, open: &InboxOpen) -> Self {
        let hub = &session.edge.hub;
        // From here on no change is missed. A change during the first search may be sent twice.
        session.subscriber.listen(hub.now_ms());
        let inbox = Inbox::new(session.account(), open, hub.published());
        Self { session, inbox, frames: Vec::new() }
    }

    /// Sends what has changed, then every new change, until the stream is not writable any more.
    /// Reads and timers run in boxes, so that an idle inbox stays small.
    async fn send_changes(&mut self, outgoing: &mut Outgoing) -> Result<(), ErrorCode> {
        loop {
            let hub = &self.session.edge.hub;
            let subscriber = &self.session.subscriber;
            let step = subscriber.poll(&mut self.inbox, hub.published(), hub.now_ms());
            if !matches!(step, Step::Synced(_)) && !self.frames.is_empty() {
                outgoing.event(std::mem::take(&mut self.frames));
                if outgoing.flush().await.is_err() {
                    return Ok(());
                }
                self.session.written();
            }
            match step {
                Step::Search(search) => Box::pin(self.search(search)).await?,
                Step::Read(all_located) => Box::pin(self.read(all_located)).await?,
                Step::CatchUp(partition) => {
                    let result = Box::pin(view::catch_up(&self.session, partition)).await;
                    self.inbox.caught_up(partition, result.is_ok(), hub.now_ms());
                }
                Step::Synced(synced) => synced.put_frame(&mut self.frames),
                Step::Wait(None) => subscriber.inbox_wake.notified().await,
                Step::Wait(Some(at_ms)) => {
                    let wait = Duration::from_millis(at_ms.saturating_sub(hub.now_ms()));
                    let _ = Box::pin(tokio::time::timeout(wait, subscriber.inbox_wake.notified())).await;
                }
            }
        }
    }

    async fn search(&mut self, mut search: Search) -> Result<(), ErrorCode> {
        let hub = self.session.edge.hub.clone();
        let page =
            self.session.node.read(move |state| search.page(state, hub.published()).map(|found| (search, found)));
        let page = page.await;
        if let Some((search, found)) = self.unless_refused(page)? {
            self.inbox.searched(search, found);
        }
        Ok(())
    }

    async fn read(&mut self, all_located: Vec<Located>) -> Result<(), ErrorCode> {
        let session = &self.session;
        let account = self.session.account();
        let wanted: Vec<_> =
            all_located.into_iter().map(|located| (located, session.subscriber.held(located.1))).collect();
        let blocked = session.edge.hub.blocked_by(account);
        let alone = |wanted: Vec<_>, blocked: Vec<_>| {
            let node = session.node.clone();
            session.node.read(move |state| entries(&state.snapshot(), node.shards(), account, &wanted, &blocked))
        };
        let read = if wanted.len() <= SHARED_ENTRIES {
            let node = session.node.clone();
            let shared = session
                .node
                .read_shared(move |rows| (entries(rows, node.shards(), account, &wanted, &blocked), wanted, blocked));
            match shared.await {
                // An entry needs history from another node.
                Ok((Err(error), wanted, blocked)) if error.is_temporary() => alone(wanted, blocked).await,
                read => read.map(|(read, ..)| read),
            }
        } else {
            alone(wanted, blocked).await
        };
        if let Some(entries) = self.unless_refused(read)? {
            let lines = self.inbox.read(entries);
            self.session.edge.stats().inbox_lines_sent.inc_by(lines.len() as u64);
            for line in lines {
                line.put_frame(&mut self.frames);
            }
        }
        Ok(())
    }

    /// Returns the result of a read, or `None` if the inbox has to repeat it later.
    fn unless_refused<T>(&mut self, read: Result<Result<T, StateError>, CallError>) -> Result<Option<T>, ErrorCode> {
        if matches!(&read, Ok(Err(error)) if error.is_temporary()) || matches!(read, Err(CallError::ReadsBusy)) {
            self.inbox.refused(self.session.edge.hub.now_ms());
            return Ok(None);
        }
        control::state(read).map(Some)
    }
}
