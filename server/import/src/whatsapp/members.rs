//! Follows the members of a chat, because a former member must not read later messages.
//!
//! Any known sign of a departure ends a membership. Only a message or a clear notice begins one. A
//! notice that is not understood changes nothing: most are about an admin who is still there.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use jiff::civil::DateTime;

use super::names::Names;
use super::phrases::{self, CAME, LEFT, RENUMBERED, readings};
use crate::PersonId;
use crate::model::Channel;

/// Bytes of a notice that are read. 64 KiB hold the names of a full group of 1,024.
const NOTICE: usize = 64 * 1024;
/// Clocks go back by at most an hour. An older line may be pasted from another chat.
pub(super) const JITTER: SignedDuration = SignedDuration::from_hours(1);

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Present,
    Left,
    /// The line that may be a departure.
    Doubted(u64),
}

#[derive(Default)]
pub(super) struct Members {
    names: Names,
    /// Each state with its beginning.
    states: BTreeMap<PersonId, (State, DateTime)>,
    /// The number that a person had before each new one.
    old_numbers: BTreeMap<PersonId, PersonId>,
    /// The time and the author of the newest message.
    newest: (DateTime, PersonId),
    /// The chat has a notice that only groups have.
    pub(super) is_group: bool,
    /// The line in which the owner of the phone has left.
    pub(super) owner_left: Option<u64>,
    /// The number of notices that were not understood, and the line of the first.
    pub(super) unknown: Option<(u64, u64)>,
    /// The people who wrote nothing after such a notice named them, each with its line.
    unclear: BTreeMap<PersonId, u64>,
}

pub(super) struct Notice<'a> {
    pub(super) text: &'a str,
    pub(super) line: u64,
    pub(super) time: DateTime,
    /// `false` if a person may have typed the text.
    pub(super) is_sure: bool,
}

impl Members {
    pub(super) fn new(names: Names) -> Self {
        Self { names, ..Self::default() }
    }

    /// Notes a message. Returns `false` if it is too old to show that its author is a member.
    pub(super) fn wrote(&mut self, author: &PersonId, time: DateTime, line: u64) -> bool {
        match self.states.get(author) {
            Some((State::Present, _)) => {}
            Some((_, since)) if time < *since => return false,
            _ if self.newest.0.duration_since(time) > JITTER => {
                self.states.insert(author.clone(), (State::Doubted(line), time));
                return false;
            }
            _ => drop(self.states.insert(author.clone(), (State::Present, time))),
        }
        self.unclear.remove(author);
        if time >= self.newest.0 {
            self.newest = (time, author.clone());
        }
        true
    }

    /// Follows a notice. Returns `false` if it is not understood.
    pub(super) fn notice(&mut self, notice: &Notice<'_>) -> bool {
        let notice = &Notice { text: rove_text::cut(notice.text, NOTICE), ..*notice };
        self.is_group |= notice.is_sure && phrases::is_about_group(notice.text);
        let is_understood = match self.departure(notice) {
            Some(is_clear) => is_clear,
            None => self.arrival(notice) || self.new_number(notice) || phrases::is_known(notice.text),
        };
        if !is_understood {
            self.unknown.get_or_insert((0, notice.line)).0 += 1;
            let named = self.names.within(notice.text, |before, _| !phrases::ends_in_quote(before));
            self.unclear.extend(named.into_iter().map(|id| (id, notice.line)));
        }
        is_understood
    }

    /// Returns the members who may have left in a notice that is not understood, with its line.
    pub(super) fn unclear(&self) -> impl Iterator<Item = (&PersonId, &u64)> {
        self.unclear.iter().filter(|(id, _)| matches!(self.states.get(*id), Some((State::Present, _))))
    }

