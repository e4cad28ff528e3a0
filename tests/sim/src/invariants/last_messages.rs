//! A list that counts as up to date shows the last messages that the first entries of its session
//! have named, or newer events. It need not wait for a fetch that the server refuses.

use rove_protocol::ids::Seq;

use super::Invariant;
use super::logs::Logs;
use crate::journal::{LoggedKind, Record};

#[derive(Default)]
pub(super) struct LastMessages(Logs);

impl Invariant for LastMessages {
    fn name(&self) -> &'static str {
        "a synced list has its last messages"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        self.0.observe(record);
        let Record::UpToDate { account, conversation, head, last } = *record else { return Ok(()) };
        let member = (conversation, account);
        match self.0.visible(member, (Seq(1), head), LoggedKind::Message).next_back() {
            Some((seq, _)) if seq > last => {
                Err(format!("account {account} shows seq {last} of {conversation}, but the last message is {seq}"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{MEMBER, TARGET, verdict, with_log};

    #[test]
    fn a_synced_list_shows_no_older_message_than_its_entry_names() {
        let holds = |head, last| {
            let record = Record::UpToDate { account: MEMBER, conversation: TARGET, head: Seq(head), last: Seq(last) };
            verdict(LastMessages::default(), &with_log(record)).is_ok()
        };
        assert!(holds(5, 4) && holds(3, 3) && holds(3, 4));
        assert!(!holds(5, 3) && !holds(3, 0));
    }
}
