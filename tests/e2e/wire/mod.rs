//! The protocol and the HTTP API, as the specification describes them.

mod bad_input;
mod carriers;
mod conformance;
mod http;
mod http_examples;
mod packets;
mod spec;
