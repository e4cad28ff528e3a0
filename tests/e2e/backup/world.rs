//! The commands for backups, and a small history that a restored node must have.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::message::{Body as _, ChangeMembers, ConversationDown, Event, MemberChange};
use rove_protocol::registry::{ErrorCode, Method, Role};
use rove_tests::Server;
use rove_tests::person::Person;
use rove_tests::raw::{Credentials, Raw};
use rove_tests::server::binary;
use serde_json::Value;
use tokio::task::block_in_place;

use crate::files::{File, Http};

/// The result of `rove-server`. The code is `None` after a kill.
#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) error: String,
}

impl Ran {
    #[track_caller]
    pub(crate) fn succeeded(self) -> Self {
        assert_eq!(self.code, Some(0), "{self:?}");
        self
    }

    #[track_caller]
    pub(crate) fn json(self) -> Value {
        serde_json::from_str(&self.succeeded().out).unwrap()
    }

    #[track_caller]
    pub(crate) fn failed_with(self, words: &[&str]) {
        assert!(self.code == Some(1) && words.iter().all(|word| self.error.contains(word)), "{words:?}: {self:?}");
    }
}

/// Runs `rove-server` in `dir`.
pub(crate) fn run_with(dir: &Path, arguments: &[&str], variables: &[(&str, &str)]) -> Ran {
    let mut command = Command::new(binary("rove-server"));
    command.current_dir(dir).args(arguments).envs(variables.iter().copied());
    let output = block_in_place(|| command.output()).unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Ran { code: output.status.code(), out: text(&output.stdout), error: text(&output.stderr) }
}

pub(crate) fn run(dir: &Path, arguments: &[&str]) -> Ran {
    run_with(dir, arguments, &[])
}

/// Runs a command for the node whose configuration is in `home`.
pub(crate) fn at(home: &Path, arguments: &[&str]) -> Ran {
    run(home, &[arguments, &["--config", "rove.toml"]].concat())
}

/// Runs the command that a page of the manual shows with these words. `changes` replace its paths.
pub(crate) fn from_manual(dir: &Path, page: &str, words: &str, changes: &[(&str, &str)]) -> Ran {
    let page = std::fs::read_to_string(rove_tests::folder().join(format!("../docs/operating/{page}.md"))).unwrap();
    let line = page.lines().find_map(|line| line.strip_prefix("rove-server ").filter(|line| line.contains(words)));
    let line = line.expect(words).split(" #").next().unwrap();
    let line = changes.iter().fold(line.to_owned(), |line, (from, to)| line.replace(from, to));
    run(dir, &line.split_whitespace().collect::<Vec<_>>())
}

/// Waits until `cluster status --check` fails with these words.
pub(crate) async fn warns(home: &Path, words: &str) {
    rove_tests::until(words, async || {
        let ran = at(home, &["cluster", "status", "--check"]);
        ran.code == Some(1) && ran.out.contains(words)
    })
    .await;
}

pub(crate) async fn is_healthy(home: &Path) {
    rove_tests::until("a status without warnings", async || {
        at(home, &["cluster", "status", "--check"]).code == Some(0)
    })
    .await;
}

/// Waits until the journal has all revocations that the node in `home` knows.
pub(crate) async fn has_journal(home: &Path) {
    rove_tests::until("the journal of revocations", async || {
        let status = serde_json::from_str::<Value>(&at(home, &["cluster", "status", "--json"]).out);
        status.is_ok_and(|status| status["backup"]["is_journal_current"] == true)
    })
    .await;
}

/// Asks to withdraw an invitation that does not exist, which only a member may do.
pub(crate) async fn is_member(server: &Server, person: &Person, group: ConversationId) -> bool {
    let changes = vec![MemberChange { account: AccountId(1), role: Role::None }].into();
    let request = ChangeMembers { conversation: group, changes }.encode_body();
    let code = person.connect(server).await.request(Method::ChangeMembers, request).await.code;
    assert!([ErrorCode::None, ErrorCode::Forbidden].contains(&code), "{code:?}");
    code == ErrorCode::None
}

/// Returns the numbers of the backups, which must all be whole.
pub(crate) fn intact(home: &Path) -> Value {
    at(home, &["backup", "verify", "--json"]).json()["intact"].take()
}

/// Starts the node whose configuration is in `home`.
pub(crate) fn serve(home: &Path) -> Server {
    block_in_place(|| Server::builder(home).in_environment().start())
}

