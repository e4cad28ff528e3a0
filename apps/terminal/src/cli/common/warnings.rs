//! Tells a script on standard error who reads its encrypted post, and who cannot.

use std::collections::BTreeMap;

use rove_client::ids::{ConversationId, MessageId, Seq};
use rove_client::registry::EventKind;
use rove_client::{Client, Conversation, ConversationSummary, EncryptionNotice, EncryptionStatus, Filter, Protection};

use super::output::{author, notice};
use super::target;
use super::waiting;
use crate::wrap::clean_line;

/// Events per read from the store. The previous post of the device is usually among the first.
const PAGE: u16 = 64;
/// Limit of the events from before the command that are searched. A device that has never posted
/// would otherwise read its whole history.
const EARLIER_EVENTS: u64 = 1_000;

/// The heads and the last messages of the conversations when a command began.
#[derive(Debug)]
pub struct Warnings(BTreeMap<ConversationId, (Seq, MessageId)>);

impl Warnings {
    /// Call it before the command waits for anything: the client reads in the background.
    pub fn begin(client: &Client) -> Self {
        let has_keys = client.device_keys() != EncryptionStatus::Off;
        let all = if has_keys { client.conversation_list_of(Filter::AnyStanding) } else { Vec::new() };
        let last = |summary: &ConversationSummary| summary.last.as_ref().map_or(MessageId(0), |last| last.message_id);
        Self(all.iter().map(|summary| (summary.id, (summary.head, last(summary)))).collect())
    }

    /// Prints the warnings since an earlier command has posted here. With the seq of a new post, it
    /// also names the members that cannot read that post.
    pub async fn print(&self, conversation: &Conversation, posted: Option<Seq>) {
        if !conversation.summary().is_some_and(|summary| summary.is_encrypted()) {
            return;
        }
        let client = conversation.client();
        let without_device = posted.map(|_| client.readers(conversation.id()).without_device);
        // The answer to a post can arrive before the events that precede the post.
        let mut updates = conversation.updates();
        let is_stored = || Some(conversation.cursor()) >= posted;
        let stored = async { while !is_stored() && target::changed(client, &mut updates).await.is_ok() {} };
        _ = waiting::within(client, target::TIMEOUT, stored).await;
        let texts = self.newest_first(conversation, posted).await;
        for text in texts.iter().flatten().rev() {
            note!("rove: {}", clean_line(text));
        }
        if texts.is_err() || !is_stored() {
            note!("rove: Warning: the readers may have changed, but not all events were read; see `rove history`");
        }
        for account in without_device.into_iter().flatten() {
            let name = clean_line(&author(client, account).await);
            note!(
                "rove: Warning: {name} has no device with keys, and will never be able to read this post; \
                 send it again when {name} has one"
            );
        }
    }

    async fn newest_first(
        &self,
        conversation: &Conversation,
        posted: Option<Seq>,
    ) -> Result<Vec<String>, rove_client::Error> {
        let client = conversation.client();
        let mut last = conversation.cursor();
        let (head, newest) = self.0.get(&conversation.id()).copied().unwrap_or_default();
        let began = head.min(last);
        let mut texts = Vec::new();
        while last.0 > began.0.saturating_sub(EARLIER_EVENTS) {
            let after = Seq(last.0.saturating_sub(PAGE.into()));
            let page = conversation.events_after(after, PAGE.into()).await?;
            for stored in page.iter().rev().filter(|stored| stored.seq <= last) {
                let event = &stored.event;
                let is_own = (event.author, event.device) == (client.account(), client.device());
                // After a restore of the server, a new post can have an old seq.
                let is_listed = event.kind == EventKind::Message && event.extensions.thread().is_none();
                let is_earlier = stored.seq <= began
                    && if is_listed { event.message_id <= newest } else { Some(stored.seq) != posted };
                match notice(client, stored).await {
                    // It may be outdated. `Client::readers` has the state for the new post.
                    Some((EncryptionNotice::NoDevice { .. }, _)) => {}
                    Some((notice, text)) => texts.extend(notice.is_warning().then_some(text)),
                    None if is_own && is_earlier && Protection::of(event) == Protection::Encrypted => {
                        return Ok(texts);
                    }
                    None => {}
                }
            }
            last = after;
        }
        Ok(texts)
    }
}
