//! The routes under `/v1/app/`, with which the backend of an app controls the chat.
//!
//! Every route has a scope. [`guard`] checks the key and the scope before the body is read, and
//! gives the handler a [`Backend`]. A handler finds objects only through the account of that
//! backend, so those of another one do not exist for it.

mod conversations;
pub(super) mod events;
mod files;
mod guard;
mod history;
mod import;
mod input;
mod keys;
mod members;
mod messages;
mod place;
mod streams;
pub(super) mod tokens;
mod unread;
mod users;

use axum::routing::MethodRouter;
use axum::{Router, middleware};
use rove_core::directory::backends::Scope;
use utoipa::OpenApi;
use utoipa::openapi::path::Operation;
use utoipa::openapi::{Content, Ref, ResponseBuilder};

use self::guard::{Backend, Load};
pub(super) use self::keys::KnownKeys;
use super::api::Api;
use crate::routing::{delete, get, patch, post, put};

pub(super) fn routes(api: &Api) -> Router<Api> {
    let table: Vec<(&str, Scope, MethodRouter<Api>)> = vec![
        ("users", Scope::Users, get(users::list_users)),
        (
            "users/{id}",
            Scope::Users,
            put(users::put_user).merge(get(users::get_user)).merge(delete(users::delete_user)),
        ),
        ("users/{id}/avatar", Scope::Users, delete(users::delete_user_avatar).merge(put(users::put_user_avatar))),
        ("users/{id}/suspend", Scope::Users, post(users::suspend_user)),
        ("users/{id}/restore", Scope::Users, post(users::restore_user)),
        ("users/{id}/log-out", Scope::Users, post(users::log_out_user)),
        ("users/{id}/token", Scope::Tokens, post(tokens::create_token)),
        ("users/{id}/export", Scope::Read, get(users::export_user)),
        ("conversations", Scope::Conversations, get(conversations::list_conversations)),
        (
            "conversations/{key}",
            Scope::Conversations,
            put(conversations::put_conversation)
                .merge(get(conversations::get_conversation))
                .merge(delete(conversations::delete_conversation)),
        ),
        ("conversations/{key}/members", Scope::Conversations, get(members::list_members)),
        (
            "conversations/{key}/members/{id}",
            Scope::Conversations,
            put(members::put_member).merge(delete(members::delete_member)),
        ),
        ("conversations/{key}/messages", Scope::Read, get(history::list_messages)),
        ("conversations/{key}/messages", Scope::Post, post(messages::send_message)),
        (
            "conversations/{key}/messages/{seq}",
            Scope::Post,
            delete(messages::delete_message).merge(patch(messages::edit_message)),
        ),
        (
            "conversations-by-id/{id}",
            Scope::Conversations,
            delete(conversations::delete_conversation_by_id).merge(patch(conversations::patch_conversation_by_id)),
        ),
        ("conversations-by-id/{id}/messages", Scope::Read, get(history::list_messages_by_id)),
        ("conversations-by-id/{id}/messages/{seq}", Scope::Post, delete(messages::delete_message_by_id)),
        ("files/{file}", Scope::Read, get(files::download_file)),
        ("unread", Scope::Read, post(unread::count_unread)),
        ("events", Scope::Events, get(events::list_events)),
    ];
    let posting = [
        (
            "conversations/{key}/streams/{id}",
            Load::Piece,
            post(streams::stream_message).merge(delete(streams::discard_stream)),
        ),
        ("conversations/{key}/files", Load::File, post(files::upload_file)),
        ("conversations/{key}/import", Load::Batch, post(import::import_messages)),
    ];
    let plain = table.into_iter().map(|(path, scope, methods)| (path, scope, Load::Json, methods));
    let all = plain.chain(posting.map(|(path, load, methods)| (path, Scope::Post, load, methods)));
    all.fold(Router::new(), |router, (path, scope, load, methods)| {
        let guard = middleware::from_fn_with_state((api.clone(), scope, load), guard::guard);
        router.route(&format!("/v1/app/{path}"), methods.route_layer(guard))
    })
}

#[derive(OpenApi)]
#[openapi(
    components(schemas(
        rove_server_services::backend::check::CheckAnswer,
        rove_server_services::backend::check::CheckRequest,
        rove_server_services::backend::webhook::EventBatch
    )),
    paths(
        users::list_users,
        users::put_user,
        users::get_user,
        users::delete_user,
        users::put_user_avatar,
        users::delete_user_avatar,
        users::suspend_user,
        users::restore_user,
        users::log_out_user,
        users::export_user,
        tokens::create_token,
        conversations::list_conversations,
        conversations::put_conversation,
        conversations::get_conversation,
        conversations::delete_conversation,
        conversations::delete_conversation_by_id,
        conversations::patch_conversation_by_id,
        members::list_members,
        members::put_member,
        members::delete_member,
        history::list_messages,
        history::list_messages_by_id,
        messages::send_message,
        messages::edit_message,
        messages::delete_message,
        messages::delete_message_by_id,
        streams::stream_message,
        streams::discard_stream,
        files::upload_file,
        files::download_file,
        import::import_messages,
        unread::count_unread,
        events::list_events,
    )
)]
struct Document;

/// The errors that every route can have.
const ERRORS: [(&str, &str); 8] = [
    ("400", "The request is invalid. The message names the field"),
    ("401", "The API key is missing, revoked or expired"),
    ("403", "The API key lacks a scope, or the action is not allowed"),
    ("404", "This backend has no such object"),
    ("413", "The request is too large"),
    ("429", "Too many requests. Retry after Retry-After"),
    ("431", "The path or the header fields are too large"),
    ("503", "The outcome is unknown. Retry the request, at any node"),
];

/// Returns the part of the OpenAPI document with these routes.
pub(super) fn document() -> utoipa::openapi::OpenApi {
    let mut document = Document::openapi();
    for item in document.paths.paths.values_mut() {
        let methods = [&mut item.get, &mut item.put, &mut item.post, &mut item.patch, &mut item.delete];
        methods.into_iter().flatten().for_each(complete);
    }
    document
}

/// The operations whose body has no required field. An empty body counts as `{}`.
const OPTIONAL_BODIES: [&str; 6] =
    ["put_user", "create_token", "put_conversation", "patch_conversation_by_id", "put_member", "stream_message"];

fn complete(operation: &mut Operation) {
    operation.tags = Some(vec!["app".to_owned()]);
    if let (Some(id), Some(body)) = (&operation.operation_id, &mut operation.request_body)
        && OPTIONAL_BODIES.contains(&id.as_str())
    {
        body.required = Some(utoipa::openapi::Required::False);
    }
    for (status, description) in ERRORS {
        let body = Content::new(Some(Ref::from_schema_name("ErrorBody")));
        let response = ResponseBuilder::new().description(description).content("application/json", body);
        operation.responses.responses.entry(status.to_owned()).or_insert(response.into());
    }
}
