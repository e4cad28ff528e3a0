//! Endpoints for push notifications: register a device, and read the content of a notification.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{HeaderMap, StatusCode};
use rove_core::directory::{PushOptions, QuietHours};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::ErrorCode;
use rove_push::Target;
use rove_server_services::push::{Push, RegisterError, Registration, UnreadMessage};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::api::Api;
use super::error::{ApiError, ErrorBody};
use super::extract::{Bearer, Body, Parameters, bearer};

const DAY: u16 = 24 * 60;

/// The push services of this server.
#[derive(Serialize, ToSchema)]
pub(super) struct PushInfo {
    /// The services that devices can register with: `webpush`, `apns`, `fcm` or `webhook`.
    #[schema(example = json!(["webpush"]))]
    services: Vec<&'static str>,
    /// The `applicationServerKey` with which browsers and UnifiedPush apps subscribe.
    #[serde(skip_serializing_if = "Option::is_none")]
    public_key: Option<String>,
}

/// A registration for push notifications.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RegisterPush {
    /// The address of the device at its push service. One of
    /// `{"service":"webpush","endpoint","p256dh","auth"}`, `{"service":"apns","token","topic"}`,
    /// `{"service":"fcm","token"}`, `{"service":"webhook","url","secret"}`.
    #[schema(value_type = Object, example = json!({"service": "fcm", "token": "dGhlIHRva2Vu"}))]
    target: Target,
    /// Whether notifications may contain the sender and the beginning of the text. The operator
    /// must allow it too.
    #[serde(default)]
    preview: bool,
    /// When notifications make no sound.
    #[serde(default)]
    quiet: Option<Quiet>,
}

/// A period of each day, in minutes of the day in UTC. It may pass midnight.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Quiet {
    /// The first minute.
    #[schema(minimum = 0, maximum = 1439, example = 1320)]
    from: u16,
    /// The minute after the last one.
    #[schema(minimum = 0, maximum = 1439, example = 420)]
    to: u16,
}

/// A device that is registered for push notifications.
#[derive(Serialize, ToSchema)]
pub(super) struct PushRegistered {
    /// The bearer token for `GET /v1/notification`. It gives no other access, and is valid as long
    /// as this registration.
    reader_token: String,
}

#[derive(Deserialize)]
pub(super) struct NotificationQuery {
    conversation: String,
    /// The `push` value of the notification, which then counts as arrived.
    push: Option<String>,
    /// The cursor of the device in an encrypted conversation.
    after: Option<u64>,
}

/// The current content of a notification.
#[derive(Serialize, ToSchema)]
pub(super) struct Notification {
    /// The id of the conversation.
    #[schema(value_type = String, example = "79c3aa2031c3d50913d8de032a7b308f")]
    conversation: String,
    /// `Direct` or `Group`.
    kind: String,
    /// The title of a group; empty for a direct conversation.
    title: String,
    /// The number of unread messages in the conversation.
    unread: u64,
    /// The number of conversations with unread messages, for the app's icon. Absent if there are
    /// too many to count.
    #[serde(skip_serializing_if = "Option::is_none")]
    badge: Option<u32>,
    /// Whether the user has muted the conversation since the notification was sent.
    muted: bool,
    /// The newest unread messages, at most 5, oldest first. Empty if they have been read since the
    /// notification was sent.
    messages: Vec<NotifiedMessage>,
    /// Only with `after`: the commits and the encrypted events among the next 200, each the body of
    /// an `Event` frame in base64url.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    events: Vec<String>,
}

/// A message in a notification.
#[derive(Serialize, ToSchema)]
pub(super) struct NotifiedMessage {
    /// The position of the message in the conversation.
    #[schema(value_type = u64)]
    seq: Seq,
    /// The account that wrote the message.
    #[schema(value_type = u64)]
    author: AccountId,
    /// The name of the author.
    from: String,
    /// The first 200 characters. Absent if the message is not text, or is end-to-end encrypted.
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    /// When the server accepted the message, in milliseconds of the Unix epoch.
    time_ms: u64,
}

impl From<RegisterError> for ApiError {
    fn from(error: RegisterError) -> Self {
        let status = (error.code == ErrorCode::Unsupported).then_some(StatusCode::BAD_REQUEST);
        let error = Self::new(error.code, error.message);
        match status {
            Some(status) => error.with_status(status),
            None => error,
        }
    }
}

fn push(api: &Api) -> Result<&Arc<Push>, ApiError> {
    let missing = || {
        ApiError::new(
            ErrorCode::NotFound,
            "push notifications are not enabled on this server; its operator can configure [push]",
        )
    };
    api.0.push.as_ref().ok_or_else(missing)
}

