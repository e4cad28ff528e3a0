//! Unwraps a command, and calls the module that applies it.

use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;

use super::{Applier, failed};
use crate::command::{ConversationCommand, ConversationOutcome, Effect, FileCheck, Gate, Origin};
use crate::conversation::ApplyError;
use crate::store::StateRead;

impl<S: StateRead> Applier<'_, S> {
    pub(super) fn command(&mut self, origin: Origin, command: ConversationCommand) -> Result<(), ApplyError> {
        // The gate that raises the version reaches each partition a little later than the
        // directory.
        if self.row.apply_version < command.first_version() {
            self.answer_to(origin, failed(ErrorCode::Unavailable));
            return Ok(());
        }
        let (keep_s, command) = match command {
            ConversationCommand::Limited { keep_s, command } => (Some(keep_s), *command),
            command => (None, command),
        };
        self.keep_s = keep_s;
        let (checked, command) = match command {
            ConversationCommand::Checked { check, command } => (Some(check), *command),
            command => (None, command),
        };
        self.checked = checked;
        let (creates_for, command) = match command {
            ConversationCommand::OfBackend { backend, command } => (Some(backend), *command),
            command => (None, command),
        };
        self.creates_for = creates_for;
        let (shared, encrypts, command) = match command {
            ConversationCommand::WithHistory { command } => (self.yet_to_create(&command)?, false, *command),
            ConversationCommand::Encrypted { command } => (None, true, *command),
            command => (None, false, command),
        };
        let (strangers, command) = match command {
            ConversationCommand::Ask { strangers, command } => (Some(strangers), *command),
            command => (None, command),
        };
        let (check, command) = match command {
            ConversationCommand::WithFiles { check, command } => (Some(check), *command),
            command => (None, command),
        };
        let outcome = self.outcome(command, strangers.as_deref(), check, encrypts)?;
        shared.map(|id| self.share_from_creation(id)).transpose()?;
        self.answer_to(origin, outcome);
        Ok(())
    }

    fn outcome(
        &mut self,
        command: ConversationCommand,
        strangers: Option<&[AccountId]>,
        check: Option<FileCheck>,
        encrypts: bool,
    ) -> Result<ConversationOutcome, ApplyError> {
        if let Some(outcome) = self.outcome_if_deleted(&command)? {
            return Ok(outcome);
        }
        Ok(match command {
            ConversationCommand::Post { conversation, actor, writer, post } => {
                self.post(conversation, actor, writer, &post, u64::MAX, check)?
            }
            ConversationCommand::FencedPost { conversation, actor, writer, post, fence } => {
                self.post(conversation, actor, writer, &post, fence, check)?
            }
            ConversationCommand::RaiseFence { conversation, account } => self.raise_fence(conversation, account)?,
            ConversationCommand::EraseEvents { conversation, account, seqs } => {
                self.erase_events(conversation, account, &seqs)?
            }
            ConversationCommand::EraseMember { conversation, account, heir } => {
                self.erase_member(conversation, account, heir)?
            }
            ConversationCommand::CreateDirect { actor, peer } => self.create_direct(actor, peer, strangers)?,
            ConversationCommand::CreateGroup { actor, nonce, title, members } => {
                self.create_group(actor, nonce, title, members, strangers, encrypts)?
            }
            ConversationCommand::ChangeMembers { actor, conversation, changes } => {
                self.change_members(actor, conversation, changes, strangers)?
            }
            ConversationCommand::MarkRead { conversation, account, read } => {
                self.mark_read(conversation, account, read)?
            }
            ConversationCommand::Gate { gate: Gate::ApplyVersion(version), .. } => self.raise(version)?,
            ConversationCommand::Gate { number, gate: Gate::Leaves { account, has_any } } => {
                self.stamp_leaves(number, account, has_any)?
            }
            ConversationCommand::Gate { number, gate } => self.gate(number, &gate)?,
            ConversationCommand::SetPreferences { conversation, account, preferences } => {
                self.set_preferences(conversation, account, preferences)?
            }
            ConversationCommand::PushSettled { service, up_to } => self.push_settled(service, up_to)?,
            // The commands that wrap another one come only in the order of `command`.
            ConversationCommand::Limited { .. }
            | ConversationCommand::Checked { .. }
            | ConversationCommand::WithHistory { .. }
            | ConversationCommand::Encrypted { .. }
            | ConversationCommand::OfBackend { .. }
            | ConversationCommand::Ask { .. }
            | ConversationCommand::WithFiles { .. } => failed(ErrorCode::InvalidArgument),
            ConversationCommand::Answer { actor, conversation, accept } => self.answer(actor, conversation, accept)?,
            ConversationCommand::Block { actor, peer, blocked } => self.block(actor, peer, blocked)?,
            ConversationCommand::Report { actor, conversation, account, seqs, reason, comment } => {
                self.report(actor, conversation, account, (&seqs, &[]), (reason, comment))?
            }
            ConversationCommand::ReportWith { actor, conversation, account, seqs, reason, comment, copies } => {
                self.report(actor, conversation, account, (&seqs, &copies), (reason, comment))?
            }
            ConversationCommand::ChangeSettings { actor, conversation, changes } => {
                self.change_settings(actor, conversation, &changes, check)?
            }
            ConversationCommand::Join { actor, conversation, secret } => self.join(actor, conversation, secret)?,
            ConversationCommand::MarkThread { conversation, account, thread, read, follow } => {
                self.mark_thread(conversation, account, thread, read, follow)?
            }
            ConversationCommand::Commit { actor, conversation, commit } => self.commit(actor, conversation, commit)?,
            ConversationCommand::EventTable { backend, change } => self.change_event_table(backend, change)?,
            ConversationCommand::Expire { due } => self.expire(&due)?,
            ConversationCommand::Purge { before_ms, events } => self.purge(before_ms, &events)?,
            ConversationCommand::Import { import, readers } => self.import(*import, &readers, check)?,
            ConversationCommand::Vault { actor, change } => self.change_vault(actor, change)?,
            ConversationCommand::Group { conversation, change } => self.change_group(conversation, change)?,
            ConversationCommand::Audit { batch } => self.audit(batch)?,
            ConversationCommand::App { actor, change } => self.change_for_app(actor, change)?,
            ConversationCommand::CloseReport { report } => self.close_report(report)?,
            ConversationCommand::SetPrivacy { actor, presence, activity } => {
                self.set_privacy(actor, presence, activity)?
            }
        })
    }

    fn answer_to(&mut self, origin: Origin, outcome: ConversationOutcome) {
        if origin.ticket != 0 {
            self.effects.push(Effect::Answer { origin, outcome });
        }
    }
}
