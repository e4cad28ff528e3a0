//! The OpenAPI document, generated from the handlers.

use std::sync::LazyLock;

use axum::response::{IntoResponse, Response};
use http::header;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::{Modify, OpenApi};

use super::auth::{accounts, deletion, devices, identities, key_reset, linking, log_out, passwords, sign_on};
use super::error::{ApiError, ErrorBody, ErrorDetail};
use super::{export, files, messages, notifications, operation, push, web};

#[derive(OpenApi)]
#[openapi(
    info(title = "Rove HTTP API",
        description = "Accounts, devices, files, bots, backends, notifications and operation. Chat uses rove/1 over QUIC, WebTransport or a WebSocket."),
    paths(
        accounts::sign_up,
        accounts::log_in,
        identities::log_in_oidc,
        sign_on::sign_on_offer,
        sign_on::sign_on_provider,
        sign_on::sign_on_token,
        linking::log_in_methods,
        linking::link_identity,
        linking::unlink_identity,
        accounts::refresh,
        log_out::log_out,
        log_out::finish_log_out,
        passwords::change,
        passwords::reset,
        passwords::recovery_codes,
        export::export,
        deletion::delete_account,
        key_reset::permit_key_reset,
        devices::list,
        devices::revoke,
        notifications::notifications,
        push::info,
        push::register,
        push::unregister,
        push::notification,
        messages::post_message,
        files::token::create,
        files::uploads::begin,
        files::uploads::append,
        files::uploads::progress,
        files::uploads::cancel,
        files::downloads::download,
        files::avatars::set,
        files::avatars::remove,
        files::avatars::download,
        web::join_page,
        super::websocket::session,
        operation::discovery,
        operation::healthz,
        operation::readyz,
        operation::guarded_metrics
    ),
    components(schemas(
        accounts::SignUp,
        accounts::LogIn,
        accounts::SignedIn,
        accounts::Refresh,
        accounts::Refreshed,
        identities::LogInOidc,
        identities::SignedInAs,
        sign_on::SignOnOffer,
        sign_on::SignOnProvider,
        sign_on::SignOnToken,
        linking::LinkIdentity,
        linking::LogInMethods,
        deletion::DeleteAccount,
        deletion::AccountDeleted,
        key_reset::PermitKeyReset,
        passwords::ChangePassword,
        passwords::ResetPassword,
        passwords::PasswordReset,
        passwords::Proof,
        passwords::RecoveryCodes,
        export::ExportLine,
        export::ExportedMember,
        devices::Devices,
        devices::ListedDevice,
        notifications::ConversationNotice,
        notifications::NoticeAccount,
        notifications::StreamEnd,
        push::PushInfo,
        push::RegisterPush,
        push::Quiet,
        push::PushRegistered,
        push::Notification,
        push::NotifiedMessage,
        messages::NewMessage,
        messages::MessagePosted,
        files::FileLimits,
        files::token::TransferToken,
        files::avatars::AvatarSet,
        operation::Discovery,
        operation::DiscoveredNode,
        ErrorBody,
        ErrorDetail
    )),
    modifiers(&Bearer)
)]
struct Document;

struct Bearer;

impl Modify for Bearer {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let scheme = HttpBuilder::new()
            .scheme(HttpAuthScheme::Bearer)
            .description(Some("The access token from signing up, logging in or refreshing, or of a bot; for files also a transfer token"))
            .build();
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("bearer", SecurityScheme::Http(scheme));
        let description =
            "The API key of a backend, from `rove-server admin bot key create`. Each route names its scope";
        let key = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(description)).build();
        components.add_security_scheme("key", SecurityScheme::Http(key));
        let description = "The content of the node's `metrics_token_file`";
        let metrics = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(description)).build();
        components.add_security_scheme("metrics", SecurityScheme::Http(metrics));
    }
}

pub fn document() -> Result<String, serde_json::Error> {
    Document::openapi().merge_from(super::app::document()).to_pretty_json()
}

pub(super) async fn openapi() -> Result<Response, ApiError> {
    static DOCUMENT: LazyLock<Result<String, serde_json::Error>> = LazyLock::new(document);
    let text: &'static str = DOCUMENT.as_ref().map_err(|error| ApiError::internal(error))?;
    Ok(([(header::CONTENT_TYPE, "application/json")], text).into_response())
}
