//! The first page of a large store, and the calls that arrive before the rest.

use std::sync::Arc;

use futures::FutureExt as _;
use rove_client_core::conversation::consent::Standing;
use rove_client_core::conversation::preference::Flag;
use rove_client_core::first_page::ROWS;
use rove_client_core::outbox::{self, Draft, Item, LocalId};
use rove_client_core::storage::store::{AppInfo, ConversationRow, Loaded, NameRow};
use rove_client_core::types::AccountInfo;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, PostNo};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::{ContentType, EventKind, Role};

use super::*;
use crate::{ConversationQuery, ConversationSummary, Feed, Filter, Phone, PhoneSystem, Unsent};

fn id(number: u64) -> ConversationId {
    ConversationId(u128::from(number).to_be_bytes())
}

fn message(seq: u64, author: AccountId) -> Event {
    Event {
        seq: Seq(seq),
        message_id: MessageId(seq),
        time_ms: 0,
        kind: EventKind::Message,
        author,
        device: DeviceId(2),
        writer: WriterId([2; 16]),
        post_no: PostNo(seq),
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: Vec::new().into(),
        body: "text".into(),
        extensions: Extensions::default(),
    }
}

/// Returns a conversation with two unread messages, and an account. `below` rolls the dice.
fn conversation(number: u64, below: &mut impl FnMut(u64) -> u64) -> Vec<Change> {
    let conversation = id(number);
    let account = AccountId(2 + number);
    let name = format!("{} {}", ["Name", "NAME", "Handle"][usize::try_from(below(3)).unwrap()], below(300));
    let info = AccountInfo { account, handle: format!("handle{number}"), name, avatar: None };
    let mut changes = vec![Change::Name(NameRow { info, app: AppInfo { is_bot: below(2) == 1, user_id: None } })];
    let mut row = ConversationRow { last_message_id: MessageId(below(99)), ..ConversationRow::new(conversation) };
    for event in [1, 2].map(|seq| message(seq, AccountId(2 + below(300)))) {
        row.held.event(event.seq);
        row.last_event = event.encode_body().into();
        changes.push(Change::Event {
            conversation,
            seq: event.seq,
            refers_to: Seq(0),
            encoded: row.last_event.clone(),
        });
    }
    match below(16) {
        1 => _ = row.flags.set(Flag::Archived, 2),
        2 => _ = row.flags.set(Flag::Favourite, 1),
        3 => row.standing = Standing::Blocked(account),
        4 => row.standing = Standing::Request(account),
        5 => (row.standing, row.peer) = (Standing::Asked, account),
        6 => (row.read, row.asking) = (Seq(1), vec![account]),
        7 | 8 => {
            row = ConversationRow {
                role: Role::None,
                last_message_id: row.last_message_id,
                ..ConversationRow::new(conversation)
            }
        }
        #[cfg(feature = "encryption")]
        9 => {
            row.settings.set(rove_protocol::registry::Setting::Encrypted.to(&true));
            // The row of an audience in which account 7 has no device.
            let name = [&[0x84][..], &conversation.0].concat();
            let value = [&[0, 0, 0, 0, 1, 7][..], &[0; 32]].concat();
            changes.push(Change::Keys { rows: vec![(name.into(), Some(value.into()))], is_durable: false });
        }
        _ => {}
    }
    if below(8) == 1 {
        let local = LocalId(number + 1);
        let draft = Draft::text(EventKind::Message, Seq(0), "queued");
        let item = Item { local, tag: None, writer: WriterId([1; 16]), number: None, draft, created_ms: 0, void: None };
        changes.push(Change::Outbox { conversation, change: outbox::Change::Put(item) });
    }
    changes.push(Change::Conversation(Box::new(row)));
    changes
}

fn open(folder: &Folder, extent: Extent) -> (Store, Loaded) {
    Store::open(&folder.options().store, None, WriterId([1; 16]), extent).unwrap()
}

fn execute(folder: &Folder, sql: &str) {
    rusqlite::Connection::open(folder.database()).unwrap().execute_batch(sql).unwrap();
}

/// Returns a store without ranks and counts, as of release 0.1.0, that a client has opened once,
/// and the list of that client. With the seed 0, all conversations are alike.
async fn migrated(fake: &Fake, conversations: u64, mut seed: u64) -> (Folder, Vec<ConversationSummary>) {
    let mut below = |limit: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005);
        (seed >> 33) % limit
    };
    let folder = Folder::new();
    let (account, device) = ALICE;
    let server = fake.address.to_string();
    let secret = vec![1; 32].into();
    let refresh_token = "refresh".to_owned();
    let account = AccountRow { server, account, device, secret, refresh_token, ..AccountRow::default() };
    let mut changes = vec![Change::Account(Box::new(account))];
    changes.extend((0..conversations).flat_map(|number| conversation(number, &mut below)));
    open(&folder, Extent::Whole).0.write(&changes).unwrap();
    execute(&folder, "UPDATE conversations SET listed = NULL");
    let client = early(&folder).await;
    assert!(has_loaded(&client));
    let list = client.conversation_list();
    client.close().await;
    (folder, list)
}

/// Opens a client that does not connect, and loads the rest only when a call blocks for it.
async fn early(folder: &Folder) -> Client {
    Client::load(folder.options(), Extent::FirstPage).await.unwrap()
}

fn has_loaded(client: &Client) -> bool {
    client.inner.loaded().now_or_never().is_some()
}

