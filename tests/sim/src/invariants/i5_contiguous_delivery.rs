//! I5: a device receives events without gaps. Its cursor moves back only at a restart, and never
//! passes a seq that the device has not received.

use std::collections::BTreeMap;

use rove_protocol::ids::Seq;

use super::Invariant;
use crate::journal::{ClientId, Record};

#[derive(Default)]
pub(super) struct Contiguous {
    /// The last seq that each client has received without a gap.
    cursors: BTreeMap<ClientId, Seq>,
    /// The last seq on the current stream of each client.
    streams: BTreeMap<ClientId, Seq>,
}

impl Invariant for Contiguous {
    fn name(&self) -> &'static str {
        "I5 contiguous delivery"
    }

    fn observe(&mut self, _at_us: u64, record: &Record) -> Result<(), String> {
        match record {
            Record::Opened { client, after } => {
                let cursor = self.cursors.get(client).copied().unwrap_or_default();
                if *after != cursor {
                    return Err(format!(
                        "client {} opens after seq {after}, but it has received up to {cursor}",
                        client.0
                    ));
                }
                self.streams.insert(*client, *after);
            }
            Record::Restarted { client, after, restored } => {
                let cursor = self.cursors.insert(*client, *after).unwrap_or_default();
                if *after > cursor && !restored {
                    return Err(format!(
                        "client {} has seq {after} on its disk, but received only up to {cursor}",
                        client.0
                    ));
                }
            }
            Record::Arrived { client, from, to, .. } => {
                let stream = self.streams.entry(*client).or_default();
                if *from != stream.next() || to < from {
                    return Err(format!("client {} received seqs {from} to {to} after {stream}", client.0));
                }
                *stream = *to;
                // An inbox entry may have overtaken the stream.
                let cursor = self.cursors.entry(*client).or_default();
                *cursor = (*cursor).max(*to);
            }
            Record::Inlined { client, seq: from @ to, .. } | Record::Withheld { client, from, to } => {
                let cursor = self.cursors.insert(*client, *to).unwrap_or_default();
                if *from != cursor.next() {
                    return Err(format!("client {} appended seq {from} without a stream after {cursor}", client.0));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::example::{arrived, message, verdict};

    #[test]
    fn a_stream_continues_from_the_cursor_without_a_gap() {
        let open = |after| Record::Opened { client: ClientId(1), after: Seq(after) };
        let event = |seq| arrived(seq, message(seq));
        let run = |records: &[Record]| verdict(Contiguous::default(), records);
        assert_eq!(run(&[open(0), event(1), event(2), open(2), event(3)]), Ok(()));
        assert!(run(&[open(0), event(2)]).is_err(), "a gap");
        assert!(run(&[open(0), event(1), event(1)]).is_err(), "twice on one stream");
        assert!(run(&[open(0), event(1), open(2)]).is_err(), "past the cursor");
        assert!(run(&[open(0), event(1), open(0)]).is_err(), "before the cursor");
    }
}
