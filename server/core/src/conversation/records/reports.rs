//! Applies reports to the operators and to backends, and the privacy settings of accounts.

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{Audience, ContentType, ErrorCode, ReportReason};

use super::Records;
use crate::apply_version::{WITH_OVERSIGHT, WITH_READABLE_POSTS};
use crate::command::{Actor, ConversationOutcome, Effect};
use crate::conversation::files::{Files, files_of, total_size};
use crate::conversation::rows::event_table::EventPointerRow;
use crate::conversation::rows::{PrivacyRow, ReportRow, Row as _};
use crate::conversation::state::{decoded, failed};
use crate::conversation::{MemberRow, ReadError, content, keys, read};
use crate::store::StateRead;

/// Limit of the named events in a report, in bytes. Their edits may have as many again.
const REPORTED_BYTES: usize = 64 * 1024;

/// The seq, the type and the body of an encrypted event, as its reporter claims them.
type Copied = (Seq, ContentType, Bytes);

impl ReportRow {
    /// Returns whether an event of a report has the reporter's copy of its content. Such an event
    /// has no message id. No author can post one, so none can pass a real text off as unproven.
    pub fn is_unproven(event: &Event) -> bool {
        event.message_id == MessageId(0)
    }

    /// Returns the files that the report holds, once for each event that names them.
    pub fn files(&self) -> Vec<FileRef> {
        self.decoded_events().flat_map(|event| files_of(&event)).collect()
    }

    /// Returns the size of the reporter's own files in the report. They count for its quota, or it
    /// could report and delete its messages to store any amount. The files of other authors do not
    /// count, because their quota would reveal the report.
    fn own_bytes(&self) -> u64 {
        let own = self.decoded_events().filter(|event| event.author == self.reporter);
        total_size(&own.flat_map(|event| files_of(&event)).collect::<Vec<_>>())
    }

    /// Returns the copies of the reported events.
    pub fn decoded_events(&self) -> impl Iterator<Item = Event> {
        self.events.iter().filter_map(|body| Event::decode_body(Bytes::copy_from_slice(body)).ok())
    }
}

impl<S: StateRead> Records<'_, '_, S> {
    pub(crate) fn report(
        &mut self,
        actor: Actor,
        id: ConversationId,
        account: AccountId,
        (seqs, copies): (&[Seq], &[Copied]),
        (reason, comment): (ReportReason, String),
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let partition = self.tx.partition();
        let head = self.tx.find_conversation(id)?.map_or(Seq(0), |row| row.head);
        let Some(member) = self.tx.find_member(id, actor.account)?.cloned() else {
            return Ok(failed(ErrorCode::NotFound));
        };
        // Also the messages of a blocked account can be reported: another device may have them.
        let exists = |seq: &Seq| *seq > Seq(0) && *seq <= head && (member.was_present(*seq) || member.may_see(*seq));
        if seqs.len() > limits::REPORTED_EVENTS || comment.len() > limits::REPORT_COMMENT || !seqs.iter().all(exists) {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        let events = seqs.iter().map(|seq| self.evidence(id, &member, *seq, copies));
        let mut events = events.collect::<Result<Vec<_>, ReadError>>()?;
        if events.iter().map(Vec::len).sum::<usize>() > REPORTED_BYTES {
            return Ok(failed(ErrorCode::LimitExceeded));
        }
        if self.tx.version() >= WITH_READABLE_POSTS {
            events.extend(self.last_edits(id, &member, seqs)?);
        }
        let report = ReportRow {
            reporter: actor.account,
            account,
            conversation: id,
            time_ms: self.tx.time_ms(),
            reason,
            comment,
            events,
            closed: false,
        };
        Files::new(self.tx).hold(id, &report.files())?;
        Files::new(self.tx).change_used(report.reporter, report.own_bytes(), u64::saturating_add)?;
        let number = self.tx.next_change_id(id);
        self.tx.append_row(keys::report(partition, number), report.encode(self.tx.version()));
        if self.tx.version() >= WITH_OVERSIGHT
            && let Some(backend) = self.tx.conversation(id)?.backend()
        {
            self.tx.list_event(backend, EventPointerRow { id: number, conversation: id, seq: Seq(0) })?;
        }
        Ok(ConversationOutcome::Done)
    }

    /// Returns an event for a report. A copy replaces only content that the server cannot read.
    fn evidence(
        &self,
        id: ConversationId,
        reporter: &MemberRow,
        seq: Seq,
        copies: &[Copied],
    ) -> Result<Vec<u8>, ReadError> {
        let row = self.tx.event(id, seq)?;
        if self.tx.has_journal() && read::message_of(&row.body()).is_some_and(|message| !reporter.was_present(message))
        {
            return Ok(read::shown_to(reporter, row.body()).to_vec());
        }
        if let Some((_, content_type, body)) = copies.iter().find(|copy| copy.0 == seq).cloned() {
            let event = decoded(&row)?;
            if event.content_type == ContentType::Mls {
                let copy = Event { message_id: MessageId(0), content_type, crypto_epoch: 0, body, ..event };
                return Ok(copy.encode_body());
            }
        }
        Ok(row.body().to_vec())
    }

    /// Returns the last edits of these messages, because the reporter sees their texts.
    fn last_edits(&self, id: ConversationId, reporter: &MemberRow, seqs: &[Seq]) -> Result<Vec<Vec<u8>>, ReadError> {
        let mut edits = Vec::new();
        let mut room = REPORTED_BYTES;
        for seq in seqs {
            let Some(last) = self.tx.last_edit(id, *seq)? else { continue };
            if seqs.contains(&last) || !(reporter.was_present(last) || reporter.may_see(last)) {
                continue;
            }
            let edit = self.tx.event(id, last)?;
            if edit.body().len() <= room && content::text(&decoded(&edit)?).is_some() {
                room -= edit.body().len();
                edits.push(edit.body().to_vec());
            }
        }
        Ok(edits)
    }

    /// Removes the evidence of a report.
    pub(crate) fn close_report(&mut self, number: MessageId) -> Result<ConversationOutcome, ReadError> {
        let key = keys::report(self.tx.partition(), number);
        let Some(row) = self.tx.appended_row(&key)? else { return Ok(failed(ErrorCode::NotFound)) };
        let open = ReportRow::decode(&row)?;
        Files::new(self.tx).release(open.conversation, &open.files())?;
        Files::new(self.tx).change_used(open.reporter, open.own_bytes(), u64::saturating_sub)?;
        let report = ReportRow { comment: String::new(), events: Vec::new(), closed: true, ..open };
        self.tx.append_row(key, report.encode(self.tx.version()));
        Ok(ConversationOutcome::Done)
    }

    pub(crate) fn set_privacy(
        &mut self,
        actor: Actor,
        presence: Audience,
        activity: bool,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        self.put_privacy(actor.account, PrivacyRow { presence, activity });
        Ok(ConversationOutcome::Done)
    }

    /// Writes the privacy settings of an account, unless it has these.
    pub(crate) fn replace_privacy(&mut self, account: AccountId, privacy: PrivacyRow) -> Result<(), ReadError> {
        if self.tx.uncached(&keys::privacy(self.tx.partition(), account))? != Some(privacy) {
            self.put_privacy(account, privacy);
        }
        Ok(())
    }

    fn put_privacy(&mut self, account: AccountId, privacy: PrivacyRow) {
        self.tx.append_row(keys::privacy(self.tx.partition(), account), privacy.encode(self.tx.version()));
        self.tx.emit(Effect::Privacy { account, privacy });
    }
}