/// Lists the push services of this server, and the key to subscribe with.
#[utoipa::path(get, path = "/v1/push", tag = "notifications", responses((status = 200, body = PushInfo)))]
pub(super) async fn info(State(api): State<Api>) -> Json<PushInfo> {
    let push = api.0.push.as_ref();
    let services = push.map_or_else(Vec::new, |push| push.services());
    let services = services.iter().map(|service| service.name()).collect();
    Json(PushInfo { services, public_key: push.map(|push| push.public_key()) })
}

/// Registers the device for push notifications.
///
/// A new registration replaces the previous one of the device.
#[utoipa::path(put, path = "/v1/push", tag = "notifications", security(("bearer" = [])), request_body = RegisterPush,
    responses((status = 200, body = PushRegistered), (status = 400, body = ErrorBody), (status = 401, body = ErrorBody),
        (status = 404, description = "Push notifications are not enabled on this server", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(super) async fn register(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    Body(request): Body<RegisterPush>,
) -> Result<Json<PushRegistered>, ApiError> {
    let quiet = request.quiet.map(|Quiet { from, to }| QuietHours { from, to });
    if quiet.is_some_and(|quiet| quiet.from >= DAY || quiet.to >= DAY) {
        return Err(ApiError::invalid("quiet: from and to must be minutes of the day, 0 to 1439"));
    }
    let registration =
        Registration { target: request.target, options: PushOptions { preview: request.preview, quiet } };
    api.hub().limits().call(actor.account, 1, api.node().now_ms())?;
    let reader_token = push(&api)?.register(actor, &registration).await?;
    Ok(Json(PushRegistered { reader_token }))
}

/// Ends the push notifications of the device.
#[utoipa::path(delete, path = "/v1/push", tag = "notifications", security(("bearer" = [])),
    responses((status = 204), (status = 401, body = ErrorBody), (status = 404, body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(super) async fn unregister(State(api): State<Api>, Bearer(actor): Bearer) -> Result<StatusCode, ApiError> {
    api.hub().limits().call(actor.account, 1, api.node().now_ms())?;
    push(&api)?.unregister(actor).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the current content of a push notification.
///
/// This is for a process that shows notifications without a session. Its bearer token is the
/// `reader_token` from `PUT /v1/push`.
#[utoipa::path(get, path = "/v1/notification", tag = "notifications", security(("bearer" = [])),
    params(("conversation" = String, Query,
            description = "The conversation of the notification: 32 hexadecimal digits"),
        ("push" = Option<String>, Query,
            description = "The `push` value of the notification, which then counts as arrived"),
        ("after" = Option<u64>, Query,
            description = "The last seq that the device has stored of an encrypted conversation")),
    responses((status = 200, body = Notification), (status = 400, body = ErrorBody),
        (status = 401, description = "The token is invalid, or belongs to an earlier registration", body = ErrorBody),
        (status = 404, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(super) async fn notification(
    State(api): State<Api>,
    headers: HeaderMap,
    Parameters(query): Parameters<NotificationQuery>,
) -> Result<Json<Notification>, ApiError> {
    let push = push(&api)?;
    let conversation: ConversationId =
        query.conversation.parse().map_err(|_| ApiError::invalid("conversation: must be 32 hexadecimal digits"))?;
    let reader = push.reader(bearer(&headers).unwrap_or_default()).await?.ok_or_else(|| {
        ApiError::new(
            ErrorCode::Unauthenticated,
            "a reader token is required; the app gets one when it registers for push notifications",
        )
    })?;
    let node = api.node_for(reader.account);
    let after = query.after.map(Seq);
    let notified = push.notified(&node, reader.account, conversation, query.push.as_deref(), after).await;
    let notified = notified.map_err(|code| match code {
        ErrorCode::NotFound => ApiError::new(code, "the account is not in this conversation"),
        code => ApiError::new(code, "this server cannot read the conversation now; try again"),
    })?;
    let message = |message: UnreadMessage| {
        let UnreadMessage { seq, author, from, text, time_ms } = message;
        NotifiedMessage { seq, author, from, text, time_ms }
    };
    Ok(Json(Notification {
        conversation: conversation.to_string(),
        kind: notified.row.kind.to_string(),
        title: notified.row.title,
        unread: notified.unread,
        badge: notified.badge,
        muted: notified.muted,
        messages: notified.messages.into_iter().map(message).collect(),
        events: notified.sealed.iter().map(|event| URL_SAFE_NO_PAD.encode(event)).collect(),
    }))
}
