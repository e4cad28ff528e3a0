//! The search, compared with a model that knows nothing of rows, ranges or indexes.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::extension::Extensions;
use rove_protocol::file::{self, Attachments, FileInfo, FileKind};
use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event, Post, Search, SearchPage};
use rove_protocol::registry::{EventKind, Role, Setting};

use super::files::with_files;
use super::support::*;
use crate::apply_version::ApplyVersions;
use crate::cluster::placement::ShardMap;
use crate::command::{ConversationCommand, ConversationOutcome};
use crate::conversation::search::{Budget, Searcher, search};
use crate::conversation::{erasure_step, read};

const WORDS: [&str; 6] = ["hotel", "hot", "Lisbon", "train", "привет", "ticket"];
const PEOPLE: u64 = 4;

/// A hit: its conversation, its seq and its text.
type Hit = (ConversationId, Seq, String);

/// Returns a map with all shards in the partition of the tests.
fn shards() -> ShardMap {
    let shards: ShardMap = postcard::from_bytes(&[2, 0, 0]).unwrap();
    assert_eq!(shards.of_conversation(ConversationId::default()), PARTITION);
    shards
}

/// Runs a search to its end, and returns the responses.
fn pages(world: &World, account: AccountId, mut request: Search, budget: Budget) -> Vec<SearchPage> {
    let shards = shards();
    let mut pages = Vec::new();
    loop {
        let searcher = Searcher { account, shards: &shards, now_ms: world.now_ms };
        let page = search(&world.store, searcher, &request, budget).unwrap();
        assert!(page.hits.len() <= request.limit as usize && page.encode_body().len() <= limits::FRAME - 64);
        assert!(page.searched <= page.total);
        let next = (page.before_ms, page.before_id);
        let done = page.done;
        pages.push(page);
        if done {
            return pages;
        }
        assert!(next < (request.before_ms, request.before_id), "each request advances");
        (request.before_ms, request.before_id) = next;
    }
}

fn hits(pages: &[SearchPage]) -> Vec<Hit> {
    let all = pages.iter().flat_map(|page| page.hits.iter());
    all.map(|hit| {
        let event = Event::decode_body(hit.event.clone()).unwrap();
        (hit.conversation, event.seq, file::text_of(event.content_type, &event.body).unwrap())
    })
    .collect()
}

fn attached(no: u64, caption: &str, info: FileInfo) -> Post {
    let body = Attachments { caption: caption.to_owned(), files: vec![info].into() };
    Post { body: body.encode_body().into(), ..with_files(no, &[1]) }
}

struct Said {
    conversation: ConversationId,
    seq: Seq,
    position: (u64, MessageId),
    author: u64,
    file: Option<&'static str>,
    /// For the message, then for each edit: the text, the accounts that got it, and whether the
    /// apply version was raised by then.
    versions: Vec<(String, BTreeSet<u64>, bool)>,
    gone_ms: u64,
}

/// A random history, and what each account has got of it.
struct Story {
    world: World,
    random: u64,
    is_raised: bool,
    members: BTreeMap<ConversationId, BTreeSet<u64>>,
    directs: BTreeMap<ConversationId, [u64; 2]>,
    blocks: BTreeSet<(u64, u64)>,
    numbers: BTreeMap<(ConversationId, u64), u64>,
    said: Vec<Said>,
}

impl Story {
    fn new(seed: u64) -> Self {
        let mut world = World::new();
        let mut members = BTreeMap::new();
        let mut directs = BTreeMap::new();
        for owner in 1..=3 {
            members.insert(world.group(person(owner), &[]), BTreeSet::from([owner]));
            let id = world.direct(person(owner), person(PEOPLE));
            members.insert(id, BTreeSet::from([owner, PEOPLE]));
            directs.insert(id, [owner, PEOPLE]);
        }
        let (blocks, numbers, said) = Default::default();
        Self { world, random: seed, is_raised: false, members, directs, blocks, numbers, said }
    }

    fn below(&mut self, end: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % end
    }

