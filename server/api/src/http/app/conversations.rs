//! The conversations of a backend, by the app's own keys.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use futures::future::try_join_all;
use http::StatusCode;
use rove_core::command::app::{AppChange, AppGroup, Oversight, TAG_BYTES, TAGS};
use rove_core::command::{ConversationCommand, ConversationOutcome, GroupChange};
use rove_core::conversation::read::app::{TagPosition, TagQuery};
use rove_core::conversation::{ConversationRow, read};
use rove_core::versioned::RowField;
use rove_protocol::ids::{ConversationId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::{Field, Right};
use rove_protocol::registry::{ErrorCode, Role, Setting};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::input::{ListOrder, Object, Segments, check_id, check_new_key, page_size};
use super::members::MemberRole;
use super::place::{IdPath, KeyPath, Place, no_conversation, no_id, parse_id};
use super::users::no_user;
use crate::http::auth::accounts::short;
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Parameters, even_null, or_default, page_cursor};
use crate::http::messages::data;

/// The lowest role that has a right.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum LowestRole {
    Member,
    Admin,
    Backend,
}

impl LowestRole {
    fn of(role: Role) -> Self {
        match role {
            Role::Owner => Self::Backend,
            Role::Admin => Self::Admin,
            _ => Self::Member,
        }
    }

    fn role(self) -> Role {
        match self {
            Self::Member => Role::Member,
            Self::Admin => Role::Admin,
            Self::Backend => Role::Owner,
        }
    }
}

/// The lowest role for each right. A right that is left out keeps its value.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Rights {
    /// Post and edit messages. The default is `member`.
    post: Option<LowestRole>,
    /// Add members. Only admins make join links. The default is `admin`.
    add_members: Option<LowestRole>,
    /// Change the title, the topic, the picture, the pins and the timer. The default is `admin`.
    edit: Option<LowestRole>,
    /// Notify all members with `@everyone`. The default is `member`, and `admin` above 100 members.
    mention_all: Option<LowestRole>,
}

/// The wanted state of a conversation. Fields and members that are left out stay as they are.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PutConversation {
    /// At most 256 bytes, without control characters.
    #[schema(max_length = 256, example = "Ride 81")]
    title: Option<String>,
    /// At most 512 bytes.
    #[schema(max_length = 512)]
    topic: Option<String>,
    /// Any JSON of at most 512 bytes, which all members can read. Null removes it.
    #[serde(default, deserialize_with = "even_null")]
    #[schema(value_type = Value)]
    data: Option<Box<RawValue>>,
    /// The roles of at most 500 users, by their ids.
    #[serde(default, deserialize_with = "or_default")]
    members: BTreeMap<String, RoleOrNull>,
    /// Whether later members see what is written while this is true. The default is false.
    share_history: Option<bool>,
    /// The seconds after which new messages disappear. 0, the default, keeps them.
    disappear_after_s: Option<u32>,
    #[serde(default, deserialize_with = "or_default")]
    rights: Rights,
    /// Replaces the tags, by which you list conversations. Members do not see them.
    #[schema(max_items = 16, example = json!(["open"]))]
    tags: Option<Vec<String>>,
    /// True keeps members from editing and deleting messages, and switches timers off.
    preserve: Option<bool>,
}

/// What a backend can change in any of its conversations. A field that is left out stays.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PatchConversation {
    /// Replaces the tags, by which you list conversations. Members do not see them.
    #[schema(max_items = 16, example = json!(["dispute"]))]
    tags: Option<Vec<String>>,
    /// True keeps members from editing and deleting messages, and switches timers off.
    preserve: Option<bool>,
}

fn oversight(tags: Option<Vec<String>>, preserve: Option<bool>) -> Result<Oversight, ApiError> {
    tags.iter().flatten().try_for_each(|tag| check_new_key("tags", tag))?;
    let oversight = Oversight { tags: tags.map(BTreeSet::from_iter), preserve };
    if oversight.is_valid() {
        return Ok(oversight);
    }
    Err(ApiError::invalid(format!("tags: give at most {TAGS}, each of 1 to {TAG_BYTES} bytes")))
}

/// A role. Null is the same as `none`.
#[derive(Deserialize, ToSchema)]
struct RoleOrNull(Option<MemberRole>);

