//! The endpoint with which programs post messages.
//!
//! Each idempotency key is a writer with a single post. The log records the outcome of that post
//! for ever (decision "Outcomes of posts"), so a repeat gets the same answer on any node. Therefore
//! the bytes of the post must depend only on the request, also in later releases.

mod body;
pub(super) mod data;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use http::StatusCode;
use rove_core::command::{ConversationCommand, ConversationOutcome, PostedOutcome};
use rove_core::conversation::check::Judgement;
use rove_core::conversation::{ReadError, read};
use rove_core::directory::{AccountRow, Digest, DirectoryError, HandleLookup};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body as _, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension};
use rove_protocol::wire::List;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::api::Api;
use super::error::{ApiError, ErrorBody};
use super::extract::{IdempotencyKey, authorise, or_default};

/// A message to post.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewMessage {
    /// The text. It must not be empty.
    #[schema(example = "The build has failed.")]
    pub(super) text: String,
    /// The seq of the message that this one answers.
    pub(super) reply_to: Option<u64>,
    /// The seq of the first message of a thread, to post in that thread.
    pub(super) thread: Option<u64>,
    /// The handles of at most 64 accounts to notify.
    #[serde(default, deserialize_with = "or_default")]
    pub(super) mentions: Vec<String>,
    /// True if the text has Markdown such as `**bold**`.
    #[serde(default, deserialize_with = "or_default")]
    pub(super) format: bool,
    /// The app's name for the sort of `data`: 1 to 64 bytes.
    pub(super) data_type: Option<String>,
    /// Any JSON of at most 4 KiB. Lists, notifications and older apps show `text` instead.
    #[schema(value_type = Option<Value>)]
    pub(super) data: Option<Box<RawValue>>,
}

/// A message that is durable on a majority of the nodes.
#[derive(Serialize, ToSchema)]
pub(super) struct MessagePosted {
    /// The position of the message in the conversation.
    seq: u64,
    /// When the server accepted the message, in milliseconds of the Unix epoch.
    time_ms: u64,
}

impl NewMessage {
    async fn read(request: Request) -> Result<Self, ApiError> {
        let message = body::read(request).await?;
        if message.text.trim().is_empty() {
            return Err(ApiError::invalid("the text is empty"));
        }
        if message.mentions.len() > limits::MENTIONS {
            return Err(ApiError::invalid(format!("mentions: at most {} handles", limits::MENTIONS)));
        }
        Ok(message)
    }

    pub(super) fn into_post(self, mentions: List<AccountRef>) -> Result<Post, ApiError> {
        let data = data::of_message(self.data_type, self.data.as_deref())?;
        let [reply_to, thread] = [self.reply_to, self.thread].map(|seq| seq.filter(|seq| *seq > 0).map(Seq));
        let extensions = Extensions::default().with_thread(thread).with_format(self.format);
        Ok(Post {
            post_no: PostNo(1),
            kind: EventKind::Message,
            // Clients that do not know threads show a reply to the root.
            refers_to: reply_to.or(thread).unwrap_or(Seq(0)),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions,
            body: self.text.into(),
            extensions: extensions.with_flag(PostExtension::Automatic, true).with_data(data.as_ref()),
        })
    }
}

