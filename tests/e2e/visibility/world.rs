//! Plays the steps of a history with a real server and real clients.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::UNIX_EPOCH;

use futures::future::join_all;
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{ErrorCode, PostExtension, ReportReason, Role};
use rove_client::{
    Client, Conversation, ConversationSummary, Error, History, Outcome, PostHandle, PostOptions, Report, Right,
    SettingChange, Standing, StoredEvent,
};
use rove_push_fakes::{Http, Webhook};
use rove_tests::talk::wait_for_events;
use rove_tests::{Server, until};
use tempfile::TempDir;
use tokio::task::block_in_place;

use super::devices::{ALL, Kind, Person, handle};
use super::expected::Expected;
use super::model::{Form, PEOPLE, ROOMS, Rank, Room, Step, Token, Tokens, Who};
use super::tokens;
use crate::push::world::config;

/// The life of a fleeting message: long enough to reach the devices, and to get edits.
const FLEETING_S: u32 = 2;

pub(super) struct World {
    pub(super) expected: Expected,
    pub(super) people: BTreeMap<Who, Person>,
    accounts: BTreeMap<Who, AccountId>,
    pub(super) ids: BTreeMap<Room, ConversationId>,
    pub(super) seqs: BTreeMap<Token, Seq>,
    /// Gets the pushes and the bot's calls. The path of each is the handle.
    pub(super) hook: Webhook,
    pub(super) hooked: BTreeMap<String, Tokens>,
    /// The time of the newest post, and a date between the last two rounds.
    posted_ms: u64,
    purge_before: String,
    pub(super) server: Server,
    _dir: TempDir,
}

pub(super) fn admin(server: &Server, arguments: &[&str]) -> String {
    let (code, out, error) = block_in_place(|| server.admin(arguments));
    assert_eq!(code, Some(0), "{arguments:?}: {error}");
    out.trim().to_owned()
}

fn role(rank: Option<Rank>) -> Role {
    rank.map_or(Role::None, |rank| [Role::ReadOnly, Role::Member, Role::Admin, Role::Owner][rank as usize])
}

