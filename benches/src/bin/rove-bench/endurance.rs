//! Measures whether memory and latency level off while real clients come and go for a long time.
//!
//! Each person is in a direct conversation and in a group. A visit of the app has these steps:
//!
//! 1. The app connects from a new address, and catches up with one of the two conversations.
//! 2. The person types, posts and reads there for a random time.
//! 3. The app says goodbye, or it vanishes and leaves the session to the server's timeout.
//!
//! At the end, every app reads the rest of both conversations.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::traffic::Traffic;
use rove_benches::load::{App, Credentials, Dialer, LoadError, Service, app};
use rove_benches::{Histogram, Report, Usage, digits, median, rounded, sample, say};
use rove_client_core::client::Command;
use rove_kit::random::Random;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Body as _, ConversationInfo, CreateDirect};
use rove_protocol::registry::Method;
use tokio::time::sleep_until;

use crate::crowd::{Crowd, Ticket};
use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench endurance                     an hour
  rove-bench --nodes 3 endurance --seconds 600
  ROVE_CACHE_MIB=8 rove-bench endurance    with a cache that is soon full

Growth does not change the exit code. A missing, doubled or changed text does.")]
pub(crate) struct Args {
    /// Groups of 10 people, of whom about half are online
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    groups: u16,

    /// Messages per second, over all people; the times are random
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,

    /// Seconds to run
    #[arg(long, default_value_t = 3_600, value_parser = clap::value_parser!(u32).range(3..=604_800))]
    seconds: u32,
}

/// The people of a group. They also form pairs.
const MEMBERS: usize = 10;
/// The most rows of the report. It is a multiple of three, for the thirds.
const ROWS: u32 = 30;
/// The mean length of a visit and of an absence. It is the server's timeout, so that some vanished
/// apps return before their session has ended, and some after. A short run has shorter visits.
const VISIT: Duration = Duration::from_secs(60);
/// The share of the visits that end without a goodbye.
const VANISHING: f64 = 0.3;
/// A figure of a row, and the factor by which it may grow from the middle third to the last one.
/// Latency differs more than memory between equal runs.
type Trend = (&'static str, &'static str, fn(&Row) -> f64, f64);
const TRENDS: [Trend; 3] = [
    ("memory", "memory_growth", |row| row.usage.resident as f64, 1.1),
    ("p50", "p50_growth", |row| row.times.percentile_ms(50.0), 1.25),
    ("p99", "p99_growth", |row| row.times.percentile_ms(99.0), 1.5),
];
const HEAD: &str =
    "| second | memory, MB | sessions | posts | post → shown p50 / p99 | cores of servers | of the load |";

/// A conversation, and the number of texts that its members have posted.
struct Room {
    id: ConversationId,
    posted: AtomicU64,
}

/// The progress of one member in a conversation.
struct Seat {
    room: Arc<Room>,
    posted: u64,
    /// The number of the last text of each author that the app has shown.
    shown: BTreeMap<AccountId, u64>,
}

#[derive(Clone)]
struct Habits {
    /// Texts contain the time of their post, counted from here.
    epoch: Instant,
    length: Duration,
    visit: Duration,
    /// The mean time between two posts of a person who is online.
    pause: Duration,
    traffic: Traffic,
}

struct Person {
    app: App,
    dialer: Arc<Dialer>,
    seats: [Seat; 2],
    habits: Habits,
    random: Random,
    visits: Visits,
}

#[derive(Default)]
struct Visits {
    /// From each return until the app showed all that it had missed in the conversation.
    catch_ups: Vec<Duration>,
    vanished: u64,
}