    /// Follows a notice that reads like a departure, and returns whether it says who has left.
    /// Returns `None` for other notices.
    pub(super) fn departure(&mut self, notice: &Notice<'_>) -> Option<bool> {
        let mut has_clear_reading = None;
        for (_, names) in readings(rove_text::cut(notice.text, NOTICE), LEFT) {
            let list = self.names.list(names);
            let mut is_clear = !list.has_unnamed;
            self.is_group |= notice.is_sure && !list.sure.is_empty();
            self.end(list.sure, notice.is_sure, notice);
            self.end(list.possible, false, notice);
            // `Ada removed Ben as admin` is no departure.
            if !phrases::is_harmless(notice.text) {
                for other in list.rest {
                    // `Ben Lind` is not Ben, but `Ben from the group` is.
                    let is_whole = |before: &str, after: &str| {
                        let beside = [before.split_whitespace().next_back(), after.split_whitespace().next()];
                        !beside.iter().flatten().any(|word| word.starts_with(char::is_uppercase))
                    };
                    let named = self.names.within(other, is_whole);
                    if phrases::ends_in_group(other) {
                        self.end(named, false, notice);
                    } else {
                        // `Ada removed Ben's message` has the words of a departure too.
                        is_clear &= named.is_empty();
                    }
                    if phrases::is_owner(other) {
                        self.owner_left = Some(notice.line);
                    } else if notice.is_sure {
                        // An earlier export may have made this person a member.
                        self.end(vec![self.names.id(other.trim_end_matches('.'))], true, notice);
                    }
                }
            }
            has_clear_reading = has_clear_reading.max(Some(is_clear));
        }
        has_clear_reading
    }

    fn arrival(&mut self, notice: &Notice<'_>) -> bool {
        let readings = readings(notice.text, CAME);
        for (_, names) in &readings {
            let list = self.names.list(names);
            // With an unknown part, the whole may be the name of somebody else.
            let is_clear = notice.is_sure && list.rest.is_empty() && !phrases::is_harmless(notice.text);
            let others: Vec<_> = list.rest.iter().map(|name| self.names.id(name.trim_end_matches('.'))).collect();
            self.owner_left.take_if(|_| list.rest.iter().any(|name| phrases::is_owner(name)));
            for (ids, is_clear) in [(list.sure, is_clear), (list.possible, false), (others, notice.is_sure)] {
                for id in ids {
                    if let Some((state, since)) = self.states.get_mut(&id).filter(|it| it.0 != State::Present) {
                        *state = if is_clear && notice.time >= *since {
                            State::Present
                        } else {
                            State::Doubted(notice.line)
                        };
                    }
                }
            }
        }
        !readings.is_empty()
    }

    fn new_number(&mut self, notice: &Notice<'_>) -> bool {
        let [(old, new)] = readings(notice.text, RENUMBERED)[..] else { return false };
        if !new.starts_with('+') {
            return false;
        }
        let Some(old) = self.names.find(old) else { return false };
        let new = self.names.add(new.trim_end_matches('.'));
        let replaced = self.old_numbers.insert(new, old.clone()).filter(|other| *other != old);
        self.end(replaced.into_iter().collect(), false, notice);
        true
    }

    /// Ends the membership of people, also under their old numbers.
    fn end(&mut self, mut people: Vec<PersonId>, is_sure: bool, notice: &Notice<'_>) {
        let is_sure = is_sure && self.newest.0.duration_since(notice.time) <= JITTER;
        while let Some(id) = people.pop() {
            people.extend(self.old_numbers.remove(&id));
            if is_sure || matches!(self.states.get(&id), Some((State::Present, _))) {
                let state = if is_sure { State::Left } else { State::Doubted(notice.line) };
                self.states.insert(id, (state, notice.time));
            }
        }
    }

    pub(super) fn finish(self, is_author: impl Fn(&PersonId) -> bool, channel: &mut Channel) {
        for (id, (state, _)) in self.states {
            match state {
                State::Present => channel.members.extend(Some(id).filter(&is_author)),
                State::Left => drop(channel.former.insert(id)),
                State::Doubted(line) => drop(channel.doubted.insert(id, line)),
            }
        }
        // A group needs a member, and the last author has seen all messages.
        if channel.members.is_empty() && channel.doubted.remove(&self.newest.1).is_some() {
            channel.members.insert(self.newest.1);
        }
    }
}
