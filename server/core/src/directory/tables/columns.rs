//! Converts the fields of rows to the values of columns and back. This is the format on disk.

use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, DeviceId};

use crate::command::Gate;
use crate::directory::backends::{AppUserRow, HookKind, Scopes};
use crate::directory::rows::{
    AccountState, CodePurpose, Digest, FamilyId, Meta, PushClaim, PushOptions, QuietHours, RestoreRow, StatusRow,
};

/// The value of a column. Values are ordered as in SQLite, so numbers compare as signed ones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    Null,
    Integer(i64),
    Text(String),
    Blob(Vec<u8>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnType {
    Integer,
    Text,
    Blob,
}

#[derive(Debug, Clone, Copy)]
pub struct Column {
    pub name: &'static str,
    pub kind: ColumnType,
    pub may_be_null: bool,
}

/// The values of a row that are not read yet.
pub type Values = std::vec::IntoIter<Value>;

/// A type that fills one or more columns.
pub trait Stored: Sized {
    /// Returns the columns of a field with this name. A type with several columns names them itself.
    fn columns(field: &'static str) -> Vec<Column>;
    fn write(self, values: &mut Vec<Value>);
    /// Returns `None` if the next values are not of this type.
    fn read(values: &mut Values) -> Option<Self>;
}

/// The key of a table with at most one row.
#[derive(Debug, Clone, Copy)]
pub struct One;

/// Stores a type as one kind of [`Value`].
macro_rules! primitive {
    ($($type:ty: $kind:ident),*) => {$(
        impl Stored for $type {
            fn columns(name: &'static str) -> Vec<Column> {
                vec![Column { name, kind: ColumnType::$kind, may_be_null: false }]
            }
            fn write(self, values: &mut Vec<Value>) {
                values.push(Value::$kind(self));
            }
            fn read(values: &mut Values) -> Option<Self> {
                let Value::$kind(value) = values.next()? else { return None };
                Some(value)
            }
        }
    )*};
}

/// Stores a type as another one, with a conversion to it and a checked conversion back.
macro_rules! converted {
    ($($type:ty as $stored:ty: $to:expr, $back:expr;)*) => {$(
        impl Stored for $type {
            fn columns(field: &'static str) -> Vec<Column> {
                <$stored>::columns(field)
            }
            fn write(self, values: &mut Vec<Value>) {
                let to: fn(Self) -> $stored = $to;
                to(self).write(values);
            }
            fn read(values: &mut Values) -> Option<Self> {
                <$stored>::read(values).and_then($back)
            }
        }
    )*};
}

/// Stores an enum as a number.
macro_rules! numbered {
    ($($type:ident { $($variant:ident = $number:literal),* })*) => {
        converted! {$(
            $type as i64:
                |value| match value { $(Self::$variant => $number),* },
                |number| match number { $($number => Some(Self::$variant),)* _ => None };
        )*}
    };
}

/// Stores the fields of a struct in the given order.
macro_rules! fields {
    ($type:ident { $($field:ident),* }) => {
        impl Stored for $type {
            fn columns(_: &'static str) -> Vec<Column> {
                [$(columns_of(stringify!($field), |row: Self| row.$field)),*].concat()
            }
            fn write(self, values: &mut Vec<Value>) {
                $(self.$field.write(values);)*
            }
            fn read(values: &mut Values) -> Option<Self> {
                Some(Self { $($field: Stored::read(values)?),* })
            }
        }
    };
}
pub(super) use fields;

/// Returns the columns of a field. The function only gives the type of the field.
pub(super) fn columns_of<R, F: Stored>(field: &'static str, _: fn(R) -> F) -> Vec<Column> {
    F::columns(field)
}

primitive!(i64: Integer, String: Text, Vec<u8>: Blob);

converted! {
    One as i64: |One| 1, |_| Some(One);
    bool as i64: i64::from, |number| Some(number != 0);
    u16 as i64: i64::from, |number| number.try_into().ok();
    u32 as i64: i64::from, |number| number.try_into().ok();
    u64 as i64: u64::cast_signed, |number| Some(number.cast_unsigned());
    [u8; 32] as Vec<u8>: Vec::from, |bytes| bytes.try_into().ok();
    AccountId as u64: |id| id.0, |number| Some(Self(number));
    DeviceId as u64: |id| id.0, |number| Some(Self(number));
    FamilyId as u64: |id| id.0, |number| Some(Self(number));
    Scopes as u32: |scopes| scopes.0, |bits| Some(Self(bits));
    Digest as [u8; 32]: |digest| digest.0, |bytes| Some(Self(bytes));
    FileHash as [u8; 32]: |hash| hash.0, |bytes| Some(Self(bytes));
}

numbered! {
    AccountState { Active = 0, Suspended = 1, Erased = 2 }
    CodePurpose { Recovery = 1, Reset = 2, Invitation = 3, LogIn = 4, Identity = 5 }
    PushClaim { Sole = 1, Displaced = 2, Shared = 3 }
    HookKind { Events = 1, Check = 2 }
}

fields!(FileRef { sha256, size });
fields!(StatusRow { text, until_ms });
fields!(RestoreRow { restored_ms, backup_ms });
fields!(Meta { applied, state_hash, time_ms, last_account, last_device, last_family, last_gate, apply_version });

/// `T` must have one column.
impl<T: Stored> Stored for Option<T> {
    fn columns(field: &'static str) -> Vec<Column> {
        T::columns(field).into_iter().map(|column| Column { may_be_null: true, ..column }).collect()
    }

    fn write(self, values: &mut Vec<Value>) {
        match self {
            Some(value) => value.write(values),
            None => values.push(Value::Null),
        }
    }

    fn read(values: &mut Values) -> Option<Self> {
        match values.as_slice().first()? {
            Value::Null => values.next().map(|_| None),
            _ => T::read(values).map(Some),
        }
    }
}

impl Stored for PushOptions {
    fn columns(_: &'static str) -> Vec<Column> {
        [bool::columns("preview"), Option::<u16>::columns("quiet_from"), Option::<u16>::columns("quiet_to")].concat()
    }

    fn write(self, values: &mut Vec<Value>) {
        self.preview.write(values);
        self.quiet.map(|quiet| quiet.from).write(values);
        self.quiet.map(|quiet| quiet.to).write(values);
    }

    fn read(values: &mut Values) -> Option<Self> {
        let preview = bool::read(values)?;
        let hours = Option::<u16>::read(values)?.zip(Option::<u16>::read(values)?);
        Some(Self { preview, quiet: hours.map(|(from, to)| QuietHours { from, to }) })
    }
}

impl Stored for Gate {
    fn columns(_: &'static str) -> Vec<Column> {
        [i64::columns("kind"), u64::columns("subject")].concat()
    }

    fn write(self, values: &mut Vec<Value>) {
        let (kind, subject) = match self {
            Self::DeviceRevoked(device) => (1, device.0),
            Self::AccountSuspended(account) => (2, account.0),
            Self::AccountRestored(account) => (3, account.0),
            Self::ApplyVersion(version) => (4, u64::from(version)),
            Self::Leaves { account, has_any } => (5 + i64::from(has_any), account.0),
            Self::Check { backend, is_on } => (7 + i64::from(is_on), backend.0),
        };
        kind.write(values);
        subject.write(values);
    }

    fn read(values: &mut Values) -> Option<Self> {
        Some(match i64::read(values)? {
            1 => Self::DeviceRevoked(Stored::read(values)?),
            2 => Self::AccountSuspended(Stored::read(values)?),
            3 => Self::AccountRestored(Stored::read(values)?),
            4 => Self::ApplyVersion(Stored::read(values)?),
            kind @ (5 | 6) => Self::Leaves { account: Stored::read(values)?, has_any: kind == 6 },
            kind @ (7 | 8) => Self::Check { backend: Stored::read(values)?, is_on: kind == 8 },
            _ => return None,
        })
    }
}

/// The id is a blob, because it may contain NUL.
impl Stored for AppUserRow {
    fn columns(_: &'static str) -> Vec<Column> {
        [AccountId::columns("account"), AccountId::columns("backend"), Vec::<u8>::columns("id")].concat()
    }

    fn write(self, values: &mut Vec<Value>) {
        self.account.write(values);
        self.backend.write(values);
        self.id.into_bytes().write(values);
    }

    fn read(values: &mut Values) -> Option<Self> {
        let account = Stored::read(values)?;
        let backend = Stored::read(values)?;
        Some(Self { account, backend, id: String::from_utf8(Stored::read(values)?).ok()? })
    }
}
