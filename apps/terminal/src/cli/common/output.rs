//! Prints events as text and as JSON.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use jiff::tz::TimeZone;
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{ContentType, EventKind, PostExtension};
use rove_client::{
    Client, Content, Conversation, EncryptionNotice, FileInfo, FileKind, HistoryNote, Protection, SettingChange,
    StoredEvent,
};
use rove_input::console;
use rove_protocol::file::Attachments;
use rove_protocol::message::Body as _;
use serde_json::{Value, json};

use super::error::Failure;
use super::waiting;
use crate::caution::{Caution, protection_of, with_protection};
use crate::files;
use crate::wrap::{clean, clean_line};

/// Prints a JSON object on one line, and flushes.
pub fn print_json(value: &Value) -> Result<(), Failure> {
    print_line(&value.to_string())
}

/// Prints text or JSON with its control characters escaped, and flushes.
pub fn print_line(line: &str) -> Result<(), Failure> {
    console::print(line).map_err(Failure::output)
}

/// Returns whether the text output has a line for an event. The others only fill their seqs.
pub fn has_line(StoredEvent { event, .. }: &StoredEvent) -> bool {
    match event.kind {
        EventKind::Void => false,
        EventKind::Reaction if !event.kind.row().fits(&event.body, &event.mentions, &event.extensions) => false,
        EventKind::Edit | EventKind::Reaction => event.content_type != ContentType::Erased,
        _ => !event.changes_only_data(),
    }
}

/// Gives a message whose text an edit has removed the newest text, if the account may see that.
async fn with_newest_text(conversation: &Conversation, stored: &StoredEvent) -> Option<(StoredEvent, Protection)> {
    if !stored.event.extensions.has(PostExtension::Replaced) {
        return None;
    }
    let item = conversation.message(stored.seq).await.ok()??;
    let mut newest = stored.clone();
    let caption = item.text()?.to_owned();
    newest.event.body = if stored.event.content_type == ContentType::Files {
        let files: Vec<_> = item.files.iter().map(|file| file.info.clone()).collect();
        Attachments { caption, files: files.into() }.encode_body().into()
    } else {
        caption.into()
    };
    newest.event.extensions = newest.event.extensions.with_data(item.data.as_ref());
    Some((newest, item.protection))
}

/// Prints an event. Returns false if it has no line.
pub async fn print_event(
    conversation: &Conversation,
    stored: &StoredEvent,
    json: bool,
    zone: &TimeZone,
) -> Result<bool, Failure> {
    let client = conversation.client();
    let event = &stored.event;
    if !json && !has_line(stored) {
        return Ok(false);
    }
    let newest = with_newest_text(conversation, stored).await;
    let (stored, protection) = match &newest {
        Some((newest, protection)) => (newest, *protection),
        None => (stored, protection_of(conversation, event)),
    };
    if json {
        super::data::load_author(client, event.author).await;
    }
    let name = author(client, event.author).await;
    let notice = notice(client, stored).await;
    let note = client.history_note(conversation.id(), stored.seq);
    if let Some(note) = &note
        && !json
    {
        print_history_note(note, &name, event.time_ms, zone)?;
    }
    if json {
        let value = event_json(conversation.id(), client.account(), &handle_of(client, event.author).await, stored);
        let mut value = super::data::with_data(value, client, event.author, stored.event.extensions.data());
        if let Some((notice, text)) = notice {
            value["notice"] = notice_json(&notice, &text);
            value["notice"]["warning"] = json!(notice.is_warning());
        }
        if let Some(note) = note {
            value["history"] = json!({
                "warning": note.is_warning(),
                "missing": note.missing,
                "false_time_ms": note.false_time_ms,
                "written_ms": note.written_ms,
            });
        }
        print_json(&with_protection(value, protection))?;
    } else if let Some((notice, text)) = notice {
        let sign = if notice.is_warning() { '!' } else { '*' };
        let by = if event.kind == EventKind::Message { format!("{}: ", clean_line(&name)) } else { String::new() };
        print_line(&format!("{} {sign} {by}{}", local(event.time_ms, zone), clean_line(&text)))?;
    } else {
        print_line(&shown_text(conversation, &name, stored, protection, zone))?;
    }
    Ok(true)
}

/// Prints the lines that precede a message whose sender has sealed another history.
fn print_history_note(note: &HistoryNote, author: &str, time_ms: u64, zone: &TimeZone) -> Result<(), Failure> {
    let time = local(time_ms, zone);
    let author = clean_line(author);
    if note.is_warning() {
        print_line(&format!("{time} ! Warning about the next message of {author}: {}", note.warning()))?;
    }
    if let Some(written_ms) = note.written_ms {
        print_line(&format!("{time} * {author} wrote the next message at {} by their clock", local(written_ms, zone)))?;
    }
    Ok(())
}

