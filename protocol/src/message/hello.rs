//! The start and the end of a session.

use bytes::Bytes;

use super::{body, message};
use crate::ids::{AccountId, DeviceId, NodeId, SessionId};
use crate::limits;
use crate::registry::{ClientState, ErrorCode};
use crate::wire::{List, wire_struct};

wire_struct! {
    /// Authenticates the device. The first frame of a client.
    pub struct Hello {
        pub device: DeviceId,
        /// Exactly [`limits::SECRET`] bytes.
        pub secret: Bytes,
        /// The highest minor version of `rove/1` that the client supports; 0 is the first.
        pub minor: u16,
        pub state: ClientState,
        /// Name and version of the client for logs, at most [`limits::CLIENT_NAME`] bytes.
        pub client: String,
    }
}
message!(Hello, |hello| hello.secret.len() == limits::SECRET && hello.client.len() <= limits::CLIENT_NAME);

wire_struct! {
    /// The limits of a session. They are never below those of an earlier session of the device
    /// (decision "Early data").
    pub struct Limits {
        /// In bytes, type and body.
        pub frame: u32,
        /// In bytes.
        pub body: u32,
        pub conversation_streams: u16,
        pub fetch_streams: u16,
        /// On one conversation stream.
        pub unanswered_posts: u16,
        pub requests: u16,
    }
}

impl Default for Limits {
    #[allow(clippy::cast_possible_truncation, reason = "the limits fit the types of the fields")]
    fn default() -> Self {
        Self {
            frame: limits::FRAME as u32,
            body: limits::BODY as u32,
            conversation_streams: limits::CONVERSATION_STREAMS as u16,
            fetch_streams: limits::FETCH_STREAMS as u16,
            unanswered_posts: limits::UNANSWERED_POSTS as u16,
            requests: limits::REQUESTS_IN_FLIGHT as u16,
        }
    }
}

wire_struct! {
    /// Another node of the cluster.
    pub struct Alternative {
        /// `host:port` of the QUIC endpoint.
        pub address: String,
        /// The operator's name for the node's location; may be empty.
        pub region: String,
    }
}
body!(Alternative);

wire_struct! {
    /// The session is authenticated.
    pub struct Welcome {
        pub session: SessionId,
        pub account: AccountId,
        pub node: NodeId,
        /// The minor version that both sides use.
        pub minor: u16,
        /// In milliseconds of the Unix epoch.
        pub server_time_ms: u64,
        /// Interval of the heartbeats in the foreground, in milliseconds.
        pub heartbeat_ms: u32,
        pub limits: Limits,
        /// Other nodes to use if this one does not answer, the best first.
        pub alternatives: List<Alternative>,
    }
}
message!(Welcome);

wire_struct! {
    /// The node is shutting down. The client opens a session at another node, then closes this one.
    pub struct GoAway {
        pub code: ErrorCode,
        /// How long the session still works, in milliseconds.
        pub deadline_ms: u32,
        /// Other nodes, the best first. If empty, the client keeps this session until it ends.
        pub alternatives: List<Alternative>,
    }
}
message!(GoAway);

wire_struct! {
    /// The app's state changed. `Leaving` makes the device offline before its lease expires.
    pub struct Suspend {
        pub state: ClientState,
    }
}
message!(Suspend);
