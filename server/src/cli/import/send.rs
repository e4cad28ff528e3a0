//! Sends the conversations of an archive to the node, with one request in memory at a time.

use rove_core::command::import::{Import, Step};
use rove_import::model::{Archive, Channel, ChannelNo};
use rove_protocol::limits;

use super::files::Files;
use super::planner::{Planner, Survey, is_open};
use super::{Admin, ImportError, NewMembersSee, Progress, Summary};

/// Bytes of the steps of one request: about five commands. Their JSON stays below the 2 MB that the
/// node accepts, even if each byte needs an escape.
const REQUEST_BYTES: usize = 256 * 1024;

pub(super) struct Sender<'a> {
    pub(super) admin: &'a Admin,
    pub(super) archive: &'a Archive,
    pub(super) planner: Planner,
    /// `None` if the export contains no attached file.
    pub(super) files: Option<Files<'a>>,
    pub(super) summary: &'a mut Summary,
    pub(super) progress: Progress,
    /// The messages that are sent or skipped.
    pub(super) done: u64,
}

impl Sender<'_> {
    pub(super) fn send(&mut self, number: ChannelNo, channel: &Channel) -> Result<(), ImportError> {
        let (archive, mut survey) = (self.archive, Survey::default());
        for message in archive.messages(number) {
            self.planner.note(&mut survey, &message?);
        }
        let Some(mut history) = self.planner.history(channel, &survey, &mut self.summary.skipped) else {
            self.done += survey.messages;
            return Ok(());
        };
        let mut direct = history.direct();
        // Older messages cannot be inserted before those of an existing direct conversation.
        if let Some(creation) = &direct
            && self.admin.import(creation, NewMembersSee::Joined)?.is_none()
        {
            direct = None;
            self.summary.separate += 1;
        }
        let (title, is_group) = (&history.title, direct.is_none());
        let rule = if is_open(channel) { self.planner.history } else { NewMembersSee::Joined };
        let mut part = direct.unwrap_or(history.group);
        // All members join before the first message, because a member sees no earlier events.
        for members in history.members.chunks(limits::MEMBERS_PER_REQUEST).filter(|_| is_group) {
            part.members = members.to_vec();
            self.flush(&mut part, title, rule)?;
        }
        let mut bytes = 0;
        for (message, position) in archive.messages(number).zip(1u64..) {
            let mut message = message?;
            if let Some(files) = &self.files {
                files.remove_oversized(&mut message, title, &mut self.summary.skipped);
            }
            for piece in self.planner.pieces(&message, title, &mut self.summary.skipped) {
                let step = match &self.files {
                    Some(files) if !piece.files.is_empty() => {
                        files.step(&part, piece, &mut self.summary.skipped, &mut self.progress)?
                    }
                    _ => Step::Post(piece.post),
                };
                bytes += step.bytes();
                // An account may have only so many uploads that are not posted.
                let is_due = bytes >= REQUEST_BYTES || !step.files().is_empty();
                part.steps.push(step);
                if is_due {
                    self.flush(&mut part, title, rule)?;
                    bytes = 0;
                }
            }
            part.steps.extend(history.leaving.remove(&position).into_iter().flatten().map(Step::Leave));
            self.done += 1;
        }
        if !part.steps.is_empty() {
            self.flush(&mut part, title, rule)?;
        }
        self.summary.conversations += 1;
        Ok(())
    }

    /// Sends the members and the steps of `part`, and removes them.
    fn flush(&mut self, part: &mut Import, title: &str, rule: NewMembersSee) -> Result<(), ImportError> {
        let added = self.admin.import(part, rule)?.ok_or_else(|| ImportError::Overtaken(title.to_owned()))?;
        self.summary.add(added, title);
        part.members.clear();
        part.steps.clear();
        let total = self.archive.counts.messages;
        let percent = 100 * self.done / total.max(1);
        self.progress.show(format_args!("importing: {} of {total} messages, {percent} %", self.done));
        Ok(())
    }
}