/// Returns the notice about encryption that an event stands for, and its text.
pub async fn notice(client: &Client, stored: &StoredEvent) -> Option<(EncryptionNotice, String)> {
    let kind = stored.event.kind;
    let content_type = stored.event.content_type;
    let body = stored.event.body.clone();
    let notice = EncryptionNotice::from_content(&Content::Other { kind, content_type, body })?;
    let mut names = BTreeMap::new();
    for account in notice.accounts() {
        names.insert(account, author(client, account).await);
    }
    let text = crate::encryption::notice_text(&notice, &names);
    Some((notice, text))
}

fn notice_json(notice: &EncryptionNotice, text: &str) -> Value {
    let numbers = |accounts: &[AccountId]| accounts.iter().map(|account| account.0).collect::<Vec<_>>();
    match notice {
        EncryptionNotice::Keys { entered, changed } => {
            json!({ "kind": "keys", "text": text, "entered": numbers(entered), "changed": numbers(changed) })
        }
        EncryptionNotice::Readers { accounts } | EncryptionNotice::Invited { accounts } => {
            json!({ "kind": "keys", "text": text, "entered": numbers(accounts), "changed": [] })
        }
        EncryptionNotice::NoDevice { accounts } => {
            json!({ "kind": "no_device", "text": text, "without_device": numbers(accounts) })
        }
        EncryptionNotice::BeforeDevice => json!({ "kind": "before_device", "text": text }),
        EncryptionNotice::Unreadable { .. } => json!({ "kind": "unreadable", "text": text }),
        _ => json!({ "kind": "not_opened", "text": text }),
    }
}

/// An event as JSON. The message id has 64 bits and is a string, because JSON numbers are exact
/// only up to 53 bits.
pub fn event_json(conversation: ConversationId, me: AccountId, author: &str, stored: &StoredEvent) -> Value {
    let event = &stored.event;
    let mentions: Vec<u64> = event.mentions.iter().map(|mention| mention.account.0).collect();
    let everyone = event.extensions.has(PostExtension::Everyone);
    let mut value = json!({
        "type": "event",
        "conversation": conversation.to_string(),
        "seq": stored.seq.0,
        "message_id": event.message_id.to_string(),
        "time_ms": event.time_ms,
        "time": rfc_3339(event.time_ms),
        "kind": event.kind.to_string(),
        "author": event.author.0,
        "handle": author,
        "device": event.device.0,
        "writer": event.writer.to_string(),
        "post_no": event.post_no.0,
        "refers_to": event.refers_to.0,
        "forwarded": event.extensions.is_forwarded(),
        "thread": event.extensions.thread().map(|root| root.0),
        "mentions": mentions,
        "everyone": everyone,
        "mentions_me": event.author != me && (everyone || mentions.contains(&me.0)),
        "formatted": event.extensions.is_formatted(),
        "automatic": event.extensions.has(PostExtension::Automatic),
        "replaced": event.extensions.has(PostExtension::Replaced),
        "expires_s": event.extensions.expires_s(),
        "content_type": event.content_type.to_string(),
    });
    match (event.content_type, message(stored)) {
        (ContentType::Text, Some((text, _))) => value["text"] = json!(text),
        (ContentType::Files, Some((caption, files))) => {
            value["text"] = json!(caption);
            value["files"] = files.iter().map(file_json).collect();
        }
        // The body has the keys of the files, or a format of the client library.
        (ContentType::None | ContentType::Files | ContentType::Notice, _) => {}
        _ => value["body_hex"] = json!(hex(&event.body)),
    }
    value
}

/// Returns the text or the caption of an event, and its files with cleaned names. An event with an
/// unknown critical extension has neither (ROVE-2.5-5).
fn message(stored: &StoredEvent) -> Option<(String, Vec<FileInfo>)> {
    if !stored.is_understood() {
        return None;
    }
    match stored.event.content_type {
        ContentType::Text => return Some((stored.text()?.to_owned(), Vec::new())),
        ContentType::Files => {}
        _ => return None,
    }
    let Attachments { caption, files } = Attachments::decode_body(stored.event.body.clone()).ok()?;
    let cleaned = |file: &FileInfo| match file.kind {
        FileKind::Link => file.clone(),
        _ => FileInfo { name: rove_client::clean_name(&file.name), ..file.clone() },
    };
    Some((caption, files.iter().map(cleaned).collect()))
}

