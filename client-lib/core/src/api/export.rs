//! The export of the account. The device adds the texts that the server cannot read.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_protocol::file::text_of;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::ContentType;
use serde::{Deserialize, Serialize};

use super::opened::{STALLED_MS, if_built, is_opened, is_reading};
use super::reply::only;
use super::{Api, Shell};
use crate::client::{Answer, Client, Command};
use crate::encryption::{IS_BUILT, Protection};
use crate::error::Error;
use crate::files::{Attachment, attachments};
use crate::types::ExportPage;

/// The cursors of the pages with lost messages begin with this. These follow the server's pages.
const LOST: &str = "lost.";
/// The lost messages of a page: usually about 100 kB, like a page of the server.
const LOST_LINES: usize = 256;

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
        }
    }
}

fn sealed(line: &str) -> Option<(ConversationId, Seq)> {
    let Sealed { conversation, seq, encrypted } = serde_json::from_str(line).ok()?;
    Some((conversation.parse().ok()?, Seq(seq))).filter(|_| encrypted && seq > 0)
}

/// Returns the line with the content of its event. The server's members keep their order.
fn opened(line: &str, event: &Event) -> Option<String> {
    let text = text_of(event.content_type, &event.body);
    let body = text.is_none().then(|| URL_SAFE_NO_PAD.encode(&event.body));
    let files = attachments(&event.body, &event.extensions).filter(|_| event.content_type == ContentType::Files);
    let files = files.into_iter().flat_map(|(_caption, files)| files).map(File::from).collect();
    let more = serde_json::to_string(&Opened { text, body, files }).ok()?;
    Some([line.trim_end().strip_suffix('}')?, ",", more.strip_prefix('{')?].concat())
}

/// Returns the page of lost messages after `skip` of them.
fn lost_page(core: &Client, skip: usize) -> ExportPage {
    let all = core.conversations().flat_map(|conv| core.lost(conv.row.id).map(move |one| (&conv.row, one)));
    let (mut all, mut lines) = (all.skip(skip), Vec::new());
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
        };
        lines.extend(serde_json::to_string(&line).ok().and_then(|line| opened(&line, &one.event)));
    }
    ExportPage { lines: lines.join("\n"), next: all.next().map(|_| format!("{LOST}{}", skip + LOST_LINES)) }
}

impl<S: Shell> Api<S> {
    /// Returns a page of everything that the server has about the account. An encrypted event gets
    /// its content from this device, if the device has opened it. The lost messages come last.
    pub async fn export(&self, after: Option<&str>) -> Result<ExportPage, Error> {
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
                self.read_up_to(id, last.map_or(seq, |(_, last)| last)).await;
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
