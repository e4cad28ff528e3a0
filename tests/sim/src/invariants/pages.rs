//! An older page, a jump and a timeline show exactly the messages of the log that the account may
//! see, in order. No text is older than an edit that the device had passed before the call, or that
//! it knew of before it fetched the page. An edit erases the old text, so a text is empty if its
//! last edit is newer than that, or if the account may not see that edit.

use rove_protocol::ids::Seq;

use super::Invariant;
use super::logs::Logs;
use crate::client::digest;
use crate::journal::{CallEnd, LoggedKind, Record, Shown};

#[derive(Default)]
pub(super) struct Pages(Logs);

impl Pages {
    fn check(&self, shown: &Shown) -> Result<(), String> {
        let member = (shown.conversation, shown.account);
        let mut messages = shown.messages.iter().peekable();
        for (seq, message) in self.0.visible(member, (shown.first, shown.last), LoggedKind::Message) {
            match messages.next_if(|(next, _)| *next == seq) {
                Some((_, Some(text))) if !self.texts(shown, seq, message.digest).contains(text) => {
                    return Err(format!("seq {seq} has a wrong or an old text"));
                }
                None if !self.0.is_forgotten(member, seq) => return Err(format!("seq {seq} is missing")),
                _ => {}
            }
        }
        messages.next().map_or(Ok(()), |(seq, _)| Err(format!("seq {seq} is no message that the account may see")))
    }

    /// Returns the texts that a message may show.
    fn texts(&self, shown: &Shown, seq: Seq, first: u64) -> Vec<u64> {
        let member = (shown.conversation, shown.account);
        let mut texts = vec![first];
        let mut lacked = self.0.last_edit(shown.conversation, seq);
        for (at, edit) in self.0.visible(member, (seq, Seq(u64::MAX - 1)), LoggedKind::Edit(seq)) {
            if at <= shown.known {
                texts.clear();
                lacked.take_if(|last| *last == at);
            }
            texts.push(edit.digest);
        }
        texts.extend(lacked.map(|_| digest(b"")));
        texts
    }
}

impl Invariant for Pages {
    fn name(&self) -> &'static str {
        "pages equal the log"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        self.0.observe(record);
        let Record::CallEnded { end: CallEnd::Shown(shown), .. } = record else { return Ok(()) };
        self.check(shown).map_err(|what| format!("{what}: {shown:?}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{MEMBER, TARGET, verdict, with_log};
    use crate::journal::{ClientId, Way};

    fn holds(known: u64, messages: &[(u64, u64)]) -> bool {
        let shown = Shown {
            account: MEMBER,
            conversation: TARGET,
            way: Way::Older,
            is_fetched: true,
            first: Seq(1),
            last: Seq(4),
            known: Seq(known),
            messages: messages.iter().map(|(seq, text)| (Seq(*seq), Some(*text))).collect(),
        };
        let ended = Record::CallEnded { client: ClientId(1), call: 1, end: CallEnd::Shown(shown) };
        verdict(Pages::default(), &with_log(ended)).is_ok()
    }

    #[test]
    fn a_page_has_the_visible_messages_with_their_known_edits() {
        assert!(holds(4, &[(3, 3), (4, 4)]) && holds(4, &[(3, 5), (4, 4)]) && holds(5, &[(3, 5), (4, 4)]));
        assert!(!holds(5, &[(3, 3), (4, 4)]), "an old text");
        assert_eq!([4, 5].map(|known| holds(known, &[(3, digest(b"")), (4, 4)])), [true, false]);
        assert!(!holds(4, &[(3, 3)]), "a gap");
        assert!(!holds(4, &[(3, 3), (4, 4), (4, 4)]), "twice");
        assert!(!holds(4, &[(1, 1), (3, 3), (4, 4)]), "from before the account joined");
    }
}
