//! The messages, and which stream carries them in which direction.
//!
//! The enums at the end of this module list them: `ControlUp` has the messages from client to
//! server on the control stream, `ControlDown` those from server to client.

mod browse;
mod call;
mod commit;
mod conversation;
mod data;
mod datagram;
mod delivery;
mod erasures;
mod event;
mod external_ids;
mod fetch;
mod file_limits;
mod find_people;
mod hello;
mod inbox;
mod keys;
mod people;
mod pins;
mod policy;
mod post;
mod profile;
mod push;
mod request;
mod restore;
mod search;
mod settings;
mod streamed;
mod team;
mod thread;
mod vault;
mod verifications;

use bytes::Bytes;

use crate::error::DecodeError;
use crate::extension::Extensions;
use crate::frame::RawFrame;
use crate::registry::FrameType;
use crate::wire::{FIELD_BYTES, Reader, Wire, prefix_length};

pub use browse::*;
pub use call::*;
pub use commit::*;
pub use conversation::*;
pub use data::*;
pub use datagram::*;
pub use delivery::*;
pub use erasures::*;
pub use event::*;
pub use external_ids::*;
pub use fetch::*;
pub use file_limits::*;
pub use find_people::*;
pub use hello::*;
pub use inbox::*;
pub use keys::*;
pub use people::*;
pub use pins::*;
pub use policy::*;
pub use post::*;
pub use profile::*;
pub use push::*;
pub use request::*;
pub use restore::*;
pub use search::*;
pub use settings::*;
pub use streamed::*;
pub use team::*;
pub use thread::*;
pub use vault::*;
pub use verifications::*;

