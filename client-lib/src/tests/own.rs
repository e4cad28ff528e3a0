//! The account's own state in the fake server: unread messages, preferences, push registration.

use rove_protocol::ids::{MessageId, Seq};
use rove_protocol::message::{
    Body, Event, Field, LineDetails, Notify, Preferences, PushRegistered, RegisterPush, Request, SetPreferences,
    Unread, UnreadMention,
};
use rove_protocol::registry::{ErrorCode, EventKind, Method, Preference};

use super::fake::{ALICE, World};

#[derive(Default)]
pub(super) struct Own {
    pub(super) notify: Notify,
    /// The id of the last change.
    pub(super) changed: Option<MessageId>,
    /// The preferences that clients have sent.
    pub(super) set: Vec<Notify>,
    pub(super) push: Option<RegisterPush>,
    /// Refuse preferences and push registrations.
    pub(super) is_refusing: bool,
}

impl World {
    /// Returns the account's own state for the inbox entry.
    pub(super) fn details(&self) -> LineDetails {
        let own = &self.own;
        let unread =
            |event: &&Event| event.seq > self.read && event.kind == EventKind::Message && event.author != ALICE.0;
        let mentions = |event: &&Event| event.mentions.iter().any(|mention| mention.account == ALICE.0);
        let mention = |event: &Event| UnreadMention { seq: event.seq, thread: Seq(0), author: event.author };
        let field = Field { id: Preference::Notify.0, value: own.notify.encode_body().into() };
        LineDetails {
            unread: Some(Unread {
                messages: self.log.iter().filter(unread).count() as u64,
                mentions: self.log.iter().filter(unread).filter(mentions).map(mention).collect(),
            }),
            last_message: None,
            preferences: (own.notify != Notify::default()).then(|| Preferences { preferences: vec![field].into() }),
            changed: own.changed,
            ..LineDetails::default()
        }
    }

    /// Answers a request about preferences or push registration.
    pub(super) fn answer_own(&mut self, request: &Request) -> Result<Vec<u8>, ErrorCode> {
        let own = &mut self.own;
        if own.is_refusing {
            return Err(ErrorCode::Unsupported);
        }
        if request.method == Method::RegisterPush {
            own.push = Some(RegisterPush::decode_body(request.body.clone()).unwrap());
            return Ok(PushRegistered { reader: "reader".to_owned() }.encode_body());
        }
        let set = SetPreferences::decode_body(request.body.clone()).unwrap();
        for field in set.preferences.iter() {
            own.notify = Notify::decode_body(field.value.clone()).unwrap_or_default();
            own.set.push(own.notify.clone());
        }
        Ok(Vec::new())
    }
}
