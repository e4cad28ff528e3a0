//! A writer that survives the failure of its node.
//!
//! It behaves like the client library:
//!
//! 1. It gives up a silent node after the same time (`rove_client_core::heartbeat`). A restarted
//!    node ends old sessions at once, with a stateless reset.
//! 2. It connects to the next node, or again to the only one, with the same backoff
//!    (`rove_client_core::reconnect`).
//! 3. It sends unanswered posts again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rove_client_core::heartbeat::{PROBE_MS, TRY_OTHERS_MS};
use rove_client_core::reconnect::RetryWaits;
use rove_kit::random::Random;
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::accounts::Credentials;
use super::error::LoadError;
use super::listener::receive_posts;
use super::pace::Pace;
use super::poster::{Known, Outcome, Poster};
use super::session::{Conversation, Dialer, Session};
use crate::Span;

/// Silence after which the only node is given up: the time of all probes that the client library
/// sends.
const ALONE: Duration = Duration::from_millis(PROBE_MS * limits::UNANSWERED_HEARTBEATS as u64);
/// Silence after which another node is tried, if there is one.
const ELSEWHERE: Duration = Duration::from_millis(TRY_OTHERS_MS);
/// Time limit from connecting to an open conversation, as in the client library if there are other
/// nodes. A single node does not get more time, because the measurement waits for its return.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);
/// The longest pause between two attempts. It is shorter than for users, because measurements are
/// short.
const RETRY_CAP_MS: u64 = 1_000;
/// How long to retry after the end of the span without a new acknowledgement. A node that has
/// recovered answers long before that.
const PATIENCE: Duration = Duration::from_secs(20);
/// Time limit for reading a conversation. Millions of posts take less.
const READ_WITHIN: Duration = Duration::from_secs(120);

/// A writer with its own conversation.
#[derive(Debug)]
pub struct Device {
    credentials: Credentials,
    conversation: ConversationId,
    writer: WriterId,
    /// One socket for each node.
    nodes: Arc<Vec<Dialer>>,
    /// The index of the preferred node.
    home: usize,
    known: Known,
    random: Random,
}

impl Device {
    /// Creates device `number`, which has posted nothing yet.
    pub fn new(
        number: usize,
        credentials: Credentials,
        conversation: ConversationId,
        writer: WriterId,
        nodes: Arc<Vec<Dialer>>,
    ) -> Self {
        let (home, random) = (number % nodes.len(), Random::of(0, number as u64));
        Self { credentials, conversation, writer, nodes, home, known: Known::NOTHING, random }
    }

    /// Posts at this pace until the pace ends and all posts are acknowledged. Reconnects if a node
    /// fails.
    ///
    /// # Errors
    /// Fails with [`LoadError::Lost`], and with all errors that a new connection cannot solve.
    /// Fails with other errors if they persist long after the span.
    pub async fn post(&mut self, pace: Pace, span: Span) -> Result<Outcome, LoadError> {
        let patience = if self.nodes.len() > 1 { ELSEWHERE } else { ALONE };
        let mut poster =
            Poster::new(pace, span, limits::UNANSWERED_POSTS).resume_after(self.known).give_up_after(patience);
        let (mut at, mut backoff) = (self.home, RetryWaits::new(RETRY_CAP_MS));
        let mut last_known = span.until().max(Instant::now());
        loop {
            let ended = self.session(at, &mut poster).await;
            if self.known != poster.known() {
                (self.known, last_known) = (poster.known(), last_known.max(Instant::now()));
            }
            match ended {
                Ok(()) => return Ok(poster.outcome()),
                Err(error) if !error.is_temporary() || last_known.elapsed() > PATIENCE => return Err(error),
                Err(_) => at += 1,
            }
            sleep(Duration::from_millis(backoff.next_ms(self.random.number()))).await;
        }
    }

    /// Returns the index of the node that it uses as long as that node lives.
    pub fn home(&self) -> usize {
        self.home
    }

    pub fn posts(&self) -> u64 {
        self.known.post_no.0
    }

    /// Reads the whole conversation from a node, and checks that every acknowledged post is there.
    ///
    /// # Errors
    /// Fails with [`LoadError::Lost`] if posts are missing.
    pub async fn read_back(&self, node: usize) -> Result<(), LoadError> {
        let (mut received, mut why) = (0, "reading took too long".to_owned());
        let read = async {
            // Each attempt reads from the beginning.
            while let Err(error) = self.read(node, &mut received).await {
                let is_temporary = error.is_temporary();
                why = error.to_string();
                if !is_temporary {
                    return false;
                }
                sleep(Duration::from_millis(RETRY_CAP_MS)).await;
            }
            true
        };
        if timeout(READ_WITHIN, read).await.unwrap_or(false) {
            return Ok(());
        }
        let (conversation, posts) = (self.conversation, self.posts());
        let node = node + 1;
        Err(LoadError::Lost(format!(
            "node {node} returned {received} of {posts} acknowledged posts of {conversation}: {why}"
        )))
    }

    async fn read(&self, node: usize, received: &mut u64) -> Result<(), LoadError> {
        *received = 0;
        // Opens the conversation as another writer, to read the posts of this one.
        let (_session, mut conversation) = self.open(node, WriterId([255; 16]), Seq(0)).await?;
        let total = watch::channel(self.posts()).1;
        receive_posts(&mut conversation, self.writer, total, |_, _| *received += 1).await
    }

    async fn session(&self, at: usize, poster: &mut Poster) -> Result<(), LoadError> {
        // Dropping the session closes the connection.
        let (_session, mut conversation) = self.open(at, self.writer, poster.known().seq).await?;
        poster.reopened(conversation.last_post_no)?;
        poster.run(&mut conversation).await
    }

    async fn open(&self, at: usize, writer: WriterId, after: Seq) -> Result<(Session, Conversation), LoadError> {
        let dialer = &self.nodes[at % self.nodes.len()];
        let open = async {
            let session = dialer.session(&self.credentials).await?;
            let conversation = session.open_after(self.conversation, writer, after, self.known.seq).await?;
            Ok((session, conversation))
        };
        let opened = timeout(CONNECT_WITHIN, open).await;
        opened.unwrap_or_else(|_| Err(LoadError::Connect("the conversation was not opened in time".to_owned())))
    }
}
