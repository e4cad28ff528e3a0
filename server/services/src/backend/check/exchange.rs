//! The request and the response of a check.

use rove_core::conversation::check::{Judgement, Question, QuestionRows};
use rove_core::directory::{AccountState, Digest, DirectoryError, DirectoryRead};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Post};
use rove_push::{CallError, Reply};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::backend::event_types::EventType;
use crate::backend::json::{Content, People, accounts_in};

const SUSPENDED: &str = "the bot is suspended: restore it, or switch its check off";

/// A request to the moderation webhook: a post, with the fields of the event that it would become.
#[derive(Serialize, ToSchema)]
pub struct CheckRequest {
    /// A retry of the post has the same id. Its event gets another one.
    id: String,
    #[serde(rename = "type")]
    kind: EventType,
    /// The external id of the conversation. Null if a user has created it.
    #[schema(required)]
    conversation: Option<String>,
    /// The id of the conversation in the SDKs, in hexadecimal.
    conversation_id: String,
    /// The author. Null unless it is a user of this backend.
    #[schema(required)]
    user: Option<String>,
    /// The account of the author.
    account: String,
    #[serde(flatten)]
    content: Content,
    /// The timer that the author has set, in seconds. That of the conversation may be shorter.
    #[schema(required)]
    disappear_after_s: Option<u64>,
}

/// The response of a backend to a call of its moderation webhook.
#[derive(Deserialize, ToSchema)]
pub struct CheckAnswer {
    /// False refuses the post for good.
    allow: bool,
    /// Replaces the text, the caption or the reaction of an allowed post, unless it is empty.
    #[serde(default)]
    #[schema(value_type = Option<String>, max_length = 16384)]
    text: Value,
    /// Why the post is refused. The sender sees the first 512 bytes.
    #[serde(default)]
    #[schema(value_type = Option<String>)]
    reason: Value,
}

pub(super) struct Request {
    /// The handle of the backend, for the log.
    pub(super) bot: String,
    pub(super) body: Result<String, CallError>,
    pub(super) post: Post,
    /// See [`QuestionRows::is_repeat`].
    pub(super) is_repeat: bool,
}

impl Request {
    pub(super) fn read(
        directory: &dyn DirectoryRead,
        question: Question,
        &QuestionRows { ref row, is_repeat }: &QuestionRows,
    ) -> Result<Self, DirectoryError> {
        let account = directory.account(question.backend)?;
        let (is_active, bot) = account.map(|row| (row.state == AccountState::Active, row.handle)).unwrap_or_default();
        if !is_active {
            let body = Err(CallError::Impossible(SUSPENDED.to_owned()));
            return Ok(Self { bot, body, post: question.post, is_repeat });
        }
        let event = question.event();
        let people = People::read(directory, question.backend, accounts_in(&event))?;
        let proposed = CheckRequest {
            id: id_of(&question),
            kind: EventType::of(&event),
            conversation: row.app_key(),
            conversation_id: question.conversation.to_string(),
            user: people.user(event.author),
            account: event.author.to_string(),
            content: Content::of(question.conversation, &event, &people),
            disappear_after_s: event.extensions.expires_s(),
        };
        let body = serde_json::to_string(&proposed).map_err(|error| CallError::Impossible(error.to_string()));
        Ok(Self { bot, body, post: question.post, is_repeat })
    }
}

/// Returns an id that all repeats of a post share. It also covers the content: a backend may
/// remember its verdicts, and a client can send another text under a number that is still free.
fn id_of(question: &Question) -> String {
    let Question { conversation, actor, writer, post, .. } = question;
    let digest = Digest::of_parts(&[&conversation.0, &actor.account.0.to_be_bytes(), &writer.0, &post.encode_body()]);
    format!("{:032x}", u128::from_be_bytes(std::array::from_fn(|at| digest.0[at])))
}

