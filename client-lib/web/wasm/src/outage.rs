//! Gives the core's words to the obstacles that TypeScript has seen.

use rove_client_core::error::Outage;

use crate::value::Value;

/// Converts `Seen` of `web/src/obstacle.ts`.
pub(crate) fn seen(seen: &Value) -> Outage {
    let text = |name| seen.field(name).to::<&str>();
    let (at, detail) = (text("at").unwrap_or_default(), text("detail").unwrap_or_default());
    match (text("cause").unwrap_or_default(), seen.field("status").to::<u16>()) {
        ("nameNotResolved", _) => Outage::name_not_resolved(at, detail),
        ("portClosed", _) => Outage::port_closed(at),
        ("noTls", _) => Outage::no_tls(at, detail),
        ("certificate", _) => Outage::certificate(at, detail, text("subject").zip(text("issuer"))),
        ("httpStatus", Some(status)) => Outage::websocket_refused(status),
        ("foreignAnswer", _) => Outage::foreign_answer(detail),
        ("proxyUnreachable", _) => Outage::proxy_unreachable(at, detail),
        ("proxyRefused", status) => Outage::proxy_refused(at, status),
        _ => Outage::no_answer(at, detail),
    }
}