struct Row {
    second: u64,
    sessions: u64,
    posts: u64,
    times: Histogram,
    usage: Usage,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    let people = usize::from(args.groups) * MEMBERS;
    setup.with_many(people, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let length = Duration::from_secs(args.seconds.into());
    let pause = Duration::from_secs_f64(accounts.len() as f64 / 2.0 / f64::from(args.rate));
    let traffic = Traffic::default();
    let habits = Habits { epoch: Instant::now(), length, visit: VISIT.min(length / 10), pause, traffic };
    let mut crowd = Crowd::new();
    let rooms = invite(service, accounts, &habits, &mut crowd).await?;
    crowd.gather("connecting people").await?;
    let start = crowd.release();
    let count = ROWS.min(args.seconds / 3 * 3);
    let mut rows = Vec::new();
    say(format_args!("{} s in {count} rows\n     {HEAD}", args.seconds));
    for number in 1..=count {
        let meter = service.meter()?;
        crowd.during(sleep_until((start + length * number / count).into())).await?;
        let interval = habits.traffic.take();
        let sessions = service.total("rove_sessions").await?;
        let usage = meter.stop().map_err(io("measuring the servers"))?;
        let row =
            Row { second: start.elapsed().as_secs(), sessions, posts: interval.sent, times: interval.times, usage };
        say(row.line());
        rows.push(row);
    }
    crowd.gather("ending the visits").await?;
    crowd.release();
    crowd.gather("reading the last texts").await?;
    let visits = crowd.finish().await?;
    let posts = rooms.iter().map(|room| room.posted.load(Ordering::Relaxed)).sum::<u64>();
    let what = format!("{}, {} people who come and go, {} s", service.words(), accounts.len(), args.seconds);
    let report = Report::new("endurance", what).count("messages", "messages", posts).config("rate", args.rate);
    Ok(describe(report, &rows, &visits))
}

/// Creates the conversations, and starts a task for each person. Neighbours use different nodes.
async fn invite(
    service: &Service,
    accounts: &[Credentials],
    habits: &Habits,
    crowd: &mut Crowd<Visits>,
) -> Result<Vec<Arc<Room>>, LoadError> {
    let room = |id| Arc::new(Room { id, posted: AtomicU64::new(0) });
    let dialer = Dialer::new(service.first())?;
    let mut rooms = Vec::new();
    let mut number = 0;
    for members in accounts.chunks(MEMBERS) {
        let group = room(run::create_group(&dialer, members).await?);
        for pair in members.chunks_exact(2) {
            let request = CreateDirect { peer: pair[1].account }.encode_body().into();
            let answer = dialer.session(&pair[0]).await?.request(Method::CreateDirect, request, "CreateDirect").await?;
            let direct = room(ConversationInfo::decode_body(answer)?.conversation);
            for (side, account) in pair.iter().enumerate() {
                let dialer = Arc::new(Dialer::new(&service.nodes()[number % service.nodes().len()])?);
                let seat = |room: &Arc<Room>| Seat { room: room.clone(), posted: 0, shown: BTreeMap::new() };
                let person = Person {
                    app: App::new(account, dialer.clone())?,
                    dialer,
                    seats: [&direct, &group].map(seat),
                    habits: habits.clone(),
                    random: Random::of(0, number as u64),
                    visits: Visits::default(),
                };
                crowd.spawn(|ticket| Box::pin(person.live(ticket, pair[1 - side].account)));
                number += 1;
            }
            rooms.push(direct);
        }
        rooms.push(group);
    }
    Ok(rooms)
}

fn describe(report: Report, rows: &[Row], visits: &[Visits]) -> Report {
    let mut catch_ups = Histogram::new();
    catch_ups.extend(visits.iter().flat_map(|visits| visits.catch_ups.iter().copied()));
    let mut report = report
        .count("visits", "visits", catch_ups.count())
        .count("vanished", "vanished", visits.iter().map(|visits| visits.vanished).sum())
        .times("post → shown", "delivered", &rows.iter().map(|row| &row.times).sum())
        .times("return → caught up", "caught_up", &catch_ups);
    for (name, key, of, limit) in TRENDS {
        let growth = growth(&rows.iter().map(of).collect::<Vec<_>>());
        let verdict = if growth <= limit { "levels off" } else { "**grows**" };
        let text = format!("{}: {verdict}", digits(growth));
        report = report.figure(format!("{name}, last : middle third (≤ {limit})"), text, key, rounded(growth));
    }
    let mut table = format!("\n{HEAD}\n{}|\n", "|---".repeat(HEAD.matches('|').count() - 1));
    for row in rows {
        // Writing to a `String` does not fail.
        let _ = writeln!(table, "{}", row.line());
    }
    let report = report.note(table).note("Every app has shown each text once, in the order of its author.");
    report.others(rows.last().map(|row| row.usage.others).unwrap_or_default())
}

/// Returns the ratio of the last third's median to that of the middle third.
fn growth(values: &[f64]) -> f64 {
    let (middle, last) = values[values.len() / 3..].split_at(values.len() / 3);
    median(last.iter().copied()) / median(middle.iter().copied())
}

impl Row {
    fn line(&self) -> String {
        let Self { second, sessions, posts, times, usage } = self;
        format!(
            "| {second} | {:.1} | {sessions} | {posts} | {} | {:.2} | {:.2} |",
            usage.resident as f64 / 1e6,
            times.p50_p99(),
            usage.cpu.div_duration_f64(usage.elapsed),
            usage.load.div_duration_f64(usage.elapsed),
        )
    }
}

impl Person {
    async fn live(mut self, ticket: Ticket, partner: AccountId) -> Result<Visits, LoadError> {
        let turn = ticket.turn().await?;
        self.app.until("the conversation list", |app| app.is_synced() && app.list().len() == 2).await?;
        self.app.command(Command::Watch(vec![partner]))?;
        // A device that opens a conversation for the first time gets only the newest events.
        self.read_all().await?;
        self.leave().await?;
        drop(turn);
        let end = self.app.during(ticket.meet()).await? + self.habits.length;
        loop {
            let back = self.after(self.habits.visit).min(end);
            self.app.during(sleep_until(back.into())).await?;
            if back == end {
                break;
            }
            self.visit(end).await?;
        }
        self.app.during(ticket.meet()).await?;
        let turn = ticket.turn().await?;
        self.come_back()?;
        self.read_all().await?;
        drop(turn);
        self.app.during(ticket.meet()).await?;
        Ok(self.visits)
    }

