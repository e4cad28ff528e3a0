//! People with one device each. They use the protocol and the HTTP API without the client library.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use http::Method;
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PostNo, RequestId, Seq, WriterId};
use rove_protocol::message::{
    AccountRef, Body, ChangeMembers, ControlDown, ConversationDown, ConversationInfo, CreateGroup, DatagramDown, Field,
    Heartbeat, Mark, MemberChange, Message as _, Notify, Post, Request, Response, SetPreferences, Suspend,
};
use rove_protocol::registry::{ClientState, ErrorCode, EventKind, Method as RpcMethod, NotifyLevel, Preference, Role};
use rove_protocol::transport::{Connection as _, SendStream as _};
use serde_json::{Value, json};

use crate::people::signed_up;
use crate::raw::{Credentials, Raw, RawStream, text_post};
use crate::{Server, answered, http3, until, within_timeout};

/// An account with one device that is not connected.
pub struct Person {
    pub credentials: Credentials,
    /// For the HTTP API.
    pub token: String,
}

impl Person {
    pub async fn sign_up(server: &Server, handle: &str) -> Self {
        let (credentials, token) = signed_up(server, handle).await;
        Self { credentials, token }
    }

    pub fn account(&self) -> AccountId {
        self.credentials.account
    }

    /// Registers the device for push notifications, and returns its reader token. Retries while the
    /// node is unavailable, as during a change of leaders.
    pub async fn register(&self, server: &Server, registration: &Value) -> String {
        Box::pin(answered("a registration", async || {
            match http3::call(server, Method::PUT, "/v1/push", &self.token, Some(registration)).await {
                (200, answer) => Some(answer["reader_token"].as_str().expect("a token").to_owned()),
                (503, _) => None,
                (status, answer) => panic!("{registration} was rejected: {status} {answer}"),
            }
        }))
        .await
    }

    /// Connects the device, with the app in the foreground.
    pub async fn connect(&self, server: &Server) -> Session {
        // Each session has a new writer, so its post numbers start at 1.
        static SESSIONS: AtomicU64 = AtomicU64::new(1);
        let (raw, control) = Raw::welcomed(server, &self.credentials).await;
        let mut writer = [1; 16];
        writer[..8].copy_from_slice(&SESSIONS.fetch_add(1, Ordering::Relaxed).to_be_bytes());
        Session {
            raw,
            control,
            writer: WriterId(writer),
            requests: 0,
            open: BTreeMap::new(),
            last_message: MessageId(0),
        }
    }
}

pub struct Session {
    pub raw: Raw,
    control: RawStream,
    writer: WriterId,
    requests: u64,
    /// The open streams, with the number of posts on each.
    open: BTreeMap<ConversationId, (RawStream, u64)>,
    /// The last message that this session has posted.
    pub last_message: MessageId,
}

impl Session {
    pub async fn request(&mut self, method: RpcMethod, body: Vec<u8>) -> Response {
        self.requests += 1;
        let id = RequestId(self.requests);
        self.control.write(Request { id, method, body: body.into() }.to_frame()).await;
        loop {
            let frame = self.control.next().await.expect("an answer");
            if let Ok(Some(ControlDown::Response(response))) = ControlDown::decode(frame) {
                assert_eq!(response.id, id);
                return response;
            }
        }
    }

    /// Creates a group. `number` distinguishes the groups of one creator.
    pub async fn group(&mut self, number: u16, title: &str, members: &[AccountId]) -> ConversationId {
        let members = members.iter().map(|account| MemberChange { account: *account, role: Role::Member }).collect();
        let create = CreateGroup { nonce: nonce(number), title: title.to_owned(), members };
        let response = self.request(RpcMethod::CreateGroup, create.encode_body()).await;
        assert_eq!(response.code, ErrorCode::None, "a group");
        ConversationInfo::decode_body(response.body).expect("a conversation").conversation
    }

    pub async fn remove(&mut self, conversation: ConversationId, account: AccountId) {
        let changes = vec![MemberChange { account, role: Role::None }].into();
        let response =
            self.request(RpcMethod::ChangeMembers, ChangeMembers { conversation, changes }.encode_body()).await;
        assert_eq!(response.code, ErrorCode::None, "a removal");
    }

    /// Selects the messages of a conversation that cause notifications.
    pub async fn choose(&mut self, conversation: ConversationId, level: NotifyLevel) {
        let value = Notify { level, until_ms: 0 }.encode_body().into();
        let preferences = vec![Field { id: Preference::Notify.0, value }].into();
        let response =
            self.request(RpcMethod::SetPreferences, SetPreferences { conversation, preferences }.encode_body());
        assert_eq!(response.await.code, ErrorCode::None, "a preference");
    }

