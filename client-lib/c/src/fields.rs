//! Refuses arguments that a call does not have. No compiler checks a program's JSON, and without a
//! misspelt `keepSeconds` a message would never disappear.

use rove_client::Error;

use crate::failure::Result;
use crate::value::Value;

/// The name of each call, and the paths of its arguments, such as `files` and `files.path`.
pub(crate) type FieldTable = &'static [(&'static str, &'static [&'static str])];

pub(crate) fn of_call(table: FieldTable, name: &str) -> Option<&'static [&'static str]> {
    table.iter().find(|(call, _)| *call == name).map(|(_, fields)| *fields)
}

/// Fails if `given` has a field that is not among the paths of `known`.
pub(crate) fn check(given: &Value, known: &[&str]) -> Result<()> {
    match given {
        Value::List(items) => items.iter().try_for_each(|item| check(item, known)),
        Value::Record(fields) => fields.chunks_exact(2).try_for_each(|field| check_field(&field[0], &field[1], known)),
        _ => Ok(()),
    }
}

fn check_field(name: &Value, value: &Value, known: &[&str]) -> Result<()> {
    let name: &str = name.to().unwrap_or_default();
    if name.contains('.') || !known.contains(&name) {
        let names: Vec<&str> = known.iter().copied().filter(|path| !path.contains('.')).collect();
        let expected = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        return Err(Error::InvalidArgument(format!("there is no field `{name}`; expected: {expected}")).into());
    }
    let inner: Vec<&str> = known.iter().filter_map(|path| path.strip_prefix(name)?.strip_prefix('.')).collect();
    // The app chooses the keys of a map.
    if inner.is_empty() { Ok(()) } else { check(value, &inner) }
}