/// A file as JSON, without its key. All values are claims of the sender.
pub fn file_json(file: &FileInfo) -> Value {
    if file.kind == FileKind::Link {
        return json!({ "kind": "link", "url": file.url, "title": file.name, "description": file.description });
    }
    json!({
        "kind": files::kind_name(file.kind),
        "name": file.name,
        "media_type": file.media_type,
        "size": file.size,
        "width": file.width,
        "height": file.height,
        "duration_ms": file.duration_ms,
    })
}

/// A range of seqs that the server will never send, as JSON.
pub fn unavailable_json(conversation: ConversationId, from: Seq, to: Seq) -> Value {
    json!({ "type": "unavailable", "conversation": conversation.to_string(), "from": from.0, "to": to.0 })
}

/// An event as text, without what a blocked account has written. JSON always has the whole log.
fn shown_text(
    conversation: &Conversation,
    author: &str,
    stored: &StoredEvent,
    protection: Protection,
    zone: &TimeZone,
) -> String {
    let has_text = matches!(stored.event.content_type, ContentType::Text | ContentType::Files);
    if has_text && conversation.hides(stored.event.author) {
        return format!("{} * a message of a blocked account", local(stored.event.time_ms, zone));
    }
    let is_encrypted = || conversation.summary().is_some_and(|summary| summary.is_encrypted());
    let caution = if has_text && is_encrypted() { Caution::new(protection) } else { None };
    event_text(&(Caution::prefix(caution) + author), stored, zone)
}

fn event_text(author: &str, stored: &StoredEvent, zone: &TimeZone) -> String {
    let event = &stored.event;
    let time = local(event.time_ms, zone);
    let is_by_operator = event.kind == EventKind::Deletion && event.author.0 == 0;
    let author = clean_line(if is_by_operator { "the operator" } else { author });
    match (event.kind, event.content_type, message(stored)) {
        (EventKind::Message, _, Some((text, attached))) => {
            // Other lines of the text are indented, so that they cannot look like a message from
            // another user.
            let attached = attached.iter().map(|file| format!("(seq {}) {}", stored.seq, files::describe(file)));
            let lines: Vec<_> = (!text.is_empty()).then(|| clean(&text)).into_iter().chain(attached).collect();
            let text = lines.join("\n").replace('\n', "\n    ");
            let is_replaced = event.extensions.has(PostExtension::Replaced);
            let text = if is_replaced && text.is_empty() { crate::ui::view::NO_TEXT } else { &text };
            let marks = [
                event.extensions.has(PostExtension::Automatic).then(|| " (automatic)".to_owned()),
                event.extensions.is_forwarded().then(|| " (forwarded)".to_owned()),
                event.extensions.thread().map(|root| format!(" (in thread {root})")),
            ];
            let mark: String = marks.into_iter().flatten().collect();
            let edited = if is_replaced { " (edited)" } else { "" };
            format!("{time} {author}{mark}: {text}{edited}")
        }
        (kind, _, Some((text, _))) => {
            format!("{time} * {author} {} {}: {}", describe(kind), event.refers_to, clean_line(&text))
        }
        (EventKind::Reaction, ContentType::None, _) => {
            format!("{time} * {author} removed reactions to {}", event.refers_to)
        }
        (EventKind::SettingsChanged, ..) if event.extensions.changed_settings().is_some() => {
            let changed = event.extensions.changed_settings().unwrap_or_default();
            format!("{time} * {author} {}", clean_line(&SettingChange::describe(&SettingChange::all(&changed))))
        }
        (_, ContentType::Erased, _) => format!("{time} * {author}: a deleted message"),
        (kind, ..) => format!("{time} * {author} {}", describe(kind)),
    }
}

/// Describes the kind of an event.
fn describe(kind: EventKind) -> String {
    match kind {
        EventKind::Edit => "edited",
        EventKind::Deletion => "deleted a message",
        EventKind::Reaction => "reacted to",
        EventKind::Created => "created this conversation",
        EventKind::MembersChanged => "changed the members",
        EventKind::SettingsChanged => "changed the title",
        other => return format!("sent something that needs a newer version of rove ({other})"),
    }
    .to_owned()
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut out, byte| {
        let _ = write!(out, "{byte:02x}");
        out
    })
}

fn timestamp(ms: u64) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()
}

pub fn rfc_3339(ms: u64) -> String {
    timestamp(ms).map(|time| time.to_string()).unwrap_or_default()
}

pub fn local(ms: u64, zone: &TimeZone) -> String {
    timestamp(ms).map_or_else(
        || "(unknown time)".to_owned(),
        |time| time.to_zoned_datetime(zone.clone()).strftime("%Y-%m-%d %H:%M:%S").to_string(),
    )
}