/// Returns what a response says about a post. An error never quotes the body, which may have the
/// text of the post.
pub(super) fn judgement(reply: &Reply, post: &Post) -> Result<Judgement, CallError> {
    if !reply.status.is_success() {
        return Err(CallError::Failed(format!("the back end answers with status {}", reply.status)));
    }
    let object = serde_json::from_slice(&reply.body).ok().filter(Value::is_object);
    let CheckAnswer { allow, text, reason } =
        object.and_then(|object| CheckAnswer::deserialize(object).ok()).ok_or_else(|| {
            CallError::Failed("the answer is no JSON object in which `allow` is true or false".to_owned())
        })?;
    if !allow {
        let reason = reason.as_str().unwrap_or_default().replace(char::is_control, " ");
        return Ok(Judgement::Refused(rove_text::cut(reason.trim(), limits::REFUSAL_REASON).to_owned()));
    }
    // The original must not pass if its replacement is unusable, whatever `on_failure` says.
    let unusable = |why: &str| CallError::Impossible(format!("`text` in the answer {why}"));
    match text {
        Value::Null => Ok(Judgement::Allowed),
        // Go sends an empty string for a field that is not set.
        Value::String(text) if text.is_empty() => Ok(Judgement::Allowed),
        Value::String(text) if text.len() > limits::BODY => Err(unusable("has more than 16384 bytes")),
        Value::String(text) => Ok(Judgement::of_text(post, text).unwrap_or(Judgement::Refused(String::new()))),
        _ => Err(unusable("is no string")),
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::extension::Extensions;
    use rove_protocol::ids::{PostNo, Seq};
    use rove_protocol::registry::{ContentType, EventKind};

    use super::*;

    fn post(text: &'static str) -> Post {
        Post {
            post_no: PostNo(1),
            kind: EventKind::Message,
            refers_to: Seq(0),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: Vec::new().into(),
            body: text.into(),
            extensions: Extensions::default(),
        }
    }

    fn read(status: u16, body: &str) -> Result<Judgement, CallError> {
        let reply = Reply { status: status.try_into().unwrap(), body: body.to_owned().into(), retry_after: None };
        judgement(&reply, &post("call 5550100"))
    }

    #[test]
    fn only_a_boolean_in_a_successful_response_is_a_verdict() {
        assert_eq!(read(200, r#"{"allow": true}"#), Ok(Judgement::Allowed));
        assert_eq!(read(201, r#"{"allow": false, "why": "spam"}"#), Ok(Judgement::Refused(String::new())));
        assert!(read(500, r#"{"allow": true}"#).is_err());
        for body in ["", "true", "[true]", "{}", r#"{"allow": "false"}"#, r#"{"allow": 1}"#, r#"{"allow": true"#] {
            assert!(read(200, body).is_err(), "{body}");
        }
    }

    #[test]
    fn a_post_without_a_readable_text_is_refused_instead_of_replaced() {
        let reply =
            Reply { status: http::StatusCode::OK, body: r#"{"allow": true, "text": "***"}"#.into(), retry_after: None };
        for content_type in [ContentType::Mls, ContentType(0x7000)] {
            let verdict = judgement(&reply, &Post { content_type, ..post("5550100") });
            assert_eq!(verdict, Ok(Judgement::Refused(String::new())), "{content_type:?}");
        }
    }

    #[test]
    fn an_answer_can_replace_the_text_or_give_a_reason() {
        let refused = |reason: &str| Ok(Judgement::Refused(reason.to_owned()));
        for (body, expected) in [
            (r#"{"allow": true, "text": "call ***"}"#, Ok(Judgement::Replaced(Box::new(post("call ***"))))),
            (r#"{"allow": true, "text": null, "reason": null}"#, Ok(Judgement::Allowed)),
            (r#"{"allow": true, "text": "", "reason": ""}"#, Ok(Judgement::Allowed)),
            (r#"{"allow": true, "text": "call 5550100"}"#, Ok(Judgement::Allowed)),
            (r#"{"allow": false, "text": 5, "reason": "No\u001b[2Jnumbers\n"}"#, refused("No [2Jnumbers")),
            (r#"{"allow": false, "reason": 7}"#, refused("")),
            (&format!(r#"{{"allow": false, "reason": "{}"}}"#, "ж".repeat(300)), refused(&"ж".repeat(256))),
        ] {
            assert_eq!(read(200, body), expected, "{body}");
        }
        for text in ["5".to_owned(), format!("{:?}", "x".repeat(limits::BODY + 1))] {
            let answer = read(200, &format!(r#"{{"allow": true, "text": {text}}}"#));
            assert!(matches!(answer, Err(CallError::Impossible(_))), "{answer:?}");
        }
    }
}
