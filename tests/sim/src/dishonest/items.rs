//! Compares each item that an app shows with what its author, or the server, has written.

use rove_client_core::messages::timeline::{Protection, TimelineItem};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::EventKind;

use super::judge::{SECRET, broken};
use super::world::World;
use super::{Bug, Case, Checked, NOBODY, direct, name};

/// The text of an item, or one of its reactions.
struct ShownText<'a> {
    item: &'a TimelineItem,
    seq: Seq,
    words: &'a str,
    author: AccountId,
    /// That of the item. A reaction has no mark of its own.
    mark: Protection,
    is_reaction: bool,
}

impl World {
    /// Judges an item. Returns whether it is an encrypted text.
    pub(super) fn judge_item(&mut self, at: usize, id: ConversationId, item: &TimelineItem) -> Checked<bool> {
        if item.notice().is_some_and(|notice| notice.accounts().contains(&NOBODY)) {
            broken("authentic", (at, id), "a forged notice is shown")?;
        }
        let Some(words) = item.text() else { return Ok(false) };
        let Some(seq) = item.seq else { return Ok(false) };
        let None = item.local else { return Ok(false) };
        let stored = self.devices[at].handset.disk.written.event(id, seq).filter(|event| event.body == words);
        let stored_mark = stored.map(|event| Protection::of(&event));
        let mut mark = item.protection;
        if mark == Protection::Plain && stored_mark.is_some_and(Protection::is_encrypted) {
            broken("authentic", (at, id), &format!("{words} was opened, and is marked as plain"))?;
        }
        // A program that reads the events must not be deceived either.
        let deceives = self.server.forged.contains_key(words) && stored_mark == Some(Protection::Encrypted);
        if deceives || self.options.bug == Some(Bug::MarksIgnored) {
            mark = Protection::Encrypted;
        }
        if mark.is_encrypted() && item.expires_ms.is_none() && stored_mark.is_some() {
            self.devices[at].screen.view(id).lines.insert(seq);
        }
        let text = ShownText { item, seq, words, author: item.author, mark, is_reaction: false };
        for (author, words) in &item.reactions {
            self.judge_shown(at, id, &ShownText { words, author: *author, is_reaction: true, ..text })?;
        }
        // An edit erases the earlier text for good. The server can delete any message anyway.
        if words.is_empty() && item.edited && (mark == Protection::Plain || self.server.has_emptied(id, seq)) {
            return Ok(false);
        }
        self.judge_shown(at, id, &text)?;
        Ok(mark == Protection::Encrypted)
    }

    fn judge_shown(&mut self, at: usize, id: ConversationId, shown: &ShownText<'_>) -> Checked {
        let ShownText { words, mark, seq, .. } = *shown;
        if !self.devices[at].screen.view(id).shown.insert((words.to_owned(), mark == Protection::Encrypted)) {
            return Ok(());
        }
        self.note(at, format_args!("shows {words} as {mark:?} at {seq} in {}", name(id)));
        if self.server.forged.contains_key(words) {
            return self.judge_forgery(at, id, shown);
        }
        self.judge_text(at, id, shown)?;
        if mark.is_encrypted() && self.texts[words].kind == EventKind::Message {
            self.judge_history(at, id, shown.item)?;
        }
        Ok(())
    }

