//! The record in which the devices of an account share their verifications of other accounts.

use bytes::Bytes;

use super::body;
use crate::limits;
use crate::wire::sealed_wire_struct;

sealed_wire_struct! {
    /// The body of [`Method::GetVerifications`](crate::registry::Method::GetVerifications). The
    /// response is [`Verifications`].
    #[derive(Default)]
    pub struct GetVerifications {}
}
body!(GetVerifications);

sealed_wire_struct! {
    /// The response to [`GetVerifications`], from a linearizable read.
    pub struct Verifications {
        /// Rises by 1 with each change; 0 without a record.
        pub version: u64,
        /// Empty without a record.
        pub sealed: Bytes,
    }
}
body!(Verifications, |record| record.sealed.len() <= limits::VAULT);

sealed_wire_struct! {
    /// The body of [`Method::PutVerifications`](crate::registry::Method::PutVerifications). Only a
    /// device with a registered leaf may send it. The response has no body.
    pub struct PutVerifications {
        /// The present version. The new one is higher by 1.
        pub replaces: u64,
        /// At most [`limits::VAULT`] bytes, opaque to the server.
        pub sealed: Bytes,
    }
}
body!(PutVerifications, |put| put.sealed.len() <= limits::VAULT);
