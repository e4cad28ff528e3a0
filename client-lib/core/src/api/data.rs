//! The data of conversations, signals, streamed messages, and the policy of the server.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::message::{ChangeSettings, Field, Policy, Right, Signal};
use rove_protocol::registry::{ConversationKind, ErrorCode};

use super::{Api, Reply, Shell, request};
use crate::client::{Client, Command, Conversation};
use crate::error::Error;

/// How long the policy waits for the first session. 3 s cover the fallback to a WebSocket.
const WELCOME_MS: u64 = 3_000;

fn set_data(core: &Client, conversation: ConversationId, json: Option<&str>) -> Result<Command, Error> {
    if core.conversation(conversation).is_some_and(|conv| conv.row.kind == ConversationKind::Direct) {
        return Err(Error::InvalidArgument("only groups have data".to_owned()));
    }
    let field = Field::of_data(json.filter(|json| json.trim_ascii() != "null"))?;
    Ok(request(&ChangeSettings { conversation, changes: vec![field].into() }))
}

/// Returns whether there is a session, or why the server would drop a signal without an answer.
fn can_signal(core: &Client, id: ConversationId) -> Result<bool, Error> {
    let refused = |code, why: &str| Err(Error::refused(code, why));
    if let Some(code) = core.closed() {
        return Err(Error::Closed(code));
    }
    if core.policy().is_some_and(|policy| !policy.signals) {
        return refused(ErrorCode::Unsupported, "this server has signals off; its operator can set policy.signals");
    }
    let may_post = |Conversation { row, .. }: &Conversation| {
        row.settings.allows(Right::Post, row.role, row.kind, row.member_count)
    };
    match core.conversation(id).filter(|conv| conv.gets_events() && may_post(conv)) {
        None => refused(ErrorCode::Forbidden, "only members who may post can send signals"),
        Some(conv) if conv.row.member_count > limits::TYPING_MEMBERS => {
            refused(ErrorCode::TooManyMembers, "groups with more than 100 members have no signals")
        }
        Some(_) => Ok(core.session_id().is_some()),
    }
}

impl<S: Shell> Api<S> {
    /// Sets the JSON of a group. `None` and `null` remove it.
    pub fn set_data(&self, id: ConversationId, json: Option<&str>) -> Reply<S::Pending, ()> {
        self.change(self.0.look(|core| set_data(core, id, json)))
    }

    /// Sends a signal. Returns false if it was dropped because there is no session.
    pub fn signal(&self, id: ConversationId, data_type: &str, json: &str) -> Result<bool, Error> {
        let signal = Signal::new(id, AccountId(0), data_type.to_owned(), json.to_owned()).checked()?;
        let is_online = self.0.look(|core| can_signal(core, id))?;
        if is_online {
            drop(self.0.call(Command::Signal(signal)));
        }
        Ok(is_online)
    }

    /// Asks the backend to stop a streamed message. Has no effect on one that has ended.
    pub fn stop_streamed(&self, id: ConversationId, message: &str) -> Reply<S::Pending, ()> {
        self.run(Command::StopStreamed(id, message.to_owned()))
    }

    /// Returns the server's policy. `None` if the client has had no session, and gets none soon.
    pub async fn policy(&self) -> Option<Policy> {
        self.until(WELCOME_MS, |core| core.policy().is_some()).await;
        self.0.look(Client::policy)
    }
}
