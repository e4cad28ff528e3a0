//! Converts between the types of `rove-client` and those that an app sees.
//!
//! The records and enums are generated from `client-lib/sdk`. This file has the built-in types.

#[path = "../../sdk/source.rs"]
mod source;

use std::collections::HashMap;
use std::hash::Hash;

pub(crate) use rove_client::Bytes;
use rove_client_core::error::Error;
use rove_protocol::message::AvatarId;

pub(crate) use self::source::{Source, entry};
use self::source::{look, mention_of, reason_of};

include!(concat!(env!("OUT_DIR"), "/types.rs"));

/// An app passes and receives JSON as its text.
pub type Json = String;

/// A value that an app receives as a `T`.
pub(crate) trait Show<T> {
    fn show(&self) -> T;
}

/// A value that an app passes as an `A`.
pub(crate) trait Take<'a, A>: Sized {
    fn take(given: &'a A) -> Result<Self, Error>;
}

pub(crate) fn take<'a, A, T: Take<'a, A>>(given: &'a A) -> Result<T, Error> {
    T::take(given)
}

/// Converts the argument `accept` of a call.
pub(crate) fn accepted(accept: Option<app::Risk>) -> Result<Option<Risk>, Error> {
    take(&accept)
}

macro_rules! show {
    ($( $app:ty: $($type:ty),+ => |$it:ident| $value:expr; )*) => {$($(
        impl Show<$app> for $type {
            fn show(&self) -> $app {
                let $it = self;
                $value
            }
        }
    )+)*};
}

show! {
    (): () => |it| *it;
    bool: bool => |it| *it;
    i64: u64, usize => |it| i64::try_from(*it).unwrap_or(i64::MAX);
    i64: u32 => |it| i64::from(*it);
    i64: Seq => |it| it.0.show();
    i32: u32, usize => |it| i32::try_from(*it).unwrap_or(i32::MAX);
    i32: u16 => |it| i32::from(*it);
    String: str, String => |it| it.to_owned();
    String: AccountId, ConversationId, DeviceId, ItemId, MessageId => |it| it.to_string();
    Vec<u8>: Bytes => |it| it.to_vec();
}

macro_rules! take {
    ($( $app:ty: $($type:ty),+ => |$it:ident| $value:expr; )*) => {$($(
        impl<'a> Take<'a, $app> for $type {
            fn take($it: &'a $app) -> Result<Self, Error> {
                $value
            }
        }
    )+)*};
}

take! {
    bool: bool => |it| Ok(*it);
    i64: i64 => |it| Ok(*it);
    i64: u64, u32 => |it| Self::try_from(*it).map_err(|_| invalid(format!("{it} is negative or too large")));
    i64: Seq => |it| match u64::try_from(*it) {
        Ok(seq @ 1..) => Ok(Seq(seq)),
        _ => Err(invalid(format!("{it} is not a position: the first one is 1"))),
    };
    // A negative count is 0. The core refuses the greatest minute.
    i32: usize => |it| Ok(Self::try_from(*it).unwrap_or(0));
    i32: u16 => |it| Ok(Self::try_from(*it).unwrap_or(u16::MAX));
    String: &'a str => |it| Ok(it);
    Vec<u8>: Bytes => |it| Ok(Self::copy_from_slice(it));
    String: AccountId => |it| it.parse().map_err(|_| invalid(format!("\"{it}\" is not the id of an account")));
    String: ConversationId => |it| it.parse().map_err(|_| invalid(format!("\"{it}\" is not the id of a conversation")));
    String: DeviceId => |it| it.parse().map_err(|_| invalid(format!("\"{it}\" is not the id of a device")));
    String: MessageId => |it| it.parse().map_err(|_| invalid("the cursor is not one of a search result".to_owned()));
    String: ItemId => |it| it.parse();
}

fn invalid(reason: String) -> Error {
    Error::InvalidArgument(reason)
}

fn unknown(name: &str) -> Error {
    invalid(format!("an unknown `{name}` cannot be assigned"))
}

impl<'a, A, T: Take<'a, A>> Take<'a, Option<A>> for Option<T> {
    fn take(given: &'a Option<A>) -> Result<Self, Error> {
        given.as_ref().map(T::take).transpose()
    }
}

impl<'a, A, T: Take<'a, A>> Take<'a, Vec<A>> for Vec<T> {
    fn take(given: &'a Vec<A>) -> Result<Self, Error> {
        given.iter().map(T::take).collect()
    }
}

impl<T, S: Show<T> + ?Sized> Show<T> for &S {
    fn show(&self) -> T {
        S::show(self)
    }
}

impl<T, S: Show<T>> Show<Option<T>> for Option<S> {
    fn show(&self) -> Option<T> {
        self.as_ref().map(S::show)
    }
}

impl<T, I: Iterator<Item: Show<T>> + Clone> Show<Vec<T>> for Each<I> {
    fn show(&self) -> Vec<T> {
        self.0.clone().map(|item| item.show()).collect()
    }
}

impl<T, S: Show<T>> Show<Vec<T>> for [S] {
    fn show(&self) -> Vec<T> {
        self.iter().map(S::show).collect()
    }
}

impl<T, S: Show<T>> Show<Vec<T>> for Vec<S> {
    fn show(&self) -> Vec<T> {
        self.as_slice().show()
    }
}

impl<K: Eq + Hash, V, A: Show<K>, B: Show<V>, const N: usize> Show<HashMap<K, V>> for [(A, B); N] {
    fn show(&self) -> HashMap<K, V> {
        self.iter().map(|(key, value)| (key.show(), value.show())).collect()
    }
}

fn avatar(_: AccountId, avatar: Option<AvatarId>) -> Option<String> {
    avatar.map(|avatar| avatar.to_string())
}

fn picture(summary: &ConversationSummary) -> Option<String> {
    summary.picture().map(|picture| picture.file.sha256.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_of_the_registry_has_its_name_and_number() {
        // A new case would break the apps that match all of them.
        let newer = [ErrorCode::WrongEpoch, ErrorCode::NoKeys, ErrorCode::KeysChanged];
        let shown: [app::ErrorCode; 3] = newer.map(|code| code.show());
        assert_eq!(shown, [app::ErrorCode::Unavailable, app::ErrorCode::Forbidden, app::ErrorCode::Forbidden]);
        for (code, name, _) in ErrorCode::ALL.iter().filter(|(code, ..)| !newer.contains(code)) {
            let shown: app::ErrorCode = code.show();
            assert_eq!((format!("{shown:?}").as_str(), shown as u32), (*name, code.0));
        }
        assert_eq!(ErrorCode(0x7777).show(), app::ErrorCode::Unknown);
    }
}
