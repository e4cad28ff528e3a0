//! The export of the account. The device adds the texts that the server cannot read, and the
//! posts and drafts that the server does not have.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::text_of;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, PostExtension};
use serde::{Deserialize, Serialize};

use super::opened::{STALLED_MS, if_built, is_opened, is_reading};
use super::reply::only;
use super::{Api, Shell, unsent};
use crate::client::{Answer, Client, Command, Conversation};
use crate::encryption::{IS_BUILT, Protection};
use crate::error::Error;
use crate::files::{Attachment, attachments};
use crate::outbox::{Delivery, Draft, Pending};
use crate::storage::lost::Lost;
use crate::types::ExportPage;

/// The cursors of the pages with lost messages begin with this. These follow the server's pages.
const LOST: &str = "lost.";
/// The lost messages of a page: usually about 100 kB, like a page of the server.
const LOST_LINES: usize = 256;
/// The cursors of the pages with unsent posts and drafts begin with this. These pages come last.
const UNSENT: &str = "unsent.";
/// The size of such a page in bytes, like a page of the server. The last line may exceed it.
const UNSENT_BYTES: usize = 96 * 1024;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Serialize)]
struct DraftLine<'a> {
    r#type: &'static str,
    conversation: &'a str,
    title: &'a str,
    text: &'a str,
    thread: u64,
    refers_to: u64,
    edit: bool,
}

/// The line of a queued or refused post, without its content.
#[derive(Serialize)]
struct UnsentLine {
    r#type: &'static str,
    conversation: String,
    title: String,
    kind: String,
    time_ms: u64,
    refers_to: u64,
    #[serde(skip_serializing_if = "is_default")]
    thread: u64,
    #[serde(skip_serializing_if = "is_default")]
    expires_s: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    refused: Option<String>,
}

#[derive(Serialize)]
struct Mention {
    account: u64,
    handle: String,
}

/// The members of unsent and lost messages that the server adds to its own lines.
#[derive(Serialize)]
struct Marks {
    mentions: Vec<Mention>,
    everyone: bool,
    forwarded: bool,
    automatic: bool,
}

/// The line of a lost message, without its content.
#[derive(Serialize)]
struct LostLine<'a> {
    r#type: &'static str,
    conversation: String,
    title: &'a str,
    message_id: String,
    time_ms: u64,
    author: u64,
    handle: &'a str,
    encrypted: bool,
    unverified: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_ms: Option<u64>,
}

/// The members by which a line names an encrypted event.
#[derive(Deserialize)]
struct Sealed {
    conversation: String,
    seq: u64,
    encrypted: bool,
}

/// The members that the line of a plain event has in addition.
#[derive(Serialize)]
struct Opened {
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<File>,
    #[serde(skip_serializing_if = "is_default")]
    formatted: bool,
    #[serde(skip_serializing_if = "is_default")]
    replaced: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    data_type: Option<String>,
}

#[derive(Serialize)]
struct File {
    kind: String,
    name: String,
    media_type: String,
    size: u64,
    preview_size: u32,
    sha256: String,
    sealed_size: u64,
    key: String,
    #[serde(skip_serializing_if = "is_default")]
    width: u32,
    #[serde(skip_serializing_if = "is_default")]
    height: u32,
    #[serde(skip_serializing_if = "is_default")]
    duration_ms: u32,
    #[serde(skip_serializing_if = "is_default")]
    url: String,
    #[serde(skip_serializing_if = "is_default")]
    description: String,
}

impl From<Attachment> for File {
    fn from(Attachment { file, info }: Attachment) -> Self {
        Self {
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
        }
    }
}

fn sealed(line: &str) -> Option<(ConversationId, Seq)> {
    let Sealed { conversation, seq, encrypted } = serde_json::from_str(line).ok()?;
    if encrypted && seq > 0 { Some((conversation.parse().ok()?, Seq(seq))) } else { None }
}

/// Returns a line with further members. The first ones keep their order.
fn extended(line: &str, more: &impl Serialize) -> Option<String> {
    Some([line.trim_end().strip_suffix('}')?, ",", serde_json::to_string(more).ok()?.strip_prefix('{')?].concat())
}

