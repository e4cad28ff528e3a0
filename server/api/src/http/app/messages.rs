//! Posts, edits and deletes messages for a backend, also in the name of a user.
//!
//! As in [`crate::http::messages`], each idempotency key is a writer with a single post. These
//! posts skip the check before delivery, and only the rate of the key limits them.

use axum::Json;
use http::StatusCode;
use rove_core::apply_version::WITH_SAFE_DEFAULTS;
use rove_core::command::app::AppChange;
use rove_core::command::{Actor, ConversationCommand, ConversationOutcome, FileCheck, PostedOutcome};
use rove_core::conversation::read;
use rove_core::directory::Digest;
use rove_core::directory::backends::Scope;
use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::files::Attached;
use super::input::{Object, Segments};
use super::place::{IdPath, KeyPath, Place};
use super::users::unavailable;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{IdempotencyKey, even_null, or_default};
use crate::http::messages::{NewMessage, accepted, refused};

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct SeqPath {
    /// The position of the message in the conversation.
    seq: u64,
}

/// A message to post.
#[derive(Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SendMessage {
    /// At most 16 KiB, and not only white space. The caption of `files` may be empty.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_length = 16384, example = "Your driver has arrived.")]
    text: String,
    /// The ids from `POST /v1/app/conversations/{key}/files`.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_items = 16)]
    files: Vec<String>,
    /// The app's name for the sort of `data`: 1 to 64 bytes.
    #[schema(min_length = 1, max_length = 64)]
    data_type: Option<String>,
    /// Any JSON of at most 4 KiB. Lists, notifications and older apps show `text` instead.
    #[schema(value_type = Option<Value>)]
    data: Option<Box<RawValue>>,
    /// The id of a member in whose name to post. Needs the scope `act`.
    #[serde(rename = "as")]
    #[schema(min_length = 1, max_length = 128)]
    user: Option<String>,
    /// The seq of the message that this one answers.
    reply_to: Option<u64>,
    /// The seq of the first message of a thread, to post in that thread.
    thread: Option<u64>,
    /// The ids of users to notify.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_items = 64)]
    mentions: Vec<String>,
    /// True if the text has Markdown such as `**bold**`.
    #[serde(default, deserialize_with = "or_default")]
    format: bool,
}

/// The new content of a message.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct EditMessage {
    #[schema(min_length = 1, max_length = 16384)]
    text: String,
    #[schema(min_length = 1, max_length = 64)]
    data_type: Option<String>,
    /// If this is left out, the data stays. Null removes it.
    #[serde(default, deserialize_with = "even_null")]
    #[schema(value_type = Option<Value>)]
    data: Option<Box<RawValue>>,
    /// The id of the author, if that is a user. Needs the scope `act`.
    #[serde(rename = "as")]
    #[schema(min_length = 1, max_length = 128)]
    user: Option<String>,
    /// The ids of the mentioned users. If this is left out, they stay.
    #[schema(max_items = 64)]
    mentions: Option<Vec<String>>,
}

/// A message that is durable on a majority of the nodes.
#[derive(Serialize, ToSchema)]
pub(super) struct MessageSent {
    /// The position of the message in the conversation.
    pub(super) seq: u64,
    /// The id of its event.
    id: String,
    /// When the server accepted the message, in milliseconds of the Unix epoch.
    time_ms: u64,
}

impl From<&Event> for MessageSent {
    fn from(event: &Event) -> Self {
        Self { seq: event.seq.0, id: event.message_id.0.to_string(), time_ms: event.time_ms }
    }
}

impl From<PostedOutcome> for MessageSent {
    fn from(posted: PostedOutcome) -> Self {
        Self { seq: posted.seq.0, id: posted.message_id.0.to_string(), time_ms: posted.time_ms }
    }
}

/// Returns the account in whose name the backend posts.
pub(super) async fn author(backend: &Backend, user: Option<String>) -> Result<AccountId, ApiError> {
    let Some(user) = user else { return Ok(backend.account()) };
    backend.note("as", &user);
    backend.needs(Scope::Act)?;
    Ok(backend.accounts_of("as", &[user]).await?[0])
}