impl World {
    pub(super) async fn start(program: &Path) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let hook = Webhook::start(Http::Any).await;
        let home = dir.path();
        let keys = format!("notification_previews = true\n{}", config(home, "preview = true", &[hook.section(home)]));
        let server = block_in_place(|| {
            Server::builder(home).program(program).keys(&keys).variable("ROVE_PUSH_AGAIN_MS", "50").start()
        });
        admin(&server, &["bot", "create", "bot"]);
        let secret = admin(&server, &["bot", "webhook", "bot", &format!("{}/bot", hook.server.url())]);
        hook.expect_secret(&secret);
        let people = join_all(PEOPLE.map(|who| Person::sign_up(&server, &hook, &secret, home, who))).await;
        let mut world = Self {
            expected: Expected::new(),
            people: PEOPLE.into_iter().zip(people).collect(),
            accounts: BTreeMap::new(),
            ids: BTreeMap::new(),
            seqs: BTreeMap::new(),
            hook,
            hooked: BTreeMap::new(),
            posted_ms: 0,
            purge_before: String::new(),
            server,
            _dir: dir,
        };
        for who in PEOPLE.into_iter().chain([Who::Bot]) {
            let found = world.desk(Who::Ann).find_accounts(&[&handle(who)]).await.unwrap();
            world.accounts.insert(who, found[0].account);
        }
        for room in ROOMS {
            let id = world.create(room).await.unwrap();
            world.ids.insert(room, id);
        }
        world.update_desks().await;
        world
    }

    async fn create(&self, room: Room) -> Result<ConversationId, Error> {
        let [creator, other] = room.founders();
        let desk = self.desk(creator);
        let other = self.accounts[&other];
        let id = match room {
            Room::Group => desk.create_group("plain", &[other]).await?,
            Room::SecretGroup => desk.create_encrypted_group("secret", &[other]).await?,
            Room::Direct | Room::SecretDirect => desk.create_direct_with(other).await?,
        };
        if room == Room::SecretDirect {
            desk.open_conversation(id).await?.encrypt().await?;
        }
        Ok(id)
    }

    pub(super) fn person(&mut self, who: Who) -> &mut Person {
        self.people.get_mut(&who).unwrap()
    }

    pub(super) fn desk(&self, who: Who) -> &Client {
        &self.people[&who].devices[&Kind::Desk].client
    }

    fn chat(&self, who: Who, room: Room) -> Conversation {
        self.people[&who].devices[&Kind::Desk].open[&room].0.clone()
    }

    /// Returns the conversation of a text on a desk, and its seq.
    fn locate(&self, who: Who, token: Token) -> (Conversation, Seq) {
        (self.chat(who, self.expected.model.texts[&token].room), self.seqs[&token])
    }

    /// Returns the seq of the last text that an account gets in a conversation.
    fn last_seq(&self, who: Who, room: Room) -> Seq {
        let texts = self.expected.model.select(|text| text.room == room && text.audience.contains(&who));
        texts.iter().rev().find_map(|token| self.seqs.get(token).copied()).unwrap_or_default()
    }

    /// Waits until the list of a device has the heads, roles and settings of the model.
    pub(super) async fn informed(&self, who: Who, kind: Kind) {
        let model = &self.expected.model;
        let client = &self.people[&who].devices[&kind].client;
        for room in model.rooms(who) {
            let rank = model.rank(who, room);
            let head = self.last_seq(who, room);
            let is_current = |it: ConversationSummary| {
                let has_settings = it.is_encrypted() == room.is_encrypted()
                    && it.settings.keep_s().is_some() == model.timers.contains(&room)
                    && (it.settings.lowest_role(Right::Post, 2) == Role::Admin) == model.only_admins.contains(&room)
                    && matches!(it.standing, Standing::Blocked(_)) == model.blocks_peer(who, room);
                it.head >= head && it.role == role(rank) && (rank.is_none() || has_settings)
            };
            let what = format!("the news of {room:?} on the {kind:?} of {who:?}");
            until(&what, async || client.summary(self.ids[&room]).is_some_and(is_current)).await;
        }
    }

    /// Opens all conversations on a device, and waits for their events.
    pub(super) async fn read_all(&mut self, who: Who, kind: Kind) {
        self.informed(who, kind).await;
        for room in self.expected.model.rooms(who) {
            let id = self.ids[&room];
            let last = self.last_seq(who, room);
            let device = self.person(who).device(kind);
            device.enter(room, id).await;
            let (chat, screen) = device.open.get_mut(&room).unwrap();
            wait_for_events(chat, last).await;
            screen.items();
        }
        let loaded = self.expected.model.select(|text| text.audience.contains(&who));
        self.person(who).loaded.insert(kind, loaded);
    }

    pub(super) async fn update_desks(&mut self) {
        for who in self.people.keys().copied().collect::<Vec<_>>() {
            self.read_all(who, Kind::Desk).await;
        }
    }

    /// Takes a step that the model has not applied yet. An error is a refusal.
    pub(super) async fn take(&mut self, step: Step) -> Result<(), ErrorCode> {
        let (chat, post) = match step {
            Step::Write(who, room, form) => {
                let chat = self.chat(who, room);
                let token = self.expected.model.now;
                let post = self.write(&chat, &tokens::text(token, form), form).await;
                let seq = self.outcome(&chat, post).await.inspect_err(|_| _ = self.person(who).unsent.insert(token))?;
                self.seqs.insert(token, seq);
                return Ok(());
            }
            Step::Delete(who, token) => {
                let (chat, seq) = self.locate(who, token);
                (chat.clone(), chat.delete(seq).await)
            }
            Step::Unreact(who, token) => {
                let (chat, seq) = self.locate(who, token);
                (chat.clone(), chat.react(seq, "").await)
            }
            _ => return self.change(step).await.map_err(|error| error.code()),
        };
        self.outcome(&chat, post).await.map(drop)
    }

    async fn write(&self, chat: &Conversation, text: &str, form: Form) -> Result<PostHandle, Error> {
        let plain = PostOptions::default();
        match form {
            Form::Message | Form::ToBot => chat.post(text).await,
            Form::Fleeting => chat.post_with(text, PostOptions { expires_s: Some(FLEETING_S), ..plain }).await,
            Form::Lasting => chat.post_with(text, PostOptions { expires_s: Some(86_400), ..plain }).await,
            Form::Reply(to) => chat.reply(self.seqs[&to], text).await,
            Form::InThread(root) => chat.post_with(text, PostOptions { thread: Some(self.seqs[&root]), ..plain }).await,
            Form::Edit(of) => chat.edit(self.seqs[&of], text).await,
            Form::Reaction(to) | Form::LongReaction(to) => chat.react(self.seqs[&to], text).await,
        }
    }

    /// Waits for the outcome of a post. The user dismisses a refused one.
    async fn outcome(&mut self, chat: &Conversation, post: Result<PostHandle, Error>) -> Result<Seq, ErrorCode> {
        let post = post.map_err(|error| error.code())?;
        let item = post.item();
        match post.outcome().await.unwrap() {
            Outcome::Posted { seq, time_ms, .. } => {
                self.posted_ms = time_ms;
                Ok(seq)
            }
            Outcome::Refused(code) => {
                // Only a refused message stays in the timeline.
                _ = chat.cancel(item).await;
                Err(code)
            }
        }
    }

    /// Takes a step that is no post.
    async fn change(&mut self, step: Step) -> Result<(), Error> {
        let seat = async |by, who, room, rank| {
            self.desk(by).change_members(self.ids[&room], &[(self.accounts[&who], role(rank))]).await
        };
        let set = async |room, change| self.chat(Who::Ann, room).change_settings(&[change]).await;
        match step {
            Step::Seat(who, room, rank) => {
                seat(Who::Ann, who, room, Some(rank)).await?;
                // An account that has left by itself may only be invited.
                let members = self.desk(Who::Ann).members(self.ids[&room]).await?;
                if members.iter().all(|(member, _)| member.account != self.accounts[&who]) {
                    self.desk(who).accept(self.ids[&room]).await?;
                }
            }
            Step::Leave(who, room) => seat(who, who, room, None).await?,
            Step::Remove(who, room) => seat(Who::Ann, who, room, None).await?,
            Step::ShareHistory(is_on) => {
                self.chat(Who::Ann, Room::Group)
                    .set_history(if is_on { History::All } else { History::Joined })
                    .await?;
            }
            Step::OnlyAdminsPost(room, is_on) => {
                set(room, SettingChange::Right(Right::Post, is_on.then_some(Role::Admin))).await?;
            }
            Step::Timer(room, is_on) => set(room, SettingChange::Keep(is_on.then_some(FLEETING_S.into()))).await?,
            Step::Pin(token) => {
                let (chat, seq) = self.locate(Who::Ann, token);
                chat.pin(seq).await?;
            }
            Step::Block(who, other, true) => self.desk(who).block(self.accounts[&other]).await?,
            Step::Block(who, other, false) => self.desk(who).unblock(self.accounts[&other]).await?,
            Step::Report(who, token) => {
                let (chat, seq) = self.locate(who, token);
                let account = self.accounts[&self.expected.model.texts[&token].author];
                let conversation = chat.id();
                let reason = ReportReason::Spam;
                let comment = handle(who);
                self.desk(who)
                    .accepting(rove_client::Risk::Disclosure)
                    .report(Report { conversation, account, messages: vec![seq], reason, comment })
                    .await?;
            }
            Step::Purge => _ = admin(&self.server, &["purge", "--before", &self.purge_before, "--yes", "--now"]),
            Step::EraseAccount(who) => self.erase(who).await,
            Step::LaptopOnline(who, is_online) => self.person(who).set_laptop_online(is_online).await,
            Step::LaptopReads(who) => {
                self.person(who).set_laptop_online(true).await;
                self.read_all(who, Kind::Laptop).await;
                self.person(who).device(Kind::Laptop).open.clear();
            }
            Step::Check => self.end_round().await,
            Step::Write(..) | Step::Delete(..) | Step::Unreact(..) => unreachable!("{step:?} is a post"),
        }
        Ok(())
    }

    /// Erases an account, and waits for the notice in its groups.
    async fn erase(&mut self, who: Who) {
        self.people.remove(&who).unwrap().close().await;
        admin(&self.server, &["account", "delete", &handle(who), "--now"]);
        let is_notice = |stored: &StoredEvent| stored.event.extensions.get(PostExtension::AccountErased.0).is_some();
        for room in self.expected.model.rooms(who).into_iter().filter(|room| room.is_group()) {
            let chat = self.chat(Who::Ann, room);
            until("the erasure", async || chat.events_after(Seq(0), ALL).await.unwrap().iter().any(is_notice)).await;
        }
    }

    /// Finds a date after all posts so far, and before all later ones. A purge takes whole seconds.
    async fn end_round(&mut self) {
        let now_ms = || u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
        until("the next second", async || now_ms() / 1_000 > self.posted_ms / 1_000).await;
        let date = Command::new("date").args(["-u", "+%Y-%m-%d %H:%M:%S"]).output().unwrap();
        self.purge_before = String::from_utf8(date.stdout).unwrap();
    }
}
