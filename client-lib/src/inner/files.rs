//! A client's work in its folder of files. The core decides when a ciphertext may be deleted.

use std::sync::Arc;

use rove_client_core::files::{FileAction, check_sizes};
use rove_protocol::message::FileLimits;
use rove_protocol::registry::ErrorCode;

use super::Inner;
use crate::files::Size;
use crate::{AttachedFile, Attachment, Error};

/// Runs `work` on the folder of a client, which waits for it before it closes or logs out.
pub(super) async fn in_folder<T: Send + 'static>(
    inner: &Arc<Inner>,
    work: impl FnOnce(&Arc<Inner>) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let work =
        inner.spawn_blocking(
            move |inner| {
                if inner.stop.is_cancelled() { Err(Error::Closed(ErrorCode::None)) } else { work(inner) }
            },
        );
    work.await.map_err(Error::store)?
}

/// Carries out an action on the folder in the background, after all earlier ones.
pub(super) fn act(inner: &Arc<Inner>, action: FileAction) {
    if inner.folder.enqueue(action) {
        inner.spawn_blocking(|inner| inner.folder.carry_out());
    }
}

/// Deletes the ciphertext that no post of the outbox needs. Call it before the app can send files.
pub(crate) async fn remove_orphans(inner: &Arc<Inner>) {
    let needed = inner.client_now().sealed_files();
    _ = inner.spawn_blocking(move |inner| inner.folder.remove_orphans(&needed)).await;
}

/// Encrypted files in the folder. They are deleted on drop, unless the outbox has taken them.
pub(crate) struct Sealed {
    inner: Arc<Inner>,
    pub(crate) files: Vec<AttachedFile>,
}

impl Sealed {
    /// Encrypts the files. The work stops if the future is dropped, or the client closes.
    /// Fails before it writes a file that breaks the limits.
    pub(crate) async fn new(
        inner: &Arc<Inner>,
        attachments: Vec<(Attachment, Size)>,
        limits: FileLimits,
        accept: Option<crate::Risk>,
    ) -> Result<Self, Error> {
        let (names, mut sizes): (Vec<_>, Vec<_>) =
            attachments.iter().map(|(file, size)| (file.name().to_owned(), size.least)).unzip();
        check_sizes(limits, &names, &sizes)?;
        let stop = inner.stop.child_token();
        let _stop_on_drop = stop.clone().drop_guard();
        let seal = move |inner: &Arc<Inner>| {
            let mut sealed = Self { inner: inner.clone(), files: Vec::new() };
            for (index, (attachment, _)) in attachments.into_iter().enumerate() {
                let check = |size| {
                    sizes[index] = size;
                    check_sizes(limits, &names, &sizes)
                };
                sealed.files.push(attachment.seal(&inner.folder, &stop, accept, check)?);
            }
            Ok(sealed)
        };
        let sealed = in_folder(inner, seal).await;
        sealed.map_err(|error| if inner.stop.is_cancelled() { Error::Closed(ErrorCode::None) } else { error })
    }

    /// Leaves the files to the core.
    pub(crate) fn keep(mut self) {
        self.files.clear();
    }
}

impl Drop for Sealed {
    fn drop(&mut self) {
        for attached in &self.files {
            act(&self.inner, FileAction::Discard(attached.file.sha256));
        }
    }
}
