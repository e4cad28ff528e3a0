//! Measures how fast a device reads what it missed while it was offline for long.
//!
//! The device connects, its inbox lists the conversations with new events, and it opens them, which
//! replays the events. The time counts from the first packet until the newest event of every
//! conversation has arrived.

use std::time::Instant;

use futures::future::try_join_all;
use rove_benches::load::error::io;
use rove_benches::load::{Conversation, Credentials, Dialer, LoadError, Pace, Poster, Service, Session};
use rove_benches::{Histogram, Progress, Report, Schedule, Span, sample, say};
use rove_protocol::ids::{ConversationId, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::InboxDown;
use rove_protocol::registry::FrameType;

use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench catch-up                                   10 conversations of 5,000 events
  rove-bench catch-up --conversations 32 --events 20000
  rove-bench catch-up --devices 8                       eight devices at once")]
pub(crate) struct Args {
    /// Conversations with new events
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=limits::CONVERSATION_STREAMS as i64))]
    conversations: u16,

    /// New events in each conversation
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    events: u32,

    /// Devices that reconnect at the same time, each with its own account
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=400))]
    devices: u16,

    /// Number of times that they reconnect; the first time is a warm-up
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(2..=1_000))]
    rounds: u16,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    let accounts = usize::from(args.devices) + 1;
    setup.with("", accounts, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let (writer, away) = accounts.split_first().ok_or(LoadError::Nothing("there is no account"))?;
    prepare(service, writer, away, args).await?;
    say(format_args!("replaying: {} times", args.rounds));
    let dialers = run::dialers(service)?;
    let mut times = Histogram::new();
    let mut events = 0;
    let mut seconds = 0.0;
    let mut meter = None;
    for round in 0..args.rounds {
        if round == 1 {
            meter = Some(service.meter()?);
        }
        let started = Instant::now();
        let each = away.iter().zip(dialers.iter().cycle()).map(async |(account, dialer)| {
            let session = dialer.session(account).await?;
            let lines = inbox(&session).await?;
            if lines.len() != usize::from(args.conversations) {
                return Err(LoadError::Server(format!("the inbox has {} entries", lines.len())));
            }
            Ok((replay(&session, &lines).await?, started.elapsed()))
        });
        let done = try_join_all(each).await?;
        if round > 0 {
            seconds += started.elapsed().as_secs_f64();
            events += done.iter().map(|(events, _)| events).sum::<u64>();
            times.extend(done.iter().map(|(_, time)| *time));
        }
    }
    let usage = meter
        .ok_or(LoadError::Nothing("the only round was the warm-up"))?
        .stop()
        .map_err(io("measuring the servers"))?;
    let words = format!(
        "{}, {} device(s), {} conversations of {} events, {} bytes",
        service.words(),
        args.devices,
        args.conversations,
        args.events,
        sample::TEXT
    );
    let report = Report::new("catch-up", words)
        .number("replayed, events/s", "replayed_per_second", events as f64 / seconds)
        .times("total time,", "replayed", &times);
    Ok(run::usage(report, &usage, events).config("rounds", args.rounds))
}

/// Creates the conversations that the devices miss.
async fn prepare(service: &Service, writer: &Credentials, away: &[Credentials], args: &Args) -> Result<(), LoadError> {
    let mut session = Dialer::new(service.first())?.session(writer).await?;
    let mut progress = Progress::new("writing conversations");
    for number in 1..=args.conversations {
        let name = run::name(u64::from(number));
        let group = session.create_group(name, away).await?;
        let mut conversation = session.open(group, WriterId(name)).await?;
        fill(&mut conversation, u64::from(args.events)).await?;
        progress.at(number, args.conversations);
    }
    Ok(())
}

/// Posts this number of messages as fast as possible.
pub(crate) async fn fill(conversation: &mut Conversation, posts: u64) -> Result<(), LoadError> {
    let start = Instant::now();
    let schedule = Schedule::new(start, run::AT_ONCE, posts).map_err(io("making a schedule"))?;
    let span = Span::new(start, std::time::Duration::ZERO, std::time::Duration::ZERO);
    Poster::new(Pace::Due(schedule), span, limits::UNANSWERED_POSTS).run(conversation).await
}

/// Returns the conversations with new events, and their heads.
async fn inbox(session: &Session) -> Result<Vec<(ConversationId, Seq)>, LoadError> {
    let mut inbox = session.open_inbox().await?;
    let mut lines = Vec::new();
    loop {
        match inbox.next(InboxDown::decode, "the inbox").await? {
            InboxDown::InboxLine(line) => lines.push((line.conversation, line.head)),
            InboxDown::InboxSynced(_) => return Ok(lines),
            InboxDown::Closed(closed) => return Err(LoadError::Refused { what: "the inbox", code: closed.code }),
        }
    }
}

/// Opens all conversations from their beginning, each on its own stream. Returns the number of
/// events.
async fn replay(session: &Session, lines: &[(ConversationId, Seq)]) -> Result<u64, LoadError> {
    let each = lines.iter().map(async |(conversation, head)| {
        let mut open = session.open(*conversation, WriterId([3; 16])).await?;
        let mut events = 0;
        while events < head.0 {
            let frame = open.stream.frames.next().await?.ok_or(LoadError::Ended("the conversation"))?;
            events += u64::from(frame.frame_type == FrameType::Event);
        }
        Ok::<_, LoadError>(events)
    });
    Ok(try_join_all(each).await?.into_iter().sum())
}
