//! Converts between the types of `rove-client` and those of `calls.d.ts`.
//!
//! The records and enums are generated from `client-lib/sdk`.

#[path = "../../sdk/dynamic/show.rs"]
mod show;
#[path = "../../sdk/source.rs"]
mod source;

use std::path::PathBuf;
use std::pin::Pin;

pub(crate) use bytes::Bytes;
pub(crate) use rove_client::Client;
use rove_client::MediaDetails;

pub(crate) use self::show::{FileId, Json, Show};
use self::show::{avatar, picture};
pub(crate) use self::source::{Source, entry};
use self::source::{look, mention_of, reason_of};
use crate::value::{Fields, FromValue, Value};

include!(concat!(env!("OUT_DIR"), "/types.rs"));

/// A library without the feature `encryption` says so.
pub(crate) const LOADS_ENCRYPTION: bool = false;

pub(crate) type LocalFuture<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// The contents of a file that an app gives.
pub(crate) enum Contents {
    Path(PathBuf),
    Bytes(Bytes),
}

impl Contents {
    /// Returns nothing unless exactly one is given.
    fn of(path: Option<&str>, bytes: Option<Bytes>) -> Option<Self> {
        path.map(|path| Self::Path(path.into())).xor(bytes.map(Self::Bytes))
    }
}

fn attachment(
    contents: Contents,
    name: Option<&str>,
    (url, description): (&str, &str),
    details: Option<MediaDetails>,
) -> rove_client::Attachment {
    let file = match contents {
        Contents::Path(path) => rove_client::Attachment::from_path(path),
        Contents::Bytes(bytes) => rove_client::Attachment::from_bytes("", bytes),
    };
    let file = if let Some(name) = name { file.named(name) } else { file };
    match details {
        Some(details) if details.kind == Some(FileKind::Link) => {
            rove_client::Attachment::link(url, name.unwrap_or_default(), description, details)
        }
        Some(details) => file.with_details(details),
        None => file,
    }
}
