//! Asks before the first write, if the import would do harm that no later run can undo.

use std::collections::BTreeMap;

use rove_import::Doubts;
use rove_import::model::{Archive, ChannelNo};

use super::ImportError;
use super::homes::{Home, OUTSIDERS};
use crate::output::{confirmed, say};

/// Names the accounts that would get the private messages of other people.
pub(super) fn name_outsiders(archive: &Archive, homes: &BTreeMap<ChannelNo, Home>, harms: &mut Doubts) {
    for (number, channel) in &archive.channels {
        for handle in &homes[number].outsiders {
            harms.add(OUTSIDERS, format_args!("{handle} in {}", channel.title));
        }
    }
}

/// Prints the harms. Fails unless there are none, or the operator accepts them.
pub(super) fn ask(harms: &Doubts, yes: bool) -> Result<(), ImportError> {
    let lines: Vec<_> = harms.notes().map(|note| note.replace(char::is_control, " ")).collect();
    if lines.is_empty() {
        return Ok(());
    }
    say(&lines.join("\n"));
    if yes || confirmed("Import anyway?") { Ok(()) } else { Err(ImportError::Unconfirmed) }
}
