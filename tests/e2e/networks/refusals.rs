//! Clients whose socket calls fail. They run in a process of their own, which loads `refusals.c`.
//!
//! A seed plays every fault once. It chooses the error, and the moment at which the fault begins.
//! The fault lasts until it has fired and Alice has chatted with Bob, who has no faults.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test fails loudly, and names its steps")]
#![allow(clippy::enum_glob_use, reason = "each fault fits into one line")]

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use nix::errno::Errno::{self, *};
use rove_client::{Carrier, Client, ConnectionState, Conversation, Options, ServerAddress, StoreLocation};
use rove_kit::random::Random;
use rove_tests::people::PASSWORD;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Server, faults, until, within_timeout};
use tokio::runtime::{Builder, Handle, Runtime};

use self::{Call::*, Kind::*, Moment::*};

const RULES: &str = "SOCKET_RULES";
const ADDRESS: &str = "ROVE_TEST_ADDRESS";

/// `refusals.c` has this list and the next one in the same order.
#[derive(Debug, Clone, Copy)]
enum Kind {
    Udp,
    Tcp,
    Routes,
}

#[derive(Debug, Clone, Copy)]
enum Call {
    Create,
    CreateIpv6,
    Bind,
    Connect,
    SetOption,
    SetPacketInfo,
    GetOption,
    GetName,
    SetNonblocking,
    Register,
    /// Each call that sends.
    Write,
    SendMessage,
    SendMark,
    SendSegments,
    /// Each call that receives.
    Read,
    ReceiveBatch,
}

const CALLS: u64 = ReceiveBatch as u64 + 1;

/// When a fault begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Moment {
    SignUp,
    Open,
    Resume,
    NetworkChange,
    Chat,
    /// As `Chat`, but only the sockets that exist get the errors.
    Breakage,
}

const STORED: &[Moment] = &[Open, Resume];
const NEW_SOCKET: &[Moment] = &[SignUp, Open, Resume, NetworkChange];
const ALWAYS: &[Moment] = &[SignUp, Open, Resume, NetworkChange, Chat];

/// The service that must remain while a fault lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Left {
    Quic,
    /// Any transport.
    Chatting,
    /// The same, although the system also refuses all UDP sockets.
    WebSocket,
    /// Only the queue of posts: the system also refuses all UDP sockets.
    Queue,
}

type Fault = (Kind, Call, &'static [Errno], &'static [Moment], Left);

