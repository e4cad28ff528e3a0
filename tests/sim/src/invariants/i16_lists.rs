//! I16: at rest, every device's list equals the logs: its conversations, and of each the role, the
//! head, the last message with its text, the read position and the number of unread messages.

use super::Invariant;
use crate::journal::{Listed, Record};

pub(super) struct Lists;

impl Invariant for Lists {
    fn name(&self) -> &'static str {
        "I16 lists equal the logs"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        let Record::List { client, shown, in_logs } = record else { return Ok(()) };
        for id in shown.iter().chain(in_logs).map(|listed| listed.conversation) {
            let find = |list: &[Listed]| list.iter().find(|listed| listed.conversation == id).copied();
            let shown = find(shown);
            let in_log = find(in_logs);
            if shown != in_log {
                return Err(format!("client {} shows {shown:?}, but the log has {in_log:?}", client.0));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::ids::Seq;

    use super::*;
    use crate::invariants::example::{TARGET, verdict};
    use crate::journal::ClientId;

    #[test]
    fn a_list_has_nothing_more_nothing_less_and_nothing_else() {
        let line =
            Listed { conversation: TARGET, role: 1, head: Seq(3), last: Seq(3), text: 7, read: Seq(1), unread: 2 };
        let run = |shown, in_logs| verdict(Lists, &[Record::List { client: ClientId(1), shown, in_logs }]);
        assert_eq!(run(vec![line], vec![line]), Ok(()));
        assert!(run(vec![], vec![line]).is_err() && run(vec![line], vec![]).is_err());
        assert!(run(vec![Listed { unread: 1, ..line }], vec![line]).is_err());
    }
}
