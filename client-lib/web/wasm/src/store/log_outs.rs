//! Keeps each [`PendingLogOut`] in the store, and tells its server later.

use rove_client_core::requests::http;
use rove_client_core::storage::log_out::{MAX_LOG_OUTS, PendingLogOut};
use rove_client_core::storage::store::AccountRow;
use rove_protocol::wire::Reader;
use sha2::{Digest as _, Sha256};

use super::rows::{row, take};
use super::write::Transaction;
use super::{Result, Row, Scan, Scanned, Table};
use crate::io::Io;
use crate::origin::Origin;
use crate::value::record;

/// How long the server may be silent. A login screen waits for this.
const SILENCE_MS: u64 = 2_000;

async fn rows(io: &Io) -> Result<Vec<Row>> {
    Scan::within(io, &Table::LogOut.key()).all().await
}

/// Notes that the device of `account` has logged out of `server`.
pub(crate) async fn add(io: &Io, server: String, account: &AccountRow) -> Result<()> {
    let sha256 = |bytes: &[u8]| Sha256::digest(bytes).to_vec();
    let Some(log_out) = PendingLogOut::new(server, account, sha256) else { return Ok(()) };
    let mut transaction = Transaction::default();
    for oldest in rows(io).await?.iter().rev().skip(MAX_LOG_OUTS - 1) {
        transaction.delete(&oldest.key);
    }
    let key = Table::LogOut.key().number(io.now().wall_ms);
    transaction.put(&key, row![log_out.server, log_out.device, log_out.token]);
    transaction.commit(io, true).await
}

/// Tells the servers of all logouts, and removes those that are finished.
pub(crate) async fn finish(io: &Io) -> Result<()> {
    let rows = rows(io).await?;
    // All requests leave at once, so that a server which is gone does not delay the others.
    let requests: Vec<_> = rows.iter().map(|row| send(io, row)).collect();
    for (row, request) in rows.iter().zip(requests) {
        let Some(request) = request else { continue };
        if is_finished(request.await) {
            let mut transaction = Transaction::default();
            transaction.delete(&row.key);
            transaction.commit(io, false).await?;
        }
    }
    Ok(())
}

/// Returns `None` for a damaged row.
fn send(io: &Io, row: &Row) -> Option<impl Future<Output = Scanned> + use<>> {
    let reader = &mut Reader::new(row.value.clone());
    let log_out = PendingLogOut { server: take(reader).ok()?, device: take(reader).ok()?, token: take(reader).ok()? };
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

fn is_finished(answer: Scanned) -> bool {
    let Ok(answer) = answer else { return false };
    let Some((status, body)) = answer.field("status").to().zip(answer.field("body").to()) else { return false };
    PendingLogOut::outcome(http::answer(status, body)).is_ok()
}
