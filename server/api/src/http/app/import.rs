//! Imports the history of a backend's conversation, with its original times and authors.
//!
//! A request is checked as a whole before any message is added, because a message that is left out
//! can never be put between the later ones.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use http::StatusCode;
use rove_core::command::import::{Import, Imported, ImportedPost, MessageDetails, Readers, STEP_BYTES, Step, Target};
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{ReadError, read};
use rove_core::directory::AccountState;
use rove_core::directory::backends::Scope;
use rove_protocol::ids::{AccountId, PostNo, WriterId};
use rove_protocol::limits;
use rove_protocol::message::Right;
use rove_protocol::registry::{ErrorCode, EventKind};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::Backend;
use super::files::Attached;
use super::input::{Object, Segments, check_id};
use super::messages::{post_of, writer_of};
use super::place::{KeyPath, Place, no_conversation};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::or_default;
use crate::http::messages::NewMessage;

/// Limit of the messages and reactions of a request: a few log entries.
const POSTS: usize = 500;
/// The start of 1980. An earlier time is most likely given in seconds.
const EARLIEST_MS: u64 = 315_532_800_000;

/// A part of the history of a conversation.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ImportMessages {
    /// At most 500 with their reactions, in any order. Send the oldest part of a history first.
    #[serde(deserialize_with = "or_default")]
    #[schema(max_items = 500)]
    messages: Vec<ImportMessage>,
}

/// A message from another system.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ImportMessage {
    /// Its id there, unique in the conversation. A message with a known id is skipped.
    #[schema(min_length = 1, max_length = 128, example = "m-1")]
    id: String,
    /// When it was written, in milliseconds of the Unix epoch.
    #[schema(example = 1_600_000_000_000_u64)]
    time_ms: u64,
    /// The id of its author, who must be a member. Needs the scope `act`. The default is the bot.
    #[serde(alias = "as")]
    #[schema(min_length = 1, max_length = 128)]
    user: Option<String>,
    /// At most 16 KiB. The caption of `files` may be empty.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_length = 16384, example = "Is it sold?")]
    text: String,
    /// True if the text has Markdown such as `**bold**`.
    #[serde(default, deserialize_with = "or_default")]
    format: bool,
    /// The `id` of the earlier message that this one answers.
    reply_to: Option<String>,
    /// The `id` of the first message of its thread.
    thread: Option<String>,
    /// The ids of the mentioned users. They are not notified.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_items = 64)]
    mentions: Vec<String>,
    /// The ids from `POST /v1/app/conversations/{key}/files`.
    #[serde(default, deserialize_with = "or_default")]
    #[schema(max_items = 16)]
    files: Vec<String>,
    #[schema(min_length = 1, max_length = 64)]
    data_type: Option<String>,
    /// Any JSON of at most 4 KiB.
    #[schema(value_type = Option<Value>)]
    data: Option<Box<RawValue>>,
    #[serde(default, deserialize_with = "or_default")]
    reactions: Vec<ImportReaction>,
}

/// A reaction to an imported message.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ImportReaction {
    /// The id of a member.
    #[schema(min_length = 1, max_length = 128)]
    user: String,
    #[schema(min_length = 1, max_length = 128, example = "👍")]
    text: String,
}

/// How many messages and reactions had each result.
#[derive(Serialize, ToSchema)]
pub(super) struct ImportCounts {
    /// The messages that were added.
    messages: u32,
    /// The reactions that were added.
    reactions: u32,
    /// Those that an earlier request has added.
    repeated: u32,
    /// Those that are older than the server keeps any.
    expired: u32,
    /// The added messages that lack their link, because `reply_to` or `thread` is unknown.
    unlinked: u32,
}

/// The steps of one message.
struct Planned {
    id: String,
    time_ms: u64,
    steps: Vec<Step>,
    files: Attached,
}

struct Planner<'a> {
    backend: &'a Backend,
    place: &'a Place,
    /// The authors that may post.
    authors: BTreeMap<String, AccountId>,
    /// The messages and reactions that an earlier request has imported. They are not checked again.
    known: &'a BTreeSet<WriterId>,
}

fn imported_writer(backend: &Backend, parts: &[&str]) -> WriterId {
    writer_of(backend, backend.account(), "app import", &serde_json::to_vec(parts).unwrap_or_default())
}

