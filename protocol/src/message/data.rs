//! Data of an app: on messages, on groups, and in signals.
//!
//! Servers store it without a check, so each reader checks it. Invalid data counts as absent.

use bytes::Bytes;

use super::{Body as _, Event, Field, Message, Settings, body};
use crate::error::DecodeError;
use crate::extension::Extensions;
use crate::ids::{AccountId, ConversationId};
use crate::json;
use crate::limits;
use crate::registry::{EventKind, FrameType, PostExtension, Setting};
use crate::wire::{Wire, sealed_wire_struct};

/// The reason why data is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DataError {
    #[error("the type of the data must have 1 to {} bytes, and no control character", limits::DATA_TYPE)]
    Type,
    #[error("the data has {bytes} bytes, and the limit is {limit}")]
    TooLarge { bytes: usize, limit: usize },
    #[error("the data must be JSON, nested at most {} levels deep, with numbers below 1e308", limits::DATA_DEPTH)]
    NotJson,
}

sealed_wire_struct! {
    /// [`PostExtension::Data`]: what an app shows in place of the text, such as a card.
    pub struct CustomData {
        /// The app's name for this sort of data, at most [`limits::DATA_TYPE`] bytes.
        pub data_type: String,
        /// At most [`limits::DATA`] bytes.
        pub json: String,
    }
}
body!(CustomData);

impl CustomData {
    /// Returns the data, if readers accept it.
    pub fn checked(self) -> Result<Self, DataError> {
        check_type(&self.data_type)?;
        check_json(&self.json, limits::DATA).map(|()| self)
    }
}

impl Extensions {
    /// Returns the data of a message or an edit. Invalid data counts as none.
    pub fn data(&self) -> Option<CustomData> {
        CustomData::decode_body(self.get(PostExtension::Data.0)?.clone()).ok()?.checked().ok()
    }

    #[must_use]
    pub fn with_data(self, data: Option<&CustomData>) -> Self {
        self.replaced(PostExtension::Data, data.map(Wire::to_bytes))
    }
}

impl Settings {
    /// Returns the JSON of a group. Invalid data counts as none.
    pub fn data(&self) -> Option<&str> {
        let json = std::str::from_utf8(self.get(Setting::Data)?).ok()?;
        check_json(json, limits::OTHER_SETTINGS_BYTES).ok().map(|()| json)
    }
}

impl Event {
    /// Returns whether the event changes only the data of its group. Apps show no line for it.
    pub fn changes_only_data(&self) -> bool {
        let is_data = |changed: Settings| {
            !changed.fields.is_empty() && changed.fields.iter().all(|field| field.id == Setting::Data.0)
        };
        self.kind == EventKind::SettingsChanged && self.extensions.changed_settings().is_some_and(is_data)
    }
}

impl Field {
    /// Returns the change that sets the JSON of a group, or removes it.
    pub fn of_data(json: Option<&str>) -> Result<Self, DataError> {
        let Some(json) = json else { return Ok(Setting::Data.to_default()) };
        check_json(json, limits::OTHER_SETTINGS_BYTES).map(|()| Setting::Data.to_text(json))
    }
}

sealed_wire_struct! {
    /// Data for the members who are online, such as a position. It is never stored or encrypted.
    pub struct Signal {
        pub conversation: ConversationId,
        /// 0 if a client sends it: the server fills in the account.
        pub account: AccountId,
        /// The app's name for this sort of signal, at most [`limits::DATA_TYPE`] bytes.
        pub data_type: String,
        /// At most [`limits::SIGNAL`] bytes.
        pub json: String,
    }
}
body!(Signal);

impl Message for Signal {
    const TYPE: FrameType = FrameType::Signal;

    /// Skips an invalid signal (ROVE-15.1-1).
    fn receive<T>(body: Bytes, variant: impl FnOnce(Self) -> T) -> Result<Option<T>, DecodeError> {
        Ok(Self::decode_body(body).ok().and_then(|signal| signal.checked().ok()).map(variant))
    }
}

impl Signal {
    /// Returns the signal, if receivers accept it.
    pub fn checked(self) -> Result<Self, DataError> {
        check_type(&self.data_type)?;
        check_json(&self.json, limits::SIGNAL).map(|()| self)
    }
}

fn check_type(data_type: &str) -> Result<(), DataError> {
    let is_valid = (1..=limits::DATA_TYPE).contains(&data_type.len()) && !data_type.contains(char::is_control);
    is_valid.then_some(()).ok_or(DataError::Type)
}

fn check_json(json: &str, limit: usize) -> Result<(), DataError> {
    if json.len() > limit {
        return Err(DataError::TooLarge { bytes: json.len(), limit });
    }
    json::is_valid(json, limits::DATA_DEPTH).then_some(()).ok_or(DataError::NotJson)
}