impl PutConversation {
    fn settings(&self) -> Result<Vec<RowField>, ApiError> {
        self.title.iter().try_for_each(|title| short("title", title))?;
        if self.topic.as_ref().is_some_and(|topic| topic.len() > limits::TOPIC) {
            return Err(ApiError::invalid(format!("topic: at most {} bytes", limits::TOPIC)));
        }
        // The OpenAPI document has only signed types.
        if self.disappear_after_s.is_some_and(|seconds| i32::try_from(seconds).is_err()) {
            return Err(ApiError::invalid(format!("disappear_after_s: at most {}", i32::MAX)));
        }
        if self.preserve == Some(true) && self.disappear_after_s.is_some_and(|seconds| seconds > 0) {
            return Err(ApiError::invalid("disappear_after_s: a conversation with `preserve` has no timer"));
        }
        let unless = |is_default: bool, field: Field| if is_default { Setting(field.id).to_default() } else { field };
        let right = |right: Right, lowest: Option<LowestRole>| lowest.map(|lowest| right.setting().to(&lowest.role()));
        let fields = [
            self.title.as_ref().map(|title| Setting::Title.to_text(title)),
            self.topic.as_ref().map(|topic| Setting::Topic.to_text(topic)),
            self.data.as_deref().map(data::of_group).transpose()?,
            self.share_history.map(|shares| unless(!shares, Setting::History.to(&true))),
            self.disappear_after_s.map(|seconds| unless(seconds == 0, Setting::Keep.to(&u64::from(seconds)))),
            right(Right::Post, self.rights.post),
            right(Right::Add, self.rights.add_members),
            right(Right::Edit, self.rights.edit),
            right(Right::MentionAll, self.rights.mention_all),
        ];
        Ok(fields.iter().flatten().map(RowField::from).collect())
    }
}

/// A conversation of the backend, or of its users.
#[derive(Serialize, ToSchema)]
pub(super) struct Conversation {
    /// The external id. Null if a user has created the conversation.
    #[schema(required)]
    key: Option<String>,
    /// The id with which the SDKs open the conversation: 32 hexadecimal digits.
    id: String,
    title: String,
    topic: String,
    /// Null if the conversation has none.
    #[schema(value_type = Value)]
    data: Option<Box<RawValue>>,
    share_history: bool,
    /// 0 if messages do not disappear.
    disappear_after_s: u64,
    rights: Rights,
    /// The backend does not count in the conversations that it has created.
    member_count: u32,
    /// The seq of the newest event.
    last_seq: u64,
    /// The time of the newest event, in milliseconds of the Unix epoch.
    last_event_ms: u64,
    tags: Vec<String>,
    /// The time of the last message, or else of the creation. Null without tags.
    #[schema(required)]
    last_message_ms: Option<u64>,
    preserve: bool,
}

impl Conversation {
    fn of(id: ConversationId, row: ConversationRow) -> Self {
        let settings = row.settings();
        let key = row.app_key();
        let [post, add_members, edit, mention_all] = [Right::Post, Right::Add, Right::Edit, Right::MentionAll]
            .map(|right| Some(LowestRole::of(settings.lowest_role(right, row.member_count))));
        Self {
            id: id.to_string(),
            topic: settings.topic().to_owned(),
            data: settings.data().and_then(|json| RawValue::from_string(json.to_owned()).ok()),
            share_history: row.shares_history(),
            disappear_after_s: row.keep_s().unwrap_or_default(),
            rights: Rights { post, add_members, edit, mention_all },
            member_count: row.member_count.saturating_sub(key.is_some().into()),
            last_seq: row.head.0,
            last_event_ms: row.last_event_time_ms,
            last_message_ms: row.tags().map(|tags| tags.time_ms),
            tags: row.tags().into_iter().flat_map(|tags| tags.names).collect(),
            preserve: row.is_preserved(),
            key,
            title: row.title,
        }
    }
}

