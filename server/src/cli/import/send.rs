//! Sends the conversations of an archive to the node, with one request in memory at a time.

use std::collections::{BTreeMap, BTreeSet};

use rove_core::command::import::{Import, Step};
use rove_import::model::{Archive, Channel, ChannelNo};
use rove_protocol::ids::AccountId;
use rove_protocol::limits;

use super::earlier::Earlier;
use super::files::Files;
use super::homes::{Home, Omission};
use super::planner::{History, OF_SKIPPED_PEOPLE, Planner, Survey, is_open};
use super::summary::{Chat, Summary};
use super::{ImportError, NewMembersSee, Progress};

/// Bytes of the steps of one request: about five commands. Their JSON stays below the 2 MB that the
/// node accepts, even if each byte needs an escape.
const REQUEST_BYTES: usize = 256 * 1024;
const LOST: &str = "messages that an earlier import has left out; a new --title imports the whole chat again";

pub(super) struct Sender<'a> {
    pub(super) earlier: Earlier<'a>,
    pub(super) archive: &'a Archive,
    pub(super) planner: Planner,
    pub(super) handles: BTreeMap<AccountId, String>,
    /// `None` if the export contains no attached file.
    pub(super) files: Option<Files<'a>>,
    pub(super) summary: &'a mut Summary,
    pub(super) progress: Progress,
    /// The messages that are sent or skipped.
    pub(super) done: u64,
}

impl Sender<'_> {
    /// Finds the members of a channel, and lists them in the summary.
    pub(super) fn plan(
        &mut self,
        number: ChannelNo,
        channel: &Channel,
        home: &Home,
    ) -> Result<Option<History>, ImportError> {
        let mut survey = Survey::default();
        let mut without_author = 0;
        for message in self.archive.messages(number) {
            let mut message = message?;
            let omission = home.omission(&message.id);
            self.done += u64::from(omission.is_some());
            match omission {
                Some(Omission::Repeated) => self.summary.repeated += u64::from(!self.summary.dry_run),
                Some(Omission::Lost) => self.summary.skipped.add(LOST, 1, &channel.title),
                None => {
                    without_author += u64::from(!self.planner.accounts.contains_key(&message.author));
                    self.planner.note(&mut survey, &message);
                }
            }
            if self.summary.dry_run
                && let Some(files) = self.files.as_ref()
            {
                files.remove_oversized(&mut message, &channel.title, &mut self.summary.skipped);
                files.count_unusable(&message, &mut self.summary.skipped)?;
            }
        }
        if survey.messages == 0 && !home.omitted.is_empty() && home.existing.is_none() {
            return Ok(None);
        }
        let Some(history) = self.planner.history(channel, home, &survey, &mut self.summary.skipped) else {
            self.done += survey.messages;
            return Ok(None);
        };
        if self.summary.dry_run {
            self.summary.skipped.add(OF_SKIPPED_PEOPLE, without_author, &history.title);
        }
        let mut leaving: BTreeSet<_> = history.leaving.values().flatten().collect();
        let planned = history.members.iter().filter_map(|(account, _)| self.handles.get_key_value(account));
        let mut all: BTreeMap<_, _> = planned.collect();
        for member in home.existing.iter().flat_map(|existing| &existing.members) {
            all.insert(&member.account, &member.handle);
            if !member.is_removable {
                leaving.remove(&member.account);
            }
        }
        let [members, former] = [false, true].map(|leaves| {
            all.iter()
                .filter(|(account, _)| leaving.contains(**account) == leaves)
                .map(|(_, it)| (*it).clone())
                .collect()
        });
        self.summary.chats.push(Chat { title: history.title.clone(), members, former });
        Ok(Some(history))
    }

    pub(super) fn send(&mut self, number: ChannelNo, channel: &Channel, home: &Home) -> Result<(), ImportError> {
        let archive = self.archive;
        let Some(mut history) = self.plan(number, channel, home)? else { return Ok(()) };
        // The aliases come first, so that an interrupted import finds the same group.
        for alias in &home.aliases {
            self.earlier.add_alias(alias, home.key, history.group.creator)?;
        }
        let mut direct = history.direct(self.earlier.key(&channel.id));
        self.summary.separate += u64::from(direct.take_if(|_| home.existing.is_some()).is_some());
        // Older messages cannot be inserted before those of an existing direct conversation.
        if let Some(creation) = &direct
            && self.earlier.admin.import(creation, NewMembersSee::Joined)?.is_none()
        {
            direct = None;
            self.summary.separate += 1;
        }
        let title = &history.title;
        let is_group = direct.is_none();
        let rule = if is_open(channel) { self.planner.history } else { NewMembersSee::Joined };
        let mut part = direct.unwrap_or(history.group);
        // All members join before the first message, because a member sees no earlier events.
        if is_group {
            for members in history.members.chunks(limits::MEMBERS_PER_REQUEST) {
                part.members = members.to_vec();
                self.flush(&mut part, title, rule)?;
            }
        }
        let mut bytes = 0;
        part.steps.extend(history.leaving.remove(&0).into_iter().flatten().map(Step::Leave));
        let messages =
            archive.messages(number).filter(|one| !one.as_ref().is_ok_and(|one| home.omission(&one.id).is_some()));
        for (message, position) in messages.zip(1u64..) {
            let mut message = message?;
            if let Some(id) = home.new_ids.get(&message.id) {
                message.id.clone_from(id);
            }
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
        let added = self.earlier.admin.import(part, rule)?.ok_or_else(|| ImportError::Overtaken(title.to_owned()))?;
        self.summary.add(added, title);
        part.members.clear();
        part.steps.clear();
        let total = self.archive.counts.messages;
        let percent = 100 * self.done / total.max(1);
        self.progress.show(format_args!("importing: {} of {total} messages, {percent} %", self.done));
        Ok(())
    }
}
