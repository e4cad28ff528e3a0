//! Sessions with as few bytes and tasks as possible.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quinn::{ClientConfig, Endpoint};
use rove_protocol::ids::{ConversationId, PostNo, RequestId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{
    Body, ChangeMembers, ControlDown, ConversationDown, ConversationInfo, CreateGroup, Fetch, Heartbeat, Hello,
    InboxOpen, MemberChange, Message, Open, Request, Welcome,
};
use rove_protocol::registry::{ALPN, ClientState, ErrorCode, MINOR, Method, Role, StreamType};
use rove_protocol::transport::{Connection as _, FrameReader, SendStream as _};
use rove_protocol::wire::{List, put_varint};
use rove_quic::{Connection, RecvStream, SendStream, Trust};

use super::accounts::Credentials;
use super::error::{LoadError, io};
use super::server::Server;
use super::socket;
use super::tally::Tally;
use crate::sample;

/// The writer of [`Session::visit`].
const VISITOR: WriterId = WriterId([1; 16]);
/// How long a visit is repeated while the server is busy, and the pause before each repeat.
const RETRY_FOR: Duration = Duration::from_secs(60);
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// A socket that many sessions share.
#[derive(Debug)]
pub struct Dialer {
    endpoint: Endpoint,
    config: ClientConfig,
    server: SocketAddr,
    trust: Trust,
    tally: OnceLock<Tally>,
}

#[derive(Debug)]
pub struct Stream {
    pub send: SendStream,
    pub frames: FrameReader<RecvStream>,
}

#[derive(Debug)]
pub struct Session {
    connection: Connection,
    control: Stream,
    heartbeats: u64,
    requests: u64,
    pub welcome: Welcome,
}

#[derive(Debug)]
pub struct Conversation {
    pub stream: Stream,
    /// The number of the writer's last post.
    pub last_post_no: PostNo,
    /// The last seq when the conversation was opened.
    pub head: Seq,
}

impl Dialer {
    pub fn new(server: &Server) -> Result<Self, LoadError> {
        let endpoint = socket::endpoint(None)?;
        let trust = server.trust().clone();
        let config = rove_quic::client_tls(&trust, ALPN).map_err(connect_error)?;
        Ok(Self { endpoint, config, server: server.quic(), trust, tally: OnceLock::new() })
    }

    /// Adds later connections of apps and sessions to `tally`. Only the first call has an effect.
    pub fn count_in(&self, tally: &Tally) {
        self.tally.get_or_init(|| tally.clone());
    }

    pub(super) fn server(&self) -> SocketAddr {
        self.server
    }

    /// Makes a connection, and waits for the end of its handshake.
    pub(super) async fn connect(&self) -> Result<Connection, LoadError> {
        let connection = self.connecting(&self.config)?.await.map_err(connect_error)?;
        if let Some(tally) = self.tally.get() {
            tally.add(connection.clone());
        }
        Ok(connection.into())
    }

    /// Changes the socket, as a phone does that leaves its network.
    pub fn rebind(&self) -> Result<(), LoadError> {
        self.endpoint.rebind(socket::bind()?).map_err(io("changing the socket"))
    }

    /// Drops all packets from now until [`Dialer::rebind`], so the server gets no goodbye.
    pub fn lose_signal(&self) -> Result<(), LoadError> {
        let address = self.endpoint.local_addr().map_err(io("changing the socket"))?;
        // The endpoint still reads its previous socket, so that one must be deaf too.
        let unplug = |_| self.endpoint.rebind_abstract(Arc::new(socket::Unplugged(address)));
        (0..2).try_for_each(unplug).map_err(io("changing the socket"))
    }

    /// Opens a session. Sessions of one dialer resume each other's TLS session.
    ///
    /// # Errors
    /// Fails if the connection fails, or if the server answers anything but `Welcome`.
    pub async fn session(&self, credentials: &Credentials) -> Result<Session, LoadError> {
        hello(self.connect().await?, credentials).await
    }

    /// Opens a session with a full handshake, as a device does that has never connected.
    pub async fn first_session(&self, credentials: &Credentials) -> Result<Session, LoadError> {
        let config = rove_quic::client_tls(&self.trust, ALPN).map_err(connect_error)?;
        hello(self.connecting(&config)?.await.map_err(connect_error)?.into(), credentials).await
    }

    fn connecting(&self, config: &ClientConfig) -> Result<quinn::Connecting, LoadError> {
        self.endpoint.connect_with(config.clone(), self.server, "localhost").map_err(connect_error)
    }
}

fn connect_error(error: impl std::fmt::Display) -> LoadError {
    LoadError::Connect(error.to_string())
}

async fn hello(connection: Connection, credentials: &Credentials) -> Result<Session, LoadError> {
    let hello = Hello {
        device: credentials.device,
        secret: credentials.secret.clone(),
        minor: MINOR,
        state: ClientState::Foreground,
        client: "rove-bench".to_owned(),
    };
    let mut control = Stream::open(&connection, StreamType::Control, &hello.to_frame()).await?;
    let welcome = match control.next(ControlDown::decode, "the control stream").await? {
        ControlDown::Welcome(welcome) => welcome,
        ControlDown::Closed(closed) => return Err(LoadError::Refused { what: "Hello", code: closed.code }),
        ControlDown::Response(_) | ControlDown::GoAway(_) | ControlDown::ProfilesChanged(_) | ControlDown::Pins(_) => {
            return Err(LoadError::Ended("the session"));
        }
    };
    Ok(Session { connection, control, heartbeats: 0, requests: 0, welcome })
}

impl Stream {
    async fn open(connection: &Connection, stream_type: StreamType, first: &[u8]) -> Result<Self, LoadError> {
        let mut start = Vec::with_capacity(first.len() + 1);
        put_varint(&mut start, u64::from(stream_type.0));
        start.extend_from_slice(first);
        let (mut send, recv) = connection.open().await?;
        send.write(start.into()).await?;
        Ok(Self { send, frames: FrameReader::new(recv) })
    }

    /// Returns the next message. Skips frames for which `decode` returns `None`. `name` is the
    /// stream's name in errors.
    pub async fn next<T>(
        &mut self,
        decode: impl Fn(rove_protocol::frame::RawFrame) -> Result<Option<T>, rove_protocol::error::DecodeError>,
        name: &'static str,
    ) -> Result<T, LoadError> {
        loop {
            let frame = self.frames.next().await?.ok_or(LoadError::Ended(name))?;
            if let Some(message) = decode(frame)? {
                return Ok(message);
            }
        }
    }
}

impl Session {
    pub async fn create_group(
        &mut self,
        nonce: [u8; 16],
        members: impl IntoIterator<Item = &Credentials>,
    ) -> Result<ConversationId, LoadError> {
        let members = List::from(members.into_iter().map(as_member).collect::<Vec<_>>());
        let body = CreateGroup { nonce, title: "load".to_owned(), members }.encode_body().into();
        let answer = self.request(Method::CreateGroup, body, "CreateGroup").await?;
        Ok(ConversationInfo::decode_body(answer)?.conversation)
    }

    /// Creates groups without other members. Keeps as many requests in flight as the server allows.
    pub async fn create_groups(&mut self, nonces: impl Iterator<Item = [u8; 16]>) -> Result<(), LoadError> {
        let mut in_flight = 0;
        for nonce in nonces {
            if in_flight == limits::REQUESTS_IN_FLIGHT {
                self.response("CreateGroup").await?;
                in_flight -= 1;
            }
            let body = CreateGroup { nonce, title: "load".to_owned(), members: List::default() }.encode_body();
            self.send_request(Method::CreateGroup, body.into()).await?;
            in_flight += 1;
        }
        for _ in 0..in_flight {
            self.response("CreateGroup").await?;
        }
        Ok(())
    }

    /// Opens a group, posts the messages with these numbers, and closes it when all are
    /// acknowledged. The group must have only its creation and the messages of earlier visits.
    ///
    /// # Errors
    /// Fails with [`LoadError::Lost`] if a seq shows that a message is missing or doubled.
    pub async fn visit(&self, group: ConversationId, mut numbers: Range<u64>) -> Result<(), LoadError> {
        let started = Instant::now();
        loop {
            match self.try_visit(group, &mut numbers).await {
                Err(error @ LoadError::Refused { .. }) if error.is_temporary() && started.elapsed() < RETRY_FOR => {
                    tokio::time::sleep(RETRY_AFTER).await;
                }
                outcome => return outcome,
            }
        }
    }

    /// Removes the acknowledged messages from `numbers`.
    async fn try_visit(&self, group: ConversationId, numbers: &mut Range<u64>) -> Result<(), LoadError> {
        // The creation has seq 1, so message `n` has seq `n + 1`.
        let head = Seq(numbers.start);
        let mut first = Open::new(group, head, head, VISITOR).to_frame();
        let seed = group.0.iter().fold(0, |seed, byte| (seed << 8) | u64::from(*byte));
        let mut post = sample::post(0);
        for number in numbers.clone() {
            (post.post_no, post.body) = (PostNo(number), sample::prose(seed, number));
            post.put_frame(&mut first);
        }
        let mut stream = Stream::open(&self.connection, StreamType::Conversation, &first).await?;
        while !numbers.is_empty() {
            match stream.next(ConversationDown::decode, "the conversation").await? {
                ConversationDown::Posted(posted) => {
                    if (posted.post_no.0, posted.seq.0) != (numbers.start, numbers.start + 1) {
                        return Err(LoadError::Lost(format!(
                            "post {} of {group} has seq {}",
                            posted.post_no, posted.seq
                        )));
                    }
                    numbers.start += 1;
                }
                ConversationDown::Refused(refused) => {
                    return Err(LoadError::Refused { what: "Post", code: refused.code });
                }
                ConversationDown::Closed(closed) => return Err(LoadError::Refused { what: "Open", code: closed.code }),
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds members to a group, at most as many as one request may contain.
    pub async fn add_members(&mut self, group: ConversationId, members: &[Credentials]) -> Result<(), LoadError> {
        let changes = List::from(members.iter().map(as_member).collect::<Vec<_>>());
        let body = ChangeMembers { conversation: group, changes }.encode_body().into();
        self.request(Method::ChangeMembers, body, "ChangeMembers").await.map(drop)
    }

    /// Returns the body of the response. `what` is the name of the request in errors.
    pub async fn request(&mut self, method: Method, body: Bytes, what: &'static str) -> Result<Bytes, LoadError> {
        self.send_request(method, body).await?;
        self.response(what).await
    }

    async fn send_request(&mut self, method: Method, body: Bytes) -> Result<(), LoadError> {
        self.requests += 1;
        let request = Request { id: RequestId(self.requests), method, body };
        Ok(self.control.send.write(request.to_frame().into()).await?)
    }

    async fn response(&mut self, what: &'static str) -> Result<Bytes, LoadError> {
        loop {
            match self.control.next(ControlDown::decode, "the control stream").await? {
                ControlDown::Response(response) if response.code == ErrorCode::None => return Ok(response.body),
                ControlDown::Response(response) => return Err(LoadError::Refused { what, code: response.code }),
                ControlDown::Welcome(_)
                | ControlDown::GoAway(_)
                | ControlDown::ProfilesChanged(_)
                | ControlDown::Pins(_) => {}
                ControlDown::Closed(closed) => {
                    return Err(LoadError::Refused { what: "the session", code: closed.code });
                }
            }
        }
    }

    /// Opens a conversation and replays it from its first event.
    pub async fn open(&self, conversation: ConversationId, writer: WriterId) -> Result<Conversation, LoadError> {
        self.open_after(conversation, writer, Seq(0), Seq(0)).await
    }

    /// Opens a conversation and replays it from the event after `after`. The replica must have all
    /// events up to `seen`.
    pub async fn open_after(
        &self,
        conversation: ConversationId,
        writer: WriterId,
        after: Seq,
        seen: Seq,
    ) -> Result<Conversation, LoadError> {
        let open = Open::new(conversation, after, seen, writer);
        let mut stream = Stream::open(&self.connection, StreamType::Conversation, &open.to_frame()).await?;
        match stream.next(ConversationDown::decode, "the conversation").await? {
            ConversationDown::Opened(opened) => {
                Ok(Conversation { stream, last_post_no: opened.last_post_no, head: opened.head })
            }
            ConversationDown::Closed(closed) => Err(LoadError::Refused { what: "Open", code: closed.code }),
            _ => Err(LoadError::Ended("the conversation")),
        }
    }

    pub async fn open_inbox(&self) -> Result<Stream, LoadError> {
        let open = InboxOpen { cursors: Vec::new().into() };
        Stream::open(&self.connection, StreamType::Inbox, &open.to_frame()).await
    }

    /// Opens a stream to fetch pages of history. `first` is its first request.
    pub async fn open_fetch(&self, first: &Fetch) -> Result<Stream, LoadError> {
        Stream::open(&self.connection, StreamType::Fetch, &first.to_frame()).await
    }

    pub fn is_alive(&self) -> bool {
        !self.connection.is_closed()
    }

    pub fn heartbeat(&mut self) {
        self.heartbeats += 1;
        let heartbeat = Heartbeat { number: self.heartbeats, inbox_version: 0, presence_version: 0 };
        self.connection.send_datagram(heartbeat.to_frame().into());
    }
}

fn as_member(account: &Credentials) -> MemberChange {
    MemberChange { account: account.account, role: Role::Member }
}
