//! Decides whether a chat of an export is the one in a conversation. This module does no I/O.
//!
//! A title proves nothing, and neither does one shared author or one equal message: the owner of
//! the phone is in all its chats, and can send one text to several.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use rove_import::PersonId;
use rove_protocol::ids::{AccountId, WriterId};
use rove_server_api::admin::import::earlier::Stored;

/// Android states no seconds, so times are compared in minutes.
const MINUTE_MS: u64 = 60_000;
/// Ten equal messages identify a chat, even if all authors have new names.
const MANY: usize = 10;
/// One message in 50 may be of an author whom only one side has: people delete messages.
const STRAYS: usize = 50;

/// A message of the export, in the terms of [`Stored`].
pub(super) struct Exported {
    pub(super) writer: WriterId,
    pub(super) author: PersonId,
    pub(super) time_ms: u64,
    pub(super) digest: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The conversation has this chat, and no other.
    Same,
    /// The conversation has messages of this chat, and those of another.
    Mixed,
    /// One ends before the other begins, so the messages say nothing.
    Disjoint,
    /// The same texts have times that differ by these minutes.
    Shifted(u64),
    Other,
}

pub(super) struct Comparison {
    pub(super) verdict: Verdict,
    /// The positions of the export's messages that the conversation has, with their authors there.
    pub(super) found: BTreeMap<usize, AccountId>,
    /// The messages of the export whose ids do not tell whether the conversation has them.
    pub(super) conflicts: BTreeMap<usize, Conflict>,
}

/// An id is a position in a minute. A deletion on the phone changes the positions after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Conflict {
    /// The conversation has the message under another id.
    Moved,
    /// The message is new, but its id is in use.
    New,
    /// The id is in use, and the message may be an edited or erased one.
    Unclear,
}

/// `accounts` has the people of the export whom earlier imports know. `members` has the accounts
/// that are or may have been in the conversation.
pub(super) fn compare(
    export: &[Exported],
    stored: &[Stored],
    accounts: &BTreeMap<PersonId, AccountId>,
    members: &BTreeSet<AccountId>,
) -> Comparison {
    let by_writer: HashMap<_, _> = stored.iter().map(|one| (one.writer, one)).collect();
    let agreement = |(index, one): (usize, &Exported)| {
        let other = by_writer.get(&one.writer)?;
        let has_author = accounts.get(&one.author) == Some(&other.author);
        one.digest.zip(other.digest).map_or(has_author, |(one, other)| one == other).then_some((index, *other))
    };
    let mut pairs: BTreeMap<_, _> = export.iter().enumerate().filter_map(agreement).collect();
    let mut conflicts = pair_moved(export, stored, accounts, &mut pairs);
    let mut found: BTreeMap<_, _> = pairs.iter().map(|(index, other)| (*index, other.author)).collect();
    let equal: HashSet<_> = pairs.values().map(|other| other.writer).collect();
    let sides = Sides { export, stored, by_writer: &by_writer, accounts, members, found: &found, equal: &equal };
    let verdict = sides.verdict();
    found.retain(|_, _| [Verdict::Same, Verdict::Mixed].contains(&verdict));
    for conflict in conflicts.values_mut().filter(|one| **one == Conflict::New && verdict != Verdict::Same) {
        *conflict = Conflict::Unclear;
    }
    Comparison { verdict, found, conflicts }
}

