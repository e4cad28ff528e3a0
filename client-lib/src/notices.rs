//! Notifications of changed conversations, without a session.

mod stream;

use std::time::Duration;

use rove_client_core::connection::nodes::Nodes;
use rove_client_core::requests::event_stream::ServerEvent;
use rove_client_core::requests::http::{invalid_answer, parse};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::ErrorCode;
use serde::Deserialize;

use self::stream::{HEAD_MS, Stream};
use crate::system::random;
use crate::{Client, Error, Options, Trust};
use rove_client_core::client::Command;
use rove_client_core::types::{AccountInfo, Carrier};

/// The most nodes in one race. Each costs a probe, and more would fill a slow link.
const RACING_NODES: usize = 3;

/// An event of [`Notifications`].
#[derive(Debug, Clone)]
pub enum Notice {
    /// The newest state of one conversation. It replaces any earlier state.
    Conversation(Box<ConversationNotice>),
    /// All changes so far were reported. [`Notifications::open`] continues after `id`.
    Synced {
        /// The id for [`Notifications::open`], valid at any time.
        id: String,
    },
    /// No node serves notifications at present. The next call tries again.
    Interrupted {
        /// The error of the last attempt.
        error: Error,
    },
}

/// The newest state of one conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationNotice {
    /// The id of the conversation.
    pub conversation: ConversationId,
    /// The title of a group.
    pub title: String,
    /// The other account of a direct conversation.
    pub peer: Option<AccountInfo>,
    /// The last seq of the conversation's log.
    pub head: Seq,
    /// The seq up to which the account has read, on any device.
    pub read: Seq,
    /// The number of unread messages.
    pub unread: u64,
    /// The number of unread messages that mention the account.
    pub mentions: u64,
    /// The author of the newest event.
    pub from: AccountInfo,
    /// The time of the newest event, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// The beginning of the newest message, if the operator allows previews.
    pub preview: Option<String>,
    /// Whether the account has muted the conversation.
    pub muted: bool,
    /// Whether the account is a member of the conversation.
    pub member: bool,
}

#[derive(Deserialize)]
struct AccountJson {
    account: u64,
    handle: String,
    name: String,
}

#[derive(Deserialize)]
struct NoticeJson {
    conversation: String,
    title: String,
    peer: Option<AccountJson>,
    head: u64,
    read: u64,
    unread: u64,
    mentions: u64,
    from: AccountJson,
    time_ms: u64,
    preview: Option<String>,
    muted: bool,
    member: bool,
}

#[derive(Deserialize)]
struct EndJson {
    reason: String,
}

impl From<AccountJson> for AccountInfo {
    fn from(json: AccountJson) -> Self {
        Self { account: AccountId(json.account), handle: json.handle, name: json.name, avatar: None }
    }
}

impl ConversationNotice {
    fn parse(data: &str) -> Result<Self, Error> {
        let json: NoticeJson = parse(data.as_bytes())?;
        Ok(Self {
            conversation: json.conversation.parse().map_err(|_| invalid_answer("a conversation's id"))?,
            title: json.title,
            peer: json.peer.map(AccountInfo::from),
            head: Seq(json.head),
            read: Seq(json.read),
            unread: json.unread,
            mentions: json.mentions,
            from: json.from.into(),
            time_ms: json.time_ms,
            preview: json.preview,
            muted: json.muted,
            member: json.member,
        })
    }
}

/// Receives notifications for the account of a store. There is no session: the account does not
/// appear online, and messages are not loaded.
///
/// If the stream ends, the client opens a new one, at another node if necessary, and continues
/// after the last notification.
///
/// ```no_run
/// use rove_client::{Notice, Notifications, Options, StoreLocation};
///
/// # async fn run() -> Result<(), rove_client::Error> {
/// let options = Options::new(StoreLocation::File("badge.db".into()));
/// let mut notifications = Notifications::open(options, None).await?;
/// loop {
///     if let Notice::Conversation(notice) = notifications.next().await? {
///         println!("{}: {} unread", notice.from.handle, notice.unread);
///     }
/// }
/// # }
/// ```
pub struct Notifications {
    client: Client,
    nodes: Nodes,
    /// The next node, and the wait before connecting to it.
    at: String,
    wait_ms: u64,
    last_id: Option<String>,
    stream: Option<Stream>,
}

impl std::fmt::Debug for Notifications {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Notifications").field("client", &self.client).field("at", &self.at).finish_non_exhaustive()
    }
}

impl Notifications {
    /// Opens the store of a device that is logged in. Starts with the state of every conversation,
    /// or continues after `last_id`, the id of a [`Notice::Synced`].
    ///
    /// # Errors
    /// The errors of [`Client::open`].
    pub async fn open(options: Options, last_id: Option<String>) -> Result<Self, Error> {
        let client = Client::open_without_session(options).await?;
        let nodes = client.inner.client().nodes().clone();
        let at = nodes.first();
        Ok(Self { client, nodes, at, wait_ms: 0, last_id, stream: None })
    }

