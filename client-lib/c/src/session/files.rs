//! The calls about files and avatars.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use rove_client::{Attachment, Conversation, Error, ItemId};
use tokio::sync::watch;

use super::handles::{Kind, other_kind};
use super::{Session, until};
use crate::failure::{Failure, Result};
use crate::types::{Contents, FileId, format_of};

/// The part of a file that tells its format. 2 MiB: a camera may put a depth map before the frame
/// header of a JPEG.
const HEAD_BYTES: u64 = 2 << 20;

/// Limit of the original of an avatar, which is read into memory. 64 MiB: more than any photo.
const MAX_PICTURE_BYTES: u64 = 64 << 20;

/// A folder with one decrypted file. It is deleted on drop.
pub(super) struct FileCopy {
    folder: PathBuf,
    saved_bytes: watch::Sender<u64>,
}

impl Drop for FileCopy {
    fn drop(&mut self) {
        // After a failure, the next start removes it.
        _ = fs::remove_dir_all(&self.folder);
    }
}

impl Session {
    /// Returns the message of a file, and the index of the file.
    pub(super) async fn attachment(&self, id: FileId) -> Result<(Conversation, ItemId, usize)> {
        let FileId::Attachment(conversation, item, index) = id else { return Err(Failure::argument("id")) };
        Ok((self.conversation(conversation).await?, item, index))
    }

    pub(super) async fn read_picture(&self, id: FileId) -> Result<Bytes> {
        let picture = match id {
            FileId::Avatar(account, _) => self.wait(self.client().avatar(account)).await?,
            FileId::GroupPicture(id, _) => self.wait(self.conversation(id).await?.picture()).await?,
            FileId::Attachment(id, item, index) => self.wait(self.conversation(id).await?.preview(item, index)).await?,
        };
        Ok(picture.ok_or_else(|| Error::NotFound("a picture that is safe to show".to_owned()))?.jpeg)
    }

    pub(super) async fn read_file(&self, id: FileId, range: Range<u64>) -> Result<Bytes> {
        let (chat, item, index) = self.attachment(id).await?;
        self.wait(chat.read_file(item, index, range)).await
    }

    pub(super) async fn save_file(
        &self,
        id: FileId,
        to: &Path,
        progress: impl FnMut(u64, u64) + Send,
    ) -> Result<String> {
        let (chat, item, index) = self.attachment(id).await?;
        Ok(self.wait(chat.save_file(item, index, to, progress)).await?.to_string_lossy().into_owned())
    }

    /// Returns the path of the copy, and its media type.
    pub(super) async fn copy_file(&self, number: u64, id: FileId, is_picture: bool) -> Result<(String, &'static str)> {
        let new = || Kind::Copy(FileCopy { folder: self.device.folder_for_copy(), saved_bytes: watch::Sender::new(0) });
        let handle = self.handle(number, new)?;
        let Kind::Copy(FileCopy { folder, saved_bytes }) = &handle.kind else { return Err(other_kind()) };
        let failed = |error| Error::store(format!("{}: {error}", folder.display()));
        create_private(folder).map_err(failed)?;
        if is_picture {
            let path = folder.join("picture.jpg");
            fs::write(&path, until(&handle.released, Box::pin(self.read_picture(id))).await?).map_err(failed)?;
            return Ok((path.to_string_lossy().into_owned(), "image/jpeg"));
        }
        let progress = |done, _| _ = saved_bytes.send_replace(done);
        let path = until(&handle.released, Box::pin(self.save_file(id, folder, progress))).await?;
        let head = read_up_to(path.as_ref(), HEAD_BYTES).map_err(failed)?;
        Ok((path, format_of(&head).map_or("application/octet-stream", |(media_type, _)| media_type)))
    }

    pub(super) async fn copied(&self, number: u64, after: u64) -> Result<u64> {
        let handle = self.handles.borrow().get(&number).cloned().ok_or_else(|| Failure::argument("handle"))?;
        let Kind::Copy(copy) = &handle.kind else { return Err(other_kind()) };
        let mut saved = copy.saved_bytes.subscribe();
        let more = async { saved.wait_for(|done| *done > after).await.map(|done| *done) };
        until(&handle.released, async { more.await.map_err(|_| Failure::closed()) }).await
    }
}

fn create_private(folder: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(folder)
}

fn read_up_to(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads files of the app on another thread, so that the other calls go on.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::result::Result<T, Error> + Send + 'static,
) -> Result<T> {
    Ok(tokio::task::spawn_blocking(work).await.map_err(Error::store)??)
}

pub(super) async fn location_warning(file: Attachment) -> Result<Option<String>> {
    blocking(move || file.location_warning()).await
}

pub(super) async fn read(picture: Option<Contents>) -> Result<Option<Bytes>> {
    let path = match picture {
        None => return Ok(None),
        Some(Contents::Bytes(bytes)) => return Ok(Some(bytes)),
        Some(Contents::Path(path)) => path,
    };
    blocking(move || {
        let invalid = |reason| Error::InvalidArgument(format!("{} {reason}", path.display()));
        let bytes =
            read_up_to(&path, MAX_PICTURE_BYTES + 1).map_err(|error| invalid(format!("cannot be read: {error}")))?;
        if bytes.len() as u64 > MAX_PICTURE_BYTES {
            return Err(invalid("has more than 64 MiB".to_owned()));
        }
        Ok(Some(bytes.into()))
    })
    .await
}