fn with_content(line: &str, content_type: ContentType, bytes: &Bytes, extensions: &Extensions) -> Option<String> {
    let text = text_of(content_type, bytes);
    let body = text.is_none().then(|| URL_SAFE_NO_PAD.encode(bytes));
    let files = if content_type == ContentType::Files { attachments(bytes, extensions) } else { None };
    let files = files.into_iter().flat_map(|(_caption, files)| files).map(File::from).collect();
    let (data_type, json) = extensions.data().map(|data| (data.data_type, data.json)).unzip();
    let content = Opened {
        text,
        body,
        files,
        formatted: extensions.is_formatted(),
        replaced: extensions.has(PostExtension::Replaced),
        data_type,
    };
    let line = extended(line, &content)?;
    let Some(json) = json else { return Some(line) };
    // Valid JSON has line breaks only between its values.
    Some([line.strip_suffix('}')?, ",\"data\":", &json.replace(['\n', '\r'], ""), "}"].concat())
}

/// Returns the line with the content of its event.
fn opened(line: &str, event: &Event) -> Option<String> {
    with_content(line, event.content_type, &event.body, &event.extensions)
}

/// Returns the whole line of a message that the server does not have.
fn own_line(core: &Client, line: &impl Serialize, draft: &Draft) -> Option<String> {
    let mentions = draft.mentions.iter().map(|id| Mention { account: id.0, handle: core.account_info(*id).handle });
    let marks = Marks {
        mentions: mentions.collect(),
        everyone: draft.extensions.has(PostExtension::Everyone),
        forwarded: draft.forwarded,
        automatic: draft.extensions.has(PostExtension::Automatic),
    };
    let line = extended(&serde_json::to_string(line).ok()?, &marks)?;
    with_content(&line, draft.content_type, &draft.body, &draft.extensions)
}

