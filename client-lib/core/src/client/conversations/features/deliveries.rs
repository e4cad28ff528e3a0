//! Reports that this device has stored the unread messages of conversations without a stream. Their
//! authors then see them as delivered. A stream reports the same with `Mark`.
//!
//! An inbox entry brings at most one short event, so missing events are fetched first. One request
//! reports all conversations that are due. The server keeps reports only in memory, so each session
//! repeats the newest ones.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Delivered, MarkDelivered};

use super::Feature;
use super::loader::{Handle, Loader};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::RequestTicket;
use crate::client::conversations::table::{Changed, Concern};
use crate::client::io::{Io, LinkEvent};

/// The wait before a report, for each member. So all members of a busy conversation together cause
/// at most eight reports a second, and a direct message is reported after 250 ms.
const WAIT_PER_MEMBER_MS: u64 = 125;
/// The shortest time between two requests.
const REPORT_EVERY_MS: u64 = 1_000;

#[derive(Debug, Clone, Copy)]
struct Due {
    at_ms: u64,
    /// The head when the missing events were requested; 0 before that.
    fetched: Seq,
}

/// The reports of the present session.
#[derive(Debug, Default)]
pub(crate) struct Deliveries {
    due: BTreeMap<ConversationId, Due>,
    /// Whether the unread conversations from before the session are in `due`.
    has_begun: bool,
    /// The conversation of the last fetch.
    fetched: ConversationId,
    fetch: Handle<()>,
    not_before_ms: u64,
}

impl Deliveries {
    /// Plans a report, after an inbox entry or the end of a stream.
    fn plan_report(&mut self, io: &mut Io, base: &mut Base, id: ConversationId) {
        if self.has_begun
            && let Some(wait_ms) = report_wait_ms(base, id)
        {
            let due = self.due.entry(id).or_insert(Due { at_ms: io.now_ms() + wait_ms, fetched: Seq(0) });
            io.wake_at(due.at_ms);
        }
    }

    /// Plans the reports of the newest unread conversations. A new device does not fetch all.
    fn begin_reports(&mut self, io: &mut Io, base: &mut Base) {
        self.has_begun = true;
        for id in base.table.ids_with(Concern::Reported) {
            base.table.transit(id).reported = Seq(0);
        }
        let mut newest: Vec<(MessageId, ConversationId)> = Vec::new();
        for conv in base.table.with(Concern::Delivering).filter(|conv| report_wait_ms(base, conv.row.id).is_some()) {
            let last = conv.row.last_message_id;
            newest.insert(newest.partition_point(|(other, _)| *other > last), (last, conv.row.id));
            newest.truncate(limits::DELIVERIES);
        }
        for (_, id) in newest {
            self.plan_report(io, base, id);
        }
    }

    /// Fetches the missing events of one conversation that is due, and reports those that are
    /// stored. Before the client closes, it reports what it has without a wait.
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base, loader: &mut Loader, is_closing: bool) {
        if base.exchange.session().is_none() || !base.exchange.has_all_lines() {
            return;
        }
        if !self.has_begun {
            self.begin_reports(io, base);
        }
        if self.due.is_empty() || base.exchange.requests.has(RequestTicket::Delivered) {
            return;
        }
        let now_ms = io.now_ms();
        let mut reports = Vec::new();
        for (id, due) in self.due.clone() {
            let at_ms = due.at_ms.max(self.not_before_ms);
            if at_ms > now_ms && !is_closing {
                io.wake_at(at_ms);
            } else if reports.len() < limits::DELIVERIES {
                reports.extend(self.report(io, base, loader, id, due, is_closing));
            }
        }
        if !reports.is_empty() {
            self.not_before_ms = now_ms + REPORT_EVERY_MS;
            let body = MarkDelivered::new(reports.into());
            base.exchange.requests.ask(RequestTicket::Delivered, &body);
        }
    }

    /// Takes the next step for a conversation that is due. The last step returns its report.
    fn report(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        loader: &mut Loader,
        id: ConversationId,
        due: Due,
        is_closing: bool,
    ) -> Option<Delivered> {
        if report_wait_ms(base, id).is_none() {
            self.due.remove(&id);
            return None;
        }
        if due.fetched == Seq(0)
            && !is_closing
            && let Some(missing) = base.exchange.missing(&base.table, id)
        {
            if !self.fetch.is_running() {
                self.fetched = id;
                self.due.insert(id, Due { fetched: missing.seen, ..due });
                self.fetch = loader.start(async move |mut load| _ = load.catch_up_unread(missing).await);
            }
            return None;
        }
        let is_fetching = self.fetch.is_running() && self.fetched == id && !is_closing;
        let conv = base.table.get(id)?;
        let is_news = conv.transit.stored > conv.transit.reported.max(conv.row.read);
        // The end of a write leads here again. A busy conversation reports the part that is stored.
        if is_fetching
            || (conv.transit.stored < conv.row.held.cursor && (!is_news || conv.transit.stored < due.fetched))
        {
            return None;
        }
        let delivered = conv.transit.stored;
        let held = conv.row.held;
        base.table.transit(id).reported = conv.transit.reported.max(delivered);
        self.due.remove(&id);
        // Events that could not be fetched wait for the next inbox entry.
        if !is_closing && (delivered < held.cursor || (due.fetched > Seq(0) && held.head > due.fetched)) {
            self.plan_report(io, base, id);
        }
        is_news.then_some(Delivered::new(id, delivered))
    }
}

/// Returns the wait before a report, if a conversation needs one.
fn report_wait_ms(base: &Base, id: ConversationId) -> Option<u64> {
    let conv = base.table.get(id)?;
    let is_news =
        conv.row.held.head > conv.row.read.max(conv.transit.reported) && !base.exchange.subscriptions.has_stream(id);
    if is_news { conv.members_with_receipts().map(|members| WAIT_PER_MEMBER_MS * u64::from(members)) } else { None }
}

impl Feature for Deliveries {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        if matches!(changed, Changed::Listed(_) | Changed::Unsubscribed) {
            self.plan_report(io, base, id);
        }
    }

    fn link_event(&mut self, _: &mut Io, _: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            *self = Self::default();
        }
    }
}
