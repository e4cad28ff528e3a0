//! Follows the members of a chat. Notices have only the names of the people that they are about.

use std::collections::{BTreeMap, BTreeSet};

use crate::PersonId;
use crate::model::Channel;

#[derive(Default)]
pub(super) struct Members {
    pub(super) present: BTreeSet<PersonId>,
    /// All who have been present. The others get no account.
    seen: BTreeSet<PersonId>,
    former: BTreeSet<PersonId>,
    doubted: BTreeMap<PersonId, u64>,
    /// The people with each name. That of a deleted account is empty.
    named: BTreeMap<String, BTreeSet<PersonId>>,
    /// The line of the last removal of each name.
    removed: BTreeMap<String, u64>,
    /// The line of the invitation of each name that has not been removed since.
    invited: BTreeMap<String, u64>,
}

impl Members {
    pub(super) fn know(&mut self, id: &str, name: &str) {
        self.named.entry(name.to_owned()).or_default().insert(id.to_owned());
    }

    pub(super) fn enter(&mut self, id: &str) {
        self.former.remove(id);
        self.doubted.remove(id);
        if self.present.insert(id.to_owned()) {
            self.seen.insert(id.to_owned());
        }
    }

    pub(super) fn leave(&mut self, id: &str) {
        self.present.remove(id);
        self.former.insert(id.to_owned());
    }

    pub(super) fn invite(&mut self, name: &str, line: u64) {
        self.invited.insert(name.to_owned(), line);
    }

    /// Removes all members with a name, or only the `actor` who has this name and so has left.
    pub(super) fn remove(&mut self, name: &str, actor: Option<&str>, line: u64) {
        self.invited.remove(name);
        if let Some(actor) = actor {
            return self.leave(actor);
        }
        self.removed.insert(name.to_owned(), line);
        let named = self.named.get(name).cloned().unwrap_or_default();
        for id in &named {
            if named.len() == 1 {
                self.leave(id);
            } else if self.present.remove(id) {
                self.doubted.insert(id.clone(), line);
            }
        }
    }

    /// Applies the removals in a supergroup to the members who have written only before it.
    pub(super) fn follow(&mut self, before: &Self) {
        self.seen.extend(before.seen.iter().cloned());
        for (name, ids) in &before.named {
            let named = self.named.entry(name.clone()).or_default();
            named.extend(ids.iter().cloned());
            let Some(line) = self.removed.get(name) else { continue };
            for id in ids.difference(&self.present) {
                if named.len() == 1 {
                    self.former.insert(id.clone());
                } else {
                    self.doubted.insert(id.clone(), *line);
                }
            }
        }
    }

    /// An invitation brings a former member back only if nobody else in the chat has that name.
    pub(super) fn finish(mut self, channel: &mut Channel) {
        for (name, line) in std::mem::take(&mut self.invited) {
            let named = self.named.get(&name).cloned().unwrap_or_default();
            self.removed.remove(&name);
            for id in &named {
                if named.len() == 1 && !name.is_empty() && self.former.contains(id) && self.seen.contains(id) {
                    self.enter(id);
                } else if self.former.remove(id) {
                    self.doubted.insert(id.clone(), line);
                }
            }
        }
        channel.former_names = self.removed.into_keys().filter(|name| !self.named.contains_key(name)).collect();
        channel.admins.retain(|admin| self.present.contains(admin));
        (channel.members, channel.former, channel.doubted) = (self.present, self.former, self.doubted);
    }
}