    /// Moves the app to the background. The server knows this when the function returns.
    pub async fn leave_for_another_app(&mut self) {
        self.control.write(Suspend { state: ClientState::Background }.to_frame()).await;
        // The server handles the frames of the control stream in order.
        self.request(RpcMethod(u32::MAX), Vec::new()).await;
    }

    /// Finishes or resets the control stream, and waits until the server closes the connection.
    pub async fn end_control_stream(mut self, abort: bool) {
        if abort {
            self.control.send.reset(ErrorCode::None);
        } else {
            self.control.send.finish();
        }
        within_timeout("the end of the connection", self.raw.connection.closed()).await;
    }

    pub async fn heartbeat(&self) {
        let heartbeat = Heartbeat { number: 1, inbox_version: 0, presence_version: 0 };
        self.raw.connection.send_datagram(heartbeat.to_frame().into());
        let is_answer = |frame| matches!(DatagramDown::decode(frame), Ok(Some(DatagramDown::HeartbeatAck(_))));
        within_timeout("the answer to a heartbeat", async {
            loop {
                let datagram = self.raw.connection.read_datagram().await.expect("the connection is open");
                if datagram_frames(datagram).expect("frames").into_iter().any(is_answer) {
                    return;
                }
            }
        })
        .await;
    }

    async fn conversation(&mut self, id: ConversationId) -> &mut (RawStream, u64) {
        if !self.open.contains_key(&id) {
            let stream = self.raw.open(id, self.writer).await;
            self.open.insert(id, (stream, 0));
        }
        self.open.get_mut(&id).expect("it was opened")
    }

    /// Posts a message that mentions these accounts, and waits until it is accepted.
    pub async fn say(&mut self, id: ConversationId, text: &str, mentions: &[AccountId]) -> Seq {
        let mentions = mentions.iter().map(|account| AccountRef { account: *account }).collect();
        self.post(id, Post { mentions, ..text_post(1, text) }).await
    }

    pub async fn delete(&mut self, id: ConversationId, seq: Seq) {
        self.post(id, Post { kind: EventKind::Deletion, refers_to: seq, ..text_post(1, "") }).await;
    }

    pub async fn edit(&mut self, id: ConversationId, seq: Seq, text: &str) {
        self.post(id, Post { kind: EventKind::Edit, refers_to: seq, ..text_post(1, text) }).await;
    }

    async fn post(&mut self, id: ConversationId, post: Post) -> Seq {
        self.try_post(id, post).await.expect("the post is accepted")
    }

    /// Sends a post with the next number until it is decided. Returns its seq, or the reason for
    /// its refusal.
    pub async fn try_post(&mut self, id: ConversationId, post: Post) -> Result<Seq, ErrorCode> {
        let (stream, posts) = self.conversation(id).await;
        *posts += 1;
        let frame = Post { post_no: PostNo(*posts), ..post }.to_frame();
        let posted = answered("the outcome of a post", async || {
            stream.write(frame.clone()).await;
            match stream.next_answer().await {
                ConversationDown::Posted(posted) => Some(Ok(posted)),
                ConversationDown::Refused(refused) if refused.consumed => Some(Err(refused.code)),
                _ => None,
            }
        });
        let posted = posted.await?;
        self.last_message = posted.message_id;
        Ok(posted.seq)
    }

    /// Closes the stream of a conversation. The number of streams in a session is limited.
    pub fn close(&mut self, id: ConversationId) {
        self.open.remove(&id);
    }

    /// Marks a conversation as read up to `seq`. There is no answer; use [`is_read`] to wait.
    pub async fn read(&mut self, id: ConversationId, seq: Seq) {
        let (stream, _) = self.conversation(id).await;
        stream.write(Mark { delivered: seq, read: seq }.to_frame()).await;
    }
}

/// Returns the nonce of the group with this number. It determines the group's id.
pub fn nonce(number: u16) -> [u8; 16] {
    let mut nonce = [0; 16];
    nonce[..2].copy_from_slice(&number.to_be_bytes());
    nonce
}

/// Returns the details of a notification, which a device reads with its reader token.
pub async fn notification(server: &Server, reader: &str, content: &Value) -> (u16, Value) {
    let text = |name: &str| content[name].as_str().unwrap_or_default();
    let path = format!("/v1/notification?conversation={}&push={}", text("conversation"), text("push"));
    http3::call(server, Method::GET, &path, reader, None).await
}

/// Waits until the server has applied the read position of a conversation.
pub async fn is_read(server: &Server, reader: &str, id: ConversationId) {
    let content = json!({ "conversation": id.to_string() });
    let unread = async || notification(server, reader, &content).await.1["messages"].clone();
    Box::pin(until("the conversation being read", async || unread().await == json!([]))).await;
}
