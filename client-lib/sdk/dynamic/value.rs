//! The arguments and results of calls by name. `rove-wasm` and `rove-c` each have an encoding.

use std::borrow::Cow;

use bytes::Bytes;
use rove_client_core::messages::timeline::ItemId;
use rove_protocol::file::FileHash;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, Seq};

/// The greatest integer that JavaScript has exactly.
pub(crate) const MAX_NUMBER: u64 = (1 << 53) - 1;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    Nothing,
    Boolean(bool),
    Number(u64),
    Text(Cow<'static, str>),
    Bytes(Bytes),
    List(Vec<Value>),
    /// Names and values, in turn.
    Record(Vec<Value>),
    /// Only in an output: valid JSON, which the app receives as its value.
    Json(String),
}

/// Creates a record. Fields without a value are left out.
macro_rules! record {
    ($($name:literal: $value:expr),* $(,)?) => {{
        let mut fields = Vec::new();
        $( $crate::value::add(&mut fields, $name, $value); )*
        $crate::value::Value::Record(fields)
    }};
}
pub(crate) use record;

pub(crate) fn add(fields: &mut Vec<Value>, name: &'static str, value: impl Into<Value>) {
    match value.into() {
        Value::Nothing => {}
        value => fields.extend([name.into(), value]),
    }
}

/// A record under construction. One string has all names, because that needs the least code.
pub(crate) struct Fields {
    /// The names of the next fields, each followed by a space.
    names: &'static str,
    fields: Vec<Value>,
}

impl Fields {
    pub(crate) fn new(names: &'static str) -> Self {
        Self { names, fields: Vec::new() }
    }

    pub(crate) fn add(&mut self, value: Value) {
        let (name, rest) = self.names.split_once(' ').unwrap_or_default();
        self.names = rest;
        add(&mut self.fields, name, value);
    }
}

pub(crate) fn list<T: Into<Value>>(items: impl IntoIterator<Item = T>) -> Value {
    let mut list = Vec::new();
    for item in items {
        list.push(item.into());
    }
    Value::List(list)
}

impl Value {
    /// Returns a field of a record, or `Nothing`.
    pub(crate) fn field(&self, name: &str) -> &Self {
        let fields = if let Self::Record(fields) = self { &fields[..] } else { &[] };
        let found = fields.chunks_exact(2).find(|field| field[0].to::<&str>() == Some(name));
        found.map_or(&Self::Nothing, |field| &field[1])
    }

    /// Returns a field that is false if it is absent.
    pub(crate) fn flag(&self, name: &str) -> bool {
        matches!(self.field(name), Self::Boolean(true))
    }

    pub(crate) fn to<'a, T: FromValue<'a>>(&'a self) -> Option<T> {
        T::from_value(self)
    }
}

/// A type that an input can contain.
pub(crate) trait FromValue<'a>: Sized {
    fn from_value(value: &'a Value) -> Option<Self>;
}

macro_rules! from_value {
    ($( $type:ty: $pattern:pat => $result:expr; )*) => {$(
        impl<'a> FromValue<'a> for $type {
            fn from_value(value: &'a Value) -> Option<Self> {
                if let $pattern = value { $result } else { None }
            }
        }
    )*};
}

from_value! {
    bool: Value::Boolean(flag) => Some(*flag);
    u64: Value::Number(number) => Some(*number);
    u32: Value::Number(number) => (*number).try_into().ok();
    u16: Value::Number(number) => (*number).try_into().ok();
    usize: Value::Number(number) => Some((*number).try_into().unwrap_or(usize::MAX));
    // A position. The first one is 1.
    Seq: Value::Number(number @ 1..) => Some(Seq(*number));
    &'a str: Value::Text(text) => Some(text);
    String: Value::Text(text) => Some(text.as_ref().to_owned());
    AccountId: Value::Text(text) => text.parse().ok();
    ConversationId: Value::Text(text) => text.parse().ok();
    DeviceId: Value::Text(text) => text.parse().ok();
    MessageId: Value::Text(text) => text.parse().ok();
    ItemId: Value::Text(text) => text.parse().ok();
    FileHash: Value::Text(text) => text.parse().ok();
    Bytes: Value::Bytes(bytes) => Some(bytes.clone());
    [u8; 16]: Value::Bytes(bytes) => bytes[..].try_into().ok();
    [u8; 32]: Value::Bytes(bytes) => bytes[..].try_into().ok();
    &'a [Value]: Value::List(parts) => Some(parts);
}

impl<'a, T: FromValue<'a>> FromValue<'a> for Option<T> {
    fn from_value(value: &'a Value) -> Option<Self> {
        if matches!(value, Value::Nothing) { Some(None) } else { value.to().map(Some) }
    }
}

impl<'a, T: FromValue<'a>> FromValue<'a> for Vec<T> {
    fn from_value(value: &'a Value) -> Option<Self> {
        let mut items = Self::new();
        for item in value.to::<&[Value]>()? {
            items.push(item.to()?);
        }
        Some(items)
    }
}

macro_rules! into_value {
    ($( $type:ty: $name:pat => $value:expr; )*) => {$(
        impl From<$type> for Value {
            fn from($name: $type) -> Self {
                $value
            }
        }
    )*};
}

into_value! {
    (): () => Self::Nothing;
    bool: is_true => Self::Boolean(is_true);
    u64: number => Self::Number(number);
    u32: number => Self::Number(number.into());
    usize: number => Self::Number(number as u64);
    Seq: seq => Self::Number(seq.0);
    &'static str: text => Self::Text(text.into());
    String: text => Self::Text(text.into());
    &String: text => text.clone().into();
    AccountId: id => id.to_string().into();
    ConversationId: id => id.to_string().into();
    DeviceId: id => id.to_string().into();
    ItemId: id => id.to_string().into();
    FileHash: hash => hash.to_string().into();
    Bytes: bytes => Self::Bytes(bytes);
    Fields: record => Self::Record(record.fields);
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Nothing, Into::into)
    }
}
