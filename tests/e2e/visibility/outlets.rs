//! Reads the texts that an outlet really has.

use std::collections::btree_map::Entry;

use rove_client::{Client, Conversation, Error, SearchQuery, Wanted, read_notification};
use rove_tests::TIMEOUT;
use serde_json::{Value, json};

use super::devices::{ALL, Kind, Screen, handle, timeline};
use super::expected::Outlet;
use super::model::{Room, Tokens, Who};
use super::tokens::{WORD, in_files, in_value};
use super::world::{World, admin};

pub(super) async fn read(world: &mut World, outlet: Outlet, who: Who, kind: Kind) -> Result<Tokens, Error> {
    let client = || &world.people[&who].devices[&kind].client;
    let mut texts = Tokens::new();
    match outlet {
        Outlet::OpenTimelines => {
            let open = world.person(who).device(kind).open.values_mut();
            texts.extend(open.flat_map(|(_, screen)| in_value(&screen.items())));
        }
        Outlet::Store => texts = in_files(&world.people[&who].dir(kind)),
        Outlet::List => texts = in_value(&world.person(who).device(kind).list.items()),
        Outlet::LocalSearch => texts = in_value(&client().search(Wanted { limit: ALL, ..Wanted::new(WORD) }).await?),
        Outlet::ServerSearch => texts = search(client()).await?,
        Outlet::FollowedThreads => texts = in_value(&client().followed_threads(ALL).await?),
        Outlet::Export => texts = export(client()).await?,
        Outlet::Threads => texts = threads(world, who, kind).await?,
        Outlet::Pins | Outlet::Quotes | Outlet::Timelines => {
            for room in world.expected.model.rooms(who) {
                let chat = client().open_conversation(world.ids[&room]).await?;
                texts.extend(in_conversation(world, outlet, room, &chat).await?);
            }
        }
        Outlet::Notification => {
            let access = &world.people[&who].access;
            let dir = tempfile::tempdir().unwrap();
            for id in world.ids.values() {
                let push = json!({ "content": { "conversation": id.to_string(), "seq": 1, "push": "" } }).to_string();
                texts.extend(in_value(&read_notification(access, push.as_bytes(), dir.path(), TIMEOUT).await?));
            }
        }
        Outlet::Reports => {
            let list: Value = serde_json::from_str(&admin(&world.server, &["report", "list", "--json"])).unwrap();
            let own = list["reports"].as_array().unwrap().iter().filter(|report| report["comment"] == handle(who));
            texts.extend(own.flat_map(in_value));
        }
        Outlet::Pushes | Outlet::Webhook => {
            while !world.hook.calls.is_empty() {
                let call = world.hook.calls.next().await;
                world.hooked.entry(call.path).or_default().extend(in_value(&call.json));
            }
            texts.extend(world.hooked.get(&format!("/{}", handle(who))).into_iter().flatten());
        }
        Outlet::OpenStream => texts = world.person(who).open_stream()?,
        Outlet::NewStream => texts = world.person(who).new_stream().await?,
    }
    Ok(texts)
}

async fn in_conversation(world: &World, outlet: Outlet, room: Room, chat: &Conversation) -> Result<Tokens, Error> {
    let messages = world.expected.model.select(|text| text.room == room && text.token == text.message);
    let seqs = match outlet {
        Outlet::Pins => chat.summary().unwrap().settings.pins(),
        Outlet::Quotes => messages.iter().filter_map(|token| world.seqs.get(token).copied()).collect(),
        _ => return Ok(in_value(&timeline(chat).await?.items())),
    };
    let mut texts = Tokens::new();
    for seq in seqs {
        texts.extend(in_value(&chat.message(seq).await?));
    }
    Ok(texts)
}

async fn threads(world: &mut World, who: Who, kind: Kind) -> Result<Tokens, Error> {
    for root in world.expected.roots(who) {
        let id = world.ids[&world.expected.model.texts[&root].room];
        let seq = world.seqs[&root];
        let device = world.person(who).device(kind);
        if let Entry::Vacant(closed) = device.threads.entry(root) {
            closed.insert(Screen::new(device.client.open_conversation(id).await?.thread(seq).await?).await?);
        }
    }
    Ok(world.person(who).device(kind).threads.values_mut().flat_map(|screen| in_value(&screen.items())).collect())
}

async fn search(client: &Client) -> Result<Tokens, Error> {
    let mut query = SearchQuery::new(WORD);
    let mut texts = Tokens::new();
    loop {
        let step = client.accepting(rove_client::Risk::Disclosure).search_history(&query).await?;
        texts.extend(in_value(&step.messages));
        let Some(next) = step.next else { return Ok(texts) };
        query.after = Some(next);
    }
}

async fn export(client: &Client) -> Result<Tokens, Error> {
    let mut after = None::<String>;
    let mut texts = Tokens::new();
    loop {
        let page = client.export(after.as_deref()).await?;
        texts.extend(in_value(&page.lines));
        let Some(next) = page.next else { return Ok(texts) };
        after = Some(next);
    }
}
