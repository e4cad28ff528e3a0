//! Measures backups and a restore: their time, their memory, their size, and their effect on posts.
//!
//! 1. The server gets its messages, spread evenly over the conversations.
//! 2. Posts at a fixed rate are measured without a backup, and then during the first one.
//! 3. Each conversation gets 1 % more messages, and the next backup is measured. This is the worst
//!    case for its size and its time, because no conversation stays the same.
//! 4. The last backup is restored, and the restored node starts.

use std::cell::Cell;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use rove_benches::load::error::io;
use rove_benches::load::poster::Known;
use rove_benches::load::{Credentials, LoadError, Pace, Poster, Server, Service, Session};
use rove_benches::{Histogram, Report, Schedule, Span, process, sample, say};
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use serde_json::Value;
use tokio::process::Command;

use crate::run::{self, Setup};

/// Sessions that write the messages. They keep a server busy, like those of `posts`.
const SESSIONS: usize = 32;
/// Sessions whose posts are measured.
const MEASURED: usize = 4;
/// Posts are measured in slices of this length, because the end of a backup is not known.
const SLICE: Duration = Duration::from_millis(500);
/// The interval between two samples of a process's memory.
const SAMPLE_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench backup                        a million messages in 1,000 conversations
  rove-bench backup --messages 10000000    needs about 10 GB in --dir

The backups and the restored node are on the disk of the server.")]
pub(crate) struct Args {
    /// Messages before the first backup
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(100..=1_000_000_000))]
    messages: u64,

    /// Conversations that have these messages
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    conversations: u64,

    /// Posts per second whose time is measured
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(8..=100_000))]
    rate: u32,

    /// Seconds for which posts are measured without a backup
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
}

/// A group with its only writer.
struct Group {
    number: u64,
    id: ConversationId,
    known: Known,
}

/// A session with its share of the groups.
struct Author {
    session: Session,
    groups: Vec<Group>,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", SESSIONS, async |service, accounts| measure(&setup.binary, service, &accounts, args).await).await
}

async fn measure(binary: &Path, service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let dir = service.dir();
    let home = service.first_home();
    let backups = dir.join("backups");
    let command = |words: &[&str]| {
        let mut command = Command::new(binary);
        command.current_dir(home).args(words);
        command
    };
    let back_up = async || finish(&mut command(&["backup", "run", "--json", "--config", "rove.toml"])).await;

    say(format_args!("writing {} messages", args.messages));
    let mut authors = authors(service, accounts, args.conversations).await?;
    fill(&mut authors, args.messages, args.conversations).await?;
    finish(command(&["backup", "init", "--config", "rove.toml"]).arg(&backups)).await?;

    say("posting without a backup, and then during the first one");
    // The first half lets the compactions of the messages end.
    let mut before = Histogram::new();
    for _ in 0..2 {
        let end = Instant::now() + Duration::from_secs(args.seconds);
        before = post_while(&mut authors, args.rate, || Instant::now() < end).await?;
    }
    let pid = service.first().pid();
    let runs = Cell::new(true);
    let resident = process::resident(pid).map_err(io("measuring the server"))?;
    let watched = async {
        let ended = peak_memory(pid, back_up()).await;
        runs.set(false);
        ended
    };
    let (during, ((first, _), peak)) = tokio::try_join!(post_while(&mut authors, args.rate, || runs.get()), watched)?;

    say("writing 1 % more messages, and the second backup");
    // The measured posts must not count as a part of the 1 %.
    keep_alive(&mut authors, back_up()).await?;
    fill(&mut authors, args.messages / 100, args.conversations).await?;
    let (second, _) = back_up().await?;
    drop(authors);

    say("restoring");
    let began = Instant::now();
    let restored = dir.join("restored");
    let mut restore = command(&["restore", "--key", "backup.key", "--listen", "127.0.0.1:0", "--dir"]);
    let (_, restore_memory) = finish(restore.arg(&restored).arg(&backups)).await?;
    let restore_s = began.elapsed().as_secs_f64();
    let server = Server::start(binary, &restored).await?;
    let ready = server.ready().await?;
    server.stop().await?;

    let number =
        |summary: &Value, key: &str| summary[key].as_f64().ok_or(LoadError::Nothing("a backup has no summary"));
    let first_bytes = number(&first, "written_bytes")?;
    let second_bytes = number(&second, "written_bytes")?;
    let first_ms = number(&first, "took_ms")?;
    let second_ms = number(&second, "took_ms")?;
    let Args { messages, conversations, rate, seconds } = *args;
    let words =
        format!("{}, {messages} messages of {} bytes in {conversations} conversations", service.words(), sample::TEXT);
    Ok(Report::new("backup", words)
        .number("state, MB", "state_mb", number(&first, "state_bytes")? / 1e6)
        .number("first backup, s", "first_s", first_ms / 1e3)
        .number("first backup, MB", "first_mb", first_bytes / 1e6)
        .number("more server memory, MB", "more_memory_mb", peak.saturating_sub(resident) as f64 / 1e6)
        .times("posts before", "before", &before)
        .times("posts during it", "during", &during)
        .number("after 1 % more, s", "second_s", second_ms / 1e3)
        .number("after 1 % more, % of the first's time", "second_time_percent", 100.0 * second_ms / first_ms)
        .number("after 1 % more, MB read", "second_read_mb", number(&second, "read_bytes")? / 1e6)
        .number("after 1 % more, MB", "second_mb", second_bytes / 1e6)
        .number("after 1 % more, % of the first", "second_percent", 100.0 * second_bytes / first_bytes)
        .number("restore, s", "restore_s", restore_s)
        .number("restore, memory in MB", "restore_memory_mb", restore_memory as f64 / 1e6)
        .number("restored node ready, s", "ready_s", ready.as_secs_f64())
        .config("messages", messages)
        .config("conversations", conversations)
        .config("rate", rate)
        .config("seconds", seconds)
        .config("bytes", sample::TEXT))
}

