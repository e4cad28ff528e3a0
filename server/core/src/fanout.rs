//! Decides which sessions receive an event, and in which form (decision "Fan-out").
//!
//! - Sessions that have the conversation open receive the event on its stream.
//! - Every session of an online member receives an entry for the conversation in its inbox. A newer
//!   entry replaces an older one that is not sent yet.
//!
//! The recipients are computed for each event: they are the members who are online. The smaller of
//! the two sets is searched in the larger one. So a group of 10,000 members with five online costs
//! five look-ups, and a direct conversation costs two, even on a node with 100,000 users.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::registry::StreamMode;

use crate::command::Actor;

/// A set of accounts with a known size.
pub trait Accounts {
    fn count(&self) -> usize;
    fn has(&self, account: AccountId) -> bool;
    /// Visits all accounts in ascending order.
    fn each(&self, visit: &mut dyn FnMut(AccountId));
}

impl Accounts for BTreeSet<AccountId> {
    fn count(&self) -> usize {
        self.len()
    }
    fn has(&self, account: AccountId) -> bool {
        self.contains(&account)
    }
    fn each(&self, visit: &mut dyn FnMut(AccountId)) {
        for account in self {
            visit(*account);
        }
    }
}

impl<V> Accounts for BTreeMap<AccountId, V> {
    fn count(&self) -> usize {
        self.len()
    }
    fn has(&self, account: AccountId) -> bool {
        self.contains_key(&account)
    }
    fn each(&self, visit: &mut dyn FnMut(AccountId)) {
        for account in self.keys() {
            visit(*account);
        }
    }
}

/// Visits the members who are online, in ascending order. Iterates over the smaller set.
pub fn audience(members: &dyn Accounts, online: &dyn Accounts, visit: &mut dyn FnMut(AccountId)) {
    let (walked, asked) = if members.count() <= online.count() { (members, online) } else { (online, members) };
    walked.each(&mut |account| {
        if asked.has(account) {
            visit(account);
        }
    });
}

/// The limits above which a stream opens in pull mode: it carries no events, and the client fetches
/// them. The conversation must exceed both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PullThreshold {
    pub members: u32,
    /// Members who are online on this node.
    pub active: u32,
}

impl Default for PullThreshold {
    /// 500 and 500: up to these limits, an event costs at most 500 small writes.
    fn default() -> Self {
        Self { members: 500, active: 500 }
    }
}

impl PullThreshold {
    pub fn mode(self, members: u32, active: u32) -> StreamMode {
        if members > self.members && active > self.active { StreamMode::Pull } else { StreamMode::Live }
    }
}

/// How a session has a conversation open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Held {
    Closed,
    /// A stream is open and carries every event.
    Live,
    /// Like `Live`, and the client of this device needs no entry that only confirms the stream. It
    /// has itself reported the read positions up to this seq.
    Quiet(Actor, Seq),
    /// A stream is open and carries no events. The inbox entry has the newest seq.
    Pull,
}

/// Returns whether an inbox entry contains the event itself.
///
/// The entry is always sent, also to a session whose stream carries the event. A device tracks what
/// it has received by the ids of its inbox entries. Without the entry, a device that does not open
/// the conversation again would miss the event.
pub fn inline(event_bytes: usize, held: Held) -> bool {
    event_bytes <= limits::INLINE_EVENT && held == Held::Closed
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replays `testdata/fanout.txt`. Each case is a command with arguments, `----`, and the
    /// expected decision.
    #[test]
    fn decisions_match_the_golden_table() {
        let mut cases = 0;
        for case in include_str!("../testdata/fanout.txt").split("\n\n").filter(|case| case.contains("----")) {
            let lines: Vec<&str> = case.lines().filter(|line| !line.starts_with('#')).collect();
            let at = lines.iter().position(|line| *line == "----").unwrap();
            let expected = lines[at + 1..].join("\n");
            assert_eq!(decide(lines[0]), expected.trim(), "{}", lines[0]);
            cases += 1;
        }
        assert!(cases >= 13, "{cases} cases");
    }

    fn decide(command: &str) -> String {
        let mut words = command.split_whitespace();
        let name = words.next().unwrap();
        let arguments: BTreeMap<&str, &str> = words.map(|word| word.split_once('=').unwrap()).collect();
        let number = |key: &str| arguments[key].parse::<u32>().unwrap();
        match name {
            "audience" => {
                let set = |key: &str| -> BTreeSet<AccountId> {
                    arguments[key].split(',').filter(|id| !id.is_empty()).map(|id| id.parse().unwrap()).collect()
                };
                let members = set("members");
                let online = set("online");
                let members = Counted::new(&members);
                let online = Counted::new(&online);
                let mut notified = Vec::new();
                audience(&members, &online, &mut |account| notified.push(account.to_string()));
                let walked = members.walked.get() + online.walked.get();
                format!("notified={} walked={walked}", notified.join(","))
            }
            "mode" => PullThreshold::default().mode(number("members"), number("active")).to_string(),
            "inline" => {
                let held = match arguments["held"] {
                    "closed" => Held::Closed,
                    "live" => Held::Live,
                    "pull" => Held::Pull,
                    other => panic!("{other}"),
                };
                inline(number("bytes") as usize, held).to_string()
            }
            other => panic!("{other}"),
        }
    }

    struct Counted<'a> {
        set: &'a BTreeSet<AccountId>,
        walked: std::cell::Cell<usize>,
    }

    impl<'a> Counted<'a> {
        fn new(set: &'a BTreeSet<AccountId>) -> Self {
            Self { set, walked: std::cell::Cell::new(0) }
        }
    }

    impl Accounts for Counted<'_> {
        fn count(&self) -> usize {
            self.set.len()
        }
        fn has(&self, account: AccountId) -> bool {
            self.set.contains(&account)
        }
        fn each(&self, visit: &mut dyn FnMut(AccountId)) {
            for account in self.set {
                self.walked.set(self.walked.get() + 1);
                visit(*account);
            }
        }
    }
}
