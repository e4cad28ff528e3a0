//! Reads files of messages: from the folder if it has them, else from a node.
//!
//! A file is read in blocks of whole segments. No byte is used or cached before its segment is
//! verified.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use rove_client_core::files::{AvatarId, avatar_path, file_path};
use rove_protocol::file::{FileKey, FileRef, segments};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;

use super::Inner;
use super::fetch::{Fetcher, Progress, Wanted, is_avatar};
use super::files::in_folder;
use crate::files::cipher::{self, SEALED_SEGMENT};
use crate::files::folder::{Partial, cached_name};
use crate::files::{blocking, cut};
use crate::system::disk_error;
use crate::{AttachedFile, Error, ItemId};

/// The bytes of one request, which are in memory at once: 4 MiB, as for a piece of an upload.
const BLOCK: u64 = 64 * SEALED_SEGMENT as u64;
/// How many names are tried for a file in a folder that has files of the same name.
const NAMES: u32 = 10_000;

/// An encrypted file of a conversation.
pub(crate) struct Download {
    pub(crate) inner: Arc<Inner>,
    pub(crate) conversation: ConversationId,
    /// The message. `None` for the picture of the group.
    pub(crate) item: Option<ItemId>,
    pub(crate) file: FileRef,
    pub(crate) key: FileKey,
}

fn damaged() -> Error {
    Error::InvalidArgument("the file is damaged, or its message has a wrong key; ask for it again".to_owned())
}

impl Download {
    /// Returns a range of the plaintext, which is cut at its end.
    pub(crate) async fn read(&self, range: Range<u64>) -> Result<Bytes, Error> {
        let mut reading = self.begin(range)?;
        let mut bytes = Vec::new();
        let mut fetcher = Fetcher::default();
        while let Some(block) = self.next(&mut reading, &mut fetcher, &mut |_| {}).await? {
            bytes.extend_from_slice(&block);
        }
        Ok(bytes.into())
    }

    /// Returns the part of the ciphertext that is still to be read for a range of the plaintext.
    fn begin(&self, range: Range<u64>) -> Result<segments::Span, Error> {
        Ok(segments::covering(segments::plain_size(self.file.size).ok_or_else(damaged)?, range))
    }

    /// Returns the next plaintext of `rest`, and removes it from `rest`.
    async fn next(
        &self,
        rest: &mut segments::Span,
        fetcher: &mut Fetcher,
        progress: Progress<'_>,
    ) -> Result<Option<Bytes>, Error> {
        if rest.length == 0 {
            return Ok(None);
        }
        let block = rest.sealed.start..rest.sealed.end.min(rest.sealed.start.saturating_add(BLOCK));
        let plain = Bytes::from(self.block(block, fetcher, progress).await?);
        rest.sealed.start += segments::sealed_size(plain.len() as u64);
        let mut plain = plain.slice(std::mem::take(&mut rest.skip).min(plain.len())..);
        plain.truncate(usize::try_from(rest.length).unwrap_or(usize::MAX));
        rest.length -= plain.len() as u64;
        Ok(Some(plain))
    }

    /// Returns the plaintext of the first segments of `block`, at least of one.
    async fn block(&self, block: Range<u64>, fetcher: &mut Fetcher, progress: Progress<'_>) -> Result<Vec<u8>, Error> {
        let FileRef { sha256, size } = self.file;
        let key = self.key;
        let offset = block.start;
        let open = move |sealed: &[u8]| cipher::open(&key, size, offset, sealed);
        let range = block.clone();
        let own =
            move |inner: &Arc<Inner>| Ok(inner.folder.read_outgoing(sha256, range).ok().and_then(|own| open(&own)));
        if let Some(plain) = in_folder(&self.inner, own).await? {
            return Ok(plain);
        }
        // Only now: an own message may have been posted since the download began.
        let seq = self.item.map_or(Ok(Seq(0)), |item| self.inner.client().posted_seq(self.conversation, item))?;
        let name = cached_name(self.conversation, seq, sha256);
        let cached = name.clone();
        let range = block.clone();
        let look = move |inner: &Arc<Inner>| {
            let sealed = inner.folder.read_cached(&cached, range);
            let plain = open(&sealed);
            if plain.is_none() {
                inner.folder.forget(&cached);
            }
            Ok(plain.filter(|plain| !plain.is_empty()))
        };
        if let Some(plain) = in_folder(&self.inner, look).await? {
            return Ok(plain);
        }
        let sealed = fetcher
            .fetch(&self.inner, &file_path(self.conversation, seq, &sha256), Wanted::Range(block), progress)
            .await?;
        let verify = move |inner: &Arc<Inner>| {
            let plain = open(&sealed).ok_or_else(damaged)?;
            inner.folder.write_cached(&name, size, offset, &sealed);
            Ok(plain)
        };
        in_folder(&self.inner, verify).await
    }
}