async fn follow<T>(feed: &mut Feed<T>, mut list: Vec<T>) -> Vec<T> {
    for change in soon(feed.next()).await.unwrap() {
        change.apply(&mut list);
    }
    list
}

/// Describes an entry with all that the SDKs add to it.
fn entry(client: &Client, summary: &ConversationSummary) -> String {
    let id = summary.id;
    let item = summary.last.as_ref().map(|last| client.user_id(last.author));
    let posts = (client.refused_messages(id), client.refused_edits(id), client.drafts(id), client.lost_count(id));
    format!("{:?}", (summary, item, posts, client.readers(id), client.unsent(), client.outage()))
}

#[tokio::test]
async fn the_first_page_is_the_top_of_the_whole_list() {
    let fake = Fake::start();
    for seed in [1, 3, 5] {
        let (folder, _) = migrated(&fake, 300, seed).await;
        let client = early(&folder).await;
        let mut with_last = client.conversation_list();
        with_last.retain(|summary| summary.last.is_some());
        client.close().await;
        // These have expired since the last run.
        let expiring =
            (0..300).flat_map(|number| [(number, 1), (number, 2)]).filter(|(number, seq)| (number + 1 + seq) % 7 == 0);
        let expires = |(number, seq)| Change::Expires { conversation: id(number), seq: Seq(seq), at_ms: 1 };
        open(&folder, Extent::Whole).0.write(&expiring.map(expires).collect::<Vec<_>>()).unwrap();
        let client = early(&folder).await;
        let page = follow(&mut client.find_conversations(ConversationQuery::new("")), Vec::new()).await;
        let without_last = page.iter().filter(|summary| summary.last.is_none()).map(|summary| summary.id);
        let expired: Vec<_> = without_last.filter(|id| with_last.iter().any(|summary| summary.id == *id)).collect();
        assert!(expired.len() < ROWS / 3);
        let page: Vec<_> = page.iter().map(|summary| entry(&client, summary)).collect();
        assert!(page.len() == ROWS && !has_loaded(&client));
        let mut whole = client.conversation_list();
        for summary in whole.iter_mut().filter(|summary| expired.contains(&summary.id)) {
            // The client may have read the message before the expired one by now.
            summary.last = None;
        }
        assert!(whole.len() > 2 * ROWS);
        for (early, summary) in page.iter().zip(&whole) {
            assert_eq!(*early, entry(&client, summary), "seed {seed}");
        }
        client.close().await;
    }
}

#[tokio::test]
async fn a_start_reads_no_events_and_the_same_first_rows_at_two_sizes() {
    let fake = Fake::start();
    for conversations in [210, 2_100] {
        let (folder, recounted) = migrated(&fake, conversations, 0).await;
        execute(&folder, "DROP TABLE events");
        let page = open(&folder, Extent::FirstPage).1;
        assert_eq!((page.conversations.len(), page.names.len()), (ROWS, 2));
        let client = early(&folder).await;
        assert!(client.conversation_list() == recounted && recounted.iter().all(|summary| summary.unread == 2));
        client.close().await;
    }
}

#[tokio::test]
async fn calls_before_the_rest_is_loaded_get_complete_answers() {
    let (folder, _) = migrated(&Fake::start(), 210, 0).await;
    let client = early(&folder).await;
    let mut all = client.conversations(Filter::All);
    let mut total = client.total_unread();
    let mut unread = client.conversations(Filter::Unread);
    let page = follow(&mut all, Vec::new()).await;
    let mut older = Box::pin(all.older(50));
    let mut last = Box::pin(client.open_conversation(id(0)));
    assert!((&mut older).now_or_never().is_none() && (&mut last).now_or_never().is_none());
    assert!(total.next().now_or_never().is_none() && unread.next().now_or_never().is_none());

    client.inner.load_in_background();
    assert_eq!(follow(&mut total, Vec::new()).await[0].messages, 420);
    assert!(!soon(older).await.unwrap());
    assert_eq!(soon(last).await.unwrap().cursor(), Seq(2));
    assert_eq!(follow(&mut all, page).await, client.conversation_list()[..150]);
    client.close().await;

    let client = early(&folder).await;
    (0..300).for_each(|_| client.set_listening(false));
    assert!(has_loaded(&client), "the queue of commands has a limit");
    client.close().await;
}

struct NoJobs;

impl PhoneSystem for NoJobs {
    fn schedule_job(&self, _: Unsent) {}
    fn cancel_job(&self) {}
}

#[tokio::test]
async fn damage_beyond_the_first_page_is_reported_and_loses_nothing() {
    let fake = Fake::start();
    let (folder, list) = migrated(&fake, 210, 0).await;
    execute(&folder, "UPDATE conversations SET row = unhex('ffff7f' || hex(row)) WHERE conversation = 1");
    let phone = Phone::new(folder.options(), Arc::new(NoJobs));
    let client = soon(phone.client()).await.unwrap().unwrap();
    assert!(matches!(soon(client.conversations(Filter::All).older(1)).await, Err(Error::Store(_))));
    assert!(matches!(soon(client.connected()).await, Err(Error::Closed(ErrorCode::Internal))));
    assert!(matches!(soon(phone.client()).await, Err(Error::Store(_))));

    execute(&folder, "UPDATE conversations SET row = substr(row, 4) WHERE conversation = 1");
    let client = early(&folder).await;
    assert_eq!(client.conversation_list(), list);
    client.close().await;
}
