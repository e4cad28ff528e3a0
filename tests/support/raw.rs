//! A client that can send any bytes, valid or not.

use std::net::SocketAddr;

use bytes::Bytes;
use quinn::Endpoint;
use rove_protocol::ids::{ConversationId, DeviceId, RequestId, Seq, WriterId};
use rove_protocol::message::{
    Body, ControlDown, ConversationDown, ConversationInfo, CreateDirect, Fetch, FetchDown, Hello, Message, Open, Post,
    Request,
};
use rove_protocol::registry::{
    ALPN, Anchor, ClientState, ContentType, ErrorCode, EventKind, MINOR, Method, StreamType,
};
use rove_protocol::transport::{Connection as _, FrameReader, SendStream as _, TransportError};
use rove_protocol::wire::put_varint;
use rove_quic::{Carrier, Connection, RecvStream, SESSION_PATH, SendStream, client_tls};
use tokio::task::JoinSet;

use crate::carriers::{self, Carried};
use crate::{Server, within_timeout};

/// The data with which a device authenticates.
#[derive(Debug, Clone)]
pub struct Credentials {
    pub account: rove_protocol::ids::AccountId,
    pub device: DeviceId,
    pub secret: Bytes,
}

impl Credentials {
    pub fn hello(&self) -> Hello {
        Hello {
            device: self.device,
            secret: self.secret.clone(),
            minor: MINOR,
            state: ClientState::Foreground,
            client: "raw".to_owned(),
        }
    }
}

#[derive(Debug)]
pub struct Raw {
    pub connection: Connection,
    /// Does the I/O of the carrier. Dropping it would end the connection.
    _driver: JoinSet<()>,
}

impl From<Carried> for Raw {
    fn from((connection, driver): Carried) -> Self {
        Self { connection, _driver: JoinSet::from_iter([driver]) }
    }
}

#[derive(Debug)]
pub struct RawStream {
    pub frames: FrameReader<RecvStream>,
    pub send: SendStream,
}

impl Raw {
    /// Connects, but sends nothing.
    pub async fn connect(server: &Server) -> Self {
        Self::connect_at(server, server.quic).await
    }

    /// Like [`Raw::connect`], through a relay at `address`.
    pub async fn connect_at(server: &Server, address: SocketAddr) -> Self {
        let endpoint = Endpoint::client("0.0.0.0:0".parse().expect("an address")).expect("a socket");
        let config = client_tls(&server.address().trust, ALPN).expect("the pins are valid");
        let connecting = endpoint.connect_with(config, address, "localhost").expect("a valid name");
        let connection = within_timeout("the handshake", connecting).await.expect("the server accepts");
        Self { connection: connection.into(), _driver: JoinSet::new() }
    }

    /// Like [`Raw::connect`], over any carrier.
    pub async fn over(server: &Server, carrier: Carrier) -> Self {
        let connected = async {
            match carrier {
                Carrier::Quic => Self::connect(server).await,
                Carrier::WebTransport => carriers::webtransport(server, SESSION_PATH).await.expect("a session").into(),
                Carrier::WebSocket => carriers::websocket(server, b"").await.expect("an upgrade").into(),
            }
        };
        within_timeout("the handshake", Box::pin(connected)).await
    }

    /// Connects and authenticates. Returns the control stream too.
    pub async fn welcomed(server: &Server, credentials: &Credentials) -> (Self, RawStream) {
        let raw = Self::connect(server).await;
        let control = raw.hello(credentials).await;
        (raw, control)
    }

    /// Authenticates, and returns the control stream.
    pub async fn hello(&self, credentials: &Credentials) -> RawStream {
        let mut control = self.stream(StreamType::Control, &credentials.hello().to_frame()).await;
        let frame = control.next().await.expect("an answer to Hello");
        assert!(matches!(ControlDown::decode(frame), Ok(Some(ControlDown::Welcome(_)))));
        control
    }

    /// Opens a stream, and sends its type and `bytes`.
    pub async fn stream(&self, stream_type: StreamType, bytes: &[u8]) -> RawStream {
        let mut start = Vec::new();
        put_varint(&mut start, u64::from(stream_type.0));
        start.extend_from_slice(bytes);
        let (mut send, recv) = self.connection.open().await.expect("a stream can be opened");
        send.write(start.into()).await.expect("the stream accepts bytes");
        RawStream { frames: FrameReader::new(recv), send }
    }

