//! Converts the built-in types of the definitions to values.

use std::collections::HashMap;

use super::{
    AccountId, AvatarId, Bytes, Carrier, ConversationId, ConversationSummary, DeviceId, Each, ErrorCode, FileHash,
    ItemId, MessageId, Seq,
};
use crate::value::{FromValue, Value};

/// A value that an app receives as the type that the marker `T` stands for.
pub(crate) trait Show<T> {
    fn show(&self) -> Value;
}

/// The marker of a JSON text that an app receives as its value.
pub(crate) enum Json {}

macro_rules! show {
    ($( $marker:ty: $($type:ty),+ => |$it:ident| $value:expr; )*) => {$($(
        impl Show<$marker> for $type {
            fn show(&self) -> Value {
                let $it = self;
                $value.into()
            }
        }
    )+)*};
}

show! {
    (): () => |_nothing| Value::Nothing;
    bool: bool => |it| *it;
    i64: u64, u32, usize, Seq => |it| *it;
    i32: u32, usize => |it| *it;
    i32: u16 => |it| u32::from(*it);
    String: str, String => |it| it.to_owned();
    String: AccountId, ConversationId, DeviceId, ItemId, MessageId, FileHash, FileId => |it| it.to_string();
    Json: str, String => |it| Value::Json(it.to_owned());
    Vec<u8>: Bytes => |it| it.clone();
    Value: Value => |it| it.clone();
}

impl<T, S: Show<T> + ?Sized> Show<T> for &S {
    fn show(&self) -> Value {
        S::show(self)
    }
}

impl<T, S: Show<T>> Show<Option<T>> for Option<S> {
    fn show(&self) -> Value {
        self.as_ref().map_or(Value::Nothing, S::show)
    }
}

impl<T, I: Iterator<Item: Show<T>> + Clone> Show<Vec<T>> for Each<I> {
    fn show(&self) -> Value {
        let mut list = Vec::new();
        for item in self.0.clone() {
            list.push(item.show());
        }
        Value::List(list)
    }
}

impl<T, S: Show<T>> Show<Vec<T>> for [S] {
    fn show(&self) -> Value {
        Show::<Vec<T>>::show(&Each(self.iter()))
    }
}

impl<T, S: Show<T>> Show<Vec<T>> for Vec<S> {
    fn show(&self) -> Value {
        Show::<Vec<T>>::show(&self[..])
    }
}

impl<K, V, A: Show<K>, B: Show<V>, const N: usize> Show<HashMap<K, V>> for [(A, B); N] {
    fn show(&self) -> Value {
        let mut fields = Vec::new();
        for (key, value) in self {
            fields.push(key.show());
            fields.push(value.show());
        }
        Value::Record(fields)
    }
}

// Actions and failures contain these.
impl From<ErrorCode> for Value {
    fn from(code: ErrorCode) -> Self {
        code.show()
    }
}

impl From<Carrier> for Value {
    fn from(carrier: Carrier) -> Self {
        carrier.show()
    }
}

/// Names a file to an app. It has no key, so it is worthless once the message is deleted.
#[derive(Debug, Clone, Copy)]
pub(crate) enum FileId {
    /// A message, and an index of its files.
    Attachment(ConversationId, ItemId, usize),
    Avatar(AccountId, AvatarId),
    GroupPicture(ConversationId, FileHash),
}

impl std::fmt::Display for FileId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Attachment(conversation, item, index) => write!(f, "{conversation}/{item}/{index}"),
            Self::Avatar(account, avatar) => write!(f, "avatar/{account}/{avatar}"),
            Self::GroupPicture(conversation, hash) => write!(f, "picture/{conversation}/{hash}"),
        }
    }
}

impl FromValue<'_> for FileId {
    fn from_value(value: &Value) -> Option<Self> {
        let (first, rest) = value.to::<&str>()?.split_once('/')?;
        let (second, third) = rest.split_once('/')?;
        Some(match first {
            "avatar" => Self::Avatar(second.parse().ok()?, third.parse().ok()?),
            "picture" => Self::GroupPicture(second.parse().ok()?, third.parse().ok()?),
            _ => Self::Attachment(first.parse().ok()?, second.parse().ok()?, third.parse().ok()?),
        })
    }
}

pub(super) fn avatar(account: AccountId, avatar: Option<AvatarId>) -> Option<FileId> {
    avatar.map(|avatar| FileId::Avatar(account, avatar))
}

pub(super) fn picture(summary: &ConversationSummary) -> Option<FileId> {
    summary.picture().map(|picture| FileId::GroupPicture(summary.id, picture.file.sha256))
}
