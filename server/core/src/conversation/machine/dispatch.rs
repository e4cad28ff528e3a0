//! Unwraps a command, and calls the part that applies it.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::ErrorCode;

use crate::apply_version::{ApplyVersions, WITH_SAFE_DEFAULTS};
use crate::command::{ConversationCommand, ConversationOutcome, Effect, FileCheck, Gate, Origin};
use crate::conversation::app::AppGroups;
use crate::conversation::encryption::{Commits, RosterNumbers, Rosters};
use crate::conversation::erasure::Eraser;
use crate::conversation::import::Importer;
use crate::conversation::membership::Membership;
use crate::conversation::posts::{PostTerms, Posts, Writers};
use crate::conversation::records::Records;
use crate::conversation::state::{Transaction, failed};
use crate::conversation::unread::Unread;
use crate::conversation::{ApplyError, ConversationRow};
use crate::store::StateRead;

/// Applies the commands of one entry. It lends each part only what that part needs.
pub(super) struct Applier<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
    writers: &'t mut Writers,
    rosters: &'t mut RosterNumbers,
    versions: ApplyVersions,
    /// The terms of the present command.
    terms: PostTerms,
    /// The backend of the user whose present command may create a conversation.
    creates_for: Option<AccountId>,
}

impl<'t, 'a, S: StateRead> Applier<'t, 'a, S> {
    pub(super) fn new(
        tx: &'t mut Transaction<'a, S>,
        writers: &'t mut Writers,
        rosters: &'t mut RosterNumbers,
        versions: ApplyVersions,
    ) -> Self {
        Self { tx, writers, rosters, versions, terms: PostTerms::default(), creates_for: None }
    }