    /// Returns a random time in the future, which is `mean` away on average.
    fn after(&mut self, mean: Duration) -> Instant {
        Instant::now() + mean.mul_f64(2.0 * self.random.share())
    }

    async fn visit(&mut self, end: Instant) -> Result<(), LoadError> {
        let seat = usize::from(self.random.share() < 0.5);
        let returned = Instant::now();
        self.come_back()?;
        self.app.open(self.seats[seat].room.id)?;
        self.catch_up(seat).await?;
        self.visits.catch_ups.push(returned.elapsed());
        let since = self.habits.epoch.elapsed();
        let leaves = self.after(self.habits.visit).min(end);
        loop {
            // The times are those of a Poisson process, so the rate is the same in short visits.
            let posts = Instant::now() + self.habits.pause.mul_f64(-self.random.share().ln());
            self.app.start_typing()?;
            loop {
                tokio::select! {
                    () = sleep_until(posts.min(leaves).into()) => break,
                    stepped = self.app.step() => stepped?,
                }
                let traffic = &self.habits.traffic;
                self.seats[seat].show(&mut self.app, |posted| {
                    if posted >= since {
                        let time = self.habits.epoch.elapsed().saturating_sub(posted);
                        traffic.count(|interval| interval.times.record(time));
                    }
                })?;
            }
            if posts >= leaves {
                break;
            }
            self.post(seat)?;
        }
        // A text that stayed in the outbox would wait for the next visit.
        self.catch_up(seat).await?;
        if self.random.share() < VANISHING {
            self.visits.vanished += 1;
            self.dialer.lose_signal()?;
        }
        self.app.command(Command::Release(self.seats[seat].room.id))?;
        self.leave().await
    }