    /// Opens a conversation, and waits for `Opened`.
    pub async fn open(&self, conversation: ConversationId, writer: WriterId) -> RawStream {
        let open = Open::new(conversation, Seq(0), Seq(0), writer);
        let mut stream = self.stream(StreamType::Conversation, &open.to_frame()).await;
        let opened = stream.next_of_conversation().await;
        assert!(matches!(opened, ConversationDown::Opened(_)), "{opened:?}");
        stream
    }

    /// Fetches the texts of all messages in a conversation, or returns the server's error.
    pub async fn history(&self, conversation: ConversationId) -> Result<Vec<String>, ErrorCode> {
        let mut stream = self.stream(StreamType::Fetch, &[]).await;
        let mut texts = Vec::new();
        let mut at = 1;
        loop {
            let anchor = Anchor::Seq;
            let limit = rove_protocol::limits::PAGE_EVENTS;
            stream.write(Fetch { conversation, anchor, at, backward: false, limit, seen: Seq(0) }.to_frame()).await;
            let page = loop {
                match FetchDown::decode(stream.next().await.expect("a frame")).expect("the server's frames decode") {
                    Some(FetchDown::Event(event)) if event.kind == EventKind::Message => {
                        texts.push(String::from_utf8_lossy(&event.body).into_owned());
                    }
                    Some(FetchDown::Page(page)) => break page,
                    Some(FetchDown::Closed(closed)) => return Err(closed.code),
                    _ => {}
                }
            };
            if page.last == page.head {
                return Ok(texts);
            }
            assert!(page.last.0 >= at, "an empty page before the end of the log");
            at = page.last.0 + 1;
        }
    }

    /// Returns the code with which the server closes the connection.
    ///
    /// # Panics
    /// If the connection ends in another way.
    pub async fn close_code(&self) -> ErrorCode {
        match within_timeout("the close", self.connection.closed()).await {
            TransportError::Closed { code, .. } => code,
            other => panic!("not closed by the server: {other}"),
        }
    }
}

impl RawStream {
    pub async fn write(&mut self, bytes: Vec<u8>) {
        self.send.write(bytes.into()).await.expect("the stream accepts bytes");
    }

    /// Returns the next frame, or `None` if the stream or the connection has ended.
    pub async fn next(&mut self) -> Option<rove_protocol::frame::RawFrame> {
        within_timeout("a frame", self.frames.next()).await.ok().flatten()
    }

    /// Returns the next frame of a conversation stream.
    ///
    /// # Panics
    /// If there is none, or it is invalid.
    pub async fn next_of_conversation(&mut self) -> ConversationDown {
        loop {
            let frame = self.next().await.expect("a frame");
            if let Some(message) = ConversationDown::decode(frame).expect("the server's frames decode") {
                return message;
            }
        }
    }

    /// Returns the next answer to a post, and skips all other frames.
    ///
    /// # Panics
    /// If the stream ends first.
    pub async fn next_answer(&mut self) -> ConversationDown {
        loop {
            let answer = self.next_of_conversation().await;
            if matches!(answer, ConversationDown::Posted(_) | ConversationDown::Refused(_)) {
                return answer;
            }
        }
    }

    /// Creates the direct conversation with `peer` on a control stream.
    pub async fn create_direct(&mut self, peer: rove_protocol::ids::AccountId) -> ConversationId {
        let body = CreateDirect { peer }.encode_body().into();
        self.write(Request { id: RequestId(1), method: Method::CreateDirect, body }.to_frame()).await;
        let frame = self.next().await.expect("an answer");
        let Ok(Some(ControlDown::Response(response))) = ControlDown::decode(frame) else { panic!("no response") };
        assert_eq!(response.code, ErrorCode::None);
        ConversationInfo::decode_body(response.body).expect("a conversation").conversation
    }
}

pub fn text_post(number: u64, text: &str) -> Post {
    Post {
        post_no: rove_protocol::ids::PostNo(number),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: Bytes::copy_from_slice(text.as_bytes()),
        extensions: rove_protocol::extension::Extensions::default(),
    }
}
