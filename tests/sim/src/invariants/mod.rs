//! The invariants, one file each. An invariant examines the records in order. Some violations are
//! visible only at the end of the journal.

mod blocks;
mod checks;
mod commands_once;
mod effects_once;
mod heartbeats;
mod honest_reads;
mod i11_receipts;
mod i12_liveness;
mod i14_gates;
mod i15_time;
mod i16_lists;
mod i17_progress;
mod i1_acknowledged_posts_are_kept;
mod i2_posts_appear_once;
mod i3_one_order;
mod i4_real_time;
mod i5_contiguous_delivery;
mod i6_linearizable_reads;
mod i7_one_leader_one_log;
mod i8_same_state;
mod i9_refused_never_appears;
mod last_messages;
mod logs;
mod on_a_majority;
mod pages;
mod results;
mod same_rows;
mod sound;
mod three_copies;
mod voters_are_whole;

use crate::journal::Record;
pub(crate) use voters_are_whole::judge_holdings;

/// A rule that every journal must satisfy.
pub trait Invariant: Send {
    fn name(&self) -> &'static str;

    /// Examines the next record.
    ///
    /// # Errors
    /// If the record violates the invariant. The invariant gets no more records after that.
    fn observe(&mut self, at_us: u64, record: &Record) -> Result<(), String>;

    /// Examines the journal as a whole, after the last record.
    ///
    /// # Errors
    /// If the journal violates the invariant.
    fn finish(&mut self) -> Result<(), String> {
        Ok(())
    }
}

pub fn all() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(i1_acknowledged_posts_are_kept::Kept::default()),
        Box::new(i2_posts_appear_once::Once::default()),
        Box::new(i3_one_order::OneOrder::default()),
        Box::new(i4_real_time::RealTime::default()),
        Box::new(i5_contiguous_delivery::Contiguous::default()),
        Box::new(i6_linearizable_reads::Linearizable::default()),
        Box::new(i7_one_leader_one_log::OneLog::default()),
        Box::new(i8_same_state::SameState::default()),
        Box::new(i9_refused_never_appears::Refused::default()),
        Box::new(i11_receipts::Receipts::default()),
        Box::new(i12_liveness::Liveness::default()),
        Box::new(i14_gates::Gates::default()),
        Box::new(i15_time::Time::default()),
        Box::new(i16_lists::Lists),
        Box::new(i17_progress::Progress::default()),
        Box::new(on_a_majority::OnAMajority::default()),
        Box::new(commands_once::CommandsOnce::default()),
        Box::new(results::Results::default()),
        Box::new(pages::Pages::default()),
        Box::new(last_messages::LastMessages::default()),
        Box::new(blocks::Blocks::default()),
        Box::new(checks::Checks::default()),
        Box::new(heartbeats::Heartbeats),
        Box::new(same_rows::SameRows::default()),
        Box::new(three_copies::ThreeCopies::default()),
        Box::new(effects_once::EffectsOnce::default()),
        Box::new(honest_reads::HonestReads::default()),
        Box::new(voters_are_whole::VotersAreWhole),
        Box::new(sound::Sound),
    ]
}

/// Short journals for the tests of the invariants.
#[cfg(test)]
mod example {
    use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq, WriterId};

    use super::Invariant;
    use crate::journal::{ClientId, Logged, LoggedKind, Message, PostEnd, Record};

    pub(super) const TARGET: ConversationId = ConversationId([1; 16]);
    pub(super) const WRITER: WriterId = WriterId([2; 16]);
    pub(super) const MEMBER: AccountId = AccountId(1);
    pub(super) const AUTHOR: AccountId = AccountId(2);

    /// Returns a log, and a record after it. [`MEMBER`] joins at seq 2. The messages 1, 3 and 4
    /// mention it, and seq 5 edits message 3. Each digest is the seq.
    pub(super) fn with_log(record: Record) -> Vec<Record> {
        let logged = |seq, kind| {
            let event = Logged { kind, author: AUTHOR, mention: Some(MEMBER), digest: seq };
            Record::Logged { conversation: TARGET, seq: Seq(seq), event }
        };
        let joined = Record::Member { conversation: TARGET, seq: Seq(2), account: MEMBER, inside: true };
        let [first, third, fourth] = [1, 3, 4].map(|seq| logged(seq, LoggedKind::Message));
        vec![first, joined, third, fourth, logged(5, LoggedKind::Edit(Seq(3))), record]
    }

    pub(super) fn message(no: u64) -> Message {
        Message { author: AccountId(1), writer: WRITER, post_no: PostNo(no), digest: no * 100, time_ms: 0 }
    }

    pub(super) fn client(number: u64) -> Record {
        Record::Client { client: ClientId(number), account: AccountId(number), conversation: TARGET }
    }

    pub(super) fn sent(no: u64) -> Record {
        let client = ClientId(1);
        let conversation = TARGET;
        Record::PostSent { client, conversation, writer: WRITER, post_no: PostNo(no), digest: no * 100 }
    }

    pub(super) fn ended(no: u64, end: PostEnd) -> Record {
        Record::PostEnded { client: ClientId(1), conversation: TARGET, writer: WRITER, post_no: PostNo(no), end }
    }

    pub(super) fn posted(no: u64, seq: u64) -> Record {
        ended(no, PostEnd::Posted(Seq(seq)))
    }

    pub(super) fn arrived(seq: u64, message: Message) -> Record {
        Record::Arrived { client: ClientId(1), from: Seq(seq), to: Seq(seq), message: Some(message) }
    }

    /// Passes these records to the invariant, at seconds 0, 1, 2, …, and returns the first
    /// violation.
    pub(super) fn verdict(mut invariant: impl Invariant, records: &[Record]) -> Result<(), String> {
        for (second, record) in records.iter().enumerate() {
            invariant.observe(second as u64 * 1_000_000, record)?;
        }
        invariant.finish()
    }
}
