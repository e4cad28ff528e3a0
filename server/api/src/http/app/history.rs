//! Lets a backend read the messages of its conversations. Members notice nothing of this.

use axum::Json;
use rove_core::conversation::read;
use rove_core::conversation::read::app::Present;
use rove_protocol::ids::{ConversationId, Seq};
use rove_server_services::backend::json::{Content, People, accounts_in};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Backend;
use super::input::{ListOrder, Segments, page_size};
use super::place::{IdPath, KeyPath, Place};
use crate::http::error::ApiError;
use crate::http::extract::{Parameters, page_cursor};

/// A message with the content of its last edit.
#[derive(Serialize, ToSchema)]
pub(super) struct Message {
    /// The position of the message in the conversation.
    seq: u64,
    /// The id of its event.
    id: String,
    /// When the server accepted the message. All times are milliseconds of the Unix epoch.
    time_ms: u64,
    /// The id of the author. Null if that is not a user of this backend.
    #[schema(required)]
    user: Option<String>,
    /// The account of the author.
    account: String,
    /// Whether the backend has written the present content, also in the name of a user.
    from_backend: bool,
    #[schema(required)]
    edited_ms: Option<u64>,
    #[schema(required)]
    expires_ms: Option<u64>,
    #[serde(flatten)]
    content: Content,
}

impl Message {
    fn of(conversation: ConversationId, Present { message, edited_ms }: &Present, people: &People) -> Self {
        Self {
            seq: message.seq.0,
            id: message.message_id.0.to_string(),
            time_ms: message.time_ms,
            user: people.user(message.author),
            account: message.author.0.to_string(),
            from_backend: people.is_backend(message),
            edited_ms: *edited_ms,
            expires_ms: message.expires_ms(),
            content: Content::of(conversation, message, people),
        }
    }
}

/// A page of messages. It ends after about 1 MiB of stored events.
#[derive(Serialize, ToSchema)]
pub(super) struct MessagePage {
    messages: Vec<Message>,
    /// The value of `after` for the next page. Null on the last page. Other pages may be empty.
    #[schema(required)]
    next: Option<u64>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct MessageQuery {
    /// Only the messages that follow this seq in the order of the list.
    #[param(minimum = 0)]
    #[serde(default, deserialize_with = "page_cursor")]
    after: Option<i64>,
    #[param(minimum = 1, maximum = 1000, default = 100)]
    #[serde(default, deserialize_with = "page_cursor")]
    limit: Option<u32>,
    /// `newest` reads backwards from the last message. The default is `oldest`.
    #[param(inline)]
    #[serde(default, deserialize_with = "page_cursor")]
    order: Option<ListOrder>,
}

/// Lists the messages of a conversation, with replies in threads, and without deleted ones.
#[utoipa::path(get, path = "/v1/app/conversations/{key}/messages", security(("key" = ["read"])),
    params(KeyPath, MessageQuery), responses((status = 200, description = "A page", body = MessagePage)))]
pub(super) async fn list_messages(
    backend: Backend,
    Segments(KeyPath { key }): Segments<KeyPath>,
    Parameters(query): Parameters<MessageQuery>,
) -> Result<Json<MessagePage>, ApiError> {
    page(&backend, backend.place(&key).await?, query).await
}

/// Lists messages, also those of a conversation that a user has created.
#[utoipa::path(get, path = "/v1/app/conversations-by-id/{id}/messages", security(("key" = ["read"])),
    params(IdPath, MessageQuery), responses((status = 200, description = "A page", body = MessagePage)))]
pub(super) async fn list_messages_by_id(
    backend: Backend,
    Segments(IdPath { id }): Segments<IdPath>,
    Parameters(query): Parameters<MessageQuery>,
) -> Result<Json<MessagePage>, ApiError> {
    page(&backend, backend.place_by_id(&id).await?, query).await
}

async fn page(backend: &Backend, place: Place, query: MessageQuery) -> Result<Json<MessagePage>, ApiError> {
    let size = page_size(query.limit)?;
    let now_ms = backend.api.node().now_ms();
    let after =
        u64::try_from(query.after.unwrap_or_default()).map_err(|_| ApiError::invalid("after: give a seq, or 0"))?;
    let located = (place.partition, place.id);
    let head = place.row.head;
    let page = backend.state(move |state| match query.order.unwrap_or_default() {
        ListOrder::Oldest => read::app::messages(state, located, (Seq(after), head), size, now_ms),
        ListOrder::Newest => {
            let before = if after == 0 { head.next() } else { Seq(after).min(head.next()) };
            read::app::messages_before(state, located, before, size, now_ms)
        }
    });
    let page = page.await?;
    let accounts = page.found.iter().flat_map(|present| accounts_in(&present.message)).collect();
    let people = backend.people_among(accounts).await?;
    let messages = page.found.iter().map(|present| Message::of(place.id, present, &people)).collect();
    Ok(Json(MessagePage { messages, next: page.next.map(|seq| seq.0) }))
}
