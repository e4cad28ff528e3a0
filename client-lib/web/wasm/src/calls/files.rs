//! The calls about files. `web/src/files/` encrypts, stores and transfers their contents.

use std::ops::Range;

use rove_client_core::error::Error;
use rove_client_core::files::{Format, PREVIEW_PIXELS, avatar_path, check_picture, file_path};
use rove_client_core::requests::download::{PICTURE_REPEATS, TEMPORARY, pause_ms, silence_ms, slow_range};
use rove_protocol::file::{FileHash, FileKey, FileRef, GroupPicture, segments};
use rove_protocol::ids::Seq;

use super::Call;
use crate::client::Target;
use crate::failure::Result;
use crate::types::FileId;
use crate::value::Value;

/// The path of a file, and the encrypted part to read.
type Located = (Option<String>, Option<(FileHash, FileKey, u64, segments::Span)>);

impl Call<'_> {
    /// Finds a range of a file. Without a range, finds its preview.
    pub(super) async fn locate(&self, id: FileId, range: Option<Range<u64>>) -> Result<Located> {
        let missing = |what: &str| Error::NotFound(what.to_owned());
        match id {
            FileId::Avatar(account, avatar) => Ok((Some(avatar_path(account, avatar)), None)),
            FileId::GroupPicture(conversation, sha256) => {
                let picture = self.summary(conversation)?.picture().filter(|it| it.file.sha256 == sha256);
                let GroupPicture { file, key } = picture.ok_or_else(|| missing("this picture of the group"))?;
                Ok(located(Some(file_path(conversation, Seq(0), &sha256)), file, key, 0..u64::MAX))
            }
            FileId::Attachment(conversation, item, index) => {
                let item = self.known(conversation, item).await?;
                let (one, location) = self.api.attachment(conversation, item, index).await?;
                let offset = one.original_range().start;
                let range = match range {
                    Some(range) => offset + range.start..offset + range.end,
                    None if one.preview_range().is_empty() => return Err(missing("a preview of this file").into()),
                    None => one.preview_range(),
                };
                let path = location.map(|(conversation, seq)| file_path(conversation, seq, &one.file.sha256));
                Ok(located(path, one.file, one.info.key, range))
            }
        }
    }

    /// Returns the limit of a download's next range, and its timeout.
    pub(super) fn stride(&self, bytes: u64, took_ms: u64, time_outs: u32) -> (Option<u64>, u64) {
        let link_delay = self.client.core().link_delay();
        (slow_range(link_delay, bytes, took_ms), silence_ms(link_delay, time_outs))
    }

    /// `rejected` is an access token that the server no longer accepts.
    pub(super) async fn target(&self, path: &str, rejected: Option<&str>) -> Result<Target> {
        if let Some(rejected) = rejected {
            self.api.renew(rejected.to_owned()).await?;
        }
        let core = self.client.core();
        Ok(self.client.target(&core, path.to_owned(), core.account().access_token.clone()))
    }
}

fn located(path: Option<String>, file: FileRef, key: FileKey, range: Range<u64>) -> Located {
    // With an impossible size, the first segment cannot be decrypted.
    let plain_size = segments::plain_size(file.size).unwrap_or(0);
    (path, Some((file.sha256, key, plain_size, segments::covering(plain_size, range))))
}

pub(super) fn is_small_jpeg(bytes: &[u8]) -> bool {
    matches!(check_picture(bytes, PREVIEW_PIXELS), Ok((Format::Jpeg, ..)))
}

/// Returns whether a download may try again after this many failures, of which the last has `code`.
fn may_repeat(code: &str, failures: u32, is_picture: bool) -> bool {
    let is_temporary = TEMPORARY.iter().any(|temporary| Value::from(*temporary).to() == Some(code));
    is_temporary && (failures <= PICTURE_REPEATS || !is_picture)
}

pub(super) fn download_pause(
    code: &str,
    wait_ms: u32,
    failures: u32,
    stalled_ms: u64,
    is_picture: bool,
) -> Option<u64> {
    if may_repeat(code, failures, is_picture) { pause_ms(failures, wait_ms, stalled_ms) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_pauses_and_a_picture_gives_up_sooner() {
        let pause = |code, failures, stalled_ms, is_picture| download_pause(code, 0, failures, stalled_ms, is_picture);
        assert_eq!([pause("rateLimited", 4, 0, false), pause("unavailable", 3, 0, true)], [Some(800), Some(600)]);
        assert_eq!(
            [pause("notFound", 1, 0, false), pause("busy", 4, 0, true), pause("busy", 1, 90_000, false)],
            [None; 3]
        );
    }
}
