//! A writer that is far cheaper than the client core, and reacts to an overload as the core does:
//!
//! 1. After a temporary rejection it waits as the outbox does, and sends the posts again.
//! 2. It leaves a node that has not answered for 3 s, and waits longer at the next one.
//! 3. On the new connection, it sends the unanswered posts again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rove_client_core::requests::reconnect::{CAP_MS, RetryWaits};
use rove_kit::random::Random;
use rove_protocol::backoff::Backoff;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::accounts::Credentials;
use super::error::LoadError;
use super::listener::receive_posts;
use super::pace::Pace;
use super::poster::{Known, Poster};
use super::session::{Conversation, Dialer, Session};
use super::traffic::Traffic;
use crate::Span;

/// How long a node may be silent. It begins with the core's shortest wait for a stalled node.
const TIMEOUT: Backoff<Duration> = Backoff::new(Duration::from_secs(3), Duration::from_secs(24));
const READ_AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Time limit for reading a conversation. Millions of posts take less.
const READ_WITHIN: Duration = Duration::from_secs(120);
const WRITER: WriterId = WriterId([1; 16]);
const READER: WriterId = WriterId([255; 16]);

/// A writer with its own conversation.
#[derive(Debug)]
pub struct Device {
    credentials: Credentials,
    conversation: ConversationId,
    /// One socket for each node.
    nodes: Arc<Vec<Dialer>>,
    /// Selects the present node, modulo their number.
    at: usize,
    connected: Option<(Session, Conversation)>,
    known: Known,
}

impl Device {
    /// Connects to the node that `at` selects, and creates and opens a group.
    pub async fn connect(credentials: Credentials, nodes: Arc<Vec<Dialer>>, at: usize) -> Result<Self, LoadError> {
        let mut session = nodes[at % nodes.len()].session(&credentials).await?;
        let conversation = session.create_group(WRITER.0, []).await?;
        let opened = session.open(conversation, WRITER).await?;
        Ok(Self { credentials, conversation, nodes, at, connected: Some((session, opened)), known: Known::NOTHING })
    }

    /// Posts until the pace ends and all posts are acknowledged.
    ///
    /// # Errors
    /// Fails with [`LoadError::Lost`], and with all errors that a new connection cannot solve.
    pub async fn post(&mut self, pace: Pace, traffic: Traffic) -> Result<(), LoadError> {
        let mut random = Random::of(0, self.credentials.device.0);
        // Only `traffic` measures.
        let never = Span::new(Instant::now(), Duration::ZERO, Duration::ZERO);
        let mut poster = Poster::new(pace, never, limits::UNANSWERED_POSTS).like_an_app(traffic.clone(), &mut random);
        let mut time_limit = TIMEOUT.first;
        let mut waits = RetryWaits::new(CAP_MS);
        loop {
            let ended = self.session(&mut poster, time_limit).await;
            if self.known != poster.known() {
                self.known = poster.known();
                waits = RetryWaits::new(CAP_MS);
            }
            if !ended.as_ref().is_err_and(LoadError::is_temporary) {
                return ended;
            }
            traffic.count(|interval| interval.reconnects += 1);
            self.at += 1;
            time_limit = TIMEOUT.after(time_limit);
            sleep(Duration::from_millis(waits.next_ms(random.number()))).await;
        }
    }

    /// Returns the number of acknowledged posts.
    pub fn posts(&self) -> u64 {
        self.known.post_no.0
    }

    /// Reads the whole conversation from the next node.
    ///
    /// # Errors
    /// Fails unless the node has every acknowledged post once and in order.
    pub async fn read_back(&mut self) -> Result<(), LoadError> {
        self.at += 1;
        let posts = self.posts();
        let mut received = 0;
        let read = async {
            // The node may still catch up.
            let (_session, mut opened) = loop {
                match self.open(READER, Seq(0)).await {
                    Err(error) if error.is_temporary() => sleep(READ_AGAIN_AFTER).await,
                    opened => break opened?,
                }
            };
            receive_posts(&mut opened, WRITER, watch::channel(posts).1, |_, _| received += 1).await?;
            Ok::<_, LoadError>(opened.head)
        };
        let head = timeout(READ_WITHIN, read).await;
        let id = self.conversation;
        let head = head.map_err(|_| LoadError::Lost(format!("{id} has only {received} of {posts} posts")))??;
        // The group's creation has seq 1.
        if head.0 > posts + 1 {
            return Err(LoadError::Server(format!("a post is doubled: {id} has {head} events after {posts} posts")));
        }
        Ok(())
    }

    async fn session(&mut self, poster: &mut Poster, time_limit: Duration) -> Result<(), LoadError> {
        // Dropping the session closes the connection.
        let (_session, mut opened) = if let Some(connected) = self.connected.take() {
            connected
        } else {
            let opened = timeout(time_limit, self.open(WRITER, self.known.seq)).await;
            opened.map_err(|_| LoadError::Connect("the conversation was not opened in time".to_owned()))??
        };
        poster.reopened(opened.last_post_no, opened.head)?;
        poster.give_up_after(time_limit);
        poster.run(&mut opened).await
    }

    async fn open(&self, writer: WriterId, after: Seq) -> Result<(Session, Conversation), LoadError> {
        let session = self.nodes[self.at % self.nodes.len()].session(&self.credentials).await?;
        let opened = session.open_after(self.conversation, writer, after, self.known.seq).await?;
        Ok((session, opened))
    }
}
