//! Ten people who log in and chat, and somebody who checks the health of the server. They use the
//! server as intended, and measure it.

use std::fmt::Display;
use std::future::Future;
use std::net::SocketAddr;
use std::time::Duration;

use rove_client::ids::ConversationId;
use rove_client::{Client, Conversation, Options, Outcome, ServerAddress, StoreLocation};
use rove_tests::people::{PASSWORD, signed_up};
use rove_tests::raw::Raw;
use rove_tests::{Server, talk};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::tls::{self, Tls};

const PEOPLE: usize = 10;
/// Logins of a person during one attack. Those of all attacks stay below the limit of 30.
const LOG_INS: u32 = 2;
/// The time between two messages of a person, or between two health checks.
const PAUSE: Duration = Duration::from_millis(200);
/// After this time, a call counts as failed. Much longer than any call on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The calls in some time: how long each took, and why others failed.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    pub(crate) log_ins: Vec<Duration>,
    pub(crate) messages: Vec<Duration>,
    pub(crate) health_checks: Vec<Duration>,
    pub(crate) failed: Vec<String>,
    pub(crate) failed_health_checks: Vec<String>,
}

impl Calls {
    fn add(&mut self, other: Self) {
        self.log_ins.extend(other.log_ins);
        self.messages.extend(other.messages);
        self.health_checks.extend(other.health_checks);
        self.failed.extend(other.failed);
        self.failed_health_checks.extend(other.failed_health_checks);
    }
}

#[derive(Debug, Clone)]
struct Person {
    handle: String,
    /// With another of the people.
    conversation: ConversationId,
}

pub(crate) struct People {
    all: Vec<Person>,
    server: ServerAddress,
    https: SocketAddr,
    tls: Tls,
}

impl People {
    /// Signs up ten people, and connects them in pairs.
    pub(crate) async fn sign_up(server: &Server) -> Self {
        let mut people = Vec::new();
        for pair in 0..PEOPLE / 2 {
            let handles = [format!("left-{pair}"), format!("right-{pair}")];
            let ((left, _), (right, _)) = tokio::join!(signed_up(server, &handles[0]), signed_up(server, &handles[1]));
            let (_session, mut control) = Raw::welcomed(server, &left).await;
            let conversation = control.create_direct(right.account).await;
            people.extend(handles.map(|handle| Person { handle, conversation }));
        }
        Self { all: people, server: server.address(), https: server.https, tls: tls::client(server, b"http/1.1") }
    }

    /// Lets all of them use the server for this time.
    pub(crate) async fn live(&self, time: Duration) -> Calls {
        let end = Instant::now() + time;
        let mut tasks = JoinSet::new();
        for (person, begin) in self.all.iter().zip((0..).map(|number| Instant::now() + number * PAUSE)) {
            let chatting = chat(person.clone(), self.server.clone(), end);
            // Otherwise all of them would log in at once, and wait for each other.
            tasks.spawn(async move {
                sleep_until(begin).await;
                chatting.await
            });
        }
        tasks.spawn(check_health(self.https, self.tls.clone(), end));
        let mut calls = Calls::default();
        while let Some(of_one) = tasks.join_next().await {
            calls.add(of_one.expect("a person does not panic"));
        }
        calls
    }
}

/// Awaits a call, and adds its duration to `took` or its error to `failed`.
async fn timed<T, E: Display>(
    what: &str,
    took: &mut Vec<Duration>,
    failed: &mut Vec<String>,
    call: impl Future<Output = Result<T, E>>,
) -> Option<T> {
    let began = Instant::now();
    let why = match timeout(TIMEOUT, call).await {
        Ok(Ok(answer)) => {
            took.push(began.elapsed());
            return Some(answer);
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no answer within {TIMEOUT:?}"),
    };
    failed.push(format!("{what}: {why}"));
    None
}

async fn chat(person: Person, server: ServerAddress, end: Instant) -> Calls {
    let mut calls = Calls::default();
    for left in (1..=LOG_INS).rev() {
        let log_out_at = Instant::now() + end.saturating_duration_since(Instant::now()) / left;
        let entering = enter(&person, &server);
        let Some((client, conversation)) = timed("log-in", &mut calls.log_ins, &mut calls.failed, entering).await
        else {
            sleep(PAUSE).await;
            continue;
        };
        loop {
            timed("message", &mut calls.messages, &mut calls.failed, say(&conversation)).await;
            sleep(PAUSE).await;
            if Instant::now() >= log_out_at {
                break;
            }
        }
        timed("log-out", &mut Vec::new(), &mut calls.failed, client.log_out()).await;
    }
    calls
}

/// Logs in as a new device, and opens the conversation.
async fn enter(person: &Person, server: &ServerAddress) -> Result<(Client, Conversation), rove_client::Error> {
    let options = Options::new(StoreLocation::Memory);
    let client = Client::log_in(server, &person.handle, PASSWORD, options).await?;
    client.connected().await?;
    let conversation = client.open_conversation(person.conversation).await?;
    Ok((client, conversation))
}

/// Posts a message, and waits until it comes back in the conversation.
async fn say(conversation: &Conversation) -> Result<(), String> {
    let handle = conversation.post("How are you?").await.map_err(|error| error.to_string())?;
    match handle.outcome().await.map_err(|error| error.to_string())? {
        Outcome::Posted { seq, .. } => {
            talk::wait_for_events(conversation, seq).await;
            Ok(())
        }
        Outcome::Refused(code) => Err(format!("rejected with {code}")),
    }
}

async fn check_health(https: SocketAddr, tls: Tls, end: Instant) -> Calls {
    let mut calls = Calls::default();
    while Instant::now() < end {
        let check = healthz(https, &tls);
        timed("health check", &mut calls.health_checks, &mut calls.failed_health_checks, check).await;
        sleep(PAUSE).await;
    }
    calls
}

/// Checks the health of the server like a load balancer: with a new TCP connection each time.
async fn healthz(https: SocketAddr, tls: &Tls) -> Result<(), String> {
    let exchange = async {
        let mut stream = tls::connect(https, tls).await?;
        stream.write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await?;
        Ok::<_, std::io::Error>(answer)
    };
    let answer = exchange.await.map_err(|error| error.to_string())?;
    let answer = String::from_utf8_lossy(&answer);
    if answer.starts_with("HTTP/1.1 200 ") { Ok(()) } else { Err(format!("answered with {answer:?}")) }
}
