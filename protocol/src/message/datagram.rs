//! Messages that may be lost: heartbeats, presence and typing. A datagram may contain several.

use bytes::Bytes;

use super::{Body as _, Message as _, body, message};
use crate::extension::Extensions;
use crate::frame::put_frame;
use crate::ids::{AccountId, ConversationId};
use crate::limits;
use crate::registry::{HeartbeatExtension, PresenceStatus};
use crate::wire::{List, Reader, Wire as _, wire_struct};

wire_struct! {
    /// Keeps the device online. Sent in the foreground every
    /// [`heartbeat_ms`](crate::message::Welcome).
    pub struct Heartbeat {
        pub number: u64,
        /// The newest inbox version that the client has seen.
        pub inbox_version: u64,
        /// The last presence version before the first missing datagram of presence.
        pub presence_version: u64,
    }
}
message!(Heartbeat);

impl Heartbeat {
    /// Encodes the frame with [`HeartbeatExtension::Quiet`].
    pub fn to_quiet_frame(&self) -> Vec<u8> {
        let mut body = self.encode_body();
        let mut frame = Vec::new();
        Extensions::default().with(HeartbeatExtension::Quiet.0, Bytes::new()).put(&mut body);
        put_frame(Self::TYPE, &body, &mut frame);
        frame
    }

    /// Returns whether the body of a heartbeat has [`HeartbeatExtension::Quiet`].
    pub fn is_quiet(body: Bytes) -> bool {
        let mut reader = Reader::new(body);
        let extensions = Self::take(&mut reader).and_then(|_| Extensions::take_rest(reader));
        extensions.is_ok_and(|extensions| extensions.get(HeartbeatExtension::Quiet.0).is_some())
    }
}

wire_struct! {
    /// Acknowledges a heartbeat. If the heartbeat named an older presence version, a datagram was
    /// lost, and the server sends the changes since that version again.
    pub struct HeartbeatAck {
        pub number: u64,
        pub inbox_version: u64,
        pub presence_version: u64,
    }
}
message!(HeartbeatAck);

wire_struct! {
    /// The presence of one account. The highest (incarnation, version) wins, in any order of
    /// arrival.
    pub struct PresenceItem {
        pub account: AccountId,
        pub status: PresenceStatus,
        /// Rises with each start of the server.
        pub incarnation: u64,
        /// Rises with each change of this account's presence.
        pub version: u64,
        /// In milliseconds of the Unix epoch; 0 if unknown or online now.
        pub last_seen_ms: u64,
    }
}
body!(PresenceItem);

wire_struct! {
    /// The presence of watched accounts. The first frame of each datagram of presence has no items.
    /// It names the version that the datagram continues.
    pub struct Presence {
        pub items: List<PresenceItem>,
        /// The version of this datagram. Without items: the version of the previous datagram.
        pub version: u64,
    }
}
message!(Presence, |presence| presence.items.len() <= limits::WATCHED_ACCOUNTS);

wire_struct! {
    /// A member started or stopped typing. Expires after six seconds.
    pub struct Typing {
        pub conversation: ConversationId,
        /// 0 if a client sends it: the server fills in the account.
        pub account: AccountId,
        pub typing: bool,
    }
}
message!(Typing);
