//! Reports to the operators. For an encrypted message they get the reporter's copy.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{self, Event, EventCopy, EventRef, ReportWith};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};
use rove_protocol::wire::List;

use super::opened::{if_built, is_opened};
use super::{Api, Shell};
use crate::conversation::consent::Report;
use crate::error::Error;
use crate::risk::Risk;

const DISCLOSED: &str =
    "This conversation is encrypted. The operators get the reported messages in readable form, with their files.";
/// Limit of all copies of one call, as for the events of a plain report.
const COPIED_BYTES: usize = 64 * 1024;
/// The events of one read in the search for edits: a few hundred kB.
const PAGE: usize = 500;

/// Returns the requests for a report. It needs several if its copies do not fit into one frame.
fn requests(report: &message::Report, copies: Vec<EventCopy>) -> Vec<ReportWith> {
    let is_copied = |event: &&EventRef| copies.iter().any(|copy| copy.seq == event.seq);
    let mut others: Vec<EventRef> = report.events.iter().filter(|event| !is_copied(event)).cloned().collect();
    let mut parts = Vec::<Vec<EventCopy>>::new();
    let mut room = 0;
    for copy in copies {
        let bytes = copy.body.len();
        if let Some(part) = parts.last_mut()
            && bytes <= room
        {
            part.push(copy);
        } else {
            parts.push(vec![copy]);
            room = limits::REPORTED_COPIES;
        }
        room = room.saturating_sub(bytes);
    }
    let with = |copies: Vec<EventCopy>| {
        let mut events = std::mem::take(&mut others);
        for copy in &copies {
            events.insert(events.partition_point(|event| event.seq < copy.seq), EventRef { seq: copy.seq });
        }
        let message::Report { conversation, account, reason, .. } = *report;
        ReportWith::new(conversation, account, events.into(), reason, report.comment.clone(), copies.into())
    };
    parts.into_iter().map(with).collect()
}

fn has_content(event: &Event) -> bool {
    !event.body.is_empty()
        && ![ContentType::Erased, ContentType::Notice, ContentType::Mls].contains(&event.content_type)
}

impl<S: Shell> Api<S> {
    /// Reports an account to the operators of the server. They get the texts and the files of the
    /// named messages. For encrypted ones, the call must accept [`Risk::Disclosure`].
    pub async fn report(&self, report: Report, accept: Option<Risk>) -> Result<(), Error> {
        let report = message::Report::try_from(report)?;
        if self.is_encrypted(report.conversation) && if_built(|| self.report_copies(&report, accept)).await? {
            return Ok(());
        }
        self.request(&report).await
    }

    /// Returns the messages of a report whose text the operators would not get as the user saw it.
    pub async fn missing_evidence(&self, report: Report) -> Result<Vec<Seq>, Error> {
        let message::Report { conversation: id, events, .. } = report.try_into()?;
        let is_encrypted = self.is_encrypted(id);
        let mut missing = Vec::new();
        let mut replaced = Vec::new();
        for seq in events.iter().map(|event| event.seq) {
            match self.stored_event(id, seq).await? {
                Some(event)
                    if event.content_type != ContentType::Erased && event.extensions.has(PostExtension::Replaced) =>
                {
                    replaced.push(EventRef { seq });
                }
                Some(event) if has_content(&event) => {}
                // The server has the plain messages that the device has not loaded.
                None if !is_encrypted => {}
                _ => missing.push(seq),
            }
        }
        let edits = last_edits(self, id, &replaced.clone().into(), has_content).await?;
        let lacks_edit = |seq: &Seq| edits.iter().all(|(message, _)| message != seq);
        missing.extend(replaced.iter().map(|event| event.seq).filter(lacks_edit));
        Ok(missing)
    }

    async fn stored_event(&self, id: ConversationId, seq: Seq) -> Result<Option<Event>, Error> {
        let stored = self.events_after(id, Seq(seq.0.saturating_sub(1)), 1).await?.pop();
        Ok(stored.map(|stored| stored.event).filter(|event| event.seq == seq))
    }

    /// Reports with the copies of this device. Returns false, and sends nothing, if it has none.
    async fn report_copies(&self, report: &message::Report, accept: Option<Risk>) -> Result<bool, Error> {
        let requests = requests(report, self.copies(report.conversation, &report.events).await?);
        if !requests.is_empty() {
            Risk::Disclosure.check(accept, DISCLOSED)?;
        }
        for with in &requests {
            self.request(with).await?;
        }
        Ok(!requests.is_empty())
    }

    /// Returns the copies of those events that this device has opened, and of their last edits.
    async fn copies(&self, id: ConversationId, events: &List<EventRef>) -> Result<Vec<EventCopy>, Error> {
        let head = self.0.look(|core| core.conversation(id).map_or(Seq(0), |conv| conv.row.held.head));
        self.read_up_to(id, events.iter().map(|event| event.seq).max().unwrap_or_default().min(head)).await;
        let mut copies = Vec::new();
        for seq in events.iter().map(|event| event.seq) {
            let event = self.stored_event(id, seq).await?.filter(is_opened);
            copies.extend(event.map(|event| EventCopy::new(seq, event.content_type, event.body)));
        }
        let mut bytes = copies.iter().map(|copy| copy.body.len()).sum::<usize>();
        let edits = last_edits(self, id, events, is_opened).await?;
        for (count, (message, edit)) in (events.len()..).zip(edits) {
            bytes += edit.body.len();
            if count < limits::REPORTED_EVENTS {
                copies.push(edit);
            } else if let Some(copy) = copies.iter_mut().find(|copy| copy.seq == message) {
                // The message has no text of its own any more.
                *copy = EventCopy::new(message, edit.content_type, edit.body);
            }
        }
        if bytes > COPIED_BYTES {
            return Err(Error::TooLong { what: "the text of the reported messages", limit: COPIED_BYTES });
        }
        Ok(copies)
    }
}

/// Returns the last edits of these messages, unless the report names them too. The reporter sees
/// their texts, and the server cannot add encrypted ones.
async fn last_edits<S: Shell>(
    api: &Api<S>,
    id: ConversationId,
    events: &List<EventRef>,
    counts: fn(&Event) -> bool,
) -> Result<Vec<(Seq, EventCopy)>, Error> {
    let is_named = |seq| events.iter().any(|event| event.seq == seq);
    let mut edits = BTreeMap::new();
    let mut after = events.iter().map(|event| event.seq).min();
    while let Some(seq) = after {
        let page = api.events_after(id, seq, PAGE).await?;
        after = page.last().map(|stored| stored.seq);
        for event in page.into_iter().map(|stored| stored.event) {
            if event.kind == EventKind::Edit && is_named(event.refers_to) && counts(&event) {
                edits.insert(event.refers_to, EventCopy::new(event.seq, event.content_type, event.body));
            }
        }
    }
    Ok(edits.into_iter().filter(|(_, edit)| !is_named(edit.seq)).collect())
}