/// Checks a message before the log does, so that a mistake does not use up the idempotency key.
pub(super) async fn post_of(backend: &Backend, message: NewMessage, files: &Attached) -> Result<Post, ApiError> {
    if (message.text.trim().is_empty() && files.is_empty()) || message.text.len() > limits::BODY {
        return Err(ApiError::invalid(format!("text: give 1 to {} bytes, not only white space", limits::BODY)));
    }
    if message.mentions.len() > limits::MENTIONS {
        return Err(ApiError::invalid(format!("mentions: at most {} users", limits::MENTIONS)));
    }
    let mentioned = backend.accounts_of("mentions", &message.mentions).await?;
    let body = files.body(&message.text)?;
    let post = message.into_post(mentioned.into_iter().map(|account| AccountRef { account }).collect())?;
    let Some(body) = body else { return Ok(post) };
    Ok(Post {
        content_type: ContentType::Files,
        body: body.into(),
        extensions: post.extensions.with_files(&files.refs()),
        ..post
    })
}

/// Checks the messages that a new one answers.
pub(super) async fn check_targets(
    backend: &Backend,
    &Place { partition, id, .. }: &Place,
    reply_to: Option<u64>,
    thread: Option<u64>,
) -> Result<(), ApiError> {
    for (field, seq) in [("reply_to", reply_to), ("thread", thread)] {
        let Some(seq) = seq.filter(|seq| *seq > 0) else { continue };
        let target = backend
            .state(move |state| read::event(state, partition, id, Seq(seq))?.map(|one| one.decode()).transpose());
        if target.await?.is_none_or(|event| event.kind != EventKind::Message) {
            return Err(ApiError::invalid(format!("{field}: the conversation has no message at {seq}")));
        }
    }
    Ok(())
}

/// Returns the writer of an author's post. Requests may be repeated after an upgrade, so the result
/// never changes.
pub(super) fn writer_of(backend: &Backend, author: AccountId, purpose: &str, key: &[u8]) -> WriterId {
    let bot = backend.account().0.to_be_bytes();
    let author = author.0.to_be_bytes();
    WriterId::derived(&Digest::of_parts(&[purpose.as_bytes(), &bot, &author, key]).0)
}

pub(super) async fn append(
    backend: &Backend,
    conversation: ConversationId,
    (account, writer): (AccountId, WriterId),
    post: &Post,
    files: Option<FileCheck>,
) -> Result<PostedOutcome, ApiError> {
    let actor = Actor { account, ..backend.actor };
    let post = post.encode_body().into();
    let mut command = ConversationCommand::Post { conversation, actor, writer, post };
    if let Some(check) = files {
        command = ConversationCommand::WithFiles { check, command: Box::new(command) };
    }
    if backend.allows_stale_reads {
        command = ConversationCommand::OfBackend { backend: backend.account(), command: Box::new(command) };
    }
    let command = command.allowed();
    let is_user = account != backend.account();
    let began = backend.api.post_arrived(account, conversation);
    let outcome = backend.api.run_post(conversation, &command, began).await?;
    let is_deleted = outcome == ConversationOutcome::Failed(ErrorCode::NotFound);
    accepted(outcome, |code| match code {
        ErrorCode::NotFound | ErrorCode::Forbidden if is_user && !is_deleted => ApiError::new(
            ErrorCode::Forbidden,
            "as: the user may not post here; give it a role with that right, then use a new Idempotency-Key",
        ),
        ErrorCode::Forbidden => ApiError::new(ErrorCode::NotFound, "key: the conversation was deleted"),
        ErrorCode::Revoked if is_user => unavailable("as: the user is suspended or deleted"),
        _ => refused(code),
    })
}

fn no_message(seq: u64) -> ApiError {
    ApiError::new(ErrorCode::NotFound, format!("seq: the conversation has no message at {seq}"))
}

/// Posts a message, as the backend or in the name of a member.
#[utoipa::path(post, path = "/v1/app/conversations/{key}/messages", security(("key" = ["post"])),
    request_body = SendMessage,
    params(KeyPath, ("Idempotency-Key" = Option<String>, Header, nullable = false,
        description = "New for each message. A retry with it posts nothing, and gets the first response",
        min_length = 1, max_length = 128, pattern = "^[!-~]+$")),
    responses((status = 201, description = "The message is posted", body = MessageSent),
        (status = 409, description = "The Idempotency-Key was used for another message, or the user is suspended",
            body = ErrorBody)))]
