//! Keeps each [`PendingLogOut`] in the store, and tells its server later.

use bytes::Bytes;
use rove_client_core::requests::http;
use rove_client_core::storage::log_out::{MAX_LOG_OUTS, PendingLogOut};
use rove_client_core::storage::map::Order;
use rove_client_core::storage::store::AccountRow;
use rove_protocol::wire::{Reader, Wire};
use sha2::{Digest as _, Sha256};

use super::map::{ByteRow, Map, next, table};
use super::{LOG_OUTS, Result};
use crate::io::{FailedAction, Io};
use crate::origin::Origin;
use crate::value::{Value, record};

/// How long the server may be silent. A login screen waits for this.
const SILENCE_MS: u64 = 2_000;

type Answer = std::result::Result<Value, FailedAction>;

/// Returns the logouts. A key has the time of its logout, so the oldest is first.
async fn rows(io: &Io) -> Result<Vec<ByteRow>> {
    Map::new(io).scan_bytes(table(LOG_OUTS), Order::Ascending, usize::MAX).await
}

/// Notes that the device of `account` has logged out of `server`.
pub(crate) async fn add(io: &Io, server: String, account: &AccountRow) -> Result<()> {
    let sha256 = |bytes: &[u8]| Sha256::digest(bytes).to_vec();
    let Some(log_out) = PendingLogOut::new(server, account, sha256) else { return Ok(()) };
    let mut map = Map::new(io);
    for (oldest, _) in rows(io).await?.iter().rev().skip(MAX_LOG_OUTS - 1) {
        map.delete_bytes(oldest.clone()..next(oldest), false);
    }
    let mut value = Vec::new();
    log_out.server.put(&mut value);
    log_out.device.put(&mut value);
    log_out.token.put(&mut value);
    map.put_bytes([&[LOG_OUTS][..], &io.now().wall_ms.to_be_bytes()].concat(), value.into(), false);
    map.commit(true).await
}

/// Tells the servers of all logouts, and removes those that are finished.
pub(crate) async fn finish(io: &Io) -> Result<()> {
    let rows = rows(io).await?;
    // All requests leave at once, so that a server which is gone does not delay the others.
    let requests: Vec<_> = rows.iter().map(|(_, value)| send(io, value)).collect();
    for ((key, _), request) in rows.iter().zip(requests) {
        let Some(request) = request else { continue };
        if is_finished(request.await) {
            let mut map = Map::new(io);
            map.delete_bytes(key.clone()..next(key), false);
            map.commit(false).await?;
        }
    }
    Ok(())
}

/// Returns `None` for a damaged row.
fn send(io: &Io, value: &Bytes) -> Option<impl Future<Output = Answer> + use<>> {
    let reader = &mut Reader::new(value.clone());
    let log_out = PendingLogOut {
        server: Wire::take(reader).ok()?,
        device: Wire::take(reader).ok()?,
        token: Wire::take(reader).ok()?,
    };
    let origin = Origin::parse(&log_out.server).ok()?;
    let request = log_out.request();
    Some(io.ask(record! {
        "type": "http",
        "method": request.method,
        "url": origin.of(&origin.node) + &request.path,
        "server": &origin.server,
        "headers": record! { "content-type": request.content_type(), "idempotency-key": &request.key },
        "body": request.body.clone(),
        "silenceMs": SILENCE_MS,
    }))
}

fn is_finished(answer: Answer) -> bool {
    let Ok(answer) = answer else { return false };
    let Some((status, body)) = answer.field("status").to().zip(answer.field("body").to()) else { return false };
    PendingLogOut::outcome(http::answer(status, body)).is_ok()
}
