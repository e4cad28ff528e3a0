//! The quota of an account: how much it may post in a day.

use std::time::Duration;

use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::ids::{Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{ConversationDown, Open, Post};
use rove_protocol::registry::{ErrorCode, EventKind, StreamType};
use rove_server_api::edge::EdgeConfig;

use super::support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_over_its_quota_posts_again_with_a_higher_one() {
    let often = Duration::from_millis(10);
    let world = World::start_with(EdgeConfig { report_every: often, drain: often, ..EdgeConfig::default() }).await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let run = async |command| soon("an answer of the directory", world.node.run(&command)).await.unwrap();
    let quota = |quota| DirectoryCommand::SetQuota { account: alice.account, quota };
    assert_eq!(run(quota(Some(3 * limits::BODY as u64))).await, DirectoryOutcome::Done);

    let mut a = world.session(&alice).await;
    let b = world.session(&bob).await;
    let conversation = a.direct(bob.account).await.conversation;
    let mut stream = a.open(conversation, 1).await;
    stream.opened().await;
    let long = "x".repeat(limits::BODY);
    let is_over = || world.hub.stats().refusals.all().any(|(limit, count)| limit == "posted_in_a_day" && count > 0);
    let mut next = 1;
    let flood = async {
        while !is_over() {
            stream.send(&post(next, &long)).await;
            match stream.answer().await {
                ConversationDown::Posted(_) => next += 1,
                ConversationDown::Refused(refused) => {
                    assert_eq!((refused.code, refused.consumed), (ErrorCode::RateLimited, false));
                    assert!(refused.retry_after_ms > 0);
                }
                other => panic!("{other:?}"),
            }
        }
    };
    soon("the end of the quota", flood).await;
    assert!(next > 3, "{next}");
    for kind in [EventKind::Reaction, EventKind::Deletion] {
        let retraction = Post { kind, refers_to: Seq(2), ..post(next, "") };
        // The flood may also have reached a limit on bursts.
        let accepted = async {
            loop {
                stream.send(&retraction).await;
                if matches!(stream.answer().await, ConversationDown::Posted(_)) {
                    return;
                }
            }
        };
        soon("a retraction over the quota", accepted).await;
        next += 1;
    }
    let mut at_bob = Stream::open(&b.connection, StreamType::Conversation).await;
    at_bob.send(&Open { writer: WriterId([8; 16]), ..open(conversation, 1) }).await;
    at_bob.opened().await;
    at_bob.send(&post(1, "I can still write")).await;
    at_bob.posted().await;

    run(quota(None)).await;
    let again = async {
        loop {
            stream.send(&post(next, &long)).await;
            if matches!(stream.answer().await, ConversationDown::Posted(_)) {
                return;
            }
        }
    };
    soon("a post with the higher quota", again).await;
    world.stop().await;
}
