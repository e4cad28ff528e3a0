//! The people of a chat, whom the export knows only by names and phone numbers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use unicode_normalization::UnicodeNormalization as _;

use super::phrases::{SEPARATORS, is_count};
use crate::dates::{digit, is_invisible};
use crate::{Person, PersonId};

/// The parts of one name that look like a list, as in `Lind, Ada and Ben`. 8 is more than any has.
const PARTS: usize = 8;

/// Removes the marks of direction, and unifies the spaces and the Unicode form.
pub(super) fn cleaned(name: &str) -> String {
    let visible: String = name.chars().filter(|letter| !is_invisible(*letter)).nfc().collect();
    visible.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the name after `~`, which marks a name that is not from the address book.
fn self_chosen(name: &str) -> Option<&str> {
    name.strip_prefix('~').map(str::trim_start).filter(|rest| !rest.is_empty())
}

/// Returns the contact with a name or a phone number. The id must never change.
pub(super) fn contact(written: &str) -> (PersonId, Person) {
    let name = cleaned(written);
    let name = self_chosen(&name).unwrap_or(&name).to_owned();
    let digits: String = name.chars().filter_map(digit).filter_map(|value| char::from_digit(value, 10)).collect();
    let is_number = digits.len() >= 7 && name.chars().all(|sign| digit(sign).is_some() || "+ ()-‑.".contains(sign));
    if is_number {
        (digits.clone(), Person { username: digits, name })
    } else {
        (name.to_lowercase(), Person { username: name.clone(), name })
    }
}

#[derive(Default)]
pub(super) struct Names {
    /// The name of each person, without `~`.
    known: BTreeMap<PersonId, String>,
    /// The ids of contacts that several authors would get, such as `Ben` and `BEN`.
    shared: BTreeSet<PersonId>,
}

/// The people in a list such as `Ada, Ben and Cleo`.
#[derive(Default)]
pub(super) struct List<'a> {
    pub(super) sure: Vec<PersonId>,
    /// The list has these people in only one of its readings.
    pub(super) possible: Vec<PersonId>,
    /// The parts that are no known name.
    pub(super) rest: Vec<&'a str>,
    /// The list ends like `and 3 others`.
    pub(super) has_unnamed: bool,
}

impl Names {
    /// `authors` are [`cleaned`].
    pub(super) fn of(authors: &BTreeSet<String>) -> Self {
        let mut names = Self::default();
        let mut spellings = BTreeMap::new();
        for (id, person) in authors.iter().filter(|name| self_chosen(name).is_none()).map(|name| contact(name)) {
            if *spellings.entry(id.clone()).or_insert_with(|| person.username.clone()) != person.username {
                names.shared.insert(id);
            }
        }
        for author in authors {
            names.add(author);
        }
        names
    }

    pub(super) fn add(&mut self, written: &str) -> PersonId {
        let id = self.id(written);
        self.known.insert(id.clone(), contact(written).1.name);
        id
    }

    /// Returns the id for a name. It must never change.
    pub(super) fn id(&self, written: &str) -> PersonId {
        match contact(written) {
            (_, person) if self_chosen(&cleaned(written)).is_some() => format!("~{}", person.name),
            (id, person) if self.shared.contains(&id) => format!("'{}'", person.name),
            (id, _) => id,
        }
    }

    pub(super) fn find(&self, written: &str) -> Option<PersonId> {
        Some(self.id(written)).filter(|id| self.known.contains_key(id))
    }

    /// Reads a list. A name may itself contain a comma or "and".
    pub(super) fn list<'a>(&self, text: &'a str) -> List<'a> {
        let parts = parts(text);
        let mut found = Vec::<(Range<usize>, PersonId)>::new();
        for first in 0..parts.len() {
            for end in first + 1..=parts.len().min(first + PARTS) {
                let name = &text[parts[first].start..parts[end - 1].end];
                found.extend(self.find(name).or_else(|| self.find(name.strip_suffix('.')?)).map(|id| (first..end, id)));
            }
        }
        let mut covers = vec![0; parts.len()];
        found.iter().flat_map(|(span, _)| span.clone()).for_each(|part| covers[part] += 1);
        // A name is sure if one of its parts belongs to no other name.
        let (sure, others): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|(span, _)| covers[span.clone()].contains(&1));
        let taken: BTreeSet<_> = sure.iter().flat_map(|(span, _)| span.clone()).collect();
        let possible = others.into_iter().filter(|(span, _)| !span.clone().all(|part| taken.contains(&part)));
        let uncovered = parts.into_iter().zip(covers).filter(|(_, count)| *count == 0).map(|(part, _)| &text[part]);
        let (counts, rest): (Vec<_>, Vec<_>) = uncovered.partition(|part| is_count(part));
        List {
            possible: possible.map(|(_, id)| id).collect(),
            sure: sure.into_iter().map(|(_, id)| id).collect(),
            rest,
            has_unnamed: !counts.is_empty(),
        }
    }

    /// Returns the people whose names occur in a text of any language. `fits` gets the text before
    /// and after a name.
    pub(super) fn within(&self, text: &str, fits: impl Fn(&str, &str) -> bool) -> Vec<PersonId> {
        // Scripts without case join particles to a name, or have no spaces at all.
        let continues = |letter: char| letter.is_lowercase() || letter.is_uppercase() || letter.is_numeric();
        let occurs = |id: &str, name: &str| {
            text.match_indices(name).map(|(at, _)| (&text[..at], &text[at + name.len()..])).any(|(before, after)| {
                let is_other = before.trim_end().ends_with('~') && !id.starts_with('~');
                !is_other && !before.ends_with(continues) && !after.starts_with(continues) && fits(before, after)
            })
        };
        self.known.iter().filter(|(id, name)| !name.is_empty() && occurs(id, name)).map(|(id, _)| id.clone()).collect()
    }
}

/// Splits a list at each separator.
fn parts(text: &str) -> Vec<Range<usize>> {
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices([',', ' ']) {
        if let Some(separator) = SEPARATORS.iter().find(|separator| at >= start && text[at..].starts_with(**separator))
        {
            parts.push(start..at);
            start = at + separator.len();
        }
    }
    parts.push(start..text.len());
    parts
}