/// Writes the original of a file to `to`, which is a file or a folder. Returns the file's path.
pub(crate) async fn save(
    download: &Download,
    attached: &AttachedFile,
    to: PathBuf,
    mut progress: impl FnMut(u64, u64) + Send,
) -> Result<PathBuf, Error> {
    let unwritable = |to: &Path, error: io::Error| disk_error(format!("{} cannot be written", to.display()), &error);
    let create = move || {
        let partial = Partial::create(if to.is_dir() { &to } else { to.parent().unwrap_or(&to) });
        Ok((partial.map_err(|error| unwritable(&to, error))?, to))
    };
    let (mut partial, mut to) = blocking(create).await?;
    let mut rest = download.begin(attached.original_range())?;
    let total = rest.length;
    let mut reported = 0;
    let mut fetcher = Fetcher::default();
    loop {
        let done = total - rest.length;
        // Ciphertext is a little longer than its plaintext, so the estimate may run ahead.
        let mut report = |received: u64| {
            reported = reported.max((done + received).min(total));
            progress(reported, total);
        };
        report(0);
        let Some(block) = download.next(&mut rest, &mut fetcher, &mut report).await? else { break };
        let write = move || partial.write_all(&block).map_err(|error| unwritable(&to, error)).map(|()| (partial, to));
        (partial, to) = blocking(write).await?;
    }
    let name = attached.info.name.clone();
    blocking(move || finish(&partial, &to, &name).map_err(|error| unwritable(&to, error))).await
}

/// Gives a complete file its final name. In a folder, no other file is replaced.
fn finish(partial: &Partial, to: &Path, name: &str) -> io::Result<PathBuf> {
    let complete = partial.synced()?;
    if !to.is_dir() {
        return fs::rename(complete, to).map(|()| to.to_owned());
    }
    for path in (1..=NAMES).map(|number| to.join(numbered(name, number))) {
        // Unlike a rename, a link fails if the name exists. Some file systems have no links.
        let placed = fs::hard_link(complete, &path)
            .or_else(|_| File::create_new(&path).map(drop).and_then(|()| fs::rename(complete, &path)));
        match placed {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            placed => return placed.map(|()| path),
        }
    }
    Err(io::ErrorKind::AlreadyExists.into())
}

/// Returns a safe name for the `number`th file that is called `name`: `a.jpg`, `a (2).jpg`, …
fn numbered(name: &str, number: u32) -> String {
    let name = rove_client_core::files::clean_name(name);
    if number == 1 {
        return name;
    }
    let dot = name.rfind('.').filter(|dot| name.len() - dot < limits::FILE_NAME / 2).unwrap_or(name.len());
    let end = format!(" ({number}){}", &name[dot..]);
    cut(&name[..dot], limits::FILE_NAME - end.len()) + &end
}

/// Returns the avatar of an account, from the cache or from a node.
pub(crate) async fn avatar(inner: &Arc<Inner>, account: AccountId, id: AvatarId) -> Result<Bytes, Error> {
    let is_authentic = move |jpeg: &[u8]| is_avatar(id, jpeg);
    let name = format!("avatar-{account}-{id}");
    let cached = name.clone();
    let look = move |inner: &Arc<Inner>| {
        let jpeg = inner.folder.read_cached(&cached, 0..limits::AVATAR as u64);
        if !jpeg.is_empty() && !is_authentic(&jpeg) {
            inner.folder.forget(&cached);
        }
        Ok(Some(jpeg).filter(|jpeg| is_authentic(jpeg)))
    };
    if let Some(jpeg) = in_folder(inner, look).await? {
        return Ok(jpeg.into());
    }
    let jpeg = Fetcher::default().fetch(inner, &avatar_path(account, id), Wanted::Avatar(id), &mut |_| {}).await?;
    let keep = move |inner: &Arc<Inner>| {
        inner.folder.write_cached(&name, jpeg.len() as u64, 0, &jpeg);
        Ok(jpeg.into())
    };
    in_folder(inner, keep).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_file_stays_in_its_folder_and_replaces_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let save = |name: &str, content: &str| {
            let mut partial = Partial::create(folder.path()).unwrap();
            partial.write_all(content.as_bytes()).unwrap();
            finish(&partial, folder.path(), name).unwrap()
        };
        let long = format!("{}.txt", "ä".repeat(200));
        let names = ["a.jpg", "../../a", "/etc/passwd", "..", "", "C:\\a", ".bashrc", "a\0\n\u{202e}b", &long];
        for name in names {
            let first = save(name, "first");
            let second = save(name, "second");
            assert_eq!((first.parent(), second.parent()), (Some(folder.path()), Some(folder.path())), "{name}");
            assert_eq!(fs::read_to_string(first).unwrap() + &fs::read_to_string(second).unwrap(), "firstsecond");
        }
        assert!(folder.path().join("a (2).jpg").exists());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2 * names.len(), "no partial file is left");
    }
}
