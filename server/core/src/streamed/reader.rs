//! Turns the streamed messages of a conversation into the frames for one client.

use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Message as _, StreamedInfo, StreamedList, StreamedText};

use super::table::{Streamed, StreamedTable};

/// The progress of one client stream. A slow client gets several pieces in one frame, so nothing
/// is queued for it.
#[derive(Debug, Default)]
pub struct StreamedReader {
    /// The last list, with the sent bytes of each text. `None` before the first list.
    sent: Option<Vec<(StreamedInfo, usize)>>,
}

impl StreamedReader {
    /// Returns the frames that the client lacks. `head` is the last event that the stream knows,
    /// and `joined` the one that has last added its account.
    pub fn frames(&mut self, table: &StreamedTable, conversation: ConversationId, head: Seq, joined: Seq) -> Vec<u8> {
        let mut open: Vec<(WriterId, &Streamed)> = table.of(conversation).collect();
        let mut frames = Vec::new();
        if open.iter().any(|(_, message)| message.members_at > head) {
            return frames;
        }
        open.retain(|(_, message)| joined <= message.began_after);
        open.sort_by_key(|(writer, message)| (message.head.time_ms, *writer));
        // Two nodes may have admitted the last message at the same time.
        open.truncate(limits::STREAMED_MESSAGES);
        let infos = || open.iter().map(|(writer, message)| info_of(*writer, message));
        if !self.sent.as_ref().is_some_and(|sent| sent.iter().map(|(info, _)| *info).eq(infos())) {
            StreamedList::new(head.max(table.last_end(conversation)), infos().collect()).put_frame(&mut frames);
            let before = self.sent.take().unwrap_or_default();
            let sent_of = |info: &StreamedInfo| {
                let same = before.iter().find(|(old, _)| (old.writer, old.time_ms) == (info.writer, info.time_ms));
                same.map_or(0, |(_, bytes)| *bytes)
            };
            self.sent = Some(infos().map(|info| (info, sent_of(&info))).collect());
        }
        for (index, ((_, sent), (_, message))) in (0..).zip(self.sent.iter_mut().flatten().zip(&open)) {
            if let Some(text) = message.text.get(*sent..).filter(|text| !text.is_empty()) {
                let offset = u32::try_from(*sent).unwrap_or(u32::MAX);
                StreamedText::new(index, offset, text.to_owned()).put_frame(&mut frames);
                *sent = message.text.len();
            }
        }
        frames
    }
}

fn info_of(writer: WriterId, Streamed { head, stopped_by, .. }: &Streamed) -> StreamedInfo {
    let refers_to = if head.reply_to == Seq(0) { head.thread } else { head.reply_to };
    StreamedInfo::new(writer, head.author, head.time_ms, refers_to, head.thread, head.formatted, stopped_by.is_some())
}