const FAULTS: &[Fault] = &[
    (Udp, CreateIpv6, &[EAFNOSUPPORT, EACCES], NEW_SOCKET, Left::Quic),
    (Udp, Connect, &[EPERM, ENETUNREACH], NEW_SOCKET, Left::Quic),
    (Udp, SetOption, &[ENOPROTOOPT, EINVAL, EPERM], NEW_SOCKET, Left::Quic),
    (Udp, SetPacketInfo, &[ENOPROTOOPT, EOPNOTSUPP], NEW_SOCKET, Left::Quic),
    (Udp, GetOption, &[ENOPROTOOPT, EPERM], NEW_SOCKET, Left::Quic),
    (Udp, SendMessage, &[ENOSYS, EPERM], ALWAYS, Left::Quic),
    (Udp, SendMark, &[EIO, EINVAL, EPERM], ALWAYS, Left::Quic),
    (Udp, SendSegments, &[EIO, EINVAL, EMSGSIZE], ALWAYS, Left::Quic),
    (Udp, ReceiveBatch, &[ENOSYS, EPERM], ALWAYS, Left::Quic),
    (Udp, Write, &[EPIPE, ENOTCONN], &[Breakage], Left::Quic),
    (Udp, Write, &[EIO, EBADF, ECONNABORTED], &[Breakage], Left::Quic),
    (Udp, Read, &[ENOTCONN, EIO, ECONNRESET], &[Breakage], Left::Quic),
    (Routes, Create, &[EACCES, EAFNOSUPPORT], &[SignUp, Open], Left::Quic),
    (Routes, Bind, &[EACCES], &[SignUp, Open], Left::Quic),
    (Udp, Create, &[EACCES, EPERM, EMFILE, ENOBUFS], NEW_SOCKET, Left::Chatting),
    (Udp, Bind, &[EACCES, EADDRINUSE], NEW_SOCKET, Left::Chatting),
    (Udp, GetName, &[ENOBUFS, EPERM], NEW_SOCKET, Left::Chatting),
    (Udp, SetNonblocking, &[EPERM, ENOTTY], NEW_SOCKET, Left::Chatting),
    (Udp, Register, &[ENOSPC, ENOMEM], NEW_SOCKET, Left::Chatting),
    (Udp, Write, &[EPERM, EPIPE, ENETUNREACH, ENOBUFS], ALWAYS, Left::Chatting),
    (Udp, Read, &[ENOTCONN, EPERM, ECONNRESET], ALWAYS, Left::Chatting),
    (Tcp, SetOption, &[ENOPROTOOPT, EINVAL], NEW_SOCKET, Left::WebSocket),
    (Tcp, Write, &[EPIPE, ETIMEDOUT], &[Breakage], Left::WebSocket),
    (Tcp, Read, &[ENOTCONN, ECONNABORTED], &[Breakage], Left::WebSocket),
    (Tcp, Create, &[EMFILE, ENOBUFS], STORED, Left::Queue),
    (Tcp, Connect, &[EPERM, ENETUNREACH], STORED, Left::Queue),
    (Tcp, GetOption, &[EPERM], STORED, Left::Queue),
    (Tcp, Register, &[ENOSPC], STORED, Left::Queue),
];

/// The share of the calls that fail when all faults play at once.
const STORM_PERCENT: u32 = 15;

/// The file that `refusals.c` maps. Its numbers have 4 bytes.
struct Rules(File);

impl Rules {
    const SEED: u64 = 0;
    const SOCKETS: u64 = 4;
    const FIRST_SPARED: u64 = 8;
    const TABLE: u64 = 12;
    const SIZE: u64 = Self::TABLE + 3 * CALLS * 16;

    fn create(path: &Path, seed: u32) {
        let rules = Self(File::create(path).unwrap());
        rules.0.set_len(Self::SIZE).unwrap();
        rules.write(Self::SEED, seed);
    }

    fn read(&self, offset: u64) -> u32 {
        let mut bytes = [0; 4];
        self.0.read_exact_at(&mut bytes, offset).unwrap();
        u32::from_ne_bytes(bytes)
    }

    fn write(&self, offset: u64, number: u32) {
        self.0.write_all_at(&number.to_ne_bytes(), offset).unwrap();
    }

    fn row(kind: Kind, call: Call) -> u64 {
        Self::TABLE + (kind as u64 * CALLS + call as u64) * 16
    }

    fn refuse(&self, kind: Kind, call: Call, error: Errno, percent: u32) {
        self.write(Self::row(kind, call) + 12, 0);
        self.write(Self::row(kind, call) + 4, percent);
        self.write(Self::row(kind, call), error as u32);
    }

    fn failures(&self, kind: Kind, call: Call) -> u32 {
        self.read(Self::row(kind, call) + 12)
    }

    fn repair(&self) {
        for &(kind, call, ..) in FAULTS {
            self.write(Self::row(kind, call), 0);
        }
        self.write(Self::FIRST_SPARED, 0);
    }
}

/// Two new accounts, and what they have said.
struct Pair {
    hers: Conversation,
    his: Conversation,
    options: Options,
    said: Vec<String>,
}

