//! The types of events, and the filter with which a backend chooses among them.

use std::str::FromStr;

use rove_protocol::message::Event;
use rove_protocol::registry::{EventKind, PostExtension};
use serde::Serialize;
use utoipa::ToSchema;

/// The kind of an event. `other` covers changes of encryption keys, and kinds of later releases.
// The order is that of the bits of a stored filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventType {
    Message,
    Edit,
    Deletion,
    Reaction,
    ConversationCreated,
    MembersChanged,
    SettingsChanged,
    ConversationDeleted,
    Other,
    Report,
}

const NAMES: [&str; 10] = [
    "message",
    "edit",
    "deletion",
    "reaction",
    "conversation_created",
    "members_changed",
    "settings_changed",
    "conversation_deleted",
    "other",
    "report",
];

impl EventType {
    pub fn of(event: &Event) -> Self {
        match event.kind {
            EventKind::Message => Self::Message,
            EventKind::Edit => Self::Edit,
            EventKind::Deletion => Self::Deletion,
            EventKind::Reaction => Self::Reaction,
            EventKind::Created => Self::ConversationCreated,
            EventKind::MembersChanged if event.extensions.has(PostExtension::ConversationDeleted) => {
                Self::ConversationDeleted
            }
            EventKind::MembersChanged => Self::MembersChanged,
            EventKind::SettingsChanged => Self::SettingsChanged,
            _ => Self::Other,
        }
    }
}

/// The wanted types, as bits. `None` lets all events pass.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EventFilter(pub Option<u32>);

impl EventFilter {
    pub(crate) fn passes(self, kind: EventType) -> bool {
        self.0.is_none_or(|bits| bits & (1 << kind as u32) != 0)
    }

    pub fn names(self) -> Option<Vec<String>> {
        let bits = self.0?;
        let named = NAMES.into_iter().enumerate().filter(|(bit, _)| bits & (1 << bit) != 0);
        Some(named.map(|(_, name)| name.to_owned()).collect())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no type of event {0:?}; give `all`, or some of {all}", all = NAMES.join(","))]
pub struct UnknownType(String);

impl FromStr for EventFilter {
    type Err = UnknownType;

    /// Reads names between commas or spaces. No name means all events.
    fn from_str(text: &str) -> Result<Self, UnknownType> {
        let mut bits = 0;
        let mut wants_all = false;
        for name in text.split(|c: char| c == ',' || c.is_whitespace()).filter(|name| !name.is_empty()) {
            match NAMES.iter().position(|known| known.eq_ignore_ascii_case(&name.replace('-', "_"))) {
                Some(bit) => bits |= 1 << bit,
                None if name.eq_ignore_ascii_case("all") => wants_all = true,
                None => return Err(UnknownType(name.to_owned())),
            }
        }
        Ok(Self((bits != 0 && !wants_all).then_some(bits)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_has_the_names_of_the_json_and_keeps_its_bits() {
        use EventType as Type;
        let all = [
            Type::Message,
            Type::Edit,
            Type::Deletion,
            Type::Reaction,
            Type::ConversationCreated,
            Type::MembersChanged,
            Type::SettingsChanged,
            Type::ConversationDeleted,
            Type::Other,
            Type::Report,
        ];
        for (bit, kind) in all.into_iter().enumerate() {
            let filter: EventFilter = serde_json::to_value(kind).unwrap().as_str().unwrap().parse().unwrap();
            assert_eq!(filter, EventFilter(Some(1 << bit)));
            assert_eq!(all.into_iter().filter(|other| filter.passes(*other)).collect::<Vec<_>>(), [kind]);
        }
        let names = |text: &str| text.parse::<EventFilter>().map(|filter| filter.names().map(|all| all.join(" ")));
        assert_eq!(names(" Report, members-changed,"), Ok(Some("members_changed report".to_owned())));
        assert_eq!([names(""), names("all")], [Ok(None), Ok(None)]);
        assert_eq!(names("messages"), Err(UnknownType("messages".to_owned())));
        assert!(EventFilter(None).passes(Type::Report));
    }
}