/// Connects the accounts, and creates the groups.
async fn authors(service: &Service, accounts: &[Credentials], groups: u64) -> Result<Vec<Author>, LoadError> {
    let dialers = run::dialers(service)?;
    let each = (0..groups).zip(accounts).zip(dialers.iter().cycle()).map(async |((first, credentials), dialer)| {
        let mut author = Author { session: dialer.session(credentials).await?, groups: Vec::new() };
        for number in (first..groups).step_by(accounts.len()) {
            let id = author.session.create_group(run::name(number + 1), []).await?;
            author.groups.push(Group { number, id, known: Known::NOTHING });
        }
        Ok(author)
    });
    try_join_all(each).await
}

impl Group {
    async fn post(&mut self, session: &Session, schedule: Schedule, span: Span) -> Result<Histogram, LoadError> {
        let writer = WriterId(run::name(self.number + 1));
        let mut conversation = session.open_after(self.id, writer, self.known.seq, Seq(0)).await?;
        let poster = Poster::new(Pace::Due(schedule), span, limits::UNANSWERED_POSTS);
        let mut poster = poster.resume_after(self.known).with_prose(self.number);
        poster.run(&mut conversation).await?;
        self.known = poster.known();
        Ok(poster.outcome().times)
    }
}

/// Sends heartbeats until `work` ends. A large backup takes longer than an idle session lasts.
async fn keep_alive<T>(authors: &mut [Author], work: impl Future<Output = T>) -> T {
    let mut work = std::pin::pin!(work);
    loop {
        if let Ok(done) = tokio::time::timeout(SLICE, &mut work).await {
            return done;
        }
        for author in authors.iter_mut() {
            author.session.heartbeat();
        }
    }
}

/// Posts this number of messages as fast as possible.
async fn fill(authors: &mut [Author], messages: u64, groups: u64) -> Result<(), LoadError> {
    let each = authors.iter_mut().map(async |Author { session, groups: own }| {
        for group in own {
            let start = Instant::now();
            let posts = messages / groups + u64::from(group.number < messages % groups);
            let schedule = Schedule::new(start, run::AT_ONCE, posts).map_err(io("making a schedule"))?;
            group.post(session, schedule, Span::new(start, Duration::ZERO, Duration::ZERO)).await?;
            session.heartbeat();
        }
        Ok(())
    });
    try_join_all(each).await.map(drop)
}

/// Posts at a rate as long as `goes_on` returns true. Returns the times until the acknowledgements.
async fn post_while(authors: &mut [Author], rate: u32, goes_on: impl Fn() -> bool) -> Result<Histogram, LoadError> {
    /// The time to open the conversations before the first post is due.
    const LEAD: Duration = Duration::from_millis(20);

    let mut all = Histogram::new();
    let parts = authors.len().min(MEASURED) as u64;
    loop {
        let start = Instant::now() + LEAD;
        let span = Span::new(start, Duration::ZERO, SLICE);
        let each = (0..parts).zip(authors.iter_mut()).map(async |(part, Author { session, groups })| {
            let schedule = Schedule::of(run::plan(rate, start, span, part, parts)?);
            groups[0].post(session, schedule.map_err(io("making a schedule"))?, span).await
        });
        let slice = try_join_all(each).await?;
        for author in authors.iter_mut() {
            author.session.heartbeat();
        }
        // A part of the last slice is after the end.
        let has_ended = !goes_on();
        if !has_ended || all.is_empty() {
            for times in &slice {
                all.add(times);
            }
        }
        if has_ended {
            return Ok(all);
        }
    }
}

/// Runs a command to its end. Returns the JSON that it prints, and its largest resident memory.
async fn finish(command: &mut Command) -> Result<(Value, u64), LoadError> {
    let child = command.kill_on_drop(true).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let child = child.map_err(io("running rove-server"))?;
    let pid = child.id().ok_or(LoadError::Ended("rove-server"))?;
    let (output, peak) =
        peak_memory(pid, async { child.wait_with_output().await.map_err(io("running rove-server")) }).await?;
    if !output.status.success() {
        return Err(LoadError::Server(String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    Ok((serde_json::from_slice(&output.stdout).unwrap_or_default(), peak))
}

/// Awaits `work`, and returns the largest resident memory of a process during that time.
async fn peak_memory<T>(pid: u32, work: impl Future<Output = Result<T, LoadError>>) -> Result<(T, u64), LoadError> {
    let mut work = std::pin::pin!(work);
    let mut peak = 0;
    loop {
        peak = peak.max(process::resident(pid).unwrap_or(0));
        if let Ok(ended) = tokio::time::timeout(SAMPLE_EVERY, &mut work).await {
            return Ok((ended?, peak));
        }
    }
}
