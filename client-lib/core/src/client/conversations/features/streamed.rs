//! The feeds of streamed messages. The server sends their pieces only while a feed is open.
//!
//! A piece changes neither the table nor the store, so no other feed has changes because of it.

use rove_protocol::error::Violation;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{StopStreamed, StreamedList, StreamedText, WatchStreamed};
use rove_protocol::registry::Role;

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, Conversation, Table};
use crate::client::io::{Io, LinkEvent};
use crate::client::{Action, StreamId};
use crate::feed::Change;
use crate::ids::FeedId;
use crate::messages::mention;
use crate::messages::streamed::{PartialMessage, PartialMessages, StreamedMessage};

#[derive(Debug, Default)]
pub(crate) struct Streamed {
    feeds: Vec<StreamedFeed>,
    watched: Vec<WatchedConversation>,
}

#[derive(Debug)]
struct StreamedFeed {
    id: FeedId,
    conversation: ConversationId,
    /// The list that the app has.
    given: Option<Vec<StreamedMessage>>,
}

/// A conversation that has a feed, or whose stream may still bring pieces for a closed one.
#[derive(Debug, Default)]
struct WatchedConversation {
    id: ConversationId,
    messages: PartialMessages,
    stream: Option<StreamId>,
    /// The last `WatchStreamed` on this stream.
    is_watching: bool,
    /// When the messages go, unless a new stream brings a list before.
    abandoned_ms: Option<u64>,
}

impl WatchedConversation {
    fn set_stream(&mut self, io: &Io, stream: Option<StreamId>) {
        if std::mem::replace(&mut self.stream, stream) != stream {
            self.is_watching = false;
            self.messages.stream_ended();
            self.abandoned_ms.get_or_insert(io.now_ms() + limits::STREAMED_IDLE_MS);
        }
    }
}

fn shown(table: &Table, message: &PartialMessage) -> StreamedMessage {
    let info = &message.info;
    let author = table.profiles().names().get(&info.author);
    StreamedMessage {
        id: message.id(),
        author: info.author,
        author_name: author.map(|author| table.profiles().label(author)).unwrap_or_default(),
        author_avatar: author.and_then(|author| author.avatar),
        author_user_id: table.profiles().user_id(info.author).map(str::to_owned),
        text: message.text.clone(),
        spans: mention::spans(&message.text, info.formatted, &[], false),
        time_ms: info.time_ms,
        // The reference to the root is only for clients that do not know threads.
        reply_to: Some(info.refers_to).filter(|seq| ![Seq(0), info.thread].contains(seq)),
        thread: Some(info.thread).filter(|seq| *seq > Seq(0)),
        is_stopping: info.stopping || message.wants_stop,
    }
}

impl Streamed {
    fn of(&mut self, id: ConversationId) -> Option<&mut WatchedConversation> {
        self.watched.iter_mut().find(|watched| watched.id == id)
    }

    fn has_feed(&self, id: ConversationId) -> bool {
        self.feeds.iter().any(|feed| feed.conversation == id)
    }

    pub(crate) fn open(&mut self, io: &mut Io, feed: FeedId, id: ConversationId) {
        self.feeds.push(StreamedFeed { id: feed, conversation: id, given: None });
        if self.of(id).is_none() {
            self.watched.push(WatchedConversation { id, ..WatchedConversation::default() });
        }
        io.act(Action::Updated(id));
    }

    pub(crate) fn close(&mut self, feed: FeedId) {
        self.feeds.retain(|open| open.id != feed);
    }

    pub(crate) fn stop(&mut self, io: &mut Io, id: ConversationId, message: &str) {
        if let Some(watched) = self.of(id) {
            watched.messages.stop(message);
            io.act(Action::Updated(id));
        }
    }

    pub(crate) fn list_received(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, list: &StreamedList) {
        let Some(watched) = self.of(id) else { return };
        // The event may be older than the feed.
        if let Some(conv) = base.table.get(id)
            && let Some(last) = conv.last.as_ref().filter(|last| last.seq <= conv.row.held.cursor)
        {
            watched.messages.take_event(last.writer);
        }
        watched.messages.take_list(list);
        watched.abandoned_ms = None;
        for info in list.messages.iter() {
            base.table.profiles_mut().request_name(io, info.author);
        }
        // Through the table, each list would send the conversation again.
        io.act(Action::Updated(id));
    }

