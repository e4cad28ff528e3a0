//! Turns the requests of a session into commands, for the server and the simulator.
//!
//! 1. [`CommandDraft::decode`] reads a request that changes a conversation.
//! 2. The node checks its policy and its limits, and looks up the [`DraftFacts`].
//! 3. [`CommandDraft::finish`] returns the command for the log.

#[cfg(test)]
mod tests;

use bytes::Bytes;
use rove_protocol::file::{FileRef, GroupPicture};
use rove_protocol::ids::AccountId;
use rove_protocol::message::{self as wire, Body, MemberChange};
use rove_protocol::registry::{ErrorCode, Method, RequestAnswer, Role, Setting};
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

/// The facts that travel with a command, because apply cannot read them (D8).
#[derive(Debug, Default)]
pub struct DraftFacts {
    /// The [newcomers](CommandDraft::newcomers) that must be asked. With `None`, the log also adds
    /// accounts that have left by themselves.
    pub strangers: Option<Vec<AccountId>>,
    /// The voters' answer about the [picture](CommandDraft::picture).
    pub files: Option<FileCheck>,
    /// The back end that gets a new conversation.
    pub backend: Option<AccountId>,
}

impl CommandDraft {
    /// Reads a request. Returns `None` if its method does not become one command of a conversation.
    pub fn decode(actor: Actor, method: Method, body: &Bytes) -> Result<Option<Self>, ErrorCode> {
        let mut sets_history = false;
        let mut encrypts = false;
        let command = match method {
            Method::CreateGroupWith => {
                let wire::CreateGroupWith { nonce, title, members, shares_history, is_encrypted, .. } = decode(body)?;
                if shares_history && is_encrypted {
                    return Err(ErrorCode::InvalidArgument);
                }
                sets_history = shares_history;
                encrypts = is_encrypted;
                Some(Command::CreateGroup { actor, nonce, title, members: roles(&members) })
            }
            Method::ChangeSettings => {
                let wire::ChangeSettings { conversation, changes } = decode(body)?;
                sets_history = changes.iter().any(|field| field.id == Setting::History.0);
                encrypts = changes.iter().any(|field| field.id == Setting::Encrypted.0);
                let changes = changes.iter().map(RowField::from).collect();
                Some(Command::ChangeSettings { actor, conversation, changes })
            }
            _ => plain_command(actor, method, body)?,
        };
        Ok(command.map(|command| Self { command, sets_history, encrypts }))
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

/// Returns the command of a request that can neither share history nor encrypt.
fn plain_command(actor: Actor, method: Method, body: &Bytes) -> Result<Option<Command>, ErrorCode> {
    Ok(Some(match method {
        Method::CreateDirect => {
            let wire::CreateDirect { peer } = decode(body)?;
            Command::CreateDirect { actor, peer }
        }
        Method::CreateGroup => {
            let wire::CreateGroup { nonce, title, members } = decode(body)?;
            Command::CreateGroup { actor, nonce, title, members: roles(&members) }
        }
        Method::ChangeMembers => {
            let wire::ChangeMembers { conversation, changes } = decode(body)?;
            Command::ChangeMembers { actor, conversation, changes: roles(&changes) }
        }
        Method::Join => {
            let wire::Join { conversation, secret } = decode(body)?;
            Command::Join { actor, conversation, secret }
        }
        Method::SetPreferences => {
            let set: wire::SetPreferences = decode(body)?;
            let preferences = set.preferences.iter().map(RowField::from).collect();
            Command::SetPreferences { conversation: set.conversation, account: actor.account, preferences }
        }
        Method::MarkThread => {
            let wire::MarkThread { conversation, thread, read, follow } = decode(body)?;
            Command::MarkThread { conversation, account: actor.account, thread, read, follow }
        }
        Method::AnswerRequest => {
            let wire::AnswerRequest { conversation, answer } = decode(body)?;
            let accept = match answer {
                RequestAnswer::Accept => true,
                RequestAnswer::Decline => false,
                _ => return Err(ErrorCode::InvalidArgument),
            };
            Command::Answer { actor, conversation, accept }
        }
        Method::Block => {
            let wire::Block { account, blocked } = decode(body)?;
            Command::Block { actor, peer: account, blocked }
        }
        Method::Report => {
            let wire::Report { conversation, account, events, reason, comment } = decode(body)?;
            let seqs = events.iter().map(|event| event.seq).collect();
            Command::Report { actor, conversation, account, seqs, reason, comment }
        }
        Method::ReportWith => {
            let wire::ReportWith { conversation, account, events, reason, comment, copies, .. } = decode(body)?;
            let seqs = events.iter().map(|event| event.seq).collect();
            let copies = copies.iter().map(|copy| (copy.seq, copy.content_type, copy.body.clone())).collect();
            Command::ReportWith { actor, conversation, account, seqs, reason, comment, copies }
        }
        Method::SetPrivacy => {
            let wire::SetPrivacy { presence, activity } = decode(body)?;
            Command::SetPrivacy { actor, presence, activity }
        }
        _ => return Ok(vault_change(method, body)?.map(|change| Command::Vault { actor, change })),
    }))
}

fn vault_change(method: Method, body: &Bytes) -> Result<Option<VaultChange>, ErrorCode> {
    Ok(Some(match method {
        Method::PutVault => {
            let wire::PutVault { id, is_lasting, renews, archive, parts, sealed, .. } = decode(body)?;
            VaultChange::Put { id, is_lasting, renews, archive, parts, sealed }
        }
        Method::MarkVault => {
            let wire::MarkVault { id, stage, .. } = decode(body)?;
            VaultChange::Mark { id, stage }
        }
        Method::PutArchive => {
            let wire::PutArchive { is_lasting, archive, index, bytes, .. } = decode(body)?;
            VaultChange::Part { is_lasting, archive, index, bytes }
        }
        Method::PutVerifications => {
            let wire::PutVerifications { replaces, sealed, .. } = decode(body)?;
            VaultChange::Verifications { replaces, sealed }
        }
        _ => return Ok(None),
    }))
}

fn decode<B: Body>(body: &Bytes) -> Result<B, ErrorCode> {
    B::decode_body(body.clone()).map_err(|error| error.code())
}

fn roles(members: &List<MemberChange>) -> Vec<(AccountId, Role)> {
    members.iter().map(|change| (change.account, change.role)).collect()
}
