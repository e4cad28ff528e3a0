//! Decides which files the voters keep.
//!
//! A file has one row, which counts its *holders*: messages, events in open reports, and the
//! group's picture. An edit is no holder: it names the files of its message, and loses its text
//! with that message. When the last holder goes, the row is removed and the file is *freed*.
//!
//! A row never allows a new message to name the file. Otherwise a member who knows only the hash
//! could post the file, and then download it. Each message needs a [`FileCheck`].

use std::collections::BTreeSet;

use rove_protocol::file::{FileRef, GroupPicture};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Body as _, Event, Post, Settings};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Setting};

use super::rows::{FileRow, FreedRow, Row as _, UsedRow};
use super::state::{Transaction, decoded};
use super::{ReadError, keys};
use crate::apply_version::SECOND_RELEASE;
use crate::command::{Effect, FileCheck};
use crate::store::StateRead;

/// Returns the files that an event in the log names. Its extension was valid when it was posted.
pub(super) fn files_of(event: &Event) -> Vec<FileRef> {
    event.extensions.files().unwrap_or_default()
}

fn picture_of(settings: &Settings) -> Option<FileRef> {
    Some(GroupPicture::decode_body(settings.get(Setting::Picture)?.clone()).ok()?.file)
}

pub(super) fn total_size(files: &[FileRef]) -> u64 {
    files.iter().fold(0, |sum, file| sum.saturating_add(file.size))
}