impl Planner<'_> {
    fn writer(&self, parts: &[&str]) -> WriterId {
        imported_writer(self.backend, parts)
    }

    async fn author(&mut self, user: String) -> Result<AccountId, ApiError> {
        if let Some(account) = self.authors.get(&user) {
            return Ok(*account);
        }
        self.backend.needs(Scope::Act)?;
        let account = self.backend.accounts_of("user", std::slice::from_ref(&user)).await?[0];
        let Place { partition, id, ref row } = *self.place;
        let member = self.backend.state(move |state| read::member(state, partition, id, account)).await?;
        let state = self.backend.directory(move |rows, _| rows.account(account)).await?.map(|row| row.state);
        if state != Some(AccountState::Active)
            || !member.is_some_and(|it| it.role.may_post() && row.allows(Right::Post, it.role))
        {
            let message = format!(
                "user: {user:?} may not post here; make all authors members before the import, and remove, mute or \
                 suspend them after it"
            );
            return Err(ApiError::new(ErrorCode::Forbidden, message));
        }
        self.authors.insert(user, account);
        Ok(account)
    }

    async fn plan(&mut self, mut message: ImportMessage) -> Result<Planned, ApiError> {
        check_id("id", &message.id)?;
        let reactions = std::mem::take(&mut message.reactions);
        let mut planned =
            Planned { id: message.id.clone(), time_ms: message.time_ms, steps: Vec::new(), files: Attached::default() };
        let parent = self.writer(&[&message.id]);
        if !self.known.contains(&parent) {
            let (step, files) = self.message(message).await?;
            planned.steps.push(step);
            planned.files = files;
        }
        for ImportReaction { user, text } in reactions {
            let writer = self.writer(&[&planned.id, &user, &text]);
            if self.known.contains(&writer) {
                continue;
            }
            if !(1..=limits::REACTION).contains(&text.len()) {
                return Err(ApiError::invalid(format!("reactions: each text has 1 to {} bytes", limits::REACTION)));
            }
            planned.steps.push(Step::Post(ImportedPost {
                writer,
                kind: EventKind::Reaction,
                author: self.author(user).await?,
                time_ms: planned.time_ms,
                parent: Some(parent),
                text,
                mentions: Vec::new(),
                is_formatted: false,
                is_automatic: false,
            }));
        }
        Ok(planned)
    }

    async fn message(&mut self, message: ImportMessage) -> Result<(Step, Attached), ApiError> {
        let ImportMessage {
            id, time_ms, user, text, format, reply_to, thread, mentions, files, data_type, data, ..
        } = message;
        let now_ms = self.backend.api.node().now_ms();
        if self.place.row.keep_s().is_some_and(|seconds| time_ms.saturating_add(seconds * 1_000) <= now_ms) {
            return Err(conflict(
                "the timer would erase it at once; set `disappear_after_s` after the import".to_owned(),
            ));
        }
        if !(EARLIEST_MS..=now_ms).contains(&time_ms) {
            return Err(ApiError::invalid("time_ms: give a past time, in milliseconds and not in seconds"));
        }
        let author = match user {
            Some(user) => self.author(user).await?,
            None => self.backend.account(),
        };
        let files = Attached::parse(self.backend, self.place.id, &files)?;
        let content = NewMessage { text: text.clone(), mentions, data_type, data, ..NewMessage::default() };
        let content = post_of(self.backend, content, &files).await?;
        let details = MessageDetails {
            reply_to: reply_to.map(|other| self.writer(&[&other])),
            data: content.extensions.data().map(|data| (data.data_type, data.json)),
            files: files.refs(),
            body: files.body(&text)?.unwrap_or_default(),
        };
        let post = ImportedPost {
            writer: self.writer(&[&id]),
            kind: EventKind::Message,
            author,
            time_ms,
            parent: thread.map(|root| self.writer(&[&root])),
            text: if files.is_empty() { text } else { String::new() },
            mentions: content.mentions.iter().map(|one| one.account).collect(),
            is_formatted: format,
            is_automatic: author == self.backend.account(),
        };
        let step = Step::Detailed { post, details: Box::new(details) };
        if step.bytes() > STEP_BYTES {
            return Err(ApiError::invalid(format!("text: with its data, at most {} bytes", STEP_BYTES - 1_024)));
        }
        Ok((step, files))
    }
}

/// Returns the new steps of the messages, oldest first.
async fn plan(
    backend: &Backend,
    place: &Place,
    mut messages: Vec<ImportMessage>,
    known: &BTreeSet<WriterId>,
) -> Result<Vec<Planned>, ApiError> {
    messages.sort_by_key(|message| message.time_ms);
    let mut planner = Planner { backend, place, authors: BTreeMap::new(), known };
    let mut ids = BTreeSet::new();
    let mut all = Vec::new();
    for message in messages {
        let id = message.id.clone();
        if !ids.insert(id.clone()) {
            return Err(ApiError::invalid(format!("messages: two have the id {id:?}")));
        }
        all.push(planner.plan(message).await.map_err(|error| error.about(&format!("the message {id:?}")))?);
    }
    all.retain(|message| !message.steps.is_empty());
    Ok(all)
}

