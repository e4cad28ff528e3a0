//! Lets a command that is repeated after a failure continue its message, so that it is posted once.
//!
//! A command writes a [`Note`] when it has queued its message, and removes the note when it has
//! reported the outcome. So only a failed command leaves one, and equal texts alone never merge.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rove_client::{Client, Conversation, Delivery, Error, ItemId, Outcome, PostHandle, PostOptions, TimelineItem};

use super::timeline::Timeline;
use super::unfinished::{Note, Relation, Sending};
use crate::cli::common::error::Failure;

/// How long a command still continues a message that another command has sent meanwhile. 10 min:
/// longer than the pause of a retry loop. Later, the user probably means the same text again.
const RETRY_WINDOW: Duration = Duration::from_secs(600);

/// The failed commands of a profile, and the note of this command.
pub(super) struct Attempts {
    profile: PathBuf,
    earlier: Vec<Note>,
    /// The posts that were queued when this command began.
    queued: Vec<ItemId>,
    is_separate: bool,
    own: Option<Note>,
}

impl Attempts {
    /// Call this right after opening the client, which begins to send its queue. A separate command
    /// neither continues a message nor leaves a note.
    pub(super) fn read(profile: &Path, client: &Client, is_separate: bool) -> Self {
        let queued = client.queued_posts();
        let earlier = if is_separate { Vec::new() } else { Note::all(profile) };
        Self { profile: profile.to_owned(), earlier, queued, is_separate, own: None }
    }

    pub(super) fn take_notes(&mut self) -> Vec<Note> {
        std::mem::take(&mut self.earlier)
    }

    /// Notes that this command has queued a new message.
    pub(super) fn begins(&mut self, item: ItemId, sending: Sending) {
        if !self.is_separate {
            self.own.insert(Note::new(&self.profile, item, sending)).write();
        }
    }

    /// Takes over the message of a failed command, and returns its id.
    pub(super) fn continues(&mut self, note: Note) -> ItemId {
        note!("rove: continuing the message of the same command, which was interrupted");
        // The window for a retry begins again.
        note.write();
        self.own.insert(note).item
    }

    /// Notes that the user knows the outcome, so that the same command posts a new message.
    pub(super) fn end(&mut self) {
        if let Some(note) = self.own.take() {
            note.remove();
        }
    }

    /// Continues the message of the same failed command, or else runs `queue`.
    ///
    /// `command` describes the command without its text, and `has_content` compares the rest. A
    /// note can outlive a disappearing message, and the hash of a short text would reveal it.
    pub(super) async fn post(
        &mut self,
        conversation: &Conversation,
        (command, options): (&str, PostOptions),
        has_content: impl Fn(&TimelineItem) -> bool,
        queue: impl Future<Output = Result<PostHandle, impl Into<Failure>>>,
    ) -> Result<Posting, Failure> {
        let sending = Sending::new(conversation.id(), command, &[])?;
        let mut notes = self.take_notes();
        notes.retain(|note| sending.relation(note) == Relation::Same);
        if !notes.is_empty() {
            let timeline = Timeline::open(conversation, options).await?;
            for note in notes {
                match timeline.find(note.item).filter(|item| self.may_continue(&note, item)) {
                    Some(item) if has_content(item) => return Ok(Posting::Continued(timeline, self.continues(note))),
                    Some(_) => {}
                    None => note.remove(),
                }
            }
        }
        let post = queue.await.map_err(Into::into)?;
        self.begins(post.item(), sending);
        Ok(Posting::New(post))
    }

    fn may_continue(&self, note: &Note, item: &TimelineItem) -> bool {
        let posted = SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(item.time_ms));
        let is_recent = |time: SystemTime| time.elapsed().unwrap_or_default() < RETRY_WINDOW;
        !matches!(item.delivery, Delivery::Refused(_))
            && (self.queued.contains(&item.id) || note.written().max(posted).is_some_and(is_recent))
    }
}

/// The post for which a command waits.
pub(super) enum Posting {
    New(PostHandle),
    Continued(Timeline, ItemId),
}

impl Posting {
    pub(super) fn item(&self) -> ItemId {
        match self {
            Self::New(post) => post.item(),
            Self::Continued(_, item) => *item,
        }
    }

    /// Waits like [`PostHandle::outcome`].
    pub(super) async fn outcome(self, conversation: &Conversation) -> Result<Outcome, Error> {
        let (mut timeline, item) = match self {
            Self::New(post) => return post.outcome().await,
            Self::Continued(timeline, item) => (timeline, item),
        };
        loop {
            if let Some(outcome) = timeline.outcome(item) {
                return Ok(outcome);
            }
            if let Some(limit) = conversation.post_limit() {
                return Err(limit);
            }
            timeline.changed().await?;
        }
    }
}