    fn word(&mut self) -> &'static str {
        WORDS[self.below(WORDS.len() as u64) as usize]
    }

    fn conversation(&mut self) -> ConversationId {
        let index = self.below(self.members.len() as u64) as usize;
        *self.members.keys().nth(index).unwrap()
    }

    fn blocks_peer(&self, id: ConversationId, who: u64) -> bool {
        self.directs.get(&id).is_some_and(|peers| peers.iter().any(|peer| self.blocks.contains(&(who, *peer))))
    }

    fn version(&mut self, id: ConversationId) -> (String, BTreeSet<u64>, bool) {
        let readers = self.members[&id].iter().copied().filter(|who| !self.blocks_peer(id, *who)).collect();
        (format!("{}, {}!", self.word(), self.word()), readers, self.is_raised)
    }

    /// Returns the seq and the position, or `None` if the post is refused.
    fn post(&mut self, id: ConversationId, who: u64, mut post: Post) -> Option<(Seq, (u64, MessageId))> {
        if !self.members[&id].contains(&who) {
            return None;
        }
        let number = self.numbers.entry((id, who)).or_default();
        *number += 1;
        post.post_no.0 = *number;
        let outcome = if post.extensions.files().unwrap().is_empty() {
            self.world.post(id, person(who), &post)
        } else {
            self.world.send(id, person(who), &post)
        };
        let ConversationOutcome::Posted(posted) = outcome else { return None };
        Some((posted.seq, (posted.time_ms, posted.message_id)))
    }

    fn say(&mut self, id: ConversationId, author: u64) {
        let version = self.version(id);
        let kind = if self.is_raised { self.below(8) } else { 7 };
        let file = (kind == 0).then(|| self.word());
        let expiry = (kind == 1).then(|| 1 + self.below(20));
        let root = self.said.iter().rfind(|said| kind == 2 && said.conversation == id).map(|said| said.seq);
        let post = match file {
            Some(name) => attached(0, &version.0, FileInfo { name: format!("{name}.pdf"), ..FileInfo::default() }),
            None => Post {
                extensions: Extensions::default().with_expiry(expiry).with_thread(root),
                ..message(0, &version.0)
            },
        };
        if let Some((seq, position)) = self.post(id, author, post) {
            let gone_ms = expiry.map_or(u64::MAX, |seconds| position.0 + seconds * 1_000);
            self.said.push(Said { conversation: id, seq, position, author, file, versions: vec![version], gone_ms });
        }
    }

    fn change(&mut self, kind: EventKind) {
        let index = self.below(self.said.len() as u64 + 1) as usize;
        let Some(&Said { conversation, seq, author, file, .. }) = self.said.get(index) else { return };
        let version = self.version(conversation);
        let has_file = file.is_some() && kind == EventKind::Edit;
        let post = if has_file { attached(0, &version.0, FileInfo::default()) } else { message(0, &version.0) };
        if self.post(conversation, author, Post { kind, refers_to: seq, ..post }).is_some() {
            match kind {
                EventKind::Edit => self.said[index].versions.push(version),
                EventKind::Deletion => self.said[index].gone_ms = 0,
                _ => {}
            }
        }
    }

    fn step(&mut self) {
        self.world.now_ms += self.below(3) * 100;
        let id = self.conversation();
        let who = 1 + self.below(PEOPLE);
        match self.below(20) {
            0..=2 => self.change(EventKind::Edit),
            3 => self.change(EventKind::Deletion),
            4 => self.change(EventKind::Reaction),
            5 | 6 if !self.directs.contains_key(&id) => {
                let owner = (1..=3).find(|owner| id == ConversationId::group(AccountId(*owner), [5; 16])).unwrap();
                let members = self.members.get_mut(&id).unwrap();
                if who != owner {
                    let joins = members.insert(who) || !members.remove(&who);
                    let role = if joins { Role::Member } else { Role::None };
                    found(&self.world.change(person(owner), id, &[(person(who), role)]));
                    // The first group shows its new members all that was written since the raise.
                    let shared = self.said.iter_mut().filter(|said| joins && owner == 1 && said.conversation == id);
                    for version in shared.flat_map(|said| &mut said.versions).filter(|version| version.2) {
                        version.1.insert(who);
                    }
                }
            }
            7 if self.is_raised => {
                let other = 1 + (who + self.below(PEOPLE - 1)) % PEOPLE;
                let blocked = self.blocks.insert((who, other)) || !self.blocks.remove(&(who, other));
                let block = ConversationCommand::Block { actor: person(who), peer: AccountId(other), blocked };
                assert_eq!(self.world.run(block), ConversationOutcome::Done);
            }
            8 if self.is_raised && self.below(4) == 0 => {
                let due = read::expired(&self.world.store, PARTITION, self.world.now_ms, 2).unwrap();
                self.world.run(ConversationCommand::Expire { due });
            }
            _ => self.say(id, who),
        }
    }

    fn request(&mut self) -> Search {
        let words: Vec<_> = (0..self.below(3)).map(|_| self.word().to_uppercase()).collect();
        let mut request = Search::new(words.join(" "));
        request.conversation = (self.below(4) == 0).then(|| self.conversation());
        request.author = (self.below(4) == 0).then(|| AccountId(1 + self.below(PEOPLE)));
        request.files = self.below(8) == 0;
        if self.below(4) == 0 {
            request.from_ms = self.world.now_ms - self.below(300) * 100;
        }
        if self.below(4) == 0 {
            request.before_ms = self.world.now_ms - self.below(200) * 100;
        }
        request.limit = [1, 3, 100][self.below(3) as usize];
        request
    }

    /// Returns the text that an account reads. An edit erases the text before it, unless either is
    /// an edit of the first apply version.
    fn text(said: &Said, who: u64) -> Option<&str> {
        let first = said.versions.first()?;
        let last = said.versions.len() - 1;
        let mut kept = said.versions.iter().enumerate().filter(|(at, version)| *at == 0 || *at == last || !version.2);
        let (at, newest) = kept.rfind(|(_, version)| version.1.contains(&who))?;
        let is_replaced = at == 0 && last > 0 && said.versions[last].2;
        first.1.contains(&who).then_some(if is_replaced { "" } else { newest.0.as_str() })
    }

    fn expected(&self, who: u64, request: &Search) -> Vec<Hit> {
        let mut all = Vec::new();
        for said in &self.said {
            let id = said.conversation;
            let Some(text) = Self::text(said, who) else { continue };
            let whole = format!("{text} {}", said.file.unwrap_or_default()).to_lowercase();
            let is_unwanted = if self.directs.contains_key(&id) {
                self.blocks_peer(id, who) && request.conversation.is_none()
            } else {
                self.blocks.contains(&(who, said.author))
            };
            if request.text.to_lowercase().split(' ').all(|word| whole.contains(word))
                && !is_unwanted
                && said.gone_ms > self.world.now_ms
                && request.conversation.is_none_or(|wanted| wanted == id)
                && request.author.is_none_or(|wanted| wanted.0 == said.author)
                && (said.file.is_some() || !request.files)
                && (request.from_ms..request.before_ms).contains(&said.position.0)
            {
                all.push((said.position, (id, said.seq, text.to_owned())));
            }
        }
        all.sort();
        all.into_iter().rev().map(|(_, hit)| hit).collect()
    }
}

