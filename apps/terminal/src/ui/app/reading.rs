//! Tells the client which messages the user has seen. The client decides which become read.

use std::time::Duration;

use futures::FutureExt as _;
use rove_client::ids::Seq;
use rove_client::{Client, Conversation};
use tokio::time::Instant;

use super::jumps::Loaded;
use super::{App, Done, PAGE};

/// The time on the screen after which a message counts as seen. Nobody reads faster, so a burst
/// stops at its first screen. A terminal also reports a missing focus within this time.
const GLANCE: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(super) struct Reading {
    /// The [`App::visit`] that the other fields are about.
    visit: u64,
    /// The items in sight, and the time when they count as seen.
    glance: Option<((Seq, Seq), Instant)>,
    reported: Option<(Seq, Seq)>,
    /// The last reply that was marked in the open thread. Each mark is a request to the server.
    marked_reply: Seq,
    /// True if the last report has failed, or has left a message unread.
    should_repeat: bool,
}

impl Reading {
    /// Waits until the items in sight count as seen.
    pub(super) async fn glanced(&self) {
        let Some((_, end)) = self.glance else { return std::future::pending().await };
        tokio::time::sleep_until(end).await;
    }

    /// Lets a report without success be made again.
    pub(super) fn tick(&mut self) {
        if std::mem::take(&mut self.should_repeat) {
            self.reported = None;
        }
    }
}

/// Returns the seq after which the unread messages of a timeline or thread begin.
pub(super) fn unread_after(client: &Client, conversation: &Conversation, root: Option<Seq>) -> Option<Seq> {
    match client.unread_from(conversation.id(), root) {
        Some(first) => Some(Seq(first.0.saturating_sub(1))),
        None => root.is_none().then(|| conversation.cursor()),
    }
}

impl App {
    /// Starts the time of the items that have just been drawn.
    pub(super) fn begin_glance(&mut self) {
        if self.reading.visit != self.visit {
            self.reading = Reading { visit: self.visit, ..Reading::default() };
        }
        let new = self.state.in_sight().filter(|seqs| Some(*seqs) != self.reading.reported);
        self.reading.glance = new.map(|seqs| self.reading.glance.unwrap_or((seqs, Instant::now() + GLANCE)));
    }

    /// Reports the items that have stayed in sight.
    pub(super) fn end_glance(&mut self) {
        if let (Some((then, _)), Some(now)) = (self.reading.glance.take(), self.state.in_sight()) {
            self.report((then.0.max(now.0), then.1.min(now.1)));
        }
    }

    /// Reports the screen at which the user has pressed a key.
    pub(super) fn see_screen(&mut self) {
        (self.state.has_focus, self.reading.glance) = (true, None);
        if let Some(open) = &mut self.open {
            open.seeks_unread = false;
        }
        if let Some(seqs) = self.state.in_sight() {
            self.report(seqs);
        }
    }

    fn report(&mut self, seqs @ (first, last): (Seq, Seq)) {
        if first > last {
            return;
        }
        let Some(open) = self.open.as_ref() else { return };
        self.state.see(seqs);
        if self.reading.reported.replace(seqs) == Some(seqs) || last <= self.reading.marked_reply {
            return;
        }
        let open = open.conversation.clone();
        let root = self.state.root();
        let visit = self.visit;
        let mut job = Box::pin(async move { Done::Seen(visit, last, open.mark_seen(first, last, root).await.ok()) });
        // The first poll queues the report: in order, and before a key can close the feed.
        match (&mut job).now_or_never() {
            Some(done) => self.jobs.spawn(async { done }),
            None => self.jobs.spawn(job),
        };
    }

    pub(super) fn seen(&mut self, last: Seq, is_read: Option<bool>) {
        let Some(open) = &mut self.open else { return };
        let Some(pane) = &mut self.state.pane else { return };
        (pane.has_skipped, self.reading.should_repeat) = (is_read == Some(false), is_read != Some(true));
        if is_read == Some(true) && pane.thread.is_some() {
            self.reading.marked_reply = self.reading.marked_reply.max(last);
        } else if pane.has_skipped && std::mem::take(&mut open.seeks_unread) {
            self.show_first_unread();
        }
    }

    pub(super) fn show_first_unread(&mut self) {
        let root = self.state.root();
        self.load(|open| async move { open.unread_timeline(root, PAGE).await.map(Loaded::Unread) });
    }

    pub(super) fn read_all(&mut self) {
        self.confirm("this chat and its threads are read", |open| async move {
            open.mark_read(open.cursor()).await?;
            let unread = open.summary().map(|summary| summary.unread_mentions).unwrap_or_default();
            if unread.iter().any(|mention| mention.thread > Seq(0)) { open.mark_threads_read().await } else { Ok(()) }
        });
    }
}