/// A page of conversations. Without a tag, their order is fixed, but has no meaning.
#[derive(Serialize, ToSchema)]
pub(super) struct ConversationPage {
    conversations: Vec<Conversation>,
    /// The value of `after` for the next page. Null on the last page. Other pages may be empty.
    #[schema(required)]
    next: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ConversationQuery {
    /// The `next` of the previous page.
    #[param(pattern = "^(([0-9]+-)?[0-9a-fA-F]{32})?$")]
    #[serde(default, deserialize_with = "page_cursor")]
    after: Option<String>,
    #[param(minimum = 1, maximum = 1000, default = 100)]
    #[serde(default, deserialize_with = "page_cursor")]
    limit: Option<u32>,
    /// Only the conversations of which the user with this id is a member.
    #[param(min_length = 1, max_length = 128)]
    user: Option<String>,
    /// Only the conversations with this tag, in the order of their last messages.
    #[param(min_length = 1, max_length = 160)]
    tag: Option<String>,
    /// Only with `tag`. The default is `oldest`.
    #[param(inline)]
    #[serde(default, deserialize_with = "page_cursor")]
    order: Option<ListOrder>,
}

fn parse_position(text: &str) -> Result<TagPosition, ApiError> {
    let position = text.split_once('-').and_then(|(time_ms, id)| time_ms.parse().ok().zip(id.parse().ok()));
    position.ok_or_else(|| ApiError::invalid("after: give the `next` of a page with the same tag"))
}

async fn tagged(backend: &Backend, query: TagQuery) -> Result<ConversationPage, ApiError> {
    if !(1..=TAG_BYTES).contains(&query.tag.len()) {
        return Err(ApiError::invalid(format!("tag: 1 to {TAG_BYTES} bytes are allowed")));
    }
    let node = backend.api.node();
    let partitions = (1..=node.partitions()).map(PartitionId);
    try_join_all(partitions.clone().map(|partition| node.catch_up(partition))).await?;
    let page = backend.state(move |state| query.read(&state.snapshot(), partitions)).await?;
    let conversations = page.found.into_iter().map(|(id, row)| Conversation::of(id, row)).collect();
    Ok(ConversationPage { conversations, next: page.next.map(|(time_ms, id)| format!("{time_ms}-{id}")) })
}

/// Lists the conversations that the backend or its users have created.
#[utoipa::path(get, path = "/v1/app/conversations", security(("key" = ["conversations"])), params(ConversationQuery),
    responses((status = 200, description = "A page", body = ConversationPage)))]
pub(super) async fn list_conversations(
    backend: Backend,
    Parameters(query): Parameters<ConversationQuery>,
) -> Result<Json<ConversationPage>, ApiError> {
    let size = page_size(query.limit)?;
    let node = backend.api.node();
    let user = backend.accounts_of("user", query.user.as_slice()).await?.pop();
    let order = query.order.unwrap_or_default();
    if let Some(tag) = query.tag {
        let after = query.after.as_deref().map(parse_position).transpose()?;
        let query = TagQuery { backend: backend.account(), tag, user, order: order.into(), after, limit: size };
        return tagged(&backend, query).await.map(Json);
    }
    if query.order.is_some() {
        return Err(ApiError::invalid("order: only the conversations with a tag have an order; give `tag`"));
    }
    let after = query.after.map(|after| parse_id("after", &after)).transpose()?;
    let whose = (backend.account(), user);
    let partitions = (after.map_or(1, |id| node.partition_of(id).0)..=node.partitions()).map(PartitionId);
    try_join_all(partitions.clone().map(|partition| node.catch_up(partition))).await?;
    let page = backend.state(move |state| read::app::conversations(state, partitions, whose, after, size)).await?;
    let conversations = page.found.into_iter().map(|(id, row)| Conversation::of(id, row)).collect();
    Ok(Json(ConversationPage { conversations, next: page.next.map(|id| id.to_string()) }))
}

/// Creates a conversation, or changes it.
///
/// All changes are made, or none. A retry changes nothing. Members need not accept an invitation.
#[utoipa::path(put, path = "/v1/app/conversations/{key}", security(("key" = ["conversations"])), params(KeyPath),
    request_body = PutConversation,
    responses((status = 200, description = "The conversation existed", body = Conversation),
        (status = 201, description = "The conversation is new", body = Conversation),
        (status = 409, description = "The conversation is full", body = ErrorBody)))]