#[test]
fn rove_12_1_1_a_search_returns_exactly_the_readable_matches() {
    let mut compared = 0;
    for seed in 0..16 {
        let mut story = Story::new(seed);
        for step in 0..300 {
            // Each second history begins with the first apply version.
            if step == seed % 2 * 120 {
                story.world.raise_to(ApplyVersions::THIS.highest);
                story.is_raised = true;
                let first = ConversationId::group(alice().account, [5; 16]);
                story.world.set(alice(), first, &[Setting::History.to(&true)]);
            }
            story.step();
        }
        for _ in 0..24 {
            let who = 1 + story.below(PEOPLE);
            let request = story.request();
            let events = [0, 300, 100_000][story.below(3) as usize];
            let budget = Budget { events, chunk: 1 << story.below(7), per_setup: story.below(2) };
            let expected = story.expected(who, &request);
            let got = hits(&pages(&story.world, AccountId(who), request.clone(), budget));
            assert_eq!(got, expected, "seed {seed}, account {who}, {request:?}, {budget:?}");
            compared += expected.len();
        }
    }
    assert!(compared > 1_000, "only {compared} hits");
}

#[test]
fn rove_12_1_2_a_search_reveals_nothing_after_a_departure() {
    let mut world = World::raised();
    let id = world.group(alice(), &[(bob(), Role::Member)]);
    (1..=5).for_each(|no| _ = world.say(id, alice(), no, "hotel"));
    world.change(bob(), id, &[(bob(), Role::None)]);
    let budget = Budget { events: 0, chunk: 1, per_setup: 0 };
    let before = pages(&world, bob().account, Search::new("hotel".into()), budget);
    world.now_ms += 1_000;
    (6..=50).for_each(|no| _ = world.say(id, alice(), no, "hotel"));
    assert_eq!(pages(&world, bob().account, Search::new("hotel".into()), budget), before);
    assert_eq!(hits(&before).len(), 5);
    let mut named = Search::new("hotel".into());
    named.conversation = Some(id);
    assert_eq!(hits(&pages(&world, carol().account, named, budget)), []);
}

