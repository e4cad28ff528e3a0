//! An iOS app and its notification extension as two processes, which the test suspends and kills.
//! Each has its own container, and they share that of an app group.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rove_client::{Client, Conversation};
use rove_push_fakes::Apns;
use rove_tests::files::copy;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, sign_up, until, within_timeout};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use super::swift::Swift;
use crate::push::world::config;

/// The app group of the sample app.
pub(super) const GROUP: &str = "group.org.example.chat";
const OTHER_GROUP: &str = "group.org.example.other";

/// A version of the app: the group that it passes to Rove, and the groups in its entitlement.
#[derive(Debug, Clone, Copy)]
struct Version(&'static str, &'static [&'static str]);

const WITHOUT_GROUP: Version = Version("", &[]);
const WITHOUT_ENTITLEMENT: Version = Version(GROUP, &[]);
const WITH_GROUP: Version = Version(GROUP, &[GROUP]);

/// A program of `Device.swift`. Dropping it kills it.
struct Process {
    child: Child,
    answers: Lines<BufReader<ChildStdout>>,
}

impl Process {
    async fn start(mut command: Command) -> Self {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut process = Self { answers: BufReader::new(child.stdout.take().unwrap()).lines(), child };
        assert_eq!(process.answer().await, "ready");
        process
    }

    fn pid(&self) -> String {
        self.child.id().expect("it runs").to_string()
    }

    async fn write(&mut self, commands: &str) {
        self.child.stdin.as_mut().unwrap().write_all(format!("{commands}\n").as_bytes()).await.unwrap();
    }

    async fn answer(&mut self) -> String {
        within_timeout("an answer", self.answers.next_line()).await.unwrap().expect("the program has failed")
    }

    async fn ask(&mut self, commands: &str) -> String {
        self.write(commands).await;
        self.answer().await
    }

    async fn tell(&mut self, commands: &str) {
        assert_eq!(self.ask(commands).await, "ok", "{commands}");
    }

    async fn signal(&self, name: &str) {
        assert!(Command::new("kill").args(["-s", name, &self.pid()]).status().await.unwrap().success());
    }

    /// Returns the lines of `/proc/locks` for this process. It locks only files of the store.
    fn locks(&self) -> Vec<String> {
        let pid = self.pid();
        let all = std::fs::read_to_string("/proc/locks").unwrap();
        all.lines().filter(|line| line.split_whitespace().nth(4) == Some(&pid)).map(str::to_owned).collect()
    }

    fn sockets(&self) -> BTreeSet<PathBuf> {
        let all = std::fs::read_dir(format!("/proc/{}/fd", self.pid())).unwrap().flatten();
        let names = all.filter_map(|entry| entry.path().read_link().ok());
        names.filter(|name| name.to_string_lossy().starts_with("socket:")).collect()
    }

    async fn stopped(&self) {
        let status = format!("/proc/{}/status", self.pid());
        until("the suspension", async || std::fs::read_to_string(&status).unwrap().contains("(stopped)")).await;
    }

    /// Runs commands that end with a suspension, and checks that iOS would not kill the process.
    async fn suspend_after(&mut self, commands: &str) {
        self.write(commands).await;
        self.stopped().await;
        assert_eq!(self.locks(), [""; 0], "{commands}");
    }

    /// Ends the suspension, and returns the answer to its commands.
    async fn wake(&mut self) -> String {
        self.signal("CONT").await;
        self.answer().await
    }

    async fn survives(&mut self, commands: &str) -> String {
        self.suspend_after(commands).await;
        self.wake().await
    }

    async fn kill(mut self) {
        self.child.kill().await.unwrap();
    }
}

struct World {
    swift: Swift,
    apns: Apns,
    ben: Client,
    server: Server,
    dir: TempDir,
}

impl World {
    async fn start(test: &str) -> Option<Self> {
        let swift = Swift::install(test)?;
        let dir = tempfile::tempdir().unwrap();
        let apns = Apns::start().await;
        let server = Server::start_with(dir.path(), &config(dir.path(), "", &[apns.section(dir.path())]));
        let ben = sign_up(&server, "ben").await;
        ben.enable_encryption().await.unwrap();
        Some(Self { swift, apns, ben, server, dir })
    }

    /// Returns the folder with the key chain and all containers.
    fn phone(&self) -> PathBuf {
        self.dir.path().join("phone")
    }

    fn command(&self, phone: &Path, program: &str, Version(group, entitlement): Version) -> Command {
        let id = if program == "extension" { "extension" } else { "app" };
        std::fs::create_dir_all(phone).unwrap();
        let mut command = Command::from(self.swift.command(phone, program));
        command.env("XDG_DATA_HOME", phone.join(id)).env("STAND_IN_ID", id);
        command.env("STAND_IN_GROUPS", entitlement.join(" ")).arg(self.server.address().to_string()).arg(group);
        command
    }

    async fn run(&self, program: &str, version: Version) -> Process {
        Process::start(self.command(&self.phone(), program, version)).await
    }

    /// Launches the app, and kills it after so many changes on the disk, or with 0 never. Returns
    /// whether the launch was complete.
    async fn launch(&self, version: Version, changes: usize) -> bool {
        let status = self.command(&self.phone(), "launch", version).arg(changes.to_string()).status().await.unwrap();
        assert!(matches!(status.code(), None | Some(0)), "{status}");
        status.success()
    }

    /// Returns the app on screen, and Ben's side of an encrypted group that the app has joined.
    async fn chat(&self, version: Version) -> (Process, Conversation) {
        let mut app = self.run("app", version).await;
        app.tell("enter;sign-up").await;
        let ann = self.ben.find_accounts(&["ann"]).await.unwrap()[0].account;
        let id = self.ben.create_encrypted_group("Plans", &[ann]).await.unwrap();
        let chat = self.ben.open_conversation(id).await.unwrap();
        say(&chat, "Hello").await;
        app.tell("shows Hello").await;
        (app, chat)
    }

    /// Lets Ben write, and returns the command that gives the push to the extension.
    async fn push(&self, chat: &Conversation, text: &str) -> String {
        let seq = say(chat, text).await;
        loop {
            let payload = self.apns.pushes.next().await.payload;
            assert!(!payload.to_string().contains(text), "{payload}");
            if payload["content"]["seq"] == seq.0 {
                return format!("push {payload}");
            }
        }
    }
}

/// Returns the texts that Ann has posted up to now.
async fn received(chat: &Conversation) -> Vec<String> {
    wait_for_events(chat, say(chat, "Is that all?").await).await;
    let items = chat.items(100).await.unwrap().into_iter().filter(|item| !item.mine);
    items
        .filter_map(|item| if let rove_client::Content::Text(text) = item.content { Some(text) } else { None })
        .collect()
}

/// Returns the files in `dir` with their contents, by their paths below `dir`.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in dir.read_dir().unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            all.extend(files(&entry.path()).into_iter().map(|(path, bytes)| (name.join(path), bytes)));
        } else {
            all.insert(name, std::fs::read(entry.path()).unwrap());
        }
    }
    all
}

