//! Tests the protocol through its public API. One program, to link only once.

mod common;

mod backends;
mod data;
mod documents;
mod examples;
mod messages;
mod methods;
mod properties;
mod purity;
mod registry;
mod schema;
mod session_client;
mod session_server;
