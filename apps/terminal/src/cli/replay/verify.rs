//! Checks that all clients received the same conversation, and that it is the posted one.
//!
//! The [`Judge`] gets the lines in file order with their acknowledgements, and the log of each
//! client. It compares each log with the acknowledgements, with the file, and with the other logs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rove_protocol::ids::{AccountId, MessageId, Seq};
use sha2::{Digest, Sha256};

/// Findings that are described for each conversation. One lost event causes a finding for each
/// client. The first findings are enough to see the fault, and the tallies count all of them.
const FINDINGS_KEPT: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PostedLine {
    /// The number of the line in the file.
    pub number: usize,
    pub author: AccountId,
    pub body: Vec<u8>,
    /// `None` if the server has not answered.
    pub acknowledged: Option<Acknowledged>,
}

/// The position and the id of a post in its acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acknowledged {
    pub seq: Seq,
    pub message_id: MessageId,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    pub seq: Seq,
    pub message_id: MessageId,
    pub author: AccountId,
    /// Whether the event is a message. Other events do not come from a line.
    pub message: bool,
    pub body: Vec<u8>,
}

/// The number of errors of each kind. All are zero if the replay succeeded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize)]
pub struct Tally {
    /// Lines without an acknowledgement, and events that are missing in a client.
    pub lost: u64,
    /// Events that a client has twice, and messages that are in a log more often than they were
    /// posted.
    pub doubled: u64,
    /// Events at a wrong position in one client, or in a different order than in the file.
    pub out_of_order: u64,
    /// Events with another id, author or body than the posted line, or than in another client.
    pub altered: u64,
}

impl Tally {
    pub fn is_clean(&self) -> bool {
        *self == Self::default()
    }
}

impl std::ops::AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.lost += other.lost;
        self.doubled += other.doubled;
        self.out_of_order += other.out_of_order;
        self.altered += other.altered;
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "lost {}, duplicated {}, out of order {}, altered {}",
            self.lost, self.doubled, self.out_of_order, self.altered
        )
    }
}

/// The result for one conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdict {
    pub tally: Tally,
    /// The first errors, in words.
    pub findings: Vec<String>,
    /// SHA-256 of the seq, message id, author and body of all events. `None` if the clients differ.
    pub digest: Option<[u8; 32]>,
    /// The number of events in the stores of all clients.
    pub deliveries: u64,
    pub clients: u64,
}

/// Checks the logs of one conversation.
#[derive(Debug)]
pub struct Judge {
    from: Seq,
    head: Seq,
    lines: Vec<PostedLine>,
    /// Indexes into `lines`, from the acknowledgements.
    by_seq: BTreeMap<Seq, usize>,
    by_id: BTreeMap<MessageId, Seq>,
    /// The number of unacknowledged lines by author and body. A log may contain them or not.
    unanswered: BTreeMap<(AccountId, Vec<u8>), u64>,
    /// For seqs without an acknowledged line: the event that the first client has there.
    agreed: BTreeMap<Seq, Held>,
    digests: BTreeSet<[u8; 32]>,
    verdict: Verdict,
}

impl Judge {
    /// Each client must have the events `from` to `head`. The lines are in file order.
    pub fn new(from: Seq, head: Seq, lines: Vec<PostedLine>) -> Self {
        let mut judge = Self {
            from,
            head,
            lines: Vec::new(),
            by_seq: BTreeMap::new(),
            by_id: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            agreed: BTreeMap::new(),
            digests: BTreeSet::new(),
            verdict: Verdict::default(),
        };
        judge.judge_acknowledgements(&lines);
        judge.lines = lines;
        judge
    }

