//! The core's actions on files, as `FileAction` of `web/src/engine.ts`, and their results.

use rove_client_core::files::{FileAction, TransferAnswer, TransferFailure, TransferRequest, file_path};
use rove_protocol::file::FileHash;
use rove_protocol::ids::Seq;

use crate::failure::Result;
use crate::outage;
use crate::value::{Value, add, record};

/// Wraps an action for TypeScript.
pub(crate) fn files(action: Value) -> Value {
    record! { "type": "files", "action": action }
}

/// `target` makes the `Target` of a path and a bearer token.
pub(crate) fn transfer(transfer: u64, request: TransferRequest, target: impl FnOnce(String, String) -> Value) -> Value {
    let mut headers = Vec::new();
    for (name, value) in request.headers {
        add(&mut headers, name, value);
    }
    let piece = request
        .body
        .map(|piece| record! { "sha256": piece.sha256, "start": piece.range.start, "end": piece.range.end });
    files(record! {
        "type": "transfer",
        "transfer": transfer,
        "target": target(request.path, request.bearer),
        "method": request.method,
        "headers": Value::Record(headers),
        "piece": piece,
    })
}

pub(crate) fn file_action(action: &FileAction) -> Value {
    files(match *action {
        FileAction::Posted { sha256, .. } | FileAction::Discard(sha256) => {
            record! { "type": "discardFile", "sha256": sha256 }
        }
        FileAction::Evict { conversation, seq } => {
            // The path ends with the seq and the hash.
            let path = file_path(conversation, seq.unwrap_or(Seq(0)), &FileHash::default());
            let folder = path.rsplitn(if seq.is_some() { 2 } else { 3 }, '/').last().unwrap_or_default();
            record! { "type": "evictFiles", "prefix": [folder, "/"].concat() }
        }
    })
}

/// Converts `Transferred` of `web/src/engine.ts`.
pub(crate) fn result(input: &Value) -> Result<std::result::Result<TransferAnswer, TransferFailure>> {
    let Some(status) = input.get("status")? else {
        let failure = outage::reported(input).map_or(TransferFailure::Network, TransferFailure::Outage);
        return Ok(Err(if input.flag("isFileLost") { TransferFailure::FileLost } else { failure }));
    };
    let offset = input.get("offset")?;
    let body = input.get("body")?;
    Ok(Ok(TransferAnswer { status, offset, is_complete: input.flag("isComplete"), body }))
}
