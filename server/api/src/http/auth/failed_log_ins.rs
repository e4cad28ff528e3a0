//! Records wrong passwords, codes and tokens in the audit log.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::StatusCode;
use rove_server_services::audit::AuditKind;

use crate::http::api::Api;
use crate::http::error::Suspect;

/// Each refusal of these routes is a failed login. Other routes mark theirs with a [`Suspect`].
const LOG_INS: [&str; 4] = ["/v1/sign-on/token", "/v1/log-in", "/v1/log-in/oidc", "/v1/reset-password"];

pub(in crate::http) async fn record(State(api): State<Api>, request: Request, next: Next) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }
    let (head, body) = request.into_parts();
    let mut response = next.run(Request::from_parts(head.clone(), body)).await;
    let suspect = response.extensions_mut().remove::<Suspect>();
    let is_refused = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&response.status());
    if is_refused && (suspect.is_some() || LOG_INS.contains(&head.uri.path())) {
        let handle = suspect.and_then(|Suspect(handle)| handle);
        api.audit().trace(AuditKind::FailedLogIn, &head).by(handle, None).answered(response.status());
    }
    response
}
