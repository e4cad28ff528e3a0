//! HTTPS to push services: address checks, connections and requests.

mod address;
mod answer;
mod caller;
mod client;
mod connect;
mod documents;
mod tls;

pub(crate) use address::Allowed;
pub(crate) use answer::Answer;
pub use caller::{CallError, Caller, Reply, Traffic};
pub(crate) use client::{Client, Post};
pub(crate) use connect::{Failure, Reach};
pub use documents::{DocumentError, Documents};
pub(crate) use tls::{Http, Roots, RootsError};
