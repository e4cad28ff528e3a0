//! Loads other parts of the open conversation: threads, old messages and pins.

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Conversation, Error, Feed, PostHandle, TimelineItem, UnreadMention};

use super::copies::Listed;
use super::reading::unread_after;
use super::{App, Done, PAGE, UiError, apply};
use crate::caution::Caution;
use crate::explain;
use crate::ui::state::{MoreItems, Overlay, Picker, Step};
use crate::ui::{layout, view};

/// Pins that are loaded at the same time: few, because each may need a stream to the server.
const PINS_AT_ONCE: usize = 4;

/// A feed with its items. It has no feed while it is being loaded.
#[derive(Default)]
pub(super) struct Timeline {
    pub(super) feed: Option<Feed<TimelineItem>>,
    pub(super) items: Vec<TimelineItem>,
}

impl Timeline {
    pub(super) fn new(feed: Feed<TimelineItem>) -> Self {
        let mut timeline = Self { feed: Some(feed), items: Vec::new() };
        // Take the first items now. The next call repeats an error.
        _ = timeline.changed().now_or_never();
        timeline
    }

    pub(super) async fn changed(&mut self) -> Result<(), Error> {
        let Some(feed) = &mut self.feed else { return std::future::pending().await };
        apply(feed.next().await?, &mut self.items);
        Ok(())
    }

    pub(super) fn is_at_start(&self) -> bool {
        !self.items.is_empty() && self.feed.as_ref().is_some_and(|feed| !feed.state().has_older)
    }

    pub(super) fn is_newest(&self) -> bool {
        self.feed.as_ref().is_none_or(Feed::is_newest)
    }
}

/// The result of a background task that matters only while the user stays in the same place.
pub(super) enum Loaded {
    /// The timeline or thread, and the message to select.
    Items(Feed<TimelineItem>, Option<Seq>),
    /// The timeline or thread around its first unread message.
    Unread(Feed<TimelineItem>),
    /// The target of a jump is a reply in a thread.
    Reply {
        root: Seq,
        seq: Seq,
    },
    /// The timeline around the target of a jump.
    Around(Feed<TimelineItem>, Seq),
    Following(bool),
    Pins(ConversationId, Vec<TimelineItem>),
    Page(Picker),
}

impl App {
    /// Starts a task whose result is dropped if the user goes to another place first.
    pub(super) fn load<F>(&mut self, job: impl FnOnce(Conversation) -> F)
    where
        F: Future<Output = Result<Loaded, Error>> + Send + 'static,
    {
        let visit = self.visit;
        self.request(|open| job(open).map(move |result| Done::Loaded(visit, result)));
    }

    pub(super) fn loaded(&mut self, result: Result<Loaded, Error>) {
        self.state.notice = None;
        match result {
            Ok(Loaded::Items(feed, target)) => self.replace_items(feed, target),
            Ok(Loaded::Unread(feed)) => {
                self.replace_items(feed, None);
                let after = self
                    .open
                    .as_ref()
                    .and_then(|open| unread_after(&self.client, &open.conversation, self.state.root()));
                if let Some(pane) = &mut self.state.pane {
                    (pane.read_before, pane.unseen_after, pane.has_skipped) = (after, after, false);
                }
            }
            Ok(Loaded::Reply { root, seq }) => self.open_thread(root, Some(seq)),
            // The user has begun a reply or an edit in the thread since the jump.
            Ok(Loaded::Around(..)) if self.state.thread().and(self.state.step()).is_some_and(Step::has_input) => {}
            Ok(Loaded::Around(feed, seq)) => {
                self.leave_thread();
                self.replace_items(feed, Some(seq));
            }
            Ok(Loaded::Following(following)) => self.set_following(following),
            Ok(Loaded::Pins(id, items)) => self.show_listed(Listed::Pins(id, items), 0),
            Ok(Loaded::Page(page)) => self.state.overlay = Some(Overlay::Picker(page)),
            Err(error) => {
                if let Some(pane) = self.state.pane.as_mut().filter(|pane| pane.items.is_empty()) {
                    pane.older = MoreItems::More;
                }
                self.state.notice = Some(explain::error(&error));
            }
        }
        self.refresh_pane();
    }

    fn replace_items(&mut self, feed: Feed<TimelineItem>, target: Option<Seq>) {
        if let Some(open) = &mut self.open {
            open.shown = Timeline::new(feed);
            self.state.restart(target);
        }
    }

    /// Opens a thread before it is loaded, so that a quickly typed reply goes into the thread.
    pub(super) fn open_thread(&mut self, root: Seq, target: Option<Seq>) {
        self.leave_thread();
        let Some(open) = &mut self.open else { return };
        (open.behind, open.seeks_unread) = (std::mem::take(&mut open.shown), false);
        self.state.enter_thread(root, unread_after(&self.client, &open.conversation, Some(root)));
        if target.is_some() {
            self.load(|open| async move { Ok(Loaded::Items(open.thread(root).await?, target)) });
        } else {
            self.show_first_unread();
        }
        self.ask_following(None);
    }

