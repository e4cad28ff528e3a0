//! Measures direct conversations between real clients.
//!
//! Both people of a pair have the conversation on the screen, and watch each other's presence. They
//! take turns: one types and posts, and the other marks the message as read and answers.

use std::sync::Arc;
use std::time::Instant;

use futures::future::{pending, try_join_all};
use rove_benches::load::{App, Credentials, Dialer, LoadError, Service, Tally, app};
use rove_benches::{Histogram, Report, Span, rounded, sample};
use rove_client_core::client::{Answer, Command};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, ConversationInfo, CreateDirect};
use rove_protocol::registry::{Method, PresenceStatus};

use crate::counts::{Counts, ThreadCounts};
use crate::crowd::{self, Crowd, Ticket};
use crate::run::{self, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench pairs                                 100 pairs who answer at once
  rove-bench pairs --rate 1000 --no-typing
  rove-bench --nodes 3 pairs                       the two of a pair are on different nodes
  rove-bench --against old/rove-server pairs       two programs in turns")]
pub(crate) struct Args {
    /// Pairs of accounts, each with one device
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    pairs: u32,

    /// Messages per second, over all pairs [default: everybody answers at once]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,

    /// Send no typing notices
    #[arg(long)]
    no_typing: bool,

    #[command(flatten)]
    times: Times,
}

pub(crate) struct Pair {
    apps: [App; 2],
    pub(crate) conversation: ConversationId,
    /// The number of the last message. The first app posts the odd ones.
    posted: u64,
    /// The number of the last message that each app has shown.
    shown: [u64; 2],
    /// The seq of the last message that each app has marked as read.
    read: [Seq; 2],
}

#[derive(Default)]
struct PairResult {
    /// From when each measured message was due until the other app showed it.
    times: Histogram,
    /// Messages that arrived in the span.
    arrived: u64,
    typing_notices: u64,
    reconnects: u64,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with_many(2 * args.pairs as usize, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let mut crowd = Crowd::new();
    let dialers = crowd::dialers(service, accounts.len())?;
    let tally = Tally::default();
    for dialer in &dialers {
        dialer.count_in(&tally);
    }
    for (part, (accounts, dialers)) in (0..).zip(accounts.chunks_exact(2).zip(dialers.chunks_exact(2))) {
        let people = [0, 1].map(|side| (accounts[side].clone(), dialers[side].clone()));
        crowd.spawn(|ticket| talk(ticket, people, part, args.clone()));
    }
    crowd.gather("connecting pairs").await?;
    let span = args.times.span(crowd.release());
    let pids = service.pids();
    let (counts, threads, (usage, results)) = tokio::try_join!(
        Box::pin(Counts::during(span, service, &tally)),
        ThreadCounts::during(span, &pids),
        run::measure(&pids, span, "talking", crowd.tasks)
    )?;
    let sum = |of: fn(&PairResult) -> u64| results.iter().map(of).sum::<u64>();
    let times: Histogram = results.iter().map(|result| &result.times).sum();
    let arrived = sum(|result| result.arrived);
    if arrived == 0 {
        return Err(LoadError::Nothing("no message arrived in the measured time"));
    }
    let pace = args.rate.map_or("who answer at once".to_owned(), |rate| format!("with {rate} messages/s"));
    let typing = if args.no_typing { "" } else { ", typing" };
    let what = format!("{}, {} pairs {pace}; read marks, presence{typing}", service.words(), args.pairs);
    let rate = span.per_second(arrived);
    let reconnects = sum(|result| result.reconnects);
    let report = Report::new("pairs", what)
        .figure("messages/s", format!("{rate:.0}"), "messages_per_second", rounded(rate))
        .times("post → shown", "delivered", &times);
    let report = run::load_cpu(run::usage(report, &usage, arrived), &usage, arrived)
        .count("reconnects", "reconnects", reconnects)
        .detail("typing_notices", sum(|result| result.typing_notices))
        .config("pairs", args.pairs)
        .config("rate", args.rate)
        .config("typing", !args.no_typing)
        .config("bytes", sample::TEXT);
    let report = threads.describe(counts.describe(report, arrived), arrived);
    Ok(args.times.describe(report))
}

async fn talk(
    ticket: Ticket,
    people: [(Credentials, Arc<Dialer>); 2],
    part: u64,
    args: Args,
) -> Result<PairResult, LoadError> {
    let turn = ticket.turn().await?;
    let mut pair = Box::pin(Pair::meet(people)).await?;
    drop(turn);
    let start = app::during(&mut pair.apps, ticket.meet()).await?;
    let span: Span = args.times.span(start);
    let mut pace = run::pace(args.rate, start, span, part, args.pairs.into())?;
    let mut result = PairResult::default();
    loop {
        if !args.no_typing {
            pair.apps[pair.speaker()].start_typing()?;
        }
        let Some(due) = app::during(&mut pair.apps, pace.next()).await? else { break };
        pair.say().await?;
        let now = Instant::now();
        result.arrived += u64::from(span.contains(now));
        if span.contains(due) {
            result.times.record(now.saturating_duration_since(due));
        }
    }
    // Closing the connections earlier would be part of the measurement.
    app::during(&mut pair.apps, tokio::time::sleep_until(span.until().into())).await?;
    pair.settle().await?;
    result.typing_notices = pair.apps.iter().map(App::typing_notices).sum();
    result.reconnects = pair.apps.iter().map(|app| app.core().stats().reconnects).sum();
    Ok(result)
}

impl Pair {
    /// Connects two people, who then greet each other and see each other online.
    pub(crate) async fn meet([first, second]: [(Credentials, Arc<Dialer>); 2]) -> Result<Self, LoadError> {
        let mut apps = [App::new(&first.0, first.1)?, App::new(&second.0, second.1)?];
        app::until(&mut apps, "sessions", |apps| Ok(apps.iter().all(App::is_synced))).await?;
        let request = CreateDirect { peer: second.0.account }.encode_body();
        apps[0].command(Command::Request(Method::CreateDirect, request.into()))?;
        app::until(&mut apps, "a direct conversation", |apps| Ok(apps[0].answer().is_some())).await?;
        let Some(Answer::Body(body)) = apps[0].answer() else { return Err(LoadError::Ended("CreateDirect")) };
        let conversation = ConversationInfo::decode_body(body.clone())?.conversation;
        let mut pair = Self { apps, conversation, posted: 0, shown: [0; 2], read: [Seq(0); 2] };
        pair.apps[0].open(conversation)?;
        app::until(&mut pair.apps, "the conversation in the list", |apps| Ok(!apps[1].list().is_empty())).await?;
        pair.apps[1].open(conversation)?;
        pair.say().await?;
        pair.say().await?;
        pair.apps[0].command(Command::Watch(vec![second.0.account]))?;
        pair.apps[1].command(Command::Watch(vec![first.0.account]))?;
        let sees_peer = |app: &App| app.core().presence().iter().any(|(_, status, _)| status == PresenceStatus::Online);
        app::until(&mut pair.apps, "presence", |apps| Ok(apps.iter().all(sees_peer))).await?;
        Ok(pair)
    }

    /// Keeps the apps of all pairs running while it waits for `work`.
    pub(crate) async fn during<T>(pairs: &mut [Self], work: impl Future<Output = T>) -> Result<T, LoadError> {
        let running = try_join_all(pairs.iter_mut().map(|pair| app::during(&mut pair.apps, pending::<()>())));
        tokio::select! {
            done = work => Ok(done),
            Err(error) = running => Err(error),
        }
    }

    fn speaker(&self) -> usize {
        usize::from(!self.posted.is_multiple_of(2))
    }

    /// Posts the next message, and waits until the other app shows it.
    pub(crate) async fn say(&mut self) -> Result<(), LoadError> {
        let speaker = self.speaker();
        self.posted += 1;
        let Self { apps, posted, shown, read, .. } = self;
        apps[speaker].post(&sample::numbered(*posted))?;
        app::until(apps, "a message", |apps| show(apps, shown, read).map(|()| shown[1 - speaker] == *posted)).await
    }

    /// Waits until both apps have every message, the last one in the list, and the other's last
    /// read position.
    pub(crate) async fn settle(&mut self) -> Result<(), LoadError> {
        let Self { apps, conversation, posted, shown, read } = self;
        app::until(apps, "the last messages and read receipts", |apps| {
            show(apps, shown, read)?;
            let is_settled = |side: usize| {
                let receipts = apps[side].core().conversation(*conversation).map(|found| &found.receipts);
                let peer = apps[1 - side].core().account().account;
                shown[side] == *posted
                    && receipts.is_some_and(|receipts| receipts.readers(read[1 - side]).contains(&peer))
                    && apps[side].list().iter().any(|row| row.unread == 0 && row.head >= read[0].max(read[1]))
            };
            Ok(is_settled(0) && is_settled(1))
        })
        .await
    }
}

/// Takes the new messages of both apps. Fails unless each is the next one.
fn show(apps: &mut [App], shown: &mut [u64; 2], read: &mut [Seq; 2]) -> Result<(), LoadError> {
    for (side, app) in apps.iter_mut().enumerate() {
        while let Some(message) = app.next_message()? {
            shown[side] += 1;
            run::check_number(&message.body, shown[side])?;
            if message.author != app.core().account().account {
                read[side] = message.seq;
            }
        }
    }
    Ok(())
}
