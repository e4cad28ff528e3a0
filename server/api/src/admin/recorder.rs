//! Records the requests of operators in the audit log. A new route is recorded unless it is listed
//! here, and a text in its body only if it is listed here.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{FromRequest as _, MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use rove_server_services::audit::{Audit, AuditKind, Trace};
use serde_json::Value;

use super::access::Operator;
use super::import::PERSON;

/// Reads that show nothing of any conversation. Monitoring and waiting commands repeat them.
const PLAIN_READS: [&str; 26] = [
    "/metrics",
    "/v1/accounts",
    "/v1/accounts/{handle}",
    "/v1/acme/renew",
    "/v1/alive",
    "/v1/audit",
    "/v1/backup",
    "/v1/bots",
    "/v1/bots/{handle}/keys",
    "/v1/bots/{handle}/lag",
    "/v1/cluster/invitations",
    "/v1/cluster/keys",
    "/v1/drain",
    "/v1/holds",
    "/v1/hooks",
    "/v1/import/files",
    "/v1/keys",
    "/v1/media",
    "/v1/members",
    "/v1/purge",
    "/v1/purge/plan",
    "/v1/push",
    "/v1/settings",
    "/v1/spread",
    "/v1/status",
    "/v1/top",
];
/// The fields of bodies whose texts are recorded. Numbers and switches always are.
const TEXT_FIELDS: [&str; 8] = ["handle", "owner", "scopes", "what", "on_failure", "kind", "pin", "conversation"];
/// The settings whose texts are recorded. Others can contain a secret, for example in a URL.
const TEXT_SETTINGS: [&str; 2] = ["/v1/settings/accounts.", "/v1/settings/policy."];
/// Parameters that differ between the many requests for the files of one report or conversation.
const PARTS_OF_FILES: [&str; 5] = ["account", "sha256", "size", "offset", "index"];

/// An extension of a response: the id of the object that the request has created.
#[derive(Clone)]
pub(super) struct Created(pub(super) String);

pub(super) async fn record(State(audit): State<Arc<Audit>>, request: Request, next: Next) -> Response {
    let is_read = request.method().is_safe();
    let route = request.extensions().get::<MatchedPath>().cloned();
    let Some(route) = route.filter(|route| !(is_read && PLAIN_READS.contains(&route.as_str()))) else {
        return next.run(request).await;
    };
    let (mut head, body) = request.into_parts();
    let route = route.as_str();
    let operator = head.extensions.get::<Operator>();
    let actor = operator.map_or("local", |operator| &operator.name).to_owned();
    let mut trace = audit.trace(AuditKind::Operator, &head).by(Some(actor), operator.map(|it| it.id.clone()));
    trace.note_path(&mut head, if route.contains("/files/") { &PARTS_OF_FILES } else { &[] }).await;
    // An import makes thousands of requests, which would displace all other records.
    let response = if is_read || (route.starts_with("/v1/import/") && route != PERSON) {
        trace.skip_repeats();
        next.run(Request::from_parts(head, body)).await
    } else {
        match Bytes::from_request(Request::new(body), &()).await {
            Ok(body) => {
                note_body(&trace, &head, &body);
                next.run(Request::from_parts(head, body.into())).await
            }
            Err(refusal) => refusal.into_response(),
        }
    };
    if let Some(Created(id)) = response.extensions().get() {
        trace.note("id", id);
    }
    trace.answered(response.status());
    drop(trace);
    audit.settle(&[AuditKind::Operator]).await;
    response
}

fn note_body(trace: &Trace, head: &Parts, body: &[u8]) {
    let note = |name: &str, value: &Value, with_text: bool| match value {
        Value::Bool(_) | Value::Number(_) => trace.note(name, value),
        Value::String(text) if with_text => trace.note(name, text),
        Value::Array(all) if with_text => {
            trace.note(name, &all.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(","));
        }
        _ => {}
    };
    match serde_json::from_slice(body).unwrap_or_default() {
        Value::Object(fields) => {
            for (name, value) in &fields {
                note(name, value, TEXT_FIELDS.contains(&name.as_str()));
            }
        }
        value => note("value", &value, TEXT_SETTINGS.iter().any(|prefix| head.uri.path().starts_with(prefix))),
    }
}
