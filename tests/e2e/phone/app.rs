//! An app in a process of its own. It reads events from its input, and answers each with a line.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rove_client::ids::ConversationId;
use rove_client::{Attachment, Error, Phone, PhoneSystem as _, PostOptions, Unsent};
use rove_tests::{until, within_timeout};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use super::{Scheduler, World, client, phone};
use crate::files::library::content;

const DIR: &str = "ROVE_TEST_PHONE_DIR";
const CONVERSATION: &str = "ROVE_TEST_PHONE_CONVERSATION";
/// Marks the app's answers among the lines of the test runner.
const ANSWER: &str = "answer: ";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "the other tests of this module start it"]
#[allow(clippy::print_stdout, reason = "the test reads the answers")]
async fn run() {
    let Some(dir) = std::env::var_os(DIR).map(PathBuf::from) else { return };
    let Ok(id) = std::env::var(CONVERSATION) else { return };
    let phone = phone(&dir, None);
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    println!("\n{ANSWER}ready");
    while let Some(line) = lines.next_line().await.unwrap() {
        let answer = handle(&phone, &dir, id.parse().unwrap(), &line).await;
        println!("{ANSWER}{}", answer.unwrap_or_else(|error| format!("{:?}: {error}", error.obstacle())));
    }
}

async fn handle(phone: &Phone, dir: &Path, id: ConversationId, line: &str) -> Result<String, Error> {
    let ms = |text: &str| Duration::from_millis(text.parse().unwrap());
    let left = |unsent: Unsent| Ok(format!("{} posts, {} files", unsent.posts, unsent.files));
    match line.split(' ').collect::<Vec<_>>()[..] {
        ["show"] => {
            phone.set_on_screen(true);
            phone.client().await?;
        }
        ["leave"] => phone.set_on_screen(false),
        ["network", state] => phone.set_network(state == "up"),
        ["time-is-up"] => phone.time_is_up(),
        ["asleep"] => phone.asleep().await,
        ["send", text] => _ = client(phone).await.open_conversation(id).await?.post(text).await?,
        ["file", caption, bytes] => {
            let file = Attachment::from_bytes("data.bin", content(bytes.parse().unwrap()));
            let conversation = client(phone).await.open_conversation(id).await?;
            conversation.send_files(vec![file], caption, PostOptions::default()).await?;
        }
        ["reply", text, timeout] => return left(phone.reply(id, text, ms(timeout)).await?),
        ["job", timeout] => {
            let unsent = phone.run_job(ms(timeout)).await?;
            // Like an adapter, which asks for another run if posts are left.
            let system = Scheduler(dir.join("job"));
            if unsent.is_empty() {
                system.cancel_job();
            } else {
                system.schedule_job(unsent);
            }
            return left(unsent);
        }
        _ => panic!("unknown event: {line}"),
    }
    Ok("ok".to_owned())
}

/// The process of the app. Dropping it kills it.
pub(super) struct App {
    child: Child,
    answers: Lines<BufReader<ChildStdout>>,
    /// The sockets of the runtime, and those that the process has inherited.
    idle_sockets: usize,
}

impl App {
    /// Starts the process as the system does: in the background.
    pub(super) async fn start(world: &World) -> Self {
        Self::start_with(world, Command::new(std::env::current_exe().unwrap())).await
    }

    /// Starts the process with a command that ends with the test program.
    pub(super) async fn start_with(world: &World, mut command: Command) -> Self {
        command.args(["--exact", "phone::app::run", "--ignored", "--nocapture"]);
        command.env(DIR, world.dir.path()).env(CONVERSATION, world.id().to_string());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let answers = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut app = Self { child, answers, idle_sockets: 0 };
        assert_eq!(app.answer().await, "ready");
        app.idle_sockets = app.open("socket:");
        app
    }

    async fn answer(&mut self) -> String {
        loop {
            let line = within_timeout("the app's answer", self.answers.next_line()).await.unwrap();
            if let Some(answer) = line.expect("the app runs").strip_prefix(ANSWER) {
                return answer.to_owned();
            }
        }
    }

    pub(super) async fn ask(&mut self, event: &str) -> String {
        self.child.stdin.as_mut().unwrap().write_all(format!("{event}\n").as_bytes()).await.unwrap();
        self.answer().await
    }

    pub(super) async fn tell(&mut self, events: &[&str]) {
        for event in events {
            assert_eq!(self.ask(event).await, "ok", "{event}");
        }
    }

    pub(super) async fn kill(mut self) {
        self.child.kill().await.unwrap();
    }

    /// Ends the input of the app, and waits for its end.
    pub(super) async fn quit(mut self) {
        within_timeout("the end of the app", self.child.wait()).await.unwrap();
    }

    /// Counts the open descriptors whose name contains `part`.
    fn open(&self, part: &str) -> usize {
        let all = std::fs::read_dir(format!("/proc/{}/fd", self.child.id().unwrap())).unwrap();
        let names = all.filter_map(|entry| entry.ok()?.path().read_link().ok());
        names.filter(|name| name.to_string_lossy().contains(part)).count()
    }

    pub(super) fn has_sockets(&self) -> bool {
        self.open("socket:") > self.idle_sockets
    }

    /// Checks that the system may suspend the app.
    pub(super) async fn check_asleep(&self) {
        assert_eq!(self.open("alice.db"), 0, "files of the store are open");
        // QUIC keeps its socket for three timeouts after a handshake that got no answer.
        until("the end of all sockets", async || !self.has_sockets()).await;
    }
}
