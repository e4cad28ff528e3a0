//! A whole client sends files and texts, while requests are cut and the app crashes at any point.

use std::collections::{BTreeMap, BTreeSet};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::{Action, Command, Event};
use rove_client_core::files::{FileAction, TransferAnswer, TransferFailure, TransferId, TransferRequest};
use rove_client_core::outbox::{self, Item, LocalId};
use rove_client_core::storage::store::{Change, Loaded, OutboxRow};
use rove_protocol::file::FileHash;
use rove_protocol::ids::{MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{Event as LogEvent, HeartbeatAck, Message as _, Opened, Posted};
use rove_protocol::registry::StreamType;

use super::files::{draft, event_of, missing, photo};
use super::shell::{Shell, opened};
use super::{ROOM, hello};

const WRITER: WriterId = WriterId([1; 16]);

#[derive(Default)]
struct Disk {
    outbox: BTreeMap<LocalId, Item>,
    last_number: PostNo,
    last_local: u64,
    /// The posts that were ever stored.
    tags: BTreeSet<PostTag>,
    sealed: BTreeSet<FileHash>,
}

#[derive(Default)]
struct Server {
    sizes: BTreeMap<FileHash, u64>,
    offsets: BTreeMap<FileHash, u64>,
    /// Files that were lost once, after their upload.
    lost: BTreeSet<FileHash>,
    /// The tag of each number, and its seq unless a file was missing.
    outcomes: Vec<(PostTag, Option<Seq>)>,
    log: Vec<LogEvent>,
}

impl Server {
    /// Handles a request of whose body only this many percent arrive.
    fn take(&mut self, request: &TransferRequest, percent: u64) -> TransferAnswer {
        let name: FileHash = request.path.rsplit('/').next().unwrap().parse().unwrap();
        if let Some(piece) = &request.body {
            let offset = self.offsets.entry(name).or_default();
            assert_eq!(piece.range.start, *offset, "no byte is sent twice, and none is skipped");
            assert!(piece.range.end <= self.sizes[&name].min(*offset + (4 << 20)));
            *offset += (piece.range.end - piece.range.start) * percent / 100;
        }
        let offset = self.offsets.get(&name).copied();
        let is_complete = offset == Some(self.sizes[&name]);
        TransferAnswer { status: if offset.is_some() { 204 } else { 404 }, offset, is_complete, ..Default::default() }
    }
}

struct World {
    random: ChaCha8Rng,
    shell: Shell,
    disk: Disk,
    server: Server,
    requests: Vec<(TransferId, TransferRequest)>,
    /// The events that the client has received in this run.
    delivered: usize,
}

impl World {
    fn below(&mut self, bound: u64) -> u64 {
        self.random.next_u64() % bound
    }

    fn restart(&mut self) {
        for (_, request) in std::mem::take(&mut self.requests) {
            let percent = self.below(101);
            self.server.take(&request, percent);
        }
        let Disk { outbox, last_number, last_local, .. } = &self.disk;
        let outbox = outbox.values().map(|item| OutboxRow { conversation: ROOM, item: item.clone(), refused: None });
        let outbox = outbox.collect();
        let numbers = vec![(ROOM, WRITER, *last_number)];
        self.shell = Shell::with(&["a"], Loaded { outbox, numbers, last_local: *last_local, ..Loaded::default() });
        let needed = self.shell.client.sealed_files();
        assert!(needed.is_subset(&self.disk.sealed));
        (self.disk.sealed, self.delivered) = (needed, 0);
        self.shell.command(0, Command::Start);
        self.shell.command(0, Command::Open(ROOM));
        self.shell.welcome(&["b"]);
        let last_post_no = PostNo(self.server.outcomes.len() as u64);
        self.shell.open_stream(&Opened { last_post_no, ..opened(self.server.log.len() as u64) });
    }

    fn post(&mut self, number: u8) {
        let files: Vec<_> =
            (0..self.below(3)).zip(0..).map(|(_, index)| (4 * number + index, 1 << self.below(24))).collect();
        let files: Vec<_> = files.into_iter().map(|(name, size)| photo(name, size)).collect();
        self.disk.sealed.extend(files.iter().map(|one| one.file.sha256));
        self.server.sizes.extend(files.iter().map(|one| (one.file.sha256, one.file.size)));
        let post = if files.is_empty() { hello() } else { Command::Post(ROOM, draft(&self.shell, "", files)) };
        self.shell.command(1, Command::Tagged(PostTag([number; 16]), Box::new(post)));
    }

    fn write(&mut self) {
        let Some(changes) = self.shell.writes.pop() else { return };
        for change in changes.iter() {
            match change {
                Change::Outbox { change: outbox::Change::Put(item), .. } => {
                    self.disk.last_number = self.disk.last_number.max(item.number.unwrap_or_default());
                    self.disk.last_local = self.disk.last_local.max(item.local.0);
                    self.disk.tags.extend(item.tag);
                    self.disk.outbox.insert(item.local, item.clone());
                }
                Change::Outbox { change: outbox::Change::Cancel(local) | outbox::Change::Remove(local), .. } => {
                    self.disk.outbox.remove(local);
                }
                Change::Outbox { .. } | Change::Writer(_) => panic!("{change:?}"),
                _ => {}
            }
        }
        self.shell.handle(Event::Stored(Ok(())));
    }

    fn transfer(&mut self, is_cut: bool) {
        if self.requests.is_empty() {
            return;
        }
        let index = usize::try_from(self.below(self.requests.len() as u64)).unwrap();
        let (id, request) = self.requests.remove(index);
        let percent = if is_cut { self.below(101) } else { 100 };
        let answer = self.server.take(&request, percent);
        self.shell
            .handle(Event::Transferred { id, result: if is_cut { Err(TransferFailure::Network) } else { Ok(answer) } });
    }

    fn answer_posts(&mut self) {
        for post in self.shell.take_posts() {
            let post_no = post.post_no;
            let tag = post.extensions.tag().unwrap();
            let loses = self.below(4) == 0;
            let server = &mut self.server;
            if post_no.0 > server.outcomes.len() as u64 {
                let files = post.extensions.files().unwrap();
                assert!(files.iter().all(|file| server.offsets.get(&file.sha256) == Some(&file.size)));
                if let Some(file) = files.first().filter(|file| loses && server.lost.insert(file.sha256)) {
                    server.offsets.remove(&file.sha256);
                    server.outcomes.push((tag, None));
                } else {
                    server.log.push(event_of(server.log.len() as u64 + 1, WRITER, post));
                    server.outcomes.push((tag, Some(Seq(server.log.len() as u64))));
                }
            }
            let (owner, seq) = server.outcomes[usize::try_from(post_no.0).unwrap() - 1];
            assert_eq!(owner, tag, "numbers have no gaps, and each belongs to one post");
            match seq {
                Some(seq) => {
                    let posted = Posted { post_no, seq, message_id: MessageId(seq.0), time_ms: 0 };
                    self.shell.down(StreamType::Conversation, &posted);
                }
                None => self.shell.down(StreamType::Conversation, &missing(post_no)),
            }
        }
    }

    fn step(&mut self, has_faults: bool) {
        self.shell.now_ms += self.below(40);
        match self.below(if has_faults { 58 } else { 50 }) {
            0..12 => self.write(),
            12..30 => self.transfer(false),
            30..38 => self.answer_posts(),
            38..46 if self.delivered < self.server.log.len() => {
                self.shell.down(StreamType::Conversation, &self.server.log[self.delivered]);
                self.delivered += 1;
            }
            50..55 => self.transfer(true),
            55 | 56 => self.shell.command(0, Command::NetworkChanged),
            57 => self.restart(),
            _ => self.shell.handle(Event::Woke),
        }
        self.carry_out();
    }

    fn carry_out(&mut self) {
        while !self.shell.actions.is_empty() {
            match self.shell.actions.remove(0) {
                Action::Transfer { id, request } => {
                    assert!(request.body.iter().all(|piece| self.disk.sealed.contains(&piece.sha256)));
                    self.requests.push((id, request));
                    assert!(self.requests.len() <= 3);
                }
                Action::AbortTransfer(id) => {
                    let index = self.requests.iter().position(|(one, _)| *one == id);
                    let percent = self.below(101);
                    self.server.take(&self.requests.remove(index.unwrap()).1, percent);
                }
                Action::File(action) => {
                    let FileAction::Posted { sha256, .. } = action else { panic!("{action:?}") };
                    assert!(self.disk.sealed.remove(&sha256));
                }
                Action::SendDatagram { connection, .. } => {
                    let bytes = HeartbeatAck { number: 0, inbox_version: 0, presence_version: 0 }.to_frame().into();
                    self.shell.handle(Event::Datagram { connection, bytes });
                }
                _ => {}
            }
        }
    }
}

#[test]
fn every_post_arrives_once_despite_cuts_and_crashes() {
    let mut lost = 0;
    for seed in 0..300 {
        println!("seed {seed}");
        let random = ChaCha8Rng::seed_from_u64(seed);
        let shell = Shell::new(&["a"]);
        let disk = Disk::default();
        let server = Server::default();
        let mut world = World { random, shell, disk, server, requests: Vec::new(), delivered: 0 };
        world.restart();
        for number in 0..8 {
            world.post(number);
            (0..world.below(60)).for_each(|_| world.step(true));
        }
        let is_done = |world: &World| world.disk.outbox.is_empty() && world.shell.writes.is_empty();
        for steps in 0.. {
            world.step(false);
            if is_done(&world) {
                break;
            }
            assert!(steps < 20_000, "the outbox is stuck");
        }
        let mut posted: Vec<PostTag> = world.server.log.iter().filter_map(|event| event.extensions.tag()).collect();
        posted.sort_unstable();
        assert_eq!(posted, Vec::from_iter(world.disk.tags));
        assert_eq!(world.disk.sealed, BTreeSet::new());
        lost += world.server.lost.len();
    }
    assert!(lost > 100, "the server has lost only {lost} files");
}
