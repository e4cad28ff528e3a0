//! Requests to a server: the HTTP API, downloads, timeouts and retries.

pub mod download;
pub mod event_stream;
pub mod http;
pub mod link_delay;
pub mod push;
pub mod reconnect;