/// Adds the messages to `pairs` that have moved within their minute, and returns all conflicts.
fn pair_moved<'a>(
    export: &[Exported],
    stored: &'a [Stored],
    accounts: &BTreeMap<PersonId, AccountId>,
    pairs: &mut BTreeMap<usize, &'a Stored>,
) -> BTreeMap<usize, Conflict> {
    let paired: HashSet<_> = pairs.values().map(|other| other.writer).collect();
    let mut unpaired = HashMap::<u64, Vec<&Stored>>::new();
    for other in stored.iter().filter(|other| !paired.contains(&other.writer)) {
        unpaired.entry(other.time_ms / MINUTE_MS).or_default().push(other);
    }
    let has_author = |one: &Exported, other: &Stored| accounts.get(&one.author) == Some(&other.author);
    let open: Vec<_> = export.iter().enumerate().filter(|(index, _)| !pairs.contains_key(index)).collect();
    let mut conflicts = BTreeMap::new();
    for &(index, one) in open.iter().filter(|(_, one)| one.digest.is_some()) {
        if let Some(others) = unpaired.get_mut(&(one.time_ms / MINUTE_MS))
            && let Some(at) = others.iter().position(|other| other.digest == one.digest && has_author(one, other))
        {
            pairs.insert(index, others.remove(at));
            conflicts.insert(index, Conflict::Moved);
        }
    }
    let minutes: HashMap<_, _> = stored.iter().map(|other| (other.writer, other.time_ms / MINUTE_MS)).collect();
    let ours: BTreeSet<_> = accounts.values().collect();
    for (index, one) in open {
        let Some(minute) = minutes.get(&one.writer) else { continue };
        // An author whom the export lacks may be a renamed contact.
        let may_be_it =
            |other: &&Stored| other.digest.is_none() || has_author(one, other) || !ours.contains(&other.author);
        // `--append-late` stores messages with another time.
        let is_unclear =
            *minute != one.time_ms / MINUTE_MS || unpaired.get(minute).into_iter().flatten().any(may_be_it);
        conflicts.entry(index).or_insert(if is_unclear { Conflict::Unclear } else { Conflict::New });
    }
    conflicts
}

struct Sides<'a> {
    export: &'a [Exported],
    stored: &'a [Stored],
    by_writer: &'a HashMap<WriterId, &'a Stored>,
    accounts: &'a BTreeMap<PersonId, AccountId>,
    members: &'a BTreeSet<AccountId>,
    found: &'a BTreeMap<usize, AccountId>,
    /// The ids that the found messages have in the conversation.
    equal: &'a HashSet<WriterId>,
}