pub(super) async fn put_conversation(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Object(request): Object<PutConversation>,
) -> Result<(StatusCode, Json<Conversation>), ApiError> {
    check_id("key", &key)?;
    if let Err(error) = check_new_key("key", &key) {
        backend
            .place(&key)
            .await
            .map_err(|failed| if failed.code() == ErrorCode::NotFound { error } else { failed })?;
    }
    let settings = request.settings()?;
    let oversight = oversight(request.tags, request.preserve)?;
    if request.members.len() > limits::MEMBERS_PER_REQUEST {
        return Err(ApiError::invalid(format!("members: at most {} in one request", limits::MEMBERS_PER_REQUEST)));
    }
    let (ids, roles): (Vec<_>, Vec<_>) =
        request.members.into_iter().map(|(id, role)| (id, role.0.map_or(Role::None, MemberRole::role))).unzip();
    let mut members = Vec::new();
    for ((account, role), id) in backend.find_users("members", &ids).await?.into_iter().zip(roles).zip(&ids) {
        match account {
            Some(account) => members.push((account, role)),
            // An erased user is no member any more.
            None if role == Role::None => {}
            None => return Err(no_user("members", id)),
        }
    }
    let group = Box::new(AppGroup { key: key.clone(), may_create: true, settings, members });
    let change =
        if oversight == Oversight::default() { AppChange::Put(group) } else { AppChange::PutWith(group, oversight) };
    let outcome = backend.apply(change, no_conversation(&key)).await?;
    let Place { id, row, .. } = backend.place_here(&key).await?;
    let status = if outcome == ConversationOutcome::Done { StatusCode::OK } else { StatusCode::CREATED };
    Ok((status, Json(Conversation::of(id, row))))
}

/// Returns a conversation.
#[utoipa::path(get, path = "/v1/app/conversations/{key}", security(("key" = ["conversations"])), params(KeyPath),
    responses((status = 200, description = "The conversation", body = Conversation)))]
pub(super) async fn get_conversation(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
) -> Result<Json<Conversation>, ApiError> {
    backend.place(&key).await.map(|place| Json(Conversation::of(place.id, place.row)))
}

/// Changes the tags or the preservation of a conversation, also of one that a user has created.
#[utoipa::path(patch, path = "/v1/app/conversations-by-id/{id}", security(("key" = ["conversations"])), params(IdPath),
    request_body = PatchConversation,
    responses((status = 200, description = "The conversation", body = Conversation)))]
pub(super) async fn patch_conversation_by_id(
    backend: Backend,
    Segments(IdPath { id }): Segments<IdPath>,
    Object(PatchConversation { tags, preserve }): Object<PatchConversation>,
) -> Result<Json<Conversation>, ApiError> {
    let change = AppChange::Oversee { conversation: parse_id("id", &id)?, oversight: oversight(tags, preserve)? };
    backend.apply(change, no_id()).await?;
    backend.place_by_id(&id).await.map(|place| Json(Conversation::of(place.id, place.row)))
}

/// Deletes a conversation with its messages and files, also on the devices.
///
/// The external id is free at once. A later `PUT` creates an empty conversation with another id.
#[utoipa::path(delete, path = "/v1/app/conversations/{key}", security(("key" = ["conversations"])), params(KeyPath),
    responses((status = 204, description = "No conversation has this external id any more")))]
pub(super) async fn delete_conversation(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
) -> Result<StatusCode, ApiError> {
    delete(&backend, backend.place(&key).await).await
}

/// Deletes a group, also one that a user has created. A direct conversation cannot be deleted.
#[utoipa::path(delete, path = "/v1/app/conversations-by-id/{id}", security(("key" = ["conversations"])), params(IdPath),
    responses((status = 204, description = "The backend has no group with this id any more")))]
pub(super) async fn delete_conversation_by_id(
    backend: Backend,
    Segments(IdPath { id }): Segments<IdPath>,
) -> Result<StatusCode, ApiError> {
    delete(&backend, backend.place_by_id(&id).await).await
}

async fn delete(backend: &Backend, place: Result<Place, ApiError>) -> Result<StatusCode, ApiError> {
    let conversation = match place {
        Err(error) if error.code() == ErrorCode::NotFound => return Ok(StatusCode::NO_CONTENT),
        found => found?.id,
    };
    let command = ConversationCommand::Group { conversation, change: GroupChange::Delete { by: backend.account() } };
    let no_group = "id: only groups can be deleted; delete the messages of this conversation instead";
    backend.run(conversation, command, ApiError::new(ErrorCode::Forbidden, no_group)).await?;
    Ok(StatusCode::NO_CONTENT)
}