impl Pair {
    async fn sign_up(server: &ServerAddress, spared: &Handle, store: &Path, name: &str) -> Self {
        let store = StoreLocation::File(store.join(name));
        let hasty = Duration::from_millis(200);
        let options = Options { quic_retry: hasty, max_backoff: hasty, ..Options::new(store) };
        let alice = Client::sign_up(server, &format!("alice{name}"), PASSWORD, options.clone()).await.unwrap();
        let server = server.clone();
        let name = name.to_owned();
        let his = spared.spawn(async move {
            let options = Options::new(StoreLocation::Memory);
            let bob = Client::sign_up(&server, &format!("bob{name}"), PASSWORD, options).await.unwrap();
            bob.open_conversation(bob.create_direct(&format!("alice{name}")).await.unwrap()).await.unwrap()
        });
        let his = his.await.unwrap();
        let hers = alice.open_conversation(his.id()).await.unwrap();
        Self { hers, his, options, said: Vec::new() }
    }

    fn alice(&self) -> &Client {
        self.hers.client()
    }

    /// Lets Alice go through `moment`. `begin` runs while she has no socket, or just before.
    async fn pass(&mut self, moment: Moment, begin: impl FnOnce()) {
        match moment {
            Open => {
                self.alice().clone().close().await;
                begin();
                let alice = Client::open(self.options.clone()).await.unwrap();
                self.hers = alice.open_conversation(self.his.id()).await.unwrap();
            }
            Resume => {
                self.alice().pause().await.unwrap();
                begin();
                self.alice().resume().await.unwrap();
            }
            NetworkChange => {
                begin();
                self.alice().network_changed(None).unwrap();
            }
            SignUp | Chat | Breakage => begin(),
        }
    }

    /// Returns a text that needs several datagrams.
    fn next_text(&mut self) -> String {
        let text = format!("{:<6} {}", self.said.len(), "long".repeat(1_500));
        self.said.push(text.clone());
        text
    }

    async fn chat(&mut self) {
        let question = self.next_text();
        wait_for_events(&self.his, say(&self.hers, &question).await).await;
        let answer = self.next_text();
        let last = say(&self.his, &answer).await;
        tokio::join!(wait_for_events(&self.hers, last), wait_for_events(&self.his, last));
    }

    async fn chat_over(&mut self, wanted: Carrier) {
        let mut state = self.alice().state();
        let is_it = |state: &_| matches!(state, ConnectionState::Connected { carrier, .. } if *carrier == wanted);
        within_timeout(&format!("a session over {wanted}"), state.wait_for(is_it)).await.map(drop).unwrap();
        self.chat().await;
    }

    /// Checks that QUIC returns after the repair, and that nothing is lost or doubled.
    async fn finish(mut self, rules: &Rules) {
        rules.repair();
        self.chat_over(Carrier::Quic).await;
        for conversation in [&self.hers, &self.his] {
            let texts = texts(conversation).await;
            assert!(texts == self.said, "{:?}", texts.iter().map(|text| &text[..6]).collect::<Vec<_>>());
        }
        tokio::join!(self.alice().clone().close(), self.his.client().clone().close());
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for entry in self.alice().trace() {
                eprintln!("{}", entry.event);
            }
        }
    }
}

fn pick<T: Copy>(random: &mut Random, all: &[T]) -> T {
    all[usize::from(u16::from_ne_bytes(random.bytes())) % all.len()]
}

async fn play(fault: Fault, rules: &Rules, random: &mut Random, sign_up: impl Future<Output = Pair>) {
    let (kind, call, errors, moments, left) = fault;
    let error = pick(random, errors);
    let moment = pick(random, moments);
    eprintln!("seed {}: {kind:?} {call:?} fails with {error:?} from {moment:?}", rules.read(Rules::SEED));
    let begin = || {
        if moment == Breakage {
            rules.write(Rules::FIRST_SPARED, rules.read(Rules::SOCKETS));
        }
        rules.refuse(kind, call, error, 100);
    };
    if matches!(left, Left::WebSocket | Left::Queue) {
        rules.refuse(Udp, Create, EMFILE, 100);
    }
    if moment == SignUp {
        begin();
    }
    let mut pair = sign_up.await;
    if moment != SignUp {
        pair.chat().await;
        pair.pass(moment, begin).await;
    }
    if left == Left::Queue {
        let text = pair.next_text();
        pair.hers.post(&text).await.unwrap();
    }
    until("a failed call", async || {
        match left {
            Left::Quic => pair.chat_over(Carrier::Quic).await,
            Left::Chatting | Left::WebSocket => pair.chat().await,
            Left::Queue => {}
        }
        rules.failures(kind, call) > 0
    })
    .await;
    pair.finish(rules).await;
}