    /// Checks the acknowledgements: each line has one, no two lines have the same seq, and the seqs
    /// of an author increase in file order.
    fn judge_acknowledgements(&mut self, lines: &[PostedLine]) {
        let mut last: BTreeMap<AccountId, Acknowledged> = BTreeMap::new();
        for (index, line) in lines.iter().enumerate() {
            let number = line.number;
            let Some(acknowledged) = line.acknowledged else {
                self.find(|tally| tally.lost += 1, || format!("line {number} was never acknowledged"));
                *self.unanswered.entry((line.author, line.body.clone())).or_default() += 1;
                continue;
            };
            let seq = acknowledged.seq;
            if let Some(earlier) = self.by_seq.insert(seq, index) {
                let other = lines[earlier].number;
                self.find(
                    |tally| tally.lost += 1,
                    || format!("lines {other} and {number} were both acknowledged at seq {seq}"),
                );
            }
            self.by_id.insert(acknowledged.message_id, seq);
            if let Some(before) = last.insert(line.author, acknowledged)
                && (before.seq >= seq || before.message_id >= acknowledged.message_id)
            {
                self.find(
                    |tally| tally.out_of_order += 1,
                    || format!("line {number} has seq {seq}; an earlier line of its nick has seq {}", before.seq),
                );
            }
            if seq > self.head {
                let head = self.head;
                self.find(
                    |tally| tally.altered += 1,
                    || format!("line {number} has seq {seq}, but the log ends at seq {head}"),
                );
            }
        }
    }

    /// Checks the log of one client, in the order of the client's store.
    pub fn client(&mut self, name: &str, log: &[Held]) {
        self.verdict.clients += 1;
        self.verdict.deliveries += log.len() as u64;
        let mut seen: BTreeSet<Seq> = BTreeSet::new();
        let mut unanswered = self.unanswered.clone();
        let mut highest = Seq(0);
        let mut hash = Sha256::new();
        for held in log {
            let seq = held.seq;
            if !seen.insert(seq) {
                self.find(|tally| tally.doubled += 1, || format!("{name} has seq {seq} twice"));
                continue;
            }
            if seq < highest {
                self.find(|tally| tally.out_of_order += 1, || format!("{name} has seq {seq} after seq {highest}"));
            }
            highest = highest.max(seq);
            self.judge_event(name, held, &mut unanswered);
            if seq >= self.from && seq <= self.head {
                feed(&mut hash, held);
            }
        }
        let mut required = self.from;
        while required <= self.head {
            if !seen.contains(&required) {
                self.find(|tally| tally.lost += 1, || format!("{name} does not have seq {required}"));
            }
            required = required.next();
        }
        self.digests.insert(hash.finalize().into());
    }

    /// Compares an event with the line that was acknowledged at this seq. Without such a line,
    /// compares it with the other clients.
    fn judge_event(&mut self, name: &str, held: &Held, unanswered: &mut BTreeMap<(AccountId, Vec<u8>), u64>) {
        let seq = held.seq;
        if let Some(line) = self.by_seq.get(&seq).map(|index| &self.lines[*index]) {
            let number = line.number;
            let named = line.acknowledged.is_some_and(|acknowledged| acknowledged.message_id == held.message_id);
            if named && line.author == held.author && line.body == held.body && held.message {
                return;
            }
            if !named && let Some(place) = self.by_id.get(&held.message_id).copied() {
                return self.find(
                    |tally| tally.out_of_order += 1,
                    || format!("{name} has the message of seq {place} at seq {seq}"),
                );
            }
            return self.find(
                |tally| tally.altered += 1,
                || format!("{name} has another event than line {number} at seq {seq}"),
            );
        }
        if held.message && !Self::is_unanswered(held, unanswered) {
            let posted = self.lines.iter().any(|line| line.author == held.author && line.body == held.body);
            if posted {
                self.find(
                    |tally| tally.doubled += 1,
                    || format!("{name} has a duplicate of a posted line at seq {seq}"),
                );
            } else {
                self.find(
                    |tally| tally.altered += 1,
                    || format!("{name} has a message at seq {seq} that was not posted"),
                );
            }
            return;
        }
        match self.agreed.get(&seq) {
            None => {
                self.agreed.insert(seq, held.clone());
            }
            Some(first) if first == held => {}
            Some(_) => self.find(
                |tally| tally.altered += 1,
                || format!("{name} has another event at seq {seq} than other clients"),
            ),
        }
    }

    /// Returns whether the event is an unacknowledged line. Each of these may appear once.
    fn is_unanswered(held: &Held, unanswered: &mut BTreeMap<(AccountId, Vec<u8>), u64>) -> bool {
        match unanswered.get_mut(&(held.author, held.body.clone())) {
            Some(left) if *left > 0 => {
                *left -= 1;
                true
            }
            _ => false,
        }
    }

