use rove_protocol::ids::{ConversationId, DeviceId};
use rove_protocol::message::RequestBody;

use super::*;
use crate::apply_version::{WITH_ENCRYPTION, WITH_SHARED_HISTORY};

const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(1) };
const BOB: AccountId = AccountId(2);
const GROUP: ConversationId = ConversationId([1; 16]);

fn draft<R: RequestBody>(body: &R) -> Result<CommandDraft, ErrorCode> {
    CommandDraft::new(ALICE, MethodCall::decode(R::METHOD, body.encode_body().into()).unwrap().unwrap())
}

fn group(shares_history: bool, is_encrypted: bool) -> Result<CommandDraft, ErrorCode> {
    let members = vec![MemberChange { account: BOB, role: Role::Member }].into();
    let create = wire::CreateGroupWith::new([1; 16], "Team".to_owned(), members, shares_history, is_encrypted);
    draft(&create)
}

fn switch_on(setting: Setting) -> Result<CommandDraft, ErrorCode> {
    draft(&wire::ChangeSettings { conversation: GROUP, changes: vec![setting.to(&true)].into() })
}

#[test]
fn facts_wrap_a_command_in_the_order_of_apply() {
    let draft = group(false, true).unwrap();
    let backend = AccountId(9);
    let asked = Command::Ask { strangers: vec![BOB], command: Box::new(draft.command().clone()) };
    let encrypted = Command::Encrypted { command: Box::new(asked) };
    let facts = DraftFacts { strangers: Some(draft.newcomers()), backend: Some(backend), files: None };
    assert_eq!(draft.finish(facts), Command::OfBackend { backend, command: Box::new(encrypted) });
}

/// A partition gets an apply version later than the directory, and would store an unknown setting.
#[test]
fn a_command_names_the_apply_version_of_its_settings() {
    for (draft, version) in [
        (group(true, false), WITH_SHARED_HISTORY),
        (group(false, true), WITH_ENCRYPTION),
        (switch_on(Setting::History), WITH_SHARED_HISTORY),
        (switch_on(Setting::Encrypted), WITH_ENCRYPTION),
        (switch_on(Setting::Open), WITH_TEAMS),
    ] {
        let command = draft.unwrap().finish(DraftFacts::default());
        assert_eq!(command.needs_version(), version, "{command:?}");
    }
}

#[test]
fn an_invalid_request_becomes_no_command() {
    assert_eq!(group(true, true).unwrap_err(), ErrorCode::InvalidArgument);
    let answer = wire::AnswerRequest { conversation: GROUP, answer: RequestAnswer(99) };
    assert_eq!(draft(&answer).unwrap_err(), ErrorCode::InvalidArgument);
    assert_eq!(draft(&wire::GetTeam::new()).unwrap_err(), ErrorCode::Unsupported);
}
