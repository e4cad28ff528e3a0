//! The server's side of one conversation, for the seeded models of the network.

use bytes::Bytes;
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, DeviceId, PostNo, Seq, WriterId};
use rove_protocol::message::{
    Body as _, Confirmed, ControlUp, ConversationUp, Event, Heartbeat, HeartbeatAck, Message as _, Opened, Posted,
    Response,
};
use rove_protocol::registry::ErrorCode;

use super::shell::{Up, event, opened};

#[derive(Default)]
pub(crate) struct Room {
    pub(crate) log: Vec<Event>,
    posts: u64,
}

/// The bytes of a frame, and whether it is an event.
type Down = (Vec<u8>, bool);

impl Room {
    pub(crate) fn next_event(&self, time_ms: u64, bytes: usize) -> Event {
        Event { time_ms, ..event(self.log.len() as u64 + 1, bytes) }
    }

    /// Returns the answers to a frame, for its stream.
    pub(crate) fn answer(&mut self, frame: Up, now_ms: u64) -> Vec<Down> {
        let head = Seq(self.log.len() as u64);
        let last_post_no = PostNo(self.posts);
        match frame {
            Up::Control(ControlUp::Request(request)) => {
                let code = ErrorCode::Unsupported;
                let body = Vec::new().into();
                vec![(Response { id: request.id, code, retry_after_ms: 0, body }.to_frame(), false)]
            }
            Up::Conversation(ConversationUp::Open(open)) => {
                [vec![(Opened { last_post_no, ..opened(head.0) }.to_frame(), false)], self.after(open.after)].concat()
            }
            Up::Conversation(ConversationUp::Confirm(_)) => vec![(Confirmed { head, last_post_no }.to_frame(), false)],
            Up::Conversation(ConversationUp::Post(post)) => {
                let post_no = post.post_no;
                let body = post.body;
                let extensions = post.extensions;
                let writer = WriterId([1; 16]);
                if post_no > last_post_no {
                    self.posts = post_no.0;
                    let author = AccountId(1);
                    let device = DeviceId(1);
                    self.log.push(Event {
                        author,
                        device,
                        writer,
                        post_no,
                        body,
                        extensions,
                        ..self.next_event(now_ms, 0)
                    });
                }
                let own = self.log.iter().find(|event| (event.writer, event.post_no) == (writer, post_no)).unwrap();
                let posted = Posted { post_no, seq: own.seq, message_id: own.message_id, time_ms: own.time_ms };
                [self.after(head), vec![(posted.to_frame(), false)]].concat()
            }
            _ => Vec::new(),
        }
    }

    fn after(&self, seq: Seq) -> Vec<Down> {
        self.log.iter().filter(|event| event.seq > seq).map(|event| (event.to_frame(), true)).collect()
    }
}

/// Returns the answer to a datagram with a heartbeat.
pub(crate) fn heartbeat_ack(datagram: Bytes) -> Bytes {
    let number = Heartbeat::decode_body(datagram_frames(datagram).unwrap().remove(0).body).unwrap().number;
    HeartbeatAck { number, inbox_version: 0, presence_version: 0 }.to_frame().into()
}
