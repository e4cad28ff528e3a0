//! Consent: requests, invitations, blocks, reports, and what an account shows of itself.

use bytes::Bytes;

use super::body;
use crate::ids::{AccountId, ConversationId, Seq};
use crate::limits;
use crate::registry::{Audience, ContentType, ReportReason, RequestAnswer, Standing};
use crate::wire::{List, sealed_wire_struct, wire_struct};

wire_struct! {
    /// The body of [`Method::AnswerRequest`](crate::registry::Method::AnswerRequest). The response
    /// has no body.
    pub struct AnswerRequest {
        /// A direct conversation or a group to which the account was invited.
        pub conversation: ConversationId,
        pub answer: RequestAnswer,
    }
}
body!(AnswerRequest);

wire_struct! {
    /// The body of [`Method::Block`](crate::registry::Method::Block). The response has no body.
    pub struct Block {
        pub account: AccountId,
        /// False ends the block.
        pub blocked: bool,
    }
}
body!(Block);

wire_struct! {
    pub struct EventRef {
        pub seq: Seq,
    }
}
body!(EventRef);

wire_struct! {
    /// The body of [`Method::Report`](crate::registry::Method::Report). The response has no body.
    pub struct Report {
        /// Where the account was seen.
        pub conversation: ConversationId,
        /// The account that is reported.
        pub account: AccountId,
        /// The events that prove it, at most [`limits::REPORTED_EVENTS`]. The operators get copies.
        pub events: List<EventRef>,
        pub reason: ReportReason,
        /// At most [`limits::REPORT_COMMENT`] bytes; may be empty.
        pub comment: String,
    }
}
body!(Report, |report| {
    report.events.len() <= limits::REPORTED_EVENTS && report.comment.len() <= limits::REPORT_COMMENT
});

sealed_wire_struct! {
    /// The reporter's copy of an encrypted event. Nothing proves that the author has written it.
    pub struct EventCopy {
        pub seq: Seq,
        /// The type and the body of the post inside the MLS message.
        pub content_type: ContentType,
        pub body: Bytes,
    }
}
body!(EventCopy);

sealed_wire_struct! {
    /// The body of [`Method::ReportWith`](crate::registry::Method::ReportWith). It begins with the
    /// fields of [`Report`]. The response has no body.
    pub struct ReportWith {
        pub conversation: ConversationId,
        pub account: AccountId,
        pub events: List<EventRef>,
        pub reason: ReportReason,
        pub comment: String,
        /// Copies of some of `events`. Their bodies have at most [`limits::REPORTED_COPIES`] bytes
        /// in all.
        pub copies: List<EventCopy>,
    }
}
body!(ReportWith, |report| {
    report.events.len() <= limits::REPORTED_EVENTS
        && report.comment.len() <= limits::REPORT_COMMENT
        && report.copies.len() <= report.events.len()
        && report.copies.iter().map(|copy| copy.body.len()).sum::<usize>() <= limits::REPORTED_COPIES
});

wire_struct! {
    /// What an account shows of itself. The body of
    /// [`Method::SetPrivacy`](crate::registry::Method::SetPrivacy), and the response to
    /// [`Method::GetPrivacy`](crate::registry::Method::GetPrivacy).
    #[derive(Copy)]
    pub struct SetPrivacy {
        /// Who sees whether the account is online.
        pub presence: Audience,
        /// Whether others see what the account has received and read, and that it is typing.
        pub activity: bool,
    }
}
body!(SetPrivacy);

impl Default for SetPrivacy {
    fn default() -> Self {
        Self { presence: Audience::Conversations, activity: true }
    }
}

wire_struct! {
    /// The body of [`Method::GetPrivacy`](crate::registry::Method::GetPrivacy). The response is
    /// [`SetPrivacy`].
    pub struct GetPrivacy {}
}
body!(GetPrivacy);

wire_struct! {
    /// [`LineExtension::Standing`](crate::registry::LineExtension::Standing): the relation of the
    /// account to the conversation, if it is not simply a member.
    #[derive(Copy)]
    pub struct LineStanding {
        pub standing: Standing,
        /// The other account: the one that has invited or was blocked.
        pub by: AccountId,
    }
}
body!(LineStanding);
