//! The calls of an app, with a shell whose answers the test chooses.

use std::cell::RefCell;
use std::future::{Ready, ready};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use rove_client_core::api::{Api, Shell};
use rove_client_core::client::{
    Answer, Client, Command, Credentials, FeedId, IdTokenLogIn, ItemChange, Options, PasswordChange, Proof, Shows,
};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::connection::carriers::Carriers;
use rove_client_core::conversation::consent::Report;
use rove_client_core::conversation::join::{GroupLink, LinkOptions};
use rove_client_core::conversation::preference::Flag;
use rove_client_core::error::Error;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::ItemId;
use rove_client_core::requests::push::{PushRegistration, PushTarget};
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, Seq};
use rove_protocol::message::SetPrivacy;
use rove_protocol::registry::{Audience, ErrorCode, NotifyLevel, ReportReason, Role};

const ROOM: ConversationId = ConversationId([1; 16]);
const BOB: AccountId = AccountId(2);
const ITEM: ItemId = ItemId::Event(Seq(3));

/// Gives the same answer to every command, or never answers. Every timeout is over at once.
struct Fixed {
    client: Client,
    answer: Option<Answer>,
    commands: RefCell<Vec<Command>>,
}

struct Pending(Option<Answer>);

impl Future for Pending {
    type Output = Result<Answer, Error>;

    fn poll(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.take().map_or(Poll::Pending, |answer| Poll::Ready(Ok(answer)))
    }
}

impl Shell for Fixed {
    type Pending = Pending;
    type Sleep = Ready<()>;

    fn call(&self, command: Command) -> Pending {
        self.commands.borrow_mut().push(command);
        Pending(self.answer.clone())
    }

    fn look<T>(&self, look: impl FnOnce(&Client) -> T) -> T {
        look(&self.client)
    }

    fn sleep(&self, _ms: u64) -> Ready<()> {
        ready(())
    }

    fn random(&self) -> [u8; 16] {
        [7; 16]
    }
}

fn api(answer: Option<Answer>) -> Api<Fixed> {
    let options = Options {
        name: String::new(),
        nodes: vec!["node:443".to_owned()],
        foreground: true,
        outbox_posts: 1,
        initial_events: 1,
        max_backoff_ms: 1,
        carriers: Carriers::Both,
        quic_retry_ms: 1,
    };
    let loaded = Loaded { conversations: vec![ConversationRow::new(ROOM)], ..Loaded::default() };
    Api(Fixed { client: Client::new(options, loaded), answer, commands: RefCell::default() })
}

/// Returns the result of the first poll.
fn now<T>(call: impl Future<Output = T>) -> Option<T> {
    match pin!(call).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => Some(result),
        Poll::Pending => None,
    }
}

/// Checks that each call fails with `Internal`.
macro_rules! all_fail {
    ($api:ident: $($call:ident $arguments:tt),* $(,)?) => {
        $(let code = now($api.$call $arguments).and_then(Result::err).map(|error| error.code());
        assert_eq!(code, Some(ErrorCode::Internal), "{} with {:?}", stringify!($call), $api.0.answer);)*
    };
}