    /// Waits for the next notification. If the future is dropped, nothing is lost.
    ///
    /// # Errors
    /// [`Error::Closed`] if the device was logged out, and [`Error::Store`]. Both are permanent.
    pub async fn next(&mut self) -> Result<Notice, Error> {
        loop {
            let Some(stream) = &mut self.stream else {
                // Boxed, so that the caller's future is not as large as an HTTP/3 connection.
                match Box::pin(self.connect()).await {
                    Ok(()) => continue,
                    Err(error @ (Error::Closed(_) | Error::Store(_))) => return Err(error),
                    Err(error) => {
                        self.nodes.failed(&self.at);
                        self.choose_node();
                        return Ok(Notice::Interrupted { error });
                    }
                }
            };
            let event = stream.next().await;
            match event {
                Ok(Some(event)) => match self.handle_event(event) {
                    Ok(Some(notice)) => return Ok(notice),
                    Ok(None) => {}
                    Err(error) => {
                        self.lost();
                        return Ok(Notice::Interrupted { error });
                    }
                },
                Ok(None) | Err(_) => self.lost(),
            }
        }
    }

    fn handle_event(&mut self, event: ServerEvent) -> Result<Option<Notice>, Error> {
        match event.name.as_str() {
            "conversation" => {
                let notice = ConversationNotice::parse(&event.data)?;
                Ok(Some(Notice::Conversation(Box::new(notice))))
            }
            "synced" => {
                self.last_id.clone_from(&event.id);
                Ok(event.id.map(|id| Notice::Synced { id }))
            }
            "end" => {
                let end: EndJson = parse(event.data.as_bytes())?;
                self.ended(&end.reason);
                Ok(None)
            }
            // An event of a later version.
            _ => Ok(None),
        }
    }

    fn ended(&mut self, reason: &str) {
        match reason {
            // Connect to the same node with a new token. If the device gets none, connecting fails.
            "token_expired" | "revoked" => {
                self.stream = None;
                self.wait_ms = 0;
            }
            "too_many_streams" => {
                let retry_ms = self.stream.as_ref().and_then(Stream::retry_ms).unwrap_or(0);
                self.stream = None;
                let attempt = self.nodes.stay(0, retry_ms, random());
                (self.at, self.wait_ms) = (attempt.node, attempt.wait_ms);
            }
            _ => self.lost(),
        }
    }

    /// Handles the loss of the stream: the next attempt goes to another node.
    fn lost(&mut self) {
        let lived = self.stream.take().map_or(Duration::ZERO, |stream| stream.lived());
        self.nodes.lost(u64::try_from(lived.as_millis()).unwrap_or(u64::MAX));
        self.choose_node();
    }

    fn choose_node(&mut self) {
        let attempt = self.nodes.next(random());
        (self.at, self.wait_ms) = (attempt.node, attempt.wait_ms);
    }

    /// Opens a stream at the next node. Renews the access token if the node rejects it.
    async fn connect(&mut self) -> Result<(), Error> {
        tokio::time::sleep(Duration::from_millis(self.wait_ms)).await;
        let access = self.client.access_token();
        let (stream, discovery) = match self.open_with(&access).await {
            Err(error) if error.is_signed_out() => {
                let access = self.client.api().renew(access).await.map_err(signed_out)?;
                self.open_with(&access).await.map_err(signed_out)?
            }
            stream => stream?,
        };
        if let Some(pins) = discovery.pins() {
            let before = self.client.cluster().trust;
            self.client.inner.call(Command::HearPins(Box::new(pins))).await?;
            if is_narrower(&self.client.cluster().trust, &before) {
                // The stream may come from the holder of a key that no longer counts.
                return Ok(());
            }
        }
        self.stream = Some(stream);
        if let Some(nodes) = self.nodes.welcomed(&self.at, discovery.nodes()) {
            // The next start needs these addresses if the one that the app was given no longer
            // exists.
            self.client.inner.call(Command::SetNodes(nodes)).await?;
        }
        Ok(())
    }

    /// Other nodes race the chosen one, because a dead node and a slow link look the same at first.
    async fn open_with(&mut self, access: &str) -> Result<(Stream, stream::Discovery), Error> {
        let inner = &self.client.inner;
        let others = self.nodes.elsewhere().into_iter().chain(self.nodes.home().map(str::to_owned));
        let mut nodes = vec![self.at.clone()];
        nodes.extend(others.filter(|node| *node != self.at).take(RACING_NODES - 1));
        let http = inner.network.connect_http(&inner.server, &nodes, Carrier::Quic).await?;
        if http.at != self.at {
            self.nodes.failed(&std::mem::replace(&mut self.at, http.at.clone()));
        }
        Stream::open(http, access, self.last_id.as_deref(), inner.network.pace.allow(HEAD_MS)).await
    }

    /// Ends the stream and closes the store.
    pub async fn close(mut self) {
        self.stream = None;
        self.client.close().await;
    }
}

/// Converts the error of a device that gets no new token: it was logged out.
fn signed_out(error: Error) -> Error {
    match error {
        Error::Server { code: code @ (ErrorCode::Unauthenticated | ErrorCode::Revoked), .. } => Error::Closed(code),
        error => error,
    }
}

fn is_narrower(now: &Trust, before: &Trust) -> bool {
    matches!((now, before), (Trust::Pins(now), Trust::Pins(before)) if before.iter().any(|pin| !now.contains(pin)))
}