/// Calls a macro with the names of all messages and their parts, for tests, fuzzing and benchmarks.
/// The bodies of requests come from the rows of their methods. Add other new messages here; a test
/// compares the list with the specification.
#[macro_export]
macro_rules! for_each_message {
    ($call:ident) => {
        $crate::for_each_method! { $crate::for_each_message, $call }
    };
    ($call:ident $(
        $(#[doc = $doc:literal])+
        $name:ident = $number:literal $(($request:ident))? $([$shared:ident])? -> $result:tt $details:tt
    )+) => {
        $call! {
            // Bodies of frames.
            frames {
                Hello Welcome Request Response GoAway Suspend Closed InboxOpen InboxSynced
                Opened Confirm Confirmed Fence Unavailable Posted Refused Mark Receipt Fetch Page
                Heartbeat HeartbeatAck Presence Typing ProfilesChanged FetchRelated Signal
                WatchStreamed StopStreamed StreamedList StreamedText Pins
            }
            // Bodies of frames that keep unknown extensions.
            extended { Event Post InboxLine Open }
            // Bodies of requests, responses, events and extensions.
            bodies {
                $($($request)?)*
                ConversationInfo Accounts PushRegistered Created MembersChanged SettingsChanged Unread
                LastMessage Preferences Notify KnownEvent LineStanding Profiles Settings JoinLink Joined Asking
                ThreadState LinkPreview Threads FoundPeople JournalHead Erasures PostFiles Attachments
                GroupPicture Restore DeviceTimes Tokens SearchPage CustomData AccountKeys ClaimedKeys Roster
                Commit CommitInfo CommitRecord FoundCommit FoundWelcome Plaintext Vault ArchivePart
                Verifications Browse PeoplePage GroupsPage Team
            }
            // Items of lists.
            items {
                Alternative KeyPin PartitionCursor MemberChange MemberInfo AccountRef HandleRef
                FoundPerson Delivered EventCopy JournalCursor JournalPage Erasure
                AccountInfo PresenceItem UnreadMention Field EventRef Profile FileRef FileInfo ThreadInfo
                SearchHit KeyPackage LeafInfo DeviceRef ClaimedKey StreamedInfo UserRef
                OpenGroup DefaultGroup SignUpLinkInfo
            }
            // Fields that are structs. They have no extensions.
            plain { Limits QuietHours Status }
        }
    };
}

/// The body of a frame, a request or a response: fields, then extensions.
pub trait Body: Wire {
    /// Encodes the fields, without extensions.
    fn encode_body(&self) -> Vec<u8> {
        let mut body = Vec::with_capacity(FIELD_BYTES);
        self.put(&mut body);
        body
    }

    /// Decodes the fields, and checks their limits. Skips unknown extensions, but rejects critical
    /// ones.
    fn decode_body(body: Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(body);
        let value = Self::take(&mut reader)?;
        Extensions::take_rest(reader)?.refuse_critical(&[])?;
        value.check()?;
        Ok(value)
    }

    /// Checks the limits of single fields.
    fn check(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

/// A body with its own frame type.
pub trait Message: Body {
    const TYPE: FrameType;

    /// Decodes the body of a received frame into a `variant` of its stream's enum. Returns `None` if
    /// the receiver must skip the frame.
    fn receive<T>(body: Bytes, variant: impl FnOnce(Self) -> T) -> Result<Option<T>, DecodeError> {
        Self::decode_body(body).map(|message| Some(variant(message)))
    }

    fn put_frame(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.reserve(FIELD_BYTES);
        Self::TYPE.put(out);
        self.put(out);
        prefix_length(out, start);
    }

    fn to_frame(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.put_frame(&mut out);
        out
    }
}

pub(crate) fn within(holds: bool) -> Result<(), DecodeError> {
    if holds { Ok(()) } else { Err(DecodeError::OutOfRange) }
}

/// Skips a frame of an unknown even type. Any other frame that the stream does not carry is an
/// error, except the five that ROVE-2.4-3 names.
fn not_carried(frame_type: FrameType) -> Result<(), DecodeError> {
    const SKIPPED: [FrameType; 5] = [
        FrameType::Signal,
        FrameType::WatchStreamed,
        FrameType::StopStreamed,
        FrameType::StreamedList,
        FrameType::StreamedText,
    ];
    if frame_type.name().is_some() && !SKIPPED.contains(&frame_type) {
        Err(DecodeError::FrameUnexpected(frame_type))
    } else if frame_type.0 % 2 == 1 {
        Err(DecodeError::UnknownFrame(frame_type))
    } else {
        Ok(())
    }
}

macro_rules! carried {
    ($(#[$meta:meta])* $name:ident { $($message:ident),* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $name {
            $( #[doc = concat!("See [`", stringify!($message), "`].")] $message($message), )*
        }

        impl $name {
            /// Decodes a frame. Returns `None` if the receiver must skip it.
            pub fn decode(frame: RawFrame) -> Result<Option<Self>, DecodeError> {
                $( if frame.frame_type == <$message as Message>::TYPE {
                    return <$message as Message>::receive(frame.body, Self::$message);
                } )*
                not_carried(frame.frame_type).map(|()| None)
            }

            pub fn frame_type(&self) -> FrameType {
                match self { $( Self::$message(_) => <$message as Message>::TYPE, )* }
            }

            pub fn put_frame(&self, out: &mut Vec<u8>) {
                match self { $( Self::$message(message) => message.put_frame(out), )* }
            }
        }

        $( impl From<$message> for $name {
            fn from(message: $message) -> Self {
                Self::$message(message)
            }
        } )*
    };
}

carried! {
    ControlUp { Hello, Request, Suspend }
}
carried! {
    ControlDown { Welcome, Response, GoAway, ProfilesChanged, Pins, Closed }
}
carried! {
    InboxUp { InboxOpen }
}
carried! {
    InboxDown { InboxLine, InboxSynced, Closed }
}
carried! {
    ConversationUp { Open, Confirm, Fence, Post, Mark, WatchStreamed, StopStreamed }
}
carried! {
    ConversationDown {
        Opened, Confirmed, Fence, Event, Unavailable, Posted, Refused, Receipt, StreamedList, StreamedText, Closed
    }
}
carried! {
    FetchUp { Fetch, FetchRelated }
}
carried! {
    FetchDown { Event, Unavailable, Page, Closed }
}
carried! {
    DatagramUp { Heartbeat, Typing, Signal }
}
carried! {
    DatagramDown { HeartbeatAck, Presence, Typing, Signal }
}

/// Implements [`Body`] for a struct, with an optional check of its fields.
macro_rules! body {
    ($name:ident) => {
        impl $crate::message::Body for $name {}
    };
    ($name:ident, |$value:ident| $check:expr) => {
        impl $crate::message::Body for $name {
            fn check(&self) -> Result<(), $crate::error::DecodeError> {
                let $value = self;
                $crate::message::within($check)
            }
        }
    };
}
pub(crate) use body;

/// Implements [`Message`] for a struct. Its frame type has the same name.
macro_rules! message {
    ($name:ident $(, |$value:ident| $check:expr)?) => {
        $crate::message::body!($name $(, |$value| $check)?);
        impl $crate::message::Message for $name {
            const TYPE: $crate::registry::FrameType = $crate::registry::FrameType::$name;
        }
    };
}
pub(crate) use message;