pub(super) async fn send_message(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    IdempotencyKey(idempotency): IdempotencyKey,
    Object(request): Object<SendMessage>,
) -> Result<(StatusCode, Json<MessageSent>), ApiError> {
    let unique = idempotency.map_or_else(|| rand::random::<[u8; 16]>().to_vec(), String::into_bytes);
    // The log checks the conversation and the author, but neither uploads nor mentioned users.
    let may_read_stale = request.files.is_empty()
        && request.mentions.is_empty()
        && backend.api.node().apply_version() >= WITH_SAFE_DEFAULTS;
    if may_read_stale {
        match send(&backend.with_stale_reads(), &key, &unique, request.clone()).await {
            Err(error) if may_be_stale(error.code()) => {}
            sent => return Ok((StatusCode::CREATED, Json(sent?))),
        }
    }
    Ok((StatusCode::CREATED, Json(send(&backend, &key, &unique, request).await?)))
}

/// Returns whether a lagging replica can cause this error, or may know the outcome of a repeat.
fn may_be_stale(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::NotFound | ErrorCode::InvalidArgument | ErrorCode::Revoked | ErrorCode::PostNoReused)
}

async fn send(backend: &Backend, key: &str, unique: &[u8], request: SendMessage) -> Result<MessageSent, ApiError> {
    let SendMessage { text, files, data_type, data, user, reply_to, thread, mentions, format } = request;
    let author = author(backend, user).await?;
    let place @ Place { partition, id, .. } = backend.place(key).await?;
    check_targets(backend, &place, reply_to, thread).await?;
    let files = Attached::parse(backend, id, &files)?;
    let message = NewMessage { text, reply_to, thread, mentions, format, data_type, data };
    let writer = writer_of(backend, author, "app post", unique);
    let first = || backend.state(move |state| read::app::only_post(state, (partition, id), writer));
    let posted = async {
        let post = post_of(backend, message, &files).await?;
        let check = files.hold(backend, &place).await?;
        // The uploads of a repeat have ended with its first post.
        if check.is_some_and(|check| !check.stored) && first().await?.is_none() {
            return Err(Attached::missing());
        }
        append(backend, id, (author, writer), &post, check).await
    };
    let sent = match posted.await {
        Ok(posted) => posted.into(),
        Err(error) if backend.allows_stale_reads => return Err(error),
        // The log cannot answer a repeat if the author was suspended since, a mentioned user was
        // erased, or the bot has got a new device.
        Err(error) => {
            let has_changed = |first: &Event| match error.code() {
                ErrorCode::PostNoReused => first.device != backend.actor.device,
                code => [ErrorCode::Revoked, ErrorCode::NotFound].contains(&code),
            };
            MessageSent::from(&first().await?.filter(has_changed).ok_or(error)?)
        }
    };
    files.end_uploads(backend, id).await;
    Ok(sent)
}

/// Replaces the text of a message. Its files stay, and so do the data and the mentions unless the
/// request has them.
#[utoipa::path(patch, path = "/v1/app/conversations/{key}/messages/{seq}", security(("key" = ["post"])),
    request_body = EditMessage,
    params(KeyPath, SeqPath, ("Idempotency-Key" = Option<String>, Header, nullable = false,
        description = "New for each edit. With it, a late retry does not undo a later edit",
        min_length = 1, max_length = 128, pattern = "^[!-~]+$")),
    responses((status = 204, description = "The message is edited"),
        (status = 409, description = "The Idempotency-Key was used for another edit, or the user is suspended",
            body = ErrorBody)))]
