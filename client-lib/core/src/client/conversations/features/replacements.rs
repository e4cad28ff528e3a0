//! Lets an edit replace a text on the screen in one step.
//!
//! The journal can tell of an edit before the device has it. The store then loses the old text at
//! once. The list and the open timelines show it until the edit arrives, for a short time.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::{ContentType, EventKind};

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, erasing};
use crate::client::io::{Io, LinkEvent};

/// The longest time that an old text stays on the screen, unless the link is slow. 3 s: enough
/// for a fetch during a failover.
const WAIT_MS: u64 = 3_000;
/// The round trips to an edit: a fetch that is under way, and that of the edit.
const ROUND_TRIPS: u64 = 2;
/// Limit of the awaited edits: more than a screen shows. Further texts go at once.
const AWAITED_EDITS: usize = 256;

#[derive(Debug)]
struct AwaitedEdit {
    conversation: ConversationId,
    message: Seq,
    edit: Seq,
    until_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Replacements(Vec<AwaitedEdit>);

impl Replacements {
    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        self.0.retain(|awaited| {
            let waits = io.now_ms() < awaited.until_ms;
            if waits {
                io.wake_at(awaited.until_ms);
            } else {
                erasing::replaced(&mut base.table, awaited.conversation, awaited.message, awaited.edit);
            }
            waits
        });
    }
}

impl Feature for Replacements {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        match *changed {
            Changed::Replacing { message, edit } if self.0.len() < AWAITED_EDITS => {
                let until_ms = io.now_ms() + io.link_delay().allow_ms(WAIT_MS, ROUND_TRIPS);
                self.0.push(AwaitedEdit { conversation: id, message, edit, until_ms });
            }
            Changed::Replacing { message, edit } => erasing::replaced(&mut base.table, id, message, edit),
            // An edit without its text was replaced in turn, and the next one follows.
            Changed::Event(ref event) if event.kind == EventKind::Edit && event.content_type != ContentType::Erased => {
                for awaited in &mut self.0 {
                    if awaited.conversation == id && awaited.message == event.refers_to && awaited.edit <= event.seq {
                        awaited.until_ms = 0;
                    }
                }
            }
            // The same seqs will be other events.
            Changed::Forgotten => {
                self.0.retain(|awaited| awaited.conversation != id);
                base.table.transit(id).replaced_last = None;
            }
            _ => {}
        }
    }

    fn link_event(&mut self, _: &mut Io, base: &mut Base, event: &LinkEvent) {
        // No edit arrives without a session, and a paused client has no timer.
        if let LinkEvent::Ended = event {
            for awaited in std::mem::take(&mut self.0) {
                erasing::replaced(&mut base.table, awaited.conversation, awaited.message, awaited.edit);
            }
        }
    }
}
