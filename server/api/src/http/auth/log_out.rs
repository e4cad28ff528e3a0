//! Endpoints to log out, at once or after a logout without a network.

use axum::extract::State;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::StatusCode;
use rove_core::command::Actor;
use rove_core::directory::{DeviceRow, Digest, DirectoryCommand, DirectoryError, DirectoryOutcome};
use rove_protocol::ids::DeviceId;
use rove_protocol::registry::ErrorCode;
use serde::Deserialize;
use subtle::ConstantTimeEq as _;
use utoipa::ToSchema;

use super::accounts::unexpected;
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::{Bearer, Body};

/// A device that has logged out without a network.
#[derive(Deserialize, ToSchema)]
pub(in crate::http) struct FinishLogOut {
    /// The id of the device.
    #[schema(value_type = u64, example = 1)]
    device: DeviceId,
    /// The logout token, in base64url: the SHA-256 of the text `rove/1 log-out` and the SHA-256
    /// of the device's secret.
    #[schema(example = "sdgdIKWPVrvv7WwQ-9HHS0jkSpDHB9g_rtjYMfVBftg")]
    token: String,
}

/// Returns the logout token of a device whose secret has this digest.
fn log_out_token(secret: &Digest) -> Digest {
    Digest::of(&[b"rove/1 log-out", &secret.0[..]].concat())
}

/// Logs out: revokes the device that sends the request.
///
/// Its sessions end, and its secret and its tokens are no longer valid.
#[utoipa::path(post, path = "/v1/log-out", tag = "accounts", security(("bearer" = [])),
    responses((status = 204), (status = 401, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn log_out(State(api): State<Api>, Bearer(actor): Bearer) -> Result<StatusCode, ApiError> {
    revoke(&api, actor).await
}

/// Revokes a device that has logged out without a network.
///
/// The device has kept only its logout token, which gives no other access. A repeat succeeds too.
#[utoipa::path(post, path = "/v1/finish-log-out", tag = "accounts", request_body = FinishLogOut,
    responses((status = 204), (status = 400, body = ErrorBody), (status = 401, body = ErrorBody),
        (status = 403, description = "The account is suspended", body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn finish_log_out(
    State(api): State<Api>,
    Peer(from): Peer,
    Body(FinishLogOut { device, token }): Body<FinishLogOut>,
) -> Result<StatusCode, ApiError> {
    api.0.limits.refresh(from, api.node().now_ms())?;
    let presented = URL_SAFE_NO_PAD.decode(rove_text::trim(&token)).unwrap_or_default();
    let absent = |found: &Result<Option<DeviceRow>, DirectoryError>| matches!(found, Ok(None));
    let found = api.node().read_directory_linearizable(absent, move |rows| rows.device(device)).await?;
    let found = found.map_err(|error| ApiError::internal(&error))?;
    match found.filter(|row| log_out_token(&row.secret).0[..].ct_eq(&presented).into()) {
        Some(row) if row.revoked_ms.is_some() => Ok(StatusCode::NO_CONTENT),
        Some(row) => revoke(&api, Actor { account: row.account, device }).await,
        None => Err(ApiError::new(ErrorCode::Unauthenticated, "this is not the logout token of this device")),
    }
}

async fn revoke(api: &Api, actor: Actor) -> Result<StatusCode, ApiError> {
    match api.node().run(&DirectoryCommand::RevokeDevice { actor, device: actor.device }).await? {
        DirectoryOutcome::Gated { .. } | DirectoryOutcome::Done => Ok(StatusCode::NO_CONTENT),
        other => Err(unexpected(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logout_tokens_match_the_vectors() {
        let file: serde_json::Value = serde_json::from_str(include_str!("../../../../../spec/http.json")).unwrap();
        for case in file["log_out_tokens"].as_array().unwrap() {
            let secret = Digest::of(&URL_SAFE_NO_PAD.decode(case["device_secret"].as_str().unwrap()).unwrap());
            assert_eq!(URL_SAFE_NO_PAD.encode(log_out_token(&secret).0), case["token"]);
        }
    }
}
