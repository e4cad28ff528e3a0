//! The calls of the [reader](super::reader)'s app.

use std::collections::BTreeMap;

use rove_client_core::api::{Api, Shell as _};
use rove_client_core::client::{Client as Core, Command, Conversation, FeedId, Filter, ItemChange, Shows};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::conversation::preference::Flag;
use rove_client_core::conversation::sync::Held;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::{Content, TimelineItem};
use rove_client_core::types::ConversationSummary;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::registry::Role;

use super::app::{App, Ended, PAGE};
use super::{READER, digest};
use crate::device::Process;
use crate::journal::{CallEnd, Mentions, Shown, Way};

/// How long the user looks at a screen, or waits between a post and its edit.
const LOOK_MS: u64 = 300;

impl App {
    fn held(&self) -> Held {
        self.api.0.look(|core| core.conversation(self.id).map(|conv| conv.row.held)).unwrap_or_default()
    }

    /// Returns the messages among the items of a range. `before` is from the begin of the call.
    fn shown(&self, way: Way, (first, last): (Seq, Seq), before: Held, items: &[TimelineItem]) -> CallEnd {
        let message = |item: &TimelineItem| match &item.content {
            // An own edit shows before it is in the log.
            Content::Text(_) if item.mine && item.edited => Some((item.seq?, None)),
            Content::Text(text) => Some((item.seq?, Some(digest(text.as_bytes())))),
            Content::Blocked => Some((item.seq?, None)),
            _ => None,
        };
        let messages = items.iter().filter_map(message).filter(|(seq, _)| (first..=last).contains(seq)).collect();
        let account = READER;
        let conversation = self.id;
        let is_fetched = first <= before.floor;
        // A timeline shows each event as it arrives. A fetched page waits for its edits.
        let known = if is_fetched && way != Way::Feed { before.head } else { before.cursor };
        CallEnd::Shown(Shown { account, conversation, way, is_fetched, first, last, known, messages })
    }

    /// Loads a page before the stored events, and reads it from the store.
    pub(super) async fn load_older(self) -> Ended {
        let held = self.held();
        self.api.fetch_older(self.id, held.floor.next(), PAGE.try_into().unwrap_or(1)).await?;
        let items = self.api.items_before(self.id, held.floor.next(), PAGE).await?;
        Ok(self.shown(Way::Older, (Seq(held.floor.0.saturating_sub(PAGE as u64)).next(), held.floor), held, &items))
    }

    pub(super) async fn jump(self, seq: Seq) -> Ended {
        let held = self.held();
        let item = self.api.message(self.id, seq).await?;
        Ok(self.shown(Way::Jump, (seq, seq), held, item.as_slice()))
    }

    /// Opens a conversation with a timeline, looks at it, scrolls both ways, and closes it.
    pub(super) async fn scroll(self, feed: FeedId, shows: Shows) -> Ended {
        let held = self.held();
        let mut items = Vec::new();
        self.api.0.call(Command::Open(self.id));
        self.api.0.call(Command::OpenFeed(feed, shows));
        let mut loaded = self.api.load_feed(feed, shows, PAGE).await;
        for end in [End::Older, End::Newer] {
            self.api.0.sleep(LOOK_MS).await;
            loaded = loaded.and(self.api.more(feed, end, PAGE).await.map(drop));
            self.api.0.update(&mut items, |core| core.timeline_changes(feed));
        }
        self.api.0.call(Command::CloseFeed(feed));
        self.api.0.call(Command::Release(self.id));
        loaded?;
        // An own post has its seq before the events in front of it have arrived.
        let seqs = || items.iter().filter(|item| !item.mine).filter_map(|item| item.seq);
        Ok(seqs().min().zip(seqs().max()).map_or(CallEnd::Done, |range| self.shown(Way::Feed, range, held, &items)))
    }

    /// Follows the list of groups as a feed, and compares it with the conversations themselves.
    pub(super) async fn watch_list(self, feed: FeedId) -> Ended {
        let mut list = Vec::new();
        self.api.0.call(Command::OpenFeed(feed, Shows::Conversations(Filter::Groups, 1_000)));
        for _ in 0..3 {
            self.api.0.sleep(LOOK_MS).await;
            self.api.0.update(&mut list, |core| core.list_changes(feed, 0));
        }
        let stale = self.api.0.look(|core| {
            let is_stale = |conv: &&Conversation| {
                let present: Option<ConversationSummary> =
                    core.belongs(Filter::Groups, conv).then(|| core.summary(conv, 0));
                list.iter().find(|shown| shown.id == conv.row.id) != present.as_ref()
            };
            core.conversations().filter(is_stale).map(|conv| conv.row.id).collect()
        });
        self.api.0.call(Command::CloseFeed(feed));
        Ok(CallEnd::Watched { stale })
    }

    pub(super) async fn set_flag(self, flag: Flag, is_set: bool) -> Ended {
        self.api.set_flag(self.id, flag, is_set).await.map(|()| CallEnd::Done)
    }

    pub(super) async fn react(self, seq: Seq) -> Ended {
        let react = Command::Change(self.id, seq.into(), ItemChange::React("👍".to_owned()));
        self.api.0.call(react).await.map(|_| CallEnd::Done)
    }

    /// Posts a text and edits it. The post may still be queued then.
    pub(super) async fn post_and_edit(self, name: u64) -> Ended {
        let post = self.api.compose(self.id, Message::new(&format!("first {name}"), PostOptions::default())?).await;
        let (item, _) = Api::<Process>::queued(self.api.0.call(post)).await?;
        self.api.0.sleep(name % 2 * LOOK_MS).await;
        let edit = self.api.compose(self.id, self.api.edited(self.id, item, &format!("second {name}"))?).await;
        self.api.0.call(edit).await.map(|_| CallEnd::Done)
    }

    /// Blocks an account, or ends its block and looks at the unread mentions at once.
    pub(super) async fn turn_block(self, other: AccountId) -> Ended {
        let is_blocked = |core: &Core| core.blocked().any(|account| account == other);
        if !self.api.0.look(is_blocked) {
            return self.api.block(other).await.map(|()| CallEnd::Done);
        }
        let heads: BTreeMap<_, _> =
            self.api.0.look(|core| core.conversations().map(|conv| (conv.row.id, conv.row.held.head)).collect());
        self.api.unblock(other).await?;
        Ok(self.api.0.look(|core| {
            // A late request of an earlier process may have blocked the account again.
            if is_blocked(core) {
                return CallEnd::Done;
            }
            let mentions = |conv: &Conversation| {
                let head = *heads.get(&conv.row.id)?;
                let shown = core.summary(conv, 0).unread_mentions.iter().map(|mention| mention.seq).collect();
                Some(Mentions { conversation: conv.row.id, read: conv.row.read, head, shown })
            };
            let joined = core.conversations().filter(|conv| conv.row.role != Role::None);
            CallEnd::Unblocked { account: READER, other, groups: joined.filter_map(mentions).collect() }
        }))
    }
}
