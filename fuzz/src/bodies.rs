//! Checks the decoder of bodies that have no frame of their own.

use bytes::Bytes;
use rove_protocol::file::{Attachments, GroupPicture, PostFiles};
use rove_protocol::message::*;

fn check_one<B: Body>(body: &[u8]) {
    if let Ok(value) = B::decode_body(Bytes::copy_from_slice(body)) {
        assert!(body.starts_with(&value.encode_body()));
    }
}

/// A decoded body must encode to the same bytes, except for unknown even extensions, which are
/// skipped.
pub fn check(data: &[u8]) {
    let Some((which, body)) = data.split_first() else { return };
    macro_rules! checks {
        (frames $frames:tt extended $extended:tt bodies { $($body:ident)* } $($rest:tt)*) => {
            [$( check_one::<$body> as fn(&[u8]) ),*]
        };
    }
    let checks = rove_protocol::for_each_message!(checks);
    checks[usize::from(*which) % checks.len()](body);
}
