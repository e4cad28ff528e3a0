//! Settings and preferences as JSON. A field that this version cannot read has the key
//! `unknown_ID`, and its bytes in base64url.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_protocol::file::GroupPicture;
use rove_protocol::message::{
    Body as _, Created, Event, Field, JoinLink, MemberChange, MembersChanged, Notify, SettingsChanged,
};
use rove_protocol::registry::{EventKind, Preference, Role, Setting};
use rove_protocol::wire::{Reader, Wire as _};
use serde_json::{Value, json};

pub type Fields = BTreeMap<String, Value>;

/// Returns the members and the settings that an event changes.
pub fn changes(event: &Event) -> Option<(Vec<MemberChange>, Vec<Field>)> {
    let title = |title: &str| Vec::from_iter((!title.is_empty()).then(|| Setting::Title.to_text(title)));
    let body = event.body.clone();
    Some(match (event.kind, event.extensions.changed_settings()) {
        (EventKind::Created, _) => {
            Created::decode_body(body).ok().map(|it| (it.members.into_vec(), title(&it.title)))?
        }
        (EventKind::MembersChanged, _) => (MembersChanged::decode_body(body).ok()?.changes.into_vec(), Vec::new()),
        (EventKind::SettingsChanged, Some(changed)) => (Vec::new(), changed.fields.into_vec()),
        (EventKind::SettingsChanged, None) => (Vec::new(), title(&SettingsChanged::decode_body(body).ok()?.title)),
        _ => return None,
    })
}

/// Describes settings, or their changes. A change back to the default is `null`.
pub fn settings(fields: impl IntoIterator<Item = Field>) -> Fields {
    described(fields, setting)
}

pub fn preferences(fields: impl IntoIterator<Item = Field>) -> Fields {
    described(fields, preference)
}

/// The name of a known field, and its value if that can be read.
type Known = Option<(&'static str, Option<Value>)>;

fn described(fields: impl IntoIterator<Item = Field>, read: fn(&Field) -> Known) -> Fields {
    let mut all = Fields::new();
    for field in fields {
        let (name, value) = match read(&field) {
            Some((name, _)) if field.value.is_empty() => (name.to_owned(), Value::Null),
            Some((name, Some(value))) => (name.to_owned(), value),
            _ => (format!("unknown_{}", field.id), URL_SAFE_NO_PAD.encode(&field.value).into()),
        };
        match (all.entry(name).or_default(), value) {
            // One event can pin several messages.
            (Value::Array(earlier), Value::Array(more)) => earlier.extend(more),
            (earlier, value) => *earlier = value,
        }
    }
    all
}

fn setting(Field { id, value }: &Field) -> Known {
    let text = || std::str::from_utf8(value).ok().map(Value::from);
    let role = || Role::from_bytes(value).map(|role| role.to_string().into());
    let seqs = || {
        let mut reader = Reader::new(value.clone());
        std::iter::from_fn(|| u64::take(&mut reader).ok()).collect::<Value>()
    };
    let picture = |GroupPicture { file, key }| json!({ "sha256": file.sha256.to_string(), "sealed_size": file.size, "key": URL_SAFE_NO_PAD.encode(key.0) });
    // With the secret, each reader of an export could join the group.
    let link = |JoinLink { until_ms, max_uses, used, approval, .. }| json!({ "until_ms": until_ms, "max_uses": max_uses, "used": used, "approval": approval });
    Some(match Setting(*id) {
        Setting::Title => ("title", text()),
        Setting::Topic => ("topic", text()),
        Setting::Key => ("key", text()),
        Setting::Handover => ("handover", u64::from_bytes(value).map(Value::from)),
        Setting::Preserve => ("preserve", bool::from_bytes(value).map(Value::from)),
        Setting::Picture => ("picture", GroupPicture::decode_body(value.clone()).ok().map(picture)),
        Setting::MayPost => ("may_post", role()),
        Setting::MayAdd => ("may_add", role()),
        Setting::MayEdit => ("may_edit", role()),
        Setting::MayMentionAll => ("may_mention_all", role()),
        Setting::Pin => ("pins", Some(seqs())),
        Setting::Unpin => ("unpins", Some(seqs())),
        Setting::Link => ("link", JoinLink::decode_body(value.clone()).ok().map(link)),
        Setting::Keep => ("keep_s", u64::from_bytes(value).map(Value::from)),
        Setting::History => ("shares_history", bool::from_bytes(value).map(Value::from)),
        Setting::Open => ("open", bool::from_bytes(value).map(Value::from)),
        Setting::Data => ("data", serde_json::from_slice(value).ok()),
        Setting::Encrypted => ("encrypted", bool::from_bytes(value).map(Value::from)),
        _ => return None,
    })
}

fn preference(Field { id, value }: &Field) -> Known {
    let notify = |Notify { level, until_ms }| json!({ "level": level.to_string(), "until_ms": until_ms });
    Some(match Preference(*id) {
        Preference::Notify => ("notify", Notify::decode_body(value.clone()).ok().map(notify)),
        Preference::Archived => ("archived_at", u64::from_bytes(value).map(Value::from)),
        Preference::Favourite => ("favourite", bool::from_bytes(value).map(Value::from)),
        Preference::MarkedUnread => ("marked_unread", bool::from_bytes(value).map(Value::from)),
        _ => return None,
    })
}