/// Returns the writers of the messages and reactions that an earlier request has imported.
async fn known(
    backend: &Backend,
    &Place { partition, id, .. }: &Place,
    messages: &[ImportMessage],
) -> Result<BTreeSet<WriterId>, ApiError> {
    if messages.iter().map(|message| 1 + message.reactions.len()).sum::<usize>() > POSTS {
        return Err(ApiError::invalid(format!("messages: at most {POSTS} in one request, with their reactions")));
    }
    let mut writers = Vec::new();
    for ImportMessage { id, reactions, .. } in messages {
        writers.push(imported_writer(backend, &[id]));
        writers.extend(reactions.iter().map(|one| imported_writer(backend, &[id, &one.user, &one.text])));
    }
    let known = backend.state(move |state| -> Result<_, ReadError> {
        let mut known = BTreeSet::new();
        for writer in writers {
            known.extend((read::last_post_no(state, partition, id, writer)? > PostNo(0)).then_some(writer));
        }
        Ok(known)
    });
    known.await
}

fn conflict(message: String) -> ApiError {
    ApiError::invalid(message).with_status(StatusCode::CONFLICT)
}

/// Adds history with its original times and authors. It causes no notification and no event.
///
/// A conversation's times never go back, so import before its first live message. A retry adds
/// nothing twice.
#[utoipa::path(post, path = "/v1/app/conversations/{key}/import", security(("key" = ["post"])), params(KeyPath),
    request_body = ImportMessages,
    responses((status = 200, description = "All messages are in the conversation", body = ImportCounts),
        (status = 409, description = "The conversation has newer events than a message", body = ErrorBody)))]
pub(super) async fn import_messages(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Object(ImportMessages { messages }): Object<ImportMessages>,
) -> Result<Json<ImportCounts>, ApiError> {
    let place @ Place { partition, id, .. } = backend.place(&key).await?;
    let known = known(&backend, &place, &messages).await?;
    let all = plan(&backend, &place, messages, &known).await?;
    let row = place.row.clone();
    let earliest_ms = backend.state(move |state| read::app::earliest_import_ms(state, (partition, id), &row)).await?;
    let first_new = all.iter().find(|message| matches!(message.steps[0], Step::Detailed { .. }));
    if let Some(late) = first_new.filter(|message| message.time_ms < earliest_ms) {
        return Err(conflict(format!(
            "the message {:?} is older than the last event of the conversation, so nothing was added; import the oldest \
             messages first, and before live messages",
            late.id
        )));
    }
    let time_ms = first_new.map_or(u64::MAX, |message| message.time_ms);
    let mut steps = Vec::new();
    let mut new_files = Attached::default();
    for message in all {
        steps.extend(message.steps);
        new_files.extend(message.files);
    }
    let check = new_files.hold(&backend, &place).await?;
    if check.is_some_and(|check| !check.stored) {
        return Err(Attached::missing());
    }
    let members = backend.state(move |state| read::members(state, partition, id, AccountId(0), usize::MAX)).await?;
    let readers: Readers = members.into_iter().map(|(account, _)| account).collect();
    let target = Target::OfBackend { conversation: id };
    let creator = backend.account();
    let import = Import { key: [0; 16], creator, target, time_ms, members: Vec::new(), steps, append_late: false };
    let mut counts = Imported { repeated: u32::try_from(known.len()).unwrap_or(u32::MAX), ..Imported::default() };
    for part in import.split(&readers) {
        let mut command = ConversationCommand::Import { import: Box::new(part), readers: readers.clone() };
        if let Some(check) = check {
            command = ConversationCommand::WithFiles { check, command: Box::new(command) };
        }
        if let ConversationOutcome::Imported(imported) = backend.run(id, command, no_conversation(&key)).await? {
            counts += imported;
        }
        if counts.late + counts.refused + counts.future > 0 {
            return Err(conflict(
                "the conversation has changed during the import, and only some messages were added; repeat the request"
                    .to_owned(),
            ));
        }
    }
    new_files.end_uploads(&backend, id).await;
    let Imported { messages, reactions, repeated, expired, orphaned, unlinked, .. } = counts;
    Ok(Json(ImportCounts { messages, reactions, repeated, expired: expired + orphaned, unlinked }))
}
