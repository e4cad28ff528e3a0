//! What the server can read of a message, for notifications, webhooks, exports and reports.

pub mod fields;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_core::conversation::content::is_ciphertext;
pub use rove_core::conversation::content::text;
use rove_protocol::file::Attachments;
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A file of a message. All values except those of the ciphertext are claims of the sender.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DescribedFile {
    /// `File`, `Picture`, `Video`, `Voice`, `Audio` or `Link`.
    pub kind: String,
    pub name: String,
    pub media_type: String,
    /// The length of the original.
    pub size: u64,
    /// The length of the JPEG that precedes the original in the plaintext.
    pub preview_size: u32,
    /// The hash of the ciphertext, in hexadecimal.
    pub sha256: String,
    /// The length of the ciphertext.
    pub sealed_size: u64,
    /// The key, in base64url.
    pub key: String,
    /// The width of a picture or video, in pixels.
    #[serde(default, skip_serializing_if = "is_default")]
    pub width: u32,
    /// Its height.
    #[serde(default, skip_serializing_if = "is_default")]
    pub height: u32,
    /// The length of a video or sound.
    #[serde(default, skip_serializing_if = "is_default")]
    pub duration_ms: u32,
    /// The address of a web page.
    #[serde(default, skip_serializing_if = "is_default")]
    pub url: String,
    /// The summary of a web page.
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: String,
    /// Only for a backend: the id with which it downloads the file. It contains the key.
    #[serde(default, skip_serializing_if = "is_default")]
    pub id: String,
}

/// Returns whether JSON leaves a member out.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Returns whether an event has a ciphertext or a commit of MLS. Neither is ever shown as content.
pub fn is_sealed(event: &Event) -> bool {
    is_ciphertext(event) || event.kind == EventKind::Commit
}

/// Like [`text`], but also says which files a message has: "Photo: the lake".
pub fn summary(event: &Event) -> Option<String> {
    attachments(event).map(|all| all.summary()).or_else(|| text(event))
}

/// Returns the files of a message or an edit.
pub fn files(event: &Event) -> Vec<DescribedFile> {
    let infos = attachments(event).unwrap_or_default().files.into_vec();
    let files = infos.into_iter().zip(event.extensions.files().unwrap_or_default());
    let described = files.map(|(info, file)| DescribedFile {
        kind: info.kind.to_string(),
        name: info.name,
        media_type: info.media_type,
        size: info.size,
        preview_size: info.preview_size,
        sha256: file.sha256.to_string(),
        sealed_size: file.size,
        key: URL_SAFE_NO_PAD.encode(info.key.0),
        width: info.width,
        height: info.height,
        duration_ms: info.duration_ms,
        url: info.url,
        description: info.description,
        id: String::new(),
    });
    described.collect()
}

/// Returns the words that a recipient can read of an event, and that [`text`] and [`files`] lack:
/// the previews of web pages, and the names of files that the event does not hold.
pub fn other_texts(event: &Event) -> Vec<String> {
    let held = event.extensions.files().map_or(0, |files| files.len());
    let infos = attachments(event).unwrap_or_default().files.into_vec().into_iter().enumerate();
    let texts =
        infos.flat_map(|(at, info)| [info.name, info.url, info.description].into_iter().skip((at < held).into()));
    texts.filter(|text| !text.is_empty()).collect()
}

pub(crate) fn attachments(event: &Event) -> Option<Attachments> {
    (event.content_type == ContentType::Files).then(|| Attachments::decode_body(event.body.clone()).ok())?
}

#[cfg(test)]
mod tests {
    use rove_protocol::extension::Extensions;
    use rove_protocol::file::{FileHash, FileInfo, FileKey, FileKind, FileRef};
    use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, Seq, WriterId};
    use rove_protocol::wire::List;

    use super::*;

    fn photo(caption: &str) -> Event {
        let info =
            FileInfo { kind: FileKind::Picture, key: FileKey([2; 32]), name: "lake.jpg".into(), ..FileInfo::default() };
        Event {
            seq: Seq(2),
            message_id: MessageId(1),
            time_ms: 1,
            kind: EventKind::Message,
            author: AccountId(1),
            device: DeviceId(1),
            writer: WriterId::default(),
            post_no: PostNo(1),
            refers_to: Seq(0),
            content_type: ContentType::Files,
            crypto_epoch: 0,
            mentions: List::default(),
            body: Attachments { caption: caption.into(), files: vec![info].into() }.encode_body().into(),
            extensions: Extensions::default().with_files(&[FileRef { sha256: FileHash([1; 32]), size: 16 }]),
        }
    }

    #[test]
    fn a_summary_has_the_kind_and_the_caption_but_no_name() {
        assert_eq!(summary(&photo("")).as_deref(), Some("Photo"));
        assert_eq!(summary(&photo("the lake")).as_deref(), Some("Photo: the lake"));
        assert_eq!(text(&photo("the lake")).as_deref(), Some("the lake"));
        let plain = Event { content_type: ContentType::Text, body: "hello".into(), ..photo("") };
        assert_eq!((summary(&plain).as_deref(), files(&plain)), (Some("hello"), Vec::new()));
    }

    #[test]
    fn a_file_is_described_with_its_hash_and_its_key() {
        let [DescribedFile { kind, name, sha256, key, .. }] = files(&photo("")).try_into().unwrap();
        assert_eq!(
            [kind, name, sha256, key],
            ["Picture", "lake.jpg", &"01".repeat(32), &URL_SAFE_NO_PAD.encode([2; 32])]
        );
    }

    #[test]
    fn rove_6_11_9_no_epoch_and_no_type_hides_a_text_that_clients_show() {
        let posing = Event { crypto_epoch: 1, ..photo("the lake") };
        assert_eq!((summary(&posing).as_deref(), files(&posing).len()), (Some("Photo: the lake"), 1));
        for kind in [EventKind::Edit, EventKind::Reaction] {
            for content_type in [ContentType::None, ContentType::Mls, ContentType::Notice, ContentType(99)] {
                let event = Event { kind, content_type, body: "insult".into(), ..posing.clone() };
                assert_eq!((text(&event).as_deref(), is_sealed(&event)), (Some("insult"), false));
            }
            assert!(is_sealed(&Event { kind, content_type: ContentType::Mls, body: vec![0xff].into(), ..photo("") }));
        }
    }

    #[test]
    fn previews_and_files_without_a_hash_are_other_texts() {
        let page =
            FileInfo { name: "title".into(), url: "url".into(), description: "insult".into(), ..FileInfo::default() };
        let files = vec![page, FileInfo { name: "threat".into(), ..FileInfo::default() }].into();
        let body = Attachments { caption: String::new(), files }.encode_body().into();
        assert_eq!(other_texts(&Event { body, ..photo("") }), ["url", "insult", "threat"]);
    }

    #[test]
    fn nothing_is_read_of_an_encrypted_damaged_or_erased_message() {
        let event = photo("the lake");
        let damaged = Event { body: event.body.slice(..30), ..event.clone() };
        for event in [event.erased().unwrap(), damaged, Event { content_type: ContentType::Mls, ..event }] {
            assert_eq!((text(&event), summary(&event), files(&event)), (None, None, Vec::new()));
        }
    }
}
