//! The requests by their types, derived from the rows in `registry/methods.rs`.

use bytes::Bytes;

#[allow(clippy::wildcard_imports, reason = "the rows name most bodies")]
use super::*;
use crate::error::DecodeError;
use crate::registry::Method;
use crate::wire::{Reader, Wire};

/// The body of the requests of one method.
pub trait RequestBody: Body {
    const METHOD: Method;

    /// The body of the response, or `()`.
    type Result: Body;
}

impl Wire for () {
    fn put(&self, _: &mut Vec<u8>) {}

    fn take(_: &mut Reader) -> Result<Self, DecodeError> {
        Ok(())
    }
}

/// The result of a method that has none. The receiver does not look at the response's body.
impl Body for () {
    fn encode_body(&self) -> Vec<u8> {
        Vec::new()
    }

    fn decode_body(_: Bytes) -> Result<Self, DecodeError> {
        Ok(())
    }
}

macro_rules! request_body {
    ($name:ident ($body:ident) -> $result:ty) => {
        impl RequestBody for $body {
            const METHOD: Method = Method::$name;
            type Result = $result;
        }
    };
    ($name:ident [$shared:ident] -> $result:ty) => {
        #[doc = concat!("The body of [`Method::", stringify!($name), "`].")]
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name(pub $shared);

        impl Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                self.0.put(out);
            }

            fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
                $shared::take(reader).map(Self)
            }
        }

        impl Body for $name {
            fn check(&self) -> Result<(), DecodeError> {
                self.0.check()
            }
        }

        request_body!($name ($name) -> $result);
    };
}

/// Returns the type of a row's request.
macro_rules! body_of {
    ($name:ident ($body:ident)) => {
        $body
    };
    ($name:ident [$shared:ident]) => {
        $name
    };
}

macro_rules! calls {
    ($( $(#[doc = $doc:literal])+ $name:ident = $number:literal $body:tt -> $result:tt $details:tt )*) => {
        $( request_body!($name $body -> $result); )*

        /// A decoded request. It is exhaustive, so that a server cannot forget a new method.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum MethodCall {
            $( $(#[doc = $doc])+ $name(body_of!($name $body)), )*
        }

        impl MethodCall {
            /// Decodes the body of a request. Returns `None` if the method is unknown.
            pub fn decode(method: Method, body: Bytes) -> Result<Option<Self>, DecodeError> {
                Ok(Some(match method {
                    $( Method::$name => Self::$name(Body::decode_body(body)?), )*
                    _ => return Ok(None),
                }))
            }
        }
    };
}

crate::for_each_method!(calls);
