//! The routes for backups.

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use http::StatusCode;
use rove_server_services::backup::{BackupStatus, Request};

use super::server::{Admin, done, failure};
use crate::routing::{get, post};

pub(super) fn router() -> Router<Admin> {
    Router::new().route("/v1/backup", get(status)).route("/v1/backup/run", post(run)).route("/v1/backup/off", post(off))
}

async fn status(State(admin): State<Admin>) -> Response {
    answer(admin.backups.status())
}

async fn run(State(admin): State<Admin>, Json(request): Json<Request>) -> Response {
    answer(admin.backups.request(request))
}

async fn off(State(admin): State<Admin>) -> Response {
    done(admin.backups.switch_off().await)
}

fn answer(status: Result<BackupStatus, String>) -> Response {
    status.map_or_else(|error| failure(StatusCode::CONFLICT, error), |status| Json(status).into_response())
}
