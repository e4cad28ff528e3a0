//! Tests of deliveries in conversations that the recipient has not opened.

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{AnswerRequest, Block, Body, ConversationDown, Delivered, MarkDelivered, SetPrivacy};
use rove_protocol::registry::{Audience, Method, RequestAnswer};

use crate::consent::{done, frames, opened};
use crate::support::{Client, Stream, User, World, post};

async fn report(client: &mut Client, conversation: ConversationId, seq: u64) {
    let conversations = vec![Delivered::new(conversation, Seq(seq))].into();
    done(client, Method::MarkDelivered, MarkDelivered::new(conversations).encode_body()).await;
}

/// Makes a request twice. The hub learns of a change after its answer, and before the next answer.
async fn change(client: &mut Client, method: Method, body: impl Body) {
    for _ in 0..2 {
        done(client, method, body.encode_body()).await;
    }
}

pub(crate) async fn block(client: &mut Client, account: AccountId, blocked: bool) {
    change(client, Method::Block, Block { account, blocked }).await;
}

async fn wait_for_delivery(stream: &mut Stream, account: AccountId, seq: u64) {
    loop {
        if let ConversationDown::Receipt(receipt) = stream.conversation().await
            && (receipt.account, receipt.delivered) == (account, Seq(seq))
        {
            return assert!(receipt.read < Seq(seq));
        }
    }
}

/// Returns the delivery that a new stream reports. The second answer follows all its receipts.
async fn shown(client: &Client, user: &User, id: ConversationId, of: AccountId) -> Option<Seq> {
    let (mut stream, _) = opened(client, user, id).await;
    let mut all = frames(&mut stream).await;
    all.append(&mut frames(&mut stream).await);
    all.into_iter().rev().find_map(|frame| match frame {
        ConversationDown::Receipt(receipt) if receipt.account == of => Some(receipt.delivered),
        _ => None,
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delivery_reaches_open_and_later_streams_and_writes_nothing() {
    let world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let id = a.direct(bob.account).await.conversation;
    let (mut stream, _) = opened(&a, &alice, id).await;
    for number in 1..=2 {
        stream.send(&post(number, "hello")).await;
        stream.posted().await;
    }
    let partition = world.node.partition_of(id);
    let row = || rove_core::conversation::read::partition(world.node.state(), partition).unwrap().unwrap();
    let before = row();

    report(&mut b, id, 2).await;
    wait_for_delivery(&mut stream, bob.account, 2).await;
    drop(stream);
    report(&mut b, id, 3).await;
    report(&mut b, id, 2).await;
    // `Confirm` waits for everything that was committed before.
    assert_eq!(shown(&a, &alice, id, bob.account).await, Some(Seq(3)));
    assert_eq!(row(), before);
    world.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rove_6_7_4_a_delivery_is_hidden_like_every_receipt() {
    let world = World::start_asking().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let eve = world.user("eve").await;
    let mut a = world.session(&alice).await;
    let mut b = world.session(&bob).await;
    let mut e = world.session(&eve).await;
    let id = a.direct(bob.account).await.conversation;
    let (mut stream, _) = opened(&a, &alice, id).await;
    for number in 1..=4 {
        stream.send(&post(number, "hello?")).await;
        stream.posted().await;
    }
    let is_hidden = async |seq| shown(&a, &alice, id, bob.account).await < Some(Seq(seq));
    report(&mut b, id, 2).await;
    assert_eq!(shown(&a, &alice, id, bob.account).await, None, "the request is open");
    change(&mut b, Method::AnswerRequest, AnswerRequest { conversation: id, answer: RequestAnswer::Accept }).await;
    assert!(is_hidden(2).await, "the report was not kept");

    let privacy = |activity| SetPrivacy { presence: Audience::Conversations, activity };
    change(&mut b, Method::SetPrivacy, privacy(false)).await;
    report(&mut b, id, 3).await;
    assert_eq!(shown(&a, &alice, id, bob.account).await, None);
    change(&mut b, Method::SetPrivacy, privacy(true)).await;
    assert!(is_hidden(3).await);

    block(&mut b, alice.account, true).await;
    report(&mut b, id, 4).await;
    assert_eq!(shown(&a, &alice, id, bob.account).await, None);
    block(&mut b, alice.account, false).await;
    assert!(is_hidden(4).await);

    report(&mut e, id, 5).await;
    report(&mut e, ConversationId([9; 16]), 5).await;
    assert_eq!(shown(&a, &alice, id, eve.account).await, None, "she is no member");
    report(&mut b, id, 5).await;
    wait_for_delivery(&mut stream, bob.account, 5).await;
    world.stop().await;
}