/// Owns the rows of files, and the bytes that each account uses.
pub(crate) struct Files<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Files<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }

    /// Returns the reason to reject a post for its files, or `None`. The post has passed all other
    /// checks. Only [`ErrorCode::Unavailable`] is temporary.
    pub(crate) fn file_refusal(
        &mut self,
        id: ConversationId,
        author: AccountId,
        post: &Post,
        check: Option<FileCheck>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        const INVALID: Option<ErrorCode> = Some(ErrorCode::InvalidArgument);
        let Ok(files) = post.extensions.files() else { return Ok(INVALID) };
        if post.kind == EventKind::Edit && self.tx.version() >= SECOND_RELEASE {
            let message = decoded(&self.tx.event(id, post.refers_to)?)?;
            // Device and server may differ about the previews that an edit has removed.
            let is_valid = message.content_type == ContentType::Erased
                || files_of(&message) == files
                || (self.tx.has_journal() && self.tx.last_edit(id, message.seq)?.is_some());
            return Ok(if is_valid { None } else { INVALID });
        }
        if files.is_empty() {
            return Ok(None);
        }
        let hashes: BTreeSet<_> = files.iter().map(|file| file.sha256).collect();
        if post.kind != EventKind::Message || hashes.len() < files.len() {
            return Ok(INVALID);
        }
        if self.tx.conversation(id)?.asker() == Some(author) {
            return Ok(Some(ErrorCode::Forbidden));
        }
        self.absence(id, &files, check)
    }

    /// Returns an error unless the voters still have the files.
    pub(crate) fn absence(
        &self,
        id: ConversationId,
        files: &[FileRef],
        check: Option<FileCheck>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        // The proposer has not learned of the apply version yet.
        let Some(check) = check else { return Ok(Some(ErrorCode::Unavailable)) };
        let rows = files.iter().map(|file| self.file(id, file)).collect::<Result<Vec<_>, _>>()?;
        let has_other_size = |(row, file): (&Option<FileRow>, &FileRef)| row.is_some_and(|row| row.size != file.size);
        if !check.stored || rows.iter().zip(files).any(has_other_size) {
            return Ok(Some(ErrorCode::FileMissing));
        }
        let freed: Option<FreedRow> = self.tx.uncached(&keys::freed(self.tx.partition(), id))?;
        let may_be_freed = rows.contains(&None) && freed.is_some_and(|freed| freed.index > check.applied);
        Ok(may_be_freed.then_some(ErrorCode::Unavailable))
    }

    /// Holds the files of a new message, and counts them for its author.
    pub(crate) fn attach(
        &mut self,
        id: ConversationId,
        author: AccountId,
        files: Vec<FileRef>,
    ) -> Result<(), ReadError> {
        if !files.is_empty() {
            self.hold(id, &files)?;
            self.change_used(author, total_size(&files), u64::saturating_add)?;
            self.tx.emit(Effect::FilesAttached { conversation: id, account: author, files });
        }
        Ok(())
    }

    /// Releases the files of a message that loses its text.
    pub(crate) fn detach(&mut self, id: ConversationId, event: &Event) -> Result<(), ReadError> {
        let files = files_of(event);
        if event.kind != EventKind::Message || files.is_empty() {
            return Ok(());
        }
        self.change_used(event.author, total_size(&files), u64::saturating_sub)?;
        self.release(id, &files)
    }

    /// Holds the picture of new settings, and releases the present one. Returns the reason to
    /// reject the change instead, or `None`.
    pub(crate) fn replace_picture(
        &mut self,
        id: ConversationId,
        author: AccountId,
        settings: &Settings,
        check: Option<FileCheck>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        let old = picture_of(&self.tx.conversation(id)?.settings());
        let new = picture_of(settings);
        if old == new {
            return Ok(None);
        }
        if let Some(code) = new.map(|new| self.absence(id, &[new], check)).transpose()?.flatten() {
            return Ok(Some(code));
        }
        self.release_picture(id)?;
        if let Some(file) = new {
            self.hold(id, &[file])?;
            self.change_file(id, &file, |row| row.is_picture = true)?;
            self.tx.emit(Effect::FilesAttached { conversation: id, account: author, files: vec![file] });
        }
        Ok(None)
    }

    /// Removes the picture of a group whose last member has left. Only members could download it.
    pub(crate) fn remove_picture(&mut self, id: ConversationId) -> Result<(), ReadError> {
        let mut settings = self.tx.conversation(id)?.settings();
        if settings.get(Setting::Picture).is_none() {
            return Ok(());
        }
        self.release_picture(id)?;
        settings.set(Setting::Picture.to_default());
        self.tx.change_conversation(id, |row| row.store_settings(&settings))
    }

    fn release_picture(&mut self, id: ConversationId) -> Result<(), ReadError> {
        let Some(file) = picture_of(&self.tx.conversation(id)?.settings()) else { return Ok(()) };
        if self.file(id, &file)?.is_some_and(|row| row.is_picture) {
            self.change_file(id, &file, |row| row.is_picture = false)?;
            self.release(id, &[file])?;
        }
        Ok(())
    }

    /// Adds a holder to each file.
    pub(crate) fn hold(&mut self, id: ConversationId, files: &[FileRef]) -> Result<(), ReadError> {
        let time_ms = self.tx.time_ms();
        for file in files {
            self.change_file(id, file, |row| (row.holders, row.time_ms) = (row.holders + 1, time_ms))?;
        }
        Ok(())
    }

    /// Removes a holder from each file, and frees those without one.
    pub(crate) fn release(&mut self, id: ConversationId, files: &[FileRef]) -> Result<(), ReadError> {
        let mut freed = Vec::new();
        for file in files {
            let row = self.change_file(id, file, |row| row.holders = row.holders.saturating_sub(1))?;
            freed.extend((row.holders == 0).then_some(file.sha256));
        }
        if !freed.is_empty() {
            let row = FreedRow { index: self.tx.index() };
            self.tx.append_row(keys::freed(self.tx.partition(), id), row.encode(self.tx.version()));
            self.tx.emit(Effect::FilesFreed { conversation: id, files: freed });
        }
        Ok(())
    }

    fn file(&self, id: ConversationId, file: &FileRef) -> Result<Option<FileRow>, ReadError> {
        self.tx.uncached(&keys::file(self.tx.partition(), id, file.sha256))
    }

    /// Changes the row of a file and returns it. A row without holders is removed.
    fn change_file(
        &mut self,
        id: ConversationId,
        file: &FileRef,
        change: impl FnOnce(&mut FileRow),
    ) -> Result<FileRow, ReadError> {
        let mut row = self.file(id, file)?.unwrap_or(FileRow { size: file.size, ..FileRow::default() });
        change(&mut row);
        self.tx.set_row(keys::file(self.tx.partition(), id, file.sha256), (row.holders > 0).then_some(&row));
        Ok(row)
    }

    /// Adds `by` to the bytes that an account uses, or subtracts it.
    pub(crate) fn change_used(
        &mut self,
        account: AccountId,
        by: u64,
        change: fn(u64, u64) -> u64,
    ) -> Result<(), ReadError> {
        // Earlier apply versions have no files, and must not write this row.
        if by == 0 {
            return Ok(());
        }
        let key = keys::used(self.tx.partition(), account);
        let bytes = change(self.tx.uncached::<UsedRow>(&key)?.unwrap_or_default().bytes, by);
        self.tx.set_row(key, (bytes > 0).then_some(&UsedRow { bytes }));
        Ok(())
    }
}