    fn post(&mut self, seat: usize) -> Result<(), LoadError> {
        let seat = &mut self.seats[seat];
        seat.posted += 1;
        seat.room.posted.fetch_add(1, Ordering::Relaxed);
        self.habits.traffic.count(|interval| interval.sent += 1);
        self.app.post(&text(seat.posted, self.habits.epoch.elapsed()))
    }

    async fn leave(&mut self) -> Result<(), LoadError> {
        self.app.forget_old_events();
        self.app.command(Command::Pause)?;
        self.app.until("the pause", |app| app.answer().is_some()).await
    }

    fn come_back(&mut self) -> Result<(), LoadError> {
        self.dialer.rebind()?;
        self.app.command(Command::Resume)
    }

    async fn read_all(&mut self) -> Result<(), LoadError> {
        for seat in 0..self.seats.len() {
            self.app.open(self.seats[seat].room.id)?;
            self.catch_up(seat).await?;
            self.app.command(Command::Release(self.seats[seat].room.id))?;
        }
        Ok(())
    }

    /// Waits until the app shows its own texts, and as many texts as the room has now.
    async fn catch_up(&mut self, seat: usize) -> Result<(), LoadError> {
        let seat = &mut self.seats[seat];
        let posted = seat.room.posted.load(Ordering::Relaxed);
        let own = self.app.core().account().account;
        app::until(std::slice::from_mut(&mut self.app), "the missed texts", |apps| {
            seat.show(&mut apps[0], |_| {})?;
            let has_own = seat.shown.get(&own).copied().unwrap_or(0) == seat.posted;
            let is_open = apps[0].is_synced() && apps[0].cursor().is_some_and(|cursor| cursor.0 > 0);
            Ok(is_open && has_own && seat.shown.values().sum::<u64>() >= posted)
        })
        .await
    }
}

impl Seat {
    /// Takes the new texts, and calls `each` with the time at which another person has posted one.
    fn show(&mut self, app: &mut App, mut each: impl FnMut(Duration)) -> Result<(), LoadError> {
        while let Some(message) = app.next_message()? {
            let number = self.shown.entry(message.author).or_default();
            *number += 1;
            let posted = time_of(&String::from_utf8_lossy(&message.body), *number)?;
            if message.author != app.core().account().account {
                each(posted);
            }
        }
        Ok(())
    }
}

/// Returns text `number` of an author, which begins with the time of its post.
fn text(number: u64, posted: Duration) -> String {
    let mut text = format!("{} {}", posted.as_micros(), sample::numbered(number));
    text.truncate(sample::TEXT);
    text
}

/// Returns the time in a text. Fails unless it is text `number` of its author.
fn time_of(shown: &str, number: u64) -> Result<Duration, LoadError> {
    let posted = shown.split(' ').next().and_then(|micros| micros.parse().ok()).map(Duration::from_micros);
    let wrong = || format!("a message is missing, doubled or changed: expected number {number}, got \"{shown}\"");
    posted.filter(|posted| text(number, *posted) == shown).ok_or_else(|| LoadError::App(wrong()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_next_text_of_an_author_passes() {
        let posted = Duration::from_millis(1_500);
        assert_eq!([6, 7, 8].map(|number| time_of(&text(number, posted), 7).ok()), [None, Some(posted), None]);
        assert!(time_of(&text(7, posted)[..100], 7).is_err());
    }

    #[test]
    fn growth_ignores_the_first_third_and_single_outliers() {
        assert_eq!(digits(growth(&[1.0, 2.0, 3.0, 8.0, 8.0, 8.0, 8.0, 99.0, 8.0])), "1.00");
        assert_eq!(digits(growth(&[1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0])), "1.60");
    }
}
