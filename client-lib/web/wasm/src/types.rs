//! Converts the core's types to those of `web/src/types.ts` and `web/src/calls.ts`.
//!
//! The records and enums are generated from `client-lib/sdk`.

#[path = "../../../sdk/dynamic/show.rs"]
mod show;

use std::cell::{Ref, RefCell};

pub(crate) use bytes::Bytes;
use rove_client_core::client::BackendView;

pub(crate) use self::show::{FileId, Json, Show};
use self::show::{avatar, picture};
use crate::value::{Fields, FromValue, Value};

include!(concat!(env!("OUT_DIR"), "/types.rs"));

/// The small wasm gives way to the one with encryption, so an app never sees a build without it.
pub(crate) const LOADS_ENCRYPTION: bool = true;

/// Knows what the items and summaries of the core lack.
pub(crate) type Source = RefCell<rove_client_core::client::Client>;

fn look(client: &Source) -> Ref<'_, rove_client_core::client::Client> {
    client.borrow()
}

fn mention_of(client: &Source, account: &AccountInfo) -> String {
    BackendView::of(&look(client)).mention_of(account)
}

fn reason_of(client: &Source, conversation: ConversationId, item: ItemId) -> Option<String> {
    BackendView::of(&look(client)).moderation_reason(conversation, item)
}

fn sealed(sha256: FileHash, info: FileInfo) -> Attachment {
    let size = segments::sealed_size(info.plain_size());
    Attachment { file: rove_protocol::file::FileRef { sha256, size }, info }
}