    pub(super) fn command(&mut self, origin: Origin, command: ConversationCommand) -> Result<(), ApplyError> {
        // The gate that raises the version reaches each partition a little later than the
        // directory.
        if self.tx.version() < command.first_version() {
            self.answer_to(origin, failed(ErrorCode::Unavailable));
            return Ok(());
        }
        let command = match command {
            ConversationCommand::Since { command, .. } => *command,
            command => command,
        };
        self.terms = PostTerms::default();
        let command = match command {
            ConversationCommand::Limited { keep_s, command } => {
                self.terms.expires_s = Some(keep_s);
                self.terms.oldest_s = Some(keep_s);
                *command
            }
            ConversationCommand::SkipOld { keep_s, command } => {
                self.terms.oldest_s = Some(keep_s);
                *command
            }
            command => command,
        };
        let (checked, command) = match command {
            ConversationCommand::Checked { check, command } => (Some(check), *command),
            command => (None, command),
        };
        self.terms.checked = checked;
        let (creates_for, command) = match command {
            ConversationCommand::OfBackend { backend, command } => (Some(backend), *command),
            command => (None, command),
        };
        self.creates_for = creates_for;
        let (shared, encrypts, command) = match command {
            ConversationCommand::WithHistory { command } => {
                (self.membership().yet_to_create(&command)?, false, *command)
            }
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
        shared.map(|id| self.membership().share_from_creation(id)).transpose()?;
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
        use ConversationCommand as Command;
        if let Some(outcome) = self.membership().outcome_if_deleted(&command)? {
            return Ok(outcome);
        }
        Ok(match command {
            Command::Post { conversation, .. } if self.is_stale_for_backend(conversation)? => {
                failed(ErrorCode::NotFound)
            }
            Command::Post { conversation, actor, writer, post } => {
                self.posts().post(conversation, actor, writer, &post, u64::MAX, check)?
            }
            Command::FencedPost { conversation, actor, writer, post, fence } => {
                self.posts().post(conversation, actor, writer, &post, fence, check)?
            }
            Command::RaiseFence { conversation, account } => self.posts().raise_fence(conversation, account)?,
            Command::EraseEvents { conversation, account, seqs } => {
                Eraser::new(self.tx).erase_events(conversation, account, &seqs)?
            }
            Command::EraseMember { conversation, account, heir } => {
                self.membership().erase_member(conversation, account, heir)?
            }
            Command::CreateDirect { actor, peer } => self.membership().create_direct(actor, peer, strangers)?,
            Command::CreateGroup { actor, nonce, title, members } => {
                self.membership().create_group(actor, nonce, title, members, strangers, encrypts)?
            }
            Command::ChangeMembers { actor, conversation, changes } => {
                self.membership().change_members(actor, conversation, changes, strangers)?
            }
            Command::MarkRead { conversation, account, read } => {
                Unread::new(self.tx).mark_read(conversation, account, read)?
            }
            Command::Gate { gate: Gate::ApplyVersion(version), .. } => self.raise(version)?,
            Command::Gate { number, gate: Gate::Leaves { account, has_any } } => {
                Rosters::new(self.tx, self.rosters).stamp_leaves(number, account, has_any)?
            }
            Command::Gate { number, gate } => self.tx.set_gate(number, &gate)?,
            Command::SetPreferences { conversation, account, preferences } => {
                Unread::new(self.tx).set_preferences(conversation, account, preferences)?
            }
            Command::LateCalls { added, ended } => Records::new(self.tx).late_calls(&added, &ended),
            Command::PushSettled { service, up_to } => Records::new(self.tx).push_settled(service, up_to)?,
            // The commands that wrap another one come only in the order of `command`.
            Command::Since { .. }
            | Command::Limited { .. }
            | Command::SkipOld { .. }
            | Command::Checked { .. }
            | Command::WithHistory { .. }
            | Command::Encrypted { .. }
            | Command::OfBackend { .. }
            | Command::Ask { .. }
            | Command::WithFiles { .. } => failed(ErrorCode::InvalidArgument),
            Command::Answer { actor, conversation, accept } => self.membership().answer(actor, conversation, accept)?,
            Command::Block { actor, peer, blocked } => self.membership().block(actor, peer, blocked)?,
            Command::Report { actor, conversation, account, seqs, reason, comment } => {
                Records::new(self.tx).report(actor, conversation, account, (&seqs, &[]), (reason, comment))?
            }
            Command::ReportWith { actor, conversation, account, seqs, reason, comment, copies } => {
                Records::new(self.tx).report(actor, conversation, account, (&seqs, &copies), (reason, comment))?
            }
            Command::ChangeSettings { actor, conversation, changes } => {
                self.membership().change_settings(actor, conversation, &changes, check)?
            }
            Command::Join { actor, conversation, secret } => self.membership().join(actor, conversation, secret)?,
            Command::MarkThread { conversation, account, thread, read, follow } => {
                Unread::new(self.tx).mark_thread(conversation, account, thread, read, follow)?
            }
            Command::Commit { actor, conversation, commit } => {
                Commits::new(self.tx).commit(self.rosters, actor, conversation, commit)?
            }
            Command::EventTable { backend, change } => self.tx.change_event_table(backend, change)?,
            Command::Expire { due } => Eraser::new(self.tx).expire(&due)?,
            Command::Purge { before_ms, events } => Eraser::new(self.tx).purge(before_ms, &events)?,
            Command::EraseOld { before_ms, ends } => Eraser::new(self.tx).erase_old(before_ms, &ends)?,
            Command::Hold { change } => Eraser::new(self.tx).change_holds(change)?,
            Command::RemoveMessage { conversation, seq } => self.app_groups().remove_message(conversation, seq)?,
            Command::SweepBacklog { step } => Eraser::new(self.tx).sweep_backlog(&step)?,
            Command::Import { import, readers } => self.importer().import(*import, &readers, check)?,
            Command::Vault { actor, change } => Records::new(self.tx).change_vault(actor, change)?,
            Command::Group { conversation, change } => self.membership().change_group(conversation, change)?,
            Command::Audit { batch } => Records::new(self.tx).audit(batch)?,
            Command::App { actor, change } => self.app_groups().change_for_app(actor, change)?,
            Command::CloseReport { report } => Records::new(self.tx).close_report(report)?,
            Command::SetPrivacy { actor, presence, activity } => {
                Records::new(self.tx).set_privacy(actor, presence, activity)?
            }
        })
    }

    /// Returns whether a backend posts to a conversation that it has deleted. Its key may stand for
    /// another one now, so not even a repeat has an outcome here.
    fn is_stale_for_backend(&mut self, id: ConversationId) -> Result<bool, ApplyError> {
        let is_checked = self.creates_for.is_some() && self.tx.version() >= WITH_SAFE_DEFAULTS;
        Ok(is_checked && self.tx.find_conversation(id)?.is_none_or(ConversationRow::is_deleted))
    }

    fn raise(&mut self, version: u16) -> Result<ConversationOutcome, ApplyError> {
        let before = self.tx.version();
        let outcome = self.tx.raise(version, self.versions)?;
        Eraser::new(self.tx).open_backlog(before);
        Ok(outcome)
    }

    fn answer_to(&mut self, origin: Origin, outcome: ConversationOutcome) {
        if origin.ticket != 0 {
            self.tx.emit(Effect::Answer { origin, outcome });
        }
    }

    fn membership(&mut self) -> Membership<'_, 'a, S> {
        Membership::new(self.tx, self.rosters, self.creates_for)
    }

    fn posts(&mut self) -> Posts<'_, 'a, S> {
        Posts::new(self.tx, self.writers, self.rosters, self.terms)
    }

    fn importer(&mut self) -> Importer<'_, 'a, S> {
        Importer::new(self.tx, self.writers, self.rosters, self.terms, self.creates_for)
    }

    fn app_groups(&mut self) -> AppGroups<'_, 'a, S> {
        AppGroups::new(self.tx, self.rosters, self.creates_for)
    }
}
