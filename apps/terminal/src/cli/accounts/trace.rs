//! The command `rove trace`.

use std::path::Path;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::{Carrier, Client, OutageCause, TraceEntry, TraceEvent};
use serde_json::{Value, json};

use crate::cli::common::error::Failure;
use crate::cli::common::output::{local, print_json, print_line, rfc_3339};
use crate::cli::common::{profile, target};
use crate::wrap::clean_line;

#[derive(Debug, Args)]
pub struct TraceArgs {
    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

/// Prints the events of the connection until Ctrl-C, until standard output is closed, or until the
/// device is logged out.
pub async fn run(at: Option<&Path>, args: &TraceArgs) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let followed = tokio::select! {
        followed = follow(&client, args.json) => followed,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(|error| Failure::failed(format!("could not wait for Ctrl-C: {error}")))
        }
    };
    client.close().await;
    followed
}

async fn follow(client: &Client, json: bool) -> Result<(), Failure> {
    let zone = TimeZone::system();
    let mut updates = client.trace_updates();
    let mut printed = 0;
    loop {
        updates.borrow_and_update();
        for entry in client.trace().into_iter().filter(move |entry| entry.number > printed) {
            if json {
                print_json(&to_json(&entry))?;
            } else {
                print_line(&to_text(&entry, &zone))?;
            }
            printed = entry.number;
        }
        target::changed(client, &mut updates).await?;
    }
}

/// An entry as JSON. Error codes have their names in the registry.
fn to_json(entry: &TraceEntry) -> Value {
    let mut value = match &entry.event {
        TraceEvent::Connecting { node, carrier } => {
            json!({ "type": "connecting", "node": node, "carrier": name(*carrier) })
        }
        TraceEvent::Connected { node, carrier, took_ms, early, from } => json!({
            "type": "connected", "node": node, "carrier": name(*carrier), "took_ms": took_ms, "early": early, "from": from
        }),
        TraceEvent::Failed { node, carrier, code, took_ms } => json!({
            "type": "failed", "node": node, "carrier": name(*carrier), "code": code.to_string(), "took_ms": took_ms
        }),
        TraceEvent::Lost { node, carrier, code, lived_ms } => json!({
            "type": "lost", "node": node, "carrier": name(*carrier), "code": code.to_string(), "lived_ms": lived_ms
        }),
        TraceEvent::Outage { node, carrier, outage, .. } => json!({
            "type": "outage", "node": node, "carrier": name(*carrier), "cause": cause_name(outage.cause),
            "text": outage.to_string(), "status": outage.status(),
            "may_need_network_log_in": outage.may_need_network_log_in()
        }),
        TraceEvent::Waiting { wait_ms } => json!({ "type": "waiting", "wait_ms": wait_ms }),
        TraceEvent::NetworkChanged => json!({ "type": "network_changed" }),
        TraceEvent::Silent { others } => json!({ "type": "silent", "others": others }),
        TraceEvent::Answered { after_ms } => json!({ "type": "answered", "after_ms": after_ms }),
        TraceEvent::Leaving { code, others } => {
            json!({ "type": "leaving", "code": code.to_string(), "others": others })
        }
        TraceEvent::Slept { slept_ms, .. } => json!({ "type": "slept", "slept_ms": slept_ms }),
        TraceEvent::Reachable { node, .. } => json!({ "type": "reachable", "node": node }),
        TraceEvent::UploadPostponed { reason, wait_ms, .. } => {
            json!({ "type": "upload_postponed", "reason": reason, "wait_ms": wait_ms })
        }
        TraceEvent::Foreground => json!({ "type": "foreground" }),
        TraceEvent::Background => json!({ "type": "background" }),
        TraceEvent::Paused => json!({ "type": "paused" }),
        TraceEvent::Resumed => json!({ "type": "resumed" }),
        TraceEvent::Closed { code } => json!({ "type": "closed", "code": code.to_string() }),
        other => json!({ "type": "other", "text": format!("{other:?}") }),
    };
    value["time_ms"] = json!(entry.time_ms);
    value["time"] = json!(rfc_3339(entry.time_ms));
    value
}

fn name(carrier: Carrier) -> &'static str {
    match carrier {
        Carrier::Quic => "quic",
        Carrier::WebSocket => "websocket",
    }
}

fn cause_name(cause: OutageCause) -> &'static str {
    match cause {
        OutageCause::NameNotResolved => "name_not_resolved",
        OutageCause::PortClosed => "port_closed",
        OutageCause::NoTls => "no_tls",
        OutageCause::Certificate => "certificate",
        OutageCause::HttpStatus => "http_status",
        OutageCause::ForeignAnswer => "foreign_answer",
        OutageCause::ProxyUnreachable => "proxy_unreachable",
        OutageCause::ProxyRefused => "proxy_refused",
        OutageCause::ServerTooOld => "server_too_old",
        _ => "no_answer",
    }
}

fn to_text(entry: &TraceEntry, zone: &TimeZone) -> String {
    // The server chooses the names of nodes, so they may contain control characters.
    format!("{} {}", local(entry.time_ms, zone), clean_line(&entry.event.to_string()))
}

#[cfg(test)]
mod tests {
    use rove_client::registry::ErrorCode;

    use super::*;

    fn entry(event: TraceEvent) -> TraceEntry {
        TraceEntry { number: 1, time_ms: 1_795_510_800_123, event }
    }

    #[test]
    fn a_text_entry_has_a_time_and_a_sentence() {
        let check = |event, words: &str| {
            assert_eq!(to_text(&entry(event), &TimeZone::UTC), format!("2026-11-24 09:00:00 {words}"));
        };
        let node = || "a:7683".to_owned();
        check(
            TraceEvent::Connected {
                node: node(),
                carrier: Carrier::Quic,
                took_ms: 48,
                early: true,
                from: Some("b:7683".to_owned()),
            },
            "connected to a:7683 over QUIC in 48ms, resumed with early data, session moved from b:7683",
        );
        check(
            TraceEvent::Lost {
                node: node(),
                carrier: Carrier::WebSocket,
                code: ErrorCode::Timeout,
                lived_ms: 3_725_123,
            },
            "lost the connection to a:7683 over WebSocket after 1h 2m 5s: no answer in time",
        );
        check(TraceEvent::Answered { after_ms: 1_400 }, "the server answered after 1s 400ms");
        check(
            TraceEvent::Connecting { node: "a\u{1b}[2J\nb".to_owned(), carrier: Carrier::Quic },
            "connecting to a\u{fffd}[2J b over QUIC",
        );
    }

    #[test]
    fn a_json_entry_has_type_time_and_durations() {
        let value = to_json(&entry(TraceEvent::Waiting { wait_ms: 250 }));
        assert_eq!(
            value,
            json!({ "type": "waiting", "wait_ms": 250, "time_ms": 1_795_510_800_123_u64, "time": "2026-11-24T09:00:00.123Z" })
        );
    }
}
