//! HTTPS to push services: address checks, connections and requests.

mod address;
mod answer;
mod client;
mod connect;
mod documents;
mod tls;

pub(crate) use address::Allowed;
pub(crate) use answer::Answer;
pub(crate) use client::{Client, Post};
pub(crate) use connect::{Connector, Failure, Reach};
pub use documents::{DocumentError, Documents};
pub(crate) use tls::{Http, Roots, RootsError};
