//! Files of messages (`spec/files.md`).
//!
//! The shell encrypts a file once, to its own storage. This is a *sealed* file. From then on, the
//! client decides: it keeps the post in the outbox, tells the shell which piece to upload next
//! ([`upload`]), and when to delete the file ([`FileAction`]).
//!
//! All that a message says about its files is a claim of its sender. [`attachments`] checks the
//! claims, and [`Format`] and [`check_picture`] check the decrypted bytes. [`OutgoingPicture`]
//! decides whether a picture is encoded anew before it is sealed. [`LocationScan`] removes the
//! location from all other pictures, and from videos.

mod format;
mod location;
mod name;
mod pace;
mod picture;
mod sizes;
pub mod upload;

use std::ops::Range;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{Attachments, FileHash, FileInfo, FileKind, FileRef, segments};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
pub use rove_protocol::message::AvatarId;
use rove_protocol::message::Body as _;
use rove_protocol::registry::ContentType;

pub use format::{Format, PICTURE_PIXELS, PREVIEW_PIXELS, check_picture, dimensions};
pub use location::{LocationScan, Patch, Patched, Removal, check_location, scan_location};
pub use name::clean_name;
pub use picture::{OutgoingPicture, PHOTO_SIDE, PICTURE_BYTES, Treatment};
pub use sizes::check_sizes;
pub use sizes::describe_limit;
pub use upload::{Piece, Progress, TransferAnswer, TransferFailure, TransferId, TransferRequest};

/// 1 TiB: more than any server accepts. Sums of such sizes are exact even in JavaScript.
const LARGEST_FILE: u64 = 1 << 40;
/// The longest side of a JPEG or GIF. Apps reserve room for a picture by its claimed size.
const LONGEST_SIDE: u32 = 65_535;

/// A file of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attachment {
    pub file: FileRef,
    pub info: FileInfo,
}

impl Attachment {
    /// Returns the length of the plaintext: the preview and the original.
    pub fn plain_size(&self) -> u64 {
        self.info.plain_size()
    }

    /// Returns the place of the preview in the plaintext. It is empty if there is no preview.
    pub fn preview_range(&self) -> Range<u64> {
        0..self.info.preview_size.into()
    }

    /// Returns the place of the original in the plaintext.
    pub fn original_range(&self) -> Range<u64> {
        self.info.preview_size.into()..self.plain_size()
    }

    /// Returns the file as it may be shown or sent, or `None` if its description cannot be true.
    pub(crate) fn checked(mut self) -> Option<Self> {
        let info = &mut self.info;
        if self.file.size > LARGEST_FILE || self.file.size != segments::sealed_size(info.plain_size()) {
            return None;
        }
        if info.kind == FileKind::Link {
            if info.size > 0 || !is_web_address(&info.url) {
                return None;
            }
            info.name = name::clean_title(&info.name);
            info.description.retain(|one| !name::is_invisible(one));
        } else {
            info.name = clean_name(&info.name);
            (info.url, info.description) = (String::new(), String::new());
        }
        if info.kind.name().is_none() {
            info.kind = FileKind::File;
        }
        if info.width.max(info.height) > LONGEST_SIDE {
            (info.width, info.height) = (0, 0);
        }
        info.media_type.retain(|one| one.is_ascii_graphic());
        info.is_within_limits().then_some(self)
    }
}

/// Returns whether a URL leads to a web page, and to the host that a reader sees in it. A user name
/// could look like another host, and so could letters of other alphabets: they must be in Punycode.
fn is_web_address(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or(url.strip_prefix("http://")).unwrap_or_default();
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    !host.is_empty()
        && host.chars().all(|one| one.is_ascii_alphanumeric() || "-_.:[]".contains(one))
        && !rest.contains(|one: char| one.is_whitespace() || name::is_invisible(one))
}

/// Returns the caption and the files of a message, or `None` if its claims cannot be true.
pub fn attachments(body: &Bytes, extensions: &Extensions) -> Option<(String, Vec<Attachment>)> {
    let Attachments { caption, files: infos } = Attachments::decode_body(body.clone()).ok()?;
    let files = extensions.files().ok()?;
    if files.len() != infos.len() {
        return None;
    }
    let all = files.into_iter().zip(infos.into_vec()).map(|(file, info)| Attachment { file, info }.checked());
    Some((caption, all.collect::<Option<_>>()?))
}

/// Returns the body of a message with files.
pub(crate) fn body(caption: &str, files: &[Attachment]) -> Attachments {
    Attachments { caption: caption.to_owned(), files: files.iter().map(|one| one.info.clone()).collect() }
}

/// Returns the type and the body of a message with another text. Its files stay as they are.
pub(crate) fn with_text(content_type: ContentType, body: &Bytes, text: String) -> (ContentType, Bytes) {
    let attachments =
        if content_type == ContentType::Files { Attachments::decode_body(body.clone()).ok() } else { None };
    match attachments {
        Some(all) => (content_type, Attachments { caption: text, ..all }.encode_body().into()),
        None => (ContentType::Text, text.into()),
    }
}

/// An action of the shell on the files that it keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileAction {
    /// The message of a sealed file is in the log. Move the file to the cache, or delete it.
    Posted { sha256: FileHash, conversation: ConversationId, seq: Seq },
    /// Delete a sealed file, because no post needs it any more.
    Discard(FileHash),
    /// Delete the cached files of a message that was deleted or has expired. Without a seq, delete
    /// those of the whole conversation.
    Evict { conversation: ConversationId, seq: Option<Seq> },
}