    pub(crate) fn text_received(
        &mut self,
        io: &mut Io,
        base: &Base,
        id: ConversationId,
        piece: &StreamedText,
    ) -> Result<(), Violation> {
        let Some(watched) = self.of(id) else { return Ok(()) };
        watched.messages.take_text(piece)?;
        // The client then notices a dead path while the user waits for the rest.
        base.exchange.subscriptions.active(io, id, 0);
        io.act(Action::Updated(id));
        Ok(())
    }

    /// Tells each stream whether it is watched, sends the stops, and ends messages without an
    /// event.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &Base) {
        for mut watched in std::mem::take(&mut self.watched) {
            let id = watched.id;
            let conv = base.table.get(id);
            let has_feed = self.has_feed(id);
            watched.set_stream(io, base.exchange.subscriptions.stream(id));
            if !has_feed {
                watched.messages.hide();
            }
            if let Some(stream) = watched.stream {
                while let Some(writer) = watched.messages.next_stop() {
                    io.put(stream, &StopStreamed::new(writer));
                }
                let watches =
                    has_feed && base.exchange.session().is_some() && !conv.is_some_and(Conversation::is_encrypted);
                if std::mem::replace(&mut watched.is_watching, watches) != watches {
                    io.put(stream, &WatchStreamed::new(watches));
                }
            }
            let mut has_changed = watched.messages.end_omitted(conv.map_or(Seq(0), |conv| conv.row.held.cursor));
            match watched.abandoned_ms {
                Some(at_ms) if at_ms <= io.now_ms() => has_changed |= watched.messages.clear(),
                Some(at_ms) if watched.messages.shown().next().is_some() => io.wake_at(at_ms),
                _ => {}
            }
            if has_changed {
                io.act(Action::Updated(id));
            }
            if has_feed || watched.stream.is_some() {
                self.watched.push(watched);
            }
        }
    }

    /// Tells the app of authors that were renamed, blocked or unblocked.
    pub(crate) fn report_authors(&self, io: &mut Io, base: &Base) {
        for watched in &self.watched {
            if watched.messages.shown().any(|message| base.table.profiles().is_outdated(message.info.author)) {
                io.act(Action::Updated(watched.id));
            }
        }
    }

    pub(crate) fn changes(&mut self, base: &Base, feed: FeedId) -> Vec<Change<StreamedMessage>> {
        let Some(feed) = self.feeds.iter_mut().find(|open| open.id == feed) else { return Vec::new() };
        let id = feed.conversation;
        let mut list = Vec::new();
        // The server could write a streamed text itself, and an encrypted conversation shows none.
        if let Some(watched) = self.watched.iter().find(|watched| watched.id == id)
            && base.table.get(id).is_some_and(|conv| !conv.is_encrypted() && conv.row.role != Role::None)
        {
            let visible = watched.messages.shown().filter(|message| !base.table.hides(id, message.info.author));
            list.extend(visible.map(|message| shown(&base.table, message)));
        }
        if feed.given.as_ref() == Some(&list) {
            return Vec::new();
        }
        feed.given = Some(list.clone());
        vec![Change::Reset(list)]
    }
}

impl Feature for Streamed {
    fn changed(&mut self, _: &mut Io, _: &mut Base, id: ConversationId, changed: &Changed) {
        let Some(watched) = self.of(id) else { return };
        match changed {
            Changed::Event(event) => watched.messages.take_event(event.writer),
            Changed::Forgotten => _ = watched.messages.clear(),
            _ => {}
        }
    }

    fn link_event(&mut self, io: &mut Io, _: &mut Base, event: &LinkEvent) {
        // A paused client does not advance.
        if let LinkEvent::Ended = event {
            for watched in &mut self.watched {
                watched.set_stream(io, None);
            }
        }
    }
}