    pub(super) fn leave_thread(&mut self) {
        self.visit += 1;
        self.stop_typing();
        if let (Some(open), Some(_)) = (&mut self.open, self.state.thread()) {
            open.shown = std::mem::take(&mut open.behind);
        }
        self.state.leave_thread();
        self.refresh_rows();
    }

    /// Asks whether the user follows the open thread. It waits for `reply`, which may change that.
    pub(super) fn ask_following(&mut self, reply: Option<PostHandle>) {
        let Some(open) = &self.open else { return };
        let Some(thread) = self.state.thread() else { return };
        if thread.following != Some(true) {
            let open = open.conversation.clone();
            let visit = self.visit;
            self.jobs.spawn(async move {
                if let Some(reply) = reply {
                    _ = reply.outcome().await;
                }
                match open.follows_thread(thread.root).await {
                    Ok(following) => Done::Following(visit, following),
                    Err(_) => Done::Nothing,
                }
            });
        }
    }

    pub(super) fn set_following(&mut self, following: bool) {
        if let Some(thread) = self.state.pane.as_mut().and_then(|pane| pane.thread.as_mut()) {
            thread.following = Some(following);
        }
    }

    pub(super) fn follow(&mut self, follow: bool) {
        let Some(thread) = self.state.thread() else {
            self.state.notice = Some("open a thread first: select a message with Up, then press t".to_owned());
            return;
        };
        self.load(
            |open| async move { open.follow_thread(thread.root, follow).await.map(|()| Loaded::Following(follow)) },
        );
    }

    pub(super) async fn go_to_mention(&mut self, id: ConversationId, mention: UnreadMention) -> Result<(), UiError> {
        if !self.is_open(id) {
            self.switch_to(id).await?;
        }
        if !self.is_open(id) {
            return Ok(());
        }
        if mention.thread > Seq(0) {
            self.open_thread(mention.thread, None);
        } else {
            self.leave_thread();
            self.refresh_pane();
            self.jump(mention.seq);
        }
        Ok(())
    }

    pub(super) fn jump(&mut self, seq: Seq) {
        if let Some(open) = &mut self.open {
            open.seeks_unread = false;
        }
        if self.state.pane.iter().flat_map(|pane| &pane.items).any(|item| item.seq == Some(seq)) {
            self.state.select_from(seq);
            return;
        }
        self.load(|open| async move {
            let gone = || Error::NotFound("the message, which may have disappeared".to_owned());
            Ok(match open.message(seq).await?.ok_or_else(gone)?.thread {
                Some(root) => Loaded::Reply { root, seq },
                None => Loaded::Around(open.timeline_at(seq, PAGE).await?, seq),
            })
        });
    }

    pub(super) fn jump_to_time(&mut self, time_ms: u64) {
        self.load(|open| async move {
            let seq = open.seq_at(time_ms).await?;
            Ok(Loaded::Around(open.timeline_at(seq, PAGE).await?, seq))
        });
    }

    /// Loads the newest messages again if they were unloaded.
    pub(super) async fn show_newest(&mut self) -> Result<(), UiError> {
        let Some(open) = self.open.as_ref().filter(|open| !open.shown.is_newest()) else { return Ok(()) };
        self.visit += 1;
        if let Some(thread) = self.state.thread() {
            self.load(|open| async move { Ok(Loaded::Items(open.thread(thread.root).await?, None)) });
            return Ok(());
        }
        let feed = open.conversation.timeline(PAGE).await?;
        self.replace_items(feed, None);
        self.refresh_pane();
        Ok(())
    }

    pub(super) fn pins(&self, id: ConversationId, items: &[TimelineItem]) -> Picker {
        let describe = |item: &TimelineItem| {
            let time = layout::when(&self.state, item.time_ms);
            let author = &item.author_name;
            let mark = Caution::prefix(Caution::of(&self.client, id, item));
            Some((item.seq?, format!("{time:<12}{mark}{author}: {}", view::words(item))))
        };
        Picker::pins(items.iter().rev().filter(|item| item.text().is_some()).filter_map(describe).collect())
    }

    pub(super) fn show_pins(&mut self) {
        self.load(|open| async move {
            let pins = open.summary().map(|summary| summary.settings.pins()).unwrap_or_default();
            let loads = futures::stream::iter(pins).map(|seq| open.message(seq)).buffered(PINS_AT_ONCE);
            let mut items: Vec<_> = loads.try_collect::<Vec<_>>().await?.into_iter().flatten().collect();
            for item in items.iter_mut().filter(|item| item.author_name.is_empty()) {
                item.author_name = open.client().name_of(item.author).await.unwrap_or_default();
            }
            Ok(Loaded::Pins(open.id(), items))
        });
    }
}