/// Returns the path from which to download a file of a message. Seq 0 means the group's picture.
pub fn file_path(conversation: ConversationId, seq: Seq, sha256: &FileHash) -> String {
    format!("/v1/files/{conversation}/{}/{sha256}", seq.0)
}

/// Returns the path from which to download an avatar.
pub fn avatar_path(account: AccountId, avatar: AvatarId) -> String {
    format!("/v1/avatars/{}/{avatar}", account.0)
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;
    use rove_protocol::wire::Wire as _;

    use super::*;

    pub(crate) fn photo(name: &str) -> Attachment {
        let info =
            FileInfo { kind: FileKind::Picture, name: name.into(), size: 90, preview_size: 10, ..FileInfo::default() };
        Attachment { file: FileRef { sha256: FileHash([1; 32]), size: 116 }, info }
    }

    fn received(described: &[Attachment], named: &[Attachment]) -> Option<Vec<Attachment>> {
        let files: Vec<FileRef> = named.iter().map(|one| one.file).collect();
        attachments(&body("", described).to_bytes(), &Extensions::default().with_files(&files)).map(|(_, files)| files)
    }

    fn changed(change: impl FnOnce(&mut Attachment)) -> Option<Attachment> {
        let mut file = [photo("a.jpg")];
        change(&mut file[0]);
        received(&file, &file)?.pop()
    }

    #[test]
    fn the_body_and_the_extension_must_have_the_same_number_of_files() {
        let two = [photo("a"), photo("b")];
        assert_eq!(received(&two, &two), Some(two.to_vec()));
        assert_eq!([received(&two, &two[..1]), received(&two[..1], &two), received(&two, &[])], [None, None, None]);
    }

    #[test]
    fn sizes_that_cannot_be_true_are_rejected() {
        assert_eq!(changed(|one| one.info.size += 1), None);
        assert_eq!(changed(|one| one.info.preview_size = u32::MAX), None);
        assert_eq!(
            changed(|one| (one.info.size, one.file.size) = (1 << 50, segments::sealed_size((1 << 50) + 10))),
            None
        );
    }

    #[test]
    fn absurd_dimensions_count_as_unknown() {
        let info = changed(|one| (one.info.width, one.info.height) = (1, u32::MAX)).unwrap().info;
        assert_eq!((info.width, info.height), (0, 0));
    }

    #[test]
    fn a_received_file_has_a_clean_name_type_and_kind() {
        let hostile = |one: &mut Attachment| {
            (one.info.name, one.info.media_type) = ("../../.ssh/x\u{202e}gpj.exe".into(), "a/b\r\n\x1b".into());
            (one.info.kind, one.info.url) = (FileKind(99), "javascript:1".into());
        };
        let info = changed(hostile).unwrap().info;
        assert_eq!((&*info.name, &*info.media_type, info.kind, &*info.url), ("xgpj.exe", "a/b", FileKind::File, ""));
    }

    fn page(url: &str, title: &str, size: u64) -> Option<Attachment> {
        let info = FileInfo { kind: FileKind::Link, url: url.into(), name: title.into(), size, ..FileInfo::default() };
        changed(|one| (one.info, one.file.size) = (info, segments::sealed_size(size)))
    }

    #[test]
    fn the_title_of_a_page_is_no_way_to_write_a_file() {
        assert_eq!(page("https://a.example", "A", 1), None, "a page has no original");
        let title = |title| page("https://a.example", title, 0).unwrap().info.name;
        for hostile in ["../../.ssh/keys", "/etc/passwd", "a/.\u{200b}./b", "C:\\a", "c:/a", "\\\\host\\a"] {
            assert!(!title(hostile).contains(['/', '\\']), "{hostile}");
        }
        assert_eq!(title("Code: rust-lang/rust..."), "Code: rust-lang/rust...");
    }

    #[test]
    fn the_host_of_a_page_is_what_it_seems() {
        for host in ["bank.example@evil.example", "\u{430}.example", "/evil.example", "a\\.bank.example", "%61.example"]
        {
            assert_eq!(page(&format!("https://{host}/"), "A", 0), None, "{host}");
        }
        for rest in ["xn--80a.example", "a_b.example:8443/@é?a", "[2001:db8::1]#@"] {
            assert!(page(&format!("https://{rest}"), "A", 0).is_some(), "{rest}");
        }
    }

    #[test]
    fn a_link_leads_only_to_a_web_page() {
        let link = |url| page(url, "A/B\x07", 0);
        assert_eq!(link("https://example.org/a").unwrap().info.name, "A/B");
        for url in ["javascript:alert(1)", "file:///etc/passwd", "", "https://", "https://a\u{202e}b", "https://a b"] {
            assert_eq!(link(url), None, "{url}");
        }
    }

    #[test]
    fn the_preview_comes_before_the_original() {
        assert_eq!((photo("").preview_range(), photo("").original_range()), (0..10, 10..100));
    }

    proptest! {
        #[test]
        fn a_damaged_body_never_panics(at in any::<prop::sample::Index>(), byte: u8) {
            let mut bytes = body("caption", &[photo("a.jpg")]).encode_body();
            *at.get_mut(&mut bytes) = byte;
            let extensions = Extensions::default().with_files(&[photo("").file]);
            for file in attachments(&bytes.into(), &extensions).map(|(_, files)| files).unwrap_or_default() {
                prop_assert_eq!(file.plain_size(), 100);
            }
        }
    }
}
