//! The calls that are one command of the core.

use rove_client_core::client::{Answer, Command, PasswordChange};
use rove_client_core::consent::Report;
use rove_client_core::error::Error;
use rove_client_core::feed::timeline::LINES;
use rove_client_core::preference::Flag;
use rove_client_core::push::{PushRegistration, PushTarget, no_push};
use rove_client_core::requests;
use rove_client_core::settings::SettingChange;
use rove_client_core::timeline::ItemId;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::message::{
    self, AnswerRequest, Block, ConversationInfo, GetConversation, GetPrivacy, MarkThread, Notify, PushRegistered,
    SetPrivacy, SetProfile, Status, ThreadState,
};
use rove_protocol::registry::{Method, NotifyLevel, ReportReason, RequestAnswer, Role};

use super::Call;
use crate::client::{decoded, request};
use crate::failure::{Failure, Result};
use crate::show::{self, AUDIENCES, LEVELS, RIGHTS, ROLES, name_of};
use crate::value::{Value, list, record};

const FLAGS: [(&str, Flag); 3] =
    [("archived", Flag::Archived), ("favourite", Flag::Favourite), ("markedUnread", Flag::MarkedUnread)];
const REASONS: [(&str, ReportReason); 5] = [
    ("spam", ReportReason::Spam),
    ("harassment", ReportReason::Harassment),
    ("illegal", ReportReason::Illegal),
    ("impersonation", ReportReason::Impersonation),
    ("other", ReportReason::Other),
];

