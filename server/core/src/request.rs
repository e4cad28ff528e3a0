//! Turns the requests of a session into commands, for the server and the simulator.
//!
//! 1. [`CommandDraft::new`] reads a request that changes a conversation.
//! 2. The node checks its policy and its limits, and looks up the [`DraftFacts`].
//! 3. [`CommandDraft::finish`] returns the command for the log.

#[cfg(test)]
mod tests;

use rove_protocol::file::{FileRef, GroupPicture};
use rove_protocol::ids::AccountId;
use rove_protocol::message::{self as wire, Body as _, MemberChange, MethodCall};
use rove_protocol::registry::{ErrorCode, RequestAnswer, Role, Setting};
use rove_protocol::wire::List;

use crate::apply_version::WITH_TEAMS;
use crate::command::{Actor, ConversationCommand as Command, FileCheck, VaultChange};
use crate::versioned::RowField;

/// The command of a request, without the facts that the node must look up.
#[derive(Debug)]
pub struct CommandDraft {
    command: Command,
    sets_history: bool,
    encrypts: bool,
}

/// The facts that travel with a command, because apply cannot read them (decision "Closed apply").
#[derive(Debug, Default)]
pub struct DraftFacts {
    /// The [newcomers](CommandDraft::newcomers) that must be asked. With `None`, the log also adds
    /// accounts that have left by themselves.
    pub strangers: Option<Vec<AccountId>>,
    /// The voters' answer about the [picture](CommandDraft::picture).
    pub files: Option<FileCheck>,
    /// The backend that gets a new conversation.
    pub backend: Option<AccountId>,
}

impl CommandDraft {
    /// Reads a request. Fails with `Unsupported` unless it becomes one command of a conversation.
    pub fn new(actor: Actor, call: MethodCall) -> Result<Self, ErrorCode> {
        let (sets_history, encrypts) = match &call {
            MethodCall::CreateGroupWith(create) if create.shares_history && create.is_encrypted => {
                return Err(ErrorCode::InvalidArgument);
            }
            MethodCall::CreateGroupWith(create) => (create.shares_history, create.is_encrypted),
            MethodCall::ChangeSettings(change) => {
                let sets = |setting: Setting| change.changes.iter().any(|field| field.id == setting.0);
                (sets(Setting::History), sets(Setting::Encrypted))
            }
            _ => (false, false),
        };
        Ok(Self { command: command_of(actor, call)?, sets_history, encrypts })
    }

    /// Returns the innermost command.
    pub fn command(&self) -> &Command {
        &self.command
    }

    pub fn encrypts(&self) -> bool {
        self.encrypts
    }

    fn sets_open(&self) -> bool {
        let Command::ChangeSettings { changes, .. } = &self.command else { return false };
        changes.iter().any(|field| field.id == Setting::Open.0)
    }