/// Returns a line for each text in the drafts of a conversation.
fn draft_lines(conv: &Conversation, conversation: &str, title: &str) -> String {
    let mut lines = Vec::new();
    for draft in conv.shown_drafts() {
        let thread = draft.thread.unwrap_or_default().0;
        let edited = draft.edit_text.unwrap_or_default();
        for (text, subject, edit) in [(&draft.text, draft.reply, false), (&edited, draft.edit, true)] {
            let refers_to = subject.and_then(|subject| subject.seq).unwrap_or_default().0;
            let line = DraftLine { r#type: "draft", conversation, title, text, thread, refers_to, edit };
            if !text.is_empty() {
                lines.extend(serde_json::to_string(&line).ok());
            }
        }
    }
    lines.join("\n")
}

/// Returns the line of a post, or else those of the conversation's drafts.
fn unsent_line(core: &Client, conv: &Conversation, post: Option<Pending<'_>>) -> Option<String> {
    let conversation = conv.row.id.to_string();
    let title = unsent::title(core, conv);
    let Some(Pending { draft, created_ms, delivery, .. }) = post else {
        return Some(draft_lines(conv, &conversation, &title));
    };
    let line = UnsentLine {
        r#type: "unsent",
        conversation,
        title,
        kind: draft.kind.to_string(),
        time_ms: created_ms,
        refers_to: draft.refers_to.0,
        thread: draft.extensions.thread().unwrap_or_default().0,
        expires_s: draft.extensions.expires_s().unwrap_or_default(),
        refused: if let Delivery::Refused(code) = delivery { Some(code.to_string()) } else { None },
    };
    own_line(core, &line, draft)
}

/// Returns the conversation and the local id at which a page of unsent posts begins.
fn unsent_start(cursor: &str) -> Option<(ConversationId, u64)> {
    let (id, local) = cursor.strip_prefix(UNSENT)?.split_once('.')?;
    id.parse().ok().zip(local.parse().ok())
}

/// Fills a page with drafts and unsent posts. A draft counts as the local id 0.
fn with_unsent(core: &Client, mut lines: String, start: Option<(ConversationId, u64)>) -> ExportPage {
    for conv in core.conversations() {
        let draft = (!unsent::typed(conv).is_empty()).then_some(None);
        for post in draft.into_iter().chain(unsent::posts(conv).into_iter().map(Some)) {
            let id = conv.row.id;
            let local = post.map_or(0, |post| post.local.0);
            if Some((id, local)) < start {
                continue;
            }
            if lines.len() >= UNSENT_BYTES {
                return ExportPage { lines, next: Some(format!("{UNSENT}{id}.{local}")) };
            }
            if !lines.is_empty() {
                lines.push('\n');
            }
            lines.extend(unsent_line(core, conv, post));
        }
    }
    ExportPage { lines, next: None }
}

/// Returns the page of lost messages after `skip` of them.
fn lost_page(core: &Client, skip: usize) -> ExportPage {
    let shown = |id| core.lost(id).into_iter().flat_map(Lost::shown);
    let all = core.conversations().flat_map(|conv| shown(conv.row.id).map(move |one| (&conv.row, one)));
    let mut all = all.skip(skip);
    let mut lines = Vec::new();
    for (row, one) in all.by_ref().take(LOST_LINES) {
        let line = LostLine {
            r#type: "lost",
            conversation: row.id.to_string(),
            title: &row.title,
            message_id: one.event.message_id.to_string(),
            time_ms: one.event.time_ms,
            author: one.event.author.0,
            handle: &one.handle,
            encrypted: Protection::of(&one.event).is_encrypted(),
            unverified: Protection::of(&one.event) == Protection::Unverified,
            expires_ms: one.event.expires_ms(),
        };
        lines.extend(own_line(core, &line, &Draft::of(one.event.clone())));
    }
    ExportPage { lines: lines.join("\n"), next: all.next().map(|_| format!("{LOST}{}", skip + LOST_LINES)) }
}

impl<S: Shell> Api<S> {
    /// Returns a page of everything that the server has about the account. An encrypted event gets
    /// its content from this device, if the device has opened it. The lost messages, the drafts
    /// and the unsent posts come last.
    pub async fn export(&self, after: Option<&str>) -> Result<ExportPage, Error> {
        if let Some(start) = after.and_then(unsent_start) {
            return Ok(self.0.look(|core| with_unsent(core, String::new(), Some(start))));
        }
        if after.is_none() {
            // A post that is sent during the export could be in neither part.
            self.send_while_advancing().await;
        }
        let page = self.export_posted(after).await?;
        Ok(if page.next.is_some() { page } else { self.0.look(|core| with_unsent(core, page.lines, None)) })
    }

    async fn export_posted(&self, after: Option<&str>) -> Result<ExportPage, Error> {
        if IS_BUILT && let Some(skip) = after.and_then(|after| after.strip_prefix(LOST)?.parse().ok()) {
            return Ok(self.0.look(|core| lost_page(core, skip)));
        }
        let export = Command::Export(after.map(str::to_owned));
        let mut page = self.ask(Ok(export), only!(Answer::Exported(page) => page)).await?;
        if IS_BUILT {
            if after.is_none() {
                // After a restore, the store and the server's lines agree only after the healing.
                self.until(STALLED_MS, |core| {
                    !is_reading(core) || (core.session_id().is_some() && core.is_up_to_date())
                })
                .await;
            }
            page.lines = if_built(|| self.with_texts(&page.lines)).await?;
            let has_lost = |core: &Client| core.conversations().any(|conv| core.lost_count(conv.row.id) > 0);
            page.next = page.next.or_else(|| self.0.look(has_lost).then(|| format!("{LOST}0")));
        }
        Ok(page)
    }

    async fn with_texts(&self, lines: &str) -> Result<String, Error> {
        let mut lines: Vec<_> = lines.lines().map(|line| (sealed(line), line.to_owned())).collect();
        let mut waited_for = None;
        for index in 0..lines.len() {
            let Some((id, seq)) = lines[index].0 else { continue };
            if waited_for.replace(id) != Some(id) {
                let last = lines.iter().filter_map(|(event, _)| *event).rfind(|(of, _)| *of == id);
                // An edit on a later page may replace a text of this one.
                let head = self.0.look(|core| core.conversation(id).map_or(seq, |conv| conv.row.held.head));
                self.read_up_to(id, last.map_or(seq, |(_, last)| last).max(head)).await;
            }
            let stored = self.events_after(id, Seq(seq.0 - 1), 1).await?.pop();
            let event = stored.map(|stored| stored.event).filter(|event| event.seq == seq && is_opened(event));
            if let Some(line) = event.and_then(|event| opened(&lines[index].1, &event)) {
                lines[index].1 = line;
            }
        }
        Ok(lines.into_iter().map(|(_, line)| line).collect::<Vec<_>>().join("\n"))
    }
}
