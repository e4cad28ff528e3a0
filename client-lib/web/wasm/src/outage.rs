//! Gives the core's words to the obstacles that TypeScript has seen.

use rove_client_core::error::Outage;

use crate::value::Value;

/// Converts `Seen` of `web/src/obstacle.ts`.
pub(crate) fn seen(seen: &Value) -> Outage {
    let text = |name| seen.field(name).to::<&str>();
    let at = text("at").unwrap_or_default();
    let detail = text("detail").unwrap_or_default();
    let mut outage = match (text("cause").unwrap_or_default(), seen.field("status").to::<u16>()) {
        ("nameNotResolved", _) => Outage::name_not_resolved(at, detail),
        ("portClosed", _) => Outage::port_closed(at),
        ("noTls", _) => Outage::no_tls(at, detail),
        ("certificate", _) => Outage::certificate(at, detail, text("subject").zip(text("issuer"))),
        ("httpStatus", Some(status)) => Outage::websocket_refused(status),
        ("foreignAnswer", status) => Outage::foreign_answer_with(status, detail),
        ("proxyUnreachable", _) => Outage::proxy_unreachable(at, detail),
        ("proxyRefused", status) => Outage::proxy_refused(at, status),
        _ => Outage::no_answer(at, detail),
    };
    outage.is_of_websocket = seen.flag("isOfWebSocket");
    outage
}

/// Returns the outage of an input that reports a failed request, if TypeScript has seen one.
pub(crate) fn reported(input: &Value) -> Option<Outage> {
    let facts = input.field("seen");
    matches!(facts, Value::Record(_)).then(|| seen(facts))
}
