//! The id with which a backend names a file. It has all that a node needs, so none stores it.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_protocol::file::{FileInfo, FileRef};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::wire::{Reader, Wire};

/// Backends store ids, so later releases must read this format.
const VERSION: u64 = 1;

/// An id proves no right: a backend reaches only the files of its own conversations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileId {
    pub conversation: ConversationId,
    /// Until its post is in the log, the file is an upload of this account.
    pub uploader: AccountId,
    pub file: FileRef,
    pub info: FileInfo,
}

impl FileId {
    /// Returns the id for downloads, which lacks the name and the other claims of the sender.
    pub fn of_message(conversation: ConversationId, uploader: AccountId, file: FileRef, info: &FileInfo) -> Self {
        let info = FileInfo { key: info.key, preview_size: info.preview_size, ..FileInfo::default() };
        Self { conversation, uploader, file, info }
    }

    pub fn parse(text: &str) -> Option<Self> {
        let reader = &mut Reader::new(URL_SAFE_NO_PAD.decode(text.trim()).ok()?.into());
        u64::take(reader).ok().filter(|version| *version == VERSION)?;
        let id = Self {
            conversation: Wire::take(reader).ok()?,
            uploader: Wire::take(reader).ok()?,
            file: Wire::take(reader).ok()?,
            info: Wire::take(reader).ok()?,
        };
        (reader.remaining() == 0 && id.info.is_within_limits()).then_some(id)
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = Vec::new();
        VERSION.put(&mut bytes);
        self.conversation.put(&mut bytes);
        self.uploader.put(&mut bytes);
        self.file.put(&mut bytes);
        self.info.put(&mut bytes);
        f.write_str(&URL_SAFE_NO_PAD.encode(bytes))
    }
}