/// Returns the contents of all files below `dir`.
pub(crate) fn tree(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let of_entry = |path: PathBuf| match std::fs::read(&path) {
        Ok(content) => [(path, content)].into(),
        Err(_) => tree(&path),
    };
    std::fs::read_dir(dir).into_iter().flatten().flat_map(|entry| of_entry(entry.unwrap().path())).collect()
}

/// Returns the events of a conversation from its beginning to `last`.
pub(crate) async fn events(server: &Server, device: &Credentials, id: ConversationId, last: Seq) -> Vec<Event> {
    let (raw, _control) = Raw::welcomed(server, device).await;
    let mut stream = raw.open(id, WriterId([9; 16])).await;
    let mut events = Vec::<Event>::new();
    while events.last().is_none_or(|event| event.seq < last) {
        if let ConversationDown::Event(event) = stream.next_of_conversation().await {
            events.push(event);
        }
    }
    events
}

/// A group, as a server has returned it.
pub(crate) struct History {
    pub(crate) group: ConversationId,
    pub(crate) events: Vec<Vec<u8>>,
    pub(crate) files: Vec<(Seq, File)>,
}

impl History {
    /// Creates a group with a message, a deleted one and a file. `number` distinguishes the groups.
    pub(crate) async fn write(server: &Server, author: &Person, number: u16, file_size: usize) -> Self {
        let mut session = author.connect(server).await;
        let group = session.group(number, "History", &[]).await;
        let http = Http::new(server, &author.token);
        assert_eq!(http.progress(group, &File::random(1)).await.status, 404);
        session.say(group, "kept", &[]).await;
        let deleted = session.say(group, "deleted", &[]).await;
        session.delete(group, deleted).await;
        let file = File::random(file_size);
        let seq = http.share(&mut session, group, &file).await;
        Self::read(server, author, group, seq, vec![(seq, file)]).await
    }

    pub(crate) async fn read(
        server: &Server,
        member: &Person,
        group: ConversationId,
        last: Seq,
        files: Vec<(Seq, File)>,
    ) -> Self {
        let events = events(server, &member.credentials, group, last).await;
        assert_eq!(events.len() as u64, last.0);
        Self { group, events: events.iter().map(Event::encode_body).collect(), files }
    }

    /// Checks that a server has the same events and files, byte for byte.
    pub(crate) async fn check(&self, server: &Server, member: &Person) {
        let found = Self::read(server, member, self.group, Seq(self.events.len() as u64), Vec::new()).await;
        assert!(found.events == self.events, "the events of {} differ", self.group);
        let http = Http::new(server, &member.token);
        for (seq, file) in &self.files {
            let answer = http.download(self.group, *seq, file).await;
            assert!(answer.body == file.bytes, "the file of message {seq}: {}", answer.status);
        }
    }
}

/// A single node in `node`, with a history and one backup in `backups`.
pub(crate) struct BackedUp {
    pub(crate) server: Server,
    pub(crate) alice: Person,
    pub(crate) history: History,
    pub(crate) home: PathBuf,
    pub(crate) backups: PathBuf,
    pub(crate) dir: tempfile::TempDir,
}

impl BackedUp {
    pub(crate) async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("node");
        let backups = dir.path().join("backups");
        let server = block_in_place(|| Server::start_with(&home, "partitions = 2\n"));
        let alice = Person::sign_up(&server, "alice").await;
        let history = History::write(&server, &alice, 1, 1_000).await;
        at(&home, &["backup", "init", "../backups/"]).succeeded();
        at(&home, &["backup", "run"]).succeeded();
        has_journal(&home).await;
        Self { server, alice, history, home, backups, dir }
    }

    /// Restores into `to`, which is relative to the test's directory.
    pub(crate) fn restore(&self, to: &str, more: &[&str], variables: &[(&str, &str)]) -> Ran {
        let arguments = ["restore", "backups", "--key", "node/backup.key", "--dir", to, "--host", "localhost"];
        // The old node may still have its ports. The second one is for other nodes.
        let listen = rove_tests::ports::reserve(2).to_string();
        run_with(self.dir.path(), &[&arguments[..], &["--listen", &listen], more].concat(), variables)
    }

    /// Changes a number in `[backup]`.
    pub(crate) fn set(&self, key: &str, value: u64) {
        let start = format!("{key} = ");
        let line =
            |line: &str| if line.starts_with(&start) { format!("{start}{value}\n") } else { format!("{line}\n") };
        rove_tests::cluster::edit(&self.home, |text| text.lines().map(line).collect());
    }
}
