//! Finds the conversation that a path names, and proposes changes to it.

use rove_core::command::app::{AppChange, conversation_of};
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{ConversationRow, ReadError, read};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use rove_server_node::storage::state::StateDb;
use rove_server_services::backend::json::People;
use serde::Deserialize;
use utoipa::IntoParams;

use super::Backend;
use super::input::check_id;
use crate::http::error::ApiError;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct KeyPath {
    /// The external id of the conversation: any text of 1 to 128 bytes.
    #[param(min_length = 1, max_length = 128, example = "ride-81")]
    pub(super) key: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct IdPath {
    /// The id of the conversation, as in lists and events.
    #[param(pattern = "^[0-9a-fA-F]{32}$")]
    pub(super) id: String,
}

/// A conversation of the backend.
pub(super) struct Place {
    pub(super) partition: PartitionId,
    pub(super) id: ConversationId,
    pub(super) row: ConversationRow,
}

impl Place {
    /// Reads the conversation that has taken the place of `first`, the first one with its key.
    fn read(
        state: &impl StateRead,
        partition: PartitionId,
        first: ConversationId,
        backend: AccountId,
    ) -> Result<Option<Self>, ReadError> {
        let id = read::app::current(state, partition, first)?;
        Ok(read::app::owned(state, (partition, id), backend)?.map(|row| Self { partition, id, row }))
    }
}

pub(super) fn parse_id(field: &str, text: &str) -> Result<ConversationId, ApiError> {
    text.parse().map_err(|_| ApiError::invalid(format!("{field}: the id of a conversation has 32 hexadecimal digits")))
}

pub(super) fn no_conversation(key: &str) -> ApiError {
    let message = format!("key: there is no conversation {key:?}; create it with PUT /v1/app/conversations/{{key}}");
    ApiError::new(ErrorCode::NotFound, message)
}

pub(super) fn no_id() -> ApiError {
    ApiError::new(ErrorCode::NotFound, "id: this back end has no such conversation")
}

impl Backend {
    /// Reads the conversations on this node, which may lag.
    pub(super) async fn state<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StateDb) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, ApiError> {
        Ok(self.node().read(work).await??)
    }

    /// Returns a conversation with all changes that any node has acknowledged.
    pub(super) async fn place(&self, key: &str) -> Result<Place, ApiError> {
        check_id("key", key)?;
        let node = self.api.node();
        if !self.allows_stale_reads {
            node.catch_up(node.partition_of(conversation_of(self.account(), key))).await?;
        }
        self.place_here(key).await
    }

    /// Returns a conversation as this node has it. That is enough after a command of the request.
    pub(super) async fn place_here(&self, key: &str) -> Result<Place, ApiError> {
        let backend = self.account();
        let first = conversation_of(self.account(), key);
        let partition = self.api.node().partition_of(first);
        let found = match Place::read(self.api.node().state().cached(), partition, first, backend) {
            Ok(found) => found,
            Err(_) => self.state(move |state| Place::read(state, partition, first, backend)).await?,
        };
        found.ok_or_else(|| no_conversation(key))
    }

    /// Like [`Backend::place`], also for the conversations that users have created.
    pub(super) async fn place_by_id(&self, id: &str) -> Result<Place, ApiError> {
        self.place_of(parse_id("id", id)?).await?.ok_or_else(no_id)
    }

    pub(super) async fn place_of(&self, id: ConversationId) -> Result<Option<Place>, ApiError> {
        let backend = self.account();
        let partition = self.api.node().partition_of(id);
        self.api.node().catch_up(partition).await?;
        let row = self.state(move |state| read::app::owned(state, (partition, id), backend)).await?;
        Ok(row.map(|row| Place { partition, id, row }))
    }

    /// Returns the app's ids of accounts that a conversation names.
    pub(super) async fn people_among(&self, accounts: Vec<AccountId>) -> Result<People, ApiError> {
        // A user may be newer than the start of this request.
        self.catch_up_directory().await?;
        self.directory(move |directory, backend| People::read(directory, backend, accounts)).await
    }

    /// Returns the outcome of a change that has succeeded. `missing` explains `NotFound`.
    pub(super) async fn apply(&self, change: AppChange, missing: ApiError) -> Result<ConversationOutcome, ApiError> {
        let id = change.conversation(self.account());
        self.run(id, ConversationCommand::App { actor: self.actor, change }, missing).await
    }

    /// Like [`Backend::apply`], for any command.
    pub(super) async fn run(
        &self,
        id: ConversationId,
        command: ConversationCommand,
        missing: ApiError,
    ) -> Result<ConversationOutcome, ApiError> {
        let node = self.api.node();
        let outcome = node.run_in(node.partition_of(id), &command).await?;
        let ConversationOutcome::Failed(code) = outcome else { return Ok(outcome) };
        Err(match code {
            ErrorCode::NotFound => missing,
            ErrorCode::TooManyMembers => {
                let message = format!("members: a conversation has at most {}, with the back end", limits::MEMBERS);
                ApiError::new(ErrorCode::LimitExceeded, message)
            }
            ErrorCode::WrongEpoch => ApiError::invalid("preserve: the conversation is encrypted end to end"),
            ErrorCode::Revoked | ErrorCode::Forbidden => ApiError::new(code, "the bot is suspended or removed"),
            _ => ApiError::new(code, "the change cannot be made now; repeat the request"),
        })
    }
}