#[test]
fn no_call_with_a_result_succeeds_with_a_wrong_answer() {
    let link = GroupLink { server: String::new(), conversation: ROOM, secret: [0; 16] };
    let push = PushRegistration { target: PushTarget::Fcm { token: String::new() }, preview: false, quiet: None };
    let messages = Vec::new();
    let comment = String::new();
    let report = Report { conversation: ROOM, account: BOB, messages, reason: ReportReason::Spam, comment };
    for answer in [Answer::Done, Answer::TransferToken { token: String::new(), expires_in_s: 0 }] {
        let api = api(Some(answer.clone()));
        all_fail!(api:
            reset_password("code", "new"), recovery_codes("old"), export(None), devices(), renew(String::new()),
            delete_account(Proof::Password(String::new()), None), register_push(push.clone()), unregister_push(),
            find_accounts(&["bob"]), account_info(BOB), name_of(BOB), profile(BOB), set_name("Al"),
            set_status("away", None), block(BOB), unblock(BOB), report(report.clone(), None), privacy(),
            set_privacy(SetPrivacy { presence: Audience::Nobody, activity: false }),
            create_direct("bob"), create_direct_with(BOB), create_group("crew", &[BOB]), notes(), join(&link, &[]),
            find_conversation(ConversationId([2; 16])), accept(ROOM), decline(ROOM), details(ROOM, BOB), members(ROOM),
            change_members(ROOM, &[(BOB, Role::Member)]), pin(ROOM, ITEM), unpin(ROOM, ITEM), revoke_link(ROOM),
            create_link(ROOM, LinkOptions::default()), set_picture(ROOM, None),
            invitations(ROOM), withdraw_invitation(ROOM, BOB),
            items(ROOM, 1), events_after(ROOM, Seq(0), 1), fetch_older(ROOM, Seq(9), 1), seq_at(ROOM, 0),
            message(ROOM, Seq(1)), attachment(ROOM, ITEM, 0), more(FeedId(1), End::Older, 1),
            load_feed(FeedId(1), Shows::Timeline(ROOM), 1), mark_threads_read(ROOM), follows_thread(ROOM, Seq(1)),
            follow_thread(ROOM, Seq(1), true), forward(ROOM, ROOM, ITEM, None), cancel(ROOM, ITEM),
        );
        assert!(matches!(now(Api::<Fixed>::queued(Pending(Some(answer)))), Some(Err(_))));
    }
}

#[test]
fn no_call_without_a_result_succeeds_with_a_wrong_answer() {
    let api = api(Some(Answer::Body(Bytes::new())));
    let text = String::new;
    let credentials = || Credentials {
        server: text(),
        handle: text(),
        password: text(),
        device_name: text(),
        invitation: None,
        name: None,
    };
    all_fail!(api:
        sign_up(credentials()), log_in(credentials()), revoke_device(DeviceId(1)),
        log_in_with_id_token(IdTokenLogIn { server: text(), id_token: text(), handle: None, device_name: text() }),
        change_password(PasswordChange { password: text(), new_password: text(), log_out_others: false }),
        set_avatar(None), set_notify(ROOM, NotifyLevel::Default, None), set_flag(ROOM, Flag::Archived, true),
        mark_read(ROOM, ITEM), save_draft(ROOM, "draft"),
    );
    assert_eq!(now(api.log_out()), Some(false));
}

#[test]
fn a_response_that_cannot_be_decoded_is_a_violation() {
    let api = api(Some(Answer::Body(Bytes::new())));
    assert!(matches!(now(api.details(ROOM, BOB)), Some(Err(Error::Violation(_)))));
}

#[test]
fn a_changed_profile_is_a_success_although_it_cannot_be_loaded() {
    assert!(matches!(now(api(Some(Answer::Done)).set_avatar(None)), Some(Ok(()))));
    assert!(matches!(now(api(Some(Answer::Body(Bytes::new()))).set_name("Al")), Some(Ok(()))));
}

#[test]
fn refused_arguments_reach_no_client() {
    let api = api(None);
    assert!(matches!(now(api.create_group(&"x".repeat(5_000), &[])), Some(Err(Error::TooLong { .. }))));
    assert!(matches!(now(api.approve(ROOM, BOB)), Some(Err(Error::NotFound(_)))));
    assert!(matches!(now(api.create_direct(&"x".repeat(5_000))), Some(Err(Error::NotFound(_)))));
    assert!(api.0.commands.borrow().is_empty());
}

#[test]
fn a_dropped_call_takes_no_further_step() {
    let api = api(None);
    assert!(now(api.set_avatar(None)).is_none());
    assert!(matches!(api.0.commands.borrow()[..], [Command::SetAvatar(None)]));
}

#[test]
fn a_reply_is_composed_although_its_message_cannot_be_loaded() {
    let api = api(Some(Answer::Events(Vec::new())));
    let message = Message::new("yes", PostOptions { reply_to: Some(ITEM), ..PostOptions::default() }).unwrap();
    let command = now(api.compose(ROOM, message));
    assert!(
        matches!(command, Some(Command::Change(ROOM, ITEM, ItemChange::Reply(draft))) if draft.mentions.is_empty())
    );
    assert!(matches!(api.0.commands.borrow()[..], [Command::Events(..), Command::Message(ROOM, Seq(3))]));
}