    fn find(&mut self, count: impl FnOnce(&mut Tally), describe: impl FnOnce() -> String) {
        count(&mut self.verdict.tally);
        if self.verdict.findings.len() < FINDINGS_KEPT {
            self.verdict.findings.push(describe());
        }
    }

    /// Returns the result after all clients were checked.
    pub fn finish(mut self) -> Verdict {
        if self.digests.len() == 1 {
            self.verdict.digest = self.digests.first().copied();
        } else if self.digests.len() > 1 && self.verdict.tally.is_clean() {
            // This cannot happen: each difference between two logs is a finding above. If it does,
            // the replay must fail.
            self.find(|tally| tally.altered += 1, || "the clients have different logs".to_owned());
        }
        self.verdict
    }
}

/// Adds an event to a digest. The length of the body separates it from the next event.
fn feed(hash: &mut Sha256, held: &Held) {
    hash.update(held.seq.0.to_be_bytes());
    hash.update(held.message_id.0.to_be_bytes());
    hash.update(held.author.0.to_be_bytes());
    hash.update((held.body.len() as u64).to_be_bytes());
    hash.update(&held.body);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a good conversation. Seq 1 creates it. Lines 1 to 6 follow, by two authors, and some
    /// have the same text.
    fn scene() -> (Vec<PostedLine>, Vec<Held>) {
        let texts = [(7, "hello"), (8, "yes"), (7, "yes"), (7, "ok"), (8, "yes"), (7, "ok")];
        let mut lines = Vec::new();
        let mut log = vec![held(1, 7, "created", false)];
        for (number, (author, text)) in (1_u64..).zip(texts) {
            let event = held(number + 1, author, text, true);
            lines.push(PostedLine {
                number: usize::try_from(number).unwrap(),
                author: event.author,
                body: event.body.clone(),
                acknowledged: Some(Acknowledged { seq: event.seq, message_id: event.message_id }),
            });
            log.push(event);
        }
        (lines, log)
    }

    fn held(seq: u64, author: u64, text: &str, message: bool) -> Held {
        Held {
            seq: Seq(seq),
            message_id: MessageId(seq * 1_000),
            author: AccountId(author),
            message,
            body: text.as_bytes().to_vec(),
        }
    }

    fn judge(lines: Vec<PostedLine>, logs: &[Vec<Held>]) -> Verdict {
        let mut judge = Judge::new(Seq(1), Seq(7), lines);
        for (number, log) in logs.iter().enumerate() {
            judge.client(&format!("client {number}"), log);
        }
        judge.finish()
    }

    /// Compares a good log with one that `spoil` has changed.
    fn spoilt(spoil: impl FnOnce(&mut Vec<Held>)) -> Tally {
        let (lines, log) = scene();
        let mut bad = log.clone();
        spoil(&mut bad);
        let verdict = judge(lines, &[log, bad]);
        assert!(!verdict.findings.is_empty());
        verdict.tally
    }

    #[test]
    fn equal_logs_are_clean_and_have_a_digest() {
        let (lines, log) = scene();
        let verdict = judge(lines, &[log.clone(), log.clone(), log]);
        assert!(verdict.tally.is_clean(), "{:?}", verdict.findings);
        assert!(verdict.digest.is_some());
        assert_eq!((verdict.deliveries, verdict.clients), (21, 3));
    }

    #[test]
    fn a_lost_event_is_found() {
        for index in 0..7 {
            assert_eq!(spoilt(|log| drop(log.remove(index))), Tally { lost: 1, ..Tally::default() }, "{index}");
        }
    }

    #[test]
    fn a_duplicate_event_is_found() {
        let twice = |log: &mut Vec<Held>| log.insert(4, log[3].clone());
        assert_eq!(spoilt(twice), Tally { doubled: 1, ..Tally::default() });
    }

    #[test]
    fn two_swapped_events_are_found() {
        assert_eq!(spoilt(|log| log.swap(3, 4)), Tally { out_of_order: 1, ..Tally::default() });
    }

    #[test]
    fn two_swapped_seqs_are_found() {
        let renumbered = |log: &mut Vec<Held>| {
            log.swap(3, 4);
            (log[3].seq, log[4].seq) = (log[4].seq, log[3].seq);
        };
        assert_eq!(spoilt(renumbered), Tally { out_of_order: 2, ..Tally::default() });
    }

    #[test]
    fn an_altered_body_author_id_or_kind_is_found() {
        let altered = Tally { altered: 1, ..Tally::default() };
        assert_eq!(spoilt(|log| log[4].body = b"no".to_vec()), altered);
        assert_eq!(spoilt(|log| log[4].author = AccountId(8)), altered);
        assert_eq!(spoilt(|log| log[4].message_id = MessageId(9)), altered);
        assert_eq!(spoilt(|log| log[4].message = false), altered);
        assert_eq!(spoilt(|log| log[0].body = b"another".to_vec()), altered);
    }

    #[test]
    fn a_duplicate_line_in_all_logs_is_found() {
        let (lines, mut log) = scene();
        log.push(Held { seq: Seq(8), message_id: MessageId(8_000), ..log[6].clone() });
        let mut judge = Judge::new(Seq(1), Seq(8), lines);
        judge.client("a", &log);
        assert_eq!(judge.finish().tally, Tally { doubled: 1, ..Tally::default() });
    }

    #[test]
    fn a_message_that_was_not_posted_is_found() {
        let (lines, mut log) = scene();
        log.push(held(8, 7, "psst", true));
        let mut judge = Judge::new(Seq(1), Seq(8), lines);
        judge.client("a", &log);
        assert_eq!(judge.finish().tally, Tally { altered: 1, ..Tally::default() });
    }

    #[test]
    fn a_wrong_order_is_found_even_if_all_logs_agree() {
        let (mut lines, log) = scene();
        // Swap lines 3 and 4 in the log. Both have the same author.
        let third = lines[2].body.clone();
        let fourth = lines[3].body.clone();
        let acknowledged = lines[2].acknowledged;
        lines[2] = PostedLine { body: third, acknowledged: lines[3].acknowledged, ..lines[2].clone() };
        lines[3] = PostedLine { body: fourth, acknowledged, ..lines[3].clone() };
        let mut swapped = log;
        (swapped[3].body, swapped[4].body) = (swapped[4].body.clone(), swapped[3].body.clone());
        let tally = judge(lines, &[swapped.clone(), swapped]).tally;
        assert_eq!(tally, Tally { out_of_order: 1, ..Tally::default() });
    }

    #[test]
    fn an_acknowledgement_with_a_wrong_seq_is_found() {
        let (mut lines, log) = scene();
        lines[5].acknowledged = Some(Acknowledged { seq: Seq(6), message_id: MessageId(6_000) });
        let tally = judge(lines, &[log]).tally;
        assert!(tally.lost == 1 && !tally.is_clean(), "{tally}");
    }

    #[test]
    fn an_acknowledged_line_that_no_client_has_is_found() {
        let (lines, mut log) = scene();
        log.pop();
        assert_eq!(judge(lines, &[log.clone(), log]).tally, Tally { lost: 2, ..Tally::default() });
    }

    #[test]
    fn an_unacknowledged_line_counts_as_lost_once() {
        let (mut lines, log) = scene();
        lines[5].acknowledged = None;
        let with = judge(lines.clone(), &[log.clone(), log.clone()]);
        assert_eq!(with.tally, Tally { lost: 1, ..Tally::default() }, "{:?}", with.findings);
        let mut judge = Judge::new(Seq(1), Seq(6), lines);
        judge.client("a", &log[..6]);
        assert_eq!(judge.finish().tally, Tally { lost: 1, ..Tally::default() });
    }

    #[test]
    fn late_members_may_lack_earlier_events_only() {
        let (lines, log) = scene();
        let mut judge = Judge::new(Seq(2), Seq(7), lines);
        judge.client("early", &log);
        judge.client("late", &log[1..]);
        let verdict = judge.finish();
        assert!(verdict.tally.is_clean() && verdict.digest.is_some(), "{:?}", verdict.findings);
    }

    #[test]
    fn the_tally_counts_all_errors_beyond_the_kept_findings() {
        let (lines, log) = scene();
        let verdict = judge(lines, &vec![log[..1].to_vec(); 9]);
        assert_eq!(verdict.tally.lost, 54);
        assert_eq!(verdict.findings.len(), FINDINGS_KEPT);
    }
}
