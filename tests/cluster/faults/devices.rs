//! F37, F38: a device returns after a long absence, or has a wrong clock.
//!
//! The devices run the terminal client. A small library, loaded into the process, changes its wall
//! clock for everything: the store, the certificates and the outbox.

use std::path::{Path, PathBuf};
use std::process::{Command as Blocking, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http::Method;
use rove_client::ServerAddress;
use rove_tests::Rove;
use rove_tests::people::PASSWORD;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::{Instant, timeout};

use super::{Fired, Tally, power};
use crate::arena::Arena;
use crate::nodes::NODES;
use rove_tests::api::Api;

const DAY_S: i64 = 86_400;
const YEAR_S: i64 = 365 * DAY_S;
/// The source of the library that changes the clock.
const CLOCK: &str = include_str!("clock.c");
const AHEAD: &str = "ROVE_TEST_AHEAD_S";
/// Longer than the client waits for an answer.
const ENDS_WITHIN: Duration = Duration::from_secs(60);
/// The exit code of the client if no server answers. The message stays in its outbox.
const QUEUED: i32 = 4;
/// The largest error of the time of a message.
const TOLERANCE_MS: u64 = 2_000;

/// Compiles the library, and checks that it changes the clock.
fn clock(dir: &Path) -> Result<PathBuf, String> {
    let source = dir.join("clock.c");
    let library = dir.join("clock.so");
    std::fs::write(&source, CLOCK).map_err(|error| error.to_string())?;
    power::run(Blocking::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(&source))?;
    let date = |ahead: i64| {
        let mut command = Blocking::new("date");
        power::run(command.arg("+%s").env("LD_PRELOAD", &library).env(AHEAD, ahead.to_string()))
    };
    let seconds = |text: String| text.parse::<i64>().map_err(|error| error.to_string());
    // The true time comes first, so that a second that passes can only add to the difference.
    let now = seconds(date(0)?)?;
    if seconds(date(YEAR_S)?)? - now < YEAR_S {
        return Err("the clock of a process cannot be changed with LD_PRELOAD".to_owned());
    }
    Ok(library)
}

/// A device with a profile of the terminal client.
struct Device {
    handle: String,
    profile: PathBuf,
    clock: PathBuf,
    /// Seconds by which its wall clock is ahead.
    ahead_s: i64,
}

impl Device {
    async fn sign_up(arena: &Arena, clock: &Path, node: u64, handle: String, ahead_s: i64) -> Result<Self, String> {
        let home = arena.nodes.home(node);
        let host = home.clients.ip().to_string();
        let port = home.clients.port();
        let address = ServerAddress { host, port, others: Vec::new(), trust: arena.nodes.trust.clone() };
        let profile = home.dir.join(&handle);
        let device = Self { handle: handle.clone(), profile, clock: clock.to_owned(), ahead_s };
        device.run(0, &["sign-up", &handle, "--server", &address.to_string()]).await?;
        Ok(device)
    }

    /// Runs a command of the client, which must end with this code. Returns its output.
    async fn run(&self, code: i32, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::from(Rove::at(&self.profile).with_arguments(arguments));
        command.env("LD_PRELOAD", &self.clock).env(AHEAD, self.ahead_s.to_string()).env("ROVE_PASSWORD", PASSWORD);
        command.stdin(Stdio::null()).kill_on_drop(true);
        let ended = timeout(ENDS_WITHIN, command.output()).await;
        let output = ended.map_err(|_| format!("{arguments:?} of {} does not end", self.handle))?;
        let output = output.map_err(|error| format!("rove cannot be run: {error}"))?;
        if output.status.code() != Some(code) {
            let error = String::from_utf8_lossy(&output.stderr);
            return Err(format!("{arguments:?} of {} ended with {}, not {code}: {error}", self.handle, output.status));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    async fn send(&self, to: &Self, text: &str) -> Result<(), String> {
        self.run(0, &["send", &to.handle, text]).await.map(drop)
    }

    /// Sends a message while no node runs.
    async fn queue(&self, to: &Self, text: &str) -> Result<(), String> {
        self.run(QUEUED, &["send", &to.handle, text, "--timeout", "1"]).await.map(drop)
    }

    /// Returns the texts and times of all messages, in order.
    async fn messages(&self, with: &Self) -> Result<Vec<(String, u64)>, String> {
        let output = self.run(0, &["history", &with.handle, "--json"]).await?;
        let lines: Result<Vec<Value>, _> = output.lines().map(serde_json::from_str).collect();
        let lines = lines.map_err(|error| format!("{error}: {output}"))?;
        let message = |line: &Value| Some((line["text"].as_str()?.to_owned(), line["time_ms"].as_u64()?));
        Ok(lines.iter().filter_map(message).collect())
    }
}

/// The clocks of a device before and after its absence, and those of all nodes after it, in seconds
/// ahead of the true time.
struct Clocks {
    before: i64,
    after: i64,
    nodes: i64,
}

fn true_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// A device posts, goes offline, queues posts, and returns with another clock. Both devices must
/// then have every message once, in order and with the right time.
async fn absence(arena: &mut Arena, clock: &Path, round: u64, clocks: &Clocks) -> Result<(), String> {
    let nodes = [1 + round % 3, 1 + (round + 1) % 3];
    let begun_ms = true_ms();
    let mut traveller = Device::sign_up(arena, clock, nodes[0], format!("traveller{round}"), clocks.before).await?;
    let friend = Device::sign_up(arena, clock, nodes[1], format!("friend{round}"), 0).await?;
    traveller.send(&friend, "1").await?;
    friend.send(&traveller, "2").await?;
    for node in NODES {
        arena.nodes.kill(node);
    }
    traveller.queue(&friend, "4").await?;
    traveller.queue(&friend, "5").await?;
    for node in NODES {
        let ahead_ms = (clocks.nodes * 1_000).to_string();
        arena.nodes.start_with(node, Some(("ROVE_CLOCK_AHEAD_MS", ahead_ms)));
    }
    for node in NODES {
        arena.nodes.serves(node).await?;
    }
    arena.accepts_everywhere().await?;
    friend.send(&traveller, "3").await?;
    traveller.ahead_s = clocks.after;
    traveller.send(&friend, "6").await?;
    let ended_ms = true_ms().saturating_add_signed(clocks.nodes * 1_000);
    for (device, other) in [(&traveller, &friend), (&friend, &traveller)] {
        let messages = device.messages(other).await?;
        let texts: Vec<&str> = messages.iter().map(|(text, _)| text.as_str()).collect();
        if texts != ["1", "2", "3", "4", "5", "6"] {
            return Err(format!("{} has other messages than were sent: {texts:?}", device.handle));
        }
        let expected = begun_ms - TOLERANCE_MS..ended_ms + TOLERANCE_MS;
        if let Some(wrong) = messages.iter().find(|(_, time_ms)| !expected.contains(time_ms)) {
            return Err(format!("{} has a message with a wrong time: {wrong:?}, not in {expected:?}", device.handle));
        }
    }
    Ok(())
}

/// Signs up over HTTP. Returns the access token and the refresh token.
async fn tokens(arena: &Arena, handle: &str) -> Result<[String; 2], String> {
    let mut api = Api::connect(arena.nodes.home(1).clients, &arena.nodes.trust).await?;
    let body = json!({ "handle": handle, "password": PASSWORD }).to_string();
    tokens_in(api.ask(Method::POST, "/v1/sign-up", body.into()).await?)
}

fn tokens_in((status, answer): (u16, Vec<u8>)) -> Result<[String; 2], String> {
    let answer: Value = serde_json::from_slice(&answer).map_err(|error| error.to_string())?;
    let token = |name: &str| answer[name].as_str().map(str::to_owned);
    let tokens = token("access_token").zip(token("refresh_token"));
    tokens.map(|(access, refresh)| [access, refresh]).ok_or_else(|| format!("{status}, no tokens: {answer}"))
}

/// After an absence, the access token must have expired, and the refresh token must give a new one.
async fn refresh(arena: &Arena, [access, refresh]: [String; 2]) -> Result<(), String> {
    let mut api = Api::connect(arena.nodes.home(2).clients, &arena.nodes.trust).await?;
    api.token = Some(access);
    let (status, _) = api.ask(Method::GET, "/v1/devices", Bytes::new()).await?;
    if status != 401 {
        return Err(format!("an access token of 30 days ago is accepted: {status}"));
    }
    api.token = None;
    let body = json!({ "refresh_token": refresh }).to_string();
    let [access, _] = tokens_in(api.ask(Method::POST, "/v1/refresh", body.into()).await?)?;
    api.token = Some(access);
    match api.ask(Method::GET, "/v1/devices", Bytes::new()).await? {
        (200, _) => Ok(()),
        (status, answer) => Err(format!("a new access token: {status} {}", String::from_utf8_lossy(&answer))),
    }
}

/// F37: a device returns after 30 days. The clocks of all nodes and of the device jump ahead while
/// no node runs, and the logs of the nodes keep little.
pub(super) async fn long_absence(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let clock = match clock(&arena.nodes.home(1).dir) {
        Ok(clock) => clock,
        Err(why) => return Ok(Fired::Skipped(format!("a wrong clock needs a C compiler: {why}"))),
    };
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        let tokens = tokens(arena, &format!("web{fired}")).await?;
        let nodes = 30 * DAY_S * (1 + i64::try_from(fired).unwrap_or(0));
        arena.world.skipped_s.store(nodes.unsigned_abs(), std::sync::atomic::Ordering::Relaxed);
        let clocks = Clocks { before: nodes - 30 * DAY_S, after: nodes, nodes };
        absence(arena, &clock, fired, &clocks).await?;
        refresh(arena, tokens).await?;
        fired += 1;
    }
    Ok(Fired::Times(fired))
}

/// F38: the clock of a device is wrong by a year. While it is offline, the clock jumps by two
/// years.
pub(super) async fn wrong_clock(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    let clock = match clock(&arena.nodes.home(1).dir) {
        Ok(clock) => clock,
        Err(why) => return Ok(Fired::Skipped(format!("a wrong clock needs a C compiler: {why}"))),
    };
    let mut fired = Tally::of(["ahead, then behind", "behind, then ahead"]);
    let mut round = 0;
    while round == 0 || Instant::now() < until {
        let turn = fired.turn(round);
        let before = if turn == 0 { YEAR_S } else { -YEAR_S };
        absence(arena, &clock, round, &Clocks { before, after: -before, nodes: 0 }).await?;
        fired.count(turn, true);
        round += 1;
    }
    Ok(Fired::Each(fired))
}