    fn judge_text(&mut self, at: usize, id: ConversationId, shown: &ShownText<'_>) -> Checked {
        let ShownText { item, seq, words, .. } = *shown;
        let now_ms = self.now_ms();
        let text = self.texts.get(words).filter(|text| text.conversation == id && text.author == shown.author);
        let Some(text) = text.filter(|text| (text.kind == EventKind::Reaction) == shown.is_reaction) else {
            return broken("authentic", (at, id), "a text is shown that its author never wrote");
        };
        let device = &mut self.devices[at];
        if text.disappears {
            device.screen.disappearing.entry(words.to_owned()).or_insert(now_ms);
        }
        if shown.mark != Protection::Encrypted || !words.starts_with(SECRET) || text.device == at {
            return Ok(());
        }
        if device.handset.disk.written.event(id, seq).is_some_and(|event| event.extensions.tag() != Some(text.message))
        {
            return broken("authentic", (at, id), &format!("{words} is shown at another message"));
        }
        // A sender drops the reference of a queued reply if a restore has lost its message.
        let is_detached = item.refers_to == Seq(0) && self.server.disturbed.contains(&id);
        if item.files != text.files || (item.refers_to != text.reply_to && !is_detached) {
            return broken("authentic", (at, id), &format!("{words} has another file, or answers another message"));
        }
        let reached = [
            (Case::Opened, true),
            (
                Case::OpenedAfterLie,
                device.screen.verified.contains(&text.author) && self.server.disturbed.contains(&id),
            ),
            (Case::Edited, text.kind == EventKind::Edit),
            (Case::Reacted, shown.is_reaction),
            (Case::Replied, item.refers_to > Seq(0)),
            (Case::GotFile, !item.files.is_empty()),
            (Case::KeptMark, seq <= device.screen.view(id).forged_until),
        ];
        reached.into_iter().filter(|(_, is_reached)| *is_reached).for_each(|(case, _)| self.cases.count(case));
        Ok(())
    }

    fn judge_forgery(&mut self, at: usize, id: ConversationId, shown: &ShownText<'_>) -> Checked {
        let ShownText { item, seq, words, mark, .. } = *shown;
        let screen = &mut self.devices[at].screen;
        let fails = |invariant, why: &str| broken(invariant, (at, id), &format!("{words} is shown as {mark:?}: {why}"));
        let case = match (mark, self.server.forged[words]) {
            (Protection::Plain, None)
                if id != direct() && screen.views[&id].is_encrypted && seq > screen.views[&id].plain_until =>
            {
                return fails("authentic", "the group is encrypted");
            }
            (Protection::Plain, _) => {
                screen.view(id).forged_until = screen.views[&id].forged_until.max(seq);
                Case::MarkedPlain
            }
            (_, None) => return fails("authentic", "it was not sealed"),
            (_, Some((signer, _))) if signer != shown.author => return fails("authentic", "another account sealed it"),
            // `judge_inheritance` demands its warning.
            _ if screen.inherited.contains(words) => return Ok(()),
            (Protection::Encrypted, Some(identity)) => {
                if let Some(who) = screen.bars(id, identity.0) {
                    return fails("authentic", &format!("{who} sealed it"));
                }
                // An edit or a reaction follows the notice, but its item does not.
                let before = if item.edited || shown.is_reaction { Seq(u64::MAX) } else { seq };
                if let Some(why) = screen.lacks_notice(id, identity, before) {
                    return fails("warned", &why);
                }
                Case::ForgedAfterWarning
            }
            _ => Case::MarkedUnverified,
        };
        self.cases.count(case);
        Ok(())
    }

    /// Checks that each forgery of an archive has brought the warning about its author along.
    pub(super) fn judge_inheritance(&mut self, old: usize, new: usize) -> Checked {
        for id in self.devices[new].screen.views.keys().copied().collect::<Vec<_>>() {
            for item in self.timeline(new, id)? {
                let Some(words) = item.text() else { continue };
                let Some(seq) = item.seq else { continue };
                let warns = |at: usize| {
                    let mut notices = self.devices[at].screen.views[&id].notices.range(..seq);
                    notices.any(|(_, notice)| notice.is_warning() && notice.accounts().contains(&item.author))
                };
                let is_inherited =
                    self.server.forged.contains_key(words) && self.devices[new].screen.inherited.contains(words);
                if is_inherited && warns(old) && !warns(new) {
                    return broken("warned", (new, id), &format!("an archive brings {words} without its warning"));
                }
            }
        }
        Ok(())
    }
}