#[test]
fn erased_accounts_and_declined_requests_are_not_found() {
    let mut world = World::raised();
    let group = world.group(alice(), &[(bob(), Role::Member)]);
    world.say(group, bob(), 1, "hotel");
    let create = Box::new(ConversationCommand::CreateDirect { actor: carol(), peer: alice().account });
    let direct = found(&world.run(ConversationCommand::Ask { strangers: vec![alice().account], command: create }));
    world.say(direct, carol(), 1, "hotel");
    let count =
        |world: &World| hits(&pages(world, alice().account, Search::new("hotel".into()), Budget::default())).len();
    assert_eq!(count(&world), 2);
    world.run(ConversationCommand::Answer { actor: alice(), conversation: direct, accept: false });
    assert_eq!(count(&world), 1);
    world.run(erasure_step(&world.store, PARTITION, group, bob().account, Seq(1)).unwrap().command.unwrap());
    assert_eq!(count(&world), 0);
}

#[test]
fn the_largest_messages_with_the_largest_edits_fit_into_responses() {
    let (mut world, id) = super::files::group();
    let long = format!("hotel {}", "x".repeat(limits::BODY - 100));
    for no in [1, 3, 5] {
        let info = FileInfo { kind: FileKind::Picture, name: "a.jpg".into(), ..FileInfo::default() };
        let mut post = attached(no, "short", info);
        post.extensions = post.extensions.with(100, vec![0; 20_000].into());
        let seq = posted(world.send(id, alice(), &post)).seq;
        let edit = Post { kind: EventKind::Edit, refers_to: seq, ..attached(no + 1, &long, FileInfo::default()) };
        posted(world.send(id, alice(), &edit));
    }
    let pages = pages(&world, bob().account, Search::new("hotel jpg".into()), Budget::default());
    assert_eq!(hits(&pages).into_iter().filter(|hit| hit.2 == long).count(), 3);
}

#[test]
fn rove_12_1_3_thousands_of_conversations_need_few_requests() {
    let mut world = World::raised();
    let ids: Vec<_> = (2..1_002).map(|peer| world.direct(alice(), person(peer))).collect();
    for no in 1..=3 {
        world.now_ms += 1;
        let post = message(no, if no == 1 { "hotel" } else { "other" });
        world.entry(&ids.iter().map(|id| post_command(*id, alice(), writer_of(alice()), &post)).collect::<Vec<_>>());
    }
    let mut request = Search::new("absent".into());
    let all = pages(&world, alice().account, request.clone(), Budget { events: 100, ..Budget::default() });
    assert!((2..=5).contains(&all.len()), "{} requests", all.len());
    assert!(all[0].searched < all[0].total && all.last().is_some_and(|last| last.searched == 4_000));
    request.text = "hotel".into();
    assert_eq!(hits(&pages(&world, alice().account, request, Budget::default())).len(), 1_000);
}