/// Posts a message, which is marked as automatic.
#[utoipa::path(post, path = "/v1/conversations/{id}/messages", tag = "conversations", security(("bearer" = [])),
    request_body(content((NewMessage = "application/json"), (String = "text/plain"))),
    params(("id" = String, Path, description = "The conversation: 32 hexadecimal digits"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "New for each message. A retry with it posts nothing, and gets the first response",
            min_length = 1, max_length = 128, pattern = "^[!-~]+$")),
    responses((status = 201, body = MessagePosted), (status = 400, body = ErrorBody), (status = 401, body = ErrorBody),
        (status = 403, description = "The account may not post in the conversation", body = ErrorBody),
        (status = 404, description = "The account is not in the conversation", body = ErrorBody),
        (status = 409, description = "The idempotency key was used for another message", body = ErrorBody),
        (status = 413, body = ErrorBody), (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(super) async fn post_message(
    State(api): State<Api>,
    id: Result<Path<String>, PathRejection>,
    IdempotencyKey(key): IdempotencyKey,
    request: Request,
) -> Result<(StatusCode, Json<MessagePosted>), ApiError> {
    let (head, body) = request.into_parts();
    let actor = authorise(&api, &head.headers).await?.actor;
    let conversation = id.ok().and_then(|Path(id)| id.parse::<ConversationId>().ok()).ok_or_else(|| {
        ApiError::invalid("the conversation must be 32 hexadecimal digits, as `rove list --json` shows them")
    })?;
    must_know(&api, actor.account, conversation).await?;
    let message = NewMessage::read(Request::from_parts(head, body)).await?;
    let mentions = find(&api, actor.account, &message.mentions).await?;
    let mentioned = mentions.len();
    let post = message.into_post(mentions)?.encode_body();
    let node = api.node();
    let began = api.post_arrived(actor.account, conversation);
    api.hub().limits().post(actor.account, conversation, post.len(), node.now_ms())?;
    api.hub().limits().mentioned(actor.account, mentioned, node.now_ms());
    let writer = key.map_or_else(|| WriterId(rand::random()), |key| writer_of(actor.device, &key));
    let command = ConversationCommand::Post { conversation, actor, writer, post: post.into() };
    let judgement = api.checks().judge(&command).await.map_err(refused)?;
    let command = match &judgement {
        Some(judgement) => judgement.add_to(command),
        None => command,
    };
    let posted = accepted(api.run_post(conversation, &command, began).await?, |code| {
        match judgement.as_ref().and_then(Judgement::reason) {
            Some(reason) if code == ErrorCode::Forbidden => moderated(reason),
            _ => refused(code),
        }
    })?;
    Ok((StatusCode::CREATED, Json(MessagePosted { seq: posted.seq.0, time_ms: posted.time_ms })))
}

/// Returns the outcome of an accepted post. `refused` explains a refusal.
pub(super) fn accepted(
    outcome: ConversationOutcome,
    refused: impl FnOnce(ErrorCode) -> ApiError,
) -> Result<PostedOutcome, ApiError> {
    match outcome {
        ConversationOutcome::Posted(posted) => Ok(posted),
        ConversationOutcome::Refused(outcome) => Err(refused(outcome.code)),
        ConversationOutcome::Failed(code) => Err(refused(code)),
        other => Err(ApiError::internal(&format!("unexpected outcome of a post: {other:?}"))),
    }
}

fn writer_of(device: DeviceId, key: &str) -> WriterId {
    let digest = Digest::of_parts(&[b"post", &device.0.to_be_bytes(), key.as_bytes()]);
    WriterId::derived(&digest.0)
}

/// Refuses a stranger before its post uses up the rate of the conversation. The log decides about
/// a former member, whose request may be a repeat.
async fn must_know(api: &Api, account: AccountId, id: ConversationId) -> Result<(), ApiError> {
    let node = api.node_for(account);
    let partition = node.partition_of(id);
    let absent = |found: &Result<Option<_>, ReadError>| matches!(found, Ok(None));
    let member = node.read_linearizable(partition, absent, move |state| read::member(state, partition, id, account));
    member.await?.map_err(|error| ApiError::internal(&error))?.map(drop).ok_or_else(|| refused(ErrorCode::NotFound))
}

/// Returns the accounts with these handles. Unknown handles count as in a search of `account`.
async fn find(api: &Api, account: AccountId, handles: &[String]) -> Result<List<AccountRef>, ApiError> {
    if handles.is_empty() {
        return Ok(List::default());
    }
    let lookups: Vec<_> =
        handles.iter().map(|handle| HandleLookup::parse(rove_text::bare_handle(handle)).ok()).collect();
    let absent = |found: &Result<Vec<Option<_>>, DirectoryError>| found.iter().flatten().any(Option::is_none);
    let node = api.node_for(account);
    let found = node.read_directory_linearizable(absent, move |directory| {
        lookups.iter().map(|lookup| lookup.as_ref().map_or(Ok(None), |lookup| lookup.find(directory))).collect()
    });
    let mut found: Vec<Option<AccountRow>> = found.await?.map_err(|error| ApiError::internal(&error))?;
    let ids = found.iter().flatten().map(|row| row.id).collect();
    let shown = super::policy::findable(api, account, ids).await?;
    for row in &mut found {
        row.take_if(|row| !shown.contains(&row.id));
    }
    api.hub().limits().search(account, found.iter().filter(|row| row.is_none()).count(), node.now_ms())?;
    let accounts = found.into_iter().zip(handles).map(|(row, handle)| {
        let unknown = || ApiError::invalid(format!("mentions: there is no account with the handle {handle}"));
        row.map(|row| AccountRef { account: row.id }).ok_or_else(unknown)
    });
    accounts.collect()
}

fn moderated(reason: &str) -> ApiError {
    let colon = if reason.is_empty() { "" } else { ": " };
    ApiError::new(ErrorCode::Forbidden, format!("the app has refused the message{colon}{reason}"))
}

pub(super) fn refused(code: ErrorCode) -> ApiError {
    let message = match code {
        ErrorCode::PostNoReused | ErrorCode::WriterTaken => {
            let message = "the Idempotency-Key was used for another message; use a new key for each message";
            return ApiError::new(ErrorCode::PostNoReused, message);
        }
        ErrorCode::WrongEpoch => {
            let message = "the conversation is end-to-end encrypted; post with an app or an SDK that has keys";
            return ApiError::new(ErrorCode::Forbidden, message);
        }
        ErrorCode::NotFound => "the account is not in this conversation; a member must add it",
        ErrorCode::Forbidden => {
            "the account may not post here, or the app has refused the message; ask an admin, then use a new \
             Idempotency-Key"
        }
        ErrorCode::InvalidArgument => "reply_to and thread must be the seqs of messages that the account can see",
        ErrorCode::Revoked => "the device was revoked or the account is suspended",
        ErrorCode::BodyTooLarge => "the text is too long; split it into several messages",
        _ => "the message cannot be posted now; repeat it with the same Idempotency-Key",
    };
    ApiError::new(code, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A request may be repeated after an upgrade.
    #[test]
    fn the_writer_of_a_key_and_the_bytes_of_its_post_never_change() {
        assert_eq!(writer_of(DeviceId(7), "build-42").to_string(), "73657276657204048416760ceb266056");
        let message = NewMessage { text: "hi".to_owned(), thread: Some(9), format: true, ..NewMessage::default() };
        let bytes = message.into_post(List::default()).unwrap().encode_body();
        assert_eq!(bytes, [1, 1, 9, 1, 0, 0, 2, b'h', b'i', 4, 1, 9, 6, 1, 1, 12, 0]);
    }
}