    /// Returns the accounts to which the request gives a role. They may be members already.
    pub fn newcomers(&self) -> Vec<AccountId> {
        match &self.command {
            Command::CreateDirect { peer, .. } => vec![*peer],
            Command::CreateGroup { members, .. } => members.iter().map(|(account, _)| *account).collect(),
            Command::ChangeMembers { changes, .. } => {
                changes.iter().filter(|(_, role)| *role != Role::None).map(|(account, _)| *account).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the picture that the request gives a group.
    pub fn picture(&self) -> Option<FileRef> {
        let Command::ChangeSettings { changes, .. } = &self.command else { return None };
        let field = changes.iter().rfind(|field| field.id == Setting::Picture.0)?;
        GroupPicture::decode_body(field.value.clone().into()).ok().map(|picture| picture.file)
    }

    /// Wraps the command, in the only order that apply accepts.
    pub fn finish(self, facts: DraftFacts) -> Command {
        let sets_open = self.sets_open();
        let mut command = self.command;
        if let Some(check) = facts.files {
            command = Command::WithFiles { check, command: Box::new(command) };
        }
        if let Some(strangers) = facts.strangers {
            command = Command::Ask { strangers, command: Box::new(command) };
        }
        // Settings need these too: a partition gets a new apply version later than the directory.
        if self.sets_history {
            command = Command::WithHistory { command: Box::new(command) };
        } else if self.encrypts {
            command = Command::Encrypted { command: Box::new(command) };
        }
        if let Some(backend) = facts.backend {
            command = Command::OfBackend { backend, command: Box::new(command) };
        }
        if sets_open {
            command = Command::Since { version: WITH_TEAMS, command: Box::new(command) };
        }
        command
    }
}

/// Returns the command of a request, if it is one command of a conversation.
fn command_of(actor: Actor, call: MethodCall) -> Result<Command, ErrorCode> {
    let account = actor.account;
    let vault = |change| Command::Vault { actor, change };
    Ok(match call {
        MethodCall::CreateDirect(wire::CreateDirect { peer }) => Command::CreateDirect { actor, peer },
        MethodCall::CreateGroup(wire::CreateGroup { nonce, title, members })
        | MethodCall::CreateGroupWith(wire::CreateGroupWith { nonce, title, members, .. }) => {
            Command::CreateGroup { actor, nonce, title, members: roles(&members) }
        }
        MethodCall::ChangeMembers(wire::ChangeMembers { conversation, changes }) => {
            Command::ChangeMembers { actor, conversation, changes: roles(&changes) }
        }
        MethodCall::ChangeSettings(wire::ChangeSettings { conversation, changes }) => {
            Command::ChangeSettings { actor, conversation, changes: changes.iter().map(RowField::from).collect() }
        }
        MethodCall::Join(wire::Join { conversation, secret }) => Command::Join { actor, conversation, secret },
        MethodCall::SetPreferences(set) => {
            let preferences = set.preferences.iter().map(RowField::from).collect();
            Command::SetPreferences { conversation: set.conversation, account, preferences }
        }
        MethodCall::MarkThread(wire::MarkThread { conversation, thread, read, follow }) => {
            Command::MarkThread { conversation, account, thread, read, follow }
        }
        MethodCall::AnswerRequest(wire::AnswerRequest { conversation, answer }) => {
            let accept = match answer {
                RequestAnswer::Accept => true,
                RequestAnswer::Decline => false,
                _ => return Err(ErrorCode::InvalidArgument),
            };
            Command::Answer { actor, conversation, accept }
        }
        MethodCall::Block(wire::Block { account, blocked }) => Command::Block { actor, peer: account, blocked },
        MethodCall::Report(wire::Report { conversation, account, events, reason, comment }) => {
            let seqs = events.iter().map(|event| event.seq).collect();
            Command::Report { actor, conversation, account, seqs, reason, comment }
        }
        MethodCall::ReportWith(wire::ReportWith { conversation, account, events, reason, comment, copies, .. }) => {
            let seqs = events.iter().map(|event| event.seq).collect();
            let copies = copies.iter().map(|copy| (copy.seq, copy.content_type, copy.body.clone())).collect();
            Command::ReportWith { actor, conversation, account, seqs, reason, comment, copies }
        }
        MethodCall::SetPrivacy(wire::SetPrivacy { presence, activity }) => {
            Command::SetPrivacy { actor, presence, activity }
        }
        MethodCall::PutVault(wire::PutVault { id, is_lasting, renews, archive, parts, sealed, .. }) => {
            vault(VaultChange::Put { id, is_lasting, renews, archive, parts, sealed })
        }
        MethodCall::MarkVault(wire::MarkVault { id, stage, .. }) => vault(VaultChange::Mark { id, stage }),
        MethodCall::PutArchive(wire::PutArchive { is_lasting, archive, index, bytes, .. }) => {
            vault(VaultChange::Part { is_lasting, archive, index, bytes })
        }
        MethodCall::PutVerifications(wire::PutVerifications { replaces, sealed, .. }) => {
            vault(VaultChange::Verifications { replaces, sealed })
        }
        _ => return Err(ErrorCode::Unsupported),
    })
}

fn roles(members: &List<MemberChange>) -> Vec<(AccountId, Role)> {
    members.iter().map(|change| (change.account, change.role)).collect()
}
