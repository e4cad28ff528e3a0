//! Brings custom data into the form in which it is stored.
//!
//! The log recognises a repeat by its bytes, and many JSON libraries order keys at random. So keys
//! are sorted, white space is dropped, and strings get one spelling. Numbers keep their digits.
//! Requests may be repeated after an upgrade, so this form never changes.

use std::collections::BTreeMap;

use rove_protocol::limits;
use rove_protocol::message::{CustomData, DataError, Field};
use serde_json::value::RawValue;

use crate::http::error::ApiError;

/// Returns the data of a message.
pub(super) fn of_message(data_type: Option<String>, data: Option<&RawValue>) -> Result<Option<CustomData>, ApiError> {
    match (data_type, data) {
        (None, None) => Ok(None),
        (None, Some(_)) => Err(ApiError::invalid("data_type: a message with data needs a type")),
        (Some(_), None) => Err(ApiError::invalid("data: a message with a data_type needs data, such as {}")),
        (Some(data_type), Some(data)) => CustomData::new(data_type, stored(data)?).checked().map(Some).map_err(invalid),
    }
}

/// Returns the change that sets the data of a group. `null` removes it.
pub(in crate::http) fn of_group(data: &RawValue) -> Result<Field, ApiError> {
    Field::of_data(Some(stored(data)?).filter(|json| json != "null").as_deref()).map_err(invalid)
}

fn invalid(error: DataError) -> ApiError {
    ApiError::invalid(format!("{}: {error}", if error == DataError::Type { "data_type" } else { "data" }))
}

fn stored(data: &RawValue) -> Result<String, ApiError> {
    canonical(data, limits::DATA_DEPTH).ok_or_else(|| invalid(DataError::NotJson))
}

/// Returns `None` for more than `levels` of arrays and objects, or for half of a surrogate pair.
fn canonical(value: &RawValue, levels: usize) -> Option<String> {
    let json = value.get();
    Some(match json.bytes().next()? {
        b'{' => {
            let inner = levels.checked_sub(1)?;
            let entries: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
            let entries = entries
                .iter()
                .map(|(key, value)| Some(format!("{}:{}", serde_json::to_string(key).ok()?, canonical(value, inner)?)));
            format!("{{{}}}", entries.collect::<Option<Vec<_>>>()?.join(","))
        }
        b'[' => {
            let inner = levels.checked_sub(1)?;
            let items: Vec<&RawValue> = serde_json::from_str(json).ok()?;
            format!("[{}]", items.iter().map(|item| canonical(item, inner)).collect::<Option<Vec<_>>>()?.join(","))
        }
        b'"' => serde_json::to_string(&serde_json::from_str::<String>(json).ok()?).ok()?,
        _ => json.to_owned(),
    })
}
