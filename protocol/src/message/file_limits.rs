//! The limits of files that a server announces in `Welcome`.

use bytes::Bytes;

use super::Welcome;
use crate::extension::Extensions;
use crate::registry::WelcomeExtension;
use crate::wire::{Reader, Wire as _};

/// The sizes above which a server refuses every upload, in bytes of ciphertext. `None` is unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileLimits {
    /// The limit of one file.
    pub file: Option<u64>,
    /// The limit of all files of one message.
    pub message: Option<u64>,
}

impl FileLimits {
    pub const fn new(file: u64, message: u64) -> Self {
        Self { file: Some(file), message: Some(message) }
    }

    /// Returns the limits in the body of a [`Welcome`]. A value that does not decode is unknown.
    pub fn of_welcome(body: Bytes) -> Self {
        let mut reader = Reader::new(body);
        let extensions = Welcome::take(&mut reader).ok().and_then(|_| Extensions::take_rest(reader).ok());
        let number = |id: WelcomeExtension| u64::take(&mut Reader::new(extensions.as_ref()?.get(id.0)?.clone())).ok();
        Self { file: number(WelcomeExtension::FileBytes), message: number(WelcomeExtension::MessageFileBytes) }
    }

    pub(super) fn add_to(self, mut extensions: Extensions) -> Extensions {
        let all = [(WelcomeExtension::FileBytes, self.file), (WelcomeExtension::MessageFileBytes, self.message)];
        for (id, limit) in all {
            if let Some(limit) = limit {
                extensions = extensions.with(id.0, limit.to_bytes());
            }
        }
        extensions
    }
}