impl Call<'_> {
    /// Returns the command of the call. `item` is its argument of that name.
    pub(super) fn command(&self, item: Option<ItemId>) -> Result<Command> {
        let args = self.args;
        Ok(match self.name {
            "networkChanged" => Command::NetworkChanged,
            "devices" => Command::Devices,
            "revokeDevice" => Command::Revoke(args.get("device")?),
            "recoveryCodes" => Command::RecoveryCodes(args.get("password")?),
            "exportAccount" => Command::Export(args.get("after")?),
            "changePassword" => Command::ChangePassword(PasswordChange {
                password: args.get("password")?,
                new_password: args.get("newPassword")?,
                log_out_others: args.flag("logOutOthers"),
            }),
            "setStatus" => {
                let until_ms = args.get::<Option<u64>>("untilMs")?.unwrap_or(0);
                let status = Some(Status { text: args.get("text")?, until_ms });
                request(Method::SetProfile, &requests::set_profile(SetProfile { name: None, status })?)
            }
            "block" | "unblock" => {
                request(Method::Block, &Block { account: args.get("account")?, blocked: self.name == "block" })
            }
            "privacy" => request(Method::GetPrivacy, &GetPrivacy {}),
            "setPrivacy" => {
                let (presence, activity) = (args.choice("presence", &AUDIENCES)?, args.flag("activity"));
                request(Method::SetPrivacy, &SetPrivacy { presence, activity })
            }
            "registerPush" => request(Method::RegisterPush, &push_registration(args)?.into_request()?),
            "unregisterPush" => request(Method::RegisterPush, &no_push()),
            "createGroup" => {
                let members: Vec<AccountId> = args.get("members")?;
                request(Method::CreateGroup, &requests::create_group(args.get("nonce")?, args.get("title")?, &members)?)
            }
            _ => return self.conversation_command(item),
        })
    }

    fn conversation_command(&self, item: Option<ItemId>) -> Result<Command> {
        let (args, id, core) = (self.args, self.conversation()?, self.client.core());
        let item = || item.ok_or_else(|| Failure::argument("item"));
        let mark =
            |thread, read, follow| request(Method::MarkThread, &MarkThread { conversation: id, thread, read, follow });
        Ok(match self.name {
            "items" => Command::Timeline(id, Seq(u64::MAX), args.get::<usize>("last")?.min(LINES)),
            "message" => Command::Message(id, args.get("position")?),
            "positionAt" => Command::SeqAt(id, args.get("timeMs")?),
            "cancel" => Command::Cancel(id, item()?),
            "markRead" => Command::MarkRead(id, item()?),
            "setTyping" => Command::Typing(id, args.flag("isTyping")),
            "saveDraft" => Command::SaveDraft(id, args.get("text")?),
            "setFlag" => Command::SetFlag(id, args.choice("flag", &FLAGS)?, args.flag("isSet")),
            "setNotify" => {
                let level = args.choice("level", &LEVELS)?;
                let until_ms = args.get::<Option<u64>>("untilMs")?.filter(|_| level != NotifyLevel::Default);
                Command::SetNotify(id, Notify { level, until_ms: until_ms.unwrap_or(0) })
            }
            "markThreadRead" => mark(args.get("root")?, args.get("position")?, None),
            "markThreadsRead" => mark(Seq(0), core.conversation(id).map_or(Seq(0), |conv| conv.row.held.head), None),
            "followThread" => mark(args.get("root")?, Seq(0), Some(args.flag("follow"))),
            "followsThread" => mark(args.get("root")?, Seq(0), None),
            "accept" | "decline" => {
                let answer = if self.name == "accept" { RequestAnswer::Accept } else { RequestAnswer::Decline };
                request(Method::AnswerRequest, &AnswerRequest { conversation: id, answer })
            }
            "report" => request(Method::Report, &self.report()?),
            "members" => {
                let after = args.get::<Option<AccountId>>("after")?.unwrap_or_default();
                request(Method::GetConversation, &GetConversation { conversation: id, after })
            }
            "changeMembers" => {
                let mut changes = Vec::new();
                for change in args.get::<&[Value]>("changes")? {
                    changes.push((change.get("account")?, change.choice("role", &ROLES)?));
                }
                request(Method::ChangeMembers, &core.change_members(id, &changes)?)
            }
            "approve" | "declineAsking" => {
                let role = if self.name == "approve" { Role::Member } else { Role::None };
                request(Method::ChangeMembers, &core.answer_asking(id, args.get("account")?, role)?)
            }
            "pin" => self.set(SettingChange::Pin(core.posted_seq(id, item()?)?))?,
            "unpin" => self.set(SettingChange::Unpin(core.posted_seq(id, item()?)?))?,
            "setTitle" => self.set(SettingChange::Title(args.get("text")?))?,
            "setTopic" => self.set(SettingChange::Topic(args.get("text")?))?,
            "setKeep" => self.set(SettingChange::Keep(args.get("seconds")?))?,
            "revokeLink" => self.set(SettingChange::Link(None))?,
            "setRight" => {
                let role = args.get::<Option<&str>>("role")?.map(|_| args.choice("role", &ROLES)).transpose()?;
                self.set(SettingChange::Right(args.choice("right", &RIGHTS)?, role))?
            }
            name => return Err(Error::InvalidArgument(format!("there is no call `{name}`")).into()),
        })
    }

    /// Returns the command that changes a setting of the conversation.
    pub(super) fn set(&self, change: SettingChange) -> Result<Command> {
        Ok(request(Method::ChangeSettings, &self.client.core().change_settings(self.conversation()?, &[change])?))
    }

    fn report(&self) -> Result<message::Report> {
        let args = self.args;
        let report = Report {
            conversation: self.conversation()?,
            account: args.get("account")?,
            messages: args.get::<Option<_>>("positions")?.unwrap_or_default(),
            reason: args.choice("reason", &REASONS)?,
            comment: args.get::<Option<_>>("comment")?.unwrap_or_default(),
        };
        Ok(report.try_into()?)
    }

    /// Returns the result of the call for the answer to its command.
    pub(super) fn result(&self, answer: Answer) -> Result<Value> {
        Ok(match (self.name, answer) {
            (name, Answer::Timeline(items)) => {
                let id = self.conversation()?;
                let mut items = items.into_iter().map(|item| show::item(id, item));
                if name == "message" { items.next_back().into() } else { list(items) }
            }
            ("devices", Answer::Devices(devices)) => {
                let this = self.client.core().account().device;
                list(
                    devices
                        .iter()
                        .map(|info| record! { "id": info.device, "name": &info.name, "isThis": info.device == this }),
                )
            }
            ("privacy", Answer::Body(body)) => {
                let SetPrivacy { presence, activity } = decoded(body)?;
                record! { "presence": name_of(presence, &AUDIENCES).unwrap_or("nobody"), "activity": activity }
            }
            ("members", Answer::Body(body)) => {
                let info: ConversationInfo = decoded(body)?;
                let members = list(info.members.iter().map(|member| (member.account, member.role)));
                record! { "count": info.member_count, "members": members }
            }
            ("createGroup", Answer::Body(body)) => decoded::<ConversationInfo>(body)?.conversation.into(),
            ("registerPush", Answer::Body(body)) => decoded::<PushRegistered>(body)?.reader.into(),
            ("followsThread", Answer::Body(body)) => decoded::<ThreadState>(body)?.following.into(),
            (_, answer) => answer.into(),
        })
    }
}

fn push_registration(args: &Value) -> Result<PushRegistration> {
    let bytes = |name| args.get::<bytes::Bytes>(name).map(|bytes| bytes.to_vec());
    let target = PushTarget::WebPush { endpoint: args.get("endpoint")?, key: bytes("key")?, auth: bytes("auth")? };
    let quiet = match args.field("quiet") {
        Value::Nothing => None,
        quiet => Some((quiet.get("from")?, quiet.get("to")?)),
    };
    Ok(PushRegistration { target, preview: args.flag("preview"), quiet })
}