impl Sides<'_> {
    fn verdict(&self) -> Verdict {
        let Self { export, stored, accounts, found, equal, .. } = *self;
        let Some(first) = export.first().zip(stored.first()) else { return Verdict::Disjoint };
        let Some(last) = export.last().zip(stored.last()) else { return Verdict::Disjoint };
        // Without its last minute, in which one export may have been made.
        let shared = first.0.time_ms.max(first.1.time_ms) / MINUTE_MS..last.0.time_ms.min(last.1.time_ms) / MINUTE_MS;
        let is_witness =
            |(index, author): &(&usize, &AccountId)| accounts.get(&export[**index].author) == Some(*author);
        let witnesses: BTreeSet<_> = found.iter().filter(is_witness).map(|(_, author)| author).collect();
        if let Some(minutes) = self.shift() {
            return Verdict::Shifted(minutes);
        } else if witnesses.is_empty() && found.len() < MANY {
            return if shared.start > shared.end { Verdict::Disjoint } else { Verdict::Other };
        }

        // The texts that only one side has, although both cover their time.
        let is_shared = |time_ms: u64| shared.contains(&(time_ms / MINUTE_MS));
        let writers: HashSet<_> = export.iter().map(|one| one.writer).collect();
        let is_missing = |(index, one): &(usize, &Exported)| {
            let is_covered = self.by_writer.get(&one.writer).map_or(is_shared(one.time_ms), |it| it.digest.is_some());
            is_covered && one.digest.is_some() && !found.contains_key(index)
        };
        let missing: Vec<_> = export.iter().enumerate().filter(is_missing).map(|(_, one)| one).collect();
        let others = stored.iter().filter(|one| one.digest.is_some() && !equal.contains(&one.writer));
        let (extra, beyond): (Vec<&Stored>, Vec<_>) =
            others.partition(|one| is_shared(one.time_ms) || writers.contains(&one.writer));

        // A renamed contact has equal messages under two names. If it also has others, it may be
        // two people who have both written "ok".
        let ours: BTreeSet<_> = accounts.values().collect();
        let is_member =
            |one: &Exported| accounts.get(&one.author).is_some_and(|account| self.members.contains(account));
        let strays = missing.iter().filter(|one| !is_member(one)).count()
            + extra.iter().filter(|one| !ours.contains(&one.author)).count();
        let agrees = missing.len().max(extra.len()) <= found.len() && strays * STRAYS <= found.len();
        let authors: BTreeSet<_> = found.values().chain(ours).collect();
        let has_other_chat = !beyond.is_empty() && beyond.iter().all(|one| !authors.contains(&one.author));
        if agrees && !has_other_chat {
            return Verdict::Same;
        }

        // An import of this chat has made all its authors members.
        let renamed: BTreeSet<_> = found.keys().map(|index| &export[*index].author).collect();
        let end = found.keys().next_back().copied().unwrap_or(0);
        let is_possible = export[..end].iter().all(|one| is_member(one) || renamed.contains(&one.author));
        let is_likely = witnesses.len() > 1 || equal.contains(&last.1.writer) || export.iter().all(is_member);
        if is_possible && is_likely { Verdict::Mixed } else { Verdict::Other }
    }

    /// Returns the distance of two time zones, if most texts have it.
    fn shift(&self) -> Option<u64> {
        let times: HashMap<_, _> =
            self.stored.iter().filter_map(|one| Some(((one.digest?, one.author), one.time_ms))).collect();
        let mut counts = BTreeMap::<u64, usize>::new();
        for one in self.export {
            let key = one.digest.zip(self.accounts.get(&one.author).copied());
            if let Some(time_ms) = key.and_then(|key| times.get(&key)) {
                *counts.entry((time_ms / MINUTE_MS).abs_diff(one.time_ms / MINUTE_MS)).or_default() += 1;
            }
        }
        counts.retain(|minutes, _| (1..24 * 60).contains(minutes) && minutes.is_multiple_of(15));
        let shifted: usize = counts.values().sum();
        let is_most = shifted > self.found.len().max(1) && 2 * shifted > times.len().min(self.export.len());
        if is_most { counts.into_iter().max_by_key(|(_, count)| *count).map(|(minutes, _)| minutes) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::super::planner::writer_of;
    use super::*;

    /// A message is its minute, its author and its text, as in `1Ax`. The text `_` is erased.
    fn chat(messages: &str) -> Vec<Stored> {
        let message = |word: &str| {
            let (minute, rest) = word.split_at(word.len() - 2);
            let [author, text] = [0, 1].map(|index| u64::from(rest.as_bytes()[index]));
            let time_ms = minute.parse::<u64>().unwrap() * MINUTE_MS;
            let digest = (!rest.ends_with('_')).then_some(text);
            Stored { writer: writer_of(minute, 0), author: AccountId(author), time_ms, digest }
        };
        messages.split(' ').map(message).collect()
    }

    #[test]
    fn a_chat_is_recognised_by_its_messages() {
        for (case, stored, export, verdict) in [
            ("a later export", "1Ax 2By", "1Ax 2By 3Cz", Verdict::Same),
            ("without its beginning", "1Ax 2By 3Az", "2By 3Az 4Bw", Verdict::Same),
            ("an edit and a deletion", "1Ax 2By 3Az 4Bw", "1Ax 2Bv 4Bw", Verdict::Same),
            ("a renamed contact", "1Ax 2By", "1Ax 2Cy 3Cz", Verdict::Same),
            ("after a purge", "1A_ 2B_", "1Ax 2By 3Az", Verdict::Same),
            ("equal words of other people", "1Ax 2By", "1Cx 2Dy", Verdict::Other),
            ("first texts to both", "1Tx 2Ty 3Az", "1Tx 2Ty 4Bw", Verdict::Other),
            ("a last text to both", "1Az 3Tx", "2Bw 3Tx", Verdict::Other),
            ("the same people", "1Ax 3By", "2Az 4Bw", Verdict::Other),
            ("another year", "1Ax 2By", "8Az 9Bw", Verdict::Disjoint),
            ("another zone", "1Ax 2By", "61Ax 62By", Verdict::Shifted(60)),
            ("the first of two merged chats", "1Ax 2By 5Cz 6Dw", "1Ax 2By 7Av", Verdict::Mixed),
            ("the second of them", "1Ax 2By 5Cz 6Dw", "1Cu 5Cz 6Dw", Verdict::Mixed),
            ("merged without an overlap", "1Ax 2By 5Cz 6Dw", "5Cz 6Dw 7Cv", Verdict::Mixed),
        ] {
            let stored = chat(stored);
            let export = chat(export);
            let accounts = export.iter().map(|one| (one.author.0.to_string(), one.author)).collect();
            let exported = |Stored { writer, author, time_ms, digest }| Exported {
                writer,
                author: author.0.to_string(),
                time_ms,
                digest,
            };
            let export: Vec<_> = export.into_iter().map(exported).collect();
            let members = stored.iter().map(|one| one.author).collect();
            assert_eq!(compare(&export, &stored, &accounts, &members).verdict, verdict, "{case}");
        }
    }
}