/// Lets all calls fail at random, while Alice opens, resumes and moves.
async fn storm(rules: &Rules, random: &mut Random, mut pair: Pair) {
    eprintln!("seed {}: all calls fail at random", rules.read(Rules::SEED));
    for &(kind, call, errors, ..) in FAULTS {
        rules.refuse(kind, call, pick(random, errors), STORM_PERCENT);
    }
    for _ in 0..6 {
        pair.pass(pick(random, &[Open, Resume, NetworkChange]), || {}).await;
        pair.chat().await;
    }
    assert!(rules.failures(Udp, Write) > 0 && rules.failures(Udp, Read) > 0);
    pair.finish(rules).await;
}

#[test]
#[ignore = "the next test starts it"]
fn run() {
    let Some(path) = std::env::var_os(RULES) else { return };
    let Ok(server) = std::env::var(ADDRESS) else { return };
    let rules = Rules(File::options().read(true).write(true).open(path).unwrap());
    let server: ServerAddress = server.parse().unwrap();
    let seed = rules.read(Rules::SEED);
    let mut random = Random::of(seed.into(), 0);
    let stores = tempfile::tempdir().unwrap();
    let spared = Builder::new_multi_thread().thread_name("spared").enable_all().build().unwrap();
    let sign_up =
        async |round: usize| Pair::sign_up(&server, spared.handle(), stores.path(), &format!("{seed}x{round}")).await;
    Runtime::new().unwrap().block_on(async {
        for (round, fault) in FAULTS.iter().enumerate() {
            Box::pin(play(*fault, &rules, &mut random, sign_up(round))).await;
        }
        storm(&rules, &mut random, Box::pin(sign_up(FAULTS.len())).await).await;
    });
}

/// `SEED` names the first seed, and `SEEDS` their number.
#[tokio::test(flavor = "multi_thread")]
async fn no_failed_socket_call_is_fatal() {
    if !faults::are_possible("no_failed_socket_call_is_fatal") {
        return;
    }
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u32>().unwrap());
    let (first, count) = number("SEED").map_or((1, 3), |seed| (seed, 1));
    let seeds: Vec<u32> = (first..first + number("SEEDS").unwrap_or(count)).collect();
    let library = faults::compiled("refusals", include_str!("refusals.c"));
    // The seeds mostly wait, so several run at once.
    for seeds in seeds.chunks(3) {
        let dir = tempfile::tempdir().unwrap();
        let server = tokio::task::block_in_place(|| Server::start(dir.path()));
        let runs = seeds.iter().map(async |seed| {
            let rules = dir.path().join(format!("rules-{seed}"));
            Rules::create(&rules, *seed);
            let mut command = tokio::process::Command::new(std::env::current_exe().unwrap());
            command.args(["--exact", "networks::refusals::run", "--ignored", "--nocapture"]).kill_on_drop(true);
            command.env("LD_PRELOAD", &library).env(RULES, rules).env(ADDRESS, server.address().to_string());
            let output = command.output().await.unwrap();
            let said = String::from_utf8_lossy(&output.stderr);
            let has_passed = output.status.success() && said.contains("at random");
            assert!(has_passed, "SEED={seed} repeats this:\n{said}\nThe log of the server:\n{}", server.log());
        });
        futures::future::join_all(runs).await;
    }
}