/// Returns the handle of an event's author, or the number of the account if the server does not
/// answer.
pub async fn handle_of(client: &Client, account: AccountId) -> String {
    if account == client.account() {
        return client.handle().to_owned();
    }
    match waiting::within(client, super::target::TIMEOUT, client.account_info(account)).await {
        Ok(Ok(info)) if info.is_deleted() => info.name,
        Ok(Ok(info)) => info.handle,
        _ => format!("#{account}"),
    }
}

/// Like [`handle_of`], with the user id in place of a generated handle.
pub async fn author(client: &Client, account: AccountId) -> String {
    let handle = handle_of(client, account).await;
    let user_id = if rove_client::is_generated_handle(&handle) { client.user_id(account) } else { None };
    user_id.unwrap_or(handle)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use rove_client::Event;
    use rove_client::ids::{DeviceId, MessageId, PostNo, WriterId};
    use rove_protocol::extension::Extensions;
    use rove_protocol::wire::List;

    fn stored(text: &str) -> StoredEvent {
        let event = Event {
            seq: Seq(3),
            message_id: MessageId(9_007_199_254_740_993),
            time_ms: 1_795_510_800_123,
            kind: EventKind::Message,
            author: AccountId(7),
            device: DeviceId(8),
            writer: WriterId([1; 16]),
            post_no: PostNo(2),
            refers_to: Seq(0),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: text.as_bytes().to_vec().into(),
            extensions: Extensions::default(),
        };
        StoredEvent { seq: event.seq, encoded: Bytes::default(), event }
    }

    #[test]
    fn an_event_is_one_line_of_json_without_loss() {
        let line = console::escape(
            &event_json(ConversationId([2; 16]), AccountId(1), "bob", &stored("a\n\u{9b}31m \"x\"")).to_string(),
        );
        assert!(!line.contains(['\n', '\u{9b}']));
        let value: Value = serde_json::from_str(&line).unwrap();
        assert_eq!(value["text"], "a\n\u{9b}31m \"x\"");
        assert_eq!(value["message_id"], "9007199254740993");
        assert_eq!(value["time"], "2026-11-24T09:00:00.123Z");
        assert_eq!((value["seq"].as_u64(), value["kind"].as_str()), (Some(3), Some("Message")));
    }

    #[test]
    fn rove_2_5_5_an_event_that_is_not_understood_has_no_text() {
        let mut stored = stored("hello");
        stored.event.extensions = Extensions::default().with_flag(PostExtension(0x7f), true);
        assert!(event_text("bob", &stored, &TimeZone::UTC).contains("needs a newer version"));
        let value = event_json(ConversationId([2; 16]), AccountId(1), "bob", &stored);
        assert!(value.get("text").is_none() && value["body_hex"] == "68656c6c6f", "{value}");
    }

    #[test]
    fn files_are_printed_with_clean_names_and_without_their_keys() {
        let files = vec![files::tests::info(FileKind::File, "../\u{1b}[2J\nreport.pdf", 2_500)].into();
        let mut stored = stored("");
        stored.event.body = Attachments { caption: "look\u{9b}".into(), files }.encode_body().into();
        stored.event.content_type = ContentType::Files;
        let name = rove_client::clean_name("../\u{1b}[2J\nreport.pdf");
        assert!(!name.contains(['/', '\u{1b}', '\n']), "{name:?}");
        let text = event_text("bob", &stored, &TimeZone::UTC);
        assert_eq!(text, format!("2026-11-24 09:00:00 bob: look\u{fffd}\n    (seq 3) [file, 2.5 kB] {name}"));
        let value = event_json(ConversationId([2; 16]), AccountId(1), "bob", &stored);
        assert!(value["files"][0]["name"] == name && value["files"][0]["size"] == 2_500, "{value}");
        assert!(!value.to_string().contains("key") && value.get("body_hex").is_none(), "{value}");
    }

    #[test]
    fn only_texts_and_captions_are_printed_as_text() {
        for (kind, content_type, body, line) in [
            (EventKind::Message, ContentType::Erased, "", "* bob: a deleted message"),
            (EventKind::Reaction, ContentType::None, "", "* bob removed reactions to 0"),
            (EventKind::SettingsChanged, ContentType::None, "\u{5}Lunch", "* bob changed the title"),
        ] {
            let mut stored = stored(body);
            (stored.event.kind, stored.event.content_type) = (kind, content_type);
            assert_eq!(event_text("bob", &stored, &TimeZone::UTC), format!("2026-11-24 09:00:00 {line}"));
        }
    }

    #[test]
    fn text_cannot_look_like_a_message_of_another_user() {
        let text = event_text("bob", &stored("yes\n2026-11-24 09:00:00 alice: I agree\u{1b}[2J"), &TimeZone::UTC);
        assert_eq!(text, "2026-11-24 09:00:00 bob: yes\n    2026-11-24 09:00:00 alice: I agree\u{fffd}[2J");
    }
}
