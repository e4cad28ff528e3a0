//! The vectors of custom data, user ids, signals and the policy.

use rove_protocol::extension::Extensions;
use rove_protocol::ids::*;
use rove_protocol::message::*;

use crate::common::messages::*;
use crate::samples::Sample;

fn card() -> CustomData {
    CustomData::new("ride".to_owned(), r#"{"id":81}"#.to_owned())
}

/// Returns frames with their stream and direction.
pub(crate) fn frames() -> Vec<(&'static str, &'static str, Sample)> {
    let signal =
        |account, json: &str| Signal::new(CONVERSATION, AccountId(account), "at".into(), json.into()).to_frame();
    let mut policy = Policy::default();
    (policy.create_conversations, policy.signals) = (false, true);
    let welcome_with = |policy| welcome().to_frame_with_policy(None, FileLimits::default(), policy);
    let welcome = welcome_with(policy);
    let mut open = Policy::default();
    open.cross_backends = true;
    let across = welcome_with(open);
    let post = Post { extensions: Extensions::default().with_data(Some(&card())), ..post(1) };
    vec![
        ("control", "down", ("Welcome with a policy", "Users create no conversations, and signals are on.", welcome)),
        ("control", "down", ("Welcome across backends", "Bit 8 of the policy is set.", across)),
        ("conversation", "up", ("Post with data", "The extension Data follows the fields.", post.to_frame())),
        ("datagram", "up", ("Signal", "A position.", signal(0, "[52.5,13.4]"))),
        ("datagram", "down", ("Signal, forwarded", "The server has set the account.", signal(43, "[52.5,13.4]"))),
        ("datagram", "up", ("Signal without JSON", "It is skipped.", signal(0, "[52.5,"))),
        ("control", "up", ("Signal on a stream", "It is skipped.", signal(0, "1"))),
    ]
}

pub(crate) fn bodies() -> Vec<Sample> {
    let profile = Profile { account: AccountId(43), handle: "u1".to_owned(), name: String::new(), status: None };
    let profiles = Profiles::with_user_ids(vec![(profile, ProfileExtras::default(), Some("rider-7".to_owned()))]);
    let settings = Settings { fields: vec![Field::of_data(Some(&card().json)).unwrap()].into() };
    vec![
        ("CustomData", "The value of the extension Data.", card().encode_body()),
        ("Profiles with a user id", "The item has the extension UserId.", profiles.encode_body()),
        ("Settings with data", "The value is the JSON text.", settings.encode_body()),
    ]
}
