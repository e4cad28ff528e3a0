//! Messages that a backend sends in pieces, before it posts each as one message.
//!
//! The server sends a list of them, and the pieces of their texts. After each new watch it sends
//! the texts again from their beginning. A text on the screen must neither blink nor shrink then,
//! and must stay until the timeline has its message.

use std::collections::VecDeque;

use rove_protocol::error::Violation;
use rove_protocol::ids::{AccountId, Seq, WriterId};
use rove_protocol::message::{AvatarId, StreamedInfo, StreamedList, StreamedText};
use rove_protocol::registry::FrameType;

use crate::messages::format::Span;

/// How many writers of recent events, and of stops, are remembered. A list lags by much less than
/// 64 writers.
const RECENT_WRITERS: usize = 64;

/// A message that the app's backend is still writing.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamedMessage {
    /// Identifies the message while it is streamed. Its item in the timeline has another id.
    pub id: String,
    pub author: AccountId,
    /// Empty until the server has sent it.
    pub author_name: String,
    pub author_avatar: Option<AvatarId>,
    /// The id that the backend has for the author, if it writes in the name of a user.
    pub author_user_id: Option<String>,
    /// The text so far. It may be empty.
    pub text: String,
    /// The text to show, with its styles and links.
    pub spans: Vec<Span>,
    /// When the first piece arrived at the server, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// The message that this one answers.
    pub reply_to: Option<Seq>,
    /// The root, if the message goes into a thread.
    pub thread: Option<Seq>,
    /// True if a member has asked the backend to stop.
    pub is_stopping: bool,
}

/// A streamed message with its text so far.
#[derive(Debug)]
pub(crate) struct PartialMessage {
    pub(crate) info: StreamedInfo,
    pub(crate) text: String,
    /// The head of the first list without the message. Its event is at most there.
    omitted_at: Option<Seq>,
    /// True while no feed has seen a list with the message. It may have ended long ago.
    is_stale: bool,
    /// True if the user wants it to stop.
    pub(crate) wants_stop: bool,
    /// True if the present stream has sent that request.
    has_sent_stop: bool,
}

impl PartialMessage {
    pub(crate) fn id(&self) -> String {
        format!("{:032x}", u128::from_be_bytes(self.info.writer.0))
    }
}

/// The streamed messages of one conversation.
#[derive(Debug, Default)]
pub(crate) struct PartialMessages {
    /// Oldest first.
    messages: Vec<PartialMessage>,
    /// The writers of the last list of the present stream.
    listed: Vec<WriterId>,
    /// The writers of the last events, which a late list must not bring back.
    posted: VecDeque<WriterId>,
    /// The writers that the user has stopped. A message comes back without its stop if the cluster
    /// has lost the pieces, and the backend repeats them.
    stopped: VecDeque<WriterId>,
}

fn remember(recent: &mut VecDeque<WriterId>, writer: WriterId) {
    if !recent.contains(&writer) {
        if recent.len() == RECENT_WRITERS {
            recent.pop_front();
        }
        recent.push_back(writer);
    }
}

impl PartialMessages {
    pub(crate) fn shown(&self) -> impl Iterator<Item = &PartialMessage> {
        self.messages.iter().filter(|message| !message.is_stale)
    }

    pub(crate) fn take_list(&mut self, list: &StreamedList) {
        self.listed = list.messages.iter().map(|info| info.writer).collect();
        self.messages.retain(|message| !message.is_stale || self.listed.contains(&message.info.writer));
        for message in &mut self.messages {
            message.omitted_at.get_or_insert(list.head);
        }
        for &info in list.messages.iter().filter(|info| !self.posted.contains(&info.writer)) {
            match self.messages.iter_mut().find(|message| message.info.writer == info.writer) {
                Some(message) => {
                    message.info = info;
                    message.omitted_at = None;
                    message.is_stale = false;
                }
                None => self.messages.push(PartialMessage {
                    info,
                    text: String::new(),
                    omitted_at: None,
                    is_stale: false,
                    wants_stop: self.stopped.contains(&info.writer),
                    has_sent_stop: false,
                }),
            }
        }
        // A server could omit messages at a head that never comes.
        while self.messages.len() > 2 * rove_protocol::limits::STREAMED_MESSAGES
            && let Some(oldest) = self.messages.iter().position(|message| message.omitted_at.is_some())
        {
            self.messages.remove(oldest);
        }
    }

    pub(crate) fn take_text(&mut self, piece: &StreamedText) -> Result<(), Violation> {
        let misplaced = |when| Violation::OutOfState { frame: FrameType::StreamedText, when };
        let writer = self.listed.get(piece.index as usize).ok_or(misplaced("without its message in the list"))?;
        let Some(message) = self.messages.iter_mut().find(|message| message.info.writer == *writer) else {
            return Ok(());
        };
        let offset = piece.offset as usize;
        let shown = message.text.get(offset..).ok_or(misplaced("after a gap, or within a character"))?;
        if !shown.starts_with(&piece.text) {
            message.text.truncate(offset);
            message.text.push_str(&piece.text);
        }
        Ok(())
    }

    /// Ends the message of a writer that has an event in the log.
    pub(crate) fn take_event(&mut self, writer: WriterId) {
        self.messages.retain(|message| message.info.writer != writer);
        remember(&mut self.posted, writer);
    }

    /// Ends the omitted messages that have no event up to the cursor. Returns whether there were
    /// any.
    pub(crate) fn end_omitted(&mut self, cursor: Seq) -> bool {
        let before = self.messages.len();
        self.messages.retain(|message| message.omitted_at.is_none_or(|head| cursor < head));
        self.messages.len() < before
    }

    /// Hides the messages until the next list. Their texts stay, because pieces are on their way.
    pub(crate) fn hide(&mut self) {
        for message in &mut self.messages {
            message.is_stale = true;
        }
    }

    /// Returns whether there were any messages.
    pub(crate) fn clear(&mut self) -> bool {
        !std::mem::take(&mut self.messages).is_empty()
    }

    pub(crate) fn stream_ended(&mut self) {
        self.listed.clear();
        for message in &mut self.messages {
            message.has_sent_stop = false;
        }
    }

    pub(crate) fn stop(&mut self, id: &str) {
        for message in self.messages.iter_mut().filter(|message| message.id() == id) {
            message.wants_stop = true;
            remember(&mut self.stopped, message.info.writer);
        }
    }

    /// Returns a message whose stop has to be sent on the present stream.
    pub(crate) fn next_stop(&mut self) -> Option<WriterId> {
        let is_due = |message: &&mut PartialMessage| {
            let is_open = message.wants_stop && !message.has_sent_stop && !message.info.stopping;
            is_open && self.listed.contains(&message.info.writer)
        };
        let message = self.messages.iter_mut().find(is_due)?;
        message.has_sent_stop = true;
        Some(message.info.writer)
    }
}
