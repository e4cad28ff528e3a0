//! The checks before the files of a message are encrypted, and the state of their uploads.

use rove_protocol::limits;
use rove_protocol::message::FileLimits;

use super::{Api, Shell};
use crate::client::Client;
use crate::error::{Error, Outage};
use crate::files::check_sizes;

/// Files below this total do not wait for the limits: the lowest setting of a server is 1 MiB.
const ALWAYS_ALLOWED: u64 = 1_000_000;
/// How long larger files wait for the first session. 3 s cover the fallback to a WebSocket.
const WELCOME_MS: u64 = 3_000;

impl<S: Shell> Api<S> {
    /// Returns why uploads do not reach the server. They use TCP, so a session may work meanwhile.
    pub fn upload_outage(&self) -> Option<Outage> {
        self.0.look(|core| core.upload_outage().cloned())
    }

    /// Checks the caption and the number of files, and returns the limits for their sizes. They are
    /// unknown if the client has had no session yet, and gets none soon.
    pub async fn file_limits(&self, caption: &str, sizes: &[u64]) -> Result<FileLimits, Error> {
        if !(1..=limits::FILES_PER_POST).contains(&sizes.len()) {
            return Err(Error::InvalidArgument(format!("a message has 1 to {} files", limits::FILES_PER_POST)));
        }
        if caption.len() > limits::BODY {
            return Err(Error::TooLong { what: "the message", limit: limits::BODY });
        }
        if sizes.iter().copied().fold(0, u64::saturating_add) > ALWAYS_ALLOWED {
            self.until(WELCOME_MS, |core| core.file_limits().is_some()).await;
        }
        Ok(self.0.look(Client::file_limits).unwrap_or_default())
    }

    /// Fails if a message with these files would break a known limit.
    pub async fn check_files(&self, caption: &str, names: &[impl AsRef<str>], sizes: &[u64]) -> Result<(), Error> {
        check_sizes(self.file_limits(caption, sizes).await?, names, sizes)
    }
}
