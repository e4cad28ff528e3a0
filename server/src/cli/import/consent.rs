//! Asks before the first write, if the import would do harm that no later run can undo.

use std::collections::BTreeMap;

use rove_import::model::{Archive, Channel, ChannelNo};
use rove_import::{ChannelKind, Doubts};
use rove_protocol::ids::ConversationId;
use rove_server_node::output::{Progress, confirmed, say};

use super::ImportError;
use super::earlier::Earlier;
use super::files::Files;
use super::homes::{Home, OUTSIDERS};
use super::planner::{group_with, writer_of};

/// Names the accounts that would get the private messages of other people.
pub(super) fn name_outsiders(archive: &Archive, homes: &BTreeMap<ChannelNo, Home>, harms: &mut Doubts) {
    for (number, channel) in &archive.channels {
        for handle in &homes[number].outsiders {
            harms.add(OUTSIDERS, format_args!("{handle} in {}", channel.title));
        }
    }
}

/// Names the people who lose a private group on a guess, in the channels that `includes`.
pub(super) fn name_doubted(archive: &Archive, includes: impl Fn(ChannelNo) -> bool, doubts: &mut Doubts) {
    const DOUBTED: &str = "These people may have left, so they see nothing after their last message. --left USER \
        confirms that. --keep USER keeps a member, but cannot add one again";
    for (number, channel) in &archive.channels {
        if channel.kind != ChannelKind::Private || !includes(*number) {
            continue;
        }
        for (id, line) in channel.doubted.iter().filter(|(id, _)| !channel.members.contains(*id)) {
            if let Some(person) = archive.people.get(id) {
                doubts.add(DOUBTED, format_args!("{} (id {id}, line {line}) in {}", person.username, channel.title));
            }
        }
    }
}

/// Names the files of new messages that only a flag or a setting would save.
pub(super) fn name_lost_files(
    earlier: Earlier<'_>,
    archive: &Archive,
    homes: &BTreeMap<ChannelNo, Home>,
    files: &Files<'_>,
    harms: &mut Doubts,
) -> Result<(), ImportError> {
    let mut progress = Progress::default();
    for (number, channel) in &archive.channels {
        let home = &homes[number];
        let conversations = conversations_of(earlier, channel, home)?;
        for message in archive.messages(*number) {
            let message = message?;
            if message.files.is_empty() || home.omission(&message.id).is_some() {
                continue;
            }
            let writer = writer_of(home.new_ids.get(&message.id).unwrap_or(&message.id), 0);
            let mut is_new = true;
            for conversation in &conversations {
                is_new &= earlier.admin.is_wanted(*conversation, writer, message.time_ms, true)?;
            }
            if is_new {
                files.name_lost(&message, &channel.title, harms)?;
            }
            progress.show(format_args!("checking the files of {}", channel.title));
        }
    }
    Ok(())
}

/// Returns the conversations in which an earlier import may have put the messages of a channel.
fn conversations_of(earlier: Earlier<'_>, channel: &Channel, home: &Home) -> Result<Vec<ConversationId>, ImportError> {
    let mut conversations = vec![group_with(home.key)];
    if channel.kind == ChannelKind::Direct {
        let mut accounts = Vec::new();
        for person in &channel.members {
            accounts.extend(earlier.linked(person)?.map(|linked| linked.account));
        }
        if let [one, other] = accounts[..] {
            conversations.push(ConversationId::direct(one, other));
        }
    }
    Ok(conversations)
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
