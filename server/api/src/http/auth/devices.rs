//! Endpoints for the devices of an account.

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use http::StatusCode;
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::ids::DeviceId;
use rove_protocol::registry::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use super::accounts::{read, unexpected};
use crate::http::api::{Api, Peer};
use crate::http::error::{ApiError, ErrorBody};
use crate::http::extract::Bearer;

/// The devices that are logged in to an account.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct Devices {
    devices: Vec<ListedDevice>,
}

/// A device of the account.
#[derive(Serialize, ToSchema)]
pub(in crate::http) struct ListedDevice {
    /// The id of the device.
    #[schema(value_type = u64)]
    device: DeviceId,
    /// The name of the device; may be empty.
    name: String,
    /// When the device logged in, in milliseconds of the Unix epoch.
    created_ms: u64,
    /// Whether this device has sent the request.
    current: bool,
    /// Whether the device has keys for encrypted conversations.
    has_keys: bool,
}

/// Lists the devices of the account.
#[utoipa::path(get, path = "/v1/devices", tag = "devices", security(("bearer" = [])),
    responses((status = 200, body = Devices), (status = 401, body = ErrorBody)))]
pub(in crate::http) async fn list(State(api): State<Api>, Bearer(actor): Bearer) -> Result<Json<Devices>, ApiError> {
    let rows = read(&api, move |directory| directory.devices_of(actor.account)).await?;
    let leaves = read(&api, move |directory| directory.leaves_of(actor.account)).await?;
    let devices = rows.into_iter().map(|row| ListedDevice {
        device: row.id,
        name: row.name,
        created_ms: row.created_ms,
        current: row.id == actor.device,
        has_keys: leaves.iter().any(|leaf| leaf.device == row.id),
    });
    Ok(Json(Devices { devices: devices.collect() }))
}

/// Revokes a device of the account.
///
/// When the response arrives, no server accepts anything from the device any more.
#[utoipa::path(delete, path = "/v1/devices/{id}", tag = "devices", security(("bearer" = [])),
    params(("id" = u64, Path, description = "The id of the device")),
    responses((status = 204), (status = 401, body = ErrorBody), (status = 404, body = ErrorBody),
        (status = 429, body = ErrorBody), (status = 503, body = ErrorBody)))]
pub(in crate::http) async fn revoke(
    State(api): State<Api>,
    Bearer(actor): Bearer,
    Peer(from): Peer,
    id: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, ApiError> {
    // Counted for the network, so that a stolen device cannot use up the limit of its owner.
    api.0.limits.refresh(from, api.node().now_ms())?;
    // An id that is not a number belongs to no device.
    let device = id.ok().and_then(|Path(id)| id.parse().ok());
    let device = device.ok_or_else(|| unexpected(DirectoryOutcome::Failed(ErrorCode::NotFound)))?;
    match api.node().run(&DirectoryCommand::RevokeDevice { actor, device }).await? {
        DirectoryOutcome::Gated { .. } | DirectoryOutcome::Done => Ok(StatusCode::NO_CONTENT),
        other => Err(unexpected(other)),
    }
}
