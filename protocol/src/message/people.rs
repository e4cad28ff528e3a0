//! Consent: requests, invitations, blocks, reports, and what an account shows of itself.

use super::body;
use crate::ids::{AccountId, ConversationId, Seq};
use crate::limits;
use crate::registry::{Audience, ReportReason, RequestAnswer, Standing};
use crate::wire::{List, wire_struct};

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