fn replace(dir: &Path, by: &Path) {
    _ = std::fs::remove_dir_all(dir);
    copy(by, dir);
}

fn shared(group: &str) -> PathBuf {
    format!("groups/{group}/Library/Application Support/Rove/app/chat.store").into()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ios_extension_shows_encrypted_texts_whatever_happens_to_the_app() {
    let Some(world) = World::start("an_ios_extension_shows_encrypted_texts_whatever_happens_to_the_app").await else {
        return;
    };
    // The store begins in the app's own container, as in earlier releases.
    let (app, chat) = world.chat(WITHOUT_GROUP).await;
    app.kill().await;
    let mut app = world.run("app", WITH_GROUP).await;
    let mut extension = world.run("extension", WITH_GROUP).await;
    app.tell(&format!("enter;token {};registered", world.apns.register())).await;
    assert_ne!(app.locks(), [""; 0]);
    app.suspend_after("leave;suspend").await;
    extension.tell("device locked").await;
    let push = world.push(&chat, "while suspended").await;
    assert!(extension.survives(&push).await.ends_with("ben: while suspended"));

    // The extension stays suspended after this push, while the app uses the same keys.
    let push = world.push(&chat, "for both").await;
    extension.suspend_after(&push).await;
    app.wake().await;
    app.tell("enter;shows while suspended;shows for both").await;
    assert_eq!(extension.wake().await, "Plans/ben: for both");

    // Both are killed: the suspended app, and the extension while it waits for the server.
    app.suspend_after("leave;suspend").await;
    app.kill().await;
    let push = world.push(&chat, "second attempt").await;
    let idle = extension.sockets();
    world.server.pause();
    extension.write(&push).await;
    until("the request", async || !extension.sockets().is_subset(&idle)).await;
    extension.kill().await;
    world.server.resume();
    let mut extension = world.run("extension", WITH_GROUP).await;
    extension.tell("device beforeFirstUnlock").await;
    assert_eq!(extension.survives(&push).await, "/New message");
    extension.tell("device unlocked").await;
    assert_eq!(extension.survives(&push).await, "Plans/ben: second attempt");
    assert_eq!(world.run("extension", WITHOUT_ENTITLEMENT).await.survives(&push).await, "/New message");

    // The app stands still with its locks, and then leaves its WAL behind.
    let push = world.push(&chat, "beside locks").await;
    let mut app = world.run("app", WITH_GROUP).await;
    app.tell("enter;shows second attempt;shows beside locks").await;
    app.signal("STOP").await;
    app.stopped().await;
    assert_ne!(app.locks(), [""; 0]);
    assert_eq!(extension.survives(&push).await, "Plans/ben: beside locks");
    app.kill().await;
    let store = world.phone().join(shared(GROUP));
    let mut again = async || {
        std::fs::remove_dir_all(store.join("chat.db.pushes")).unwrap();
        extension.survives(&push).await
    };
    assert!(again().await.ends_with("|ben: second attempt|ben: beside locks"));

    // Without the keys, the notification has the authors.
    std::fs::remove_file(store.join("chat.db")).unwrap();
    assert!(again().await.ends_with("|ben: New message|ben: New message"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspended_ios_app_holds_no_lock() {
    let Some(world) = World::start("a_suspended_ios_app_holds_no_lock").await else { return };
    let (mut app, chat) = world.chat(WITH_GROUP).await;
    app.survives("send one;leave;suspend").await;
    app.survives(&format!("token {};suspend", world.apns.register())).await;
    app.survives(&format!("registered;reply {};suspend", chat.id())).await;
    // A call waits while the client is paused.
    app.survives("enter;begin-send two;suspend").await;
    app.survives("suspend").await;
    app.survives("enter;result;leave;suspend").await;
    app.kill().await;

    // Launches in the background.
    for commands in
        ["handle;has-time", "job", &format!("token {}", world.apns.register()), &format!("reply {}", chat.id())]
    {
        let mut app = world.run("app", WITH_GROUP).await;
        app.survives(&format!("{commands};suspend")).await;
        app.kill().await;
    }
    assert_eq!(received(&chat).await, ["one", "Yes", "two", "Yes"]);

    // The time ends during calls that wait for the server.
    let mut app = world.run("app", WITH_GROUP).await;
    let mut new = Process::start(world.command(&world.dir.path().join("new phone"), "app", WITH_GROUP)).await;
    world.server.pause();
    for (app, call) in [(&mut app, "send three;begin-log-out"), (&mut new, "begin-log-in")] {
        app.tell(&format!("enter;{call}")).await;
        until("the lock", async || !app.locks().is_empty()).await;
        let result = app.ask("leave;expire;result").await;
        assert!(result.contains("a call in the background"), "{result}");
        app.survives("has-time;suspend").await;
    }
    world.server.resume();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ios_store_moves_whole_although_the_app_is_killed_at_each_step() {
    let Some(world) = World::start("an_ios_store_moves_whole_although_the_app_is_killed_at_each_step").await else {
        return;
    };
    let (mut app, chat) = world.chat(WITHOUT_ENTITLEMENT).await;
    world.server.pause();
    app.tell("send queued").await;
    app.kill().await;
    let phone = world.phone();
    let own = phone.join("app/Rove");
    for name in ["chat.db.files/cache/file", "chat.db.pushes/shown", "chat.db.other"] {
        std::fs::create_dir_all(own.join(name).parent().unwrap()).unwrap();
        std::fs::write(own.join(name), name).unwrap();
    }
    let store = files(&own);
    assert_ne!(store[Path::new("chat.db-wal")].len(), 0);
    std::fs::write(own.join("chat.db2"), "of the app").unwrap();
    let left_over = phone.join(shared(GROUP));
    std::fs::create_dir_all(&left_over).unwrap();
    std::fs::write(left_over.join("chat.db"), "of an earlier installation").unwrap();

    let before = world.dir.path().join("before");
    let trial = world.dir.path().join("trial");
    let moves = [
        (WITH_GROUP, shared(GROUP), 10),
        (Version(OTHER_GROUP, &[GROUP, OTHER_GROUP]), shared(OTHER_GROUP), 3),
        (Version("", &[OTHER_GROUP]), "app/Rove/chat.store".into(), 2),
    ];
    for (version, place, fewest_steps) in moves {
        replace(&before, &phone);
        for step in 1.. {
            replace(&phone, &before);
            let is_complete = world.launch(version, step).await;
            // The next version may lack the entitlement. It has the store, or says where it is.
            replace(&trial, &phone);
            let is_at_home = files(&trial.join("app")).keys().any(|path| path.ends_with("chat.db"));
            let mut app = Process::start(world.command(&trial, "app", WITHOUT_ENTITLEMENT)).await;
            let handle = app.ask("handle").await;
            app.kill().await;
            assert!(
                if is_at_home { handle == "ann" } else { handle.contains("group.org.example.") },
                "{step}: {handle}"
            );

            assert!(world.launch(version, 0).await);
            assert!(files(&phone.join(&place)) == store, "{version:?}, step {step}");
            if is_complete {
                assert!(step > fewest_steps, "{version:?} was killed only {step} times");
                break;
            }
        }
    }
    let all = files(&phone).into_values().collect::<Vec<_>>();
    assert!(own.join("chat.db2").exists() && all.contains(&b"of an earlier installation".to_vec()));

    // The server has the post in its socket. Another writer would send it a second time.
    world.server.resume();
    let mut app = world.run("app", WITH_GROUP).await;
    assert_eq!(app.ask("job").await, "true");
    assert_eq!(received(&chat).await, ["queued"]);
    let writer = |file: &[u8]| file[..24].to_vec();
    let moved = std::fs::read(phone.join(shared(GROUP)).join("chat.db.writer")).unwrap();
    assert_eq!(writer(&moved), writer(&store[Path::new("chat.db.writer")]));
}