pub(super) async fn edit_message(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Segments(SeqPath { seq }): Segments<SeqPath>,
    IdempotencyKey(idempotency): IdempotencyKey,
    Object(EditMessage { text, data_type, data, user, mentions }): Object<EditMessage>,
) -> Result<StatusCode, ApiError> {
    let author = author(&backend, user).await?;
    let has_mentions = mentions.is_some();
    let mentions = mentions.unwrap_or_default();
    let keeps_data = data.is_none();
    let data = data.filter(|data| data.get() != "null");
    let content = NewMessage { text: text.clone(), mentions, data_type, data, ..NewMessage::default() };
    let content = post_of(&backend, content, &Attached::default()).await?;
    let Place { partition, id, row } = backend.place(&key).await?;
    let now_ms = backend.api.node().now_ms();
    let present = backend.state(move |state| read::app::message(state, (partition, id), Seq(seq), now_ms)).await?;
    let message = present.ok_or_else(|| no_message(seq))?.message;
    if message.author != author {
        return Err(ApiError::new(ErrorCode::Forbidden, "as: only the author edits a message; any can be deleted"));
    }
    let mut edit = edit_of(&message, content, text, has_mentions);
    if keeps_data {
        edit.extensions = edit.extensions.with_data(message.extensions.data().as_ref());
    }
    let is_done = (&edit.body, edit.extensions.data()) == (&message.body, message.extensions.data())
        && (!has_mentions || edit.mentions == message.mentions);
    let writer = match idempotency {
        Some(unique) => writer_of(&backend, author, "app edit", unique.as_bytes()),
        None if is_done => return Ok(StatusCode::NO_CONTENT),
        // Equal requests that have read the same log make one edit.
        None => writer_of(&backend, author, &format!("app edit after {}", row.head.0), &edit.encode_body()),
    };
    match append(&backend, id, (author, writer), &edit, None).await {
        // The bytes of a repeat differ if the edit has removed the preview of a web page.
        Err(error) if is_done && error.code() == ErrorCode::PostNoReused => Ok(StatusCode::NO_CONTENT),
        // They also differ if a later edit has changed the data, and so has erased the first one.
        Err(error) if keeps_data && error.code() == ErrorCode::PostNoReused => {
            let first = backend.state(move |state| read::app::only_post(state, (partition, id), writer)).await?;
            let is_overtaken =
                |first: &Event| first.refers_to == message.seq && first.content_type == ContentType::Erased;
            first.filter(is_overtaken).map(|_| StatusCode::NO_CONTENT).ok_or(error)
        }
        outcome => outcome.map(|_| StatusCode::NO_CONTENT),
    }
}

/// Returns the edit that gives a message this content. An edit repeats the files of its message.
fn edit_of(message: &Event, content: Post, text: String, has_mentions: bool) -> Post {
    let files = message.extensions.files().unwrap_or_default();
    Post {
        kind: EventKind::Edit,
        refers_to: message.seq,
        content_type: if message.content_type == ContentType::Files { ContentType::Files } else { ContentType::Text },
        body: read::app::with_text(message, text),
        extensions: content.extensions.with_files(&files).with_flag(PostExtension::Mentions, has_mentions),
        ..content
    }
}

/// Deletes a message of any member, also on the devices.
#[utoipa::path(delete, path = "/v1/app/conversations/{key}/messages/{seq}", security(("key" = ["post"])),
    params(KeyPath, SeqPath), responses((status = 204, description = "The message is deleted, now or earlier")))]
pub(super) async fn delete_message(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Segments(SeqPath { seq }): Segments<SeqPath>,
) -> Result<StatusCode, ApiError> {
    delete(&backend, backend.place(&key).await?.id, seq).await
}

/// Deletes a message, also in a conversation that a user has created.
#[utoipa::path(delete, path = "/v1/app/conversations-by-id/{id}/messages/{seq}", security(("key" = ["post"])),
    params(IdPath, SeqPath), responses((status = 204, description = "The message is deleted, now or earlier")))]
pub(super) async fn delete_message_by_id(
    backend: Backend,
    Segments(IdPath { id }): Segments<IdPath>,
    Segments(SeqPath { seq }): Segments<SeqPath>,
) -> Result<StatusCode, ApiError> {
    delete(&backend, backend.place_by_id(&id).await?.id, seq).await
}

async fn delete(backend: &Backend, conversation: ConversationId, seq: u64) -> Result<StatusCode, ApiError> {
    backend.apply(AppChange::DeleteMessage { conversation, seq: Seq(seq) }, no_message(seq)).await?;
    Ok(StatusCode::NO_CONTENT)
}
